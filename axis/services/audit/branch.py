"""Select a branch of the directory: an office and its subordinates at a given time.

A code matches only for the period in which one of these offices had it, so that a reassigned code
does not include the rows of its new office.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass, field
from datetime import datetime

from axis.directory.scope import ProvinceScope
from axis.directory.snapshot import Directory
from axis.directory.values import to_micros
from axis.ledger.canonical import encode_canonical


@dataclass(frozen=True, slots=True, kw_only=True)
class DirectoryBranch:
    """The ids and codes of an office and all its subordinate offices."""

    code: str  #: code of the top office
    name: str  #: name of the top office
    as_of: str  #: the time as given by the user; empty: the start of the export
    office_ids: frozenset[str]
    directory: Directory = field(compare=False, repr=False)
    is_restricted: bool = False  #: the reader is limited to the branch, and sees nothing secret

    def __str__(self) -> str:
        codes: dict[str, list[tuple[int, int]]] = {}
        for office_id in self.office_ids:
            record = self.directory.get_record(office_id)
            for fact in record.codes if record else ():
                codes.setdefault(fact.code, []).append((fact.start, fact.end))
        periods = {code: sorted(spans) for code, spans in codes.items()}
        digest = hashlib.sha256(encode_canonical([sorted(self.office_ids), periods])).hexdigest()
        named = f" as of {self.as_of}" if self.as_of else ""
        return f"{self.code}{named}: {len(self.office_ids)} offices, sha256:{digest}"

    def has_office(self, name: str, at: datetime) -> bool:
        """Return whether an office id or code belongs to this branch of the directory.

        Codes are resolved as of the given time, in any of their equivalent forms.
        """
        t = to_micros(at)
        return name in self.office_ids or any(
            fact.office_id in self.office_ids and fact.start <= t < fact.end
            for fact in self.directory.get_code_holders(name)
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
    return DirectoryBranch(
        code=code,
        name=head.name,
        as_of=as_of,
        office_ids=frozenset(office_ids),
        directory=directory,
    )


def build_province_branch(
    directory: Directory, scope: ProvinceScope, *, is_restricted: bool = False
) -> DirectoryBranch:
    """Return the branch of a province, including the closed offices that it succeeded."""
    return DirectoryBranch(
        code=scope.province.code,
        name=scope.province.name,
        as_of="",
        office_ids=scope.office_ids,
        is_restricted=is_restricted,
        directory=directory,
    )
