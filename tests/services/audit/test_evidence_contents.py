"""An evidence file says what became of one document, and holds its attachments as files."""

from __future__ import annotations

import hashlib
import io
import json
import random
import unicodedata
from base64 import b64encode, encodebytes
from collections import Counter
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path

import pytest
import sqlalchemy as sa
from msgspec import structs

from axis.envelope.values import BusinessType
from axis.errors import AxisError
from axis.ledger import proof
from axis.ledger.tiles import TileNodes
from axis.services.attachments.inspection.quarantine import block_file
from axis.services.audit.evidence import create, materials
from axis.services.audit.evidence.container import PAGE_PATH, SIGNATURES_PATH, create_container
from axis.services.audit.evidence.contents import PackageContents
from axis.services.audit.evidence.page import parse_statement, render_page
from axis.services.audit.evidence.seal import append_ledger_signature
from axis.services.audit.evidence.statement import EvidenceStatement, Omission
from axis.services.audit.evidence.summary import summarize_evidence
from axis.services.audit.evidence.verify import EvidenceVerification, verify_evidence
from axis.services.ledger.receipts import ReceiptSource
from axis.services.retention.classes import RetentionRule
from axis.services.retention.purge import purge_expired_bodies
from axis.store.engine import transaction
from axis.store.tables.attachments import PACKAGE_ATTACHMENT
from tests.support.attachments import PROGRAM, build_package, build_zip
from tests.support.batch_axis import World, change_of
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document
from tests.support.evidence import (
    RECALL_REASON,
    build_world,
    load_signer,
    make_evidence,
    pack,
    read_container,
    repacked,
    sealed,
    send_circular,
    send_files,
    send_recalled,
)

PDF = b"%PDF-1.4 decision"


@pytest.fixture
def world(tmp_path: Path) -> Iterator[World]:
    world = build_world(tmp_path)
    yield world
    world.engine.dispose()


def verify(world: World, container: bytes) -> EvidenceVerification:
    return verify_evidence(container, [load_signer(world).verifier])


def find_error(world: World, container: bytes) -> str:
    with pytest.raises(AxisError) as caught:
        verify(world, container)
    return caught.value.code


def read_attachments(container: bytes) -> dict[str, bytes]:
    files = read_container(container)
    return {name: files[name] for name in files if name.startswith("attachments/")}


def list_omissions(world: World, container: bytes) -> list[Omission | None]:
    return [item.omission for item in verify(world, container).statement.packages[0].attachments]


def list_statuses(evidence: EvidenceVerification) -> list[list[list[str]]]:
    return [
        [[status[:2] for status in recipient.statuses] for recipient in package.recipients]
        for package in summarize_evidence(evidence, "en")
    ]


def test_a_declined_recall_is_told_as_by_trace(world: World, tmp_path: Path) -> None:
    package_id, recall_id = send_recalled(world, {"a.pdf": PDF}, 1)
    file = tmp_path / "a.zip"
    file.write_bytes(make_evidence(world, package_id))
    assert list_statuses(verify(world, file.read_bytes())) == [[[], ["03"]], [["15"], ["16"]]]
    words = ("evidence", "verify", str(file), "--key", str(load_signer(world).verifier))
    result = json.loads(call(world.axis, *words, "--json").stdout)
    (described,) = result["documents"]
    assert (described["outcome"], described["withdrawn_by"]) == ("recalled", [str(recall_id)])
    assert [group["addresses"] for group in described["recipients"]] == [[H41], [H14]]
    assert result["attachments"][0]["file"] == "attachments/001-a.pdf"
    printed, trace = call(world.axis, *words).stdout, call(world.axis, "trace", str(package_id))
    assert RECALL_REASON in printed
    for item in (described, *described["recipients"]):
        assert any(text in printed and text in trace.stdout for text in item["text"])


@pytest.mark.parametrize("is_under_way", [False, True])
@pytest.mark.parametrize("addresses", [(H14,), (H14, H41), (H41, H14)])
def test_the_summary_names_the_successor_that_has_received_a_document(
    world: World, addresses: tuple[str, ...], is_under_way: bool
) -> None:
    package_id = world.send(document(to=addresses)) if is_under_way else None
    world.reorganise("merge", H14, H41)
    world.scheduler().run_round()
    package_id = package_id or world.send(document(to=addresses))
    (delivery,) = (d for d in world.deliveries(package_id).values() if d.state != "redirected")
    world.take(delivery)
    (described,) = verify(world, make_evidence(world, package_id)).statement.documents
    (group,) = described.recipients
    assert "H41" in f"{group.addresses} {group.text.en}"


