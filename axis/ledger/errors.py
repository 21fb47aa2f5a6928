"""Exception classes for ledger entries, proofs, checkpoints, tiles and keys."""

from __future__ import annotations

from axis.errors import AxisError


class NotaryBusyError(AxisError):
    """Another notary process is active, and only one may run at a time."""

    code = "notary.busy"


class VerifierKeyError(AxisError):
    """A string is not a valid verifier key."""

    code = "ledger.verifier-key"


class LedgerRollbackError(AxisError):
    """The log presented a smaller tree than before, which indicates a rollback."""

    code = "ledger.rolled-back"


class CosignersOverdueError(AxisError):
    """The required number of witness cosignatures has been missing for too long."""

    code = "notary.cosigners-overdue"
