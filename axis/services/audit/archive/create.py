"""Create an audit file, in bounded memory, and record it in the ledger."""

from __future__ import annotations

import hashlib
import time
import zipfile
from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from itertools import count
from pathlib import Path
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.durable import open_durably, open_temporary_folder
from axis.errors import AxisError, Lang
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import format_entry_time
from axis.ledger.logs import is_same_ledger
from axis.ledger.note import ED25519, NoteSigner, VerifierKey
from axis.services.audit.access import authorize_auditor, create_export_sealer, record_audit_export
from axis.services.audit.archive.layout import (
    ARCHIVE_KIND,
    PAGE_FILE,
    PROOFS_FILE,
    RECEIPT_FILE,
    TABLES,
    WORKBOOK_FILE,
    ArchivedLog,
    AuditManifest,
    ProofLimits,
    iter_table_rows,
)
from axis.services.audit.archive.page import compute_edition, render_verifier_page
from axis.services.audit.archive.plan import AuditOrder, plan_archive
from axis.services.audit.archive.proofs import ProofWriter
from axis.services.audit.archive.tables import CsvTables, RowWriter
from axis.services.audit.archive.workbook import list_omitted_sheets, list_sheets, write_workbook
from axis.services.audit.export import log_export_access
from axis.services.audit.export_source import ProgressCallback
from axis.services.audit.manifest import (
    MANIFEST_FILE,
    NOTE_FILE,
    format_note_text,
    hash_file,
    load_export_signer,
)
from axis.services.audit.selection import name_filter
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.signing import get_log_origin, load_current_signer
from axis.settings import Settings
from axis.store.checkpoints import select_key_records
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.ledger import find_entry_by_id

_RECEIPT_WAIT_S: Final = 30
#: The share of the work that is done when the rows and proofs are written, in thousandths.
_ROWS_SHARE: Final = 550


