"""An eOffice system as a vendor would write it with the Python client, and its possible faults."""

from __future__ import annotations

import asyncio
import json
import threading
import time
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from datetime import UTC, datetime
from itertools import count
from typing import Any
from urllib.parse import quote
from uuid import UUID

import aio_pika
import httpx
from msgspec.structs import replace

from adapters.client import Client, Delivery, ProblemError, Received, Trust, UnreachableError
from adapters.client.errors import ReceiptPendingError
from adapters.client.statuses import build_status_package
from adapters.tools.amqp_client import DemoAmqpClient
from adapters.tools.country import read_signer
from adapters.tools.demo.country import GOVERNMENT_OFFICE, PROVINCE
from adapters.tools.documents import build_document_envelope
from adapters.tools.ready.connecting import build_account_url
from adapters.tools.ready.practice import COMMUNE, MERGED_OFFICE, VENDOR_SYSTEM, PracticeAxis
from adapters.tools.ready.recorder import RecordedRequest
from adapters.vxp.signature import HEADER_PREFIX, compute_header_hmac
from axis.envelope.package import parse_package
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    ResponseFor,
    StatusEnvelope,
)
from axis.envelope.writer import encode_package
from axis.trust.sign import sign_package
from tests.support.webhook_endpoint import Endpoint


class Vendor:
    """Receives, confirms, reports and answers; ``faults`` names what it does wrong."""

    def __init__(self, axis: PracticeAxis, faults: Collection[str] = ()) -> None:
        self.faults = faults
        self.signer = read_signer(axis.connect / "office.pem", axis.connect / "office.key")
        self.parts = axis.connect.with_name("parts")
        self.parts.mkdir(exist_ok=True)
        self.numbers = count(int(time.time()))  # no run uses those of another
        self.letter = self.compose()
        self.sent: dict[str, DocumentEnvelope] = {}
        self.confirmed: set[str] = set()
        self.tried: set[UUID] = set()
        self.client = Client(
            axis.url,
            token=(axis.connect / "token").read_text(),
            trust=Trust(anchors=axis.settings.path("certs")),
            signer=self.signer,
            log_key=(axis.connect / "log.vkey").read_text().strip(),
            patience_s=1e-6 if "tries-once" in faults else 3,
        )

    def run(self, stop: threading.Event) -> None:
        with self.client:
            while not stop.is_set():
                # Until the axis runs, after it has ended, and for a document that was recalled.
                with suppress(ProblemError, UnreachableError, ReceiptPendingError):
                    if "tries-once" not in self.faults:
                        self.submit(self.letter)  # the same bytes are the same package
                    for delivery in self.client.waiting().items if self.has_news() else ():
                        if "tries-once" in self.faults and delivery.delivery_id in self.tried:
                            continue
                        self.tried.add(delivery.delivery_id)
                        self.take(delivery)
                stop.wait(0.1)

    def has_news(self) -> bool:
        """Whether to ask for the mailbox now."""
        return True

    def compose(self, *answers: ResponseFor) -> DocumentEnvelope:
        letter = build_document_envelope(
            next(self.numbers), PROVINCE, [GOVERNMENT_OFFICE], subject="Báo cáo"
        )
        return replace(letter, response_for=answers)

    def submit(self, envelope: DocumentEnvelope) -> None:
        self.client.submit(sign_package(encode_package(envelope, {"1": b"content"}), self.signer))
        self.sent[envelope.document_id] = envelope

    def take(self, delivery: Delivery) -> None:
        received = self.client.fetch(delivery, folder=self.parts)
        document_id = getattr(received.envelope, "document_id", None)
        if "by-document-id" not in self.faults or document_id not in self.confirmed:
            self.client.confirm(delivery)
        if isinstance(received.envelope, DocumentEnvelope):
            self.confirmed.add(received.envelope.document_id)
            self.report(received, received.envelope)
            if received.envelope.due_date:
                self.submit(self.compose(self.reference(received.envelope)))
        elif isinstance(received.envelope, StatusEnvelope):
            self.follow(received.envelope)

    def reference(self, about: DocumentEnvelope) -> ResponseFor:
        return ResponseFor(organ_id=about.sender.organ_id, document_id=about.document_id)

    def follow(self, status: StatusEnvelope) -> None:
        """Recall what has arrived; write another letter if this one was recalled or refused."""
        about = self.sent.get(status.response_for.document_id or "")
        if about is None or status.status_code not in ("01", "02"):
            return
        if about == self.letter:
            self.letter = self.compose()
        if status.status_code == "01":
            recall = BusinessInfo(
                doc_type=BusinessType.RECALL, reason="Sai số", document_id=about.document_id
            )
            self.submit(replace(about, business=recall))

    def report(self, received: Received, envelope: DocumentEnvelope) -> None:
        if envelope.business.doc_type is BusinessType.NEW:
            code = "04" if "unregistered" in self.faults else "01"
        elif "silent" in self.faults:
            return
        else:
            code = "15"
        address = received.delivery.address
        package = build_status_package(
            envelope,
            code,
            reporter=COMMUNE
            if address == MERGED_OFFICE
            else address,  # an office reports as it is now
            signer=self.signer,
            now=datetime.now(UTC),
        )
        self.client.submit(package)


