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
from adapters.tools.demo.country import CENTRE, COMMUNES, PROVINCE, name_of
from adapters.tools.ready.practice import BY, COMMUNE, CROWD, crowd
from adapters.tools.ready.recorder import Interruption
from adapters.tools.ready.requirements import Requirement
from adapters.tools.ready.sizes import Sizes
from adapters.tools.ready.stage import CENTRE_SYSTEM, Stage
from adapters.tools.ready.variants import Variant, usual
from axis.directory.values import VIETNAM
from axis.envelope.dates import write_date
from axis.envelope.types.compose import frame_around
from axis.envelope.values import (
    Business,
    BusinessType,
    Code,
    DocumentEnvelope,
    ManifestReference,
    OrganId,
    Organization,
    PromulgationInfo,
    Replacement,
    StatusCode,
    compose_document_id,
)
from axis.envelope.writer import encode
from axis.services.attachments import store_part
from axis.services.deliveries.actions import Act, Order, perform
from axis.services.installation.resources import open_bodies, open_sealer
from axis.services.packages.results import load_verdicts

Step = Callable[[Stage], Awaitable[None]]

_TEXT: Final = "Văn bản luyện tập, không có giá trị thi hành.\n".encode()
_SUBJECT: Final = "V/v luyện tập kết nối trục liên thông văn bản"
_FILE: Final = "van-ban.txt"
_NOTATION: Final = "VPCP-TTĐT"
_MIB: Final = 1024 * 1024


def document(
    *to: str,
    subject: str = _SUBJECT,
    file: str = _FILE,
    content: bytes = _TEXT,
    variant: Variant = usual,
    interrupted: Interruption | None = None,
) -> Step:
    """Return a step that sends a new document to the given offices, or to the province."""

    async def step(stage: Stage) -> None:
        envelope = variant(stage, _compose(stage, to or (PROVINCE,), subject, [file]))
        await _send_new(stage, envelope, {"1": content}, interrupted=interrupted)

    return step


def many_files(count: int) -> Step:
    """Return a step that sends a document with many attachments."""

    async def step(stage: Stage) -> None:
        names = [f"phụ lục {number}.txt" for number in range(1, count + 1)]
        envelope = _compose(stage, (PROVINCE,), _SUBJECT, names)
        files = {reference.content_id: _TEXT for reference in envelope.manifest}
        await _send_new(stage, envelope, files)

    return step


def circular() -> Step:
    """Return a step that sends a document to many offices, including one of the vendor's."""

    async def step(stage: Stage) -> None:
        others = crowd(stage.sizes.recipients - 1)
        await asyncio.to_thread(stage.axis.add_offices, others)
        envelope = _compose(stage, (*others, COMMUNE), _SUBJECT, [_FILE])
        await _send_new(stage, envelope, {"1": _TEXT})

    return step


def many_documents(count: Callable[[Sizes], int]) -> Step:
    """Return a step that sends many documents at once."""

    async def step(stage: Stage) -> None:
        envelopes = [
            _compose(stage, (PROVINCE,), _SUBJECT, [_FILE]) for _ in range(count(stage.sizes))
        ]
        await asyncio.gather(*(_send_new(stage, each, {"1": _TEXT}) for each in envelopes))

    return step


def large_part() -> Step:
    """Return a step that sends a document with a large detached attachment."""

    async def step(stage: Stage) -> None:
        envelope = _compose(stage, (PROVINCE,), _SUBJECT, ["ban-do.bin"])
        size = min(stage.sizes.part_bytes, stage.largest_part)
        stored = await store_part(
            _pieces(size, envelope.code.number),
            system_id=CENTRE_SYSTEM,
            engine=stage.axis.engine,
            bodies=open_bodies(stage.axis.settings),
            settings=stage.axis.settings.parts,
            now=datetime.now(UTC),
        )
        package = await stage.send(encode(envelope, {}), apart={"1": stored.digest})
        stage.documents.append(envelope)
        stage.originals.append(package)

    return step


def short_lived(valid: timedelta, *, is_over: bool = False) -> Step:
    """Return a step that sends a document signed with a certificate that expires soon.

    With ``is_over``, the certificate has expired by the time the document can be fetched.
    """

    async def step(stage: Stage) -> None:
        signer = await asyncio.to_thread(stage.axis.new_signer, valid=valid)
        envelope = _compose(stage, (PROVINCE,), _SUBJECT, [_FILE])
        package = await stage.send(
            encode(envelope, {"1": _TEXT}),
            to=(PROVINCE,),
            interrupted=Interruption.BUSY if is_over else None,
            signer=signer,
        )
        stage.documents.append(envelope)
        stage.originals.append(package)
        if is_over:
            ends = signer.certificate.x509.not_valid_after_utc + timedelta(seconds=1)
            await asyncio.sleep(max(0.0, (ends - datetime.now(UTC)).total_seconds()))

    return step


