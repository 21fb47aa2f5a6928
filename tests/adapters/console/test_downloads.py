"""The downloads page: the files' contents, province limits, audit records and refusals."""

from __future__ import annotations

import csv
import io
import json
import re
import shlex
import zipfile
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import product
from pathlib import Path
from uuid import uuid4

import openpyxl
import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from msgspec import structs
from pypdf import PdfReader
from time_machine import TimeMachineFixture

from adapters.web.response import DownloadJob
from axis import VIETNAM_TIMEZONE
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.services.accounts.access_log import list_document_accesses
from axis.services.accounts.admin_actions import set_roles
from axis.services.audit.manifest import load_export_signer, verify_export
from axis.services.installation.key_files import create_notary_key
from axis.services.search.indexing import SearchIndexer
from axis.settings import AuditSettings
from axis.store.access_log import list_access_log_entries
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.tables.ledger import LEDGER_INBOX
from axis.trust.roles import AdminRole
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.admin_console import AdminConsole, Client, Page, build_admin_console
from tests.support.documents import H14, H41
from tests.support.ledger import entry
from tests.support.report_rows import delivery, keep, package

G22, COMMUNE = "000.00.00.G22", "000.09.09.H41"
#: Each document's number, sender and recipients.
DOCUMENTS = (("1/VPCP", G22, (H41, H14)), ("2/NA", H41, (COMMUNE,)), ("3/CB", H14, (G22,)))
NOW = datetime(2026, 11, 18, 3, tzinfo=UTC)
SENT = NOW - timedelta(seconds=1)
DAY = SENT.astimezone(VIETNAM_TIMEZONE).date()
FILES = (
    *(
        {"file": "report", "period": period, "day": str(DAY), "by": "office", "format": form}
        for period in ("daily", "weekly", "monthly")
        for form in ("pdf", "xlsx")
    ),
    *({"file": "statistics", "format": form} for form in ("csv", "xlsx")),
    *({"file": "audit-report", "format": form} for form in ("pdf", "xlsx")),
    *({"file": "audit-export", "format": form} for form in ("zip", "jsonl", "xlsx")),
)


@pytest.fixture
def console(
    tmp_path: Path, sqlite_engine: sa.Engine, time_machine: TimeMachineFixture
) -> AdminConsole:
    """A console whose installation has delivered and signed ``DOCUMENTS``, at the time ``NOW``."""
    time_machine.move_to(NOW.timestamp())
    console = build_admin_console(tmp_path, sqlite_engine)
    settings = console.axis.settings
    create_notary_key(settings.path(settings.notary.key))
    with transaction(sqlite_engine) as connection:
        directory = load_directory(connection)
    entries = []
    for sign, sender, recipients in DOCUMENTS:
        sender_id = directory.require_office(sender, NOW).office_id
        sent = replace(package(sender_id, SENT, sign=sign), sender=sender)
        deliveries = [
            delivery(sent, code, n, office_id=directory.require_office(code, NOW).office_id)
            for n, code in enumerate(recipients)
        ]
        keep(sqlite_engine, sent, *deliveries)
        facts = {"at": SENT, "package_id": sent.id, "sender": sender}
        entries.append(entry(0, **facts))
        entries += [
            entry(
                0, LedgerEvent.CONTENT_CONSIGNMENT, delivery_id=to.id, recipient=to.address, **facts
            )
            for to in deliveries
        ]
    with transaction(sqlite_engine) as connection:
        append_ledger_entries(connection, [console.axis.sealer.seal(each) for each in entries])
    sequence_pending_entries(sqlite_engine, settings, now=lambda: NOW, elapsed=lambda: 0.0)
    return console


def download(client: Client, file: str, **values: str) -> Page:
    """Submit one of the page's forms for the day on which the documents were sent."""
    form = client.get("/downloads").find(f"//section[@id='{file}']/form")[0]
    days = {"from": str(DAY), "until": str(DAY), "why": "12/QĐ-TTr"}
    return client.request("POST", "/downloads", data=dict(form.form_values()) | days | values)


def read_text(content: bytes) -> str:
    """Return all text in a PDF, XLSX, ZIP or text file."""
    if content.startswith(b"%PDF"):
        pages = PdfReader(io.BytesIO(content)).pages
        return " ".join(" ".join(page.extract_text() for page in pages).split())
    if not content.startswith(b"PK"):
        return content.decode()
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        if "xl/workbook.xml" not in archive.namelist():
            return " ".join(read_text(archive.read(name)) for name in archive.namelist())
    book = openpyxl.load_workbook(io.BytesIO(content))
    return " ".join(str(cell) for sheet in book for row in sheet.values for cell in row)


