"""Proofs that a log has signed two contradictory checkpoints (a split view).

The log's key signed ``a`` and ``b``. The consistency proof shows that the tree of ``b`` begins with
a tree of the size of ``a`` and the root ``root``. If ``a`` has a different root, the two contradict
each other.
"""

from __future__ import annotations

import base64
from dataclasses import dataclass

import msgspec

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.checkpoint import Checkpoint, verify_checkpoint
from axis.ledger.merkle import (
    NodeHashReader,
    build_consistency_proof,
    compute_root_hash,
    verify_consistency,
)
from axis.ledger.note import VerifierKey
from axis.ledger.saved_text import restore_saved_text
from axis.structs import prepare_struct_type

SPLIT_VIEW_FORMAT = "axis-split-view/v1"


class _SplitViewFile(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    kind: str
    a: str
    b: str
    root: str
    path: list[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class SplitViewProof:
    """An unverified proof that a log signed two contradictory checkpoints."""

    a: str  #: the smaller signed checkpoint
    b: str  #: the larger signed checkpoint
    root: bytes  #: root of the tree of ``b`` at the size of ``a``
    path: tuple[bytes, ...]  #: consistency proof from there to ``b``

    def encode(self) -> bytes:
        """Serialise the proof as JSON."""
        return encode_canonical(
            {
                "kind": SPLIT_VIEW_FORMAT,
                "a": self.a,
                "b": self.b,
                "root": base64.b64encode(self.root).decode(),
                "path": [base64.b64encode(value).decode() for value in self.path],
            }
        )


def parse_split_view(content: bytes) -> SplitViewProof:
    """Parse a split-view proof file.

    Raises:
        AxisError: ``ledger.proof-malformed``: the file is not a split-view proof.
    """
    try:
        file = msgspec.json.decode(
            restore_saved_text(content), type=prepare_struct_type(_SplitViewFile)
        )
        if file.kind != SPLIT_VIEW_FORMAT:
            raise AxisError(
                "ledger.proof-malformed", reason=f"the kind field must be {SPLIT_VIEW_FORMAT}"
            )
        return SplitViewProof(
            a=file.a,
            b=file.b,
            root=base64.b64decode(file.root, validate=True),
            path=tuple(base64.b64decode(value, validate=True) for value in file.path),
        )
    except (msgspec.DecodeError, ValueError) as error:
        raise AxisError(
            "ledger.proof-malformed", reason="the file is not a split-view proof"
        ) from error


def prove_split_view(
    a: str, b: str, nodes: NodeHashReader, log_key: VerifierKey
) -> SplitViewProof | None:
    """Return the proof that two checkpoints contradict each other, or None if they agree.

    Args:
        a: a signed note.
        b: another signed note.
        nodes: the nodes of the larger tree.
        log_key: the log's key.

    Raises:
        AxisError: a checkpoint is not signed by the log.
        AxisError: ``ledger.not-consistent``: ``nodes`` do not belong to the larger tree.
    """
    log_key = log_key.for_note(a).follow(a + b)
    signed = [(verify_checkpoint(note, log_key).checkpoint, note) for note in (a, b)]
    (smaller, a), (larger, b) = sorted(signed, key=_get_checkpoint_size)
    if smaller.size == larger.size:
        if smaller.root == larger.root:
            return None
        proof = SplitViewProof(a=a, b=b, root=larger.root, path=())
        verify_split_view(proof, log_key)
        return proof
    root = compute_root_hash(nodes, smaller.size)
    if root == smaller.root:
        return None
    path = build_consistency_proof(nodes, smaller.size, larger.size)
    proof = SplitViewProof(a=a, b=b, root=root, path=tuple(path))
    verify_split_view(proof, log_key)
    return proof


def verify_split_view(proof: SplitViewProof, log_key: VerifierKey) -> tuple[Checkpoint, Checkpoint]:
    """Verify a split-view proof, and return the two contradictory checkpoints.

    Raises:
        AxisError: a checkpoint is not signed by the log.
        AxisError: ``ledger.not-consistent``: the consistency proof is invalid.
        AxisError: ``ledger.split-view-unproven``: the checkpoints do not contradict each other.
    """
    log_key = log_key.for_note(proof.a).follow(proof.a + proof.b)
    a = verify_checkpoint(proof.a, log_key).checkpoint
    b = verify_checkpoint(proof.b, log_key).checkpoint
    verify_consistency(a.size, b.size, proof.path, proof.root, b.root)
    if proof.root == a.root:
        raise AxisError("ledger.split-view-unproven", a=a.size, b=b.size)
    return a, b


def _get_checkpoint_size(signed: tuple[Checkpoint, str]) -> int:
    return signed[0].size
