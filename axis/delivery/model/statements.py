"""Define the record of what a sender has said about a document in one submission."""

from __future__ import annotations

from datetime import datetime
from enum import StrEnum
from typing import Final
from uuid import UUID

import msgspec


class StatementKind(StrEnum):
    """The kind of a statement. Statements of the same instant count in this order."""

    FILE = "file"  #: the original, or a regenerated file
    UPDATE = "update"
    REPLACE = "replace"
    RECALL = "recall"
    TAKE_BACK = "take-back"  #: status 13
    #: An earlier release has treated the package differently from the plan, and that stands.
    SETTLEMENT = "settlement"


_KIND_ORDER: Final = {kind: index for index, kind in enumerate(StatementKind)}


class Statement(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What one submission says about one document. Addresses are OrganIds as they were written."""

    kind: StatementKind
    package_id: UUID
    number: int = 0  #: counts the further statements of the same package
    at: datetime  #: when the submission reached the axis, which may be long before its validation
    recorded_at: datetime  #: when it was validated; no rule uses this
    first_at: datetime | None = None  #: when the same bytes first arrived, if that was earlier
    is_repeated: bool = False  #: it says the same again, and is no new decision
    is_forwarded: bool = False  #: it has come from another axis, which chooses what an office gets

    to: frozenset[str] = frozenset()  #: the addresses that get the package itself
    adds: frozenset[str] = frozenset()  #: those that it lists as added
    takes: frozenset[str] = frozenset()  #: those that it recalls from, or lists as removed
    lists: frozenset[str] = frozenset()  #: those that a replacement is limited to
    #: other addresses that one of these stands for, through a group, a successor or a redirection
    stands_for: dict[str, str] = {}
    recalled_update: UUID | None = None  #: the update that a recall names instead of the document

    omits: frozenset[UUID] = frozenset()  #: packages that an operator had cancelled everywhere
    redirected: frozenset[str] = frozenset()  #: added addresses whose document was redirected
    relayed: frozenset[str] = frozenset()  #: addresses that another axis serves
    #: addresses that may have got the document without this axis, before their sender's move
    presumed: frozenset[str] = frozenset()
    #: addresses that get the package from the national axis in a download of their own
    unlisted: frozenset[str] = frozenset()

    @property
    def is_recall(self) -> bool:
        """Whether it is a recall or a status 13."""
        return self.kind in {StatementKind.RECALL, StatementKind.TAKE_BACK}

    @property
    def key(self) -> tuple[UUID, int]:
        """What identifies it among the statements of its document."""
        return self.package_id, self.number

    @property
    def place(self) -> tuple[datetime, int, UUID, int]:
        """Its sort key."""
        return self.at, _KIND_ORDER[self.kind], *self.key

    @property
    def depends_on_others(self) -> bool:
        """Whether its effect on one address can depend on what was said about another."""
        is_text = self.kind is StatementKind.FILE
        return bool(is_text or self.adds or self.is_repeated or self.recalled_update)

    def expand(self, codes: frozenset[str]) -> frozenset[str]:
        """Return some of its addresses, together with those that they stand for."""
        return codes.union(code for code, named in self.stands_for.items() if named in codes)
