"""Every request for a receipt wakes the notary, and answers with receipts that verify."""

from __future__ import annotations

import asyncio
import base64

import sqlalchemy as sa

from axis.ledger.merkle import verify_consistency
from axis.ledger.note import parse_verifier_key
from axis.ledger.receipt import verify_receipt
from axis.services.installation.key_files import create_notary_key
from axis.services.ledger.signature_wait import SignatureWaiter
from axis.store.tables.ledger import LEDGER_INBOX
from tests.support.documents import G22, H14, document, package
from tests.support.gateway import EDXML, Gateway
from tests.support.ledger import NO_TIMER_MS, running_notary


async def test_receipts_are_signed_on_request_and_prove_a_consistent_log(gateway: Gateway):
    axis, sender, receiver = gateway.axis, gateway.of("vpcp"), gateway.of("khac")
    if not (key_file := axis.settings.path(axis.settings.notary.key)).exists():
        create_notary_key(key_file)
    letters = [axis.sign(G22, package(document(number, to=(H14,)))) for number in (1, 2)]
    with running_notary(axis.engine, axis.settings, interval_ms=NO_TIMER_MS):
        pages = []
        for letter in letters:
            headers = EDXML | {"prefer": "wait=20, receipts"}
            sent = await sender.post("/v1/packages", content=letter, headers=headers)
            pages.append(sent.json()["receipts"])
        first, second = (await receiver.get("/v1/mailbox")).json()["items"]
        await receiver.get(f"/v1/deliveries/{first['delivery_id']}/body")
        confirmed = await receiver.post(
            "/v1/deliveries/confirm?receipts=true&wait=5",
            json={"delivery_ids": [first["delivery_id"]]},
        )
        pages.append(confirmed.json()["items"][0]["receipts"])
        await receiver.get(f"/v1/deliveries/{second['delivery_id']}/body")
        for _ in range(400):  # a busy machine can take longer than the brief wait of one request
            page = (await receiver.get(f"/v1/deliveries/{second['delivery_id']}/receipts")).json()
            if all(item["receipt"] for item in page["items"]):
                break
        key = parse_verifier_key((await sender.get("/v1/ledger/key")).text.strip())
        signed = [
            verify_receipt(item["receipt"].encode(), key).signed.checkpoint
            for each in (*pages, page)
            for item in each["items"]
        ]
        old, new = signed[0], signed[-1]
        proof = (await sender.get(f"/v1/ledger/consistency?old={old.size}&new={new.size}")).json()
    assert (old.size, new.size) == (2, 7)
    path = [base64.b64decode(node) for node in proof["path"]]
    verify_consistency(old.size, new.size, path, old.root, new.root)


async def test_the_relay_wakes_the_notary_for_a_sender_that_waits(gateway: Gateway, monkeypatch):
    """The gateway sends no signal here, and the notary has no timer."""
    axis, headers = gateway.axis, EDXML | {"prefer": "wait=20, receipts"}
    if not (key_file := axis.settings.path(axis.settings.notary.key)).exists():
        create_notary_key(key_file)

    async def submit(number):
        letter = axis.sign(G22, package(document(number, to=(H14,))))
        sent = await gateway.of("vpcp").post("/v1/packages", content=letter, headers=headers)
        return [bool(item["receipt"]) for item in sent.json()["receipts"]["items"]]

    with running_notary(axis.engine, axis.settings, interval_ms=NO_TIMER_MS):
        assert await submit(1) == [True, True]  # the notary is now listening
        monkeypatch.setattr(SignatureWaiter, "wait", lambda *_: asyncio.sleep(0.02))
        monkeypatch.setattr("axis.services.ledger.receipts.wake_notary", lambda _: None)
        assert await submit(2) == [True, True]


async def test_a_request_for_one_entry_wakes_the_notary(gateway: Gateway):
    axis, sender = gateway.axis, gateway.of("vpcp")
    if not (key_file := axis.settings.path(axis.settings.notary.key)).exists():
        create_notary_key(key_file)
    with running_notary(axis.engine, axis.settings, interval_ms=NO_TIMER_MS):
        for number, prefer in enumerate(("wait=20, receipts", "wait=20"), 1):
            letter = axis.sign(G22, package(document(number, to=(H14,))))
            await sender.post("/v1/packages", content=letter, headers=EDXML | {"prefer": prefer})
        with axis.engine.connect() as connection:
            entry_id = connection.execute(sa.select(LEDGER_INBOX.c.entry_id)).first().entry_id
        async with asyncio.timeout(120):
            while (await sender.get(f"/v1/ledger/entries/{entry_id}/receipt")).status_code != 200:
                await asyncio.sleep(0.01)
