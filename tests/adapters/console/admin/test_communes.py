"""A registrar connects a commune with one form, and sees mistakes before they happen."""

from tests.support.documents import H14, H41
from tests.support.system_admin import start_ledger

PATH, URL = "/admin/commune/connect", "https://truc.example.vn"


def test_one_form_adds_the_office_and_makes_its_bundle(console):
    start_ledger(console)
    registrar = console.sign_in("tu", province=H41)
    values = {"office": "H41.77", "name": "UBND xã Mới", "parent_code": H41}
    assert registrar.preview(PATH, **values).find("//*[@aria-invalid]/@name") == ["url"]
    foreign = registrar.preview(PATH, **values | {"parent_code": H14}, url=URL)
    assert foreign.codes == ["signin.other-province"]
    assert registrar.carry_out(PATH, **values, url=URL).find("//@download") == ["H41.77.toml"]
    assert "UBND xã Mới" in registrar.get("/admin/enrollments").text
    again = registrar.preview(PATH, **values, url=URL)
    assert again.find("//*[@aria-invalid]/@name") == ["office"]
    assert registrar.get("/").find("//main//h2/@id")[:2] == ["flow", "work"]


def test_doubtful_rows_of_an_import_are_pointed_out(console):
    rows = (
        "code,name,level,parent_code,email",
        f"H41.71,UBND xã Kim Liên,commune,{H41},tanky@",
        f"H41.72,Ủy ban nhân dân xã Kim Liên,commune,{H41},",
        f"H41.73,UBND xã Tân Kỳ,district,{H41},",
    )
    files = {"source": ("a.csv", "\n".join(rows).encode())}
    page = console.sign_in("hoa").preview("/admin/office/import", files=files)
    words = {
        "directory.odd-email": "incomplete",
        "directory.same-name": "same name",
        "directory.odd-level": "district",
    }
    warnings = page.find("//*[@class='notice warning']//li/text()")
    assert all(word in text for word, text in zip(words.values(), warnings, strict=True))
