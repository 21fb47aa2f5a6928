"""A document to a group goes to its members at the time of acceptance, and that is recorded."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

from axis.store.deliveries import list_package_deliveries
from axis.store.directory_groups import save_office_group
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import Installation

GROUP = "nhom.cac-tinh"


def make_group(axis: Installation, rule: str) -> None:
    now = datetime.now(UTC)
    save_office_group(
        axis.engine,
        GROUP,
        start=now - timedelta(days=1),
        by="test",
        at=now,
        name="Các tỉnh",
        rule=rule,
    )


async def test_a_group_is_expanded_at_acceptance(axis_on_postgresql: Installation) -> None:
    axis = axis_on_postgresql
    make_group(axis, "level=provincial")
    async with axis.running():
        paper = package(document(to=(H14, GROUP)))
        ticket = await axis.submit(axis.sign(G22, paper), system="vpcp")
        assert (await axis.verdict(ticket.package_id)).accepted
    with transaction(axis.engine) as connection:
        deliveries = list_package_deliveries(connection, [ticket.package_id])
        leaves = [
            entry.leaf.decode() for entry in list_package_entries(connection, [ticket.package_id])
        ]
    assert sorted(delivery.address for delivery in deliveries) == sorted([H14, H41])
    named = [leaf for leaf in leaves if f'"facts":{{"group":"{GROUP}"}}' in leaf]
    assert len(named) == 1  # H14 was addressed by name


async def test_a_group_that_nobody_set_is_an_unknown_recipient(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(to=(GROUP,)))), system="vpcp")
        answer = await axis.verdict(ticket.package_id)
    assert answer.refusal is not None
    assert answer.refusal.code == "recipient.unknown"
