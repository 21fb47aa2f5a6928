"""A listing includes attachment reports, and a confirmation returns receipts, on request."""

from __future__ import annotations

import asyncio
from uuid import uuid4

import sqlalchemy as sa

from adapters.rest import mailbox, receiving
from adapters.tools.signed_pdfs import create_pdf
from axis.services.installation.key_files import create_notary_key
from axis.workers.notary.process import sequence_pending_entries
from tests.support.attachments import build_package, check_all
from tests.support.documents import G22, H14, H41, document
from tests.support.gateway import EDXML, Gateway, gateway_of


async def deliver(gateway: Gateway, number: int, to=(H14,), files=None) -> list[str]:
    """Send a document, and return the ids of its deliveries."""
    package = build_package(document(number, to=to), files or {"a.txt": b"text"})
    signed = gateway.axis.sign(G22, package)
    sent = await gateway.of("vpcp").post("/v1/packages", content=signed, headers=EDXML)
    by_address = {each["address"]: each["delivery_id"] for each in sent.json()["recipients"]}
    return [by_address[code] for code in to]


async def confirm(client, ids, query=""):
    response = await client.post(f"/v1/deliveries/confirm?{query}", json={"delivery_ids": ids})
    assert response.status_code == 200, response.text
    return response.json()["items"]


async def test_listing_includes_current_reports_within_its_limits(gateway: Gateway, monkeypatch):
    receiver = gateway.of("khac")
    ids = await deliver(gateway, 1, files={"a.pdf": create_pdf("Quyết định")})
    ids += await deliver(gateway, 2)

    async def list_reports(query="attachments=true"):
        items = (await receiver.get(f"/v1/mailbox?{query}")).json()["items"]
        return [item.get("attachments", "absent") for item in items]

    assert await list_reports("") == ["absent", "absent"]
    assert [reports[0]["status"] for reports in await list_reports()] == ["pending", None]
    await asyncio.to_thread(check_all, gateway.axis)
    separate = [await receiver.get(f"/v1/deliveries/{key}/attachments") for key in ids]
    first, second = (response.json()["items"] for response in separate)
    assert first[0]["status"] == "unsigned"
    assert await list_reports() == [first, second]
    for limit, value in (
        ("MAX_INCLUDED_REPORT_BYTES", len(separate[0].content)),
        ("MAX_EXPANDED_DELIVERIES", 1),
    ):
        with monkeypatch.context() as patch:
            patch.setattr(mailbox, limit, value)
            assert await list_reports() == [first, "absent"]


async def test_confirmation_waits_for_receipts_without_holding_a_place(axis_on_postgresql):
    axis = axis_on_postgresql
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    async with axis.running(), gateway_of(axis, working=1) as gateway:
        receiver = gateway.of("khac")
        own, foreign = await deliver(gateway, 1, to=(H14, H41))
        await receiver.get(f"/v1/deliveries/{own}/body")
        ids = [own, foreign, str(uuid4())]
        waiting = asyncio.create_task(confirm(receiver, ids, "receipts=true&wait=5"))
        while (await receiver.get(f"/v1/deliveries/{own}")).json()["state"] != "confirmed":
            assert not waiting.done()
        await asyncio.to_thread(sequence_pending_entries, axis.engine, axis.settings)
        confirmed, *refused = await waiting
        receipts = confirmed.pop("receipts")
        assert receipts == (await receiver.get(f"/v1/deliveries/{own}/receipts")).json()
        assert [bool(step["receipt"]) for step in receipts["items"]] == [True] * 4
        assert [each["refusal"]["code"] for each in refused] == ["delivery.unknown"] * 2
        assert await confirm(receiver, ids) == [confirmed, *refused]


async def test_confirmation_without_notary_returns_unsigned_entries_from_one_batch(
    axis, monkeypatch
):
    monkeypatch.setattr(receiving, "MAX_RECEIPTS_WAIT_S", 1)
    monkeypatch.setattr(receiving, "MAX_EXPANDED_DELIVERIES", 5)
    async with axis.running(), gateway_of(axis) as gateway:
        receiver = gateway.of("khac")
        ids = [key for number in range(1, 7) for key in await deliver(gateway, number)]
        for key in ids:
            await receiver.get(f"/v1/deliveries/{key}/body")
        items = await confirm(receiver, ids, "receipts=true&wait=3600")
        assert [item["state"] for item in items] == ["confirmed"] * 6
        assert "receipts" not in items[5]
        for item in items[:5]:
            assert [step["receipt"] for step in item["receipts"]["items"]] == [None] * 4

        queries = []
        engine = gateway.installation.engine
        sa.event.listen(engine, "before_cursor_execute", lambda *args: queries.append(args[2]))
        assert await confirm(receiver, ids, "receipts=true") == items
        assert 1 <= sum("from ledger_inbox" in query.lower() for query in queries) <= 2
