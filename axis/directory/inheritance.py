"""Find the closed offices whose documents an office now receives."""

from __future__ import annotations

from datetime import datetime

from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.records import OfficeRecord, get_status_at
from axis.directory.resolution import choose_split_rule, list_successions
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, OfficeState, to_micros


def find_written_office(directory: Directory, code: str, at: datetime) -> str | None:
    """Return the id of the office that a code names, or None for a group or an unknown code."""
    try:
        return directory.resolve(code, at).written_office_id
    except (RecipientUnknownError, RecipientNotYetError):
        return None


def find_offices_for_code(directory: Directory, code: str, at: datetime) -> frozenset[str]:
    """Return the ids of the office with the given code and of its closed predecessors.

    A predecessor is included only if the office receives its documents.

    The code of a closed office refers to that office, not to its successor. The result is empty if
    the code belongs to a group or to no office.
    """
    if (office_id := find_written_office(directory, code, at)) is None:
        return frozenset()
    return find_inherited_offices(directory, office_id, at) | {office_id}


def find_inherited_offices(
    directory: Directory, office_id: str, at: datetime, *, undecided: bool = False
) -> frozenset[str]:
    """Return the ids of the closed offices whose documents go to the given office.

    This includes offices that are linked to it through several successions.

    The documents of a split office go to the successor in its default rule. If each document needs
    a manual decision, no office inherits them, or all successors do if ``undecided`` is true.
    """
    t, inherited, queue = to_micros(at), set[str](), [office_id]
    while queue:
        receiver = queue.pop()
        for record in directory.iter_predecessors(receiver):
            old = record.office_id
            if (
                old not in inherited
                and old != office_id
                and receiver in find_direct_heirs(record, t, undecided=undecided)
            ):
                inherited.add(old)
                queue.append(old)
    return frozenset(inherited)


def find_inheriting_successors(directory: Directory, office_id: str, at: datetime) -> set[str]:
    """Return the ids of the offices that inherit a closed office's documents, directly or not.

    This is the inverse of :func:`find_inherited_offices`.
    """
    t, successors, queue = to_micros(at), set[str](), [office_id]
    while queue:
        record = directory.get_record(queue.pop())
        for successor in find_direct_heirs(record, t, undecided=False) if record else ():
            if successor != office_id and successor not in successors:
                successors.add(successor)
                queue.append(successor)
    return successors


def find_receiving_successor(directory: Directory, code: str, at: datetime) -> str | None:
    """Return the successor that receives documents addressed to a closed office.

    Return None for any other office code.
    """
    try:
        resolution = directory.resolve(code, at)
    except (RecipientUnknownError, RecipientNotYetError):
        return None
    if isinstance(resolution, HeldAddress) or resolution.office_id == resolution.written_office_id:
        return None
    return resolution.office_id


def find_direct_heirs(record: OfficeRecord, t: int, *, undecided: bool) -> set[str]:
    """Return the successors that get a closed office's documents. See above for ``undecided``."""
    status = get_status_at(record, t)
    if status is None or status.state != OfficeState.CLOSED:
        return set()
    successor_ids = {fact.successor_id or "" for fact in list_successions(record, t)}
    if len(successor_ids) > 1 or record.rules:
        rule = choose_split_rule(record.rules, t, subunit=None, document_type=None)
        if rule is not None and rule.successor_id is not None:
            return {rule.successor_id}
        return successor_ids if undecided else set()
    return successor_ids
