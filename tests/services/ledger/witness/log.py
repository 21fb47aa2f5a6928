"""A sample log for the tests of the witness."""

from __future__ import annotations

from datetime import UTC, datetime

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from axis.ledger.checkpoint import Checkpoint
from axis.ledger.merkle import build_tree_levels, compute_root_hash, hash_leaf
from axis.ledger.note import NoteSigner, SignedNote

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)

ORIGIN = "axis.example/ledger/2026"

LOG = NoteSigner(ORIGIN, Ed25519PrivateKey.from_private_bytes(b"l" * 32))

LEVELS = build_tree_levels([hash_leaf(bytes([n])) for n in range(100)])


def nodes(level: int, index: int) -> bytes:
    return LEVELS[level][index]


def note(size: int, root: bytes | None = None, signer: NoteSigner = LOG) -> str:
    shown_root = compute_root_hash(nodes, size) if root is None else root
    text = str(Checkpoint(origin=signer.verifier.name, size=size, root=shown_root))
    return str(SignedNote(text=text, signatures=(signer.sign(text),)))
