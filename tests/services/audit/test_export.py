"""Exports for auditors are complete and signed, and equal in all formats."""

from __future__ import annotations

import csv
import json
import tracemalloc
from collections.abc import Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from datetime import UTC, date, datetime
from multiprocessing import get_context
from pathlib import Path

import openpyxl
import pyarrow.parquet as pq
import pytest
import sqlalchemy as sa
from click.testing import CliRunner

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import EntrySealer, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.services.accounts.os_account import get_os_account
from axis.services.audit import export
from axis.services.audit.export import export_audit_rows
from axis.services.audit.export_xlsx import XLSX_COLUMNS
from axis.services.audit.formats import ExportLayout
from axis.services.audit.labels import EVENT_LABELS, describe_value
from axis.services.audit.manifest import ExportManifest, load_export_signer, verify_export
from axis.services.audit.rows import EXPORT_COLUMNS, READABLE_COLUMNS, ExportFilter, ExportRow
from axis.services.installation.key_files import create_notary_key, create_salt_key
from axis.services.ledger.checkpoints import get_latest_checkpoint
from axis.services.status.timeline import TEXTS_BY_REASON
from axis.settings import Settings
from axis.store import ledger
from axis.store.engine import open_engine, transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.packages import insert_packages
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.ledger import entry, package, sealed

AT = datetime(2026, 11, 21, 20, 0, tzinfo=UTC)
SIZE = 500
SEALER = EntrySealer(b"k" * 32)
COLUMNS = {**EXPORT_COLUMNS, **READABLE_COLUMNS}
WHY = ("--why", "12/QĐ-TTr")


@pytest.fixture
def settings(tmp_path: Path) -> Settings:
    settings = Settings(home=str(tmp_path / "home"))
    create_notary_key(settings.path(settings.notary.key))
    create_salt_key(settings.path(settings.notary.salt_key))
    return settings


