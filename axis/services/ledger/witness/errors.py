"""Errors of a witness, each with the HTTP status that the tlog-witness protocol defines."""

from __future__ import annotations

from typing import ClassVar

from axis.errors import AxisError


class WitnessError(AxisError):
    """The base class of errors with which a witness rejects a request."""

    status: ClassVar[int] = 400  #: HTTP status of c2sp.org/tlog-witness


class RequestMalformedError(WitnessError):
    """The request is not a well-formed add-checkpoint request."""

    code = "witness.request-malformed"
    status = 400


class LogUnknownError(WitnessError):
    """The witness is not configured to follow the requested log."""

    code = "witness.log-unknown"
    status = 404


class LogSignatureError(WitnessError):
    """The checkpoint is not signed by the log."""

    code = "witness.log-signature"
    status = 403


class OldSizeMismatchError(WitnessError):
    """The request's old size differs from the size of the last cosigned checkpoint."""

    code = "witness.old-size"
    status = 409


class InconsistentCheckpointError(WitnessError):
    """The checkpoint is inconsistent with the last cosigned checkpoint."""

    code = "witness.contradiction"
    status = 422


class SameSizeContradictionError(InconsistentCheckpointError):
    """Two checkpoints have the same size but different roots, which is a split view."""

    code = "witness.split-view"
    status = 409


class WitnessUnusableError(AxisError):
    """The witness is unreachable or did not return a valid cosignature."""

    code = "witness.unusable"