@pytest.mark.parametrize(
    "hours_later", [0, pytest.param(8, marks=pytest.mark.slow)], ids=["open day", "closed day"]
)
@pytest.mark.system
def test_every_file_of_a_provincial_account_has_only_its_province(
    console: AdminConsole, time_machine: TimeMachineFixture, hours_later: int
) -> None:
    time_machine.shift(timedelta(hours=hours_later))
    national = console.sign_in("lan", "auditor")
    provincial = console.sign_in("mai", "auditor", province=H41)
    for values in FILES:
        whole, own = (download(client, **values) for client in (national, provincial))
        assert (whole.status, own.status) == (200, 200), values
        assert "Cao Bằng" in read_text(whole.content), values
        text = read_text(own.content)
        assert "Nghệ An" in text, values
        assert not any(foreign in text for foreign in ("Cao Bằng", "H14", "3/CB")), values
    for file in {values["file"] for values in FILES}:
        refused = download(provincial, file, province=H14)
        assert (refused.status, refused.codes) == (403, ["signin.other-province"])
    assert not provincial.get("/downloads").find("//select[@name='province']")


def test_totals_count_only_the_chosen_province(console: AdminConsole) -> None:
    client = console.sign_in("lan", "auditor")
    assert set(client.get("/downloads").find("//select[@name='province']//@value")) == {
        "",
        H14,
        H41,
    }
    totals = {}
    for province in ("", H41):
        page = download(client, "statistics", format="csv", by="level", province=province)
        rows = list(csv.DictReader(io.StringIO(page.content.decode("utf-8-sig"))))
        totals[province] = [sum(int(row[name]) for row in rows) for name in ("sent", "came")]
    assert totals == {"": [3, 4], H41: [1, 2]}


def test_export_verifies_and_is_recorded_for_the_account(
    console: AdminConsole, tmp_path: Path
) -> None:
    client = console.sign_in("mai", "auditor", province=H41)
    page = download(client, "audit-export", format="jsonl")
    with zipfile.ZipFile(io.BytesIO(page.content)) as archive:
        archive.extractall(tmp_path / "out")
    (folder,) = (tmp_path / "out").iterdir()
    key = load_export_signer(console.axis.settings, DAY.year).verifier
    assert verify_export(folder, key).rows == 3
    rows = map(json.loads, (folder / "part-00000.jsonl").read_bytes().splitlines())
    assert [(row["sign"], row["served_code"], row["served_name"]) for row in rows] == [
        ("1/VPCP", H41, "UBND tỉnh Nghệ An"),
        ("2/NA", None, None),
        ("2/NA", COMMUNE, "UBND xã chưa kết nối"),
    ]
    assert download(client, "audit-report").status == 200
    with transaction(console.axis.engine) as connection:
        access, _ = sorted(
            list_access_log_entries(connection), key=lambda e: "rows" not in e.criteria
        )
        recorded = connection.execute(sa.select(LEDGER_INBOX)).all()
    assert (access.who, access.action, access.why) == ("mai", "audit export", "12/QĐ-TTr")
    assert {"rows=3", f"begin={DAY}", f"end={DAY}", "file=jsonl"} <= {*access.criteria.split()}
    assert [parse_leaf(row.leaf).event for row in recorded] == [LedgerEvent.LEDGER_EXPORT] * 2
    assert {json.loads(row.opening)["who"] for row in recorded} == {"mai"}


@pytest.mark.parametrize(("people", "status"), [((), 200), (("mai",), 200), (("hoa",), 422)])
@pytest.mark.parametrize("province", [None, H41])
def test_an_auditor_exports_without_a_role_unless_others_are_named(
    console, province, people, status
):
    set_roles(console.axis.engine, "hoa", set(AdminRole), by="test", now=NOW)
    audit = AuditSettings(people=people)
    console.services.settings = structs.replace(console.services.settings, audit=audit)
    client = console.sign_in("mai", "auditor", province=province)
    pages = [download(client, file) for file in ("audit-export", "audit-report")]
    assert [page.status for page in pages] == [status] * 2


