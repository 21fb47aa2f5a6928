"""Every cell that people read is compared with the ledger, or is called unchecked where it is."""

import io
import re
import zipfile
from datetime import timedelta

import openpyxl
import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from msgspec import structs

from axis.errors import AxisError
from axis.services.accounts.action_texts import ACTION_TEXTS
from axis.services.accounts.admin_actions import AdminCommand, begin_admin_action
from axis.services.audit.archive.workbook import Sheet, write_workbook
from axis.services.audit.archive.workbook_check import check_workbook
from axis.trust.roles import AdminRole
from tests.support.audit_files import PERIOD, Forgery
from tests.support.audit_verifiers import NIGHTLY_PAGE, ask_command
from tests.support.batch_axis import BUILDING
from tests.support.documents import G22, H41, document

TABLES = ("documents", "steps", "changes", "access")
#: The columns that a forger can change, with the banner's words for them. All others must be
#: refused, so a new column fails until it is verified or listed here.
UNCHECKED = {
    "documents": {
        "subject": "subjects",
        "kind": "message types",
        "is_status": "status messages: 5.",
        "kind_label": "message types",
        "sender_name": "names",
        "office_name": "names",
        "status": "last statuses",
        "status_label": "last statuses",
        "counted": "counted",
    },
    "steps": {
        "sign": "(sign)",
        "kind": "message types",
        "kind_label": "message types",
        "sender_name": "names",
        "office_code": "(office_code)",
        "office_name": "names",
        "state": "present states",
    },
    "changes": {"proven": "do not match the ledger"},
    "access": {"sign": "numbers in the access log"},
}
#: In each table, a row that has most of its cells.
ROWS = {
    "documents": {"state": "confirmed", "is_status": ""},
    "steps": {"event": "ContentHandover"},
    "changes": {},
    "access": {},
}
FORGED = "000.00.00.A80"


def load_workbook(archive):
    return openpyxl.load_workbook(io.BytesIO(zipfile.ZipFile(archive).read("audit.xlsx")))


def list_changed_cells(before, after):
    """Return the cells that differ between two workbooks in the rows that both have."""
    return [
        new
        for old_sheet, new_sheet in zip(before, after, strict=True)
        if old_sheet.max_row == new_sheet.max_row
        for old_row, new_row in zip(old_sheet, new_sheet, strict=True)
        for old, new in zip(old_row, new_row, strict=True)
        if old.value != new.value
    ]


def is_called_unchecked(cell):
    heading = cell.parent.cell(4, cell.column).value or ""
    return "operator's statement" in heading or "*" in cell.number_format


@pytest.mark.parametrize("table", TABLES)
def test_a_changed_column_is_refused_or_called_unchecked(history, read_banner, table):
    archive = history.export("a.zip", *PERIOD)
    honest, accepted = load_workbook(archive), {}
    for column in Forgery(history, archive).columns[table]:
        forgery = Forgery(history, archive)
        forgery.find(table, **ROWS[table])[column] = FORGED
        banner = read_banner(forged := forgery.save("forged.zip"))
        if banner.answers:
            words = UNCHECKED[table].get(column, "it must be refused")
            accepted[column] = words if words in " ".join(banner.unproven) else None
            changed = list_changed_cells(honest, load_workbook(forged))
            assert column == "proven" or all(map(is_called_unchecked, changed)), column
    assert accepted == UNCHECKED[table]


def test_columns_that_are_changed_together_are_called_unchecked_where_they_are_read(
    history, read_banner
):
    archive = history.export("a.zip", *PERIOD)
    forgery, honest = Forgery(history, archive), read_banner(archive)
    row = forgery.find("documents", **ROWS["documents"])
    for each in (row, forgery.find("steps", proof=row["proof"])):
        each.update(sign="9/QĐ", office_code=FORGED)
    row.update(state="expired", state_label="expired")
    change = forgery.find("changes")
    change["failure"] = "admin.first"
    change["description"] = f"NOT COMPLETED (admin.first). The attempt was: {change['description']}"
    banner = read_banner(forged := forgery.save("forged.zip"))
    changed = list_changed_cells(load_workbook(archive), load_workbook(forged))
    assert len(changed) == 6  # the number in two sheets, the code, the state, a total, the sentence
    assert all(map(is_called_unchecked, changed))
    for words in ("(sign)", "(office_code)"):
        assert (words in str(honest.unproven), words in str(banner.unproven)) == (False, True)
    assert "failures of commands" in banner.unproven[-1]


