"""An audit file has exactly the selected rows, across years, gaps and key changes."""

import hashlib
import io
import json
import random
import shutil
import zipfile
from datetime import datetime, timedelta
from pathlib import Path

import openpyxl
import pytest
import sqlalchemy as sa
from msgspec import structs

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.states import OperatorAction
from axis.envelope.values import StatusCode
from axis.ledger.entry import EntrySealer, format_entry_time
from axis.services.accounts.os_account import get_os_account
from axis.services.accounts.signin_log import SigninFailureRecorder
from axis.services.audit.archive import create, proofs, tables, workbook
from axis.services.installation.key_files import create_notary_key
from axis.settings import AuditSettings
from axis.store import ledger
from axis.store.audit_statistics import select_audit_statistics
from axis.store.engine import transaction
from axis.store.ledger_spans import SPAN_ENTRIES, find_period_spans
from axis.store.migrate import downgrade_schema, upgrade_schema
from axis.store.tables.ledger import LEDGER_SPAN
from tests.support.admin_console import open_admin_console
from tests.support.audit_files import PERIOD, START, SUBJECT, WHY, count_totals, pack, read_table
from tests.support.batch_axis import BUILDING, SYSTEM_OF, UNCONNECTED
from tests.support.documents import G22, H14, H41, document, status
from tests.support.ledger import entry, sealed

at = datetime.fromisoformat
TABLES = ("steps", "documents", "changes", "access")


def verify(history, *words):
    return history.run("audit", "verify", *words, "--key", history.first_key, "--json")


def judge(history, *words):
    done = verify(history, *words)
    assert done.stdout, done.exception
    return json.loads(done.stdout.splitlines()[-1])


def list_proofs(archive):
    return [row["proof"] for row in read_table(archive, "steps")]


def get_local_time(entry):
    return datetime.fromisoformat(entry["time"]).astimezone(VIETNAM_TIMEZONE).replace(tzinfo=None)


def is_selected(history, entry, option, code):
    sender, recipient = history.offices.get(entry.get("delivery") or entry["package"], (None, None))
    if entry["event"].endswith("Rejection"):  # it names the offices that the history refuses
        sender, recipient = G22, H41
    is_redirected = entry["event"].endswith("Redirected") and code == BUILDING
    sent, received = sender == code, recipient == code or is_redirected
    return {"--sender": sent, "--recipient": received, "--office": sent or received}[option]


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("seed", range(12))
def test_the_rows_of_a_selection_equal_an_independent_list(history, seed):
    chance = random.Random(seed)
    history.act(at=START + timedelta(days=chance.uniform(0, 9)))
    first = at("2030-12-25") + timedelta(hours=chance.randrange(12 * 24))
    last = first + timedelta(hours=chance.choice((1, 30, 100, 300)))
    first, last = {
        0: (at("2030-12-15"), at("2031-01-15")),
        1: (at("2029-01-01"), at("2029-02-01")),
        2: (at("2031-01-01"), at("2031-01-01 05:00")),
    }.get(seed, (first, last))
    words = ["--from", first.isoformat(" ", "seconds"), "--until", last.isoformat(" ", "seconds")]
    history.sign()
    expected = [each for each in history.list_entries() if first <= get_local_time(each) < last]
    if seed > 6:
        option = chance.choice(("--office", "--sender", "--recipient"))
        code = chance.choice((G22, H41, H14, BUILDING))
        words += [option, chance.choice((code, code.lower(), code[-3:]))]
        expected = [each for each in expected if is_selected(history, each, option, code)]
    assert seed > 2 or bool(expected) == (seed == 0)
    folder = history.export("folder", *words, "--format", "jsonl", "--part-rows", "40")
    lines = [
        line for part in sorted(folder.glob("*.jsonl")) for line in part.read_bytes().splitlines()
    ]
    places = [each["proof"] for each in expected]
    assert [json.loads(line)["proof"] for line in lines] == places
    archive = history.export("a.zip", *words, "--part-rows", "40")
    copies = [word for copy in history.copy_ledger("copy") for word in ("--with", copy)]
    rows = [row for row in read_table(archive, "steps") if row["event"] != "LedgerExport"]
    assert [(row["proof"], row["entry_id"]) for row in rows] == [
        (each["proof"], each["id"]) for each in expected
    ]
    verdict = judge(history, archive, *copies)
    is_over = last < history.world.now.astimezone(VIETNAM_TIMEZONE).replace(tzinfo=None)
    assert (verdict["verdict"], verdict["complete"]) == ("confirmed", seed <= 6 and is_over)
    assert verdict["totals"] == count_totals({name: read_table(archive, name) for name in TABLES})
    assert judge(history, folder)["rows"] == len(places)


