"""What staff read about files that are not sent, with a running axis."""

from __future__ import annotations

import json
import re
import shutil
from datetime import UTC, datetime

import pytest
from click.testing import CliRunner

from adapters.agent.compose import MAX_FILE_BYTES, create_send_job
from adapters.agent.outbox import OutboxItem
from adapters.agent.sending import OutboxSender
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope
from axis.trust.errors import TokenUnavailableError
from axis.trust.sign import Signer
from cli import axis
from tests.adapters.agent.outbox_files import WHOLE, text_of
from tests.support.agent import FORM, Office
from tests.support.memory import measure_peak_bytes

NAME = "Công văn về việc tăng cường chỉ đạo, đôn đốc thực hiện nhiệm vụ phát triển kinh tế - xã hội"


def test_a_document_without_a_form_is_sent_once_its_note_is_filled_in(sender: Office) -> None:
    sender.drop("tờ trình.pdf", WHOLE)
    note = sender.home / "outbox/tờ trình.chua-gui.txt"
    sender.send(until=note.exists)
    folder = ("--folder", str(sender.home))
    listed = CliRunner().invoke(axis, ["agent", "list", *folder, "--json"])
    (row,) = map(json.loads, listed.output.splitlines())
    assert (row["name"], row["code"]) == ("tờ trình", "agent.no-form")
    shown = CliRunner().invoke(axis, ["agent", "list", *folder])
    assert "outbox 1, sent 0, rejected 0, inbox 0, suspect 0" in shown.output
    examined = CliRunner().invoke(axis, ["agent", "doctor", *folder])
    assert "outbox 1, sent 0" in examined.output

    text = note.read_text(encoding="utf-8-sig").replace('[""]', '["000.00.00.H41"]')
    text = re.sub('(number|subject|signer) = ""', r'\1 = "45/BC-UBND"', text)
    note.write_text(text, encoding="utf-8")
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    names = {path.name for path in sender.only("sent").iterdir()}
    assert {"tờ trình.pdf", "tờ trình.toml"} <= names


def test_the_name_of_an_office_in_the_place_of_its_code_is_answered_with_the_code(
    sender: Office,
) -> None:
    sender.drop("a.pdf", WHOLE)
    sender.drop("a.toml", FORM.replace("000.00.00.H41", "ubnd tinh nghe an"))
    sender.send(until=lambda: bool(sender.names("rejected")))
    reason = text_of(sender, "rejected/*/ly-do.txt")
    assert "agent.names-for-codes" in reason
    assert ": 000.00.00.H41" in reason


def test_a_folder_from_sent_recalls_its_document(sender: Office, receiver: Office) -> None:
    sender.drop("a.pdf", WHOLE)
    sender.drop("a.toml", FORM + 'date = "2026-03-02"\n')
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    shutil.copytree(sender.only("sent"), sender.home / "outbox/a")
    recall = 'type = "recall"\nreason = "gửi nhầm"\n'
    sender.drop("a/a.toml", FORM + recall)  # without the date
    sender.drop("b.pdf", WHOLE)
    sender.drop("b.toml", FORM + recall)
    sender.send(until=lambda: len(sender.names("sent")) == 2 and bool(sender.names("rejected")))
    assert "agent.no-earlier-document" in text_of(sender, "rejected/*/ly-do.txt")
    packages = [
        parse_package(path.read_bytes()).envelope for path in sender.home.glob("sent/*/goi-*")
    ]
    changes = [each for each in packages if isinstance(each, DocumentEnvelope) and each.business]
    recalled = {each.business.document_id for each in changes if each.business}
    assert "000.00.00.G22,2026/03/02,7816/VPCP-TTĐT" in recalled
    receiver.take(until=lambda: bool(receiver.names("inbox")))
    note = (receiver.only("inbox") / "thong-tin.txt").read_text(encoding="utf-8-sig")
    assert "000.00.00.G22,2026/03/02,7816/VPCP-TTĐT (lý do: gửi nhầm)" in note.splitlines()[0]


def test_a_folder_with_annexes_leaves_nothing_behind(sender: Office) -> None:
    for name in ("văn bản.pdf", "phụ lục/1.pdf", "phụ lục/cũ/1.pdf", "Thumbs.db"):
        sender.drop(f"hồ sơ/{name}", WHOLE)
    sender.drop("hồ sơ/tờ khai.toml", FORM)
    sender.drop("hồ sơ/ly-do.txt", "\ufeffĐã bị từ chối")  # the folder was in rejected before
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    package = next(sender.only("sent").glob("*.edxml")).read_text(encoding="utf-8")
    for name in ("văn bản.pdf", "1.pdf", "cũ - 1.pdf"):
        assert f">{name}</edXML:AttachmentName>" in package
    assert "Thumbs.db" not in package
    assert "ly-do" not in package
    assert (sender.only("sent") / "truoc-ly-do.txt").exists()