def test_a_statement_of_an_earlier_release_leaves_open_who_lacks_the_document(world: World) -> None:
    page = read_container(make_evidence(world, world.send(document(to=(H41,)))))[PAGE_PATH]
    earlier = page.replace(b',"lacks_document":true', b"")
    groups = [parse_statement(each).documents[0].recipients[0] for each in (page, earlier)]
    assert [group.lacks_document for group in groups] == [True, None]


def test_a_recall_by_status_has_its_reason_and_its_answer(world: World) -> None:
    paper = document(to=(H41,))
    package_id = world.send(paper)
    world.take(world.deliveries(package_id)[H41])
    world.report("03", paper, by=H41)
    take_back = world.report("13", paper, by=G22, to=H41)
    world.take(world.deliveries(take_back)[H41])
    world.report("16", paper, by=H41)
    evidence = verify(world, make_evidence(world, package_id))
    assert list_statuses(evidence) == [[["03", "13"]], [["16"]]]
    assert evidence.statement.documents[0].withdrawn_by == (str(take_back),)
    assert evidence.statement.packages[1].reason == world.package(take_back).subject


@pytest.mark.parametrize("other_sender", [H14, G22])
def test_a_shared_document_id_brings_nothing_of_another_document(
    world: World, other_sender: str
) -> None:
    papers = [
        structs.replace(document(number, sender=sender, to=(H41,)), document_id="N/A")
        for number, sender in ((101, G22), (202, other_sender))
    ]
    owned = [[world.send(paper)] for paper in papers]
    for paper, ids in zip(papers, owned, strict=True):
        world.take(world.deliveries(ids[0])[H41])
        ids.append(world.report("03", paper, by=H41, to=paper.sender.organ_id))
    for paper, ids in zip(papers, owned, strict=True):
        assert {world.answer(package_id) for package_id in ids} == {"accepted"}
        for name in (*ids, paper.code.sign):
            evidence = verify(world, make_evidence(world, name))
            assert set(evidence.packages) == {f"packages/{key}.edxml" for key in ids}
            assert {r.values["package"] for r in evidence.receipts.values()} == set(map(str, ids))
    with pytest.raises(AxisError) as caught:
        make_evidence(world, "N/A")
    assert caught.value.code == "document.ambiguous"


def test_every_attachment_becomes_a_file_with_a_safe_name_of_its_own(world: World) -> None:
    names = [
        *("Quyết định.pdf", "QUYẾT ĐỊNH.PDF", "../../index.html", "..\\a.svg", "/etc/passwd"),
        *("con.txt", "a.pdf.xhtml", "a.tlog-proof", "a.tsr", "index.json", "a.bin", "..."),
        *("a.html.", "a.ht\u200bml", "a  b.xml", "ă" * 95 + ".docx", "a%2F#?.pdf"),
    ]
    generator = random.Random(1)
    files = {name: b"<html>" + generator.randbytes(generator.randrange(9000)) for name in names}
    sent = {
        name: build_zip({f"x.{name.rpartition('.')[2]}": data}) if index % 2 else data
        for index, (name, data) in enumerate(files.items())
    }
    files["bảng.xlsx"] = sent["bảng.xlsx"] = build_zip({"[Content_Types].xml": b"<a/>"})
    files["hai tệp.pdf"] = sent["hai tệp.pdf"] = build_zip({"a.pdf": PDF, "b.pdf": PDF})
    package_id = send_files(world, sent, document())
    assert world.package(package_id).refusal is None
    container = make_evidence(world, package_id)
    verify(world, container)
    unpacked = read_attachments(container)
    assert list(unpacked.values()) == list(files.values())
    paths = [path.removeprefix("attachments/") for path in unpacked]
    assert (paths[0], paths[-1]) == ("001-Quyết định.pdf", "019-hai tệp.pdf.zip")
    assert len({unicodedata.normalize("NFKC", path).casefold() for path in paths}) == len(files)
    for path in paths:
        assert path.isprintable()
        assert not set(path) & set('/\\:*?"<>|')
        assert len(path.encode()) < 200
        assert path.rpartition(".")[2].lower() in {
            "pdf",
            "txt",
            "bin",
            "json",
            "docx",
            "xlsx",
            "zip",
        }


