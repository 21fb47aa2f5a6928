"""The banner answers three questions, and names only the limits that apply to its file."""

import json
import re
import shlex
import zipfile
from datetime import timedelta
from pathlib import Path

import openpyxl
import pytest
from msgspec import structs

from axis.envelope.values import BusinessInfo, BusinessType
from axis.services.accounts.access_log_days import purge_access_log
from axis.services.audit.archive import tables
from axis.settings import RetentionSettings
from tests.support.audit_files import Forgery, read_table
from tests.support.audit_verifiers import page_at_night
from tests.support.documents import G22, H14, H41, document
from tests.support.paths import CHECKOUT

YES, NO, OPEN = "yes", "no", "not-checked"
#: These days cross the New Year, and end before the restore.
DAYS = ("--from", "2030-12-28", "--until", "2031-01-01")
EARLIER = Path(__file__).with_name("earlier_release")


def copy_ledger(history, name="ledger.zip"):
    assert history.run("ledger", "export", "--output", history.folder / name).exit_code == 0
    return history.folder / name


def has_line(banner, words):
    return any(words in line for line in banner.unproven)


def test_each_answer_needs_its_own_evidence(history, read_banner):
    kept, archive = history.keep_checkpoint("kept"), history.export("a.zip", *DAYS)
    assert read_banner(archive).answers == (YES, OPEN, OPEN)
    assert read_banner(archive, kept).answers == (YES, OPEN, YES)
    banner = read_banner(archive, copy := copy_ledger(history))
    assert banner.answers == (YES, YES, YES)
    assert len(banner.unproven) == 3  # open deliveries, status messages and the stated columns
    assert read_banner(archive, history.copy_ledger("one")[-1]).answers == (YES, OPEN, YES)
    filtered = history.export("b.zip", *DAYS, "--province", H41)
    assert read_banner(filtered, copy).answers[1] == OPEN
    restored = read_banner(history.export("c.zip"), copy_ledger(history))
    assert restored.answers == (YES, OPEN, YES)
    assert has_line(restored, "restored from a backup")


def test_the_record_of_the_export_is_not_called_missing(history, read_banner):
    banner = read_banner(history.export("a.zip", "--from", "2031-01-05"), copy_ledger(history))
    assert banner.answers == (YES, YES, YES)
    assert not has_line(banner, "ledger copy")


def test_a_file_that_ends_before_its_period_is_incomplete(history, read_banner):
    month = history.export("a.zip", "--from", "2031-01-05", "--until", "2031-01")
    assert read_banner(month, copy_ledger(history)).answers == (YES, OPEN, YES)
    unbounded = history.export("b.zip", "--from", "2031-01-05")
    history.send(500, G22, (H41,))
    banner = read_banner(month, copy := copy_ledger(history))
    assert banner[:2] == ("confirmed", (YES, NO, YES))
    assert ": 3." in banner.unproven[0]  # the other export, the acceptance and the delivery
    banner = read_banner(unbounded, copy)
    assert banner.answers[1] == YES
    assert has_line(banner, "the stated time of the export: 2.")


@page_at_night
def test_an_entry_that_is_committed_during_an_export_is_no_forgery(history, read_banner):
    began = history.world.now
    archive = history.export("a.zip", "--from", "2031-01-05")
    history.act(at=began)
    assert read_banner(archive, copy_ledger(history))[:2] == ("doubtful", (YES, NO, YES))


@page_at_night
def test_a_confirmation_during_an_export_is_no_forgery(history, read_banner, monkeypatch):
    (delivery,) = history.send(500, G22, (H41,))
    write = tables.RowWriter.write

    def confirm_and_write(*arguments):
        history.world.take(delivery)
        write(*arguments)

    monkeypatch.setattr(tables.RowWriter, "write", confirm_and_write)
    archive = history.export("a.zip")
    assert read_table(archive, "documents")[-1]["state"] == "fetched"
    assert read_banner(archive).answers[0] == YES


