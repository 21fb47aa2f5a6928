"""The agent's handling of packages that fail verification, and of statuses from staff."""

from __future__ import annotations

import io
import json
import os
import random
import re
import time
import zipfile
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from uuid import uuid4

import pytest
from click.testing import CliRunner
from msgspec import structs

from adapters.agent.compose import create_send_job
from adapters.agent.folders import create_folder_atomically
from adapters.agent.outbox import OutboxItem
from adapters.agent.receiving import InboxReceiver
from adapters.agent.run import OfficeAgent
from adapters.agent.sending import OutboxSender
from adapters.agent.settings import load_agent_settings
from adapters.agent.spool import SpooledDelivery
from adapters.agent.unpack import extract_attachments
from axis.envelope.lint import lint_package
from axis.envelope.reader import read_envelope
from axis.envelope.tree import parse_tree
from axis.envelope.unzip import ZipLimits
from axis.envelope.values import ManifestReference
from axis.envelope.writer import encode_package
from axis.errors import AxisError
from cli import axis
from tests.support.agent import FORM, Office, is_done, jobs, states
from tests.support.documents import document, package
from tests.support.mailbox import open_mailbox, wait_for
from tests.support.ports import REFUSING, free_port
from tests.support.running_axis import gateway


def test_what_is_for_another_is_set_aside_and_not_confirmed(
    sender: Office, receiver: Office
) -> None:
    settings = receiver.home / "agent.toml"
    text = settings.read_text(encoding="utf-8")
    settings.write_text(text.replace('office = "000.00.00.H41"', 'office = "000.00.00.H14"'))
    sender.drop("a.pdf", b"%PDF")
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    receiver.take(until=lambda: states(receiver) == ["suspect"])
    told = (receiver.only("suspect") / "ly-do.txt").read_text(encoding="utf-8-sig")
    assert "client.not-ours" in told
    assert not receiver.names("inbox")
    with sender.world.client("vpcp") as client:
        (package,) = client.sent()
    assert package.recipients[0].state == "fetched"
    # With the missing office code added to the settings, it is accepted.
    settings.write_text(text, encoding="utf-8")
    receiver.take(until=lambda: states(receiver) == ["done"])
    assert len(receiver.names("inbox")) == 1
    assert not receiver.names("suspect")


def test_a_package_that_signxml_refuses_is_suspect(
    sender: Office, receiver: Office, monkeypatch
) -> None:
    sender.drop("a.pdf", b"%PDF")
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    monkeypatch.setattr("signxml.XMLVerifier._get_digest", lambda *_: b"another digest")
    receiver.take(until=lambda: states(receiver) == ["suspect"])
    told = (receiver.only("suspect") / "ly-do.txt").read_text(encoding="utf-8-sig")
    assert "signature.verifiers-disagree" in told
    assert not receiver.names("inbox")


@pytest.mark.parametrize(("due_in_s", "longest_s"), [(-1, 0), (20, 20), (float("inf"), 600)])
def test_a_long_poll_ends_when_a_retry_is_due(receiver: Office, monkeypatch, due_in_s, longest_s):
    waits, agent = [], receiver.agent
    monkeypatch.setattr(InboxReceiver, "_poll_mailbox", lambda _, wait_s: waits.append(wait_s) or 0)
    monkeypatch.setattr(InboxReceiver, "_process_due_deliveries", lambda _: 0)
    with agent.open_spool() as spool, receiver.world.client("vpcp") as client:
        spool.put(SpooledDelivery(id=str(uuid4()), facts={}), due=time.time() + due_in_s)
        InboxReceiver(agent.settings, agent.places, spool, client, None).run_once(wait_s=600)
    assert waits == [pytest.approx(longest_s, rel=0.5)]
    assert waits[0] <= longest_s


def test_without_revocation_lists_it_is_tried_again_later(sender: Office, receiver: Office) -> None:
    lists = sender.world.anchors / "crls"
    kept = {path.name: path.read_bytes() for path in lists.iterdir()}
    sender.drop("a.pdf", b"%PDF")
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    for path in (*lists.iterdir(), *(receiver.home / "trust/crls").iterdir()):
        path.unlink()

    def told() -> bool:
        with receiver.agent.open_spool() as spool:
            return any(delivery.told is not None for delivery in spool.list_all(SpooledDelivery))

    receiver.take(until=told)
    assert states(receiver) == ["known"]
    for name, data in kept.items():
        (lists / name).write_bytes(data)
    receiver.take(until=lambda: is_done(receiver))


def test_names_of_attachments_are_made_safe() -> None:
    names = ["../../x.pdf", "thong-tin.txt", "CON", "Đơn.pdf", "đơn.PDF", "mở\u202efdp.exe"]
    manifest = tuple(
        ManifestReference(content_id=str(number), attachment_name=name)
        for number, name in enumerate(names)
    )
    envelope = document(1)
    body = encode_package(
        structs.replace(envelope, manifest=manifest),
        {str(number): name.encode() for number, name in enumerate(names)},
    )
    found = extract_attachments(body, read_envelope(parse_tree(body)), {}, taken={"thong-tin.txt"})
    assert list(found) == [
        "x.pdf",
        "thong-tin (2).txt",
        "CON_",
        "Đơn.pdf",
        "đơn (2).PDF",
        "mởfdp.exe_",
    ]
    assert found["x.pdf"] == b"../../x.pdf"


