"""Administer console accounts and their roles."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from adapters.console.admin.forms import (
    ActionPlan,
    ActionResult,
    AdminForm,
    FieldKind,
    FormField,
    FormInput,
    SummaryTable,
)
from adapters.console.admin.office_fields import OFFICE_LOOKUP
from adapters.console.labels import get_label, list_choices
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from axis.bilingual import BilingualText, VietnameseFirstText, localize
from axis.directory.scope import require_province
from axis.directory.values import Office
from axis.errors import AxisError
from axis.operations.departure_steps import list_remaining_steps
from axis.services.accounts.admin_actions import list_roles, set_roles
from axis.services.accounts.console_accounts import (
    MAX_NAME_LENGTH,
    AccountCredentials,
    ConsoleAccountKind,
    add_account,
    close_account,
    list_accounts,
    reset_account,
)
from axis.services.accounts.departures import end_access
from axis.services.accounts.passwords import build_totp_uri
from axis.trust.roles import AdminRole, list_console_roles

if TYPE_CHECKING:
    from axis.store.console import AccountRecord

SECTION: Final = VietnameseFirstText.from_text(localize("Accounts"))
ROLE_LABELS: Final[dict[str, BilingualText]] = {
    AdminRole.READER: VietnameseFirstText.from_text(localize("reader")),
    AdminRole.OPERATOR: VietnameseFirstText.from_text(localize("operator", context="role")),
    AdminRole.REGISTRAR: VietnameseFirstText.from_text(localize("registrar", context="role")),
    AdminRole.KEEPER: VietnameseFirstText.from_text(localize("keeper")),
    AdminRole.ADMINISTRATOR: VietnameseFirstText.from_text(localize("administrator")),
}


def list_visible_accounts(request: ConsoleRequest) -> list[AccountRecord]:
    """Return the active accounts. A province's account sees only the accounts of its province."""
    scope = request.scope
    accounts = list_accounts(request.installation.engine)
    return [account for account in accounts if scope is None or account.office_id in scope]


