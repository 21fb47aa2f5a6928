"""The witness's decision by itself: each refusal by its code."""

from __future__ import annotations

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from hypothesis import given
from hypothesis import strategies as st

from axis.errors import AxisError
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint
from axis.ledger.merkle import (
    build_consistency_proof,
    build_tree_levels,
    compute_root_hash,
    hash_leaf,
)
from axis.ledger.note import COSIGNATURE, NoteSigner, SignedNote, parse_note
from axis.services.ledger.cosigning import WitnessAddress, _request_cosignature
from axis.services.ledger.tilefolder import TileFolder
from axis.services.ledger.witness.validation import (
    encode_checkpoint_request,
    get_log_key,
    parse_checkpoint_request,
    validate_checkpoint_request,
)
from axis.store.checkpoints import SignedCheckpoint
from tests.services.ledger.witness.log import AT, LEVELS, LOG, ORIGIN, nodes, note
from tests.support.ports import REFUSING
from tests.support.witness import SIGNER

assert build_tree_levels([hash_leaf(bytes([n])) for n in range(100)]) == LEVELS


def checkpoint(size: int) -> Checkpoint:
    return Checkpoint(origin=ORIGIN, size=size, root=compute_root_hash(nodes, size))


def decide(body: bytes, last: Checkpoint | None) -> Checkpoint:
    request = parse_checkpoint_request(body)
    return validate_checkpoint_request(request, get_log_key(request, {ORIGIN: LOG.verifier}), last)


@given(st.integers(0, 100), st.integers(0, 100))
def test_every_growth_is_cosigned(a: int, b: int) -> None:
    old, new = sorted((a, b))
    body = encode_checkpoint_request(old, build_consistency_proof(nodes, old, new), note(new))
    assert decide(body, checkpoint(old) if old else None) == checkpoint(new)


STRANGER = NoteSigner("stranger.example", Ed25519PrivateKey.from_private_bytes(b"s" * 32))
IMPOSTOR = NoteSigner(ORIGIN, Ed25519PrivateKey.from_private_bytes(b"i" * 32))
PROOF = build_consistency_proof(nodes, 50, 60)


@pytest.mark.parametrize(
    ("body", "code"),
    [
        (b"", "witness.request-malformed"),
        (encode_checkpoint_request(70, [], note(60)), "witness.request-malformed"),
        (encode_checkpoint_request(50, PROOF, note(60, signer=STRANGER)), "witness.log-unknown"),
        (encode_checkpoint_request(50, PROOF, note(60, signer=IMPOSTOR)), "witness.log-signature"),
        (encode_checkpoint_request(0, [], note(60)), "witness.old-size"),
        (encode_checkpoint_request(50, [], note(50, root=bytes(32))), "witness.split-view"),
        (encode_checkpoint_request(50, PROOF[1:], note(60)), "witness.contradiction"),
        (encode_checkpoint_request(50, PROOF, note(50)), "witness.contradiction"),
    ],
)
def test_what_is_not_a_growth_is_refused_by_its_code(body: bytes, code: str) -> None:
    with pytest.raises(AxisError) as refused:
        decide(body, checkpoint(50))
    assert refused.value.code == code


def test_a_first_checkpoint_needs_no_proof_and_may_have_none() -> None:
    assert decide(encode_checkpoint_request(0, [], note(60)), None).size == 60
    with pytest.raises(AxisError) as refused:
        decide(encode_checkpoint_request(0, [bytes(32)], note(60)), None)
    assert refused.value.code == "witness.contradiction"


def test_a_witness_that_gives_no_valid_cosignature_is_unusable(
    monkeypatch: pytest.MonkeyPatch, tmp_path: object
) -> None:
    from axis.services.ledger import cosigning

    address = WitnessAddress(url=f"http://127.0.0.1:{REFUSING}", key=SIGNER.verifier)
    last = SignedCheckpoint(2026, 60, compute_root_hash(nodes, 60), note(60), AT)
    forged = NoteSigner("witness.example", Ed25519PrivateKey.generate(), COSIGNATURE)
    text = parse_note(note(60)).text
    assert parse_checkpoint(text).size == 60
    for answer in (
        (200, "", ""),
        (200, "", f"{forged.cosign(text, AT)}\n"),
        (200, "", f"{SIGNER.cosign(text.replace('60', '61'), AT)}\n"),
        (500, "", "out of order"),
        (409, "text/x.tlog.size", "0\n"),
        (409, "text/plain", "50\n"),
    ):
        monkeypatch.setattr(cosigning, "_call_witness", lambda *_, answer=answer: answer)
        with pytest.raises(AxisError) as refused:
            _request_cosignature(address, last, 0, TileFolder(tmp_path), LOG.verifier)  # type: ignore[arg-type]
        assert refused.value.code == "witness.unusable"
    assert str(SignedNote(text=text, signatures=(LOG.sign(text),))) == note(60)
