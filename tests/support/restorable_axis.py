"""A running axis on SQLite that can be backed up, restored and resumed."""

from __future__ import annotations

import shutil
import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, closing
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from uuid import uuid4

import pytest

from axis.services.ledger.gaps import list_gaps
from axis.services.recovery.dismissal import dismiss_stop, plan_dismissal
from axis.services.recovery.items import list_items, record_lost_content
from axis.services.recovery.stop import plan_gap, resume_service
from axis.store.administrators import AdminAction, insert_admin_action
from axis.store.engine import transaction
from axis.trust.roles import AdminRole
from tests.support.installation import Installation
from tests.support.mailbox import wait_for
from tests.support.ports import free_port
from tests.support.running_axis import Running, add_tokens, gateway, notary, prepare_keys


@dataclass
class RestorableAxis(Running):
    """An axis that keeps its address when it is restored."""

    backup: Path = Path()
    processes: ExitStack = field(default_factory=ExitStack)

    def start(self, *, signs: bool = True, may_end_with: str = "") -> None:
        if signs:
            self.processes.enter_context(notary(self.axis, may_end_with=may_end_with))
        self.processes.enter_context(gateway(self.axis, int(self.url.rpartition(":")[2])))

    def back_up(self) -> None:
        """Take a snapshot. The lock keeps the notary's files from overtaking the database."""
        database = Path(str(self.axis.engine.url.database))
        shutil.rmtree(self.backup, ignore_errors=True)
        unfinished = shutil.ignore_patterns(".*", "*.tmp")
        with closing(sqlite3.connect(database, timeout=60)) as lock:
            lock.execute("begin immediate")
            _copy_database(database, self.backup.with_suffix(".db"))
            shutil.copytree(self.axis.settings.home, self.backup, ignore=unfinished)

    def restore(self, *, whole_home: bool) -> None:
        """Put the backup back, as a snapshot of the machine or as the database alone."""
        self.processes.close()
        _copy_database(self.backup.with_suffix(".db"), Path(str(self.axis.engine.url.database)))
        if whole_home:
            shutil.rmtree(self.axis.settings.home)
            shutil.copytree(self.backup, self.axis.settings.home)
        # A notary ends when it learns of the restore: at once from its own files, or else in the
        # first round after a system has presented a later checkpoint.
        self.start(signs=whole_home, may_end_with="notary.rolled-back")

    def resume(self) -> None:
        """State the gap, and wait until the statement is signed."""
        self.processes.close()
        state_gap(self.axis)
        self.start()
        with self.client("khac") as client:
            log = list_gaps(self.axis.engine)[-1].log
            wait_for(lambda: log in [gap.log for gap in client.recovery().gaps])


def _record_approved(axis: Installation, command: str, **arguments: object) -> datetime:
    now = datetime.now(UTC)
    action = AdminAction(
        id=uuid4(),
        at=now,
        who="an",
        role=next(iter(AdminRole)),
        command=command,
        arguments=arguments,
        why="khôi phục",
        approved_by="binh",
    )
    with transaction(axis.engine) as connection:
        insert_admin_action(connection, action)
    return now


def dismiss(axis: Installation) -> None:
    """Do the work of ``axis recovery dismiss`` after its approval."""
    evidence = plan_dismissal(axis.engine, axis.settings, datetime.now(UTC))
    now = _record_approved(axis, "recovery dismiss", stop=evidence)
    dismiss_stop(axis.engine, axis.settings, who="an", now=now)


def state_gap(axis: Installation, *, since: datetime | None = None) -> None:
    """Do the work of ``axis recovery resume`` after its approval."""
    now = _record_approved(axis, "recovery resume")
    gap = plan_gap(axis.engine, axis.settings, since=since, now=now)
    resume_service(axis.engine, axis.settings, gap, who="an")
    record_lost_content(axis.engine, axis.settings, intact=None)


def lose_content(world: RestorableAxis, digests: list) -> None:
    for digest in digests:
        next(Path(world.axis.settings.home).rglob(f"*{digest[8:]}*")).unlink()
    record_lost_content(world.axis.engine, world.axis.settings, intact=None)


def list_lost_documents(axis: Installation) -> list[str]:
    """Return the documents that systems have reported as lost."""
    items = list_items(axis.engine, axis.settings)
    return sorted(item.subject for item in items if item.kind == "document")


def list_unrepaired_systems(axis: Installation) -> set[str]:
    items = list_items(axis.engine, axis.settings)
    return {item.system_id for item in items if item.kind == "system"}


def _copy_database(source: Path, target: Path) -> None:
    with closing(sqlite3.connect(source)) as origin, closing(sqlite3.connect(target)) as copy:
        origin.backup(copy)


@pytest.fixture
def world(axis: Installation, tmp_path: Path) -> Iterator[RestorableAxis]:
    """The running axis: gateway, relay, notary."""
    prepare_keys(axis)
    tokens, url = add_tokens(axis, "vpcp", "nghean", "khac"), f"http://127.0.0.1:{free_port()}"
    found = RestorableAxis(axis=axis, url=url, tokens=tokens, backup=tmp_path / "backup")
    with found.processes:
        found.start()
        yield found
