"""The agent's VXP downloads include all attachments, or fail with an error."""

from __future__ import annotations

import asyncio
import base64
import random
from datetime import UTC, datetime
from hashlib import sha256
from xml.etree import ElementTree

import pytest
from msgspec.structs import replace

from adapters.agent.compose import PARSE_LIMITS
from adapters.agent.run import OfficeAgent
from adapters.agent.spool import SpooledDelivery
from adapters.agent.vxp_downloads import prepare_download
from axis.envelope.values import BusinessType, ManifestReference
from axis.envelope.writer import encode_package
from axis.trust.inspection.inspect import inspect_package
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from tests.adapters.agent.exchanges import build_change, sign
from tests.adapters.agent.local_eoffice import SETTINGS, until, working
from tests.adapters.agent.test_late_arrivals import distrust
from tests.support.agent import is_done, open_office, states
from tests.support.documents import G22, H41, document

pytestmark = pytest.mark.system


def send(world, folder, envelope, detached, inline=None):
    """Submit a document with detached and inline attachments, which are given by name."""
    inline = inline or {}
    ids = {name: str(number) for number, name in enumerate([*detached, *inline], 1)}
    manifest = tuple(ManifestReference(content_id=ids[n], attachment_name=n) for n in ids)
    unsigned = encode_package(
        replace(envelope, manifest=manifest), {ids[name]: inline[name] for name in inline}
    )
    apart = {ids[name]: sha256(content).digest() for name, content in detached.items()}
    signed = sign_package(unsigned, world.axis.signers[G22], SignatureShape.MANIFEST, apart=apart)
    for name, content in detached.items():
        (folder / ids[name]).write_bytes(content)
    with world.client("vpcp") as client:
        client.submit(signed, parts=[folder / ids[name] for name in detached])


def read_attachments(package):
    return {
        each.findtext("{*}AttachmentName"): base64.b64decode(
            each.findtext("{*}ContentTransferEncoded")
        )
        for each in ElementTree.fromstring(package).iterfind("{*}AttachmentEncoded/{*}Attachment")
    }


def open_receiver(tmp_path, world, **settings):
    vxp = replace(SETTINGS, **settings)
    return open_office(tmp_path / "nghean", world, H41, "nghean", arrived=False, poll_s=1, vxp=vxp)


async def list_offers(eoffice, count):
    listed = await until(
        lambda: eoffice.ask("getReceivedEdocList"), lambda got: len(got["data"]) == count
    )
    return listed["data"]


async def test_a_download_has_all_attachments_although_the_inbox_is_empty(tmp_path, world):
    draw = random.Random(1)
    shared = draw.randbytes(600_001)  # in two documents, and longer than two chunks
    documents = [
        ({"bản quét <1> & 2.bin": shared}, {}),
        ({"a.bin": shared, "b.bin": shared}, {"c.bin": draw.randbytes(50)}),
        ({f"{size}.bin": draw.randbytes(size) for size in (1, 2, 3, 256 * 1024)}, {}),
    ]
    for number, (detached, inline) in enumerate(documents, 1):
        send(world, tmp_path, document(number), detached, inline)
    receiver = open_receiver(tmp_path, world, keep_days=0)
    with working(receiver) as eoffice:
        offers = await list_offers(eoffice, len(documents))
        for path in receiver.home.glob("inbox/*/*.bin"):
            path.unlink()
        for count, (offer, (detached, inline)) in enumerate(zip(offers, documents, strict=True), 1):
            package = base64.b64decode((await eoffice.ask("getEdoc", docId=offer["docId"]))["data"])
            assert read_attachments(package) == detached | inline
            inspected = inspect_package(package, limits=PARSE_LIMITS, second_opinion=False)
            assert inspected.verified().apart == ()
            assert (await eoffice.call("downloadEdoc", method="GET")).content == package
            await eoffice.ask("updateStatus", docId=offer["docId"], status="done")
            await until(
                lambda: asyncio.to_thread(states, receiver),
                lambda found, count=count: found.count("done") == count,
            )
    assert not list(receiver.agent.places.bytes.iterdir())


@pytest.mark.parametrize("code", ["vxp.parts-too-large", "body.corrupt", "agent.file-missing"])
async def test_an_incomplete_document_is_neither_served_nor_confirmed(tmp_path, world, code):
    content = b"x" * 2_000_000
    is_too_large = code == "vxp.parts-too-large"
    send(world, tmp_path, document(), {"scan.bin": content})
    receiver = open_receiver(
        tmp_path, world, package_bytes=2_500_000 if is_too_large else 2_700_000
    )
    with working(receiver) as eoffice:
        (offer,) = await list_offers(eoffice, 1)
        assert ("2500000" in offer["status_desc"].replace(".", "")) == is_too_large
        kept = receiver.agent.places.bytes / sha256(content).hexdigest()
        if code == "body.corrupt":
            kept.write_bytes(content.upper())
        elif code == "agent.file-missing":
            kept.unlink()
            (receiver.only("inbox") / "scan.bin").write_bytes(b"edited")
        answer = await eoffice.ask("getEdoc", docId=offer["docId"])
        assert answer["ErrorDesc"].endswith(f"[{code}]")
        answer = await eoffice.ask("updateStatus", docId=offer["docId"], status="done")
        assert answer["ErrorDesc"].endswith("[delivery.transition]")


async def test_attachments_that_the_spool_never_recorded_come_from_the_inbox(tmp_path, world):
    """Version 1.2.0 recorded none, and neither does an agent without the VXP API."""
    files = {"a.bin": b"first", "b.bin": b"second"}
    send(world, tmp_path, document(), files)
    receiver = open_receiver(tmp_path, world)
    receiver.take(until=lambda: is_done(receiver))
    assert not list(receiver.agent.places.bytes.iterdir())
    with receiver.open_spool() as spool:
        (delivery,) = spool.list_all(SpooledDelivery)
        spool.put(replace(delivery, state="offered"))
    with working(receiver) as eoffice:
        answer = await eoffice.ask("getEdoc", docId=delivery.id)
    assert read_attachments(base64.b64decode(answer["data"])) == files


def test_an_update_that_is_offered_again_has_its_attachments(tmp_path, world):
    receiver = open_receiver(tmp_path, world, keep_days=0)
    agent = OfficeAgent(receiver.home, listen="127.0.0.1:1")  # no server is started

    def take_offers():
        found = []
        with agent.open_receiver() as inbox, agent.open_spool() as spool:
            inbox.run_once()
            for each in spool.list_due(SpooledDelivery, ("offered",), float("inf")):
                _, chunks = prepare_download(each, agent.places, limit=SETTINGS.package_bytes)
                found.append(read_attachments(b"".join(chunks)))
                spool.put(replace(each, state="agreed", given_at=datetime.now(UTC).isoformat()))
            inbox.settle()
        return found

    update = {"moi.bin": b"corrected"}
    with distrust(receiver, sign(world, document())):
        send(world, tmp_path, build_change(BusinessType.UPDATE), update)
        assert take_offers() == [update]
        assert not list(agent.places.bytes.iterdir())
    assert len(take_offers()) == 1
    assert take_offers() == [update]
