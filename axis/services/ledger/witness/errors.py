"""Errors of a witness, each with its HTTP status in tlog-witness."""

from __future__ import annotations

from typing import ClassVar

from axis.errors import AxisError


class WitnessError(AxisError):
    """The root of a witness's refusals."""

    status: ClassVar[int] = 400  #: HTTP status of c2sp.org/tlog-witness


class RequestMalformedError(WitnessError):
    """The request is not of the form of add-checkpoint."""

    code = "witness.request-malformed"
    status = 400


class LogUnknownError(WitnessError):
    """The witness does not follow this log."""

    code = "witness.log-unknown"
    status = 404


class LogSignatureError(WitnessError):
    """The checkpoint is not signed by the log."""

    code = "witness.log-signature"
    status = 403


class OldSizeError(WitnessError):
    """The request goes out from another checkpoint than the last one cosigned."""

    code = "witness.old-size"
    status = 409


class ContradictionError(WitnessError):
    """The checkpoint contradicts the last one cosigned."""

    code = "witness.contradiction"
    status = 422


class SameSizeContradictionError(ContradictionError):
    """Two checkpoints of the same size with different roots: a split view."""

    code = "witness.split-view"
    status = 409


class WitnessUnusableError(AxisError):
    """The witness does not answer as a witness does."""

    code = "witness.unusable"
