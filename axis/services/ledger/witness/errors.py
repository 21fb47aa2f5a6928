"""Errors of a witness, each with the HTTP status that the tlog-witness protocol defines."""

from __future__ import annotations

from typing import ClassVar

from axis.errors import AxisError


class WitnessError(AxisError):
    """The base class for errors raised when a witness rejects a request."""

    status: ClassVar[int] = 400  #: HTTP status of c2sp.org/tlog-witness


class RequestMalformedError(WitnessError):
    """Raised when an add-checkpoint request is malformed."""

    code = "witness.request-malformed"
    status = 400


class LogUnknownError(WitnessError):
    """Raised when the witness is not configured for the requested log."""

    code = "witness.log-unknown"
    status = 404


class LogSignatureError(WitnessError):
    """Raised when a checkpoint is not signed with the log's key."""

    code = "witness.log-signature"
    status = 403


class OldSizeMismatchError(WitnessError):
    """Raised when a request's previous tree size is not the last cosigned size."""

    code = "witness.old-size"
    status = 409


class InconsistentCheckpointError(WitnessError):
    """Raised when a checkpoint is inconsistent with the last cosigned checkpoint."""

    code = "witness.contradiction"
    status = 422


class SameSizeContradictionError(InconsistentCheckpointError):
    """Raised when two checkpoints have the same size but different root hashes.

    This is evidence of a split view.
    """

    code = "witness.split-view"
    status = 409


class WitnessUnusableError(AxisError):
    """Raised when a witness is unreachable or does not return a valid cosignature."""

    code = "witness.unusable"
