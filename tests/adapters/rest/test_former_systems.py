"""A system reads the packages that its offices sent through other systems."""

from __future__ import annotations

from datetime import UTC, datetime
from uuid import UUID

import pytest

from axis.directory.succession import plan_reorganisation
from axis.directory.systems import plan_office_assignment
from axis.services.installation import cache
from axis.services.installation.key_files import create_notary_key
from axis.store.directory import load_directory
from axis.store.directory_changes import revert_directory_change, update_directory
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from tests.support.directory import act
from tests.support.documents import G22, H14, H41, document, package
from tests.support.gateway import EDXML, Gateway
from tests.support.vxp_client import JavaClient
from tests.support.vxp_secrets import give_secret

A80 = "000.00.00.A80"
SECRET = b"axis-test-secret"


@pytest.fixture(autouse=True)
def uncached_directory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cache, "CACHE_TTL_S", 0)


async def send(gateway: Gateway, system_id: str, code: str) -> str:
    signed = gateway.axis.sign(code, package(document(sender=code, to=(H41,))))
    sent = await gateway.of(system_id).post("/v1/packages", content=signed, headers=EDXML)
    assert sent.status_code == 201, sent.text
    return sent.json()["package_id"]


async def list_sent(gateway: Gateway, system_id: str) -> list[str]:
    """Read the sent list in pages of one package."""
    client, ids, query = gateway.of(system_id), [], {"limit": "1"}
    while True:
        page = (await client.get("/v1/packages", params=query)).json()
        ids += [item["package_id"] for item in page["items"]]
        if not page.get("cursor"):
            return ids
        query["cursor"] = page["cursor"]


def sign_ledger(gateway: Gateway) -> None:
    create_notary_key(gateway.axis.settings.path(gateway.axis.settings.notary.key))
    """Place and sign ledger entries once, as the notary does."""
    sequence_pending_entries(gateway.axis.engine, gateway.axis.settings)


def change_directory(gateway: Gateway, plan) -> None:
    now = datetime.now(UTC)
    update_directory(
        gateway.axis.engine, lambda found: plan(found, now), kind="system", by="test", at=now
    )


def revert_last_change(gateway: Gateway) -> None:
    engine = gateway.axis.engine
    with transaction(engine) as connection:
        version = load_directory(connection).version
    revert_directory_change(engine, version, by="test", basis="mistake", at=datetime.now(UTC))


def assign(directory, now):
    return plan_office_assignment(directory, "khac", [G22], start=None, now=now)


def merge(directory, now):
    return plan_reorganisation(directory, [act("merge", G22, now, H14)], source="test")


@pytest.mark.parametrize("plan", [assign, merge])
async def test_access_follows_the_office_until_the_change_is_reverted(gateway: Gateway, plan):
    give_secret(gateway.axis, "khac", SECRET)
    moved = await send(gateway, "vpcp", G22)
    own = await send(gateway, "khac", H14)
    other = await send(gateway, "vpcp", A80)
    sign_ledger(gateway)
    old, new = gateway.of("vpcp"), gateway.of("khac")

    async def read(package_id: str) -> set[bool]:
        here = f"/v1/packages/{package_id}"
        entry_id = (await old.get(f"{here}/receipts")).json()["items"][0]["entry_id"]
        paths = [here + end for end in ("", "/body", "/history", "/receipts", "/attachments")]
        paths.append(f"/v1/ledger/entries/{entry_id}/receipt")
        results = {{200: True, 404: False}[(await new.get(path)).status_code] for path in paths}
        for doc_id in (package_id, UUID(package_id).hex[:24]):
            vxp = JavaClient(f"{gateway.url}/vxp", "khac", SECRET)
            results.add((await vxp.ask("getSentEdocList", docId=doc_id))["status"] == "OK")
        return results

    async def check(listed: list[str]) -> None:
        assert await list_sent(gateway, "khac") == listed
        vxp = JavaClient(f"{gateway.url}/vxp", "khac", SECRET)
        rows = (await vxp.ask("getSentEdocList", messagetype="edoc"))["data"]
        assert [row["senderDocId"] for row in rows] == listed
        assert await read(moved) == {moved in listed}
        assert await read(other) == {False}
        assert await list_sent(gateway, "vpcp") == [other, moved]

    await check([own])
    change_directory(gateway, plan)
    await check([own, moved])
    revert_last_change(gateway)
    await check([own])


async def test_packages_sent_under_a_reverted_assignment_stay_with_the_office(gateway: Gateway):
    change_directory(gateway, assign)
    sent = await send(gateway, "khac", G22)
    revert_last_change(gateway)
    assert await list_sent(gateway, "vpcp") == await list_sent(gateway, "khac") == [sent]
