"""Accept a new checkpoint only if it extends the last one, as offices and monitors must do.

Anyone who stores the last checkpoint and accepts a new one only with a consistency proof detects
changes of earlier entries; with enough such observers, the log cannot be rewritten unnoticed.
"""

from __future__ import annotations

from collections.abc import Sequence

from axis.errors import AxisError
from axis.ledger.checkpoint import VerifiedCheckpoint, verify_checkpoint
from axis.ledger.errors import LedgerRollbackError
from axis.ledger.merkle import verify_consistency
from axis.ledger.note import VerifierKey


def accept_checkpoint(
    last: str | None, new: str, proof: Sequence[bytes], log_key: VerifierKey
) -> VerifiedCheckpoint:
    """Verify that a new checkpoint extends the previous one and return the new one.

    Args:
        last: the stored signed note; None for the first checkpoint, which is accepted without
            proof.
        new: the new signed note.
        proof: the consistency proof from the previous checkpoint to the new one.
        log_key: the log's key.

    Raises:
        AxisError: a checkpoint is not signed by the log.
        AxisError: ``ledger.split-view``: the size is the same but the root differs. Keep both
            notes, because together they prove the fault.
        LedgerRollbackError: the new tree is smaller.
        AxisError: ``ledger.not-consistent``: the proof does not show that the log was only
            extended.
    """
    log_key = log_key.follow(last or "").follow(new)
    offered = verify_checkpoint(new, log_key)
    current = offered.checkpoint
    if last is None:
        return offered
    previous = verify_checkpoint(last, log_key).checkpoint
    if current.size == previous.size and current.root != previous.root:
        raise AxisError(
            "ledger.split-view", size=previous.size, a=previous.root.hex(), b=current.root.hex()
        )
    if current.size < previous.size:
        raise LedgerRollbackError(expected=previous.size, got=current.size)
    verify_consistency(previous.size, current.size, proof, previous.root, current.root)
    return offered
