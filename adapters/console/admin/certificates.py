"""Register and revoke the certificates with which offices sign."""

from __future__ import annotations

from datetime import timedelta
from typing import Final

from adapters.console.admin.directory.fields import format_office, link_office
from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.admin.system_access import (
    require_visible_certificate,
)
from adapters.console.admin.system_fields import OFFICE_FIELD, get_day_start, require_own_office
from adapters.console.naming import get_current_directory, make_office_lookup_by_id
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from adapters.web.uploads import UploadedFile
from axis.bilingual import VietnameseFirstText, localize
from axis.errors import Refusal
from axis.services.certificates.registry import (
    CertificatePathChecker,
    register_certificate,
    require_unrevoked,
    revoke_certificate,
)
from axis.trust.certificates import (
    Certificate,
    get_common_name,
    parse_der_certificate,
    parse_leaf_certificate,
    refuse_private_keys,
)
from axis.trust.effects import list_named_offices
from axis.trust.links import parse_path_certificate
from axis.trust.path import check_key_usage
from axis.trust.registry import RegisteredCertificate

SECTION: Final = VietnameseFirstText.from_text(localize("Certificates"))
LIST_TITLE: Final = VietnameseFirstText.from_text(localize("List of certificates"))
CERTIFICATE_SUFFIXES: Final = ".cer,.crt,.pem,.der,.p7b,.p7c"
DIGEST_FIELD: Final = FormField(
    "digest",
    localize("SHA-256 fingerprint of the certificate"),
    help=localize("The first digits, as shown in the list of certificates, are enough."),
)
_PATH_VERDICTS: Final = {
    "valid": localize("valid"),
    "invalid": localize("not valid"),
    "unknown": localize("cannot be determined now"),
}


def extract_certificate(file: UploadedFile) -> UploadedFile:
    """Reduce an uploaded file to its end-entity certificate, in DER.

    Raises:
        AxisError: the file contains a private key, or not exactly one usable certificate.
    """
    refuse_private_keys(file.content, source=file.name)
    return UploadedFile(file.name, parse_leaf_certificate(file.content, source=file.name).der)


def describe_certificate(
    request: ConsoleRequest, certificate: Certificate | RegisteredCertificate
) -> list[tuple[str, object]]:
    """Return the facts by which a user recognises a certificate."""
    say = request.say
    validity = f"{format_date(certificate.not_before)} – {format_date(certificate.not_after)}"
    return [
        (
            say("Subject", context="certificate"),
            certificate.subject.replace("2.5.4.97=", say("Organisation id=")),
        ),
        (say("Issuer"), get_common_name(certificate.issuer)),
        (say("Validity"), validity),
        (say("Serial number"), certificate.serial),
        ("SHA-256", certificate.sha256.hex()),
    ]


def preview_registration(
    request: ConsoleRequest, certificate: Certificate
) -> tuple[list[tuple[str, object]], list[Refusal | str]]:
    """Check that the account may register a certificate, and return its facts and warnings.

    The chain is checked against the trust store. Nothing is downloaded.
    """
    say, installation = request.say, request.installation
    check_key_usage(parse_path_certificate(certificate.x509))
    status = CertificatePathChecker(installation.trust, now=request.now).check_path(certificate.der)
    warnings: list[Refusal | str] = []
    if status.error is not None:
        warnings += [
            say("Documents signed with this certificate cannot currently be accepted."),
            status.error.refusal,
        ]
    if status.weak:
        warnings.append(
            say("A first-generation (G1) CA issued it, so its signatures are marked as weak.")
        )
    chain = (say("Certificate chain"), say(_PATH_VERDICTS[status.verdict]))
    return [*describe_certificate(request, certificate), chain], warnings


