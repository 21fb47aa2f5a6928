"""Choose the key that seals an evidence file, and bind the seal and the page to the ledger key.

The page and the seal each end in a comment with a signature of the ledger key over their other
bytes. The seal covers all remaining files, so the ledger key alone authenticates the container.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from typing import Final

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import NameOID

from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.ledger.note import NoteSigner, SignatureLine, SignedNote, VerifierKey, verify_note
from axis.settings import Settings
from axis.trust.certificates import parse_der_certificate, parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.sign import Signer, create_signer

_ONE_TIME_NAME: Final = "Niêm phong dùng một lần (one-time seal)"
_NO_EXPIRY: Final = datetime(9999, 12, 31, 23, 59, 59, tzinfo=UTC)  #: RFC 5280 §4.1.2.5
_COMMENT_PATTERN: Final = re.compile(rb"<!--ledger-signature:([0-9a-f]{128})-->")
_COMMENT_BYTES: Final = len("<!--ledger-signature:-->") + 128


def has_configured_seal(settings: Settings) -> bool:
    """Return whether the operator has set a key or a certificate for the seal."""
    return bool(settings.evidence.key or settings.evidence.certificate)


def load_evidence_signer(settings: Settings) -> Signer:
    """Load the configured key and certificate of the seal.

    Raises:
        AxisError: ``evidence.no-seal``: a setting or the certificate's file is missing.
        AxisError: the key or the certificate cannot be used.
    """
    evidence = settings.evidence
    if not evidence.key or not evidence.certificate:
        raise AxisError("evidence.no-seal")
    path = settings.path(evidence.certificate)
    try:
        certificate = parse_leaf_certificate(read_file(path), source=str(path))
    except OSError as error:
        raise AxisError("evidence.no-seal") from error
    return create_signer(load_key(settings.path(evidence.key)), certificate)


def create_one_time_signer(at: datetime) -> Signer:
    """Create a key and a self-signed certificate for one container. The key is never stored.

    The ledger key cannot make the seal itself, because few XAdES programs support Ed25519.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, _ONE_TIME_NAME)])
    usage = x509.KeyUsage(
        digital_signature=True,
        content_commitment=True,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=False,
        crl_sign=False,
        encipher_only=False,
        decipher_only=False,
    )
    certificate = (
        x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
        .not_valid_before(at)
        .not_valid_after(_NO_EXPIRY)
        .add_extension(usage, critical=True)
        .sign(key, hashes.SHA256())
    )
    return create_signer(key, parse_der_certificate(certificate.public_bytes(Encoding.DER)))


def append_ledger_signature(name: str, content: bytes, signer: NoteSigner) -> bytes:
    """Return an HTML or XML file of the container with the ledger key's signature at its end."""
    signature = signer.sign(_format_signed_text(name, content)).blob
    return content + f"<!--ledger-signature:{signature.hex()}-->".encode()


def verify_ledger_signature(name: str, content: bytes, keys: Iterable[VerifierKey]) -> VerifierKey:
    """Verify the signature at the end of a file, and return the key that made it.

    Raises:
        AxisError: ``evidence.signature``: none of the keys signed exactly these bytes.
    """
    if comment := _COMMENT_PATTERN.fullmatch(content[-_COMMENT_BYTES:]):
        text = _format_signed_text(name, content[:-_COMMENT_BYTES])
        signature = bytes.fromhex(comment[1].decode())
        for key in keys:
            line = SignatureLine(name=key.name, key_id=key.key_id, blob=signature)
            with suppress(AxisError):
                return verify_note(SignedNote(text=text, signatures=(line,)), [key])[0].key
    raise AxisError("evidence.signature", reason=f"the ledger key did not sign {name}")


def _format_signed_text(name: str, content: bytes) -> str:
    # The text has two lines, so it cannot be mistaken for a checkpoint.
    return f"axis-evidence/v1\n{name} {hashlib.sha256(content).hexdigest()}\n"
