"""``axis cert`` and ``axis envelope sign|verify`` as an administrator calls them."""

from __future__ import annotations

import json
import re
import shutil
import sys
from collections.abc import Callable
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
)
from cryptography.hazmat.primitives.serialization.pkcs12 import serialize_key_and_certificates

import cli
from axis.store.engine import open_engine
from axis.store.tables.trust import CERTIFICATE
from axis.trust.certificates import parse_leaf_certificate
from axis.trust.file_problems import find_file_problems
from axis.trust.keys import load_key
from axis.trust.material import TrustFolder
from axis.trust.pki import init_authority, issue_certificate_files, revoke_certificate, write_crls
from tests.support.authority import crl, make, malformed, usage
from tests.support.installation import open_empty_database
from tests.support.signing import package

Call = Callable[..., tuple[int, str, str]]

#: An extension that nobody understands.
UNKNOWN = x509.UnrecognizedExtension(x509.ObjectIdentifier("1.2.3.4"), b"\x05\x00")


@pytest.fixture
def axis(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfdbinary: pytest.CaptureFixture[bytes]
) -> Call:
    """Call the command line; returns exit code, stdout and stderr."""
    monkeypatch.setenv("AXIS_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.chdir(tmp_path)
    open_empty_database(f"sqlite:///{tmp_path / 'home' / 'axis.db'}").dispose()

    def call(*words: object) -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "argv", ["axis", *map(str, words)])
        code = 0
        try:
            cli.main()
        except SystemExit as done:
            code = done.code if isinstance(done.code, int) else 1
        sys.stdout.flush()
        out, err = capfdbinary.readouterr()
        return code, out.decode(), err.decode()

    return call


@pytest.fixture
def ca(tmp_path: Path) -> Path:
    folder = tmp_path / "ca"
    init_authority(folder, now=datetime.now(UTC))
    issue_certificate_files(folder, name="Văn phòng Chính phủ", code="G22", now=datetime.now(UTC))
    return folder


@pytest.fixture
def signed(axis: Call, ca: Path, tmp_path: Path) -> Path:
    (tmp_path / "new.edxml").write_bytes(package())
    office = ca / "offices" / "G22.pem"
    out = tmp_path / "signed.edxml"
    code, _, _ = axis(
        "envelope", "sign", tmp_path / "new.edxml", "--key", office.with_suffix(".key"),
        "--cert", office, "--out", out,
    )  # fmt: skip
    assert code == 0
    return out


def rows(text: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in text.splitlines()]


def test_an_authority_and_an_office_are_made_with_keys_for_the_owner_alone(
    axis: Call, tmp_path: Path
) -> None:
    assert axis("cert", "init-ca", "ca")[0] == 0
    assert axis("cert", "issue", "ca", "--name", "Xã A", "--code", "H49.1.2")[0] == 0
    keys = list((tmp_path / "ca").rglob("*.key"))
    assert len(keys) == 3
    assert {path.stat().st_mode & 0o777 for path in keys} == {0o600}
    code, _, err = axis("cert", "init-ca", "ca")  # nothing is overwritten
    assert code == 1
    assert err.startswith("certificate.authority-exists")
    assert axis("cert", "issue", "ca", "--name", "Xã A", "--code", "H49.1.2")[0] == 1


def test_a_signed_package_verifies_by_anchors_and_by_pin(
    axis: Call, ca: Path, signed: Path
) -> None:
    for options in (("--trust", ca), ("--pin", ca / "offices" / "G22.pem")):
        code, out, _ = axis("envelope", "verify", signed, *options, "--json")
        assert code == 0
        (row,) = rows(out)
        assert row["file"] == str(signed)
        assert row["verdict"] == "passed"
        assert row["code"] is None
        assert {step["outcome"] for step in row["steps"]} == {"passed"}


def test_both_shapes_can_be_signed(axis: Call, ca: Path, tmp_path: Path, signed: Path) -> None:
    office = ca / "offices" / "G22.pem"
    code, out, _ = axis(
        "envelope", "sign", signed, "--key", office.with_suffix(".key"), "--cert", office,
        "--shape", "manifest", "--pss",
    )  # fmt: skip
    assert code == 0
    (tmp_path / "manifest.edxml").write_text(out, encoding="utf-8")
    code, out, _ = axis("envelope", "verify", "manifest.edxml", "--trust", ca, "--json")
    assert code == 0
    assert rows(out)[0]["shape"] == "manifest"


