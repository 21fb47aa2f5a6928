"""Report verdicts, deliveries and pending packages to their senders.

All functions that read the database raise DatabaseUnavailableError if it cannot be reached.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_state import DocumentState, show_reported_statuses
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.carriers import show_carried_deliveries
from axis.directory.ownership import FormerSystemIndex
from axis.directory.snapshot import Directory
from axis.envelope.diagnosis import diagnose_package
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError, Refusal
from axis.services.documents.reading import derive_unchanged_state, read_changed_states
from axis.services.packages.errors import build_set_aside_refusal
from axis.services.packages.intake import SubmissionTicket
from axis.store import notifications
from axis.store.access import claim_idempotency_key
from axis.store.deliveries import list_foreign_carriers, list_package_deliveries
from axis.store.directory import list_retired_assignments
from axis.store.engine import open_read_connection, transaction
from axis.store.notifications import find_packages_with_deliveries
from axis.store.packages import find_packages, select_packages_in_range, select_sent_packages
from axis.store.pending_packages import PendingPackage, list_pending_packages
from axis.store.retention import is_body_purged

#: Code prefixes of errors in the envelope itself. A package can have several such errors.
_ENVELOPE_ERROR_PREFIXES: Final = frozenset({"schema", "envelope", "attachment"})
#: Keeps a query below the databases' limits on the number of parameters.
_MAX_OFFICES_PER_QUERY: Final = 20_000


@dataclass(frozen=True, slots=True, kw_only=True)
class VerdictWithDeliveries:
    """The verdict on a package, and its deliveries."""

    package: Package
    deliveries: tuple[Delivery, ...]  #: in the order of the addressees; () if refused
    #: the state of the document that the package is part of or recalls; see :func:`add_states`
    document: DocumentState | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingVerdict:
    """A submitted package that has no verdict yet."""

    ticket: SubmissionTicket
    refusal: Refusal | None  #: the failure that has prevented validation so far, if any


def load_verdicts(
    engine: sa.Engine, package_ids: Collection[UUID]
) -> Mapping[UUID, VerdictWithDeliveries]:
    """Return the verdicts and deliveries of the given packages, omitting pending packages."""
    with open_read_connection(engine) as connection:
        decided = find_packages_with_deliveries(connection, package_ids)
        return {key: _build_verdict(connection, *found) for key, found in decided.items()}


def _build_verdict(
    connection: sa.Connection, package: Package, deliveries: Sequence[Delivery]
) -> VerdictWithDeliveries:
    if any(delivery.carried_by for delivery in deliveries):
        carriers = list_foreign_carriers(connection, deliveries)
        deliveries = show_carried_deliveries(deliveries, carriers)
    return VerdictWithDeliveries(package=package, deliveries=tuple(deliveries))


def add_states(
    engine: sa.Engine, verdicts: Sequence[VerdictWithDeliveries], *, of_all: bool = False
) -> list[VerdictWithDeliveries]:
    """Return verdicts with the states of their documents, and with the statuses of those states.

    Without ``of_all``, a document that consists of one unchanged package gets no state.
    """
    papers = {
        verdict.package.id
        for verdict in verdicts
        if verdict.package.accepted and verdict.package.status_code is None
    }
    with transaction(engine) as connection:
        changed = read_changed_states(connection, papers)

    def add(verdict: VerdictWithDeliveries) -> VerdictWithDeliveries:
        if states := changed.get(verdict.package.id):
            shown = tuple(show_reported_statuses(verdict.deliveries, states))
            return replace(verdict, deliveries=shown, document=states[0])
        if of_all and verdict.package.id in papers:
            state = derive_unchanged_state(verdict.package, verdict.deliveries)
            return replace(verdict, document=state)
        return verdict

    return list(map(add, verdicts))


def find_verdict(engine: sa.Engine, package_id: UUID) -> VerdictWithDeliveries | None:
    """Return a package's verdict, or None if it has none or is being revalidated."""
    verdict = load_verdicts(engine, [package_id]).get(package_id)
    if verdict is not None and verdict.package.refusal is not None:
        with transaction(engine) as connection:
            if list_pending_packages(connection, [package_id]):
                return None
    return verdict


def find_pending_verdict(
    engine: sa.Engine, package_id: UUID, system_id: str
) -> PendingVerdict | None:
    """Look up a package that a system submitted and that is still awaiting its verdict.

    A package that was submitted a moment ago may not be recorded yet.
    """
    with transaction(engine) as connection:
        awaited = list_pending_packages(connection, [package_id], systems=[system_id])
    for package in awaited:
        digest = bytes.fromhex(package.notice.digest)
        size_bytes = package.notice.size_bytes
        return PendingVerdict(
            ticket=SubmissionTicket(package_id=package_id, digest=digest, size_bytes=size_bytes),
            refusal=build_set_aside_refusal(package.cause),
        )
    return None