def test_a_purge_within_the_period_is_shown(history, read_banner):
    forgery = Forgery(history, history.export("before.zip", *DAYS))
    forgery.append_entry("ReadingsPurge", "2031-01-07T00:00:00.000Z", before="2030-12-30")
    assert read_banner(forgery.save("forged.zip")).verdict == "audit.access-mismatch"
    rows = forgery.tables["access"]
    rows[:] = [row for row in rows if row["local_time"] >= "2030-12-30"]
    assert read_banner(forgery.save("forged.zip")).answers[1] == NO
    world, retention = history.world, RetentionSettings(readings_days=8)
    assert purge_access_log(world.engine, world.axis.sealer, retention, now=world.now)
    archive, later = history.export("a.zip", *DAYS), history.export("b.zip", "--from", "2031-01-05")
    banner = read_banner(archive, copy := copy_ledger(history))
    assert banner[:2] == ("confirmed", (YES, NO, YES))
    assert "2030-12-30" in banner.unproven[0]
    assert not has_line(read_banner(later, copy), "purged")
    hours = "--from", "2030-12-28 00:01", "--until", "2030-12-29 23:00"  # no seal applies
    forgery = Forgery(history, history.export("c.zip", *hours))
    forgery.lines = [line for line in forgery.lines if "path" not in line or line["open"]]
    assert read_banner(forgery.save("forged.zip"), copy_ledger(history)).answers[1] == NO


def test_an_export_that_cannot_prove_a_purge_is_not_written(history, monkeypatch):
    history.sign()
    world, retention = history.world, RetentionSettings(readings_days=8)
    assert purge_access_log(world.engine, world.axis.sealer, retention, now=world.now)
    monkeypatch.setattr(history, "sign", lambda: None)
    done = history.run("audit", "export", history.folder / "a.zip", *DAYS, "--why", "x")
    assert done.exception.code == "audit.purge-unsigned"
    assert history.export("a.zip", "--from", "2030-12-30", "--until", "2030-12-31").exists()


def test_a_file_without_rows_has_no_limits_about_them(history, read_banner):
    archive = history.export("a.zip", "--from", "2029", "--until", "2029")
    assert read_banner(archive, copy_ledger(history))[1:] == ((YES, YES, YES), ())


def test_times_of_receipt_and_access_records_without_proof_are_marked(history):
    archive = history.export("a.zip", "--from", "2030-12-28 12:00", "--until", "2030-12-30")
    book = openpyxl.load_workbook(zipfile.ZipFile(archive).extract("audit.xlsx", history.folder))
    for name, column, is_unproven in (
        ("Documents", "F", lambda at: str(at) >= "2030-12-31"),
        ("Access", "A", lambda at: str(at) < "2030-12-29"),
    ):
        cells = [cell for cell in book[name][column][4:] if cell.value]
        marks = ["*" in cell.number_format for cell in cells]
        assert marks == [is_unproven(cell.value) for cell in cells]
        assert set(marks) == {True, False}


def test_a_failed_check_answers_its_question(history):
    forgery = Forgery(history, history.export("a.zip", *DAYS))
    forgery.drop(forgery.find("steps", event="ContentFetch")["proof"])
    done = history.run("audit", "verify", forgery.save("forged.zip"), "--key", history.fingerprint)
    assert done.exception.code == "audit.rows-missing"
    assert [line.split()[0] for line in done.stdout.splitlines()] == ["✗", "-", "✗", "-"]


def test_an_audit_file_of_version_1_2_verifies(history, read_banner):
    key, archive = (EARLIER / "ff58e70.vkey").read_text("utf-8"), EARLIER / "ff58e70-audit.zip"
    assert read_banner(archive, fingerprint=key)[:2] == ("unconfirmed", (YES, OPEN, OPEN))


def test_a_fingerprint_is_found_in_pasted_text(history, read_banner):
    archive, own = history.export("a.zip", *DAYS), history.fingerprint
    digits, other = own.replace(" ", ""), "AB" * 32
    pairs = re.findall("..", digits.lower())
    for text, expected in {
        f"{own}.": "unconfirmed",
        f"Điều 2. Mã vân tay năm 2026 “{own}” đã công bố.": "unconfirmed",
        f"SHA-256 of 2026 {own} a b": "unconfirmed",
        f"\ufeff{digits[:9]}\u00ad{digits[9:]}\u200b": "unconfirmed",
        ":".join(pairs): "unconfirmed",
        own.replace(" ", "\u00a0–\u00a0"): "unconfirmed",
        f'The key is "{history.first_key}".': "unconfirmed",
        f"{other}.": "audit.other-key",
        f"O{own[1:]}": "audit.no-fingerprint",
        own[:-1]: "audit.no-fingerprint",
        f"{own}0": "audit.no-fingerprint",
        f"{other} replaces {own}": "audit.no-fingerprint",
        "x" * 70: "audit.no-fingerprint",
    }.items():
        assert read_banner(archive, fingerprint=text).verdict == expected, text


