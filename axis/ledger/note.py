"""Sign, parse and verify signed notes (C2SP signed-note v1): a text with signature lines.

A note is the text, which ends in a newline, an empty line, and for each signature a line ``— name
base64(key id, signature)``. Keys are Ed25519 (type 0x01) or Ed25519 cosignatures with a time (type
0x04, C2SP tlog-cosignature). Signatures by unknown keys are kept and ignored; an invalid signature
by a known key makes the note invalid.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Final

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from axis.errors import AxisError
from axis.ledger.errors import VerifierKeyError
from axis.ledger.handover import Handover, extend_chain, is_handover_line, iter_handovers
from axis.ledger.logs import is_same_ledger
from axis.ledger.saved_text import restore_saved_text

ED25519: Final = 0x01
COSIGNATURE: Final = 0x04

MAX_NOTE_BYTES: Final = 1_000_000
MAX_SIGNATURES: Final = 100  #: a verifier must accept at least 16
_SIGNATURE_PREFIX: Final = "— "
_KEY_BYTES: Final = 32
_SIGNATURE_BYTES: Final = 64
_TIME_BYTES: Final = 8
_SPKI_PREFIX: Final = bytes.fromhex("302a300506032b6570032100")  #: Ed25519 (RFC 8410)


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifierKey:
    """A public key with its name, written as ``name+keyid+base64(type, key)``."""

    name: str
    kind: int  #: ``ED25519`` or ``COSIGNATURE``
    public: bytes  #: 32 bytes
    #: the known handovers that lead to this key, oldest first
    handovers: tuple[Handover, ...] = field(default=(), compare=False, repr=False)

    def follow(self, text: str) -> VerifierKey:
        """Return the ledger's current key with its history, given any text with handover lines."""
        offered = iter_handovers(text.splitlines()[-2 * MAX_SIGNATURES :])
        public, handovers = extend_chain(self.public, self.handovers, offered)
        return replace(self, public=public, handovers=handovers)

    def for_origin(self, origin: str) -> VerifierKey:
        """Return this key for another log of its ledger. For any other origin, it is unchanged."""
        return replace(self, name=origin) if is_same_ledger(self.name, origin) else self

    def for_note(self, note: str) -> VerifierKey:
        """Return this key for the log that a checkpoint names. See :meth:`for_origin`."""
        return self.for_origin(restore_saved_text(note).partition("\n")[0])

    def list_lines(self) -> list[str]:
        """Return the lines of a key file, which are the key and its handovers."""
        return [str(self), *(handover.line for handover in self.handovers)]

    def add_handovers(self, note: str) -> str:
        """Return a note with the known handovers that it lacks, so that storing it keeps them."""
        return note + "".join(f"{each.line}\n" for each in self.handovers if each.line not in note)

    def list_retired(self) -> list[VerifierKey]:
        """Return the key that each of the handovers has retired."""
        return [replace(self, public=each.retired, handovers=()) for each in self.handovers]

    @property
    def key_id(self) -> bytes:
        """The first 4 bytes of the SHA-256 hash of the name, type and public key.

        See the section "Signatures" of C2SP signed-note.
        """
        return hashlib.sha256(
            self.name.encode() + b"\n" + bytes([self.kind]) + self.public
        ).digest()[:4]

    @property
    def fingerprint(self) -> str:
        """The SHA-256 of the key's SubjectPublicKeyInfo, in groups of four hex digits.

        It does not depend on the name, so it is the same for the logs of all years.
        """
        return hashlib.sha256(_SPKI_PREFIX + self.public).digest().hex(" ", 2).upper()

    def __str__(self) -> str:
        key = base64.b64encode(bytes([self.kind]) + self.public).decode()
        return f"{self.name}+{self.key_id.hex()}+{key}"


