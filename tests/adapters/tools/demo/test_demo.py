"""The demo, which the README promises in its first line, succeeds and reports failures."""

from __future__ import annotations

import os
import re
import shutil
import sqlite3
from contextlib import closing
from datetime import datetime
from hashlib import sha256
from itertools import product
from pathlib import Path

import openpyxl
import pytest
from click.testing import CliRunner
from lxml import etree

from adapters.tools.demo.axes.run import run_two_axes_demo
from adapters.tools.demo.evidence import get_evidence_page
from adapters.tools.demo.questions import get_audit_folder
from adapters.tools.demo.run import CHANNELS, run_demo
from adapters.tools.demo.sample_packages import SamplePackageBuilder
from adapters.tools.demo.steps import DemoReporter
from axis.bilingual import BilingualText
from axis.envelope.package import parse_package
from axis.envelope.reader import iter_attachment_bytes
from axis.envelope.tree import parse_tree
from axis.envelope.values import DocumentEnvelope
from axis.services.audit.evidence.page import parse_statement
from axis.services.installation.resources import open_body_store
from axis.settings import Settings
from cli import axis
from tests.support.library_calls import record_library_calls
from tests.support.processes import processes_below


def _list_evidence_numbers(home: Path) -> list[str | None]:
    """Delete the demo's folder, as the command does, and read the evidence page."""
    shutil.rmtree(home)
    statement = parse_statement(get_evidence_page(home).read_bytes())
    return [document.number for document in statement.documents]


def _read_directive(home: Path) -> bytes:
    with closing(sqlite3.connect(home / "axis.db")) as database:
        (digest,) = database.execute(
            "select digest from package where sign = '7816/VPCP-TTĐT' and accepted "
            "order by decided_at"
        ).fetchone()
    return open_body_store(Settings(home=str(home))).read(digest)


def test_the_demo_succeeds_and_its_directive_passes_through_aio_pika_and_signxml(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    record_library_calls(monkeypatch, tmp_path / "calls")
    monkeypatch.setenv("AXIS_DATABASE_URL", f"sqlite:///{tmp_path}/other.db")  # must be ignored
    # Uses the real samples if available; the tests by protocol below use generated packages.
    samples = Path(os.environ["TEST_SHARED"]) / "data" / "edxml"
    lines: list[str] = []
    wrong = run_demo(
        tmp_path / "demo", samples if samples.is_dir() else None, lang="vi", echo=lines.append
    )
    assert wrong == [], "\n".join(lines)
    told = "\n".join(lines)
    directive, calls = _read_directive(tmp_path / "demo"), (tmp_path / "calls").read_text()
    signature = etree.fromstring(directive).findtext(".//{*}SignatureValue")
    assert f"signed b'{signature}'" in calls
    assert f"verified b'{signature}'" in calls
    # The sender and the relay publish these notices, and the relay and the recipients consume them.
    for call, notice in product(("published", "consumed"), ("intake", "delivery")):
        assert re.search(
            f'^{call} b.."type":"{notice}".*{sha256(directive).hexdigest()}', calls, re.MULTILINE
        )
    assert _list_evidence_numbers(tmp_path / "demo") == ["7816/VPCP-TTĐT"]
    for code in ("envelope.truncated", "recipient.unknown", "signature.digest-mismatch"):
        assert code in told
    unanswered = told.partition("$ axis stuck --requests")[2].partition("✓")[0]
    assert re.findall(r"│ 000\.(\d\d\.\d\d)\.H41", unanswered) == ["01.01", "02.01", "03.01"]
    monkeypatch.chdir(get_audit_folder(tmp_path / "demo"))
    verify = re.search(r"\$ axis (audit verify .*)", told)[1]
    assert not (tmp_path / "other.db").exists()
    assert CliRunner().invoke(axis, verify).exit_code == 0
    rows = [row for sheet in openpyxl.load_workbook("audit.xlsx") for row in sheet.values]
    assert {"7816/VPCP-TTĐT", "12/BC-UBND"} <= {cell for row in rows for cell in row}
    assert not processes_below(tmp_path)


@pytest.mark.slow
@pytest.mark.parametrize("door", CHANNELS)
def test_the_same_documents_go_through_each_door(door: str, tmp_path: Path, amqp_url: str) -> None:
    lines: list[str] = []
    wrong = run_demo(
        tmp_path / "demo",
        None,
        lang="vi",
        echo=lines.append,
        door=door,
        broker_url=None if CHANNELS[door].by_amqp else amqp_url,  # the hub makes hosts and users
    )
    assert wrong == [], "\n".join(lines)
    assert _list_evidence_numbers(tmp_path / "demo") == ["7816/VPCP-TTĐT"]
    assert not processes_below(tmp_path)


@pytest.mark.slow
def test_two_axes_carry_documents_over_a_line_that_breaks(tmp_path: Path) -> None:
    lines: list[str] = []
    wrong = run_two_axes_demo(tmp_path / "demo", None, lang="vi", echo=lines.append)
    told = "\n".join(lines)
    assert wrong == [], told
    # The data that the demo's checks use really existed.
    assert told.count("axis trace 7901/VPCP-TTĐT") == 2
    assert told.count("axis trace 14/BC-UBND") == 2
    assert told.count("trục liên kết đã tiếp nhận để chuyển đến UBND xã Vạn An") == 1
    assert "✓ tổng cộng 8 lượt chuyển phát" in told
    assert not processes_below(tmp_path)


def test_two_axes_and_a_door_are_not_asked_for_at_once() -> None:
    result = CliRunner().invoke(axis, ["demo", "--two-axes", "--door", "rest"])
    assert result.exit_code == 2


def test_a_step_that_went_wrong_is_kept_and_told() -> None:
    lines: list[str] = []
    teller = DemoReporter("en", lines.append)
    teller.check(True, BilingualText(en="right", vi="đúng"))
    teller.check(False, BilingualText(en="broken", vi="hỏng"))
    assert teller.wrong == ["broken"]
    assert lines == ["  ✓ right", "  ✗ broken"]


def test_built_in_documents_have_a_real_pdf_attachment(now: datetime) -> None:
    papers = SamplePackageBuilder(None, now=now)
    sender, recipient = "000.00.00.G22", "000.00.00.H41"
    for paper in (
        papers.build_directive(sender, (recipient,)),
        papers.build_recall(sender, (recipient,)),
        papers.build_report(recipient, sender),
    ):
        content = b"".join(iter_attachment_bytes(parse_tree(paper.package), "1"))
        assert content.startswith(b"%PDF-")
        assert content.rstrip().endswith(b"%%EOF")


def test_papers_made_from_the_samples_keep_their_texts_and_attachments(shared: Path, now) -> None:
    papers = SamplePackageBuilder(shared / "data" / "edxml", now=now)
    paper = papers.build_directive("000.00.00.G22", ("000.00.00.H41",))
    envelope = parse_package(paper.package).envelope
    assert isinstance(envelope, DocumentEnvelope)
    assert envelope.code.sign == "7816/VPCP-TTĐT"
    assert envelope.priority == 1
    original = parse_package((shared / "data" / "edxml" / "edoc_new.edxml").read_bytes()).envelope
    assert isinstance(original, DocumentEnvelope)
    assert [attachment.sha256 for attachment in envelope.attachments] == [
        attachment.sha256 for attachment in original.attachments
    ]
