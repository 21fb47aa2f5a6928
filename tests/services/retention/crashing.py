"""Kill a purge at a named point: ``python -m tests.services.retention.crashing POINT``."""

from __future__ import annotations

import os
import signal
import sys
from datetime import UTC, datetime

from axis.ledger.entry import EntrySealer
from axis.services.installation.key_files import read_key_file
from axis.services.retention import purge
from axis.services.retention.classes import RetentionRule
from axis.settings import load_settings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine

POINTS = ("recorded", "removing", "removed")
DOCUMENTS = (RetentionRule(name="documents", kind="document", accepted=True, days=30),)


def die(*_args: object, **_facts: object) -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def crash_at(point: str) -> None:
    real_remove, real_file = purge._delete_purged_files, purge.remove_unreferenced_body
    calls = {"remove": 0, "file": 0}

    def remove(*args: object, **facts: object) -> None:
        calls["remove"] += 1
        if point == "recorded" and calls["remove"] == 2:
            die()
        real_remove(*args, **facts)

    def remove_file(*args: object, **facts: object) -> bool:
        calls["file"] += 1
        if point == "removing" and calls["file"] == 3:
            die()
        return real_file(*args, **facts)

    purge._delete_purged_files, purge.remove_unreferenced_body = remove, remove_file
    if point == "removed":
        purge.mark_bodies_removed = die


if __name__ == "__main__":
    crash_at(sys.argv[1])
    settings = load_settings()
    purge.purge_expired_bodies(
        open_engine(settings.database_url),
        DiskBodyStore(settings.path(settings.bodies.path)),
        EntrySealer(read_key_file(settings.path(settings.notary.salt_key))),
        DOCUMENTS,
        now=datetime.now(UTC),
        wall=lambda: 1e12,
    )
