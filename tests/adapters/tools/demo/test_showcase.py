"""The showcase starts separately, shows each kind of problem, signs visitors in and stops."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

import httpx
import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from playwright.sync_api import Browser, BrowserContext, Page, sync_playwright

from adapters.tools.demo.showcase import correspondence, country, province, registration
from adapters.tools.demo.showcase.history import compute_hourly_documents
from adapters.tools.demo.showcase.run import claim_folder
from adapters.tools.demo.showcase.signin import LINK_LIFETIME, SESSION_COOKIE, issue_signin_links
from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError
from axis.services.installation.resources import get_console_url, open_database, use_database
from axis.settings import load_settings
from cli import axis
from tests.support.chromium import WIDE, check_page, find_chromium, launch_chromium
from tests.support.mailbox import Clerk, wait_for
from tests.support.paths import CHECKOUT
from tests.support.processes import processes_below

#: The real command, with a shorter history.
COMMAND = (
    "import cli, adapters.tools.demo.showcase.command as showcase; "
    "showcase.HISTORY_DAYS = 2; cli.main()"
)


@dataclass(frozen=True)
class RunningShowcase:
    home: Path
    links: dict[str, str]
    mailbox_link: str
    engine: sa.Engine
    url: str

    def run(self, *words: str, exit_code: int = 0) -> str:
        """Run a command, and return its output."""
        done = CliRunner().invoke(axis, ["--config", str(self.home / "axis.toml"), *words])
        assert done.exit_code == exit_code, (done.output, done.exception)
        return done.stdout

    def list_rows(self, *words: str) -> list[dict]:
        return [json.loads(line) for line in self.run(*words, "--json").splitlines()]

    def select(self, query: str) -> set:
        with self.engine.connect() as connection:
            return set(connection.scalars(sa.text(query)))

    @contextmanager
    def open_province(self) -> Iterator[RunningShowcase]:
        home = self.home / province.PROVINCE_FOLDER
        settings = load_settings(home / "axis.toml")
        with use_database(settings.database_url) as engine:
            yield replace(self, home=home, engine=engine, url=get_console_url(settings))


def start_command(folder: Path) -> subprocess.Popen[str]:
    """Start the command with variables that point to another installation."""
    other = {"AXIS_CONFIG": "other/axis.toml", "AXIS_HOME": "other", "AXIS_GATEWAY_HOST": "invalid"}
    return subprocess.Popen(
        [sys.executable, "-c", COMMAND, "--lang", "en", "demo", "--showcase"],
        cwd=folder,
        env=os.environ | other | {"PYTHONPATH": str(CHECKOUT)},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        start_new_session=True,
    )


def parse_links(output: str) -> tuple[dict[str, str], str]:
    """Return the links of the accounts, and the link of the mailbox."""
    links = re.findall(r"http://(?:127\.0\.0\.1|localhost):\d+/\S+", output)
    accounts = [*registration.ACCOUNTS, *registration.PROVINCE_ACCOUNTS]
    assert len(links) == len(accounts) + 1, output
    return dict(zip(accounts, links[:-1], strict=True)), links[-1]


def press_button(link: str, origin: str | None = None) -> httpx.Response:
    headers = {"origin": link.rpartition("/")[0] if origin is None else origin}
    return httpx.post(link, headers=headers, trust_env=False, timeout=60)


@pytest.fixture
def showcase(tmp_path: Path) -> Iterator[RunningShowcase]:
    home = tmp_path / "var" / "showcase"
    with start_command(tmp_path) as process:
        try:
            assert process.stdout is not None
            output = ""
            while "Ctrl-C" not in output and (line := process.stdout.readline()):
                output += line
            (links, mailbox), settings = parse_links(output), load_settings(home / "axis.toml")
            engine = open_database(settings.database_url)
            yield RunningShowcase(home, links, mailbox, engine, get_console_url(settings))
            engine.dispose()
        finally:
            os.killpg(process.pid, signal.SIGINT)  # as a terminal does on Ctrl-C
            rest, _ = process.communicate(timeout=120)
    assert (process.returncode, len(rest.splitlines())) == (0, 1), rest
    assert not processes_below(tmp_path)
    assert [path.name for path in tmp_path.iterdir()] == ["var"]
    assert list(home.parent.iterdir()) == [home]
    for url in (links["operator"], links["administrator"], mailbox, get_console_url(settings)):
        with pytest.raises(httpx.ConnectError):
            httpx.get(url, trust_env=False)


# One test, because workers would each start a showcase of their own for several tests.
@pytest.mark.slow
@pytest.mark.system
@pytest.mark.browser
@pytest.mark.rabbitmq
def test_the_showcase_works_from_its_links_until_ctrl_c(showcase: RunningShowcase, tmp_path: Path):
    check_links_sign_in(showcase)
    check_links_refuse_misuse(showcase)
    check_problems(showcase)
    with open_clerk(showcase, showcase.mailbox_link) as clerk:
        check_mailbox_has_documents(clerk)
        check_mailbox_gets_answers(clerk)
    check_traffic_and_records(showcase)
    with showcase.open_province() as below:
        check_province_has_half_moved(below)
        check_traffic_and_records(below)
    with sync_playwright() as playwright, launch_chromium(playwright, find_chromium()) as browser:
        check_registrar_connects_a_commune(
            showcase, sign_in(browser, showcase, "registrar-nghe-an")
        )
        check_auditor_downloads_files(showcase, sign_in(browser, showcase, "auditor"))
        with showcase.open_province() as below:
            check_visitor_completes_the_moves(showcase, below, browser)
    with start_command(tmp_path) as second:
        fresh, mailbox_link = parse_links(second.communicate()[0])
    assert second.returncode == 0
    assert fresh["auditor"] != showcase.links["auditor"]
    assert {press_button(fresh[name]).status_code for name in ("auditor", "administrator")} == {303}
    with open_clerk(showcase, mailbox_link) as clerk:
        assert clerk.list("/incoming")


def check_links_sign_in(showcase: RunningShowcase) -> None:
    notice = load_settings(showcase.home / "axis.toml").console.notice
    for name in registration.ACCOUNTS:
        link = showcase.links[name]
        shown = httpx.get(link, trust_env=False)
        assert (shown.status_code, dict(shown.cookies)) == (200, {})
        pressed = press_button(link)
        assert pressed.headers["location"] == f"{showcase.url}/"
        cookies = {SESSION_COOKIE: pressed.cookies[SESSION_COOKIE]}
        page = httpx.get(f"{showcase.url}/account", cookies=cookies, trust_env=False, timeout=60)
        assert page.status_code == 200
        assert name in page.text
        assert notice in page.text
    accounts = showcase.list_rows("console", "account", "list")
    assert {row["name"]: (row["role"], row["office"]) for row in accounts} == {
        "operator": ("operator", None),
        "registrar": ("registrar", None),
        "registrar-nghe-an": ("registrar", "H41"),
        "auditor": ("auditor", None),
    }


def check_links_refuse_misuse(showcase: RunningShowcase) -> None:
    link = showcase.links["operator"]
    server, _, token = link.rpartition("/")
    expired = issue_signin_links(showcase.home, datetime.now(UTC) - LINK_LIFETIME)["operator"]
    refused = [
        press_button(link, "https://other.example"),
        press_button(link, "null"),
        httpx.post(link, trust_env=False),
        press_button(f"{server}/{'x' * len(token)}"),
        press_button(expired),
        press_button(f"{server}/{showcase.links['administrator'].rpartition('/')[2]}"),
    ]
    assert [answer.status_code for answer in refused] == [403, 403, 403, 404, 404, 404]
    assert not any(answer.cookies for answer in refused)
    stored = "".join(f"{file} {file.read_text()}" for file in (showcase.home / "links").iterdir())
    assert token not in stored


def check_problems(showcase: RunningShowcase) -> None:
    causes = showcase.select("select held_reason from delivery where held_reason is not null")
    assert causes == {"no-system", "rule", "by-operator", "quarantined", "refused-by-system"}
    refusals = showcase.select("select refusal ->> 'code' from package where not accepted")
    assert refusals == {"recipient.unknown", "signature.digest-mismatch", "sender.not-of-system"}
    waiting = "select address from delivery where state = 'routed'"
    assert showcase.select(waiting) >= {country.LATE_OFFICE, country.NEVER_CONNECTED_OFFICE}
    assert country.DISCONNECTED_PROVINCE in showcase.select(f"{waiting} and lane = 'express'")
    silent = showcase.select("select system_id from system_call where checked_at > answered_at")
    assert country.get_system_id(country.DISCONNECTED_PROVINCE) in silent
    assert [row["state"] for row in showcase.list_rows("enrollment", "list")] == ["requested"]
    assert [row["command"] for row in showcase.list_rows("admin", "requests")] == ["cert revoke"]
    assert len(showcase.list_rows("cert", "expiring")) == 1


@contextmanager
def open_clerk(showcase: RunningShowcase, link: str) -> Iterator[Clerk]:
    origin = link.partition("/open")[0]
    options = {"follow_redirects": True, "trust_env": False, "timeout": 120}
    with httpx.Client(base_url=origin, headers={"origin": origin}, **options) as http:
        http.get(link).raise_for_status()
        yield Clerk(http, showcase.home / "agent")


def check_mailbox_has_documents(clerk: Clerk) -> None:
    incoming = clerk.wait_for_documents(len(correspondence.INCOMING_DOCUMENTS) + 1)
    assert clerk.page("/compose").xpath("//@data-urgent") == [incoming[0].rpartition("/")[2]]
    # The signatures of the newest document may still be waiting for their check.
    wait_for(
        lambda: not any(clerk.page(p).xpath("//*[@data-signature='pending']") for p in incoming)
    )
    pages = [clerk.page(path) for path in incoming]
    assert sum(bool(page.xpath("//button[@value='15']")) for page in pages) == 1
    signatures = [status for page in pages for status in page.xpath("//@data-signature")]
    assert signatures == ["valid"] * len(correspondence.INCOMING_DOCUMENTS)
    assert sum(page.xpath("//@data-status") == ["03"] for page in pages) == 3
    clerk.wait_for_documents(len(correspondence.OUTGOING_DOCUMENTS), "/outgoing")
    (report,) = clerk.list("/outgoing", correspondence.REPORT_TOPIC.subject)
    wait_for(lambda: sorted(clerk.states(report)) == ["03", "04", "06", "moving"])


def check_mailbox_gets_answers(clerk: Clerk) -> None:
    sent = clerk.send(recipients="H41.11")
    clerk.wait_for_state(sent, "03")
    entry = sent.rpartition("/")[2]
    recall = clerk.send({}, action="recall", entry=entry, reason="Sai số liệu", recipients="H41.11")
    clerk.wait_for_state(recall, "15")
    assert clerk.states(sent) == ["recalled"]


def check_traffic_and_records(showcase: RunningShowcase) -> None:
    live = (
        "select id from package where kind = 'status' "
        "and decided_at > (select max(created_at) from access_token)"
    )
    deadline = time.monotonic() + 300
    while not showcase.select(live):
        assert time.monotonic() < deadline, "no system has answered a new document"
        time.sleep(0.5)
    showcase.run("audit", "consistency")
    showcase.run("ledger", "verify")


def sign_in(browser: Browser | BrowserContext, showcase: RunningShowcase, account: str) -> Page:
    if isinstance(browser, Browser):
        browser = browser.new_context(viewport=WIDE, locale="vi-VN", reduced_motion="reduce")
    page = browser.new_page()
    page.set_default_timeout(120_000)
    page.goto(showcase.links[account])
    page.get_by_role("button").click()
    page.wait_for_url(f"{showcase.url}/")
    return page


def follow(page: Page, path: str) -> None:
    """Click the page's first link to a path of the console."""
    page.locator(f":is(nav.menu, main) a[href^='/console{path}']").first.click()


