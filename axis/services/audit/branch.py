"""Select a branch of the directory: an office and its subordinates at a given time.

A code matches only for the period in which one of these offices had it, so that a reassigned code
does not include the rows of its new office.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime

from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.ledger.canonical import encode_canonical


@dataclass(frozen=True, slots=True, kw_only=True)
class DirectoryBranch:
    """The ids and codes of an office and all its subordinate offices."""

    code: str  #: code of the top office
    as_of: str  #: the time as given by the user; empty: the start of the export
    office_ids: frozenset[str]
    #: by code: periods ``[start, end)`` in microseconds
    codes: Mapping[str, tuple[tuple[int, int], ...]]

    def __str__(self) -> str:
        members = encode_canonical([sorted(self.office_ids), self.codes])
        digest = hashlib.sha256(members).hexdigest()
        named = f" as of {self.as_of}" if self.as_of else ""
        return f"{self.code}{named}: {len(self.office_ids)} offices, sha256:{digest}"

    def has_office(self, name: str, at: datetime) -> bool:
        """Return whether an office id or code belongs to this branch of the directory.

        Codes are resolved as of the given time.
        """
        t = to_micros(at)
        return name in self.office_ids or any(
            start <= t < end for start, end in self.codes.get(name, ())
        )


def build_directory_branch(
    directory: Directory, code: str, at: datetime, *, as_of: str = ""
) -> DirectoryBranch:
    """Return an office and all its subordinate offices as of the given time.

    Raises:
        OfficeUnknownError: no office has the code then.
    """
    head = directory.require_office(code, at)
    office_ids = {head.office_id: None}  # an ordered set
    stack = [head.office_id]
    while stack:
        for child_id in directory.iter_children(stack.pop(), at):
            if child_id not in office_ids:
                office_ids[child_id] = None
                stack.append(child_id)
    codes: dict[str, tuple[tuple[int, int], ...]] = {}
    for office_id in office_ids:
        record = directory.get_record(office_id)
        for fact in record.codes if record else ():
            codes[fact.code] = (*codes.get(fact.code, ()), (fact.start, fact.end))
    return DirectoryBranch(code=code, as_of=as_of, office_ids=frozenset(office_ids), codes=codes)
