"""The operator and the systems see what is missing after a restore, until somebody closes it."""

import asyncio
import json
from datetime import UTC, datetime

import httpx
import pytest

from axis.services.recovery.stop import record_restore
from axis.workers.notary.process import sequence_pending_entries
from tests.adapters.peer.national import province
from tests.support.commands import call
from tests.support.documents import G22, H41, document, package
from tests.support.ports import free_port
from tests.support.running_axis import add_tokens, axis, gateway, prepare_keys

__all__ = ["axis", "province"]


def resume(axis, monkeypatch):
    """Stop the axis as a restore does, and resume service with two administrators."""
    record_restore(axis.engine, axis.settings, is_proven=False, now=datetime.now(UTC))
    words = "recovery", "resume", "--why", "drill"
    assert call(axis, *words).exit_code == 0
    assert call(axis, "recovery", "status").exit_code == 1
    asked = call(axis, *words, "--yes").exception
    assert asked.code == "admin.approval-needed"
    assert call(axis, "admin", "approve", asked.facts["request"]).exit_code
    with monkeypatch.context() as patch:
        patch.setattr("axis.services.accounts.os_account.get_os_account", lambda: "other")
        assert call(axis, "admin", "approve", asked.facts["request"]).exit_code == 0
    assert call(axis, *words, "--yes").exit_code == 0


def list_open(axis):
    lines = call(axis, "recovery", "status", "--json").stdout.splitlines()
    return {(row["kind"], row["system_id"]): row for row in map(json.loads, lines)}


def diagnose(axis):
    return call(axis, "doctor", "--only", "recovery", "--json").stdout


@pytest.fixture
def http(axis):
    prepare_keys(axis)
    headers = {"authorization": f"Bearer {add_tokens(axis, 'vpcp')['vpcp']}"}
    with gateway(axis, free_port()) as url, httpx.Client(base_url=url, headers=headers) as client:
        yield client


def submit(http, body):
    headers = {"content-type": "application/xml", "prefer": "wait=30"}
    return http.post("/v1/packages", content=body, headers=headers).json()


def test_systems_and_the_operator_close_the_entries_of_a_gap(axis, http, monkeypatch, tmp_path):
    sent = submit(http, axis.sign(G22, package(document(1))))
    sequence_pending_entries(axis.engine, axis.settings)
    resume(axis, monkeypatch)
    sequence_pending_entries(axis.engine, axis.settings)
    (gap,) = http.get("/v1/recovery").json()["gaps"]
    assert not gap["is_repaired"]
    assert list_open(axis)["system", "vpcp"]["log"] == gap["log"]
    assert "recovery.items-open" in diagnose(axis)
    unknown = http.post("/v1/recovery/repaired", json={"log": 1}).json()
    assert unknown["code"] == "recovery.item-unknown"
    for _ in range(2):
        answer = http.post("/v1/recovery/repaired", json={"log": gap["log"], "lost": ["5/CV"]})
    assert answer.json()["gaps"][0]["is_repaired"]
    items = list_open(axis)
    assert ("system", "vpcp") not in items
    assert items["document", "vpcp"]["subject"] == "5/CV"
    ids = [row["id"] for row in items.values()]
    assert call(axis, "recovery", "close", *ids, "--why", "called", "--yes").exit_code == 0
    assert call(axis, "recovery", "status").exit_code == 0
    assert "recovery.items-open" not in diagnose(axis)

    for log in (gap["log"] - 100, gap["log"]):
        verified = json.loads(call(axis, "ledger", "verify", "--log", str(log), "--json").stdout)
        assert (verified["good"], verified["gaps"]) == (True, [gap["log"]])
    folder, key = str(tmp_path / "closed"), call(axis, "ledger", "key").stdout.strip()
    call(axis, "ledger", "export", "--log", str(log - 100), "-o", folder)
    offline = call(axis, "ledger", "verify", "--source", folder, "--key", key, "--json")
    assert json.loads(offline.stdout)["gaps"] == [log]
    assert call(axis, "audit", "export", str(tmp_path / "audit"), "--why", "check").exit_code == 0
    assert json.loads((tmp_path / "audit/manifest.json").read_text())["gaps"][0]["log"] == log
    file = str(tmp_path / "a.asice")
    call(axis, "evidence", "make", sent["package_id"], "-o", file, "--why", "check")
    shown = call(axis, "evidence", "verify", file, "--key", key)
    assert shown.exit_code == 0
    assert f" {gap['log']}." in shown.stdout


def test_lost_content_is_resubmitted_or_reported_to_its_sender(axis, http):
    bodies = [axis.sign(G22, package(document(number))) for number in (1, 2)]
    sent = [submit(http, body) for body in bodies]
    for each in sent:
        axis.bodies.remove(bytes.fromhex(each["sha256"]))
    assert "recovery.items-open" in diagnose(axis)
    assert call(axis, "recovery", "scan").exit_code == 0
    assert len(http.get("/v1/recovery").json()["missing"]) == 2
    submit(http, bodies[0])
    (missing,) = http.get("/v1/recovery").json()["missing"]
    assert missing["package_id"] == sent[1]["package_id"]
    item = list_open(axis)["content", "vpcp"]["id"]
    blank = call(axis, "recovery", "close", item, "--why", " ", "--yes")
    assert blank.exception.code == "admin.no-reason"
    assert call(axis, "recovery", "close", item, "--why", "no copy", "--yes").exit_code == 0
    verdict = http.get(f"/v1/packages/{missing['package_id']}").json()
    assert {each["state"] for each in verdict["recipients"]} == {"undeliverable"}
    assert call(axis, "audit", "consistency", "--no-queues").exit_code == 0
    again = call(axis, "recovery", "close", item, "--why", "twice", "--yes")
    assert again.exception.code == "recovery.item-unknown"


async def test_a_link_records_only_the_uploads_that_it_may_have_forgotten(province, monkeypatch):
    nation, axis = province.nation, province.axis
    await province.send(package(document(1, sender=H41, to=(G22,))))
    await province.run_link()
    # The restored database has the package, but no record of its upload.
    with axis.engine.begin() as connection:
        connection.exec_driver_sql("delete from peer_send")
        connection.exec_driver_sql(
            "update delivery set state = 'routed', fetched_at = null, held_reason = null"
        )
    await province.send(package(document(2, sender=H41, to=(G22,))))
    prepare_keys(axis)
    await asyncio.to_thread(resume, axis, monkeypatch)
    await province.run_link()
    assert nation.count_uploads() == 3
    assert sorted(province.query("select duplicates from peer_send")) == [(0,), (1,)]
