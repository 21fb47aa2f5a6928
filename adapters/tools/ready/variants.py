"""Modify a document envelope to produce the unusual variants that offices send."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta

from msgspec.structs import replace

from adapters.tools.ready.stage import Stage
from axis.directory.values import VIETNAM
from axis.envelope.dates import write_date
from axis.envelope.values import Code, DocumentEnvelope, OtherInfo, ResponseFor

Variant = Callable[[Stage, DocumentEnvelope], DocumentEnvelope]


def usual(_stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope unchanged."""
    return envelope


def express(_stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope with the express priority ("hỏa tốc")."""
    return replace(envelope, other_info=OtherInfo(priority=3))


def due(_stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope with a reply due within five days."""
    day = datetime.now(VIETNAM).date() + timedelta(days=5)
    return replace(envelope, due_date=write_date(day), steering_type=1)


def without_number(_stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope without a document number, as in invitations."""
    return replace(envelope, code=Code(number="N/A", notation="N/A"))


def about_the_last(stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope with a reference to the previous document."""
    last = stage.documents[-1]
    reference = ResponseFor(
        organ_id=last.sender.organ_id,
        code=last.code.sign,
        promulgation_date=last.promulgation_info.promulgation_date,
        document_id=last.document_id,
    )
    return replace(envelope, response_for=(reference,))


def with_the_last_id(stage: Stage, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope with the previous document's DocumentId, as if by mistake."""
    return replace(envelope, document_id=stage.documents[-1].document_id)
