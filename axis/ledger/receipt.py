"""Create and verify receipts, which are proof files that include the entry and its values.

A receipt is a C2SP tlog-proof, so that independent tools can verify it from the entry to the signed
root. Its extra data are canonical JSON: ``entry`` is the entry's exact text, ``open`` has salt and
value for each commitment. All of it is checked by hash before it is used.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime

import msgspec

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.checkpoint import VerifiedCheckpoint
from axis.ledger.commitments import (
    COMMITMENT_NAMES,
    SALT_SLICES,
    compute_commitment,
    derive_field_salts,
)
from axis.ledger.entry import LedgerLeaf, StoredLedgerEntry, parse_leaf
from axis.ledger.merkle import hash_leaf
from axis.ledger.note import VerifierKey
from axis.ledger.opening import verify_entry_opening
from axis.ledger.proof import InclusionProof, parse_proof, verify_proof
from axis.structs import prepare_struct_type


class _ReceiptExtraData(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    entry: str
    open: dict[str, tuple[str, str]]


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedReceipt:
    """A ledger receipt that has passed verification."""

    leaf: LedgerLeaf
    values: Mapping[str, str]  #: the committed values that the receipt discloses
    index: int
    signed: VerifiedCheckpoint


def make_receipt(
    entry: StoredLedgerEntry, path: Sequence[bytes], checkpoint: str
) -> InclusionProof:
    """Build the receipt for a ledger entry that has been appended to the log.

    Args:
        entry: the entry.
        path: its inclusion proof in the tree of the checkpoint.
        checkpoint: the signed note.

    Raises:
        AxisError: ``ledger.opening-mismatch``: the stored entry was modified.
        ValueError: the entry has no log index yet.
    """
    if entry.leaf_index is None:
        raise ValueError("the entry has not been assigned a ledger index yet")
    values = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    salts = derive_field_salts(entry.salt)
    opened = {name: (salts[SALT_SLICES[name]], value) for name, value in values.items()}
    extra = encode_canonical({"entry": entry.leaf.decode(), "open": opened})
    return InclusionProof(
        index=entry.leaf_index, path=tuple(path), checkpoint=checkpoint, extra=extra
    )


def verify_receipt(
    content: bytes, log_key: VerifierKey, others: Iterable[VerifierKey] = ()
) -> VerifiedReceipt:
    """Verify a receipt offline, using only the log's public key.

    The caller must still compare ``values["body"]`` with the SHA-256 of the document, and decide
    how many cosigners are required.

    Raises:
        AxisError: ``ledger.proof-malformed``: the file is not a receipt.
        AxisError: ``ledger.entry-malformed``: the entry cannot be read.
        AxisError: ``ledger.opening-mismatch``: a value does not match its commitment.
        AxisError: the checkpoint is invalid: see :func:`.verify_checkpoint`.
        AxisError: ``ledger.not-included``: the entry is not in the checkpoint's tree.
    """
    # 1. Parse. Nothing is verified yet.
    proof = parse_proof(content)
    if proof.extra is None:
        raise AxisError(
            "ledger.proof-malformed", reason="the proof does not contain a ledger entry"
        )
    try:
        extra = msgspec.json.decode(proof.extra, type=prepare_struct_type(_ReceiptExtraData))
    except (msgspec.DecodeError, UnicodeError) as error:
        raise AxisError(
            "ledger.proof-malformed", reason="the proof's extra data is not in the receipt format"
        ) from error
    # 2. The entry is in the log.
    entry = extra.entry.encode()
    signed = verify_proof(proof, hash_leaf(entry), log_key, others)
    # 3. The values match the entry's commitments.
    leaf = parse_leaf(entry)
    for handover in log_key.follow(proof.checkpoint).handovers:
        is_newer = (
            leaf.time
            > f"{datetime.fromtimestamp(min(handover.seconds, 2**33), UTC):%Y-%m-%dT%H:%M:%S}~"
        )
        if is_newer and handover.retired == signed.log_key.public:
            reason = "the checkpoint is not signed with the ledger's key"
            raise AxisError("ledger.note-signature", name=log_key.name, reason=reason)
    fields = msgspec.to_builtins(leaf)
    for name, (salt, value) in extra.open.items():
        if name not in COMMITMENT_NAMES or compute_commitment(salt, name, value) != fields.get(
            name
        ):
            raise AxisError("ledger.opening-mismatch", name=name)
    return VerifiedReceipt(
        leaf=leaf,
        values={name: value for name, (_, value) in extra.open.items()},
        index=proof.index,
        signed=signed,
    )


def verify_receipt_body(
    receipt: VerifiedReceipt, body: bytes, together: Iterable[VerifiedReceipt] = ()
) -> None:
    """Verify that a receipt refers to the given package bytes.

    Only the entry of a submission contains the digest of the bytes; the others name the package, so
    they need the receipt of the submission in ``together``. The entry of a business status contains
    the digest of the status package; it matches both that package and the document.

    Raises:
        AxisError: ``ledger.body-mismatch``: the receipt refers to other bytes, or no given receipt
            contains the digest.
    """
    digest = f"sha256:{hashlib.sha256(body).hexdigest()}"
    own_digest = receipt.values.get("body")
    if own_digest == digest:
        return
    expected = own_digest
    if own_digest is None or _is_status_receipt(receipt):
        package = receipt.values.get("package")
        for other in together:
            if (
                "body" in other.values
                and not _is_status_receipt(other)
                and other.values.get("package") == package
            ):
                expected = other.values["body"]
                break
    if expected != digest:
        raise AxisError("ledger.body-mismatch", expected=expected, got=digest)


def _is_status_receipt(receipt: VerifiedReceipt) -> bool:
    return receipt.leaf.status is not msgspec.UNSET
