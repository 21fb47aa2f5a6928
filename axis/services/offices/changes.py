"""Import, merge, split, rename, suspend and close offices, and revoke such changes.

Each change is planned on the current directory and recorded in the same transaction, in the name of
``by``. The functions return the plan and the version of the directory, which stays the same if
there is nothing to change, or with ``dry_run``. If a change is impossible, they raise
DirectoryRefusedError with every reason, and nothing is recorded.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.directory.dry_run import Rehearsal, rehearse
from axis.directory.importing import ImportPlan, plan_import
from axis.directory.maintenance import UpkeepPlan, plan_contact, plan_state
from axis.directory.reorganisations import Act, read_plan
from axis.directory.rules import RulePlan, plan_rules
from axis.directory.succession import ActPlan, plan_file, plan_reorganisation
from axis.directory.values import State, micros, moment
from axis.formats.problems import Problems
from axis.store.directory import certificates, load_directory, undelivered
from axis.store.directory_changes import Progress, change_directory, revoke_change, unwatched
from axis.store.directory_source import import_vn2025
from axis.store.engine import transaction

__all__ = [
    "RehearsedPlan",
    "apply_plan",
    "import_offices",
    "import_vn2025",
    "rehearse_plan",
    "reorganise",
    "revoke_change",
    "set_contact",
    "set_rules",
    "set_state",
]


def import_offices(
    engine: sa.Engine,
    data: bytes,
    *,
    source: str,
    by: str,
    now: datetime,
    dry_run: bool = False,
    progress: Progress = unwatched,
) -> tuple[ImportPlan, int]:
    """Import the new offices from a CSV file, or none if any line is invalid."""
    return change_directory(
        engine,
        lambda directory: plan_import(directory, data, now, source=source),
        kind="import",
        by=by,
        at=now,
        dry_run=dry_run,
        progress=progress,
    )


def set_state(
    engine: sa.Engine,
    code: str,
    state: State,
    *,
    start: datetime,
    basis: str,
    by: str,
    now: datetime,
) -> tuple[UpkeepPlan, int]:
    """Suspend an office from ``start`` on, which holds its documents, or reactivate it."""
    return change_directory(
        engine,
        lambda directory: plan_state(directory, code, state, start=micros(start)),
        kind="suspend" if state is State.SUSPENDED else "resume",
        by=by,
        at=now,
        legal_basis=basis,
    )


def set_contact(
    engine: sa.Engine,
    code: str,
    *,
    email: str,
    phone: str,
    address: str,
    start: datetime,
    by: str,
    now: datetime,
) -> tuple[UpkeepPlan, int]:
    """Replace the contact data of an office from ``start`` on."""
    return change_directory(
        engine,
        lambda directory: plan_contact(
            directory, code, start=micros(start), email=email, phone=phone, address=address
        ),
        kind="contact",
        by=by,
        at=now,
    )


def reorganise(
    engine: sa.Engine, act: Act, *, by: str, now: datetime, dry_run: bool = False
) -> tuple[ActPlan, int]:
    """Record a reorganisation that merges, splits, renames, recodes, moves or closes offices."""
    return change_directory(
        engine,
        lambda directory: plan_reorganisation(directory, [act], source="the act"),
        kind=act.kind.value,
        by=by,
        at=now,
        legal_basis=act.legal_basis,
        dry_run=dry_run,
    )


def apply_plan(
    engine: sa.Engine, data: bytes, *, source: str, by: str, now: datetime, dry_run: bool = False
) -> tuple[ActPlan, int]:
    """Record all reorganisations of a plan file, in the order of its lines."""
    return change_directory(
        engine,
        lambda directory: plan_file(directory, data, source=source),
        kind="plan",
        by=by,
        at=now,
        dry_run=dry_run,
    )


def set_rules(
    engine: sa.Engine,
    code: str,
    *,
    start: datetime,
    default: str,
    hold: str,
    subunits: Mapping[str, str],
    document_types: Mapping[str, str],
    by: str,
    now: datetime,
) -> tuple[RulePlan, int]:
    """Record which successor receives the documents of a split office from ``start`` on.

    ``subunits`` and ``document_types`` map names to the codes of successors. All other documents go
    to the office ``default``, or are held for the user ``hold`` to decide.
    """
    return change_directory(
        engine,
        lambda directory: plan_rules(
            directory,
            code,
            start=micros(start),
            default=default,
            hold=hold,
            subunits=subunits,
            document_types=document_types,
        ),
        kind="rule",
        by=by,
        at=now,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class RehearsedPlan:
    """The result of a dry run of a reorganisation plan, with its effects on a given day."""

    on: datetime
    plan: ActPlan
    effects: Rehearsal


def rehearse_plan(
    engine: sa.Engine,
    data: bytes,
    *,
    source: str,
    on: datetime | None,
    grace: timedelta,
    now: datetime,
) -> RehearsedPlan:
    """Return the effects of a plan file on codes, systems, deliveries and certificates.

    Nothing is recorded. ``on`` is the day to simulate, by default the day of the last
    reorganisation. ``grace`` is how long the certificates of a closed office may still sign.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
        deliveries, bound = undelivered(connection), certificates(connection)
    plan = plan_file(directory, data, source=source)
    last = max((act.at for act in read_plan(data, Problems())[0]), default=0)
    on = on or moment(last) or now
    effects = rehearse(
        directory, plan.draft, on=on, grace=grace, undelivered=deliveries, certificates=bound
    )
    return RehearsedPlan(on=on, plan=plan, effects=effects)
