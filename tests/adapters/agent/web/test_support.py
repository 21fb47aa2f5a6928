"""The support page, its file and its settings."""

from __future__ import annotations

import io
import json
import logging
import socket
import zipfile
from datetime import UTC, datetime
from pathlib import Path

import httpx
import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from adapters.agent import doctor
from adapters.agent.folders import AgentFolders
from adapters.agent.log_file import LogFileHandler, iter_public_lines, keep_log
from adapters.agent.pending_enrollment import PendingEnrollment
from adapters.agent.renewal import renew_credentials
from adapters.agent.run import OfficeAgent
from adapters.agent.spool import SendJob, StaffNote
from adapters.agent.web.enrollment import build_enrollment_routes
from adapters.agent.web.server import serve_mailbox
from adapters.agent.web.sessions import create_signin_link
from axis.errors import AxisError
from axis.formats.forms import MAX_FORM_BYTES
from axis.trust.keys import load_key
from axis.trust.pki import issue_certificate
from tests.adapters.agent.commands import UNSERVED, bundle_of, call, listed, rows
from tests.adapters.console.conftest import browser
from tests.support.agent import Office, open_office
from tests.support.chromium import check_page
from tests.support.documents import G22, H41
from tests.support.mailbox import (
    PDF,
    QUICK,
    Clerk,
    get_error,
    open_mailbox,
    parse,
    serve_offline,
    sign_in,
    wait_for,
)
from tests.support.outgoing_proxy import ENCODED_PASSWORD, run_proxy
from tests.support.ports import free_port
from tests.support.softhsm import PIN, fresh, token

__all__ = ["browser", "fresh", "token"]
MARKER = "PLANTED"
AWKWARD = 'a \n\r\t\\"{}:,%ệ\x00\u2028'


@pytest.fixture(autouse=True)
def wait_for_all_checks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(doctor, "PAGE_DEADLINE_S", 100)  # a busy machine must not make them late


def unzip(response: httpx.Response) -> dict[str, str]:
    with zipfile.ZipFile(io.BytesIO(response.raise_for_status().content)) as archive:
        return {name: archive.read(name).decode() for name in archive.namelist()}


def get_codes(response: httpx.Response, check: str = "axis") -> list[str]:
    (codes,) = parse(response).xpath(f"//tr[@data-check='{check}']/@data-codes")
    return codes.split()


def choose_token(clerk: Clerk, bundle: Path | None = None, **fields: str) -> httpx.Response:
    (choice,) = parse(clerk.post("/support/search")).xpath("//input[@name='token']/@value")
    data = {"form": clerk.token, "token": choice, "pin": PIN} | fields
    files = {"bundle": (bundle.name, bundle.read_bytes())} if bundle else None
    return clerk.http.post("/support/token", data=data, files=files)


def test_no_input_reaches_the_public_log(tmp_path_factory: pytest.TempPathFactory) -> None:
    @settings(max_examples=30, deadline=None)
    @given(
        st.text(AWKWARD),
        st.text(AWKWARD),
        st.sampled_from(["adapters.agent.run", "httpx"]),
        st.integers(0, 600),
    )
    def check(before: str, after: str, name: str, torn_at: int) -> None:
        places, text = AgentFolders(tmp_path_factory.mktemp("log")), f"{before}{MARKER}{after}"
        handler = LogFileHandler(places)
        try:
            raise AxisError("agent.settings", path=text, reason=text) from OSError(text)
        except AxisError as error:
            failure = (AxisError, error, error.__traceback__)
        records = [
            logging.LogRecord(name, 40, "run.py", 1, "failed: %s", (text,), failure),
            logging.LogRecord(name, 40, "library.py", 2, text, (), None),
            logging.makeLogRecord({"name": name, "module": "run", "drop": text, "private": text}),
        ]
        for record in records:
            handler.handle(record)
        with (places.state / "logs/agent.log").open("r+b") as file:  # as a full disk leaves it
            file.write(file.read()[:torn_at])
        handler.handle(records[0])
        lines = list(iter_public_lines(places))
        assert len(lines) >= len(records)
        assert MARKER not in "".join(lines)

    check()


