"""Every administration form is previewed, authorised, approved and recorded in the same way."""

import hashlib

import pytest

from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.web.uploads import MAX_UPLOAD_BYTES
from axis.services.accounts.admin_actions import find_tampered_admin_actions, list_admin_actions
from axis.services.accounts.console_accounts import list_accounts
from axis.services.attachments.inspection.quarantine import list_blocked_files
from axis.trust.roles import REQUIRED_ROLES
from tests.support.documents import H14, H41

ADD_ACCOUNT = "/admin/account/add"
BLOCK_FILE = "/admin/file/block"


def list_actions(console):
    return list_admin_actions(console.axis.engine, who=None, command=None, since=None, limit=50)


def list_names(console):
    return [account.name for account in list_accounts(console.axis.engine)]


def test_every_form_opens_and_names_a_missing_field(console):
    registrar, operator = console.sign_in("hoa"), console.sign_in("nam", "operator")
    for form in ADMIN_FORMS:
        assert form.command in REQUIRED_ROLES
        page = (registrar if "registrar" in form.kinds else operator).get(form.path)
        assert page.status == 200, form.path
        assert page.submit(step="confirm").codes == ["console.field-required"], form.path
    assert not list_actions(console)


def test_auditor_can_use_no_form_and_a_province_no_national_form(console):
    auditor, provincial = console.sign_in("lan", "auditor"), console.sign_in("tu", province=H41)
    for form in ADMIN_FORMS:
        for client in (auditor,) if form.is_scoped else (auditor, provincial):
            token = client.get("/account").find("//input[@name='form']/@value")[0]
            assert client.get(form.path).status == 403, form.path
            assert client.request("POST", form.path, data={"form": token}).status == 403, form.path


def test_every_link_on_the_administration_page_opens(console):
    for client in (
        console.sign_in("hoa"),
        console.sign_in("tu", province=H41),
        console.sign_in("nam", "operator"),
        console.sign_in("lan", "auditor", province=H41),
    ):
        for link in client.get("/admin").find("//main//a/@href"):
            assert client.get(link.removeprefix("/console")).status == 200, link


def test_preview_changes_nothing_and_confirmation_is_recorded(console):
    content = bytes(range(256)) * 9
    files = {"file": ("C:\\Tải về\\chỉ thị <b>.pdf", content)}
    preview = console.sign_in("hoa").preview(BLOCK_FILE, files=files, why="mã độc")
    assert not list_blocked_files(console.axis.engine)
    assert not list_actions(console)
    assert preview.submit(step="edit").submit().confirm().status == 200
    digest = hashlib.sha256(content)
    assert [block.sha256 for block in list_blocked_files(console.axis.engine)] == [digest.digest()]
    (action,) = list_actions(console)
    assert (action.who, action.command, action.why) == ("hoa", "attachment block", "mã độc")
    assert action.arguments == {"file": {"path": "chỉ thị <b>.pdf", "sha256": digest.hexdigest()}}
    assert not list(find_tampered_admin_actions(console.axis.engine))
    shown = preview.client.get("/admin/actions").find("//bdi/text()")
    assert f"chỉ thị <b>.pdf {digest.hexdigest()}" in shown
    unblock = preview.client.get("/admin/quarantine").find("//td/a/@href")[0]
    preview.client.carry_out(unblock.removeprefix("/console"))
    assert not list_blocked_files(console.axis.engine)


def test_invalid_input_returns_to_the_form_with_its_values(console):
    page = console.sign_in("hoa").preview(BLOCK_FILE, sha256='"><script>')
    assert (page.status, page.codes) == (422, ["console.field-invalid"])
    assert page.find("//input[@name='sha256']/@value") == ['"><script>']


@pytest.mark.parametrize("size", [MAX_UPLOAD_BYTES + 1, 3 * MAX_UPLOAD_BYTES])
def test_file_above_the_limit_is_refused(console, size):
    page = console.sign_in("hoa").preview(BLOCK_FILE, files={"file": ("a.bin", bytes(size))})
    assert (page.status, page.codes) == (413, ["console.file-too-large"])


def test_upload_needs_the_form_token_and_a_well_formed_body(console):
    registrar = console.sign_in("hoa")
    assert registrar.preview(BLOCK_FILE, form="0" * 64).codes == ["signin.form-forged"]
    assert registrar.preview(BLOCK_FILE, **{"file.carried": "%"}).codes == ["http.parameter"]
    headers = {"content-type": "multipart/form-data; boundary=x"}
    page = registrar.request("POST", BLOCK_FILE, content=b"no parts", headers=headers)
    assert page.codes == ["http.parameter"]


def test_form_requires_the_role_of_its_command(console):
    hoa, nam = console.sign_in("hoa"), console.sign_in("nam")
    preview = nam.preview(ADD_ACCOUNT, name="moi", kind="auditor")
    hoa.carry_out("/admin/account/roles", account="hoa", roles=["administrator", "keeper"])
    assert preview.confirm().codes == ["admin.not-permitted"]
    assert hoa.preview("/admin/account/revoke-roles", account="hoa").codes == ["admin.last"]
    assert "moi" not in list_names(console)


def test_second_person_approves_exactly_one_run(console):
    console.require_approval("console account")
    hoa, nam = console.sign_in("hoa"), console.sign_in("nam")
    waiting = hoa.preview(ADD_ACCOUNT, name="moi", kind="auditor").confirm()
    assert waiting.status == waiting.confirm().status == 202
    assert not hoa.get("/admin/approvals").find("//main//form")
    assert nam.get("/admin/approvals").submit(decision="approve").status == 200
    assert waiting.submit(step="confirm", kind="operator").confirm().status == 202
    link = hoa.get("/admin/approvals").find("//article//a/@href")[0]
    assert hoa.get(link.removeprefix("/console")).submit().confirm().status == 200
    assert "moi" in list_names(console)
    assert list_actions(console)[0].approved_by == "nam"


def test_refusal_needs_a_reason_and_blocks_the_action(console):
    console.require_approval("console account")
    waiting = console.sign_in("hoa").preview(ADD_ACCOUNT, name="moi", kind="auditor").confirm()
    approvals = console.sign_in("nam").get("/admin/approvals")
    assert approvals.submit(decision="refuse").codes == ["console.field-required"]
    assert approvals.submit(decision="refuse", why="sai tên").status == 200
    assert waiting.confirm().status == 202
    assert "moi" not in list_names(console)


def test_province_sees_and_decides_only_its_own_requests(console):
    console.require_approval("console account")
    own, other = console.sign_in("tu", province=H41), console.sign_in("an", province=H14)
    console.sign_in("ha", province=H41).preview(ADD_ACCOUNT, name="moi", kind="auditor").confirm()
    assert "moi" not in other.get("/admin/approvals").text
    path = own.get("/admin/approvals").find("//main//form/@action")[0].removeprefix("/console")
    token = other.get("/account").find("//input[@name='form']/@value")[0]
    page = other.request("POST", path, data={"form": token, "decision": "approve"})
    assert page.codes == ["admin.request-unknown"]
    own.get("/admin/approvals").submit(decision="approve")
    assert own.get("/admin/actions").find("//tbody/tr")
    assert not other.get("/admin/actions").find("//tbody/tr")
