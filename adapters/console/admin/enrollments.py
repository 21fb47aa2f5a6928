"""Create, approve and reject the enrollments of office agents."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from adapters.console.admin.certificates import (
    CERTIFICATE_SUFFIXES,
    extract_certificate,
    preview_registration,
)
from adapters.console.admin.directory.fields import format_office
from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.admin.system_access import (
    list_managed_systems,
    list_visible_enrollments,
    require_unreserved_id,
)
from adapters.console.admin.system_fields import (
    OFFICE_FIELD,
    SYSTEM_LABEL,
    build_system_link,
    format_system,
    require_own_office,
)
from adapters.console.naming import get_current_directory, make_office_lookup_by_code
from adapters.console.request import ConsoleRequest
from adapters.web.response import ConsoleResponse, build_download_response
from adapters.web.uploads import UploadedFile
from axis.bilingual import VietnameseFirstText, localize
from axis.directory.values import Office
from axis.envelope.filenames import make_safe_filenames
from axis.errors import AxisError
from axis.services.systems.enrollment import checks, steps
from axis.services.systems.enrollment.bundle import (
    derive_agent_system_id,
    encode_as_pem,
    plan_commune_systems,
    prepare_enrollment_bundle,
)
from axis.trust.certificates import (
    Certificate,
    parse_certificates,
    parse_der_certificate,
    refuse_private_keys,
)

if TYPE_CHECKING:
    from axis.store.enrollment import EnrollmentRecord

SECTION: Final = VietnameseFirstText.from_text(localize("Enrollments"))
LIST_TITLE: Final = VietnameseFirstText.from_text(localize("List of enrollments"))
#: The style and the label of each state.
ENROLLMENT_STATES: Final = {
    "requested": ("held", localize("waiting for approval")),
    "offered": ("routed", localize("waiting for the office")),
    "approved": ("confirmed", localize("approved")),
    "collected": ("confirmed", localize("enrolled")),
    "rejected": ("ended", localize("rejected", context="administration")),
    "over": ("ended", localize("expired", context="validity")),
}
_DEFAULT_DAYS: Final = 7


def download_signing_request(request: ConsoleRequest) -> ConsoleResponse:
    """Return an office's certificate signing request, for submission to a CA."""
    enrollment = _require_enrollment(request, request.names["enrollment_id"])
    if enrollment.request_pem is None:
        raise AxisError("http.not-found")
    return build_download_response(enrollment.request_pem, f"{enrollment.office_code}.csr")