@pytest.mark.system
def test_the_support_file_has_no_documents_or_secrets(sender, tmp_path: Path) -> None:
    home, backups = sender.home, tmp_path / MARKER
    backups.mkdir()
    sender.drop(f"{MARKER}.pdf", PDF)
    sender.drop(f"{MARKER}.toml", f'subject = "{MARKER}"\n{MARKER} = 1')
    sender.drop(f"{MARKER} without a form.pdf", PDF)
    (home / "keys/vxp.secret").write_text(MARKER)
    with keep_log(AgentFolders(home)), serve_offline(home) as agent, sign_in(home) as clerk:
        clerk.send({f"{MARKER}.pdf": PDF}, recipients=H41, subject=MARKER, signer=MARKER)
        with agent.open_spool() as spool:
            note = StaffNote(code="office.unknown", text=MARKER, hint=MARKER)
            spool.put(SendJob(id=MARKER, name=MARKER, told=note))
        clerk.post("/backup/folder", folder=str(backups))
        clerk.post("/token", pin=MARKER)
        agent.change_settings(proxy=f"http://{MARKER}:{MARKER}@127.0.0.1:{free_port()}")
        agent.refresh_directory()
        logging.getLogger("uvicorn").error("%s", agent.settings.proxy)
        assert MARKER in clerk.page("/support").xpath("string(//*[@id='checks'])")
        files = unzip(clerk.http.get("/support/file"))
        secrets = [MARKER, clerk.token, *clerk.http.cookies.values()]
    secrets += [(home / name).read_text() for name in ("keys/token", ".agent/mailbox-root")]
    secrets += (home / "keys/office.key").read_text().splitlines()
    assert MARKER in (home / ".agent/logs/agent.log").read_text("utf-8")
    assert [secret for secret in secrets if secret in "".join(files.values())] == []
    report = json.loads(files["report.json"])
    assert {"queue": "out", "state": "ready", "code": "office.unknown", "count": 1} in report[
        "queues"
    ]
    assert [each["codes"] for each in report["checks"] if each["check"] == "axis"] == [
        ["client.unreachable", "proxy.unreachable"]
    ]
    assert '"source": "uvicorn:' in files["agent.log"]


def test_the_support_file_explains_a_failing_enrollment(tmp_path: Path) -> None:
    pending = PendingEnrollment(tmp_path)
    (places := pending.places).prepare()
    with (
        keep_log(places),
        serve_mailbox(places, build_enrollment_routes(pending)) as url,
        httpx.Client(base_url=url, headers={"origin": url}) as http,
    ):
        assert http.get("/support/file").status_code == 401
        http.get(create_signin_link(places))
        form = parse(http.get("/support").raise_for_status()).xpath("//*[@name='form']/@value")[0]
        bundle = {"bundle": (f"{MARKER}.toml", f"code = {MARKER}".encode())}
        assert get_error(http.post("/enroll", data={"form": form}, files=bundle)) == "agent.bundle"
        files = unzip(http.get("/support/file"))
    assert '"code": "agent.bundle"' in files["agent.log"]
    assert MARKER not in "".join(files.values())


def test_the_page_answers_while_the_proxy_hangs(sender, monkeypatch: pytest.MonkeyPatch) -> None:
    # Trust refreshes run one at a time, so this check would wait for the hanging one's timeout.
    monkeypatch.delitem(doctor._CHECKS, "trust")
    with (
        socket.create_server(("127.0.0.1", 0)) as silent,
        serve_offline(sender.home),
        sign_in(sender.home) as clerk,
    ):
        with monkeypatch.context() as patch:
            patch.setattr(doctor, "PAGE_DEADLINE_S", 0.3)
            hanging = clerk.post("/support/proxy", proxy=f"127.0.0.1:{silent.getsockname()[1]}")
            assert get_codes(hanging) == ["agent.check-late"]
            clerk.post("/support/proxy", proxy="")
        wait_for(lambda: get_codes(clerk.http.get("/support")) == [])