def test_base64_is_decoded_wherever_it_is_broken_or_split() -> None:
    generator = random.Random(2)
    for size in (1, 2, 3, 100, 300_001):
        data = generator.randbytes(size)
        plain = build_package(document(), {"a.pdf": data})
        start = plain.index(b"ContentTransferEncoded>") + len(b"ContentTransferEncoded>")
        lines = encodebytes(data)
        for text in (lines.replace(b"\n", b"&#13;\n "), b"<![CDATA[%b]]>" % lines, b64encode(data)):
            body = plain[:start] + text + plain[plain.index(b"<", start) :]
            step = generator.randrange(1000, 5000)
            chunks = (body[at : at + step] for at in range(0, len(body), step))
            (content,) = PackageContents(chunks, io.BytesIO()).inline
            assert b"".join(content.stream()) == data


@pytest.mark.parametrize("is_inspected", [True, False], ids=["current", "earlier-release"])
def test_harmful_and_blocked_files_are_not_unpacked(world: World, is_inspected: bool) -> None:
    files = {
        "a.pdf": PDF,
        "b.doc": PROGRAM,
        "c.pdf": build_zip({"c.pdf": PROGRAM}),
        "d.pdf": PDF + b"blocked",
        "e.pdf": build_zip({"e.pdf": PDF + b"blocked"}),
    }
    package_id = send_files(world, files, document())
    if not is_inspected:
        with transaction(world.engine) as connection:
            connection.execute(sa.delete(PACKAGE_ATTACHMENT))
    digest = hashlib.sha256(files["d.pdf"]).digest()
    block_file(world.engine, world.axis.sealer, digest, who="Lan", why="test", now=world.now)
    container = make_evidence(world, package_id)
    assert list(read_attachments(container).values()) == [PDF]
    assert list_omissions(world, container) == [None, *[Omission.QUARANTINED] * 4]


def test_an_absent_attachment_has_a_cause(world: World, monkeypatch: pytest.MonkeyPatch) -> None:
    package_id = send_files(world, {"a.pdf": PDF}, document())
    world.take(world.deliveries(package_id)[H41])
    for limit in ("MAX_ATTACHMENT_BYTES", "MAX_PACKAGE_BYTES"):
        with monkeypatch.context() as patch:
            patch.setattr(create, limit, 1)
            assert list_omissions(world, make_evidence(world, package_id)) == [Omission.TOO_LARGE]
    rules = (RetentionRule(name="documents", kind="document", accepted=True, days=1),)
    axis, later = world.axis, world.now + timedelta(days=30)
    purge_expired_bodies(
        world.engine, axis.bodies, axis.sealer, rules, now=later, wall=later.timestamp
    )
    container = make_evidence(world, package_id)
    assert (list_omissions(world, container), read_attachments(container)) == (
        [Omission.PURGED],
        {},
    )


def test_an_update_keeps_the_files_of_both_versions(world: World) -> None:
    paper = document()
    package_id = send_files(world, {"a.pdf": PDF, "b.pdf": PDF + b"1"}, paper)
    update = change_of(paper, BusinessType.UPDATE, to=[H41])
    update_id = send_files(world, {"a.pdf": PDF, "b.pdf": PDF + b"2"}, update)
    container = make_evidence(world, package_id)
    assert list(read_attachments(container).values()) == [PDF, PDF + b"1", PDF + b"2"]
    assert verify(world, container).statement.documents[0].version == str(update_id)


