"""The page of an evidence file in a real browser: green when intact, and never after a change."""

from __future__ import annotations

import hashlib
import io
import json
import random
import re
import time
import zipfile
from base64 import b64decode, b64encode
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, expect

from axis import VIETNAM_TIMEZONE
from axis.ledger.entry import EntrySealer
from axis.ledger.note import NoteSigner
from axis.services.audit.evidence import create
from axis.services.audit.evidence.container import PAGE_PATH, SIGNATURES_PATH
from axis.services.audit.evidence.create import create_evidence_package
from axis.services.audit.evidence.page import EmbeddedFiles, parse_statement, render_page
from axis.services.audit.evidence.seal import append_ledger_signature
from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key
from axis.services.ledger.signing import load_log_signer
from tests.adapters.console.conftest import browser
from tests.support.attachments import PROGRAM, build_zip
from tests.support.chromium import SCREENSHOTS
from tests.support.evidence import (
    MARKUP,
    RECALL_REASON,
    Case,
    build_case,
    flip_bit,
    make_evidence,
    read_container,
    repacked,
    send_recalled,
)

__all__ = ["browser"]

pytestmark = pytest.mark.system

RED = "rgb(179, 20, 28)"


@dataclass
class Reader:
    """A reader with an offline browser in another time zone."""

    page: Page
    folder: Path

    def open(self, content: bytes) -> str:
        """Open a page from a file and return the state of its banner."""
        (self.folder / PAGE_PATH).write_bytes(content)
        self.page.goto((self.folder / PAGE_PATH).as_uri())
        return self.wait_for_state()

    def select(self, files: dict[str, bytes]) -> str:
        chosen = [{"name": n, "mimeType": "", "buffer": content} for n, content in files.items()]
        self.page.set_input_files("#selection", chosen)
        return self.wait_for_state()

    def wait_for_state(self) -> str:
        expect(self.page.locator("[data-state=checking]")).to_have_count(0, timeout=60_000)
        return self.page.evaluate("document.getElementById('verdict')?.dataset.state")

    def is_red(self) -> bool:
        colour = "getComputedStyle(document.getElementById('verdict')).backgroundColor"
        return self.page.evaluate(colour) == RED


# Used automatically, because a PDF cannot be signed while the browser's event loop runs.
@pytest.fixture(scope="module", autouse=True)
def case(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Case]:
    case = build_case(tmp_path_factory.mktemp("evidence"))
    yield case
    case.world.engine.dispose()


def make_container(case: Case) -> bytes:
    axis = case.world.axis
    return create_evidence_package(
        axis.engine, axis.settings, str(case.package_id), now=lambda: datetime.now(UTC)
    )


@pytest.fixture(scope="module")
def container(case: Case) -> bytes:
    return make_container(case)


@pytest.fixture(scope="module")
def html(container: bytes) -> bytes:
    return read_container(container)[PAGE_PATH]


@pytest.fixture(scope="module")
def signer(case: Case) -> NoteSigner:
    return load_log_signer(case.world.axis.settings, datetime.now(UTC).year)


@pytest.fixture
def reader(browser: Browser, tmp_path: Path) -> Iterator[Reader]:
    with browser.new_context(offline=True, timezone_id="America/Lima") as context:
        yield Reader(context.new_page(), tmp_path)


def test_the_intact_page_is_green_and_says_who_sent_what_to_whom(
    reader: Reader, case: Case, html: bytes, signer: NoteSigner
) -> None:
    page, requests, errors = reader.page, [], []
    page.on("request", lambda request: requests.append(request.url))
    page.on("console", lambda message: errors.append(message.text))
    page.on("pageerror", lambda error: errors.append(str(error)))
    assert reader.open(html) == "valid"
    assert (requests, errors) == ([page.url], [])
    assert page.inner_text("#fingerprint") == signer.verifier.fingerprint
    assert page.locator(".lead strong").all_inner_texts() == [
        "Văn phòng Chính phủ",
        "UBND tỉnh Nghệ An",
        "UBND tỉnh Cao Bằng",
        "UBND xã chưa kết nối",
    ]
    accepted = case.world.package(case.package_id).decided_at.astimezone(VIETNAM_TIMEZONE)
    assert page.inner_text(".lead time") == f"{accepted:%H:%M:%S ngày %d/%m/%Y}"
    assert page.inner_text(".subject").endswith(MARKUP)
    assert page.locator("img").count() == 0
    assert "Nguyễn Văn Mẫu" in page.inner_text("table.signedBy")
    rows = page.locator("table.recipient tbody tr")
    assert ["03" in rows.nth(0).inner_text(), rows.count()] == [True, 4]
    assert "Không thuộc thẩm quyền" in rows.nth(1).inner_text()
    for language, width in (("vi", 1366), ("en", 390)):
        assert page.get_attribute("html", "lang") == language
        page.set_viewport_size({"width": width, "height": 800})
        page.screenshot(path=SCREENSHOTS / f"evidence-{width}.png", full_page=True)
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        assert "undefined" not in page.inner_text("body")
        assert [violation["id"] for violation in Axe().run(page).response["violations"]] == []
        page.click("#language")


