"""Check and store dossier synchronization calls, and follow up on those that the relay refuses.

The gateway answers a call once it is in its dossiers' histories and among the pending packages, so
it needs neither RabbitMQ nor the relay. All functions raise DatabaseUnavailableError if the
database cannot be reached.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final
from uuid import UUID
from zlib import crc32

import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.delivery.dossiers import (
    PORTAL_DOOR,
    CallState,
    DossierCall,
    DossierRights,
    RecordedCall,
    check_dossier_call,
    is_superseded,
    select_live_calls,
    to_dossier_key,
)
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.values import Package
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.directory.snapshot import Directory
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.envelope.values import CustomMessage
from axis.errors import AxisError
from axis.store import dossiers
from axis.store.engine import open_read_connection, transaction
from axis.store.packages import lock_document_ids
from axis.store.pending_packages import insert_pending_packages

if TYPE_CHECKING:
    from axis.services.packages.verdicts import ValidatedPackage
    from axis.store.bodies import BodyStore

#: A call that the relay has refused is reported and validated again for this long.
REFUSED_CALL_PERIOD: Final = timedelta(days=7)
SUPERSEDED_CODE: Final = "portal.call-superseded"
#: Dossiers share this many locks, so that large calls cannot exhaust the database's lock table.
_LOCK_COUNT: Final = 256
_MAX_REFUSED_CALLS: Final = 20_000


@dataclass(frozen=True, slots=True, kw_only=True)
class IncomingCall:
    """A call from an authenticated system, with the package that carries it."""

    system_id: str
    sender: str  #: the office code in ``madonvi``
    destination: str  #: the code of the receiving office
    call: DossierCall
    package: bytes


def store_calls(
    engine: sa.Engine, bodies: BodyStore, directory: Directory, batch: Sequence[IncomingCall]
) -> list[IntakeNotice | AxisError]:
    """Store the calls that pass the checks. Return each one's notice or refusal.

    The scheduler publishes a notice if the caller does not.
    """
    codes = {code for incoming in batch for code in incoming.call.codes}
    results: list[IntakeNotice | AxisError] = []
    added: list[tuple[str, RecordedCall]] = []
    contents: dict[bytes, bytes] = {}
    with transaction(engine) as connection:
        lock_document_ids(connection, _list_locks("history", codes))
        histories = dossiers.select_dossier_histories(connection, codes)
        grants = dossiers.select_dossier_grants(connection, {each.system_id for each in batch})
        for incoming in batch:
            call, now = incoming.call, incoming.call.received_at
            rights = DossierRights(directory, incoming.system_id, grants, now)
            own = {code: histories[code] for code in call.codes}
            try:
                sender_id = rights.require_sender(incoming.sender)
                owners = {code: rights.require_owner(code, own[code], sender_id) for code in own}
                live = {
                    c: select_live_calls(directory, own[c], incoming.destination, now) for c in own
                }
                check_dossier_call(call, live)
            except AxisError as error:
                results.append(error)
                continue
            # The order of a history does not depend on the clocks of several gateways.
            at = max(
                [now, *(calls[-1].received_at + TIMESTAMP_STEP for calls in own.values() if calls)]
            )
            digest = hashlib.sha256(incoming.package).digest()
            contents[digest] = incoming.package
            results.append(
                notice := _build_notice(incoming.system_id, digest, len(incoming.package), at)
            )
            for code, owner_id in owners.items():
                recorded = RecordedCall(
                    package_id=notice.package_id,
                    digest=digest,
                    step=call.step,
                    content_id=call.content_id,
                    received_at=at,
                    destination=incoming.destination,
                    owner_id=owner_id,
                    state=CallState.STORED,
                )
                histories[code].append(recorded)
                added.append((code, recorded))
        if contents:
            bodies.put_all(contents)
            dossiers.insert_dossier_calls(connection, added)
            insert_pending_packages(connection, [r for r in results if isinstance(r, IntakeNotice)])
    return results


def _build_notice(system_id: str, digest: bytes, size: int, at: datetime) -> IntakeNotice:
    """Return a notice without content, because RabbitMQ's log cannot erase citizens' data."""
    return IntakeNotice(
        package_id=derive_package_id(system_id, digest),
        system_id=system_id,
        digest=digest.hex(),
        size_bytes=size,
        door=PORTAL_DOOR,
        received_at=at,
    )


def load_rights_and_histories(
    engine: sa.Engine, directory: Directory, system_id: str, codes: Collection[str], now: datetime
) -> tuple[DossierRights, dict[str, list[RecordedCall]]]:
    """Return a system's rights, and all calls about some dossiers."""
    with open_read_connection(engine) as connection:
        grants = dossiers.select_dossier_grants(connection, [system_id])
        histories = dossiers.select_dossier_histories(connection, codes)
    return DossierRights(directory, system_id, grants, now), histories


def list_refused_calls(connection: sa.Connection, now: datetime) -> list[Package]:
    """Return the recent calls that were answered with success, and that the relay then refused."""
    found = dossiers.select_refused_calls(connection, now - REFUSED_CALL_PERIOD, _MAX_REFUSED_CALLS)
    return [call for call in found if call.refusal and call.refusal.code != SUPERSEDED_CODE]


def build_retry_notices(engine: sa.Engine, now: datetime) -> list[IntakeNotice]:
    """Return the notices that have the refused calls validated again."""
    with transaction(engine) as connection:
        refused = list_refused_calls(connection, now)
    return [
        _build_notice(call.system_id, call.digest, call.size_bytes, now + TIMESTAMP_STEP * place)
        for place, call in enumerate(refused)
    ]


def list_dossier_locks(batch: Iterable[ValidatedPackage]) -> set[str]:
    """Return the names to lock before :func:`refuse_conflicting_calls` checks a batch."""
    return _list_locks("relay", {code for codes in _list_calls(batch).values() for code in codes})


def refuse_conflicting_calls(
    connection: sa.Connection, batch: Iterable[ValidatedPackage]
) -> dict[UUID, ValidatedPackage]:
    """Refuse the delayed calls that would undo later versions of all their dossiers."""
    packages = {package.notice.package_id: package for package in batch}
    calls = _list_calls(packages.values())
    histories = dossiers.select_dossier_histories(connection, set().union(*calls.values()))
    return {
        key: replace(
            packages[key],
            admission=None,
            refusal=AxisError(SUPERSEDED_CODE, dossier=min(codes)).refusal,
        )
        for key, codes in calls.items()
        if all(
            is_superseded(histories[c], key, CallState.WAITING, CallState.ARRIVED) for c in codes
        )
    }


def _list_locks(user: str, codes: Iterable[str]) -> set[str]:
    numbers = (crc32(to_dossier_key(code).encode()) % _LOCK_COUNT for code in codes)
    return {f"{PORTAL_CALL_TYPE} {user} {number}" for number in numbers}


def _list_calls(batch: Iterable[ValidatedPackage]) -> dict[UUID, set[str]]:
    """Return the dossier codes of each admitted call."""
    return {
        package.notice.package_id: {code for _, code in message.stories}
        for package in batch
        if package.admission is not None
        and isinstance(message := package.admission.envelope, CustomMessage)
        and message.type == PORTAL_CALL_TYPE
        and message.stories
    }
