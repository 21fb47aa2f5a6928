"""The findings about an attachment and the policy decide whether it is quarantined."""

from __future__ import annotations

import pytest

from axis.delivery.transport.quarantine import QuarantinePolicy, can_quarantine
from axis.envelope.findings import AttachmentFinding, FindingCode, ScreenedAttachment
from tests.delivery.builders import build_delivery

STRICT, LENIENT = QuarantinePolicy(), QuarantinePolicy(quarantines_executables=False)


def find(code: str | None) -> AttachmentFinding | None:
    return AttachmentFinding(FindingCode(f"attachment.{code}")) if code else None


@pytest.mark.parametrize(
    ("policy", "screened", "scanned", "finding", "stops"),
    [
        (STRICT, None, None, None, False),
        (STRICT, "executable", None, "executable", True),
        (STRICT, "archive-unsupported", None, "archive-unsupported", False),
        (STRICT, "executable", "malware", "malware", True),
        (STRICT, "archive-unreadable", "not-scanned", "not-scanned", True),
        (LENIENT, "executable", None, "executable", False),
        (LENIENT, "executable", "not-scanned", "executable", True),
        (LENIENT, None, "malware", "malware", True),
        (QuarantinePolicy(blocked=frozenset({b"file"})), None, "malware", "blocked", True),
        (
            QuarantinePolicy(quarantines_executables=False, blocked=frozenset({b"member"})),
            None,
            None,
            "blocked",
            True,
        ),
    ],
)
def test_the_most_serious_finding_decides(policy, screened, scanned, finding, stops) -> None:
    attachment = ScreenedAttachment(
        content_id="1",
        name=None,
        sha256=b"file",
        size_bytes=1,
        is_pdf=False,
        finding=find(screened),
        members=(b"member",),
    )
    result = policy.apply(attachment, find(scanned))
    assert (result.finding, result.quarantined) == (find(finding), stops)


@pytest.mark.parametrize(
    ("state", "cause", "is_possible"),
    [("parked", "by-operator", True), ("parked", "quarantined", False), ("confirmed", None, False)],
)
def test_only_an_unfinished_delivery_enters_quarantine(state, cause, is_possible) -> None:
    assert can_quarantine(build_delivery(state, held_reason=cause)) is is_possible
