"""List what remains to be done after a departure, on this machine and with credentials."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from shlex import quote
from typing import Final

import sqlalchemy as sa

from axis.bilingual import BilingualText, localize
from axis.directory.scope import ProvinceScope
from axis.formats.spelling import fold_diacritics
from axis.operations.alerts.recipients import load_mail_settings
from axis.privileges import has_login_shell
from axis.services.accounts import os_groups
from axis.services.accounts.departures import find_stored_name
from axis.settings import Settings
from axis.store.access import select_issued_credentials
from axis.store.administrators import list_account_roles, select_admin_actions, select_grantees
from axis.store.console import select_accounts
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.enrollment import select_enrollments
from axis.store.peers import select_peers
from axis.store.webhooks import list_webhooks
from axis.trust.actions import list_actions
from axis.trust.roles import CONSOLE_PREFIX

_TEXTS: Final = {
    "group": localize("As root, remove the account from the group {}."),
    "os-account": localize("As root, disable the operating system account {}, also for SSH keys."),
    "processes": localize("As root, end any sessions and processes of {}."),
    "auditor": localize("As root, remove {} from [audit] people in the settings file."),
    "recipients": localize("Remove the person's address if it is among the recipients in {}."),
    "credential": localize(
        "The person issued a credential of the system {} and may know it. Replace it."
    ),
    "console-account": localize(
        "The person saw the initial password and authenticator key of {}. Reset the account."
    ),
    "entered-secret": localize("The person entered the secret for {}. Have its issuer replace it."),
    "webhook": localize("The person chose the webhook address of the system {}. Check it."),
    "grantees": localize(
        "The person gave access to these accounts: {}. Check that they belong to other people."
    ),
    "namesake": localize(
        "The account {} is a separate one. Remove it too if it belongs to the same person."
    ),
}


@dataclass(frozen=True, slots=True)
class RemainingStep:
    """A step of a departure that the axis cannot take, or that would interrupt other users."""

    kind: str
    subject: str
    command: str = ""

    @property
    def text(self) -> BilingualText:
        """The instruction for the administrator."""
        return _TEXTS[self.kind].map(lambda text: text.format(self.subject))


def list_remaining_steps(
    engine: sa.Engine,
    settings: Settings,
    account: str,
    *,
    now: datetime,
    scope: ProvinceScope | None = None,
) -> list[RemainingStep]:
    """Return the remaining steps of a departure. A province sees only those within its scope."""
    name, steps = account.removeprefix(CONSOLE_PREFIX), list[RemainingStep]()
    if os_groups.is_machine_account(name):
        return []
    if scope is None:
        steps += _iter_machine_steps(name)
        steps += _iter_setting_steps(load_mail_settings(engine, settings), name)
    with transaction(engine) as connection:
        name = find_stored_name(connection, name)
        owned = scope.list_owned_systems(load_latest_directory(connection)) if scope else None
        for system_id, command in _iter_issued_credentials(connection, name, now):
            if owned is None or system_id in owned:
                steps.append(RemainingStep("credential", system_id, command))
        steps += (
            s for s in _iter_connections(connection, name) if owned is None or s.subject in owned
        )
        return [*steps, *_iter_account_steps(connection, name, scope)]


def _iter_machine_steps(name: str) -> Iterator[RemainingStep]:
    account, groups = os_groups.find_os_account(name), os_groups.list_os_groups(name)
    # A console account may be named like a server's own account, such as postgres.
    if account is None or (account.pw_uid < 1000 and os_groups.ADMIN_GROUP not in groups):
        return
    user = quote(name)
    for group in (os_groups.ADMIN_GROUP, os_groups.SERVICE_ACCOUNT, *sorted(os_groups.SUDO_GROUPS)):
        if groups.get(group) == account.pw_gid:
            yield RemainingStep("group", group, f"usermod -g users {user}")
        elif group in groups:
            yield RemainingStep("group", group, f"gpasswd -d {user} {group}")
    if is_enabled := has_login_shell(account):
        command = f"usermod --lock --expiredate 1 --shell /usr/sbin/nologin {user}"
        yield RemainingStep("os-account", name, command)
    if is_enabled or _has_processes(account.pw_uid):  # systemd hides them from the console
        command = f"loginctl terminate-user {user}; pkill -KILL -u {user}"
        yield RemainingStep("processes", name, command)


def _has_processes(uid: int) -> bool:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # the login uid stays the same under sudo
            if process.stat().st_uid == uid or (process / "loginuid").read_text() == str(uid):
                return True
    return False


def _iter_setting_steps(settings: Settings, name: str) -> Iterator[RemainingStep]:
    if name in settings.audit.people:
        yield RemainingStep("auditor", name)
    for key, addresses in (
        ("[alerts] mail_to", settings.alerts.mail_to),
        ("[alerts] escalate_to", settings.alerts.escalate_to),
        *((f"[[reports.schedule]] {r.name}", r.mail_to) for r in settings.reports.schedule),
    ):
        if addresses:  # an account has no address by which the person's could be told
            yield RemainingStep("recipients", f"{key} ({', '.join(addresses)})")


def _iter_issued_credentials(
    connection: sa.Connection, name: str, now: datetime
) -> Iterator[tuple[str, str]]:
    """Yield the system of each valid credential that a person issued, and a command to end it."""
    issuing = list_actions(lambda action: action.issues_credential)
    acts = select_admin_actions(connection, who=name, command=issuing, limit=None)
    authors = {name, *(act.arguments.get("recorded_by", name) for act in acts)}  # as set with --by
    enrollments = select_enrollments(connection)
    unseen = {key for each in enrollments for key in (each.token_id, each.former_token_id)}
    for kind, key, system_id in select_issued_credentials(connection, authors, now):
        if key not in unseen:  # only an agent knows its token
            yield system_id, f"axis system {kind} revoke {key}"
    for each in enrollments:
        if each.created_by in authors and each.state == "offered" and each.expires_at > now:
            yield each.system_id, f"axis enrollment reject {each.id} --why departure"
    issuers: dict[str, str] = {}
    for act in reversed(select_admin_actions(connection, command="system provision", limit=None)):
        system_id = act.arguments.get("system_id", "")
        if not act.failure and act.arguments.keys() & {"remove", "external"}:
            issuers.pop(system_id, None)
        elif not act.failure and (system_id not in issuers or "rotate" in act.arguments):
            issuers[system_id] = act.who
    for system_id in (key for key, issuer in issuers.items() if issuer == name):
        yield system_id, f"axis system provision {quote(system_id)} --rotate --yes"


def _iter_connections(connection: sa.Connection, name: str) -> Iterator[RemainingStep]:
    """Yield the connections to other servers that a person has set up."""
    acts = select_admin_actions(connection, who=name, command=("peer add", "alert set"), limit=None)
    given = [act.arguments for act in acts if not act.failure]
    # A later change may have kept the secret, so the person's own action decides.
    links = {str(each.get("system_id")) for each in given}
    subjects = {peer.system_id for peer in select_peers(connection) if peer.system_id in links}
    subjects |= {f"SMTP {each['smtp_host']}" for each in given if each.get("smtp_user")}
    yield from (RemainingStep("entered-secret", subject) for subject in sorted(subjects))
    for webhook in list_webhooks(connection):
        if webhook.set_by == name:
            yield RemainingStep("webhook", webhook.system_id)


def _iter_account_steps(
    connection: sa.Connection, name: str, scope: ProvinceScope | None
) -> Iterator[RemainingStep]:
    accounts = [a for a in select_accounts(connection) if scope is None or a.office_id in scope]
    for other in accounts:
        issuer = (other.issuers or [other.created_by])[0].removeprefix(CONSOLE_PREFIX)
        if other.password and other.name != name == issuer:
            command = f"axis console account reset {quote(other.name)}"
            yield RemainingStep("console-account", other.name, command)
    names = {*(a.name for a in accounts), *(() if scope else list_account_roles(connection))}
    granted = {key.removeprefix(CONSOLE_PREFIX) for key in select_grantees(connection, name)}
    granted |= {other.name for other in accounts if other.created_by == name and not other.password}
    if grantees := sorted(granted & names - {name}):
        yield RemainingStep("grantees", ", ".join(grantees))
    for similar in sorted(
        key for key in names - {name} if fold_diacritics(key) == fold_diacritics(name)
    ):
        yield RemainingStep("namesake", similar, f"axis admin remove {quote(similar)}")
