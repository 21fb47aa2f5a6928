"""A table over a limit is refused at once, and below the limits its cost grows with its size."""

import io
import random
import time
import zipfile
from collections import Counter
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial

import openpyxl
import pytest

from axis.directory.change import DirectoryFacts
from axis.directory.errors import DirectoryRefusedError
from axis.directory.importing import plan_office_import
from axis.directory.snapshot import Directory
from axis.directory.succession import plan_reorganisation_file
from axis.errors import AxisError
from axis.formats import isolation, reading
from axis.formats.problems import MAX_ERRORS, TableErrorCollector
from axis.formats.table_limits import MAX_CELL_CHARS, MAX_ROWS
from axis.services.offices.changes import import_offices
from axis.store.directory_changes import ChangeGuard, update_directory
from tests.support.memory import measure_peak_bytes

EMPTY, NOW = Directory.build(0, DirectoryFacts()), datetime(2025, 12, 1, tzinfo=UTC)
OFFICE_HEADER = "code,name,level,parent_code,other_codes,valid_from,valid_to"
PLAN_HEADER = "kind,from,to,effective,legal_basis,subunits"
PIECES = (
    *"()\"'=;, \t-/.:?#a1đ", "ngày ", "tháng", "day", " và ", "a=", "\u0301", "\u200b", "Ã", "H1.1"
)  # fmt: skip


def list_codes(data):
    problems = TableErrorCollector()
    reading.read_uploaded_table(data, problems, required=("code",))
    return [problem.code for problem in problems.sorted()]


def build_shared_string_workbook(length, rows):
    """Return a small workbook in which every cell refers to one long text."""
    cells = "".join(f'<row r="{n}"><c r="A{n}" t="s"><v>0</v></c></row>' for n in range(1, rows))
    return build_workbook(cells, length)


def build_workbook(cells, length=1):
    book, plain, packed = openpyxl.Workbook(), io.BytesIO(), io.BytesIO()
    book.active["A1"] = "x" * length
    book.save(plain)
    space = "http://schemas.openxmlformats.org/spreadsheetml/2006/main"
    parts = {
        "xl/worksheets/sheet1.xml": f'<worksheet xmlns="{space}"><sheetData>{cells}</sheetData></worksheet>',  # noqa: E501
        "xl/sharedStrings.xml": f'<sst xmlns="{space}"><si><t>{"x" * length}</t></si></sst>',
    }
    with zipfile.ZipFile(plain) as old, zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as new:
        for name, content in ({name: old.read(name) for name in old.namelist()} | parts).items():
            new.writestr(name, content)
    return packed.getvalue()


@pytest.mark.slow_after(4)
@pytest.mark.parametrize(
    ("build", "code"),
    [
        (lambda: b"(" * 30_000, "table.long-cell"),
        (lambda: b'code\n"' + b"a," * MAX_CELL_CHARS + b'"\n', "table.long-cell"),
        (lambda: b"code\n" + b"1\n" * 50 + b'"' + b"a," * MAX_CELL_CHARS + b'"', "table.long-cell"),
        (lambda: b"code\n" + b"1," * 20_000, "table.too-much"),
        (lambda: b"code\n" + b"1\n" * MAX_ROWS, "table.too-much"),
        (lambda: b"code\nx" + b"," * 6_000_000, "table.too-much"),
        (lambda: b"x" + b";" * 200_000, "table.too-much"),
        (lambda: b"code\n" + (b'"\n"' + b"," * 10_000) * 20, "table.too-much"),
        (lambda: b"code\n" + b"\n" * 600_000 + b"1", "table.too-much"),
        (partial(build_workbook, "<row><c><v>1</v></c></row>" * 300_000), "table.too-much"),
        (partial(build_workbook, f"<row>{'<c/>' * 3_000_000}</row>"), "table.empty-rows"),
        (partial(build_shared_string_workbook, 32_000, 100), "table.long-cell"),
        (partial(build_shared_string_workbook, 4_000, 12_000), "table.too-much"),
        (partial(build_shared_string_workbook, 32_000, 20_000), "table.too-large"),
    ],
)
def test_a_table_over_a_limit_costs_the_caller_no_memory(build, code):
    data = build()

    def refuse():
        assert list_codes(data) == [code]

    assert measure_peak_bytes(refuse) < 5_000_000 + 2 * len(data)


def test_a_cell_of_the_greatest_length_is_read():
    assert list_codes(b'code\n"' + b"a" * MAX_CELL_CHARS + b'"\n') == []


def test_empty_rows_below_a_table_do_not_count():
    assert list_codes(b"code\n1\n" + b",,,,,,,,,,\r\n" * 600_000) == []


def list_import_errors(rows):
    with pytest.raises(DirectoryRefusedError) as raised:
        plan_office_import(EMPTY, f"{OFFICE_HEADER}\n{rows}".encode(), NOW, source="list")
    return Counter(problem.code for problem in raised.value.problems)


