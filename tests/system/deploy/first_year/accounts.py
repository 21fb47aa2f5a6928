"""At the end of the year, an auditor compares the axis's statements with the offices' own list."""

from __future__ import annotations

import hashlib
import random
import re
import subprocess
import sys
from zipfile import ZipFile

import httpx

from tests.support.documents import G22, H14
from tests.system.deploy.first_year.offices import NOTATION
from tests.system.deploy.first_year.province import Province
from tests.system.deploy.first_year.stages import WITNESS


def check_arrivals(p: Province) -> None:
    """Check that each letter has arrived once, unless the ledger admits a national duplicate."""
    traffic = p.traffic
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
    assert not p.run(f"{WITNESS} suspects 2>/dev/null").strip()
    origin = re.sub(r"\d+\+.*", str(p.year + 101), p.key)
    url = f"http://127.0.0.1:8047/{hashlib.sha256(origin.encode()).hexdigest()}/checkpoint"
    assert httpx.get(url, trust_env=False).text.startswith(f"{origin}\n")
    for log in (p.year, p.year + 100, p.year + 101):
        p.run(f"axis ledger verify --log {log}")
    p.run("axis audit consistency\naxis ledger consistency copy/checkpoint")
    assert "ledger.export-other-log" in p.run("axis ledger export --output copy || true")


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