def list_undecided_packages(engine: sa.Engine, system_id: str) -> list[PendingPackage]:
    """Return a system's packages that have never received a verdict, oldest first."""
    with transaction(engine) as connection:
        packages = list_pending_packages(connection, systems=[system_id])
        decided = find_packages(connection, [package.notice.package_id for package in packages])
    return [package for package in packages if package.notice.package_id not in decided]


def find_package_ids_in_range(
    engine: sa.Engine, system_id: str, first: UUID, last: UUID
) -> set[UUID]:
    """Return a system's package ids between ``first`` and ``last``.

    If many packages match, the result is incomplete but still contains at least two.
    """
    with transaction(engine) as connection:
        decided = notifications.select_package_ids_in_range(connection, system_id, first, last)
        pending = list_pending_packages(connection, systems=[system_id])
    ids = [package.notice.package_id for package in pending]
    return {*decided, *(package_id for package_id in ids if first <= package_id <= last)}


def list_packages_in_range(engine: sa.Engine, first: UUID, last: UUID) -> list[Package]:
    """Return the packages of all systems between two ids. The caller must check access."""
    with transaction(engine) as connection:
        return select_packages_in_range(connection, first, last)


def load_former_system_index(engine: sa.Engine, directory: Directory) -> FormerSystemIndex:
    """Build the index of former systems for a directory version."""
    with transaction(engine) as connection:
        retired = list_retired_assignments(connection)
    return FormerSystemIndex(directory, retired)


def list_sent_verdicts(
    engine: sa.Engine,
    system_id: str,
    *,
    former_systems: Mapping[str, Sequence[str]] | None = None,
    since: datetime | None = None,
    before: tuple[datetime, UUID] | None = None,
    only_open: bool = False,
    limit: int = 100,
) -> list[VerdictWithDeliveries]:
    """Return one page of verdicts for the packages that a system sent, newest first.

    ``only_open`` selects packages with open deliveries. ``before`` holds the ``decided_at`` and id
    of the last package on the previous page, and ``since`` is the earliest ``decided_at``.
    ``former_systems`` adds the packages that other systems submitted for the given offices.
    """
    with transaction(engine) as connection:
        packages = select_sent_packages(
            connection, system_id, since=since, before=before, only_open=only_open, limit=limit
        )
        for submitter, office_ids in (former_systems or {}).items():
            for start in range(0, len(office_ids), _MAX_OFFICES_PER_QUERY):
                packages += select_sent_packages(
                    connection,
                    submitter,
                    office_ids=office_ids[start : start + _MAX_OFFICES_PER_QUERY],
                    # Once the page is full, older packages of the former system need not be read.
                    since=packages[-1].decided_at if len(packages) == limit else since,
                    before=before,
                    only_open=only_open,
                    limit=limit,
                )
                packages.sort(key=lambda package: (package.decided_at, package.id), reverse=True)
                del packages[limit:]
        deliveries: dict[UUID, list[Delivery]] = {package.id: [] for package in packages}
        for delivery in list_package_deliveries(connection, list(deliveries)):
            deliveries[delivery.package_id].append(delivery)
        found = [_build_verdict(connection, p, deliveries[p.id]) for p in packages]
    return add_states(engine, found)


def check_body_retained(engine: sa.Engine, package_id: UUID) -> None:
    """Raise an error if a package body was deleted at the end of its retention period.

    Raises:
        AxisError: ``delivery.purged``: the body was deleted.
    """
    with transaction(engine) as connection:
        if is_body_purged(connection, package_id):
            raise AxisError("delivery.purged", delivery_id=str(package_id))


def claim_submission_key(
    engine: sa.Engine, system_id: str, key: str, package_id: UUID, *, now: datetime
) -> UUID:
    """Claim an idempotency key and return the id of the package that owns it."""
    with transaction(engine) as connection:
        return claim_idempotency_key(connection, system_id, key, package_id, at=now)


def list_envelope_errors(
    package: Package, read: Callable[[], bytes], *, package_bytes: int
) -> Sequence[Refusal]:
    """Return all envelope errors in a package so that the sender can fix them together.

    The list is empty if the package was accepted or refused for another reason. In that case
    ``read``, which returns the body of the package, is not called.
    """
    if (
        package.refusal is None
        or package.refusal.code.partition(".")[0] not in _ENVELOPE_ERROR_PREFIXES
    ):
        return []
    return diagnose_package(read(), PackageLimits(package_bytes=package_bytes))
