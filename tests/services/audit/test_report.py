"""The auditor's report has the right counts for all offices and for one province."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta
from io import BytesIO
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from lxml import html
from openpyxl import load_workbook
from pypdf import PdfReader

from axis.delivery.model.values import Delivery, Package
from axis.delivery.tasks.derivation import OfficeTask
from axis.delivery.transport.states import DeliveryState
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.importing import plan_office_import
from axis.directory.scope import build_province_scope
from axis.directory.snapshot import Directory
from axis.errors import AxisError, FaultCategory, Refusal
from axis.ledger.entry import EntrySealer
from axis.services.audit.period_report import create_audit_report
from axis.services.installation.key_files import create_notary_key, create_salt_key
from axis.services.reports.closing import compute_period_report
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.task_loading import iter_tasks
from axis.settings import ConsoleSettings, Settings
from axis.store import ledger
from axis.store.audit_statistics import AuditStatistics, get_local_midnight, select_audit_statistics
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.tables.delivery import DELIVERY
from axis.store.tasks import TaskFilter
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.documents import G22, H41
from tests.support.installation import OFFICES
from tests.support.ledger import sealed
from tests.support.report_rows import delivery, keep

COMMUNE = "000.09.09.H41"
AT = datetime(2026, 7, 1, 18, 0, tzinfo=UTC)  # already 2 July in Vietnam


def record(number: int, **rest: object) -> Package:
    values: dict[str, object] = {
        "id": UUID(int=number),
        "system_id": "s",
        "digest": number.to_bytes(32),
        "size_bytes": 1,
        "door": "test",
        "received_at": AT,
        "decided_at": AT,
        "accepted": True,
        "kind": "document",
        "document_id": f"doc {number}",
    }
    return Package(**(values | rest))  # type: ignore[arg-type]


def complete(number: int, about: Delivery) -> Package:
    ids = {"about_package_id": about.package_id, "about_delivery_id": about.id}
    return record(number, kind="status", status_code="06", sender_office=about.office_id, **ids)


TASKS = [record(n, due_on=date(2026, 7, day)) for n, day in ((1, 3), (3, 1), (5, 2))]
ASSIGNED = [delivery(task, "a") for task in TASKS]
RECORDS = [
    *TASKS,
    complete(2, ASSIGNED[0]),
    complete(4, ASSIGNED[1]),
    record(6, weak="rsa-sha1"),
    record(
        7,
        accepted=False,
        refusal=Refusal(code="signature.missing", fault=FaultCategory.INPUT),
        decided_at=AT - timedelta(days=1),
    ),
    record(8, decided_at=AT - timedelta(days=40)),
]


def load_tasks(connection: sa.Connection) -> list[OfficeTask]:
    later = AT + timedelta(days=9)
    return list(iter_tasks(connection, TaskFilter(), as_of=later, lineage_of=lambda key: {key}))


def counted(engine: sa.Engine) -> AuditStatistics:
    keep(engine, *RECORDS, *ASSIGNED)
    with transaction(engine) as connection:
        return select_audit_statistics(
            connection,
            get_local_midnight(date(2026, 7, 1)),
            get_local_midnight(date(2026, 7, 4)),
            AT + timedelta(days=10),
            tasks=load_tasks(connection),
        )


def test_the_figures_are_those_of_the_period_by_the_clock_of_vietnam(engine: sa.Engine) -> None:
    figures = counted(engine)
    assert figures.days == {date(2026, 7, 1): (0, 1), date(2026, 7, 2): (6, 0)}
    assert figures.refusals == {"signature.missing": 1}
    assert figures.weak == {"rsa-sha1": 1}
    assert (figures.due_kept, figures.due_missed) == (1, 2)


@pytest.fixture
def settings(sqlite_engine: sa.Engine, tmp_path: Path) -> Settings:
    """A central office sent a circular to a province, which completed it and had one refusal."""
    settings = Settings(home=str(tmp_path), console=ConsoleSettings(operator="Cục Vận hành"))
    create_notary_key(settings.path(settings.notary.key))
    create_salt_key(settings.path(settings.notary.salt_key))
    long_ago = AT - timedelta(days=100)
    update_directory(
        sqlite_engine,
        lambda known: plan_office_import(known, OFFICES.encode(), long_ago, source="test"),
        kind="import",
        by="test",
        at=long_ago,
    )
    central, province, commune = (
        load(sqlite_engine).require_office(code, AT).office_id for code in (G22, H41, COMMUNE)
    )
    circular = record(1, sender_office=central, due_on=date(2026, 7, 3))
    refusal = Refusal(code="signature.missing", fault=FaultCategory.INPUT)
    keep(
        sqlite_engine,
        circular,
        delivery(circular, province, 0, state=DeliveryState.CONFIRMED, confirmed_at=AT),
        delivery(circular, commune, 1, state=DeliveryState.HELD, held_reason="no-system"),
    )
    others = [
        complete(2, delivery(circular, province)),
        record(3, sender=COMMUNE, accepted=False, refusal=refusal),
        record(4, sender="no such code", accepted=False, refusal=refusal),
    ]
    keep(sqlite_engine, *others)
    with transaction(sqlite_engine) as connection:
        ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), 5))
    sequence_pending_entries(sqlite_engine, settings)
    return settings


def load(engine: sa.Engine) -> Directory:
    with transaction(engine) as connection:
        return load_directory(connection)


def create(engine: sa.Engine, settings: Settings, form: str, **options: Any) -> bytes:
    options = {"begin": date(2026, 7, 1), "end": date(2026, 7, 31), "lang": "en"} | options
    now = AT + timedelta(days=40)
    return create_audit_report(engine, settings, form=form, why="monthly", now=now, **options)


def read_summary(page: bytes) -> list[list[int]]:
    rows = html.fromstring(page).xpath("(//table)[1]/tbody/tr")
    return [[int(cell.text) for cell in row[2:]] for row in rows]


def test_summary_counts_packages_for_senders_and_deliveries_for_recipients(
    sqlite_engine: sa.Engine, settings: Settings
) -> None:
    page = create(sqlite_engine, settings, "html")
    central, province, unidentified, total = read_summary(page)
    assert central == [1, 0, 0, 0, 0, 0]
    assert province == [1, 1, 2, 1, 1, 0]
    assert unidentified == [0, 1, 0, 0, 0, 0]
    assert total == [2, 2, 2, 1, 1, 0]
    assert "CỤC VẬN HÀNH" in page.decode()
    assert "no-system" not in page.decode()


def test_incoming_deliveries_are_the_same_figure_as_in_the_monthly_report(
    sqlite_engine: sa.Engine, settings: Settings
) -> None:
    status, letter = record(5, kind="status", status_code="01"), record(6, sender_office="a")
    moved = delivery(letter, "b", 1, state=DeliveryState.REDIRECTED, ended_at=AT)
    keep(sqlite_engine, status, letter, delivery(status, "a"), delivery(letter, "c"), moved)
    monthly = compute_period_report(
        sqlite_engine,
        parse_period(PeriodKind.MONTHLY, "2026-07"),
        now=AT + timedelta(days=40),
        express=timedelta(hours=1),
        days=WorkdayCalendar(),
    )
    total = read_summary(create(sqlite_engine, settings, "html"))[-1]
    assert total[2] == sum(line.tally.came for line in monthly.lines) == 3


def test_limited_report_contains_nothing_of_other_offices(
    sqlite_engine: sa.Engine, settings: Settings
) -> None:
    directory = load(sqlite_engine)
    scope = build_province_scope(directory, directory.require_office(H41, AT).office_id, AT)
    page = create(sqlite_engine, settings, "html", province=H41)
    assert read_summary(page) == [[1, 1, 2, 1, 1, 0]]
    assert create(sqlite_engine, settings, "html", office_ids=scope.office_ids) == page
    book = load_workbook(BytesIO(create(sqlite_engine, settings, "xlsx", province=H41)))
    codes = {row[0].value for row in book["Offices"]}
    assert codes & {G22, H41, COMMUNE} == {H41, COMMUNE}
    assert [cell.value for cell in list(book["Days"])[-1]] == ["02/07/2026", 1, 1]
    nothing = html.fromstring(create(sqlite_engine, settings, "html", office_ids=()))
    assert len(nothing.xpath("//table")) == 1  # only the ledger


def test_due_date_is_met_when_all_recipients_outside_the_scope_have_completed(
    sqlite_engine: sa.Engine, settings: Settings
) -> None:
    central, commune = (load(sqlite_engine).require_office(c, AT).office_id for c in (G22, COMMUNE))

    def count() -> tuple[object, ...]:
        with transaction(sqlite_engine) as connection:
            later = AT + timedelta(days=9)
            figures = select_audit_statistics(
                connection, AT, later, later, includes=central.__eq__, tasks=load_tasks(connection)
            )
        return figures.due_kept, figures.due_missed, figures.deliveries

    with transaction(sqlite_engine) as connection:
        connection.execute(sa.update(DELIVERY).values(state="confirmed", confirmed_at=AT))
    assert count() == (0, 1, {})
    keep(sqlite_engine, complete(9, delivery(record(1), commune)))
    assert count() == (1, 0, {})


def test_reversed_period_is_refused(sqlite_engine: sa.Engine, settings: Settings) -> None:
    with pytest.raises(AxisError) as caught:
        create(sqlite_engine, settings, "html", end=date(2026, 6, 30))
    assert caught.value.code == "report.period-reversed"


def test_command_writes_the_format_of_the_extension(
    sqlite_engine: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AXIS_HOME", settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", str(sqlite_engine.url))

    def run(name: str, *options: str) -> int:
        period = ("--from", "2026-07-01", "--until", "9999-12-31", "--why", "monthly")
        words = ["audit", "report", str(tmp_path / name), *period, *options]
        return CliRunner().invoke(axis, words).exit_code

    assert run("july.html") == 0
    assert "signature.missing" in (tmp_path / "july.html").read_text(encoding="utf-8")
    assert run("july.pdf", "--issuer", "Thanh tra tỉnh", "--signer", "Lê Văn C") == 0
    text = "".join(page.extract_text() for page in PdfReader(tmp_path / "july.pdf").pages)
    assert all(words in text for words in ("signature.missing", "THANH TRA TỈNH", "Lê Văn C"))
    assert run("july.html", "--format", "xlsx") == 0
    assert (tmp_path / "july.html").read_bytes().startswith(b"PK")
    assert run("july.docx") == run("long.pdf", "--issuer", "x" * 201) == 2
    assert not (tmp_path / "july.docx").exists()
