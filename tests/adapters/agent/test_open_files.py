"""Files that other Windows programs keep open do no harm, and work continues when they close."""

from __future__ import annotations

import ctypes
import hashlib
import json
import mimetypes
import socket
import stat
import struct
import subprocess
import sys
import threading
import zipfile
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest

from adapters.agent import daily_backup
from adapters.agent.notes import is_note, sync_outbox_notes
from adapters.agent.reporting import find_delivery
from adapters.agent.spool import SpooledDelivery
from adapters.tools.signed_pdfs import create_pdf
from axis import durable
from axis.delivery.transport.states import DeliveryEvent
from axis.envelope.package import parse_package
from tests.adapters.agent.exchanges import (
    end_delivery,
    find_waiting,
    receive,
    send_all,
    sign,
    submit,
    track,
)
from tests.adapters.agent.outbox_files import WHOLE, text_of
from tests.support.agent import FORM, Office, is_done, jobs
from tests.support.documents import document
from tests.support.mailbox import get_error, serve_offline, sign_in, wait_for_link

pytestmark = pytest.mark.skipif(sys.platform != "win32", reason="needs the file locks of Windows")

SHARE_NOTHING, SHARE_READ = 0, 1
OTHER_FORM = FORM.replace("7816", "7817")


@contextmanager
def hold(path: Path, share: int = SHARE_READ):
    """Keep a file open for reading and writing. By default, others may only read it."""
    kernel = ctypes.WinDLL("kernel32", use_last_error=True)
    kernel.CreateFileW.restype = ctypes.c_ssize_t
    read_write, open_existing = ctypes.c_uint32(0xC0000000), 3
    handle = kernel.CreateFileW(str(path), read_write, share, None, open_existing, 0, None)
    assert handle != -1, ctypes.WinError(ctypes.get_last_error())
    try:
        yield ctypes.c_void_p(handle)
    finally:
        kernel.CloseHandle(ctypes.c_void_p(handle))


@contextmanager
def open_in_word(path: Path):
    """Open a file with an unreadable owner file, and with Office's lock on a range of bytes."""
    (owner := path.with_name(f"~${path.name[2:]}")).write_bytes(b"\x03Thu")
    with hold(path) as handle, hold(owner, SHARE_NOTHING):
        assert ctypes.WinDLL("kernel32").LockFile(handle, 0x7FFFFF00, 0, 0x100, 0)
        yield
    owner.unlink()


def list_problems(office: Office) -> list[str]:
    return [job.told.code for job in jobs(office) if job.told]


def count_sent(office: Office, system: str = "vpcp") -> int:
    with office.world.client(system) as client:
        return len(list(client.sent()))


def send_another_letter(office: Office) -> None:
    office.drop("khác.pdf", WHOLE)
    form = office.drop("khác.toml", OTHER_FORM)
    office.send(until=lambda: not form.exists())


def test_a_letter_that_is_open_in_word_is_sent_once_and_removed_after_it_closes(sender):
    sender.drop("Tờ trình/mẫu.toml", FORM)
    sender.drop("Tờ trình/phụ lục/a.pdf", WHOLE)
    letter = sender.drop("Tờ trình/tờ trình.doc", "nội dung")
    with open_in_word(letter):
        sender.send(until=lambda: list_problems(sender) == ["agent.file-in-use"])
        send_another_letter(sender)
    send_all(sender)
    assert (count_sent(sender), list_problems(sender), sender.names("rejected")) == (2, [], [])
    assert text_of(sender, "sent/*/tờ trình.doc") == "nội dung"
    assert not list(sender.home.glob("sent/*/~*"))


def test_a_letter_that_is_edited_after_it_was_sent_is_kept_and_not_sent_again(sender):
    sender.drop("báo cáo.toml", FORM)
    with open_in_word(letter := sender.drop("báo cáo.doc", "bản 1")):
        sender.send(until=lambda: list_problems(sender) == ["agent.file-in-use"])
    letter.write_bytes("bản 2".encode())
    sender.send(until=lambda: "báo cáo.chua-gui.txt" in sender.names("outbox"))
    assert [text_of(sender, f"{where}/*.doc") for where in ("sent/*", "outbox")] == [
        "bản 1",
        "bản 2",
    ]
    assert count_sent(sender) == 1


