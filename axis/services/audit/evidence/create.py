"""Create the evidence package of a document."""

from __future__ import annotations

import hashlib
import json
from collections.abc import Callable, Iterable
from datetime import datetime
from pathlib import Path
from typing import Final

import msgspec
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.timestamp import extract_timestamp_token
from axis.services.audit.evidence.container import get_media_type, write_container
from axis.services.audit.evidence.readme import README
from axis.services.audit.evidence.xades import sign_files
from axis.services.certificates.trust_source import open_trust_source
from axis.services.certificates.trust_statement import collect_ocsp_responses
from axis.services.ledger.cosigning import parse_witness
from axis.services.ledger.receipts import LedgerReceipt, ReceiptSource
from axis.services.ledger.signing import load_log_signer
from axis.services.ledger.timestamping import load_timestamp_roots, request_timestamp
from axis.services.search.trace.history import DocumentHistory, load_unambiguous_history
from axis.settings import Settings
from axis.store.attachments import read_report_files
from axis.store.bodies import BodyStore, open_configured_body_store
from axis.store.checkpoints import find_covering_timestamp, find_last_checkpoint
from axis.store.engine import transaction
from axis.store.revocation import find_crl, list_crl_versions
from axis.store.trust import find_certificate_by_prefix
from axis.trust.certificates import parse_der_certificate, parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.path import get_path_validator
from axis.trust.sign import Signer, create_signer

#: The maximum total size of the detached attachments in one container.
MAX_ATTACHMENT_BYTES: Final = 128 * 1024 * 1024


def create_evidence_package(
    engine: sa.Engine, settings: Settings, document: str, *, now: Callable[[], datetime]
) -> bytes:
    """Build the evidence package for a document given by DocumentId, number or package id.

    Raises:
        AxisError: ``document.unknown``: no document has this id or number.
        AxisError: ``document.ambiguous``: several documents have this number.
        AxisError: ``evidence.no-seal``: no seal certificate is configured.
        AxisError: a body, a key or the tiles cannot be read.
    """
    seal = load_evidence_signer(settings)
    history = load_unambiguous_history(engine, document)
    at = now()
    files = {"README.txt": README.format(document=document, at=at.isoformat()).encode()}
    # 1. The packages themselves, each read by its digest.
    bodies = open_configured_body_store(settings)
    for package in history.packages:
        if bodies.has(package.digest):
            files[f"packages/{package.id}.edxml"] = bodies.read(package.digest)
    files |= _collect_attachments(bodies, history)
    # 2. The receipt of each ledger entry that a checkpoint covers.
    receipts = [
        receipt
        for receipt in ReceiptSource(engine, settings).iter_receipts(history.entries, stamped=True)
        if receipt.proof is not None
    ]
    for receipt in receipts:
        name = receipt.name.removesuffix(".tlog-proof")
        files[f"evidence/{name}.json"] = receipt.entry.leaf
        files[f"evidence/{name}.tlog-proof"] = str(receipt.proof).encode()
    # 3. The time stamps, and the certificates and keys needed for verification.
    files |= _collect_timestamps(engine, receipts)
    files |= _collect_signature_reports(engine, history)
    files |= _collect_trust_material(engine, settings, history, receipts)
    # 4. The seal (signature) over all files.
    media_types = {name: get_media_type(name) for name in files}
    signatures = sign_files(
        files, media_types, seal, at, lambda data: _try_timestamp(settings, data)
    )
    return write_container(files, signatures, at)


