"""An installation with the documents that the guide names."""

from __future__ import annotations

import json
import shlex
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import UUID

import sqlalchemy as sa
from click.testing import Result
from msgspec import structs

from axis.store.engine import transaction
from axis.store.tables.delivery import PACKAGE
from axis.trust.pki import write_crls
from tests.adapters.console.sent import HOA_SON, VIETNAM, hold, move_in_time
from tests.support.batch_axis import BUILDING, World
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import SYSTEM_OF, build

CIRCULAR, PHONE = "7816/VPCP-TTĐT", "0236 3 846 100"


@dataclass
class Desk:
    """An administrator's command line."""

    world: World
    ids: dict[str, UUID] = field(default_factory=dict)
    doc_id: str = ""  #: of the package that the link holds

    def run(self, line: str, *words: str) -> Result:
        return call(self.world.axis, *shlex.split(line), *words)

    def rows(self, line: str, *words: str) -> list[dict]:
        result = self.run(line, *words, "--json")
        assert isinstance(result.exception, SystemExit | None), result.exception
        return [json.loads(row) for row in result.stdout.splitlines()]

    def refusal(self, line: str, *words: str) -> str | None:
        return getattr(self.run(line, *words).exception, "code", None)

    def send(
        self, number: int | str, *to: str, sender: str = G22, priority: int = 0, **fields
    ) -> UUID:
        envelope = document(number, sender=sender, to=to, priority=priority)
        envelope = structs.replace(envelope, **fields)
        self.world.now = datetime.now(UTC) - timedelta(seconds=10)
        key = self.ids[envelope.sign] = self.world.send(envelope, system=SYSTEM_OF[sender])
        return key


def open_desk(engine, home: Path) -> Desk:
    """Send a circular that one commune lacks, and a delivered, a refused and a held document."""
    begun = datetime.now(UTC).replace(microsecond=0) - timedelta(hours=4)
    axis = build(home, engine, "amqp://unused", now=begun, authority="Questions")
    write_crls(axis.settings.path("certs"), now=begun, days=365)
    desk = Desk(World.open(axis))
    world = desk.world
    desk.rows("office contact", HOA_SON, "--phone", PHONE)
    desk.rows("system add vdxp")
    world.now = datetime.now(UTC) - timedelta(minutes=1)
    world.connect("hoa-son", HOA_SON)
    subject = "V/v liên thông văn bản điện tử"
    circular = desk.send(7816, H41, H14, BUILDING, HOA_SON, priority=1, subject=subject)
    for code in (H41, H14, BUILDING):
        world.take(world.deliveries(circular)[code])
    move_in_time(world, circular, sent_at := datetime.now(UTC) - timedelta(hours=3))
    with transaction(engine) as connection:
        connection.execute(sa.update(PACKAGE).values(issued_on=sent_at.astimezone(VIETNAM).date()))
    world.take(world.deliveries(desk.send("05", G22, sender=H41, subject="V/v thu thuế"))[G22])
    unsigned = structs.replace(document(9, sender=H41, to=(G22,)), subject="V/v tuyển dụng")
    world.relay(package(unsigned), system="nghean")
    held = world.sign(structs.replace(document(3680, to=(H14,)), subject="V/v quản lý đất đai"))
    desk.doc_id = hold(world, held, G22, [H14], datetime.now(UTC))
    (home / "held.edxml").write_bytes(held)
    return desk
