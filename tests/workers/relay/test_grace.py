"""A merged office may sign under its old code until the grace period ends."""

from __future__ import annotations

from datetime import UTC, datetime
from hashlib import sha256
from pathlib import Path
from uuid import uuid4

import sqlalchemy as sa
from msgspec import structs

from axis.broker.notices import IntakeNotice
from axis.envelope.values import StatusCode
from axis.services.packages.validation import validate_inspected_package
from axis.services.packages.verdicts import ValidatedPackage
from axis.trust.inspection.inspect import inspect_package
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import Installation, build
from tests.support.mergers import merge


async def answer_to(axis: Installation, grace_days: int):
    settings = axis.settings
    axis.settings = structs.replace(
        settings, directory=structs.replace(settings.directory, grace_days=grace_days)
    )
    merge(axis)
    async with axis.running():
        paper = package(document(sender=H41, to=(G22,)))
        ticket = await axis.submit(axis.sign(H41, paper), system="nghean")
        return await axis.verdict(ticket.package_id)


async def test_in_its_grace_it_may_still_send(axis_on_postgresql: Installation) -> None:
    answer = await answer_to(axis_on_postgresql, grace_days=90)
    assert answer.accepted, answer.refusal


async def test_afterwards_the_refusal_names_the_successor_and_the_day(
    axis_on_postgresql: Installation,
) -> None:
    answer = await answer_to(axis_on_postgresql, grace_days=0)
    assert answer.refusal is not None
    assert answer.refusal.code == "sender.closed"
    assert H14 in answer.refusal.text("en") + answer.refusal.hint("en")


async def test_a_letter_to_it_goes_to_the_successor(axis_on_postgresql: Installation) -> None:
    from axis.services.deliveries.mailbox import list_pending_deliveries

    axis = axis_on_postgresql
    merge(axis)
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(to=(H41,)))), system="vpcp")
        assert (await axis.verdict(ticket.package_id)).accepted
    (waits,) = list_pending_deliveries(axis.engine, "khac")
    assert waits.delivery.address == H41


def test_a_successor_reports_under_the_old_code_and_takes_nothing_back_under_it(
    tmp_path: Path, sqlite_engine: sa.Engine
) -> None:
    now = datetime.now(UTC)
    axis = build(tmp_path, sqlite_engine, "amqp://unused", now=now)
    settings = axis.settings
    axis.settings = structs.replace(
        settings, directory=structs.replace(settings.directory, grace_days=0)
    )
    merge(axis)
    reference = axis.make_worker().reference.get_current()
    successor = reference.directory.find(H14, now)

    def judged(code: StatusCode, signer: str, system: str) -> ValidatedPackage:
        paper = status(code, document(to=(H41,)), reporter=H41, target=G22)
        body = axis.sign(signer, paper)
        notice = IntakeNotice(
            package_id=uuid4(),
            system_id=system,
            digest=sha256(body).hexdigest(),
            size_bytes=len(body),
            door="test",
            received_at=now,
        )
        read = inspect_package(body, limits=reference.limits, second_opinion=False)
        return validate_inspected_package(notice, read, reference, now=now)

    registered = judged(StatusCode.REGISTERED, H14, "khac")
    assert registered.admission is not None, registered.refusal
    assert registered.admission.sender_office == successor.office_id
    assert len(registered.inherited) == 1
    for code, signer, system in (
        (StatusCode.RECALL_REQUESTED, H14, "khac"),  # that is for the sender
        (StatusCode.REGISTERED, G22, "vpcp"),
    ):
        assert judged(code, signer, system).refusal is not None