def redirected() -> Step:
    """Return a step that redirects a document from an unconnected office to the vendor's."""

    async def step(stage: Stage) -> None:
        await _send_new(stage, _compose(stage, CROWD[:1], _SUBJECT, [_FILE]), {"1": _TEXT})
        package_id = stage.originals[-1].id
        verdict = load_verdicts(stage.axis.engine, [package_id])[package_id]
        order = Order(act=Act.REDIRECT, who=BY, why="axis ready", to=COMMUNE)
        done = await asyncio.to_thread(
            perform,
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


def task() -> Step:
    """Return a step that subscribes the system to ``task`` messages and sends it one."""

    async def step(stage: Stage) -> None:
        await asyncio.to_thread(stage.axis.let_tasks_come)
        day = datetime.now(VIETNAM).date() + timedelta(days=5)
        payload = (
            f'<Task xmlns="urn:axis:type:task:1"><Sender>{CENTRE}</Sender>'
            f"<Recipient>{PROVINCE}</Recipient><Code>VPCP-{stage.next_number()}</Code>"
            f"<Revision>1</Revision><Step>assign</Step><Title>{_SUBJECT}</Title>"
            f"<DueAt>{day}</DueAt></Task>"
        )
        await stage.send(frame_around(payload.encode(), "task", "1"))

    return step


def change(kind: BusinessType, *to: str) -> Step:
    """Return a step that recalls, updates or replaces the last document.

    The change applies to the given offices, or by default to all recipients of the document.
    """

    async def step(stage: Stage) -> None:
        if stage.asked:
            await asyncio.sleep(1.0)  # two replies within one second could be identical
        old = stage.documents[-1]
        offices = to or tuple(recipient.organ_id for recipient in old.recipients)
        if kind is BusinessType.REPLACE:
            new = _compose(stage, offices, old.subject, ["thay-the.txt"])
            replaced = Replacement(document_id=old.document_id)
            business = Business(doc_type=kind, replacements=(replaced,))
        else:
            new = msgspec.structs.replace(old, recipients=tuple(map(_office, offices)))
            business = Business(
                doc_type=kind,
                reason="Luyện tập",
                document_id=old.document_id,
                document_info=True if kind is BusinessType.UPDATE else None,
            )
        envelope = msgspec.structs.replace(new, business=business)
        text = f"{kind.name} {stage.next_number()}\n".encode()  # an update differs from the last
        await stage.send(encode(envelope, {"1": _TEXT + text}))
        stage.asked += offices

    return step


def again() -> Step:
    """Return a step that resends the last document with different bytes, newly signed."""

    async def step(stage: Stage) -> None:
        envelope = stage.documents[-1]
        await stage.send(encode(envelope, {"1": _TEXT + b"\n"}))

    return step


def collect() -> Step:
    """Return a step in which the Government Office fetches the system's document."""

    async def step(stage: Stage) -> None:
        for delivery in stage.vendor_deliveries():
            await stage.offices.take(CENTRE_SYSTEM, delivery.id)

    return step


def statuses(*codes: StatusCode, about: BusinessType = BusinessType.NEW) -> Step:
    """Return a step that sends statuses for the system's last document or recall, in order."""

    async def step(stage: Stage) -> None:
        envelope = stage.vendor_document(about)
        for code in codes:
            status = documents.status(
                code, envelope, reporter=CENTRE, text=code.name, at=datetime.now(VIETNAM)
            )
            await stage.send(encode(status, {}))

    return step


def interrupt(what: str, how: Interruption) -> Step:
    """Return a step that interrupts package submissions or all requests."""

    async def step(stage: Stage) -> None:
        await stage.interrupt([what], how)

    return step


def let_fetch() -> Step:
    """Return a step that ends all interruptions."""

    async def step(stage: Stage) -> None:
        await stage.end_interruptions()

    return step


def go_away() -> Step:
    """Return a step that stops the APIs, making the axis unreachable."""

    async def step(stage: Stage) -> None:
        await asyncio.to_thread(stage.axis.stop_apis)

    return step


def come_back() -> Step:
    """Return a step that restarts the APIs after a delay."""

    async def step(stage: Stage) -> None:
        await asyncio.sleep(stage.sizes.away_s)
        await asyncio.to_thread(stage.axis.start_apis)

    return step


def must(*requirements: Requirement) -> Step:
    """Return a step that waits until the system meets the given requirements."""

    async def step(stage: Stage) -> None:
        for requirement in requirements:
            await stage.demand(requirement)

    return step


async def _send_new(
    stage: Stage,
    envelope: DocumentEnvelope,
    files: Mapping[str, bytes],
    *,
    interrupted: Interruption | None = None,
) -> None:
    addresses = [recipient.organ_id for recipient in envelope.recipients]
    package = await stage.send(encode(envelope, files), to=addresses, interrupted=interrupted)
    stage.documents.append(envelope)
    stage.originals.append(package)


def _compose(
    stage: Stage, to: Sequence[str], subject: str, files: Sequence[str]
) -> DocumentEnvelope:
    today = datetime.now(VIETNAM).date()
    code = Code(number=stage.next_number(), notation=_NOTATION)
    envelope = documents.document(code.number, CENTRE, to, subject=subject)
    return msgspec.structs.replace(
        envelope,
        sender=_office(CENTRE),
        recipients=tuple(map(_office, to)),
        code=code,
        document_id=compose_document_id(CENTRE, today, code),
        promulgation_info=PromulgationInfo(place="Hà Nội", promulgation_date=write_date(today)),
        manifest=tuple(
            ManifestReference(
                content_id=str(number), attachment_name=name, content_type="text/plain"
            )
            for number, name in enumerate(files, 1)
        ),
    )


def _office(code: str) -> Organization:
    known = code in (CENTRE, PROVINCE, *COMMUNES)
    name = name_of(code) if known else "UBND xã luyện tập"
    return Organization(organ_id=OrganId(code), organ_name=name)


async def _pieces(size: int, seed: str) -> AsyncIterator[bytes]:
    """Yield ``size`` bytes of content, unique to the seed, in chunks."""
    block = hashlib.shake_256(seed.encode()).digest(_MIB)
    while size > 0:
        yield block[:size]
        size -= _MIB
