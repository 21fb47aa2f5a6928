"""A province's account uses every directory form at home, and sees and changes nothing else."""

import json

import pytest

from adapters.console.admin.catalogue import ADMIN_FORMS
from adapters.console.admin.office_fields import MAX_SUGGESTIONS
from axis.errors import AxisError
from tests.support.admin_console import build_admin_console
from tests.support.documents import H41
from tests.support.office_forms import DECISION, add_communes, find, load, read_rows, upload

OUTSIDE = "signin.other-province"
#: Names, contact details and systems of the other province and of the central offices.
FOREIGN_TEXTS = ("Pác", "Bản Giốc", "Cao Bằng", "Chính phủ", "0206", "vpcp")
LIST = "code,name,level,parent_code,phone\n"
PLAN = "kind,from,to,effective,legal_basis,system\n"
NEW = {"code": "H41.7", "name": "UBND xã Bảy"}
GROUP = {"group_id": "nhom", "name": "Nhóm"}

REFUSED = [
    ("office/add", NEW | {"parent_code": "H14"}),
    ("office/add", NEW | {"parent_code": "G22"}),
    ("office/add", NEW | {"level": "central"}),
    *(
        ("office/add", NEW | {"code": code})
        for code in ("H14.1", "h14", "H14.77", "1234", "TAT-CA")
    ),
    ("office/contact", {"code": "H14.1", "phone": "1"}),
    ("office/contact", {"code": "H41", "phone": "1"}),
    ("office/suspend", {"code": "H14.1"}),
    ("office/suspend", {"code": "H41"}),
    ("office/resume", {"code": "H14.1"}),
    ("office/rename", {"code": "H14.1", "name": "A"}),
    ("office/rename", {"code": "H41", "name": "A"}),
    ("office/recode", {"code": "H14.1", "new_code": "H41.7"}),
    ("office/recode", {"code": "H41.2", "new_code": "H14.1"}),
    ("office/recode", {"code": "H41.2", "new_code": "H14.3"}),
    ("office/move", {"codes": "H14.1", "parent": "H41"}),
    ("office/move", {"codes": "H41.2", "parent": "H14"}),
    ("office/move", {"codes": "H41.2", "level": "central"}),
    ("office/close", {"codes": "H41.2, H14.1"}),
    ("office/merge", {"codes": "H14.2", "into": "H41.2"}),
    ("office/merge", {"codes": "H41.2", "into": "H14.2"}),
    ("office/merge", {"codes": "H41.2", "into": "H14.2", "name": "A"}),
    ("office/merge", {"codes": "H41", "into": "H41.7", "name": "A"}),
    ("office/merge", {"codes": "H41.2", "into": "H41.7", "name": "A", "parent": "H14"}),
    ("office/merge", {"codes": "H41.2", "into": "H41.7", "name": "A", "system": "khac"}),
    ("office/split", {"code": "H41.2", "into": "H41.1 H14.1", "default": "H41.1"}),
    ("office/split", {"code": "H14.2", "into": "H41.1 H41.2", "default": "H41.1"}),
    ("office/rule", {"code": "H41.3", "default": "H41.1"}),  # divided between two provinces
    ("office/rule", {"code": "01234", "default": "H41.1"}),
    ("office/import", {"files": upload("source", f"{LIST}H41.7,A,commune,H14,")}),
    ("office/import", {"files": upload("source", f"{LIST}H99,A,provincial,,")}),
    ("office/import", {"files": upload("source", f"{LIST}H14.1,A,central,H41,")}),
    ("office/import", {"files": upload("source", f"{LIST}H14.1,UBND xã Pác Bó,commune,,1")}),
    ("office/apply", {"files": upload("plan", f"{PLAN}close,H14.1,,2025-07-01,NQ,")}),
    ("office/apply", {"files": upload("plan", f"{PLAN}merge,H14.1 H14.2,X=A,2025-07-01,NQ,")}),
    ("office/apply", {"files": upload("plan", f"{PLAN}merge,H41.2,X=A,2025-07-01,NQ,khac")}),
    ("group/set", GROUP | {"member": "H41.1, H14.1"}),
    ("group/set", GROUP | {"member": "H41.1", "left_out": "H14.1"}),
    ("group/set", GROUP | {"files": upload("members", "code\nG22\n")}),
    ("group/set", GROUP | {"rule": "level=commune"}),
    ("group/set", GROUP | {"rule": "below=H14"}),
    ("group/set", GROUP | {"group_id": "tat-ca", "member": "H41.1"}),
    ("office/revoke", {"version": "1"}),
    ("office/revoke", {"version": "2"}),  # the registration of a system
]
PERMITTED = [
    ("office/add", NEW),
    (
        "office/import",
        {"files": upload("source", f"{LIST}H41.8,B,commune,H41,\nX8,C,commune,H41.8,")},
    ),
    ("office/contact", {"code": "H41.7", "phone": "1"}),
    ("office/rename", {"code": "H41.7", "name": "UBND phường Bảy"}),
    ("office/recode", {"code": "X8", "new_code": "H41.8.1"}),
    ("office/move", {"codes": "H41.1.1", "parent": "H41.7"}),
    ("office/merge", {"codes": "H41.8", "into": "H41.9", "name": "D", "system": "nghean"}),
    ("office/split", {"code": "H41.2", "into": "H41.7", "new_offices": "X1=E", "hold": "Lan"}),
    ("office/rule", {"code": "H41.2", "default": "X1"}),
    ("office/apply", {"files": upload("plan", f"{PLAN}merge,H41.9,H41.7,2025-08-01,NQ,")}),
    ("office/close", {"codes": "000.09.09.H41"}),
    ("office/suspend", {"code": "H41.1", "on": "2025-09-01"}),
    ("office/resume", {"code": "H41.1", "on": "2025-10-01"}),
    ("group/set", GROUP | {"rule": "level=commune below=H41", "left_out": "H41.1"}),
]


