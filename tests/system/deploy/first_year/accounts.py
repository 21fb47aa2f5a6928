"""At the end of the year, an auditor compares the axis's statements with the offices' own list."""

from __future__ import annotations

import csv
import hashlib
import io
import random
import re
import subprocess
import sys
from collections import Counter
from zipfile import ZipFile

import httpx

from tests.support.documents import G22, H14
from tests.system.deploy.first_year.offices import NOTATION
from tests.system.deploy.first_year.province import Province
from tests.system.deploy.first_year.stages import WITNESS


def check_arrivals(p: Province) -> None:
    """Check that each letter has arrived once, unless the ledger admits a national duplicate."""
    traffic = p.traffic
    traffic.is_paused = True
    p.wait_for_arrivals()
    copies = traffic.count_copies()
    assert max((copies - traffic.direct_copies).values()) == 1
    repeated = {key for key, count in copies.items() if count > 1}
    for number in sorted({number for number, _ in repeated}):
        assert number in p.during_moves or number in p.before_restore
        admitted = {(number, row["to"]) for row in read_evidence(p, number)["possible_copies"]}
        assert {key for key in repeated if key[0] == number} <= admitted
    # A sender may be told, but no incident of this year is a reason.
    assert not traffic.refusals, traffic.refusals
    print(f"{len(traffic.letters)} letters, {copies.total()} copies, {len(repeated)} duplicates")


def check_evidence(p: Province, seed: int) -> None:
    """Check the evidence of a letter from each stage with the key of the first day."""
    with ZipFile(next(p.release.glob("axis-manual-*.zip"))) as manual:
        script = manual.extract(*(n for n in manual.namelist() if n.endswith(".py")), p.folder)
    ends, chance = [usage["letters"] for usage in p.usage.values()][2:], random.Random(seed)
    copies = p.traffic.count_copies()
    for numbers in map(range, ends, ends[1:]):
        letter = chance.choice(
            [
                letter
                for letter in map(p.traffic.letters.get, numbers)
                if {letter.sender, *letter.recipients} - {G22, H14}
                if letter.sender not in (G22, H14) or letter.number not in p.before_restore
            ]
        )
        evidence = read_evidence(p, letter.number)
        (attachment,), (document,) = evidence["attachments"], evidence["documents"]
        assert attachment["file_sha256"] == hashlib.sha256(letter.content).hexdigest()
        others = {G22, H14} if letter.sender in (G22, H14) else set()
        named = {code for group in document["recipients"] for code in group["addresses"]}
        addressed = set(letter.recipients) - others
        # A merged office and its successor are one recipient, under either address.
        twins = {code for pair in p.traffic.successors.items() if named & {*pair} for code in pair}
        assert addressed - twins <= named <= addressed, (letter.number, document)
        for group in document["recipients"]:
            assert group["text"][1].startswith("đã nhận"), document
            for code in group["addresses"]:
                if not copies[letter.number, code]:
                    assert p.traffic.successors[code] in group["text"][1], document
        with ZipFile(p.desk / f"{letter.number}.zip") as file:
            assert file.read(attachment["file"]) == letter.content
            receipts = [file.extract(row["file"], p.folder) for row in evidence["receipts"]]
        subprocess.run([sys.executable, script, p.key, *receipts], check=True, capture_output=True)


def check_witness(p: Province) -> None:
    """Check that the witness has followed the ledger into its last log, and has seen no fork."""
    assert not p.run_as_root(f"{WITNESS} suspects 2>/dev/null").strip()
    origin = re.sub(r"\d+\+.*", str(p.year + 101), p.key)
    url = f"http://127.0.0.1:8047/{hashlib.sha256(origin.encode()).hexdigest()}/checkpoint"
    assert httpx.get(url, trust_env=False).text.startswith(f"{origin}\n")
    for log in (p.year, p.year + 100, p.year + 101):
        p.run(f"axis ledger verify --log {log}")
    p.run("axis audit consistency\naxis ledger consistency copy/checkpoint")
    assert "ledger.export-other-log" in p.run("axis ledger export --output copy || true")


