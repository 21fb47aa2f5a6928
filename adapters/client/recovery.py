"""Present checkpoints to an axis that may have been restored, and learn what it has lost."""

from __future__ import annotations

import re
from collections.abc import Sequence
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final, TypeVar

import msgspec

from adapters.client.errors import LedgerGapError, ProblemError
from adapters.client.exchange import ClientRequest, RequestFlow
from adapters.client.log_key import LogKey
from adapters.client.state import ClientStateStore
from adapters.client.values import RecoveryState
from axis.errors import AxisError
from axis.ledger.gap import GapStatement, verify_gap
from axis.ledger.proof import parse_proof

T = TypeVar("T")

_MAX_LOST_NAMES: Final = 1000
_MAX_LOST_LENGTH: Final = 200


def find_newest_origin(key: LogKey, memory: ClientStateStore) -> str:
    """Return the origin of the latest log of which a checkpoint is held, or an empty string."""
    year = datetime.now(UTC).year  # a store of an earlier release does not name that log
    newest = memory.checkpoint(f"{key.name} newest")
    origins = newest, f"{key.name}/{year}", f"{key.name}/{year - 1}"
    return next((origin for origin in origins if origin and memory.checkpoint(origin)), "")


def fetch_recovery_state(
    key: LogKey | None, memory: ClientStateStore, origin: str = "", *, raises: bool = False
) -> RequestFlow[tuple[RecoveryState, list[GapStatement]]]:
    """Present a log's held checkpoint, by default the newest. Return the state and its statements.

    Gaps that the key does not verify are left out. An axis that is too old has an empty state.

    Raises:
        LedgerGapError: ``raises`` is set, and an unrepaired gap has not been returned before.
    """
    note = memory.checkpoint(origin or find_newest_origin(key, memory)) if key else None
    response = yield ClientRequest(
        method="POST" if note else "GET",
        path="/v1/recovery/checkpoint" if note else "/v1/recovery",
        json={"checkpoint": note} if note else None,
        expected=frozenset({404}),
    )
    state = RecoveryState() if response.status == 404 else response.read(RecoveryState)
    if key is None:
        return state, []
    key.follow(memory.checkpoint(key.name))
    gaps, statements, new = [], [], None
    for gap in state.gaps:
        try:
            receipt = gap.receipt.encode()
            signed = verify_gap(receipt, key.of(parse_proof(receipt).checkpoint))
        except AxisError:  # for example, it is signed with a key that was lost later
            continue
        gap = msgspec.structs.replace(gap, log=signed.log, since=signed.since, until=signed.until)  # noqa: PLW2901
        gaps.append(gap)
        statements.append(signed)
        if memory.checkpoint(name := f"{key.name} {gap.name}") is None:
            memory.keep_checkpoint(name, gap.receipt)
            new = new or (None if gap.is_repaired else gap)
    if raises and new:
        raise LedgerGapError(since=new.since.isoformat(), until=new.until.isoformat())
    return msgspec.structs.replace(state, gaps=gaps), statements


def present_if_unknown(
    flow: RequestFlow[T], key: LogKey | None, memory: ClientStateStore
) -> RequestFlow[T]:
    """Run a flow, and present the newest checkpoint if the axis lacks its package or delivery."""
    try:
        return (yield from flow)
    except ProblemError as error:
        if error.code in ("package.unknown", "delivery.unknown"):
            with suppress(ProblemError):
                yield from fetch_recovery_state(key, memory, raises=True)
        raise


def report_repair(log: int, lost: Sequence[str]) -> RequestFlow[None]:
    """Report that this system has resubmitted what it can, and name the lost documents."""
    names = [re.sub(r"[\x00-\x1f\x7f-\x9f]", " ", name)[:_MAX_LOST_LENGTH] for name in lost]
    report = {"log": log, "lost": names[:_MAX_LOST_NAMES]}
    yield ClientRequest(method="POST", path="/v1/recovery/repaired", json=report)
