"""Enforce rate limits and quotas per system, and limit failed attempts per address.

The ``limits`` library does the counting, in this process or in a store that several processes
share.
"""

from __future__ import annotations

import importlib.util
import logging
import math
import threading
import time
from collections.abc import AsyncIterable, AsyncIterator
from typing import Final, NamedTuple

from limits import RateLimitItem, RateLimitItemPerDay, parse
from limits.errors import StorageError
from limits.storage import MemoryStorage, SlidingWindowCounterSupport, storage_from_string
from limits.strategies import SlidingWindowCounterRateLimiter

from axis.errors import AxisError
from axis.settings import GatewaySettings

log = logging.getLogger(__name__)

#: Bytes are counted in units of this size, to keep the counters small.
QUOTA_UNIT_BYTES: Final = 64 * 1024
_CHARGE_BATCH_BYTES: Final = 16 * QUOTA_UNIT_BYTES
#: How often (s) expired counters are removed.
SWEEP_INTERVAL_S: Final = 30.0
#: How long (s) a process counts on its own after the shared store has failed.
STORE_RETRY_S: Final = 30.0
#: Calls to Redis block the event loop, so they must fail quickly.
_REDIS_TIMEOUTS_S: Final = {"socket_timeout": 1.0, "socket_connect_timeout": 1.0}


class _WindowCounts(NamedTuple):
    """The hit counts of the current and the previous rate limit window."""

    number: int  #: index of the current window (epoch time divided by the window length)
    before: int
    hits: int
    until: float  #: the time at which both counts expire


