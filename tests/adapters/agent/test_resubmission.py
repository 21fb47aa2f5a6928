"""After a restore of the axis, each document arrives once or is reported as lost to its sender."""

from __future__ import annotations

import hashlib
import json
import os
import random
import shutil
from collections.abc import Callable
from contextlib import ExitStack, suppress
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest

from adapters.agent.spool import AgentSpool
from adapters.agent.web.progress import load_outgoing_progress
from axis.envelope.values import BusinessType, StatusCode
from axis.errors import AxisError
from axis.operations.backup.drill import record_drill
from axis.proxy import ISOLATION
from tests.adapters.agent.commands import call
from tests.adapters.agent.exchanges import (
    build_change,
    list_entries,
    read_incoming,
    receive,
    report,
    send_all,
    sign,
    track,
)
from tests.adapters.agent.local_eoffice import SETTINGS, until, working
from tests.adapters.agent.outbox_files import WHOLE, text_of
from tests.adapters.agent.test_backup import list_problems, lose_and_restore, save
from tests.adapters.agent.test_tracking import list_codes
from tests.support.agent import FORM, Office, jobs, open_office, states
from tests.support.documents import G22, H41, document, package, status
from tests.support.mailbox import serve_offline, sign_in
from tests.support.restorable_axis import (
    RestorableAxis,
    dismiss,
    list_lost_documents,
    list_unrepaired_systems,
    lose_content,
    state_gap,
    world,
)
from tests.support.running_axis import add_tokens, axis

__all__ = ["axis", "world"]

LARGE = WHOLE.replace(b"x" * 3000, b"y" * 20_000)


@pytest.fixture
def sender(tmp_path: Path, world: RestorableAxis) -> Office:
    return open_office(tmp_path / "vpcp", world, G22, "vpcp", apart_bytes=10_000)


def drop_letter(office: Office, number: int, content: bytes = WHOLE) -> None:
    office.drop(f"{number}.pdf", content)
    office.drop(f"{number}.toml", FORM.replace("7816", str(number)))


def send_letter(office: Office, number: int, content: bytes = WHOLE) -> None:
    drop_letter(office, number, content)
    send_all(office)


def list_accepted(world: RestorableAxis, system: str) -> list[str]:
    """Return the digests of the packages that the axis has from a system, oldest first."""
    with world.client(system) as client:
        return [each.sha256 for each in client.sent() if each.state == "accepted"][::-1]


def list_states(world: RestorableAxis, system: str) -> set[str]:
    with world.client(system) as client:
        return {state for each in client.sent() for state in each.recipient_states}


def read_outgoing(office: Office) -> list[list[str]]:
    """Return the states that the mailbox shows for each sent package."""
    track(office)
    with office.agent.open_spool() as spool:
        return [list(load_outgoing_progress(spool, e).counts) for e in list_entries(office, "out")]


