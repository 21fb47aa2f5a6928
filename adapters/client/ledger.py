"""Verify receipts, and verify that the log only grew since the last known checkpoint."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from adapters.client.errors import ProblemError, ReceiptPendingError
from adapters.client.exchange import ClientRequest, RequestFlow
from adapters.client.log_key import LogKey
from adapters.client.recovery import fetch_recovery_state, find_newest_origin
from adapters.client.state import ClientStateStore
from adapters.client.values import ConsistencyProofResponse, LedgerProofPage, Receipt
from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.errors import LedgerRollbackError
from axis.ledger.logs import parse_log_number
from axis.ledger.note import parse_exact_note
from axis.ledger.proof import parse_proof
from axis.ledger.receipt import verify_receipt, verify_receipt_body
from axis.ledger.view import accept_checkpoint

PAGE_SIZE: Final = 200
_CONTRADICTION_CODES: Final = ("ledger.split-view", "ledger.rolled-back", "ledger.not-consistent")


def fetch_verified_receipts(
    path: str,
    key: LogKey | None,
    memory: ClientStateStore,
    *,
    body: bytes | None = None,
    needed: Collection[str] | None = None,
    first: LedgerProofPage | None = None,
) -> RequestFlow[list[Receipt]]:
    """Fetch and verify the receipts for a package or delivery, in ledger order.

    Args:
        path: API path of a package or a delivery.
        key: the log's key.
        memory: keeps the last checkpoint.
        body: the package's bytes, which the receipts must match; None: not checked.
        needed: events whose proofs are required; None: all.
        first: the first page, if another response included it. It is used if it is fully signed.

    Raises:
        AxisError: ``client.no-log-key``: there is no key to verify with.
        ReceiptPendingError: an entry has no proof yet; call again in a moment.
        AxisError: a receipt is invalid or about another package, or the log was altered.
    """
    if key is None:
        raise AxisError("client.no-log-key")
    found: list[Receipt] = []
    seen: set[str] = set()
    read, count = 0, 1
    while read < count:
        if not read and first and first.items and all(each.receipt for each in first.items):
            page = first
        else:
            response = yield ClientRequest(
                method="GET", path=f"{path}/receipts", query={"skip": read, "limit": PAGE_SIZE}
            )
            page = response.read(LedgerProofPage)
        count = page.count if page.items else 0
        read += len(page.items)
        for proved in page.items:
            if proved.receipt is None:
                if needed is None or proved.event in needed:
                    raise ReceiptPendingError(event=proved.event)
                continue
            proof = parse_proof(proved.receipt.encode())
            verified = verify_receipt(proved.receipt.encode(), key.of(proof.checkpoint))
            # The receipt's checkpoint must be consistent with the log that we saw before.
            if proof.checkpoint not in seen:
                yield from update_trusted_checkpoint(key, memory, proof.checkpoint)
                seen.add(proof.checkpoint)
            found.append(Receipt(proof=proved.receipt, verified=verified))
    if body is not None:
        together = [receipt.verified for receipt in found]
        for verified_receipt in together:
            verify_receipt_body(verified_receipt, body, together)
    return found


def update_trusted_checkpoint(
    key: LogKey | None, memory: ClientStateStore, note: str | None = None
) -> RequestFlow[Checkpoint]:
    """Verify that a checkpoint is consistent with the saved one and keep the newer one.

    By default the newest checkpoint is fetched from the axis. The saved one is presented to the
    axis if the two disagree, and before a later log is adopted. If a signed gap explains the
    disagreement, the saved checkpoint stays as evidence.

    Raises:
        LedgerGapError: the axis states a new gap; call again to continue.
        AxisError: ``client.no-log-key``: nothing can be verified.
        AxisError, LedgerRollbackError: the log shows two histories. Both
            checkpoints are evidence: one stays in memory, the other is in the error's notes.
        AxisError: it is not a checkpoint of this log.
    """
    if key is None:
        raise AxisError("client.no-log-key")
    if note is None:
        response = yield ClientRequest(method="GET", path="/v1/ledger/checkpoint")
        note = str(parse_exact_note(response.content))
    key.follow(memory.checkpoint(key.name))
    log_key = key.of(note).follow(note)
    offered = verify_checkpoint(note, log_key).checkpoint
    last = memory.checkpoint(offered.origin)
    if last is None:
        if "" < (newest := find_newest_origin(key, memory)) < offered.origin:
            yield from fetch_recovery_state(key, memory, newest, raises=True)
        _keep_checkpoint(key, memory, offered.origin, note)
        return offered
    saved = verify_checkpoint(last, log_key).checkpoint
    try:
        if offered.size >= saved.size:
            path = yield from _fetch_consistency_proof(offered.origin, saved.size, offered.size)
            accept_checkpoint(last, note, path, log_key)
            _keep_checkpoint(key, memory, offered.origin, note)
        else:
            # An older checkpoint is fine if the log still contains all that we saw: receipts end in
            # the one that witnesses cosigned. A log that was cut short cannot prove this.
            path = yield from _fetch_extension_proof(offered.origin, offered.size, saved.size)
            accept_checkpoint(note, last, path, log_key)
    except AxisError as error:
        if error.code in _CONTRADICTION_CODES:
            _, gaps = yield from fetch_recovery_state(key, memory, offered.origin, raises=True)
            if any(gap.covers(parse_log_number(offered.origin)) for gap in gaps):
                return offered
        error.add_note(f"kept:\n{last}\noffered:\n{note}")
        raise
    return offered


def _keep_checkpoint(key: LogKey, memory: ClientStateStore, origin: str, note: str) -> None:
    known = key.undated.handovers
    key.follow(note)
    if key.undated.handovers != known:  # a key stays retired in the logs of later years
        memory.keep_checkpoint(key.name, "\n".join(key.undated.list_lines()))
    memory.keep_checkpoint(origin, note)
    if origin > (memory.checkpoint(f"{key.name} newest") or ""):
        memory.keep_checkpoint(f"{key.name} newest", origin)


def _fetch_extension_proof(origin: str, old: int, kept: int) -> RequestFlow[Sequence[bytes]]:
    try:
        return (yield from _fetch_consistency_proof(origin, old, kept))
    except ProblemError as error:
        if error.problem.status not in (400, 404):
            raise
        raise LedgerRollbackError(expected=kept, got=old) from error


def _fetch_consistency_proof(origin: str, old: int, new: int) -> RequestFlow[Sequence[bytes]]:
    if old >= new or old == 0:
        return ()
    response = yield ClientRequest(
        method="GET",
        path="/v1/ledger/consistency",
        query={"old": old, "new": new, "log": origin.rpartition("/")[2]},
    )
    return response.read(ConsistencyProofResponse).hashes()