def _prepare_register(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, now = request.say, request.now
    office = require_own_office(request, given["office"])
    certificate = parse_der_certificate(given.files["file"].content)
    start, last_day = get_day_start(given.get_date("since")), get_day_start(given.get_date("until"))
    end = last_day + timedelta(days=1) if last_day else None
    facts, warnings = preview_registration(request, certificate)
    period = f"{format_date(start or now)} – {format_date(last_day or certificate.not_after)}"
    named = format_office(office)
    in_subject = list_named_offices(get_current_directory(request), certificate.subject)
    if in_subject and office.office_id not in in_subject:
        warnings.append(say("The certificate's subject contains the code of another office."))

    def apply() -> ActionResult:
        register_certificate(
            request.installation.engine,
            certificate,
            office=given["office"],
            valid_from=start,
            valid_to=end,
            now=now,
            directory=get_current_directory(request),
        )
        return ActionResult(
            message=say("The certificate was registered for {named}.", named=named),
            links=[
                link_office(request, office),
                _build_list_link(request, q=office.code),
            ],
        )

    return ActionPlan(
        apply=apply,
        summary=say("{named} will be allowed to sign with this certificate.", named=named),
        facts=[*facts, (say("Period of use"), period)],
        warnings=warnings,
    )


def _prepare_revoke(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, now = request.say, request.now
    certificate = require_visible_certificate(request, given["digest"])
    require_unrevoked(certificate)
    office_of = make_office_lookup_by_id(get_current_directory(request), now)
    bound = {binding.office_id for binding in certificate.bindings}
    offices = sorted(map(office_of, bound & request.scope.office_ids if request.scope else bound))

    def apply() -> ActionResult:
        engine = request.installation.engine
        revoke_certificate(engine, certificate.sha256.hex(), reason=given.why, now=now)
        register = request.link(
            "/admin/certificate/register", office=offices[0].code if len(offices) == 1 else None
        )
        return ActionResult(
            message=say("The certificate was revoked.")
            if request.scope is None
            else say("The province no longer uses the certificate."),
            links=[
                (say("Register a replacement"), register),
                _build_list_link(request),
            ],
        )

    shown = ", ".join(map(str, offices[:10])) + (f" … ({len(offices)})" if offices[10:] else "")
    return ActionPlan(
        apply=apply,
        summary=say(
            "The axis will refuse all new signatures and connections that use this certificate."
        )
        if request.scope is None
        else say(
            "The province's offices and systems will no longer be able to use this certificate."
        ),
        facts=[
            (say("Offices"), shown or "–"),
            *describe_certificate(request, certificate),
        ],
        warnings=[say("This action cannot be undone.")] * (request.scope is None),
    )


def _build_list_link(request: ConsoleRequest, q: str = "") -> tuple[str, str]:
    return request.say(LIST_TITLE), request.link("/certificates", q=q)


_UNTIL_FIELD: Final = FormField(
    "until",
    localize("Last day of use"),
    FieldKind.DATE,
    required=False,
    help=localize("Leave this empty to use the certificate until it expires."),
)

FORMS: Final = (
    AdminForm(
        path="/admin/certificate/register",
        command="cert register",
        section=SECTION,
        description=localize(
            "The axis accepts only documents signed with a certificate that is registered for the "
            "sender. You can register a new certificate before the old one expires."
        ),
        fields=(
            OFFICE_FIELD,
            FormField(
                "file",
                localize("Certificate file"),
                FieldKind.FILE,
                help=localize("Use PEM, DER or P7B. Never upload a private key or a P12 file."),
                accept=CERTIFICATE_SUFFIXES,
                extract=extract_certificate,
            ),
            FormField(
                "since",
                localize("First day of use"),
                FieldKind.DATE,
                required=False,
                help=localize("Leave this empty to start now."),
            ),
            _UNTIL_FIELD,
        ),
        prepare=_prepare_register,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/certificate/revoke",
        command="cert revoke",
        section=SECTION,
        description=localize(
            "The revocation applies only on the axis and does not affect accepted documents. If "
            "the private key was lost or exposed, also notify the certificate authority."
        ),
        fields=(DIGEST_FIELD,),
        prepare=_prepare_revoke,
        is_scoped=True,
    ),
)
