"""A sample log for the tests of the witness."""

from __future__ import annotations

from datetime import UTC, datetime

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from axis.ledger.checkpoint import Checkpoint
from axis.ledger.merkle import leaf_hash, levels_of, root_hash
from axis.ledger.note import Note, NoteSigner

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)

ORIGIN = "axis.example/ledger/2026"

LOG = NoteSigner(ORIGIN, Ed25519PrivateKey.from_private_bytes(b"l" * 32))

LEVELS = levels_of([leaf_hash(bytes([n])) for n in range(100)])


def nodes(level: int, index: int) -> bytes:
    return LEVELS[level][index]


def note(size: int, root: bytes | None = None, signer: NoteSigner = LOG) -> str:
    shown_root = root_hash(nodes, size) if root is None else root
    text = str(Checkpoint(origin=signer.verifier.name, size=size, root=shown_root))
    return str(Note(text=text, signatures=(signer.sign(text),)))
