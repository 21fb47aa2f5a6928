"""An old eOffice with a local agent: sends unsigned and receives verified packages by VXP."""

from __future__ import annotations

import asyncio
import base64
import json
from collections.abc import Iterator
from contextlib import ExitStack
from datetime import UTC, datetime
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from msgspec import structs
from msgspec.structs import replace

from adapters.agent.run import OfficeAgent
from adapters.agent.settings import AgentVxpSettings
from adapters.agent.spool import SendJob, SpooledDelivery
from adapters.agent.vxp_endpoint import resolve_listen_address
from adapters.agent.vxp_spooled import SpoolVxpBackend
from adapters.gateway.limits import GatewayRateLimiter
from axis.directory.systems import plan_office_assignment
from axis.envelope.package import parse_package
from axis.envelope.values import SignatureKind, StatusCode
from axis.errors import AxisError
from axis.settings import GatewaySettings
from axis.store.directory_changes import update_directory
from cli import axis
from tests.adapters.agent.local_eoffice import SETTINGS, client_of, process, until, working
from tests.support.agent import Office, open_office
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import build
from tests.support.ports import free_port
from tests.support.running_axis import Running, gateway, running
from tests.support.vxp_client import JavaClient, captures, exchange

pytestmark = pytest.mark.system

__all__ = ["captures"]

COMMUNE = "000.09.09.H41"
UNSIGNED = package(document(7816))
KINDS = ("edoc", "status")

#: The ErrorCode that an agent answers to each capture, in order.
ANSWERS = (
    ("/getAgenciesList", "0"),
    ("/getAgenciesListQD20", "0"),
    ("/getSynchronizeUnit", "0"),
    ("/registerAgency", "21"),
    ("/deleteAgency", "21"),
    *[("/sendEdoc", "0")] * 6,
    ("/getReceivedEdocList", "0"),
    ("/getReceivedEdocList", "0"),
    ("/getEdoc", "10"),
    ("/downloadEdoc", "10"),
    ("/updateStatus", "10"),
    ("/updateStatus", "21"),
    ("/getSentEdocList", "21"),
    ("/countReceiveEdoc", "0"),
    ("/countReceiveStatus", "0"),
)


@pytest.fixture
def own_world(tmp_path: Path, postgresql_engine: sa.Engine, amqp_url: str) -> Iterator[Running]:
    """A small running axis on PostgreSQL and RabbitMQ."""
    home = tmp_path / "axis"
    home.mkdir()
    now = datetime.now(UTC).replace(microsecond=0)
    with running(build(home, postgresql_engine, amqp_url, now=now)) as found:
        yield found


def open_beside(home: Path, world: Running, code: str, token_of: str, **more: object) -> Office:
    vxp = structs.replace(SETTINGS, **more)
    return open_office(home, world, code, token_of, arrived=False, poll_s=1, look_s=0.05, vxp=vxp)


def assign(world: Running, system: str, code: str) -> None:
    """Let a system act for an office from now on."""
    now = datetime.now(UTC)
    update_directory(
        world.axis.engine,
        lambda directory: plan_office_assignment(directory, system, [code], start=None, now=now),
        kind="system",
        by="test",
        at=now,
    )