class _SlidingWindowStorage(MemoryStorage):
    """A lightweight in-memory store for sliding window counters.

    The library's own storage takes a seventh of the gateway's time for a submission, and starts a
    thread on nearly every hit.
    """

    def __init__(self) -> None:
        self._windows: dict[str, _WindowCounts] = {}
        self._turn = threading.Lock()
        self._swept_at = time.monotonic()
        super().__init__()

    def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        """Record a hit unless it would exceed the limit, and return whether it was recorded."""
        now = time.time()
        with self._turn:
            windows = self._get_current_windows(key, expiry, now)
            weighted = windows.before * _seconds_left_in_window(expiry, now) / expiry + windows.hits
            if math.floor(weighted) + amount > limit:
                return False
            self._windows[key] = windows._replace(hits=windows.hits + amount)
            self._sweep(now)
            return True

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        """Return the hit count and remaining lifetime of the previous and current windows."""
        now = time.time()
        windows, left = (
            self._get_current_windows(key, expiry, now),
            _seconds_left_in_window(expiry, now),
        )
        return windows.before, left if windows.before else 0.0, windows.hits, left + expiry

    def _get_current_windows(self, key: str, expiry: int, now: float) -> _WindowCounts:
        number, known = int(now // expiry), self._windows.get(key)
        if known is not None and known.number == number:
            return known
        before = known.hits if known is not None and known.number == number - 1 else 0
        return _WindowCounts(number, before, 0, (number + 2) * expiry)

    def _sweep(self, now: float) -> None:
        if time.monotonic() - self._swept_at > SWEEP_INTERVAL_S:
            self._swept_at = time.monotonic()
            self._windows = {
                key: windows for key, windows in self._windows.items() if windows.until > now
            }


class _SharedStorage(_SlidingWindowStorage):
    """Counters in a shared store, which fall back to this process while the store is down."""

    def __init__(self, shared: SlidingWindowCounterSupport) -> None:
        super().__init__()
        self._shared = shared
        self._failed_at = -math.inf

    def acquire_sliding_window_entry(
        self, key: str, limit: int, expiry: int, amount: int = 1
    ) -> bool:
        """Record a hit unless it would exceed the limit, and return whether it was recorded."""
        if self._is_store_usable():
            try:
                return self._shared.acquire_sliding_window_entry(key, limit, expiry, amount)
            except StorageError as error:
                self._record_failure(error)
        return super().acquire_sliding_window_entry(key, limit, expiry, amount)

    def get_sliding_window(self, key: str, expiry: int) -> tuple[int, float, int, float]:
        """Return the hit count and remaining lifetime of the previous and current windows."""
        if self._is_store_usable():
            try:
                return self._shared.get_sliding_window(key, expiry)
            except StorageError as error:
                self._record_failure(error)
        return super().get_sliding_window(key, expiry)

    def _is_store_usable(self) -> bool:
        return time.monotonic() - self._failed_at >= STORE_RETRY_S

    def _record_failure(self, error: StorageError) -> None:
        self._failed_at = time.monotonic()
        log.warning(
            "the rate limit store is unavailable; counting in this process",
            extra={"reason": type(error.storage_error).__name__},
        )


def _open_storage(url: str) -> _SlidingWindowStorage:
    """Return the counters for the ``limits_store`` setting."""
    if url == "memory://":
        return _SlidingWindowStorage()
    is_redis = url.startswith("redis")
    if is_redis and importlib.util.find_spec("redis") is None:
        raise AxisError("gateway.redis-absent")
    invalid = AxisError(
        "settings.invalid",
        source="[gateway]",
        reason="limits_store is not the URL of a supported store, or its client library "
        "is not installed",
    )
    try:
        options = _REDIS_TIMEOUTS_S if is_redis else {}
        shared = storage_from_string(url, wrap_exceptions=True, **options)
    except Exception as error:  # the library raises what its stores raise
        raise invalid from error
    if not isinstance(shared, SlidingWindowCounterSupport):
        raise invalid
    return _SharedStorage(shared)


def _seconds_left_in_window(expiry: int, now: float) -> float:
    """Return the seconds remaining in the current rate limit window."""
    return expiry - now % expiry


def parse_rate(text: str, *, source: str) -> RateLimitItem:
    """Parse a rate limit setting such as ``10/minute``.

    Raises:
        AxisError: ``settings.invalid``: it is not of the form ``NUMBER/minute``.
    """
    try:
        return parse(text)
    except ValueError as error:
        reason = f"{text!r} is not a valid rate; use a value such as 10/minute"
        raise AxisError("settings.invalid", source=source, reason=reason) from error


class GatewayRateLimiter:
    """The rate limiter and quota counter shared by all APIs of a gateway process."""

    def __init__(self, settings: GatewaySettings) -> None:
        """Parse the rate limits and quotas from the gateway settings.

        Raises:
            AxisError: ``settings.invalid``: one of them is not of the form ``NUMBER/minute``.
            AxisError: ``gateway.redis-absent``: the Redis client library is not installed.
        """
        self._rate = parse_rate(settings.rate, source="[gateway] rate")
        self._anonymous = parse_rate(settings.anonymous_rate, source="[gateway] anonymous_rate")
        self._quota = parse_rate(settings.quota, source="[gateway] quota")
        self._bytes = RateLimitItemPerDay(max(1, settings.quota_bytes // QUOTA_UNIT_BYTES))
        self._quota_bytes = settings.quota_bytes
        self._window = SlidingWindowCounterRateLimiter(_open_storage(settings.limits_store))

    def enforce_rate_limit(self, system_id: str) -> None:
        """Count a system's request and raise an error if its rate limit is exceeded.

        Raises:
            AxisError: ``http.rate``: the system has sent too many requests.
        """
        if not self._window.hit(self._rate, "rate", system_id):
            raise AxisError(
                "http.rate",
                limit=str(self._rate),
                retry_after_s=self._compute_retry_after(self._rate, "rate", system_id),
            )

    def record_failed_auth(self, *names: str) -> None:
        """Count a failed authentication attempt against the caller's rate limit.

        Attempts are counted per address, or per address and system.

        Raises:
            AxisError: ``http.rate``: there were too many failed attempts.
        """
        if not self._window.hit(self._anonymous, "anonymous", *names):
            after = self._compute_retry_after(self._anonymous, "anonymous", *names)
            raise AxisError("http.rate", limit=str(self._anonymous), retry_after_s=after)

    def check_auth_throttle(self, *names: str) -> None:
        """Refuse a caller that has too many failed authentication attempts.

        Call this before checking the caller's secret.

        Raises:
            AxisError: ``http.rate``: too many failed authentications were counted for these names.
        """
        if not self._window.test(self._anonymous, "anonymous", *names):
            after = self._compute_retry_after(self._anonymous, "anonymous", *names)
            raise AxisError("http.rate", limit=str(self._anonymous), retry_after_s=after)

    def enforce_quota(self, system_id: str, size_bytes: int) -> None:
        """Count a package against a system's package quota and check its byte quota.

        The bytes are counted by :meth:`meter_chunks` as they arrive.

        Raises:
            AxisError: ``http.quota``: the system's quota of packages or bytes is used up.
        """
        if not self._window.hit(self._quota, "packages", system_id):
            after = self._compute_retry_after(self._quota, "packages", system_id)
            raise AxisError("http.quota", limit=str(self._quota), retry_after_s=after)
        if not self._window.test(self._bytes, "bytes", system_id, cost=_to_quota_units(size_bytes)):
            raise self._build_quota_error(system_id)

    async def meter_chunks(
        self, system_id: str, pieces: AsyncIterable[bytes]
    ) -> AsyncIterator[bytes]:
        """Yield the chunks of a request body while counting them against the byte quota.

        Raises:
            AxisError: ``http.quota``: the system's quota of bytes is used up.
        """
        uncounted = 0
        async for piece in pieces:
            uncounted += len(piece)
            if uncounted >= _CHARGE_BATCH_BYTES:
                self._charge(system_id, uncounted)
                uncounted = 0
            yield piece
        if uncounted:
            self._charge(system_id, uncounted)

    def _charge(self, system_id: str, size_bytes: int) -> None:
        if not self._window.hit(self._bytes, "bytes", system_id, cost=_to_quota_units(size_bytes)):
            raise self._build_quota_error(system_id)

    def _build_quota_error(self, system_id: str) -> AxisError:
        after = self._compute_retry_after(self._bytes, "bytes", system_id)
        limit = f"{self._quota_bytes} bytes per day"
        return AxisError("http.quota", limit=limit, retry_after_s=after)

    def count_hit(self, item: RateLimitItem, *names: str) -> int:
        """Count a hit against a custom limit, and return the seconds to wait (0 if allowed)."""
        return 0 if self._window.hit(item, *names) else self._compute_retry_after(item, *names)

    def _compute_retry_after(self, item: RateLimitItem, *names: str) -> int:
        reset_at = self._window.get_window_stats(item, *names).reset_time
        return max(1, math.ceil(reset_at - time.time()))


def _to_quota_units(size_bytes: int) -> int:
    return max(1, math.ceil(size_bytes / QUOTA_UNIT_BYTES))