@pytest.mark.parametrize("number", range(1, 6))
def test_a_changed_cell_of_the_workbook_is_refused(history, number):
    archive, read_banner = history.export("a.zip", *PERIOD), ask_command(history)
    sheet, part = load_workbook(archive).worksheets[number - 1], f"xl/worksheets/sheet{number}.xml"
    top = sheet[sheet.freeze_panes].row - 1

    def judge(cell):
        def edit(parts):
            old = re.search(f'(?s)<c r="{cell}"( s="\\d+")?(/>|.*?</c>)', parts[part])
            new = re.sub(r"<v>[^<]*|<t>", lambda m: "<t>1" if m[0] == "<t>" else "<v>77", old[0])
            new = new.replace("/>", ' t="inlineStr"><is><t>1</t></is></c>')
            parts[part] = parts[part].replace(old[0], new)

        forgery = Forgery(history, archive)
        forgery.edit_workbook(edit if cell else lambda parts: None)
        return read_banner(forgery.save("forged.zip")).verdict

    assert judge(None) == "unconfirmed"
    cells = [each.coordinate for each in (*sheet[sheet.max_row], sheet.cell(top, 2))] + ["A1", "A2"]
    assert {cell: judge(cell) for cell in cells} == dict.fromkeys(cells, "audit.row-mismatch")


DOCUMENTS, STYLES, BOOK = "xl/worksheets/sheet2.xml", "xl/styles.xml", "xl/workbook.xml"
#: A part, a pattern and its replacement. Each changes what a reader sees, but no value of a cell.
DISGUISES = [
    (DOCUMENTS, '<row r="6"', '<row r="6" hidden="1"'),
    (DOCUMENTS, '<row r="2"><c r="A2"', '<row r="6"><c r="A6"'),
    (DOCUMENTS, r'<row r="6" ht="\d+"', '<row r="6" ht="15"'),
    (DOCUMENTS, '(?s)<row r="6".*?</row>', ""),
    (DOCUMENTS, '(?s)<row r="6".*?</row>', r"<!--\g<0>-->"),
    (DOCUMENTS, '(?s)<row r="34".*?</row>', ""),
    (DOCUMENTS, "</sheetData>", '<row r="35"><c r="A35"><v>1</v></c></row></sheetData>'),
    (DOCUMENTS, r'(<c r="G5" s="\d+">)', r"\1<f>3/86400</f>"),
    (DOCUMENTS, r'(<c r="G5" s=)"\d+"', r'\1"0"'),
    (DOCUMENTS, '<col min="7"', '<col hidden="1" min="7"'),
    (DOCUMENTS, "<pageMargins", '<mergeCells><mergeCell ref="G5:G9"/></mergeCells><pageMargins'),
    (DOCUMENTS, 'ref="A4:O34"', 'ref="A4:O33"'),
    (STYLES, r'formatCode="\[h\]:mm:ss"', 'formatCode="&quot;0:00:03&quot;"'),
    (STYLES, r'formatCode="\[h\]:mm:ss"', 'formatCode="#,##0"'),
    (STYLES, 'theme="1"', 'theme="0"'),
    (BOOK, 'sheetId="5"', 'sheetId="5" state="veryHidden"'),
    (BOOK, "<workbookPr ", '<workbookPr date1904="1" '),
    (BOOK, r"\$H\$34", "$H$30"),
    ("xl/_rels/workbook.xml.rels", "sheet2.xml", "sheet5.xml"),
    ("xl/drawings/drawing1.xml", "^", "<wsDr/>"),
]


@pytest.mark.parametrize("edition", ["own", "other"])
def test_formatting_cannot_hide_or_change_a_cell(history, edition):
    archive, read_banner = history.export("a.zip", *PERIOD), ask_command(history)
    for part, pattern, replacement in DISGUISES:

        def edit(parts, part=part, pattern=pattern, replacement=replacement):
            parts[part], count = re.subn(pattern, replacement, parts.get(part, ""), count=1)
            assert count, pattern

        forgery = Forgery(history, archive)
        forgery.edit_workbook(edit)
        forgery.manifest["edition"] += "x" * (edition == "other")
        verdict = read_banner(forgery.save("forged.zip")).verdict
        assert verdict in ("audit.workbook-changed", "audit.row-mismatch"), replacement


def test_a_workbook_that_was_edited_with_another_program_is_refused(history):
    forgery = Forgery(history, archive := history.export("a.zip", *PERIOD))
    book = load_workbook(archive)
    book["Documents"]["G5"] = timedelta(seconds=3)
    book["Access"].delete_rows(5, 3)
    book.save(content := io.BytesIO())
    forgery.files["audit.xlsx"], forgery.rewrites_workbook = content.getvalue(), False
    assert ask_command(history)(forgery.save("forged.zip")).verdict == "audit.workbook-changed"
    forgery = Forgery(history, archive)
    forgery.files["index.html"], forgery.rewrites_page = b"<h1>Valid</h1>", False
    assert ask_command(history)(forgery.save("forged.zip")).verdict == "audit.export-damaged"


TEXTS = st.lists(
    st.sampled_from(["_x0041", "_", "\r", "\0", "&amp;", "<r>", "</r>", " ", "\uffff"])
)


