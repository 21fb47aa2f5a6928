"""Two offices exchange, answer and change documents through their web mailboxes."""

from __future__ import annotations

import io
import json
import math
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime
from random import Random

import httpx
import pytest
from click.testing import CliRunner
from openpyxl import load_workbook

from cli import axis
from tests.adapters.agent.commands import UNSERVED, call
from tests.support.agent import FORM, is_done, jobs, open_office
from tests.support.documents import G22, H41
from tests.support.edxml import bare_document_bytes
from tests.support.installation import build
from tests.support.mailbox import (
    PDF,
    QUICK,
    ImpatientAgent,
    get_error,
    open_mailbox,
    parse,
    wait_for,
)
from tests.support.ports import free_port
from tests.support.random_text import compose_letters, make_text, read_element
from tests.support.running_axis import Running, add_tokens, gateway, notary, prepare_keys

pytestmark = pytest.mark.system


@pytest.fixture
def clerks(world, tmp_path):
    sender = open_office(tmp_path / "vpcp", world, G22, "vpcp", **QUICK)
    receiver = open_office(tmp_path / "nghean", world, H41, "nghean", **QUICK)
    with open_mailbox(sender.home) as first, open_mailbox(receiver.home) as second:
        yield first, second


def drop(clerk, name: str, content: bytes | str) -> None:
    """Put a file into the outbox at once. These agents do not wait for a file to settle."""
    (path := clerk.home / name).write_bytes(
        content.encode() if isinstance(content, str) else content
    )
    path.rename(clerk.home / "outbox" / name)


def get_id(path: str) -> str:
    return path.rpartition("/")[2]


def download_register(clerk, register: str) -> list[tuple]:
    period = {"from": "2020-01-01", "until": "2099-01-01"}
    response = clerk.http.get("/registers/file", params={"register": register, **period})
    return [row for sheet in load_workbook(io.BytesIO(response.content)) for row in sheet.values]


@pytest.mark.slow
def test_the_recipient_reads_the_text_that_was_sent_in_any_way(clerks, world):
    (sender, receiver), chance = clerks, Random(5)
    expected = {str(n): (make_text(chance), make_text(chance)) for n in range(1, 21)}
    for number, (subject, signer) in expected.items():
        form = {"number": f"{number}/QĐ-UBND", "subject": subject, "signer": signer}
        way = int(number) % 4
        if way == 0:
            preview = sender.draft(recipients=H41, sign=form.pop("number"), type_name="", **form)
            assert (
                parse(preview)
                .xpath("string(//*[@class='lead'])")
                .endswith(compose_letters(subject))
            )
            sender.confirm(preview).raise_for_status()
        elif way == 1:
            lines = [f"{k} = {json.dumps(v, ensure_ascii=False)}\n" for k, v in form.items()]
            drop(sender, f"{number}.pdf", PDF)
            drop(sender, f"{number}.toml", "".join(lines) + f'recipients = "{H41}"')
        elif way == 2:
            options = ["--from", G22, "--to", H41, *(f"--{k}={v}" for k, v in form.items())]
            drop(
                sender,
                f"{number}.edxml",
                CliRunner().invoke(axis, ["envelope", "new", *options]).stdout_bytes,
            )
        else:
            composed = httpx.post(
                f"{world.url}/v1/compose",
                json={"form": form | {"sender": G22, "recipients": [H41]}},
                headers={"authorization": f"Bearer {world.tokens['vpcp']}"},
                timeout=60,
            )
            drop(sender, f"{number}.edxml", composed.raise_for_status().content)
    inbox = receiver.home / "inbox"
    wait_for(lambda: len(list(inbox.iterdir())) == len(expected))  # each appears with its files
    read = {
        read_element(package, "CodeNumber"): [
            read_element(package, n) for n in ("Subject", "FullName")
        ]
        for package in (path.read_bytes() for path in inbox.glob("*/*.edxml"))
    }
    assert read == {number: list(map(compose_letters, texts)) for number, texts in expected.items()}
    assert {
        tuple(read_element(path.read_bytes(), name) for name in ("Type", "TypeName"))
        for path in inbox.glob("*/*.edxml")
    } == {("2", "Quyết định")}

    drop(sender, "cu.pdf", PDF)
    drop(sender, "cu.toml", FORM.replace("thử nghiệm", "thö nghiÖm"))
    (note,) = wait_for(lambda: list(sender.home.glob("sent/* cu/ket-qua.txt")))
    assert all(text in note.read_text("utf-8") for text in ("thö nghiÖm", "thử nghiệm"))


