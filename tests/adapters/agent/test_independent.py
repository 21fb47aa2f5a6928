"""Status request files next to documents of any age, and errors that do not stop other work."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from adapters.agent.folders import AgentFolders
from adapters.agent.reporting import find_delivery, scan_status_files
from adapters.agent.retry import is_permanent_error
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.client.errors import ProblemError
from adapters.client.problem import ProblemDetails
from axis.envelope.values import StatusCode
from tests.support.agent import FORM, Office, is_done, jobs
from tests.support.documents import G22, document, package
from tests.support.running_axis import Running, proxy_without_axis

SHA256 = "ab" * 32


@pytest.fixture
def places(tmp_path: Path) -> AgentFolders:
    found = AgentFolders(tmp_path)
    found.prepare()
    return found


def asked(places: AgentFolders, spool: AgentSpool) -> list[tuple[str, StatusCode]]:
    found = scan_status_files(places, spool, now_s=time.time() + 60, settle_s=2)
    return [(delivery.id, code) for delivery, code, _, _ in found]


def test_a_status_beside_an_old_document_is_read(places: AgentFolders) -> None:
    folder = places.inbox / "2026-11-20 G22 7816-VPCP"
    folder.mkdir()
    (folder / "06.txt").write_text("đã xong", encoding="utf-8")
    with AgentSpool(places.state / "spool.db") as spool:
        with spool.transaction():
            about = {"sign": "7816/VPCP"}
            spool.put(SpooledDelivery(id="first", state="done", target=folder.name, about=about))
            for number in range(1200):
                spool.put(SpooledDelivery(id=f"later {number}", state="done"))
        assert asked(places, spool) == [("first", StatusCode.COMPLETED)]
        assert find_delivery(spool, "7816/VPCP").id == "first"


def test_a_status_file_without_a_document_is_told_why(places: AgentFolders) -> None:
    (places.inbox / "khác").mkdir()
    files = [places.inbox / "03.txt", places.inbox / "khác/06.txt"]
    for file in files:
        file.write_text("x", encoding="utf-8")
    with AgentSpool(places.state / "spool.db") as spool:
        assert asked(places, spool) == []
        for file in files:
            text = file.with_name(f"trang-thai-{file.stem}-bi-tu-choi.txt")
            assert "agent.status-file" in text.read_text(encoding="utf-8-sig")
            text.write_text("đã đọc", encoding="utf-8")
        assert asked(places, spool) == []
    assert (places.inbox / "trang-thai-03-bi-tu-choi.txt").read_text(encoding="utf-8") == "đã đọc"


def test_a_clerk_may_rename_the_folder_and_an_attachment_reports_nothing(
    sender: Office, receiver: Office
) -> None:
    sender.drop("03.txt", "không phải trạng thái")
    sender.drop("03.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))
    receiver.take(until=lambda: is_done(receiver))
    came = receiver.only("inbox")
    assert (came / "03 (2).txt").read_text(encoding="utf-8") == "không phải trạng thái"
    renamed = came.rename(came.with_name("của phòng tôi"))
    (renamed / "03.txt").write_text("vào sổ", encoding="utf-8")
    receiver.send(until=(renamed / "trang-thai-03-da-gui.txt").exists)
    assert sorted(job.name for job in jobs(receiver)) == ["01", "03"]


def test_a_status_about_a_status_is_told_why(sender: Office, receiver: Office) -> None:
    sender.drop("a.edxml", package(document(1)))
    sender.send(until=lambda: bool(sender.names("sent")))
    (shown,) = (sender.home / "sent").iterdir()
    shown.rename(sender.home.parent / "elsewhere")  # so that the status gets its own folder
    receiver.take(until=lambda: is_done(receiver))
    receiver.send(until=lambda: all(job.state == "done" for job in jobs(receiver)))
    sender.take(until=lambda: bool(sender.names("inbox")))
    status = sender.only("inbox")
    (status / "03.txt").write_text("", encoding="utf-8")
    told = status / "trang-thai-03-bi-tu-choi.txt"
    sender.send(until=told.exists)
    assert "agent.not-a-document" in told.read_text(encoding="utf-8-sig")


def test_what_fails_in_a_way_that_nobody_foresaw_hinders_no_other(
    sender: Office, receiver: Office
) -> None:
    with sender.agent.open_spool() as spool:  # its bytes are missing
        spool.put(SendJob(id="broken", name="hỏng", sha256=SHA256))
    sender.drop("a.edxml", package(document(1)))
    sender.send(until=lambda: bool(sender.names("sent")) and not sender.names("outbox"))
    with sender.agent.open_spool() as spool:
        broken = spool.find(SendJob, "broken")
    assert broken is not None
    assert (broken.state, broken.tries > 0) == ("ready", True)
    with receiver.agent.open_spool() as spool:  # its data are invalid
        spool.put(SpooledDelivery(id="broken"))
    receiver.take(until=lambda: bool(receiver.names("inbox")))


def test_a_404_that_is_not_an_axis_ends_no_delivery(receiver: Office) -> None:
    settings = receiver.home / "agent.toml"
    text = settings.read_text(encoding="utf-8")
    delivery = SpooledDelivery(id="0" * 32, state="agreed", facts={"sha256": SHA256})
    with receiver.agent.open_spool() as spool:
        spool.put(delivery)
        with proxy_without_axis() as url:
            settings.write_text(text.replace(receiver.world.url, url), encoding="utf-8")
            with receiver.agent.open_receiver() as taking:
                assert taking.settle() == 0
        found = spool.find(SpooledDelivery, delivery.id)
    assert found is not None
    assert (found.state, found.tries) == ("agreed", 1)


def test_what_the_axis_offers_again_is_taken_again(receiver: Office, world: Running) -> None:
    with world.client("vpcp") as client:
        client.submit(world.axis.sign(G22, package(document(1))))
        (sent,) = client.sent()
    with receiver.agent.open_spool() as spool:  # it was set aside when we fetched it
        spool.put(SpooledDelivery(id=str(sent.recipients[0].delivery_id), state="gone"))
    receiver.take(until=lambda: is_done(receiver))
    assert len(receiver.names("inbox")) == 1


@pytest.mark.parametrize(
    ("status", "code", "final"),
    [
        (422, "schema.missing-element", True),
        (413, "http.body-too-large", True),
        (413, "", False),  # a proxy's own limit
        (400, "http.cut-off", False),  # the connection broke
        (401, "access.denied", False),
    ],
)
def test_only_an_answer_of_the_axis_about_a_package_refuses_it(
    status: int, code: str, final: bool
) -> None:
    assert is_permanent_error(ProblemError(ProblemDetails(status=status, code=code))) is final
