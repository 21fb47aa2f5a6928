"""Merge and split communes while documents are being delivered to them.

A document for a commune must arrive exactly once, either at the system that served the commune when
the package was validated or at the system of a successor. Which one depends on timing, so the
expected result is a set of possible systems.
"""

from __future__ import annotations

import random
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.directory.reorganisations import OfficeReorganisation, SuccessorOffice
from axis.directory.succession import plan_reorganisation
from axis.directory.values import SuccessionKind, to_micros
from axis.store.directory_changes import update_directory

COMMUNES: Final = tuple(f"000.{n // 100:02d}.{n % 100:02d}.H57" for n in range(1, 101))


@dataclass(slots=True)
class ReorganisationSimulator:
    """A simulator that merges and splits communes.

    It tracks the remaining communes and the successors of the closed ones.
    """

    systems: Mapping[str, str]  #: commune → the system that served it at the start
    open: list[str] = field(init=False)  #: communes that still exist
    after: dict[str, str] = field(default_factory=dict)  #: closed commune → its successor

    def __post_init__(self) -> None:
        self.open = list(self.systems)

    def reorganise_commune(self, engine: sa.Engine, chance: random.Random) -> None:
        """Merge a random commune into another one, or split it between two others.

        Raises:
            DatabaseUnavailableError: it is unknown whether the change was recorded. If it was, a
                retry is refused.
            DirectoryRefusedError: the change was already recorded.
        """
        ended, successor, other = chance.sample(self.open, 3)
        kind = chance.choice((SuccessionKind.MERGE, SuccessionKind.SPLIT))
        # Track the change first, because a COMMIT takes effect even if its response is lost.
        self.open.remove(ended)
        self.after[ended] = successor
        now = datetime.now(UTC)
        is_split = kind is SuccessionKind.SPLIT
        successors = (successor, other) if is_split else (successor,)
        reorganisation = OfficeReorganisation(
            kind=kind,
            old=(ended,),
            at=to_micros(now),
            legal_basis="soak",
            new=tuple(SuccessorOffice(code=code) for code in successors),
            default=successor if is_split else "",
        )
        update_directory(
            engine,
            lambda directory: plan_reorganisation(directory, [reorganisation], source="soak"),
            kind="succession",
            by="soak",
            at=now,
        )

    def list_possible_systems(self, code: str) -> set[str]:
        """Return the systems that may have received a document for this commune."""
        systems = {self.systems[code]}
        while code in self.after:
            code = self.after[code]
            systems.add(self.systems[code])
        return systems
