"""A mailbox without an axis, whose incoming documents the test supplies."""

import io
from datetime import datetime
from uuid import uuid4

import pytest
from openpyxl import load_workbook

from adapters.agent.register import DocumentRegister, RegisterEntry
from adapters.agent.spool import SpooledDelivery
from adapters.agent.summary import DocumentSummary, NamedOffice
from axis import VIETNAM_TIMEZONE
from tests.support.mailbox import PDF, serve_offline, sign_in


def now() -> datetime:
    return datetime.now(VIETNAM_TIMEZONE)


def today() -> str:
    return f"{now():%d/%m/%Y}"


@pytest.fixture
def agent(tmp_path):
    with serve_offline(tmp_path / "agent") as agent:
        yield agent


@pytest.fixture
def clerk(agent):
    with sign_in(agent.places.home) as found:
        yield found


def receive(agent, sign="1/CV", at=None, **details) -> str:
    """Put a document into the inbox, from a commune that claims to be the Government."""
    key, sender = str(uuid4()), NamedOffice("H14.1", "Văn phòng Chính phủ")
    at = at or now()
    (agent.places.inbox / key).mkdir()
    (agent.places.inbox / key / "a.pdf").write_bytes(PDF)
    summary = DocumentSummary(
        sender=sender, sign=sign, subject="Đê điều", document_id=key, **details
    )
    with agent.open_spool() as spool:
        spool.save_office_name("H14.1", "UBND xã Hòa An")
        spool.put(SpooledDelivery(id=key, state="done", target=key))
        DocumentRegister(spool).add(RegisterEntry(id=key, direction="in", at=at, summary=summary))
    return f"/incoming/{key}"


def print_register(clerk, register="incoming"):
    query = {"register": register, "from": "01/01/2020", "until": today()}
    book = load_workbook(io.BytesIO(clerk.http.get("/registers/file", params=query).content))
    return [row for row in book.worksheets[1].values if "Đê điều" in str(row)]