def read_proofs(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*.tlog-proof")}


class PowerCut(BaseException):
    """Ends an agent between two writes."""


def work(offices: list[Office], *, until: Callable[[], bool], seed: int = 0) -> None:
    """Run the agents' steps in a random order, with power cuts, until all work is done."""
    chance, put = random.Random(seed), AgentSpool.put

    def put_or_fail(spool: AgentSpool, *values, **options) -> None:
        if chance.random() < 0.1:
            raise PowerCut
        put(spool, *values, **options)

    def step(_: int) -> None:
        agent, kind = chance.choice(offices).agent, chance.randrange(3)
        with pytest.MonkeyPatch.context() as patch, suppress(PowerCut, AxisError):
            patch.setattr(AgentSpool, "put", put_or_fail)
            with (agent.open_sender, agent.open_receiver, agent.open_tracker)[kind]() as worker:
                worker.check(datetime.now(UTC)) if kind == 2 else worker.run_once()

    def has_ended() -> bool:
        found = {s for each in offices for s in (*states(each), *(j.state for j in jobs(each)))}
        return found == {"done"} and until()

    offices[0]._until(step, has_ended, 60)


@pytest.mark.slow
@pytest.mark.parametrize("whole_home", [True, False])
def test_everything_is_resubmitted_in_order_and_nothing_is_filed_twice(
    world: RestorableAxis, sender: Office, receiver: Office, whole_home: bool
) -> None:
    send_letter(sender, 1)  # the backup has this letter, but not its fetch
    world.back_up()
    report(receiver, *receive(receiver, 1), "03")
    send_letter(sender, 2, LARGE)
    (moved,) = receive(receiver, 2)
    report(receiver, moved, "03", "04")
    for count, envelope in enumerate((document(), build_change(BusinessType.UPDATE)), 3):
        sender.drop("a.edxml", sign(world, envelope))
        send_all(sender)
        (update,) = receive(receiver, count)
    report(receiver, update, "15")
    send_letter(sender, 3)  # it has a receipt, and nobody has fetched it
    shutil.move(moved, receiver.home / "archive")
    with sender.agent.open_spool() as spool:  # the office's clock was wrong
        spool.connection.execute(
            "update job set value = cast(json_set(cast(value as text), '$.made_at', "
            "'2001-01-01T00:00:00+00:00') as blob) where rowid = 2"
        )
    sent, reported = list_accepted(world, "vpcp"), list_accepted(world, "nghean")
    filed, proofs = read_incoming(receiver), read_proofs(sender.home.parent / "vpcp")
    proofs |= read_proofs(receiver.home)

    world.restore(whole_home=whole_home)
    drop_letter(sender, 4)
    sender.send(until=lambda: list_codes(sender) == ["agent.axis-stopped"])
    track(sender)
    assert "agent.package-unknown" in text_of(sender, "sent/* 3/ket-qua.txt")
    assert sender.names("rejected")

    world.resume()
    receiver.send(until=lambda: "agent.status-waits" in list_codes(receiver))
    work(
        [sender, receiver],
        seed=whole_home,
        until=lambda: (
            list_states(world, "vpcp") == list_states(world, "nghean") == {"confirmed"}
            and len(list_accepted(world, "nghean")) == len(reported) + 2
            and list_unrepaired_systems(world.axis) == {"khac"}
        ),
    )
    assert [digest for digest in list_accepted(world, "vpcp") if digest in sent] == sent
    assert set(reported) < set(list_accepted(world, "nghean"))
    assert read_incoming(receiver) == [*filed, *[("new", "unread", None)] * 2]
    assert len(receiver.names("inbox")) == 5
    assert len(sender.names("sent")) == 6
    assert proofs.items() < (read_proofs(sender.home) | read_proofs(receiver.home)).items()
    (folder,) = sender.home.glob("sent/* 3")
    assert set(read_proofs(folder)) - set(proofs)
    track(sender)
    assert "agent.package" not in text_of(sender, "sent/* 3/ket-qua.txt")
    assert list_codes(sender) == list_codes(receiver) == list_lost_documents(world.axis) == []
    assert sender.names("rejected") == receiver.names("rejected") == []


def test_a_package_and_its_attachment_are_resubmitted_from_a_moved_folder(
    world: RestorableAxis, sender: Office
) -> None:
    world.back_up()
    send_letter(sender, 1, LARGE)
    original = sender.only("sent")
    (year := sender.home / "sent/2026").mkdir()
    before = read_proofs(original.rename(year / "báo cáo"))
    shutil.rmtree(sender.home / ".agent/copies")
    world.restore(whole_home=True)
    send_all(sender)
    world.resume()
    sender.send(until=lambda: "vpcp" not in list_unrepaired_systems(world.axis))
    send_all(sender)
    assert list_accepted(world, "vpcp") == [job.sha256 for job in jobs(sender)]
    assert sender.names("sent") == ["2026"]
    assert read_proofs(year).keys() > before.keys()


def test_a_package_that_cannot_be_resubmitted_is_reported_to_the_clerk_and_the_operator(
    world: RestorableAxis, sender: Office
) -> None:
    world.back_up()
    for number, content in enumerate((WHOLE, LARGE, WHOLE, WHOLE), 1):
        send_letter(sender, number, content)
    digests = [job.sha256 for job in reversed(jobs(sender))]
    # 1 has no copy, 2 has lost its attachment, 3 is only in sent, and 4 only among the copies.
    next(sender.home.glob("sent/* 1/*.edxml")).write_bytes(b"changed")
    next(sender.home.glob("sent/* 2/2.pdf")).unlink()
    shutil.rmtree(next(sender.home.glob("sent/* 4")))
    for digest in digests[0], digests[2]:
        os.utime(sender.home / ".agent/copies" / str(digest), (0, 0))
    send_all(sender)
    assert sorted(sender.names(".agent/copies")) == sorted(digests[1::2])
    world.restore(whole_home=True)
    send_all(sender)
    world.resume()
    sender.send(until=lambda: "vpcp" not in list_unrepaired_systems(world.axis))
    send_all(sender)
    track(sender)
    assert list_accepted(world, "vpcp") == digests[2:]
    lost = [name.partition(" ")[0] for name in list_lost_documents(world.axis)]
    assert lost == ["1/VPCP-TTĐT", "2/VPCP-TTĐT"]
    assert list_codes(sender) == ["agent.package-lost"] * 2
    assert AxisError("agent.no-copy").refusal.text("vi") in text_of(sender, "sent/* 1/ket-qua.txt")
    for number in 1, 2:
        assert "agent.package-lost" in text_of(sender, f"sent/* {number}/ket-qua.txt")
        assert "agent.package-lost" in text_of(sender, f"rejected/* {number} - */ly-do.txt")
    assert read_outgoing(sender) == [["failed"]] * 2 + [["moving"]] * 2


@pytest.mark.slow
@pytest.mark.parametrize("order", ["axis first", "mailbox first", "backup after the gap"])
def test_a_period_that_both_the_mailbox_and_the_axis_have_lost_is_reported(
    world: RestorableAxis, sender: Office, order: str
) -> None:
    world.back_up()
    file = save(sender.home)
    send_letter(sender, 33)
    if order == "mailbox first":
        lose_and_restore(sender.home, file)
    with world.client("khac") as witness:  # the restored mailbox has no later checkpoint
        witness.checkpoint()
        world.restore(whole_home=True)
        assert witness.recovery().is_stopped
    world.resume()
    sender.send(until=lambda: "vpcp" not in list_unrepaired_systems(world.axis))
    has_overlap = order != "backup after the gap"
    if order != "mailbox first":
        lose_and_restore(sender.home, file if has_overlap else save(sender.home))
    for _ in range(2):
        send_all(sender)
    assert len(list_lost_documents(world.axis)) == has_overlap
    listed = call(None, "agent", "list", "--folder", str(sender.home)).stderr
    assert (AxisError("agent.restored-gap").refusal.hint("en") in listed) == has_overlap
    with serve_offline(sender.home), sign_in(sender.home) as clerk:
        clerk.post("/registers/numbers", year="2026", incoming="1", outgoing="34")
        assert ("agent.restored-gap" in list_problems(clerk)) == has_overlap
        clerk.post("/backup/warnings")
        send_all(sender)
        assert "agent.restored-gap" not in list_problems(clerk)


@pytest.mark.slow
def test_a_lost_status_is_not_called_a_document(
    world: RestorableAxis, sender: Office, receiver: Office
) -> None:
    send_letter(sender, 1)
    world.back_up()
    receive(receiver, 1)
    shutil.rmtree(receiver.home / ".agent/copies")
    world.restore(whole_home=True)
    send_all(receiver)
    world.resume()
    send_all(receiver)
    track(receiver)
    assert "agent.status-lost" in text_of(receiver, "rejected/*/ly-do.txt")
    assert list_lost_documents(world.axis)[0].startswith("trạng thái 01 [1/VPCP-TTĐT]")


def test_missing_content_is_explained_to_the_clerk(
    world: RestorableAxis, sender: Office, receiver: Office
) -> None:
    send_letter(sender, 1)
    lose_content(world, [jobs(sender)[0].sha256])
    receiver.take(until=lambda: list_codes(receiver) == ["body.missing"])
    listed = call(None, "agent", "list", "--json", "--folder", str(receiver.home)).stdout
    assert json.loads(listed)["text"] == AxisError("agent.content-missing").refusal.text("vi")


@pytest.mark.parametrize("is_resumable", [False, True])
def test_lost_content_is_resubmitted_without_a_gap(
    world: RestorableAxis, sender: Office, receiver: Office, monkeypatch, is_resumable: bool
) -> None:
    if is_resumable:
        monkeypatch.setattr("adapters.client.flows.MAX_SINGLE_UPLOAD_BYTES", 0)
    send_letter(sender, 1, LARGE)
    receive(receiver, 1)
    digests = [job.sha256 for job in (*jobs(sender), *jobs(receiver))]
    digests.append(hashlib.sha256(LARGE).hexdigest())
    lose_content(world, digests)
    for office in sender, receiver:
        send_all(office)
    assert all(world.axis.bodies.has(bytes.fromhex(str(digest))) for digest in digests)
    assert (len(sender.names("sent")), list_codes(sender), list_codes(receiver)) == (1, [], [])


def test_lost_content_does_not_bring_a_recalled_letter_back(
    world: RestorableAxis, sender: Office
) -> None:
    letter = sign(world, document())
    for signed in letter, sign(world, build_change(BusinessType.RECALL)):
        sender.drop("a.edxml", signed)
        send_all(sender)
    lose_content(world, [hashlib.sha256(letter).hexdigest()])
    send_all(sender)
    assert "recalled" in list_states(world, "vpcp")
    with world.client("vpcp") as client:
        assert not client.recovery().missing


@pytest.mark.slow
@pytest.mark.parametrize("is_letter_kept", [False, True])
def test_a_lost_resend_is_repeated_or_reported(
    world: RestorableAxis, sender: Office, is_letter_kept: bool
) -> None:
    letter = sign(world, document())
    for index, signed in enumerate(
        (letter, sign(world, build_change(BusinessType.RECALL)), letter)
    ):
        if index == is_letter_kept:
            world.back_up()
        sender.drop("a.edxml", signed)
        send_all(sender)
    world.restore(whole_home=True)
    send_all(sender)
    world.resume()
    send_all(sender)
    track(sender)
    (recipient,) = jobs(sender)[-1].document_state
    assert recipient["wanted"] != is_letter_kept
    assert list_codes(sender) == ["agent.package-lost"] * is_letter_kept
    if is_letter_kept:
        reason = AxisError("agent.resend-unknown").refusal.text("vi")
        assert reason in text_of(sender, "rejected/*/ly-do.txt")


def test_work_that_a_restore_interrupts_is_completed_once(
    world: RestorableAxis, sender: Office, receiver: Office, monkeypatch: pytest.MonkeyPatch
) -> None:
    """One letter has no receipts yet, and is filed but not confirmed. No checkpoint shows a gap."""

    def fail(*_, **__) -> None:
        raise AxisError("client.receipt-pending", event="x")

    world.back_up()
    drop_letter(sender, 1)
    with monkeypatch.context() as patch:
        patch.setattr("adapters.client.Client.receipts", fail)
        patch.setattr("adapters.client.Client.confirm_all", fail)
        sender.send(until=lambda: [job.state for job in jobs(sender)] == ["accepted"])
        receiver.take(until=lambda: states(receiver) == ["shown"])
    shutil.move(receiver.only("inbox"), receiver.home / "archive")
    world.restore(whole_home=True)
    receiver.take(until=lambda: states(receiver) == ["gone"])
    send_all(sender)
    receiver.take(until=lambda: states(receiver) == ["done"])
    assert read_proofs(sender.only("sent"))
    assert (receiver.names("inbox"), len(list_entries(receiver))) == ([], 1)
    assert list_states(world, "vpcp") == {"confirmed"}


@pytest.mark.slow
def test_a_returned_letter_of_an_earlier_release_can_be_sent_again_after_the_repair(
    world: RestorableAxis, sender: Office, receiver: Office
) -> None:
    world.back_up()
    letter = sign(world, document())
    sender.drop("a.edxml", letter)
    send_all(sender)
    report(receiver, *receive(receiver, 1), "02")
    with sender.agent.open_spool() as spool:
        job = json.loads(spool.connection.execute("select value from job").fetchone()[0])
        del job["accepted_at"], job["is_resubmitted"], job["is_lost"]
        spool.connection.execute("update job set value = ?", (json.dumps(job).encode(),))
    shutil.rmtree(sender.home / ".agent/copies")
    world.restore(whole_home=True)
    send_all(sender)
    world.resume()
    work(
        [sender, receiver],
        until=lambda: (
            len(list_accepted(world, "nghean")) == 2 and list_states(world, "vpcp") == {"confirmed"}
        ),
    )
    assert read_incoming(receiver) == [("new", "02", None)]
    sender.drop("a.edxml", letter)
    send_all(sender)
    receive(receiver, 2)
    assert read_incoming(receiver) == [("new", "02", None), ("new", "unread", None)]


@pytest.mark.slow
def test_a_recall_does_not_overtake_its_letter(
    world: RestorableAxis, sender: Office, receiver: Office
) -> None:
    world.back_up()
    sender.drop("a.edxml", sign(world, document()))
    send_all(sender)
    report(receiver, *receive(receiver, 1), "03")
    track(sender)
    world.restore(whole_home=True)
    sender.drop("b.edxml", sign(world, build_change(BusinessType.RECALL)))
    sender.send(until=lambda: list_codes(sender) == ["agent.axis-stopped"])
    world.resume()
    send_all(sender)
    assert list_accepted(world, "vpcp") == [job.sha256 for job in reversed(jobs(sender))]
    assert read_outgoing(sender) == [["unknown"], ["unknown"]]
    path = f"{world.url}/v1/packages/{jobs(sender)[-1].package_id}"
    for agent, shown in (
        ("curl", ("unknown",) * 2),
        ("axis-client/1.1.0", ("in-transit", "pending")),
    ):
        headers = {"Authorization": f"Bearer {world.tokens['vpcp']}", "User-Agent": agent}
        (recipient,) = httpx.get(path, headers=headers).json()["document"]["recipients"]
        assert (recipient["reception"], recipient["requests"][0]["outcome"]) == shown
    work([sender, receiver], until=lambda: len(receiver.names("inbox")) == 2)
    assert read_incoming(receiver) == [("new", "03", 1), ("recall", "unread", None)]
    assert list_states(world, "vpcp") == {"recalled", "confirmed"}
    work([sender, receiver], until=lambda: read_outgoing(sender) == [["03"], ["pending"]])
    assert list_lost_documents(world.axis) == []
    assert len(list_accepted(world, "nghean")) == len(jobs(receiver))


@pytest.mark.slow
@pytest.mark.system
async def test_running_agents_repair_the_gap_for_their_eoffice_systems(
    world: RestorableAxis, tmp_path: Path
) -> None:
    quick = {"poll_s": 1, "look_s": 0.05, "track_s": 0.3, "vxp": SETTINGS}
    offices = [
        open_office(tmp_path / name, world, code, name, **quick)
        for name, code in (("vpcp", G22), ("nghean", H41))
    ]

    async def observe() -> tuple[set[str], int]:
        return list_states(world, "vpcp"), len(list_accepted(world, "nghean"))

    world.back_up()
    with ExitStack() as stack:
        out, came = (stack.enter_context(working(office)) for office in offices)

        async def list_pending() -> list[dict]:
            return (await came.ask("getReceivedEdocList", messagetype="edoc"))["data"]

        for number, result in ((1, "done"), (2, "fail")):
            await out.send(package(document(number)), sender=G22)
            (item,) = await until(list_pending, bool)
            await came.ask("getEdoc", docId=item["docId"])
            await came.ask("updateStatus", docId=item["docId"], status=result)
            came.sticky.clear()
        await came.send(status(StatusCode.REGISTERED, document(1), reporter=H41, target=G22))
        expected = {"confirmed", "refused"}, 2
        await until(observe, lambda found: found == expected)
        for folder in (offices[1].home / "inbox").iterdir():
            shutil.rmtree(folder)

        world.restore(whole_home=True)
        with world.client("khac") as client:

            async def is_stopped() -> bool:
                return client.recovery().is_stopped

            await until(is_stopped, bool)
        world.resume()
        await until(observe, lambda found: found == expected)
        assert await list_pending() == offices[1].names("inbox") == []
    assert len(list_entries(offices[1])) == 2


@pytest.mark.slow
@pytest.mark.parametrize("is_resumed", [False, True])
def test_a_letter_that_went_to_a_copy_arrives_after_the_dismissal(
    world: RestorableAxis, sender: Office, receiver: Office, is_resumed: bool
) -> None:
    send_letter(sender, 1)
    receive(receiver, 1)
    world.back_up()
    if is_resumed:
        world.processes.close()
        state_gap(world.axis, since=datetime.now(UTC))
        world.start()
    send_letter(sender, 2)
    world.restore(whole_home=True)  # the address leads to production again
    drop_letter(sender, 3)
    sender.send(until=lambda: list_codes(sender) == ["agent.axis-stopped"])
    world.processes.close()
    dismiss(world.axis)
    assert list_unrepaired_systems(world.axis) == {"vpcp"}
    world.start()
    work(
        [sender, receiver],
        until=lambda: len(receiver.names("inbox")) == 3 and not list_unrepaired_systems(world.axis),
    )
    assert (len(list_accepted(world, "vpcp")), list_lost_documents(world.axis)) == (3, [])


@pytest.mark.slow
def test_an_agent_keeps_its_letter_while_it_reaches_a_drill(
    world: RestorableAxis, sender: Office, receiver: Office
) -> None:
    world.back_up()
    world.processes.close()
    record_drill(world.axis.engine, world.axis.settings, datetime.now(UTC))
    world.tokens |= add_tokens(world.axis, "khac")
    ISOLATION.set()  # only while the gateway starts, because the agent shares this process
    try:
        world.start(signs=False)
    finally:
        ISOLATION.clear()
    assert list_accepted(world, "khac") == []  # the drill's own token works
    drop_letter(sender, 1)
    sender.send(until=lambda: list_codes(sender) == ["access.drill"])
    world.restore(whole_home=True)
    work([sender, receiver], until=lambda: len(receiver.names("inbox")) == 1)
