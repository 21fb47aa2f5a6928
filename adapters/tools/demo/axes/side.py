"""Set up one of the demo's two axis instances, with its own database, keys and ledger.

Each instance also has its own broker.
"""

from __future__ import annotations

import secrets
import shutil
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

from adapters.client import AsyncClient, Trust
from adapters.tools.country import ConnectedSystem, bind_certificates, connect_systems, issue_tokens
from adapters.tools.demo.installation import DemoAxis
from axis.directory.systems import plan_office_assignment
from axis.directory.values import ReceiveMethod
from axis.operations.embedded.ports import find_free_ports
from axis.services.ledger.signing import load_log_signer
from axis.services.peers.links import PeerRecord, add_peer, list_peer_links
from axis.services.systems.credentials import add_shared_secret
from axis.settings import (
    AmqpSettings,
    GatewaySettings,
    NotarySettings,
    PeerSettings,
    RelaySettings,
    Settings,
)
from axis.store.directory_changes import update_directory

#: A link counts as down after this time, which is low to keep the demo short.
LINK_TIMEOUT_S: Final = 2.0
MAX_RETRY_DELAY_S: Final = 2.0


class PeeredDemoAxis(DemoAxis):
    """One of two linked demo installations.

    Each has its own keys and certificate authority.
    """

    def __init__(
        self,
        home: Path,
        amqp_url: str,
        *,
        system_id: str,
        origin: str,
        name: str,
        systems: Sequence[ConnectedSystem],
    ) -> None:
        """Create an installation that its peer knows as ``system_id``."""
        super().__init__(
            Settings(
                home=str(home),
                amqp=AmqpSettings(url=amqp_url),
                notary=NotarySettings(origin=origin),
                relay=RelaySettings(examiners=0),  # validate in the relay's own process
                gateway=GatewaySettings(port=find_free_ports(1)[0]),
                peer=PeerSettings(
                    patience_s=LINK_TIMEOUT_S, retry_most_s=MAX_RETRY_DELAY_S, poll_s=0.5
                ),
            ),
            systems,
            name=name,
        )
        self.system_id = system_id

    def is_link_down(self) -> bool:
        """Return whether this installation has detected that its peer link is down."""
        return list_peer_links(self.engine)[0][0].failed_at is not None

    def is_link_idle(self) -> bool:
        """Return whether the peer link works and has no pending deliveries."""
        ((peer, left),) = list_peer_links(self.engine)
        return peer.failed_at is None and not left.waiting and not left.under_way

    def create_client(self, system: ConnectedSystem) -> AbstractAsyncContextManager[AsyncClient]:
        """Create an API client for a registered system.

        The client verifies package signatures and receipts.
        """
        return AsyncClient(
            self.url,
            token=self.tokens[system.system_id],
            trust=Trust(anchors=self.settings.path("certs"), offices=system.offices),
            log_key=str(load_log_signer(self.settings, datetime.now(UTC).year).verifier),
            signer=self.signers[system.offices[0]],
        )

    def register_peer(self, other: PeeredDemoAxis) -> None:
        """Register the peer as a system, together with its offices' certificates.

        This and :meth:`link_to_peer` are the steps of docs/integrate/peer.md; the other axis does
        the same.
        """
        now = datetime.now(UTC)
        system = ConnectedSystem(
            system_id=other.system_id, offices=tuple(other.signers), receives_by=ReceiveMethod.PEER
        )
        connect_systems(self.engine, [system], now=now)
        # Trust the issuer of the certificates too, because this axis verifies everything itself.
        for folder in ("anchors", "intermediates", "crls"):
            for file in other.settings.path(f"certs/{folder}").iterdir():
                target = self.settings.path(f"certs/{folder}") / f"{other.system_id}-{file.name}"
                shutil.copyfile(file, target)
        signers = other.signers.items()
        bind_certificates(
            self.engine, [(signer.certificate, [code]) for code, signer in signers], now=now
        )

    def link_to_peer(self, other: PeeredDemoAxis, url: str) -> None:
        """Configure the link to the peer.

        This records the peer's URL and an API token that the peer issues.
        """
        given = issue_tokens(other.engine, other.settings, [self.system_id])
        token = self.settings.path(f"{other.system_id}.token")
        token.touch(mode=0o600)
        token.write_text(given[self.system_id], "ascii")
        peer = PeerRecord(
            system_id=other.system_id,
            url=url,
            token_file=str(token),
            ca_file=None,
            added_at=datetime.now(UTC),
        )
        add_peer(self.engine, peer, name=other.system_id, by="demo")

    def link_as_vxp_client(self, other: PeeredDemoAxis, *, own: str, remote: str) -> None:
        """Move the traffic between two offices to a link that uses only the other's VXP API."""
        now, secret, client_id = datetime.now(UTC), secrets.token_hex(32), f"{self.system_id}-vxp"
        connect_systems(
            other.engine, [ConnectedSystem(system_id=client_id, offices=(own,))], now=now
        )
        add_shared_secret(
            other.engine,
            other.settings,
            client_id,
            secret.encode(),
            days=1,
            rotate=False,
            note="demo",
            by="demo",
            now=now,
        )
        file = self.settings.path("vdxp.secret")
        file.touch(mode=0o600)
        file.write_text(secret, "ascii")
        peer = PeerRecord(
            system_id="vdxp",
            url=f"{other.url}/vxp",
            token_file=str(file),
            ca_file=None,
            added_at=now,
            vxp_system_id=client_id,
        )
        add_peer(self.engine, peer, name="vdxp", by="demo")
        assign = partial(
            plan_office_assignment, system_id="vdxp", codes=[remote], start=None, now=now
        )
        update_directory(self.engine, assign, kind="system", by="demo", at=now)
