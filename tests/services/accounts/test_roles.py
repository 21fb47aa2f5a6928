"""Every command has the right role: checked for all roles and all commands."""

from __future__ import annotations

import pytest

from axis.trust.roles import (
    CONSOLE_ACTIONS,
    REQUIRED_READ_ROLES,
    REQUIRED_ROLES,
    AdminRole,
    has_role,
    requires_second_approval,
)
from tests.support.project import commands

#: Commands that change nothing that others see, and show no documents: they read figures, offices
#: and settings, write the caller's own files, or run a process. Exceptions: ``db upgrade`` runs
#: before there is a table to record it in; exports, ``audit readings`` and approvals check the role
#: themselves and record themselves.
FREE = """
init, setup,
completion, demo, serve, console account list, relay, hub, gateway, reach, doctor, metrics, clock,
notary, recovery scan, type list, type show, type test, type frame, type day,
report hours, report deadlines, report daily, report weekly, report monthly, report weak-signatures,
envelope new, envelope show, envelope lint, envelope mend, envelope sign, envelope verify,
cert init-ca, cert issue, cert crl, cert list, cert show, cert expiring, cert check, cert fetch,
policy check, policy list, attachment check, attachment blocked,
office export, office list, office show, office history, office successors, office resolve,
office diff, office rehearse, office search, office changes, office snapshot,
group list, group show, system list, system show, peer list, peer status, peer run, alert list,
system token list, system secret list, system certificate list,
agent backup, agent restore, system dossiers list, courier, portal, enrollment list, ready,
agent install, agent send,
agent enroll, agent run, agent open, agent status, agent list, agent doctor, agent vxp,
chaos soak, chaos cluster, chaos model, chaos search,
db upgrade, db check, backup, backup files, backup verify, backup repair, backup key, restore,
backup compare,
ledger head, ledger key, ledger proof, ledger consistency,
ledger verify, ledger verify-conflict, ledger export, ledger watch, ledger timestamp, notary init,
witness init, witness serve, witness list, witness suspects,
audit consistency, audit export, audit init, audit key, audit readings,
audit signins, audit report, audit verify,
evidence verify, receipt verify,
admin list, admin approve, admin refuse
"""


def test_every_command_has_a_role_or_changes_nothing() -> None:
    free = {words.strip() for words in FREE.split(",")}
    known = {words for words, _ in commands() if not words.startswith("bench ")}
    listed = (REQUIRED_ROLES.keys() - CONSOLE_ACTIONS.keys()) | set(REQUIRED_READ_ROLES)
    assert listed <= known
    assert not free & listed
    assert known - free - listed == set(), "give each a role in DUTIES or READS, or say it is free"


def test_a_command_that_changes_something_or_shows_documents_takes_a_reason() -> None:
    changing = {
        words: command
        for words, command in commands()
        if words in {*REQUIRED_ROLES, *REQUIRED_READ_ROLES}
    }
    assert [
        words
        for words, command in changing.items()
        if not any(parameter.name == "why" for parameter in command.params)
    ] == []


@pytest.mark.parametrize("role", AdminRole)
def test_each_role_may_do_its_own_commands_and_no_others(role: AdminRole) -> None:
    people = {"lan": {role}, "hoa": set(AdminRole)}
    for words, duty in REQUIRED_ROLES.items():
        assert has_role(people, "lan", duty) is (duty is role), words
        assert has_role(people, "hoa", duty), words
        assert not has_role(people, "nobody", duty), words


def test_every_role_includes_that_of_a_reader() -> None:
    for role in AdminRole:
        assert has_role({"lan": {role}}, "lan", AdminRole.READER), role
    assert not has_role({"lan": {AdminRole.OPERATOR}}, "nobody", AdminRole.READER)
    assert not has_role({"lan": {AdminRole.READER}}, "lan", AdminRole.OPERATOR)


def test_without_administrators_every_account_may_do_everything() -> None:
    assert has_role({}, "lan", AdminRole.KEEPER)


def test_a_noun_includes_all_its_commands_but_not_other_nouns_with_its_prefix() -> None:
    assert requires_second_approval("cert revoke", ["cert"])
    assert requires_second_approval("cert revoke", ["purge", "cert revoke"])
    assert not requires_second_approval("cert revoke", ["cert rev", "revoke"])
    assert not requires_second_approval("hold", ["h"])