def test_a_period_is_found_among_late_entries_without_reading_the_others(engine):
    chance, sealer, size = random.Random(3), EntrySealer(b"k" * 32), 3 * SPAN_ENTRIES + 100
    times = [START + timedelta(hours=n - 900 * (chance.random() < 0.001)) for n in range(size)]
    with transaction(engine) as connection:
        entries = [sealer.seal(entry(number, at=at)) for number, at in enumerate(times)]
        ledger.append_ledger_entries(connection, entries)
        epoch = ledger.claim_notary_role(connection, "test", START)
        while ledger.sequence_entries(connection, log=2030, epoch=epoch, limit=700).taken:
            continue
        assert connection.scalar(sa.select(sa.func.count()).select_from(LEDGER_SPAN)) == 3
        for _ in range(30):
            signed = chance.choice((size, chance.randrange(1, size)))
            since = START + timedelta(hours=chance.randrange(-1000, size + 100))
            until = since + timedelta(hours=chance.choice((0, 5, 168, 2500)))
            bounds = map(format_entry_time, (since, until))
            found = find_period_spans(connection, 2030, signed, *bounds)
            inside = {n for n in range(signed) if since <= times[n] < until}
            read = {n for span in found.spans for n in span}
            assert found.certain <= len(inside)
            assert inside <= read
            assert until - since > timedelta(days=7) or len(read) < 3 * SPAN_ENTRIES
            assert found.start == min(
                (n for n in range(signed) if times[n] >= since), default=signed
            )
            assert found.stop == max((n + 1 for n in range(signed) if times[n] < until), default=0)


def test_a_series_has_every_entry_once_and_marks_the_late_ones(history):
    history.act(at=datetime(2030, 12, 30, tzinfo=VIETNAM_TIMEZONE))  # after entries of January
    first = history.export("1.zip", "--from", "2030-12", "--until", "2030-12")
    history.act(at=datetime(2030, 12, 31, tzinfo=VIETNAM_TIMEZONE))
    second = history.export("2.zip", "--after", first)
    history.send(500, G22, (H41,))
    third = history.export("3.zip", "--after", second)
    expected = [each["proof"] for each in history.list_entries()]
    exported = [proof for each in (first, second, third) for proof in list_proofs(each)]
    assert sorted(exported) == sorted(expected)
    late = [row["local_time"] for row in read_table(second, "steps") if row["late"]]
    assert late == ["2030-12-31 00:00:00"]
    done = verify(history, third, first, second, "--with", history.keep_checkpoint("c"))
    verdicts = [json.loads(line) for line in done.stdout.splitlines()]
    assert done.exit_code == 3  # that checkpoint is newer than the last file
    assert [each["file"] for each in verdicts] == [str(first), str(second), str(third)]
    copies = [word for copy in history.copy_ledger("copy") for word in ("--with", copy)]
    assert verify(history, first, second, third, *copies).exit_code == 0
    assert judge(history, first, *copies)["answers"]["complete"]["answer"] == "no"
    assert judge(history, first, second)["verdict"] == "unconfirmed"
    done = history.run(
        "audit", "export", history.folder / "4.zip", "--after", third, "--office", H41, *WHY
    )
    assert done.exception.code == "audit.other-filters"


def test_totals_and_delays_agree_with_the_report_and_the_deliveries(history):
    world = history.world
    (held,) = history.send(500, G22, (H14,))
    world.order(OperatorAction.PARK, held)
    world.now += timedelta(days=2)
    world.order(OperatorAction.RELEASE, world.deliveries(held.package_id)[H14])
    for first, last in (
        ("2030-12-29", "2031-01-02"),
        ("2031-01-03", "2031-01-07"),
        ("2031-01-08",) * 2,
        ("2031-01-09",) * 2,
    ):
        archive = history.export(f"{first}.zip", "--from", first, "--until", last)
        begin, end = (datetime.fromisoformat(f"{day}T00:00+07:00") for day in (first, last))
        with transaction(world.engine) as connection:
            report = select_audit_statistics(connection, begin, end + timedelta(days=1), world.now)
        lines, totals = report.offices.values(), judge(history, archive)["totals"]
        assert [
            totals.get(name, 0) for name in ("accepted", "refused", "incoming", "received")
        ] == [
            sum(line.accepted for line in lines),
            sum(line.refused for line in lines),
            sum(line.incoming.total() - line.incoming["redirected"] for line in lines),
            sum(line.incoming["confirmed"] for line in lines),
        ]
    rows = [
        row
        for row in read_table(history.folder / "2030-12-29.zip", "documents")
        if row["delivery_id"]
    ]
    assert {bool(row["received_at"]) for row in rows} == {True, False}
    for row in rows:
        (delivery,) = (
            d
            for d in world.deliveries(type(held.id)(row["package_id"])).values()
            if str(d.id) == row["delivery_id"]
        )
        delay = (
            delivery.confirmed_at and (delivery.confirmed_at - delivery.routed_at).total_seconds()
        )
        assert row["delay_s"] == ("" if delay is None else f"{delay:.0f}")


