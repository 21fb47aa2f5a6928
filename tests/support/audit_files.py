"""A history across a New Year, a gap and a key change, and a dishonest holder of its key.

The oracle shares no code with the product. The forger uses it to sign notes, and to make the
workbook and the page agree with the forged rows.
"""

from __future__ import annotations

import base64
import csv
import hashlib
import io
import json
import random
import shutil
import sqlite3
import zipfile
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path

import msgspec
import time_machine
from msgspec import structs

from axis.delivery.transport.states import OperatorAction
from axis.delivery.visibility import DocumentAccess
from axis.services.accounts.access_log import record_access
from axis.services.accounts.access_log_days import record_daily_digests
from axis.services.accounts.admin_actions import AdminCommand, begin_admin_action
from axis.services.audit.archive.layout import AuditManifest, ProofLimits, iter_table_rows
from axis.services.audit.archive.page import render_verifier_page
from axis.services.audit.archive.workbook import list_sheets, write_workbook
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.services.ledger.signing import load_current_signer
from axis.trust.roles import AdminRole
from axis.workers.notary.process import sequence_pending_entries
from tests.support.batch_axis import BUILDING, UNCONNECTED, World
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.evidence import MARKUP, build_world
from tests.support.restorable_axis import state_gap

START = datetime(2030, 12, 26, 2, tzinfo=UTC)
SUBJECT = f'=1+1;@a "trích yếu"\n{MARKUP}'
WHY = ("--why", "12/QĐ-TTr")
#: The days that the forgeries change. They include the New Year, the gap and the key change.
PERIOD = ("--from", "2030-12-29", "--until", "2031-01-04")


@dataclass
class History:
    """An installation, and what the test has noted while it ran."""

    world: World
    folder: Path
    first_key: str = ""  #: the verifier key from before the key change
    fingerprint: str = ""
    #: the sender and the recipients of each accepted package and delivery, by id
    offices: dict[str, tuple[str, str | None]] = field(default_factory=dict)

    def sign(self) -> None:
        world = self.world
        world.now += timedelta(seconds=1)
        with time_machine.travel(world.now, tick=False):
            settings, now = world.axis.settings, lambda: world.now
            sequence_pending_entries(world.engine, settings, now=now, elapsed=lambda: 0.0)

    def run(self, *words: object):
        """Run a command at the history's present time, with everything before it signed."""
        self.sign()
        self.world.now += timedelta(seconds=1)
        with time_machine.travel(self.world.now):
            return call(self.world.axis, *map(str, words))

    def export(self, name: str, *words: object) -> Path:
        done = self.run("audit", "export", self.folder / name, *words, *WHY)
        assert done.exit_code == 0, (done.output, done.exception)
        return self.folder / name

    def act(self, at: datetime | None = None) -> None:
        """Record an administrative action, whose entry is late if its time is in the past."""
        order = AdminCommand(
            who="nam",
            role=AdminRole.REGISTRAR,
            command="office suspend",
            arguments={"code": BUILDING},
            why=SUBJECT,
        )
        world = self.world
        now = (at or world.now).astimezone(UTC)
        begin_admin_action(world.engine, world.axis.sealer, order, two_persons=False, now=now)

    def send(self, number: int, sender: str, to: tuple[str, ...]) -> list:
        paper = structs.replace(document(number, sender=sender, to=to), subject=SUBJECT)
        package_id = self.world.send(paper)
        deliveries = list(self.world.deliveries(package_id).values())
        assert deliveries, self.world.answer(package_id)
        self.offices[str(package_id)] = sender, None
        self.offices |= {str(each.id): (sender, each.address) for each in deliveries}
        return deliveries

    def list_entries(self) -> list[dict]:
        """Return the signed entries with their places and values, straight from the database."""
        with closing(sqlite3.connect(self.world.engine.url.database)) as database:
            rows = database.execute("select log, leaf_index, leaf, opening from ledger_entry")
            return [
                json.loads(leaf) | json.loads(opening) | {"proof": f"{log}/{index}"}
                for log, index, leaf, opening in sorted(rows)
            ]

    def copy_ledger(self, name: str) -> list[Path]:
        """Return a ZIP file for each log, as an auditor would have mirrored it."""
        self.sign()
        tiles = self.world.axis.settings.path(self.world.axis.settings.notary.tiles)
        return [
            Path(shutil.make_archive(str(self.folder / f"{name}-{log.name}"), "zip", log))
            for log in sorted(tiles.iterdir())
        ]

    def keep_checkpoint(self, name: str) -> Path:
        self.sign()
        tiles = self.world.axis.settings.path(self.world.axis.settings.notary.tiles)
        return Path(shutil.copy(max(tiles.glob("*/checkpoint")), self.folder / name))

    def sign_note(self, name: str, text: str) -> str:
        return load_current_signer(self.world.engine, self.world.axis.settings, name).sign_note(
            text
        )

    def copy(self, folder: Path) -> History:
        world = World(self.world.axis, folder / "home")
        world.now = self.world.now
        return History(world, folder, self.first_key, self.fingerprint, dict(self.offices))