@pytest.mark.parametrize("locked", ["a/phụ lục.pdf", "a/mẫu.txt", "gói.edxml"])
def test_a_locked_letter_waits_and_is_then_sent_whole(sender, locked):
    if locked.endswith(".edxml"):
        sender.drop(locked, sign(sender.world, document(1)))
    else:
        for name, content in {"mẫu.txt": FORM, "chính.pdf": WHOLE, "phụ lục.pdf": WHOLE}.items():
            sender.drop(f"a/{name}", content)
    with sender.agent.open_sender() as worker:  # one scanner sees it locked and unlocked

        def work(until) -> None:
            sender._until(lambda _: worker.run_once(clock=next(clock)), until, 60)

        clock = iter(range(0, 10**9, 100))
        with hold(sender.home / "outbox" / locked, SHARE_NOTHING):
            sender.drop("khác.pdf", WHOLE)
            form = sender.drop("khác.toml", OTHER_FORM)
            # The other letter can leave in the first scan, before the note is due.
            work(lambda: not form.exists() and any(sender.home.glob("outbox/*.chua-gui.txt")))
            assert (count_sent(sender), sender.names("rejected")) == (1, [])
            assert "agent.unreadable" in text_of(sender, "outbox/*.chua-gui.txt")
        work(lambda: not sender.names("outbox"))
    assert (count_sent(sender), sender.names("rejected")) == (2, [])
    for package in sender.home.glob("sent/* a/*.edxml"):
        assert len(parse_package(package.read_bytes()).envelope.manifest) == 2


def test_a_read_only_letter_leaves_the_outbox(sender):
    sender.drop("a.toml", FORM)
    sender.drop("a.pdf", WHOLE).chmod(stat.S_IREAD)
    send_all(sender)
    assert count_sent(sender) == 1


def test_a_locked_note_that_was_filled_in_is_not_taken_for_the_agents_own(tmp_path):
    (note := tmp_path / "a.chua-gui.txt").write_bytes(FORM.encode())
    with hold(note, SHARE_NOTHING):
        assert not is_note(note)
        sync_outbox_notes(tmp_path, {"a": b"why"})
    assert note.read_bytes() == FORM.encode()


def test_open_results_are_updated_after_they_close(sender, world):
    send_another_letter(sender)
    delivery, result = find_waiting(world, "nghean"), sender.only("sent") / "ket-qua.txt"
    with world.client("nghean") as client:
        client.fetch(delivery)
        end_delivery(world, delivery, DeliveryEvent.EXPIRE)
        before = result.read_bytes()
        with hold(result):
            track(sender)
        assert result.read_bytes() == before
        track(sender)
        assert result.read_bytes() != before
        client.confirm(delivery)
    with hold(sender.only("rejected") / "ly-do.txt"):
        track(sender, hours=2)
    track(sender, hours=4)
    assert (sender.names("rejected"), list_problems(sender)) == ([], [])
    assert not list(result.parent.glob(".*"))


def test_an_open_status_file_is_reported_once(receiver, world):
    submit(world, sign(world, document()))
    (folder,) = receive(receiver, 1)
    for code in ("03", "05"):
        (folder / f"{code}.txt").write_bytes(b"ok")
    with hold(folder / "03.txt"), hold(next(folder.glob("*.pdf"))):
        receiver.send(until=lambda: not (folder / "05.txt").exists())
        receiver.send(until=lambda: list_problems(receiver) == ["agent.file-in-use"])
    send_all(receiver)
    assert (count_sent(receiver, "nghean"), list(folder.glob("0*"))) == (3, [])
    with receiver.agent.open_spool() as spool:
        assert find_delivery(spool, str(folder)).target == folder.name


def test_open_information_is_rewritten_after_it_closes(sender, receiver, caplog):
    send_another_letter(sender)
    (folder,) = receive(receiver, 1)
    (information := folder / "thong-tin.txt").write_bytes(b"outdated")
    with hold(information):
        receiver.take(until=lambda: "could not update the information file" in caplog.text)
    receiver.take(until=lambda: information.read_bytes() != b"outdated")