def test_the_workbook_shows_the_rows_with_texts_as_text(history, monkeypatch):
    archive = history.export("a.zip", *PERIOD)
    with zipfile.ZipFile(archive) as files:
        book = openpyxl.load_workbook(io.BytesIO(files.read("audit.xlsx")))
    cells = [cell for sheet in book for row in sheet.iter_rows() for cell in row]
    assert {cell.data_type for cell in cells} <= {"s", "n", "d"}
    for sheet, table in zip(
        book.worksheets[1:], ("documents", "steps", "changes", "access"), strict=True
    ):
        assert (
            sheet.max_row - 4
            == sum(not row.get("is_status") for row in read_table(archive, table))
            > 0
        )
    assert " ".join(SUBJECT.split()) in {
        " ".join(str(c.value).split()) for c in book.worksheets[1]["B"]
    }
    assert all(word in book.worksheets[3]["C5"].value for word in ("nam", BUILDING, "trích yếu"))
    assert workbook.MAX_SHEET_ROWS + 4 == 2**20
    monkeypatch.setattr(workbook, "MAX_SHEET_ROWS", len(read_table(archive, "steps")) - 1)
    with zipfile.ZipFile(history.export("b.zip", *PERIOD)) as files:
        book = openpyxl.load_workbook(io.BytesIO(files.read("audit.xlsx")))
        assert len(book.worksheets) == 4
        assert json.loads(files.read("manifest.json"))["omitted_sheets"] == ["steps"]
    assert verify(history, history.folder / "b.zip").exit_code == 0


def test_the_command_and_the_console_write_the_same_rows(history, time_machine):
    history.sign()
    time_machine.move_to(history.world.now)
    console = open_admin_console(history.world.axis)
    client = console.sign_in("lan", "auditor")
    period = {"from": PERIOD[1], "until": PERIOD[3], "why": "12/QĐ-TTr"}
    form = client.get("/downloads").find("//section[@id='audit-export']/form")[0]

    def download(name, earlier=None, **fields):
        history.sign()
        data = dict(form.form_values()) | period | fields
        page = client.request(
            "POST", "/downloads", data=data, files=earlier and {"earlier": earlier}
        )
        (history.folder / name).write_bytes(page.content)
        return history.folder / name if page.status == 200 else page.codes

    for number, fields in enumerate(
        ({}, {"office": "cao bằng"}, {"province": H41}, {"document": "7/vpcp-ttdt"})
    ):
        words = [word for name, value in fields.items() for word in (f"--{name}", value)]
        own, other = (
            download(f"c{number}.zip", **fields),
            history.export(f"{number}.zip", *PERIOD, *words),
        )
        assert list_proofs(own)
        assert all(read_table(own, name) == read_table(other, name) for name in TABLES)
        assert verify(history, own).exit_code == 0
    manifest = "manifest.json", zipfile.ZipFile(history.folder / "c0.zip").read("manifest.json")
    assert (
        verify(
            history, history.folder / "c0.zip", download("n.zip", manifest, after="yes")
        ).exit_code
        == 0
    )
    earlier = "c0.zip", (history.folder / "c0.zip").read_bytes()
    assert judge(history, download("m.zip", earlier, after="yes"))["rows"]
    assert download("x", after="yes") == ["download.earlier-file"]
    assert download("x", office="H4l") == ["office.unknown"]
    assert download("x", ("a.txt", b"text")) == ["audit.not-a-reference"]
    assert judge(history, download("old.zip", format="csv"))["rows"] == len(
        list_proofs(history.folder / "0.zip")
    )


