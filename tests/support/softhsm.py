"""PKCS#11 tokens in SoftHSM."""

from __future__ import annotations

import ctypes
import os
import subprocess
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import (
    Encoding,
    NoEncryption,
    PrivateFormat,
)

from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.keys import PrivateKey
from axis.trust.pki import KeyKind, generate_key
from axis.trust.token import TokenKey, open_token_key
from axis.trust.token_access import reset_library
from tests.support.authority import name
from tests.support.signing import NOW

MODULES = [
    Path(folder) / "libsofthsm2.so"
    for folder in (
        "/usr/lib/softhsm",
        "/usr/lib/x86_64-linux-gnu/softhsm",
        "/usr/lib/aarch64-linux-gnu/softhsm",
        "/usr/lib64/softhsm",
        "/usr/local/lib/softhsm",
        "/opt/homebrew/lib/softhsm",
    )
]

PIN = "834201"


class Token:
    """A SoftHSM2 token in a folder of its own."""

    def __init__(self, folder: Path, module: Path, label: str = "axis-test") -> None:
        self.module, self.folder, self.label = module, folder, label
        self.pin = folder / "pin"
        self.pin.touch(mode=0o600)
        self.pin.write_text(PIN + "\n")
        self._run("--init-token", "--free", "--label", self.label, "--so-pin", PIN, "--pin", PIN)

    def take(self, kind: KeyKind, number: int) -> Certificate:
        """Put a new key into the token and return its certificate."""
        key = generate_key(kind)
        self._import(key, kind.value, number)
        builder = (
            x509.CertificateBuilder()
            .subject_name(name("Token"))
            .issuer_name(name("Token"))
            .public_key(key.public_key())
            .serial_number(number + 1)
            .not_valid_before(NOW)
            .not_valid_after(NOW + timedelta(days=9))
        )
        digest = None if isinstance(key, ed25519.Ed25519PrivateKey) else hashes.SHA256()
        return parse_der_certificate(builder.sign(key, digest).public_bytes(Encoding.DER))

    def install(self, key: PrivateKey, certificate: Certificate) -> None:
        """Store a key as CAs often do: with its certificate, no label and no public key object."""
        from pkcs11 import Attribute, ObjectClass
        from pkcs11.util.x509 import decode_x509_certificate

        self._import(key, "temporary", 99)
        with find_slot(self).open(rw=True, user_pin=PIN) as session:
            session.get_key(ObjectClass.PUBLIC_KEY, label="temporary").destroy()
            session.get_key(ObjectClass.PRIVATE_KEY, label="temporary")[Attribute.LABEL] = ""
            stored = {Attribute.TOKEN: True, Attribute.PRIVATE: False}
            session.create_object(decode_x509_certificate(certificate.der) | stored)

    def open(self, kind: KeyKind) -> TokenKey:
        return open_token_key(self.module, token=self.label, label=kind.value, pin_file=self.pin)

    def _import(self, key: PrivateKey, label: str, number: int) -> None:
        path = self.folder / "key.pem"
        path.touch(mode=0o600)
        path.write_bytes(key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
        self._run("--import", str(path), "--token", self.label, "--label", label,
                  "--id", f"{number:02x}", "--pin", PIN)  # fmt: skip
        path.unlink()

    def _run(self, *words: str) -> None:
        subprocess.run(["softhsm2-util", *words], check=True, capture_output=True)


@pytest.fixture(scope="module")
def token(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Token]:
    pytest.importorskip("pkcs11", reason="the pkcs11 extra is not installed")
    module = next((path for path in MODULES if path.exists()), None)
    if module is None:
        pytest.skip("SoftHSM2 is not installed (apt install softhsm2)")
    folder = tmp_path_factory.mktemp("token")
    (folder / "tokens").mkdir()
    settings = folder / "softhsm2.conf"
    settings.write_text(f"directories.tokendir = {folder / 'tokens'}\nobjectstore.backend = file\n")
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(os.environ, "SOFTHSM2_CONF", str(settings))
        made = Token(folder, module)
        reset_library(module)  # it may still show the token of another test module
        yield made


@pytest.fixture(scope="module")
def certificates(token: Token) -> dict[KeyKind, Certificate]:
    kinds = (KeyKind.RSA2048, KeyKind.P256, KeyKind.P384, KeyKind.ED25519)
    return {kind: token.take(kind, number) for number, kind in enumerate(kinds)}


KIND = KeyKind.ED25519


@pytest.fixture
def fresh(token: Token, tmp_path: Path) -> Iterator[Token]:
    """A token to which nobody has logged in."""
    made = Token(tmp_path, token.module, uuid4().hex[:16])
    made.take(KIND, 1)
    yield made
    subprocess.run(
        ["softhsm2-util", "--delete-token", "--token", made.label], check=True, capture_output=True
    )


def find_slot(token: Token) -> Any:
    library = reset_library(token.module)  # reads the token's flags from its files
    return library.get_token(token_label=token.label)


def count_failed_login(token: Token) -> bool:
    """Return whether a login has failed since the last call, which resets the token's counter."""
    from pkcs11 import TokenFlag

    found = find_slot(token)
    found.open(user_pin=PIN).close()
    return bool(found.flags & TokenFlag.USER_PIN_COUNT_LOW)


def close_sessions(token: Token) -> None:
    """End all sessions, as unplugging the token does."""
    import pkcs11

    slot = pkcs11.lib(str(token.module)).get_token(token_label=token.label).slot
    assert ctypes.CDLL(str(token.module)).C_CloseAllSessions(ctypes.c_ulong(slot.slot_id)) == 0
