"""A seeded history of documents, with its own list of what was sent and what became of it.

The list is the oracle of the selection's tests, so it uses nothing of the product's selection.
"""

from __future__ import annotations

import random
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path
from uuid import UUID

import sqlalchemy as sa
from msgspec import structs

from axis.broker.notices import IntakeNotice
from axis.delivery.model.ids import derive_package_id
from axis.delivery.national.records import ListedItem
from axis.delivery.transport.states import OperatorAction
from axis.errors import AxisError
from axis.services.deliveries.mailbox import refuse_delivery
from axis.services.peers.vxp_held import hold_item
from axis.services.search.indexing import SearchIndexer
from axis.store.engine import transaction
from axis.store.pending_packages import insert_pending_packages
from axis.store.tables.delivery import DELIVERY, PACKAGE
from tests.support.batch_axis import BUILDING, UNCONNECTED, World
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package

VIETNAM = timezone(timedelta(hours=7))
NEW_YEAR = datetime(2026, 1, 1, tzinfo=VIETNAM)
OLD, NEW, HOA_SON = "000.01.01.H41", "000.02.02.H41", "28.22.H17"
#: Each office's system, and the ways in which a person may name the office.
OFFICES = {
    G22: ("vpcp", (G22, "g22", "van phong chinh phu")),
    H41: ("nghean", (H41, "H41", "UBND tỉnh Nghệ An")),
    H14: ("khac", (H14.lower(), "cao bang")),
    BUILDING: ("khac", (BUILDING, "bo xay dung")),
    HOA_SON: ("khac", (HOA_SON, "hoa son")),
    UNCONNECTED: (None, (UNCONNECTED, "chua ket noi")),
    OLD: ("nghean", (OLD, "xa dong van")),
    NEW: ("nghean", (NEW, "Tân Lập")),
}
#: The documents after this one have just been sent, and are not in the search index yet.
INDEXED = 39
SENDERS = (G22, H41, H14)
OPEN = {"waiting", "fetched", "held", "parked", "link-held", "validating"}
#: The fates of a recipient that each state selects.
FATES = {
    "pending": OPEN,
    "stuck": {"held", "parked", "link-held"},
    "held": {"held", "link-held"},
    "parked": {"parked"},
    "fetched": {"fetched"},
    "failed": {"refused", "cancelled"},
    "refused": {"refused", "returned"},
    "returned": {"returned"},
    "unregistered": {"confirmed"},
    "under-way": {"waiting", "fetched", "validating"},
    "delivered": {"confirmed", "returned"},
    "overdue": OPEN,
}


@dataclass
class Recipient:
    address: str
    office: str  #: the office that receives for the address
    fate: str
    delivery_id: UUID | None = None


@dataclass
class Sent:
    id: UUID
    number: str
    word: str
    sender: str
    system: str
    priority: int
    at: datetime
    recipients: list[Recipient] = field(default_factory=list)  #: none if the axis refused it
    refused_for: tuple[str, ...] = ()  #: the addresses, if the axis refused it


@dataclass
class Question:
    """A selection, in which every part lists alternatives."""

    word: str = ""
    office: tuple[str, ...] = ()
    sender: tuple[str, ...] = ()
    recipient: tuple[str, ...] = ()
    system: tuple[str, ...] = ()
    state: tuple[str, ...] = ()
    is_urgent: bool = False
    period: tuple[str, str, datetime, datetime] | None = None

    def matches_header(self, sent: Sent) -> bool:
        return (
            self.word in ("", sent.word)
            and (not self.sender or sent.sender in self.sender)
            and (not self.is_urgent or sent.priority > 0)
            and (self.period is None or self.period[2] <= sent.at < self.period[3])
        )

    def matches_document(self, sent: Sent) -> bool:
        asked = [r for r in sent.recipients if _is_named(r, self.recipient)]
        return (
            self.matches_header(sent)
            and bool(asked or not self.recipient or set(self.recipient) & set(sent.refused_for))
            and (
                not self.office
                or not set(self.office).isdisjoint((sent.sender, *sent.refused_for))
                or any(_is_named(r, self.office) for r in sent.recipients)
            )
            and (
                not self.system
                or sent.system in self.system
                or any(_get_system(r) in self.system for r in sent.recipients)
            )
            and (not self.state or any(_has_state(sent, asked, state) for state in self.state))
        )

    def matches_recipient(self, sent: Sent, recipient: Recipient) -> bool:
        return (
            self.matches_header(sent)
            and _is_named(recipient, self.recipient)
            and (sent.sender in self.office or _is_named(recipient, self.office))
            and (
                not self.system or not {sent.system, _get_system(recipient)}.isdisjoint(self.system)
            )
            and (not self.state or any(_has_fate(sent, recipient, state) for state in self.state))
        )


