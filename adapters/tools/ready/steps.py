"""Build the scenario steps that send packages and wait for the vendor's system."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import uuid4

import msgspec

from adapters.tools import documents
from adapters.tools.demo.country import COMMUNES, GOVERNMENT_OFFICE, PROVINCE, get_office_name
from adapters.tools.ready.practice import (
    COMMUNE,
    PRACTICE_ACTOR,
    UNCONNECTED_COMMUNES,
    generate_commune_codes,
)
from adapters.tools.ready.recorder import RequestInterruption
from adapters.tools.ready.requirements import VendorRequirement
from adapters.tools.ready.sizes import ScenarioSizes
from adapters.tools.ready.stage import GOVERNMENT_SYSTEM, ScenarioContext
from adapters.tools.ready.variants import EnvelopeVariant, keep_unchanged
from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.envelope.dates import format_edxml_date
from axis.envelope.types.compose import wrap_payload
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentNumber,
    EnvelopeOrganization,
    ManifestReference,
    OrganId,
    PromulgationInfo,
    ReplacementInfo,
    StatusCode,
    compose_document_id,
)
from axis.envelope.writer import encode_package
from axis.services.attachments.storage import store_attachment
from axis.services.deliveries.actions import apply_operator_action
from axis.services.installation.resources import open_body_store, open_sealer
from axis.services.packages.results import load_verdicts

ScenarioStep = Callable[[ScenarioContext], Awaitable[None]]

_ATTACHMENT_TEXT: Final = "Văn bản luyện tập, không có giá trị thi hành.\n".encode()
_SUBJECT: Final = "V/v luyện tập kết nối trục liên thông văn bản"
_FILE_NAME: Final = "van-ban.txt"
_NOTATION: Final = "VPCP-TTĐT"
_MIB: Final = 1024 * 1024


def send_document(
    *to: str,
    subject: str = _SUBJECT,
    file: str = _FILE_NAME,
    content: bytes = _ATTACHMENT_TEXT,
    variant: EnvelopeVariant = keep_unchanged,
    interrupted: RequestInterruption | None = None,
) -> ScenarioStep:
    """Return a scenario step that sends a new document (by default, to the province)."""

    async def step(stage: ScenarioContext) -> None:
        envelope = variant(stage, _build_envelope(stage, to or (PROVINCE,), subject, [file]))
        await _send_new_document(stage, envelope, {"1": content}, interrupted=interrupted)

    return step


def send_many_attachments(count: int) -> ScenarioStep:
    """Return a scenario step that sends a document with many attachments."""

    async def step(stage: ScenarioContext) -> None:
        names = [f"phụ lục {number}.txt" for number in range(1, count + 1)]
        envelope = _build_envelope(stage, (PROVINCE,), _SUBJECT, names)
        files = {reference.content_id: _ATTACHMENT_TEXT for reference in envelope.manifest}
        await _send_new_document(stage, envelope, files)

    return step


def send_circular() -> ScenarioStep:
    """Return a scenario step that sends one document to many offices.

    One of the offices is served by the vendor's system.
    """

    async def step(stage: ScenarioContext) -> None:
        others = generate_commune_codes(stage.sizes.recipients - 1)
        await asyncio.to_thread(stage.axis.add_offices, others)
        envelope = _build_envelope(stage, (*others, COMMUNE), _SUBJECT, [_FILE_NAME])
        await _send_new_document(stage, envelope, {"1": _ATTACHMENT_TEXT})

    return step


def send_many_documents(count: Callable[[ScenarioSizes], int]) -> ScenarioStep:
    """Return a scenario step that sends many documents at once."""

    async def step(stage: ScenarioContext) -> None:
        envelopes = [
            _build_envelope(stage, (PROVINCE,), _SUBJECT, [_FILE_NAME])
            for _ in range(count(stage.sizes))
        ]
        await asyncio.gather(
            *(_send_new_document(stage, each, {"1": _ATTACHMENT_TEXT}) for each in envelopes)
        )

    return step


def send_detached_attachment() -> ScenarioStep:
    """Return a scenario step that sends a document with a large detached attachment."""

    async def step(stage: ScenarioContext) -> None:
        envelope = _build_envelope(stage, (PROVINCE,), _SUBJECT, ["ban-do.bin"])
        size = min(stage.sizes.part_bytes, stage.max_attachment_bytes)
        stored = await store_attachment(
            _generate_chunks(size, envelope.code.number),
            system_id=GOVERNMENT_SYSTEM,
            engine=stage.axis.engine,
            bodies=open_body_store(stage.axis.settings),
            settings=stage.axis.settings.parts,
            now=datetime.now(UTC),
        )
        package = await stage.send(encode_package(envelope, {}), apart={"1": stored.digest})
        stage.documents.append(envelope)
        stage.originals.append(package)

    return step


def send_with_expiring_certificate(valid: timedelta, *, is_over: bool = False) -> ScenarioStep:
    """Return a scenario step that sends a document signed with an expiring certificate.

    With ``is_over``, the certificate has expired by the time the document can be fetched.
    """

    async def step(stage: ScenarioContext) -> None:
        signer = await asyncio.to_thread(stage.axis.create_expiring_signer, valid=valid)
        envelope = _build_envelope(stage, (PROVINCE,), _SUBJECT, [_FILE_NAME])
        package = await stage.send(
            encode_package(envelope, {"1": _ATTACHMENT_TEXT}),
            to=(PROVINCE,),
            interrupted=RequestInterruption.BUSY if is_over else None,
            signer=signer,
        )
        stage.documents.append(envelope)
        stage.originals.append(package)
        if is_over:
            ends = signer.certificate.x509.not_valid_after_utc + timedelta(seconds=1)
            await asyncio.sleep(max(0.0, (ends - datetime.now(UTC)).total_seconds()))

    return step


def send_redirected_document() -> ScenarioStep:
    """Return a scenario step that redirects a document to the vendor's system.

    The document is first sent to an office that has no system.
    """

    async def step(stage: ScenarioContext) -> None:
        await _send_new_document(
            stage,
            _build_envelope(stage, UNCONNECTED_COMMUNES[:1], _SUBJECT, [_FILE_NAME]),
            {"1": _ATTACHMENT_TEXT},
        )
        package_id = stage.originals[-1].id
        verdict = load_verdicts(stage.axis.engine, [package_id])[package_id]
        order = ActionRequest(
            act=OperatorAction.REDIRECT, who=PRACTICE_ACTOR, why="axis ready", to=COMMUNE
        )
        done = await asyncio.to_thread(
            apply_operator_action,
            stage.axis.engine,
            open_sealer(stage.axis.settings),
            order,
            [delivery.id for delivery in verdict.deliveries],
            chosen={},
            act_id=uuid4(),
            now=datetime.now(UTC),
        )
        if done.refused:
            raise RuntimeError(done.refused[0][1].code)  # a bug in the scenario

    return step


def send_task() -> ScenarioStep:
    """Return a scenario step that sends a ``task`` message to the vendor's system.

    The step first subscribes the system to that message type.
    """

    async def step(stage: ScenarioContext) -> None:
        await asyncio.to_thread(stage.axis.enable_task_messages)
        day = datetime.now(VIETNAM_TIMEZONE).date() + timedelta(days=5)
        payload = (
            f'<Task xmlns="urn:axis:type:task:1"><Sender>{GOVERNMENT_OFFICE}</Sender>'
            f"<Recipient>{PROVINCE}</Recipient><Code>VPCP-{stage.next_number()}</Code>"
            f"<Revision>1</Revision><Step>assign</Step><Title>{_SUBJECT}</Title>"
            f"<DueAt>{day}</DueAt></Task>"
        )
        await stage.send(wrap_payload(payload.encode(), "task", "1"))

    return step


def send_change(kind: BusinessType, *to: str) -> ScenarioStep:
    """Return a scenario step that recalls, updates or replaces the last document.

    The change applies to the given offices, or by default to all recipients of the document.
    """

    async def step(stage: ScenarioContext) -> None:
        if stage.asked:
            await asyncio.sleep(1.0)  # two replies within one second could be identical
        old = stage.documents[-1]
        offices = to or tuple(recipient.organ_id for recipient in old.recipients)
        if kind is BusinessType.REPLACE:
            new = _build_envelope(stage, offices, old.subject, ["thay-the.txt"])
            replaced = ReplacementInfo(document_id=old.document_id)
            business = BusinessInfo(doc_type=kind, replacements=(replaced,))
        else:
            new = msgspec.structs.replace(old, recipients=tuple(map(_build_organization, offices)))
            business = BusinessInfo(
                doc_type=kind,
                reason="Luyện tập",
                document_id=old.document_id,
                document_info=True if kind is BusinessType.UPDATE else None,
            )
        envelope = msgspec.structs.replace(new, business=business)
        text = f"{kind.name} {stage.next_number()}\n".encode()  # an update differs from the last
        await stage.send(encode_package(envelope, {"1": _ATTACHMENT_TEXT + text}))
        stage.asked += offices

    return step


def resend_document() -> ScenarioStep:
    """Return a scenario step that resends the last document in a modified package.

    The package has different bytes and a new signature.
    """

    async def step(stage: ScenarioContext) -> None:
        envelope = stage.documents[-1]
        await stage.send(encode_package(envelope, {"1": _ATTACHMENT_TEXT + b"\n"}))

    return step


def fetch_vendor_document() -> ScenarioStep:
    """Return a scenario step in which the Government Office fetches the vendor's document."""

    async def step(stage: ScenarioContext) -> None:
        for delivery in stage.list_vendor_deliveries():
            await stage.offices.fetch_and_confirm(GOVERNMENT_SYSTEM, delivery.id)

    return step