@pytest.fixture
def filled(engine: sa.Engine, settings: Settings) -> sa.Engine:
    """A log of 500 acceptances and one refusal; one package is in the records."""
    refused = SEALER.seal(
        entry(1_000, LedgerEvent.SUBMISSION_REJECTION, reason="signature.missing", document="=1+1")
    )
    record = Package(
        id=package(7),
        system_id="vpcp",
        digest=bytes(32),
        size_bytes=1,
        door="test",
        received_at=AT,
        decided_at=AT,
        accepted=True,
        kind="document",
        document_id="000.00.00.G22,2026/11/21,7/VPCP-TTĐT",
        sign="7/VPCP-TTĐT",
        sender="000.00.00.G22",
    )
    with transaction(engine) as connection:
        insert_packages(connection, [record])
        ledger.append_ledger_entries(connection, [*sealed(SEALER, SIZE - 1), refused])
    sequence_pending_entries(engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    return engine


def make(
    engine: sa.Engine,
    settings: Settings,
    folder: Path,
    form: str,
    part_rows: int = 10**6,
    **choice: object,
) -> ExportManifest:
    manifest, key = export_audit_rows(
        engine,
        settings,
        folder,
        ExportFilter(**choice),  # type: ignore[arg-type]
        why=WHY[1],
        form=form,
        now=AT,
        part_rows=part_rows,
    )
    assert verify_export(folder, key) == manifest
    return manifest


def read(folder: Path, form: str) -> Iterator[list[str]]:
    """Yield the rows of CSV, JSONL or Parquet files as texts, by code that did not write them."""
    for path in sorted(folder.glob(f"part-*.{form}")):
        match form:
            case "csv":
                with path.open(encoding="utf-8-sig", newline="") as file:
                    heading, *rows = csv.reader(file)
                assert heading == list(COLUMNS.values())
                yield from ([cell.removeprefix("'") for cell in row] for row in rows)
            case "jsonl":
                for line in path.read_text(encoding="utf-8").splitlines():
                    row = json.loads(line)
                    assert list(row) == [*sorted(EXPORT_COLUMNS), *READABLE_COLUMNS]
                    yield [_text(row[name]) for name in COLUMNS]
            case _:
                table = pq.read_table(path)
                assert table.schema.names == list(COLUMNS)
                assert table.schema.field("sign").metadata == {b"title": "Số, ký hiệu".encode()}
                yield from ([_text(row[name]) for name in COLUMNS] for row in table.to_pylist())


def read_workbook(path: Path) -> list[dict[str, object]]:
    """Return the rows below the headings of a workbook."""
    rows = openpyxl.load_workbook(path).worksheets[0].iter_rows(values_only=True)
    return [dict(zip(XLSX_COLUMNS, row, strict=True)) for row in rows if isinstance(row[0], int)]


def _text(value: object) -> str:
    return "" if value is None else str(value)


def test_every_form_says_the_same(filled: sa.Engine, settings: Settings, tmp_path: Path) -> None:
    exported = {}
    for form in ("csv", "jsonl", "parquet"):
        assert make(filled, settings, tmp_path / form, form).rows == SIZE
        exported[form] = list(read(tmp_path / form, form))
    assert exported["csv"] == exported["jsonl"] == exported["parquet"]
    rows = [dict(zip(COLUMNS, row, strict=True)) for row in exported["csv"]]
    assert rows[7]["sign"] == "7/VPCP-TTĐT"
    assert rows[7]["sender"] == "000.00.00.G22"
    assert rows[7]["proof"] == "2026/7"
    assert rows[-1]["reason"] == "signature.missing"
    assert make(filled, settings, tmp_path / "xlsx", "xlsx").rows == SIZE
    shared = [name for name in XLSX_COLUMNS if name != "sender_name"]
    assert [
        [_text(row[name]) for name in shared]
        for row in read_workbook(tmp_path / "xlsx" / "part-00000.xlsx")
    ] == [[row[name] for name in shared] for row in rows]


def test_every_event_and_reason_has_a_label() -> None:
    assert set(EVENT_LABELS) == set(LedgerEvent)
    assert all(describe_value("reason", reason, "vi") != reason for reason in TEXTS_BY_REASON)


@pytest.mark.parametrize("form", export.EXPORT_WRITERS)
def test_what_ends_the_rows_reaches_the_caller(tmp_path: Path, form: str) -> None:
    def rows() -> Iterator[ExportRow]:
        yield dict.fromkeys(COLUMNS)
        raise DatabaseUnavailableError(reason="gone")

    with pytest.raises(DatabaseUnavailableError):
        export.EXPORT_WRITERS[form](tmp_path / "part", rows(), ExportLayout(lang="vi"))


def test_a_cell_is_never_a_formula(filled: sa.Engine, settings: Settings, tmp_path: Path) -> None:
    make(filled, settings, tmp_path / "csv", "csv")
    last = (tmp_path / "csv" / "part-00000.csv").read_text(encoding="utf-8-sig").splitlines()[-1]
    assert ",'=1+1," in last
    make(filled, settings, tmp_path / "xlsx", "xlsx")
    book = openpyxl.load_workbook(tmp_path / "xlsx" / "part-00000.xlsx")
    assert {cell.data_type for row in book.active.iter_rows() for cell in row} <= {"s", "n", "d"}  # type: ignore[union-attr]


@pytest.mark.parametrize(
    ("choice", "rows"),
    [
        ({"offices": frozenset(["000.00.00.G22"])}, 500),
        ({"offices": frozenset(["000.00.00.H99"])}, 0),
        ({"event": "SubmissionRejection"}, 1),
        ({"document": "7/VPCP-TTĐT"}, 1),
        ({"document": "000.00.00.G22,2026/11/21,7/VPCP-TTĐT"}, 1),
        ({"begin": date(2026, 11, 22), "end": date(2026, 11, 22)}, 500),
        ({"begin": date(2026, 11, 23)}, 0),
        ({"end": date(2026, 11, 21)}, 0),
        ({"begin": date.min, "end": date.max}, 500),
        ({"state": "routed"}, 0),
        ({"kind": "document"}, 1),
        ({"kind": "status"}, 0),
    ],
)
def test_only_what_was_chosen_is_exported(
    filled: sa.Engine, settings: Settings, tmp_path: Path, choice: dict[str, object], rows: int
) -> None:
    manifest = make(filled, settings, tmp_path / "out", "jsonl", **choice)
    assert manifest.rows == rows
    assert len(list(read(tmp_path / "out", "jsonl"))) == rows


def test_parts_together_are_the_whole(
    filled: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    for part_rows, files in ((100, 5), (499, 2), (500, 1), (150, 4)):
        folder = tmp_path / str(part_rows)
        manifest = make(filled, settings, folder, "jsonl", part_rows)
        assert len(manifest.files) == files
        assert [row[1] for row in read(folder, "jsonl")] == [str(n) for n in range(SIZE)]


def interrupt(
    engine: sa.Engine, settings: Settings, folder: Path, form: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Begin an export with parts of 120 rows, and interrupt it in the third part."""
    real = export.EXPORT_WRITERS[form]

    def write(path: Path, rows: Iterable[ExportRow], layout: ExportLayout) -> None:
        real(path, rows, layout)
        if path.name.startswith(".part-00002"):
            raise KeyboardInterrupt

    with monkeypatch.context() as patch:
        patch.setattr(export, "EXPORT_WRITERS", {form: write})
        with pytest.raises(KeyboardInterrupt):
            make(engine, settings, folder, form, 120)


def test_an_interrupted_export_resumes_although_the_ledger_has_grown(
    filled: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    whole = make(filled, settings, tmp_path / "whole", "csv", 120)
    interrupt(filled, settings, tmp_path / "out", "csv", monkeypatch)
    kept = (tmp_path / "out" / "part-00001.csv").stat().st_ino
    sequence_pending_entries(filled, settings, now=lambda: AT, elapsed=lambda: 0.0)
    assert get_latest_checkpoint(filled).size > whole.size
    with pytest.raises(AxisError, match=r"^audit\.other-export"):
        make(filled, settings, tmp_path / "out", "csv", 100)
    assert make(filled, settings, tmp_path / "out", "csv", 120) == whole
    assert (tmp_path / "out" / "part-00001.csv").stat().st_ino == kept


def test_an_export_that_was_begun_without_readable_columns_ends_without_them(
    filled: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    interrupt(filled, settings, tmp_path / "out", "jsonl", monkeypatch)
    path = tmp_path / "out" / ".progress.json"
    state = json.loads(path.read_bytes())
    path.write_text(json.dumps({name: state[name] for name in ("identity", "files")}))
    assert make(filled, settings, tmp_path / "out", "jsonl", 120).rows == SIZE
    last = (tmp_path / "out" / "part-00004.jsonl").read_bytes().splitlines()[-1]
    assert list(json.loads(last)) == sorted(EXPORT_COLUMNS)
    assert encode_canonical(json.loads(last)) == last


def test_a_period_includes_entries_that_were_appended_late(
    filled: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    times = ("01T16:59:59.999", "01T17:00:00", "05T12:00:00", "02T16:59:59.999", "02T17:00:00")
    late = [
        SEALER.seal(entry(2_000 + number, at=datetime.fromisoformat(f"2026-10-{time}Z")))
        for number, time in enumerate(times)
    ]
    with transaction(filled) as connection:
        ledger.append_ledger_entries(connection, late)
    sequence_pending_entries(filled, settings, now=lambda: AT, elapsed=lambda: 0.0)
    day = date(2026, 10, 2)
    make(filled, settings, tmp_path / "out", "csv", begin=day, end=day)
    column = list(COLUMNS).index("local_time")
    found = [row[column] for row in read(tmp_path / "out", "csv")]
    assert found == ["2026-10-02 00:00:00", "2026-10-02 23:59:59"]


def test_a_period_of_last_year_is_read_from_the_ledger_of_that_year(
    filled: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    january = datetime(2027, 1, 4, tzinfo=UTC)
    with transaction(filled) as connection:
        ledger.append_ledger_entries(connection, [SEALER.seal(entry(2_000, at=january))])
    sequence_pending_entries(filled, settings, now=lambda: january, elapsed=lambda: 0.0)
    assert get_latest_checkpoint(filled).log == 2027
    assert make(filled, settings, tmp_path / "old", "csv", end=date(2026, 12, 31)).rows == SIZE
    assert "2027" in make(filled, settings, tmp_path / "new", "csv", end=date.max).origin


@pytest.mark.slow
def test_the_commands_read_the_logs_of_a_period_after_new_year(
    filled: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    january = datetime(2027, 1, 4, tzinfo=UTC)
    with transaction(filled) as connection:
        ledger.append_ledger_entries(connection, [SEALER.seal(entry(2_000, at=january))])
    sequence_pending_entries(filled, settings, now=lambda: january, elapsed=lambda: 0.0)
    monkeypatch.setenv("AXIS_HOME", settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", filled.url.render_as_string(hide_password=False))

    def run(command: str, name: str, *words: str) -> None:
        result = CliRunner().invoke(axis, ["audit", command, str(tmp_path / name), *words, *WHY])
        assert result.exit_code == 0, result.output

    for name, words, logs in (
        ("all", (), [2026, 2027]),
        ("new", ("--from", "2027-01-01"), [2027]),
        ("old", ("--until", "2026-12-31"), [2026]),
        ("one", ("--log", "2026"), [2026]),
    ):
        run("export", name, *words)
        assert json.loads((tmp_path / name / "manifest.json").read_bytes())["logs"] == logs
    run("report", "old.html", "--from", "2026-01-01", "--until", "2026-12-31")
    root = get_latest_checkpoint(filled, 2026).root
    assert root.hex() in (tmp_path / "old.html").read_text("utf-8")


def test_another_export_is_not_mixed_into_the_folder(
    filled: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    make(filled, settings, tmp_path / "out", "csv")
    with pytest.raises(AxisError) as refused:
        make(filled, settings, tmp_path / "out", "csv")
    assert refused.value.code == "audit.other-export"


@pytest.mark.parametrize("name", ["part-00001.csv", "manifest.json", "manifest.note"])
def test_a_changed_or_missing_file_is_found(
    filled: sa.Engine, settings: Settings, tmp_path: Path, name: str
) -> None:
    key = load_export_signer(settings, 2026)
    folder = tmp_path / "out"
    make(filled, settings, folder, "csv", 300)
    content = (folder / name).read_bytes()
    (folder / name).write_bytes(content.replace(b"1", b"2", 1))
    with pytest.raises(AxisError) as refused:
        verify_export(folder, key.verifier)
    assert refused.value.code in {"audit.export-damaged", "ledger.note-signature"}
    (folder / name).unlink()
    with pytest.raises(AxisError) as refused:
        verify_export(folder, key.verifier)
    assert refused.value.code == "audit.export-damaged"


def test_the_export_is_itself_on_the_record(
    filled: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    make(filled, settings, tmp_path / "out", "csv")
    sequence_pending_entries(filled, settings, now=lambda: AT, elapsed=lambda: 0.0)
    with transaction(filled) as connection:
        last = ledger.find_entry_by_index(connection, 2026, SIZE)
    assert last is not None
    leaf = parse_leaf(last.leaf)
    assert leaf.event == LedgerEvent.LEDGER_EXPORT
    assert isinstance(leaf.facts, dict)
    assert leaf.facts["rows"] == SIZE
    opened = verify_entry_opening(last.leaf, last.salt, last.opening)
    assert (opened["who"], opened["why"]) == (get_os_account(), WHY[1])


def test_the_commands_write_and_verify(
    sqlite_engine: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with transaction(sqlite_engine) as connection:
        ledger.append_ledger_entries(connection, sealed(SEALER, 20))
    sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    monkeypatch.setenv("AXIS_HOME", settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", str(sqlite_engine.url))
    out = str(tmp_path / "out")
    made = CliRunner().invoke(axis, ["audit", "export", out, "--format", "xlsx", "--json", *WHY])
    assert made.exit_code == 0, made.output
    answer = json.loads(made.stdout)
    assert answer["rows"] == 20
    good = CliRunner().invoke(axis, ["audit", "verify", out, "--key", answer["key"], "--json"])
    assert json.loads(good.stdout)["good"] is True


def test_the_export_command_takes_a_branch_and_names_offices(
    sqlite_engine: sa.Engine, settings: Settings, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with transaction(sqlite_engine) as connection:
        ledger.append_ledger_entries(connection, sealed(SEALER, 20))
    sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
    monkeypatch.setenv("AXIS_HOME", settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", str(sqlite_engine.url))

    def run(*words: str) -> int:
        return CliRunner().invoke(axis, list(words)).exit_code

    offices = tmp_path / "offices.csv"
    offices.write_text(
        "code,name,level,parent_code,valid_from,other_codes\n"
        "000.00.00.G22,Văn phòng Chính phủ,central,,,\nH44,Tỉnh Phú Thọ,provincial,,,\n",
        encoding="utf-8",
    )
    assert run("office", "import", str(offices)) == 0
    rows = {}
    for code in ("000.00.00.G22", "H44"):
        out = tmp_path / code
        assert run("audit", "export", str(out), "--branch", code, *WHY) == 0
        manifest = json.loads((out / "manifest.json").read_text(encoding="utf-8"))
        assert manifest["choice"]["branch"].startswith(f"{code}: 1 offices, sha256:")
        rows[code] = manifest["rows"]
    assert rows == {"000.00.00.G22": 20, "H44": 0}
    for lang in ("en", "vi"):
        event = EVENT_LABELS[entry(0).event].in_language(lang)
        assert run("--lang", lang, "audit", "export", str(tmp_path / f"{lang}.xlsx"), *WHY) == 0
        row = read_workbook(tmp_path / f"{lang}.xlsx" / "part-00000.xlsx")[0]
        local_time = entry(0).at.astimezone(VIETNAM_TIMEZONE).replace(tzinfo=None, microsecond=0)
        assert (row["local_time"], row["event_label"]) == (local_time, event)
        assert row["sender_name"] == "Văn phòng Chính phủ"
    reversed_days = ("--from", "2026-11-02", "--until", "2026-11-01")
    assert run("audit", "export", str(tmp_path / "none"), *reversed_days, *WHY) == 2
    assert run("audit", "export", str(tmp_path / "none"), "--branch", "H99", *WHY) == 1
    assert run("audit", "export", str(tmp_path / "none"), "--at", "2026-01-01", *WHY) == 2


def peak(url: str, settings: Settings, folder: Path) -> int:
    """Return the most memory that an export takes in this process, in bytes."""
    engine = open_engine(url)
    try:
        make(engine, settings, folder / "warm", "jsonl", 5_000)  # what is loaded only once
        tracemalloc.start()
        make(engine, settings, folder / "measured", "jsonl", 5_000)
        return tracemalloc.get_traced_memory()[1]
    finally:
        engine.dispose()


@pytest.mark.slow
@pytest.mark.system
def test_memory_does_not_grow_with_the_log(
    sqlite_engine: sa.Engine, settings: Settings, tmp_path: Path
) -> None:
    """Four times the entries take the same memory: two chunks of 2,000 of them, and no more."""
    most = []
    for start, stop in ((0, 6_000), (6_000, 24_000)):
        with transaction(sqlite_engine) as connection:
            ledger.append_ledger_entries(connection, sealed(SEALER, stop - start, start))
        sequence_pending_entries(sqlite_engine, settings, now=lambda: AT, elapsed=lambda: 0.0)
        # In a process of its own, where no other test takes memory.
        with ProcessPoolExecutor(1, mp_context=get_context("spawn")) as pool:
            measured = pool.submit(peak, str(sqlite_engine.url), settings, tmp_path / str(stop))
            most.append(measured.result())
    assert most[1] < most[0] * 1.2


def test_the_days_of_an_export_are_those_of_vietnam() -> None:
    day = ExportFilter(begin=date(2026, 11, 22), end=date(2026, 11, 22))
    times = ("21T16:59:59", "21T17:00:00", "22T16:59:59", "22T17:00:00")
    rows = [dict.fromkeys(EXPORT_COLUMNS, "") | {"time": f"2026-11-{time}Z"} for time in times]
    assert [day.matches(row) for row in rows] == [False, True, True, False]
