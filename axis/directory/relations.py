"""Index the children and predecessors of offices for administrative queries.

Routing does not need this index.
"""

from __future__ import annotations

from axis.directory.records import OfficeDetailFact
from axis.directory.values import ParentFact, SuccessionFact


class OfficeRelationIndex:
    """An index from each office to all its past and present children and predecessors.

    The validity periods are in the records of those offices.
    """

    __slots__ = ("children", "predecessors")

    def __init__(self) -> None:
        self.children: dict[str, dict[str, None]] = {}
        self.predecessors: dict[str, dict[str, None]] = {}

    def add_fact(self, fact: OfficeDetailFact) -> None:
        """Add a parent or successor relationship to the index.

        Other kinds of directory record are ignored.
        """
        if isinstance(fact, ParentFact):
            self.children.setdefault(fact.parent_id, {})[fact.office_id] = None
        elif isinstance(fact, SuccessionFact) and fact.successor_id not in (None, fact.office_id):
            self.predecessors.setdefault(fact.successor_id or "", {})[fact.office_id] = None
