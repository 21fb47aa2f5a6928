"""Certificates are read from PEM, DER, P7B and P12, and nothing else."""

from __future__ import annotations

import unicodedata
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs7,
    pkcs12,
)

from axis.errors import AxisError
from axis.services.certificates.files import find_certificates
from axis.trust.certificates import (
    Certificate,
    parse_certificates,
    parse_der_certificate,
    parse_leaf_certificate,
    parse_leaf_certificates,
)
from axis.trust.keys import load_key
from axis.trust.pki import issue_certificate
from tests.support.signing import NOW


@pytest.fixture(scope="module")
def files(authority) -> dict[str, bytes]:
    key, certificate = issue_certificate(authority, name="Cơ quan", now=NOW)
    office_certificate = certificate.x509
    (chain,) = parse_certificates(
        (authority / "intermediates" / "issuing.pem").read_bytes(), source="issuing"
    )
    both = [chain, office_certificate]
    return {
        "sha256": certificate.sha256,
        "pem": office_certificate.public_bytes(Encoding.PEM),
        "pem with chain": b"".join(member.public_bytes(Encoding.PEM) for member in both),
        "der": office_certificate.public_bytes(Encoding.DER),
        "p7b": pkcs7.serialize_certificates(both, Encoding.DER),
        "p7b in pem": pkcs7.serialize_certificates(both, Encoding.PEM),
        "p12": pkcs12.serialize_key_and_certificates(
            b"office", key, office_certificate, [chain], BestAvailableEncryption(b"secret")
        ),
        "p12 without password": pkcs12.serialize_key_and_certificates(
            b"office", key, office_certificate, [chain], NoEncryption()
        ),
    }


@pytest.mark.parametrize(
    "kind", ["pem", "pem with chain", "der", "p7b", "p7b in pem", "p12 without password"]
)
def test_the_owner_s_certificate_is_found_in_each_kind_of_file(
    files: dict[str, bytes], kind: str
) -> None:
    assert parse_leaf_certificate(files[kind], source=kind).sha256 == files["sha256"]


def test_pem_is_read_as_mail_notepad_and_windows_leave_it(files: dict[str, bytes]) -> None:
    pem = files["pem"].decode()
    bare = "".join(pem.splitlines()[1:-1])
    for text in (
        pem.replace("\n", "\r\n"),
        f"Kính gửi anh,\r\n{pem}Trân trọng",
        pem.replace("\n", "\n> "),
        pem.replace("-----", "—–"),  # a word processor
        bare,
        f"-----BEGIN CERTIFICATE-----\n{bare}\n\n-----END CERTIFICATE-----",
        files["p7b in pem"].decode().replace("PKCS7", "CERTIFICATE"),  # certutil
    ):
        for encoding in ("utf-8-sig", "utf-16"):
            data = text.encode(encoding)
            assert parse_leaf_certificate(data, source="test").sha256 == files["sha256"], text
    assert parse_leaf_certificate(files["der"] + b"\r\n", source="test").sha256 == files["sha256"]
    damaged = pem.replace("MII", "AAA", 1)
    broken, good = parse_leaf_certificates((damaged + pem).encode("utf-16"), source="test")
    assert isinstance(broken, AxisError)
    assert isinstance(good, Certificate)


@pytest.mark.parametrize(
    ("data", "problem", "kind"),
    [
        (b"", "certificate.other-file", "0 bytes"),
        (b"%PDF-1.7", "certificate.other-file", "PDF"),
        (b"-----BEGIN PRIVATE " + b"KEY-----\nAAAA\n", "certificate.other-file", "PRIVATE KEY"),
        (b"hello", "certificate.damaged", None),
    ],
)
def test_what_a_file_is_instead_is_named(data: bytes, problem: str, kind: str | None) -> None:
    with pytest.raises(AxisError) as caught:
        parse_leaf_certificate(data, source="test")
    assert (caught.value.facts["problem"], caught.value.facts["kind"]) == (problem, kind)


