"""Report a finished batch to the metrics, the log and the traces."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from datetime import UTC, datetime, timedelta

from axis._moved import keep_former_names
from axis.metrics import increment_counter, observe_histogram
from axis.services.packages.verdicts import ValidatedPackage
from axis.tracing import ROOT_SPAN_NAME, is_tracing, record_span
from axis.workers.relay.batches import BatchOutcome

log = logging.getLogger(__name__)


@keep_former_names(judged="packages")
def report_batch_telemetry(outcome: BatchOutcome, packages: Sequence[ValidatedPackage]) -> None:
    """Report metrics, logs and traces for a processed batch.

    Each package is logged at level INFO, and is traced if tracing is enabled.
    """
    observe_histogram("axis_batch_seconds", outcome.ended - outcome.began)
    for verdict, number in (
        ("accepted", outcome.accepted),
        ("refused", outcome.refused),
        ("again", len(outcome.postponed)),
        ("parked", len(outcome.parked) + len(outcome.set_aside)),
    ):
        if number:
            increment_counter("axis_packages", number, verdict=verdict)
    for package in packages:
        if package.refusal is not None:
            increment_counter("axis_refusals", code=package.refusal.code)
    if is_tracing():
        _record_trace_spans(outcome, packages)
    if not log.isEnabledFor(logging.INFO):
        return
    for package in packages:
        envelope = package.inspection.envelope if package.inspection else None
        log.info(
            "package validated",
            extra={
                "package": str(package.notice.package_id),
                "system": package.notice.system_id,
                "document": getattr(envelope, "document_id", None),
                "verdict": "refused" if package.refusal else "accepted",
                "code": package.refusal.code if package.refusal else None,
            },
        )


def _record_trace_spans(outcome: BatchOutcome, validated: Sequence[ValidatedPackage]) -> None:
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
        record_span(ROOT_SPAN_NAME, package_id, began=notice.received_at, ended=ended, **facts)
        record_span("waits in the intake", package_id, began=notice.received_at, ended=began)
        record_span("relay", package_id, began=began, ended=ended, size_bytes=notice.size_bytes)