def test_a_province_gets_no_value_of_another_province(history, time_machine):
    history.sign()
    time_machine.move_to(history.world.now)
    client = open_admin_console(history.world.axis).sign_in("mai", "auditor", province=H14)
    form = client.get("/downloads").find("//section[@id='audit-export']/form")[0]
    data = dict(form.form_values()) | {"from": "2030-01-01", "until": "2031-12-31", "why": "12/QĐ"}
    (archive := history.folder / "a.zip").write_bytes(
        client.request("POST", "/downloads", data=data).content
    )
    assert all(H14 in (row["sender"], row["recipient"]) for row in read_table(archive, "steps"))
    assert len(read_table(archive, "steps")) > 20
    assert not read_table(archive, "access") + read_table(archive, "changes")
    lines = map(json.loads, zipfile.ZipFile(archive).read("proofs.jsonl").splitlines())
    opened = {value for line in lines for _, value in line.get("open", {}).values()}
    own = {row[name] for row in read_table(archive, "steps") for name in row}
    assert opened <= own
    assert not opened & {UNCONNECTED, BUILDING}
    assert verify(history, archive).exit_code == 0


def test_an_office_has_its_letters_under_every_code_and_spelling(history):
    offices = history.folder / "offices.csv"
    offices.write_text(
        "code,name,level,parent_code,other_codes\n"
        f"H41.61,UBND xã Hai Mã,commune,{H41},statistics:41061\n",
        "utf-8",
    )
    assert history.run("office", "import", offices).exit_code == 0
    history.world.now += timedelta(minutes=1)
    history.world.assign("khac", "H41.61")
    history.world.worker = history.world.axis.make_worker()
    for number, code in enumerate(("H41.61", "41061", "h41.61"), start=501):
        history.send(number, G22, (code,))
    for number, name in enumerate(("H41.61", "41061", "hai ma")):
        rows = read_table(history.export(f"{number}.zip", "--office", name), "documents")
        assert [row["sign"][:3] for row in rows] == ["501", "502", "503"]
    assert len(read_table(history.export("d.zip", "--document", "502/vpcp-ttdt"), "documents")) == 1
    (delivery,) = history.send(504, G22, ("H41.61",))
    assert history.run("park", "--office", "H41.61", "--why", "kiểm tra", "--yes").exit_code == 0
    assert history.run("trace", delivery.id).exit_code == 0
    archive = history.export("p.zip", "--document", delivery.id)
    assert [row["command"] for row in read_table(archive, "changes")] == ["park"]
    assert [row["action"] for row in read_table(archive, "access")] == ["trace"]
    assert verify(history, archive).exit_code == 0
    delivered = read_table(
        history.export("s.zip", "--state", "delivered", "--state", "redirected"), "steps"
    )
    assert {row["state"] for row in delivered} == {"confirmed", "redirected"}
    for option, code in (
        ("--office", "office.unknown"),
        ("--event", "selection.unknown"),
        ("--document", "document.unknown"),
    ):
        done = history.run("audit", "export", history.folder / "x.zip", option, "H41.6l", *WHY)
        assert done.exception.code == code
    assert not (history.folder / "x.zip").exists()


def test_each_question_of_an_auditor_is_answered_by_one_command(history):
    def ask(*words):
        done = history.run(*words, "--json")
        assert done.exit_code == 0, done.exception
        return list(map(json.loads, done.stdout.splitlines()))

    entries = history.list_entries()
    quarter = history.export("q4.zip", "--from", "2030-Q4", "--until", "2030-Q4")
    assert list_proofs(quarter) == [e["proof"] for e in entries if get_local_time(e).year == 2030]
    year = history.export("year.zip", "--office", "nghệ an", "--from", "2030", "--until", "2030")
    assert all(
        row["subject"]
        for row in read_table(year, "documents")
        if row["counted"] and row["delivery_id"]
    )
    assert (
        history.run(
            "admin", "add", get_os_account(), "--role", "administrator", "--role", "keeper", *WHY
        ).exit_code
        == 0
    )
    (change,) = ask(
        "admin", "acts", "--command", "admin", "--from", "this month", "--until", "this month"
    )
    assert all(word in change["description"] for word in ("keeper", WHY[1]))
    readings = ask("audit", "readings", "7/vpcp-ttdt", *WHY)
    assert sorted(row["action"] for row in readings) == ["audit export", "audit export", "trace"]
    assert (
        history.run(
            "evidence", "make", "7/vpcp-ttdt", "-o", history.folder / "7.zip", *WHY
        ).exit_code
        == 0
    )
    SigninFailureRecorder(history.world.engine).record("mật khẩu", "192.0.2.1", "signin.denied")
    assert [bool(row["account"]) for row in ask("audit", "signins", "--failed", *WHY)] == [False]
    later = history.export("next.zip", "--after", quarter)
    exports = [row for row in read_table(later, "steps") if row["event"] == "LedgerExport"]
    assert {(row["who"], row["why"]) for row in exports} == {(get_os_account(), WHY[1])}
    assert verify(history, later, "--with", quarter).exit_code == 0


