"""Signed packages and their receipts, for the client's tests."""

from __future__ import annotations

from adapters.client import Client
from axis.errors import AxisError
from tests.support.documents import G22, document, package
from tests.support.running_axis import Running


def signed(world: Running, number: int = 1, **more: object) -> bytes:
    return world.axis.sign(G22, package(document(number, **more)))


def receipts_of(client: Client, thing: object, **words: object) -> list:
    """Retry until the notary has signed, as every caller does."""
    for _ in range(200):
        try:
            return list(client.receipts(thing, **words))
        except AxisError as error:
            if error.code not in {"client.receipt-pending", "ledger.no-checkpoint"}:
                raise
            client.me()
    raise AssertionError("nothing is signed")
