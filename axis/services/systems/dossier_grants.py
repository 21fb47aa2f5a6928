"""Grant a system the right to synchronize the dossiers of offices that it does not serve.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime

import sqlalchemy as sa

from axis.bilingual import localize
from axis.delivery.dossiers import DossierGrant
from axis.directory.borders import find_province
from axis.directory.snapshot import Directory
from axis.directory.values import Office, from_micros, to_micros
from axis.errors import AxisError
from axis.store.directory import load_latest_directory
from axis.store.directory_changes import open_directory_for_change
from axis.store.dossiers import save_dossier_grant, select_dossier_grants
from axis.store.engine import transaction
from axis.store.review import review_change
from axis.trust.effects import RightChange


def set_dossier_grants(
    engine: sa.Engine, system_id: str, codes: Sequence[str], *, is_granted: bool, now: datetime
) -> None:
    """Grant or revoke the right for offices and all offices below them.

    Raises:
        AxisError: ``system.unknown``, or OfficeUnknownError.
        AxisError: ``portal.grant-foreign``: another province administers the system.
        AxisError: ``portal.grant-unknown``: there is no such grant to revoke.
    """
    with transaction(engine) as connection:
        directory, t = open_directory_for_change(connection, None, dry_run=False), to_micros(now)
        if directory.get_system(system_id) is None:
            raise AxisError("system.unknown", system_id=system_id)
        served = directory.list_all_system_offices(system_id)
        provinces = {find_province(directory, record.office_id, t, as_of=t) for record in served}
        existing = {grant.office_id for grant in select_dossier_grants(connection, [system_id])}
        offices = [
            _find_office(directory, code, now, () if is_granted else existing) for code in codes
        ]
        review_change(connection, *(_describe(system_id, each, is_granted) for each in offices))
        for office in offices:
            province_id = find_province(directory, office.office_id, t, as_of=t)
            if is_granted and len(provinces) == 1 and provinces.isdisjoint({"", province_id}):
                raise AxisError("portal.grant-foreign", system_id=system_id, code=office.code)
            if not is_granted and office.office_id not in existing:
                raise AxisError("portal.grant-unknown", system_id=system_id, code=office.code)
            grant = DossierGrant(system_id, office.office_id, province_id)
            save_dossier_grant(connection, grant, is_granted=is_granted)


def _find_office(
    directory: Directory, code: str, now: datetime, granted: Collection[str]
) -> Office:
    """Return the office that has a code, or a closed office with a grant that had it."""
    holders = (fact.office_id for fact in directory.get_code_holders(code))
    closed = (_get_last_state(directory, key, now) for key in holders if key in granted)
    return next(filter(None, closed), None) or directory.require_office(code, now)


def _get_last_state(directory: Directory, office_id: str, now: datetime) -> Office | None:
    record = directory.get_record(office_id)
    end = max((fact.end for fact in record.standings), default=0) if record else 0
    return directory.get_office(office_id, from_micros(min(end - 1, to_micros(now))) or now)


def _describe(system_id: str, office: Office, is_granted: bool) -> RightChange:
    named = f"{office.name} ({office.code})"
    verb = localize("may") if is_granted else localize("may no longer")
    granting = "system dossiers grant", "system assign"
    return RightChange(
        commands=granting if is_granted else ("system dossiers revoke",),
        text=localize(
            "The system {system_id} {verb} synchronize the dossiers of {named} and below.",
            system_id=system_id,
            verb=verb,
            named=named,
        ),
        key=system_id,
        office_ids=(office.office_id,),
        # A province can end any grant for its offices.
        system_ids=(system_id,) if is_granted else (),
    )


def list_dossier_grants(engine: sa.Engine, now: datetime) -> list[tuple[str, Office]]:
    """Return each grant's system and office."""
    with transaction(engine) as connection:
        directory, grants = load_latest_directory(connection), select_dossier_grants(connection)
    offices = (
        (grant.system_id, _get_last_state(directory, grant.office_id, now)) for grant in grants
    )
    return [(system_id, office) for system_id, office in offices if office is not None]