def load_evidence_signer(settings: Settings) -> Signer:
    """Load the key and certificate that are used to sign evidence packages.

    Raises:
        AxisError: ``evidence.no-seal``: no seal certificate is configured.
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


def _collect_attachments(bodies: BodyStore, history: DocumentHistory) -> dict[str, bytes]:
    """Collect a document's separately uploaded attachments and build an index of them.

    Attachments that exceed the size limit must be handed over separately. Their digests are in the
    index, in the receipt and in the package that the sender signed.
    """
    files: dict[str, bytes] = {}
    listed = []
    remaining_bytes = MAX_ATTACHMENT_BYTES
    for package_id, attachments in history.parts.items():
        for attachment in attachments:
            is_included = attachment.size_bytes <= remaining_bytes and bodies.has(attachment.digest)
            name = f"attachments/{attachment.digest.hex()}.bin"
            if is_included and name not in files:
                files[name] = bodies.read(attachment.digest)
                remaining_bytes -= attachment.size_bytes
            listed.append(
                {
                    "package": str(package_id),
                    "content_id": attachment.content_id,
                    "name": attachment.name,
                    "content_type": attachment.content_type,
                    "size_bytes": attachment.size_bytes,
                    "sha256": attachment.digest.hex(),
                    "file": name if is_included else None,
                }
            )
    if listed:
        text = json.dumps(listed, ensure_ascii=False, indent=2)
        files["attachments/index.json"] = f"{text}\n".encode()
    return files


def _collect_signature_reports(engine: sa.Engine, history: DocumentHistory) -> dict[str, bytes]:
    """Collect the PDF signature reports that a document's ledger entries refer to.

    The certificates and revocation data behind each report are included.
    """
    if not history.attachments:
        return {}
    leaves = (parse_leaf(entry.leaf) for entry in history.entries)
    ids = {
        bytes.fromhex(str(leaf.facts["report"]))
        for leaf in leaves
        if leaf.event == LedgerEvent.ATTACHMENT_CHECK and leaf.facts
    }
    with transaction(engine) as connection:
        files = read_report_files(connection, ids)
    index = {str(package_id): reports for package_id, reports in history.attachments.items()}
    files["index.json"] = msgspec.json.format(msgspec.json.encode(index)) + b"\n"
    return {f"signatures/{name}": content for name, content in files.items()}


def _collect_timestamps(engine: sa.Engine, receipts: Iterable[LedgerReceipt]) -> dict[str, bytes]:
    files = {}
    with transaction(engine) as connection:
        for receipt in receipts:
            log, index = receipt.entry.log, receipt.entry.leaf_index
            if log is None or index is None:
                continue
            timestamp = find_covering_timestamp(connection, log, index)
            if timestamp is None or timestamp.token is None:
                continue
            checkpoint = find_last_checkpoint(connection, log, below=timestamp.size)
            if checkpoint is not None:
                name = f"timestamps/{log}-{checkpoint.size}"
                files[f"{name}.tsr"] = timestamp.token
                files[f"{name}.checkpoint"] = checkpoint.note.encode()
    return files


def _collect_trust_material(
    engine: sa.Engine,
    settings: Settings,
    history: DocumentHistory,
    receipts: Iterable[LedgerReceipt],
) -> dict[str, bytes]:
    logs = sorted({receipt.entry.log for receipt in receipts if receipt.entry.log is not None})
    keys = "".join(f"{load_log_signer(settings, log).verifier}\n" for log in logs)
    files = {"trust/axis.vkey": keys.encode()}
    if settings.notary.witnesses:
        witnesses = [str(parse_witness(text).key) for text in settings.notary.witnesses]
        files["trust/witnesses.vkey"] = "".join(f"{key}\n" for key in witnesses).encode()
    if settings.notary.tsa_url:
        roots = b"".join(root.public_bytes(Encoding.PEM) for root in load_timestamp_roots(settings))
        files["trust/tsa-roots.pem"] = roots
    validator = get_path_validator(
        open_trust_source(engine, settings).get_material(skip_unreadable=True)
    )
    with transaction(engine) as connection:
        for digest in sorted({p.certificate for p in history.packages if p.certificate}):
            try:
                der = find_certificate_by_prefix(connection, digest.hex()).der
            except AxisError:
                continue  # the package itself contains the certificate
            certificate = parse_der_certificate(der).x509
            for about, response in collect_ocsp_responses(validator, certificate).items():
                files[f"trust/crls/{about[:16]}.ors"] = response
            pem = certificate.public_bytes(Encoding.PEM)
            files[f"trust/certificates/{digest.hex()[:16]}.pem"] = pem
        for url in list_crl_versions(connection):
            if crl := find_crl(connection, url):
                files[f"trust/crls/{hashlib.sha256(crl).hexdigest()[:16]}.crl"] = crl
    for kind in ("anchors", "intermediates", "crls"):
        folder: Path = settings.path(getattr(settings.trust, kind))
        for path in sorted(folder.glob("*")) if folder.is_dir() else ():
            if path.is_file() and path.suffix in {".pem", ".crt", ".cer", ".der", ".crl"}:
                files[f"trust/{kind}/{path.name}"] = path.read_bytes()
    return files


def _try_timestamp(settings: Settings, data: bytes) -> bytes | None:
    """Request a timestamp token, returning None if no timestamp authority is available."""
    if not settings.notary.tsa_url:
        return None
    try:
        return extract_timestamp_token(request_timestamp(settings, data))
    except (AxisError, OSError, ValueError):
        return None
