"""The evidence package contains separately uploaded attachments; missing ones raise an alarm."""

from __future__ import annotations

import hashlib
import io
import json
import zipfile
from datetime import UTC, datetime
from pathlib import Path

import pytest
from msgspec import structs

from axis.errors import AxisError
from axis.services.audit.evidence import create
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.verify import verify_evidence
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signing import load_log_signer
from axis.settings import EvidenceSettings
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log
from axis.workers.notary.process import sequence_pending_entries
from tests.services.attachments.sending import FILES, TO_KHAC, send
from tests.support.attachments import build_zip
from tests.support.detached_attachments import apart, bring
from tests.support.documents import G22, document, package
from tests.support.evidence import make_seal, read_container, repacked, sealed
from tests.support.installation import Installation


def now() -> datetime:
    return datetime.now(UTC)


async def accepted(axis: Installation, files: dict = FILES) -> tuple[bytes, list, list]:
    """Submit a package with separate attachments; return the evidence package, keys and parts."""
    from cryptography.hazmat.primitives.asymmetric import ec

    own = EvidenceSettings(key="seal.key", certificate="seal.pem")
    axis.settings = structs.replace(axis.settings, evidence=own)
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    make_seal(Path(axis.settings.home), ec.generate_private_key(ec.SECP256R1()))
    parts = await bring(axis, *files.values())
    async with axis.running():
        answer = await send(axis, apart(axis, files, **TO_KHAC))
    assert answer.accepted
    sequence_pending_entries(axis.engine, axis.settings, now=now, elapsed=lambda: 0.0)
    content = create_evidence_package(axis.engine, axis.settings, str(answer.id), now=now)
    with transaction(axis.engine) as connection:
        log = find_latest_log(connection)
    return content, [load_log_signer(axis.settings, log).verifier], parts


async def test_attachments_that_came_apart_are_in_the_courtroom_package(
    axis_on_postgresql: Installation,
) -> None:
    content, keys, parts = await accepted(axis_on_postgresql)
    verify_evidence(content, keys)
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        listed = json.loads(archive.read("attachments/index.json"))
        assert [entry["name"] for entry in listed] == list(FILES)
        for entry, part, data in zip(listed, parts, FILES.values(), strict=True):
            assert entry["sha256"] == part.digest.hex()
            assert archive.read(entry["file"]) == data


async def test_large_attachments_are_listed_and_given_beside(
    axis_on_postgresql: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(create, "MAX_ATTACHMENT_BYTES", len(FILES["phụ lục 1.pdf"]))
    content, keys, _ = await accepted(axis_on_postgresql)
    verify_evidence(content, keys)
    with zipfile.ZipFile(io.BytesIO(content)) as archive:
        listed = json.loads(archive.read("attachments/index.json"))
    assert [entry["file"] is not None for entry in listed] == [True, False]
    assert listed[1]["sha256"] == hashlib.sha256(FILES["phụ lục 2.pdf"]).hexdigest()


async def test_an_attachment_that_was_exchanged_breaks_the_seal(
    axis_on_postgresql: Installation,
) -> None:
    wrapper = build_zip({"0001": b"%PDF wrapped"})
    content, keys, parts = await accepted(axis_on_postgresql, {"phụ lục.pdf": wrapper})
    verify_evidence(content, keys)
    files, name = read_container(content), "attachments/001-phụ lục.pdf"
    assert files[name] == b"%PDF wrapped"
    assert files[json.loads(files["attachments/index.json"])[0]["file"]] == wrapper
    # Earlier releases stored every such attachment under its digest.
    earlier = {path: files[path] for path in files.keys() - {name, "index.html"}}
    assert f"attachments/{parts[0].digest.hex()}.bin" in earlier
    verify_evidence(sealed(earlier), keys)
    with pytest.raises(AxisError) as caught:
        verify_evidence(repacked(content, **{name: b"another"}), keys)
    assert caught.value.code == "evidence.signature"


async def test_readings_that_disagree_are_an_alarm_on_record(
    axis_on_postgresql: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    def disagree(*_: object) -> None:
        raise AxisError(
            "signature.verifiers-disagree", reason="another canonical form of SignedInfo", got="00"
        )

    axis = axis_on_postgresql
    monkeypatch.setattr("axis.trust.inspection.signature.compare_verifiers", disagree)
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document())), system="vpcp")
        answer = await axis.verdict(ticket.package_id)
    assert answer.refusal is not None
    assert answer.refusal.code == "signature.verifiers-disagree"
    with transaction(axis.engine) as connection:
        (alarm,) = select_alarms(connection)
    assert (alarm.code, alarm.subject) == (answer.refusal.code, str(ticket.package_id))
    assert (alarm.times, alarm.ended_at) == (1, None)
