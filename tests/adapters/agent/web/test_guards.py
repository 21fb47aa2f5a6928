"""The web mailbox refuses foreign requests, hostile files and incomplete forms."""

from __future__ import annotations

import json
import os
import socket
import time
from datetime import UTC, datetime
from uuid import uuid4

import httpx
import pytest

from adapters.agent.register import DocumentRegister, RegisterEntry
from adapters.agent.run import OfficeAgent
from adapters.agent.spool import SendJob, SpooledDelivery
from adapters.agent.summary import DocumentSummary
from adapters.agent.web.routes import build_mailbox_routes
from adapters.agent.web.server import serve_mailbox
from adapters.agent.web.sessions import SESSION_LIFETIME_S, create_signin_link
from axis.errors import AxisError
from tests.adapters.agent.commands import call
from tests.support.mailbox import PDF, get_error, parse, serve_offline, sign_in
from tests.support.memory import measure_peak_bytes

TEXT = {"a.txt": b"text"}


@pytest.fixture(scope="module")
def agent(tmp_path_factory):
    with serve_offline(tmp_path_factory.mktemp("agent")) as agent:
        yield agent


@pytest.fixture
def clerk(agent):
    with sign_in(agent.places.home) as found:
        yield found


def test_every_route_requires_a_session(clerk):
    with httpx.Client(base_url=clerk.http.base_url, headers=clerk.http.headers) as stranger:
        for route in build_mailbox_routes():
            path = route.path.format(id=uuid4().hex, name="a")
            response = stranger.request(max(route.methods - {"HEAD"}), path)
            assert (response.status_code, get_error(response)) == (401, "agent.session"), path


def test_every_change_requires_the_form_token_and_the_origin(clerk):
    for route in build_mailbox_routes():
        if "POST" in route.methods:
            path = route.path.format(id=uuid4().hex)
            assert get_error(clerk.post(path, form="x")) == "agent.stale-form", path
            for origin in ("null", "http://127.0.0.1:1", "https://example.invalid"):
                headers = {"origin": origin, "x-form-token": clerk.token}
                response = clerk.http.post(path, data={"form": clerk.token}, headers=headers)
                assert response.status_code == 403, path


@pytest.mark.parametrize("headers", [{"host": "example.invalid"}, {"sec-fetch-site": "same-site"}])
def test_requests_through_other_sites_are_refused(clerk, headers):
    assert clerk.http.get("/incoming", headers=headers).status_code == 403


def test_a_link_works_once_and_expires(agent):
    result = call(None, "agent", "open", "--folder", str(agent.places.home), "--json")
    link = json.loads(result.stdout)["url"]
    assert httpx.URL(link).host == "127.0.0.1"
    assert [httpx.get(link).status_code for _ in range(2)] == [200, 401]
    assert httpx.get(create_signin_link(agent.places, lifetime_s=-5)).status_code == 401
    assert not list(agent.places.outbox.iterdir())


def test_a_session_ends_by_signing_out_or_by_age(agent, clerk):
    assert clerk.post("/signout").status_code == 401
    with sign_in(agent.places.home) as other:
        for path in agent.places.state.glob("sessions/*"):
            os.utime(path, (time.time() - SESSION_LIFETIME_S,) * 2)
        assert other.http.get("/incoming").status_code == 401


def test_opening_explains_a_missing_agent_or_permission(agent, tmp_path, monkeypatch):
    assert (
        call(None, "agent", "open", "--folder", str(tmp_path)).exception.code == "agent.not-running"
    )

    def refuse(_path):
        raise PermissionError

    monkeypatch.setattr("pathlib.Path.touch", refuse)  # the tests may run as root
    result = call(None, "agent", "open", "--folder", str(agent.places.home))
    assert result.exception.code == "agent.no-access"