@pytest.mark.slow
def test_a_misdated_document_can_be_recalled(clerks):
    sender, _ = clerks
    options = ["--from", G22, "--to", H41, "--number=1/CV", "--subject=A", "--signer=B"]
    options += ["--date=2020-01-01", "--due=2020-02-02"]
    package = CliRunner().invoke(axis, ["envelope", "new", *options]).stdout_bytes
    drop(
        sender,
        "a.edxml",
        package.replace(b"2020/01/01", b"1900/01/01").replace(b"2020/02", b"9999/02"),
    )
    wait_for(lambda: list(sender.home.glob("sent/*")))
    entry = get_id(sender.wait_for_documents(1, "/outgoing")[0])
    (form,) = sender.page(f"/compose?action=recall&entry={entry}").xpath("//*[@id='compose']")
    preview = sender.http.post(form.action, data=dict(form.form_values()) | {"reason": "Sai ngày"})
    assert sender.confirm(preview).url.path.startswith("/outgoing/")


def test_the_folders_and_the_pages_show_the_same_state(clerks):
    sender, receiver = clerks
    subject = "<script>Đê điều</script>"
    urgent = sender.send(recipients=H41, subject=subject, priority="3", due_on="2099-01-31")
    receiver.wait_for_documents(1)
    drop(sender, "a.pdf", PDF)
    drop(sender, "a.toml", FORM)
    first, second = receiver.wait_for_documents(2)
    assert receiver.page("/compose").xpath("//@data-urgent") == [get_id(first)]
    assert receiver.list("/incoming", "DE dieu van phong") == [first]
    assert receiver.page(first).xpath("string(//p[@class='lead'])").endswith(subject)
    assert receiver.list("/incoming") == [second, first]  # the unread one now comes first

    receiver.post(f"{first}/status", code="03", number="41", handler="Phòng Kinh tế")
    receiver.post(f"{first}/status", code="03")
    assert receiver.page(first).xpath("//@data-status") == ["03"]
    (note,) = wait_for(lambda: list(receiver.home.glob("inbox/*15-BC*/trang-thai-03-da-gui.txt")))
    assert note.read_text("utf-8").endswith(": 41")
    taken = receiver.post(f"{second}/status", code="03", number="41")
    assert get_error(taken) == "agent.number-taken"
    assert (
        get_error(receiver.post(f"{second}/status", code="03", number="0"))
        == "agent.number-invalid"
    )
    (folder,) = receiver.home.glob("inbox/*7816*")
    (folder / "03.txt").write_text("")
    receiver.wait_for_state(second, "03")
    assert receiver.list("/incoming", "42") == [second]

    receiver.post(f"{first}/status", code="06")
    sender.wait_for_state(urgent, "06")
    (from_folder,) = sender.list("/outgoing", "7816")
    sender.wait_for_state(from_folder, "03")
    assert len(list(sender.home.glob("sent/*15-BC-UBND/van-ban.pdf"))) == 1
    assert [
        row[1] for row in download_register(receiver, "incoming") if row[1:2] in [(41,), (42,)]
    ] == [41, 42]
    assert sum(row[0] == "15/BC-UBND" for row in download_register(sender, "outgoing")) == 1


@pytest.mark.slow
def test_a_document_with_only_the_required_elements_is_registered_and_answered(clerks):
    sender, receiver = clerks
    drop(sender, "bare.edxml", bare_document_bytes(G22, H41))
    (incoming,) = receiver.wait_for_documents(1)
    assert receiver.page("/incoming").xpath("normalize-space(//tbody/tr/th/a)")
    assert [file.read_bytes() for file in receiver.home.glob("inbox/*/a.pdf")] == [b""]
    receiver.post(f"{incoming}/status", code="03", number="41")
    (outgoing,) = sender.wait_for_documents(1, "/outgoing")
    sender.wait_for_state(outgoing, "03")
    assert (41,) in [row[1:2] for row in download_register(receiver, "incoming")]


