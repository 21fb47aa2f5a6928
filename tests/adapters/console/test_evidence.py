"""Auditors download evidence files from an installation with default settings."""

from __future__ import annotations

import json
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from unittest.mock import patch
from uuid import UUID

import pytest

from adapters.console.app import ConsoleApp
from adapters.gateway.installation import GatewayServices
from adapters.gateway.limits import GatewayRateLimiter
from axis.services.accounts.access_log import list_document_accesses
from axis.services.accounts.os_account import get_os_account
from axis.services.audit.evidence.summary import summarize_evidence
from axis.services.audit.evidence.verify import verify_evidence
from axis.services.ledger.signing import load_log_signer
from tests.support.admin_console import AdminConsole, Client, Page
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document
from tests.support.evidence import Case, build_case
from tests.support.memory import measure_peak_bytes


@pytest.fixture(scope="module")
def case(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Case]:
    """The installation, in which roles are in use."""
    case = build_case(tmp_path_factory.mktemp("evidence"))
    added = call(case.world.axis, "admin", "add", get_os_account(), "--all", "--why", "test")
    assert added.exit_code == 0, added.output
    yield case
    case.world.engine.dispose()


@pytest.fixture(scope="module")
def console(case: Case) -> AdminConsole:
    axis = case.world.axis
    services = GatewayServices(axis.settings, axis.engine)
    limits = GatewayRateLimiter(axis.settings.gateway)
    return AdminConsole(axis, services, ConsoleApp(services, limits))


def download(client: Client, package_id: UUID, why: str = "12/QĐ-TTr") -> Page:
    token = client.get("/account").find("//input[@name='form']/@value")[0]
    data = {"form": token, "why": why}
    return client.request("POST", f"/document/{package_id}/evidence", data=data)


def summarize(case: Case, content: bytes) -> list:
    key = load_log_signer(case.world.axis.settings, datetime.now(UTC).year).verifier
    return summarize_evidence(verify_evidence(content, [key]), "en")


def test_an_auditor_without_a_role_downloads_and_is_logged_like_the_command(
    case: Case, console: AdminConsole, tmp_path: Path
) -> None:
    page = console.sign_in("lan", "auditor").get(f"/document/{case.package_id}")
    (form,) = page.find("//section[@aria-labelledby='evidence']//form")
    data = dict(form.form_values()) | {"why": "12/QĐ-TTr"}
    file = page.client.request("POST", form.action.removeprefix("/console"), data=data)
    assert file.status == 200, file.codes
    (package,) = summarize(case, file.content)
    assert package.sender == f"Văn phòng Chính phủ ({G22})"
    assert [(r.office.partition(" (")[0], r.outcome, r.statuses) for r in package.recipients] == [
        ("UBND tỉnh Nghệ An", "received", ("03, registered",)),
        ("UBND tỉnh Cao Bằng", "received", ("02, refused",)),
        ("UBND xã chưa kết nối", "redirected", ()),
        ("Bộ Xây dựng", "waiting to be fetched", ()),
    ]
    assert "Nguyễn Văn Mẫu" in package.signatures[1]

    words = ("evidence", "make", str(case.package_id), "-o", str(tmp_path / "a.zip"))
    assert call(console.axis, *words, "--why", "12/QĐ-TTr").exit_code == 0
    by_command, by_console = list_document_accesses(console.axis.engine, words[2], limit=2)
    assert (by_command.who, by_console.who) == (get_os_account(), "lan")
    for entry in (by_command, by_console):
        assert (entry.action, entry.package_id) == ("evidence make", case.package_id)
        assert entry.why == "12/QĐ-TTr"


def test_a_reason_and_an_auditor_account_are_required(case: Case, console: AdminConsole) -> None:
    refused = download(console.sign_in("mai", "auditor"), case.package_id, why=" ")
    assert refused.codes == ["evidence.no-reason"]
    operator = console.sign_in("hoa", "operator")
    assert download(operator, case.package_id).codes == ["signin.forbidden"]
    assert not operator.get(f"/document/{case.package_id}").find("//*[@id='evidence']")


def test_a_provincial_auditor_gets_only_documents_without_outside_recipients(
    case: Case, console: AdminConsole
) -> None:
    world, auditor = case.world, console.sign_in("vinh", "auditor", province=H41)
    paper = document(1, to=(H41,))
    incoming = world.send(paper)
    assert download(auditor, incoming).codes == ["evidence.not-signed"]
    world.take(world.deliveries(incoming)[H41])
    world.report("03", paper, by=H41)
    outgoing = world.send(document(2, sender=H41, to=(H14,)))
    refused = world.send(document(3, to=(H14,)), system="khac")
    case.sign_ledger()
    (package,) = summarize(case, download(auditor, incoming).content)
    assert [recipient.statuses for recipient in package.recipients] == [("03, registered",)]
    for package_id in (case.package_id, outgoing, refused):
        assert download(auditor, package_id).codes == ["signin.other-province"]


def test_the_console_and_the_commands_show_the_same_fingerprint(
    case: Case, console: AdminConsole, tmp_path: Path
) -> None:
    key = json.loads(call(console.axis, "ledger", "key", "--json").stdout)
    ledger = console.sign_in("an", "auditor").get("/ledger")
    assert ledger.find("//section[@aria-labelledby='key']//code/text()") == [key["fingerprint"]]
    file = str(tmp_path / "a.zip")
    call(console.axis, "evidence", "make", str(case.package_id), "-o", file, "--why", "test")
    verify = ("evidence", "verify", file, "--key", key["key"])
    result = json.loads(call(console.axis, *verify, "--json").stdout)
    assert (result["page"], result["key_fingerprints"]) == (True, [key["fingerprint"]])
    summary = call(console.axis, *verify).stdout
    assert key["fingerprint"] in summary
    assert "UBND tỉnh Nghệ An" in summary
    assert len(summary.splitlines()) < 25
    assert result["signxml"] == dict.fromkeys(result["packages"], "agreed")
    with patch("signxml.XMLVerifier._get_digest", return_value=b"another digest"):
        refused = call(console.axis, *verify, "--json")
    assert refused.exit_code == 1
    assert refused.exception.code == "signature.verifiers-disagree"


@pytest.mark.slow
@pytest.mark.system
def test_a_large_package_is_never_held_in_memory(
    case: Case, console: AdminConsole, tmp_path: Path
) -> None:
    size = 30_000_000
    (package_id,) = case.world.relay(case.world.sign(document(4), bytes(size)))
    case.sign_ledger()
    file, key = str(tmp_path / "a.zip"), call(console.axis, "ledger", "key").stdout.strip()

    def make_and_verify() -> None:
        call(console.axis, "evidence", "make", str(package_id), "-o", file, "--why", "test")
        result = call(console.axis, "evidence", "verify", file, "--key", key, "--json")
        assert list(json.loads(result.stdout)["packages"]) == [f"packages/{package_id}.edxml"]
        assert list(json.loads(result.stdout)["signxml"].values()) == ["too-large"]

    make_and_verify()  # imports the commands
    assert measure_peak_bytes(make_and_verify) < size / 4
