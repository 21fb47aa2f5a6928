"""Verify an evidence package offline.

The seal is verified with a different library from the one that created it.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from urllib.parse import unquote

from cryptography import x509
from cryptography.hazmat.primitives import hashes
from lxml import etree
from signxml.exceptions import SignXMLException
from signxml.verifier import SignatureConfiguration
from signxml.xades import XAdESVerifier  # type: ignore[attr-defined]

from axis.errors import AxisError
from axis.ledger.note import VerifierKey
from axis.ledger.receipt import VerifiedReceipt, verify_receipt
from axis.ledger.timestamp import verify_timestamp_response
from axis.services.audit.evidence.container import MANIFEST_PATH, SIGNATURES_PATH, read_container
from axis.services.audit.evidence.xades import XMLDSIG_NAMESPACE
from axis.trust.certificates import format_subject
from axis.trust.extensions import strip_malformed_extensions


@dataclass(frozen=True, slots=True, kw_only=True)
class EvidenceVerification:
    """The result of successfully verifying an evidence package."""

    seal_sha256: str  #: fingerprint of the certificate that sealed it
    seal_subject: str
    receipts: Mapping[str, VerifiedReceipt]  #: by file name
    packages: Mapping[str, str]  #: the SHA-256 of each package in hexadecimal, by file name
    stamped: Mapping[str, datetime]  #: the time of each timestamp, by file name


def verify_evidence(
    content: bytes,
    log_keys: Iterable[VerifierKey],
    *,
    witnesses: Iterable[VerifierKey] = (),
    seal_sha256: str | None = None,
    tsa_roots: Iterable[x509.Certificate] = (),
) -> EvidenceVerification:
    """Verify an evidence package's signature, receipts and contents.

    Args:
        content: the file.
        log_keys: the keys of the yearly logs.
        witnesses: the keys of known witnesses.
        seal_sha256: required fingerprint (hexadecimal) of the seal's certificate; without it the
            seal proves only integrity, and the caller must compare the fingerprint.
        tsa_roots: trust anchors for time stamps; without any, time stamps are not verified.

    Raises:
        AxisError: ``evidence.container-malformed``: it is not such a container.
        AxisError: ``evidence.signature``: the seal does not cover all files.
        AxisError: ``evidence.foreign``: another certificate made the seal.
        AxisError: a receipt or time stamp in it is invalid.
    """
    # 1. The container and its seal, which must cover every file.
    files = read_container(content)
    certificate = _verify_seal(files)
    fingerprint = certificate.fingerprint(hashes.SHA256()).hex()
    if seal_sha256 is not None and fingerprint != seal_sha256.lower().replace(":", ""):
        raise AxisError("evidence.foreign", expected=seal_sha256, got=fingerprint)
    # 2. Each receipt, with the key of its log.
    keys = {key.name: key for key in log_keys}
    receipts = {
        name: _verify_receipt(file, keys, witnesses)
        for name, file in files.items()
        if name.endswith(".tlog-proof")
    }
    # 3. Each package, whose digest must be in a receipt.
    packages = {
        name: hashlib.sha256(file).hexdigest()
        for name, file in files.items()
        if name.startswith("packages/")
    }
    named = {receipt.values.get("body") for receipt in receipts.values()}
    for name, digest in packages.items():
        if f"sha256:{digest}" not in named:
            raise AxisError("evidence.container-malformed", reason=f"no receipt covers {name}")
    # 4. Each separate attachment, whose digest must be in a receipt and match its file name.
    signed_for = {
        part for receipt in receipts.values() for part in _list_attachment_digests(receipt)
    }
    for name, file in files.items():
        if name.startswith("attachments/") and name.endswith(".bin"):
            digest = hashlib.sha256(file).hexdigest()
            if name != f"attachments/{digest}.bin" or f"sha256:{digest}" not in signed_for:
                raise AxisError("evidence.container-malformed", reason=f"no receipt covers {name}")
    # 5. Each signature report and the data that it used, which are named by their digests.
    for name, file in files.items():
        folder, _, rest = name.partition("/")
        digest = hashlib.sha256(file).hexdigest()
        if folder == "signatures" and rest != "index.json" and not rest.startswith(f"{digest}."):
            raise AxisError(
                "evidence.container-malformed",
                reason=f"the digest of {name} does not match its file name",
            )
    # 6. Each time stamp, with its checkpoint.
    roots = list(tsa_roots)
    stamped = {
        name: verify_timestamp_response(
            file, _get_stamped_checkpoint(files, name), roots, repair=strip_malformed_extensions
        )
        for name, file in files.items()
        if roots and name.endswith(".tsr")
    }
    return EvidenceVerification(
        seal_sha256=fingerprint,
        seal_subject=format_subject(certificate),
        receipts=receipts,
        packages=packages,
        stamped=stamped,
    )


def _verify_seal(files: Mapping[str, bytes]) -> x509.Certificate:
    signatures = files.get(SIGNATURES_PATH)
    if signatures is None:
        raise AxisError("evidence.container-malformed", reason=f"{SIGNATURES_PATH} is missing")
    parser = etree.XMLParser(resolve_entities=False, no_network=True, load_dtd=False)
    try:
        root = etree.fromstring(signatures, parser)
    except etree.XMLSyntaxError as error:
        raise AxisError(
            "evidence.signature", reason="the signature file is not well-formed XML"
        ) from error
    if b"<!DOCTYPE" in signatures:
        raise AxisError(
            "evidence.signature", reason="the signature file contains a DOCTYPE declaration"
        )
    certificates = root.findall(f".//{{{XMLDSIG_NAMESPACE}}}X509Certificate")
    references = root.findall(f".//{{{XMLDSIG_NAMESPACE}}}Reference")
    names = [unquote(r.get("URI", "")) for r in references if r.get("Type") is None]
    if len(certificates) != 1 or sorted(names) != sorted(
        files.keys() - {SIGNATURES_PATH, MANIFEST_PATH}
    ):
        raise AxisError(
            "evidence.signature",
            reason="the signature must have one certificate and cover exactly the files in "
            "the archive",
        )
    pem = f"-----BEGIN CERTIFICATE-----\n{certificates[0].text}\n-----END CERTIFICATE-----\n"
    try:
        certificate = x509.load_pem_x509_certificate(pem.encode())
        XAdESVerifier().verify(
            signatures,
            x509_cert=certificate,
            uri_resolver=lambda uri: files.get(unquote(uri)),
            expect_config=SignatureConfiguration(expect_references=len(references)),
        )
    except (SignXMLException, ValueError, TypeError, etree.LxmlError, KeyError) as error:
        raise AxisError(
            "evidence.signature",
            reason="the signature or its certificate is malformed, or a signed file was modified",
        ) from error
    return certificate


def _verify_receipt(
    file: bytes, keys: Mapping[str, VerifierKey], witnesses: Iterable[VerifierKey]
) -> VerifiedReceipt:
    refusal: AxisError | None = None
    for key in keys.values():
        try:
            return verify_receipt(file, key, witnesses)
        except AxisError as error:
            refusal = error
    raise refusal or AxisError(
        "evidence.container-malformed", reason="no ledger public key was provided"
    )


def _list_attachment_digests(receipt: VerifiedReceipt) -> list[str]:
    return str(receipt.values.get("parts") or "").split(",")


def _get_stamped_checkpoint(files: Mapping[str, bytes], name: str) -> bytes:
    checkpoint = files.get(name.removesuffix(".tsr") + ".checkpoint")
    if checkpoint is None:
        raise AxisError(
            "evidence.container-malformed", reason=f"the checkpoint for timestamp {name} is missing"
        )
    return checkpoint
