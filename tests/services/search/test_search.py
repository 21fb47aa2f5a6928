"""Documents can be found by number, words without diacritics, office, date and progress."""

from __future__ import annotations

import json
import uuid
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from click.testing import CliRunner

from axis.delivery.transport.progress import DocumentProgress
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.errors import AxisError
from axis.formats.spelling import extract_search_words
from axis.services.documents.history import find_candidate_documents
from axis.services.search import indexing
from axis.services.search.indexing import SearchIndexer
from axis.services.search.queries import search_documents
from axis.store import search
from axis.store.deliveries import insert_deliveries
from axis.store.delivery_filter import DeliveryFilter
from axis.store.delivery_search import select_deliveries
from axis.store.engine import transaction
from axis.store.packages import replace_verdicts
from axis.store.search import DocumentStatusFilter, SearchQuery
from axis.store.search_index import SearchIndexEntry, save_search_index_entries
from axis.store.tables.console import DOCUMENT_SEARCH
from cli import axis
from tests.support.search_documents import NOW, Shelf, _delivery


@pytest.fixture
def shelf(engine: sa.Engine) -> Shelf:
    return Shelf(engine)


def test_words_count_without_marks_and_in_any_order(shelf: Shelf) -> None:
    shelf.put("V/v liên thông văn bản điện tử", "1/VPCP")
    shelf.put("Báo cáo tình hình mưa lũ; hỏa tốc", "2/UBND-VX")
    shelf.put(None, "3/QĐ-BXD")
    assert shelf.fill() == 3
    assert shelf.find("dien tu LIÊN") == ["1/VPCP"]
    assert shelf.find("hoả tốc mưa") == ["2/UBND-VX"]
    assert shelf.find("ubnd vx") == ["2/UBND-VX"]
    assert shelf.find("3 QĐ") == ["3/QĐ-BXD"]
    assert shelf.find("mua nang") == []
    assert shelf.find("đ & | ! ' ( :* --") == []
    assert extract_search_words("Đường  đường", "7816/VPCP-TTĐT") == (
        "duong",
        "7816",
        "vpcp",
        "ttdt",
    )


def test_eth_and_d_with_stroke_are_one_letter(shelf: Shelf) -> None:
    ordinary = "1/QĐ-TTĐT"
    with_eth = "2/Q\u00d0-TT\u00d0T"
    shelf.put("V/v cầu Đò Mẫu", ordinary)
    shelf.put("V/v cầu \u00d0ò Mẫu", with_eth)
    for sign in (ordinary, with_eth):
        for letter in "Đđ\u00d0\u00f0":
            typed = sign.replace("Đ", letter).replace("\u00d0", letter)
            assert shelf.find(typed) == [sign]
            with transaction(shelf.engine) as connection:
                packages = select_deliveries(connection, DeliveryFilter(document=typed), limit=9)
            assert [package.sign for package in packages] == [sign]
            assert [package.sign for package in find_candidate_documents(shelf.engine, typed)] == [
                sign
            ]
    shelf.fill()
    for words in ("cau do mau", "đò mẫu", "\u00d0ò"):
        assert shelf.find(words) == [with_eth, ordinary]


def test_rows_that_were_written_with_an_eth_are_found(shelf: Shelf) -> None:
    package = shelf.put("V/v cầu \u00d0ò Mẫu", "2/TT\u00d0T")
    words = ("v", "cau", "\u00f0o", "mau", "2", "tt\u00f0t")  # as earlier releases kept them
    with transaction(shelf.engine) as connection:
        save_search_index_entries(
            connection,
            [SearchIndexEntry(package_id=package.id, at=package.decided_at, words=words)],
        )
    assert shelf.find("do mau") == [package.sign]
    assert shelf.find("ttdt 2") == [package.sign]
    assert shelf.find("to mau") == []


