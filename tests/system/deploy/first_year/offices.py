"""The offices of the province and of the country, and the list of what they sent and received.

The list is the test's oracle. It is made from the offices' own files, and never asks the axis.
"""

from __future__ import annotations

import base64
import hashlib
import io
import json
import random
import re
import ssl
import threading
import time
import traceback
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from zipfile import ZipFile

import httpx
from lxml import etree

from tests.support.documents import G22, H14, H41, document, package
from tests.support.national_axis import NationalAxis
from tests.support.vxp_client import signed_headers

URL, NOTATION = "https://localhost", "VPCP-TTĐT"
DEPARTMENT, COMMUNE, MERGED, VILLAGE = "H41.3", "H41.11", "H41.12", "H41.13"
NAMES = {G22: "Văn phòng Chính phủ", H14: "UBND tỉnh Cao Bằng", H41: "UBND tỉnh Nghệ An"}
NAMES |= {DEPARTMENT: "Sở Y tế", COMMUNE: "UBND xã A", MERGED: "UBND xã B", VILLAGE: "UBND xã C"}


@dataclass(frozen=True)
class Letter:
    number: int
    sender: str
    recipients: tuple[str, ...]
    content: bytes

    def encode(self) -> bytes:
        """Return the unsigned package of today's eOffice systems."""
        text = package(document(self.number, sender=self.sender, to=self.recipients), self.content)
        text = text.replace(b"2015/09/30", time.strftime("%Y/%m/%d").encode())
        return text.replace(b"van-ban.pdf", b"van-ban.txt").replace(
            b"application/pdf", b"text/plain"
        )


def read_letter(body: bytes) -> tuple[int, str, bytes]:
    """Return a package's number, its sender and its attachment."""
    tree = etree.fromstring(body)
    content = base64.b64decode(tree.findtext(".//{*}ContentTransferEncoded"))
    if content.startswith(b"PK"):
        with ZipFile(io.BytesIO(content)) as archive:
            content = archive.read(archive.namelist()[0])
    return int(tree.findtext(".//{*}CodeNumber")), tree.findtext(".//{*}From/{*}OrganId"), content


class Traffic:
    """Sends letters between all offices, through the system that each has at that moment."""

    def __init__(self, nation: NationalAxis, seed: int) -> None:
        self.nation, self.random = nation, random.Random(seed)
        self.rest_of_country = RestOfCountry(self)
        self.systems = dict.fromkeys(NAMES, self.rest_of_country)
        self.successors: dict[str, str] = {}
        self.letters: dict[int, Letter] = {}
        self.arrivals: list[tuple[str, int, str, bytes]] = []
        self.direct_copies: Counter[tuple[int, str]] = Counter()  #: not through the province
        self.submitted: set[int] = set()  #: the letters whose sender used the province's axis
        self.refusals: dict[int, str] = {}
        self.crashes: list[str] = []
        self.is_paused = False
        self._turns: list[str] = []
        self._done, self._threads = threading.Event(), []

    def repeat(self, step, every_s: float = 1.0) -> None:
        def run():
            while not self._done.wait(every_s):
                try:
                    step()
                except Exception:
                    self.crashes.append(traceback.format_exc())

        self._threads.append(threading.Thread(target=run))
        self._threads[-1].start()

    def stop(self) -> None:
        self._done.set()
        for thread in self._threads:
            thread.join()

    def send_letter(self) -> None:
        """Send a letter. Senders keep using the code of an office that has been merged."""
        self._turns = self._turns or self.random.sample(list(self.systems), len(self.systems))
        if (sender := self._turns.pop()) in self.successors or self.is_paused:
            return
        others = [c for c in self.systems if sender not in (c, self.successors.get(c))]
        recipients = tuple(self.random.sample(others, self.random.choice((1, 1, 2, len(others)))))
        size = self.random.choice((100, 100, 5_000, 100_000))
        number = len(self.letters) + 1
        letter = Letter(number, sender, recipients, self.random.randbytes(size).hex().encode())
        self.letters[number] = letter
        if (system := self.systems[sender]) is not self.rest_of_country:
            self.submitted.add(number)
        system.send(letter)

    def record_arrival(self, office: str, body: bytes, *, is_direct: bool = False) -> None:
        if b"StatusCode>" not in body:
            number, sender, content = read_letter(body)
            self.direct_copies[number, office] += is_direct
            self.arrivals.append((office, number, sender, content))

    def count_copies(self) -> Counter[tuple[int, str]]:
        """Count each letter's copies by office, which must be a true copy and a true recipient."""
        assert not self.crashes, self.crashes[0]
        copies = Counter()
        for office, number, sender, content in list(self.arrivals):
            letter = self.letters[number]
            assert (sender, content) == (letter.sender, letter.content), f"{number} was changed"
            entitled = {*letter.recipients, *map(self.successors.get, letter.recipients)}
            assert office in entitled, f"{number} was misdirected to {office}"
            copies[number, office] += 1
        return copies

    def list_missing(self, last: int) -> list[tuple[int, str]]:
        """Return the recipients that lack a letter although its sender was not told."""
        copies = self.count_copies()
        return [
            (number, office)
            for number in range(1, last + 1)
            for office in self.letters[number].recipients
            if number not in self.refusals
            if not copies[number, office] and not copies[number, self.successors.get(office)]
        ]