def _prepare_add(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, name = request.say, request.installation.engine, given["name"]
    kind = ConsoleAccountKind(given["kind"])
    is_viewer = kind is ConsoleAccountKind.VIEWER
    office = _find_account_office(request, given["office"], is_viewer=is_viewer)

    def apply() -> ActionResult:
        code = office.code if office else None
        credentials = add_account(
            engine,
            name,
            kind,
            office=code if is_viewer else None,
            province=None if is_viewer else code,
            key=None if given["openid"] else request.installation.read_access_key(),
            policy=request.installation.settings.console,
            by=request.person.name,
            now=request.now,
        )
        message = say("The account {name} was created.", name=name)
        return _build_result(request, message, credentials)

    return ActionPlan(
        apply=apply,
        summary=say("The account {name} will be created.", name=name),
        facts=[
            (say("Account type"), get_label(kind, request.lang)),
            (say("Scope"), office.name if office else say("national")),
        ],
        warnings=_warn_about_issuer(request),
    )


def _find_account_office(request: ConsoleRequest, code: str, *, is_viewer: bool) -> Office | None:
    """Return the office or province of a new account, which may not exceed its creator's scope."""
    directory, scope = get_current_directory(request), request.scope
    if not code and is_viewer:
        raise AxisError("console.field-required", field=request.say(_OFFICE_FIELD.label))
    if not code:
        return scope.province if scope else None
    if scope is not None:
        scope.require_offices([directory.require_office(code, request.now).office_id])
    if is_viewer:
        return directory.require_office(code, request.now)
    return require_province(directory, code, request.now)


def _prepare_reset(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, name = request.say, _require_account(request, given["name"])

    def apply() -> ActionResult:
        key = request.installation.read_access_key()
        credentials = reset_account(
            request.installation.engine,
            name,
            key=key,
            policy=request.installation.settings.console,
            by=request.person.name,
            address=request.address,
        )
        message = say("The account {name} was reset.", name=name)
        return _build_result(request, message, credentials)

    summary = say(
        "The current password, authenticator and sessions of {name} will stop working.", name=name
    )
    return ActionPlan(apply=apply, summary=summary, warnings=_warn_about_issuer(request))


def _warn_about_issuer(request: ConsoleRequest) -> list[str]:
    text = request.say(
        "Because you issue its password, you and this account cannot approve each other’s "
        "requests. Two accounts of a province can if a national administrator issues both."
    )
    return [text] if request.installation.settings.people.two_persons else []


def _prepare_remove(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, name = request.say, _require_account(request, given["name"])

    def apply() -> ActionResult:
        close_account(request.installation.engine, name, by=request.person.name, now=request.now)
        message = say("The account {name} was removed.", name=name)
        return _build_result(request, message)

    summary = say("{name} will be signed out and can no longer sign in.", name=name)
    return ActionPlan(apply=apply, summary=summary)


def _prepare_roles(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, engine, name = request.say, request.installation.engine, given["account"]
    roles = [AdminRole(role) for role in given.split("roles")]
    before = list_roles(engine)

    def apply() -> ActionResult:
        set_roles(engine, name, roles, by=request.person.name, now=request.now)
        message = say("The roles of {name} were changed.", name=name)
        return _build_result(request, message)

    first_role_warning = say(
        "These are the first roles. From now on, only accounts with a role can make changes, in "
        "the console and on the command line."
    )
    return ActionPlan(
        apply=apply,
        summary=say("The roles of {name} will change.", name=name),
        facts=[
            (label, ", ".join(say(ROLE_LABELS[role]) for role in sorted(shown)) or "–")
            for label, shown in (
                (say("Current roles"), list_console_roles(before, name)),
                (say("New roles"), roles),
            )
        ],
        warnings=[] if before else [first_role_warning],
    )


def _prepare_departure(request: ConsoleRequest, given: FormInput) -> ActionPlan:
    say, scope, now = request.say, request.scope, request.now
    engine, settings = request.installation.engine, request.installation.settings
    name = _require_account(request, given["account"]) if scope else given["account"]
    remaining = SummaryTable(
        title=say("Remaining steps"),
        columns=(say("Step"), say("Command on the server")),
        rows=[
            (say(step.text), step.command)
            for step in list_remaining_steps(engine, settings, name, now=now, scope=scope)
        ],
    )
    tables = [remaining] if remaining.rows else []

    def apply() -> ActionResult:
        end_access(engine, settings, name, by=request.person.name, now=now)
        message = say("The access of {name} has ended.", name=name)
        return replace(_build_result(request, message), tables=tables)

    summary = say(
        "The roles, account, sessions, open requests and unused approvals of {name} will end.",
        name=name,
    )
    return ActionPlan(apply=apply, summary=summary, tables=tables)


def _require_account(request: ConsoleRequest, name: str) -> str:
    if all(account.name != name for account in list_visible_accounts(request)):
        raise AxisError("signin.account-unknown", name=name)
    return name


def _build_result(
    request: ConsoleRequest, message: str, credentials: AccountCredentials | None = None
) -> ActionResult:
    say = request.say
    links = [(say("List of accounts"), request.link("/admin/accounts"))]
    if credentials is None:
        return ActionResult(message=message, links=links)
    issuer = request.installation.settings.console.name
    return ActionResult(
        message=message,
        secrets=[
            (say("Initial password"), credentials.password),
            (say("Key for the authenticator app"), credentials.totp),
        ],
        qr_code=build_totp_uri(credentials.totp, name=credentials.name, issuer=issuer),
        links=links,
    )


_NAME_LABEL: Final = localize("Username")
_NAME_FIELD: Final = FormField("name", _NAME_LABEL)
_ACCOUNT_FIELD: Final = FormField("account", _NAME_LABEL, max_length=MAX_NAME_LENGTH)
_OFFICE_FIELD: Final = FormField(
    "office",
    localize("Code of the province or office"),
    required=False,
    help=localize(
        "A viewer needs an office. Other accounts can be limited to a province. If you leave this "
        "empty, the account gets the same scope as yours."
    ),
    lookup=OFFICE_LOOKUP,
    max_length=64,
)

FORMS: Final = (
    AdminForm(
        path="/admin/account/add",
        command="console account add",
        has_secrets=True,
        section=SECTION,
        description=localize(
            "An operator acts on deliveries, a registrar uses the administration pages, an auditor "
            "has read-only access, and a viewer sees the documents of one office."
        ),
        fields=(
            _NAME_FIELD,
            FormField(
                "kind",
                localize("Account type"),
                FieldKind.CHOICE,
                choices=list_choices(reversed(ConsoleAccountKind)),
            ),
            _OFFICE_FIELD,
            FormField(
                "openid",
                localize("Sign in through the OpenID provider"),
                FieldKind.CHECKBOX,
                required=False,
            ),
        ),
        prepare=_prepare_add,
        is_scoped=True,
    ),
    AdminForm(
        path="/admin/account/reset",
        command="console account reset",
        has_secrets=True,
        section=SECTION,
        description=localize(
            "Issue a new password and authenticator key to a user who has lost either of them."
        ),
        fields=(_NAME_FIELD,),
        prepare=_prepare_reset,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/account/remove",
        command="console account remove",
        section=SECTION,
        description=localize(
            "The record of the account's actions and the roles of its name are kept."
        ),
        fields=(_NAME_FIELD,),
        prepare=_prepare_remove,
        is_scoped=True,
        is_listed=False,
    ),
    AdminForm(
        path="/admin/account/roles",
        command="admin role",
        section=SECTION,
        description=localize(
            "The roles go to the console account of this name. If there is none, they go to the "
            "server's operating system account."
        ),
        fields=(
            _ACCOUNT_FIELD,
            FormField(
                "roles",
                localize("Roles"),
                FieldKind.CHOICES,
                choices=list(ROLE_LABELS.items()),
            ),
        ),
        prepare=_prepare_roles,
    ),
    AdminForm(
        path="/admin/account/revoke-roles",
        command="admin remove",
        section=SECTION,
        description=localize(
            "Use this form when a person leaves. The record of their actions is kept."
        ),
        fields=(_ACCOUNT_FIELD,),
        prepare=_prepare_departure,
        is_scoped=True,
    ),
)