@pytest.fixture
def console(tmp_path, sqlite_engine):
    """Two provinces that share a divided commune, and a national group."""
    console = build_admin_console(tmp_path, sqlite_engine)
    add_communes(sqlite_engine)
    national = console.sign_in("hoa")
    division = {"code": "H41.3", "into": "H41.1 H14.1", "default": "H14.1"}
    national.carry_out("/admin/office/split", **division, on="2025-01-01", basis="NQ 1")
    national.carry_out("/admin/group/set", group_id="tat-ca", name="Pác", rule="level=commune")
    return console


def find_foreign_texts(text):
    return [word for word in FOREIGN_TEXTS if word in text]


def test_every_directory_form_is_covered():
    forms = {form.path for form in ADMIN_FORMS if form.command.split()[0] in ("office", "group")}
    assert {f"/admin/{path}" for path, _ in REFUSED} == forms
    assert {f"/admin/{path}" for path, _ in PERMITTED} == forms - {"/admin/office/revoke"}


def test_province_is_refused_everything_outside_it_and_learns_nothing(console):
    registrar, version = console.sign_in("tu", province=H41), load(console).version
    revocations = [("office/revoke", {"version": str(v)}) for v in range(version - 3, version + 1)]
    for path, values in (*REFUSED, *revocations):
        page = registrar.preview(f"/admin/{path}", **DECISION | values, step="confirm")
        assert page.codes in ([OUTSIDE], ["directory.refused", OUTSIDE]), (path, values)
        assert not find_foreign_texts(page.find("string(//body)")), (path, values)
    assert load(console).version == version


def test_refused_rows_of_a_list_are_named(console):
    text = f"{LIST}H41.7,A,commune,H41,\nh41.8,B,commune,H14,\nH41.1,UBND xã Một,commune,H41,"
    page = console.sign_in("tu", province=H41).preview(
        "/admin/office/import", files=upload("source", text)
    )
    assert [row[0] for row in read_rows(page)] == ["3"]
    assert page.codes[1:] == [OUTSIDE]
    assert read_rows(page)[0][2].startswith(
        AxisError("directory.outside-province", province="UBND tỉnh Nghệ An").refusal.text()
    )


def test_province_uses_every_form_at_home_and_revokes_its_changes(console):
    registrar, before = console.sign_in("tu", province=H41), load(console)
    for path, values in PERMITTED:
        registrar.carry_out(f"/admin/{path}", **DECISION | values)
    after = load(console)
    assert after.version == before.version + len(PERMITTED)
    office = find(console, "H41.7")
    assert office.name == "UBND phường Bảy"
    assert (
        find(console, "H41.8.1").parent_id == find(console, "H41.1.1").parent_id == office.office_id
    )
    for version in range(after.version, before.version, -1):
        registrar.carry_out("/admin/office/revoke", version=str(version))
    assert list(load(console).iter_records()) == list(before.iter_records())


def test_pages_and_suggestions_show_a_province_only_itself(console):
    national, registrar = console.sign_in("nam"), console.sign_in("tu", province=H41)
    national.carry_out("/admin/office/move", codes="H41", parent="G22", **DECISION)
    for path in (
        "/offices",
        "/offices?q=ubnd",
        "/offices?q=H14.1",
        "/offices?at=2025-01-01",
        "/offices/H41",
        "/admin/groups",
        "/admin/group/set?group_id=tat-ca",
        "/admin/office/contact?code=H14.1",
    ):
        page = registrar.get(path)
        assert (page.status, find_foreign_texts(page.text)) == (200, []), path
        assert find_foreign_texts(national.get(path).text), path
    assert "H41.1" in registrar.get("/offices").text
    for key in ("H14.1", "H41.3", "G22", find(console, "H14.1").office_id):
        assert registrar.get(f"/offices/{key}").codes == [OUTSIDE]

    def suggest(client, text):
        return json.loads(client.get("/admin/office/suggestions", q=text).text)

    assert suggest(registrar, "pac") == suggest(registrar, "H14.1") == []
    assert suggest(registrar, "nghe an") == [[H41, "UBND tỉnh Nghệ An"]]
    national.carry_out("/admin/office/add", **NEW, parent_code="H14")
    assert len(suggest(national, "u")) == MAX_SUGGESTIONS