def test_a_number_is_found_before_its_words_are_written(shelf: Shelf) -> None:
    first = shelf.put("một", "7816/VPCP-TTĐT")
    page = search_documents(shelf.engine, SearchQuery(text=" 7816/VPCP-TTĐT "))
    assert page.only == first.id
    shelf.put("hai", "7816/VPCP-TTĐT", sender="o-other")
    page = search_documents(shelf.engine, SearchQuery(text="7816/VPCP-TTĐT"))
    assert (len(page.named), page.only) == (2, None)
    shelf.fill()
    page = search_documents(shelf.engine, SearchQuery(text="7816/VPCP-TTĐT"))
    assert (len(page.named), len(page.fitting)) == (2, 0)
    third = shelf.put("trả lời công văn 7816/VPCP-TTĐT", "9/BXD")
    shelf.fill()
    page = search_documents(shelf.engine, SearchQuery(text="7816/VPCP-TTĐT"), also_words=True)
    assert [listed.package.id for listed in page.fitting] == [third.id]
    assert search_documents(shelf.engine, SearchQuery(text=str(first.id))).only == first.id
    named = search_documents(
        shelf.engine,
        SearchQuery(text="7816/VPCP-TTĐT", only_of=DocumentScope.for_office("o-other")),
    ).named
    assert [listed.package.subject for listed in named] == ["hai"]


def test_offices_days_and_how_far_narrow_a_search(shelf: Shelf) -> None:
    day = timedelta(days=1)
    shelf.put("họp", "1/A", to=["o-1", "o-2"], state=DeliveryState.HELD, at=NOW)
    shelf.put("họp", "2/A", to=["o-1"], state=DeliveryState.CONFIRMED, at=NOW + day)
    shelf.put("họp", "3/A", sender="o-1", to=["o-3"], state=DeliveryState.ROUTED, at=NOW + 2 * day)
    shelf.put("họp", "4/A", to=[], at=NOW + 3 * day, accepted=False)
    shelf.fill()
    assert shelf.find("hop") == ["4/A", "3/A", "2/A", "1/A"]
    assert shelf.find("hop", office_ids=("o-1",)) == ["3/A", "2/A", "1/A"]
    assert shelf.find(office_ids=("o-2", "o-3")) == ["3/A", "1/A"]
    assert shelf.find(since=NOW + day, until=NOW + 2 * day) == ["2/A"]
    assert shelf.find("hop", standing=DocumentStatusFilter.STUCK) == ["1/A"]
    assert shelf.find("hop", standing=DocumentStatusFilter.UNDER_WAY) == ["3/A"]
    assert shelf.find("hop", standing=DocumentStatusFilter.DELIVERED) == ["2/A"]
    assert shelf.find("hop", standing=DocumentStatusFilter.REFUSED) == ["4/A"]
    assert shelf.find("hop", only_of=DocumentScope.for_office("o-2")) == ["1/A"]
    listed = search_documents(shelf.engine, SearchQuery(text="hop", office_ids=("o-2",))).fitting[0]
    assert (listed.sum, listed.states) == (DocumentProgress.STUCK, {DeliveryState.HELD: 2})


def test_an_office_finds_by_its_own_deliveries_what_others_sent_it(shelf: Shelf) -> None:
    package = shelf.put("họp", "1/A", to=["o-1"], state=DeliveryState.CONFIRMED)
    with transaction(shelf.engine) as connection:
        insert_deliveries(connection, [_delivery(package, 1, "o-2", DeliveryState.HELD)])
    shelf.fill()

    def found(office: str) -> set[DocumentStatusFilter]:
        return {
            key
            for key in DocumentStatusFilter
            if shelf.find("hop", standing=key, only_of=DocumentScope.for_office(office))
        }

    assert found("o-1") == {DocumentStatusFilter.DELIVERED}
    assert found("o-2") == {DocumentStatusFilter.STUCK}
    assert found("o-sender") == {DocumentStatusFilter.STUCK}
    assert shelf.find(office_ids=("o-2",), only_of=DocumentScope.for_office("o-1")) == []
    assert shelf.find(office_ids=("o-sender",), only_of=DocumentScope.for_office("o-1")) == ["1/A"]
    assert shelf.find(office_ids=("o-2",), only_of=DocumentScope.for_office("o-sender")) == ["1/A"]


