"""Inspect one untrusted package: parse the envelope, then verify the signature.

Whether the sender is authorised is checked later, by :mod:`axis.delivery.admission`.
"""

from __future__ import annotations

from collections.abc import Sequence
from copy import copy

import msgspec

from axis.envelope.errors import EnvelopeError
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.library_damage import find_damaged_attachments
from axis.envelope.limits import PackageLimits
from axis.envelope.package import (
    EDXML_ONLY_READER,
    MessageTypeReader,
    ParsedPackage,
    StepGenerator,
    parse_package_in_steps,
    run_steps,
)
from axis.envelope.screening import screen_package
from axis.envelope.tree import parse_tree
from axis.envelope.values import CustomMessage, Envelope
from axis.errors import AxisError, FaultCategory
from axis.trust.errors import UNKNOWN_SIGNER_CODES, UnsignedPackageError
from axis.trust.legacy import build_unsigned_result, verify_legacy_signature
from axis.trust.second_verifier import compare_verifiers
from axis.trust.values import SignatureWeakness, VerifiedSignature
from axis.trust.verify import verify_signature_in_steps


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
    return run_steps(_run_inspection_steps(body, limits, second_opinion, types, signxml))


def inspect_packages(
    bodies: Sequence[bytes],
    *,
    limits: PackageLimits,
    second_opinion: bool,
    types: MessageTypeReader = EDXML_ONLY_READER,
    signxml: bool = False,
) -> list[PackageInspection | AxisError]:
    """Inspect a batch of packages and return a result or an error for each.

    Each step is done for all packages before the next step. Its code then stays in the processor's
    cache, which saves a third of the time for small packages. Keep the total size below a few MiB.
    """
    results: list[PackageInspection | AxisError] = [AxisError()] * len(bodies)
    working = [
        (place, _run_inspection_steps(body, limits, second_opinion, types, signxml))
        for place, body in enumerate(bodies)
    ]
    while working:
        paused = []
        for place, steps in working:
            try:
                next(steps)
            except StopIteration as end:
                results[place] = end.value
            except AxisError as error:
                results[place] = error
            else:
                paused.append((place, steps))
        working = paused
    return results


def _run_inspection_steps(
    body: bytes,
    limits: PackageLimits,
    second_opinion: bool,
    types: MessageTypeReader,
    signxml: bool,
) -> StepGenerator[PackageInspection]:
    # 1. The envelope: limits, tree, schema, fields, rules. Errors that the sender can fix are
    #    reported before the signature is checked.
    try:
        package = yield from parse_package_in_steps(body, limits, lean=True, types=types)
    except EnvelopeError as error:
        if error.document_id is not None:  # links the corrected package to this one
            error.facts["document_id"] = error.document_id
        raise
    yield
    # 2. The signature, on the same tree that the fields were read from.
    signature: VerifiedSignature | AxisError
    try:
        signature, forms = yield from verify_signature_in_steps(
            package.tree, skeleton=package.skeleton
        )
        yield
        if second_opinion and package.skeleton is not None:
            compare_verifiers(package.skeleton, signature, forms)
    except AxisError as error:
        signature = error
    # 3. The signature by legacy rules; admission decides whether that is sufficient.
    #    No legacy system signs other message types weakly, but a type may allow no signature.
    weak, envelope = None, package.envelope
    if isinstance(envelope, CustomMessage):
        if envelope.may_be_unsigned and isinstance(signature, UnsignedPackageError):
            signature = AxisError("type.unsigned", type=envelope.type)
            weak = build_unsigned_result()
    elif isinstance(signature, AxisError):
        try:
            weak = _verify_weak_signature(body, package)
        except AxisError as error:
            signature = _choose_cause(signature, error)
    # 4. signxml. It comes after the legacy rules, so that they cannot overrule it.
    if signxml and isinstance(signature, VerifiedSignature):
        signature = _confirm_with_signxml(body, signature)
    if isinstance(signature, AxisError):
        signature = copy(signature)  # without the traceback, which keeps the package in memory
    yield
    # 5. The attachments, for executable content.
    return PackageInspection(
        envelope=package.envelope,
        signature=signature,
        weak=weak,
        attachments=screen_package(package),
        damaged_by_library=tuple(find_damaged_attachments(package).values()),
    )


def _confirm_with_signxml(
    body: bytes, signature: VerifiedSignature
) -> VerifiedSignature | AxisError:
    from axis.trust.signxml_check import check_with_signxml  # by default, the relay never loads it

    try:
        return msgspec.structs.replace(signature, signxml=check_with_signxml(body, signature))
    except AxisError as error:
        return error


def _verify_weak_signature(body: bytes, package: ParsedPackage) -> VerifiedSignature:
    try:
        # The legacy rules use other canonicalizations, so they need the whole tree.
        return verify_legacy_signature(parse_tree(body) if package.skeleton else package.tree)
    except UnsignedPackageError:
        return build_unsigned_result()


def _choose_cause(strict: AxisError, legacy: AxisError) -> AxisError:
    """Choose the error to report when both strict and legacy verification fail."""
    if isinstance(strict, UnsignedPackageError):  # the signature is in the edXML namespace
        return legacy
    is_legacy_form = strict.code in {"signature.canonicalization", "signature.algorithm"}
    is_broken = legacy.code in {"signature.value-mismatch", "signature.digest-mismatch"}
    return legacy if is_legacy_form and is_broken else strict