def zipped(**members: bytes) -> bytes:
    made = io.BytesIO()
    with zipfile.ZipFile(made, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, data in members.items():
            archive.writestr(name, data)
    return made.getvalue()


def shown(tmp_path: Path, attachments: list[bytes], **limits: int) -> dict[str, bytes]:
    """The files that an office finds for attachments named 0.pdf, 1.pdf …"""
    manifest = tuple(
        ManifestReference(content_id=str(number), attachment_name=f"{number}.pdf")
        for number in range(len(attachments))
    )
    envelope = structs.replace(document(1), manifest=manifest)
    body = encode_package(envelope, {str(number): data for number, data in enumerate(attachments)})
    files = extract_attachments(
        body, read_envelope(parse_tree(body)), {}, limits=ZipLimits(**limits)
    )
    folder = tmp_path / uuid4().hex
    create_folder_atomically(folder, files, making=tmp_path / "making")
    assert not list((tmp_path / "making").iterdir())
    return {name: (folder / name).read_bytes() for name in files}


def test_what_a_sender_wrapped_in_an_archive_is_unwrapped(tmp_path: Path) -> None:
    two, broken = zipped(a=b"1", b=b"2"), b"PK\x03\x04 broken"
    came = [zipped(a=b"%PDF"), two, broken, b"%PDF"]
    assert shown(tmp_path, came) == {
        "0.pdf": b"%PDF",
        "1.pdf": two,
        "2.pdf.zip": broken,
        "3.pdf": b"%PDF",
    }


def test_archives_that_would_fill_the_disk_are_left_packed(tmp_path: Path) -> None:
    mib = 1024 * 1024
    bomb = zipped(a=bytes(3 * mib))  # 1000 times its size
    packed = zipped(a=random.Random(1).randbytes(mib))
    found = shown(tmp_path, [bomb, packed, packed, packed], total_bytes=2 * mib)
    assert list(found) == ["0.pdf.zip", "1.pdf", "2.pdf", "3.pdf.zip"]
    assert [len(data) for data in found.values()] == [len(bomb), mib, mib, len(packed)]
    found = shown(tmp_path, [bomb, bomb], compressible_bytes=4 * mib)
    assert found == {"0.pdf": bytes(3 * mib), "1.pdf.zip": bomb}


def test_a_status_by_command_goes_out(sender: Office, receiver: Office) -> None:
    sender.drop("a.pdf", b"%PDF")
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    receiver.take(until=lambda: is_done(receiver))
    folder = ("--folder", str(receiver.home))
    runner = CliRunner()
    words = ["agent", "status", "số 7816/vpcp-ttđt", "02", "--say", "gửi nhầm", *folder, "--json"]
    assert runner.invoke(axis, words).exit_code == 0
    listed = runner.invoke(axis, ["agent", "list", *folder, "--json"])
    waiting = [json.loads(line) for line in listed.output.splitlines()]
    assert {"status 01", "status 02"} == {row["name"] for row in waiting}
    receiver.send(until=lambda: all(job.state == "done" for job in jobs(receiver)))
    with sender.world.client("vpcp") as client:
        (package,) = client.sent()
    assert package.recipients[0].status_code == "02"
    nothing = runner.invoke(axis, ["agent", "status", "9/KHONG", "03", *folder])
    assert isinstance(nothing.exception, AxisError)
    assert nothing.exception.code == "agent.unknown"
    sender.take(until=lambda: len(list(sender.only("sent").glob("trang-thai*.txt"))) == 2)
    with sender.agent.open_spool() as spool:
        delivery = spool.list_all(SpooledDelivery)[0]
    about_status = runner.invoke(
        axis, ["agent", "status", delivery.id, "03", "--folder", str(sender.home)]
    )
    assert isinstance(about_status.exception, AxisError)
    assert about_status.exception.code == "agent.not-a-document"


def test_settings_say_what_is_wrong_with_them(tmp_path: Path) -> None:
    with pytest.raises(AxisError) as absent:
        OfficeAgent(tmp_path)
    assert absent.value.code == "agent.settings"
    (tmp_path / "agent.toml").write_text('url = "https://x"\noffice = "a"\nofice = "b"\n')
    with pytest.raises(AxisError) as unknown:
        load_agent_settings(tmp_path)
    assert "ofice" in str(unknown.value.facts["reason"])
    result = CliRunner().invoke(axis, ["agent", "doctor", "--folder", str(tmp_path)])
    assert result.exit_code == 1


def test_an_axis_that_is_away_loses_nothing(sender: Office) -> None:
    settings = sender.home / "agent.toml"
    text = settings.read_text(encoding="utf-8")
    settings.write_text(text.replace(sender.world.url, f"http://127.0.0.1:{REFUSING}"))
    sender.drop("a.pdf", b"%PDF")
    sender.drop("a.toml", FORM)
    agent = sender.agent
    with agent.open_spool() as spool, agent.create_client(spool) as client:
        client.setup = replace(client.setup, patience_s=0.1)
        way = OutboxSender(agent.settings, agent.places, spool, client, lambda: agent.signer)
        for number in range(3):
            way.run_once(clock=number * 100.0)
    (job,) = jobs(sender)
    assert job.state == "ready"
    assert job.told is not None
    assert job.told.code == "client.unreachable"
    settings.write_text(text)
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))


