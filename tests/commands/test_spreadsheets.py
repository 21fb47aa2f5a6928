"""Spreadsheet programs do not run text in the axis's CSV files as formulas."""

from __future__ import annotations

import csv
import io
import subprocess
import sys
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import IO

import click
import openpyxl
import pytest
from click.testing import CliRunner
from hypothesis import example, given
from hypothesis import strategies as st

from axis.commands.support.output import add_output_format_options, print_rows
from axis.delivery.transport.states import DeliveryState
from axis.directory.change import DirectoryFacts
from axis.directory.exporting import export_offices
from axis.directory.importing import plan_office_import
from axis.directory.snapshot import Directory
from axis.formats.writing import create_workbook, unescape_csv_cell, write_csv, write_sheet
from axis.services.deliveries.reconciliation import (
    DeliveredDocument,
    find_discrepancies,
    read_register,
)
from axis.services.reports.statistics.feed import FEED_COLUMNS, Row, format_statistics_csv

BEGINS = ("=1+1", "-1+1", "+84 24 38 000 000", "@SUM(1)", "\t=1", "\r1", "\uff1d1", "'=1")


def cells_of(text: str) -> list[list[str]]:
    return list(csv.reader(io.StringIO(text, newline="")))


@pytest.mark.parametrize("text", BEGINS)
def test_a_text_that_looks_like_a_formula_stays_text_in_csv(text: str) -> None:
    @click.command
    @add_output_format_options
    def command(as_json: bool) -> None:
        print_rows([{"subject": text, "change": -2}], as_json=as_json, columns=("subject",))

    assert cells_of(CliRunner().invoke(command, ["--csv"]).stdout)[1] == [f"'{text}", "-2"]
    counts = dict.fromkeys(FEED_COLUMNS[5:], 0)
    row = Row(hour="2026-11-20T03:00Z", level="", office="H1", name=text, type="", **counts)
    assert f"'{text}" in cells_of(format_statistics_csv([row]).decode())[1]


@given(st.text(st.sampled_from("'=+-@\t\r\n a1,;\"")))
@example("V/v họp;=HYPERLINK(A1)")
def test_csv_is_read_back_as_it_was_written(text: str) -> None:
    file = io.StringIO(newline="")
    write_csv(file, [["x", text]])
    ((_, cell),) = cells_of(file.getvalue())
    assert not cell.startswith(tuple("=+-@\t\r\n"))
    assert unescape_csv_cell(cell) == text
    # Where lists are separated by semicolons, Excel divides the lines there.
    parts = chain(*csv.reader(file.getvalue().splitlines(), delimiter=";"))
    assert not any(part.startswith(tuple("=+-@\t")) for part in parts)


def test_exported_offices_are_imported_as_they_were() -> None:
    now = datetime(2026, 11, 20, tzinfo=UTC)
    text = (
        "code,name,level,phone\n"
        "H1,- UBND xã Một,commune,+84 24 38 000 000\n"
        "H2,'Hai',commune,024 38 000 000\n"
    )
    empty = Directory.build(0, DirectoryFacts())
    country = empty.advance(plan_office_import(empty, text.encode(), now, source="a").change, 1)
    exported = export_offices(country, now)
    assert exported.startswith(b"\xef\xbb\xbf")  # Excel shows the right letters
    assert b"H1,'- UBND" in exported
    assert b"'+84 24" in exported
    again = empty.advance(plan_office_import(empty, exported, now, source="b").change, 1)
    assert export_offices(again, now) == exported
    workbook = export_offices(country, now, as_workbook=True)
    third = empty.advance(plan_office_import(empty, workbook, now, source="c").change, 1)
    assert export_offices(third, now) == exported
    offices = [again.find(code, now) for code in ("H1", "H2")]
    assert [office and office.name for office in offices] == ["- UBND xã Một", "'Hai'"]


def test_a_register_may_have_been_written_by_the_axis() -> None:
    file = io.StringIO(newline="")
    write_csv(file, [["document_id"], ["-7/BC"]])
    given_ = DeliveredDocument(
        delivery_id="d",
        sha256="s",
        document_id="-7/BC",
        sign=None,
        address="H1",
        state=DeliveryState.CONFIRMED,
    )
    assert find_discrepancies(read_register(file.getvalue().encode(), source="")[0], [given_]) == []


def test_a_list_saved_to_a_file_opens_in_excel_and_a_pipe_stays_plain(tmp_path: Path) -> None:
    def printed(out: int | IO[bytes]) -> bytes:
        code = (
            "from axis.commands.support.output import _print_csv\n"
            "_print_csv([{'name': 'Xã Đồi'}], ['name'])"
        )
        done = subprocess.run([sys.executable, "-c", code], stdout=out, check=True)
        return done.stdout or b""

    plain = "name\nXã Đồi\n".encode()
    assert printed(subprocess.PIPE) == plain
    path = tmp_path / "list.csv"
    with path.open("wb") as file:
        printed(file)
    assert path.read_bytes() == b"\xef\xbb\xbf" + plain


@pytest.mark.parametrize("constant_memory", [False, True])
def test_text_that_looks_like_rich_text_markup_stays_text(constant_memory) -> None:
    file = io.BytesIO()
    with create_workbook(file, constant_memory=constant_memory) as book:
        write_sheet(book, "A", ["Tên"], [["<r>a&b</r>"]])
    assert openpyxl.load_workbook(file)["A"]["A2"].value.strip() == "<r>a&b</r>"


def test_a_workbook_has_filters_and_text_that_stays_text() -> None:
    file = io.BytesIO()
    with create_workbook(file) as book:
        write_sheet(book, "Danh sách", ["Mã", "Tên"], [["00025", "=1+1"], ["1", "x" * 40]])
    sheet = openpyxl.load_workbook(file)["Danh sách"]
    assert [cell.value for cell in sheet[2]] == ["00025", "=1+1"]
    assert sheet["B2"].data_type == "s"
    assert sheet.auto_filter.ref == "A1:B3"
    assert sheet.freeze_panes == "A2"
    assert sheet.column_dimensions["B"].width > 30
