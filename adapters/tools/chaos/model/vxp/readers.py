"""Collect what the senders and the operator of the simulated province can read."""

from __future__ import annotations

import json
import re
from collections.abc import Collection, Mapping
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import sqlalchemy as sa

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.country import SimulatedAxis
from adapters.tools.chaos.model.records import read_snapshot
from axis.services.peers.vxp_held import list_held_items
from axis.store.engine import transaction
from axis.store.tables.ledger import LEDGER_INBOX

#: Every package of the model has its name in its subject or description.
_NAME: Final = re.compile(rb"\[([a-z]+ \d+)\]")
#: By then a delivery without a report is overdue, and a failed one is still listed.
_READING_DELAY: Final = timedelta(days=4)

PackageAtOffice = tuple[str, str]


class ProvinceReport(NamedTuple):
    """The answers of the product's readers, by the name of each package and its address."""

    refused: Mapping[str, str]  #: the error codes of the local offices' submissions
    states: Mapping[PackageAtOffice, str]
    doubts: Mapping[PackageAtOffice, str]  #: those that both the delivery and the ledger have
    stuck: Mapping[PackageAtOffice, str]
    held: Collection[tuple[str, str, str]]  #: the docId, the recipients and the error code


def read_package_name(body: bytes) -> str:
    """Return the name of one of the model's packages."""
    found = _NAME.search(body)
    return found[1].decode() if found else "a damaged package"


def read_report(axis: SimulatedAxis, now: datetime) -> ProvinceReport:
    """Ask all readers."""
    records = read_snapshot(axis)
    names = {k: read_package_name(axis.bodies.read(p.digest)) for k, p in records.packages.items()}
    deliveries = {(names[d.package_id], d.address): d for d in records.deliveries.values()}
    with transaction(axis.engine) as connection:
        entries = connection.execute(sa.select(LEDGER_INBOX.c.delivery_id, LEDGER_INBOX.c.leaf))
        reasons = {(key, json.loads(leaf).get("reason")) for key, leaf in entries}
    return ProvinceReport(
        refused={
            names[key]: package.refusal.code
            for key, package in records.packages.items()
            if package.refusal and not package.accepted and package.door == "model"
        },
        states={place: d.state.value for place, d in deliveries.items()},
        doubts={
            p: d.doubt for p, d in deliveries.items() if d.doubt and (d.id, d.doubt) in reasons
        },
        stuck={
            (names[d.package_id], d.address): f"{d.state.value} ({d.held_reason})"
            for d in product.list_stuck(axis, now=now + _READING_DELAY)
        },
        held=[(i.doc_id, i.recipients, i.refusal.code) for i in list_held_items(axis.engine)],
    )