def test_the_summary_marks_the_recipients_without_the_document_and_lists_them_first(
    reader: Reader, html: bytes
) -> None:
    page, marks = reader.page, set()
    assert reader.open(html) == "valid"
    lines = page.locator("#outcome .states li").all()
    for media in ("screen", "print"):
        page.emulate_media(media=media)
        page.locator("#outcome").screenshot(path=SCREENSHOTS / f"evidence-summary-{media}.png")
        assert [line.locator(".mark").is_visible() for line in lines] == [True, True, False]
        colours = [line.evaluate("(line) => getComputedStyle(line).color") for line in lines]
        assert [colour == RED for colour in colours] == [True, True, False]
        assert "H41" in lines[-1].inner_text()
        marks.add(lines[0].locator(".mark").inner_text())
        page.dispatch_event("#language", "click")
    assert len(marks) == 2


@pytest.mark.slow
def test_the_first_screen_tells_of_a_recall_and_opens_the_attachments(
    reader: Reader, case: Case
) -> None:
    script = b"<script>document.title = 'ran'; opener.document.title = 'ran'</script>"
    attachments = {
        "quyết định #1 100%.pdf": build_zip({"wrapped.pdf": case.pdf}),
        "trang.html": b"<html>" + script,
        "hình.svg": b'<svg xmlns="http://www.w3.org/2000/svg">' + script + b"</svg>",
        "virus.exe": PROGRAM,
    }
    container = make_evidence(case.world, send_recalled(case.world, attachments, 4440)[0])
    with zipfile.ZipFile(io.BytesIO(container)) as archive:
        archive.extractall(reader.folder)
    page = reader.page
    page.set_viewport_size({"width": 1366, "height": 768})
    assert reader.open((reader.folder / PAGE_PATH).read_bytes()) == "valid"
    page.screenshot(path=SCREENSHOTS / "evidence-recalled.png", full_page=True)
    assert page.get_attribute("#outcome > div", "data-outcome") == "recalled"
    assert RECALL_REASON in page.inner_text("#outcome .reason")
    lines = page.locator("#outcome .states li")
    codes = [re.findall(r"H\d\d|\b(?:03|15|16)\b", line) for line in lines.all_inner_texts()]
    assert codes == [["H41", "15"], ["H14", "03", "16"]]
    expect(lines.last).to_be_in_viewport(ratio=1)
    assert page.locator("#outcome .lacking").count() == 0
    statuses = [
        [
            re.findall(r"(?m)^(\d\d),", cell)
            for cell in table.locator("td:last-child").all_inner_texts()
        ]
        for table in page.locator("table.recipient").all()
    ]
    assert statuses == [[[], ["03"]], [["15"], ["16"]]]
    assert Axe().run(page).response["violations"] == []

    links, copies = page.locator("#outcome a.file"), page.locator("#outcome a.copy")
    assert (links.count(), copies.count()) == (3, 3)
    for link in (copies.first, links.first):
        with page.context.expect_page() as opened:
            link.click()
        assert count_pdf_pages(opened.value) == 1
    for link in links.all()[1:]:
        with page.context.expect_page() as opened:
            link.click()
        opened.value.wait_for_load_state()
        assert opened.value.evaluate("[document.contentType, opener]") == ["text/plain", None]
    with page.expect_download() as download:
        copies.nth(1).click()
    assert download.value.suggested_filename == "002-trang.html.txt"
    assert page.title() != "ran"

    pdf = next(name for name in read_container(container) if name.endswith(".pdf"))
    assert reader.select({"a.zip": container, "a.pdf": case.pdf}) == "valid"
    for changed in (None, flip_bit(case.pdf, 9000)):
        assert reader.select({"a.zip": repacked(container, **{pdf: changed})}) == "invalid"
        assert pdf in page.inner_text("#verdict")


