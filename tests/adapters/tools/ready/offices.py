"""Systems as vendors write them by docs/integrate; ``faults`` names their ordinary mistakes."""

from __future__ import annotations

import base64
import hashlib
import json
import threading
import time
from collections.abc import Collection
from contextlib import suppress
from datetime import UTC, datetime
from typing import Any

import httpx

from adapters.client import Delivery, ProblemError, Received
from adapters.client.statuses import build_status_package
from adapters.tools.demo.country import GOVERNMENT_OFFICE, PROVINCE
from adapters.tools.documents import build_document_envelope, build_status_envelope
from adapters.tools.ready.practice import COMMUNE, MERGED_OFFICE, VENDOR_SYSTEM, PracticeAxis
from adapters.vxp.signature import HEADER_PREFIX, compute_header_hmac
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessType, DocumentEnvelope, StatusCode
from axis.envelope.writer import encode_package
from axis.trust.sign import sign_package
from tests.adapters.tools.ready.vendor import Vendor


class PythonOffice(Vendor):
    """Uses the Python client."""

    def take(self, delivery: Delivery) -> None:
        if "confirms-first" in self.faults:
            with suppress(ProblemError):
                self.client.confirm(delivery)
        received = self.client.fetch(delivery)
        envelope = received.envelope
        if not isinstance(envelope, DocumentEnvelope):
            self.client.confirm(delivery)
            return
        name = envelope.manifest[0].attachment_name or ""
        if {"confirms-first", "never-confirms"} & set(self.faults):
            return
        if "ascii-names" in self.faults and not name.isascii():
            return
        if "refuses-empty" in self.faults and b"ContentTransferEncoded/>" in received.body:
            self.client.refuse(delivery, "tệp rỗng")
            return
        if "signs-anew" in self.faults and not self.confirmed:
            for _ in range(2):  # as if the first answer was lost
                self.client.submit(self.reply())
        if "formats-signed" in self.faults:
            self.client.submit(self.reply().replace(b"</edXML:Subject>", b" </edXML:Subject>"))
        self.client.confirm(delivery)
        self.confirmed.add(envelope.document_id)
        self.report(received, envelope)

    def report(self, received: Received, envelope: DocumentEnvelope) -> None:
        is_new = envelope.business.doc_type is BusinessType.NEW
        if "old-code" in self.faults and received.delivery.address == MERGED_OFFICE:
            now = datetime.now(UTC)
            self.client.submit(
                build_status_package(
                    envelope, "01", reporter=MERGED_OFFICE, signer=self.signer, now=now
                )
            )
        elif is_new or "silent" not in self.faults:
            self.client.report(received, "01" if is_new else "15")

    def reply(self) -> bytes:
        """Return a signed document; each call makes it anew."""
        envelope = build_document_envelope("7", PROVINCE, [GOVERNMENT_OFFICE], subject="Trả lời")
        return sign_package(
            encode_package(envelope, {"1": str(time.time_ns()).encode()}), self.signer
        )


class VxpOffice:
    """Uses the VXP API, and sends unsigned packages."""

    def __init__(self, axis: PracticeAxis, faults: Collection[str] = ()) -> None:
        self.faults = faults
        self.secret = (axis.connect / "secret").read_bytes()
        self.client = httpx.Client(base_url=f"{axis.url}/vxp", timeout=60, trust_env=False)

    def run(self, stop: threading.Event) -> None:
        number = time.time_ns()  # another one in each run
        report = encode_package(
            build_document_envelope(number, PROVINCE, [GOVERNMENT_OFFICE], subject="Báo cáo"),
            {"1": b"content"},
        )
        kinds = ("edoc",) if "documents-only" in self.faults else ("edoc", "status")
        with self.client:
            while not stop.is_set():
                try:
                    self.send(report, "edoc")  # the same file is the same document
                    for kind in kinds:
                        for row in self.call("getReceivedEdocList", messagetype=kind)["data"]:
                            self.take(row["docId"], row["to"])
                except httpx.HTTPError:  # the axis is away, or the line broke: again
                    pass
                stop.wait(0.1)

    def take(self, doc_id: str, address: str) -> None:
        answer = self.call("getEdoc", docId=doc_id)
        if answer["status"] != "OK":  # later, or it was recalled meanwhile
            return
        envelope = parse_package(base64.b64decode(answer["data"])).envelope
        if "by-document-id" in self.faults and isinstance(envelope, DocumentEnvelope):
            doc_id = envelope.document_id
        self.call("updateStatus", docId=doc_id, status="done")
        if isinstance(envelope, DocumentEnvelope):
            is_new = envelope.business.doc_type is BusinessType.NEW
            code = StatusCode.ARRIVED if is_new else StatusCode.CHANGE_AGREED
            reporter = COMMUNE if address == MERGED_OFFICE else address
            reported = build_status_envelope(
                code, envelope, reporter=reporter, at=datetime.now(UTC)
            )
            self.send(encode_package(reported), "status")

    def send(self, package: bytes, kind: str) -> None:
        digest = hashlib.sha256(package).hexdigest()
        self.call("sendEdoc", package, messagetype=kind, **{"hash-file": digest})

    def call(self, operation: str, body: bytes = b"{}", **parameters: str) -> dict[str, Any]:
        named = {f"{HEADER_PREFIX}{name}": value for name, value in parameters.items()}
        named[f"{HEADER_PREFIX}systemid"] = VENDOR_SYSTEM
        text = json.dumps(named, separators=(",", ":"), ensure_ascii=False)
        signed = {
            f"{HEADER_PREFIX}sign-header-key": ";".join([*parameters, "systemid"]),
            f"{HEADER_PREFIX}sign-header": text,
            f"{HEADER_PREFIX}hash-header": compute_header_hmac(self.secret, text.encode()),
        }
        headers = [(name, value.encode()) for name, value in (named | signed).items()]
        answer = self.client.post(f"/{operation}", headers=headers, content=body)
        return dict(answer.raise_for_status().json())