def test_a_package_that_is_accepted_after_its_refusal_is_proven_in_every_period(history):
    world, letter = history.world, document(500, sender=G22, to=(H41,))
    early = world.axis.sign(H41, status(StatusCode("01"), letter, reporter=H41, target=G22))
    (package_id,) = world.relay(early, system=SYSTEM_OF[H41])
    first = world.now.astimezone(VIETNAM_TIMEZONE).date()
    world.now += timedelta(days=1)
    world.send(letter)
    world.relay(early, system=SYSTEM_OF[H41])
    assert world.answer(package_id) == "accepted"
    for days in (0, 1):
        archive = history.export(f"{days}.zip", "--from", first, "--until", first + timedelta(days))
        own = [row for row in read_table(archive, "steps") if row["package_id"] == str(package_id)]
        assert (own[0]["event"], len(own) > 1) == ("SubmissionRejection", days == 1)
        assert verify(history, archive).exit_code == 0


def test_a_finished_export_is_not_replaced(history):
    for name, code in (("a.zip", "audit.export-exists"), ("folder", "audit.other-export")):
        done = history.run("audit", "export", history.export(name, *PERIOD), *PERIOD, *WHY)
        assert done.exception.code == code
        assert "finished" in done.exception.refusal.text()


def test_unsigned_entries_are_named_and_leave_the_verdict_open(history, monkeypatch):
    history.send(500, G22, (H41,))
    monkeypatch.setattr(history, "sign", lambda: None)
    archive = history.export("a.zip")
    assert json.loads(zipfile.ZipFile(archive).read("manifest.json"))["unsigned"] == 2
    assert verify(history, archive).exit_code == 3


def test_the_ledger_key_vouches_for_a_separate_export_key(history, monkeypatch):
    axis = history.world.axis
    history.sign()
    notary_settings = axis.settings
    notary = structs.replace(axis.settings.notary, key="unreadable.key")
    axis.settings = structs.replace(
        axis.settings, audit=AuditSettings(key="audit.key"), notary=notary
    )
    create_notary_key(axis.settings.path("audit.key"))
    sign, auditor_settings = history.sign, axis.settings

    def sign_meanwhile(seconds):
        axis.settings = notary_settings
        sign()
        axis.settings = auditor_settings

    monkeypatch.setattr(history, "sign", lambda: None)
    monkeypatch.setattr(
        create, "time", type("Clock", (), {"sleep": sign_meanwhile, "monotonic": float})
    )
    archive = history.export("a.zip", *PERIOD)
    assert verify(history, archive).exit_code == 0
    files = {
        name: zipfile.ZipFile(archive).read(name) for name in zipfile.ZipFile(archive).namelist()
    }
    files["manifest.json"] = files["manifest.json"].replace(b"12/Q", b"13/Q")
    assert (
        verify(history, pack(history.folder / "b.zip", files)).exception.code
        == "audit.export-damaged"
    )
    monkeypatch.setattr(create, "_RECEIPT_WAIT_S", 0)
    done = history.run("audit", "export", history.folder / "c.zip", *PERIOD, *WHY)
    assert done.exception.code == "audit.not-signed"
    assert not list(history.folder.glob("*c.zip*"))


def test_an_old_checkpoint_needs_its_proof_in_the_file(history, monkeypatch):
    monkeypatch.setattr(proofs, "RECENT_ENTRIES", 0)
    monkeypatch.setattr(tables, "REMEMBERED_ACCEPTANCES", 0)
    if len([e for e in history.list_entries() if e["proof"].startswith("2131")]) % 2 == 0:
        history.act()
    kept = history.keep_checkpoint("kept")
    history.send(500, G22, (H41,))
    assert verify(history, history.export("a.zip", *PERIOD), "--with", kept).exit_code == 3
    archive = history.export("b.zip", *PERIOD, "--with", kept)
    assert judge(history, archive, "--with", kept)["verdict"] == "confirmed"