def _is_named(recipient: Recipient, offices: tuple[str, ...]) -> bool:
    return not offices or recipient.address in offices or recipient.office in offices


def _get_system(recipient: Recipient) -> str | None:
    return OFFICES[recipient.office][0] if recipient.delivery_id else None


def _has_fate(sent: Sent, recipient: Recipient, state: str) -> bool:
    is_old = sent.at < NEW_YEAR + timedelta(days=9)
    return recipient.fate in FATES[state] and (state != "overdue" or is_old)


def _has_state(sent: Sent, asked: list[Recipient], state: str) -> bool:
    excluded = {"under-way": FATES["stuck"], "delivered": OPEN}.get(state, set())
    if not sent.recipients:
        return state == "refused"
    has_excluded = any(r.fate in excluded for r in asked)
    return not has_excluded and any(_has_fate(sent, r, state) for r in asked)


def _day(day: int, hour: float = 0) -> datetime:
    return NEW_YEAR + timedelta(days=day, hours=hour)


PERIODS = (
    ("2025", "2025", _day(-365), _day(0)),
    ("2026-01", "2026-01", _day(0), _day(31)),
    ("2025-Q4", "1/1/2026", _day(-92), _day(1)),
    ("31/12/2025", "31/12/2025", _day(-1), _day(0)),
    ("2025-12-31 18:00", "2026-01-01 06:30", _day(-1, 18), _day(0, 6.5 + 1 / 60)),
    ("2026-01-01", "2026-01-02", _day(0), _day(2)),
    ("2h", "2100", _day(30), _day(30_000)),
)


def ask(chance: random.Random) -> Question:
    """Return a random selection with one to three parts."""

    def some(values) -> tuple[str, ...]:
        return tuple(chance.sample(sorted(values), chance.choice((1, 1, 2))))

    parts = {
        "word": chance.choice(("lut", "thue")),
        "office": some(OFFICES),
        "sender": some(SENDERS),
        "recipient": some(OFFICES),
        "system": some(("vpcp", "nghean", "khac", "vdxp")),
        "state": some(FATES),
        "is_urgent": True,
        "period": chance.choice(PERIODS),
    }
    return Question(**dict(chance.sample(sorted(parts.items()), chance.randint(1, 3))))