@pytest.mark.slow
async def test_an_old_eoffice_becomes_a_signing_one(tmp_path: Path, own_world: Running) -> None:
    sender = open_beside(tmp_path / "vpcp", own_world, G22, "vpcp")
    receiver = open_beside(tmp_path / "nghean", own_world, H41, "nghean", short_ids=True)
    with ExitStack() as stack:
        out = stack.enter_context(working(sender))
        came = stack.enter_context(working(receiver))

        # A readable package is accepted at once, and the same file is the same document.
        first = await out.send(UNSIGNED, sender=G22)
        assert first["status"] == "OK"
        assert (await out.send(UNSIGNED))["DocId"] == first["DocId"]
        lost = package(document(2, to=("000.00.00.X99",)))
        refused = await out.send(lost)
        assert refused["status"] == "OK"
        broken = await out.send(UNSIGNED.replace(b"Subject>", b"Subjekt>"))
        assert (broken["status"], broken["ErrorCode"], broken["DocId"]) == ("FAIL", "22", "")

        # It is sent signed, and the list shows packages refused by the axis with the reason.
        async def sent(doc_id: str) -> dict[str, Any]:
            return (await out.ask("getSentEdocList", docId=doc_id))["data"][0]

        row = await until(lambda: sent(first["DocId"]), lambda row: bool(row["receiveStatus"]))
        assert (row["sendStatus"], row["toCode"], row["notation"]) == (
            "done",
            H41,
            "7816/VPCP-TTĐT",
        )
        why = await until(lambda: sent(refused["DocId"]), lambda row: row["sendStatus"] == "fail")
        assert why["sendStatusDesc"].endswith("[recipient.unknown]")
        out.sticky.pop("docId")
        whole = await out.ask("getSentEdocList", messagetype="edoc")
        assert [row["sendStatus"] for row in whole["data"]] == ["fail", "done"]
        signed = next((sender.home / "sent").glob("*/goi-tin-da-ky.edxml")).read_bytes()
        assert parse_package(signed).envelope.signature is SignatureKind.XMLDSIG

        # The other eOffice is offered verified deliveries; its answer ``done`` confirms them.
        async def waiting() -> list[dict[str, Any]]:
            return (await came.ask("getReceivedEdocList", messagetype="edoc"))["data"]

        (delivery,) = await until(waiting, bool)
        assert (delivery["from"], delivery["to"], len(delivery["docId"])) == (G22, H41, 24)
        assert (await came.ask("countReceiveEdoc"))["count"] == 1
        early = await came.ask("updateStatus", docId=delivery["docId"], status="done")
        assert (early["status"], early["ErrorDesc"][-22:]) == ("FAIL", " [delivery.transition]")
        got = await came.ask("getEdoc", docId=delivery["docId"])
        assert base64.b64decode(got["data"]) == signed
        assert [row["status"] for row in await waiting()] == ["processing"]
        for word in ("processing", "done", "done"):
            said = await came.ask("updateStatus", docId=delivery["docId"], status=word)
            assert said["status"] == "OK", said
        assert await waiting() == []
        assert (await came.call("downloadEdoc", method="GET")).content == signed
        late = await came.ask("updateStatus", docId=delivery["docId"], status="fail")
        assert late["ErrorCode"] == "21"
        row = await until(lambda: sent(first["DocId"]), lambda row: row["receiveStatus"] == "done")
        assert row["receiverDocId"].replace("-", "").startswith(delivery["docId"])
        assert list(receiver.only("inbox").glob("van-ban.pdf"))

        # Its status is sent back, signed too; a delivery that it cannot store is refused.
        report = status(StatusCode.REGISTERED, document(7816), reporter=H41, target=G22)
        assert (await came.send(report, kind="status"))["status"] == "OK"

        async def told() -> list[dict[str, Any]]:
            return (await out.ask("getReceivedEdocList", messagetype="status"))["data"]

        (about,) = await until(told, bool)
        assert about["from"] == H41
        second = await out.send(package(document(3)))
        (delivery,) = await until(waiting, bool)
        said = await came.ask("updateStatus", docId=delivery["docId"], status="fail")
        assert said["status"] == "OK", said
        await until(lambda: sent(second["DocId"]), lambda row: row["receiveStatus"] == "fail")

        # The list of offices comes from the axis.
        agencies = (await out.ask("getAgenciesList"))["data"]
        commune = next(agency for agency in agencies if agency["code"] == "000.09.09.H41")
        assert commune["pid"] == next(agency["id"] for agency in agencies if agency["code"] == H41)
        assert len((await out.ask("getSynchronizeUnit"))["data"]) == len(agencies) == 7
    assert own_world.axis.count("package", "accepted") == 3


async def test_what_was_put_right_passes_when_the_same_file_comes_again(
    tmp_path: Path, own_world: Running
) -> None:
    office = open_beside(tmp_path / "khac", own_world, G22, "khac")
    with working(office) as client:

        async def state() -> str:
            said = await client.ask("getSentEdocList", docId=first["DocId"])
            return str(said["data"][0]["sendStatus"])

        async def list_jobs() -> list[SendJob]:
            with office.agent.open_spool() as spool:
                return spool.list_all(SendJob)

        first = await client.send(UNSIGNED)
        await until(state, lambda status: status == "fail")
        # The agent saves the job once more after the refusal, which would undo the change below.
        await until(list_jobs, lambda jobs: jobs[0].state == "done")
        # A package that can never pass stays refused, without asking the axis.
        with office.agent.open_spool() as spool:
            (job,) = spool.list_all(SendJob)
            assert job.told is not None
            assert job.told.code == "sender.not-of-system"
            spool.put(replace(job, told=replace(job.told, code="signature.value-mismatch")))
            assert (await client.send(UNSIGNED))["status"] == "FAIL"
            spool.put(job)
        for code in (H14, "000.00.00.G17", "28.22.H17"):  # an agent's system has only one office
            assign(own_world, "nghean", code)
        assign(own_world, "khac", G22)
        assert (await client.send(UNSIGNED))["DocId"] == first["DocId"]
        await until(state, lambda status: status == "done")
    assert own_world.axis.count("package", "accepted") == 1