def submit_form(page: Page, look: str = "", **fields: str | Path) -> None:
    """Fill in an administration form, and confirm its preview."""
    for name, value in {**fields, "why": "Quyết định 12/QĐ-UBND"}.items():
        field = page.locator(f"#field-{name}")
        field.set_input_files(value) if isinstance(value, Path) else field.fill(value)
    for step, button in (("form", "Xem trước"), ("preview", "Xác nhận")):
        if look:
            check_page(page, f"{look}-{step}")
        with page.expect_navigation() as navigation:
            page.get_by_role("button", name=button).click()
        assert navigation.value.status == 200, page.inner_text("main")
    if look:
        check_page(page, f"{look}-result")


def check_registrar_connects_a_commune(showcase: RunningShowcase, page: Page) -> None:
    commune = registration.SAMPLE_COMMUNE
    follow(page, "/admin")
    follow(page, "/admin/office/add")
    submit_form(page, code=commune.code, name=commune.name)
    follow(page, "/admin/system/add")
    submit_form(page, system_id="xa-hung-nguyen")
    follow(page, "/admin/token/new")
    submit_form(page, "token")
    headers = {"authorization": f"Bearer {page.inner_text('dl.secrets code')}"}
    follow(page, "/admin/certificate/register")
    submit_form(page, file=registration.get_sample_certificate(showcase.home))
    assert len(showcase.list_rows("cert", "list", "--office", commune.code)) == 1
    showcase.run("cert", "check")
    mailbox = showcase.url.replace("/console", "/v1/mailbox")
    assert httpx.get(mailbox, headers=headers, trust_env=False, timeout=60).status_code == 200
    follow(page, "/admin")
    follow(page, "/admin/office/import")
    submit_form(page, "import", source=registration.get_sample_list(showcase.home))
    showcase.run("office", "show", "H41.121")
    follow(page, "/admin")
    follow(page, "/admin/enrollments")
    follow(page, "/admin/enrollment/approve")
    submit_form(page, fingerprint=showcase.list_rows("enrollment", "list")[0]["fingerprint"])
    assert [row["state"] for row in showcase.list_rows("enrollment", "list")] == ["approved"]


