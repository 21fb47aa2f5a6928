"""Send a document that is marked as a test from a local office to an outside one."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC, datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.directory.moves import is_outside_office
from axis.directory.snapshot import Directory
from axis.envelope.composing import FileToAttach, compose_package
from axis.envelope.form import PackageForm
from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.services.packages.sending import send_packages
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.signature_policies import select_signature_policies
from axis.trust.registry import SignaturePolicy

TEST_WARNING: Final = "THỬ KẾT NỐI, KHÔNG PHẢI VĂN BẢN CHÍNH THỨC (connection test)"
_TIMEOUT_S: Final = 20.0


def find_test_system(
    engine: sa.Engine, directory: Directory, sender: str, recipient: str, now: datetime
) -> str:
    """Return the system that submits a test document for a sender.

    Raises:
        AxisError: an office is unknown or on the wrong side of the link, or its system must sign.
    """
    local, outside = (directory.require_office(code, now).office_id for code in (sender, recipient))
    system = directory.get_office_system(local, now)
    if system is None or directory.is_peer(system.system_id):
        raise AxisError("peer.check-not-local", office=sender)
    if not is_outside_office(directory, outside, now):
        raise AxisError("peer.test-recipient", office=recipient)
    with transaction(engine) as connection:
        policies = [p for p in select_signature_policies(connection) if p.until > now]
    if (system.system_id, SignaturePolicy.LEGACY_UNSIGNED) not in (
        (each.system_id, each.policy) for each in policies
    ):
        raise AxisError("peer.test-unsigned", system_id=system.system_id)
    return system.system_id


def send_test_document(
    engine: sa.Engine, settings: Settings, system_id: str, sender: str, recipient: str
) -> UUID:
    """Submit the document and return its package id. The verdict may still be pending.

    Raises:
        AxisError: the axis has refused the document, or cannot accept any now.
    """
    now = datetime.now(UTC)
    form = PackageForm(
        sender=sender,
        recipients=[recipient],
        number=f"1{now.astimezone(VIETNAM_TIMEZONE):%H%M%S}",
        notation="THU-KETNOI",
        subject=TEST_WARNING,
        signer="Thử kết nối",
        place="Thử kết nối",
    )
    file = FileToAttach("thu-ket-noi.txt", TEST_WARNING.encode())

    async def compose() -> AsyncIterator[bytes]:
        yield compose_package(form, [file], PackageLimits(), now=now)

    ((ticket, package),) = send_packages(
        engine, settings, [(system_id, compose())], timeout_s=_TIMEOUT_S, clock=lambda: now
    )
    if package is not None and package.refusal is not None:
        raise AxisError(package.refusal.code, place=None, **package.refusal.facts)
    return ticket.package_id