@pytest.mark.parametrize("size", [2, 3000])
def test_a_province_finds_only_its_part_of_each_document(shelf: Shelf, size: int) -> None:
    offices = frozenset(f"p-{number}" for number in range(size))
    scope = DocumentScope(office_ids=offices, system_ids=frozenset({"own"}))
    shared = shelf.put("họp", "1/A", to=["p-1"], state=DeliveryState.CONFIRMED)
    with transaction(shelf.engine) as connection:
        insert_deliveries(connection, [_delivery(shared, 1, "o-2", DeliveryState.HELD)])
    shelf.put("họp", "2/A", sender="p-0", to=["o-2"], state=DeliveryState.HELD)
    for sign, system in (("3/A", "own"), ("4/A", "s")):
        shelf.put("họp", sign, to=[], accepted=False, sender_office=None, system_id=system)
    foreign = shelf.put("họp", "1/A", sender="o-3", to=["o-2"])
    shelf.fill()

    assert shelf.find("hop", only_of=scope) == shelf.find(only_of=scope) == ["3/A", "2/A", "1/A"]
    assert {key: shelf.find(standing=key, only_of=scope) for key in DocumentStatusFilter} == {
        "under-way": [],
        "stuck": ["2/A"],
        "delivered": ["1/A"],
        "refused": ["3/A"],
    }
    assert shelf.find(office_ids=("o-2",), only_of=scope) == ["2/A"]
    assert shelf.find(office_ids=("o-2", "p-1"), only_of=scope) == ["2/A", "1/A"]
    assert shelf.find(str(foreign.id), only_of=scope) == []
    (named,) = search_documents(shelf.engine, SearchQuery(text="1/A", only_of=scope)).named
    assert (named.package.id, named.states) == (shared.id, {DeliveryState.CONFIRMED: 1})


def test_pages_follow_each_other_without_gaps_also_where_instants_are_equal(shelf: Shelf) -> None:
    signs = [f"{number}/A" for number in range(25)]
    for sign in signs:
        shelf.put("họp giao ban", sign, at=NOW)
    shelf.fill()
    seen, after = [], None
    for _ in range(4):
        page = search_documents(shelf.engine, SearchQuery(text="giao"), after=after, limit=10)
        seen += [listed.package.sign for listed in page.fitting]
        after = page.after
        if after is None:
            break
    assert sorted(seen, key=str) == sorted(signs)


@pytest.mark.parametrize("depth", [1, 5, 50_000])
def test_matches_that_are_too_many_to_count_are_all_found(
    shelf: Shelf, monkeypatch: pytest.MonkeyPatch, depth: int
) -> None:
    monkeypatch.setattr(search, "MAX_COUNTED_MATCHES", 1)
    monkeypatch.setattr(search, "SCAN_DEPTH", depth)
    for number in range(20):
        shelf.put("họp bất thường" if number in (2, 9, 10, 18) else "họp", f"{number}/A")
    shelf.fill()
    wanted = SearchQuery(text="bat thuong", standing=DocumentStatusFilter.UNDER_WAY)
    pages = [search_documents(shelf.engine, wanted, limit=1)]
    while after := pages[-1].after:
        pages.append(search_documents(shelf.engine, wanted, after=after, limit=1))
    assert [[hit.package.sign for hit in page.results] for page in pages] == [
        ["18/A"], ["10/A"], ["9/A"], ["2/A"],
    ]  # fmt: skip
    assert pages[0].total > 1


