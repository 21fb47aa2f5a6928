"""The console offers the agent's installer, and shows the state of the enrolled agents."""

import asyncio
import hashlib
import os
from datetime import timedelta

import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.gateway.calls import SystemActivityRecorder
from axis.directory.agents import AgentReport
from axis.services.systems.calls import list_agent_reports
from axis.store.engine import transaction
from axis.store.enrollment import EnrollmentRecord, insert_enrollment
from tests.support.documents import H14, H41
from tests.support.system_admin import COMMUNE, find_link, now, start_ledger

LIST = "/admin/enrollments"
BUILD = "1.0.0-20261231.022000"


@pytest.fixture
def folder(console, tmp_path):
    """The folder of the installer, which does not exist yet."""
    settings = console.services.settings
    section = structs.replace(settings.console, installer_folder=str(tmp_path / "bộ cài"))
    console.services.settings = structs.replace(settings, console=section)
    return tmp_path / "bộ cài"


def enroll(console, name, office=COMMUNE, **tokens):
    """Store a finished enrollment whose system id and token id are ``name``."""
    at = now()
    record = EnrollmentRecord(
        **{"id": name, "system_id": name, "token_id": name} | tokens,
        digest=bytes(32),
        office_code=office,
        state="collected",
        created_at=at,
        created_by="test",
        expires_at=at,
    )
    with transaction(console.axis.engine) as connection:
        insert_enrollment(connection, record)


def poll(recorder, name, at, report):
    recorder.record_request(name, "rest", at, name)
    recorder.record_agent_report(name, name, report)
    recorder.flush()


def test_the_newest_installer_is_offered_beside_each_bundle(console, folder):
    start_ledger(console)
    registrar, url = console.sign_in("tu", province=H41), "https://truc.invalid"
    assert str(folder) in registrar.get(LIST).find("string(//*[@id='installer'])")
    missing = registrar.get("/installer")
    assert (missing.status, missing.codes) == (404, ["console.installer-missing"])

    (folder / "z.exe").mkdir(parents=True)
    (folder / "older.exe").write_bytes(b"older")
    os.utime(folder / "older.exe", (0, 0))
    installer = folder / f"axis-agent-{BUILD}.exe"
    for form, values in (
        ("/admin/commune/connect", {"office": COMMUNE}),
        ("/admin/enrollment/new", {"office": H41, "communes": "on"}),
    ):
        installer.write_bytes(content := form.encode() * 30_000)
        result = registrar.carry_out(form, url=url, **values)
        shown = result.find("string(//*[@id='installer'])")
        for fact in (installer.name, f"{len(content):,}", hashlib.sha256(content).hexdigest()):
            assert fact in shown
        assert registrar.get(find_link(result, "/installer")).content == content
    assert installer.exists()
    registrar.session = ""
    assert registrar.get("/installer").find("//input[@type='password']")


async def test_stalled_installer_downloads_block_neither_accounts_nor_other_files(console, folder):
    folder.mkdir()
    (folder / "agent.exe").write_bytes(b"MZ")
    stalled, heads = [], asyncio.Queue()

    async def read_only_head(message):
        await (heads.put(message["status"]) if "status" in message else asyncio.Event().wait())

    async def start(client, path):
        cookie = (b"cookie", f"axis-console={client.session}".encode())
        scope = {
            "method": "GET",
            "path": path,
            "query_string": b"",
            "headers": [cookie],
            "state": {},
        }
        stalled.append(
            asyncio.create_task(console.app(scope, asyncio.Event().wait, read_only_head))
        )
        return await heads.get()

    try:
        for name in "abcde":
            client = console.sign_in(name * 3, "auditor")
            assert [await start(client, "/installer") for _ in range(3)] == [200, 200, 429]
        assert await start(client, "/search/download") == 200
    finally:
        for task in stalled:
            task.cancel()
        await asyncio.wait(stalled)


def test_a_province_finds_its_agents_that_need_attention(console, folder):
    folder.mkdir()
    (folder / f"axis-agent-{BUILD}.exe").touch()
    recorder, at = SystemActivityRecorder(console.axis.engine), now()
    for name, hours, report in (
        ("well", 0, AgentReport(BUILD, at)),
        ("silent", 30, AgentReport(BUILD, at - timedelta(hours=31))),
        ("older", 0, AgentReport("1.0.0-20261230.235959", at)),
        ("unsaved", 0, AgentReport(BUILD, at - timedelta(days=3))),
        ("released", 0, AgentReport()),
    ):
        enroll(console, name)
        poll(recorder, name, at - timedelta(hours=hours), report)
    enroll(console, "renewed", token_id="next", former_token_id="renewed")
    poll(recorder, "renewed", at, AgentReport(BUILD, at))
    enroll(console, "replaced", system_id="well")
    recorder.record_request("well", "rest", at - timedelta(days=9), "replaced")
    recorder.flush()
    enroll(console, "foreign", H14)
    user = console.sign_in("tu", "auditor", province=H41)

    def list_ids(user, show):
        return set(user.get(LIST, show=show).find("//tbody/tr/td[1]/*[1]/text()"))

    assert list_ids(user, "silent") == {"silent"}
    assert list_ids(user, "outdated") == {"older", "released"}
    assert list_ids(user, "backup") == {"unsaved", "released"}
    assert user.get(LIST).find("//dl//dd/text()") == ["6", "1", "2", "2"]
    assert BUILD in user.get(LIST, q="well").find("string(//tbody)")
    assert list_ids(console.sign_in("national"), "silent") == {"silent", "foreign"}


def test_the_number_of_queries_does_not_depend_on_the_number_of_agents(console):
    user, queries, counts = console.sign_in("national"), [], []
    sa.event.listen(console.axis.engine, "before_cursor_execute", lambda *a: queries.append(a[2]))
    for size in (1, 60):
        for number in range(size):
            enroll(console, f"a{size}-{number}")
        queries.clear()
        user.get(LIST, show="agents")
        counts.append(sum("enrollment" in text or "credential_use" in text for text in queries))
    assert counts == [2, 2]


def test_a_gateway_does_not_replace_the_newer_report_of_another(engine):
    first, second, at = SystemActivityRecorder(engine), SystemActivityRecorder(engine), now()
    times = [at + timedelta(seconds=number) for number in range(4)]
    poll(first, "xa", times[0], AgentReport(BUILD))
    poll(second, "xa", times[1], AgentReport(BUILD, at))
    first.record_request("xa", "rest", times[2], "xa")
    first.flush()
    assert list_agent_reports(engine) == {("xa", "xa"): (times[2], AgentReport(BUILD, at))}
    poll(first, "xa", times[3], AgentReport())  # the office has gone back to 1.0.0
    assert list_agent_reports(engine) == {("xa", "xa"): (times[3], AgentReport())}
