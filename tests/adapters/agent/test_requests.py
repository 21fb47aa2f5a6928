"""The agent receives with few requests, and makes separate ones if the axis includes nothing."""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from datetime import UTC, datetime

import pytest

from adapters.agent.attachment_notes import read_attachment_reports
from adapters.agent.spool import SpooledDelivery
from adapters.client import Client
from adapters.tools.signed_pdfs import create_pdf
from tests.support.agent import FORM, Office, jobs, states
from tests.support.attachments import check_all


@pytest.mark.parametrize("ignored", [(), ("attachments", "receipts")], ids=["current", "1.0.0"])
def test_two_documents_share_one_confirmation(
    sender: Office, receiver: Office, monkeypatch, ignored
):
    for number in ("1", "2"):
        sender.drop(f"{number}.txt", number)
        sender.drop(f"{number}.toml", FORM.replace("7816", number))
    sender.send(until=lambda: len(sender.names("sent")) == 2)
    requests, send = Counter[str](), Client._send_once

    def send_and_count(client, request):
        """Leave out the parameters that an axis of version 1.0.0 ignores."""
        requests[request.path.rpartition("/")[2]] += 1
        query = {name: value for name, value in request.query.items() if name not in ignored}
        return send(client, replace(request, query=query))

    monkeypatch.setattr(Client, "_send_once", send_and_count)
    monkeypatch.setattr("adapters.agent.receiving.RECEIPTS_WAIT_S", 5)
    receiver.take(until=lambda: states(receiver) == ["done"] * 2)
    assert (requests["body"], requests["confirm"]) == (2, 1)
    if ignored:
        assert requests["attachments"] == 2 <= requests["receipts"]
    else:
        assert (requests["mailbox"], requests["attachments"], requests["receipts"]) == (1, 0, 0)
    for folder in (receiver.home / "inbox").iterdir():
        assert len(list(folder.glob("*ContentHandover.tlog-proof"))) == 1

    receiver.send(until=lambda: [job.state for job in jobs(receiver)] == ["done"] * 2)
    requests.clear()
    with receiver.agent.open_tracker() as tracker:
        tracker.check(datetime.now(UTC))
    assert not requests


def test_a_report_that_was_listed_as_pending_is_fetched_later(
    sender: Office, receiver: Office, monkeypatch
):
    monkeypatch.setattr("adapters.agent.attachment_notes._FIRST_WAIT_S", 0.05)
    sender.drop("a.pdf", create_pdf("Quyết định"))
    sender.drop("a.toml", FORM)
    sender.send(until=lambda: bool(sender.names("sent")))

    def list_statuses():
        with receiver.open_spool() as spool:
            (delivery,) = spool.list_all(SpooledDelivery)
            return [report.status for report in read_attachment_reports(spool, delivery.id)]

    receiver.take(until=lambda: states(receiver) == ["done"])
    assert list_statuses() == ["pending"]
    check_all(sender.world.axis)
    receiver.take(until=lambda: list_statuses() == ["unsigned"])