def test_the_access_log_names_exactly_the_documents_that_an_account_has_got(console):
    """The observer looks for each document's number in the answer."""
    engine = console.axis.engine
    SearchIndexer(engine).run_round(NOW)
    days = {"from": str(DAY)}
    requests = [
        lambda c: c.get("/search"),
        lambda c: c.get("/search/download", format="csv"),
        lambda c: c.get("/search/download", format="xlsx", by="recipient", sender=H41, **days),
        lambda c: c.get("/stuck"),
        lambda c: download(c, "audit-export", format="jsonl"),
        lambda c: download(c, "audit-export", format="zip"),
    ]
    signs = [sign for sign, _, _ in DOCUMENTS]
    for number, (province, ask) in enumerate(product((None, H41, H14), requests)):
        name = f"reader{number}"
        page = ask(console.sign_in(name, "auditor", province=province))
        text = re.sub(r"/18,\d+/VPCP", "", read_text(page.content))  # DocumentIds have a counter
        seen = {sign for sign in signs if sign in text}
        readers = {s: {e.who for e in list_document_accesses(engine, s, limit=99)} for s in signs}
        assert {sign for sign in signs if name in readers[sign]} == seen, (province, number)
    # A number that was only typed is no reading.
    client = console.sign_in("clerk", "auditor", province=H14)
    assert "2/NA" not in read_text(client.get("/search/download", format="csv").content)
    client.get("/search", q="2/NA")
    assert "clerk" not in {each.who for each in list_document_accesses(engine, "2/NA", limit=99)}


def test_an_export_has_every_hour_of_new_years_day(
    console: AdminConsole, time_machine: TimeMachineFixture
) -> None:
    engine, settings, ids = console.axis.engine, console.axis.settings, []
    for hours in (-1, 1, 8):
        at = datetime(2027, 1, 1, tzinfo=VIETNAM_TIMEZONE) + timedelta(hours=hours)
        time_machine.move_to(at.timestamp())
        ids.append(uuid4())
        with transaction(engine) as connection:
            sealed = console.axis.sealer.seal(entry(0, at=at, package_id=ids[-1]))
            append_ledger_entries(connection, [sealed])
        sequence_pending_entries(engine, settings)
        period = {"from": "2027-01-01", "until": "2027-01-01"}
        client = console.sign_in(f"lan{hours}", "auditor")
        page = download(client, "audit-export", format="jsonl", **period)
        assert page.status == 200
        assert [key for key in ids if str(key) in read_text(page.content)] == ids[1:]


def test_audit_files_need_an_appointed_auditor(console: AdminConsole) -> None:
    settings = console.services.settings
    console.services.settings = structs.replace(settings, audit=AuditSettings(people=("lan",)))
    appointed, other = console.sign_in("lan", "auditor"), console.sign_in("hoa", "operator")
    for file in ("audit-report", "audit-export"):
        assert download(other, file).codes == ["audit.not-an-auditor"]
        assert download(appointed, file).status == 200
    assert download(other, "statistics").status == 200


def test_wrong_input_returns_to_its_form(console: AdminConsole) -> None:
    client = console.sign_in("lan", "auditor")
    for file, values, code in (
        ("report", {"day": "2199-01-01"}, "report.period-in-future"),
        ("report", {"day": "31/02"}, "http.parameter"),
        ("report", {"format": "exe"}, "http.parameter"),
        ("report", {"province": COMMUNE}, "signin.not-a-province"),
        ("statistics", {"from": "2020-01-01", "until": "2020-02-01"}, "download.period"),
        ("audit-report", {"until": "2020-01-01"}, "download.period"),
        ("audit-report", {"why": " "}, "http.parameter"),
        ("audit-export", {"until": "2020-01-01"}, "selection.period"),
    ):
        page = download(client, file, **values)
        assert page.codes == [code]
        assert page.find("//section[div[@role='alert']]/@id") == [file]
    page = download(client, "audit-export", until="", why='"><b>12/QĐ', province=H14)
    kept = dict(page.find("//section[@id='audit-export']/form")[0].form_values())
    assert (kept["from"], kept["why"], kept["province"]) == (f"{DAY:%d/%m/%Y}", '"><b>12/QĐ', H14)


def test_a_file_over_the_limit_is_refused_with_a_command_that_works(
    console: AdminConsole, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    client = console.sign_in("lan", "auditor")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("AXIS_HOME", console.axis.settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", str(console.axis.engine.url))
    monkeypatch.setattr(DownloadJob, "max_rows", 1)
    for file in ("statistics", "audit-export"):
        for province in ("", H41):
            page = download(client, file, province=province)
            assert page.codes == ["export.too-large"]
            words = shlex.split(page.find("//code[@class='command']/text()")[0])
            assert CliRunner().invoke(axis, words[1:]).exit_code == 0, words
