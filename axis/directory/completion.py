"""Let an import complete the offices that a synchronisation with the national axis has added.

That axis's list has no levels, often no parents, and its own spelling of names.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import structs

from axis.directory.change import DirectoryChange
from axis.directory.records import OfficeRecord, SnapshotFact
from axis.directory.snapshot import Directory
from axis.directory.values import MIN_TIMESTAMP, CodeFact, OfficeFact, OfficeKind

_REFERENCES = ("office_id", "parent_id", "successor_id")


def find_synchronised_office(directory: Directory, codes: Iterable[str]) -> OfficeRecord | None:
    """Return an office with one of the codes that a link added and nobody has reorganised since."""
    for fact in (fact for code in codes for fact in directory.get_code_holders(code)):
        record = directory.get_record(fact.office_id)
        if record and record.kind == OfficeKind.OTHER and record.actings and not record.successions:
            first = record.actings[0]
            if first.start == MIN_TIMESTAMP and directory.is_peer(first.system_id):
                return record
    return None


def plan_adoption(
    directory: Directory, facts: Iterable[SnapshotFact], codes: Mapping[str, str]
) -> tuple[DirectoryChange, dict[str, str]]:
    """Return a change in which the facts of new offices describe synchronised ones, if they exist.

    ``codes`` maps the ids of new offices to their codes. The second result maps them to the ids of
    the offices that take their place.
    """
    found = {key: find_synchronised_office(directory, [code]) for key, code in codes.items()}
    ids = {key: record.office_id for key, record in found.items() if record}
    added = [
        structs.replace(
            fact, **{n: ids[v] for n in _REFERENCES if (v := getattr(fact, n, "")) in ids}
        )
        for fact in facts
        if not (isinstance(fact, OfficeFact) and fact.office_id in ids)
    ]
    given = {fact.code for fact in added if isinstance(fact, CodeFact)}
    retired: list[SnapshotFact] = []
    for record in filter(None, found.values()):
        retired += [*record.standings, *record.names, *(f for f in record.codes if f.code in given)]
    return DirectoryChange(added=tuple(added), retired=tuple(retired)), ids