class RestOfCountry:
    """The systems that are connected to the national axis directly."""

    def __init__(self, traffic: Traffic) -> None:
        self.traffic, self.nation = traffic, traffic.nation

    def send(self, letter: Letter) -> None:
        self.nation.post(letter.encode())

    def work(self) -> None:
        for copy in self.nation.select(status="initial"):
            if copy.to not in self.nation.client_offices:
                copy.status = "done"
                self.traffic.record_arrival(copy.to, copy.body, is_direct=True)


class EOffice:
    """An unmodified eOffice system, which follows the guide to the VXP API."""

    def __init__(self, traffic: Traffic, secret: str, ca: Path) -> None:
        self.traffic, self.secret = traffic, secret
        self.http = httpx.Client(verify=ssl.create_default_context(cafile=ca), trust_env=False)
        self._unsent: list[tuple[int, bytes]] = []
        self._sent: dict[str, tuple[int, bytes]] = {}
        self._filed: set[str] = set()

    def call(self, operation: str, body: bytes = b"{}", **parameters: str) -> dict:
        headers = signed_headers(parameters | {"systemid": "eoffice"}, self.secret.encode())
        answer = self.http.post(f"{URL}/vxp/{operation}", headers=headers, content=body, timeout=60)
        if (result := answer.raise_for_status().json())["ErrorCode"] == "20":
            raise httpx.HTTPError(result["ErrorDesc"])
        return result

    def is_admitted(self) -> bool:
        return self.call("getReceivedEdocList", messagetype="edoc")["status"] == "OK"

    def send(self, letter: Letter) -> None:
        self._unsent.append((letter.number, letter.encode()))

    def work(self) -> None:
        for step in (self._submit, self._receive):
            with suppress(httpx.HTTPError):
                step()

    def repair(self) -> None:
        """Send each file again that a restored axis no longer knows."""
        for doc_id, sent in list(self._sent.items()):
            if not self.call("getSentEdocList", docId=doc_id).get("data"):
                self._unsent.append(sent)

    def _submit(self) -> None:
        while self._unsent:
            number, body = self._unsent[0]
            digest = {"hash-file": hashlib.sha256(body).hexdigest()}
            result = self.call("sendEdoc", body + b"\r\n", messagetype="edoc", **digest)
            if result["status"] == "OK":
                self._sent[result["DocId"]] = number, body
            else:
                self.traffic.refusals[number] = result["ErrorDesc"]
            self._unsent.pop(0)

    def _receive(self) -> None:
        for kind in ("edoc", "status"):
            for row in self.call("getReceivedEdocList", messagetype=kind).get("data", ()):
                if not (body := self.call("getEdoc", docId=row["docId"]).get("data")):
                    continue
                if row["docId"] not in self._filed:
                    self._filed.add(row["docId"])
                    self.traffic.record_arrival(row["to"], base64.b64decode(body))
                self.call("updateStatus", docId=row["docId"], status="done")


class FolderOffice:
    """An office that works in the folders of the agent, or of ``client_office.py``."""

    def __init__(self, traffic: Traffic, code: str, home: Path, *, names_sender: bool) -> None:
        self.traffic, self.code, self.home = traffic, code, home
        self._sender, self._filed = {"sender": code} if names_sender else {}, set()
        self._notes: dict[int, str] = {}

    def send(self, letter: Letter) -> None:
        form = {"recipients": letter.recipients, "number": str(letter.number), "notation": NOTATION}
        form |= {"subject": "V/v báo cáo", "signer": "Nguyễn Văn Mẫu"} | self._sender
        for suffix, content in ((".txt", letter.content), (".json", json.dumps(form).encode())):
            (draft := self.home / "draft").write_bytes(content)
            draft.rename(self.home / "outbox" / f"letter-{letter.number}{suffix}")

    def work(self) -> None:
        for file in set(self.home.glob("inbox/[!.]*/*.edxml")) - self._filed:
            self._filed.add(file)
            self.traffic.record_arrival(self.code, file.read_bytes())
        notes, refusals = {}, self.traffic.refusals
        for path in self.home.glob("rejected/*letter-*"):
            with suppress(FileNotFoundError):  # it is being written or removed
                text = (path / "ly-do.txt" if path.is_dir() else path).read_text("utf-8")
                notes[int(re.search(r"letter-(\d+)", path.name)[1])] = text
        # After a restore, the agent withdraws this one note when it has resubmitted the letter.
        for number in self._notes.keys() - notes.keys():
            if "agent.package-unknown" in self._notes[number]:
                del refusals[number]
        refusals.update(notes)
        self._notes = notes
