"""Add and list peer axis installations, and record the health of the links to them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, suppress
from datetime import datetime, timedelta
from typing import Final
from urllib.parse import urlsplit

import msgspec
import sqlalchemy as sa

from axis.addresses import has_credentials, redact_address, redact_passwords
from axis.bilingual import localize
from axis.delivery.national.records import CLOSED_HELD_STATES, HeldState
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.directory.reach import LastSystemActivity
from axis.directory.records import get_code_at
from axis.directory.snapshot import Directory
from axis.directory.systems import plan_system_registration
from axis.directory.values import ReceiveMethod, to_micros
from axis.errors import AxisError
from axis.store.directory_changes import insert_directory_change, open_directory_for_change
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import RoleLock, hold_role_lock
from axis.store.peers import (
    PeerBacklog,
    PeerRecord,
    count_peer_backlog,
    save_peer,
    save_peer_failure,
    save_peer_response,
    select_peers,
)
from axis.store.review import review_change, review_sending
from axis.store.signature_policies import save_signature_policy, select_weak_system_ids
from axis.store.systems import save_last_requests
from axis.store.vxp_links import count_possible_duplicates, select_held_items
from axis.structs import prepare_struct_type
from axis.trust.effects import RightChange, describe_signature_policy
from axis.trust.values import SignaturePolicy

__all__ = [
    "DatabaseUnavailableError",
    "PeerRecord",
    "add_peer",
    "list_peer_links",
    "list_peers",
    "record_link_status",
    "review_sending",
]

#: Possible duplicates are reported for this long.
DUPLICATE_PERIOD: Final = timedelta(days=30)
#: The commands whose effects the synchronisation of a link's office list can have.
_LIST_COMMANDS: Final = (
    *("office import", "office move", "office recode", "office rename"),
    *("group set", "system dossiers grant"),
)
_PRIVATE_CA: Final = localize("A private CA is trusted to identify the server of {}.")


def add_peer(
    engine: sa.Engine,
    peer: PeerRecord,
    *,
    name: str,
    by: str,
    unsigned: tuple[datetime, str] | None = None,
) -> None:
    """Add a peer, or update the address of an existing one.

    A system with the same id and the given name is added to the directory unless it exists.
    ``unsigned`` is the end and the reason of a permission for unsigned packages.

    Raises:
        AxisError: ``peer.url``: the address is not an HTTP or HTTPS URL.
        AxisError: ``peer.other-system``: the id belongs to a system that is not another axis.
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
    """
    system_id = peer.system_id
    if peer.url:  # a program may add a peer before it knows the address
        _require_http_url(peer.url)
    with transaction(engine) as connection:
        directory = open_directory_for_change(connection, None, dry_run=False)
        known = [other for other in select_peers(connection) if other.system_id == system_id]
        if any(other.protocol != peer.protocol for other in known):
            raise AxisError("peer.options", protocol=known[0].protocol)
        is_weak = system_id in select_weak_system_ids(connection, peer.added_at)
        system, policy = directory.get_system(system_id), SignaturePolicy.LEGACY_UNSIGNED
        rights = list(_describe_link(directory, peer, is_weak))
        if unsigned:
            rights.append(describe_signature_policy(system_id, policy))
        if peer.ca_file and all(other.ca_file != peer.ca_file for other in known):
            text = _PRIVATE_CA.map(lambda each: each.format(system_id))
            rights.append(RightChange(commands=("cert trust",), text=text))
        if system is None:
            plan = plan_system_registration(
                directory, system_id, name=name, receives_by=ReceiveMethod.PEER, connected=True
            )
            review_change(connection, *rights, change=plan.change)
            at, facts = peer.added_at, plan.summary()
            insert_directory_change(
                connection, plan.change, kind="system-add", by=by, at=at, facts=facts
            )
        elif system.receives_by != ReceiveMethod.PEER:
            raise AxisError(
                "peer.other-system", system_id=system_id, receives_by=system.receives_by
            )
        else:
            review_change(connection, *rights)
        save_peer(connection, peer)
        if unsigned:
            until, reason = unsigned
            save_signature_policy(
                connection, system_id, policy, until=until, reason=reason, at=peer.added_at
            )


def _require_http_url(url: str) -> None:
    with suppress(ValueError):
        parts = urlsplit(url)
        is_plain = not (parts.query or parts.fragment or has_credentials(url)) and url.split() == [
            url
        ]
        if parts.scheme in ("http", "https") and parts.hostname and parts.port != 0 and is_plain:
            return
    raise AxisError("peer.url", url=redact_address(url)[:200])


def _describe_link(directory: Directory, peer: PeerRecord, is_weak: bool) -> Iterator[RightChange]:
    """Yield the effect of a link's address, and all that its office list may do later."""
    link, url = peer.system_id, peer.url
    yield RightChange(
        commands=("peer add", "system set", "system assign", *("cert register",) * is_weak),
        text=localize(
            "The documents for the offices of {link} are sent to {url}.", link=link, url=url
        ),
        key=repr((link, url, peer.token_file, peer.ca_file, peer.vxp_system_id)),
        system_ids=(link,),
    )
    if peer.vxp_system_id:
        free = [record for record in directory.iter_records() if not record.actings]
        codes = sorted(get_code_at(record, to_micros(peer.added_at)) for record in free)
        named = f"{len(free)} ({', '.join(codes[:20])}{', …' * (len(free) > 20)})" if free else 0
        yield RightChange(
            commands=_LIST_COMMANDS,
            text=localize(
                "{link} may add, update and serve the outside offices in its office list. Offices "
                "without a system that it may take over: {named}.",
                link=link,
                named=named,
            ),
            office_ids=tuple(record.office_id for record in free),
        )