def send_history(world: World, chance: random.Random, count: int) -> list[Sent]:
    """Send documents around a New Year and just now, and merge two communes half-way."""
    offices = Path(world.axis.settings.home) / "communes.csv"
    offices.write_text(
        "code,name,level,parent_code\n"
        f"{OLD},UBND xã Đồng Văn,commune,{H41}\n{NEW},UBND xã Tân Lập,commune,{H41}\n",
        encoding="utf-8",
    )
    assert call(world.axis, "office", "import", str(offices)).exit_code == 0
    assert call(world.axis, "system", "add", "vdxp").exit_code == 0
    start = world.now = datetime.now(UTC) - timedelta(minutes=10)
    world.assign("nghean", OLD, NEW)
    history = []
    for number in range(count):
        if number == count // 2:
            world.now = start + timedelta(minutes=3)
            world.reorganise("merge", OLD, NEW)
        # The merger must be in effect for the commands, so the clock does not run ahead.
        world.now = start + timedelta(minutes=8 if number >= count // 2 else 1)
        history.append(_send_one(world, chance, number, is_merged=number >= count // 2))
        if number == INDEXED:
            SearchIndexer(world.engine).run_round(datetime.now(UTC))
    return history


def _send_one(world: World, chance: random.Random, number: int, *, is_merged: bool) -> Sent:
    sender = chance.choice(SENDERS)
    to = chance.sample([code for code in OFFICES if code != sender], chance.randint(1, 3))
    to = [code for code in to if code != NEW or OLD not in to]
    word, subject = chance.choice((("lut", "V/v chống lũ lụt"), ("thue", "V/v thu thuế")))
    envelope = document(
        500 + number, sender=sender, to=tuple(to), priority=chance.choice((0, 0, 1, 3))
    )
    envelope = structs.replace(envelope, subject=subject)
    edges = (_day(0), _day(0) - timedelta(microseconds=1), _day(0, 6.5))
    at = chance.choice((*edges, *(_day(-2, chance.uniform(0, 96)) for _ in range(8))))
    at = datetime.now(UTC) if number > INDEXED or chance.random() < 0.15 else at
    way = ("refused", "link-held", "validating", *["accepted"] * 6)[number % 9]
    system = "vdxp" if way == "link-held" else OFFICES[sender][0]
    data = package(envelope) if way == "refused" else world.sign(envelope)
    digest = world.axis.bodies.put(data).digest
    key = derive_package_id(system, digest)
    sent = Sent(key, envelope.sign, word, sender, system, envelope.priority, at)
    if way == "link-held":
        hold(world, data, sender, to, at)
    elif way == "validating":
        submit_unvalidated(world, data, system, at)
    else:
        world.relay(data, system=system)
        assert (world.answer(key) == "accepted") == (way == "accepted"), world.answer(key)
        for code in to if way == "accepted" else ():
            office = NEW if code == OLD and is_merged else code
            is_settled = code == OLD and not is_merged
            sent.recipients.append(
                _deliver(world, chance, envelope, sent, code, office, is_settled)
            )
        sent.refused_for = tuple(to) if way == "refused" else ()
        move_in_time(world, key, at)
        return sent
    sent.recipients = [Recipient(code, code, way) for code in to]
    return sent


def _deliver(world, chance, envelope, sent, code, office, is_settled) -> Recipient:
    delivery = world.deliveries(sent.id)[code]
    fates = ["confirmed", "confirmed", "waiting", "fetched", "parked", "refused", "cancelled"]
    fate = chance.choice(fates + ["returned"] * 2 * (code in SENDERS))
    fate = "held" if code == UNCONNECTED else "confirmed" if is_settled else fate
    if fate in ("confirmed", "fetched", "returned"):
        world.take(delivery, keep=fate != "fetched")
    if fate == "returned":
        status = world.report("02", envelope, by=code, to=sent.sender)
        world.take(world.deliveries(status)[sent.sender])
        move_in_time(world, status, sent.at)
    elif fate in ("parked", "cancelled"):
        world.order(OperatorAction.PARK if fate == "parked" else OperatorAction.GIVE_UP, delivery)
    elif fate == "refused":
        facts = {"delivery_id": delivery.id, "system_id": delivery.system_id, "now": world.now}
        refuse_delivery(world.engine, world.axis.sealer, why="lỗi", **facts)
    return Recipient(code, office, fate, delivery.id)


def submit_unvalidated(world: World, data: bytes, system: str, at: datetime) -> UUID:
    """Submit a package that no relay validates, and return its id."""
    digest = world.axis.bodies.put(data).digest
    notice = IntakeNotice(
        package_id=derive_package_id(system, digest),
        system_id=system,
        digest=digest.hex(),
        size_bytes=len(data),
        door="test",
        received_at=at,
    )
    with transaction(world.engine) as connection:
        insert_pending_packages(connection, [notice])
    return notice.package_id


def hold(world: World, data: bytes, sender: str, to: list[str], at: datetime) -> str:
    """Let the link ``vdxp`` hold a package, and return its docId."""
    digest = world.axis.bodies.put(data).digest
    item = ListedItem(doc_id=digest.hex()[-24:], sender=sender, recipients=tuple(to), created_at=at)
    refusal = AxisError("peer.not-served", address=to[0]).refusal
    hold_item(world.engine, "vdxp", item, refusal, None, now=at, digest=digest)
    return item.doc_id


def move_in_time(world: World, package_id: UUID, at: datetime) -> None:
    """Make a package and its deliveries date from another time."""
    own = sa.update(DELIVERY).where(DELIVERY.c.package_id == package_id)
    with transaction(world.engine) as connection:
        connection.execute(
            sa.update(PACKAGE).where(PACKAGE.c.id == package_id).values(decided_at=at)
        )
        connection.execute(own.values(routed_at=at))
        connection.execute(own.where(DELIVERY.c.ended_at.is_not(None)).values(ended_at=at))
