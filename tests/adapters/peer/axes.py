"""Two axes with separate databases, certificates and ledgers, linked in both directions.

The national axis serves G22, A80, H14, G17 and H17; the provincial one serves H41 and its commune.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import sqlalchemy as sa
from msgspec import structs

from adapters.client.values import Submission
from adapters.peer.process import PeerLinkManager
from axis.delivery.model.values import Delivery
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import ReceiveMethod
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.settings import PeerSettings
from axis.store.deliveries import list_package_deliveries
from axis.store.directory import load_directory
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.store.peers import PeerRecord, save_peer, select_peers
from axis.store.trust import insert_certificate, insert_certificate_binding
from tests.support.documents import G22, H41, document, package
from tests.support.installation import SIGNING, SYSTEM_OF, SYSTEMS, Installation, build
from tests.support.ports import free_port
from tests.support.running_axis import Running, add_tokens, gateway, notary, prepare_keys

NATION, PROVINCE = "truc-quoc-gia", "truc-tinh"
HOMES = {PROVINCE: ("nghean",), NATION: ("vpcp", "khac")}


@dataclass
class Axis:
    """One of the two axes."""

    name: str
    installation: Installation
    port: int
    tokens: dict[str, str]

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def running(self) -> Running:
        return Running(axis=self.installation, url=self.url, tokens=self.tokens)

    @contextmanager
    def at_work(self) -> Iterator[Running]:
        """Run its gateway, relay and notary."""
        with notary(self.installation), gateway(self.installation, self.port):
            yield self.running

    @property
    def peer(self) -> PeerRecord:
        with transaction(self.installation.engine) as connection:
            (found,) = select_peers(connection)
        return found

    @property
    def links(self) -> PeerLinkManager:
        axis = self.installation
        return PeerLinkManager(axis.engine, axis.settings, axis.sealer)

    def link(self) -> int:
        """Run one round of the link to the other axis."""
        return asyncio.run(self.links.run_once(self.peer))

    def count(self, table: str, where: str = "1 = 1") -> int:
        return self.installation.count(table, where)


def make_axis(
    name: str, home: Path, engine: sa.Engine, amqp_url: str, *, now: datetime, origin: str
) -> Axis:
    home.mkdir()
    installation = build(home, engine, amqp_url, now=now, authority=name)
    settings = installation.settings
    installation.settings = structs.replace(
        settings,
        notary=structs.replace(settings.notary, origin=origin),
        peer=PeerSettings(patience_s=2.0),
    )
    prepare_keys(installation)
    return Axis(
        name=name,
        installation=installation,
        port=free_port(),
        tokens=add_tokens(installation, "vpcp", "nghean", "khac"),
    )


def join(here: Axis, there: Axis, *, now: datetime) -> None:
    """Register the axis ``there`` at ``here``: its offices, certificates and link."""
    own, other = here.installation, there.installation
    _change(
        own,
        now,
        lambda d: plan_system_registration(
            d, there.name, name="", receives_by=ReceiveMethod.PEER, connected=True
        ),
    )
    codes = [code for system in HOMES[there.name] for code in SYSTEMS[system][1]]
    _change(own, now, lambda d: plan_office_assignment(d, there.name, codes, start=None, now=now))
    for folder in ("anchors", "intermediates", "crls"):
        for file in other.settings.path(f"certs/{folder}").glob("*"):
            target = own.settings.path(f"certs/{folder}") / f"{there.name}-{file.name}"
            target.write_bytes(file.read_bytes())
    for code in SIGNING:
        if SYSTEM_OF[code] in HOMES[there.name]:
            register(own, other, code, now=now)
    token = add_tokens(other, here.name)[here.name]
    path = own.settings.path(f"{there.name}.token")
    path.write_text(f"{token}\n")
    path.chmod(0o600)
    with transaction(own.engine) as connection:
        save_peer(
            connection,
            PeerRecord(
                system_id=there.name,
                url=there.url,
                token_file=str(path),
                ca_file=None,
                added_at=now,
            ),
        )


def register(own: Installation, other: Installation, code: str, *, now: datetime) -> None:
    """Register the certificate of an office that the other axis serves."""
    certificate = other.signers[code].certificate
    with transaction(own.engine) as connection:
        office = load_directory(connection).find(code, now)
        assert office is not None
        insert_certificate(connection, certificate, at=now)
        insert_certificate_binding(connection, certificate.sha256, office.office_id, valid_from=now)


def _change(axis: Installation, now: datetime, plan) -> None:
    update_directory(axis.engine, plan, kind="system", by="test", at=now)


def some_time_ago() -> datetime:
    return datetime.now(UTC).replace(microsecond=0) - timedelta(minutes=1)


def send(axis: Axis, paper: bytes, *, system: str = "vpcp") -> Submission:
    with axis.running.client(system) as client:
        return client.submit(paper)


def letter(axis: Axis, number: int = 1, **more: object) -> bytes:
    return axis.installation.sign(G22, package(document(number, **more)))


def delivery(axis: Axis, sent: Submission, address: str = H41) -> Delivery:
    with transaction(axis.installation.engine) as connection:
        found = {
            recipient.address: recipient
            for recipient in list_package_deliveries(connection, [sent.package_id])
        }
    return found[address]


def entries(axis: Axis, sent: Submission, event: LedgerEvent) -> list[StoredLedgerEntry]:
    with transaction(axis.installation.engine) as connection:
        found = list_package_entries(connection, [sent.package_id])
    return [entry for entry in found if parse_leaf(entry.leaf).event == event]


def facts(entry: StoredLedgerEntry) -> dict[str, str | int]:
    found = parse_leaf(entry.leaf).facts
    assert isinstance(found, dict)
    return found


def ask_now(axis: Axis) -> None:
    with transaction(axis.installation.engine) as connection:
        connection.execute(sa.text("update peer_relay set ask_at = asked_at"))
