"""Keep the incoming packages of a VXP link that have not reached their offices.

Only an operator gives a package up, because its sender cannot see this axis and ``fail`` is
final. All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

import random
from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.bilingual import BilingualText
from axis.delivery.backoff import RetryPolicy, compute_backoff
from axis.delivery.causes import FAILURE_CAUSES
from axis.delivery.ids import derive_package_id
from axis.delivery.states import FINAL_STATES
from axis.delivery.values import Delivery
from axis.directory.codes import list_code_spellings
from axis.errors import AxisError, Lang, Refusal
from axis.services.peers.vxp_receiving import ListedItem
from axis.store.deliveries import list_package_deliveries
from axis.store.delivery_search import DeliveryFilter, FailureScope, select_deliveries
from axis.store.engine import transaction
from axis.store.vxp_links import (
    HeldItem,
    HeldState,
    delete_held_items,
    save_held_item,
    select_held_items,
)
from axis.store.vxp_received import ReceivedItem, select_watched_items, update_received_items

__all__ = ["HeldItem", "HeldState"]

#: The retry intervals for a package that cannot be accepted at the moment.
HOLD_RETRY_POLICY: Final = RetryPolicy(first=timedelta(seconds=5), most=timedelta(minutes=15))
_CONTENT_PREFIXES: Final = frozenset({"attachment", "business", "envelope", "schema", "status"})
_CONTENT_REMEDY: Final = BilingualText(
    en="give the sender this reason and ask for a corrected package, then run `axis peer refuse`",
    vi="báo lý do này cho nơi gửi và đề nghị gửi gói tin đã sửa, sau đó chạy `axis peer refuse`",
)
_SENDER_REMEDY: Final = BilingualText(
    en="if the sender is an outside office, assign it to the link; if it is a local office, do not "
    "do so, but ask whether its recipients have the document, then run `axis peer refuse`",
    vi="nếu nơi gửi là cơ quan bên ngoài, phân công cơ quan đó cho liên kết; nếu là cơ quan trong "
    "tỉnh thì không phân công, mà xác minh nơi nhận đã có văn bản rồi chạy `axis peer refuse`",
)
_SIGNATURE_REMEDY: Final = BilingualText(
    en="allow weak signatures with `axis policy signing {} legacy-unsigned "
    "--until DATE --why REASON`",
    vi="cho phép chữ ký yếu bằng `axis policy signing {} legacy-unsigned "
    "--until DATE --why REASON`",
)
#: This exceeds the number of deliveries of any package.
_MAX_DELIVERIES: Final = 100_000


def list_held_items(
    engine: sa.Engine, system_id: str | None = None, *, with_refused: bool = False
) -> list[HeldItem]:
    """Return the incoming packages that have not reached their offices, oldest first."""
    with transaction(engine) as connection:
        return select_held_items(connection, system_id, with_refused=with_refused)


def describe_remedy(item: HeldItem, lang: Lang) -> str:
    """Return the operator's next step. The hints of most refusals are written for a sender."""
    code = item.refusal.code
    if code == "sender.not-of-system":
        return _SENDER_REMEDY.in_language(lang)
    if code.startswith("signature."):
        return _SIGNATURE_REMEDY.in_language(lang).format(item.system_id)
    is_content = code.partition(".")[0] in _CONTENT_PREFIXES and code != "envelope.too-large"
    return _CONTENT_REMEDY.in_language(lang) if is_content else item.refusal.hint(lang)


def require_held_item(engine: sa.Engine, system_id: str, doc_id: str) -> HeldItem:
    """Return a held or refused package.

    Raises:
        AxisError: ``peer.not-held``: the link has none with this id.
    """
    for item in list_held_items(engine, system_id, with_refused=True):
        if item.doc_id == doc_id:
            return item
    raise AxisError("peer.not-held", system_id=system_id, doc_id=doc_id)


def hold_item(
    engine: sa.Engine,
    system_id: str,
    item: ListedItem,
    refusal: Refusal,
    before: HeldItem | None,
    *,
    now: datetime,
    digest: bytes | None = None,
) -> None:
    """Record why a package is left unconfirmed, its stored bytes, and when to try it again."""
    tries = before.tries + 1 if before else 1
    wait = compute_backoff(tries, HOLD_RETRY_POLICY, chance=random.random())  # noqa: S311  spreads retries
    digest = digest or (before.digest if before else None)
    held = HeldItem(
        system_id=system_id,
        doc_id=item.doc_id,
        sender=item.sender,
        recipients=", ".join(item.recipients),
        refusal=refusal,
        tries=tries,
        since=before.since if before else now,
        again_at=now + wait,
        digest=digest,
        package_id=derive_package_id(system_id, digest) if digest else None,
    )
    with transaction(engine) as connection:
        save_held_item(connection, held)


