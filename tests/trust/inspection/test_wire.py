"""Results are decoded exactly as they were encoded; any other data are refused."""

from __future__ import annotations

from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from axis.envelope.basics import Attachment, DocumentId, EnvelopeOrganization, OrganId
from axis.envelope.errors import EnvelopeError
from axis.envelope.message import CustomMessage
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, DocumentEnvelope, Envelope
from axis.errors import AxisError, ErrorLocation, FaultCategory, Refusal, refusal_to_error
from axis.trust.errors import UnsignedPackageError
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.inspection.wire import decode_inspection_results, encode_inspection_results
from axis.trust.values import SignatureShape, SignatureWeakness, SignedAttachment, VerifiedSignature
from tests.support.edxml import document, status_bytes

SIGNATURE = VerifiedSignature(
    shape=SignatureShape.MANIFEST,
    algorithm="http://www.w3.org/2001/04/xmldsig-more#rsa-sha256",
    certificate_der=bytes(range(256)),
    certificate_sha256=bytes(32),
    spki_sha256=bytes(32),
    weak=SignatureWeakness.SHA1,
    attachments=(
        SignedAttachment(content_id="1", digest_name="sha256", digest=bytes(32), inline=False),
    ),
)
MESSAGE = CustomMessage(
    type="task",
    version="1",
    sender=EnvelopeOrganization(
        organ_id=OrganId("000.00.00.G22"), organ_name="Văn phòng Chính phủ"
    ),
    recipients=(EnvelopeOrganization(organ_id=OrganId("H41")),),
    document_id=DocumentId("task:1"),
    content_sha256=bytes(32),
    due_at=datetime(2026, 12, 20, 10, 0, tzinfo=UTC),
    answers=frozenset({"a", "b"}),
    stories=frozenset({("task", "VPCP-127")}),
    facts=(("code", "VPCP-127"),),
    attachments=(Attachment(content_id="1", sha256=bytes(32), size_bytes=2**40),),
)


@pytest.mark.parametrize(
    "envelope",
    [*map(document, BusinessType), parse_package(status_bytes()).envelope, MESSAGE],
    ids=lambda envelope: f"{type(envelope).__name__}, {envelope.does}",
)
def test_every_kind_of_envelope_comes_out_as_it_went_in(envelope: Envelope) -> None:
    answer = PackageInspection(envelope=envelope, signature=SIGNATURE, weak=SIGNATURE)
    assert decode_inspection_results(encode_inspection_results([answer])) == [answer]


@pytest.mark.parametrize(("folder", "readable"), [("edxml", 14), ("rebuilt", 6)])
def test_real_packages_come_out_as_they_went_in(shared: Path, folder: str, readable: int) -> None:
    envelopes = []
    for path in sorted((shared / "data" / folder).glob("*.edxml")):
        try:
            envelopes.append(parse_package(path.read_bytes()).envelope)
        except AxisError:
            continue
    assert len(envelopes) == readable
    answers = [PackageInspection(envelope=envelope, signature=SIGNATURE) for envelope in envelopes]
    assert decode_inspection_results(encode_inspection_results(answers)) == answers


def test_refusals_come_out_as_errors_of_their_class() -> None:
    place = ErrorLocation(xpath="/edXML", line=3, column=1)
    refused = EnvelopeError("schema.invalid-value", place=place, expected="0 | 1", got="ỹ")
    envelope = document(BusinessType.NEW)
    package, signature = decode_inspection_results(
        encode_inspection_results(
            [refused, PackageInspection(envelope=envelope, signature=UnsignedPackageError())]
        )
    )
    assert package.code == "schema.invalid-value"
    assert package.refusal == refused.refusal
    assert isinstance(signature, PackageInspection)
    assert isinstance(signature.signature, UnsignedPackageError)


@pytest.mark.parametrize("unwritable", ["\ud800", 1 << 70])
def test_an_answer_that_cannot_be_written_is_our_error_and_the_others_stand(
    unwritable: str | int,
) -> None:
    sound = PackageInspection(envelope=document(BusinessType.NEW), signature=SIGNATURE)
    odd = EnvelopeError("schema.invalid-value", expected="0 | 1", got=unwritable)
    first, second, third = decode_inspection_results(encode_inspection_results([sound, odd, sound]))
    assert (first, third) == (sound, sound)
    assert second.code == AxisError.code


def test_a_code_of_nobody_is_our_error() -> None:
    error = refusal_to_error(Refusal(code="nobody.knows", fault=FaultCategory.INPUT))
    assert (error.code, error.facts) == (AxisError.code, {"got": "nobody.knows"})


@pytest.mark.parametrize(
    "message",
    [
        b"",
        b"\x80\x04K\x01.",  # a pickle
        msgspec.msgpack.encode(1),
        msgspec.msgpack.encode([[{"said": "document"}]]),
        msgspec.msgpack.encode([[{"said": "else"}]]),
        encode_inspection_results([AxisError()]) + b"\x00",
    ],
)
def test_what_does_not_have_the_form_of_answers_is_refused(message: bytes) -> None:
    with pytest.raises(ValueError, match=r"\S"):
        decode_inspection_results(message)


def test_a_value_can_be_changed_only_into_another() -> None:
    envelope = document(BusinessType.NEW)
    with pytest.raises(AttributeError):
        envelope.subject = "khác"  # type: ignore[misc]
    assert isinstance(replace(envelope, subject="khác"), DocumentEnvelope)
