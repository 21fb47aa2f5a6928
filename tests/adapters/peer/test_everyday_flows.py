"""The flows of eOffice systems that keep one DocumentId end alike on one axis and across links.

Such a system marks each further sending as an update with all attachments, and asks for a letter
back with status 13. The tests follow the office A. The other offices stay on the sender's side.
"""

import asyncio
import base64
import itertools
import json
from datetime import UTC, datetime, timedelta
from xml.etree import ElementTree as ET

import pytest
from msgspec import structs

from adapters.tools.documents import build_status_envelope
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    StatusCode,
)
from axis.envelope.writer import encode_package
from axis.services.deliveries import mailbox
from axis.services.deliveries.due import DeliveryScheduler
from tests.adapters.peer.axes import ask_now, send
from tests.adapters.peer.national import A80, G17, province
from tests.support.batch_axis import World
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document
from tests.support.installation import SYSTEM_OF

__all__ = ["province"]

DUE = format_edxml_date(datetime.now(UTC).date() + timedelta(days=30))

#: The steps of each flow, and its end: the last text at A, what is shown about A, and its task.
FLOWS = {
    "taken back, corrected and sent again": (
        "letter A, take, report 03 05, take-back, take, report 15, update A, take, report 01 03 05",
        ("update", "in-force wanted received 05", "open"),
    ),
    "the correction is only fetched": (
        "letter A, take, report 03 05, take-back, take, report 15, update A, take",
        ("update", "in-force wanted received", "open"),
    ),
    "taken back in time, and corrected": (
        "letter A, take-back, update A, take, report 03",
        ("update", "in-force wanted received 03", "open"),
    ),
    "the correction is refused": (
        "letter A, take-back, update A, refuse",
        (None, "in-force wanted failed", "returned"),
    ),
    "one answer for the take-back and the correction": (
        "letter A, take, report 01 03 05, take-back, update A, take, report 15 01 03 05",
        ("update", "in-force wanted received 05", "open"),
    ),
    "a correction to the old list": (
        "letter A B, take, take-back, take, report 15, update A B, take, report 01 03 06",
        ("update", "in-force wanted received 06", "completed"),
    ),
    "recalled, and sent again as an update": (
        "letter A, take, recall A, take, report 15, update A, take, report 03",
        ("update", "in-force wanted received 03", "open"),
    ),
    "corrected, and then taken back": (
        "letter A, take, update A, take, take-back, take, report 15",
        ("update", "recalled withdrawn recalled", None),
    ),
    "the correction is returned, and taken back too": (
        "letter A, take, take-back, take, report 15, update A, take, report 02, take-back, take",
        ("update", "recalled withdrawn returned 02", None),
    ),
    "the take-back stays unanswered, and the correction is registered": (
        "letter A, take, report 03 06, take-back, update A, take, report 01 03",
        ("update", "in-force wanted received 03 take-back", "open"),
    ),
    "the take-back stays unanswered, and the correction is returned": (
        "letter A, take, report 03, take-back, update A, take, report 01 02",
        ("update", "in-force wanted returned 02 take-back", "returned"),
    ),
    "taken back and replaced": (
        "letter A, take, report 03, take-back, replace A, take, report 15",
        ("replace", "recalled withdrawn recalled 03", None),
    ),
    "a second wave": (
        "letter B, update A, take, report 03",
        ("update", "in-force wanted received 03", "open"),
    ),
    "returned by the wrong office, and removed": (
        "letter A B, take, report 01 02, swap B C, take",
        ("letter", "in-force withdrawn returned 02", None),
    ),
    "returned and replaced": (
        "letter A, take, report 01 02, replace A, take",
        ("replace", "replaced wanted returned 02", None),
    ),
    "returned and sent again": (
        "letter A, take, report 01 02, update A, take, report 01 03 05 06",
        ("update", "in-force wanted received 06", "completed"),
    ),
    "reissued without a due date": (
        "letter A, recall A, reissue A, take",
        ("reissue", "in-force wanted received", None),
    ),
}


def read_rows(axis, *words):
    return [json.loads(line) for line in call(axis, *words, "--json").stdout.splitlines()]


def is_about(body, letter):
    return letter.document_id in ET.fromstring(body).itertext()


def split_phases(steps, *, is_link_quick):
    """Return the steps in groups, after each of which the links run.

    A slow link gets all that the sender does before the office acts again.
    """
    steps = [step.split() for step in steps.split(", ")]
    if is_link_quick:
        return [[step] for step in steps]
    groups = itertools.groupby(steps, lambda step: step[0] in {"take", "refuse", "report"})
    return [list(group) for _, group in groups]