def test_many_files_pass_only_together(axis: Call, ca: Path, tmp_path: Path, signed: Path) -> None:
    bad = tmp_path / "bad.edxml"
    bad.write_bytes(signed.read_bytes().replace(b">7816<", b">7817<"))
    (tmp_path / "text.edxml").write_text("not xml")
    code, out, _ = axis(
        "envelope", "verify", signed, bad, tmp_path / "new.edxml", "text.edxml",
        "--trust", ca, "--json",
    )  # fmt: skip
    assert code == 1
    got = rows(out)
    assert [row["verdict"] for row in got] == ["passed", "failed", "failed", "failed"]
    assert [row["code"] for row in got][:3] == [
        None,
        "signature.digest-mismatch",
        "signature.missing",
    ]
    steps = {step["step"]: step["outcome"] for step in got[1]["steps"]}
    assert steps["rules"] == "passed"
    assert steps["signature"] == "failed"
    assert steps["certificate"] == "skipped"


def test_every_step_is_explained_in_both_languages(axis: Call, ca: Path, signed: Path) -> None:
    _, english, _ = axis("envelope", "verify", signed, "--trust", ca)
    _, vietnamese, _ = axis("--lang", "vi", "envelope", "verify", signed, "--trust", ca)
    assert len(english.splitlines()) == len(vietnamese.splitlines()) == 10
    assert "chữ ký" in vietnamese


def test_without_anchors_or_fresh_lists_the_answer_is_that_it_cannot_be_told(
    axis: Call, ca: Path, signed: Path
) -> None:
    code, out, _ = axis("envelope", "verify", signed, "--json")
    assert (code, rows(out)[0]["code"]) == (3, "certificate.no-anchors")
    assert rows(out)[0]["verdict"] == "indeterminate"
    for path in (ca / "crls").iterdir():
        path.unlink()
    code, out, _ = axis("envelope", "verify", signed, "--trust", ca, "--json")
    assert (code, rows(out)[0]["code"]) == (3, "certificate.revocation-unknown")


def test_a_package_is_judged_at_the_instant_that_is_asked_for(
    axis: Call, ca: Path, signed: Path
) -> None:
    office = ca / "offices" / "G22.pem"
    certificate = parse_leaf_certificate(office.read_bytes(), source="test")
    late = (certificate.not_after + timedelta(days=1)).isoformat()
    early = (certificate.not_before - timedelta(days=1)).isoformat()
    for at, expected in ((late, "certificate.expired"), (early, "certificate.not-yet-valid")):
        for options in (("--trust", ca), ("--pin", office)):
            code, out, _ = axis("envelope", "verify", signed, *options, "--at", at, "--json")
            assert (code, rows(out)[0]["code"]) == (1, expected)


def test_a_certificate_that_is_not_the_pinned_one_is_refused(
    axis: Call, ca: Path, signed: Path
) -> None:
    other, _ = issue_certificate_files(ca, name="Khác", code="H49", now=datetime.now(UTC))
    code, out, _ = axis("envelope", "verify", signed, "--pin", other, "--json")
    assert (code, rows(out)[0]["code"]) == (1, "certificate.unregistered")


def _signed_by(axis: Call, folder: Path, name: str, **options: Any) -> tuple[Path, Path]:
    """Return a certificate of its own issuer, and a package that its key signed."""
    made = make(name, now=datetime.now(UTC), **options)
    certificate, key = folder / f"{name}.pem", folder / f"{name}.key"
    certificate.write_bytes(made.certificate.public_bytes(Encoding.PEM))
    key.touch(mode=0o600)
    key.write_bytes(made.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    (folder / "plain.edxml").write_bytes(package())
    signed = folder / f"{name}.edxml"
    words = ("--key", key, "--cert", certificate, "--out", signed)
    assert axis("envelope", "sign", folder / "plain.edxml", *words)[0] == 0
    return certificate, signed


@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ({"ca": True}, "certificate.key-usage"),
        ({"key_usage": usage("key_encipherment")}, "certificate.key-usage"),
        ({"extensions": [(UNKNOWN, True)]}, "certificate.no-path"),
        ({"extensions": [(UNKNOWN, False)]}, None),
    ],
)
def test_a_pinned_certificate_is_held_to_the_rules_of_a_trusted_one(
    axis: Call, tmp_path: Path, options: dict[str, Any], expected: str | None
) -> None:
    certificate, signed = _signed_by(axis, tmp_path, "own", **options)
    code, out, _ = axis("envelope", "verify", signed, "--pin", certificate, "--json")
    assert (code, rows(out)[0]["code"]) == (1 if expected else 0, expected)