@pytest.mark.system
def test_a_proxy_takes_effect_at_once_and_its_password_stays_private(world, tmp_path: Path) -> None:
    home = open_office(tmp_path / "vpcp", world, G22, "vpcp", weak=(), **QUICK).home
    before = OfficeAgent(home).settings
    with run_proxy() as proxy, open_mailbox(home) as clerk:
        proxy.needs_password = True
        for text in (f"socks5://a:{MARKER}@127.0.0.1", "a" * 501, "a:b\n@127.0.0.1"):
            refused = clerk.post("/support/proxy", proxy=text)
            assert (get_error(refused), MARKER in refused.text) == ("client.proxy-invalid", False)
        assert OfficeAgent(home).settings == before
        assert "proxy.authentication" in get_codes(clerk.post("/support/proxy", proxy=proxy.url))
        clerk.post("/support/proxy", proxy=proxy.login_url)
        page = clerk.post("/support/proxy", proxy=proxy.url)  # as the form shows it
        assert get_codes(page) == []
        assert ENCODED_PASSWORD not in page.text + (home / "agent.toml").read_text()
        assert OfficeAgent(home).settings == msgspec.structs.replace(before, proxy=proxy.login_url)
        clerk.send(recipients=H41)
        wait_for(lambda: b"/v1/packages" in proxy.seen and b"/v1/mailbox" in proxy.seen)
        clerk.post("/support/proxy", proxy="")
    assert (OfficeAgent(home).settings, list(home.glob("keys/proxy*"))) == (before, [])


