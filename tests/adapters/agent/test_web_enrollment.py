"""The enrollment pages in Chromium, with a real axis and SoftHSM."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect

from adapters.agent.pending_enrollment import PendingEnrollment
from adapters.agent.run import OfficeAgent
from adapters.agent.web.enrollment import build_enrollment_routes
from adapters.agent.web.server import serve_mailbox
from adapters.agent.web.sessions import create_signin_link
from axis.trust.pki import KeyKind, issue_certificate
from axis.trust.token_access import TOKEN_LOCK
from tests.adapters.agent.commands import UNSERVED, bundle_of, call, listed
from tests.adapters.agent.test_pending_enrollment import approve, wait_for, waiting
from tests.adapters.console.conftest import browser
from tests.support.chromium import check_page
from tests.support.ports import free_port
from tests.support.running_axis import Running
from tests.support.softhsm import PIN, Token, close_sessions, fresh, token

__all__ = ["browser", "fresh", "token"]
pytestmark = pytest.mark.system


@contextmanager
def open_enrollment(browser: Browser, home: Path) -> Iterator[tuple[Page, PendingEnrollment]]:
    pending = PendingEnrollment(home, poll_s=0.2)
    pending.places.prepare()
    with (
        serve_mailbox(pending.places, build_enrollment_routes(pending)),
        waiting(pending),
        browser.new_context(reduced_motion="reduce") as context,  # axe would measure transitions
    ):
        page = context.new_page()
        page.goto(create_signin_link(pending.places))
        page.wait_for_selector("[name=bundle]")
        yield page, pending


def submit(page: Page, bundle: Path) -> None:
    page.set_input_files("[name=bundle]", bundle)
    page.click("form[action$='/enroll'] button")


def expect_error(page: Page, code: str) -> None:
    expect(page.locator("#error small.code")).to_have_text(code)


@pytest.mark.slow
def test_a_clerk_sees_each_failure_and_starts_again(
    browser: Browser, world: Running, config: Path, tmp_path: Path
) -> None:
    bundle, other = bundle_of(world, config, tmp_path), tmp_path / "other.toml"
    with open_enrollment(browser, tmp_path / "xa") as (page, pending):
        other.touch()
        submit(page, other)
        expect_error(page, "agent.bundle")
        page.click("a[href$='/?source=file']")
        page.set_input_files("[name=certificate]", bundle)
        submit(page, bundle)
        expect_error(page, "certificate.unreadable")
        check_page(page, "enrollment-file")

        page.click("a[href$='/?source=new']")
        other.write_text(bundle.read_text().replace(world.url, f"http://127.0.0.1:{free_port()}"))
        submit(page, other)
        page.wait_for_selector("[data-stage=unreachable]")
        page.click("form.restart button")

        submit(page, bundle)
        fingerprint = page.inner_text("#fingerprint")
        (asked,) = listed(config)
        assert fingerprint == asked["fingerprint"]
        check_page(page, "enrollment-waiting")
        call(config, "enrollment", "reject", asked["id"], "--yes", "--why", "<b>sai cơ quan</b>")
        assert "<b>sai cơ quan</b>" in page.inner_text("[data-stage=refused]")
        page.click("form.restart button")

        bundle.unlink()
        submit(page, bundle_of(world, config, tmp_path))
        approve(world, config, page.inner_text("#fingerprint"))
        wait_for(pending, "enrolled")
    assert UNSERVED in OfficeAgent(tmp_path / "xa").signer.certificate.subject


@pytest.mark.slow
def test_a_clerk_enrolls_with_a_usb_token(
    browser: Browser,
    world: Running,
    config: Path,
    fresh: Token,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setenv("AXIS_PKCS11_MODULE", f"{tmp_path / 'missing.so'}:{fresh.module}")
    home, bundle = tmp_path / "xa", bundle_of(world, config, tmp_path)
    key, certificate = issue_certificate(
        world.anchors,
        name="Ủy ban nhân dân xã Hưng Nguyên",
        code=UNSERVED,
        now=datetime.now(UTC),
        kind=KeyKind.RSA2048,
    )
    with open_enrollment(browser, home) as (page, pending):
        page.click("a[href$='/?source=token']")
        page.wait_for_selector("#no-token")
        fresh.install(key, certificate)
        page.click("a[role=button]")
        page.locator("[name=token]").evaluate("(input, path) => input.value = path", "/tmp.so")
        page.fill("[name=pin]", PIN)
        submit(page, bundle)
        expect_error(page, "agent.token-choice")
        page.fill("[name=pin]", "000000")
        submit(page, bundle)
        expect_error(page, "key.pin-rejected")
        check_page(page, "enrollment-token")
        page.fill("[name=pin]", PIN)
        submit(page, bundle)
        fingerprint = page.inner_text("#fingerprint")

        with TOKEN_LOCK:
            close_sessions(fresh)
        page.wait_for_selector("[name=pin]")
        approve(world, config, fingerprint)
        page.fill("[name=pin]", PIN)
        page.click("form[action$='/enroll/pin'] button")
        wait_for(pending, "enrolled")
    agent = OfficeAgent(home)
    assert (agent.uses_typed_pin, agent.needs_pin) == (True, False)
    assert agent.signer.certificate.sha256 == certificate.sha256
    assert not [path for path in (home / "keys").iterdir() if path.suffix == ".key"]
    assert PIN not in (home / "agent.toml").read_text()
