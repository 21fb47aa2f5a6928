"""Offices are added and changed in the console, exactly as the preview showed."""

import io
import json
from datetime import UTC, datetime, timedelta
from functools import partial

import openpyxl
import pytest

from adapters.console.admin import actions
from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.offices.changes import add_office
from axis.services.offices.groups import list_group_members
from tests.support.admin_console import build_admin_console, open_admin_console
from tests.support.batch_axis import World, build_country
from tests.support.documents import H41, document
from tests.support.office_forms import DECISION, add_communes, find, load, read_rows, upload

ADD, IMPORT, MERGE = "/admin/office/add", "/admin/office/import", "/admin/office/merge"
COMMUNE = "000.09.09.H41"


@pytest.fixture
def console(tmp_path, sqlite_engine):
    console = build_admin_console(tmp_path, sqlite_engine)
    add_communes(sqlite_engine)
    return console


def test_provincial_registrar_adds_a_commune_and_is_led_to_the_next_steps(console):
    registrar = console.sign_in("tu", province=H41)
    preview = registrar.preview(ADD, code="h41.77", name="UBND  xã Mới", phone="+84 238 000")
    assert find(console, "H41.77") is None
    links = preview.confirm().find("//main//li/a/@href")
    office = find(console, "H41.77")
    assert (office.name, office.level) == ("UBND xã Mới", "commune")
    assert office.parent_id == find(console, H41).office_id
    assert load(console).get_record(office.office_id).contacts[0].phone == "+84 238 000"
    for path in ("system/add", "system/assign", "certificate/register"):
        assert f"/console/admin/{path}?office=H41.77" in links
    (action,) = list_admin_actions(console.axis.engine, who="tu", command=None, since=None, limit=9)
    assert action.command == "office import"
    suggestions = registrar.get("/admin/office/suggestions", q="xa moi").text
    assert [code for code, _ in json.loads(suggestions)] == ["H41.77"]


def test_invalid_new_office_is_refused(console):
    registrar = console.sign_in("hoa")
    for values, code in (
        ({"code": COMMUNE}, "directory.code-taken"),
        ({"code": "H41"}, "directory.code-taken"),
        ({"code": "H41, 5"}, "directory.bad-code"),
        ({"name": "\u200b"}, "directory.blank-name"),
        ({"parent_code": ""}, "console.field-required"),
        ({"parent_code": "H99"}, "office.unknown"),
    ):
        valid = {"code": "H41.77", "name": "UBND xã Mới", "parent_code": H41}
        assert registrar.preview(ADD, **valid | values).codes == [code], values


def test_buttons_of_an_office_open_prefilled_forms(console):
    registrar = console.sign_in("hoa")
    buttons = "//ul[@class='office-actions']//a/@href"
    links = registrar.get("/offices/H41.1").find(buttons)
    forms = {link: registrar.get(link.removeprefix("/console")) for link in links}
    assert len(forms) >= 9
    for link, form in forms.items():
        assert "H41.1" in form.find("//main//input/@value"), link
    contact = forms["/console/admin/office/contact?code=H41.1"]
    assert contact.submit(why="test").codes == ["console.no-change"]
    contact.submit(why="test", email="vanthu@xa.example").confirm()
    page = console.sign_in("lan", "auditor").get("/offices/H41.1")
    assert "vanthu@xa.example" in page.find("//dl//bdi/text()")
    assert page.find("//dl//a[starts-with(@href, 'tel:')]/@href") == ["tel:0238111"]
    assert not page.find(buttons)


def test_impossible_reorganisation_is_refused(console):
    registrar, version = console.sign_in("hoa"), load(console).version
    for kind, values, code in (
        ("merge", {"codes": "H41.1", "into": "H41.1.1"}, "directory.parent-cycle"),
        ("merge", {"codes": "H41.2", "into": "H41.2"}, "console.no-change"),
        ("merge", {"codes": "H41.2", "into": "H41.9"}, "directory.successor-missing"),
        ("close", {"codes": ","}, "console.field-required"),
        ("close", {"codes": "H41.1"}, "directory.orphan-offices"),
        ("split", {"code": "H41.2", "into": "H41.3"}, "directory.nothing-to-change"),
        ("split", {"code": "H41.2", "into": "H41.1, H41.3"}, "directory.no-rule"),
        ("split", {"code": "H41.2", "new_offices": "X1=A; X1=B"}, "directory.nothing-to-change"),
        (
            "split",
            {"code": "H41.2", "into": "H41.1 H41.3", "subunits": "A"},
            "console.field-invalid",
        ),
        ("revoke", {"version": "²"}, "console.field-invalid"),
        ("revoke", {"version": "999"}, "directory.change-unknown"),
    ):
        assert registrar.preview(f"/admin/office/{kind}", **DECISION, **values).codes == [code], (
            values
        )
    assert load(console).version == version