class ToldVendor(Vendor):
    """Asks for its mailbox only when its own address got a notice."""

    def __init__(self, axis: PracticeAxis, endpoint: Endpoint) -> None:
        super().__init__(axis)
        self.endpoint = endpoint
        self.seen = 0

    def has_news(self) -> bool:
        seen, self.seen = self.seen, len(self.endpoint.told())
        return self.seen > seen


class VxpVendor:
    """Receives and confirms through the VXP API, as today's clients do."""

    def __init__(self, axis: PracticeAxis, faults: Collection[str] = ()) -> None:
        self.faults = faults
        self.secret = (axis.connect / "secret").read_bytes()
        self.client = httpx.Client(base_url=f"{axis.url}/vxp", timeout=60, trust_env=False)

    def run(self, stop: threading.Event) -> None:
        with self.client:
            while not stop.is_set():
                for row in self.call("getReceivedEdocList", messagetype="edoc")["data"]:
                    try:
                        self.take(row["docId"])
                    except httpx.TransportError:  # a broken line: again at the next round
                        if "takes-halves" in self.faults:
                            self.call("updateStatus", docId=row["docId"], status="done")
                stop.wait(0.2)

    def take(self, doc_id: str) -> None:
        answer = self.call("getEdoc", docId=doc_id)
        if answer["status"] == "OK":
            self.call("updateStatus", docId=doc_id, status="done")

    def call(self, operation: str, **parameters: str) -> dict[str, Any]:
        named = {HEADER_PREFIX + name: value for name, value in parameters.items()}
        text = json.dumps(
            named | {f"{HEADER_PREFIX}systemid": VENDOR_SYSTEM}, separators=(",", ":")
        )
        headers = json.loads(text) | {
            "XroadVnpt-sign-header-key": ";".join([*parameters, "systemid"]),
            "XroadVnpt-sign-header": text,
            "XroadVnpt-hash-header": compute_header_hmac(self.secret, text.encode()),
        }
        answer = self.client.post(f"/{operation}", headers=headers, content=b"{}")
        return dict(answer.raise_for_status().json())


class AmqpVendor:
    """Receives, confirms and reports through the AMQP API."""

    def __init__(self, axis: PracticeAxis) -> None:
        self.signer = read_signer(axis.connect / "office.pem", axis.connect / "office.key")
        password = quote((axis.connect / "password").read_text(), safe="")
        self.user = f"{axis.settings.hub.prefix}system.{VENDOR_SYSTEM}"
        self.url = build_account_url(axis).replace("@", f":{password}@", 1)

    def run(self, stop: threading.Event) -> None:
        asyncio.run(self.serve(stop))

    async def serve(self, stop: threading.Event) -> None:
        async with await aio_pika.connect(self.url) as connection:
            client = DemoAmqpClient(self.user, await connection.channel())
            await client.open()
            while not stop.is_set():
                with suppress(TimeoutError):
                    notice = await asyncio.wait_for(client.deliveries.get(), 0.2)
                    await self.take(client, json.loads(notice.body))
                    await notice.ack()

    async def take(self, client: DemoAmqpClient, delivery: dict[str, Any]) -> None:
        name, body = delivery["delivery_id"], b""
        while len(body) < delivery["size_bytes"]:
            body += (await client.send_request("fetch", delivery_id=name, offset=len(body))).body
        await client.send_request("confirm", delivery_id=name)
        envelope = parse_package(body).envelope
        assert isinstance(envelope, DocumentEnvelope)
        if envelope.business.doc_type is BusinessType.NEW:
            now = datetime.now(UTC)
            status = build_status_package(
                envelope, "01", reporter=PROVINCE, signer=self.signer, now=now
            )
            await client.publish_and_wait("submit", status, "application/xml")


@contextmanager
def connected(vendor: Vendor | VxpVendor | AmqpVendor) -> Iterator[None]:
    """Run a vendor's system beside the block."""
    stop = threading.Event()
    thread = threading.Thread(target=vendor.run, args=(stop,), name="vendor")
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(60)


def has_asked_often(_seconds: float, calls: Sequence[RecordedRequest]) -> bool:
    """A system that asked for its mailbox three times since will not do more by itself."""
    asks = [c for c in calls if "/mailbox" in c.request or "getReceivedEdocList" in c.request]
    return len(asks) > 3
