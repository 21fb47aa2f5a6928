"""Decide whether a checkpoint may be cosigned (C2SP tlog-witness, add-checkpoint)."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint, verify_checkpoint
from axis.ledger.merkle import HASH_BYTES, verify_consistency
from axis.ledger.note import VerifierKey, parse_exact_note
from axis.services.ledger.witness.errors import (
    InconsistentCheckpointError,
    LogSignatureError,
    LogUnknownError,
    OldSizeMismatchError,
    RequestMalformedError,
    SameSizeContradictionError,
)

MAX_REQUEST_BYTES: Final = 100_000
_MAX_PROOF_HASHES: Final = 63


@dataclass(frozen=True, slots=True, kw_only=True)
class AddCheckpointRequest:
    """A parsed but not yet verified add-checkpoint request."""

    old_size: int
    proof: tuple[bytes, ...]
    note: str


def parse_checkpoint_request(body: bytes) -> AddCheckpointRequest:
    """Parse the body of an add-checkpoint request.

    Raises:
        RequestMalformedError: it is not a valid add-checkpoint request.
    """
    if len(body) > MAX_REQUEST_BYTES:
        raise RequestMalformedError(reason="the request is too long")
    try:
        head, gap, note = body.decode().partition("\n\n")
    except UnicodeDecodeError as error:
        raise RequestMalformedError(reason="the request is not valid UTF-8") from error
    first, *lines = head.split("\n")
    old = first.removeprefix("old ")
    if not gap or first == old or not (old.isascii() and old.isdecimal()) or len(old) > 19:
        raise RequestMalformedError(reason="the first line must give the old tree size")
    if old[0] == "0" and old != "0":
        raise RequestMalformedError(reason="the old tree size has a leading zero")
    if len(lines) > _MAX_PROOF_HASHES:
        raise RequestMalformedError(reason="the consistency proof is too long")
    return AddCheckpointRequest(old_size=int(old), proof=tuple(map(_decode_hash, lines)), note=note)


def encode_checkpoint_request(old_size: int, proof: Sequence[bytes], note: str) -> bytes:
    """Return the body of an add-checkpoint request."""
    lines = "".join(f"{base64.b64encode(value).decode()}\n" for value in proof)
    return f"old {old_size}\n{lines}\n{note}".encode()


def get_log_key(request: AddCheckpointRequest, logs: Mapping[str, VerifierKey]) -> VerifierKey:
    """Return the key of the log that a request refers to.

    Raises:
        RequestMalformedError: the checkpoint cannot be read.
        LogUnknownError: the witness does not follow this log.
    """
    try:
        origin = parse_checkpoint(parse_exact_note(request.note).text).origin
    except AxisError as error:
        raise RequestMalformedError(reason=error.refusal.text()) from error
    for key in (logs.get(origin), *(key.for_origin(origin) for key in logs.values())):
        if key is not None and key.name == origin:
            return key
    raise LogUnknownError(origin=origin)


def validate_checkpoint_request(
    request: AddCheckpointRequest, log_key: VerifierKey, last: Checkpoint | None
) -> Checkpoint:
    """Validate an add-checkpoint request and return the checkpoint to cosign.

    The caller must store it as the last checkpoint of its log before responding, in the same
    transaction as this check.

    Raises:
        LogSignatureError: the log's signature is missing or invalid.
        RequestMalformedError: the old size is larger than the new one.
        OldSizeMismatchError: the old size is not that of the last checkpoint.
        SameSizeContradictionError, InconsistentCheckpointError: the checkpoint does not extend the
        last one.
    """
    try:
        new = verify_checkpoint(request.note, log_key).checkpoint
    except AxisError as error:
        raise LogSignatureError(origin=log_key.name) from error
    if request.old_size > new.size:
        raise RequestMalformedError(reason="the old tree size is larger than the new tree size")
    known = last.size if last else 0
    if request.old_size != known:
        raise OldSizeMismatchError(expected=known, got=request.old_size)
    if last is not None and new.size == last.size:
        if new.root != last.root:
            raise SameSizeContradictionError(origin=new.origin, size=new.size)
        if request.proof:
            raise InconsistentCheckpointError(origin=new.origin, size=new.size)
        return new
    try:
        if last is None or last.size == 0:
            if request.proof:
                raise InconsistentCheckpointError(origin=new.origin, size=new.size)
        else:
            verify_consistency(last.size, new.size, request.proof, last.root, new.root)
    except InconsistentCheckpointError:
        raise
    except AxisError as error:
        raise InconsistentCheckpointError(origin=new.origin, size=new.size) from error
    return new


def _decode_hash(line: str) -> bytes:
    try:
        value = base64.b64decode(line, validate=True)
    except (binascii.Error, ValueError) as error:
        raise RequestMalformedError(reason="a hash is not valid Base64") from error
    if len(value) != HASH_BYTES:
        raise RequestMalformedError(reason="each hash must be 32 bytes long")
    return value
