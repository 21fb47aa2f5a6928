"""The command and the page give the same verdict on honest files and on forgeries."""

import base64
import hashlib
import io
import json
import shutil
import struct
import zipfile
import zlib
from datetime import datetime, timedelta

import pytest
from playwright.sync_api import expect

from axis import VIETNAM_TIMEZONE
from axis.services.audit.export_files import find_damaged_entry
from axis.services.recovery.systems import present_checkpoint
from tests.support.audit_files import PERIOD, Forgery, pack
from tests.support.audit_verifiers import NIGHTLY_PAGE, ask_command, page_at_night
from tests.support.chromium import check_page
from tests.support.documents import G22, H14, H41
from tests.support.restorable_axis import dismiss, state_gap


def change(table, column, value="000.00.00.A80", **cells):
    return lambda forgery: forgery.find(table, **cells).update({column: value})


def remove(table, **cells):
    return lambda forgery: forgery.tables[table].remove(forgery.find(table, **cells))


def duplicate(table):
    def edit(forgery):
        rows, row = forgery.tables[table], forgery.find(table)
        rows.insert(rows.index(row), row)

    return edit


def drop_step(*, hides_entry):
    return lambda f: f.drop(f.find("steps", event="ContentFetch")["proof"], hides_entry=hides_entry)


def drop_end(place):
    """Drop the first or the last row, and hide the neighbour that shows where the period ends."""

    def edit(forgery):
        forgery.drop(list(forgery.iter_entry_places())[place])
        forgery.drop(forgery.tables["steps"][place]["proof"])

    return edit


def change_with_opening(forgery):
    row = forgery.find("steps", event="ContentFetch")
    row["recipient"] = forgery.find_line(row["proof"])["open"]["to"][1] = "000.00.00.A80"


def close_commitment(forgery):
    row = forgery.find("steps", event="ContentFetch")
    row["recipient"] = forgery.find_line(row["proof"])["open"].pop("to") and ""


def change_total(forgery):
    forgery.counts_again = False
    forgery.manifest["totals"]["received"] += 1


def omit_first_log(forgery):
    del forgery.manifest["logs"][0]
    forgery.lines = [line for line in forgery.lines if line["log"] != 2030]


ROW, MISSING = "audit.row-mismatch", "audit.rows-missing"
CONFIRMED = {"state": "confirmed"}
FORGERIES = [
    *(
        (edit(table), ROW)
        for table in ("steps", "documents", "changes")
        for edit in (remove, duplicate)
    ),
    (lambda f: f.tables["steps"].append(f.find("steps") | {"proof": "2131/999"}), ROW),
    (
        lambda f: f.find("documents", **CONFIRMED).update(
            received_at="", delay_s="", state="expired", state_label="expired"
        ),
        "audit.receipt-mismatch",
    ),
    (
        lambda f: f.find("documents", state="routed", received_at="").update(
            state="confirmed", state_label="confirmed"
        ),
        ROW,
    ),
    (lambda f: f.manifest.update(omitted_sheets=["access"]), "audit.file-malformed"),
    (lambda f: f.manifest.update(since="20301228T170000.000Z"), "audit.export-damaged"),
    (lambda f: f.files.update({"summary.xlsx": f.files["audit.xlsx"]}), "audit.file-unlisted"),
    (
        lambda f: (r := f.find("documents", **CONFIRMED)).update(
            received_at=r["local_time"], delay_s="0"
        ),
        "audit.receipt-mismatch",
    ),
    (remove("documents", is_status="yes"), ROW),
    (change("access", "who"), "audit.access-mismatch"),
    (remove("access"), "audit.access-mismatch"),
    (change_total, "audit.total-mismatch"),
    (change_with_opening, "audit.proof-invalid"),
    (close_commitment, "audit.file-malformed"),
    (drop_step(hides_entry=True), MISSING),
    (drop_step(hides_entry=False), MISSING),
    (drop_end(0), MISSING),
    (drop_end(-1), MISSING),
    (
        lambda f: f.manifest["next_start"].append(f.manifest["next_start"].pop() + 1),
        "audit.file-malformed",
    ),
    (
        lambda f: f.files.update({"steps-00002.csv": f.files["steps-00000.csv"]}),
        "audit.file-unlisted",
    ),
]


