"""Export OpenTelemetry spans for the processing steps of each package."""

from __future__ import annotations

import hashlib
import threading
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from uuid import UUID

from axis.errors import AxisError

#: The name of a package's root span.
ROOT_SPAN_NAME: Final = "package"
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)

_tracer: Any = None
_provider: Any = None
_next_ids = threading.local()


def start_tracing(endpoint: str, process: str) -> None:
    """Start exporting spans to an OTLP endpoint over HTTP.

    Spans that the endpoint does not accept are dropped.

    Raises:
        AxisError: ``telemetry.absent``: the library is not installed.
    """
    global _tracer, _provider  # noqa: PLW0603  one process, one tracer
    try:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
        from opentelemetry.sdk.resources import Resource
        from opentelemetry.sdk.trace import TracerProvider
        from opentelemetry.sdk.trace.export import BatchSpanProcessor
        from opentelemetry.sdk.trace.id_generator import RandomIdGenerator
    except ImportError as error:
        raise AxisError("telemetry.absent") from error

    class Ids(RandomIdGenerator):
        """A generator that derives trace and root span IDs from the package ID."""

        def generate_trace_id(self) -> int:
            return getattr(_next_ids, "trace", None) or super().generate_trace_id()

        def generate_span_id(self) -> int:
            return getattr(_next_ids, "span", None) or super().generate_span_id()

    names = {"service.name": "axis", "service.instance.id": process, "axis.process": process}
    _provider = TracerProvider(
        resource=Resource.create(names), id_generator=Ids(), shutdown_on_exit=True
    )
    _provider.add_span_processor(BatchSpanProcessor(OTLPSpanExporter(endpoint=endpoint)))
    _tracer = _provider.get_tracer("axis")


def is_tracing() -> bool:
    """Return whether tracing is enabled.

    Callers can use this to avoid computing expensive span attributes.
    """
    return _tracer is not None


def record_span(
    name: str,
    package_id: UUID,
    *,
    began: datetime,
    ended: datetime,
    **facts: str | int | None,
) -> None:
    """Record a tracing span for a package if tracing is enabled.

    Args:
        name: the operation, or :data:`ROOT_SPAN_NAME` for the package's single root span.
        package_id: the trace id.
        began: start, timezone-aware.
        ended: end, timezone-aware.
        facts: further attributes; never subjects or contents of documents.
    """
    if _tracer is None:
        return
    from opentelemetry.context import Context
    from opentelemetry.trace import (
        NonRecordingSpan,
        SpanContext,
        TraceFlags,
        set_span_in_context,
    )

    root = int.from_bytes(hashlib.sha256(package_id.bytes).digest()[:8]) or 1
    context = Context()
    if name == ROOT_SPAN_NAME:
        _next_ids.trace, _next_ids.span = package_id.int, root
    else:
        sampled = TraceFlags(TraceFlags.SAMPLED)
        parent = SpanContext(package_id.int, root, is_remote=True, trace_flags=sampled)
        context = set_span_in_context(NonRecordingSpan(parent), context)
    try:
        new_span = _tracer.start_span(
            name, context=context, start_time=_to_epoch_nanoseconds(began)
        )
    finally:
        _next_ids.trace = _next_ids.span = None
    new_span.set_attribute("axis.package", str(package_id))
    for fact, value in facts.items():
        if value is not None:
            new_span.set_attribute(f"axis.{fact}", value)
    new_span.end(_to_epoch_nanoseconds(max(began, ended)))


def stop_tracing() -> None:
    """Flush the remaining spans and stop tracing.

    This also happens automatically when the process exits.
    """
    global _tracer, _provider  # noqa: PLW0603
    if _provider is not None:
        _provider.shutdown()
    _tracer = _provider = None


def _to_epoch_nanoseconds(at: datetime) -> int:
    return (at - _EPOCH) // timedelta(microseconds=1) * 1000
