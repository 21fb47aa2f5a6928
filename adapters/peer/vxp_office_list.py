"""Receive the office list over a VXP link."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from adapters.vxp.client import VxpClient
from axis.directory.national_list import ListedOffice
from axis.errors import AxisError
from axis.services.peers import office_list
from axis.services.peers.links import OfficeListState, get_office_list_state
from axis.settings import Settings

if TYPE_CHECKING:
    import sqlalchemy as sa


#: The office list is read at most this often for unknown offices, and after a failure.
MIN_SYNC_INTERVAL: Final = timedelta(minutes=5)


@dataclass(slots=True, kw_only=True)
class VxpOfficeListReceiver:
    """A worker that keeps the directory in step with one link's office list."""

    engine: sa.Engine
    settings: Settings
    system_id: str
    clock: Callable[[], datetime]
    #: identifies the link's address and credentials; a failure with others is retried at once
    connection_key: str = ""

    async def sync_offices_if_due(self, client: VxpClient) -> int:
        """Synchronise the office list if it is old, or if a package needs a newer one."""
        engine, system_id, now = self.engine, self.system_id, self.clock()
        link = await asyncio.to_thread(office_list.load_link, engine, system_id)
        if link.failed_at:
            return 0  # a further failure would delay the attempt after the outage
        last = get_office_list_state(link)
        is_corrected = last.failure and last.failed_key != self.connection_key
        if last.tried_at is not None and not is_corrected:
            waiting = await asyncio.to_thread(office_list.list_waiting_times, engine, system_id)
            interval = timedelta(hours=self.settings.peer.offices_every_h)
            if last.failure or waiting:  # the longer a package waits, the less a new list will help
                age = min((now - since for since in waiting), default=timedelta(0))
                interval = min(interval, max(MIN_SYNC_INTERVAL, age / 2))
            if abs(now - last.tried_at) < interval:
                return 0
        with suppress(AxisError):  # it is recorded, and documents keep flowing
            await self.sync_offices(client, by=system_id)
        return 0

    async def sync_offices(
        self, client: VxpClient, *, by: str, accept_short: bool = False
    ) -> OfficeListState:
        """Bring the other axis's office list into the directory.

        Raises:
            AxisError: the list could not be read or is too short; this has been recorded.
        """
        engine, system_id = self.engine, self.system_id
        try:
            listed = await asyncio.to_thread(_to_listed_offices, await client.list_offices())
            return await asyncio.to_thread(
                office_list.apply_office_list,
                engine,
                system_id,
                listed,
                by=by,
                clock=self.clock,
                accept_short=accept_short,
                two_persons=self.settings.people.two_persons,
            )
        except AxisError as error:
            record = office_list.record_office_list_failure
            await asyncio.to_thread(
                record, engine, system_id, str(error), self.clock(), self.connection_key
            )
            raise


def _to_listed_offices(rows: Sequence[Mapping[str, str]]) -> list[ListedOffice]:
    codes = {row["id"]: row.get("code", "") for row in rows if row.get("id")}
    return [
        ListedOffice(
            row.get("code", ""),
            row.get("name", ""),
            codes.get(row.get("pid", ""), row.get("pid", "")),
            row.get("oldCode", ""),
        )
        for row in rows
    ]
