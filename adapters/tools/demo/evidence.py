"""Verify the ledger and print a document's history at the end of the demo."""

from __future__ import annotations

import time
from datetime import UTC, datetime

from adapters.tools.demo.installation import DemoAxis
from adapters.tools.demo.steps import Teller
from axis.services.ledger.signing import folder_of, signer_of
from axis.services.ledger.status import LedgerStatus, ledger_status
from axis.services.ledger.verification import verify_log
from axis.services.offices.queries import current_directory
from axis.services.search.trace.history import gather
from axis.services.search.trace.timeline import tell

LEDGER_TIMEOUT_S = 120.0


def verify_ledger(axis: DemoAxis, teller: Teller) -> None:
    """Verify every entry and hash of an installation's ledger up to the signed root."""
    status = _until_signed(axis)
    if status is None or status.log is None:
        teller.check(False, "entries were signed for", "các mục đã được ký")
        return
    verdict = verify_log(
        axis.settings.database_url,
        log=status.log,
        folder=folder_of(axis.settings, status.log),
        key=signer_of(axis.settings, status.log).verifier,
        processes=1,
    )
    size, root = status.size, verdict.checkpoint.root.hex()[:12]
    teller.check(
        verdict.is_good and verdict.entries == size > 0,
        f"{size} entries, root {root}",
        f"{size} mục, gốc {root}",
    )


def _until_signed(axis: DemoAxis) -> LedgerStatus | None:
    """Wait until every ledger entry is sequenced and signed, or return None on timeout."""
    until = time.monotonic() + LEDGER_TIMEOUT_S
    while time.monotonic() < until:
        status = ledger_status(axis.engine, axis.settings)
        if not status.waiting and status.signed and status.signed.size == status.size:
            return status
        time.sleep(0.05)
    return None


def show_history(axis: DemoAxis, name: str, teller: Teller, *, stories: bool = False) -> None:
    """Print an installation's history of one document, or of all related documents."""
    now = datetime.now(UTC)
    directory = current_directory(axis.engine)

    def name_of(code: str) -> str:
        office = directory.find(code, now)
        return office.name if office else code

    history = gather(axis.engine, name, stories=stories)
    for chapter in tell(history, lang=teller.lang, name_of=name_of):
        teller.note(f"[{chapter.title}] {chapter.package.sign or ''}")
        for line in chapter.lines:
            index = "…" if line.index is None else line.index
            teller.note(f"  {line.at.astimezone():%H:%M:%S}  {line.text}  #{index}")
