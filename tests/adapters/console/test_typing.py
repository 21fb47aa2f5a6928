"""Commands and pages read what people type, and answer what needs doing first."""

import base64
import io
import zipfile
from dataclasses import replace
from datetime import UTC, datetime, timedelta

import pytest

from axis import VIETNAM_TIMEZONE
from axis.commands.report.periods import _parse_period
from axis.envelope.values import BusinessType
from axis.errors import AxisError
from axis.services.reports.periods import PeriodKind
from axis.services.search.indexing import SearchIndexer
from axis.services.search.selection import SelectionResolver
from axis.workers.notary.process import sequence_pending_entries
from tests.support.admin_console import build_admin_console
from tests.support.batch_axis import change_of
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document


def find(troubles, *words):
    return {row["package_id"] for row in troubles.run("search", *words, exit_codes=(0, 1))}


@pytest.mark.parametrize("separator", ["\r\n", ",", "; ", " "])
def test_a_list_of_numbers_finds_each_document(troubles, separator):
    keys = [troubles.packages[name] for name in ("held", "parked")]
    text, ids = separator.join(troubles.world.package(k).sign for k in keys), set(map(str, keys))
    assert find(troubles, text) == find(troubles, "--document", text) == ids
    assert len(troubles.run("status", *text.split("\n"), exit_codes=(1, 3))) == 2
    page = troubles.users["national"].get("/search", q=text.replace("\r\n", " "))
    assert {link.rpartition("/")[2] for link in page.find("//tbody//th/a/@href")} == ids


def test_offices_can_be_listed_in_one_value_but_not_for_an_action(troubles):
    both = find(troubles, "--sender", H41, "--sender", H14)
    assert both == find(troubles, "--sender", f"{H41}, {H14}") != set()
    done = call(troubles.world.axis, "park", "--sender", f"{H41}, {H14}", "--why", "test")
    assert done.exception.code == "office.unknown"


@pytest.mark.parametrize(
    ("text", "codes"),
    [
        ("xã Ba Xa, Nghệ An", ["H41.1"]),
        ("Sở Văn hóa, Thể thao; xã Long Hẹ", ["H41.3", "H41.2"]),
        ("Sở Văn hóa, Thể thao\r\nH41.1,H41.2\r\n", ["H41.3", "H41.1", "H41.2"]),
        ("xa ba xa, nghe an", ["H41.1"]),
        ("xã Kim Đồng, Nghệ An", ["H41.6"]),
        ("Sở Văn hóa, Thể thao, H41.1, xã Kim Đông, Nghệ An", ["H41.3", "H41.1", "H41.7"]),
        ("UBND xã Long Hẹ, UBND tỉnh Nghệ An", ["H41.2", H41]),
    ],
)
def test_a_comma_in_a_name_or_before_a_place_separates_nothing(
    tmp_path, sqlite_engine, text, codes
):
    axis = build_admin_console(tmp_path, sqlite_engine).axis
    names = ["UBND xã Ba Xa", "UBND xã Long Hẹ", "Sở Văn hóa, Thể thao", "Trường Thể thao"]
    names += ["UBND xã Ba Bể", "UBND xã Kim Đồng", "UBND xã Kim Đông"]
    rows = [f'H41.{number},"{name}",commune,{H41}' for number, name in enumerate(names, 1)]
    rows = ["code,name,level,parent_code", *rows, f"H14.1,UBND xã Ba Xa,commune,{H14}"]
    (path := tmp_path / "offices.csv").write_text("\n".join(rows), "utf-8")
    assert call(axis, "office", "import", str(path)).exit_code == 0
    resolver = SelectionResolver(
        engine=axis.engine, settings=axis.settings, now=datetime.now(UTC), lang="en"
    )
    assert [office.code for office in resolver.find_offices([text])] == codes
    with pytest.raises(AxisError, match=r"^office\.unknown"):  # "dân" is in every name
        replace(resolver, is_for_action=True).find_offices(["xã Dân Bể, Nghệ An"])


def test_numbers_may_be_listed_as_in_a_letter_but_a_trace_takes_one(troubles):
    keys = [troubles.packages[name] for name in ("held", "parked")]
    text = ", ".join(f"Số {troubles.world.package(key).sign}" for key in keys)
    assert find(troubles, text) == set(map(str, keys))
    assert call(troubles.world.axis, "trace", text).exit_code == 2


@pytest.mark.parametrize(
    ("kind", "texts"),
    [
        ("daily", ("2026-12-31", "31/12/2026")),
        ("monthly", ("2026-12", "tháng 12/2026", "5/12/2026")),
    ],
)
def test_a_report_takes_its_period_in_the_usual_forms(kind, texts):
    assert {_parse_period(PeriodKind(kind), text).key for text in texts} == {texts[0]}


