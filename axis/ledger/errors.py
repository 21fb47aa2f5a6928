"""Exception classes for ledger entries, proofs, checkpoints, tiles and keys."""

from __future__ import annotations

from axis.errors import AxisError


class NotaryBusyError(AxisError):
    """Raised when another notary process is already running."""

    code = "notary.busy"


class VerifierKeyError(AxisError):
    """Raised when a string is not a valid verifier key."""

    code = "ledger.verifier-key"


class LedgerRollbackError(AxisError):
    """Raised when the log has fewer entries than before, which indicates a rollback."""

    code = "ledger.rolled-back"


class CosignersOverdueError(AxisError):
    """Raised when too few witnesses have cosigned within the allowed time."""

    code = "notary.cosigners-overdue"
