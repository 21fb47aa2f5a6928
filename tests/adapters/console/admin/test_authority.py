"""Approval follows the effect, both interfaces refuse alike, and the doctor finds old abuse."""

import itertools
from datetime import UTC, datetime

import pytest
import sqlalchemy as sa

from adapters.console.admin.catalogue import ADMIN_FORMS
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.directory import succession
from axis.directory.change import DirectoryChange
from axis.directory.scope import build_province_scope
from axis.operations.doctor.runner import run_checks
from axis.services.accounts.console_accounts import reset_account
from axis.services.accounts.os_account import get_os_account
from axis.services.attachments.inspection.quarantine import block_file
from axis.services.deliveries.actions import apply_operator_action
from axis.services.documents.history import load_document_history
from axis.services.offices.queries import load_current_directory
from axis.services.systems.enrollment.request import compute_key_fingerprint
from axis.store.tables.administrators import ADMINISTRATOR
from axis.trust.effects import ChangeEffect
from tests.support import two_provinces as two
from tests.support.commands import call
from tests.support.documents import G22, H14, H41
from tests.support.ports import REFUSING
from tests.support.system_admin import EnrollingAgent, as_upload, read_directory

APPROVALS, REGISTER = "/admin/approvals", "/admin/certificate/register"
DECISION = {"on": two.day(2), "basis": "NQ"}  # still in the future if the run passes midnight


def approve(client):
    return client.get(APPROVALS).submit(decision="approve")


PLAN = f"kind,from,to,effective,legal_basis\nmerge,H41.2,H41.1,{two.day(1)},NQ".encode()


@pytest.mark.parametrize(
    ("rule", "path", "values"),
    [
        ("office merge", "office/apply", {"files": {"plan": ("a.csv", PLAN)}}),
        ("system assign", "system/add", {"system_id": "moi", "office": "H41.3"}),
        ("system assign", "office/merge", {"codes": "H41.3", "into": "H41.1"} | DECISION),
        ("purge", "account/add", {"name": "moi", "kind": "auditor"}),
        ("purge", "account/reset", {"name": "op-a"}),
    ],
)
def test_another_form_with_a_protected_effect_waits_too(country, rule, path, values):
    country.require_approval(rule)
    version = read_directory(country.console).version
    page = country.sign_in("reg-a").preview(f"/admin/{path}", **values).confirm()
    assert (page.status, page.secrets) == (202, [])
    assert read_directory(country.console).version == version


def test_a_command_with_a_protected_effect_waits_too(country, tmp_path):
    country.require_approval("office merge")
    (tmp_path / "plan.csv").write_bytes(PLAN)
    axis = country.world.axis
    error = call(axis, "office", "apply", str(tmp_path / "plan.csv")).exception
    assert error.code == "admin.approval-needed"
    assert "Xã H41.1 (H41.1) succeeds Xã H41.2" in call(axis, "admin", "requests", "--json").stdout
    assert (
        call(
            axis, "office", "rename", "H41.2", "Mới", "--on", two.day(1), "--basis", "NQ"
        ).exit_code
        == 0
    )


def test_a_link_is_checked_or_given_a_private_ca_only_with_approval(country, tmp_path):
    axis, ca = country.world.axis, tmp_path / "ca.pem"
    ca.write_bytes(as_upload(country.client.certificate)["file"][1])
    add = "peer", "add", "vdxp", "--protocol", "vxp", "--system-id", "x", "--token-file", "none"
    add += "--url", f"http://127.0.0.1:{REFUSING}"
    country.require_approval("send", "cert")
    assert call(axis, *add).exit_code == 0
    for words in ((*add, "--ca", str(ca)), ("peer", "check", "vdxp", "--yes")):
        assert call(axis, *words).exception.code == "admin.approval-needed"
    page = country.sign_in("op-quoc-gia").preview("/admin/peer/check", codes="H41.1 H14.1")
    assert page.confirm().status == 202


def test_an_enrollment_needs_the_approval_of_its_certificate(country):
    registrar, signer = country.sign_in("reg-a"), country.unregistered[2]
    agent = EnrollingAgent(country.console, registrar, "000.09.09.H41")
    agent.ask(signer)
    country.require_approval("cert")
    (spki,) = country.query(f"select spki from enrollment where id = '{agent.id}'")
    values = {"enrollment_id": agent.id, "fingerprint": compute_key_fingerprint(spki)}
    assert registrar.preview("/admin/enrollment/approve", **values).confirm().status == 202
    assert signer.certificate.sha256 not in country.query("select sha256 from certificate")
    assert approve(country.sign_in("quoc-gia")).status == 200
    assert signer.certificate.sha256 in country.query("select sha256 from certificate")


