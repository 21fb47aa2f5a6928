"""Two provinces with communes, and helpers that read the directory forms' previews."""

from __future__ import annotations

from datetime import UTC, datetime

import sqlalchemy as sa

from axis.directory.importing import plan_office_import
from axis.directory.snapshot import Directory
from axis.directory.systems import plan_office_assignment
from axis.directory.values import Office
from axis.services.offices.queries import load_current_directory
from axis.store.directory_changes import update_directory
from tests.support.admin_console import Page

COMMUNES = """\
code,name,level,parent_code,phone
H41.1,UBND xã Một,commune,H41,0238 111
H41.2,UBND xã Hai,commune,H41,
H41.3,UBND xã Ba,commune,H41,
H41.1.1,Phòng Kinh tế,commune,H41.1,
H14.1,UBND xã Pác Bó,commune,H14,0206 999
H14.2,UBND xã Bản Giốc,commune,H14,
H14.1.1,Phòng Pác Bó,commune,H14.1,
01234,UBND xã Pác Nặm,commune,H14,
"""
#: The effective date and legal basis of a reorganisation.
DECISION = {"on": "2025-07-01", "basis": "NQ 1/2025"}


def add_communes(engine: sa.Engine) -> None:
    """Add ``COMMUNES`` to the standard test installation, with the systems of their provinces."""
    now = datetime.now(UTC)
    for plan in (
        lambda d: plan_office_import(d, COMMUNES.encode(), now, source="test"),
        lambda d: plan_office_assignment(
            d, "nghean", ["H41.1", "H41.2", "H41.3"], start=None, now=now
        ),
        lambda d: plan_office_assignment(d, "khac", ["H14.1"], start=None, now=now),
        lambda d: plan_office_assignment(d, "vpcp", ["H14.2"], start=None, now=now),
    ):
        update_directory(engine, plan, kind="test", by="test", at=now)


def load(console) -> Directory:
    return load_current_directory(console.axis.engine)


def find(console, code: str) -> Office | None:
    return load(console).find(code, datetime.now(UTC))


def read_rows(page: Page) -> list[list[str]]:
    """Return the cells of all table rows on a page."""
    return [[cell.text_content().strip() for cell in row] for row in page.find("//tbody/tr")]


def upload(field: str, text: str) -> dict[str, tuple[str, bytes]]:
    return {field: ("danh-sach.csv", text.encode())}
