"""While commits wait for a standby, the APIs answer 503 and the console stays readable."""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime, timedelta

import pytest

from adapters.console.signin import get_session_cookie_name, get_session_timeouts
from axis.services.accounts.console_accounts import ConsoleAccountKind, add_account
from axis.services.accounts.sessions import begin_session
from axis.services.installation.resources import upgrade_database, use_database
from tests.support.gateway import EDXML, gateway_of
from tests.support.installation import SYSTEMS, build


@pytest.mark.system
async def test_blocked_commits_refuse_requests_until_they_end(own_postgresql, amqp_url, tmp_path):
    url = own_postgresql.create_database("axis").replace("postgresql:", "postgresql+psycopg:")

    def require_standby(name: str) -> None:
        with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as connection:
            connection.exec_driver_sql(f"alter system set synchronous_standby_names = '{name}'")
            connection.exec_driver_sql("select pg_reload_conf()")

    async def wait_for_readiness(status: int) -> dict:
        while (answer := await sender.get("/ready")).status_code != status:
            await asyncio.sleep(0.1)
        return answer.json()

    with use_database(url) as engine:
        upgrade_database(engine)
        axis = build(tmp_path, engine, amqp_url, now=datetime.now(UTC))
        earlier, kind = datetime.now(UTC) - timedelta(minutes=5), ConsoleAccountKind.OPERATOR
        add_account(engine, "hoa", kind, office=None, key=None, by="test", now=earlier)
        key = begin_session(engine, "hoa", terms=get_session_timeouts(axis.settings), now=earlier)
        async with gateway_of(axis) as gateway, asyncio.timeout(120):
            sender = gateway.of(next(iter(SYSTEMS)), headers=EDXML | {"prefer": "wait=0"})
            browser = gateway.of(None, cookies={get_session_cookie_name(secure=False): key})
            try:
                # An absent backup is noticed without any traffic.
                require_standby("axis_backup")
                found = await wait_for_readiness(503)
                assert found["in_the_way"] == {"database": "store.commits-blocked"}
                # Another standby is missed only when commits wait, so these requests begin.
                require_standby("standby")
                await wait_for_readiness(200)
                answers = await asyncio.gather(
                    sender.post("/v1/packages", content=b"<a/>"), browser.get("/console/")
                )
                answers.append(await sender.post("/v1/packages", content=b"<b/>"))
                answers.append(await browser.post("/console/account"))
                assert [answer.status_code for answer in answers] == [503] * 4
                assert all("retry-after" in answer.headers for answer in answers)
                assert answers[0].json()["code"] == "store.commits-blocked"
                for page in ("", "stuck", "search?q=a"):
                    assert (await browser.get(f"/console/{page}")).status_code == 200
            finally:
                require_standby("")
            await wait_for_readiness(200)
            assert (await sender.post("/v1/packages", content=b"<a/>")).status_code == 202
