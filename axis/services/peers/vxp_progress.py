"""Record what the sent list of a VXP link reports about the packages that were handed over."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.national.copies import PackageRoutes
from axis.delivery.national.reports import LinkReport, PolledUpload, apply_sent_list
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_link_event
from axis.services.packages.peer_headers import DOC_ID_PREFIX
from axis.services.peers.vxp_moves import check_local_copies, list_returned_copies
from axis.store.deliveries import find_deliveries_with_bodies
from axis.store.directory import load_latest_directory
from axis.store.documents import LoadDepth, LoadScope
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import ForwardedDelivery, mark_deliveries_polled, save_forwarded_deliveries
from axis.store.vxp_links import select_send_records


def describe_forwarded(engine: sa.Engine, forwarded: ForwardedDelivery) -> tuple[str, str | None]:
    """Return the DocId and the message type of a forwarded delivery's package."""
    with transaction(engine) as connection:
        (found,) = find_deliveries_with_bodies(connection, [forwarded.delivery_id]).values()
        (package,) = find_packages(connection, [found.delivery.package_id]).values()
    return forwarded.entry.removeprefix(DOC_ID_PREFIX), package.kind


def record_reported_states(
    engine: sa.Engine,
    sealer: EntrySealer,
    forwarded: Sequence[ForwardedDelivery],
    states: Mapping[str, LinkReport],
    *,
    now: datetime,
) -> int:
    """Apply the rows of one upload, given by code, and count the deliveries that change.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    first, ids = forwarded[0], dict.fromkeys(item.delivery_id for item in forwarded)
    with transaction(engine) as connection:
        (found,) = find_deliveries_with_bodies(connection, [first.delivery_id]).values()
        package_id, scope = found.delivery.package_id, LoadScope(depth=LoadDepth.RECIPIENTS)
        documents = load_documents(connection, sealer, [package_id], scope)
        package, directory = documents.packages[package_id], load_latest_directory(connection)
        routes = PackageRoutes(directory, now, package, documents.list_deliveries([package]))
        records = select_send_records(connection, first.system_id, package_ids=[package_id])
        upload = PolledUpload(
            link_id=first.system_id,
            delivery_ids=list(ids),
            sent_at=min([first.accepted_at, *(record.started_at for record in records)]),
            accepted_at=first.accepted_at,
            rows=states,
            returned=[
                c
                for r in records
                for c in list_returned_copies(
                    connection, r, of_all_attempts=r.started_at > first.accepted_at
                )
            ],
        )
        times = apply_sent_list(documents, routes, upload)
        changed = sum(documents.get_delivery(each.id) != each for each in routes.deliveries)
        save_link_event(connection, documents, now)
        if unwanted := [replace(first, delivery_id=key) for key in times if key not in ids]:
            save_forwarded_deliveries(connection, unwanted)
        for again in set(times.values()):
            due = [key for key in times if times[key] == again]
            mark_deliveries_polled(connection, due, at=now, again=again)
        for record in records:
            if not record.is_checked and record.started_at <= first.accepted_at:
                check_local_copies(connection, sealer, record, states, now)
    return changed
