"""Who may take an export or a report, asked of real users of PostgreSQL, and what is recorded."""

from __future__ import annotations

import json
import uuid
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa
from click.testing import CliRunner, Result

from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.delivery.selection import SelectedState
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.services.accounts.os_account import get_os_account
from axis.settings import Settings, load_settings
from axis.store import ledger
from axis.store.engine import open_engine, transaction
from axis.store.exports import insert_export_entry
from axis.store.migrate import upgrade_schema
from axis.store.tables.documents import DOCUMENT_LINK
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.ledger import entry, sealed
from tests.support.report_rows import delivery, keep, package

AT = datetime.now(UTC)
SEALER = EntrySealer(b"k" * 32)
SIZE = 20
WHY = "decision 12/QĐ-TTr"


@dataclass(frozen=True, slots=True)
class Users:
    """The URLs of one database for its owner, an auditor, and a worker."""

    owner: str
    auditor: str
    worker: str


@pytest.fixture
def users(postgresql: PrivatePostgreSQL, postgresql_url: str) -> Iterator[Users]:
    """A migrated database with roles, and a login for each; the logins end with the test."""
    owner = postgresql_url.replace("postgresql://", "postgresql+psycopg://", 1)
    engine = open_engine(owner)
    mark = uuid.uuid4().hex[:8]
    urls = {}
    with engine.begin() as connection:
        for role in ("axis_auditor", "axis_worker"):
            connection.exec_driver_sql(
                f"do $$ begin create role {role}; exception when duplicate_object then null; end $$"
            )
            name = f"{role}_{mark}"
            connection.exec_driver_sql(f"create role {name} login password 'p' in role {role}")
            urls[role] = engine.url.set(username=name, password="p").render_as_string(
                hide_password=False
            )
    upgrade_schema(engine)
    yield Users(owner, urls["axis_auditor"], urls["axis_worker"])
    with engine.begin() as connection:
        for role in urls:
            connection.exec_driver_sql(f"drop role {role}_{mark}")
    engine.dispose()