def test_the_indexer_follows_changes_and_never_writes_twice(
    shelf: Shelf, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(indexing, "INDEX_BATCH_SIZE", 3)
    for number in range(8):
        shelf.put("họp", f"{number}/A")
    shelf.put("01", None, kind="status")
    assert shelf.fill() == 8
    assert shelf.fill() == 0
    assert SearchIndexer(shelf.engine).run_round(NOW) == 0
    late = shelf.put("đến muộn", "late/A", at=NOW - timedelta(minutes=5))
    shelf.fill()
    assert shelf.find("den muon") == ["late/A"]
    changed = replace(late, subject="đổi tên", decided_at=NOW + timedelta(minutes=1))
    with transaction(shelf.engine) as connection:
        replace_verdicts(connection, [changed])
    shelf.fill()
    assert shelf.find("den muon") == []
    assert shelf.find("doi ten") == ["late/A"]
    again = _delivery(late, 7, "o-new", DeliveryState.ROUTED)
    with transaction(shelf.engine) as connection:
        insert_deliveries(connection, [replace(again, redirect_of=uuid.uuid4())])
    shelf.fill()
    assert shelf.find(office_ids=("o-new",)) == ["late/A"]
    with transaction(shelf.engine) as connection:
        rows = connection.scalar(sa.select(sa.func.count()).select_from(DOCUMENT_SEARCH))
    assert rows == 9


def test_a_circular_to_every_office_is_found_by_each(shelf: Shelf) -> None:
    offices = [f"o-{number}" for number in range(3321)]
    shelf.put("Công điện gửi tất cả các xã", "1/CĐ", to=offices)
    shelf.fill()
    assert shelf.find("cong dien", office_ids=("o-3320",)) == ["1/CĐ"]


def test_a_search_that_takes_too_long_says_how_to_narrow_it(
    postgresql_engine: sa.Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(search, "STATEMENT_TIMEOUT_MS", 50)
    Shelf(postgresql_engine).put("họp", "1/A")
    slow = sa.func.pg_sleep(1).cast(sa.Text) == ""
    monkeypatch.setattr(search, "build_listed_filter", lambda _: slow)
    with pytest.raises(AxisError, match=r"^search\.too-wide:"):
        search_documents(postgresql_engine, SearchQuery(text="hop"))


def test_the_command_finds_and_says_when_it_does_not(
    sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    shelf = Shelf(sqlite_engine)
    shelf.put("V/v liên thông", "7816/VPCP-TTĐT")
    shelf.fill()
    url = sqlite_engine.url.render_as_string(hide_password=False)
    env = {"AXIS_HOME": str(tmp_path), "AXIS_DATABASE_URL": url, "LANG": "C"}

    def run(*words: str) -> Any:
        return CliRunner().invoke(axis, ["search", *words], env=env)

    row = json.loads(run("lien", "thong", "--json").stdout)
    assert (row["sign"], row["sum"]) == ("7816/VPCP-TTĐT", "under-way")
    shown = run("lien", "thong").stdout
    assert "overdue" in shown
    assert "under-way" not in shown
    assert run("lien", "--from", "2026-11-20", "--to", "2026-11-20", "--json").exit_code == 0
    nothing = run("khong", "co")
    assert nothing.exit_code == 1
    assert "no documents found" in nothing.stderr
    assert run().exception.code == "search.nothing-wanted"
    assert getattr(run("a", "--office", "khong co").exception, "code", "") == "office.unknown"


def test_the_command_finds_what_was_sent_a_moment_ago(
    sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    shelf, now = Shelf(sqlite_engine), datetime.now(UTC)
    shelf.put("V/v cầu Đò Mẫu", "12/UBND", at=now)
    url = sqlite_engine.url.render_as_string(hide_password=False)
    env = {"AXIS_HOME": str(tmp_path), "AXIS_DATABASE_URL": url, "LANG": "C"}
    found = CliRunner().invoke(axis, ["search", "cau", "do", "mau"], env=env)
    assert "12/UBND" in found.stdout
