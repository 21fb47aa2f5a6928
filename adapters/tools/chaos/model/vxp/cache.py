"""Run the product only once for each state of the province, action and set of responses.

Most histories differ only at the national axis, or in a behaviour that the link has not met yet.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from hashlib import blake2b
from typing import Any, Final, NamedTuple, TypeVar

from adapters.tools.chaos.model.country import START_TIME
from adapters.tools.chaos.model.database import TableRows
from adapters.tools.chaos.model.vxp.province import LINK, LOCAL_SYSTEMS, SimulatedProvince
from axis.store.tables import METADATA

_T = TypeVar("_T")
_Exchange = tuple[tuple[str, Mapping[str, str], bytes], tuple[int, bytes]]

#: The tables that the link's decisions read. The others keep logs, counters and indexes.
_DECISIVE_TABLES: Final = (
    *("package", "delivery", "recipient", "change_request", "peer_send", "peer_relay"),
    *("peer_refusal", "peer_received_item", "peer_held_item", "peer_listed_code"),
)
_IGNORED_COLUMNS: Final = frozenset(
    {"last_entry", "tries", "header", "position", "title", "offered_at"}
)
#: A time in JSON, or in a column, which has microseconds.
_TIME: Final = re.compile(r"202\d-\d\d-\d\dT[\d:.]+|\b1\d{15}\b")
_STEP: Final = timedelta(minutes=1)
_SETTLING_STEP: Final = timedelta(hours=2)


class _Outcome(NamedTuple):
    exchanges: list[_Exchange]
    result: Any
    state: ProvinceState


@dataclass(eq=False)
class ProvinceState:
    """The database of the province, and the known outcomes of each action on it."""

    rows: TableRows
    now: datetime
    outcomes: dict[object, list[_Outcome]] = field(default_factory=lambda: defaultdict(list))


class CachingProvince(SimulatedProvince):
    """A province that can return to any earlier state."""

    state: ProvinceState
    is_settling: bool  #: hours pass between actions, so that every retry is due

    @contextmanager
    def begin_history(self) -> Iterator[None]:
        """Start with an empty cache."""
        with super().begin_history():
            self._rows, self._states = self.axis.database.read_rows(), dict[object, ProvinceState]()
            self._shared: dict[object, Any] = {}
            self.state, self.is_settling = ProvinceState(self._rows, self.now), False
            # Equal histories must get equal responses, however long the province has taken.
            self.nation.clock = lambda: START_TIME + timedelta(seconds=len(self.nation.copies))
            yield

    def perform(self, action: Callable[..., _T], *arguments: object) -> _T:
        """Return a known outcome if the national axis repeats its responses, or else run it."""
        known = self.state.outcomes[action.__name__, arguments, self.is_settling]
        outcome = next((each for each in known if self._replay(each.exchanges)), None)
        if outcome is None:
            known.append(outcome := self._run_action(action, arguments))
        self.state, result = outcome.state, outcome.result
        return result  # type: ignore[no-any-return]

    def run_scheduler(self, delay: timedelta) -> None:
        """Let deliveries follow the directory. Nothing in a short history expires."""
        self._scheduler.release_deliveries()

    def list_inconsistencies(self) -> list[str]:
        """Leave this slow check to the random sequences."""
        return []

    def call_nation(
        self, operation: str, values: Mapping[str, str], body: bytes
    ) -> tuple[int, bytes]:
        """Record each request with its response."""
        response = super().call_nation(operation, values, body)
        self._exchanges.append(((operation, values, self._share(body)), self._share(response)))
        return response

    def _replay(self, exchanges: list[_Exchange]) -> bool:
        """Repeat requests, and undo their effects unless all responses are the same."""
        nation = self.nation
        before = [(key, c, c.status, c.is_reported) for key, c in nation.copies.items()]
        if all(nation.execute(*request) == response for request, response in exchanges):
            return True
        nation.copies = {key: each for key, each, *_ in before}
        for _, each, status, is_reported in before:
            each.status, each.is_reported = status, is_reported
        return False

    def _run_action(self, action: Callable[..., object], arguments: tuple[object, ...]) -> _Outcome:
        database, state = self.axis.database, self.state
        if not _may_have_work(state.rows, action.__name__, arguments):
            return _Outcome([], (), state)
        database.replace_rows(self._rows, state.rows)
        self.restart_processes()
        self.now = state.now + (_SETTLING_STEP if self.is_settling else _STEP)
        self._exchanges: list[_Exchange] = []
        self._rows, changes = state.rows, database.changes
        try:
            result = action(*arguments)
        finally:
            if database.changes > changes:
                self._rows = database.read_rows()
        if self._rows is not state.rows:
            key = _compute_key(self._rows), self.is_settling
            if key not in self._states:
                rows = {name: tuple(map(self._share, each)) for name, each in self._rows.items()}
                self._states[key] = ProvinceState(rows, self.now)
            state = self._states[key]
        return _Outcome(self._exchanges, result, state)

    def _share(self, value: _T) -> _T:
        shared: _T = self._shared.setdefault(value, value)
        return shared


def _read(tables: TableRows, name: str) -> list[dict[str, Any]]:
    columns = METADATA.tables[name].c.keys()
    return [dict(zip(columns, row, strict=True)) for row in tables.get(name, ())]


def _may_have_work(tables: TableRows, action: str, arguments: tuple[Any, ...]) -> bool:
    """Return False for an action that has no row to begin with."""
    unfinished = [d for d in _read(tables, "delivery") if not (d["ended_at"] or d["confirmed_at"])]
    if action == "empty_mailbox":
        return any(d["system_id"] == LOCAL_SYSTEMS[arguments[0]] for d in unfinished)
    if action == "run_scheduler":
        return any(d["state"] != "fetched" for d in unfinished)
    if arguments[:1] in {("sends",), ("drains",)}:
        return any(
            d["system_id"] == LINK and d["held_reason"] != "national-axis" for d in unfinished
        )
    return arguments[:1] != ("polls",) or "peer_relay" in tables


def _compute_key(tables: TableRows) -> bytes:
    """Return a digest of the decisive rows without their times, and of each mailbox's order."""
    rows = [
        _TIME.sub("", repr([v for column, v in row.items() if column not in _IGNORED_COLUMNS]))
        for name in _DECISIVE_TABLES
        for row in _read(tables, name)
    ]
    assignments = {
        (row["office_id"], row["system_id"], row["valid_to"] is None)
        for row in _read(tables, "system_office")
        if row["until_version"] is None
    }
    queued = sorted(_read(tables, "delivery"), key=lambda d: (d["office_id"], d["routed_at"]))
    key = sorted(rows), sorted(assignments), [delivery["id"] for delivery in queued]
    return blake2b(repr(key).encode(), digest_size=16).digest()
