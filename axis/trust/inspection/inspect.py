"""Inspect one untrusted package: parse it, validate it, verify it and screen its attachments.

These are the steps of :func:`axis.services.packages.validation.validate_submission` that read the
package's bytes. Their result has only plain values, so it can leave an isolated process.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import copy
from typing import Any, Final, cast

import msgspec

from axis.envelope.errors import EnvelopeError
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.library_damage import find_damaged_attachments
from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.envelope.parsing import parse_xml
from axis.envelope.schema import validate_envelope
from axis.envelope.screening import screen_package
from axis.envelope.values import CustomMessage, Envelope
from axis.errors import AxisError, FaultCategory
from axis.trust.errors import UNKNOWN_SIGNER_CODES
from axis.trust.inspection.signature import (
    InspectionOptions,
    SignatureVerification,
    verify_signature,
)
from axis.trust.legacy import build_unsigned_result
from axis.trust.values import SignatureWeakness, VerifiedSignature

#: A module-level function that takes the result of the previous step, or a package's bytes.
PackageStep = Callable[[Any, InspectionOptions], Any]


class PackageInspection(msgspec.Struct, frozen=True, kw_only=True):
    """The result of inspecting a package that has a valid envelope.

    It holds the envelope and either the verified signature or the verification error.
    """

    envelope: Envelope
    signature: VerifiedSignature | AxisError
    #: the signature as verified by the legacy rules, if it fails the strict rules
    weak: VerifiedSignature | None = None
    attachments: tuple[ScreenedAttachment, ...] = ()  #: the attachments inside the package
    #: the names of those that would not survive the national axis
    damaged_by_library: tuple[str, ...] = ()

    def verified(self) -> VerifiedSignature:
        """Return the verified signature.

        Raises:
            AxisError: the reason why the package has no valid signature.
        """
        if isinstance(self.signature, AxisError):
            raise copy(self.signature)  # the original would get a traceback that refers to it
        return self.signature

    def discard_signature(self, cause: AxisError) -> VerifiedSignature:
        """Return the result for an unsigned package, in place of a signature that proves nothing.

        Raises:
            AxisError: ``cause``, if the message type requires a signature.
            EnvelopeError: ``attachment.missing``: only the signature identified a detached file.
        """
        envelope = self.envelope
        if isinstance(envelope, CustomMessage) and not envelope.may_be_unsigned:
            raise cause
        inline = {attachment.content_id for attachment in envelope.attachments}
        for reference in envelope.manifest:
            if reference.content_id not in inline:
                raise EnvelopeError("attachment.missing", expected=reference.content_id, got="–")
        return build_unsigned_result()

    def downgrade_signature(
        self, signature: VerifiedSignature, cause: AxisError
    ) -> VerifiedSignature:
        """Return what an intact signature still proves after its certificate was refused.

        If the certificate is only unknown, or cannot be checked now, the signer is unverified. If
        it is known to be invalid, such as expired or revoked, the package counts as unsigned.

        Raises:
            AxisError: see :meth:`discard_signature`.
        """
        if cause.code in UNKNOWN_SIGNER_CODES or cause.fault is FaultCategory.OUTAGE:
            return msgspec.structs.replace(signature, weak=SignatureWeakness.UNREGISTERED)
        return self.discard_signature(cause)


def screen_attachments(
    signed: SignatureVerification, _options: InspectionOptions
) -> PackageInspection:
    """Look for executable content in a package's attachments, and complete its inspection."""
    package = signed.package
    return PackageInspection(
        envelope=package.envelope,
        signature=signed.signature,
        weak=signed.weak,
        attachments=screen_package(package),
        damaged_by_library=tuple(find_damaged_attachments(package).values()),
    )


#: The same steps for callers that only inspect, such as the client library. A test compares them.
ALL_STEPS: Final = (parse_xml, validate_envelope, verify_signature, screen_attachments)


def run_inspection(
    body: bytes, steps: Sequence[PackageStep], options: InspectionOptions
) -> PackageInspection:
    """Pass a package through the steps, each of which gets the result of the previous one.

    Raises:
        AxisError: the envelope is invalid (fault INPUT), with the position.
    """
    result: Any = body
    try:
        for step in steps:
            result = step(result, options)
    except EnvelopeError as error:
        if error.document_id is not None:  # only the facts are stored with a refusal
            error.facts["document_id"] = error.document_id
        raise
    return cast("PackageInspection", result)


def inspect_package(
    body: bytes,
    *,
    limits: PackageLimits,
    second_opinion: bool,
    types: MessageTypeReader = EDXML_ONLY_READER,
    signxml: bool = False,
) -> PackageInspection:
    """Parse a package and verify its signature.

    ``types`` reads messages of other types than those of edXML. With ``signxml``, that library
    must not find the signature invalid either.

    Raises:
        AxisError: the envelope is invalid (fault INPUT), with the position.
    """
    options = InspectionOptions(
        limits=limits, types=types, second_opinion=second_opinion, signxml=signxml
    )
    return run_inspection(body, ALL_STEPS, options)


def inspect_packages(
    bodies: Sequence[bytes], **options: Any
) -> list[PackageInspection | AxisError]:
    """Return the result or the error of :func:`inspect_package` for each package."""
    results: list[PackageInspection | AxisError] = []
    for body in bodies:
        try:
            results.append(inspect_package(body, **options))
        except AxisError as error:
            results.append(error)
    return results
