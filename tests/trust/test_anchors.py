"""CA certificates are installed from supplied files, after their roots are confirmed."""

from __future__ import annotations

import base64
import json
import tomllib
from datetime import UTC, datetime, timedelta
from pathlib import Path

import click
import pytest
from click.testing import CliRunner
from cryptography.hazmat.primitives.serialization import Encoding, pkcs7

import cli
from axis.commands.cert.anchors import ask_about_trust
from axis.errors import AxisError
from axis.operations.setup.anchors import add_trust_settings, parse_revocation_urls
from axis.trust.anchors import load_authority_bundle
from axis.trust.certificates import load_certificate
from axis.trust.material import G1_FINGERPRINTS, TrustFolder, TrustMaterial, load_trust_material
from axis.trust.pki import init_authority, issue_certificate_files
from tests.support.installation import open_empty_database


@pytest.fixture(scope="module")
def ca(tmp_path_factory) -> Path:
    folder, now = tmp_path_factory.mktemp("anchors") / "ca", datetime.now(UTC)
    init_authority(folder, now=now)
    issue_certificate_files(folder, name="Xã", code="H49", now=now)
    return folder


@pytest.fixture
def root(ca):
    return load_certificate(ca / "anchors/root.pem")


@pytest.fixture
def issuer(ca):
    return load_certificate(next((ca / "intermediates").iterdir()))


