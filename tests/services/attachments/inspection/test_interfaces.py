"""Real signed documents travel over VXP, and every interface shows their signature reports."""

from __future__ import annotations

import asyncio
import hashlib
import json
import shutil
from datetime import UTC, datetime

import pytest
from msgspec.structs import replace

from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.envelope.detaching import UnsignedPackage
from axis.sections import AttachmentSettings
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.verify import verify_evidence
from axis.services.ledger.signing import load_log_signer
from axis.settings import EvidenceSettings
from axis.trust.certificates import parse_leaf_certificate
from axis.trust.keys import load_key
from axis.trust.sign import sign_package
from axis.trust.values import SignatureShape
from axis.workers.scheduler.process import SchedulerProcess
from tests.support.agent import FORM, receiver, sender, world
from tests.support.attachments import PROGRAM, build_package, build_zip, check_all
from tests.support.documents import G22, H41, document
from tests.support.evidence import read_container
from tests.support.gateway import issue_token
from tests.support.vxp_fixtures import SYSTEM, client, gateway, own

__all__ = ["client", "gateway", "own", "receiver", "sender", "world"]

COMMUNE = "28.22.H17"


@pytest.fixture
def token(own):
    """A token of the VXP system, issued before the gateway caches the credentials."""
    return issue_token(own, SYSTEM)


async def test_a_commune_sees_the_signatures_of_real_decisions(shared, own, token, gateway, client):
    gateway.tokens["all"] = token
    government = shared / "data/government"
    for name in ("anchors", "intermediates"):
        shutil.copytree(government / name, own.settings.path("certs") / name, dirs_exist_ok=True)
    settings = replace(own.settings, attachments=AttachmentSettings(check_revocation=False))
    for number, name in enumerate(("decision-4440.pdf", "decision-130-rewritten.pdf")):
        files = {name: (government / "documents" / name).read_bytes()}
        package = build_package(document(number, to=(COMMUNE,)), files)
        placeholder = b"<Signature><SignedInfo/><SignatureValue>AAAA</SignatureValue></Signature>"
        end = b"</edXML:edXMLHeader>"
        sent = await client.send(package.replace(end, placeholder + end), sender=G22)
        assert sent["status"] == "OK", sent

    stop = asyncio.Event()
    scheduler = asyncio.create_task(SchedulerProcess(own.engine, settings, own.sealer).run(stop))
    try:
        async with asyncio.timeout(120):
            while own.count("package_attachment", "report_id is null"):
                await asyncio.sleep(0.05)
    finally:
        stop.set()
        await scheduler

    intact, broken = (await client.ask("getReceivedEdocList", messagetype="edoc"))["data"]
    assert "decision-4440.pdf: hợp lệ" in intact["status_desc"]
    assert "Gói tin: chưa ký số" in intact["status_desc"]
    assert "4/4" in intact["status_desc"]
    assert intact["status_desc"].endswith("Nguyễn Trường Sơn, Bộ Y tế ×3")
    assert "decision-130-rewritten.pdf: không hợp lệ" in broken["status_desc"]
    path = f"/v1/deliveries/{broken['docId']}/attachments"
    (report,) = (await gateway.of("all").get(path)).json()["items"]
    assert (report["status"], report["reason"]) == ("invalid", "pdf.signature-destroyed")
    assert (await gateway.of("nghean").get(path)).status_code == 404


def test_the_note_of_the_agent_and_the_evidence_file_contain_the_report(world, sender, receiver):
    keys = sender.home / "keys"
    seal = (
        load_key(keys / "office.key"),
        parse_leaf_certificate((keys / "office.pem").read_bytes(), source=""),
    )
    sender.drop("a.pdf", sign_pdf(create_pdf("Quyết định"), *seal))
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    receiver.take(until=lambda: bool(receiver.names("inbox")))
    note = receiver.only("inbox") / "thong-tin.txt"
    pending = note.read_text("utf-8-sig")
    assert pending.endswith("a.pdf: đang kiểm tra chữ ký số\n")

    check_all(world.axis)
    receiver.take(until=lambda: "a.pdf: hợp lệ" in note.read_text("utf-8-sig"))
    assert note.read_text("utf-8-sig").startswith(pending.rpartition("a.pdf: ")[0])
    with world.client("vpcp") as client:
        (sent,) = client.sent()
        (report,) = client.attachments(sent)
        assert [(s.office, s.office_seal) for s in report.signatures] == [(G22, True)]
        assert not any("Attachment" in r.event for r in client.receipts(sent, wait_s=30))

    evidence = EvidenceSettings(key=str(keys / "office.key"), certificate=str(keys / "office.pem"))
    settings, now = replace(world.axis.settings, evidence=evidence), datetime.now(UTC)
    content = create_evidence_package(
        world.axis.engine, settings, str(sent.package_id), now=lambda: now
    )
    verified = verify_evidence(content, [load_log_signer(settings, now.year).verifier])
    (facts,) = [r.leaf.facts for name, r in verified.receipts.items() if "AttachmentCheck" in name]
    files = read_container(content)
    stored = json.loads(files[f"signatures/{facts['report']}.json"])
    assert (stored["status"], stored["sha256"]) == ("valid", report.sha256)
    assert sum(f"signatures/{digest}.crl" in files for digest in stored["evidence"]) == 2


@pytest.mark.parametrize("content", [PROGRAM, build_zip({"a.lnk": b"x"})], ids=["file", "zip"])
def test_a_detached_executable_is_quarantined(world, content, tmp_path):
    (file := tmp_path / "a.dat").write_bytes(content)
    unsigned = UnsignedPackage(
        build_package(document(to=(H41,)), {"a.dat": content})
    ).without_attachments()
    digests = {"1": hashlib.sha256(content).digest()}
    signed = sign_package(unsigned, world.axis.signers[G22], SignatureShape.MANIFEST, apart=digests)
    with world.client("vpcp") as client:
        sent = client.submit(signed, parts=[file])
        assert [recipient.held_reason for recipient in sent.recipients] == ["quarantined"]
        assert client.attachments(sent)[0].finding == "attachment.executable"