def build_history(folder: Path) -> History:
    """Run twelve days of traffic through the real pipeline."""
    with time_machine.travel(START) as clock:
        history, chance, waiting = History(build_world(folder), folder), random.Random(7), []
        world, axis = history.world, history.world.axis
        for number in range(1, 25):
            clock.move_to(world.now)
            sender = chance.choice((G22, H41))
            to = chance.sample([each for each in (G22, H41, H14) if each != sender], number % 2 + 1)
            waiting += history.send(number, sender, tuple(to))
            for _ in range(chance.randint(0, min(3, len(waiting)))):
                world.take(waiting.pop(chance.randrange(len(waiting))))
            if number % 5 == 0:
                world.relay(package(document(900 + number)))  # refused, because it is not signed
                (held,) = history.send(100 + number, G22, (UNCONNECTED,))
                world.order(OperatorAction.REDIRECT, held, to=BUILDING)
                history.offices[str(world.deliveries(held.package_id)[BUILDING].id)] = G22, BUILDING
            if number % 4 == 0:
                report = world.report(
                    "03", document(number, sender=sender, to=tuple(to)), by=to[0], to=sender
                )
                history.offices[str(report)] = to[0], None
                history.offices |= {
                    str(d.id): (to[0], sender) for d in world.deliveries(report).values()
                }
                history.act()
            look = DocumentAccess(
                who="lan", action="trace", names=[f"{number}/VPCP-TTĐT"], why=SUBJECT
            )
            record_access(world.engine, axis.sealer, look, now=world.now)
            record_daily_digests(world.engine, axis.sealer, now=world.now)
            history.sign()
            if number == 1:
                history.first_key = history.run("ledger", "key").stdout.strip()
            if number == 16:
                clock.move_to(world.now + timedelta(seconds=1))
                state_gap(axis, since=world.now + timedelta(seconds=1))
            if number == 18:
                old = find_retiring_key(world.engine, axis.settings, None, is_lost=False)
                options = {"is_lost": False, "overlap": timedelta(hours=1), "now": world.now}
                key = rotate_ledger_key(world.engine, axis.settings, axis.sealer, old, **options)
                history.fingerprint = key.fingerprint
            world.now += timedelta(hours=12)
        history.sign()
    world.engine.dispose()
    return history


def read_table(archive: Path, table: str) -> list[dict[str, str]]:
    with zipfile.ZipFile(archive) as files:
        parts = [files.read(name) for name in sorted(files.namelist()) if name.startswith(table)]
    texts = (io.StringIO(part.decode("utf-8-sig"), newline="") for part in parts)
    return [row for text in texts for row in csv.DictReader(text)]


