"""Issue and revoke the access tokens, shared secrets and client certificates of systems."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import timedelta
from typing import Final

from adapters.console.admin.certificates import (
    DIGEST_FIELD,
    describe_certificate,
)
from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
)
from adapters.console.admin.system_access import (
    list_visible_systems,
    normalize_fingerprint,
    require_visible_certificate,
    require_visible_system,
)
from adapters.console.admin.system_fields import SYSTEM_FIELD, build_system_link, format_system
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.rendering import format_date
from axis.bilingual import BilingualText, VietnameseFirstText, localize
from axis.directory.values import System
from axis.errors import AxisError
from axis.services.systems import credentials
from axis.trust.access.sealing import generate_secret, require_strong_secret
from axis.trust.access.values import DEFAULT_SCOPES, AccessScope, SharedSecret, StoredToken

SECTION: Final = VietnameseFirstText.from_text(localize("Credentials"))
SCOPE_LABELS: Final[dict[str, BilingualText]] = {
    AccessScope.SEND: VietnameseFirstText.from_text(localize("send")),
    AccessScope.RECEIVE: VietnameseFirstText.from_text(localize("receive")),
    AccessScope.DIRECTORY: VietnameseFirstText.from_text(localize("read the directory")),
    AccessScope.TYPES: VietnameseFirstText.from_text(localize("declare message types")),
    AccessScope.STATISTICS: VietnameseFirstText.from_text(localize("read national statistics")),
}
_SCOPES_LABEL: Final = localize("Scopes")
_EXPIRY_LABEL: Final = localize("Expiry date")
_TOKEN_LABEL: Final = localize("Access token")
_SECRET_LABEL: Final = localize("Shared secret")


def _prepare_token(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, installation = request.say, request.installation
    system = require_visible_system(request, given["system_id"])
    scopes = _read_scopes(given)
    days = given.get_number("days") or installation.settings.access.token_days

    def apply() -> ActionResult:
        _, text = credentials.issue_token(
            installation.engine,
            installation.settings,
            system.system_id,
            scopes=scopes,
            days=days,
            rotate=bool(given["rotate"]),
            note=given["note"],
            by=request.person.name,
            now=request.now,
        )
        return ActionResult(
            message=say("The access token was issued."),
            secrets=[(say(_TOKEN_LABEL), text)],
            links=_list_next_steps(request, system),
        )

    return ActionPlan(
        apply=apply,
        summary=say(
            "The system {system} will get a new access token.", system=format_system(system)
        ),
        facts=[_describe_scopes(request, scopes), _describe_expiry(request, days)],
        warnings=_list_rotation_warnings(request, given),
    )


def _prepare_secret(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, installation = request.say, request.installation
    system, days = require_visible_system(request, given["system_id"]), given.get_number("days")
    existing = given["secret"].encode()
    if existing:
        require_strong_secret(existing)

    def apply() -> ActionResult:
        secret = existing or generate_secret()
        credentials.add_shared_secret(
            installation.engine,
            installation.settings,
            system.system_id,
            secret,
            days=days,
            rotate=bool(given["rotate"]),
            note=given["note"],
            by=request.person.name,
            now=request.now,
        )
        return ActionResult(
            message=say("The shared secret was stored."),
            secrets=[] if existing else [(say(_SECRET_LABEL), secret.decode())],
            links=_list_next_steps(request, system),
        )

    origin = say("entered by you") if existing else say("random")
    return ActionPlan(
        apply=apply,
        summary=say(
            "The system {system} will get a new shared secret.", system=format_system(system)
        ),
        facts=[(say(_SECRET_LABEL), origin), _describe_expiry(request, days)],
        warnings=_list_rotation_warnings(request, given),
    )


def _prepare_revocation(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine = request.say, request.installation.engine
    system = require_visible_system(request, given["system_id"])
    kind = "token" if "token_id" in given.values else "secret"
    list_known = credentials.list_tokens if kind == "token" else credentials.list_secrets
    revoke = credentials.revoke_token if kind == "token" else credentials.revoke_secret
    known: Sequence[StoredToken | SharedSecret] = list_known(engine, system.system_id)
    key = given[f"{kind}_id"]
    found = next((item for item in known if item.id == key), None)
    if found is None:
        raise AxisError("access.unknown", kind=kind, credential=key)

    def apply() -> ActionResult:
        revoke(engine, key, request.now)
        message = say("The credential {key} was revoked.", key=key)
        return ActionResult(message=message, links=[build_system_link(request, system.system_id)])

    return ActionPlan(
        apply=apply,
        summary=say(
            "The system {system} will no longer authenticate with {key}.",
            system=format_system(system),
            key=key,
        ),
        facts=[
            (say("Issued"), format_date(found.term.created_at)),
            (say(_EXPIRY_LABEL), format_date(found.term.until)),
            (say(_NOTE_FIELD.label), found.note or "–"),
        ],
        warnings=[say("This action cannot be undone.")],
    )


def _prepare_bind(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, now = request.say, request.installation.engine, request.now
    system = require_visible_system(request, given["system_id"])
    certificate = require_visible_certificate(request, given["digest"])
    scopes, days = _read_scopes(given), given.get_number("days")
    users = {
        client.system_id
        for client in credentials.list_client_certificates(engine, None)
        if client.sha256 == certificate.sha256 and client.term.holds(now)
    }

    def apply() -> ActionResult:
        digest, by = certificate.sha256.hex(), request.person.name
        credentials.bind_client_certificate(
            engine, system.system_id, digest, scopes=scopes, days=days, by=by, now=now
        )
        message = say("The client certificate was bound.")
        return ActionResult(message=message, links=[build_system_link(request, system.system_id)])

    expiry = now + timedelta(days=days) if days else certificate.not_after
    return ActionPlan(
        apply=apply,
        summary=say(
            "A client with this certificate will be authenticated as {system}.",
            system=format_system(system),
        ),
        facts=[
            *describe_certificate(request, certificate),
            _describe_scopes(request, scopes),
            (say(_EXPIRY_LABEL), format_date(expiry)),
        ],
        warnings=[
            say(
                "The system {other} will no longer authenticate with this certificate.", other=other
            )
            for other in sorted(
                users.intersection(list_visible_systems(request)) - {system.system_id}
            )
        ],
    )


def _prepare_release(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine = request.say, request.installation.engine
    system = require_visible_system(request, given["system_id"])
    prefix = normalize_fingerprint(given["digest"])
    bound = credentials.list_client_certificates(engine, system.system_id)
    found = {item.sha256.hex() for item in bound if item.sha256.hex().startswith(prefix)}
    if not prefix or len(found) != 1:
        raise AxisError("certificate.not-found", digest=given["digest"])
    digest = found.pop()

    def apply() -> ActionResult:
        credentials.release_client_certificate(engine, system.system_id, digest, request.now)
        message = say("The client certificate was released.")
        return ActionResult(message=message, links=[build_system_link(request, system.system_id)])

    summary = say(
        "The system {system} will no longer authenticate with this certificate.",
        system=format_system(system),
    )
    return ActionPlan(apply=apply, summary=summary, facts=[("SHA-256", digest)])


def _read_scopes(given: FormInput) -> frozenset[AccessScope]:
    return frozenset(map(AccessScope, given.split("scopes"))) or DEFAULT_SCOPES


def _describe_scopes(request: ConsoleRequest, scopes: frozenset[AccessScope]) -> tuple[str, str]:
    labels = (request.say(label) for scope, label in SCOPE_LABELS.items() if scope in scopes)
    return request.say(_SCOPES_LABEL), ", ".join(labels)


def _describe_expiry(request: ConsoleRequest, days: int | None) -> tuple[str, str]:
    never = request.say("no expiry")
    expiry = format_date(request.now + timedelta(days=days)) if days else never
    return request.say(_EXPIRY_LABEL), expiry


def _list_rotation_warnings(request: ConsoleRequest, given: FormInput) -> list[str]:
    overlap = timedelta(days=request.installation.settings.access.overlap_days)
    end = format_date(request.now + overlap)
    warning = request.say(
        "The system’s earlier credentials of this type will expire by {end}.", end=end
    )
    return [warning] if given["rotate"] else []


def _list_next_steps(request: ConsoleRequest, system: System) -> list[tuple[str, str]]:
    offices = get_current_directory(request).list_system_offices(system.system_id, request.now)
    code = offices[0].code if len(offices) == 1 else None
    text = request.say("Next step: register a signing certificate")
    return [
        (text, request.link("/admin/certificate/register", office=code)),
        build_system_link(request, system.system_id),
    ]


def _build_days_field(text: BilingualText) -> FormField:
    label = localize("Validity in days")
    return FormField("days", label, FieldKind.NUMBER, required=False, help=text)


_SCOPES_FIELD: Final = FormField(
    "scopes",
    _SCOPES_LABEL,
    FieldKind.CHOICES,
    required=False,
    help=localize("If you select none, the system can send, receive and read the directory."),
    choices=list(SCOPE_LABELS.items()),
)
_ROTATE_FIELD: Final = FormField(
    "rotate",
    localize("Rotate: earlier credentials expire after the overlap period"),
    FieldKind.CHECKBOX,
    required=False,
)
_NOTE_FIELD: Final = FormField("note", localize("Note"), required=False)
_ID_LABEL: Final = localize("Credential id")
_REVOCATION_DESCRIPTION: Final = localize("The revocation takes effect within a second.")

FORMS: Final = (
    AdminForm(
        path="/admin/token/new",
        command="system token new",
        has_secrets=True,
        section=SECTION,
        description=localize(
            "A system uses an access token to call the API. The token is shown only once."
        ),
        fields=(
            SYSTEM_FIELD,
            _SCOPES_FIELD,
            _build_days_field(localize("Leave this empty to use the default.")),
            _ROTATE_FIELD,
            _NOTE_FIELD,
        ),
        prepare=_prepare_token,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/token/revoke",
        command="system token revoke",
        section=SECTION,
        description=_REVOCATION_DESCRIPTION,
        fields=(SYSTEM_FIELD, FormField("token_id", _ID_LABEL, max_length=16)),
        prepare=_prepare_revocation,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/secret/new",
        command="system secret new",
        has_secrets=True,
        section=SECTION,
        description=localize(
            "A system that connects through VXP signs its requests with a shared secret."
        ),
        fields=(
            SYSTEM_FIELD,
            FormField(
                "secret",
                localize("Secret that the system already uses"),
                FieldKind.SECRET,
                required=False,
                help=localize("Leave this empty to generate a secret."),
            ),
            _build_days_field(localize("Leave this empty for no expiry.")),
            _ROTATE_FIELD,
            _NOTE_FIELD,
        ),
        prepare=_prepare_secret,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/secret/revoke",
        command="system secret revoke",
        section=SECTION,
        description=_REVOCATION_DESCRIPTION,
        fields=(SYSTEM_FIELD, FormField("secret_id", _ID_LABEL, max_length=16)),
        prepare=_prepare_revocation,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/client-certificate/bind",
        command="system certificate bind",
        section=SECTION,
        description=localize(
            "A system can authenticate with a registered certificate instead of an access token."
        ),
        fields=(
            SYSTEM_FIELD,
            DIGEST_FIELD,
            _SCOPES_FIELD,
            _build_days_field(
                localize("Leave this empty to use the certificate until it expires."),
            ),
        ),
        prepare=_prepare_bind,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/client-certificate/release",
        command="system certificate release",
        section=SECTION,
        description=localize("Offices can still sign documents with the certificate."),
        fields=(SYSTEM_FIELD, DIGEST_FIELD),
        prepare=_prepare_release,
        is_scoped=True,
        is_listed=False,
    ),
)