def count_pdf_pages(tab: Page) -> int:
    """Wait until Chromium's PDF viewer has loaded a file, and return its number of pages."""
    deadline = time.monotonic() + 60
    while not (viewers := [f for f in tab.frames if f.url.startswith("chrome-extension:")]):
        assert time.monotonic() < deadline, tab.frames
        tab.wait_for_timeout(100)
    length = viewers[0].locator("#pagelength")
    expect(length).to_have_text(re.compile("[1-9]"), timeout=60_000)
    return int(length.text_content())


def test_a_later_or_foreign_fingerprint_leaves_the_page_unconfirmed(
    reader: Reader, html: bytes, signer: NoteSigner
) -> None:
    reader.open(html)
    reader.page.fill("#published", signer.verifier.fingerprint.lower())
    assert reader.wait_for_state() == "valid"
    reader.page.fill("#published", "0" * 64)
    assert reader.wait_for_state() == "unverified"
    reader.page.fill("#published", str(signer.verifier))
    assert reader.wait_for_state() == "valid"
    reader.page.fill("#published", f"{signer.verifier.name}+00000000+AQ{'A' * 42}")
    assert reader.wait_for_state() == "unverified"
    assert "{" not in reader.page.inner_text("#verdict")
    assert Axe().run(reader.page).response["violations"] == []


@pytest.mark.parametrize(
    ("start", "end", "state"),
    [
        (b'id="statement">', b"</script>", "invalid"),
        (b'id="files">', b"</script>", "invalid"),
        (b"<!--ledger-signature:", b"-->", "invalid"),
        (b"<style>", b"</style>", "invalid"),
        (b'<p lang="en">', b"</p>", "invalid"),
        (b"<script>", b"</script>", "not-run"),
    ],
    ids=["statement", "files", "signature", "style", "text", "code"],
)
@pytest.mark.slow
def test_a_changed_byte_in_any_part_turns_the_page_red(
    reader: Reader, html: bytes, start: bytes, end: bytes, state: str
) -> None:
    first = html.index(start) + len(start)
    for bit in random.Random(start).sample(range(first * 8, html.index(end, first) * 8), 4):
        assert reader.open(flip_bit(html, bit)) == state, bit
        assert reader.is_red()
        assert "Nghệ An" not in reader.page.inner_text("body")


def test_an_edited_name_or_added_text_turns_the_page_red(reader: Reader, html: bytes) -> None:
    for edited in (
        html.replace("Nghệ An".encode(), "Hà Tĩnh".encode()),
        html.replace(b"</head>", b"<style>.lead { display: none }</style></head>"),
        html + b"<p>01/01/2020</p>",
        html[: html.rindex(b"<!--")],
    ):
        assert reader.open(edited) == "invalid"


def forge_extra(receipt: bytes, old: bytes, new: bytes) -> bytes:
    """Replace text in the entry or the openings of a receipt."""
    extra = receipt.split(b"\n")[1].removeprefix(b"extra ")
    return receipt.replace(extra, b64encode(b64decode(extra).replace(old, new)))


def test_the_page_checks_the_receipts_even_if_the_ledger_key_signed_it(
    reader: Reader, container: bytes, html: bytes, signer: NoteSigner
) -> None:
    files = read_container(container)
    name = min(name for name in files if name.endswith("SubmissionAcceptance.tlog-proof"))
    receipt, statement = files[name], parse_statement(html)
    lines = receipt.split(b"\n")
    root, signature = lines[-4], lines[-2].rpartition(b" ")[2]
    package = f"packages/{statement.packages[0].id}.edxml"
    (report,) = (name for name in files if re.fullmatch(r"signatures/\w{64}\.json", name))

    (pdf,) = (name for name in files if name.endswith(".pdf"))

    def build(changes: dict[str, bytes]) -> bytes:
        embedded = EmbeddedFiles()
        for path, content in (files | changes).items():
            embedded.add(path, content)
        page = render_page(statement, embedded.finish({pdf: hashlib.sha256(files[pdf]).digest()}))
        return append_ledger_signature(PAGE_PATH, page, signer)

    def flip_in(encoded: bytes) -> bytes:
        return receipt.replace(encoded, b64encode(flip_bit(b64decode(encoded), 100)))

    assert reader.open(build({})) == "valid"
    for path, forged in (
        (name, forge_extra(receipt, b'time\\":\\"2', b'time\\":\\"1')),
        (name, forge_extra(receipt, b'"000.00.00.G22"', b'"000.00.00.G17"')),
        (name, receipt.replace(lines[2], lines[2] + b"1")),
        (name, flip_in(lines[3])),
        (name, receipt.replace(lines[3] + b"\n", b"")),
        (name, flip_in(root)),
        (name, flip_in(signature)),
        (package, flip_bit(files[package], 4000)),
        (pdf, flip_bit(files[pdf], 4000)),
        (report, json.dumps(json.loads(files[report]) | {"signatures": []}).encode()),
    ):
        assert reader.open(build({path: forged})) == "invalid"
        assert path in reader.page.inner_text("#verdict")


