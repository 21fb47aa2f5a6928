"""Checks of the failures that the processes have reported."""

from __future__ import annotations

from axis.errors import AxisError
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.installation.process_failures import list_failures
from axis.services.installation.system_clock import find_wrong_clock
from axis.store.engine import transaction
from axis.store.lock import is_role_lock_held


def check_processes(context: CheckContext, findings: CheckFindings) -> None:
    """Check that no process fails. The notary and the scheduler have their own checks."""
    for failure in find_failures(context):
        if failure.facts["process"] not in ("notary", "clock"):
            findings.add(failure)


def check_scheduler(context: CheckContext, findings: CheckFindings) -> None:
    """Check that the scheduler process (``axis clock``) is running, and report its own failure.

    The scheduler retries and expires deliveries, and sends reminders and alerts.
    """
    runs = is_role_lock_held(context.engine, "clock")
    findings.note(runs="yes" if runs else "no")
    if failures := find_failures(context, "clock"):
        findings.troubles += failures
    elif not runs:
        findings.add(AxisError("doctor.process-away", process="clock"))


def find_failures(context: CheckContext, process: str = "") -> list[AxisError]:
    """Return the reported failures, except for a wrong clock that the ``clocks`` check shows."""
    with transaction(context.engine) as connection:
        shown = find_wrong_clock(connection, context.now())
        failures = list_failures(connection, context.now(), process)
    return [each for each in failures if not shown or each.facts["cause_code"] != shown.code]
