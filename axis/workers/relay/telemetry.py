"""Report a finished batch to the metrics, the log and the traces."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from axis.metrics import count, observe
from axis.services.packages.validation import ValidatedPackage
from axis.tracing import ROOT, is_tracing, span
from axis.workers.relay.batches import Outcome

log = logging.getLogger(__name__)


def tell_figures(outcome: Outcome, judged: Sequence[ValidatedPackage]) -> None:
    """Update the metrics for a batch; log each package at level INFO, and trace it if enabled."""
    observe("axis_batch_seconds", outcome.ended - outcome.began)
    for verdict, number in (
        ("accepted", outcome.accepted),
        ("refused", outcome.refused),
        ("again", len(outcome.again)),
        ("parked", len(outcome.parked) + len(outcome.aside)),
    ):
        if number:
            count("axis_packages", number, verdict=verdict)
    for package in judged:
        if package.refusal is not None:
            count("axis_refusals", code=package.refusal.code)
    if is_tracing():
        _trace(outcome, judged)
    if not log.isEnabledFor(logging.INFO):
        return
    for package in judged:
        envelope = package.inspection.envelope if package.inspection else None
        log.info(
            "package judged",
            extra={
                "package": str(package.notice.package_id),
                "system": package.notice.system_id,
                "document": getattr(envelope, "document_id", None),
                "verdict": "refused" if package.refusal else "accepted",
                "code": package.refusal.code if package.refusal else None,
            },
        )


def _trace(outcome: Outcome, validated: Sequence[ValidatedPackage]) -> None:
    ended = datetime.now(UTC)
    began = ended - timedelta(seconds=outcome.ended - outcome.began)
    for package in validated:
        notice = package.notice
        envelope = package.inspection.envelope if package.inspection else None
        facts = {
            "system": notice.system_id,
            "document": getattr(envelope, "document_id", None),
            "verdict": "refused" if package.refusal else "accepted",
            "code": package.refusal.code if package.refusal else None,
        }
        package_id = notice.package_id
        span(ROOT, package_id, began=notice.received_at, ended=ended, **facts)
        span("waits in the intake", package_id, began=notice.received_at, ended=began)
        span("relay", package_id, began=began, ended=ended, size_bytes=notice.size_bytes)