@pytest.mark.parametrize(
    ("name", "more", "code"),
    [
        (NAME + NAME[:70], "", "agent.name-too-long"),
        ("pаypal", "", "attachment.name-deceptive"),  # the second letter is Cyrillic
        ("a", 'content = "\\u0001"\n', "envelope.unwritable-text"),
    ],
)
def test_a_refusal_of_the_package_builder_is_a_reason(
    sender: Office, name: str, more: str, code: str
) -> None:
    sender.drop(f"{name}.pdf", WHOLE)
    sender.drop(f"{name}.toml", FORM + more)
    sender.send(until=lambda: not sender.names("outbox"))
    assert code in text_of(sender, "rejected/*/ly-do.txt")


def test_a_key_that_is_away_is_told_beside_the_document(sender: Office) -> None:
    sender.drop("a.pdf", WHOLE)
    sender.drop("a.toml", FORM)
    agent = sender.agent

    def no_key() -> Signer:
        raise TokenUnavailableError(reason="–")

    with agent.open_spool() as spool, agent.create_client(spool) as client:
        way = OutboxSender(agent.settings, agent.places, spool, client, no_key)
        way.run_once(clock=0)
        way.run_once(clock=100)
    assert "key.token-unavailable" in text_of(sender, "outbox/*.chua-gui.txt")
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))


def test_what_is_on_its_way_for_long_has_a_note(
    sender: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("adapters.agent.sending.ATTACHMENT_WAIT_S", 0)
    sender.drop("a.pdf", WHOLE)
    sender.drop("a.toml", FORM)
    with sender.agent.open_sender() as way:
        assert [way.queue_outbox_items(clock=number * 100.0) for number in range(3)] == [1, 0, 0]
        assert "agent.sending" in text_of(sender, "outbox/*.chua-gui.txt")
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))


def test_too_much_is_refused_before_it_is_read(sender: Office) -> None:
    sender.drop("a.toml", FORM)
    with sender.drop("a.bin", b"").open("wb") as file:
        file.truncate(MAX_FILE_BYTES + 1)  # it takes no room on the disk
    for number in range(501):
        sender.drop(f"b/{number}.txt", b"x")
    sender.drop("b/b.toml", FORM)
    drops = [
        OutboxItem(name=name, paths=(form,), form=form, others=tuple(others))
        for name, form, others in (
            ("a", sender.home / "outbox/a.toml", [sender.home / "outbox/a.bin"]),
            ("b", sender.home / "outbox/b/b.toml", (sender.home / "outbox/b").glob("*.txt")),
        )
    ]
    agent = sender.agent
    jobs = [
        create_send_job(drop, agent.settings, agent.places, agent.signer, now=datetime.now(UTC))
        for drop in drops
    ]
    codes = [job.told.code for job in jobs if job.told]
    assert codes == ["agent.file-too-large", "attachment.too-many"]


def test_large_files_are_never_read_into_memory(
    sender: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    """What is over ``apart_bytes`` travels apart, and so does what is too much together."""
    monkeypatch.setattr("adapters.agent.compose._MAX_INLINE_BYTES", 12_000)
    sender.drop("a/a.toml", FORM)
    sizes = {"a.bin": 48 * 1024**2, "b.bin": 7_000, "c.bin": 6_000, "d.bin": 5_000}
    for name, size in sizes.items():
        with sender.drop(f"a/{name}", b"").open("wb") as file:
            file.truncate(size)
    form, others = sender.home / "outbox/a/a.toml", [sender.home / "outbox/a" / n for n in sizes]
    drop = OutboxItem(name="a", paths=(form, *others), form=form, others=tuple(others))
    agent = sender.agent
    jobs = []

    def create() -> None:
        for part in jobs.pop().parts if jobs else ():  # each run must store the files again
            (agent.places.bytes / part).unlink()
        now = datetime.now(UTC)
        jobs.append(create_send_job(drop, agent.settings, agent.places, agent.signer, now=now))

    assert measure_peak_bytes(create) < 8 * 1024**2
    job = jobs[0]
    kept = [(agent.places.bytes / part).stat().st_size for part in job.parts]
    assert kept == [7_000, 48 * 1024**2]
    assert job.sha256 is not None
    package = parse_package((agent.places.bytes / job.sha256).read_bytes(), attachments_apart=True)
    assert isinstance(package.envelope, DocumentEnvelope)
    assert [reference.attachment_name for reference in package.envelope.manifest] == list(sizes)
    assert [each.size_bytes for each in package.envelope.attachments] == [6_000, 5_000]