def test_an_unfit_pin_fails_one_step_of_each_file(axis: Call, signed: Path, tmp_path: Path) -> None:
    pin = tmp_path / "pin.pem"
    pin.write_text("no certificate")
    (tmp_path / "text.edxml").write_text("not xml")
    code, out, _ = axis("envelope", "verify", signed, "text.edxml", "--pin", pin, "--json")
    assert code == 1
    first, second = rows(out)
    assert first["code"] == "certificate.unreadable"
    assert {step["step"]: step["outcome"] for step in first["steps"]}["signature"] == "passed"
    assert second["code"] != "certificate.unreadable"


def test_a_signed_attachment_that_is_absent_is_not_passed(
    axis: Call, ca: Path, tmp_path: Path, signed: Path
) -> None:
    office = ca / "offices" / "G22.pem"
    code, _, _ = axis(
        *("envelope", "sign", signed, "--key", office.with_suffix(".key"), "--cert", office),
        *("--shape", "manifest", "--apart", "--parts", "parts", "--out", "apart.edxml"),
    )
    assert code == 0
    verify = ("envelope", "verify", "apart.edxml", "--trust", ca)
    code, out, _ = axis(*verify, "--json")
    (row,) = rows(out)
    assert (code, row["verdict"], row["code"]) == (3, "indeterminate", "attachment.not-compared")
    files = sorted((tmp_path / "parts").iterdir())
    pairs = zip(row["apart"], files, strict=True)
    given = [word for pair in pairs for word in ("--attachment", "{}={}".format(*pair))]
    assert axis(*verify, *given[:2])[0] == (0 if len(files) == 1 else 3)
    assert axis(*verify, *given)[0] == 0
    (tmp_path / "text.edxml").write_text("not xml")
    code, out, _ = axis(*verify, "text.edxml", *given, "--json")
    assert [row["verdict"] for row in rows(out)] == ["passed", "failed"]


def test_an_authority_is_not_registered_as_a_signer(axis: Call, ca: Path) -> None:
    for file in ca.glob("*/*.pem"):
        code, _, err = axis("cert", "register", file)
        if file.parent.name == "offices":
            assert code == 0
        else:
            assert (code, err.partition(":")[0]) == (1, "certificate.key-usage")
    assert len(rows(axis("cert", "list", "--json")[1])) == 1


def test_a_revoked_certificate_is_refused(axis: Call, ca: Path, signed: Path) -> None:
    certificate = parse_leaf_certificate((ca / "offices" / "G22.pem").read_bytes(), source="test")
    revoke_certificate(ca, certificate, now=datetime.now(UTC) - timedelta(minutes=1))
    code, out, _ = axis("envelope", "verify", signed, "--trust", ca, "--json")
    assert (code, rows(out)[0]["code"]) == (1, "certificate.revoked")


def test_a_key_that_others_may_read_signs_nothing(axis: Call, ca: Path, tmp_path: Path) -> None:
    (tmp_path / "new.edxml").write_bytes(package())
    office = ca / "offices" / "G22.pem"
    office.with_suffix(".key").chmod(0o644)
    code, out, err = axis(
        "envelope", "sign", tmp_path / "new.edxml", "--key", office.with_suffix(".key"),
        "--cert", office,
    )  # fmt: skip
    assert (code, out) == (1, "")
    assert err.startswith("key.permissions")