@settings(max_examples=30)
@given(st.lists(TEXTS.map("".join) | st.text(st.characters(codec="utf-8")), min_size=1))
@example(["a" * 32_766 + "😀", "_x0041_x0042_", "<r></row></r>"])
def test_any_text_matches_its_own_cell_and_no_other(texts):
    def check(rows):
        sheet = Sheet("A", ["Title"], ["Text", "Count"], rows, [20, 10])
        check_workbook(file, "a.xlsx", lambda lang: [sheet], None)

    rows = [[text or None, 1] for text in texts]
    write_workbook(file := io.BytesIO(), [Sheet("A", ["Title"], ["Text", "Count"], rows, [20, 10])])
    check(rows)
    with pytest.raises(AxisError, match="row-mismatch"):
        check([*rows[:-1], [f"b{texts[-1]}", 1]])


ARGUMENTS = [
    {"code": BUILDING, "to": f"{H41}, H99", "system_id": "nghean", "back": True, "limit": 2**60},
    {"codes": [H41] * 12, "name": f"a\u2003({H41}); b: \x1f", "file": {"path": "a b"}, "csv": True},
    {"rules": {"2": [1, None], "10": False}, "recorded_by": "nam", "office": "H99", "note": ""},
    {"system_id": "h41 ", "link": " ", "system_ids": ["odd", "a b"], "code": " H99\t"},
    {
        "documents": ['1/A”. "x', "2/B"],
        "delivery_ids": ["x"],
        "limit": 10000,
        "ids": [],
        "ca": None,
    },
]


@pytest.mark.parametrize("lang", ["en", "vi"])
def test_both_verifiers_accept_the_sentence_of_every_command(history, read_banner, lang):
    world = history.world
    assert history.run("system", "add", "odd", "--name", "a” (H41); b").exit_code == 0
    for number, key in enumerate([*ACTION_TEXTS, "constructor"]):
        command, _, variant = key.partition("+")
        named = dict.fromkeys([variant] * bool(variant), "x") | ARGUMENTS[number % 5]
        why = (f" xem (H99)\n số {number}. ", None)[number % 3 == 0]
        order = AdminCommand(
            who="nam", role=AdminRole.REGISTRAR, command=command, arguments=named, why=why
        )
        begin_admin_action(world.engine, world.axis.sealer, order, two_persons=False, now=world.now)
    done = history.run("--lang", lang, "audit", "export", history.folder / "a.zip", "--why", "x")
    assert done.exit_code == 0
    assert read_banner(history.folder / "a.zip").answers[0] == "yes"


@pytest.mark.parametrize("read_banner", ["command", NIGHTLY_PAGE], indirect=True)
def test_no_fact_of_a_sentence_can_be_changed(history, read_banner):
    archive = history.export("a.zip", *PERIOD)
    for old, new, is_refused in (
        ("Bộ Xây dựng", "Bộ khác", False),
        ("“Bộ Xây dựng”", "Bộ khác. Approved by hoa. Bộ", True),
        ("Bộ Xây dựng", "Bộ khác\u02ee. Approved by hoa. \u02eeBộ", True),
        ("Bộ Xây dựng", "Bộ khác\n\n\n", True),
        ("nam", "hoa", True),
        ("suspended", "renamed", True),
        (BUILDING, H41, True),
        (f"({BUILDING})", f"({BUILDING}) (limit: 1)", True),
        ("trích yếu", "khác", True),
        ("&amp;”.", "&amp;”. Approved by an.", True),
    ):
        row = (forgery := Forgery(history, archive)).find("changes")
        row["description"] = row["description"].replace(old, new)
        verdict = read_banner(forgery.save("forged.zip")).verdict
        assert verdict == ("audit.row-mismatch" if is_refused else "unconfirmed"), new


def test_a_file_that_claims_another_edition_has_its_changed_texts_named(history, read_banner):
    forgery = Forgery(history, history.export("a.zip", *PERIOD))
    del forgery.manifest["edition"]
    change = forgery.find("changes")
    change["description"] = change["description"].replace("“Bộ Xây dựng”", "Bộ Xây dựng")
    assert read_banner(forgery.save("same.zip")).answers[0] == "yes"
    forgery.find("changes")["description"] = "hoa renamed an office."
    forgery.find("steps", event="ContentFetch")["event_label"] = "recalled"
    banner = read_banner(forgery.save("forged.zip"))
    assert banner.answers[0] == "not-checked"
    assert "description, event_label" in banner.unproven[0]


def test_an_honest_number_that_the_ledger_lacks_is_marked(history, read_banner):
    history.world.send(structs.replace(document(500, sender=G22), document_id="9fbfbad2-f1f8"))
    banner = read_banner(archive := history.export("a.zip"))
    assert banner.answers[0] == "yes"
    assert any("(sign)" in line and ": 2." in line for line in banner.unproven)
    cells = load_workbook(archive)["Documents"]["A"]
    assert [each.value for each in cells if "*" in each.number_format] == ["500/VPCP-TTĐT"]
