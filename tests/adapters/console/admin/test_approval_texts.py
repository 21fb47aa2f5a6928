"""An approver sees names and effects, wherever the request was made."""

from datetime import UTC, datetime

from axis.services.certificates.registry import list_certificates
from tests.support.commands import call
from tests.support.documents import H41


def read_request(console, name, lang):
    approver = console.sign_in(name)
    approver.lang = lang
    return approver.get("/admin/approvals")


def test_a_revocation_from_the_command_line_names_the_office(console):
    console.require_approval("cert")
    axis, now = console.axis, datetime.now(UTC)
    axis.settings = console.services.settings
    (certificate, *_), _ = list_certificates(axis.engine, now, office=H41)
    result = call(axis, "cert", "revoke", certificate.sha256.hex()[:12], "--reason", "x", "--yes")
    assert result.exception.code == "admin.approval-needed"
    page = read_request(console, "lan", "vi")
    office = console.services.offices.current().directory.find(H41, now)
    assert f"{office.name} ({office.code})" in page.find("string(//article/dl)")
    assert page.find("//article/details//li")
    assert "cert revoke" not in page.find("string(//article/h2)")


def test_a_command_without_a_form_is_explained_in_both_languages(console):
    console.require_approval("system webhook")
    console.axis.settings = console.services.settings
    result = call(console.axis, "system", "webhook", "remove", "nghean", "--yes")
    assert result.exception.code == "admin.approval-needed"
    pages = [read_request(console, f"lan-{lang}", lang) for lang in ("vi", "en")]
    for part in ("h2", "p[@class='lead']", "dl/div[last()]/dt"):
        assert len({page.find(f"string(//article/{part})") for page in pages} - {""}) == 2
