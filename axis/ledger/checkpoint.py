"""Parse and verify checkpoints (C2SP tlog-checkpoint), the signed size and root of a log."""

from __future__ import annotations

import base64
import binascii
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from axis.errors import AxisError
from axis.ledger.handover import iter_handovers
from axis.ledger.logs import parse_log_number
from axis.ledger.merkle import HASH_BYTES
from axis.ledger.note import SignedNote, VerifiedNoteSignature, VerifierKey, parse_note, verify_note

_REQUIRED_LINES: Final = 3
MAX_TREE_SIZE: Final = 2**63 - 1


@dataclass(frozen=True, slots=True, kw_only=True)
class Checkpoint:
    """The name, entry count and Merkle root hash of a log."""

    origin: str
    size: int
    root: bytes  #: 32 bytes

    def __str__(self) -> str:
        """Return the checkpoint text that is signed."""
        return f"{self.origin}\n{self.size}\n{base64.b64encode(self.root).decode()}\n"


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedCheckpoint:
    """A checkpoint whose log signature and known cosignatures have been verified."""

    checkpoint: Checkpoint
    log_key: VerifierKey
    cosigners: tuple[VerifiedNoteSignature, ...]
    note: SignedNote


def parse_checkpoint(text: str) -> Checkpoint:
    """Parse the text of a checkpoint, ignoring any extension lines.

    Raises:
        AxisError: ``ledger.checkpoint-malformed``: there are fewer than three lines, or a line is
            invalid.
    """
    lines = text.split("\n")
    if len(lines) <= _REQUIRED_LINES or lines[-1]:
        raise AxisError("ledger.checkpoint-malformed", reason="at least three lines are required")
    origin, size, root = lines[:_REQUIRED_LINES]
    if not origin or any(not line for line in lines[:-1]):
        raise AxisError(
            "ledger.checkpoint-malformed", reason="the checkpoint contains an empty line"
        )
    if not (size.isascii() and size.isdecimal()) or (size[0] == "0" and size != "0"):
        raise AxisError(
            "ledger.checkpoint-malformed",
            reason="the tree size must be a decimal number without leading zeros",
        )
    if len(size) > len(str(MAX_TREE_SIZE)) or int(size) > MAX_TREE_SIZE:
        raise AxisError("ledger.checkpoint-malformed", reason="the tree size is too large")
    try:
        root_bytes = base64.b64decode(root, validate=True)
    except (binascii.Error, ValueError) as error:
        raise AxisError(
            "ledger.checkpoint-malformed", reason="the root hash is not valid Base64"
        ) from error
    if len(root_bytes) != HASH_BYTES or base64.b64encode(root_bytes).decode() != root:
        raise AxisError("ledger.checkpoint-malformed", reason="the root hash must be 32 bytes long")
    return Checkpoint(origin=origin, size=int(size), root=root_bytes)


def verify_checkpoint(
    note: str | bytes | SignedNote, log_key: VerifierKey, others: Iterable[VerifierKey] = ()
) -> VerifiedCheckpoint:
    """Parse a checkpoint and verify its signatures, which must include the log's own.

    The key's successor is accepted after a planned handover. A retired key is accepted only up to
    its handover. To refuse other line ends and encodings, pass the result of ``parse_exact_note``.

    Raises:
        AxisError: ``ledger.key-replaced``: an unknown key claims to have replaced this lost key.
        AxisError: ``ledger.note-malformed``: the note cannot be read.
        AxisError: ``ledger.note-signature``: the log's signature is missing, or a signature by a
            known key is invalid.
        AxisError: ``ledger.checkpoint-malformed``: the text is not a checkpoint of this log.
    """
    parsed = note if isinstance(note, SignedNote) else parse_note(note)
    log_key = _choose_key(parsed, log_key.follow(str(parsed)))
    verified = verify_note(parsed, (log_key, *others))
    if not any(signature.key == log_key for signature in verified):
        raise AxisError(
            "ledger.note-signature",
            name=log_key.name,
            reason="the checkpoint is not signed with the ledger's key",
        )
    checkpoint = parse_checkpoint(parsed.text)
    if checkpoint.origin != log_key.name:
        raise AxisError(
            "ledger.checkpoint-malformed", reason=f"unexpected origin {checkpoint.origin}"
        )
    return VerifiedCheckpoint(
        checkpoint=checkpoint,
        log_key=log_key,
        cosigners=tuple(v for v in verified if v.key != log_key),
        note=parsed,
    )


def _choose_key(note: SignedNote, current: VerifierKey) -> VerifierKey:
    """Return the key whose signature a checkpoint needs."""
    signers = {(line.name, line.key_id) for line in note.signatures}
    if (current.name, current.key_id) in signers:
        return current
    for handover, key in zip(current.handovers, current.list_retired(), strict=True):
        if (key.name, key.key_id) in signers:
            checkpoint = parse_checkpoint(note.text)
            at = parse_log_number(key.name), checkpoint.size
            last = handover.log, handover.size
            if at < last or (at == last and checkpoint.root == handover.root):
                return key
    for claim in iter_handovers(map(str, note.signatures)):
        if claim.retired == current.public:
            raise AxisError("ledger.key-replaced")
    return current
