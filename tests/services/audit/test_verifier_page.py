"""The verifier page: selections, the verified rows, and browsers that cannot verify."""

import zipfile

import pytest
from playwright.sync_api import expect

from axis.services.audit.archive.page import render_verifier_page
from tests.support.audit_files import PERIOD, Forgery, read_table
from tests.support.audit_verifiers import ask_page
from tests.support.chromium import check_page

pytestmark = pytest.mark.browser


def expect_banner(page, **data):
    for name, value in data.items():
        expect(page.locator("#verdict")).to_have_attribute(f"data-{name}", value, timeout=60_000)


@pytest.mark.parametrize("opens_dialog", [True, False])
def test_a_file_that_is_replaced_and_selected_again_is_verified_again(history, page, opens_dialog):
    archive = history.export("a.zip", *PERIOD)
    forgery, honest = Forgery(history, archive), archive.read_bytes()
    forgery.find("steps")["recipient"] = "H99"
    assert ask_page(history, page)(archive).verdict == "unconfirmed"
    for content, state in ((forgery.save("b.zip").read_bytes(), "invalid"), (honest, "valid")):
        archive.write_bytes(content)
        if opens_dialog:
            with page.expect_file_chooser() as dialog:
                page.click("#archive")
            expect_banner(page, title="waiting")
            dialog.value.set_files(archive)
        else:  # as when the file is dropped on the field
            page.set_input_files("#archive", archive)
        expect_banner(page, state=state)
    archive.unlink()
    page.set_input_files("#references", history.keep_checkpoint("kept"))
    expect_banner(page, state="unverified", code="unreadable")


def test_extracted_files_verify_while_the_workbook_is_open(history, page):
    zipfile.ZipFile(history.export("a.zip", *PERIOD)).extractall(folder := history.folder / "files")
    for name in ("~$audit.xlsx", ".~lock.audit.xlsx#", ".DS_Store"):
        (folder / name).write_bytes(b"\x03hoa")
    assert ask_page(history, page)(folder).verdict == "unconfirmed"


def test_the_page_shows_the_verified_rows_and_says_that_it_left_out_the_workbook(history, page):
    archive, read_banner = history.export("a.zip", *PERIOD), ask_page(history, page)
    read_banner(archive, *history.copy_ledger("copy"))
    assert "audit.xlsx" in page.inner_text("#unchanged")
    for table in ("access", "changes", "steps", "documents"):
        page.select_option("#table", table)
        rows = read_table(archive, table)
        if len(rows) > 100:
            page.click("#rows button")
        shown = page.locator("#rows tbody tr").all_text_contents()
        assert all(row["local_time"] in text for row, text in zip(rows, shown, strict=True))
    late = [row["received_at"] for row in rows if row["received_at"] >= "2031-01-05"]
    assert list_marked_times(shown) == late != []
    page.fill("#search", " 10/vpcp-ttđt")
    page.press("#search", "Enter")
    count = sum(row["sign"].endswith("10/VPCP-TTĐT") for row in rows)
    expect(page.locator("#rows tbody tr")).to_have_count(count)
    check_page(page, "audit-rows")
    assert read_banner(archive, fingerprint="AB" * 32).verdict == "audit.other-key"
    assert not page.locator("#rows").count()


def list_marked_times(texts):
    """Return the first time in each row that has an asterisk."""
    return [text.partition(" *")[0][-19:] for text in texts if " *" in text]


@pytest.mark.parametrize(
    ("origin", "script", "problem"),
    [
        ("http://intranet.example", "", "insecureOrigin"),
        ("https://intranet.example", "delete window.DecompressionStream", "oldBrowser"),
        (
            "https://intranet.example",
            "SubtleCrypto.prototype.importKey = () => { throw 1 }",
            "oldBrowser",
        ),
    ],
)
def test_the_page_names_the_reason_why_a_browser_cannot_verify(
    history, page, origin, script, problem
):
    page.route(
        "**/*", lambda route: route.fulfill(body=render_verifier_page(), content_type="text/html")
    )
    page.add_init_script(script)
    page.goto(f"{origin}/verify_audit.html")
    page.set_input_files("#archive", history.export("a.zip", *PERIOD))
    expect_banner(page, state="unverified", code=problem)
