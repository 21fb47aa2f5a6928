"""Synchronize and look up dossiers for an authenticated system."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from adapters.gateway.batching import BatchExecutor
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from adapters.portal import PORTAL_API_NAME
from adapters.portal.packages import describe_call, unwrap_call, wrap_call
from adapters.portal.requests import SyncRequest, parse_request, read_code, read_sync_request
from axis.delivery.dossiers import (
    RecordedCall,
    RepeatedCallError,
    check_dossier_call,
    is_own_dossier,
)
from axis.directory.snapshot import Directory
from axis.errors import AxisError, refusal_to_error
from axis.services.deliveries import BodyMissingError
from axis.services.packages.dossier_calls import DossierQuery, find_latest_calls
from axis.settings import PortalSettings

#: How long after its arrival a call waits for its verdict. Clients give up after 6 seconds.
VERDICT_WAIT_S: Final = 4.5


@dataclass(frozen=True, slots=True, kw_only=True)
class Destination:
    """The receiver of a call."""

    dstcode: str
    office_code: str


def parse_destination(dstcode: str | None, settings: PortalSettings) -> Destination:
    """Return the receiver that a ``dstcode`` such as ``VN:GOV:000.00.00.G22:provider`` names.

    Raises:
        AxisError: ``portal.field-missing``, ``portal.field-invalid`` or ``portal.code-invalid``.
    """
    dstcode = read_code({"dstcode": dstcode or settings.default_dstcode}, "dstcode")
    for route in settings.routes:
        written, _, office_code = route.partition("=")
        if written == dstcode:
            return Destination(dstcode=dstcode, office_code=office_code)
    match dstcode.split(":"):
        case [_, _, office_code, _] if office_code:
            return Destination(dstcode=dstcode, office_code=office_code)
    raise AxisError(
        "portal.field-invalid", field="dstcode", expected="VN:GOV:000.00.00.G22:vpcpdvcprovider"
    )


class DossierService:
    """Passes calls to the common pipeline, and answers lookups from the accepted calls."""

    def __init__(self, installation: GatewayServices, limits: GatewayRateLimiter) -> None:
        self._installation = installation
        self._limits = limits
        self._queries = BatchExecutor(self._run_queries)

    async def synchronize(
        self, system_id: str, destination: Destination, request: SyncRequest, body: bytes
    ) -> str:
        """Submit a call, and return the id of the accepted package that has its content.

        Raises:
            AxisError: ``portal.pending``: the call may still be accepted; repeating it is safe.
            AxisError: any other code: the call is refused as a whole.
        """
        installation, now = self._installation, self._installation.now()
        await installation.check_capacity()
        directory, latest = await self._load_history(destination, request.states)
        for code in request.states:
            if not is_own_dossier(directory, system_id, code, latest.get(code), now):
                raise AxisError("portal.foreign-dossier", dossier=code, system_id=system_id)
        try:
            check_dossier_call(describe_call(request, now), latest)
        except RepeatedCallError as repeated:
            return str(repeated.facts["package_id"])
        package = wrap_call(
            body,
            request,
            destination=destination.dstcode,
            recipient=destination.office_code,
            received_at=now,
        )
        self._limits.enforce_quota(system_id, len(package))
        submitted = await installation.submit(
            self._limits.meter_chunks(system_id, _as_stream(package)),
            system_id=system_id,
            door=PORTAL_API_NAME,
        )
        remaining_s = VERDICT_WAIT_S - (installation.now() - now).total_seconds()
        verdict = await installation.wait_for_verdict(submitted, timeout_s=max(remaining_s, 0.1))
        if verdict is None:
            raise AxisError("portal.pending")
        refusal = verdict.package.refusal
        if refusal is None:
            return str(verdict.package.id)
        if refusal.code == RepeatedCallError.code:
            return str(refusal.facts["package_id"])
        raise refusal_to_error(refusal)

    async def look_up(
        self, system_id: str, destination: Destination, code: str
    ) -> list[dict[str, str]]:
        """Return a dossier's code and last state. Another system's dossier counts as unknown."""
        directory, latest = await self._load_history(destination, [code])
        call = latest.get(code)
        if call is None or not is_own_dossier(
            directory, system_id, code, call, self._installation.now()
        ):
            return []
        state = await self._installation.in_thread(self._read_state, call, code)
        return [{"MaHoSo": code, "TrangThaiHoSo": state}]

    def _read_state(self, call: RecordedCall, code: str) -> str:
        """Return a dossier's state in a call, or an empty text if the call has been purged."""
        try:
            package = self._installation.bodies.read(call.digest)
        except BodyMissingError:
            return ""
        return read_sync_request(parse_request(unwrap_call(package).body)).states[code]

    async def _load_history(
        self, destination: Destination, codes: Collection[str]
    ) -> tuple[Directory, Mapping[str, RecordedCall]]:
        installation, offices = self._installation, self._installation.offices
        indexed = offices.get_if_fresh()
        if indexed is None:
            indexed = await installation.in_thread(offices.current)
        receiver = indexed.directory.resolve(destination.office_code, installation.now())
        latest = await self._queries.submit(DossierQuery(receiver.office_id, codes))
        return indexed.directory, latest

    async def _run_queries(
        self, queries: Sequence[DossierQuery]
    ) -> Sequence[Mapping[str, RecordedCall]]:
        installation = self._installation
        return await installation.in_thread(find_latest_calls, installation.engine, queries)


async def _as_stream(data: bytes) -> AsyncIterator[bytes]:
    yield data
