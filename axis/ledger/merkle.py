"""Build Merkle trees and proofs with SHA-256, and verify them (RFC 9162 and 6962, §2.1).

A node is identified by level and index: node ``i`` at level ``l`` covers the leaves from ``i *
2**l`` to before ``(i + 1) * 2**l``, and exists once all of them do. Every hash from outside must
have exactly 32 bytes; otherwise an empty "root" would match an empty "leaf".
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Sequence
from functools import lru_cache
from typing import Final

from axis.errors import AxisError

HASH_BYTES: Final = 32
EMPTY_ROOT: Final = hashlib.sha256(b"").digest()

#: Returns the hash of node ``(level, index)``.
NodeHashReader = Callable[[int, int], bytes]


def hash_leaf(entry: bytes) -> bytes:
    """Return the Merkle leaf hash of an entry (RFC 9162 §2.1.1).

    The prefix 0x00 distinguishes leaves from inner nodes.
    """
    return hashlib.sha256(b"\x00" + entry).digest()


def hash_children(left: bytes, right: bytes) -> bytes:
    """Return the hash of an inner node from its two 32-byte children (RFC 9162 §2.1.1).

    The prefix 0x01 marks an inner node.
    """
    return hashlib.sha256(b"\x01" + left + right).digest()


def list_covering_nodes(start: int, stop: int) -> list[tuple[int, int]]:
    """Return the fewest nodes that cover exactly the leaves in ``[start, stop)``, in order."""
    nodes = []
    while start < stop:
        level = min(stop - start, start & -start or stop).bit_length() - 1
        nodes.append((level, start >> level))
        start += 1 << level
    return nodes


class MerkleFrontier:
    """Computes the roots of a growing tree from its leaves, or from nodes that stand for them."""

    def __init__(self) -> None:
        self.size = 0
        self._hashes: list[bytes] = []  #: one for each bit of the size, the highest first

    def add(self, digest: bytes, level: int = 0) -> None:
        """Append a leaf hash, or a node that covers the next ``2**level`` leaves.

        Raises:
            ValueError: no node of this level begins here, or the hash has another length.
        """
        if len(digest) != HASH_BYTES or not 0 <= level < 63 or self.size % (1 << level):
            raise ValueError("the node does not continue the tree")
        carry = self.size >> level
        self.size += 1 << level
        while carry & 1:
            digest, carry = hash_children(self._hashes.pop(), digest), carry >> 1
        self._hashes.append(digest)

    @property
    def root(self) -> bytes:
        """The root hash at the present size."""
        return combine_hashes(self._hashes)


def combine_hashes(hashes: Sequence[bytes]) -> bytes:
    """Compute a subtree's hash from the hashes of the nodes that cover it."""
    if not hashes:
        return EMPTY_ROOT
    *rest, joined = hashes
    for left in reversed(rest):
        joined = hash_children(left, joined)
    return joined


def compute_subtree_hash(nodes: NodeHashReader, start: int, stop: int) -> bytes:
    """Return the RFC 9162 hash of the subtree over the leaves in ``[start, stop)``."""
    return combine_hashes(
        [nodes(level, index) for level, index in list_covering_nodes(start, stop)]
    )


def compute_root_hash(nodes: NodeHashReader, size: int) -> bytes:
    """Return the root of the tree over the first ``size`` leaves (RFC 9162 §2.1.1)."""
    return compute_subtree_hash(nodes, 0, size)


def build_inclusion_proof(nodes: NodeHashReader, index: int, size: int) -> list[bytes]:
    """Return the inclusion proof of a leaf, starting with its sibling (RFC 9162 §2.1.3.1).

    Raises:
        AxisError: ``ledger.not-included``: the tree has no leaf ``index``.
    """
    return list(make_inclusion_prover(nodes, size)(index))


def make_inclusion_prover(nodes: NodeHashReader, size: int) -> Callable[[int], tuple[bytes, ...]]:
    """Return :func:`build_inclusion_proof` for one tree, as a function of the leaf's index.

    Nearby leaves share the upper part of their proofs, which the function computes only once.
    """

    @lru_cache(maxsize=256)
    def climb(level: int, index: int) -> tuple[bytes, ...]:
        if 1 << level >= size:
            return ()
        above, start = climb(level + 1, index >> 1), (index ^ 1) << level
        if start >= size:  # the last node of a level may have no sibling
            return above
        if start + (1 << level) <= size:
            return (nodes(level, index ^ 1), *above)
        return (compute_subtree_hash(nodes, start, size), *above)

    def prove(index: int) -> tuple[bytes, ...]:
        if not 0 <= index < size:
            raise AxisError("ledger.not-included", index=index, size=size)
        return climb(0, index)

    return prove