@pytest.mark.slow
async def test_a_copy_that_is_refused_leaves_the_other_its_bytes(
    tmp_path: Path, own_world: Running
) -> None:
    office = open_office(
        tmp_path / "nghean", own_world, H41, "nghean", former=(COMMUNE,), poll_s=1, vxp=SETTINGS
    )
    assign(own_world, "nghean", COMMUNE)
    signed = own_world.axis.sign(G22, package(document(to=(H41, COMMUNE))))
    with own_world.client("vpcp") as sender:
        sender.submit(signed)
    with working(office) as client:

        async def waiting() -> list[dict[str, Any]]:
            return (await client.ask("getReceivedEdocList", messagetype="edoc"))["data"]

        copy, other = await until(waiting, lambda found: len(found) == 2)
        said = await client.ask("updateStatus", docId=copy["docId"], status="fail")
        assert said["status"] == "OK"

        def ended() -> str:
            with office.agent.open_spool() as spool:
                found = spool.find(SpooledDelivery, str(UUID(copy["docId"])))
            assert found is not None
            return found.state

        await until(lambda: asyncio.to_thread(ended), lambda state: state == "refused")
        got = await client.ask("getEdoc", docId=other["docId"])
        assert base64.b64decode(got["data"]) == signed
        again = await client.ask("updateStatus", docId=copy["docId"], status="fail")
        assert again["status"] == "OK"  # repeating it is idempotent
        said = await client.ask("updateStatus", docId=other["docId"], status="done")
        assert said["status"] == "OK"


async def test_the_captures_replay_against_an_agent(
    tmp_path: Path, own_world: Running, captures: list[dict[str, Any]]
) -> None:
    office = open_beside(tmp_path / "vpcp", own_world, G22, "vpcp", system="test.system.01")
    (office.home / "keys/vxp.secret").write_text("axis-test-secret\n")
    with working(office) as client:
        first = await replay(client, captures)
        # Every readable package is accepted; getSentEdocList shows the axis's verdict.
        assert first == list(ANSWERS)

        async def sent() -> list[dict[str, Any]]:
            own = JavaClient(client.url, client.system_id, client.secret)
            found = [await own.ask("getSentEdocList", messagetype=kind) for kind in KINDS]
            return [row for answer in found for row in answer["data"]]

        rows = await until(
            sent,
            lambda rows: len(rows) == 12 and all(row["sendStatus"] != "processing" for row in rows),
        )
        # Three documents with invalid signatures are signed by their office now, and go to
        # three offices each; three statuses are of an office whose agent this is not.
        codes = [row["sendStatusDesc"].rpartition("[")[2].rstrip("]") for row in rows]
        assert codes == ["Đã tiếp nhận"] * 9 + ["sender.not-of-system"] * 3
        # The same files again are the same documents; refused ones are judged again.
        again = [number for path, number in await replay(client, captures) if path == "/sendEdoc"]
        assert again == ["0"] * 6
        assert len(await sent()) == 12
    assert own_world.axis.count("package", "accepted") == 3


async def replay(client: JavaClient, captures: list[dict[str, Any]]) -> list[tuple[str, str]]:
    answers = []
    for capture in captures:
        code, _, content = await exchange(
            client.url, capture["method"], capture["path"], capture["headers"], capture["bytes"]
        )
        said = json.loads(content)
        assert code == (422 if capture["path"] == "/downloadEdoc" else 200)
        if capture["path"] == "/sendEdoc":
            assert isinstance(said["DocId"], str)
        answers.append((capture["path"], said["ErrorCode"]))
    return answers


