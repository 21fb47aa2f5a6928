"""Define the packages that the sender of the search can send."""

from __future__ import annotations

from datetime import date
from functools import cache
from typing import Final, NamedTuple

from msgspec import structs

from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.envelope.dates import format_edxml_date
from axis.envelope.limits import PackageLimits
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    OrganId,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    StatusCode,
)
from axis.envelope.writer import encode_package
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.legacy import build_unsigned_result
from axis.workers.relay.inspectors import PackageInspectors

#: The sender, the letter's two addressees, and a third office.
CODES: Final = {"S": "H71", "A": "H72", "B": "H73", "C": "H74"}
LETTER: Final = "letter"
#: The address of a group that consists of A and B.
GROUP: Final = "communes"


class Paper(NamedTuple):
    """What one package of the sender says."""

    kind: BusinessType | None  #: None for status 13
    text: str | None = None  #: the content of its attachment
    due_month: int | None = None
    gives: str = ""  #: the addresses that are to have the document
    withdraws: str = ""
    about: str = LETTER
    is_urgent: bool = False
    #: its addressees, if the clerk does not choose them. It then has the letter's DocumentId.
    to: str = ""


PAPERS: Final = {
    LETTER: Paper(BusinessType.NEW, "first", 9, gives="AB"),
    "regenerate": Paper(BusinessType.NEW, "first", 9, gives="AB"),
    "rewrite": Paper(BusinessType.NEW, "rewritten", 10, gives="AB"),
    "revise": Paper(BusinessType.UPDATE, "revised"),
    "revise urgently": Paper(BusinessType.UPDATE, "urgent", is_urgent=True),
    "revise without A": Paper(BusinessType.UPDATE, "narrowed", withdraws="A"),
    "extend": Paper(BusinessType.UPDATE, due_month=11),
    "add A": Paper(BusinessType.UPDATE, gives="A"),
    "add C": Paper(BusinessType.UPDATE, gives="C"),
    "remove A": Paper(BusinessType.UPDATE, withdraws="A"),
    "recall A": Paper(BusinessType.RECALL, withdraws="A"),
    "recall all": Paper(BusinessType.RECALL, withdraws="ABC"),
    "recall revision": Paper(BusinessType.RECALL, about="revise"),
    "take back A": Paper(None, withdraws="A"),
    "replace": Paper(BusinessType.REPLACE),
    # Some eOffice systems keep one DocumentId, and mark each further sending as an update.
    "correct for A": Paper(BusinessType.UPDATE, "corrected", 9, gives="A", to="A"),
    "correct for both": Paper(BusinessType.UPDATE, "corrected again", 10, gives="AB", to="AB"),
    "correct without date": Paper(BusinessType.UPDATE, "undated", gives="AB", to="AB"),
    "send on to C": Paper(BusinessType.UPDATE, "sent on", 9, gives="C", to="C"),
    "swap A for C": Paper(BusinessType.UPDATE, gives="C", withdraws="A", to="BC"),
    "reissue": Paper(BusinessType.NEW, "reissued", gives="AB", to="AB"),
    "cancel for A": Paper(BusinessType.RECALL, withdraws="A", to="A"),
    "cancel for both": Paper(BusinessType.RECALL, withdraws="AB", to="AB"),
    "take back A again": Paper(None, withdraws="A", to="A"),
    "take back B": Paper(None, withdraws="B", to="B"),
}
#: The files of the original.
FILES: Final = frozenset(name for name, paper in PAPERS.items() if paper.kind is BusinessType.NEW)
UPDATES: Final = frozenset(n for n, paper in PAPERS.items() if paper.kind is BusinessType.UPDATE)
WITHDRAWALS: Final = frozenset(n for n, p in PAPERS.items() if p.withdraws or p.about != LETTER)
#: The papers that an office can name only by the letter's DocumentId.
NAMESAKES: Final = FILES | {n for n, paper in PAPERS.items() if paper.to or paper.kind is None}

_INSPECTORS: Final = PackageInspectors(processes=0, limits=PackageLimits(), second_opinion=False)


@cache
def inspect_paper(name: str, addressees: str, *, is_urgent: bool = False) -> PackageInspection:
    """Return one of the sender's packages as the relay reads it. The addressee G is the group."""
    paper = PAPERS[name]
    if paper.kind is None:
        return inspect_status("13", LETTER, "S", addressees)
    envelope = _build_envelope(name, addressees, priority=int(is_urgent or paper.is_urgent))
    if paper.due_month:
        due_on = format_edxml_date(date(2026, paper.due_month, 1))
        envelope = structs.replace(envelope, due_date=due_on)
    if paper.text or paper.kind is BusinessType.REPLACE:
        body = encode_package(envelope, {"1": (paper.text or name).encode()})
    else:
        body = encode_package(structs.replace(envelope, manifest=()))
    (inspection,) = _INSPECTORS.inspect_packages([body], TypeRegistry())
    assert isinstance(inspection, PackageInspection)  # noqa: S101  the papers are valid
    return inspection


@cache
def inspect_status(code: str, about: str, reporter: str, target: str = "S") -> PackageInspection:
    """Return a status about one of the sender's packages as the relay reads it."""
    status = build_status_envelope(
        StatusCode(code),
        _build_envelope(about, "A"),
        reporter=CODES[reporter],
        target=CODES[target],
    )
    return PackageInspection(envelope=status, signature=build_unsigned_result())


def _build_envelope(name: str, addressees: str, priority: int = 0) -> DocumentEnvelope:
    paper, business = PAPERS[name], BusinessInfo()
    if paper.kind is not None and name not in FILES:
        target = _build_envelope(paper.about, "A").document_id
        listed = paper.gives + paper.withdraws if name in UPDATES else ""
        receivers = (
            ReceiverChange(
                organ_id=OrganId(CODES[key]),
                receiver_type=ReceiverType.ADDED if key in paper.gives else ReceiverType.REMOVED,
            )
            for key in ("" if paper.to and paper.text else listed)
        )
        business = BusinessInfo(doc_type=paper.kind, document_id=target, receivers=tuple(receivers))
        if paper.kind is BusinessType.REPLACE:
            replaced = (ReplacementInfo(document_id=target),)
            business = BusinessInfo(doc_type=paper.kind, replacements=replaced)
    subject = LETTER if name in NAMESAKES else name
    return build_document_envelope(
        list(PAPERS).index(subject) + 1,
        CODES["S"],
        [CODES.get(key, GROUP) for key in addressees],
        subject=subject,
        priority=priority,
        business=business,
    )