def test_the_approver_sees_names_and_carries_out_exactly_that(country):
    country.require_approval("cert")
    certificate = country.unregistered[0].certificate
    waiting = country.sign_in("reg-a").preview(
        REGISTER, office="H41.1", files=as_upload(certificate)
    )
    assert waiting.confirm().status == 202
    page = country.sign_in("quoc-gia").get(APPROVALS)
    assert "the code of another office" in page.text
    subject = "organizationIdentifier=H14.2,CN=Mới,C=VN"
    assert f"Xã H41.1 (H41.1) may sign with the certificate {subject}" in page.text
    assert "has been carried out" in page.submit(decision="approve").text
    assert certificate.sha256 in country.query("select sha256 from certificate")


def test_a_request_lapses_when_its_effect_has_changed(country):
    country.require_approval("system assign")
    registrar, nation = country.sign_in("reg-a"), country.sign_in("quoc-gia")
    values = {"system_id": "nghean", "office": "H41.2", "below": "1"}
    assert registrar.preview("/admin/system/assign", **values).confirm().status == 202
    registrar.carry_out("/admin/office/add", code="H41.2.1", name="Phòng", parent_code="H41.2")
    version = read_directory(country.console).version
    assert approve(nation).codes == ["admin.request-lapsed"]
    assert read_directory(country.console).version == version
    assert not nation.get(APPROVALS).find("//main//form")


def test_nobody_approves_with_credentials_that_the_requester_issued(country):
    boss = country.sign_in("reg-a")
    for name in ("hai", "ba"):
        boss.carry_out("/admin/account/add", name=name, kind="registrar")
    country.sign_in("hai").carry_out("/admin/account/add", name="bon", kind="registrar")
    country.require_approval("office suspend")
    for requester, approver in (
        ("reg-a", "hai"),
        ("reg-a", "bon"),
        ("hai", "ba"),
        ("bon", "reg-a"),
    ):
        form = country.sign_in(requester).preview("/admin/office/suspend", code="H41.2")
        assert form.confirm().status == 202
        assert approve(country.sign_in(approver)).codes == ["admin.related-approver"]
        country.sign_in("quoc-gia").get(APPROVALS).submit(decision="refuse", why="thử")


def test_a_console_account_gives_no_role_to_a_system_account(country):
    axis = country.world.axis
    assert call(axis, "admin", "add", get_os_account(), "--all").exit_code == 0
    assert call(axis, "admin", "add", "reg-a", "--role", "administrator").exit_code == 0
    country.sign_in("reg-a").carry_out("/admin/account/add", name="nobody", kind="registrar")
    holders = set(country.query("select account from administrator"))
    assert holders == {get_os_account(), "console:reg-a", "console:nobody"}


def test_a_console_account_does_not_become_the_system_account_of_its_name(country):
    axis, name = country.world.axis, get_os_account()
    country.sign_in("reg-a").carry_out("/admin/account/add", name=name, kind="registrar")
    assert call(axis, "hold", str(country.secret_ids[0]), "--why", two.SECRET).exit_code == 0
    assert two.SECRET in country.sign_in("quoc-gia").get("/admin/actions").text
    assert two.SECRET not in country.sign_in("reg-a").get("/admin/actions").text
    assert call(axis, "admin", "add", name, "--all").exception.code == "admin.ambiguous-name"
    assert call(axis, "admin", "add", "reg-a", "--all").exception.code == "admin.first"


def test_a_reset_ends_the_requests_of_an_account(country):
    country.sign_in("reg-a").carry_out("/admin/account/add", name="hai", kind="registrar")
    country.require_approval("office suspend")
    country.sign_in("hai").preview("/admin/office/suspend", code="H41.2").confirm()
    key = country.console.services.read_access_key()
    reset_account(country.engine, "hai", key=key, by="root")
    assert not country.sign_in("reg-a").get(APPROVALS).find("//main//form")


