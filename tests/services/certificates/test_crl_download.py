"""Revocation lists are downloaded from the configured URLs, and replaced only by newer ones."""

from __future__ import annotations

import json
from datetime import datetime, timedelta
from pathlib import Path

import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.serialization import Encoding

from axis.errors import load_error_catalogue, translate_detail
from axis.services.certificates.crl_download import download_crls
from axis.settings import Settings
from axis.trust.material import TrustFolder
from axis.workers.serve.prepare import prepare_installation
from cli import axis
from tests.support.authority import Made, crl, make
from tests.support.crl_server import Site
from tests.support.ports import REFUSING


def der(authority: Made, now: datetime, **rest: timedelta) -> bytes:
    return crl(authority, now=now, **rest).public_bytes(Encoding.DER)


def test_the_code_says_that_a_list_was_not_taken(tmp_path: Path, now: datetime) -> None:
    (failed,) = download_crls(["file:///etc/passwd"], tmp_path, now=now)
    assert failed.refusal is not None
    assert failed.refusal.code == "certificate.list-not-fetched"


def outcomes(site: Site, folder: Path, now: datetime, *paths: str) -> list[str]:
    urls = [path if "://" in path else site.url + path for path in paths]
    return [fetched.outcome for fetched in download_crls(urls, folder, now=now)]


def test_a_list_is_taken_kept_and_replaced_by_a_newer_one(
    site: Site, tmp_path: Path, now: datetime
) -> None:
    authority = make("Issuing", now=now, ca=True)
    folder = TrustFolder(tmp_path / "a", tmp_path / "i", tmp_path)
    site.files["/list"] = der(authority, now)
    assert outcomes(site, tmp_path, now, "/list") == ["taken"]
    first = folder.current()
    assert len(first.crls) == 1
    assert outcomes(site, tmp_path, now, "/list") == ["unchanged"]
    assert folder.current() is first
    site.files["/list"] = der(authority, now + timedelta(hours=2))
    assert outcomes(site, tmp_path, now, "/list") == ["taken"]
    assert folder.current() is not first
    assert len(folder.current().crls) == 1


def test_a_worse_list_does_not_replace_the_one_at_hand(
    site: Site, tmp_path: Path, now: datetime
) -> None:
    authority = make("Issuing", now=now, ca=True)
    site.files["/list"] = der(authority, now)
    assert outcomes(site, tmp_path, now, "/list") == ["taken"]
    (kept,) = [path.read_bytes() for path in tmp_path.glob("*.crl")]
    for worse in (
        der(authority, now, since=timedelta(hours=-9)),
        der(authority, now, until=timedelta(seconds=-1)),
        der(make("Other", now=now, ca=True), now),
        b"not a list",
        b"",
    ):
        site.files["/list"] = worse
        assert outcomes(site, tmp_path, now, "/list") == ["failed"]
        assert [path.read_bytes() for path in tmp_path.glob("*.crl")] == [kept]


def test_an_address_that_fails_does_not_stop_the_others(
    site: Site, tmp_path: Path, now: datetime
) -> None:
    site.files["/list"] = der(make("Issuing", now=now, ca=True), now)
    paths = (
        "/missing",
        "/broken",
        (tmp_path / "list").as_uri(),
        f"http://127.0.0.1:{REFUSING}/",
        "/list",
    )
    assert outcomes(site, tmp_path, now, *paths) == ["failed"] * 4 + ["taken"]


@pytest.mark.parametrize(
    "page",
    [
        b"<!DOCTYPE html><title>Sign in</title>",
        b"\xef\xbb\xbf\r\n<!-- proxy --><HTML><BODY>Blocked</BODY></HTML>",
        b"<script>location = '/login'</script>",
    ],
)
def test_a_web_page_is_not_reported_as_a_damaged_list(
    page: bytes, site: Site, tmp_path: Path, now: datetime
) -> None:
    site.files = {"/page": page, "/damaged": b"\x30\x82<html>"}
    results = download_crls([f"{site.url}/page", f"{site.url}/damaged"], tmp_path, now=now)
    assert [(r.refusal.code, r.refusal.facts.get("problem")) for r in results] == [
        ("certificate.list-not-fetched", "certificate.web-page"),
        ("certificate.list-not-fetched", None),
    ]


def test_cert_fetch_gives_the_code_and_the_next_step_for_a_web_page(
    site: Site, tmp_path: Path
) -> None:
    site.files["/list"] = b"<html>Downloads</html>"
    config = tmp_path / "axis.toml"
    config.write_text(f'home = "{tmp_path}"\n[trust]\ncrl_urls = ["{site.url}/list"]\n')
    prepare_installation(Settings(home=str(tmp_path)))
    result = CliRunner().invoke(axis, ["cert", "fetch", "--json"], env={"AXIS_CONFIG": str(config)})
    assert (result.exit_code, json.loads(result.stdout)["code"]) == (3, "certificate.web-page")
    assert result.stderr.startswith("certificate.web-page: ")
    assert load_error_catalogue()["certificate.web-page"].hint_en in result.stderr


def test_network_failures_have_distinct_translated_reasons(
    site: Site, tmp_path: Path, now: datetime
) -> None:
    urls = [f"http://127.0.0.1:{REFUSING}/", f"{site.url}/broken", "http://127.0.0.1:port/"]
    reasons = {str(r.refusal.facts["reason"]) for r in download_crls(urls, tmp_path, now=now)}
    assert len(reasons) == len(urls)
    assert [text for text in reasons if translate_detail("", "reason", text) == text] == []


def test_redirects_are_followed_only_within_the_configured_hosts(
    site: Site, tmp_path: Path, now: datetime
) -> None:
    site.files["/list"] = der(make("Issuing", now=now, ca=True), now)
    elsewhere = f"http://localhost:{site.server.server_port}/list"  # this server by another name
    site.redirects = {
        "/moved": "/list",
        "/away": elsewhere,
        "/loop": "/loop",
        "/file": (tmp_path / "list").as_uri(),
    }
    assert outcomes(site, tmp_path, now, "/moved", "/loop", "/file") == ["taken", *["failed"] * 2]
    site.requested.clear()
    (refused,) = download_crls([f"{site.url}/away"], tmp_path, now=now)
    assert elsewhere in str(refused.refusal.facts["reason"])
    assert site.requested == ["/away"]
    assert outcomes(site, tmp_path, now, "/away", elsewhere) == ["taken", "taken"]
