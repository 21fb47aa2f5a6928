"""Unsigned packages for the relay's tests."""

from __future__ import annotations

from adapters.tools import documents
from axis.envelope.values import BusinessInfo, BusinessType, DocumentEnvelope, StatusCode
from axis.envelope.writer import encode_package

G22, H41, H14 = "000.00.00.G22", "000.00.00.H41", "000.00.00.H14"


def document(
    number: int | str = 7816,
    *,
    sender: str = G22,
    to: tuple[str, ...] = (H41,),
    priority: int = 0,
    business: BusinessType = BusinessType.NEW,
) -> DocumentEnvelope:
    kind = BusinessInfo(doc_type=business)
    return documents.build_document_envelope(number, sender, to, priority=priority, business=kind)


def package(envelope: DocumentEnvelope, content: bytes = b"%PDF-1.4 content") -> bytes:
    return encode_package(envelope, {"1": content})


def status(code: StatusCode, about: DocumentEnvelope, *, reporter: str, target: str) -> bytes:
    return encode_package(
        documents.build_status_envelope(code, about, reporter=reporter, target=target), {}
    )
