"""Verify the signature of a parsed package with our two verifiers, and then with signxml.

This shows only that the key in the package has signed it. Whether that key may sign for the sender
is decided by :mod:`axis.delivery.admission.signer`.
"""

from __future__ import annotations

from copy import copy
from typing import NamedTuple

from msgspec.structs import replace

from axis.envelope.parsing import ParsedPackage, ParsingOptions
from axis.envelope.tree import parse_tree
from axis.envelope.values import CustomMessage
from axis.errors import AxisError
from axis.trust.errors import UnsignedPackageError
from axis.trust.legacy import build_unsigned_result, verify_legacy_signature
from axis.trust.second_verifier import compare_verifiers
from axis.trust.values import VerifiedSignature
from axis.trust.verify import verify_with_canonical_data


class InspectionOptions(ParsingOptions, frozen=True, kw_only=True):
    """The options for parsing a package and for verifying its signature."""

    second_opinion: bool  #: also verify with our own tokenizer
    signxml: bool  #: also verify with signxml


class SignatureVerification(NamedTuple):
    """A parsed package with the result of verifying its signature."""

    package: ParsedPackage
    signature: VerifiedSignature | AxisError
    weak: VerifiedSignature | None = None  #: by the legacy rules, if the strict ones fail


def verify_signature(package: ParsedPackage, options: InspectionOptions) -> SignatureVerification:
    """Verify a package's signature.

    A failure is returned instead of raised, because the sender's signature policy may still accept
    the package as weakly signed or as unsigned.
    """
    try:
        # lxml canonicalizes the tree that the fields were read from, and cryptography verifies.
        signature, canonical = verify_with_canonical_data(package.tree, skeleton=package.skeleton)
        # signxml also uses libxml2, so our tokenizer is the only independent parser.
        if options.second_opinion and package.skeleton is not None:
            compare_verifiers(package.skeleton, signature, canonical)
    except AxisError as error:
        # The copy has no traceback, which would keep the package in memory.
        return _verify_by_legacy_rules(package, copy(error))
    if not options.signxml:
        return SignatureVerification(package, signature)
    # signxml can veto the signature, and the legacy rules cannot overrule it. If it cannot check
    # the signature, the outcome says why.
    from axis.trust.signxml_check import check_with_signxml  # only the verifying process loads it

    try:
        outcome = check_with_signxml(package.body, signature)
    except AxisError as error:
        return SignatureVerification(package, copy(error))
    return SignatureVerification(package, replace(signature, signxml=outcome))


def _verify_by_legacy_rules(package: ParsedPackage, error: AxisError) -> SignatureVerification:
    """Find out what a package proves whose signature has failed the strict rules with ``error``."""
    envelope = package.envelope
    if isinstance(envelope, CustomMessage):
        # No legacy system signs other message types weakly, but a type may allow no signature.
        if envelope.may_be_unsigned and isinstance(error, UnsignedPackageError):
            unsigned = AxisError("type.unsigned", type=envelope.type)
            return SignatureVerification(package, unsigned, build_unsigned_result())
        return SignatureVerification(package, error)
    try:
        # The legacy rules use other canonicalizations, so they need the whole tree.
        weak = verify_legacy_signature(parse_tree(package.body))
    except UnsignedPackageError:
        weak = build_unsigned_result()
    except AxisError as legacy_error:
        return SignatureVerification(package, copy(_choose_cause(error, legacy_error)))
    return SignatureVerification(package, error, weak)


def _choose_cause(strict: AxisError, legacy: AxisError) -> AxisError:
    """Choose the error to report when both strict and legacy verification fail."""
    if isinstance(strict, UnsignedPackageError):  # the signature is in the edXML namespace
        return legacy
    is_legacy_form = strict.code in {"signature.canonicalization", "signature.algorithm"}
    is_broken = legacy.code in {"signature.value-mismatch", "signature.digest-mismatch"}
    return legacy if is_legacy_form and is_broken else strict