@pytest.mark.parametrize(
    ("read_banner", "chosen"),
    [
        ("command", FORGERIES),
        pytest.param("page", FORGERIES[::3], marks=pytest.mark.browser),
        pytest.param("page", FORGERIES, marks=NIGHTLY_PAGE.marks),
    ],
    indirect=["read_banner"],
)
def test_the_holder_of_the_key_cannot_change_drop_add_or_duplicate_a_row(history, judge, chosen):
    archive = history.export("a.zip", *PERIOD)
    assert judge(Forgery(history, archive).save("same.zip")) == "unconfirmed"
    verdicts = []
    for edit, _ in chosen:
        edit(forgery := Forgery(history, archive))
        verdicts.append(judge(forgery.save("forged.zip")))
    assert dict(enumerate(verdicts)) == dict(enumerate(code for _, code in chosen))
    omit_first_log(forgery := Forgery(history, history.export("b.zip", "--from", "2031-01-06")))
    assert judge(forgery.save("forged.zip")) == "audit.proof-invalid"


def test_a_rebuilt_tree_is_noticed_only_with_something_from_elsewhere(history, judge):
    earlier = history.export("earlier.zip", *PERIOD)
    checkpoint, copies = history.keep_checkpoint("kept"), history.copy_ledger("copy")
    assert (
        history.run(
            "receipt", "get", "23/VPCP-TTĐT", "--office", H14, "-o", history.folder / "r"
        ).exit_code
        == 0
    )
    receipt = max((history.folder / "r").iterdir())
    receipt.write_text(receipt.read_text("utf-8"), "utf-16", newline="\r\n")
    archive = history.export("a.zip", *PERIOD)
    forgery = Forgery(history, archive)
    row = [row for row in forgery.tables["steps"] if row["event"] == "ContentFetch"][-1]
    line, row["recipient"] = forgery.find_line(row["proof"]), "000.00.00.A80"
    line["open"]["to"][1] = row["recipient"]
    opening = json.dumps([line["open"]["to"][0], "to", row["recipient"]], separators=(",", ":"))
    commitment = f"sha256:{hashlib.sha256(opening.encode()).hexdigest()}"
    line["entry"] = line["entry"].replace(json.loads(line["entry"])["to"], commitment)
    forgery.rebuild(lambda lines: None)
    forged = forgery.save("forged.zip")
    assert judge(forged) == "unconfirmed"
    for other in (checkpoint, receipt, earlier, copies[-1]):
        assert judge(archive, other) == "confirmed"
        assert judge(forged, other) == "audit.history-differs"
    assert judge(forged, copies[0]) == "partly-confirmed"


def test_a_ledger_copy_shows_rows_that_were_cut_from_the_ends(history, judge):
    history.act(at=datetime(2030, 12, 30, tzinfo=VIETNAM_TIMEZONE))
    history.act()
    copies, archive = history.copy_ledger("copy"), history.export("a.zip", *PERIOD)
    assert judge(archive, *copies) == "confirmed"
    forgery = Forgery(history, archive)  # the late entry lies beyond a neighbour of the period
    forgery.drop(forgery.tables["steps"][-1]["proof"])
    places = list(forgery.iter_entry_places())
    for place in places[places.index(forgery.tables["steps"][-1]["proof"]) + 2 :]:
        forgery.drop(place)
    assert judge(forgery.save("forged.zip")) == "unconfirmed"
    assert judge(forgery.save("forged.zip"), *copies) == MISSING
    history.act()
    checkpoint, copies = history.keep_checkpoint("kept"), history.copy_ledger("later")
    forgery = Forgery(history, history.export("b.zip", "--from", "2031-01-05"))
    forgery.drop(forgery.tables["steps"][-1]["proof"])
    forgery.rebuild(list.pop)  # the last row goes with a checkpoint that ends before it
    assert judge(forgery.save("forged.zip"), *copies) == MISSING
    assert judge(forgery.save("forged.zip"), checkpoint) == "doubtful"


