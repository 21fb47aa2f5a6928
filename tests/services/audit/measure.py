"""Measure the export and verification of audit files: ``python -m … FOLDER ROWS [DATABASE_URL]``.

The ledger has a year of documents with four steps each. It is kept in FOLDER for the next run.
"""

import os
import subprocess
import sys
import time
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec

from axis.ledger.entry import LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.installation.key_files import create_notary_key
from axis.store.deliveries import insert_deliveries
from axis.store.engine import open_engine, transaction
from axis.store.ledger import append_ledger_entries
from axis.store.migrate import upgrade_schema
from axis.store.packages import insert_packages
from axis.workers.notary.process import sequence_pending_entries
from tests.support.documents import G22, H41
from tests.support.installation import build
from tests.support.report_rows import delivery, package

START = datetime(2026, 1, 1, tzinfo=UTC)
SUBJECT = "V/v báo cáo tình hình kinh tế - xã hội và triển khai nhiệm vụ trọng tâm số {}"
STEPS = (LedgerEvent.CONTENT_CONSIGNMENT, LedgerEvent.CONTENT_FETCH, LedgerEvent.CONTENT_HANDOVER)


def fill(folder, rows, url):
    upgrade_schema(engine := open_engine(url))
    axis = build(folder, engine, "amqp://unused", now=START)
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    for low in range(0, rows // 4, 2500):
        packages, deliveries, entries = [], [], []
        for number in range(low, min(low + 2500, rows // 4)):
            at = START + timedelta(days=364) * number * 4 / rows
            sent = package(G22, at, sign=f"{number}/VPCP", subject=SUBJECT.format(number))
            packages.append(sent)
            deliveries.append(to := delivery(sent, H41, confirmed_at=at))
            own = {"at": at, "package_id": sent.id, "system": "vpcp"}
            named = {"body_sha256": sent.digest, "sender": G22, "document": sent.document_id}
            accepted = LedgerEntry(event=LedgerEvent.SUBMISSION_ACCEPTANCE, **own, **named)
            entries.append(axis.sealer.seal(accepted))
            for event in STEPS:
                step = {"delivery_id": to.id, "recipient": H41, "prev": entries[-1].entry_id}
                entries.append(axis.sealer.seal(LedgerEntry(event=event, **own, **step)))
        with transaction(engine) as connection:
            insert_packages(connection, packages)
            insert_deliveries(connection, deliveries)
            append_ledger_entries(connection, entries)
        sequence_pending_entries(engine, axis.settings, now=lambda at=at: at, elapsed=lambda: 0.0)
    with engine.begin() as connection:
        connection.exec_driver_sql("analyze")
    (folder / "axis.toml").write_bytes(msgspec.toml.encode(axis.settings))


def run(folder, *words):
    began = time.perf_counter()
    command = [sys.executable, "-m", "cli", "--config", folder / "axis.toml", *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        said = process.stdout.readline().strip()
        process.stdout.read()
        usage = os.wait4(process.pid, 0)[2]
    print(f"{time.perf_counter() - began:6.1f} s {usage.ru_maxrss / 1024:5.0f} MB  {said}")
    return said


def main(folder, rows, url=None):
    folder = Path(folder).resolve()
    if not folder.exists():
        folder.mkdir()
        fill(folder, int(rows), url or f"sqlite:///{folder}/axis.db")
        os.execv(sys.executable, [sys.executable, "-m", __spec__.name, folder, rows])
    key = run(folder, "ledger", "key")
    for first, last in (("06-01", "06-07"), ("03-01", "04-06"), ("01-01", "12-30")):
        (path := folder / f"{first}.zip").unlink(missing_ok=True)
        period = "--from", f"2026-{first}", "--until", f"2026-{last}"
        run(folder, "audit", "export", path, *period, "--why", "measurement")
        run(folder, "audit", "verify", path, "--key", key, "--with", folder / "ledger/2026")


if __name__ == "__main__":
    main(*sys.argv[1:])