@pytest.fixture
def home(users: Users, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Settings:
    """An installation with a log of 20 entries and keys of its own for exports."""
    for name, value in {
        "HOME": str(tmp_path),
        "DATABASE_URL": users.owner,
        "AUDIT_ROLE": "axis_auditor",
        "AUDIT_DATABASE_URL": users.auditor,
        "AUDIT_KEY": "audit.key",
        "AUDIT_SALT_KEY": "audit-salt.key",
    }.items():
        monkeypatch.setenv(f"AXIS_{name}", value)
    for words in (("notary", "init"), ("audit", "init")):
        assert call(*words).exit_code == 0
    settings = load_settings()
    engine = open_engine(users.owner)
    with transaction(engine) as connection:
        ledger.append_ledger_entries(connection, sealed(SEALER, SIZE))
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    engine.dispose()
    return settings


def call(*words: str) -> Result:
    return CliRunner().invoke(axis, list(words))


def export(folder: Path, *, why: str = WHY) -> Result:
    return call("audit", "export", str(folder), "--why", why, "--json")


def code_of(result: Result) -> str:
    assert isinstance(result.exception, AxisError), result.output
    return result.exception.code


def recorded(users: Users, settings: Settings) -> StoredLedgerEntry | None:
    """Return what was recorded after the first 20 entries."""
    engine = open_engine(users.owner)
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    with transaction(engine) as connection:
        entry = ledger.find_entry_by_index(connection, AT.year, SIZE)
    engine.dispose()
    return entry


def test_an_auditor_takes_an_export_without_the_keys_of_the_notary(
    home: Settings, users: Users, tmp_path: Path
) -> None:
    for name in (home.notary.key, home.notary.salt_key):
        home.path(name).rename(home.path(f"{name}.away"))
    done = export(tmp_path / "out")
    assert done.exit_code == 0, done.output
    answer = json.loads(done.stdout)
    assert answer["rows"] == SIZE
    assert call("audit", "key").stdout.strip() == answer["key"]
    assert call("audit", "verify", str(tmp_path / "out"), "--key", answer["key"]).exit_code == 0
    for name in (home.notary.key, home.notary.salt_key):
        home.path(f"{name}.away").rename(home.path(name))
    entry = recorded(users, home)
    assert entry is not None
    assert parse_leaf(entry.leaf).event == LedgerEvent.LEDGER_EXPORT
    opened = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    assert (opened["who"], opened["why"]) == (get_os_account(), WHY)
    assert opened["system"].startswith("axis_auditor_")
    for secret in (get_os_account(), WHY):
        assert secret.encode() not in entry.leaf
    # Questions about one document need no other rights.
    of_one = ("--document", "7816/VPCP-TTĐT", "--why", WHY)
    assert code_of(call("audit", "export", str(tmp_path / "one"), *of_one)) == "document.unknown"
    of_office = call("audit", "export", str(tmp_path / "one"), "--office", "H99", "--why", WHY)
    assert code_of(of_office) == "office.unknown"
    assert code_of(call("audit", "readings", *of_one[1:])) == "document.unknown"


def test_the_role_can_write_an_audit_file_with_every_filter(
    home: Settings, users: Users, tmp_path: Path
) -> None:
    engine = open_engine(users.owner)
    sent = package("G22", AT, sign="5/VPCP")
    keep(engine, sent, delivery(sent, "H41"))
    engine.dispose()
    key = call("ledger", "key").stdout.strip()
    states = [word for state in (*SelectedState, "expired") for word in ("--state", state)]
    for number, words in enumerate(([], ["--document", "05/vpcp"], states, ["--type", "document"])):
        recorded(users, home)  # signs the record of the previous export
        path = str(tmp_path / f"{number}.zip")
        done = call("audit", "export", path, "--until", f"{AT:%Y}", *words, "--why", WHY)
        assert done.exit_code == 0, (words, done.exception)
        assert call("audit", "verify", path, "--key", key).exit_code == 0


def test_a_report_is_asked_for_and_recorded_likewise(
    home: Settings, users: Users, tmp_path: Path
) -> None:
    today = f"{AT:%Y-%m-%d}"
    words = ("audit", "report", str(tmp_path / "r.html"), "--from", today, "--until", today)
    assert call(*words).exit_code == 2  # without --why
    # A task with an update makes the report read every table that it can need.
    engine = open_engine(users.owner)
    task, update = (package("G22", AT, due_on=AT.date()) for _ in range(2))
    keep(engine, task, update, delivery(task, "H41"))
    with transaction(engine) as connection:
        link = {"package_id": update.id, "document_id": task.id, "is_part": True}
        connection.execute(DOCUMENT_LINK.insert().values(link))
    engine.dispose()
    assert call(*words, "--why", WHY).exit_code == 0
    entry = recorded(users, home)
    assert entry is not None
    assert verify_entry_opening(entry.leaf, entry.salt, entry.opening)["why"] == WHY


@pytest.mark.parametrize("user", ["owner", "worker"])
def test_a_user_of_the_database_without_the_role_gets_nothing(
    home: Settings, users: Users, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, user: str
) -> None:
    monkeypatch.setenv("AXIS_AUDIT_DATABASE_URL", getattr(users, user))
    assert code_of(export(tmp_path / "out")) == "audit.not-an-auditor"
    assert not (tmp_path / "out").exists()
    assert recorded(users, home) is None


def test_an_account_that_is_not_named_gets_nothing(
    home: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AXIS_AUDIT_PEOPLE", '["somebody-else"]')
    assert code_of(export(tmp_path / "out")) == "audit.not-an-auditor"
    monkeypatch.setenv("AXIS_AUDIT_PEOPLE", json.dumps(["somebody-else", get_os_account()]))
    assert export(tmp_path / "out").exit_code == 0, home


def test_nobody_gets_anything_without_saying_why(home: Settings, tmp_path: Path) -> None:
    assert code_of(export(tmp_path / "out", why=" ")) == "audit.no-reason", home


def test_what_a_user_who_may_only_read_can_write_is_the_record_of_an_export_and_nothing_else(
    users: Users,
) -> None:
    engine = open_engine(users.auditor)
    forged = SEALER.seal(entry(1, LedgerEvent.CONTENT_HANDOVER))
    wrong = SEALER.seal(entry(2, LedgerEvent.LEDGER_EXPORT))
    wrong = type(wrong)(
        **{name: getattr(wrong, name) for name in wrong.__struct_fields__ if name != "leaf_hash"},
        leaf_hash=bytes(32),
    )
    for refused in (forged, wrong):
        with pytest.raises(sa.exc.ProgrammingError), transaction(engine) as connection:
            insert_export_entry(connection, refused)
    with pytest.raises(sa.exc.ProgrammingError), transaction(engine) as connection:
        ledger.append_ledger_entries(connection, [forged])
    engine.dispose()
    worker = open_engine(users.worker)
    right = SEALER.seal(entry(3, LedgerEvent.LEDGER_EXPORT))
    with pytest.raises(sa.exc.ProgrammingError), transaction(worker) as connection:
        insert_export_entry(connection, right)
    worker.dispose()