def test_a_file_that_is_omitted_from_a_series_is_noticed(history, judge):
    series = [history.export("0.zip", *PERIOD)]
    for number in (1, 2):
        history.send(500 + number, G22, (H41,))
        series.append(history.export(f"{number}.zip", "--after", series[-1]))
    assert judge(series[1], series[0]) == "partly-confirmed"
    assert judge(series[2], series[1]) == "unconfirmed"
    assert judge(series[2], series[0]) == "audit.series-broken"
    drop_first = Forgery(history, series[2])
    drop_first.drop(drop_first.tables["steps"][0]["proof"])
    assert judge(drop_first.save("forged.zip"), series[1]) == MISSING
    hidden = Forgery(history, series[2])  # it claims that the earlier file has everything
    for row in list(hidden.tables["steps"]):
        hidden.drop(row["proof"], hides_entry=False)
    hidden.manifest["after"]["head"][1] += 1000
    hidden.manifest["created_at"] = "2030-01-01T00:00:00.000Z"
    assert judge(hidden.save("forged.zip"), series[1]) == "audit.series-broken"


def test_a_later_file_excuses_only_the_entries_that_it_has(history):
    day = str(history.world.now.astimezone(VIETNAM_TIMEZONE).date())
    forgery = Forgery(history, history.export("a.zip", "--from", day, "--until", day))
    forgery.manifest["created_at"] = "2031-01-09T00:00:00.000Z"
    early = history.export("early.zip", "--after", cut := forgery.save("cut.zip"))
    history.send(500, G22, (H41,))
    history.world.now += timedelta(days=3)
    whole = history.export("whole.zip", "--after", cut)
    filtered = Forgery(history, whole)
    filtered.manifest["filters"] = {"province": H41}
    words = [word for copy in history.copy_ledger("copy") for word in ("--with", copy)]
    words += ["--key", history.fingerprint, "--json"]
    for following in (early, filtered.save("filtered.zip")):
        assert history.run("audit", "verify", cut, following, *words).exception.code == MISSING
    verdict = json.loads(history.run("audit", "verify", cut, whole, *words).stdout.split("\n")[0])
    assert verdict["answers"]["complete"]["reason"].endswith("later files: 4.")


def test_a_zip_file_that_other_programs_read_differently_is_refused(history):
    archive, judge = history.export("a.zip", *PERIOD), ask_command(history)
    (joined := history.folder / "joined.zip").write_bytes(archive.read_bytes() * 2)
    assert judge(joined).verdict == "audit.not-an-export"
    forgery = Forgery(history, archive)
    forgery.files["audit.xlsx"] *= 2
    forgery.rewrites_workbook = False
    assert judge(forgery.save("twice.zip")).verdict == "audit.export-damaged"
    # A second Unicode Path field is in both headers or only one, or ends at a null character.
    for is_listed, second in ((1, b"audit.xlsx"), (0, b"audit.xlsx"), (1, b"audit.xlsx\0/._a")):
        hidden = zipfile.ZipInfo("._a")
        for name in (b"._a", second):
            hidden.extra += (
                struct.pack("<HHBL", 0x7075, 5 + len(name), 1, zlib.crc32(b"._a")) + name
            )
        with zipfile.ZipFile(shutil.copy(archive, joined), "a") as opened:
            opened.writestr(hidden, b"forged")
            hidden.extra *= is_listed
        assert judge(joined).verdict == "audit.not-an-export"


