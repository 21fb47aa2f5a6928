"""Sign and verify the trust statement that delivers an axis's trust material to an agent.

The statement is JSON. A signed note (C2SP signed-note) by the key of the ledger contains its
SHA-256 and a nonce from the agent, so that neither a proxy nor a replay can change an agent's trust
anchors. The first line of the note keeps it from being taken for a checkpoint.
"""

from __future__ import annotations

import hashlib
from datetime import datetime

import msgspec

from axis.errors import AxisError
from axis.ledger.note import (
    NoteSigner,
    VerifierKey,
    parse_exact_note,
    verify_current_signature,
)
from axis.structs import prepare_struct_type


class AcceptedPackage(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the axis's signature policy for one package that it has accepted."""

    sha256: str  #: of the package, in hexadecimal digits
    weak: str | None  #: the weakness that the policy allowed; None if there is none


class CertificateStanding(msgspec.Struct, frozen=True, kw_only=True):
    """The state of one certificate in the axis's own registry, which no CRL shows."""

    is_registered: bool
    is_bound: bool = False  #: whether it is bound to an office that has or had the requested code
    revoked_at: datetime | None = None  #: None until a revocation takes effect


class TrustStatement(msgspec.Struct, frozen=True, kw_only=True):
    """The certificates and revocation data that the server provides about one office.

    Byte fields are Base64-encoded in JSON.
    """

    office: str  #: the code that was asked about
    codes: list[str]  #: all codes under which this office itself receives documents
    anchors: list[bytes]  #: DER
    intermediates: list[bytes]  #: DER
    crls: list[str]  #: the SHA-256 of each CRL, in hexadecimal digits
    #: OCSP responses (DER) by the SHA-256 of the certificate that each is about
    responses: dict[str, bytes]
    groups: list[str] = []  #: the address groups that the office belongs to or used to belong to
    package: AcceptedPackage | None = None  #: only in the statement about a delivery
    certificate: CertificateStanding | None = None  #: only if the request names one


class SignedStatement(msgspec.Struct, frozen=True, kw_only=True):
    """A trust statement with its signature."""

    statement: str  #: The statement as JSON text.
    note: str  #: A signed note with the nonce and the SHA-256 digest of the statement.


def sign_statement(statement: TrustStatement, signer: NoteSigner, *, nonce: str) -> SignedStatement:
    """Sign a trust statement together with the nonce of the request."""
    body = msgspec.json.encode(statement).decode()
    text = _build_note_text(body, nonce)
    return SignedStatement(statement=body, note=signer.sign_note(text))


def verify_statement(
    signed: SignedStatement, key: VerifierKey, *, nonce: str, office: str
) -> TrustStatement:
    """Verify that a trust statement was signed for this request, and return it.

    The caller must still verify the CRLs and OCSP responses, as path validation does.

    Raises:
        AxisError: ``certificate.statement-invalid``: the statement is not authentic or belongs to
            another request.
    """
    try:
        note = parse_exact_note(signed.note)
        verify_current_signature(note, key)
        statement = msgspec.json.decode(signed.statement, type=prepare_struct_type(TrustStatement))
    except (AxisError, msgspec.DecodeError) as error:
        raise AxisError("certificate.statement-invalid") from error
    if note.text != _build_note_text(signed.statement, nonce) or statement.office != office:
        raise AxisError("certificate.statement-invalid")
    return statement


def _build_note_text(body: str, nonce: str) -> str:
    return f"axis trust v1\nnonce {nonce}\nsha256 {hashlib.sha256(body.encode()).hexdigest()}\n"
