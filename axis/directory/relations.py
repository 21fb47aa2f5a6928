"""Index the children and predecessors of offices for administrative queries.

Routing does not need this index.
"""

from __future__ import annotations

from axis.directory.records import OfficeDetailFact
from axis.directory.values import ParentFact, SuccessionFact


class OfficeRelationIndex:
    """An index from each office to all its past and present children and predecessors.

    The validity periods are in the records of those offices. Entries are never removed, so a reader
    must check each one against the record, which may no longer exist.
    """

    __slots__ = ("_own", "children", "predecessors")

    def __init__(self, base: OfficeRelationIndex | None = None) -> None:
        """Create an empty index, or a copy of ``base`` that shares its unchanged entries."""
        self.children: dict[str, dict[str, None]] = dict(base.children) if base else {}
        self.predecessors: dict[str, dict[str, None]] = dict(base.predecessors) if base else {}
        self._own: set[int] = set()  #: the identities of the entries that are not shared

    def add_fact(self, fact: OfficeDetailFact) -> None:
        """Add a parent or successor relationship to the index.

        Other kinds of directory record are ignored.
        """
        if isinstance(fact, ParentFact):
            self._add(self.children, fact.parent_id, fact.office_id)
        elif isinstance(fact, SuccessionFact) and fact.successor_id not in (None, fact.office_id):
            self._add(self.predecessors, fact.successor_id or "", fact.office_id)

    def _add(self, relation: dict[str, dict[str, None]], key: str, office_id: str) -> None:
        entry = relation.get(key)
        if entry is None or id(entry) not in self._own:
            entry = relation[key] = dict(entry or {})
            self._own.add(id(entry))
        entry[office_id] = None
