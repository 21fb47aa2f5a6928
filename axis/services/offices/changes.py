"""Import, merge, split, rename, suspend and close offices, and revoke such changes.

Each change is planned on the current directory and recorded in the same transaction, in the name of
``by``. The functions return the plan and the version of the directory, which stays the same if
there is nothing to change, or with ``dry_run``. If a change is impossible, they raise
DirectoryRefusedError with every reason, and nothing is recorded. A ``guard`` lets the caller refuse
the planned change while the directory is locked.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from functools import partial

import sqlalchemy as sa

from axis.directory.dry_run import ReorganisationPreview, preview_reorganisation
from axis.directory.importing import OfficeImportPlan, plan_office_addition, read_office_import
from axis.directory.maintenance import OfficeUpdatePlan, plan_contact_change, plan_state_change
from axis.directory.reorganisations import OfficeReorganisation, read_reorganisation_plan
from axis.directory.rules import SplitRulePlan, plan_split_rules
from axis.directory.succession import (
    ReorganisationPlan,
    plan_reorganisation,
    plan_reorganisation_file,
    read_reorganisation_file,
)
from axis.directory.values import OfficeState, from_micros, to_micros
from axis.formats.problems import TableErrorCollector
from axis.store.directory import list_bound_certificates, list_unfinished_deliveries, load_directory
from axis.store.directory_changes import (
    ChangeGuard,
    ProgressCallback,
    check_agent_systems,
    ignore_progress,
    record_reversal,
    revert_directory_change,
    update_directory,
)
from axis.store.directory_source import import_vn2025_files
from axis.store.engine import open_read_connection, transaction
from axis.store.review import get_acting_scope

__all__ = [
    "ChangeGuard",
    "PlanSimulation",
    "add_office",
    "apply_reorganisation_plan",
    "import_offices",
    "import_vn2025_files",
    "record_reversal",
    "reorganise_offices",
    "revert_directory_change",
    "set_office_contact",
    "set_office_state",
    "set_successor_rules",
    "simulate_reorganisation_plan",
]


def import_offices(
    engine: sa.Engine,
    data: bytes,
    *,
    source: str,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
    progress: ProgressCallback = ignore_progress,
) -> tuple[OfficeImportPlan, int]:
    """Import new offices from a CSV file.

    If any line is invalid, nothing is imported.
    """
    return update_directory(
        engine,
        read_office_import(data, now, source=source),
        kind="import",
        by=by,
        at=now,
        dry_run=dry_run,
        guard=guard,
        progress=progress,
    )


def add_office(
    engine: sa.Engine,
    cells: Mapping[str, str],
    *,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[OfficeImportPlan, int]:
    """Import one new office, which ``cells`` describes with the columns of an office list."""
    return update_directory(
        engine,
        lambda directory: plan_office_addition(directory, cells, now),
        kind="import",
        by=by,
        at=now,
        dry_run=dry_run,
        guard=guard,
    )


def set_office_state(
    engine: sa.Engine,
    code: str,
    state: OfficeState,
    *,
    start: datetime,
    basis: str,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[OfficeUpdatePlan, int]:
    """Suspend or reactivate an office, effective from ``start``.

    Documents addressed to a suspended office are held.
    """
    return update_directory(
        engine,
        lambda directory: plan_state_change(
            directory, code, state, start=to_micros(start), is_provincial=bool(get_acting_scope())
        ),
        kind="suspend" if state is OfficeState.SUSPENDED else "resume",
        by=by,
        at=now,
        legal_basis=basis,
        dry_run=dry_run,
        guard=guard,
    )


def set_office_contact(
    engine: sa.Engine,
    code: str,
    *,
    email: str,
    phone: str,
    address: str,
    start: datetime,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[OfficeUpdatePlan, int]:
    """Replace an office's contact details, effective from ``start``."""
    return update_directory(
        engine,
        lambda directory: plan_contact_change(
            directory,
            code,
            start=to_micros(start),
            email=email,
            phone=phone,
            address=address,
            is_provincial=bool(get_acting_scope()),
        ),
        kind="contact",
        by=by,
        at=now,
        dry_run=dry_run,
        guard=guard,
    )


def reorganise_offices(
    engine: sa.Engine,
    act: OfficeReorganisation,
    *,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[ReorganisationPlan, int]:
    """Record a reorganisation that merges, splits, renames, recodes, moves or closes offices."""
    source = "the reorganisation"
    return update_directory(
        engine,
        partial(plan_reorganisation, acts=[act], source=source),
        source=source,
        kind=act.kind.value,
        by=by,
        at=now,
        legal_basis=act.legal_basis,
        dry_run=dry_run,
        guard=guard,
    )


def apply_reorganisation_plan(
    engine: sa.Engine,
    data: bytes,
    *,
    source: str,
    by: str,
    now: datetime,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[ReorganisationPlan, int]:
    """Record the reorganisations listed in a plan file, in file order."""
    return update_directory(
        engine,
        read_reorganisation_file(data, source=source),
        source=source,
        kind="plan",
        by=by,
        at=now,
        dry_run=dry_run,
        guard=guard,
    )


def set_successor_rules(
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
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[SplitRulePlan, int]:
    """Set the rules that route a split office's documents to its successors.

    ``subunits`` and ``document_types`` map names to the codes of successors. All other documents go
    to the office ``default``, or are held for the user ``hold`` to decide.
    """
    return update_directory(
        engine,
        lambda directory: plan_split_rules(
            directory,
            code,
            start=to_micros(start),
            default=default,
            hold=hold,
            subunits=subunits,
            document_types=document_types,
        ),
        kind="rule",
        by=by,
        at=now,
        dry_run=dry_run,
        guard=guard,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanSimulation:
    """The simulated effects of a reorganisation plan on a given day."""

    on: datetime
    plan: ReorganisationPlan
    effects: ReorganisationPreview


def simulate_reorganisation_plan(
    engine: sa.Engine,
    data: bytes,
    *,
    source: str,
    on: datetime | None,
    grace: timedelta,
    now: datetime,
) -> PlanSimulation:
    """Simulate how a plan file would affect office codes, systems, deliveries and certificates.

    Nothing is recorded. ``on`` is the day to simulate, by default the day of the last
    reorganisation. ``grace`` is how long the certificates of a closed office may still sign.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
        deliveries, bound = (
            list_unfinished_deliveries(connection),
            list_bound_certificates(connection),
        )
    plan = plan_reorganisation_file(directory, data=data, source=source)
    with open_read_connection(engine) as connection:
        check_agent_systems(connection, directory, plan.change, now, source)
    last = max(
        (act.at for act in read_reorganisation_plan(data, TableErrorCollector())[0]), default=0
    )
    on = on or from_micros(last) or now
    effects = preview_reorganisation(
        directory, plan.draft, on=on, grace=grace, undelivered=deliveries, certificates=bound
    )
    return PlanSimulation(on=on, plan=plan, effects=effects)