def check_auditor_downloads_files(showcase: RunningShowcase, page: Page) -> None:
    follow(page, "/downloads")
    with page.expect_download() as report:
        page.locator("#report button[type=submit]").click()
    assert report.value.path().read_bytes().startswith(b"%PDF-")
    page.get_by_role("searchbox").fill("on dinh doi song nhan dan")
    page.keyboard.press("Enter")
    follow(page, "/document/")
    page.locator("form[action$='/evidence'] input[name=why]").fill("Quyết định 7/QĐ-TTr")
    with page.expect_download() as evidence:
        page.keyboard.press("Enter")
    path = showcase.home / evidence.value.suggested_filename
    evidence.value.save_as(path)
    showcase.run("evidence", "verify", str(path), "--key", showcase.run("ledger", "key").strip())


def check_province_has_half_moved(below: RunningShowcase) -> None:
    def read_link() -> tuple:
        (link,) = below.list_rows("peer", "status")
        return link["link"], link["refused"], link["held"]

    wait_for(lambda: read_link() == ("up", 1, 1))  # nothing is refused during a retry
    (held,) = below.list_rows("peer", "held")
    assert (held["recipients"], held["code"]) == (country.UNMOVED_OFFICE, "peer.not-served")
    assert not below.select("select id from package where not accepted")
    # The answers of the outside offices arrive with a later poll of the link.
    kinds = "select kind from package where system_id = 'vdxp'"
    wait_for(lambda: below.select(kinds) == {"document", "status"}, 300)
    sent = "select id from delivery where system_id = 'vdxp' and state = 'confirmed'"
    wait_for(lambda: below.select(sent), 300)
    waiting = below.select("select system_id from delivery where state = 'routed'")
    assert waiting >= province.SILENT_SYSTEMS.keys()
    report = json.loads(below.run("peer", "check", "vdxp", "--yes", "--json", exit_code=1))
    different = {each["question"] for each in report["findings"] if each["result"] == "different"}
    assert different == {"rebuilding", "signature", "duplicates"}