@dataclass(frozen=True, slots=True, kw_only=True)
class SignatureLine:
    """One signature line in a signed note.

    The signature has not necessarily been verified.
    """

    name: str
    key_id: bytes  #: 4 bytes
    blob: bytes  #: the bytes after the key id

    def __str__(self) -> str:
        return (
            f"{_SIGNATURE_PREFIX}{self.name} {base64.b64encode(self.key_id + self.blob).decode()}"
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class VerifiedNoteSignature:
    """A verified note signature, with its timestamp if it is a cosignature."""

    key: VerifierKey
    at: datetime | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedNote:
    """A parsed signed note whose signatures have not been verified."""

    text: str  #: ends in a newline
    signatures: tuple[SignatureLine, ...]

    def __str__(self) -> str:
        return self.text + "\n" + "".join(f"{line}\n" for line in self.signatures)


@dataclass(frozen=True, slots=True, kw_only=True)
class ExternalSigningKey:
    """An Ed25519 key stored outside this process, such as in a hardware token."""

    public: bytes  #: 32 bytes
    sign: Callable[[bytes], bytes]  #: returns the signature (64 bytes) over a message


class NoteSigner:
    """A signer that creates signed-note signatures with a named Ed25519 key."""

    def __init__(
        self, name: str, key: Ed25519PrivateKey | ExternalSigningKey, kind: int = ED25519
    ) -> None:
        """Store the signing key and derive its verifier key.

        Raises:
            VerifierKeyError: the name is empty or contains a space or a plus sign.
        """
        _check_key_name(name)
        self._key = key
        public = (
            key.public
            if isinstance(key, ExternalSigningKey)
            else key.public_key().public_bytes_raw()
        )
        self.verifier = VerifierKey(name=name, kind=kind, public=public)
        self.predecessor: NoteSigner | None = None  #: also signs notes, during an overlap

    def sign_note(self, text: str) -> str:
        """Return a signed note, which also has the handovers that lead to this key."""
        signers = [self, self.predecessor] if self.predecessor else [self]
        note = SignedNote(text=text, signatures=tuple(signer.sign(text) for signer in signers))
        return str(note) + "".join(f"{each.line}\n" for each in self.verifier.handovers)

    def sign(self, text: str) -> SignatureLine:
        """Sign a text and return the signature line (type 0x01).

        The text must end in a newline.
        """
        return self._build_line(self._key.sign(text.encode()))

    def cosign(self, text: str, at: datetime) -> SignatureLine:
        """Return a timestamped cosignature (type 0x04) for a checkpoint.

        The timestamp is truncated to whole seconds.
        """
        seconds = int(at.timestamp())
        return self._build_line(
            seconds.to_bytes(_TIME_BYTES)
            + self._key.sign(_build_cosignature_message(text, seconds))
        )

    def _build_line(self, blob: bytes) -> SignatureLine:
        return SignatureLine(name=self.verifier.name, key_id=self.verifier.key_id, blob=blob)


def parse_verifier_key(text: str | bytes) -> VerifierKey:
    """Parse a verifier key in the form ``name+keyid+base64``, which handover lines may follow.

    Raises:
        VerifierKeyError: the text is malformed, the type is unknown, or the id does not match the
            key.
    """
    text = restore_saved_text(text).strip()
    first, *others = text.splitlines() or [""]
    if not all(is_handover_line(line) for line in others if line.strip()):
        raise VerifierKeyError(got=text)
    name, _, rest = first.strip().partition("+")
    key_id, _, encoded = rest.partition("+")
    _check_key_name(name)
    try:
        key = base64.b64decode(encoded, validate=True)
    except (binascii.Error, ValueError) as error:
        raise VerifierKeyError(got=text) from error
    if len(key) != 1 + _KEY_BYTES or key[0] not in (ED25519, COSIGNATURE):
        raise VerifierKeyError(got=text)
    verifier = VerifierKey(name=name, kind=key[0], public=key[1:])
    if verifier.key_id.hex() != key_id:
        raise VerifierKeyError(got=text)
    return verifier.follow(text)


def parse_note(note: str | bytes) -> SignedNote:
    """Parse a saved note like :func:`parse_exact_note`, after :func:`.restore_saved_text`."""
    return parse_exact_note(note if len(note) > MAX_NOTE_BYTES else restore_saved_text(note))


def parse_exact_note(note: str | bytes) -> SignedNote:
    """Parse a signed note strictly, as protocols require, without verifying its signatures.

    Raises:
        AxisError: ``ledger.note-malformed``: the note is not UTF-8, contains a control character or
            a malformed line, or lacks the text or a signature.
    """
    if len(note) > MAX_NOTE_BYTES:
        raise AxisError("ledger.note-malformed", reason="the note is too long")
    try:
        whole = note.decode() if isinstance(note, bytes) else note
    except UnicodeDecodeError as error:
        raise AxisError("ledger.note-malformed", reason="the note is not valid UTF-8") from error
    if any(ord(sign) < 0x20 and sign != "\n" for sign in whole):
        raise AxisError("ledger.note-malformed", reason="the note contains a control character")
    text, gap, lines = whole.rpartition("\n\n")
    if not gap or not text or not lines.endswith("\n"):
        raise AxisError(
            "ledger.note-malformed",
            reason="the text must be followed by an empty line and at least one signature",
        )
    signatures = tuple(_parse_signature_line(line) for line in lines[:-1].split("\n"))
    if len(signatures) > MAX_SIGNATURES:
        raise AxisError("ledger.note-malformed", reason="the note has too many signatures")
    return SignedNote(text=text + "\n", signatures=signatures)


def verify_note(note: SignedNote, keys: Iterable[VerifierKey]) -> list[VerifiedNoteSignature]:
    """Verify the signatures that known keys made on a signed note, returning one per key.

    The caller must check that the signatures it requires are among them.

    Raises:
        AxisError: ``ledger.note-signature``: a signature by a known key is invalid, or there is
            none by a known key.
    """
    known = {(key.name, key.key_id): key for key in keys}
    verified: dict[tuple[str, bytes], VerifiedNoteSignature] = {}
    for line in note.signatures:
        key = known.get((line.name, line.key_id))
        if key is not None and (line.name, line.key_id) not in verified:
            verified[line.name, line.key_id] = _verify_signature_line(note.text, line, key)
    if not verified:
        raise AxisError(
            "ledger.note-signature", name="–", reason="the note is not signed with any known key"
        )
    return list(verified.values())


def verify_current_signature(note: SignedNote, key: VerifierKey) -> VerifierKey:
    """Verify that a key or its successor has signed a note, and return the key that did.

    Raises:
        AxisError: ``ledger.note-signature``: it has not. A retired key does not count.
    """
    return verify_note(note, [key.follow(str(note))])[0].key


def _verify_signature_line(
    text: str, line: SignatureLine, key: VerifierKey
) -> VerifiedNoteSignature:
    at = None
    message, signature = text.encode(), line.blob
    if key.kind == COSIGNATURE:
        seconds = int.from_bytes(line.blob[:_TIME_BYTES])
        message, signature = _build_cosignature_message(text, seconds), line.blob[_TIME_BYTES:]
        try:
            at = datetime.fromtimestamp(seconds, UTC)
        except (OverflowError, ValueError, OSError) as error:
            raise AxisError(
                "ledger.note-signature",
                name=line.name,
                reason="the signature's timestamp is out of range",
            ) from error
    if len(signature) != _SIGNATURE_BYTES:
        raise AxisError(
            "ledger.note-signature", name=line.name, reason="the signature must be 64 bytes long"
        )
    try:
        Ed25519PublicKey.from_public_bytes(key.public).verify(signature, message)
    except InvalidSignature as error:
        raise AxisError(
            "ledger.note-signature", name=line.name, reason="the signature does not match the text"
        ) from error
    return VerifiedNoteSignature(key=key, at=at)


def _parse_signature_line(line: str) -> SignatureLine:
    if not line.startswith(_SIGNATURE_PREFIX):
        raise AxisError(
            "ledger.note-malformed", reason="a signature line must begin with an em dash"
        )
    name, _, encoded = line.removeprefix(_SIGNATURE_PREFIX).partition(" ")
    try:
        blob = base64.b64decode(encoded, validate=True)
        _check_key_name(name)
    except (binascii.Error, ValueError, VerifierKeyError) as error:
        raise AxisError(
            "ledger.note-malformed",
            reason="a signature line must consist of a key name and a Base64 signature",
        ) from error
    if len(blob) <= 4:
        raise AxisError("ledger.note-malformed", reason="a signature is too short")
    return SignatureLine(name=name, key_id=blob[:4], blob=blob[4:])


def _build_cosignature_message(text: str, seconds: int) -> bytes:
    """Build the message that an Ed25519 cosignature signs (C2SP tlog-cosignature)."""
    return f"cosignature/v1\ntime {seconds}\n{text}".encode()


def _check_key_name(name: str) -> None:
    if not name or "+" in name or any(sign.isspace() for sign in name):
        raise VerifierKeyError(got=name)
