"""REST operations to upload a detached attachment in one request and to download it."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from adapters.rest.operation import BYTES, Content, Operation
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_body, as_json, etag_of, is_known
from adapters.rest.schemas import Shape
from adapters.rest.sending_table import BODY_ANSWERS
from adapters.rest.uploads import ALSO, Part, also_of, stored_part
from axis.errors import AxisError
from axis.services.attachments import find_part, store_part
from axis.services.deliveries.detached_attachments import parts
from axis.trust.access.values import Scope

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackagePart


class DeliveredPart(Shape, frozen=True):
    """An attachment of a delivery that came apart from the envelope."""

    content_id: str
    name: str | None  #: as the envelope signs it; for people, never a path
    content_type: str | None  #: as declared; do not rely on it
    sha256: str
    size_bytes: int
    href: str


class DeliveredParts(Shape, frozen=True):
    """The attachments of a delivery that came apart, in the order of the manifest."""

    items: list[DeliveredPart]


async def put(call: Call) -> Answer:
    """Store an attachment sent in one request."""
    installation = call.installation
    digest = call.digest("sha256")
    call.demand_media(BYTES)
    stored = await store_part(
        call.submitted(limit=installation.settings.parts.part_bytes),
        system_id=call.caller.system_id,
        engine=installation.engine,
        bodies=installation.bodies,
        settings=installation.settings.parts,
        now=call.now,
        size_bytes=call.length,
        expected=digest,
        also=also_of(call),
    )
    return stored_part(stored, 201)


async def show_part(call: Call) -> Answer:
    """Return whether the system has uploaded an attachment."""
    digest = call.digest("sha256")
    installation = call.installation
    part = await installation.in_thread(
        find_part, installation.engine, call.caller.system_id, digest
    )
    if part is None:
        raise AxisError("part.not-brought", sha256=digest.hex())
    return as_json(Part(sha256=digest.hex(), size_bytes=part.size_bytes))


async def delivered(call: Call) -> Answer:
    """List the detached attachments of a delivery."""
    delivery_id = call.identifier("delivery_id")
    listed = await _parts_of(call)
    here = call.url(f"/v1/deliveries/{delivery_id}/parts")
    return as_json(
        DeliveredParts(
            items=[
                DeliveredPart(
                    content_id=part.content_id,
                    name=part.name,
                    content_type=part.content_type,
                    sha256=part.digest.hex(),
                    size_bytes=part.size_bytes,
                    href=f"{here}/{part.content_id}",
                )
                for part in listed
            ]
        )
    )


async def take(call: Call) -> Answer:
    """Return one detached attachment of a delivery without changing the delivery's state."""
    delivery_id, content_id = call.identifier("delivery_id"), call.word("content_id")
    # As with the body: not available after a recall, refusal or purge.
    await call.installation.find_body(call.caller.system_id, delivery_id)
    for part in await _parts_of(call):
        if part.content_id == content_id:
            if is_known(call, etag_of(part.digest)):
                return Answer(status=304, headers={"etag": etag_of(part.digest)})
            return await as_body(call, part.digest, part.size_bytes, media_type=BYTES)
    raise AxisError("part.unknown", delivery_id=str(delivery_id), content_id=content_id)


async def _parts_of(call: Call) -> list[PackagePart]:
    return await call.installation.in_thread(
        parts,
        call.installation.engine,
        delivery_id=call.identifier("delivery_id"),
        system_id=call.caller.system_id,
    )


_SHA: Final = {"sha256": "9f" * 32}
_PART: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10", "content_id": "1"}

OPERATIONS: Final = (
    Operation(
        method="PUT",
        path="/parts/{sha256}",
        name="bringPart",
        group="Large attachments",
        summary="Bring a whole attachment, which packages of this system may then name",
        handler=put,
        scope=Scope.SEND,
        path_examples=_SHA,
        query=(ALSO,),
        body=Content(meaning="The attachment's bytes", media=(BYTES,)),
        answers={201: Content(meaning="Kept", shape=Part)},
    ),
    Operation(
        method="GET",
        path="/parts/{sha256}",
        name="showPart",
        group="Large attachments",
        summary="Ask whether this system has brought a part",
        handler=show_part,
        scope=Scope.SEND,
        path_examples=_SHA,
        answers={200: Content(meaning="It has", shape=Part)},
    ),
    Operation(
        method="GET",
        path="/deliveries/{delivery_id}/parts",
        name="listParts",
        group="Receiving",
        summary="List the attachments of a delivery that came apart",
        handler=delivered,
        scope=Scope.RECEIVE,
        path_examples=_PART,
        answers={200: Content(meaning="The parts", shape=DeliveredParts)},
    ),
    Operation(
        method="GET",
        path="/deliveries/{delivery_id}/parts/{content_id:path}",
        name="fetchPart",
        group="Receiving",
        summary="Take one attachment of a delivery that came apart",
        handler=take,
        scope=Scope.RECEIVE,
        path_examples=_PART,
        answers=BODY_ANSWERS,
    ),
)
