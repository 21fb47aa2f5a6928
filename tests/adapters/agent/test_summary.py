"""The registers of the agent ignore a due date before the date of issue."""

from __future__ import annotations

from datetime import date

import msgspec
import pytest

from adapters.agent.summary import DocumentSummary, summarize_envelope
from axis.envelope.dates import format_edxml_date
from tests.support.documents import document


@pytest.mark.parametrize(("day", "is_kept"), [(29, False), (30, True)])
def test_a_due_date_counts_from_the_date_of_issue(day: int, is_kept: bool) -> None:
    due_on = date(2015, 9, day)
    envelope = msgspec.structs.replace(document(), due_date=format_edxml_date(due_on))
    stored = msgspec.json.encode({"issued_on": date(2015, 9, 30), "due_on": due_on})
    summaries = summarize_envelope(envelope), msgspec.json.decode(stored, type=DocumentSummary)
    assert [summary.due_on for summary in summaries] == [due_on if is_kept else None] * 2