def forget_held_items(engine: sa.Engine, system_id: str, doc_ids: Sequence[str]) -> None:
    """Forget packages that have been accepted."""
    if doc_ids:
        with transaction(engine) as connection:
            delete_held_items(connection, system_id, doc_ids)


def schedule_retry(engine: sa.Engine, items: Sequence[HeldItem], now: datetime) -> None:
    """Make the link submit packages again in its next round, as if their senders had done so."""
    with transaction(engine) as connection:
        for item in items:
            save_held_item(connection, replace(item, state=HeldState.HELD, tries=0, again_at=now))
            if item.state is not HeldState.HELD:
                again = {"is_settled": False, "is_new_copy": False, "seen_at": now}
                update_received_items(connection, item.system_id, [item.doc_id], **again)


def record_refusal(engine: sa.Engine, item: HeldItem, now: datetime) -> None:
    """Record that an operator has given a package up. It can still be tried again."""
    with transaction(engine) as connection:
        save_held_item(connection, replace(item, state=HeldState.REFUSED, again_at=now))


def hold_undelivered_items(engine: sa.Engine, system_id: str, now: datetime) -> None:
    """Hold each confirmed package whose delivery has failed since, until that no longer matters."""
    with transaction(engine) as connection:
        copies: dict[UUID, list[ReceivedItem]] = defaultdict(list)
        for record in select_watched_items(connection, system_id):
            copies[record.package_id].append(record)
        held = {i.doc_id: i for i in select_held_items(connection, system_id, with_refused=True)}
        obsolete = {key for key, item in held.items() if item.state is HeldState.UNDELIVERED}
        for package_id, records in copies.items():
            failures = _assign_failures(connection, records, held)
            for record in (record for record in records if record.doc_id in failures):
                before, item = (
                    held.get(record.doc_id),
                    _build_item(record, failures[record.doc_id], now),
                )
                obsolete.discard(record.doc_id)
                is_outdated = before is None or (
                    before.state is not HeldState.HELD
                    and (before.state, before.refusal) != (item.state, item.refusal)
                )
                if is_outdated:
                    save_held_item(connection, item)
            deliveries = list_package_deliveries(connection, [package_id])
            if not failures and all(delivery.state in FINAL_STATES for delivery in deliveries):
                ids = [record.doc_id for record in records]
                update_received_items(connection, system_id, ids, is_watched=False)
        delete_held_items(connection, system_id, sorted(obsolete))


def _assign_failures(
    connection: sa.Connection, copies: Sequence[ReceivedItem], held: dict[str, HeldItem]
) -> dict[str, list[Delivery]]:
    """Return a package's failed deliveries by the id of the latest copy for their offices."""
    chosen = DeliveryFilter(
        package_id=copies[0].package_id, failures=FailureScope(with_cancelled=True)
    )
    owners = {s: c for c in copies for code in c.recipients for s in list_code_spellings(code)}
    failures: dict[str, list[Delivery]] = defaultdict(list)
    for match in select_deliveries(connection, chosen, limit=_MAX_DELIVERIES):
        delivery = match.delivery
        if (
            delivery.held_reason in FAILURE_CAUSES
            and delivery.ended_at
            and not delivery.status_code
        ):
            doc_id = owners.get(delivery.address, copies[-1]).doc_id
            item = held.get(doc_id)
            if not (
                item and item.state is HeldState.REFUSED and item.again_at >= delivery.ended_at
            ):
                failures[doc_id].append(delivery)
    return failures


def _build_item(record: ReceivedItem, failed: Sequence[Delivery], now: datetime) -> HeldItem:
    addresses = ", ".join(delivery.address for delivery in failed)
    error = AxisError("peer.not-delivered-here", address=addresses, cause=failed[0].held_reason)
    return HeldItem(
        system_id=record.system_id,
        doc_id=record.doc_id,
        sender=record.sender,
        recipients=addresses,
        refusal=error.refusal,
        tries=0,
        since=now,
        again_at=now,
        state=HeldState.UNDELIVERED,
        digest=record.digest,
        package_id=record.package_id,
    )
