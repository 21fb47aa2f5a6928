"""Value types for the results of signature verification."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

import msgspec

#: signxml neither signs nor verifies a larger package, because it holds several copies in memory.
MAX_SIGNXML_BYTES: Final = 16 * 1024 * 1024


class SignatureShape(StrEnum):
    """What a package signature covers: either the whole document or the manifest."""

    WHOLE = "whole"  #: the whole document without the signature
    MANIFEST = "manifest"  #: the envelope by its Id, each attachment by the digest of its bytes


class SignatureWeakness(StrEnum):
    """The reasons why an accepted signature is weaker than the strict profile requires."""

    SHA1 = "legacy-sha1"
    UNSIGNED = "legacy-unsigned"
    UNREGISTERED = "legacy-unregistered"  #: intact, but the signer is not known to be the sender
    AUTHORITY = "legacy-authority"  #: the certificate is from a G1 authority, which relies on SHA-1


class SignaturePolicy(StrEnum):
    """The minimum signature strength for a system's packages."""

    STRICT = "strict"
    LEGACY_SHA1 = "legacy-sha1"  #: RSA with SHA-1 is accepted and marked as weak
    LEGACY_UNSIGNED = "legacy-unsigned"  #: also accepts unsigned packages


class SignxmlOutcome(StrEnum):
    """Whether signxml has confirmed a signature, or else why it could not check it."""

    AGREED = "agreed"
    UNSIGNED = "unsigned"
    WEAK = "weak"  #: the signature is outside the strict profile
    ED25519 = "ed25519"
    TOO_LARGE = "too-large"
    DETACHED = "detached"  #: a signed attachment is not in the package
    UNSUPPORTED = "unsupported"  #: the package is valid, but signxml cannot process it
    SKIPPED = "skipped"  #: the settings of the axis switch signxml off
    DISAGREED = "disagreed"  #: a national link's policy has accepted the package as unsigned


def find_signxml_obstacle(size_bytes: int, weak: str | None) -> SignxmlOutcome | None:
    """Return why signxml cannot check an accepted package, if that is known without reading it."""
    if weak == SignatureWeakness.UNSIGNED:  # it may have a broken signature that was discarded
        return SignxmlOutcome.UNSIGNED
    if weak == SignatureWeakness.SHA1:
        return SignxmlOutcome.WEAK
    return SignxmlOutcome.TOO_LARGE if size_bytes > MAX_SIGNXML_BYTES else None


class SignedAttachment(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """An attachment that is covered by a manifest signature.

    The signature includes the digest of the attachment's decoded bytes.
    """

    content_id: str  #: without ``cid:``
    digest_name: str  #: ``sha256``, ``sha384`` or ``sha512``
    digest: bytes
    inline: bool  #: it was in the package, and its bytes match the digest


class VerifiedSignature(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A cryptographically valid signature whose certificate has not been checked yet."""

    shape: SignatureShape
    algorithm: str  #: the URI of the signature method
    certificate_der: bytes  #: the certificate in KeyInfo, whose key made the signature
    certificate_sha256: bytes  #: SHA-256 of the certificate (32 bytes)
    spki_sha256: bytes  #: SHA-256 of its SubjectPublicKeyInfo (32 bytes)
    weak: SignatureWeakness | None = None
    attachments: tuple[
        SignedAttachment, ...
    ] = ()  #: empty in the whole shape, which covers the attachments directly
    signxml: SignxmlOutcome | None = None  #: None if signxml was not asked

    @property
    def apart(self) -> tuple[SignedAttachment, ...]:
        """The signed attachments that are stored outside the package.

        Their bytes must still be checked against the signed digests.
        """
        return tuple(attachment for attachment in self.attachments if not attachment.inline)


class CanonicalSignedData(msgspec.Struct, frozen=True, gc=False):
    """The canonical bytes that the first signature verifier computed.

    The second verifier compares its own results with them. Large attachment texts are represented
    by the skeleton's placeholders.
    """

    covered: bytes  #: the canonical form of the content that the digest covers
    signed_info: bytes  #: the canonical form of SignedInfo
    value: bytes  #: the signature's value
    digest: bytes  #: digest of the content, as signed and as computed
    contents: Mapping[str, bytes]  #: SHA-256 of each attachment inside, by ContentId
