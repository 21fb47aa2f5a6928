"""A signing key in a PKCS#11 token, here SoftHSM2; skipped where that is not installed."""

from __future__ import annotations

from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
)

from axis.commands.support.signing_key import create_signer_from_options
from axis.errors import AxisError
from axis.trust.certificates import Certificate
from axis.trust.pki import KeyKind, generate_key
from axis.trust.sign import sign_package
from axis.trust.token import create_token_signer, open_token_key
from axis.trust.verify import verify_package_signature
from tests.support.signing import package, tree
from tests.support.softhsm import PIN, Token


@pytest.mark.parametrize("kind", [KeyKind.RSA2048, KeyKind.P256, KeyKind.P384, KeyKind.ED25519])
def test_a_key_in_a_token_signs_packages(
    token: Token, certificates: dict[KeyKind, Certificate], kind: KeyKind, shape
) -> None:
    signer = create_token_signer(token.open(kind), certificates[kind])
    verified = verify_package_signature(tree(sign_package(package(), signer, shape)))
    assert verified.certificate_sha256 == certificates[kind].sha256


def test_a_command_takes_a_key_in_a_token_by_its_uri(
    token: Token, certificates: dict[KeyKind, Certificate], tmp_path: Path
) -> None:
    certificate = tmp_path / "office.pem"
    certificate.write_bytes(certificates[KeyKind.P256].x509.public_bytes(Encoding.PEM))
    place = f"module-path={token.module}&pin-source=file:{token.pin}"
    uri = f"pkcs11:token={token.label};object={KeyKind.P256.value}?{place}"
    verified = verify_package_signature(
        tree(sign_package(package(), create_signer_from_options(uri, certificate, None)))
    )
    assert verified.certificate_sha256 == certificates[KeyKind.P256].sha256


def test_the_axis_s_own_ed25519_key_may_live_in_a_token(
    token: Token, certificates: dict[KeyKind, Certificate]
) -> None:
    key = token.open(KeyKind.ED25519)
    assert isinstance(key.public, ed25519.Ed25519PublicKey)
    key.public.verify(key.sign(b"a checkpoint"), b"a checkpoint")


def test_a_key_of_another_certificate_is_refused(
    token: Token, certificates: dict[KeyKind, Certificate]
) -> None:
    with pytest.raises(AxisError) as caught:
        create_token_signer(token.open(KeyKind.P256), certificates[KeyKind.P384])
    assert caught.value.code == "key.unreadable"


def test_a_key_that_is_not_there_is_named(token: Token) -> None:
    with pytest.raises(AxisError) as caught:
        open_token_key(token.module, token=token.label, label="none", pin_file=token.pin)
    assert caught.value.code == "key.unreadable"


def test_a_wrong_pin_or_token_is_an_outage(token: Token, tmp_path: Path) -> None:
    wrong = tmp_path / "pin"
    wrong.touch(mode=0o600)
    wrong.write_text("000000")
    # A login is the process's: a token that nobody has logged in to shows the wrong PIN.
    fresh = Token(token.folder, token.module, "axis-fresh")
    for label, pin in ((fresh.label, wrong), ("another", token.pin)):
        with pytest.raises(AxisError) as caught:
            open_token_key(token.module, token=label, label="p-256", pin_file=pin)
        assert caught.value.code == "key.token-unavailable"


def test_a_pin_that_others_may_read_is_refused(token: Token, tmp_path: Path) -> None:
    open_to_all = tmp_path / "pin"
    open_to_all.write_text(PIN)
    open_to_all.chmod(0o644)
    with pytest.raises(AxisError) as caught:
        open_token_key(token.module, token=token.label, label="p-256", pin_file=open_to_all)
    assert caught.value.code == "key.permissions"


def test_the_kinds_of_keys_are_those_of_the_profile() -> None:
    for kind in KeyKind:
        key = generate_key(kind)
        assert isinstance(
            key, rsa.RSAPrivateKey | ec.EllipticCurvePrivateKey | ed25519.Ed25519PrivateKey
        )