class Offices:
    """A sender S and the offices A to C. ``axes`` are the installations that know the letter."""

    def __init__(self, *axes, **codes):
        self.codes = codes or {"S": G22, "A": H41, "B": H14, "C": G17}
        self.axes, self.serial, self.last_texts = axes, itertools.count(), {}

    async def run_links(self):
        for axis in self.axes:
            DeliveryScheduler(
                engine=axis.engine,
                settings=axis.settings.clock,
                sealer=axis.sealer,
                clock=lambda: datetime.now(UTC),
            ).release_deliveries()

    def receive(self, letter, *, refuses):
        """Let A store or refuse all that waits about a letter, and yield what it stores."""
        axis, office = self.axes[-1], self.codes["A"]
        for listed in mailbox.list_pending_deliveries(axis.engine, SYSTEM_OF[office], limit=1000):
            if not is_about(axis.bodies.read(listed.digest), letter):
                continue
            key = listed.delivery.id
            step = {"delivery_id": key, "system_id": SYSTEM_OF[office], "now": datetime.now(UTC)}
            if refuses:
                mailbox.refuse_delivery(axis.engine, axis.sealer, why="the disk is full", **step)
            else:
                yield mailbox.fetch_delivery(axis.engine, axis.bodies, axis.sealer, **step)[1]
                mailbox.confirm_delivery(axis.engine, axis.sealer, **step)

    def build(self, letter, step, to):
        """Return the sender's package for a step. Its attachment names the step."""
        business, about = BusinessInfo(), {"document_id": letter.document_id}
        if step == "replace":
            letter = document(f"9{letter.code.number}", sender=self.codes["S"])
            replaced = (ReplacementInfo(**about),)
            business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=replaced)
        elif step == "swap":
            receivers = (
                ReceiverChange(organ_id=self.codes["A"], receiver_type=ReceiverType.REMOVED),
                ReceiverChange(organ_id=self.codes["C"], receiver_type=ReceiverType.ADDED),
            )
            business = BusinessInfo(doc_type=BusinessType.UPDATE, receivers=receivers, **about)
        elif step in {"update", "recall"}:
            business = BusinessInfo(doc_type=BusinessType[step.upper()], **about)
        envelope = structs.replace(
            letter,
            recipients=document(to=[self.codes[name] for name in to]).recipients,
            business=business,
            due_date=DUE if step in {"letter", "update"} else None,
        )
        if step in {"swap", "recall"}:
            return encode_package(structs.replace(envelope, manifest=()))
        return encode_package(envelope, {"1": step.encode()})

    async def report(self, letter, code, reporter, target):
        facts = {"reporter": self.codes[reporter], "target": self.codes[target]}
        text = f"lần {next(self.serial)}"
        status = build_status_envelope(StatusCode(code), letter, text=text, **facts)
        await self.submit(encode_package(status), self.codes[reporter])

    async def play(self, letter, step, *words):
        """Take one step of a flow."""
        if step in {"take", "refuse"}:
            for body in self.receive(letter, refuses=step == "refuse"):
                for part in ET.fromstring(body).iterfind(".//{*}ContentTransferEncoded"):
                    self.last_texts[letter.document_id] = base64.b64decode(part.text).decode()
        elif step == "report":
            for code in words:
                await self.report(letter, code, "A", "S")
        elif step == "take-back":
            await self.report(letter, "13", "S", "A")
        else:
            await self.submit(self.build(letter, step, words), self.codes["S"])

    def describe(self, axis, letter):
        """Return what an axis shows about A, with the requests that A must answer, and its task."""
        office = self.codes["A"]
        rows = read_rows(axis, "trace", letter.document_id)
        state = next(row["document"] for row in rows if "document" in row)
        (own,) = [each for each in state["recipients"] if office in each["addresses"]]
        wish = "wanted" if own["wanted"] else "withdrawn"
        words = [state["outcome"], wish, own["reception"], own["status_code"]]
        words += [
            r["kind"]
            for r in own["requests"]
            if r["outcome"] == "pending" and r["kind"] != "update"
        ]
        tasks = read_rows(axis, "report", "tasks", "--office", office)
        states = [task["state"] for task in tasks if task["sign"] == letter.code.sign]
        return " ".join(filter(None, words)), " ".join(states) or None

    async def check_flows(self, *, is_link_quick=True, other_results=None):
        """Run all flows side by side, each with a letter of its own."""
        letters = [document(n + 1, sender=self.codes["S"]) for n in range(len(FLOWS))]
        phases = [split_phases(steps, is_link_quick=is_link_quick) for steps, _ in FLOWS.values()]
        for simultaneous in itertools.zip_longest(*phases, fillvalue=()):
            for letter, phase in zip(letters, simultaneous, strict=True):
                for step in phase:
                    await self.play(letter, *step)
            await self.run_links()
        expected = {name: result for name, (_, result) in FLOWS.items()}
        for axis in self.axes:
            if axis is self.axes[-1]:
                expected |= other_results or {}
            found = {
                name: (self.last_texts.get(letter.document_id), *self.describe(axis, letter))
                for name, letter in zip(FLOWS, letters, strict=True)
            }
            assert found == expected