def test_a_damaged_database_is_not_exported(history):
    with history.world.engine.begin() as connection:
        connection.exec_driver_sql("drop trigger ledger_entry_no_delete")
        connection.exec_driver_sql("delete from ledger_entry where log = 2030 and leaf_index = 50")
    for name in ("a.zip", "folder"):
        done = history.run("audit", "export", history.folder / name, *WHY)
        assert done.exception.code == "audit.ledger-damaged"


def test_an_action_that_was_altered_in_the_database_is_marked(history):
    with history.world.engine.begin() as connection:
        connection.exec_driver_sql("update admin_act set approved_by = 'an' where who = 'nam'")
    archive = history.export("a.zip", *PERIOD)
    assert {row["proven"] for row in read_table(archive, "changes")} == {"no"}
    assert verify(history, archive).exit_code == 3


def test_a_refused_command_is_not_described_as_done(history):
    assert (
        history.run("admin", "add", "hoa", "--role", "reader", *WHY).exception.code == "admin.first"
    )
    assert history.run("admin", "add", get_os_account(), "--role", "administrator").exit_code == 0
    archive = history.export("a.zip")
    refused, done = read_table(archive, "changes")[-2:]
    assert (refused["failure"], done["failure"]) == ("admin.first", "")
    assert "admin.first" in refused["description"]
    assert verify(history, archive).exit_code == 0


def test_a_folder_names_a_file_that_it_does_not_cover(history):
    folder = history.export("folder", *PERIOD)
    (folder / ".DS_Store").write_bytes(b"")
    verdict = judge(history, folder)
    assert (verdict["good"], verdict["filters"]["begin"]) == (True, PERIOD[1])
    assert verify(history, folder, "--with", history.keep_checkpoint("c")).exit_code == 2
    shutil.copy(folder / "part-00000.csv", folder / "part-00001.csv")
    assert verify(history, folder).exception.code == "audit.file-unlisted"
    assert verify(history, folder / "part-00000.csv").exception.code == "audit.not-an-export"


def test_an_export_of_version_1_1_verifies_and_says_that_it_has_one_log(history):
    earlier = Path(__file__).with_name("earlier_release")
    words = earlier / "21511fd-export.zip", "--key", earlier / "21511fd.vkey", "--json"
    verdict = json.loads(history.run("audit", "verify", *words).stdout)
    assert (verdict["good"], verdict["filters"]["begin"]) == (True, "2026-12-15")
    assert len(verdict["unproven"]) == 2


def test_the_migration_records_the_spans_that_the_notary_would(sqlite_engine):
    sealer = EntrySealer(b"k" * 32)
    with transaction(sqlite_engine) as connection:
        ledger.append_ledger_entries(connection, sealed(sealer, 2 * SPAN_ENTRIES + 5))
        epoch = ledger.claim_notary_role(connection, "test", START)
        ledger.sequence_entries(connection, log=2030, epoch=epoch, limit=10_000)
        spans = connection.execute(sa.select(LEDGER_SPAN)).all()
    downgrade_schema(sqlite_engine, "0045_search_by_office")
    upgrade_schema(sqlite_engine)
    with transaction(sqlite_engine) as connection:
        assert connection.execute(sa.select(LEDGER_SPAN)).all() == spans != []


def test_a_released_download_with_a_folder_for_each_log_verifies(history):
    for log in (2030, 2031):
        folder = history.export(f"download/{log}", *PERIOD, "--log", log)
        manifest = json.loads((folder / "manifest.json").read_bytes())
        del manifest["logs"], manifest["choice"]["log"]
        (folder / "manifest.json").write_text(content := json.dumps(manifest))
        text = f"axis-export/v1\n{hashlib.sha256(content.encode()).hexdigest()}\n"
        (folder / "manifest.note").write_text(
            history.sign_note(f"{manifest['origin']}/export", text), "utf-8"
        )
    archive = shutil.make_archive(
        str(history.folder / "download"), "zip", history.folder, "download"
    )
    for path in (archive, history.folder / "download"):
        verdicts = list(map(json.loads, verify(history, path).stdout.splitlines()))
        assert [(each["origin"][-4:], len(each["unproven"])) for each in verdicts] == [
            ("2030", 2),
            ("2031", 2),
        ]
    history.world.axis.settings = structs.replace(
        history.world.axis.settings, audit=AuditSettings(key="audit.key")
    )
    create_notary_key(history.world.axis.settings.path("audit.key"))
    assert (
        verify(history, history.export("other", *PERIOD)).exception.code == "audit.other-export-key"
    )