@pytest.mark.parametrize("row", ["H1,A,central", "H1,A,x", "H1,,central", "a/b,A,central"])
def test_checking_stops_at_the_limit_of_errors(row):
    errors = list_import_errors(f"{row}\n" * (MAX_ERRORS + 100))
    assert (errors["table.many-errors"], errors.total()) == (1, MAX_ERRORS + 1)


def test_other_codes_are_limited_in_a_row_and_in_the_table():
    row = f"H1,A,central,,{'qd20:a ' * 500}\n"
    assert list_import_errors(row * 3) == {"directory.unknown-value": 3}
    assert list_import_errors(row * 1001) == {"table.too-much": 1}


def test_a_parser_that_takes_too_much_memory_ends_alone():
    with pytest.raises(AxisError, match=r"table\.too-large"):
        isolation.run_isolated(partial(bytearray, 2 * isolation.MAX_MEMORY_BYTES))


def test_a_list_is_parsed_before_the_transaction_begins(sqlite_engine, monkeypatch):
    connections, run = [], reading.run_isolated

    def count_connections(parse):
        connections.append(sqlite_engine.pool.checkedout())
        return run(parse)

    monkeypatch.setattr(reading, "run_isolated", count_connections)
    rows = "".join(f"H71.{n},Xã số {n},commune\n" for n in range(300))
    data = f"code,name,level\n{rows}".encode()
    plan, _ = import_offices(sqlite_engine, data, source="list", by="test", now=NOW)
    assert (connections, len(plan.change.list_office_ids())) == ([0], 300)


def test_a_previewed_list_is_planned_before_the_transaction_begins(sqlite_engine):
    connections = []

    def plan(directory):
        connections.append(sqlite_engine.pool.checkedout())
        data = f"code,name,level\nH71.{len(connections)},A,commune".encode()
        return plan_office_import(directory, data, NOW, source="list")

    guard = ChangeGuard(snapshot=EMPTY, check=lambda *_: None)
    for _ in range(2):  # the second time, the snapshot is outdated
        update_directory(sqlite_engine, plan, kind="import", by="test", at=NOW, guard=guard)
    assert connections == [0, 0, 1]


def test_a_plan_cannot_change_one_office_endlessly():
    office = plan_office_import(EMPTY, b"code,name,level\nH71.1,A,commune", NOW, source="list")
    rows = (f"rename,H71.1,Tên {n},{2026 + n}-01-01,NQ" for n in range(3000))
    plan = "\n".join(("kind,from,to,effective,legal_basis", *rows)).encode()
    with pytest.raises(DirectoryRefusedError) as raised:
        plan_reorganisation_file(EMPTY.advance(office.change, 1), plan, source="plan")
    assert [problem.code for problem in raised.value.problems] == ["directory.many-changes"]


def build_table(seed, size):
    """Return a file that repeats one random pattern within a cell, or as columns or rows."""
    rng = random.Random(seed)
    header = rng.choice((OFFICE_HEADER, PLAN_HEADER))
    cells = ["H1.{n}", "Xã", "commune", rng.choice(("", "H1.{m}", "H1.0")), "", "", ""]
    if header == PLAN_HEADER:
        cells = ["merge", "H1.1", "H1.2", "2025-07-01", "NQ", ""]
    pattern, end = "".join(rng.choices(PIECES, k=rng.randint(1, 2))), rng.choice(("", "=", "x"))
    quote = lambda text: '"' + text.replace('"', '""') + '"'  # noqa: E731
    at, shape = rng.randrange(len(cells)), rng.choice(("cell", "cell", "header", "wide", "rows"))
    count = size if shape in {"wide", "rows"} else 10
    if shape == "cell":
        cells[at] = quote("x" + (pattern * size)[: size * 4] + end)
    elif shape == "header":
        header += f",{quote((pattern * size)[: size * 4])}" * 10
    elif shape == "wide":
        header += f",{quote(pattern)}" * size
    elif header == OFFICE_HEADER:
        cells[0] = rng.choice(("H1.{n}", "H1.0", "000.00.00.H01"))
        cells[4:] = rng.choice((["other:c{n}", "", ""], ["", "{y}-01-01", "{y}-06-01"]))
    rows = (",".join(cells).format(n=n, m=n + 1, y=2000 + n) for n in range(count))
    return "\n".join((header, *rows)).encode()


def measure(data):
    plan = partial(plan_office_import, now=NOW) if b"level" in data else plan_reorganisation_file
    started = time.process_time()
    with suppress(DirectoryRefusedError):
        plan(EMPTY, data, source="test")
    return time.process_time() - started


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, 120, 40))
@pytest.mark.system
def test_the_cost_of_a_table_grows_no_faster_than_its_size(first, monkeypatch):
    monkeypatch.setattr(reading, "_MAX_INLINE_BYTES", 1 << 30)  # to measure this process
    for seed in range(first, first + 40):
        small, large = build_table(seed, 60), build_table(seed, 960)
        # A linear parser takes 16 times as long, and a quadratic one 256 times.
        assert any(measure(large) < 50 * measure(small) for _ in range(4)), (seed, small[:300])