def test_a_spooled_package_that_is_being_read_does_not_become_a_problem(sender, receiver, world):
    body = sign(world, document())
    sender.drop("a.edxml", body)
    name = hashlib.sha256(body).hexdigest()
    with sender.agent.open_sender() as worker:
        assert worker.queue_outbox_items() == 1
    with (sender.agent.places.bytes / name).open("rb"):  # as the backup does
        send_all(sender)
    assert list_problems(sender) == []
    (saved := receiver.agent.places.bytes / name).write_bytes(body)

    def list_errors() -> list[str]:
        with receiver.agent.open_spool() as spool:
            return [each.told.code for each in spool.list_all(SpooledDelivery) if each.told]

    with saved.open("rb"):
        receiver.take(until=lambda: list_errors() == ["agent.file-in-use"])
    receiver.take(until=lambda: is_done(receiver))
    assert (list_errors(), len(receiver.names("inbox"))) == ([], 1)


def test_a_replacement_waits_for_a_reader_but_not_forever(tmp_path, monkeypatch):
    (path := tmp_path / "a").write_bytes(b"old")
    with path.open("rb") as reader:
        with pytest.raises(PermissionError):
            durable.write_durably(path, b"new")
        assert (list(tmp_path.iterdir()), reader.read()) == ([path], b"old")
        monkeypatch.setattr(durable.time, "sleep", lambda _: reader.close())
        durable.write_durably(path, b"new")
    assert path.read_bytes() == b"new"


def test_a_backup_succeeds_while_documents_and_an_old_backup_are_open(tmp_path):
    (disk := tmp_path / "ổ USB").mkdir()
    start = datetime(2020, 1, 1, 1, tzinfo=UTC)
    with serve_offline(tmp_path / "a") as agent, agent.open_spool() as spool:

        def back_up(day: int) -> str | None:
            at = start + timedelta(days=day)
            daily_backup.back_up_if_due(agent, spool, at, threading.Event())
            return getattr(daily_backup.find_backup_problem(agent, spool, at), "code", None)

        daily_backup.choose_backup_folder(agent, spool, str(disk))
        letter, scan = agent.places.outbox / "tờ trình.doc", agent.places.outbox / "quét.pdf"
        letter.write_bytes(b"letter")
        scan.write_bytes(b"scan")
        with open_in_word(letter), hold(scan, SHARE_NOTHING):
            assert back_up(0) == "agent.backup-skipped"
        (first,) = disk.iterdir()
        with zipfile.ZipFile(first) as archive:
            assert archive.read("outbox/tờ trình.doc") == b"letter"
            assert json.loads(archive.read("backup.json"))["skipped"] == ["outbox/quét.pdf"]
            assert [back_up(day) for day in range(1, 9)] == [None] * 8
        assert len(list(disk.iterdir())) == 8
        assert back_up(9) is None
        assert (len(list(disk.iterdir())), first.exists()) == (7, False)


def test_the_mailbox_explains_a_locked_file_and_outlasts_reset_connections(tmp_path):
    with serve_offline(tmp_path), sign_in(tmp_path) as clerk:
        draft = clerk.draft(recipients="H14").url.path.removesuffix("/preview")
        for _ in range(20):
            with socket.create_connection(("127.0.0.1", clerk.http.base_url.port)) as early:
                early.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("hh", 1, 0))
        assert wait_for_link(tmp_path)  # it makes a new connection
        with hold(next(tmp_path.glob(".agent/drafts/*/fields.json")), SHARE_NOTHING):
            assert get_error(clerk.http.get(draft)) == "agent.file-in-use"
        assert clerk.http.get(draft).is_success


def test_the_registry_does_not_change_the_type_of_a_pdf(sender, monkeypatch):
    mimetypes.init()
    monkeypatch.setitem(mimetypes.types_map, ".pdf", "application/x-viewer")  # read from there
    send_another_letter(sender)
    package = parse_package(next(sender.home.glob("sent/*/*.edxml")).read_bytes())
    assert [each.content_type for each in package.envelope.manifest] == ["application/pdf"]


def test_a_pdf_is_checked_without_a_console(tmp_path):
    program = """
import pathlib, sys
from adapters.agent import folders, settings, signature_check
assert sys.stdout is sys.stderr is None
path = pathlib.Path(sys.argv[1])
own = settings.AgentSettings(url="https://axis.invalid", office="H41")
report = signature_check.check_attachment(path, own, folders.AgentFolders(path.parent))
sys.exit(report.status != "unsigned")
"""
    (path := tmp_path / "Báo cáo.pdf").write_bytes(create_pdf("Báo cáo"))
    command = [Path(sys.executable).with_name("pythonw.exe"), "-c", program, path]
    subprocess.run(command, check=True, creationflags=subprocess.DETACHED_PROCESS)