def build_consistency_proof(nodes: NodeHashReader, old: int, new: int) -> list[bytes]:
    """Return the consistency proof between two tree sizes (RFC 9162 §2.1.4.1).

    From the empty tree, and from a tree to itself, the proof is empty.

    Raises:
        AxisError: ``ledger.not-consistent``: ``old`` is larger than ``new``.
    """
    if not 0 <= old <= new:
        raise AxisError("ledger.not-consistent", old=old, new=new)
    path: list[bytes] = []
    if old in (0, new):
        return path
    start, stop = 0, new
    known = True  # whether the remaining part is the old tree, whose root is known
    while old < stop:
        middle = start + _find_split_point(stop - start)
        if old <= middle:
            path.append(compute_subtree_hash(nodes, middle, stop))
            stop = middle
        else:
            path.append(compute_subtree_hash(nodes, start, middle))
            start, known = middle, False
    if not known:
        path.append(compute_subtree_hash(nodes, start, stop))
    return path[::-1]


def verify_inclusion(
    leaf: bytes, index: int, size: int, proof: Sequence[bytes], root: bytes
) -> None:
    """Verify that a leaf hash is at position ``index`` of the tree (RFC 9162 §2.1.3.2).

    Raises:
        AxisError: ``ledger.hash-length``: a hash is not 32 bytes long.
        AxisError: ``ledger.not-included``: the proof is invalid or has the wrong length.
    """
    _check_hash_lengths((leaf, root, *proof))
    if compute_root_from_proof(leaf, index, size, proof) != root:
        raise AxisError("ledger.not-included", index=index, size=size)


def compute_root_from_proof(leaf: bytes, index: int, size: int, proof: Sequence[bytes]) -> bytes:
    """Calculate the root from a leaf hash and its inclusion proof.

    Raises:
        AxisError: ``ledger.hash-length``: a hash is not 32 bytes long.
        AxisError: ``ledger.not-included``: the index is outside the tree, or the proof has the
            wrong length.
    """
    _check_hash_lengths((leaf, *proof))
    if not 0 <= index < size:
        raise AxisError("ledger.not-included", index=index, size=size)
    node, last, current = index, size - 1, leaf
    for sibling in proof:
        if last == 0:
            raise AxisError("ledger.not-included", index=index, size=size)
        if node & 1 or node == last:
            current = hash_children(sibling, current)
            while node and not node & 1:
                node, last = node >> 1, last >> 1
        else:
            current = hash_children(current, sibling)
        node, last = node >> 1, last >> 1
    if last != 0:
        raise AxisError("ledger.not-included", index=index, size=size)
    return current


def verify_consistency(
    old: int, new: int, proof: Sequence[bytes], old_root: bytes, new_root: bytes
) -> None:
    """Verify that the new tree extends the old tree (RFC 9162 §2.1.4.2).

    Raises:
        AxisError: ``ledger.hash-length``: a hash is not 32 bytes long.
        AxisError: ``ledger.not-consistent``: the proof is invalid or has the wrong length.
    """
    _check_hash_lengths((old_root, new_root, *proof))
    refusal = AxisError("ledger.not-consistent", old=old, new=new)
    if not 0 <= old <= new:
        raise refusal
    if old in (0, new):
        if proof or (old == new and old_root != new_root) or (old == 0 and old_root != EMPTY_ROOT):
            raise refusal
        return
    path = list(proof)
    if old & (old - 1) == 0:
        path.insert(0, old_root)
    if not path:
        raise refusal
    node, last = old - 1, new - 1
    while node & 1:
        node, last = node >> 1, last >> 1
    old_hash = new_hash = path[0]
    for sibling in path[1:]:
        if last == 0:
            raise refusal
        if node & 1 or node == last:
            old_hash, new_hash = hash_children(sibling, old_hash), hash_children(sibling, new_hash)
            while node and not node & 1:
                node, last = node >> 1, last >> 1
        else:
            new_hash = hash_children(new_hash, sibling)
        node, last = node >> 1, last >> 1
    if last != 0 or old_hash != old_root or new_hash != new_root:
        raise refusal


def build_tree_levels(hashes: Sequence[bytes]) -> list[list[bytes]]:
    """Build the levels of a Merkle tree from the bottom up, starting with ``hashes``.

    Only nodes that have both children are included in the upper levels.
    """
    sha256, levels = hashlib.sha256, [list(hashes)]
    while len(levels[-1]) > 1:
        below = levels[-1]
        # node_hash, inlined for speed: verifying a log does this once per entry
        pairs = zip(below[::2], below[1::2], strict=False)
        levels.append([sha256(b"\x01" + left + right).digest() for left, right in pairs])
    return levels


def _find_split_point(size: int) -> int:
    """Return the largest power of two that is smaller than ``size`` (§2.1.1)."""
    return 1 << ((size - 1).bit_length() - 1)


def _check_hash_lengths(hashes: Iterable[bytes]) -> None:
    for value in hashes:
        if len(value) != HASH_BYTES:
            raise AxisError("ledger.hash-length", expected=HASH_BYTES, got=len(value))