def test_a_configured_port_that_is_in_use_is_reported(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        (tmp_path / "agent.toml").write_text(f'url = "x"\noffice = "H41"\nweb.port = {port}')
        agent = OfficeAgent(tmp_path)
        with pytest.raises(AxisError) as raised, serve_mailbox(agent.places, [], agent):
            pass
    assert raised.value.code == "agent.port"


def test_attachments_are_never_active_and_links_are_not_followed(agent, clerk):
    folder = agent.places.inbox / "a"
    folder.mkdir()
    script = b"<svg xmlns='http://www.w3.org/2000/svg' onload='alert(1)'/>"
    for name, content in {"a.svg": script, "fake.pdf": script, "real #1.pdf": PDF}.items():
        (folder / name).write_bytes(content)
    (folder / "key.pdf").symlink_to(agent.places.home / "keys/office.key")
    with agent.open_spool() as spool:
        spool.put(SpooledDelivery(id="d", state="done", target="a"))
        entry = RegisterEntry(
            id="d", direction="in", at=datetime.now(UTC), summary=DocumentSummary()
        )
        DocumentRegister(spool).add(entry)
    links = clerk.page("/incoming/d").xpath("//ul[@class='files']/li/a[1]/@href")
    headers = [clerk.http.get(link, params={"view": 1}).headers for link in links]
    assert [each["content-type"] for each in headers] == [
        *["application/octet-stream"] * 2,
        "application/pdf",
    ]
    for each in headers:
        assert each["content-security-policy"].startswith("sandbox;")
        assert each["x-content-type-options"] == "nosniff"
    for name in ("key.pdf", "..%2F..%2Fkeys%2Foffice.key", "%2E%2E"):
        assert get_error(clerk.http.get(f"/incoming/d/files/{name}")) == "agent.no-page"


@pytest.mark.parametrize(
    ("fields", "files", "code"),
    [
        ({"recipients": ""}, TEXT, "agent.no-recipients"),
        ({}, {}, "agent.no-files"),
        ({"sign": "15"}, TEXT, "agent.document-number"),
        ({"subject": ""}, TEXT, "envelope.form-invalid"),
        ({"due_on": "31/12"}, TEXT, "agent.date"),
        ({"issued_on": "2026-05-02", "due_on": "2026-05-01"}, TEXT, "agent.due-date"),
        ({"action": "recall", "entry": "none"}, TEXT, "agent.no-page"),
    ],
)
def test_an_incomplete_draft_is_explained(clerk, fields, files, code):
    assert get_error(clerk.draft(files, **{"recipients": "G22"} | fields)) == code


def test_uploads_are_checked_and_named_safely(agent, clerk):
    draft = f"/drafts/{uuid4().hex}"
    assert get_error(clerk.upload(draft, "a.pdf", b"%PDF-1.4\ncut")) == "agent.upload-damaged"
    assert get_error(clerk.upload("/drafts/keys", "a.txt", b"a")) == "agent.no-page"
    for name in ("z.txt", "../../keys/token", "z.txt"):
        listed = parse(clerk.upload(draft, name, b"a")).xpath("//@data-name")
    assert listed == ["z.txt", "token"]
    assert parse(clerk.post(f"{draft}/files/remove", name="z.txt")).xpath("//@data-name") == [
        "token"
    ]
    assert not list(agent.places.staging.iterdir())


def test_only_the_reviewed_draft_is_sent(agent, clerk):
    preview = clerk.draft(TEXT, recipients="G22")
    assert parse(preview).xpath("//*[@id='warning']")
    clerk.upload(preview.url.path.removesuffix("/preview"), "b.txt", b"b")
    assert get_error(clerk.confirm(preview)) == "agent.draft-changed"
    with agent.open_spool() as spool:
        assert spool.find(SendJob, preview.url.path.split("/")[2]) is None


@pytest.mark.slow
@pytest.mark.system
def test_a_large_attachment_is_never_held_in_memory(clerk):
    chunk, count = bytes(range(1, 256)) * 4096, 96

    def send_and_download():
        page = clerk.send({"ban-do.tif": (chunk for _ in range(count))}, recipients="G22")
        with clerk.http.stream("GET", f"{page}/files/ban-do.tif") as response:
            assert sum(map(len, response.iter_bytes())) == len(chunk) * count

    assert measure_peak_bytes(send_and_download) < len(chunk) * count / 3


def test_a_register_needs_a_period(clerk):
    period = {"from": "2026-02-01", "until": "2026-01-01"}
    assert get_error(clerk.http.get("/registers/file", params=period)) == "agent.period"


def test_the_text_of_a_form_is_limited_in_either_encoding(clerk):
    path, fields = f"/drafts/{uuid4().hex}/save", {"form": clerk.token, "subject": "a" * 131_072}
    for files in (None, {"a": ("a", b"a")}):
        assert get_error(clerk.http.post(path, data=fields, files=files)) == "http.body-too-large"
        short = fields | {"subject": "a" * 100_000}
        assert clerk.http.post(path, data=short, files=files).status_code == 204