def _prepare_new(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, now, code = request.say, request.now, given["office"]
    engine, settings = request.installation.engine, request.installation.settings
    system_id = given["system_id"] or derive_agent_system_id(code)
    office, days = require_own_office(request, code), given.get_number("days") or _DEFAULT_DAYS
    directory, systems, is_many = (
        get_current_directory(request),
        {code: system_id},
        given["communes"],
    )
    if is_many:
        if given["system_id"]:
            raise AxisError("enrollment.one-system")
        systems = plan_commune_systems(directory, code, now)
    for each, each_system in systems.items():
        require_own_office(request, each)
        require_usable_system(request, each_system)
        checks.check_enrollment_offer(directory, each, each_system, now)
    url, ca = read_axis_url(request, given), given.files.get("ca")
    authorities = parse_certificates(ca.content, source=ca.name) if ca else []
    bundle = prepare_enrollment_bundle(engine, settings, office=code, url=url, ca=authorities)

    def apply() -> ActionResult:
        by = request.person.name
        offered = steps.offer_enrollments(engine, systems, by=by, now=now, days=days)
        codes = {each: token.text for each, token in offered.items()}
        return ActionResult(
            message=say(
                "The enrollment bundle was created. Send it to the office, which chooses it in its "
                "mailbox and calls you with its fingerprint. You then approve its request."
            ),
            download=UploadedFile(
                make_safe_filenames([f"{office.code}.{'zip' if is_many else 'toml'}"])[0],
                bundle.encode_archive(codes) if is_many else bundle.encode(codes[code]),
            ),
            links=[_build_list_link(request)],
            offers_installer=True,
        )

    named = format_office(office)
    if is_many:
        named = say("each commune of {named}", named=named)
    return ActionPlan(
        apply=apply,
        summary=say("An enrollment bundle will be created for {named}.", named=named),
        facts=[
            (say("Communes"), len(systems)) if is_many else (say(SYSTEM_LABEL), system_id),
            (say(_URL_FIELD.label), url),
            (say(_DAYS_LABEL), days),
        ],
        warnings=[] if is_many else _list_replacement_warnings(request, office, system_id),
    )


def read_axis_url(request: ConsoleRequest, given: FormInput) -> str:
    """Return the address that is written into the bundle. The axis never contacts it."""
    url = given["url"] or request.installation.settings.gateway.url
    if not url:
        raise AxisError("console.field-required", field=request.say(_URL_FIELD.label))
    return url


def _extract_authorities(file: UploadedFile) -> UploadedFile:
    refuse_private_keys(file.content, source=file.name)
    certificates = parse_certificates(file.content, source=file.name)
    return UploadedFile(file.name, "".join(encode_as_pem(certificates)).encode())


def _prepare_approve(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, now = request.say, request.installation.engine, request.now
    enrollment = _require_enrollment(request, given["enrollment_id"])
    system_id, fingerprint = enrollment.system_id, given["fingerprint"]
    require_usable_system(request, system_id)

    def certify(_: EnrollmentRecord) -> Certificate:
        if "certificate" not in given.files:
            raise AxisError("console.field-required", field=say(_CERTIFICATE_FIELD.label))
        return parse_der_certificate(given.files["certificate"].content)

    certificate = checks.check_enrollment_request(enrollment, fingerprint, certify)
    office, _ = checks.check_enrollment_office(get_current_directory(request), enrollment, now)
    facts, warnings = preview_registration(request, certificate)
    named = format_office(office)

    def apply() -> ActionResult:
        by = request.person.name
        approved = steps.approve_enrollment(
            engine, enrollment.id, fingerprint=fingerprint, certify=certify, by=by, now=now
        )
        earlier = [
            (
                say(
                    "Once the office uses the new enrollment, revoke the earlier one ({id})",
                    id=other.id,
                ),
                request.link("/admin/enrollment/reject", enrollment_id=other.id),
            )
            for other in steps.list_other_active_enrollments(engine, approved, now=now)
        ]
        return ActionResult(
            message=say(
                "The request was approved. A new mailbox of {named} finishes automatically. To "
                "move to a USB token, the clerk must submit that form again.",
                named=named,
            ),
            links=[*earlier, build_system_link(request, system_id), _build_list_link(request)],
        )

    return ActionPlan(
        apply=apply,
        summary=say(
            "The key fingerprint matches. {named} will be connected through the system "
            "{system_id} and will sign with this certificate.",
            named=named,
            system_id=system_id,
        ),
        facts=facts,
        warnings=[*warnings, *_list_replacement_warnings(request, office, system_id)],
    )


def _prepare_reject(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, now = request.say, request.now
    enrollment = _require_enrollment(request, given["enrollment_id"])
    named = make_office_lookup_by_code(get_current_directory(request), now)(enrollment.office_code)

    def apply() -> ActionResult:
        engine, by = request.installation.engine, request.person.name
        certificate = steps.reject_enrollment(engine, enrollment.id, why=given.why, by=by, now=now)
        links = [_build_list_link(request)]
        if certificate is not None:
            text = say("If the private key was also lost, revoke the certificate")
            digest = certificate.sha256.hex()
            links.insert(0, (text, request.link("/admin/certificate/revoke", digest=digest)))
        message = say("The enrollment was rejected.")
        return ActionResult(message=message, links=links)

    token_warning = say("The agent’s access token will be revoked.")
    _, state = ENROLLMENT_STATES[steps.get_display_state(enrollment, now)]
    return ActionPlan(
        apply=apply,
        summary=say("The enrollment of {named} will be rejected.", named=named),
        facts=[
            (say(SYSTEM_LABEL), enrollment.system_id),
            (say("State"), say(state)),
        ],
        warnings=[token_warning] if enrollment.token_id else [],
    )


def _require_enrollment(request: ConsoleRequest, enrollment_id: str) -> EnrollmentRecord:
    for enrollment in list_visible_enrollments(request):
        if enrollment.id == enrollment_id:
            return enrollment
    raise AxisError("console.enrollment-unknown", id=enrollment_id)


def _name_enrolled_office(request: ConsoleRequest, enrollment_id: str) -> str:
    name = make_office_lookup_by_code(get_current_directory(request), request.now)
    found = (e for e in list_visible_enrollments(request) if e.id == enrollment_id)
    return next((str(name(each.office_code)) for each in found), "")


def require_usable_system(request: ConsoleRequest, system_id: str) -> None:
    """Check that an enrollment joins no system that the account does not administer."""
    if system_id in list_managed_systems(request):
        return
    if system_id.lower() in map(str.lower, get_current_directory(request).get_systems()):
        raise AxisError("system.id-taken", system_id=system_id)
    require_unreserved_id(request, system_id)


def _list_replacement_warnings(
    request: ConsoleRequest, office: Office, system_id: str
) -> list[str]:
    current = get_current_directory(request).get_office_system(office.office_id, request.now)
    if current is None or current.system_id == system_id:
        return []
    warning = request.say(
        "After the approval, the office will stop using the system {current}.",
        current=format_system(current),
    )
    return [warning]


def _build_list_link(request: ConsoleRequest) -> tuple[str, str]:
    return request.say(LIST_TITLE), request.link("/admin/enrollments")


_DAYS_LABEL: Final = localize("Validity of the bundle in days")
_ID_FIELD: Final = FormField(
    "enrollment_id",
    localize("Enrollment id"),
    max_length=12,
    explain=_name_enrolled_office,
)
_URL_FIELD: Final = FormField(
    "url",
    localize("Address of the axis", context="administration"),
    required=False,
    is_needed=lambda request: not request.installation.settings.gateway.url,
    help=localize(
        "The office connects to this URL. The default is the public address, if one is configured."
    ),
)
_CERTIFICATE_FIELD: Final = FormField(
    "certificate",
    localize("Certificate file"),
    FieldKind.FILE,
    required=False,
    is_needed=lambda request: any(
        each.id == request.text("enrollment_id") and each.certificate_der is None
        for each in list_visible_enrollments(request)
    ),
    help=localize("This is needed only if the office sent a certificate signing request (CSR)."),
    accept=CERTIFICATE_SUFFIXES,
    extract=extract_certificate,
)

FORMS: Final = (
    AdminForm(
        path="/admin/enrollment/new",
        command="enrollment new",
        has_secrets=True,
        section=SECTION,
        description=localize(
            "An office enrolls its agent with this bundle. Its request must still be approved."
        ),
        fields=(
            OFFICE_FIELD,
            FormField(
                "system_id",
                SYSTEM_LABEL,
                required=False,
                help=localize("Leave this empty to derive the id from the office code."),
            ),
            FormField(
                "communes",
                localize("Create bundles for all its communes"),
                FieldKind.CHECKBOX,
                required=False,
                help=localize(
                    "Communes that have an agent are skipped. The bundles come in one ZIP archive."
                ),
            ),
            _URL_FIELD,
            FormField(
                "ca",
                localize("CA of the axis’s TLS certificate"),
                FieldKind.FILE,
                required=False,
                help=localize(
                    "This is needed only for a private CA, and is only copied into the bundle."
                ),
                accept=CERTIFICATE_SUFFIXES,
                extract=_extract_authorities,
            ),
            FormField(
                "days",
                _DAYS_LABEL,
                FieldKind.NUMBER,
                required=False,
                help=localize("The default is {default_days}.", default_days=_DEFAULT_DAYS),
                maximum=90,
            ),
        ),
        prepare=_prepare_new,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/enrollment/approve",
        command="enrollment approve",
        section=SECTION,
        description=localize(
            "Call the office and enter the key fingerprint that it reads out to you."
        ),
        fields=(
            _ID_FIELD,
            FormField(
                "fingerprint",
                localize("Key fingerprint"),
                help=localize("For example 9c41-e2aa-07b1-55d0-f3c2."),
                max_length=40,
            ),
            _CERTIFICATE_FIELD,
        ),
        prepare=_prepare_approve,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/enrollment/reject",
        command="enrollment reject",
        section=SECTION,
        description=localize("The office will see your reason."),
        fields=(_ID_FIELD,),
        prepare=_prepare_reject,
        is_scoped=True,
        is_listed=False,
    ),
)