@pytest.mark.parametrize("method", [zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED])
@pytest.mark.parametrize("is_zip64", [False, True])
def test_a_zip_entry_must_end_where_all_its_stated_sizes_say(method, is_zip64):
    with (
        zipfile.ZipFile(file := io.BytesIO(), "w", method) as packed,
        packed.open("a", "w", force_zip64=is_zip64) as entry,
    ):
        entry.write(b"forged" * 9)
    honest = file.getvalue()
    assert find_damaged_entry(zipfile.ZipFile(file)) is None
    is_in_field = honest[18:22] == b"\xff" * 4
    local, central = 43 if is_in_field else 18, honest.index(b"PK\1\2") + 20
    changes = [((local,), 1), ((central,), -1), ((central + 4,), -1)]
    for places, step in (*changes, ((local, central), -1), ((local, central), 1)):
        content = bytearray(honest)
        for place in places:
            content[place] += step
        assert find_damaged_entry(zipfile.ZipFile(io.BytesIO(content))) == "a"


@page_at_night
def test_entries_that_are_appended_later_cannot_change_confirmed_rows(history, judge):
    kept = history.keep_checkpoint("kept")

    def cite_new_entry(forgery, model, before, **fields):
        """Append a copy of an entry to the ledger, and cite it before a step."""
        line = forgery.find_line(model["proof"])
        entry = json.dumps(json.loads(line["entry"]) | fields)
        last = [each for each in forgery.lines if "path" not in each][-1]
        new = {"log": last["log"], "index": last["index"] + 1, "entry": entry}
        support = new | {"open": line["open"], "path": []}
        forgery.lines.insert(forgery.lines.index(forgery.find_line(before["proof"])), support)
        digest = base64.b64encode(hashlib.sha256(b"\0" + entry.encode()).digest()).decode()
        forgery.lines.append({"log": new["log"], "index": new["index"], "hash": digest})
        forgery.rebuild(lambda lines: None)
        return forgery.save("forged.zip")

    archive = history.export("b.zip", *PERIOD)
    assert judge(archive, kept) == "confirmed"
    forgery = Forgery(history, archive)
    handover = [row for row in forgery.tables["steps"] if row["event"] == "ContentHandover"][-1]
    acceptance = forgery.find(
        "steps", event="SubmissionAcceptance", package_id=handover["package_id"]
    )
    assert judge(cite_new_entry(forgery, acceptance, handover), kept) == "audit.proof-invalid"
    forgery = Forgery(history, archive)
    row = forgery.find("documents", delivery_id=handover["delivery_id"])
    row.update(received_at=row["local_time"], delay_s="0")
    time = forgery.find("steps", proof=row["proof"])["time"]
    assert (
        judge(cite_new_entry(forgery, handover, handover, time=time), kept)
        == "audit.receipt-mismatch"
    )
    forgery = Forgery(history, archive)  # the same, cited after the true handover
    row = forgery.find("documents", delivery_id=handover["delivery_id"])
    row.update(received_at=row["local_time"], delay_s="0")
    following = forgery.tables["steps"][forgery.tables["steps"].index(handover) + 1]
    forged = cite_new_entry(forgery, handover, following, time=time)
    assert judge(forged, kept) == "audit.receipt-mismatch"
    forgery = Forgery(history, archive)  # such an entry is harmless here, but nothing confirms it
    assert (
        judge(cite_new_entry(forgery, handover, handover, event="other"), kept)
        == "partly-confirmed"
    )


