"""A provincial axis below the stand-in for the national axis. H41 and H14 are local."""

from __future__ import annotations

import asyncio
import json
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import partial

import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.peer.process import PeerLinkManager
from axis.broker.errors import PublishUnconfirmedError
from axis.directory.systems import plan_office_assignment
from axis.errors import AxisError
from axis.operations.doctor.peers import check_peers
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.services.packages.errors import IntakeBusyError
from axis.services.peers.links import PeerRecord, add_peer, list_peers
from axis.services.peers.vxp_held import list_held_items
from axis.settings import PeerSettings
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.signature_policies import save_signature_policy
from axis.trust.registry import SignaturePolicy
from tests.support.commands import call
from tests.support.documents import G22, H14, H41
from tests.support.installation import SYSTEM_OF, Installation
from tests.support.national_axis import SECRET, SETTINGS, SYSTEM, Behaviour, NationalAxis

G17, A80, LINK = "000.00.00.G17", "000.00.00.A80", "vdxp"


#: Runs a test with the default setting, and with all others among the slow tests.
with_other_settings = pytest.mark.parametrize(
    "province",
    [
        pytest.param(
            each, id=name, marks=() if name == "default" else (pytest.mark.system, pytest.mark.slow)
        )
        for name, each in SETTINGS.items()
    ],
    indirect=True,
)


@dataclass
class Province:
    axis: Installation
    nation: NationalAxis

    @property
    def links(self) -> PeerLinkManager:
        return PeerLinkManager(self.axis.engine, self.axis.settings, self.axis.sealer)

    def query(self, sql: str) -> list[tuple]:
        with transaction(self.axis.engine) as connection:
            result = connection.execute(sa.text(sql))
            return [tuple(row) for row in result] if result.returns_rows else []

    def skip_delays(self) -> None:
        self.query("update peer_refusal set again_at = refused_at")
        self.query("update peer_held_item set again_at = since")
        self.query("update peer_relay set ask_at = asked_at where ask_at is not null")

    async def run_link(self, rounds: int = 1) -> None:
        """Run rounds of the link, which may fail only because of the national axis.

        A round that our own intake turns away, as it does while RabbitMQ is slow, does not count.
        """
        async with asyncio.timeout(120):
            while rounds:
                self.skip_delays()
                try:
                    await self.links.run_once(list_peers(self.axis.engine)[0])
                except (IntakeBusyError, PublishUnconfirmedError) as error:
                    print("the intake was busy:", error)
                    await asyncio.sleep(0.2)
                    continue
                except AxisError as error:
                    print("the round failed:", error)
                    if not error.code.startswith("peer."):
                        raise
                rounds -= 1

    async def send(self, package: bytes, sender: str = H41):
        ticket = await self.axis.submit(self.axis.sign(sender, package), system=SYSTEM_OF[sender])
        return await self.axis.verdict(ticket.package_id)

    async def call(self, *words: str):
        return await asyncio.to_thread(call, self.axis, *words)

    async def read_rows(self, *words: str) -> list[dict]:
        return [
            json.loads(line) for line in (await self.call(*words, "--json")).stdout.splitlines()
        ]

    def diagnose(self, after: timedelta = timedelta()) -> set[str]:
        axis, findings = self.axis, CheckFindings()
        context = CheckContext(axis.settings, axis.engine, lambda: datetime.now(UTC) + after)
        check_peers(context, findings)
        return {problem.code for problem in findings.troubles}

    def list_outcomes(self, address: str) -> list[tuple[str, str | None]]:
        rows = f"delivery where address = '{address}' order by routed_at"
        return self.query(f"select state, held_reason from {rows}")

    def let_time_pass(self) -> None:
        """Make the uploads a minute older, so that the sent list must show all their recipients."""
        self.query("update peer_relay set accepted_at = accepted_at - interval '1 minute'")
        self.query("update peer_send set started_at = started_at - interval '1 minute'")

    def list_held(self) -> list[str]:
        return [item.refusal.code for item in list_held_items(self.axis.engine)]

    def list_deliveries(self, address: str) -> list[tuple[bytes, str]]:
        return self.query(
            "select p.digest, d.state from delivery d join package p on p.id = d.package_id"
            f" where d.address = '{address}' order by d.routed_at"
        )

    def count_entries(self, reason: str) -> int:
        leaves = self.query("select leaf from ledger_inbox")
        return sum(f'"reason":"{reason}"'.encode() in leaf for (leaf,) in leaves)

    def assign(self, system_id: str, *codes: str) -> None:
        now = datetime.now(UTC)
        plan = partial(
            plan_office_assignment, system_id=system_id, codes=codes, start=None, now=now
        )
        update_directory(self.axis.engine, plan, kind="system", by="test", at=now)

    def allow_weak(self, system_id: str = LINK, days: int = 90) -> None:
        now, policy = datetime.now(UTC), SignaturePolicy.LEGACY_UNSIGNED
        with transaction(self.axis.engine) as connection:
            until = now + timedelta(days=days)
            save_signature_policy(connection, system_id, policy, until=until, reason="test", at=now)


@pytest.fixture
async def province(axis_on_postgresql: Installation, request):
    behaviour = getattr(request, "param", Behaviour())
    axis, offices = axis_on_postgresql, [{"code": code, "name": code} for code in (H41, H14)]
    peer_settings = PeerSettings(poll_s=0.2, retry_most_s=0.2)
    axis.settings = structs.replace(axis.settings, peer=peer_settings)
    secret = axis.settings.path("secret")
    secret.write_text(f"{SECRET}\n")
    secret.chmod(0o600)
    with NationalAxis({H41, H14, "28.22.H17"}, offices, behaviour) as nation:
        peer = PeerRecord(
            system_id=LINK,
            url=nation.url,
            token_file=str(secret),
            ca_file=None,
            added_at=datetime.now(UTC),
            vxp_system_id=SYSTEM,
        )
        await asyncio.to_thread(add_peer, axis.engine, peer, name="VDXP", by="test")
        province = Province(axis, nation)
        province.assign(LINK, G22, G17, A80)
        province.allow_weak()
        async with axis.running():
            yield province