def test_preview_predicts_what_the_scheduler_does_with_pending_deliveries(tmp_path):
    (tmp_path / "country").mkdir()
    world = World(build_country(tmp_path / "country"), tmp_path / "home")
    add_communes(world.engine)
    registrar = open_admin_console(world.axis).sign_in("hoa")
    sent = [world.send(document(number, to=("H41.2",))) for number in (1, 2)]

    def carry_out(kind, **values):
        preview = registrar.preview(f"/admin/office/{kind}", **values)
        assert preview.confirm().status == 200
        world.scheduler(after=timedelta(minutes=5)).release_deliveries()
        (state,) = {delivery.state for key in sent for delivery in world.deliveries(key).values()}
        (row,) = [row for row in read_rows(preview) if row[1:2] == ["2"]]
        return row[-1], state

    assert carry_out("suspend", code="H41.2") == ("–", "held")
    assert carry_out("resume", code="H41.2") == ("UBND xã Hai (H41.2)", "routed")
    division = {"into": "H41.3", "new_offices": "h41.8=UBND xã Tám", "hold": "Bà Lan"}
    day = (world.now + timedelta(days=2)).date().isoformat()
    world.now += timedelta(days=2)
    assert carry_out("split", code="H41.2", **division, on=day, basis="NQ 1") == ("–", "held")
    rule = {"code": "H41.2", "default": "H41.8", "on": day}
    assert carry_out("rule", **rule) == ("UBND xã Tám (H41.8)", "routed")
    world.engine.dispose()


def test_merger_preview_names_successor_subordinates_idle_system_and_certificate(console):
    preview = console.sign_in("hoa").preview(MERGE, codes="H41", into="H14", **DECISION)
    rows = read_rows(preview)
    old, new = f"UBND tỉnh Nghệ An ({H41})", "UBND tỉnh Cao Bằng (000.00.00.H14)"
    assert rows[0][:2] == [old, new]
    assert ["UBND xã Hai (H41.2)", old, new] in [[row[0], *row[2:]] for row in rows]
    assert rows[-1][::2] == [old, "29/09/2025"]
    assert ["nghean"] not in rows  # it still serves the communes
    rows = read_rows(
        preview.client.preview(MERGE, codes="H41 H41.1 H41.2 H41.3", into="H14", **DECISION)
    )
    assert ["nghean"] in rows


def test_confirmation_of_an_outdated_preview_shows_the_new_effect_instead(console):
    hoa, nam = console.sign_in("hoa"), console.sign_in("nam")
    preview = hoa.preview(MERGE, codes="H41.2", into="H41.3", **DECISION)
    nam.carry_out(ADD, code="H41.2.1", name="Phòng Mới", parent_code="H41.2")
    again = preview.confirm()
    assert (again.status, find(console, "H41.2").state) == (409, "active")
    assert "Phòng Mới (H41.2.1)" in [row[0] for row in read_rows(again)]
    nam.carry_out(ADD, code="H14.9", name="UBND xã Khác", parent_code="H14")
    assert again.confirm().status == 200
    assert find(console, "H41.2.1").parent_id == find(console, "H41.3").office_id


def test_change_between_the_check_and_the_transaction_is_refused(console, monkeypatch):
    preview = console.sign_in("hoa").preview(MERGE, codes="H41.2", into="H41.3", **DECISION)
    cells = {"code": "H41.2.1", "name": "Phòng Mới", "level": "commune", "parent_code": "H41.2"}

    def begin_after_another_user(begin, *args, **options):
        add_office(console.axis.engine, cells, by="nam", now=datetime.now(UTC))
        return begin(*args, **options)

    racing = partial(begin_after_another_user, actions.begin_admin_action)
    monkeypatch.setattr(actions, "begin_admin_action", racing)
    assert preview.confirm().codes == ["directory.changed-meanwhile"]
    assert find(console, "H41.2").state == "active"


