"""Registrars upload and revoke signing certificates."""

import base64
from datetime import UTC, datetime, timedelta

from cryptography.hazmat.primitives.serialization import (
    BestAvailableEncryption,
    Encoding,
    NoEncryption,
    PrivateFormat,
    pkcs7,
    pkcs12,
)

from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.certificates.registry import find_certificate
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.support.documents import H41
from tests.support.system_admin import COMMUNE, as_upload, find_link, get_digest, issue, now

REGISTER = "/admin/certificate/register"


def test_every_format_is_reduced_to_the_certificate(console):
    registrar, (key, certificate) = console.sign_in("hoa"), issue(console)
    pem, chain = certificate.x509.public_bytes(Encoding.PEM), console.services.trust.get_material()
    bundle = [*chain.anchors, certificate.x509, *chain.intermediates]
    for content in (
        pem,
        certificate.der,
        certificate.der + key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption()),
        base64.b64encode(certificate.der),
        f"Kính gửi\r\n{pem.decode()}".encode("utf-16"),
        pkcs7.serialize_certificates(bundle, Encoding.DER),
        pkcs7.serialize_certificates(bundle, Encoding.PEM),
    ):
        preview = registrar.preview(REGISTER, office=COMMUNE, files={"file": ("a.cer", content)})
        assert certificate.subject in preview.find("//dd/bdi/text()")
        assert not preview.find("//*[contains(@class, 'warning')]")
        carried = preview.find("//input[@name='file.carried']/@value")[0]
        assert base64.b64decode(carried.split()[0]) == certificate.der
    preview.submit(step="edit").submit(since="2090-01-01", until="2090-01-31").confirm()
    (binding,) = find_certificate(console.axis.engine, certificate.sha256.hex())[0].bindings
    assert binding.valid_from == datetime(2089, 12, 31, 17, tzinfo=UTC)
    assert binding.valid_to == binding.valid_from + timedelta(days=31)
    (action,) = list_admin_actions(console.axis.engine, who=None, command=None, since=None, limit=9)
    assert action.arguments["file"]["sha256"] == certificate.sha256.hex()


def test_private_key_is_refused_and_never_sent_back(console):
    registrar, (key, certificate) = console.sign_in("hoa"), issue(console)
    plain, locked = NoEncryption(), BestAvailableEncryption(b"password")
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, plain)
    der = key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, plain)
    for content in (
        pem,
        der,
        base64.b64encode(der),
        key.private_bytes(Encoding.DER, PrivateFormat.TraditionalOpenSSL, plain),
        key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, locked),
        (certificate.x509.public_bytes(Encoding.PEM) + pem).decode().encode("utf-16"),
        pkcs12.serialize_key_and_certificates(b"a", key, certificate.x509, None, plain),
        pkcs12.serialize_key_and_certificates(b"a", key, certificate.x509, None, locked),
    ):
        page = registrar.preview(REGISTER, office=COMMUNE, files={"file": ("a.cer", content)})
        assert page.codes == ["certificate.private-key"]
        assert not page.find("//input[@name='file.carried']")
    for path, field in (
        (REGISTER, "file"),
        ("/admin/enrollment/new", "ca"),
        ("/admin/enrollment/approve", "certificate"),
    ):
        for step in ("edit", "preview"):  # the form returns for another reason
            page = registrar.preview(path, step=step, files={field: ("a.pem", pem)})
            assert page.find("//input[@type='file']")
            assert base64.b64encode(pem).decode() not in page.text


def test_wrong_file_gets_its_cause_and_changes_nothing(console):
    registrar, (_, certificate) = console.sign_in("hoa"), issue(console)
    before = console.axis.count("certificate")
    root = console.services.trust.get_material().anchors[0].public_bytes(Encoding.PEM)
    two = as_upload(certificate)["file"][1] + as_upload(issue(console)[1])["file"][1]
    on_server = console.axis.settings.path("server.cer")
    on_server.write_bytes(certificate.der)
    for name, content, code in (
        ("a.pdf", b"%PDF-1.7\n", "certificate.unreadable"),
        ("a.cer", b"", "certificate.unreadable"),
        ("a.cer", certificate.der[:-40], "certificate.unreadable"),
        ("a.pem", two, "certificate.unreadable"),
        ("a.csv", f"file,office\n{on_server},{COMMUNE}\n".encode(), "certificate.unreadable"),
        ("root.pem", root, "certificate.key-usage"),
    ):
        files = {"file": (name, content)}
        page = registrar.preview(REGISTER, step="confirm", office=COMMUNE, files=files)
        assert page.codes == [code], name
    page = registrar.preview(REGISTER, office=H41, until="2020-01-01", files=as_upload(certificate))
    assert page.codes == ["certificate.period-reversed"]
    assert console.axis.count("certificate") == before


def test_certificate_of_an_unknown_ca_gets_a_warning_and_its_ca_is_not_trusted(console, tmp_path):
    init_authority(tmp_path / "other", now=now(), name="Other")
    _, certificate = issue_certificate(tmp_path / "other", name="a", now=now(), kind=KeyKind.P256)
    chain = b"".join(file.read_bytes() for file in (tmp_path / "other").rglob("*.pem"))
    files = {"file": ("a.pem", as_upload(certificate)["file"][1] + chain)}
    registrar, before = console.sign_in("hoa"), console.axis.count("certificate")
    for _ in range(2):
        preview = registrar.preview(REGISTER, office=COMMUNE, files=files)
        assert len(preview.find("//*[contains(@class, 'warning')]//li")) == 2
        assert preview.confirm().status == 200
    assert console.axis.count("certificate") == before + 1


def test_revoked_certificate_leaves_the_list_and_cannot_be_used_again(console):
    registrar, digest = console.sign_in("tu"), get_digest(console, H41)
    listed = registrar.get("/certificates", q="nghe an")
    registrar.carry_out(find_link(listed, "/admin/certificate/revoke"), why="mất USB token")
    assert find_certificate(console.axis.engine, digest)[0].revocation_reason == "mất USB token"
    assert digest[:12] not in registrar.get("/certificates").text
    assert registrar.get("/certificates", show="past", q=digest[:8]).find("//tbody/tr")
    files = as_upload(console.axis.signers[H41].certificate)
    for page in (
        registrar.preview(REGISTER, office=COMMUNE, files=files),
        registrar.preview("/admin/client-certificate/bind", system_id="nghean", digest=digest),
    ):
        assert page.codes == ["console.certificate-revoked"]
