"""Synchronize and look up dossiers for an authenticated system."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.gateway.batching import BatchExecutor
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.portal.packages import describe_call, unwrap_call, wrap_call
from adapters.portal.requests import SyncRequest, parse_request, read_code, read_sync_request
from axis.broker.notices import IntakeNotice
from axis.delivery.dossiers import (
    DossierRights,
    RecordedCall,
    RepeatedCallError,
    list_top_level_parts,
    select_live_calls,
    to_dossier_key,
)
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.services.deliveries.errors import BodyMissingError
from axis.services.packages import dossier_calls
from axis.services.packages.dossier_calls import IncomingCall
from axis.services.packages.errors import IntakeBusyError
from axis.settings import PortalSettings

#: How long after its arrival a call waits for its verdict. Clients give up after 6 seconds.
VERDICT_WAIT_S: Final = 3.0
#: The provider of the real Portal.
STANDARD_PROVIDER: Final = "vpcpdvcprovider"
#: A call is stored in spite of these, because its sender would not repeat it.
_QUEUE_TROUBLES: Final = frozenset({"queue", "broker-away", "broker-blocks"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Destination:
    """The receiver of a call."""

    dstcode: str
    office_code: str


def parse_destination(dstcode: str | None, settings: PortalSettings) -> Destination:
    """Return the receiver that a ``dstcode`` such as ``VN:GOV:000.00.00.G22:provider`` names.

    Raises:
        AxisError: ``portal.field-missing``, ``portal.field-invalid`` or ``portal.code-invalid``.
        AxisError: ``portal.destination-unknown``: the settings do not allow it.
    """
    dstcode = read_code({"dstcode": dstcode or settings.default_dstcode}, "dstcode")
    for route in settings.routes:
        written, _, office_code = route.partition("=")
        if written == dstcode:
            return Destination(dstcode=dstcode, office_code=office_code)
    configured = {*settings.destinations, settings.default_dstcode} - {""}
    match dstcode.split(":"):
        case [_, _, office_code, _] if office_code:
            if not (configured or settings.routes):
                standard = f"VN:GOV:{office_code}:{STANDARD_PROVIDER}"
                configured = {standard if settings.forward_url else dstcode}
            if dstcode not in configured:
                raise AxisError("portal.destination-unknown", dstcode=dstcode)
            return Destination(dstcode=dstcode, office_code=office_code)
    raise AxisError(
        "portal.field-invalid", field="dstcode", expected="VN:GOV:000.00.00.G22:vpcpdvcprovider"
    )


class DossierService:
    """Stores calls for the common pipeline, and answers lookups from the stored calls."""

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._limits = limits
        self._calls = BatchExecutor(self._store_calls)

    async def synchronize(
        self,
        system_id: str,
        destination: Destination,
        request: SyncRequest,
        body: bytes,
        on_stored: Callable[[], None],
    ) -> str:
        """Store a call, and return the id of the package that has its content.

        Raises:
            AxisError: the call is refused as a whole.
        """
        installation, now = self._installation, self._installation.now()
        try:
            await installation.check_capacity()
        except IntakeBusyError as error:
            if error.facts["reason"] not in _QUEUE_TROUBLES:
                raise
        recipient = destination.office_code
        package = wrap_call(
            body, request, destination=destination.dstcode, recipient=recipient, received_at=now
        )
        self._limits.enforce_quota(system_id, len(package))
        async for _ in self._limits.meter_chunks(system_id, _as_stream(package)):
            pass
        incoming = IncomingCall(
            system_id=system_id,
            sender=request.sender,
            destination=recipient,
            call=describe_call(request, now),
            package=package,
        )
        try:
            notice = await self._calls.submit(incoming)
        except RepeatedCallError as repeated:
            return str(repeated.facts["package_id"])
        on_stored()
        # The call is safe now. The wait only lets the sender ask for its receipt at once.
        remaining_s = VERDICT_WAIT_S - (installation.now() - now).total_seconds()
        await installation.publish_stored(notice, timeout_s=max(remaining_s, 0))
        return str(notice.package_id)

    async def look_up(
        self, system_id: str, destination: Destination, code: str
    ) -> list[dict[str, str]]:
        """Return a dossier's code and last state. Another system's dossier counts as unknown."""
        rights, histories = await self._load(system_id, [code])
        history = histories[code]
        live = select_live_calls(rights.directory, history, destination.office_code, rights.at)
        if not any(call.has_dossier for call in live) or not rights.covers(history[0].owner_id):
            return []
        state = await self._installation.in_thread(self._read_state, live[-1], code)
        return [{"MaHoSo": code, "TrangThaiHoSo": state}]

    async def authorize(
        self, system_id: str, offices: list[str], codes: Collection[str], destination: Destination
    ) -> None:
        """Check the offices (the sender or "" first), dossiers and destination of another call.

        Raises:
            AxisError: ``portal.foreign-office``, ``portal.foreign-dossier`` or
                ``portal.destination-unknown``.
        """
        rights, histories = await self._load(system_id, codes)
        directory, portal = rights.directory, self._installation.settings.portal
        receiver = directory.resolve(destination.office_code, rights.at)
        if not directory.can_act_for(portal.forward_system, receiver.office_id, rights.at):
            raise AxisError("portal.destination-unknown", dstcode=destination.dstcode)
        sender_id, *_ = [code and rights.require_sender(code) for code in offices]
        portal_code = destination.dstcode.split(":")[-2:][0]
        for code, history in histories.items():
            # The Portal issues codes of its own, for example for promotion notices.
            if history or {*list_top_level_parts(code)} - {*list_top_level_parts(portal_code)}:
                rights.require_owner(code, history, sender_id)

    def _read_state(self, call: RecordedCall, code: str) -> str:
        """Return a dossier's state in a call, or an empty text if the call has been purged."""
        try:
            package = self._installation.bodies.read(call.digest)
        except BodyMissingError:
            return ""
        states = read_sync_request(parse_request(unwrap_call(package).body)).states
        return {to_dossier_key(key): state for key, state in states.items()}[to_dossier_key(code)]

    async def _load(
        self, system_id: str, codes: Collection[str]
    ) -> tuple[DossierRights, dict[str, list[RecordedCall]]]:
        installation, directory = self._installation, await self._get_directory()
        load, now = dossier_calls.load_rights_and_histories, installation.now()
        return await installation.in_thread(
            load, installation.engine, directory, system_id, codes, now
        )

    async def _get_directory(self) -> Directory:
        offices = self._installation.offices
        if (listed := offices.get_if_fresh()) is None:
            listed = await self._installation.in_thread(offices.current)
        return listed.directory

    async def _store_calls(
        self, batch: Sequence[IncomingCall]
    ) -> Sequence[IntakeNotice | AxisError]:
        installation, directory = self._installation, await self._get_directory()
        return await installation.in_thread(
            dossier_calls.store_calls, installation.engine, installation.bodies, directory, batch
        )


async def _as_stream(data: bytes) -> AsyncIterator[bytes]:
    yield data