@page_at_night
def test_entries_with_false_dates_cannot_stand_for_the_ends_of_a_period(history, judge):
    kept, copies = history.keep_checkpoint("kept"), history.copy_ledger("copy")
    for day, verdict in (("2030-12-28", MISSING), ("2031-01-04", "unconfirmed")):
        period = "--from", day, "--until", day
        history.act(at=datetime.fromisoformat(f"{day}T00:00+07:00") - timedelta(days=1))
        history.act()
        forgery = Forgery(history, history.export(f"{day}.zip", *period))
        *others, _, last = forgery.iter_entry_places()
        for place in others:
            forgery.drop(place)
        forgery.lines = [
            line for line in forgery.lines if line.get("open", {}) == {} or "path" not in line
        ]
        forgery.manifest["next_start"] = list(map(int, last.split("/")))
        assert not forgery.tables["steps"]
        assert judge(forgery.save("forged.zip"), kept) == verdict
        assert judge(forgery.save("forged.zip"), *copies) == MISSING


@page_at_night
def test_a_ledger_copy_has_the_seal_that_a_file_omits(history, judge):
    forgery = Forgery(history, history.export("a.zip", *PERIOD))
    forgery.lines = [line for line in forgery.lines if "path" not in line or line["open"]]
    forgery.tables["access"].pop()
    assert judge(forgery.save("forged.zip")) == "unconfirmed"
    assert (
        judge(forgery.save("forged.zip"), *history.copy_ledger("copy")) == "audit.access-mismatch"
    )


def test_a_file_without_its_last_logs_is_not_called_complete(history):
    forgery = Forgery(history, history.export("a.zip", *PERIOD))
    del forgery.manifest["logs"][1:]
    forgery.lines = [line for line in forgery.lines if line["log"] == 2030]
    for table, rows in forgery.tables.items():
        rows[:] = [row for row in rows if table == "access" or row["proof"].startswith("2030/")]
    steps = {
        row["delivery_id"] for row in forgery.tables["steps"] if row["event"] == "ContentHandover"
    }
    for row in forgery.tables["documents"]:
        if row["received_at"] and row["delivery_id"] not in steps:
            row.update(received_at="", delay_s="", state="expired", state_label="expired")
    forgery.manifest["next_start"] = [2030, int(forgery.manifest["logs"][0]["note"].split()[1])]
    words = "audit", "verify", forgery.save("forged.zip"), "--key", history.first_key, "--json"
    first, second, _ = history.copy_ledger("copy")
    verdict = json.loads(history.run(*words, "--with", first).stdout)
    assert not verdict["complete"]
    assert any(forgery.tables["steps"][-1]["local_time"] in line for line in verdict["unproven"])
    assert history.run(*words, "--with", first, "--with", second).exception.code == MISSING
    forgery.manifest["created_at"] = "2030-12-31T23:59:00.000Z"
    forgery.save("forged.zip")
    verdict = json.loads(history.run(*words, "--with", first, "--with", second).stdout)
    assert not verdict["complete"]
    assert "2031-01-01 06:59:00" in verdict["selection"][0]


@page_at_night
def test_a_series_continues_after_a_restore_and_names_the_loss(history, judge, time_machine):
    restored = history.copy(history.folder / "restored")
    history.send(500, G22, (H41,))
    lost = history.export("lost.zip")
    restored.world.now = history.world.now + timedelta(hours=1)
    time_machine.move_to(restored.world.now)
    state_gap(restored.world.axis, since=restored.world.now)
    restored.send(501, G22, (H41,))
    archive = restored.export("next.zip", "--after", lost)
    restored.world.engine.dispose()
    history.world.now += timedelta(hours=2)
    assert [row["event"] for row in Forgery(history, archive).tables["steps"]][:2] == [
        "LedgerGap",
        "SubmissionAcceptance",
    ]
    assert judge(archive, lost) == "doubtful"