def test_a_key_is_read_as_people_save_it(files: dict[str, bytes], tmp_path: Path) -> None:
    key = pkcs12.load_key_and_certificates(files["p12"], b"secret")[0]
    assert key is not None
    kept = BestAvailableEncryption(b"secret")
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path = tmp_path / "office.key"
    path.touch(mode=0o600)
    for data in (
        pem.decode().encode("utf-16"),
        pem.replace(b"\n", b"\r\n"),
        files["pem"] + pem,
        key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, kept),
        files["p12"],
    ):
        path.write_bytes(data)
        assert load_key(path, password=b"secret").public_key() == key.public_key()
    for data, problem in (
        (files["p12"], "key.password"),
        (key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, kept), "key.password"),
        (files["pem"], "key.other-file"),
        (b"hello", "key.damaged"),
    ):
        path.write_bytes(data)
        with pytest.raises(AxisError) as caught:
            load_key(path)
        assert caught.value.facts["problem"] == problem


@pytest.mark.parametrize(
    ("encoding", "layout", "tries"),
    [
        (Encoding.PEM, PrivateFormat.TraditionalOpenSSL, 1500),
        (Encoding.DER, PrivateFormat.PKCS8, 3),
    ],
)
def test_no_wrong_password_is_reported_as_a_damaged_key(files, tmp_path, encoding, layout, tries):
    key = pkcs12.load_key_and_certificates(files["p12"], b"secret")[0]
    (path := tmp_path / "office.key").touch(mode=0o600)
    path.write_bytes(key.private_bytes(encoding, layout, BestAvailableEncryption(b"secret")))
    for number in range(tries):
        with pytest.raises(AxisError) as caught:
            load_key(path, password=b"%d" % number)
        assert caught.value.facts["problem"] == "key.password"
    assert load_key(path, password=b"secret").public_key() == key.public_key()


def test_a_list_names_certificates_as_people_do(files: dict[str, bytes], tmp_path: Path) -> None:
    (tmp_path / unicodedata.normalize("NFD", "Xã Một.cer")).write_bytes(files["der"])
    (tmp_path / "ds.csv").write_text(
        "Tệp;Mã\nXã Một.cer;H1\nC:\\Users\\Nam\\XÃ MỘT;H1\nXã Hai.cer;H2\n"
    )
    found = find_certificates([tmp_path / "ds.csv"], office=None, password=None)
    assert [getattr(each.certificate, "code", "read") for each in found] == [
        "read", "read", "certificate.no-file",
    ]  # fmt: skip


def test_a_p12_needs_its_password(files: dict[str, bytes]) -> None:
    assert (
        parse_leaf_certificate(files["p12"], source="p12", password=b"secret").sha256
        == files["sha256"]
    )
    for password in (None, b"wrong"):
        with pytest.raises(AxisError) as caught:
            parse_leaf_certificate(files["p12"], source="p12", password=password)
        assert caught.value.code == "certificate.unreadable"
        assert caught.value.facts["problem"] == "certificate.password"


@pytest.mark.parametrize(
    "data",
    [b"", b"x", b"-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----", bytes(64),
     b"-----BEGIN PKCS7-----\nAAAA\n-----END PKCS7-----", b"0\x82\x01\x00" + bytes(256)],
)  # fmt: skip
def test_what_is_no_certificate_is_refused(data: bytes) -> None:
    with pytest.raises(AxisError) as caught:
        parse_certificates(data, source="test")
    assert caught.value.code == "certificate.unreadable"


def test_two_offices_in_one_file_are_refused(files: dict[str, bytes], authority) -> None:
    other = issue_certificate(authority, name="Khác", now=NOW)[1]
    with pytest.raises(AxisError) as caught:
        parse_leaf_certificate(files["pem"] + other.x509.public_bytes(Encoding.PEM), source="both")
    assert caught.value.code == "certificate.unreadable"
    assert caught.value.facts["problem"] == "certificate.several"


def test_a_certificate_of_a_signature_is_bounded(files: dict[str, bytes]) -> None:
    assert parse_der_certificate(files["der"]) is parse_der_certificate(files["der"])
    for data in (files["der"] + bytes(20_000), files["der"][:-1], files["der"] + b"\x00"):
        with pytest.raises(AxisError) as caught:
            parse_der_certificate(data)
        assert caught.value.code == "certificate.unreadable"
