"""Declare each administrative action once: its roles, approval rule, warning, title and sentence.

A new command needs a declaration here, even if it changes nothing. :mod:`axis.store.review`
checks the writes of an action independently of what it declares.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Final

from axis.trust.actions import credentials, directory, documents, installation
from axis.trust.actions.values import Action

#: These change nothing that others see, and show no documents. They read figures, offices and
#: settings, write the caller's own files, run a process, or do what the processes do anyway.
_UNRECORDED: Final = """
completion, demo, doctor, init, metrics, reach, ready, setup,
clock, courier, gateway, hub, notary, peer run, portal, relay, serve,
agent backup, agent doctor, agent enroll, agent install, agent list, agent open, agent restore,
agent run, agent send, agent status, agent vxp,
admin list, alert list, console account list, enrollment list, recovery scan,
attachment blocked, attachment check, policy check, policy list,
audit consistency, audit init, audit key, audit verify, evidence verify, receipt verify,
bench day, bench directory, bench doors, bench examine, bench fairness, bench fanout, bench floor,
bench growth, bench http, bench ledger, bench parts, bench portal, bench relay, bench scale,
bench search, chaos cluster, chaos model, chaos search, chaos soak,
cert check, cert crl, cert expiring, cert fetch, cert init-ca, cert issue, cert list, cert show,
envelope lint, envelope mend, envelope new, envelope show, envelope sign, envelope verify,
group list, group show, peer list, peer status,
ledger consistency, ledger export, ledger head, ledger key, ledger proof, ledger timestamp,
ledger verify, ledger verify-conflict, ledger watch, notary init,
office changes, office diff, office export, office history, office list, office rehearse,
office resolve, office search, office show, office snapshot, office successors,
report daily, report deadlines, report hours, report monthly, report weak-signatures, report weekly,
system certificate list, system dossiers list, system list, system secret list, system show,
system token list, type day, type frame, type list, type show, type test,
witness init, witness list, witness serve, witness suspects"""
#: These may run without a working database, so the rights to the files protect them.
_WITHOUT_DATABASE: Final = """
backup, backup compare, backup files, backup key, backup repair, backup verify, restore,
db check, db upgrade"""
#: ``[audit]`` decides who may run these, and they record themselves.
_FOR_AUDITORS: Final = "audit export, audit readings, audit report, audit signins"

#: The declarations, by the words of the command.
ACTIONS: Final[Mapping[str, Action]] = {
    **documents.ACTIONS,
    **directory.ACTIONS,
    **credentials.ACTIONS,
    **installation.ACTIONS,
    **{
        name.strip(): Action()
        for name in f"{_UNRECORDED},{_WITHOUT_DATABASE},{_FOR_AUDITORS}".split(",")
    },
}


def get_action(command: str) -> Action:
    """Return a declaration. A stored record may name a command that this release lacks."""
    return ACTIONS.get(command, Action())


def list_actions(has_property: Callable[[Action], object]) -> list[str]:
    """Return the commands whose declarations have a property."""
    return [command for command, action in ACTIONS.items() if has_property(action)]