def send_statuses(*codes: StatusCode, about: BusinessType = BusinessType.NEW) -> ScenarioStep:
    """Return a scenario step that sends the given statuses to the vendor's system.

    The statuses are sent in order and refer to the system's last document or recall.
    """

    async def step(stage: ScenarioContext) -> None:
        envelope = stage.get_vendor_document(about)
        for code in codes:
            status = documents.build_status_envelope(
                code,
                envelope,
                reporter=GOVERNMENT_OFFICE,
                text=code.name,
                at=datetime.now(VIETNAM_TIMEZONE),
            )
            await stage.send(encode_package(status, {}))

    return step


def start_interruption(what: str, how: RequestInterruption) -> ScenarioStep:
    """Return a scenario step that interrupts package submissions or all requests."""

    async def step(stage: ScenarioContext) -> None:
        await stage.interrupt([what], how)

    return step


def stop_interruptions() -> ScenarioStep:
    """Return a scenario step that ends all request interruptions."""

    async def step(stage: ScenarioContext) -> None:
        await stage.end_interruptions()

    return step


def stop_apis() -> ScenarioStep:
    """Return a scenario step that stops the APIs, making the server unreachable."""

    async def step(stage: ScenarioContext) -> None:
        await asyncio.to_thread(stage.axis.stop_apis)

    return step


