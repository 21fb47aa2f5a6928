"""Modify a document envelope to produce the unusual variants that offices send."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta

from msgspec.structs import replace

from adapters.tools.ready.stage import ScenarioContext
from axis import VIETNAM_TIMEZONE
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import DocumentEnvelope, DocumentNumber, OtherInfo, ResponseFor

EnvelopeVariant = Callable[[ScenarioContext, DocumentEnvelope], DocumentEnvelope]


def keep_unchanged(_stage: ScenarioContext, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return the envelope unchanged."""
    return envelope


def set_express_priority(_stage: ScenarioContext, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return a copy of the envelope with express priority ("hỏa tốc")."""
    return replace(envelope, other_info=OtherInfo(priority=3))


def set_due_date(_stage: ScenarioContext, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return a copy of the envelope that requires a reply within five days."""
    day = datetime.now(VIETNAM_TIMEZONE).date() + timedelta(days=5)
    return replace(envelope, due_date=format_edxml_date(day), steering_type=1)


def remove_document_number(_stage: ScenarioContext, envelope: DocumentEnvelope) -> DocumentEnvelope:
    """Return a copy of the envelope without a document number.

    Invitations, for example, have no number.
    """
    return replace(envelope, code=DocumentNumber(number="N/A", notation="N/A"))


def refer_to_previous_document(
    stage: ScenarioContext, envelope: DocumentEnvelope
) -> DocumentEnvelope:
    """Return a copy of the envelope that refers to the previous document."""
    last = stage.documents[-1]
    reference = ResponseFor(
        organ_id=last.sender.organ_id,
        code=last.code.sign,
        promulgation_date=last.promulgation_info.promulgation_date,
        document_id=last.document_id,
    )
    return replace(envelope, response_for=(reference,))


def reuse_previous_document_id(
    stage: ScenarioContext, envelope: DocumentEnvelope
) -> DocumentEnvelope:
    """Return a copy of the envelope that reuses the previous document's DocumentId.

    This simulates a mistake by the sender.
    """
    return replace(envelope, document_id=stage.documents[-1].document_id)