@pytest.fixture
def watched(tmp_path, monkeypatch) -> TrustFolder:
    """The trust folders of an empty installation, as a running process has loaded them."""
    monkeypatch.setenv("AXIS_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    open_empty_database(f"sqlite:///{tmp_path / 'axis.db'}").dispose()
    folder = TrustFolder(*(tmp_path / "certs" / n for n in ("anchors", "intermediates", "crls")))
    assert not folder.current().anchors
    return folder


def call(*words: str):
    return CliRunner().invoke(cli.axis, words)


def trust(content: bytes, *fingerprints: str) -> str | None:
    """Install a file, and return the code of the error, if any."""
    Path("ca.crt").write_bytes(content)
    error = call("cert", "trust", "ca.crt", *(f"--fingerprint={f}" for f in fingerprints)).exception
    return error.code if error else None


def pem(*certificates) -> bytes:
    return b"".join(each.x509.public_bytes(Encoding.PEM) for each in certificates)


@pytest.mark.parametrize("form", ["pem", "notepad", "p7b", "p7b-pem", "p7b-base64"])
def test_a_bundle_is_sorted_and_noticed_without_a_restart(watched, root, issuer, form):
    p7b = pkcs7.serialize_certificates([issuer.x509, root.x509], Encoding.DER)
    content = {
        "pem": pem(issuer, root, issuer),
        "notepad": f"Kính gửi\n{pem(root, issuer).decode()}".replace("\n", "\r\n").encode("utf-16"),
        "p7b": p7b,
        "p7b-pem": pkcs7.serialize_certificates([issuer.x509, root.x509], Encoding.PEM),
        "p7b-base64": base64.encodebytes(p7b),
    }[form]
    for typed in (root.sha256.hex(), f"sha256 Fingerprint={root.sha256.hex(':').upper()}"):
        assert trust(content, typed) is None
    found = watched.load()
    assert (found.material.anchors, found.material.intermediates) == ((root.x509,), (issuer.x509,))
    assert len(found.files) == 2


def test_an_intermediate_needs_its_root_but_no_fingerprint(watched, root, issuer):
    assert trust(issuer.der) == "certificate.issuer-missing"
    assert trust(root.der, root.sha256.hex()) is None
    assert trust(issuer.der) is None
    assert watched.current().intermediates == (issuer.x509,)


def test_a_refused_file_installs_nothing(watched, ca, root, issuer):
    good, confirmed = pem(root, issuer), root.sha256.hex()
    init_authority(Path("other"), now=datetime.now(UTC))
    assert trust(good) == "certificate.root-unconfirmed"
    assert trust(good, confirmed[:40]) == "certificate.fingerprint-unknown"
    for extra, code in (
        (Path("other/anchors/root.pem"), "certificate.root-unconfirmed"),
        (next(Path("other/intermediates").iterdir()), "certificate.no-path"),
        (ca / "offices/H49.pem", "certificate.not-authority"),
        (ca / "offices/H49.key", "certificate.private-key"),
    ):
        assert trust(good + extra.read_bytes(), confirmed) == code
    for content in (b"", b"<html></html>", good[:-100], (ca / "crls/root.crl").read_bytes()):
        assert trust(content, confirmed) == "certificate.unreadable"
    assert not watched.load().files


def test_an_expired_root_is_refused(ca, root):
    later = root.not_after + timedelta(days=1)
    with pytest.raises(AxisError) as caught:
        load_authority_bundle([ca / "anchors/root.pem"], TrustMaterial(), now=later)
    assert caught.value.code == "certificate.expired"


@pytest.mark.parametrize("rule", ["cert trust", "cert register"])
def test_roles_and_the_second_person_apply(watched, root, monkeypatch, rule):
    def become(name: str) -> None:
        monkeypatch.setattr("axis.services.accounts.os_account.get_os_account", lambda: name)

    become("hoa")
    for name in ("hoa", "nam"):
        assert call("admin", "add", name, "--all").exit_code == 0
    monkeypatch.setenv("AXIS_PEOPLE_TWO_PERSONS", json.dumps([rule]))
    assert trust(root.der, root.sha256.hex()) == "admin.approval-needed"
    become("root")
    assert trust(root.der, root.sha256.hex()) == "admin.not-permitted"
    assert not watched.load().files
    become("nam")
    request = json.loads(call("admin", "requests", "--json").stdout)
    assert call("admin", "approve", request["id"]).exit_code == 0
    become("hoa")
    assert trust(root.der, root.sha256.hex()) is None
    assert watched.current().anchors == (root.x509,)


def test_the_governments_certificates_are_sorted(shared, tmp_path):
    real = load_trust_material(shared / "data/government")
    content = pkcs7.serialize_certificates([*real.intermediates, *real.anchors], Encoding.DER)
    (file := tmp_path / "ca.p7b").write_bytes(content)
    bundle = load_authority_bundle([file], TrustMaterial(), now=datetime(2026, 12, 26, tzinfo=UTC))
    assert {link.certificate for link in bundle.anchors} == set(real.anchors)
    assert {e.fingerprint for e in (*bundle.anchors, *bundle.intermediates)} > G1_FINGERPRINTS


def test_setup_asks_until_the_root_is_confirmed_and_never_asks_a_script(ca, root, monkeypatch):
    def ask(*typed: object, **options: str):
        given = dict.fromkeys(("host", "anchors", "fingerprint", "revocation")) | options
        with CliRunner().isolation(input="".join(f"{line}\n" for line in typed)):
            monkeypatch.setattr("sys.stdin.isatty", lambda: True)
            return ask_about_trust(given, None)

    file = ca / "anchors/root.pem"
    assert ask("") == ask(host="truc.example.vn") == ask(file, "", "") == (None, {})
    bundle, urls = ask("missing.pem", file, "n", file, "y", "ca.example", "http://ca.example/")
    assert [link.fingerprint for link in bundle.anchors] == [root.sha256]
    assert urls == {"ocsp_urls": ["http://ca.example/"]}
    assert ask(host="a", anchors=str(file), fingerprint=root.sha256.hex()) == (bundle, {})
    with pytest.raises(click.MissingParameter):
        ask(host="a", fingerprint=root.sha256.hex())


@pytest.mark.parametrize("text", ['home = "a"', '[trust] # CA\ncrls = "a"\n[metrics]\nport = 1\n'])
def test_revocation_urls_are_added_to_the_settings_and_replace_nothing(text):
    urls = parse_revocation_urls("http://ca.example/, http://ca.example/a.CRL")
    assert urls == {"ocsp_urls": ["http://ca.example/"], "crl_urls": ["http://ca.example/a.CRL"]}
    before, added = tomllib.loads(text), add_trust_settings(text, urls)
    assert tomllib.loads(added) == before | {"trust": before.get("trust", {}) | urls}
    assert add_trust_settings(added, urls) == added
    for typed, code in (
        ("http://b.example", "setup.conflict"),
        ("ldap://a", "setup.revocation-url"),
    ):
        with pytest.raises(AxisError) as caught:
            add_trust_settings(added, parse_revocation_urls(typed))
        assert caught.value.code == code
