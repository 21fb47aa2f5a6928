"""Decide whether a system may synchronize a dossier, and whether a call continues its history.

A call adds dossiers, updates them, or reports their processing steps. It is accepted or refused as
a whole. The states in the calls are not compared, because real systems send them in any order.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final
from uuid import UUID

from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress
from axis.errors import AxisError

#: Calls that arrived within this time of each other count as concurrent, and have no order. A
#: client that sends a call after its previous one timed out has waited longer.
CONCURRENCY_WINDOW: Final = timedelta(seconds=2)


class DossierStep(StrEnum):
    """The effect of a call on its dossiers."""

    INSERT = "insert"
    UPDATE = "update"
    PROGRESS = "progress"


@dataclass(frozen=True, slots=True, kw_only=True)
class DossierCall:
    """The facts about a call that the rules need. They include no personal data."""

    step: DossierStep
    codes: Collection[str]  #: the dossier codes
    content_id: str  #: equal for calls with the same content
    received_at: datetime


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedCall:
    """An accepted call."""

    package_id: UUID
    digest: bytes  #: of the package
    sender: str  #: the code of the sending office
    content_id: str
    received_at: datetime


class RepeatedCallError(AxisError):
    """The call has the same content as the latest call about its dossiers."""

    code = "portal.call-repeated"


def check_dossier_call(call: DossierCall, latest: Mapping[str, RecordedCall]) -> None:
    """Check a call against the latest accepted call about each of its dossiers.

    Raises:
        AxisError: ``portal.dossier-exists``: the call adds a dossier that is known.
        AxisError: ``portal.dossier-unknown``: it has steps for a dossier that is not known.
        RepeatedCallError: it was accepted before, and nothing has happened since.
        AxisError: ``portal.call-superseded``: it was delayed, and a later call has overtaken it.
    """
    for code in sorted(call.codes):
        if call.step is DossierStep.INSERT and code in latest:
            raise AxisError("portal.dossier-exists", dossier=code)
        if call.step is DossierStep.PROGRESS and code not in latest:
            raise AxisError("portal.dossier-unknown", dossier=code)
    previous = {code: latest[code] for code in sorted(call.codes) if code in latest}
    if len(previous) == len(call.codes) and len(calls := set(previous.values())) == 1:
        (only,) = calls
        if only.content_id == call.content_id:
            raise RepeatedCallError(package_id=str(only.package_id))
    for code, recorded in previous.items():
        if recorded.received_at > call.received_at + CONCURRENCY_WINDOW:
            raise AxisError("portal.call-superseded", dossier=code)


def is_own_dossier(
    directory: Directory, system_id: str, code: str, latest: RecordedCall | None, at: datetime
) -> bool:
    """Return whether a dossier belongs to an office that a system serves.

    A dossier code starts with the code of its office, as in ``H41.07-261102-0031``. If no office
    has that code, the dossier belongs to the office that has synchronized it. The successors of a
    closed office continue its dossiers.
    """
    owners = _find_responsible_offices(directory, code.partition("-")[0].upper(), at)
    if not owners:
        if latest is None:
            return True
        owners = _find_responsible_offices(directory, latest.sender, at)
    return any(directory.can_act_for(system_id, office_id, at) for office_id in owners)


def _find_responsible_offices(directory: Directory, code: str, at: datetime) -> set[str]:
    try:
        found = directory.resolve(code, at)
    except (RecipientUnknownError, RecipientNotYetError):
        return set()
    candidates = found.candidates if isinstance(found, HeldAddress) else ()
    return {found.written_office_id, found.office_id, *candidates}
