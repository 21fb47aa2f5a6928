"""The agent follows the folders that staff rename or move."""

import shutil
import sys
from pathlib import Path

from adapters.agent.document_folders import find_job_folder
from adapters.agent.folders import AgentFolders
from adapters.agent.spool import SendJob
from tests.adapters.agent.commands import call
from tests.adapters.agent.exchanges import list_entries, receive, report, send_all
from tests.adapters.agent.outbox_files import WHOLE
from tests.support.agent import FORM, Office, jobs
from tests.support.mailbox import serve_offline, sign_in


def move(folder: Path, target: Path) -> Path:
    target.parent.mkdir(parents=True, exist_ok=True)
    return folder.rename(target)


def send(office: Office, form: str, content: bytes = WHOLE) -> None:
    office.drop("a.pdf", content)
    office.drop("a.toml", form)
    send_all(office)


def download_all(office: Office, page: str, direction: str) -> list[bytes]:
    with serve_offline(office.home), sign_in(office.home) as clerk:
        entries = list_entries(office, direction)
        return [clerk.http.get(f"/{page}/{each.id}/files/a.pdf").content for each in entries]


def test_pages_and_statuses_follow_moved_folders(sender: Office, receiver: Office) -> None:
    send(sender, FORM)
    received = move(*receive(receiver, 1), receiver.home / "inbox/2026/tháng 3/đê điều")
    sent = move(original := sender.only("sent"), sender.home / "lưu trữ/đê điều")
    send(sender, FORM.replace("7816", "2"), second := WHOLE.replace(b"xx", b"yy"))
    assert sender.only("sent") == original  # another document has taken the name
    send(sender, FORM.replace("H41", "H99"), refused := WHOLE.replace(b"xx", b"zz"))
    move(sender.only("rejected"), original / "dropped here by accident")
    assert download_all(sender, "outgoing", "out") == [WHOLE, second, refused]

    (received / "03.txt").touch()
    with receiver.agent.open_sender() as worker:
        assert worker.queue_outbox_items() == 1
        received = move(received, receiver.home / "inbox/xong")  # while the status waits
        assert worker.queue_outbox_items() == 0
    send_all(receiver)
    assert [path.name for path in received.glob("*03*.txt")] == ["trang-thai-03-da-gui.txt"]
    (received / "thong-tin.txt").unlink()
    report(receiver, received, "04")
    assert (
        call(None, "agent", "status", "xong", "05", "--folder", str(receiver.home)).exit_code == 0
    )
    assert sorted(job.name for job in jobs(receiver)) == ["01", "03", "04", "05"]
    assert download_all(receiver, "incoming", "in") == [WHOLE]
    sender.take(until=lambda: any(sent.glob("trang-thai-04-*.txt")))
    assert not any(original.glob("trang-thai-*"))


def test_no_link_and_no_copy_in_the_outbox_stands_for_a_folder(tmp_path: Path) -> None:
    (places := AgentFolders(tmp_path / "agent")).prepare()
    job = SendJob(id="1", name="a", state="done", package_id="1", sha256="a" * 64, target="a")
    (outside := tmp_path / "outside/a").mkdir(parents=True)
    (outside / "ket-qua.txt").write_text(f"SHA-256: {job.sha256}")
    shutil.copytree(outside, places.outbox / "a")
    if sys.platform != "win32":  # links need a privilege there
        (places.sent / "a").symlink_to(outside)
        (places.sent / "b").symlink_to(outside.parent)
    assert find_job_folder(places, job) is None
    returned = move(outside, places.sent / "c")
    assert find_job_folder(places, job) == returned