@page_at_night
def test_a_dismissal_is_exported_and_excuses_no_other_history(history, judge, time_machine):
    earlier = history.export("earlier.zip")
    history.sign()
    intact = history.copy(history.folder / "intact")
    history.send(502, G22, (H41,))
    copied, axis = history.keep_checkpoint("copied"), intact.world.axis
    intact.world.now = history.world.now + timedelta(hours=1)
    time_machine.move_to(intact.world.now)
    present_checkpoint(axis.engine, axis.settings, "vpcp", copied.read_text(), intact.world.now)
    dismiss(axis)
    intact.send(503, G22, (H41,))
    archive = intact.export("dismissed.zip", "--after", earlier)
    intact.world.engine.dispose()
    history.world.now += timedelta(hours=2)
    shown = history.run("audit", "verify", archive, "--key", history.fingerprint).output
    assert base64.b64decode(copied.read_text().split("\n")[2]).hex() in shown
    assert judge(archive, earlier) == "unconfirmed"
    assert judge(archive, copied) == "audit.history-differs"


@page_at_night
def test_files_that_were_changed_without_the_key_are_refused(history, judge):
    archive = history.export("a.zip", *PERIOD)
    with zipfile.ZipFile(archive) as opened:
        files = {name: opened.read(name) for name in opened.namelist()}
        opened.extractall(history.folder / "extracted")

    def repack(changes):
        changed = {
            name: content for name, content in (files | changes).items() if content is not None
        }
        return pack(history.folder / "b.zip", changed)

    assert judge(history.folder / "extracted") == "unconfirmed"
    assert (
        judge(pack(history.folder / "c.zip", {f"a/{n}": c for n, c in files.items()}))
        == "unconfirmed"
    )
    assert judge(repack({"__MACOSX/._index.html": b""})) == "unconfirmed"
    for name in files.keys() - {"manifest.note"}:
        assert judge(repack({name: files[name] + b" "})) == "audit.export-damaged"
    assert judge(repack({"steps-00000.csv": None})) == "audit.export-damaged"
    assert judge(repack({"more.xlsx": b""})) == "audit.file-unlisted"
    with zipfile.ZipFile(bomb := repack({}), "a", zipfile.ZIP_DEFLATED) as opened:
        opened.writestr("zeros", bytes(48 << 20))
    assert judge(bomb) == "audit.file-too-large"
    (cut := history.folder / "cut.zip").write_bytes(archive.read_bytes()[:-500])
    assert judge(cut) == "audit.not-an-export"
    assert judge(archive, fingerprint="AB" * 32) == "audit.other-key"
    assert judge(archive, archive) == judge(archive, cut) == "audit.not-a-reference"
    other = history.keep_checkpoint("other")
    other.write_text(f"x{other.read_text('utf-8')}", "utf-8")
    assert judge(archive, other) == "audit.other-ledger"


@pytest.mark.browser
def test_the_files_own_page_shows_the_selection_and_keeps_texts_as_text(history, page):
    done = history.run(
        "audit", "export", history.folder / "a.zip", *PERIOD, "--why", "</script><img src=x>"
    )
    assert done.exit_code == 0
    index = zipfile.ZipFile(history.folder / "a.zip").extract("index.html", history.folder)
    page.goto(f"file://{index}")
    assert "từ 29/12/2030 đến 04/01/2031" in page.inner_text("#selection")
    assert "</script><img src=x>" in page.inner_text("#selection")
    page.set_input_files("#archive", history.folder / "a.zip")
    expect(page.locator("#verdict")).to_have_attribute("data-title", "noKey", timeout=60_000)
    page.fill("#published", history.first_key)
    expect(page.locator("#verdict")).to_have_attribute("data-state", "valid")
    page.fill("#published", history.fingerprint.lower())
    page.click("#language")
    verdict = json.loads(
        history.run(
            "audit", "verify", history.folder / "a.zip", "--key", history.first_key, "--json"
        ).stdout
    )
    assert page.locator("#selection p").all_inner_texts() == verdict["selection"]
    shown = page.locator("[data-answer=not-checked] > span, #unproven li").all_inner_texts()
    assert shown == verdict["unproven"]
    assert not page.locator("img").count()
    check_page(page, "audit-file")
