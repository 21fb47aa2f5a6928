"""Plan an administration form under the guard, and carry it out directly or on its approval."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, Final

from adapters.console.admin.forms import ActionPlan, ActionResult, AdminForm, FormInput
from adapters.console.naming import get_current_directory
from adapters.console.request import ConsoleRequest
from adapters.web.uploads import decode_carried_file, encode_carried_file
from axis.errors import AxisError, FaultCategory, Lang
from axis.services.accounts.admin_actions import (
    AdminCommand,
    begin_admin_action,
    begin_approved_action,
    close_request,
    list_recent_approval_requests,
    note_failure,
)
from axis.services.accounts.console_accounts import ConsoleAccountKind, list_accounts
from axis.services.accounts.guard import EffectGuard, is_reviewed
from axis.services.accounts.sessions import ConsoleUser
from axis.trust.effect_texts import describe_effect
from axis.trust.effects import ChangeEffect
from axis.trust.roles import REQUIRED_ROLES, requires_approval, select_rules

if TYPE_CHECKING:
    from axis.store.administrators import ApprovalRequest
    from axis.store.console import AccountRecord

MAX_ROWS_SHOWN: Final = 200
_LANGUAGES: Final[tuple[Lang, ...]] = ("vi", "en")


@dataclass(frozen=True, slots=True)
class PlannedAction:
    """A filled-in form with its plan and its effect, which is within the account's scope."""

    request: ConsoleRequest
    form: AdminForm
    given: FormInput
    plan: ActionPlan
    effect: ChangeEffect | None

    @property
    def digest(self) -> bytes:
        """The digest of the effect."""
        return self.effect.digest if self.effect else b""

    @property
    def needs_approval(self) -> bool:
        """Whether the form, or any part of its effect, requires a second person."""
        commands = (self.form.command, *(self.effect.commands if self.effect else ()))
        return requires_approval(commands, self.rules)

    @property
    def rules(self) -> Sequence[str]:
        """The entries of ``[people] two_persons`` that apply to the form."""
        return select_rules(
            self.form.command, self.request.installation.settings.people.two_persons
        )

    def describe_effect(self) -> list[str]:
        """Return sentences about the effect in the user's language."""
        return describe_effect(self.effect, self.request.lang) if self.effect else []

    def begin(self) -> bool:
        """Record the action. Return False if a second person has to approve it first."""
        installation, command = self.request.installation, self.build_command()
        if two_persons := self.needs_approval:
            previews = {str(lang): self._encode_preview(lang) for lang in _LANGUAGES}
            command = replace(command, preview=previews, form=self._encode_input())
        try:
            begin_admin_action(
                installation.engine,
                installation.sealer,
                command,
                two_persons=two_persons,
                now=self.request.now,
            )
        except AxisError as error:
            if error.code != "admin.approval-needed":
                raise
            return False
        return True

    def apply(self) -> ActionResult:
        """Make the change, unless its effect is no longer the planned one."""
        guard = replace(create_guard(self.request, self.form.command), previewed=self.effect)
        if not self.needs_approval:
            guard.rules = self.rules
        with guard.expect(self.digest):
            result = self.plan.apply()
        self.request.installation.offices.expire()  # the next page must show the change
        return result

    def build_command(self) -> AdminCommand:
        """Return the action as the equivalent command, bound to its effect."""
        given, sealer = self.given, self.request.installation.sealer
        command = build_command(self.request, self.form.command, given.as_arguments(), given.why)
        secrets = given.encode_secrets()
        return replace(command, effect=self.digest, secrets=secrets and sealer.digest(secrets))

    def _encode_preview(self, lang: Lang) -> dict[str, Any]:
        request = replace(self.request, lang=lang)
        plan = self.plan if lang == self.request.lang else self.form.prepare(request, self.given)
        return {
            "summary": plan.summary,
            "facts": [(label, str(value)) for label, value in plan.facts],
            "warnings": [
                each if isinstance(each, str) else each.text(lang)
                for each in plan.warnings[:MAX_ROWS_SHOWN]
            ],
            "effect": replace(self, request=request).describe_effect(),
        }

    def _encode_input(self) -> dict[str, Any]:
        """Return what an approval needs to carry out the form. Only the requester sees secrets."""
        if self.form.has_secrets:
            return {}
        files = {name: encode_carried_file(file) for name, file in self.given.files.items()}
        return {"path": self.form.path, "values": dict(self.given.values), "files": files}