def test_what_is_not_judged_yet_is_asked_for_again(sender: Office) -> None:
    world = sender.world
    settings = sender.home / "agent.toml"
    before = settings.read_text(encoding="utf-8")
    text = before.replace("verdict_s = 60.0", "verdict_s = 0.0")
    sender.drop("a.edxml", encode_package(document(1), {"1": b"%PDF"}))

    def told() -> bool:
        return any(job.told and job.told.code == "agent.not-judged" for job in jobs(sender))

    with gateway(world.axis, free_port(), relay=False) as url:
        # This gateway does not wait for verdicts, even if another gateway's relay gives one.
        settings.write_text(text.replace(world.url, url))
        sender.send(until=told)
    settings.write_text(before)
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))


def test_a_file_that_is_gone_before_it_was_read_is_told_of(sender: Office) -> None:
    agent = sender.agent
    path = sender.home / "outbox/a.edxml"
    drop = OutboxItem(name="a", paths=(path,), package=path)
    job = create_send_job(drop, agent.settings, agent.places, agent.signer, now=datetime.now(UTC))
    assert job.told is not None
    assert (job.state, job.told.code) == ("refused", "agent.unreadable")


def test_a_package_with_a_wrong_date_comes_back_mended_and_can_be_sent(sender: Office) -> None:
    body = package(document(7))
    written = re.sub(rb"(Date>)(\d{4})/(\d\d)/(\d\d)<", rb"\1\4/\3/\2<", body)
    assert written != body
    sender.drop("cong-van.edxml", written)
    sender.send(until=lambda: bool(sender.names("rejected")))
    refused = sender.only("rejected")
    assert sorted(path.name for path in refused.iterdir()) == [
        "cong-van.edxml",
        "da-sua.edxml",
        "ly-do.txt",
    ]
    changes = "30/09/2015 → 2015/09/30"
    offer = AxisError("agent.repaired", name="da-sua.edxml", changes=changes).refusal
    told = (refused / "ly-do.txt").read_text(encoding="utf-8-sig")
    assert offer.text("vi") in told
    assert offer.hint("vi") in told
    sender.drop("da-sua.edxml", (refused / "da-sua.edxml").read_bytes())
    sender.send(until=lambda: bool(sender.names("sent")))
    assert len(sender.names("rejected")) == 1


@pytest.mark.parametrize("ending", ["xlsx", "XLSM", "pptx", "docm", "docx", "odt", "ods", "zip"])
@pytest.mark.parametrize("is_separate", [False, True])
def test_a_zip_based_document_is_unwrapped_once_and_never_taken_apart(
    tmp_path: Path, ending: str, is_separate: bool
) -> None:
    original = zipped(**{"content.xml": b"<a/>"})
    contents = {"wrapped": zipped(**{f"{uuid4()}.{ending}": original}), "plain": original}
    manifest = tuple(
        ManifestReference(content_id=name, attachment_name=f"{name}.{ending}") for name in contents
    )
    envelope = structs.replace(document(1), manifest=manifest)
    parts = {name: tmp_path / name for name in contents if is_separate}
    for name, path in parts.items():
        path.write_bytes(contents[name])
    files = extract_attachments(
        encode_package(envelope, {} if is_separate else contents), envelope, parts
    )
    create_folder_atomically(tmp_path / "document", files, making=tmp_path / "making")
    assert [path.read_bytes() for path in (tmp_path / "document").iterdir()] == [original] * 2
    remarks = lint_package(encode_package(envelope, contents))
    warned = [each.facts["got"] for each in remarks if each.code == "lint.attachment-zipped"]
    assert warned == [f"wrapped.{ending}"]


def test_a_starting_agent_removes_leftovers_but_nothing_that_is_in_use(receiver: Office) -> None:
    places, part = receiver.agent.places, ".ket-qua.txt.0123abcd.part"
    folders = ".", "keys", "trust/crls", "outbox", "sent/2026/a", ".agent/bytes", ".agent/paper/a"
    left = [*(places.home / name / part for name in folders), places.bytes / ("a" * 64)]
    kept = [places.sent / "2026/a/scan.pdf.part", places.bytes / ("b" * 64)]
    with receiver.open_spool() as spool:
        spool.put(SpooledDelivery(id=str(uuid4()), state="gone", facts={"sha256": "b" * 64}))
    for path in (*left, *kept):
        path.parent.mkdir(parents=True, exist_ok=True)
        path.touch()
        os.utime(path, (0, 0))
    receiver.agent.change_settings(poll_s=0.1)
    with places.open_scratch_folder() as scratch:
        with open_mailbox(receiver.home):
            wait_for(lambda: not any(path.exists() for path in left))
        assert all(path.exists() for path in (*kept, scratch))