def test_nothing_that_a_province_has_prepared_follows_an_office_across_the_border(country):
    registrar, nation = country.sign_in("reg-a"), country.sign_in("quoc-gia")
    registrar.carry_out("/admin/office/add", code="H41.2.1", name="Phòng", parent_code="H41.2")
    registrar.carry_out("/admin/account/add", name="xem", kind="viewer", office="H41.2")
    move = {"codes": "H41.2", "parent": H14, "on": two.day(0), "basis": "NQ"}
    for form, values in (
        ("merge", {"codes": "H41.2.1", "into": "H41.1"}),
        ("move", {"codes": "H41.3", "parent": "H41.2.1"}),
    ):
        registrar.carry_out(f"/admin/office/{form}", **values, **DECISION)
        assert nation.preview("/admin/office/move", **move).codes == ["directory.later-facts"]
        nation.carry_out(
            "/admin/office/revoke", version=str(read_directory(country.console).version)
        )
    assert country.sign_in("xem").get("/search").status == 200
    nation.carry_out("/admin/office/move", **move)
    assert country.sign_in("xem").get("/search").codes == ["signin.office-moved"]
    country.sign_in("reg-b").carry_out("/admin/account/reset", name="xem")
    assert country.sign_in("xem").get("/search").status == 200


def test_a_province_takes_no_certificate_from_another(country):
    registrar, other = country.sign_in("reg-a"), country.sign_in("reg-b")
    named, unnamed = country.unregistered[0].certificate, country.client.certificate
    for certificate in (named, unnamed):  # B has registered only the unnamed one first
        files, digest = as_upload(certificate), certificate.sha256.hex()
        registrar.carry_out(REGISTER, office="H41.1", files=files, since=two.day(-300))
        other.carry_out(REGISTER, office="H14.2", files=files)
        page = registrar.preview(two.BIND, system_id="sys-a", digest=digest)
        assert page.codes == ["signin.other-province"]
        other.carry_out(two.BIND, system_id="sys-b", digest=digest)


def test_no_actions_of_a_province_release_a_blocked_file(country):
    world = country.world
    letter = country.send(G22, "H41.1", system="vpcp")
    (attachment,) = load_document_history(world.engine, str(letter)).attachments[letter]
    digest = bytes.fromhex(attachment.sha256)
    block_file(world.engine, world.axis.sealer, digest, who="Lan", why="virus", now=world.now)
    operator = country.sign_in("op-a")
    for act in itertools.chain(
        *itertools.permutations(("release", "park", "retry", "redirect"), 2)
    ):
        (key,) = (d.id for d in world.deliveries(letter).values() if d.state == "parked")
        values = {"act": act, "id": str(key), "to": "H41.2" if act == "redirect" else ""}
        assert two.post(operator, "/stuck/preview", **values).find("//*[@id='findings']//li")
        two.post(operator, "/stuck/act", **values)
        assert letter not in [listed.delivery.package_id for listed in world.mailbox("sys-a")]
    directory = load_current_directory(world.engine)
    scope = build_province_scope(directory, directory.find(H41, world.now).office_id, world.now)
    request = ActionRequest(act=OperatorAction.RELEASE, who="Lan", why="-", scope=scope)
    result = apply_operator_action(
        world.engine, world.axis.sealer, request, [key], chosen={}, act_id=key, now=world.now
    )
    assert [refusal.code for _, refusal in result.refused] == ["dispatch.national-release"]
    two.post(country.sign_in("op-quoc-gia"), "/stuck/act", act="release", id=str(key))
    assert letter in [listed.delivery.package_id for listed in world.mailbox("sys-a")]


def test_only_national_downloads_contain_a_legal_hold(country):
    country.console.sign_in("thanh-tra", "auditor")
    for name, is_shown in (("aud-a", False), ("thanh-tra", True)):
        evidence, export = two.download_records(country, country.sign_in(name))
        assert (two.SECRET.encode() in evidence, b"LegalHold" in export) == (is_shown, is_shown)


INVALID = [
    ("office/recode", {"code": "H41.2", "new_code": "H41 9"} | DECISION, ["H41.2", "H41 9"]),
    ("office/recode", {"code": "H41.2", "new_code": "H41.1"} | DECISION, ["H41.2", "H41.1"]),
    ("office/rename", {"code": "H41.2", "name": "\u200b"} | DECISION, ["H41.2", "\u200b"]),
    ("office/suspend", {"code": "H41.99"}, ["H41.99"]),
    ("group/set", {"group_id": "a b", "name": "A", "member": "H41.1"}, ["a b"]),
    ("group/set", {"group_id": "H41.2", "name": "A", "member": "H41.1"}, ["H41.2"]),
    ("group/set", {"group_id": "ab", "name": "\u200b", "member": "H41.1"}, ["ab"]),
    ("group/set", {"group_id": "ab", "name": "A", "rule": "size=1"}, ["ab"]),
    ("office/split", {"code": "H41.2", "into": "H41.3"} | DECISION, ["H41.2"]),
    ("office/rule", {"code": "H41.2", "default": "H41.3"}, ["H41.2"]),
    ("office/rule", {"code": two.DIVIDED, "default": "H14.1", "hold": "Lan"}, [two.DIVIDED]),
    ("enrollment/new", {"office": "H41.3", "url": "truc.invalid"}, ["H41.3"]),
    ("system/add", {"system_id": "A B"}, ["A B"]),
    ("system/add", {"system_id": "a" * 70}, ["a" * 70]),
    ("account/add", {"name": "a" * 70, "kind": "auditor"}, ["a" * 70]),
    ("system/assign", {"system_id": "khong-co", "office": "H41.1"}, ["khong-co", "H41.1"]),
    ("token/new", {"system_id": "khong-co"}, ["khong-co"]),
    ("account/add", {"name": "reg-a", "kind": "auditor"}, ["reg-a"]),
    ("account/add", {"name": "console:x", "kind": "auditor"}, ["console:x"]),
    ("account/add", {"name": "a\u202eb", "kind": "auditor"}, ["a\u202eb"]),
    ("account/add", {"name": "xem", "kind": "viewer", "office": "H99"}, ["xem"]),
]