def restart_apis() -> ScenarioStep:
    """Return a scenario step that restarts the APIs after a delay."""

    async def step(stage: ScenarioContext) -> None:
        await asyncio.sleep(stage.sizes.away_s)
        await asyncio.to_thread(stage.axis.start_apis)

    return step


def require(*requirements: VendorRequirement) -> ScenarioStep:
    """Return a scenario step that waits until the vendor's system meets the requirements."""

    async def step(stage: ScenarioContext) -> None:
        for requirement in requirements:
            await stage.require(requirement)

    return step


async def _send_new_document(
    stage: ScenarioContext,
    envelope: DocumentEnvelope,
    files: Mapping[str, bytes],
    *,
    interrupted: RequestInterruption | None = None,
) -> None:
    addresses = [recipient.organ_id for recipient in envelope.recipients]
    package = await stage.send(
        encode_package(envelope, files), to=addresses, interrupted=interrupted
    )
    stage.documents.append(envelope)
    stage.originals.append(package)


def _build_envelope(
    stage: ScenarioContext, to: Sequence[str], subject: str, files: Sequence[str]
) -> DocumentEnvelope:
    today = datetime.now(VIETNAM_TIMEZONE).date()
    code = DocumentNumber(number=stage.next_number(), notation=_NOTATION)
    envelope = documents.build_document_envelope(
        code.number, GOVERNMENT_OFFICE, to, subject=subject
    )
    return msgspec.structs.replace(
        envelope,
        sender=_build_organization(GOVERNMENT_OFFICE),
        recipients=tuple(map(_build_organization, to)),
        code=code,
        document_id=compose_document_id(GOVERNMENT_OFFICE, today, code),
        promulgation_info=PromulgationInfo(
            place="Hà Nội", promulgation_date=format_edxml_date(today)
        ),
        manifest=tuple(
            ManifestReference(
                content_id=str(number), attachment_name=name, content_type="text/plain"
            )
            for number, name in enumerate(files, 1)
        ),
    )


def _build_organization(code: str) -> EnvelopeOrganization:
    known = code in (GOVERNMENT_OFFICE, PROVINCE, *COMMUNES)
    name = get_office_name(code) if known else "UBND xã luyện tập"
    return EnvelopeOrganization(organ_id=OrganId(code), organ_name=name)


async def _generate_chunks(size: int, seed: str) -> AsyncIterator[bytes]:
    """Yield ``size`` bytes of test data in chunks.

    Each seed produces different data.
    """
    block = hashlib.shake_256(seed.encode()).digest(_MIB)
    while size > 0:
        yield block[:size]
        size -= _MIB