def test_no_change_to_the_summary_or_an_attachment_passes(world: World) -> None:
    sent = {"a.pdf": PDF, "b.pdf": build_zip({"b.pdf": PDF + b"wrapped"})}
    container = make_evidence(world, send_recalled(world, sent, 1)[0])
    files, signer = read_container(container), load_signer(world)
    statement = parse_statement(files[PAGE_PATH])
    page = files[PAGE_PATH].replace(b'"outcome":"recalled"', b'"outcome":"in-force"')
    assert find_error(world, sealed(files | {PAGE_PATH: page})) == "evidence.signature"

    def sign(statement: EvidenceStatement, files: dict[str, bytes]) -> bytes:
        """Return a container as the holder of the ledger key could forge it."""
        page = append_ledger_signature(PAGE_PATH, render_page(statement, b""), signer)
        files = read_container(sealed(files | {PAGE_PATH: page}))
        seal = append_ledger_signature(SIGNATURES_PATH, files[SIGNATURES_PATH], signer)
        return pack(files | {SIGNATURES_PATH: seal})

    verify(world, sign(statement, files))
    original, recall = statement.packages
    forged = structs.replace(statement, packages=(original, structs.replace(recall, reason="x")))
    assert find_error(world, sign(forged, files)) == "evidence.content-mismatch"
    digest = hashlib.sha256(b"forged").hexdigest()
    for item in original.attachments:
        for content in (b"forged", None):
            changed = repacked(container, **{item.file: content})
            assert find_error(world, changed) == "evidence.signature"
        exchanged = files | {item.file: b"forged"}
        without_page = {name: exchanged[name] for name in exchanged.keys() - {PAGE_PATH}}
        assert find_error(world, sealed(without_page)) == "evidence.container-malformed"
        fewer = {name: files[name] for name in files.keys() - {item.file}}
        assert find_error(world, sign(statement, fewer)) == "evidence.content-mismatch"
        for claims in ({}, {"file_sha256": digest}, {"file_sha256": digest, "sha256": digest}):
            items = [structs.replace(a, **claims) if a is item else a for a in original.attachments]
            packages = (structs.replace(original, attachments=tuple(items)), recall)
            forged = structs.replace(statement, packages=packages)
            assert find_error(world, sign(forged, exchanged)) == "evidence.content-mismatch"


def count_calls(
    monkeypatch: pytest.MonkeyPatch, work: Counter[str], owner: object, name: str
) -> None:
    function = getattr(owner, name)
    monkeypatch.setattr(owner, name, lambda *args: work.update([name]) or function(*args))


def test_more_recipients_cost_no_more_queries_or_signature_checks(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    work: Counter[str] = Counter()
    count_calls(monkeypatch, work, create, "verify_checkpoint")
    count_calls(monkeypatch, work, materials, "parse_der_certificate")
    sa.event.listen(world.engine, "before_cursor_execute", lambda *_: work.update(["queries"]))
    monkeypatch.setattr("axis.services.ledger.receipts.CACHE_TTL_S", 3600)
    costs = []
    for offices in (range(2), range(2, 22)):
        package_id = send_circular(world, offices)
        make_evidence(world, package_id)  # signs the ledger
        work.clear()
        container = make_evidence(world, package_id)
        assert work.pop("parse_der_certificate") == len(offices) + 1
        costs.append(dict(work))
        assert len(verify(world, container).packages) == len(offices) + 1
    assert costs[0] == costs[1]


def test_receipts_share_their_tree_nodes_and_the_check_of_their_checkpoint(
    world: World, monkeypatch: pytest.MonkeyPatch
) -> None:
    work: Counter[str] = Counter()
    package_id = send_circular(world, range(20))
    make_evidence(world, package_id)  # signs the ledger
    count_calls(monkeypatch, work, TileNodes, "__call__")
    count_calls(monkeypatch, work, ReceiptSource, "_find_checkpoint")
    count_calls(monkeypatch, work, proof, "verify_checkpoint")
    now = partial(datetime.now, UTC)
    container = create.create_evidence_package(
        world.engine, world.axis.settings, str(package_id), now=now
    )
    receipts = verify(world, container).receipts
    assert len(receipts) > 60
    assert work.pop("__call__") <= 2 * len(receipts)  # the number of nodes in the tree
    assert work == {"_find_checkpoint": 1, "verify_checkpoint": 1}


@pytest.mark.parametrize("name", ["hình.svg", "quyết định.pdf"])
def test_a_container_names_its_files_in_utf8(name: str) -> None:
    output = io.BytesIO()
    with create_container(output, datetime.now(UTC)) as container:
        container.add(name, b"text")
    assert output.getvalue().count(name.encode()) == 2  # its header and the central directory


def test_a_container_seeks_no_more_often_for_more_small_files() -> None:
    class Output(io.BytesIO):
        seeks = 0

        def seek(self, *position: int) -> int:
            self.seeks += 1
            return super().seek(*position)

    seeks = []
    for count in (1, 100):
        files = {f"{number}.txt": b"%d" % number for number in range(count)}
        files["large.txt"], page = b"a" * 5000, b64encode(random.randbytes(2_000_000))
        with create_container(output := Output(), datetime.now(UTC)) as container:
            for name, content in files.items():
                container.add_stream(name, [content], len(content))
            container.add(PAGE_PATH, page)
        assert read_container(output.getvalue()) == files | {PAGE_PATH: page}
        seeks.append(output.seeks)
    assert seeks[0] == seeks[1]