def test_certificates_are_registered_listed_shown_and_revoked(axis: Call, ca: Path) -> None:
    office = ca / "offices" / "G22.pem"
    code, out, _ = axis("cert", "register", office, "--json")
    assert code == 0
    sha256 = rows(out)[0]["sha256"]
    assert rows(axis("cert", "register", office, "--json")[1])[0]["registered"] is False
    assert [row["sha256"] for row in rows(axis("cert", "list", "--json")[1])] == [sha256]
    assert rows(axis("cert", "expiring", "--days", "30", "--json")[1]) == []
    assert len(rows(axis("cert", "expiring", "--days", "800", "--json")[1])) == 1
    assert rows(axis("cert", "show", sha256[:10], "--json")[1])[0]["state"] == "active"
    assert axis("cert", "show", "ffffffff")[0] == 1
    assert axis("cert", "revoke", sha256[:10], "--reason", "mất thẻ", "--yes")[0] == 0
    assert rows(axis("cert", "show", sha256[:10], "--json")[1])[0]["state"] == "revoked"
    for words in (("cert", "list"), ("cert", "show", sha256[:10]), ("cert", "check")):
        assert sha256[:12] in axis(*words)[1] or "G22" in axis(*words)[1]


def test_an_expiring_certificate_has_its_renewal_and_a_telephone(axis: Call, ca: Path) -> None:
    def list_expiring() -> list[tuple[bool, str]]:
        found = rows(axis("cert", "expiring", "--json")[1])
        return [(row["renewed_until"] is not None, row["phone"]) for row in found]

    Path("offices.csv").write_text("code,name,level\nG22,Văn phòng Chính phủ,central\n", "utf-8")
    assert axis("office", "import", "offices.csv")[0] == 0
    assert axis("office", "contact", "G22", "--phone", "080 43100")[0] == 0
    old, _ = issue_certificate_files(ca, name="Old", days=9, now=datetime.now(UTC))
    assert axis("cert", "register", old, "--office", "G22")[0] == 0
    assert list_expiring() == [(False, "080 43100")]
    _, out, _ = axis("cert", "register", ca / "offices" / "G22.pem", "--office", "G22", "--json")
    assert list_expiring() == [(True, "080 43100")]
    assert axis("cert", "revoke", rows(out)[0]["sha256"], "--reason", "mất thẻ", "--yes")[0] == 0
    assert list_expiring() == [(False, "080 43100")]


def test_checking_certificates_tells_what_acceptance_would(
    axis: Call, ca: Path, tmp_path: Path
) -> None:
    axis("cert", "register", ca / "offices" / "G22.pem")
    code, out, _ = axis("cert", "check", "--json")
    assert (code, rows(out)[0]["code"]) == (3, "certificate.no-anchors")
    folder = tmp_path / "home" / "certs"
    folder.mkdir(parents=True)
    for name in ("anchors", "intermediates", "crls"):
        (folder / name).symlink_to(ca / name)
    assert axis("cert", "check")[0] == 0
    write_crls(ca, now=datetime.now(UTC) - timedelta(days=60))
    code, out, _ = axis("cert", "check", "--json")
    assert (code, rows(out)[0]["code"]) == (3, "certificate.revocation-unknown")
    assert axis("cert", "crl", ca)[0] == 0
    assert axis("cert", "check")[0] == 0
    assert axis("cert", "crl", ca, "--revoke", ca / "offices" / "G22.pem")[0] == 0
    code, out, _ = axis("cert", "check", "--json")
    assert (code, rows(out)[0]["code"]) == (1, "certificate.revoked")


def test_an_office_that_does_not_exist_is_bound_to_nothing(axis: Call, ca: Path) -> None:
    code, _, err = axis("cert", "register", ca / "offices" / "G22.pem", "--office", "X99")
    assert code == 1
    assert err.startswith("office.unknown")
    assert rows(axis("cert", "list", "--json")[1]) == []


@pytest.mark.parametrize("shape", ["whole", "manifest"])
def test_a_refused_package_is_mended_and_signed_again(axis, ca, tmp_path: Path, shape: str) -> None:
    office = ca / "offices" / "G22.pem"
    proof = ("--key", office.with_suffix(".key"), "--cert", office)
    good, bad, out = (tmp_path / name for name in ("good.edxml", "bad.edxml", "out.edxml"))
    good.write_bytes(package())
    assert axis("envelope", "sign", good, *proof, "--shape", shape, "--out", bad)[0] == 0
    day = re.search(rb"Date>(\d{4})/(\d\d)/(\d\d)<", bad.read_bytes())
    assert day is not None
    written = b"/".join(reversed(day.groups()))
    bad.write_bytes(bad.read_bytes().replace(day[0], b"Date>" + written + b"<"))
    assert axis("envelope", "show", bad)[0] == 1
    code, shown, _ = axis("envelope", "mend", bad, *proof, "--out", out, "--json")
    assert code == 0
    (row,) = map(json.loads, shown.splitlines())
    assert (row["before"], row["after"]) == (written.decode(), day[0][5:-1].decode())
    assert axis("envelope", "verify", out, "--trust", ca)[0] == 0
    assert axis("envelope", "mend", bad, "--out", out)[0] == 2