@pytest.mark.slow
@pytest.mark.system
def test_another_key_is_used_only_after_approval_and_can_be_undone(
    world, config: Path, fresh, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def approve(fingerprint: str, *more: str) -> None:
        (asked,) = (row for row in listed(config) if row["state"] == "requested")
        words = ("enrollment", "approve", asked["id"], "--fingerprint", fingerprint, *more)
        assert call(config, *words).exit_code == 0

    def send(sign: str) -> None:
        count = len(office.names("sent"))
        clerk.send(recipients=H41, sign=sign)
        wait_for(lambda: len(office.names("sent")) > count)

    monkeypatch.setenv("AXIS_PKCS11_MODULE", str(fresh.module))
    office, first = Office(tmp_path / "xa", world), bundle_of(world, config, tmp_path)
    enroll = ("agent", "enroll", str(first), "--folder", str(office.home))
    approve(call(None, *enroll).exception.facts["fingerprint"], "--authority", str(world.anchors))
    assert call(None, *enroll).exit_code == 0
    first.unlink()
    office.agent.change_settings(**QUICK, retry_first_s=0.1, settle_s=0)
    before, key_file = office.agent.settings, (office.home / "keys/office.key").read_bytes()
    key, certificate = issue_certificate(
        world.anchors, name="Xã", code=UNSERVED, now=datetime.now(UTC)
    )
    fresh.install(key, certificate)
    bundle, foreign = (bundle_of(world, config, tmp_path, code) for code in (UNSERVED, G22))
    with open_mailbox(office.home) as clerk:
        assert get_error(choose_token(clerk, token=str(fresh.module))) == "agent.token-choice"
        assert get_error(choose_token(clerk)) == "agent.token-other-key"
        assert get_error(choose_token(clerk, foreign)) == "agent.token-other-key"
        assert get_error(choose_token(clerk, bundle, pin="000000")) == "key.pin-rejected"
        waiting = choose_token(clerk, bundle)
        (asked,) = (row for row in listed(config) if row["state"] == "requested")
        assert (get_error(waiting), office.agent.settings) == ("agent.token-waits", before)
        assert asked["fingerprint"] in waiting.text
        approve(asked["fingerprint"])
        assert choose_token(clerk, bundle).url.path == "/support"
        unzip(clerk.http.get("/support/file"))
        assert office.agent.signer.certificate.sha256 == certificate.sha256  # still logged in
        send("1/VP")
        agent = office.agent
        assert not renew_credentials(agent.settings, office.home, agent.signer)  # not refused

        old_token = (token_file := office.home / "keys/token").read_text()
        for unusable in (old_token[:-4] + "AAAA", world.tokens["nghean"]):
            token_file.write_text(unusable)
            assert get_error(clerk.post("/support/undo")) == "agent.previous-key-ended"
        token_file.write_text(old_token)
        clerk.post("/support/undo").raise_for_status()
        send("2/VP")
        clerk.post("/support/undo").raise_for_status()
        assert office.agent.certificate.sha256 == certificate.sha256
        clerk.post("/support/undo").raise_for_status()
    assert (office.agent.settings, (office.home / before.key).read_bytes()) == (before, key_file)


@pytest.mark.system
@pytest.mark.slow
def test_a_clerk_moves_the_enrolled_key_to_a_token_in_a_browser(
    browser, sender, fresh, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("AXIS_PKCS11_MODULE", str(fresh.module))
    fresh.install(load_key(sender.home / "keys/office.key"), sender.agent.certificate)
    with (
        serve_offline(sender.home) as agent,
        browser.new_context(reduced_motion="reduce") as context,
    ):
        page = context.new_page()
        page.goto(create_signin_link(agent.places))
        page.click("nav a[href$='/support']")
        page.fill("[name=folder]", str(tmp_path / "axis"))
        page.click("form[action$='/backup/folder'] button")
        page.wait_for_url("**/support?saved=1")
        check_page(page, "mailbox-support")
        with page.expect_download() as download:
            page.click("form[action$='/support/file'] button")
        assert zipfile.is_zipfile(download.value.path())
        page.click("form[action$='/support/search'] button")
        page.fill("[name=pin]", PIN)
        check_page(page, "mailbox-support-token")
        page.click("form[action$='/support/token'] button")
        page.fill("[name=proxy]", f"127.0.0.1:{free_port()}")
        page.click("form[action$='/support/proxy'] button")
        page.wait_for_selector("[data-check=axis][data-outcome=wrong]")
        page.click("a[hreflang=en]")
        page.wait_for_selector("html[lang=en] form[action$='/support/undo']")
        check_page(page, "mailbox-support-failing")
        assert (agent.uses_typed_pin, agent.needs_pin) == (True, False)


def test_the_page_and_the_command_name_any_wrong_bundle(tmp_path: Path) -> None:
    contents = {
        "offices.csv": "mã,tên\nH41,Nghệ An\n".encode(),
        "letter.pdf": PDF,
        "letter.docx": b"PK\3\4" + bytes(30),
        "agent.toml": b'office = "H41"',
        "receipt.json": b'{"url": 1}',
        "office.der": bytes(range(256)),
        "empty.toml": b"",
        "large.txt": b"a" * (MAX_FORM_BYTES + 1),
    }
    pending = PendingEnrollment(tmp_path / "web")
    (places := pending.places).prepare()
    with (
        serve_mailbox(places, build_enrollment_routes(pending)) as url,
        httpx.Client(base_url=url, headers={"origin": url}, timeout=60) as http,
    ):
        http.get(create_signin_link(places))
        form = parse(http.get("/")).xpath("//*[@name='form']/@value")[0]
        assert get_error(http.post("/enroll", data={"form": form})) == "agent.enrollment-file"
        for name, content in contents.items():
            expected = AxisError("agent.bundle-content", source=name).refusal
            page = http.post("/enroll", data={"form": form}, files={"bundle": (name, content)})
            shown = parse(page).xpath("string(//*[@id='error'])")
            assert expected.text("vi") in shown
            assert expected.hint("vi") in shown
            (file := tmp_path / name).write_bytes(content)
            error = call(
                None, "agent", "enroll", str(file), "--folder", str(tmp_path / "xa")
            ).exception
            assert (error.code, error.refusal.hint("en")) == ("agent.bundle", expected.hint("en"))


@pytest.mark.parametrize(("days", "backup"), [(7, "warning"), (0, "ok")])
def test_the_page_shows_the_outcomes_of_the_doctor(world, tmp_path, days, backup) -> None:
    office = open_office(tmp_path / "office", world, H41, "nghean", backup_days=days, **QUICK)
    with open_mailbox(office.home) as clerk:
        page = parse(clerk.http.get("/support"))
        printed = rows(call(None, "agent", "doctor", "--folder", str(office.home), "--json"))
    outcomes = {"state-confirmed": "ok", "state-held": "warning", "state-failed": "wrong"}
    shown = {
        row.get("data-check"): outcomes[row.xpath("string(td/span/@class)").split()[-1]]
        for row in page.xpath("//tr[@data-check]")
    }
    assert shown == {row["check"]: row["outcome"] for row in printed}
    assert shown["backup"] == backup