def test_result_links_to_a_reversal_that_also_updates_the_search(console):
    registrar = console.sign_in("hoa")
    result = registrar.carry_out(ADD, code="H41.7", name="UBND xã Nhầm", parent_code="H41")
    assert "H41.7" in registrar.get("/offices", q="nham").text
    (link,) = result.find("//a[contains(@href, 'revoke')]/@href")
    registrar.carry_out(link.removeprefix("/console"))
    assert find(console, "H41.7") is None
    for page in (registrar.get("/offices", q="nham"), registrar.get("/offices/H41")):
        assert (page.status, "H41.7" in page.text) == (200, False)
    assert registrar.preview(link.removeprefix("/console")).codes == ["directory.built-upon"]


@pytest.mark.parametrize("lang", ["vi", "en"])
def test_filled_in_templates_are_imported(console, lang):
    registrar = console.sign_in("tu", province=H41)
    registrar.lang = lang
    book = openpyxl.load_workbook(io.BytesIO(registrar.get("/admin/office/template").content))
    book.active.append(["H41.5", "UBND xã Năm", "Xã", "H41"])
    book.active.append(["H41.1", "UBND xã Một", "Xã", "H41"])
    book.save(saved := io.BytesIO())
    preview = registrar.preview(IMPORT, files={"source": ("xã.xlsx", saved.getvalue())})
    assert [row[:2] for row in read_rows(preview)] == [
        ["6", "H41.5"],
        ["7", "H41.1"],
        ["H41.5", "UBND xã Năm"],
    ]
    assert preview.confirm().status == 200
    plan = registrar.get("/admin/office/template", kind="plan", format="csv").text
    plan += "sáp nhập,H41.5 H41.2,H41.6=UBND xã Sáu,01/07/2025,NQ 1,,,,\r\n"
    registrar.carry_out("/admin/office/apply", files=upload("plan", plan))
    assert load(console).resolve("H41.5", datetime.now(UTC)).code == "H41.6"


def test_wrong_list_gets_row_and_cause_and_changes_nothing(console):
    registrar, version = console.sign_in("hoa"), load(console).version
    text = "Mã;Tên;Cấp;Cấp trên\nH41.5;Xã Năm;xã;H41\nH41.6;Xã Sáu;thôn;H41\nH41.1;Xã Khác;xã;H41\n"
    page = registrar.preview(IMPORT, files=upload("source", text), step="confirm")
    assert page.codes == ["directory.refused", "directory.unknown-value", "directory.differs"]
    assert [row[:2] for row in read_rows(page)] == [["3", "C"], ["4", "B"]]
    for content in ("code,name,level\n", "%PDF-1.4\0\0"):
        assert registrar.preview(IMPORT, files=upload("source", content)).status == 422
    assert load(console).version == version


def test_group_is_created_and_changed_from_its_list(console):
    registrar = console.sign_in("tu", province=H41)
    group = {"group_id": "xa-41", "name": "Các xã", "member": "H41.1, h41.1"}
    registrar.carry_out("/admin/group/set", **group, files=upload("members", "Mã\nH41.2\n"))
    (link,) = registrar.get("/admin/groups").find("//td/a/@href")
    preview = registrar.preview(link.removeprefix("/console"), rule="below=H41.1", left_out="")
    assert read_rows(preview) == [["H41.1.1", "Phòng Kinh tế"]]
    assert preview.confirm().status == 200
    members = list_group_members(console.axis.engine, "xa-41", datetime.now(UTC))
    assert {office.code for office in members} == {"H41.1", "H41.2", "H41.1.1"}


def test_new_office_goes_below_the_current_holder_of_a_reused_code(console):
    registrar = console.sign_in("tu", province=H41)
    registrar.carry_out(MERGE, codes="H41.2, H41.3", into="H41.2", name="UBND xã Mới", **DECISION)
    registrar.carry_out(ADD, code="H41.2.1", name="Phòng Văn hóa", parent_code="H41.2")
    assert find(console, "H41.2.1").parent_id == find(console, "H41.2").office_id
