"""Verify the ledger, and export or print a document's history at the end of a demo."""

from __future__ import annotations

import io
import time
import zipfile
from datetime import UTC, datetime
from pathlib import Path

from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.steps import DemoReporter
from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.services.audit.evidence.container import PAGE_PATH
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.verify import verify_evidence
from axis.services.documents.history import load_document_history
from axis.services.ledger.signing import get_tile_folder, load_log_signer
from axis.services.ledger.status import LedgerStatus, get_ledger_status
from axis.services.ledger.verification import verify_log
from axis.services.offices.queries import load_current_directory
from axis.services.status.timeline import build_timelines

LEDGER_TIMEOUT_S = 120.0


def verify_ledger(axis: DemoAxis, teller: DemoReporter) -> None:
    """Verify all ledger entries and hashes against the signed root hash."""
    status = _wait_until_signed(axis)
    if status is None or status.log is None:
        teller.check(
            False,
            localize("the ledger entries were signed in time"),
        )
        return
    verdict = verify_log(
        axis.settings.database_url,
        log=status.log,
        folder=get_tile_folder(axis.settings, status.log),
        key=load_log_signer(axis.settings, status.log).verifier,
        processes=1,
    )
    size = status.size
    teller.check(
        verdict.is_valid and verdict.entries == size > 0,
        localize(
            "all {size} entries match the ledger's signature, so none was changed or removed",
            size=size,
        ),
    )


def get_evidence_page(home: Path) -> Path:
    """Return the path of the evidence page. It is outside ``home``, which the demo deletes."""
    return home.with_name(f"{home.name}-evidence") / PAGE_PATH


def export_evidence(axis: DemoAxis, document: str, folder: Path, teller: DemoReporter) -> None:
    """Verify the evidence file of a document, extract it into a folder, and save it beside that.

    Raises:
        AxisError: the evidence cannot be created or is invalid.
    """
    content = create_evidence_package(
        axis.engine, axis.settings, document, now=lambda: datetime.now(UTC)
    )
    log = get_ledger_status(axis.engine, axis.settings).log
    keys = [] if log is None else [load_log_signer(axis.settings, log).verifier]
    statement = verify_evidence(content, keys).statement
    teller.check(
        statement is not None and not statement.unsigned_entries,
        localize("the evidence was verified with only the ledger's public key"),
    )
    with zipfile.ZipFile(io.BytesIO(content)) as container:
        container.extractall(folder)
    folder.with_name(f"{folder.name}.zip").write_bytes(content)


def _wait_until_signed(axis: DemoAxis) -> LedgerStatus | None:
    """Wait until all ledger entries are signed, and return the ledger status.

    Return None on timeout.
    """
    until = time.monotonic() + LEDGER_TIMEOUT_S
    while time.monotonic() < until:
        status = get_ledger_status(axis.engine, axis.settings)
        if not status.waiting and status.signed and status.signed.size == status.size:
            return status
        time.sleep(0.05)
    return None


def show_history(axis: DemoAxis, name: str, teller: DemoReporter, *, stories: bool = False) -> None:
    """Print the history of a document.

    If ``stories`` is true, related documents are included.
    """
    now = datetime.now(UTC)
    directory = load_current_directory(axis.engine)

    def name_of(code: str) -> str:
        office = directory.find(code, now)
        return office.name if office else code

    history = load_document_history(axis.engine, name, stories=stories)
    for chapter in build_timelines(history, lang=teller.lang, name_of=name_of):
        teller.print_note(f"[{chapter.title}] {chapter.package.sign or ''}")
        for line in chapter.lines:
            index = "…" if line.index is None else line.index
            at = line.at.astimezone(VIETNAM_TIMEZONE)
            teller.print_note(f"  {at:%H:%M:%S} UTC+7  {line.text}  #{index}")
