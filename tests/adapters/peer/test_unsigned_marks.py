"""Commands and evidence say what is and is not proven about a package that crossed the link."""

from __future__ import annotations

import asyncio
import json
from datetime import UTC, datetime

from msgspec import structs

from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.envelope.values import ManifestReference
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log
from axis.trust.pki import issue_certificate
from axis.workers.notary.process import sequence_pending_entries
from tests.adapters.peer.national import province
from tests.support.attachments import check_all
from tests.support.commands import call
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation
from tests.support.national_axis import Behaviour

__all__ = ["province"]
SIGNER = "Bộ trưởng Mẫu"


def run(axis: Installation, *words: str) -> str:
    result = call(axis, *words)
    assert result.exit_code == 0, (result.output, result.exception)
    return result.stdout


def verify_evidence(axis: Installation, name: str) -> tuple[str, dict]:
    """Return the text and the JSON object of ``axis evidence verify`` for a new evidence file."""
    settings = axis.settings
    if not settings.path(settings.notary.key).exists():
        create_notary_key(settings.path(settings.notary.key))
    sequence_pending_entries(axis.engine, settings, now=lambda: datetime.now(UTC), elapsed=float)
    key, file = settings.path("axis.vkey"), str(settings.path("evidence.zip"))
    with transaction(axis.engine) as connection:
        key.write_text(str(load_log_signer(settings, find_latest_log(connection)).verifier))
    run(axis, "evidence", "make", name, "--output", file, "--why", "12/QĐ-TTr")
    words = ("evidence", "verify", file, "--key", str(key))
    return run(axis, *words), json.loads(run(axis, *words, "--json"))


async def test_a_rebuilt_letter_is_not_signed_and_its_pdf_still_is(province):
    axis, letter = province.axis, document(1)
    seal = issue_certificate(axis.settings.path("certs"), name=SIGNER, now=datetime.now(UTC))
    pdf = await asyncio.to_thread(sign_pdf, create_pdf("Công văn"), *seal)
    province.nation.behaviour = Behaviour(rebuilds=True)
    # The library wraps a file in a ZIP archive if it does not know the extension.
    file = ManifestReference(
        content_id="1", attachment_name="cong-van", content_type="application/pdf"
    )
    province.nation.post(axis.sign(G22, package(structs.replace(letter, manifest=(file,)), pdf)))
    await province.run_link()
    assert await asyncio.to_thread(check_all, axis) == 1

    text, verified = await asyncio.to_thread(verify_evidence, axis, letter.document_id)
    (weak,) = verified["weak_packages"]
    assert (weak["from"], weak["weak"]) == (G22, "legacy-unsigned")
    assert (weak["reason"], verified["possible_copies"]) == ("national-sender", [])
    assert verified["attachments"][0]["file_sha256"] != verified["attachments"][0]["sha256"]
    trace = await asyncio.to_thread(run, axis, "trace", letter.document_id)
    for output in (text, trace):
        (line,) = (line for line in output.splitlines() if "national axis" in line)
        assert "[not signed]" in line
        assert f"- {SIGNER}" in output
    assert "not signed" in await asyncio.to_thread(run, axis, "inbox", "nghean")
    listed = json.loads(await asyncio.to_thread(run, axis, "inbox", "nghean", "--json"))
    assert (listed["from"], listed["weak"]) == (G22, "legacy-unsigned")


async def test_evidence_lists_a_possible_duplicate(province):
    letter, faults = document(1, sender=H41, to=(G22,)), {"sendEdoc": "empty"}
    province.nation.fault = lambda name: "page" if "Sent" in name else faults.pop(name, None)
    await province.send(package(letter))
    await province.run_link(3)
    assert province.count_entries("possible-duplicate") == 1
    text, verified = await asyncio.to_thread(verify_evidence, province.axis, letter.document_id)
    (copy,) = verified["possible_copies"]
    assert (copy["to"], copy["reason"]) == (G22, "possible-duplicate")
    assert "possible-duplicate" in text
    assert verified["weak_packages"] == []
    assert "not signed" not in text
