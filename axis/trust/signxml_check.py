"""Verify a package's signature with the library signxml.

signxml parses the same bytes again, follows the references itself and canonicalizes its own copies
of the tree. It runs after the profile check, so it never sees input that it would interpret too
liberally (transforms, key information, external files).
"""

from __future__ import annotations

import hashlib
import re
from base64 import b64decode
from functools import partial
from typing import Final

from cryptography.exceptions import UnsupportedAlgorithm
from lxml import etree
from signxml.exceptions import InvalidCertificate, InvalidSignature, SignXMLException
from signxml.verifier import SignatureConfiguration, XMLVerifier

from axis.errors import AxisError
from axis.trust.algorithms import KeyFamily
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.errors import UnsignedPackageError
from axis.trust.profile import (
    ENVELOPE_TAG,
    HEADER_TAG,
    QCVN_NAMESPACE,
    ParsedSignature,
    check_signature_profile,
)
from axis.trust.values import MAX_SIGNXML_BYTES, SignxmlOutcome, VerifiedSignature

#: The start of an XML document in UTF-8, UTF-16, UTF-32 or EBCDIC.
_XML_START: Final = re.compile(rb"[\s\x00\xef\xbb\xbf\xfe\xff]*<|\x4c\x6f\xa7\x94")
#: What signxml raises if it cannot process a package. That says nothing about the signature.
_LIBRARY_FAILURES: Final = (
    *(SignXMLException, UnsupportedAlgorithm, etree.LxmlError, ValueError, TypeError),
    *(LookupError, AttributeError, AssertionError, ArithmeticError, RuntimeError),
)


class _UncheckableError(Exception):
    """signxml has reached an attachment that it cannot be given."""


def create_signxml_parser() -> etree.XMLParser:
    """Return a parser that accepts attachments over 10 MB, unlike signxml's own."""
    return etree.XMLParser(
        resolve_entities=False, no_network=True, load_dtd=False, huge_tree=True, collect_ids=False
    )


def check_with_signxml(body: bytes, verified: VerifiedSignature | None = None) -> SignxmlOutcome:
    """Check a signature against the profile, and then verify it with signxml.

    This only confirms a package that :mod:`axis.trust.verify` has accepted. It checks neither the
    certificate nor that the signature covers all of the package.

    Args:
        body: the exact bytes received.
        verified: the result of the first verification, whose certificate is then used.

    Returns:
        ``AGREED``, or the reason why signxml cannot check the package.

    Raises:
        AxisError: ``signature.verifiers-disagree``: signxml finds the signature invalid.
    """
    if len(body) > MAX_SIGNXML_BYTES:
        return SignxmlOutcome.TOO_LARGE
    try:
        root = etree.fromstring(body, create_signxml_parser())
        claim = check_signature_profile(root)
        certificate = parse_der_certificate((verified or claim).certificate_der)
    except UnsignedPackageError:
        return SignxmlOutcome.UNSIGNED
    except AxisError:
        return SignxmlOutcome.WEAK
    except etree.XMLSyntaxError as error:
        raise _build_disagreement(body, error) from error
    if claim.method.family is KeyFamily.ED25519:
        return SignxmlOutcome.ED25519
    # signxml copies the whole tree for each reference, so the attachments are taken out of it.
    contents = _take_attachments(root) if claim.attachments else {}
    copied_bytes = (len(body) - sum(map(len, contents.values()))) * (1 + len(claim.attachments))
    if copied_bytes > MAX_SIGNXML_BYTES:
        return SignxmlOutcome.TOO_LARGE
    try:
        _verify_references(root, claim, certificate, contents)
    except _UncheckableError as error:
        return SignxmlOutcome(error.args[0])
    except InvalidCertificate:  # it expires before it begins, which the path check reports
        return SignxmlOutcome.UNSUPPORTED
    except InvalidSignature as error:
        raise _build_disagreement(body, error) from error
    except _LIBRARY_FAILURES:
        # For example, it cannot copy an element that is followed by an escaped carriage return.
        return SignxmlOutcome.UNSUPPORTED
    return SignxmlOutcome.AGREED


def _verify_references(
    root: etree._Element, claim: ParsedSignature, certificate: Certificate, texts: dict[str, str]
) -> None:
    XMLVerifier().verify(
        root,
        x509_cert=certificate.x509,
        # The profile defines the structure. libxml2's validator refuses long serial numbers.
        validate_schema=False,
        parser=create_signxml_parser(),
        uri_resolver=partial(_decode_attachment, texts),
        id_attribute="Id",
        expect_config=SignatureConfiguration(
            location=f"./{ENVELOPE_TAG}/{HEADER_TAG}/",
            expect_references=1 + len(claim.attachments),
            # The certificate's validity is checked elsewhere, for the time of acceptance.
            verification_time=certificate.not_before,
        ),
    )


def _take_attachments(root: etree._Element) -> dict[str, str]:
    """Empty the inline attachments, and return their Base64 texts by ContentId."""
    texts = {}
    for attachment in root.findall(f"{{{QCVN_NAMESPACE}}}AttachmentEncoded/*"):
        name = attachment.findtext(f"{{{QCVN_NAMESPACE}}}ContentId", "").strip()
        text = attachment.findtext(f"{{{QCVN_NAMESPACE}}}ContentTransferEncoded", "")
        texts[name.removeprefix("cid:")] = text
        attachment.clear()
    return texts


def _decode_attachment(texts: dict[str, str], uri: str) -> bytes:
    text = texts.get(uri.removeprefix("cid:"))
    if text is None:
        raise _UncheckableError(SignxmlOutcome.DETACHED)
    content = b64decode(text)
    # signxml would parse an attachment that is XML, without our limits, and refuse its DOCTYPE.
    if _XML_START.match(content):
        raise _UncheckableError(SignxmlOutcome.UNSUPPORTED)
    return content


def _build_disagreement(body: bytes, error: Exception) -> AxisError:
    return AxisError(
        "signature.verifiers-disagree",
        reason=f"signxml: {str(error)[:120]}",
        got=hashlib.sha256(body).hexdigest(),
    )
