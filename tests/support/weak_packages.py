"""Packages that reach a running axis over a VXP link that may submit unsigned ones."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from functools import partial

from axis.delivery.model.values import Package
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.directory.systems import plan_office_assignment
from axis.services.packages.sending import send_packages
from axis.services.peers.links import PeerRecord, add_peer
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.signature_policies import save_signature_policy
from axis.trust.values import SignaturePolicy
from tests.support.documents import G22
from tests.support.installation import Installation

LINK = "vdxp"


def add_link(axis: Installation) -> None:
    """Make G22 an outside office. No link process runs, so its address is never called."""
    now, secret = datetime.now(UTC), axis.settings.path("vdxp.secret")
    secret.write_text("secret\n")
    secret.chmod(0o600)
    peer = PeerRecord(
        system_id=LINK,
        url="https://vdxp.invalid",
        token_file=str(secret),
        ca_file=None,
        added_at=now,
        vxp_system_id="h41",
    )
    add_peer(axis.engine, peer, name="VDXP", by="test")
    plan = partial(plan_office_assignment, system_id=LINK, codes=[G22], start=None, now=now)
    update_directory(axis.engine, plan, kind="system", by="test", at=now)
    set_policy(axis, SignaturePolicy.LEGACY_UNSIGNED)


def set_policy(axis: Installation, policy: SignaturePolicy) -> None:
    now = datetime.now(UTC)
    with transaction(axis.engine) as connection:
        until = now + timedelta(days=1)
        save_signature_policy(connection, LINK, policy, until=until, reason="test", at=now)


def post_national(axis: Installation, *bodies: bytes) -> list[Package]:
    """Submit packages as the link does, and return them once they are accepted."""

    async def stream(body: bytes) -> AsyncIterator[bytes]:
        yield body

    results = send_packages(
        axis.engine,
        axis.settings,
        [(LINK, stream(body)) for body in bodies],
        timeout_s=60,
        clock=lambda: datetime.now(UTC),
        door=VXP_LINK_DOOR,
    )
    packages = [package for _, package in results]
    assert all(package and package.accepted for package in packages), packages
    return packages


def destroy_signature(signed: bytes) -> bytes:
    """Change the bytes of a package, as the national axis does."""
    return signed.replace(b"Subject>", b"Subject>x", 1)