class OneAxis(Offices):
    async def submit(self, body, sender):
        world = World.open(self.axes[0])
        world.now -= timedelta(seconds=1)  # the relay's step adds it again
        (sent,) = world.relay(world.axis.sign(sender, body), system=SYSTEM_OF[sender])
        assert world.answer(sent) == "accepted"


class TwoAxes(Offices):
    def __init__(self, pair):
        super().__init__(*(axis.installation for axis in pair))
        self.pair = pair

    async def submit(self, body, sender):
        axis = self.pair[sender == self.codes["A"]]
        sent = send(axis, axis.installation.sign(sender, body), system=SYSTEM_OF[sender])
        assert sent.refusal is None

    async def run_links(self):
        unsent = (
            "system_id like 'truc-%' and state in ('routed', 'offered', 'fetched') "
            "and id not in (select delivery_id from peer_relay)"
        )
        async with asyncio.timeout(120):
            is_busy = True
            while is_busy:  # a package waits until the peer has accepted the previous one
                is_busy = any(axis.count("delivery", unsent) for axis in self.pair)
                for axis in self.pair:
                    ask_now(axis)
                    await axis.links.run_once(axis.peer)
        await super().run_links()


class BelowNationalAxis(Offices):
    def __init__(self, province, **codes):
        super().__init__(province.axis, **codes)
        self.province = province

    async def submit(self, body, sender):
        if sender in self.province.nation.client_offices:
            assert (await self.province.send(body, sender)).refusal is None
        else:
            self.province.nation.post(body)

    async def run_links(self):
        await self.province.run_link(4)
        await super().run_links()

    def receive(self, letter, *, refuses):
        office, nation = self.codes["A"], self.province.nation
        if office in nation.client_offices:
            yield from super().receive(letter, refuses=refuses)
            return
        for copy in nation.select(to=office, status="initial"):
            if is_about(copy.original, letter):
                copy.status = "fail" if refuses else "done"
                yield from () if refuses else (copy.original,)


link_speeds = pytest.mark.parametrize("is_link_quick", [True, False], ids=["quick", "slow"])


async def test_the_flows_end_as_the_sender_means_them(axis_on_postgresql):
    await OneAxis(axis_on_postgresql).check_flows()


@pytest.mark.system
@link_speeds
async def test_both_axes_show_the_same_end_across_a_peer(pair, is_link_quick):
    at_peer = {  # it knows no recipient but A
        "returned by the wrong office, and removed": (
            "letter",
            "recalled withdrawn returned 02",
            None,
        )
    }
    await TwoAxes(pair).check_flows(is_link_quick=is_link_quick, other_results=at_peer)


@pytest.mark.system
@link_speeds
async def test_the_flows_hold_for_an_office_at_the_national_axis(province, is_link_quick):
    offices = BelowNationalAxis(province, S=H41, A=G22, B=G17, C=H14)
    unanswered = {  # nothing can be stopped after its upload, so A gets these withdrawals
        "taken back in time, and corrected": (
            "update",
            "in-force wanted received 03 take-back",
            "open",
        ),
        "the correction is refused": (None, "in-force wanted failed take-back", "returned"),
        "reissued without a due date": ("reissue", "in-force wanted received recall", None),
    }
    await offices.check_flows(
        is_link_quick=is_link_quick, other_results=unanswered if is_link_quick else {}
    )


@pytest.mark.system
@link_speeds
async def test_the_flows_hold_for_a_sender_at_the_national_axis(province, is_link_quick):
    offices = BelowNationalAxis(province, S=G22, A=H41, B=G17, C=A80)
    start = datetime.now(UTC)  # its list has times in seconds, and a clerk needs longer than that
    province.nation.clock = lambda: start + timedelta(seconds=next(offices.serial))
    unseen = {  # this update does not address A, so it never comes here
        "returned by the wrong office, and removed": (
            "letter",
            "in-force wanted returned 02",
            "returned",
        )
    }
    await offices.check_flows(is_link_quick=is_link_quick, other_results=unseen)