def test_what_cannot_be_mended_is_named_and_not_signed(axis, ca, tmp_path: Path) -> None:
    office = ca / "offices" / "G22.pem"
    proof = ("--key", office.with_suffix(".key"), "--cert", office)
    bad, out = tmp_path / "bad.edxml", tmp_path / "out.edxml"
    bad.write_bytes(re.sub(rb"Date>[\d/]+<", b"Date>05/07/2025<", package()))
    code, _, told = axis("envelope", "mend", bad, *proof, "--out", out)
    assert code == 1
    assert "schema.invalid-value" in told
    assert not out.exists()


def test_a_list_of_certificates_registers_all_that_can_be_used(
    axis: Call, ca: Path, tmp_path: Path
) -> None:
    offices = "code,name,level\nG22,Văn phòng Chính phủ,central\nH49,UBND tỉnh Mẫu,provincial\n"
    (tmp_path / "offices.csv").write_text(offices)
    assert axis("office", "import", "offices.csv")[0] == 0
    issue_certificate_files(ca, name="UBND tỉnh Mẫu", code="H49", now=datetime.now(UTC))
    (ca / "offices/broken.cer").write_bytes(b"\x30\x82 no certificate")
    listed = "Mã cơ quan;Tệp chứng thư\nG22;offices\\G22.pem\nH49;offices/broken.cer\n"
    (ca / "list.csv").write_bytes((listed + "H50;offices/H49.pem\nH49;\n").encode("utf-16"))
    code, out, _ = axis("cert", "register", ca / "list.csv", "--json")
    assert code == 1
    good, *bad = rows(out)
    assert (good["office"], good["registered"], good["bound"]) == ("G22", True, True)
    assert [row["code"] for row in bad] == [
        "certificate.unreadable", "office.unknown", "directory.missing-value",
    ]  # fmt: skip
    # A bundle: one certificate in it is damaged, another is known, and that of the authority is
    # left out.
    pems = [(ca / "offices" / name).read_text() for name in ("G22.pem", "H49.pem")]
    authority = next((ca / "anchors").iterdir()).read_text()
    damaged = pems[0].replace("MII", "AAA", 1)
    (tmp_path / "all.pem").write_text("".join([damaged, *pems, authority]))
    code, out, _ = axis("cert", "register", "all.pem", "--json")
    assert code == 1
    assert [row.get("registered", row.get("code")) for row in rows(out)] == [
        "certificate.unreadable", False, True,
    ]  # fmt: skip
    assert axis("cert", "register", ca / "offices")[0] == 1
    (ca / "offices/broken.cer").unlink()
    assert axis("cert", "register", ca / "offices")[0] == 0


def test_a_package_is_signed_and_mended_with_a_p12_file(
    axis: Call, ca: Path, tmp_path: Path
) -> None:
    key = load_key(ca / "offices/G22.key")
    certificate = parse_leaf_certificate((ca / "offices/G22.pem").read_bytes(), source="G22")
    store = tmp_path / "office.p12"
    store.touch(mode=0o600)
    store.write_bytes(
        serialize_key_and_certificates(
            b"G22", key, certificate.x509, None, BestAvailableEncryption(b"mat khau")
        )
    )
    (tmp_path / "password").write_text("mat khau\n")
    (tmp_path / "new.edxml").write_bytes(package().replace(b"<edXML ", b"<!-- x --><edXML ", 1))
    options = ("--key", store, "--password-file", "password", "--output", "out.edxml")
    for command in ("sign", "mend"):
        code, _, err = axis("envelope", command, "new.edxml", *options)
        assert code == 0, err
        pin = ("--pin", ca / "offices/G22.pem")
        assert axis("envelope", "verify", "out.edxml", *pin)[0] == 0
        (tmp_path / "out.edxml").unlink()
    code, _, err = axis("envelope", "sign", "new.edxml", "--key", store, "--password", "falsch")
    assert (code, err.partition(":")[0]) == (1, "certificate.unreadable")
    assert axis("envelope", "sign", "new.edxml", "--key", ca / "offices/G22.key")[0] == 2


