"""Parse and verify inclusion proof files (C2SP tlog-proof).

A proof file contains the index of an entry, its inclusion proof and a checkpoint.
"""

from __future__ import annotations

import base64
import binascii
from collections.abc import Iterable
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from axis.errors import AxisError
from axis.ledger.checkpoint import VerifiedCheckpoint, verify_checkpoint
from axis.ledger.merkle import HASH_BYTES, verify_inclusion
from axis.ledger.note import VerifierKey
from axis.ledger.saved_text import restore_saved_text

PROOF_HEADER: Final = "c2sp.org/tlog-proof@v1"
MAX_PROOF_BYTES: Final = 4_000_000
_MAX_PATH_LENGTH: Final = 63


@dataclass(frozen=True, slots=True, kw_only=True)
class InclusionProof:
    """A parsed inclusion proof file that has not been verified."""

    index: int
    path: tuple[bytes, ...]
    checkpoint: str  #: the signed note, as it was issued
    #: extra data, not covered by the proof; receipts store the entry and its salts here
    extra: bytes | None = None

    def __str__(self) -> str:
        extra = "" if self.extra is None else f"extra {base64.b64encode(self.extra).decode()}\n"
        path = b"".join(map(binascii.b2a_base64, self.path)).decode()
        return f"{PROOF_HEADER}\n{extra}index {self.index}\n{path}\n{self.checkpoint}"


def parse_proof(content: bytes) -> InclusionProof:
    """Parse a proof file in any form that :func:`.restore_saved_text` reads.

    Raises:
        AxisError: ``ledger.proof-malformed``: the file is not in the C2SP tlog-proof format.
    """
    if len(content) > MAX_PROOF_BYTES:
        raise AxisError("ledger.proof-malformed", reason="the file is too long")
    head, gap, checkpoint = restore_saved_text(content).partition("\n\n")
    lines = head.split("\n")
    if not gap or lines.pop(0) != PROOF_HEADER or not lines:
        raise AxisError("ledger.proof-malformed", reason=f"the first line must be {PROOF_HEADER}")
    extra = None
    if lines[0].startswith("extra "):
        extra = _decode_base64(lines.pop(0).removeprefix("extra "))
    if not lines or not lines[0].startswith("index "):
        raise AxisError("ledger.proof-malformed", reason="the index line is missing")
    index = lines.pop(0).removeprefix("index ")
    if not (index.isascii() and index.isdecimal()) or (index[0] == "0" and index != "0"):
        raise AxisError("ledger.proof-malformed", reason="the index must be a decimal number")
    if len(lines) > _MAX_PATH_LENGTH or len(index) > len(str(2**63)):
        raise AxisError("ledger.proof-malformed", reason="the inclusion proof has too many hashes")
    path = tuple(_decode_base64(line) for line in lines)
    if any(len(value) != HASH_BYTES for value in path):
        raise AxisError("ledger.proof-malformed", reason="each hash must be 32 bytes long")
    return InclusionProof(index=int(index), path=path, checkpoint=checkpoint, extra=extra)


def verify_proof(
    proof: InclusionProof, leaf: bytes, log_key: VerifierKey, others: Iterable[VerifierKey] = ()
) -> VerifiedCheckpoint:
    """Verify a proof that the entry with the given leaf hash is included in the log.

    The caller must still compare the entry with the claim that it is meant to prove, and check
    which witnesses cosigned the checkpoint.

    Raises:
        AxisError: the checkpoint is invalid: see :func:`.verify_checkpoint`.
        AxisError: ``ledger.not-included``: the proof does not lead from the entry to the root.
    """
    # 1. The log signed the checkpoint.
    signed = _verify_shared_checkpoint(proof.checkpoint, log_key, log_key.handovers, tuple(others))
    # 2. The entry is in the tree with its root.
    checkpoint = signed.checkpoint
    verify_inclusion(leaf, proof.index, checkpoint.size, proof.path, checkpoint.root)
    return signed


@lru_cache(maxsize=8)
def _verify_shared_checkpoint(
    note: str, log_key: VerifierKey, _history: object, others: tuple[VerifierKey, ...]
) -> VerifiedCheckpoint:
    """Verify a checkpoint once for all its proofs. Keys that differ in their history are equal."""
    return verify_checkpoint(note, log_key.for_note(note), others)


def _decode_base64(text: str) -> bytes:
    try:
        value = base64.b64decode(text, validate=True)
    except (binascii.Error, ValueError) as error:
        raise AxisError("ledger.proof-malformed", reason="invalid Base64 encoding") from error
    if base64.b64encode(value).decode() != text:
        raise AxisError("ledger.proof-malformed", reason="non-canonical Base64 encoding")
    return value