def _hash(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def _compute_root(hashes: list[bytes]) -> bytes:
    """RFC 6962, §2.1."""
    if len(hashes) == 1:
        return hashes[0]
    middle = 1 << (len(hashes) - 1).bit_length() - 1
    return _hash(b"\1", _compute_root(hashes[:middle]), _compute_root(hashes[middle:]))


def _prove(hashes: list[bytes], index: int) -> list[bytes]:
    if len(hashes) == 1:
        return []
    middle = 1 << (len(hashes) - 1).bit_length() - 1
    if index < middle:
        return [*_prove(hashes[:middle], index), _compute_root(hashes[middle:])]
    return [*_prove(hashes[middle:], index - middle), _compute_root(hashes[:middle])]


def _encode(content: bytes) -> str:
    return base64.b64encode(content).decode()


class Forgery:
    """An audit file that the operator edits, and then signs again with the real key."""

    def __init__(self, history: History, source: Path) -> None:
        self.history = history
        with zipfile.ZipFile(source) as archive:
            self.files = {name: archive.read(name) for name in archive.namelist()}
        self.manifest = json.loads(self.files["manifest.json"])
        self.lines = list(map(json.loads, self.files["proofs.jsonl"].splitlines()))
        names = ("steps", "documents", "changes", "access")
        self.tables = {name: read_table(source, name) for name in names}
        self.columns = {name: list(rows[0]) for name, rows in self.tables.items() if rows}
        self.counts_again = self.rewrites_workbook = self.rewrites_page = True

    def find(self, table: str, **cells: str) -> dict[str, str]:
        """Return the middle one of the rows with some cells."""
        rows = [row for row in self.tables[table] if cells.items() <= row.items()]
        return rows[len(rows) // 2]

    def find_line(self, proof: str) -> dict:
        own = (line for line in self.lines if "path" not in line)
        return next(line for line in own if f"{line['log']}/{line['index']}" == proof)

    def drop(self, proof: str, *, hides_entry: bool = True) -> None:
        """Remove a step from all tables, and show only its hash or its public fields."""
        for rows in self.tables.values():
            rows[:] = [row for row in rows if row.get("proof") != proof]
        line = self.find_line(proof)
        line.pop("open", None)
        if hides_entry and "entry" in line:
            line["hash"] = _encode(_hash(b"\0", line.pop("entry").encode()))

    def iter_entry_places(self) -> Iterator[str]:
        shown = (line for line in self.lines if "entry" in line and "path" not in line)
        return iter([f"{line['log']}/{line['index']}" for line in shown])

    def rebuild(self, edit: Callable[[list[dict]], object]) -> None:
        """Let ``edit`` change the lines of the newest log, and sign the tree that they give.

        In a small ledger, the newest log has a line for each entry.
        """
        head = self.manifest["logs"][-1]
        origin = head["note"].partition("\n")[0]
        log = int(origin[-4:])
        own = [line for line in self.lines if line["log"] == log and "path" not in line]
        before = {id(line) for line in own}
        edit(own)
        gone = before - {id(line) for line in own}
        self.lines = [line for line in self.lines if id(line) not in gone]
        hashes = [
            _hash(b"\0", line["entry"].encode())
            if "entry" in line
            else base64.b64decode(line["hash"])
            for line in own
        ]
        for line in self.lines:
            if line["log"] == log and "path" in line:
                line["path"] = list(map(_encode, _prove(hashes, line["index"])))
        text = f"{origin}\n{len(hashes)}\n{_encode(_compute_root(hashes))}\n"
        head.update(
            note=self.history.sign_note(origin, text), path=list(map(_encode, _prove(hashes, 0)))
        )
        self.manifest["next_start"] = min(self.manifest["next_start"], [log, len(hashes)])

    def edit_workbook(self, edit: Callable[[dict[str, str]], object]) -> None:
        """Let ``edit`` change the XML parts of the workbook."""
        with zipfile.ZipFile(io.BytesIO(self.files["audit.xlsx"])) as book:
            parts = {name: book.read(name).decode() for name in book.namelist()}
        edit(parts)
        self.files["audit.xlsx"] = pack(io.BytesIO(), parts).getvalue()
        self.rewrites_workbook = False

    def append_entry(self, event: str, at: str, **facts: object) -> None:
        """Append an entry to the ledger, and cite it."""
        last = [each for each in self.lines if "path" not in each][-1]
        entry = json.dumps({"event": f"urn:axis:event:{event}", "time": at, "facts": facts})
        place = {"log": last["log"], "index": last["index"] + 1}
        self.lines.append(place | {"hash": _encode(_hash(b"\0", entry.encode()))})
        self.lines.append(place | {"entry": entry, "open": {}, "path": []})
        self.rebuild(lambda lines: None)

    def _rewrite_readable_files(self) -> None:
        manifest = msgspec.convert(self.manifest, AuditManifest)
        if self.rewrites_page:
            self.files["index.html"] = render_verifier_page(manifest)
        entries = [json.loads(line["entry"]) | line for line in self.lines if "entry" in line]
        cited = [each for each in entries if "path" in each and "Handover" in each["event"]]
        days = {each.get("facts", {}).get("day") for each in entries} - {None}
        limits = ProofLimits(
            {each["open"]["delivery"][1] for each in cited},
            set(filter(manifest.has_whole_day, days)),
        )

        def read_rows(table):
            return iter_table_rows(io.BytesIO(self.files[f"{table}-00000.csv"]), table)

        if self.rewrites_workbook:
            write_workbook(book := io.BytesIO(), list_sheets(manifest, read_rows, limits, "en"))
            self.files["audit.xlsx"] = book.getvalue()

    def save(self, name: str) -> Path:
        files, tables = self.files, self.tables
        files["proofs.jsonl"] = b"".join(json.dumps(line).encode() + b"\n" for line in self.lines)
        for table, columns in self.columns.items():
            writer = csv.DictWriter(text := io.StringIO(newline=""), columns)
            writer.writeheader()
            writer.writerows(tables[table])
            files[f"{table}-00000.csv"] = text.getvalue().encode("utf-8-sig")
        if self.counts_again:
            self.manifest["totals"] = count_totals(tables)
        with suppress(ValueError):  # a forged time may not be a time
            self._rewrite_readable_files()
        signed = (name for name in files if not name.startswith("manifest."))
        self.manifest["files"] = {name: _hash(files[name]).hex() for name in signed}
        files["manifest.json"] = json.dumps(self.manifest).encode()
        text = f"axis-audit/v1\n{_hash(files['manifest.json']).hex()}\n"
        origin = self.manifest["key"].partition("+")[0]
        files["manifest.note"] = self.history.sign_note(f"{origin}/export", text).encode()
        return pack(self.history.folder / name, files)


def count_totals(tables: dict[str, list[dict[str, str]]]) -> dict[str, int]:
    """Count the totals as the reference describes them."""
    counted = [row for row in tables["documents"] if row["counted"]]
    totals = Counter({name: len(rows) for name, rows in tables.items()})
    totals["statuses"] = sum(bool(row["is_status"]) for row in tables["documents"])
    totals["documents"] -= totals["statuses"]
    totals.update(f"event:{row['event']}" for row in tables["steps"])
    totals.update("late" for row in tables["steps"] if row["late"])
    totals.update("incoming" if row["delivery_id"] else "refused" for row in counted)
    totals.update(
        "received" for row in counted if row["state"] == "confirmed" and row["received_at"]
    )
    totals["accepted"] = totals["event:SubmissionAcceptance"]
    return dict(+totals)


def pack(path: Path, files: dict[str, bytes]) -> Path:
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return path
