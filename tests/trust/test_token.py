"""A signing key in a PKCS#11 token, here SoftHSM2; skipped where that is not installed."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
)

from axis.commands.support.signing_key import create_signer_from_options
from axis.errors import AxisError
from axis.trust.certificates import Certificate
from axis.trust.errors import TokenUnavailableError
from axis.trust.pki import KeyKind, generate_key
from axis.trust.sign import sign_package
from axis.trust.token import TokenKey, create_token_signer, open_token_key
from axis.trust.token_access import find_certified_key
from axis.trust.verify import verify_package_signature
from tests.support.signing import package, tree
from tests.support.softhsm import PIN, Token, find_slot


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


def find_restricted_key(token: Token, attributes: dict) -> TokenKey:
    """Look up the certificate of an RSA key that the token restricts."""
    from pkcs11.util.rsa import decode_rsa_private_key

    key = generate_key(KeyKind.RSA2048)
    der = key.private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, NoEncryption())
    session = find_slot(token).open(user_pin=PIN)
    session.create_object(decode_rsa_private_key(der) | attributes)
    return find_certified_key(session, SimpleNamespace(key=key.public_key(), subject="CN=A"))


def test_a_card_that_cannot_hash_signs_too(token: Token, monkeypatch: pytest.MonkeyPatch) -> None:
    settings = token.folder / "raw.conf"
    usual = (token.folder / "softhsm2.conf").read_text()
    settings.write_text(f"{usual}slots.mechanisms = CKM_RSA_PKCS\n")
    with monkeypatch.context() as patch:
        patch.setenv("SOFTHSM2_CONF", str(settings))
        key = find_restricted_key(token, {})
        key.public.verify(key.sign(b"text"), b"text", padding.PKCS1v15(), hashes.SHA256())
    find_slot(token)


@pytest.mark.usefixtures("certificates")  # keys of other types, which must not be tried
def test_the_tokens_own_error_is_named(token: Token) -> None:
    from pkcs11 import Attribute

    with pytest.raises(TokenUnavailableError) as raised:
        find_restricted_key(token, {Attribute.ALWAYS_AUTHENTICATE: True, Attribute.PRIVATE: True})
    find_slot(token)
    assert "PIN for each signature" in str(raised.value.facts["reason"])