@pytest.mark.slow
def test_a_returned_document_comes_first_until_it_is_handled(clerks):
    sender, receiver = clerks
    returned = sender.send(recipients=H41)
    (incoming,) = receiver.wait_for_documents(1)
    newer = sender.send(recipients=H41, sign="16/BC-UBND")
    assert get_error(receiver.post(f"{incoming}/status", code="02")) == "agent.reason-required"
    receiver.post(f"{incoming}/status", code="02", comment="Gửi nhầm nơi nhận")
    sender.wait_for_state(returned, "02")
    assert sender.list("/outgoing") == [returned, newer]
    sender.post(f"{returned}/dismiss")
    assert sender.list("/outgoing") == [newer, returned]

    refused = sender.send(recipients="999.99.99.H99", sign="17/BC-UBND")
    sender.wait_for_state(refused, "unsent")
    again = sender.page(f"/compose?action=again&entry={get_id(refused)}")
    assert again.xpath("//input[@name='sign']/@value") == ["17/BC-UBND"]


@pytest.mark.slow
def test_changes_show_their_outcome_at_each_recipient(clerks):
    sender, receiver = clerks
    original = sender.send(recipients=f"{H41} {UNSERVED}", issued_on="2026-01-05")
    (incoming,) = receiver.wait_for_documents(1)
    sender.wait_for_state(original, "blocked", "delivered")
    receiver.page(incoming)
    about = {"entry": get_id(original), "reason": "Sai số liệu", "recipients": f"{H41} {UNSERVED}"}

    update = sender.send(action="update", files={"sua.pdf": PDF + b"\n"}, **about)
    request = receiver.wait_for_documents(2)[0]
    receiver.post(f"{request}/status", code="16", comment="Đã xử lý xong")
    sender.wait_for_state(update, "16", "blocked")

    recall = sender.send(action="recall", files={}, **about)
    sender.wait_for_state(recall, "pending", "stopped")
    request = receiver.wait_for_documents(3)[0]
    assert request in receiver.page(incoming).xpath("//*[@id='facts']//a/@href")
    receiver.post(f"{request}/status", code="15")
    wait_for(lambda: sorted(sender.states(recall)) == ["15", "stopped"])
    assert sender.states(original) == receiver.states(incoming) == ["recalled"]


def test_a_replacement_is_answered_and_registered(clerks):
    sender, receiver = clerks
    original = sender.send(recipients=H41)
    (incoming,) = receiver.wait_for_documents(1)
    sender.wait_for_state(original, "delivered")
    receiver.page(incoming)
    sent = sender.send(
        action="replace", entry=get_id(original), reason="Sai", recipients=H41, sign="18/BC"
    )
    replacement = receiver.wait_for_documents(2)[0]
    receiver.post(f"{replacement}/status", code="15")
    receiver.post(f"{replacement}/status", code="03")
    sender.wait_for_state(original, "replaced")
    assert (receiver.states(incoming), receiver.states(replacement)) == (["replaced"], ["03"])

    about = {"entry": get_id(sent), "reason": "Nhầm", "recipients": H41}
    sender.send(action="recall", files={}, **about)
    receiver.post(f"{receiver.wait_for_documents(3)[0]}/status", code="15")
    sender.wait_for_state(original, "delivered")
    assert receiver.states(incoming) == ["unregistered"]


@pytest.mark.slow
def test_a_recall_by_status_13_can_be_answered(clerks):
    sender, receiver = clerks
    original = sender.send(recipients=H41, issued_on="2026-01-05")
    (incoming,) = receiver.wait_for_documents(1)
    receiver.page(incoming)
    drop(
        sender,
        "thu-hoi.toml",
        f'status_code = "13"\nabout = [{{organ_id = "{H41}", code = "15/BC-UBND", '
        f'promulgation_date = "2026/01/05", document_id = "{G22},2026/01/05,15/BC-UBND"}}]',
    )
    request = receiver.wait_for_documents(2)[0]
    receiver.post(f"{request}/status", code="15")
    sender.wait_for_state(original, "recalled")


