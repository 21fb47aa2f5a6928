"""Queries about waiting deliveries and systems, on both databases."""

from __future__ import annotations

from uuid import UUID, uuid4

from axis.directory.values import ReceiveMethod
from axis.store.engine import transaction
from axis.store.notifications import (
    count_open_by_type,
    filter_open_deliveries,
    find_delivery_method,
    select_delivery_ids_in_range,
    select_package_ids_in_range,
    select_systems_by_method,
)
from tests.support.documents import G22, H14, H41, document, package
from tests.support.installation import Installation


async def test_deliveries_are_found_by_their_system_and_by_the_beginning_of_their_id(
    axis: Installation,
):
    signed = axis.sign(G22, package(document(to=(H41, H14))))
    async with axis.running():
        ticket = await axis.submit(signed, system="vpcp")
        assert (await axis.verdict(ticket.package_id)).accepted
    with transaction(axis.engine) as connection:
        assert count_open_by_type(connection, "nghean") == {"document": 1}
        assert count_open_by_type(connection, "vpcp") == {}
        everything = (UUID(int=0), UUID(int=2**128 - 1))
        (delivery_id,) = select_delivery_ids_in_range(connection, "nghean", *everything)
        assert select_package_ids_in_range(connection, "vpcp", *everything) == [ticket.package_id]
        assert select_package_ids_in_range(connection, "nghean", *everything) == []
        for found, between, system in (
            (delivery_id, select_delivery_ids_in_range, "nghean"),
            (ticket.package_id, select_package_ids_in_range, "vpcp"),
        ):
            first = UUID(hex=found.hex[:24] + "0" * 8)
            last = UUID(hex=found.hex[:24] + "f" * 8)
            assert between(connection, system, first, last) == [found]
            assert between(connection, "khac", first, last) == []
        told = filter_open_deliveries(connection, "nghean", [delivery_id, uuid4()])
        assert set(told) == {delivery_id}
        assert told[delivery_id].digest == ticket.digest
        assert filter_open_deliveries(connection, "khac", [delivery_id]) == {}


async def test_systems_are_found_by_the_way_in_which_they_receive(axis: Installation):
    with transaction(axis.engine) as connection:
        assert select_systems_by_method(connection, ReceiveMethod.AMQP) == {"nghean"}
        assert select_systems_by_method(connection, ReceiveMethod.WEBHOOK) == frozenset()
        assert find_delivery_method(connection, "vpcp") is ReceiveMethod.POLL
        assert find_delivery_method(connection, "nobody") is None
