"""Pass the Portal's other services through to the one configured Portal.

These calls are not packages, and nothing of them is stored except a record in the access log.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import suppress
from functools import cached_property
from typing import Final, NamedTuple

from adapters.gateway.installation import GatewayServices
from adapters.portal.dossiers import Destination, DossierService
from adapters.portal.endpoint import EndpointUnavailableError, PortalEndpoint, RawAnswer
from adapters.portal.requests import DOSSIER_SERVICES, JsonObject, read_code
from axis.delivery.visibility import DocumentAccess
from axis.errors import AxisError
from axis.formats.spelling import fold_diacritics
from axis.metrics import increment_counter
from axis.services.accounts.access_log import record_access

CATALOGUES: Final = frozenset(
    {"LayThuTuc", "LayDanhSachTTHC", "LayDVC", "LayDanhMucCoQuan", "LayDanhMucLinhVuc"}
)
#: The other services that change nothing. Any service that is not listed counts as a write.
READS: Final = frozenset(
    {
        *("LayDanhSachHoiDapGuiTuDVCQG", "LayDanhSachHoiDapBoCoQuan"),
        *("LayNoiDungTraLoiTheoCauHoi", "TraCuuTechID"),
    }
)
CACHE_FRESH_S: Final = 3600.0
MAX_CACHE_BYTES: Final = 96 * 1024 * 1024
MAX_CATALOGUE_BYTES: Final = 32 * 1024 * 1024
MAX_RESPONSE_BYTES: Final = 4 * 1024 * 1024
#: Calls that wait for the Portal, for each system and in all.
MAX_CALLS_PER_SYSTEM: Final = 8
MAX_CALLS: Final = 64
_ENTRY_BYTES: Final = 512


class ServiceCall(NamedTuple):
    """A call from an authenticated system."""

    system_id: str
    path: str  #: below ``/XrdAdapter/RestService/forward/``
    service: str
    destination: Destination
    request: JsonObject
    body: bytes
    query: JsonObject  #: the values of each query parameter, which are not passed on


class PortalServices:
    """The services that a gateway passes through, with its cache of catalogues."""

    def __init__(self, installation: GatewayServices, dossiers: DossierService) -> None:
        self._installation, self._dossiers = installation, dossiers
        portal = installation.settings.portal
        self._permitted = {
            (path, service, system)
            for path, service, *systems in map(
                str.split, portal.services if portal.forward_url else ()
            )
            for system in systems
            if service.lower() not in map(str.lower, DOSSIER_SERVICES)
        }
        self._cache: OrderedDict[bytes, tuple[float, bytes]] = OrderedDict()  #: last used last
        self._cache_bytes = 0
        self._loading: dict[bytes, asyncio.Task[RawAnswer]] = {}
        self._running: dict[asyncio.Task[RawAnswer], str] = {}  #: with the calling system

    @cached_property
    def _endpoint(self) -> PortalEndpoint:
        endpoint = PortalEndpoint(self._installation.settings)
        self._installation.cleanups.push_async_callback(self._close, endpoint)
        return endpoint

    async def _close(self, endpoint: PortalEndpoint) -> None:
        for task in self._running:
            task.cancel()
        await asyncio.gather(*self._running, return_exceptions=True)
        await endpoint.close()

    def is_permitted(self, system_id: str, path: str, service: str) -> bool:
        """Return whether the settings let a system call a service."""
        return any((path, service, name) in self._permitted for name in (system_id, "*"))

    async def call(self, call: ServiceCall, *, until: float) -> bytes:
        """Return the Portal's response to a permitted call. ``until`` is a time of the event loop.

        Raises:
            AxisError: ``portal.outcome-unknown``: a write may or may not have taken effect.
            AxisError: any other code: the call has had no effect.
        """
        installation, fields = self._installation, {k.lower(): v for k, v in call.request.items()}
        sender = read_code(fields, "madonvi") if fields.get("madonvi") else ""
        is_write = call.service not in CATALOGUES | READS
        found = await installation.in_thread(set, _iter_codes([call.request, call.query]))
        offices, codes = ({c for kind, c in found if kind is wanted} for wanted in (True, False))
        await self._dossiers.authorize(call.system_id, [sender, *offices], codes, call.destination)
        content = [call.path, call.destination.dstcode, {**call.request, "session": ""}]
        digest = installation.sealer.digest(json.dumps(content, sort_keys=True).encode())
        if call.service in CATALOGUES:
            increment_counter("axis_portal_catalogue_calls", service=call.service)
            return await self._read_catalogue(call, digest, until)
        self._require_place(call.system_id)
        criteria = call.service, digest.hex()
        access = DocumentAccess(who=f"system:{call.system_id}", action="portal", criteria=criteria)
        await installation.in_thread(
            record_access, installation.engine, installation.sealer, access, now=installation.now()
        )
        task = self._start(call, MAX_RESPONSE_BYTES, is_write=is_write, until=until)
        await asyncio.wait([task], timeout=until - asyncio.get_running_loop().time())
        if task.done():
            return task.result().body
        raise AxisError("portal.outcome-unknown") if is_write else _build_timeout_error()

    async def _read_catalogue(self, call: ServiceCall, key: bytes, until: float) -> bytes:
        """Answer from the cache. An old entry is served at once, and renewed in the background."""
        cached_at, cached = self._cache.get(key, (0.0, b""))
        if cached:
            self._cache.move_to_end(key)
            if time.monotonic() - cached_at > CACHE_FRESH_S:
                with suppress(AxisError):
                    self._load_catalogue(call, key)
            return cached
        task = self._load_catalogue(call, key)
        await asyncio.wait([task], timeout=until - asyncio.get_running_loop().time())
        if not task.done():
            raise _build_timeout_error()
        return task.result().body

    def _load_catalogue(self, call: ServiceCall, key: bytes) -> asyncio.Task[RawAnswer]:
        def remember(task: asyncio.Task[RawAnswer]) -> None:
            del self._loading[key]
            if task.cancelled() or task.exception() or not task.result().is_success:
                return
            old = self._cache.pop(key, None)
            self._cache[key] = time.monotonic(), task.result().body
            self._cache_bytes += len(task.result().body) + (-len(old[1]) if old else _ENTRY_BYTES)
            while self._cache_bytes > MAX_CACHE_BYTES:
                self._cache_bytes -= len(self._cache.popitem(last=False)[1][1]) + _ENTRY_BYTES

        if key not in self._loading:
            self._loading[key] = self._start(call, MAX_CATALOGUE_BYTES, is_write=False)
            self._loading[key].add_done_callback(remember)
        return self._loading[key]

    def _require_place(self, system_id: str) -> None:
        systems = list(self._running.values())
        if len(systems) >= MAX_CALLS or systems.count(system_id) >= MAX_CALLS_PER_SYSTEM:
            raise AxisError("http.too-many", retry_after_s=5)

    def _start(
        self, call: ServiceCall, limit: int, *, is_write: bool, until: float | None = None
    ) -> asyncio.Task[RawAnswer]:
        def finish(task: asyncio.Task[RawAnswer]) -> None:
            del self._running[task]
            if not task.cancelled():
                task.exception()  # its caller may have gone

        self._require_place(call.system_id)
        dstcode = call.destination.dstcode
        task = asyncio.create_task(
            self._endpoint.pass_on(
                call.path, dstcode, call.body, limit, is_write=is_write, until=until
            )
        )
        self._running[task] = call.system_id
        task.add_done_callback(finish)
        return task


def _build_timeout_error() -> AxisError:
    return EndpointUnavailableError(cause="timeout")


def _iter_codes(value: object, key: str = "") -> Iterator[tuple[bool, str]]:
    """Yield each office or dossier code at any depth, and whether it is an office's code."""
    for child in filter(None, value if isinstance(value, list) else [value]):
        if isinstance(child, list):
            yield from _iter_codes(child, key)
        elif key.endswith(("madonvi", "mahoso", "mahosodonvi")) and str(child).strip():
            yield key.endswith("madonvi"), read_code({key[-30:]: child}, key[-30:])
        elif isinstance(child, dict):
            for name, field in child.items():
                letters = filter(str.isalpha, fold_diacritics(name.upper()))
                yield from _iter_codes(field, "".join(letters))
