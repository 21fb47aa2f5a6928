"""Collect the reports, timestamps, keys and certificates that accompany a document's receipts."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress

import msgspec
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding

from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.note import VerifierKey
from axis.services.certificates.trust_source import open_trust_source
from axis.services.certificates.trust_statement import collect_ocsp_responses
from axis.services.documents.history import DocumentHistory
from axis.services.ledger.cosigning import parse_witness
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.timestamping import load_timestamp_roots
from axis.settings import Settings
from axis.store.attachments import read_report_files
from axis.store.checkpoints import (
    find_covering_timestamp,
    find_evidence_record,
    find_last_checkpoint,
    select_cosigned_note,
)
from axis.store.engine import transaction
from axis.store.revocation import find_crl, list_crl_versions
from axis.store.trust import select_certificate_ders
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.path import get_path_validator


def collect_signature_reports(engine: sa.Engine, history: DocumentHistory) -> dict[str, bytes]:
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


def collect_timestamps(engine: sa.Engine, positions: Iterable[tuple[int, int]]) -> dict[str, bytes]:
    """Collect the earliest timestamp, with its checkpoint, for each (log, index) of an entry."""
    files = {}
    with transaction(engine) as connection:
        for log, index in positions:
            timestamp = find_covering_timestamp(connection, log, index)
            if timestamp is None or timestamp.token is None:
                continue
            checkpoint = find_last_checkpoint(connection, log, below=timestamp.size)
            if checkpoint is not None:
                name = f"timestamps/{log}-{checkpoint.size}"
                files[f"{name}.tsr"] = timestamp.token
                files[f"{name}.checkpoint"] = checkpoint.note.encode()
    return files


def iter_evidence_records(
    source: ReceiptSource, entries: Sequence[StoredLedgerEntry]
) -> Iterator[tuple[str, bytes]]:
    """Yield each closed year's evidence record, its checkpoint, and the entries' proofs in it."""
    for log in sorted({entry.log for entry in entries if entry.log}):
        with transaction(source.engine) as connection:
            record, final = (
                find_evidence_record(connection, log),
                find_last_checkpoint(connection, log),
            )
            note = select_cosigned_note(connection, final) if final else ""
        if record is None or final is None:
            continue
        yield f"records/{log}.ers", record.content
        yield f"records/{log}.checkpoint", final.note.encode()
        own = (entry for entry in entries if entry.log == log)
        for receipt in source.iter_receipts(own, within=final._replace(note=note)):
            yield f"records/{receipt.name}", str(receipt.proof).encode()


def load_signing_certificates(
    engine: sa.Engine, packages: Iterable[Package]
) -> dict[bytes, Certificate]:
    """Return the registered certificates that signed the packages, by their SHA-256."""
    digests = sorted({package.certificate for package in packages if package.certificate})
    with transaction(engine) as connection:
        found = select_certificate_ders(connection, digests)
    certificates = {}
    for digest in digests:
        with suppress(AxisError, KeyError):  # the package itself contains the certificate
            certificates[digest] = parse_der_certificate(found[digest])
    return certificates


def iter_trust_material(
    engine: sa.Engine,
    settings: Settings,
    certificates: Mapping[bytes, Certificate],
    keys: Iterable[VerifierKey],
) -> Iterator[tuple[str, bytes]]:
    """Yield the name and content of each key, certificate and revocation list for verification."""
    yield "trust/axis.vkey", "".join(f"{key}\n" for key in keys).encode()
    if witnesses := settings.notary.witnesses:
        lines = "".join(f"{parse_witness(text).key}\n" for text in witnesses)
        yield "trust/witnesses.vkey", lines.encode()
    if settings.notary.tsa_url:
        roots = b"".join(root.public_bytes(Encoding.PEM) for root in load_timestamp_roots(settings))
        yield "trust/tsa-roots.pem", roots
    validator = get_path_validator(
        open_trust_source(engine, settings).get_material(skip_unreadable=True)
    )
    issuers = set()
    for digest, certificate in certificates.items():
        # Building a chain verifies signatures, so it is repeated only for a new response.
        issuer, serial = certificate.x509.issuer, certificate.x509.serial_number
        if issuer not in issuers or validator.revocation.answers.has_serial(serial):
            issuers.add(issuer)
            for about, response in collect_ocsp_responses(validator, certificate.x509).items():
                yield f"trust/crls/{about[:16]}.ors", response
        pem = certificate.x509.public_bytes(Encoding.PEM)
        yield f"trust/certificates/{digest.hex()[:16]}.pem", pem
    with transaction(engine) as connection:
        urls = list(list_crl_versions(connection))
    for url in urls:
        with transaction(engine) as connection:
            crl = find_crl(connection, url)
        if crl:
            yield f"trust/crls/{hashlib.sha256(crl).hexdigest()[:16]}.crl", crl
    for kind in ("anchors", "intermediates", "crls"):
        folder = settings.path(getattr(settings.trust, kind))
        for path in sorted(folder.glob("*")) if folder.is_dir() else ():
            if path.is_file() and path.suffix in {".pem", ".crt", ".cer", ".der", ".crl"}:
                yield f"trust/{kind}/{path.name}", path.read_bytes()
