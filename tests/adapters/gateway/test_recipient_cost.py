"""A recipient of a circular costs the same however many other recipients there are."""

from __future__ import annotations

import asyncio
from contextlib import contextmanager
from datetime import UTC, datetime

import sqlalchemy as sa

from axis.directory.importing import plan_office_import
from axis.directory.systems import plan_office_assignment
from axis.envelope.values import StatusCode
from axis.services.installation.key_files import create_notary_key
from axis.store.directory_changes import update_directory
from axis.workers.notary.process import sequence_pending_entries
from tests.support.documents import G22, H14, document, package, status
from tests.support.gateway import EDXML, gateway_of
from tests.support.vxp_client import JavaClient
from tests.support.vxp_secrets import give_secret

COMMUNES = [f"H41.{number // 99 + 10}.{number % 99 + 1:02}" for number in range(3320)]


@contextmanager
def record_queries():
    queries = {}

    def record(connection, cursor, statement, parameters, context, many):
        if statement.lstrip().lower().startswith(("select", "(select")):
            queries[statement, repr(parameters)] = parameters

    sa.event.listen(sa.Engine, "before_cursor_execute", record)
    try:
        yield queries
    finally:
        sa.event.remove(sa.Engine, "before_cursor_execute", record)


def count_scanned_rows(plan):
    own = plan["Actual Rows"] + plan.get("Rows Removed by Filter", 0)
    is_about_recipients = plan.get("Relation Name", "").startswith(
        ("delivery", "ledger", "recipient", "document", "package", "status", "change")
    )
    below = sum(map(count_scanned_rows, plan.get("Plans", ())))
    return below + (own * plan["Actual Loops"] if is_about_recipients else 0)


def measure_queries(engine, queries):
    """Run the queries again, and let PostgreSQL say how many rows each one reads."""
    with engine.connect() as connection:
        connection.exec_driver_sql("analyze")
        connection.exec_driver_sql("set local enable_seqscan = off")  # as with large tables
        # That setting inflates the estimated costs, so PostgreSQL would compile each query.
        connection.exec_driver_sql("set local jit = off")
        return sorted(
            (count_scanned_rows(plan[0]["Plan"]), statement)
            for (statement, _), parameters in queries.items()
            for plan in connection.exec_driver_sql(
                f"explain (analyze, timing off, format json) {statement}", parameters
            ).scalars()
        )


async def act_as_recipient(gateway, envelope):
    axis, http = gateway.axis, gateway.of("khac")
    vxp = JavaClient(f"{gateway.url}/vxp", "khac", b"secret")

    async def call(method, path, **options):
        response = await http.request(method, path, **options)
        assert response.is_success, response.text
        return response

    (item,) = (await call("GET", "/v1/mailbox?wait=20")).json()["items"]
    path = f"/v1/deliveries/{item['delivery_id']}"
    (listed,) = (await vxp.ask("getReceivedEdocList", messagetype="edoc"))["data"]
    download = await vxp.call("downloadEdoc", method="GET", docId=listed["docId"])
    assert download.content == (await call("GET", f"{path}/body")).content
    await call("GET", path)
    await call("GET", f"{path}/attachments")
    await call("POST", f"{path}/confirm")
    assert (await vxp.ask("updateStatus", status="done"))["status"] == "OK"
    await asyncio.to_thread(sequence_pending_entries, axis.engine, axis.settings)
    steps = (await call("GET", f"{path}/receipts")).json()["items"]
    assert len(steps) == 4
    assert all(step["receipt"] for step in steps)
    await call("GET", f"/v1/ledger/entries/{steps[0]['entry_id']}/receipt")
    for code in (StatusCode.ARRIVED, StatusCode.REGISTERED):
        signed = axis.sign(H14, status(code, envelope, reporter=H14, target=G22))
        sent = await call("POST", "/v1/packages", content=signed, headers=EDXML)
        assert sent.json()["state"] == "accepted"
        await call("GET", sent.headers["location"])


async def test_a_recipient_reads_as_many_rows_among_3321_as_among_10(axis_on_postgresql):
    axis, now = axis_on_postgresql, datetime.now(UTC)
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    table = "code,name,level\n" + "".join(f"{code},Xã {code},commune\n" for code in COMMUNES)
    for plan in (
        lambda directory: plan_office_import(directory, table.encode(), now, source="test"),
        lambda directory: plan_office_assignment(directory, "vpcp", COMMUNES, start=None, now=now),
    ):
        update_directory(axis.engine, plan, kind="import", by="test", at=now)
    give_secret(axis, "khac", b"secret")
    costs = []
    async with axis.running(), gateway_of(axis) as gateway:
        for count in (10, 3321):
            envelope = document(count, to=(H14, *COMMUNES[: count - 1]))
            ticket = await axis.submit(axis.sign(G22, package(envelope)), system="vpcp")
            assert (await axis.verdict(ticket.package_id)).accepted
            await asyncio.to_thread(sequence_pending_entries, axis.engine, axis.settings)
            with record_queries() as queries:
                await act_as_recipient(gateway, envelope)
            costs.append(measure_queries(axis.engine, queries))
    few, many = (sum(rows for rows, _ in cost) for cost in costs)
    assert few > 0
    assert many <= 2 * few, costs[1][-3:]