@pytest.mark.slow
async def test_what_was_answered_survives_a_power_cut_and_a_line_that_is_away(
    tmp_path: Path, own_world: Running
) -> None:
    office = open_beside(tmp_path / "vpcp", own_world, G22, "vpcp")
    away, port = free_port(), free_port()
    settings = office.home / "agent.toml"
    settings.write_text(settings.read_text().replace(own_world.url, f"http://127.0.0.1:{away}"))
    packages = [package(document(number)) for number in (1, 2)]
    client = client_of(office, port)
    doc_ids = []
    with process(office, port) as kill:
        for signed in packages:
            doc_ids.append((await client.send(signed))["DocId"])
            assert doc_ids[-1]
        row = (await client.ask("getSentEdocList", docId=doc_ids[0]))["data"][0]
        assert row["sendStatus"] == "processing"
        # Nothing has been fetched yet, so there is no list of offices.
        assert (await client.ask("getAgenciesList"))["ErrorCode"] == "20"
        kill()
    with process(office, port):
        assert [(await client.send(signed))["DocId"] for signed in packages] == doc_ids
        with gateway(own_world.axis, away, relay=False):
            for doc_id in doc_ids:
                await until(
                    lambda doc_id=doc_id: client.ask("getSentEdocList", docId=doc_id),
                    lambda said: said["data"][0]["receiveStatus"] == "initial",
                )
            assert (await client.ask("getAgenciesList"))["status"] == "OK"
        # The connection is down again: the last known states are still shown.
        assert len((await client.ask("getAgenciesList"))["data"]) == 7
        row = (await client.ask("getSentEdocList", docId=doc_ids[0]))["data"][0]
        assert (row["sendStatus"], row["receiveStatus"]) == ("done", "initial")
    assert own_world.axis.count("package") == 2
    assert own_world.axis.count("delivery") == 2


async def test_only_who_holds_the_secret_is_answered(sender: Office) -> None:
    settings = sender.home / "agent.toml"
    settings.write_text(settings.read_text().replace("poll_s = 30.0", "poll_s = 0.1"))
    with working(sender) as client:
        assert (await client.ask("countReceiveEdoc"))["count"] == 0
        for wrong in (
            JavaClient(client.url, client.system_id, b"another"),
            JavaClient(client.url, "another", client.secret),
        ):
            assert (await wrong.ask("countReceiveEdoc"))["ErrorCode"] == "15"
        shown = CliRunner().invoke(
            axis, ["agent", "vxp", "--folder", str(sender.home), "--new", "--json"]
        )
        assert (await client.ask("countReceiveEdoc"))["ErrorCode"] == "15"
        said = json.loads(shown.stdout)
        renewed = JavaClient(client.url, said["systemid"], said["secret"].encode())
        assert (await renewed.ask("countReceiveEdoc"))["count"] == 0


def test_other_machines_are_let_in_only_where_that_is_meant() -> None:
    assert resolve_listen_address(AgentVxpSettings()) is None
    assert resolve_listen_address(AgentVxpSettings(), listen="127.0.0.1:8041") == (
        "127.0.0.1",
        8041,
    )
    assert resolve_listen_address(AgentVxpSettings(listen="[::1]:8041")) == ("::1", 8041)
    beyond = AgentVxpSettings(listen="0.0.0.0:8041", beyond=True)
    assert resolve_listen_address(beyond) == ("0.0.0.0", 8041)
    assert resolve_listen_address(AgentVxpSettings(listen="8041")) == ("127.0.0.1", 8041)
    for address in ("0.0.0.0:8041", "10.0.0.5:8041", "eoffice:8041", "127.0.0.1:x"):
        with pytest.raises(AxisError, match=r"^agent\.vxp-address:") as refused:
            resolve_listen_address(AgentVxpSettings(), listen=address)
        assert refused.value.code == "agent.vxp-address"


async def test_nothing_is_taken_where_the_disk_is_full(sender: Office) -> None:
    settings = sender.home / "agent.toml"
    settings.write_text(
        settings.read_text().replace("free_bytes = 268435456", "free_bytes = 1152921504606846976")
    )
    behind = SpoolVxpBackend(OfficeAgent(sender.home), GatewayRateLimiter(GatewaySettings()))
    with pytest.raises(AxisError, match=r"^agent\.no-room:") as refused:
        await behind.check_capacity("any", 1)
    assert refused.value.code == "agent.no-room"
    behind.close()


async def test_the_reason_of_a_fail_reaches_the_sender(
    tmp_path: Path, world: Running, sender: Office
) -> None:
    receiver = open_beside(tmp_path / "nghean", world, H41, "nghean")
    with working(receiver) as eoffice, world.client("vpcp") as client:
        sent = client.submit(sender.agent.signer.sign(UNSIGNED))
        listed = await until(lambda: eoffice.ask("getReceivedEdocList"), lambda got: got["data"])
        doc_id = listed["data"][0]["docId"]
        await eoffice.ask("updateStatus", docId=doc_id, status="fail", description="tep hong")
        verdict = await until(
            lambda: asyncio.to_thread(client.verdict, sent),
            lambda found: found.recipients[0].state == "refused",
        )
    assert verdict.recipients[0].why == "tep hong"
