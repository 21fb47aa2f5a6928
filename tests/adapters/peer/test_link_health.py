"""The console, the commands and the alerts agree on each condition of a link."""

import asyncio
import json
from datetime import UTC, datetime

import pytest

from axis.delivery.national.records import ListedItem
from axis.errors import AxisError
from axis.services.peers.links import hold_link_lock, record_link_status
from axis.services.peers.vxp_held import hold_item
from tests.adapters.peer.national import LINK, Province, province
from tests.support.admin_console import open_admin_console
from tests.support.commands import call
from tests.support.documents import G22, H41, document, package

__all__ = ["province"]

#: The overview's findings that are not about a link.
OTHER_TASKS = {"unchecked", "failing", "checklist", "silent", "paused", "unserved", "stuck"}


class Readers:
    """Everything that reports on a province's link."""

    def __init__(self, province: Province) -> None:
        self.province, self.client = province, open_admin_console(province.axis).sign_in("hoa")

    async def expect(self, problems: str, alerts: str = "", *, tasks: str = "") -> None:
        await asyncio.to_thread(self._compare, problems, alerts, tasks or problems)

    def _compare(self, problems: str, alerts: str, tasks: str) -> None:
        link = json.loads(call(self.province.axis, "peer", "status", "--json").stdout)
        assert set(link["problems"]) - {"unlisted"} == set(problems.split())
        status = json.loads(call(self.province.axis, "status", "--json").stdout)
        assert {each["name"] for each in status["problems"]} - OTHER_TASKS == set(tasks.split())
        assert set(self.client.get("/").find("//@data-task")) - OTHER_TASKS == set(tasks.split())
        assert self.province.diagnose() - {"doctor.peer-unlisted"} == set(alerts.split())

    def end_grace_period(self, table: str, column: str) -> None:
        self.province.query(f"update {table} set {column} = {column} - interval '6 minutes'")


async def test_all_readers_agree_on_the_connection(province):
    readers, engine = await asyncio.to_thread(Readers, province), province.axis.engine
    await readers.expect("link-new")
    await province.run_link()
    await readers.expect("link-stopped")
    readers.end_grace_period("peer", "answered_at")
    await readers.expect("link-stopped", "doctor.peer-down")
    assert (await province.call("peer", "status")).exit_code == 1
    with hold_link_lock(engine):
        await readers.expect("link-down", "doctor.peer-down")  # the process hangs
        await province.run_link()
        await readers.expect("")
        record_link_status(engine, LINK, "no route", datetime.now(UTC))
        await readers.expect("link-down")
        readers.end_grace_period("peer", "failed_at")
        await readers.expect("link-down", "doctor.peer-down")
        province.query("update peer set vxp_system_id = null")  # another installation
        await readers.expect("link-down", "doctor.peer-down", tasks="peer-down")


@pytest.mark.slow
async def test_all_readers_agree_on_the_traffic(province):
    readers, engine = await asyncio.to_thread(Readers, province), province.axis.engine
    nation, answer = province.nation, province.nation.answer

    async def fail_upload(error_code: str) -> None:
        failure = 200, json.dumps({"status": "FAIL", "ErrorCode": error_code}).encode()
        nation.answer = lambda name, *rest: failure if name == "sendEdoc" else answer(name, *rest)
        await province.run_link()
        record_link_status(engine, LINK, None, datetime.now(UTC))

    with hold_link_lock(engine):
        await province.run_link()
        await province.send(package(document(1, sender=H41, to=(G22,))))
        readers.end_grace_period("delivery", "routed_at")
        await readers.expect("delayed", "doctor.peer-delayed")
        await fail_upload("18")
        await readers.expect("refused", "doctor.peer-refused")
        await fail_upload("22")
        await readers.expect("failed", "doctor.peer-refused")
        province.query("update delivery set ended_at = ended_at - interval '2 days'")

        item = ListedItem(doc_id="1", sender=G22, recipients=(H41,), created_at=None)
        hold_item(
            engine, LINK, item, AxisError("peer.no-answer").refusal, None, now=datetime.now(UTC)
        )
        await readers.expect("held")
        readers.end_grace_period("peer_held_item", "since")
        await readers.expect("held", "doctor.peer-held")
        province.query("delete from peer_held_item")

        await province.send(package(document(2, sender=H41, to=(G22,))))
        await fail_upload("20")
        readers.end_grace_period("delivery", "routed_at")
        province.allow_weak(days=10)
        await readers.expect("unknown policy-ending", "doctor.peer-refused doctor.peer-policy")