def list_peers(engine: sa.Engine) -> Sequence[PeerRecord]:
    """Return all peers, sorted by id."""
    with transaction(engine) as connection:
        return select_peers(connection)


def list_vxp_links(engine: sa.Engine) -> list[PeerRecord]:
    """Return the peers that speak VXP, sorted by id."""
    return [peer for peer in list_peers(engine) if peer.vxp_system_id]


def require_vxp_link(engine: sa.Engine, system_id: str) -> PeerRecord:
    """Return a VXP link.

    Raises:
        AxisError: ``peer.not-vxp``: there is none with this id.
    """
    for peer in list_vxp_links(engine):
        if peer.system_id == system_id:
            return peer
    raise AxisError("peer.not-vxp", system_id=system_id)


def count_link_troubles(engine: sa.Engine, system_id: str, now: datetime) -> dict[str, int]:
    """Count a link's held and given-up incoming packages, and its recent possible duplicates."""
    with transaction(engine) as connection:
        items = select_held_items(connection, system_id, with_refused=True)
        given_up = sum(item.state is HeldState.REFUSED for item in items)
        return {
            "held": sum(item.state not in CLOSED_HELD_STATES for item in items),
            "given_up": given_up,
            "duplicates": count_possible_duplicates(connection, system_id, now - DUPLICATE_PERIOD),
        }


def hold_link_lock(engine: sa.Engine) -> AbstractContextManager[RoleLock]:
    """Return the lock that lets only one process run the links.

    Raises:
        NotaryBusyError: another process holds it.
    """
    return hold_role_lock(engine, "peers")


def list_peer_links(engine: sa.Engine) -> Sequence[tuple[PeerRecord, PeerBacklog]]:
    """Return each peer with its delivery backlog, sorted by peer id."""
    with transaction(engine) as connection:
        return [
            (peer, count_peer_backlog(connection, peer.system_id))
            for peer in select_peers(connection)
        ]


def record_link_status(
    engine: sa.Engine, system_id: str, failure: str | None, at: datetime, *, is_vxp: bool = False
) -> None:
    """Record the success or failure of the latest attempt to contact a peer."""
    with transaction(engine) as connection:
        if failure is None:
            save_peer_response(connection, system_id, at=at)
            if is_vxp:  # that axis never calls, so its answers show that it is connected
                activity = LastSystemActivity(at=at, door=VXP_LINK_DOOR)
                save_last_requests(connection, {system_id: activity})
        else:
            save_peer_failure(connection, system_id, reason=redact_passwords(failure)[:500], at=at)


class UnappliedDifferences(msgspec.Struct, frozen=True, kw_only=True):
    """The outside offices that still differ from the list for one reason."""

    reason: str  #: a :class:`DifferenceReason`
    count: int
    codes: tuple[str, ...]  #: the first of them


class OfficeListState(msgspec.Struct, frozen=True, kw_only=True):
    """The result of the last synchronisation."""

    tried_at: datetime | None = None
    failure: str | None = None  #: why that attempt changed nothing
    failed_key: str = ""  #: identifies the address and credentials of a failed attempt
    synced_at: datetime | None = None
    offices: int = 0
    added: int = 0
    changed: int = 0
    unknown: tuple[str, ...] = ()  #: the local offices that the list lacks
    unapplied: tuple[UnappliedDifferences, ...] = ()


def get_office_list_state(peer: PeerRecord) -> OfficeListState:
    """Return the result of a link's last synchronisation."""
    return msgspec.convert(peer.office_list or {}, prepare_struct_type(OfficeListState))