@pytest.mark.slow
def test_the_selected_container_must_have_exactly_the_original_files(
    reader: Reader, case: Case, container: bytes, html: bytes, monkeypatch: pytest.MonkeyPatch
) -> None:
    files = read_container(container)
    reader.open(html)
    assert reader.select({"a.zip": container}) == "valid"
    one_per_folder = {name.rpartition("/")[0] or name: name for name in files}
    for name in {*one_per_folder.values(), "META-INF/manifest.xml", SIGNATURES_PATH}:
        changed = flip_bit(files[name], random.Random(name).randrange(len(files[name]) * 8))
        assert reader.select({"a.zip": repacked(container, **{name: changed})}) == "invalid"
        assert name in reader.page.inner_text("#verdict")
    other_seal = read_container(make_container(case))[SIGNATURES_PATH]
    for damaged in (
        repacked(container, **{"README.txt": None}),
        repacked(container, **{"more.txt": b"x"}),
        repacked(container, **{SIGNATURES_PATH: other_seal}),
        container[:-30],
    ):
        assert reader.select({"a.zip": damaged}) == "invalid"
        assert reader.is_red()
    with monkeypatch.context() as patch:
        patch.setattr(zipfile, "ZIP64_LIMIT", 5000)  # the headers of a very large archive
        assert reader.select({"a.zip": repacked(container)}) == "valid"


def test_single_files_and_a_package_too_large_for_the_page_can_be_checked(
    reader: Reader, case: Case, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(create, "MAX_EMBEDDED_BYTES", 0)
    files = read_container(make_container(case))
    assert reader.open(files[PAGE_PATH]) == "valid"
    assert "CHƯA KIỂM TRA" in reader.page.inner_text("dl")
    loose = {name.rpartition("/")[2]: content for name, content in files.items()}
    assert reader.select(loose | {"a.pdf": case.pdf}) == "valid"
    assert "CHƯA KIỂM TRA" not in reader.page.inner_text("dl")
    assert reader.select({"a.pdf": flip_bit(case.pdf, 9000)}) == "invalid"


@pytest.mark.parametrize(
    "script",
    [
        "SubtleCrypto.prototype.importKey = () => Promise.reject(new DOMException('unsupported'))",
        "delete Crypto.prototype.subtle",
        "delete window.DecompressionStream",
    ],
)
def test_a_browser_that_cannot_verify_never_shows_green(
    reader: Reader, html: bytes, script: str
) -> None:
    reader.page.add_init_script(script)
    assert reader.open(html) == "unverified"
    assert reader.page.locator("#fingerprint, #selection").count() == 0


def test_without_javascript_the_page_is_red(browser: Browser, html: bytes, tmp_path: Path) -> None:
    with browser.new_context(java_script_enabled=False) as context:
        reader = Reader(context.new_page(), tmp_path)
        assert reader.open(html) == "not-run"
        assert reader.is_red()


@pytest.fixture(scope="module", autouse=True)
def rotated(tmp_path_factory: pytest.TempPathFactory, case: Case) -> list[tuple[bytes, str]]:
    """Pages made after a planned and after a forced key change, with their keys' fingerprints."""
    case, pages = build_case(tmp_path_factory.mktemp("rotated")), []
    engine, settings = case.world.engine, case.world.axis.settings
    for is_lost in (False, True):
        old = find_retiring_key(engine, settings, None, is_lost=is_lost)
        options = {"is_lost": is_lost, "overlap": timedelta(days=1), "now": datetime.now(UTC)}
        key = rotate_ledger_key(engine, settings, EntrySealer(b"k" * 32), old, **options)
        pages.append((read_container(make_container(case))[PAGE_PATH], key.fingerprint))
    engine.dispose()
    return pages


def test_the_page_follows_key_changes(reader: Reader, rotated: list[tuple[bytes, str]]) -> None:
    for page, fingerprint in rotated:
        assert reader.open(page) == "valid"
        assert reader.page.inner_text("#fingerprint") == fingerprint