def test_the_console_and_the_command_line_refuse_the_same_input_alike(country):
    nation, differences, seen = country.sign_in("quoc-gia"), [], set()
    for path, values, arguments in INVALID:
        form = next(form for form in ADMIN_FORMS if form.path == f"/admin/{path}")
        options = [
            word
            for name, value in values.items()
            if value not in arguments
            for word in ("--role" if name == "kind" else f"--{name}", value)
        ]
        error = call(country.world.axis, *form.command.split(), *arguments, *options).exception
        codes = [p.code for p in getattr(error, "problems", ())] or [getattr(error, "code", error)]
        shown = nation.preview(form.path, **values).codes
        if [code for code in shown if code != "directory.refused"] != codes:
            differences.append((path, values, shown, codes))
        seen.update(codes)
    assert not differences
    assert seen >= {"group.id-taken", "directory.default-and-hold"}


def test_both_refuse_a_reversed_period_and_a_revoked_certificate(country, tmp_path):
    axis, nation = country.world.axis, country.sign_in("quoc-gia")
    certificate, path = country.signers["H41.1"].certificate, tmp_path / "old.pem"
    files, digest = as_upload(certificate), certificate.sha256.hex()
    path.write_bytes(files["file"][1])
    nation.carry_out("/admin/certificate/revoke", digest=digest)
    for since, code in ((9, "certificate.period-reversed"), (0, "console.certificate-revoked")):
        period = {"since": two.day(since), "until": two.day(5)}
        assert nation.preview(REGISTER, office="H41.2", files=files, **period).codes == [code]
        options = ("--office", "H41.2", "--from", period["since"], "--until", period["until"])
        result = call(axis, "cert", "register", str(path), *options)
        assert code in f"{result.output} {result.exception}"
    error = call(axis, "system", "certificate", "bind", "sys-a", digest).exception
    assert error.code == "console.certificate-revoked"


def list_doctor_problems(country):
    (outcome,) = run_checks(country.world.axis.settings, ["authority"])
    return sorted({problem.code for problem in outcome.troubles})


def test_the_doctor_reports_what_an_earlier_release_has_accepted(country, monkeypatch):
    assert list_doctor_problems(country) == []
    monkeypatch.setattr(ChangeEffect, "require_within", lambda *_: None)
    monkeypatch.setattr(succession, "plan_border_crossings", lambda *_, **__: DirectoryChange())
    registrar, nation = country.sign_in("reg-a"), country.sign_in("quoc-gia")
    registrar.carry_out("/admin/office/add", code="H41.9", name="Bộ", kind="ministry")
    registrar.carry_out("/admin/group/set", group_id="H14.5", name="Xã", member="H41.1")
    registrar.carry_out(
        REGISTER, office="H41.1", files=as_upload(country.unregistered[0].certificate)
    )
    registrar.carry_out("/admin/account/add", name="hai", kind="registrar")
    nation.carry_out("/admin/office/move", codes="H41.2", parent=H14, **DECISION)
    with country.engine.begin() as connection:
        connection.execute(sa.text("update console_account set issuers = null"))
        row = {
            "account": "reg-a",
            "role": "registrar",
            "given_by": H41,
            "given_at": datetime.now(UTC),
        }
        connection.execute(sa.insert(ADMINISTRATOR).values(row))
    country.require_approval("cert")
    assert list_doctor_problems(country) == [
        "doctor.account-server-roles",
        "doctor.account-unapproved",
        "doctor.foreign-assignment",
        "doctor.foreign-certificate",
        "doctor.group-foreign-id",
        "doctor.group-joined",
    ]