def check_audit_file(p: Province) -> None:
    """Export the whole period as one file, and verify it with the key of the first day."""
    p.skip(hours=25)  # the last day's access records get their seal
    period = f"--from {p.year}-03-09 --until {p.year + 1}-03-16"
    p.run(f"axis audit export audit.zip {period} --why 'kiểm toán'", by="lan")
    verify = f"axis audit verify audit.zip --key '{p.key}' --witness witness.vkey --with copy"
    for log in (p.year, p.year + 100, p.year + 101):
        p.run(f"axis ledger export --log {log} --output ledger-{log}.zip")
    verify += f" --with ledger-{p.year + 100}.zip --with ledger-{p.year + 101}.zip"
    (verdict,), steps = p.read_rows(verify), _read_table(p, "steps")
    assert (verdict["verdict"], verdict["confirmed_rows"]) == ("confirmed", len(steps))
    # The first log was published with the entries that the restore lost, and so reveals the loss.
    (verdict,) = p.read_rows(f"{verify} --with ledger-{p.year}.zip")
    assert (verdict["verdict"], verdict["complete"]) == ("doubtful", False)

    events = [row["event"] for row in steps if row["event"].startswith("Ledger")]
    assert events == ["LedgerKeyChange", "LedgerGap", "LedgerContinuation"]
    acts = [(row["who"], row["command"], row["approved_by"]) for row in _read_table(p, "changes")]
    assert ("nam", "system secret new", "") in acts
    after_departure = acts[acts.index(("hoa", "admin remove", "")) :]
    assert {("hoa", "notary rotate", "lan"), ("hoa", "recovery resume", "lan")} <= {
        *after_departure
    }
    assert not [act for act in after_departure if "nam" in act]
    _compare_documents(p)


def _compare_documents(p: Province) -> None:
    """Check that the audit file lists exactly the letters that have passed through the axis."""
    traffic, listed = p.traffic, Counter()
    lost_submissions = traffic.submitted.intersection(p.before_restore)
    for row in _read_table(p, "documents"):
        if row["kind"] != "document":
            continue
        letter = traffic.letters[int(re.search(r",(\d+)/VP", row["document_id"])[1])]
        if not row["delivery_id"]:
            # A download is refused until a move is complete, and so is the returned copy of an
            # upload that the restore has lost. The sender's repair replaces that copy.
            is_retried = row["state"] == "resubmitted" and letter.number in p.during_moves
            assert is_retried or letter.number in lost_submissions, row
            continue
        assert row["sender"] == letter.sender, row
        assert row["recipient"] in letter.recipients, row
        assert row["state"] == ("confirmed" if row["received_at"] else "redirected"), row
        if row["received_at"]:
            listed[letter.number, row["served"] or row["recipient"]] += 1
    copies = traffic.count_copies()
    sent = {key for key in copies if key[0] in traffic.submitted}
    expected = Counter(sent.union(copies - traffic.direct_copies))
    assert not listed - expected
    # Nobody sends a national letter again that its office received during the stated gap.
    lost = expected - listed
    assert {number for number, _ in lost} <= set(p.before_restore) - traffic.submitted, lost
    print(f"the audit file lists {listed.total()} receptions, and its gap has {lost.total()}")


def _read_table(p: Province, table: str) -> list[dict[str, str]]:
    with ZipFile(p.desk / "audit.zip") as file:
        parts = [file.read(name) for name in sorted(file.namelist()) if name.startswith(table)]
    return [row for part in parts for row in csv.DictReader(io.StringIO(part.decode("utf-8-sig")))]


def check_growth(p: Province) -> None:
    """Compare each stage with the first one in which all offices used the province's axis."""
    _, _, first, *later = p.usage.values()
    for usage in later:
        assert usage["temporary"] == 0, p.list_temporary_files()
        for name in ("memory", "agent", "descriptors", "threads", "database", "broker"):
            assert usage[name] <= 1.25 * first[name] + 3, (name, p.usage)


def read_evidence(p: Province, number: int) -> dict:
    if not (p.desk / f"{number}.zip").exists():
        p.run(f"axis evidence make {number}/{NOTATION} --output {number}.zip --why 'kiểm toán'")
    (evidence,) = p.read_rows(f"axis evidence verify {number}.zip --key '{p.key}'")
    assert evidence["good"], evidence
    return evidence