def plan_action(request: ConsoleRequest, form: AdminForm, given: FormInput) -> PlannedAction:
    """Validate a form's input and determine its effect, without changing anything.

    Raises:
        AxisError: the input is invalid, or the effect is outside the account's province.
    """
    build_command(request, form.command, given.as_arguments(), given.why)  # refuses passwords
    plan = form.prepare(request, given)
    effect = plan.effect
    if effect is None and (request.scope is not None or is_reviewed(form.command)):
        effect = create_guard(request, form.command).rehearse(plan.apply)
    return PlannedAction(request, form, given, plan, effect)


def plan_requested_action(
    request: ConsoleRequest, form: AdminForm, pending: ApprovalRequest
) -> PlannedAction:
    """Plan a request again as its requester.

    Raises:
        AxisError: ``admin.request-lapsed``: the effect or the requester's rights have changed. The
            request is closed.
    """
    stored, engine = pending.form or {}, request.installation.engine
    files = {name: decode_carried_file(text) for name, text in stored["files"].items()}
    given = FormInput(stored["values"], files, pending.why or "")
    try:
        action = plan_action(_act_as_requester(request, pending), form, given)
        if action.build_command().digest == pending.digest:
            return action
    except AxisError as error:
        if error.fault is not FaultCategory.INPUT:
            raise
    close_request(engine, pending.id, now=request.now)
    raise AxisError("admin.request-lapsed")


def carry_out_approved(action: PlannedAction) -> None:
    """Record and make the change of a request that has just been approved."""
    installation, now = action.request.installation, action.request.now
    with note_failure(installation.engine):
        command = action.build_command()
        begin_approved_action(installation.engine, installation.sealer, command, now=now)
        action.apply()


def collect_carried_out(request: ConsoleRequest, form: AdminForm, given: FormInput) -> str | None:
    """Return who has carried out the user's request for this input, when first asked."""
    engine, wanted = request.installation.engine, (request.person.name, form.command)
    for each in list_recent_approval_requests(engine, request.now):
        is_same = (each.who, each.command) == wanted and each.arguments == given.as_arguments()
        if is_same and each.carried_out_at is not None:
            close_request(engine, each.id, now=request.now)
            return each.answered_by
    return None


def build_command(
    request: ConsoleRequest, command: str, arguments: Mapping[str, Any], why: str | None = None
) -> AdminCommand:
    """Describe an action of the signed-in user as the equivalent command."""
    return AdminCommand(
        who=request.person.name,
        role=REQUIRED_ROLES[command],
        command=command,
        arguments=arguments,
        why=why,
        is_console=True,
    )


def create_guard(request: ConsoleRequest, command: str) -> EffectGuard:
    """Return the guard for an action of the signed-in user."""
    return EffectGuard(
        scope=request.scope,
        snapshot=get_current_directory(request),
        console_account=request.person.name,
        command=build_command(request, command, {}),
        now=request.now,
    )


def _act_as_requester(request: ConsoleRequest, pending: ApprovalRequest) -> ConsoleRequest:
    accounts = list_accounts(request.installation.engine)
    account = next(
        (a for a in accounts if a.name == pending.who and a.created_at <= pending.at), None
    )
    if account is None:
        raise AxisError("signin.account-unknown", name=pending.who)
    return act_as_account(request, account)


def act_as_account(request: ConsoleRequest, account: AccountRecord) -> ConsoleRequest:
    """Return a request as if the given account had made it."""
    installation = request.installation
    user = ConsoleUser(
        name=account.name,
        kind=ConsoleAccountKind(account.kind),
        office_id=account.office_id,
        must_change=False,
        secret="",
    )
    installation.offices.expire()
    province_id = user.province_id
    scope = (
        installation.offices.get_province_scope(province_id, request.now) if province_id else None
    )
    return replace(request, signed_in=user, scope=scope)