def create_audit_file(
    engine: sa.Engine,
    settings: Settings,
    path: Path,
    order: AuditOrder,
    *,
    now: datetime,
    progress: ProgressCallback = lambda done, size: None,
) -> AuditManifest:
    """Write an audit file, which exists only once it is complete and recorded.

    Raises:
        AxisError: ``audit.not-an-auditor``, ``audit.no-reason``, ``audit.export-exists``,
            ``audit.other-filters``, ``audit.other-ledger``, ``export.too-large``,
            ``ledger.no-checkpoint``, ``audit.ledger-damaged``, ``audit.purge-unsigned`` or
            ``audit.not-signed``.
    """
    # 1. Authorise the auditor, and log the access before reading anything.
    with transaction(engine) as connection:
        auditor = authorize_auditor(connection, settings.audit, order.why, who=order.who)
        directory = load_directory(connection)
    if path.exists():
        raise AxisError("audit.export-exists", path=str(path))
    for other in order.references:
        if not is_same_ledger(other.checkpoint.origin, get_log_origin(settings, now.year)):
            raise AxisError("audit.other-ledger", source=other.name)
    recorder = log_export_access(engine, auditor, choice := order.choice, now=now)
    filters = name_filter(choice, directory, now) | ({"log": str(order.log)} if order.log else {})
    progress(0, 1000)
    plan = plan_archive(engine, order, filters, now)
    signer, key = _load_keys(engine, settings, max(plan.signed), now)
    sealer = create_export_sealer(settings)
    with (
        open_durably(path, is_exclusive=True) as output,
        zipfile.ZipFile(output, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive,
        open_temporary_folder(path.parent) as folder,
    ):
        # 2. Write the rows and their proofs.
        tables = CsvTables(folder, order.part_rows)
        with (folder / PROOFS_FILE).open("wb") as file:
            proofs = ProofWriter(file.write, engine, settings, plan.signed, plan.boundaries)
            writer = RowWriter(engine, directory, order, plan, tables, proofs)
            writer.write(
                now, lambda done, size: progress(_ROWS_SHARE * done // size, 1000), recorder
            )
        manifest = AuditManifest(
            kind=ARCHIVE_KIND,
            key="\n".join(key.list_lines()),
            operator=settings.console.operator,
            created_at=format_entry_time(now),
            who=auditor.who,
            why=auditor.why,
            since=choice.time_bounds[0],
            until=choice.time_bounds[1],
            filters=filters,
            logs=[ArchivedLog(*head, proofs.prove(log, 0)) for log, head in plan.heads.items()],
            next_start=plan.next_start,
            after=plan.after,
            unsigned=plan.unsigned,
            totals=dict(+tables.totals),
            omitted_sheets=list_omitted_sheets(tables.totals),
            edition=compute_edition(),
        )
        # 3. Add what people read, and sign it all.
        _write_readable_files(folder, manifest, writer, order.lang, progress)
        for name, content in plan.files.items():
            (folder / name).write_bytes(content)
        digests = {}
        for each in sorted(folder.iterdir()):
            progress(950, 1000)
            archive.write(each, each.name)
            digests[each.name] = hash_file(each)
            each.unlink()
        manifest = structs.replace(manifest, files=digests)
        archive.writestr(MANIFEST_FILE, content := encode_canonical(manifest))
        digest = hashlib.sha256(content).digest()
        archive.writestr(NOTE_FILE, signer.sign_note(format_note_text(ARCHIVE_KIND, digest)))
        # 4. Record it before it is handed out. That record vouches for a separate export key.
        with transaction(engine) as connection:
            facts = {"rows": tables.totals["steps"]}
            entry_id = record_audit_export(
                connection, sealer, auditor, digest=digest, facts=facts, now=now
            )
        if signer.verifier.public != key.public:
            archive.writestr(RECEIPT_FILE, _wait_for_receipt(engine, settings, entry_id))
    progress(1000, 1000)
    return manifest


def _load_keys(
    engine: sa.Engine, settings: Settings, log: int, now: datetime
) -> tuple[NoteSigner, VerifierKey]:
    """Return the manifest's signer, which has the ledger's key if possible, and that key."""
    origin = get_log_origin(settings, log)
    try:
        signer = load_current_signer(engine, settings, f"{origin}/export", now)
    except AxisError:
        with transaction(engine) as connection:
            records = select_key_records(connection)
        if not (settings.audit.key and records):
            raise
        key = VerifierKey(name=origin, kind=ED25519, public=records[-1].public)
        handovers = "\n".join(record.handover or "" for record in records)
        return load_export_signer(settings, log), key.follow(handovers)
    return signer, replace(signer.verifier, name=origin)


def _write_readable_files(
    folder: Path, manifest: AuditManifest, writer: RowWriter, lang: Lang, progress: ProgressCallback
) -> None:
    (folder / PAGE_FILE).write_bytes(render_verifier_page(manifest))
    rows, total = count(), sum(manifest.totals.get(name, 0) for name in (*TABLES, "statuses"))

    def read_rows(table: str) -> Iterator[dict[str, str]]:
        for part in writer.tables.parts[table]:
            with part.open("rb") as file:
                for row in filter(None, iter_table_rows(file, table)):
                    if (done := next(rows)) % 1000 == 0:
                        progress(_ROWS_SHARE + (950 - _ROWS_SHARE) * done // total, 1000)
                    yield row

    sealed_days = set(filter(manifest.has_whole_day, writer.seal_days))
    sheets = list_sheets(manifest, read_rows, ProofLimits(writer.cited_receipts, sealed_days), lang)
    write_workbook(str(folder / WORKBOOK_FILE), sheets)


def _wait_for_receipt(engine: sa.Engine, settings: Settings, entry_id: UUID) -> str:
    deadline = time.monotonic() + _RECEIPT_WAIT_S
    while time.monotonic() < deadline:
        with transaction(engine) as connection:
            entry = find_entry_by_id(connection, entry_id)
        for receipt in ReceiptSource(engine, settings).iter_receipts(filter(None, [entry])):
            if receipt.proof is not None:
                return str(receipt.proof)
        time.sleep(0.2)
    raise AxisError("audit.not-signed", seconds=_RECEIPT_WAIT_S)