def check_visitor_completes_the_moves(
    showcase: RunningShowcase, below: RunningShowcase, browser: Browser
) -> None:
    registrar = sign_in(browser, showcase, "registrar")
    administrator = sign_in(registrar.context, below, "administrator")  # with the same cookies
    administrator.goto(f"{below.url}/admin/peer/move")
    submit_form(administrator, office=country.UNMOVED_OFFICE, system_id="eoffice")
    parked = "select id from delivery where held_reason = 'national-refused'"
    (refused,) = wait_for(lambda: below.select(parked))
    operator = sign_in(browser, below, "administrator")
    operator.goto(f"{below.url}/stuck?cause=national-refused")
    operator.check("input[name=id]")
    operator.select_option("select[name=act]", "release")
    operator.fill("input[name=why]", "VDXP đã đăng ký cơ quan")
    operator.get_by_role("button", name="Xem trước").click()
    registrar.goto(f"{showcase.url}/admin/system/assign")
    submit_form(registrar, office=country.UNREGISTERED_OFFICE, system_id=province.VXP_SYSTEM_ID)
    operator.click("#confirm")
    confirmed = "from delivery where state = 'confirmed'"
    wait_for(lambda: country.UNMOVED_OFFICE in below.select(f"select address {confirmed}"), 300)
    wait_for(lambda: refused in below.select(f"select id {confirmed}"), 300)
    wait_for(lambda: not below.list_rows("peer", "held"))


def test_a_new_showcase_deletes_the_files_of_the_previous_one(tmp_path: Path):
    with claim_folder(tmp_path):
        (tmp_path / "bodies").mkdir()
        (tmp_path / "axis.db").touch()
        with pytest.raises(AxisError) as caught, claim_folder(tmp_path):
            pass
        assert caught.value.code == "showcase.running"
        assert (tmp_path / "axis.db").exists()
    with claim_folder(tmp_path):
        assert [path.name for path in tmp_path.iterdir()] == ["showcase.lock"]


def test_the_showcase_leaves_a_folder_with_other_files_alone(tmp_path: Path):
    (tmp_path / "axis.db").touch()
    with pytest.raises(AxisError) as caught, claim_folder(tmp_path):
        pass
    assert caught.value.code == "showcase.foreign-folder"
    assert [path.name for path in tmp_path.iterdir()] == ["axis.db"]


def test_the_showcase_cannot_be_combined_with_another_demo():
    assert CliRunner().invoke(axis, ["demo", "--showcase", "--two-axes"]).exit_code == 2


def test_traffic_is_highest_in_the_office_hours_of_working_days():
    tuesday = datetime(2026, 3, 3, tzinfo=VIETNAM_TIMEZONE)
    night, morning, lunch, sunday = (
        compute_hourly_documents(tuesday + timedelta(hours=hours), WorkdayCalendar())
        for hours in (3, 9, 12, 5 * 24 + 9)
    )
    assert morning > 5 * max(night, lunch, sunday)
