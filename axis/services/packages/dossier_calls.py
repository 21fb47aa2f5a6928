"""Apply the rules for dossier synchronization calls to the recorded calls.

The gateway applies them first, so that an ordinary refusal leaves no package behind. The relay
applies them again in the recording transaction, because a call may arrive while an earlier one is
still in the intake queue.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple
from uuid import UUID
from zlib import crc32

import sqlalchemy as sa

from axis.delivery.dossiers import DossierCall, DossierStep, RecordedCall, check_dossier_call
from axis.envelope.basics import PORTAL_CALL_TYPE
from axis.envelope.values import CustomMessage
from axis.errors import AxisError
from axis.services.packages.validation import ValidatedPackage
from axis.store.dossiers import select_latest_calls
from axis.store.engine import open_read_connection

#: Dossiers share this many locks, so that large calls cannot exhaust the database's lock table.
_LOCK_COUNT: Final = 256


class DossierQuery(NamedTuple):
    """A request for the latest calls about some dossiers."""

    office_id: str  #: the receiving office
    codes: Collection[str]


def find_latest_calls(
    engine: sa.Engine, queries: Sequence[DossierQuery]
) -> list[Mapping[str, RecordedCall]]:
    """Return, for each query, the latest accepted call about each of its known dossiers.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        found = select_latest_calls(connection, {code for _, codes in queries for code in codes})
    return [
        {code: call for code in codes if (call := found.get(office_id, {}).get(code))}
        for office_id, codes in queries
    ]


def list_dossier_locks(batch: Iterable[ValidatedPackage]) -> set[str]:
    """Return the names to lock before :func:`refuse_conflicting_calls` checks a batch."""
    return {
        f"{PORTAL_CALL_TYPE} {crc32(code.encode()) % _LOCK_COUNT}"
        for _, _, call in _list_calls(batch)
        for code in call.codes
    }


def refuse_conflicting_calls(
    connection: sa.Connection, batch: Iterable[ValidatedPackage]
) -> dict[UUID, ValidatedPackage]:
    """Check the calls of a batch in order, and return those that must be refused."""
    calls = _list_calls(batch)
    known = select_latest_calls(connection, {code for _, _, call in calls for code in call.codes})
    refused = {}
    for package, office_id, call in calls:
        notice, latest = package.notice, known.setdefault(office_id, {})
        try:
            check_dossier_call(call, latest)
        except AxisError as error:
            refused[notice.package_id] = replace(package, admission=None, refusal=error.refusal)
            continue
        assert package.admission is not None  # noqa: S101  only admitted calls are listed
        recorded = RecordedCall(
            package_id=notice.package_id,
            digest=bytes.fromhex(notice.digest),
            sender=package.admission.envelope.sender.organ_id,
            content_id=call.content_id,
            received_at=call.received_at,
        )
        latest.update(dict.fromkeys(call.codes, recorded))
    return refused


def _list_calls(
    batch: Iterable[ValidatedPackage],
) -> list[tuple[ValidatedPackage, str, DossierCall]]:
    """Return each admitted call with its package and its receiving office."""
    return [
        (
            package,
            package.admission.routes[0].office_id,
            DossierCall(
                step=DossierStep(message.step or ""),
                codes={code for _, code in message.stories},
                content_id=message.document_id,
                received_at=package.notice.received_at,
            ),
        )
        for package in batch
        if package.admission is not None
        and isinstance(message := package.admission.envelope, CustomMessage)
        and message.type == PORTAL_CALL_TYPE
    ]