def test_real_seals_are_registered_with_the_state_of_their_path(
    axis: Call, shared: Path, tmp_path: Path, time_machine
) -> None:
    government, certs = shared / "data" / "government", tmp_path / "home" / "certs"
    seal = government / "seals" / "ministry-of-education-g1.pem"
    time_machine.move_to(datetime(2027, 1, 4, tzinfo=UTC))  # the seal expires in April 2029
    code, _, err = axis("cert", "register", seal)
    assert (code, "certificate.no-anchors" in err) == (0, True)
    certs.mkdir()
    for kind in ("anchors", "intermediates"):
        (certs / kind).symlink_to(government / kind)
    code, out, err = axis("cert", "register", seal, "--json")
    (row,) = rows(out)
    assert (code, row["path"], row["weak"], err) == (0, "unknown", True, "")


def test_every_unusable_trust_file_is_named(axis: Call, ca: Path, tmp_path: Path) -> None:
    now, certs = datetime.now(UTC), tmp_path / "home" / "certs"
    for kind in ("anchors", "intermediates", "crls"):
        shutil.copytree(ca / kind, certs / kind)
    stranger = make("Stranger", now=now, ca=True)
    no_end = (malformed(x509.ExtensionOID.ISSUING_DISTRIBUTION_POINT), True)
    unusable = {
        "intermediates/root.pem": stranger.certificate,
        "intermediates/office.pem": make("Office", now=now).certificate,
        "anchors/expired.pem": make("Old", now=now - timedelta(days=900), ca=True).certificate,
        "anchors/misnamed.txt": stranger.certificate,
        "crls/foreign.crl": crl(make("Foreign", now=now, ca=True), now=now),
        "crls/unsupported.crl": crl(stranger, now=now, extensions=[no_end]),
    }
    for name, content in unusable.items():
        (certs / name).write_bytes(content.public_bytes(Encoding.PEM))
    (certs / "anchors/README.txt").write_text("Only roots belong here.")
    axis("cert", "register", ca / "offices" / "G22.pem")
    assert axis("cert", "check")[0] == 0
    for name in ("anchors/damaged.cer", "crls/damaged.crl"):
        (certs / name).write_bytes(b"<html>404</html>")
    code, out, err = axis("cert", "check", "--json")
    assert (code, rows(out)[0]["path"]) == (1, "valid")
    assert [name for name in unusable if str(certs / name) not in err] == []
    loaded = TrustFolder(certs / "anchors", certs / "intermediates", certs / "crls").load()
    found = {
        Path(str(error.facts["path"])).name: (error.code, error.facts["cause_code"])
        for error in find_file_problems(loaded, now=now)
    }
    assert found == {
        "root.pem": ("certificate.file-unusable", "certificate.root-not-trusted"),
        "office.pem": ("certificate.file-unusable", "certificate.not-authority"),
        "expired.pem": ("certificate.file-unusable", "certificate.expired"),
        "misnamed.txt": ("certificate.file-unusable", "certificate.file-ignored"),
        "foreign.crl": ("certificate.file-unusable", "certificate.list-signer-unknown"),
        "unsupported.crl": ("certificate.file-unusable", "certificate.list-unsupported"),
        "damaged.cer": ("certificate.file-unreadable", "certificate.saved-web-page"),
        "damaged.crl": ("certificate.file-unreadable", "certificate.saved-web-page"),
    }


def test_no_command_prints_an_identity_number(axis: Call, tmp_path: Path) -> None:
    number = "001234567890"
    subject = x509.Name([x509.NameAttribute(x509.NameOID.USER_ID, f"CCCD:{number}")])
    person = make(subject, now=datetime.now(UTC)).certificate
    (tmp_path / "person.pem").write_bytes(person.public_bytes(Encoding.PEM))
    outputs = [axis("cert", "register", "person.pem")]
    engine = open_engine(f"sqlite:///{tmp_path / 'home' / 'axis.db'}")
    with engine.begin() as connection:  # as an earlier release stored it
        connection.execute(CERTIFICATE.update().values(subject=subject.rfc4514_string()))
    engine.dispose()
    outputs += [axis("cert", word, "--json") for word in ("list", "check")]
    for _, out, err in outputs:
        assert "CCCD:***" in out + err
        assert number not in out + err