def test_one_ledger_copy_has_all_logs_and_keeps_them(history):
    def run(*words):
        done = history.run("ledger", *words, "--key", history.first_key, "--json")
        return done.exception.code if hasattr(done.exception, "code") and not done.stdout else done

    copy, folder = history.folder / "ledger.zip", history.folder / "extracted"
    assert run("export", "--output", copy, "--log", 2030).exit_code == 0
    assert run("export", "--output", copy).exit_code == 0
    assert run("export", "--output", copy, "--log", 2131) == "ledger.export-other-log"
    assert run("export", "--output", history.folder / "b.zip", "--source", copy).exit_code == 0
    zipfile.ZipFile(history.folder / "b.zip").extractall(folder)
    for source in (copy, folder):
        assert json.loads(run("verify", "--source", source).stdout)["other_logs"] == [2031, 2030]
    words = "audit", "verify", history.export("a.zip", *DAYS), "--key", history.fingerprint
    assert json.loads(history.run(*words, "--with", folder, "--json").stdout)["complete"]
    (bundle,) = folder.glob("2030/tile/entries/000.p/*")
    bundle.write_bytes(bundle.read_bytes()[:-1] + b"!")
    assert (
        json.loads(run("verify", "--source", folder).stdout.split("\n")[0])["path"][:5] == "2030/"
    )
    assert run("verify", "--source", folder, "--log", 2031).exit_code == 0
    assert run("verify", "--source", folder, "--log", 2029) == "ledger.log-not-in-source"
    assert history.run(*words, "--with", folder).exception.code == "audit.not-a-reference"


@pytest.mark.parametrize(("guide", "lang"), [("audit.md", "en"), ("vi/kiem-toan.md", "vi")])
def test_the_guides_commands_work_across_a_new_year_for_a_changed_document(
    history, monkeypatch, guide, lang
):
    world, paper = history.world, document(7816, sender=G22, to=(H41, H14))
    (history.folder / "package.edxml").write_bytes(signed := world.sign(paper))
    (package_id,) = world.relay(signed)
    for kind, statuses in (
        (None, "01 03"),
        (BusinessType.UPDATE, "15"),
        (BusinessType.RECALL, "15"),
    ):
        if kind:
            business = BusinessInfo(doc_type=kind, document_id=paper.document_id, reason="sai sót")
            package_id = world.send(structs.replace(paper, business=business))
        for delivery in world.deliveries(package_id).values():
            world.take(delivery)
        for code in statuses.split():
            assert world.answer(world.report(code, paper, by=H41)) == "accepted"
    world.now += timedelta(days=1)
    monkeypatch.chdir(history.folder)
    Path("axis.vkey").write_text(history.first_key, "utf-8")
    text = (CHECKOUT / "docs" / guide).read_text("utf-8").replace("2026-12-15", "2030-12-15")
    wanted = r"(?m)^axis (?:audit (?:export|verify)|receipt|ledger (?:export|verify) .*\.zip).*"
    printed = {}
    for line in (line for line in re.findall(wanted, text) if "--witness" not in line):
        words = [each for word in shlex.split(line)[1:] for each in expand(word)]
        done = history.run("--lang", lang, *words, "--json")
        assert done.exit_code == 0, (line, done.output, done.exception)
        printed[" ".join(words[:2]), words[-1]] = list(map(json.loads, done.stdout.splitlines()))
    assert printed["audit verify", "ledger.zip"][0]["complete"]
    receipts = printed["receipt verify", "package.edxml"]
    own = receipts[0]["values"]["package"]
    assert len({each["values"]["package"] for each in receipts}) > 4
    assert all(each["matches_body"] == (each["values"]["package"] == own) for each in receipts)
    others = [each["file"] for each in receipts if not each["matches_body"]]
    words = "receipt", "verify", "--key", "axis.vkey", "--body", "package.edxml"
    done = history.run(*words, *others)
    assert (done.exit_code, done.stdout.count("valid, ")) == (1, len(others))
    assert "ledger.body-unknown" in done.stderr


def expand(word):
    return sorted(map(str, Path().glob(word))) if "*" in word else [word]
