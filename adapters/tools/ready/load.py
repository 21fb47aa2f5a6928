"""Measure how fast the vendor's system confirms documents that arrive all at once."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

from adapters.tools.demo.country import GOVERNMENT_OFFICE, PROVINCE
from adapters.tools.demo.sending import DemoOffices
from adapters.tools.documents import build_document_envelope
from adapters.tools.ready.practice import PracticeAxis
from axis.bilingual import localize
from axis.delivery.model.values import Delivery
from axis.envelope.writer import encode_package
from axis.errors import Lang
from axis.services.packages.results import load_verdicts

#: Time limit for a load test.
MAX_DURATION_S: Final = 600.0

#: As large as a typical package.
_CONTENT: Final = b"0123456789abcdef" * 6250
_MAX_CONCURRENCY: Final = 16  #: maximum number of documents that are sent concurrently
_POLL_INTERVAL_S: Final = 0.5

_SUMMARY_TEXT: Final = localize(
    "load test: {documents} documents of 100 kB arrived in {arrival_s} s; {confirmed} were "
    "confirmed ({per_second} per second); time to confirmation: p50 {p50_s} s, p99 {p99_s} s"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadTestResult:
    """The throughput and latency of a vendor's system in a load test."""

    documents: int
    arrival_s: float  #: between the first and the last arrival; the system cannot be faster
    confirmed: int
    per_second: float  #: confirmed, from the first arrival to the last confirmation
    p50_s: float | None  #: from arrival to confirmation; None if nothing was confirmed
    p99_s: float | None

    @property
    def has_passed(self) -> bool:
        """Whether the system confirmed all documents."""
        return self.confirmed == self.documents

    def format_summary(self, lang: Lang) -> str:
        """Format the load test results as one human-readable line."""
        return _SUMMARY_TEXT.in_language(lang).format_map(self.as_dict())

    def as_dict(self) -> dict[str, Any]:
        """Return the load test results as a dictionary."""
        return asdict(self)


async def run_load_test(axis: PracticeAxis, documents: int, *, patience_s: float) -> LoadTestResult:
    """Send documents to the vendor's system and wait until it confirms them.

    Ends after :data:`MAX_DURATION_S`, or when the system has confirmed nothing for ``patience_s``.
    """
    until = time.monotonic() + MAX_DURATION_S
    async with DemoOffices(axis) as offices:
        limit = asyncio.Semaphore(_MAX_CONCURRENCY)
        first = time.time_ns()

        async def send(number: int) -> UUID:
            async with limit:
                envelope = build_document_envelope(
                    number, GOVERNMENT_OFFICE, [PROVINCE], subject="V/v đo tải"
                )
                package = encode_package(envelope, {"1": _CONTENT})
                signed = await asyncio.to_thread(offices.sign, GOVERNMENT_OFFICE, package)
                return (await offices.send(GOVERNMENT_OFFICE, signed)).id

        ids = await asyncio.gather(*(send(first + number) for number in range(documents)))
    confirmed, since = 0, time.monotonic()
    while True:
        verdicts = await asyncio.to_thread(load_verdicts, axis.engine, ids)
        load = summarize_deliveries([verdicts[package_id].deliveries[0] for package_id in ids])
        now = time.monotonic()
        if load.confirmed > confirmed:
            confirmed, since = load.confirmed, now
        if load.has_passed or now > min(until, since + patience_s):
            return load
        await asyncio.sleep(_POLL_INTERVAL_S)


def summarize_deliveries(deliveries: Sequence[Delivery]) -> LoadTestResult:
    """Compute the load test results from a non-empty list of deliveries."""
    arrivals = [delivery.routed_at for delivery in deliveries]
    begin = min(arrivals)
    times: list[float] = []
    ends: list[datetime] = []
    for delivery in deliveries:
        if delivery.confirmed_at is not None:
            times.append((delivery.confirmed_at - delivery.routed_at).total_seconds())
            ends.append(delivery.confirmed_at)
    times.sort()
    taken_s = (max(ends) - begin).total_seconds() if ends else 0.0
    return LoadTestResult(
        documents=len(deliveries),
        arrival_s=round((max(arrivals) - begin).total_seconds(), 1),
        confirmed=len(times),
        per_second=round(len(times) / taken_s, 1) if taken_s else 0.0,
        p50_s=_compute_percentile(times, 0.50),
        p99_s=_compute_percentile(times, 0.99),
    )


def _compute_percentile(times: Sequence[float], share: float) -> float | None:
    """Return a percentile of the sorted confirmation times, or None if there are none."""
    return round(times[math.ceil(len(times) * share) - 1], 2) if times else None
