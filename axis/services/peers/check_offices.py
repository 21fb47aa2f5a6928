"""Choose the local offices that exchange test packages over a VXP link.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.directory.groups import OfficeGroups
from axis.directory.national_list import get_code_key, list_local_offices
from axis.directory.records import OfficeRecord, get_code_at, get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState, to_micros
from axis.errors import AxisError
from axis.services.peers.links import get_office_list_state
from axis.store.directory import load_latest_directory
from axis.store.directory_groups import load_office_groups
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import PeerRecord
from axis.store.vxp_links import select_send_records

#: One office sends, and two receive.
MAX_CHECK_OFFICES: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckOffices:
    """The offices that take part in a check."""

    codes: Sequence[Sequence[str]]  #: the codes of each office, with the preferred one first
    directory: Directory
    groups: OfficeGroups

    def identify(self, code: str) -> str:
        """Return the preferred code of the participant with a code, or "" for any other code."""
        key = get_code_key(code)
        return next((own[0] for own in self.codes if key in map(get_code_key, own)), "")

    def find_unknown_code(self, listed: Container[str]) -> str | None:
        """Return a well-formed code that neither the national list nor the directory has."""
        for code in (f"999.99.99.Z{number}" for number in range(99, 9, -1)):
            is_ours = self.directory.get_code_holders(code) or self.groups.has_group(code)
            if not is_ours and code not in listed:
                return code
        return None


def choose_check_offices(
    engine: sa.Engine, peer: PeerRecord, wanted: Sequence[str], now: datetime
) -> CheckOffices:
    """Return the named offices, or else the first local ones that the national list has.

    Raises:
        AxisError: ``peer.check-offices``: there is no local office, or too many are named.
        AxisError: ``peer.check-not-local``: a named office is not local.
    """
    with transaction(engine) as connection:
        directory, groups = load_latest_directory(connection), load_office_groups(connection)
    t = to_micros(now)
    local = {
        record.office_id: record
        for record in list_local_offices(directory, now)
        if (system := directory.get_office_system(record.office_id, now))
        and not directory.is_peer(system.system_id)
        and get_office_at(record, t).state is OfficeState.ACTIVE
    }
    chosen: dict[str, OfficeRecord] = {}
    for code in wanted:
        office = directory.find(code, now)
        if office is None or office.office_id not in local:
            raise AxisError("peer.check-not-local", office=code[:64])
        chosen[office.office_id] = local[office.office_id]
    unlisted = set(get_office_list_state(peer).unknown)
    records = list(chosen.values()) or sorted(
        (record for record in local.values() if get_code_at(record, t) not in unlisted),
        key=lambda record: (bool(record.parents), get_code_at(record, t)),
    )
    if not records or len(chosen) > MAX_CHECK_OFFICES:
        raise AxisError("peer.check-offices", maximum=MAX_CHECK_OFFICES)
    codes = [
        list(dict.fromkeys([get_code_at(r, t), *(f.code for f in r.codes if f.start <= t < f.end)]))
        for r in records[:MAX_CHECK_OFFICES]
    ]
    return CheckOffices(codes=codes, directory=directory, groups=groups)


def list_recent_senders(engine: sa.Engine, system_id: str, since: datetime) -> set[str]:
    """Return the codes of the senders whose packages a link has begun to send since a time."""
    with transaction(engine) as connection:
        records = select_send_records(connection, system_id, since=since)
        packages = find_packages(connection, [record.package_id for record in records])
    return {package.sender or "" for package in packages.values()}