@pytest.mark.slow
def test_documents_queue_up_during_an_outage_and_are_sent_once(tmp_path, sqlite_engine, amqp_url):
    (tmp_path / "axis").mkdir()
    axis = build(tmp_path / "axis", sqlite_engine, amqp_url, now=datetime.now(UTC))
    prepare_keys(axis)
    port = free_port()
    world = Running(axis=axis, url=f"http://127.0.0.1:{port}", tokens=add_tokens(axis, "vpcp"))
    office = open_office(tmp_path / "vpcp", world, G22, "vpcp", **QUICK)
    with ExitStack() as stack:
        with gateway(axis, port):
            clerk = stack.enter_context(open_mailbox(office.home, ImpatientAgent))
            wait_for(lambda: clerk.page("/recipients?q=nghe+an").xpath("//@data-code"))
            wait_for((office.home / ".agent/codes").exists)
        wait_for(lambda: clerk.page("/incoming").xpath("//*[@id='outage']"))
        preview = clerk.draft(recipients=H41)
        with ThreadPoolExecutor(4) as pool:
            (page,) = set(pool.map(lambda _: clerk.confirm(preview).url.path, range(4)))
        assert clerk.states(page) == ["queued"]
        assert clerk.http.get(f"{page}/files/van-ban.pdf").content == PDF
        changed = clerk.upload(page.replace("outgoing", "drafts"), "van-ban.pdf", PDF)
        assert get_error(changed) == "agent.already-sent"
    with notary(axis), gateway(axis, port), open_mailbox(office.home) as clerk:
        clerk.wait_for_state(page, "moving")
        assert not clerk.page("/compose").xpath("//*[@id='outage']")
    assert [job.id for job in jobs(office)] == [get_id(page)]
    assert not list(office.home.glob(".agent/drafts/*"))


def test_statuses_keep_their_order_when_one_is_retried(sender, receiver):
    sender.drop("a.pdf", PDF)
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: sender.names("sent"))
    receiver.take(until=lambda: is_done(receiver))
    for code in ("03", "06"):
        call(None, "agent", "status", "7816/VPCP-TTĐT", code, "--folder", str(receiver.home))
    with receiver.agent.open_spool() as spool:
        (first,) = (job for job in jobs(receiver) if job.name == "03")
        spool.put(first, due=math.inf)
        receiver.send(until=lambda: jobs(receiver)[-1].state == "done")
        spool.retry_now()
    receiver.send(until=lambda: all(job.state == "done" for job in jobs(receiver)))
    assert [(job.name, job.told) for job in jobs(receiver)] == [
        ("06", None),
        ("03", None),
        ("01", None),
    ]


@pytest.mark.slow
def test_documents_from_before_the_registers_are_listed(world, tmp_path):
    sender = open_office(tmp_path / "vpcp", world, G22, "vpcp", **QUICK)
    receiver = open_office(tmp_path / "nghean", world, H41, "nghean", **QUICK)
    sender.drop("a.pdf", PDF)
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: sender.names("sent"))
    receiver.take(until=lambda: is_done(receiver))
    (receiver.only("inbox") / "03.txt").write_text("")
    receiver.send(until=lambda: [job.state for job in jobs(receiver)] == ["done", "done"])
    sender.take(until=lambda: list(sender.home.glob("sent/*/trang-thai-03-*.txt")))
    receiver.only("inbox").rename(tmp_path / "moved")
    for office in (sender, receiver):
        with office.agent.open_spool() as spool:
            for table in ("register", "register_link", "register_status"):
                spool.connection.execute(f"drop table {table}")
    with open_mailbox(sender.home) as clerk:
        clerk.wait_for_state(clerk.wait_for_documents(1, "/outgoing")[0], "03")
    with open_mailbox(receiver.home) as clerk:
        clerk.wait_for_state(clerk.wait_for_documents(1)[0], "03")
        assert clerk.list("/incoming", "7816 thu nghiem")
