"""Decide which systems may read the packages that an office has sent."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from datetime import datetime

from axis.directory.inheritance import find_inheriting_successors
from axis.directory.records import OfficeRecord
from axis.directory.snapshot import Directory


def can_read_sent_package(
    directory: Directory, system_id: str, *, submitter: str, sender_office: str | None, at: datetime
) -> bool:
    """Return whether a system may read a package that ``submitter`` submitted for an office.

    A system may read its own submissions. It may also read the packages of the offices for which it
    acts at the given time, and of the closed offices that they succeeded. A peer reads only its own
    submissions. A refused package has no verified ``sender_office``, so only its submitter can
    read it.
    """
    if system_id == submitter:
        return True
    if sender_office is None or directory.is_peer(system_id):
        return False
    owners = (sender_office, *find_inheriting_successors(directory, sender_office, at))
    return any(directory.can_act_for(system_id, office_id, at) for office_id in owners)


class FormerSystemIndex:
    """An index of the other systems that may have submitted packages that a system can read.

    It is valid for one directory version, at any time.

    Args:
        directory: the directory.
        retired: office id → the systems of its reverted or overwritten assignments, which the
            directory no longer contains.
    """

    def __init__(self, directory: Directory, retired: Mapping[str, Collection[str]]) -> None:
        self.directory = directory
        #: reading system → (submitting system, sending office)
        self._candidates: dict[str, list[tuple[str, str]]] = defaultdict(list)
        for record in directory.iter_records():
            former = retired.get(record.office_id, ())
            if len(record.actings) < 2 and not record.successions and not former:
                continue
            submitters = {*former, *(fact.system_id for fact in record.actings)}
            for reader in _collect_possible_readers(directory, record):
                for submitter in submitters - {reader}:
                    self._candidates[reader].append((submitter, record.office_id))

    def find_former_systems(self, system_id: str, at: datetime) -> dict[str, list[str]]:
        """Map other systems to the offices whose packages from them the given system may read."""
        found: dict[str, list[str]] = {}
        for submitter, office_id in self._candidates.get(system_id, ()):
            if can_read_sent_package(
                self.directory, system_id, submitter=submitter, sender_office=office_id, at=at
            ):
                found.setdefault(submitter, []).append(office_id)
        return found


def _collect_possible_readers(directory: Directory, record: OfficeRecord) -> set[str]:
    """Return the systems that act at any time for an office or for any of its successors."""
    readers, seen, queue = set[str](), {record.office_id}, [record]
    while queue:
        current = queue.pop()
        readers.update(fact.system_id for fact in current.actings)
        named = {fact.successor_id for fact in current.successions}
        for office_id in named | {rule.successor_id for rule in current.rules}:
            if office_id and office_id not in seen and (found := directory.get_record(office_id)):
                seen.add(office_id)
                queue.append(found)
    return readers
