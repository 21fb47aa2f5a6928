"""Offices are added and changed in the console, exactly as the preview showed."""

import json
from datetime import UTC, datetime

from axis.services.accounts.admin_actions import list_admin_actions
from axis.services.offices.queries import load_current_directory
from tests.support.documents import H41

ADD = "/admin/office/add"
COMMUNE = "000.09.09.H41"


def load(console):
    return load_current_directory(console.axis.engine)


def find(console, code):
    return load(console).find(code, datetime.now(UTC))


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
        ({"code": "H41, 5"}, "console.field-invalid"),
        ({"name": "\u200b"}, "console.field-required"),
        ({"parent_code": ""}, "console.field-required"),
        ({"parent_code": "H99"}, "office.unknown"),
    ):
        valid = {"code": "H41.77", "name": "UBND xã Mới", "parent_code": H41}
        assert registrar.preview(ADD, **valid | values).codes == [code], values
