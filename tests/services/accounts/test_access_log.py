"""Who looks at documents needs a role and leaves a record, which the ledger proves."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import UUID, uuid4

import pytest
import sqlalchemy as sa

from axis.commands.office.directory import import_
from axis.delivery.model.status_rules import ChangeKind, ChangeOutcome, ChangeRequestRecord
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentAccess
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.accounts.access_log import list_document_accesses, record_access
from axis.services.accounts.access_log_days import (
    find_tampered_days,
    purge_access_log,
    record_daily_digests,
)
from axis.services.accounts.admin_actions import (
    build_admin_action_entry,
    find_tampered_admin_actions,
)
from axis.services.accounts.os_account import get_os_account
from axis.services.audit.consistency import check_consistency
from axis.services.search.indexing import SearchIndexer
from axis.settings import RetentionSettings
from axis.store.administrators import AdminAction, insert_admin_action, select_admin_actions
from axis.store.bodies import DiskBodyStore
from axis.store.deliveries import insert_deliveries
from axis.store.engine import open_engine, transaction
from axis.store.ledger import append_ledger_entries, claim_notary_role, sequence_entries
from axis.store.messages import insert_package_cases
from axis.store.migrate import upgrade_schema
from axis.store.packages import find_packages_by_reference, insert_packages
from axis.store.requests import save_change_requests
from axis.store.tables.administrators import ADMIN_REQUEST, READING
from axis.store.tables.delivery_tracking import LEGAL_HOLD
from axis.trust.roles import AdminRole
from tests.services.accounts.conftest import CommandLine

AT = datetime(2026, 11, 21, 3, 0, tzinfo=UTC)
SIGN = "7816/VPCP-TTĐT"
SEALER = EntrySealer(b"k" * 32)
DAY = timedelta(days=1)


def add_document(engine: sa.Engine, sign: str = SIGN, *, issuer: str = "000.00.00.G22") -> UUID:
    package_id = uuid4()
    package = Package(
        id=package_id,
        system_id="h49",
        digest=hashlib.sha256(package_id.bytes).digest(),
        size_bytes=1,
        door="test",
        received_at=AT,
        decided_at=AT,
        accepted=True,
        kind="document",
        document_id=f"{issuer},2026/11/21,{sign}",
        sign=sign,
        subject="V/v khen thưởng ông Nguyễn Văn An",
        sender=issuer,
    )
    with transaction(engine) as connection:
        insert_packages(connection, [package])
    return package_id


@pytest.fixture
def engine(sqlite_engine: sa.Engine) -> sa.Engine:
    """For the commands here the kind of database does not matter."""
    return sqlite_engine


@pytest.fixture(params=["sqlite_engine", "postgresql_engine"])
def each(request: pytest.FixtureRequest) -> sa.Engine:
    """Each database in turn."""
    found: sa.Engine = request.getfixturevalue(request.param)
    return found


@pytest.fixture
def with_reader(with_roles: CommandLine) -> CommandLine:
    """An axis with a document, where Thu may read and nothing else."""
    with_roles.done("nam", "system", "add", "h49")
    with_roles.done("hoa", "admin", "add", "thu", "--role", "reader")
    add_document(with_roles.engine)
    SearchIndexer(with_roles.engine).run_round(datetime.now(UTC))
    return with_roles


def test_documents_are_shown_to_readers_only_and_each_look_is_recorded(
    with_reader: CommandLine,
) -> None:
    looks = (
        ("trace", SIGN),
        ("search", "Nguyễn", "Văn", "An", "--why", "đơn 12"),
        ("inbox", "h49"),
        ("stuck", "--document", SIGN),
        ("ledger", "list"),
        ("type", "unsynced"),
        ("admin", "acts"),
    )
    for words in looks:
        refused = with_reader.refusal("stranger", *words)
        assert (refused.code, refused.facts["role"]) == ("admin.not-permitted", "reader")
        assert "axis admin add stranger --role reader" in refused.refusal.hint("en")
        assert with_reader("thu", *words).exit_code == 0, words
    assert with_reader("stranger", "stuck", "--by", "cause").exit_code == 0  # only figures
    absent = ("--document", "1/VPCP")  # who may not read is not told whether there is a document
    assert with_reader.refusal("stranger", "stuck", *absent).code == "admin.not-permitted"
    assert with_reader.refusal("lan", "park", *absent, "--why", "x").code == "document.unknown"
    assert with_reader("stranger", "audit", "readings", "--why", "x").exception is not None
    secret = with_reader.refusal("stranger", "system", "webhook", "show", "h49")
    assert secret.code == "admin.not-permitted"
    assert with_reader.refusal("thu", "system", "add", "h50").code == "admin.not-permitted"

    found = with_reader.done("hoa", "audit", "readings", "--by", "thu", "--why", "kiểm tra")
    assert [row["action"] for row in reversed(found)] == [
        *("trace", "search", "inbox", "stuck", "ledger list", "type unsynced", "admin acts")
    ]
    of_document = with_reader.done("hoa", "audit", "readings", SIGN, "--why", "kiểm tra")
    assert [(row["who"], row["action"]) for row in of_document] == [
        ("thu", "search"),  # `axis stuck` has listed nothing
        ("thu", "trace"),
    ]
    assert of_document[0]["document"] == SIGN


def test_a_searched_name_is_recognised_and_stands_nowhere(with_reader: CommandLine) -> None:
    with_reader("thu", "search", "Nguyễn", "Văn", "An", "khen", "--why", "đơn 12")
    with_reader("thu", "trace", "Nguyễn Văn Bình")
    with with_reader.engine.connect() as connection:
        rows = connection.execute(sa.select(READING)).all()
    assert len(rows) == 2
    assert not any(word in repr(rows).casefold() for word in ("nguy", "binh", "bình", "khen"))
    words = [set(row.words.split()) for row in rows]
    assert not words[0] & words[1]  # equal words of two searches do not look alike
    for name, count in {"nguyen van an": 1, "van nguyễn": 2, "nguyen thi an": 0}.items():
        found = with_reader.done("hoa", "audit", "readings", "--searched", name, "--why", "đơn")
        assert len(found) == count, name
    assert found == []


def test_a_look_is_found_by_every_document_that_it_showed(with_reader: CommandLine) -> None:
    with transaction(with_reader.engine) as connection:
        (first,) = find_packages_by_reference(connection, SIGN)
    namesake = add_document(with_reader.engine, issuer="000.00.00.H41")  # numbers are not unique
    replacing = add_document(with_reader.engine, "7900/VPCP-TTĐT")
    delivery = Delivery(
        id=uuid4(),
        package_id=first.id,
        position=0,
        address="000.00.00.H41",
        office_id="h41",
        system_id=None,
        lane=PriorityLane.NORMAL,
        state=DeliveryState.HELD,
        held_reason="no-system",
        routed_at=AT,
        last_entry=uuid4(),
    )
    request = ChangeRequestRecord(
        package_id=replacing,
        delivery_id=delivery.id,
        target_package_id=first.id,
        office_id="h41",
        kind=ChangeKind.REPLACE,
        outcome=ChangeOutcome.PENDING,
        asked_at=AT,
    )
    with transaction(with_reader.engine) as connection:
        insert_deliveries(connection, [delivery])
        save_change_requests(connection, [request])

    def actions(document: UUID) -> list[str]:
        return [
            look.action
            for look in list_document_accesses(with_reader.engine, str(document), limit=9)
        ]

    # 1. A list chosen by a number is recorded for the documents in it.
    with_reader("thu", "stuck", "--document", SIGN)
    assert (actions(first.id), actions(namesake)) == (["stuck"], [])
    # 2. Counts tell who was sent one document; an act is tried out first.
    counts = ("stuck", "--by", "office", "--document", SIGN)
    assert with_reader.refusal("stranger", *counts).code == "admin.not-permitted"
    with_reader("thu", *counts)
    with_reader("lan", "park", str(delivery.id), "--why", "xem thử")
    assert actions(first.id) == ["park", "stuck", "stuck"]
    with_reader("thu", "search", SIGN)
    assert actions(namesake) == ["search", "stuck"]
    # 3. An entry of the ledger tells of one document, and a ranking who was sent it.
    entry = LedgerEntry(event=LedgerEvent.CONTENT_HANDOVER, at=AT, package_id=namesake)
    with transaction(with_reader.engine) as connection:
        append_ledger_entries(connection, [SEALER.seal(entry)])
        epoch = claim_notary_role(connection, "test", AT)
        last = sequence_entries(connection, log=2026, epoch=epoch, limit=99).size - 1
        insert_package_cases(connection, {namesake: [("task", "VPCP-2026-00127")]})
    with_reader("thu", "ledger", "show", str(last))
    ranking = ("type", "league", "task", "VPCP-2026-00127")
    assert with_reader.refusal("stranger", *ranking).code == "admin.not-permitted"
    with_reader("thu", *ranking)
    assert actions(namesake)[:2] == ["type league", "ledger show"]
    # 4. Whoever traces a document is told what replaced it.
    with_reader("thu", "trace", str(first.id))
    assert actions(replacing) == ["trace"]
    assert actions(first.id) == ["trace", "search", "park", "stuck", "stuck"]


def test_nobody_orders_in_the_name_of_another_by_a_variable(
    with_reader: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("LOGNAME", "giam-doc")
    with_reader.done("hoa", "hold", SIGN, "--why", "thanh tra")
    with with_reader.engine.connect() as connection:
        assert list(connection.scalars(sa.select(LEGAL_HOLD.c.set_by))) == ["hoa"]
    (by,) = (option for option in import_.params if option.name == "recorded_by")
    assert by.default is get_os_account


def test_whole_documents_need_a_keeper_and_a_reason(with_reader: CommandLine) -> None:
    words = ("evidence", "make", SIGN, "--output", str(with_reader.home / "x.asice"))
    assert with_reader.refusal("lan", *words, "--why", "tòa án").facts["role"] == "keeper"
    assert with_reader.refusal("hoa", *words, "--why", "tòa án").code == "evidence.not-signed"
    (look,) = list_document_accesses(with_reader.engine, SIGN, limit=9)
    assert (look.who, look.action, look.why) == ("hoa", "evidence make", "tòa án")


def test_evidence_without_a_reason_is_recorded_as_not_stated(with_reader: CommandLine) -> None:
    result = with_reader("hoa", "evidence", "make", SIGN, "--output", str(with_reader.home / "x"))
    assert result.exception.code == "evidence.not-signed"
    assert "--why" in result.stderr
    (look,) = list_document_accesses(with_reader.engine, SIGN, limit=9)
    assert look.why == "not stated"
    assert with_reader.refusal("hoa", "admin", "personal-data", "lan").code == "admin.no-reason"


def test_without_administrators_reading_needs_no_role_and_is_recorded(
    command_line: CommandLine,
) -> None:
    add_document(command_line.engine)
    words = ("evidence", "make", SIGN, "--output", str(command_line.home / "x.asice"))
    assert command_line.refusal("root", *words).code == "evidence.not-signed"
    assert command_line("root", "trace", SIGN).exit_code == 0
    assert [look.action for look in list_document_accesses(command_line.engine, SIGN, limit=9)] == [
        "trace",
        "evidence make",
    ]


def test_what_cannot_be_recorded_is_not_shown(sqlite_engine: sa.Engine, tmp_path: Path) -> None:
    with sqlite_engine.begin() as connection:
        connection.exec_driver_sql(
            "create trigger t before insert on reading begin select raise(abort, 'no'); end"
        )
    with pytest.MonkeyPatch.context() as patch:
        command_line = CommandLine(tmp_path, sqlite_engine, patch)
        add_document(sqlite_engine)
        result = command_line("root", "trace", SIGN)
    assert isinstance(result.exception, AxisError)
    assert result.exception.code == "admin.not-recorded"
    assert SIGN not in result.output


def _look(engine: sa.Engine, at: datetime, who: str = "thu") -> None:
    record_access(engine, SEALER, DocumentAccess(who=who, action="trace", text="mưa lũ"), now=at)


def test_the_ledger_shows_a_day_whose_records_were_changed(each: sa.Engine) -> None:
    assert record_daily_digests(each, SEALER, now=AT) == 0
    for days in (0, 0, 2):
        _look(each, AT + days * DAY)
    assert (
        record_daily_digests(each, SEALER, now=AT + timedelta(hours=14, minutes=30)) == 0
    )  # 00:30 there
    assert (
        record_daily_digests(each, SEALER, now=AT + 4 * DAY) == 4
    )  # a day without a look has one, too
    assert record_daily_digests(each, SEALER, now=AT + 4 * DAY) == 0
    assert list(find_tampered_days(each)) == []
    days = [(AT + days * DAY).date() for days in range(4)]
    for change, day in {
        "update reading set who = 'somebody'": days[0],
        "delete from reading where id = (select id from reading order by at desc limit 1)": days[2],
    }.items():
        with each.connect() as connection:
            before = connection.execute(sa.select(READING)).all()
        with each.begin() as connection:
            connection.exec_driver_sql(change)
        assert day in list(find_tampered_days(each)), change
        with each.begin() as connection:
            connection.execute(sa.delete(READING))
            connection.execute(sa.insert(READING), [row._asdict() for row in before])
    _look(each, AT + DAY, who="invented")
    _look(each, AT - DAY, who="invented")
    assert list(find_tampered_days(each)) == [days[0] - DAY, days[1]]


def test_records_go_by_rule_and_the_rest_still_verifies(each: sa.Engine) -> None:
    for days in range(5):
        _look(each, AT + days * DAY)
    now, rule = AT + 5 * DAY, RetentionSettings(readings_days=3)
    assert purge_access_log(each, SEALER, RetentionSettings(readings_days=0), now=now) == 0
    assert purge_access_log(each, SEALER, rule, now=now) == 2
    assert purge_access_log(each, SEALER, rule, now=now) == 0
    assert list(find_tampered_days(each)) == []
    with each.begin() as connection:  # more than the rule says
        connection.execute(sa.delete(READING).where(READING.c.at < AT + 3 * DAY))
    assert list(find_tampered_days(each)) == [(AT + 2 * DAY).date()]


@pytest.fixture
def old(tmp_path: Path) -> Iterator[sa.Engine]:
    """A database of the version before the table of readings."""
    engine = open_engine(f"sqlite:///{tmp_path / 'old.db'}")
    upgrade_schema(engine, "0020_unjudged_packages")
    yield engine
    engine.dispose()


def test_recorded_secrets_are_removed_and_the_record_still_verifies(
    old: sa.Engine, tmp_path: Path
) -> None:
    secret = "mat-khau-2026"
    request = str(uuid4())
    recorded = {
        "cert register": {"file": {"path": "x.p12", "sha256": "0" * 64}, "password": secret},
        "system secret new": {"source": {"path": "s", "sha256": "5e" * 32}, "system_id": "h49"},
        "system webhook set": {"url": f"https://eoffice.example/{secret}"},
        "admin approve": {"request": request, "digest": "5e" * 32},
        "system add": {"system_id": "h49"},
    }
    for command, arguments in recorded.items():
        act = AdminAction(
            id=uuid4(), at=AT, who="nam", role=AdminRole.KEEPER, command=command,
            arguments=arguments,
            why="QĐ 12",
        )  # fmt: skip
        with transaction(old) as connection:
            insert_admin_action(connection, act)
            append_ledger_entries(connection, [SEALER.seal(build_admin_action_entry(act))])
    with transaction(old) as connection:
        row = {
            "id": UUID(request), "at": AT, "who": "nam", "role": "registrar",
            "command": "cert register", "arguments": {"password": secret}, "digest": b"\x5e" * 32,
        }  # fmt: skip
        connection.execute(sa.insert(ADMIN_REQUEST).values(row))
    upgrade_schema(old)
    with transaction(old) as connection:
        kept = {act.command: act.arguments for act in select_admin_actions(connection)}
        requests = connection.execute(sa.text("select arguments, digest from admin_request")).all()
    assert secret not in f"{kept}{requests}"
    assert "5e" * 32 not in str(kept)
    assert requests[0].digest != b"\x5e" * 32
    assert kept["system add"] == {"system_id": "h49"}
    assert kept["cert register"]["file"] == {"path": "x.p12", "sha256": "0" * 64}
    assert list(find_tampered_admin_actions(old)) == []
    with old.begin() as connection:
        connection.exec_driver_sql("update admin_act set who = 'lan' where command like 'cert%'")
        connection.exec_driver_sql(
            "update admin_act set arguments = '{\"removed\": true}' where command = 'system add'"
        )
        invented = replace(act, id=uuid4())
        insert_admin_action(connection, invented)
    _look(old, AT - DAY)
    record_daily_digests(old, SEALER, now=AT + DAY)
    with old.begin() as connection:
        connection.execute(sa.delete(READING))
    found = check_consistency(old, DiskBodyStore(tmp_path / "bodies"), SEALER)
    assert sorted((finding.invariant, finding.what) for finding in found) == [
        ("I8", "act-changed"),
        ("I8", "act-changed"),
        ("I8", "act-without-evidence"),
        ("I8", "readings-changed"),
    ]


def test_a_person_is_told_what_is_held_why_and_how_long(with_reader: CommandLine) -> None:
    with_reader("thu", "search", "nguyễn", "văn", "an")
    words = ("admin", "personal-data", "Nguyễn Văn An", "--account", "thu", "--email", "A@b.vn")
    assert with_reader.refusal("lan", *words, "--why", "đơn").facts["role"] == "keeper"
    held = {
        lang: with_reader.done("hoa", "--lang", lang, *words, "--why", "đơn 12/2026")
        for lang in ("en", "vi")
    }
    for rows in held.values():
        # The last row counts the one document, whose content this installation does not have.
        assert [row["records"] for row in rows] == [1, 0, 1, 0, 1, 0, 1, 0, 0, 0, 0, 1]
    kept = {row["kept"] for row in held["en"]}
    assert kept == {"no time limit", "1826 days", "until the content's retention period ends"}
    for en, vi in zip(held["en"], held["vi"], strict=True):
        assert en["what"] != vi["what"]
        assert en["purpose"] != vi["purpose"]