def test_a_returned_document_is_not_called_delivered(own_troubles):
    world, client = own_troubles.world, own_troubles.users["national"]
    key = world.send(paper := document(4243, to=(H41,)))
    world.take(world.deliveries(key)[H41])
    world.report("02", paper, by=H41, to=G22)
    for page in (client.get("/search", document=str(key)), client.get(f"/document/{key}")):
        assert page.find("//*[contains(@class, 'state-ended')]")
        assert not page.find("//*[contains(@class, 'state-delivered')]")


def test_a_status_counts_the_recipients_that_lack_only_an_update(own_troubles):
    world = own_troubles.world
    key = world.send(paper := document(4244, to=(H41, H14)))
    world.take(world.deliveries(key)[H41])
    world.relay(world.sign(change_of(paper, BusinessType.UPDATE, to=(H41, H14)), b"%PDF-1.4 new"))
    text = call(world.axis, "status", str(key)).stdout
    assert "an earlier version: 1" in " ".join(text.split())


def test_a_citation_and_a_period_find_the_document_as_it_is_shown(troubles):
    package = troubles.world.package(troubles.packages["held"])
    at = package.decided_at.astimezone(VIETNAM_TIMEZONE)
    coming = at + timedelta(days=4)
    assert find(troubles, f"Công văn số {package.sign} ngày {at:%d/%m/%Y}") == {str(package.id)}
    for since, until in ((f"{at:%d/%m}", f"{coming:%d/%m}"), (f"{at:%d/%m/%Y %H:%M}",) * 2):
        assert str(package.id) in find(troubles, "--from", since, "--until", until)
    days = ("--from", f"{at:%d/%m}", "--until", f"{coming:%d/%m}")
    assert troubles.run("report", "deadlines", *days)


@pytest.mark.parametrize(
    "cursor", [b'["2027-01-01T00:00:00+00:00",5]', b'["0001-01-01T00:00:00+07:00","0"]', b"[5,[]]"]
)
def test_a_damaged_cursor_is_refused(troubles, cursor):
    page = troubles.users["national"].get(
        "/search", after=base64.urlsafe_b64encode(cursor).decode()
    )
    assert page.codes == ["http.parameter"]


@pytest.mark.parametrize("command", ["search", "status", "reach"])
def test_too_many_offices_are_refused(troubles, command):
    done = call(troubles.world.axis, command, *["--office", H41] * 201)
    assert done.exception.code == "selection.too-many"


def test_a_workbook_has_no_direction_marks_and_an_audit_file_still_verifies(own_troubles, tmp_path):
    world = own_troubles.world
    own_troubles.send("turned", H41, subject="Invoice \u202e000.01 VND")
    SearchIndexer(world.engine).run_round(world.now)
    page = own_troubles.users["national"].get("/search/download", format="xlsx")
    sheet = zipfile.ZipFile(io.BytesIO(page.content)).read("xl/worksheets/sheet1.xml").decode()
    assert "Invoice 000.01 VND" in sheet
    sequence_pending_entries(world.engine, world.axis.settings)
    file, key = str(tmp_path / "a.zip"), call(world.axis, "ledger", "key").stdout.splitlines()[0]
    until = str(world.now.year + 1)
    assert call(world.axis, "audit", "export", file, "--until", until, "--why", "x").exit_code == 0
    assert call(world.axis, "audit", "verify", file, "--key", key).exit_code == 0


def test_each_status_has_one_line_and_the_history_is_open(own_troubles):
    world = own_troubles.world
    key = world.send(paper := document(4242))
    world.take(world.deliveries(key)[H41])
    for code in ("01", "03", "05"):
        world.report(code, paper, by=H41, to=G22)
    page = own_troubles.users["national"].get(f"/document/{key}")
    assert len(page.find("//details[@class='status'][not(@open)]/summary")) == 3
    assert len(page.find("//section[@class='chapter']/details[@class='history'][@open]")) == 1


def test_the_overview_starts_with_what_needs_doing(troubles):
    headings = troubles.users["national"].get("/").find("//main//h2/@id")
    assert headings[:2] == ["flow", "needs"]
    (stuck,) = (
        p for p in troubles.run("status", exit_codes=(1,))[0]["problems"] if p["name"] == "stuck"
    )
    signs = [troubles.world.package(troubles.packages[name]).sign for name in ("urgent", "held")]
    assert stuck["documents"] == signs


def test_an_installation_for_one_province_lists_its_offices(tmp_path, sqlite_engine):
    console = build_admin_console(tmp_path, sqlite_engine)
    assert console.sign_in("an").get("/").find("//nav[@class='map']")
    words = ("office", "close", H14, "--on", "2026-01-01", "--basis", "NQ 1")
    assert call(console.axis, *words).exit_code == 0
    console.services.offices.expire()
    page = console.sign_in("hoa").get("/")
    assert not page.find("//nav[@class='map']")
    assert H41 in page.find("//ul[@class='rows offices']//*[@class='code']/text()")
