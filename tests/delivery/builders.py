"""Build directories, envelopes and deliveries in memory.

The office with the code ``A`` has the id ``a`` and the system ``sys-a``. ``S`` is the usual sender,
``N`` has no system, and ``P`` and ``Q`` belong to the peer ``peer``.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import UTC, date, datetime, timedelta
from typing import Any
from uuid import UUID

import pytest

from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.directory import values as facts
from axis.directory.change import DirectoryFacts
from axis.directory.groups import OfficeGroups
from axis.directory.snapshot import Directory
from axis.envelope import values as edxml
from axis.envelope.dates import format_edxml_date, format_edxml_time
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, SealedLedgerEntry
from axis.trust.errors import CertificateNotBoundError
from axis.trust.path import ValidCertificatePath
from axis.trust.values import SignatureShape, VerifiedSignature

NOW = datetime(2026, 3, 2, 1, tzinfo=UTC)
TODAY = NOW.date()
SEALER = EntrySealer(b"k" * 32)
FILE = edxml.Attachment(content_id="1", sha256=b"f" * 32, size_bytes=1)

_ALWAYS = facts.MIN_TIMESTAMP, facts.MAX_TIMESTAMP
_YESTERDAY = facts.to_micros(NOW - timedelta(days=1))
_SYSTEMS = {code: f"sys-{code.lower()}" for code in "SABCD"} | {"N": None, "P": "peer", "Q": "peer"}
_METHODS = {"peer": "peer", "sys-d": "poll"}


def build_directory(
    *,
    closed: Mapping[str, str] | None = None,
    systems: Mapping[str, str | None] | None = None,
    disconnected: str = "",
    retired: str = "",
) -> Directory:
    """Return the directory. ``closed`` has the successors of the offices that closed yesterday.

    A divided office leaves documents of the type ``Decision`` to its last successor.
    """
    closed, acting = closed or {}, _SYSTEMS | dict(systems or {})
    standings, successions, rules = [], [], []
    for code in acting:
        key, level = code.lower(), "central" if code == "S" else "commune"
        end = _YESTERDAY if code in closed else _ALWAYS[1]
        standings.append(facts.StandingFact(key, level, "active", _ALWAYS[0], end))
        if code not in closed:
            continue
        standings.append(facts.StandingFact(key, level, "closed", end, _ALWAYS[1]))
        successors = closed[code].lower().split()
        kind = ("close", "merge", "split")[len(successors)]
        successions += [
            facts.SuccessionFact(key, key, kind, h, end, "law") for h in successors or [None]
        ]
        if kind == "split":
            rules.append(facts.RuleFact(key, "document-type", "decision", successors[-1], *_ALWAYS))
    return Directory.build(
        1,
        DirectoryFacts(
            offices=[facts.OfficeFact(code.lower(), "other") for code in acting],
            standings=standings,
            names=[facts.NameFact(code.lower(), code, False, *_ALWAYS) for code in acting],
            codes=[facts.CodeFact(code.lower(), code, "qd20", *_ALWAYS) for code in acting],
            systems=[
                facts.SystemFact(
                    key,
                    key,
                    _METHODS.get(key, "amqp"),
                    "closed" if key == retired else "active",
                    key != disconnected,
                )
                for key in {*_SYSTEMS.values(), *acting.values()}
                if key
            ],
            actings=[
                facts.ActingFact(c.lower(), key, *_ALWAYS) for c, key in acting.items() if key
            ],
            successions=successions,
            rules=rules,
        ),
    )


def build_group(members: str) -> OfficeGroups:
    """Return the group ``all`` with the given members."""
    return OfficeGroups(
        groups=[facts.GroupFact("all", "All", "", *_ALWAYS)],
        members=[facts.MemberFact(code.lower(), "all", True, *_ALWAYS) for code in members.split()],
    )


def build_signature(**fields: Any) -> VerifiedSignature:
    return VerifiedSignature(
        shape=SignatureShape.WHOLE,
        algorithm="rsa-sha256",
        certificate_der=b"",
        spki_sha256=b"",
        **{"certificate_sha256": b"certificate"} | fields,
    )


@dataclass
class Certificates:
    """A certificate registry with one certificate, which needs no keys."""

    offices: str | None = None  #: the offices that it is bound to; None means all
    path: ValidCertificatePath = ValidCertificatePath(links=(), since=NOW, until=NOW)  # noqa: RUF009

    def accept(self, signature: Any, weak: Any, *, system_id: str, at: datetime) -> Any:
        assert system_id
        assert at >= NOW
        return weak if isinstance(signature, AxisError) else signature

    def admit(self, sha256: bytes, *, office_id: str, at: datetime) -> ValidCertificatePath:
        assert sha256 == b"certificate"
        assert at >= NOW
        if self.offices is not None and office_id not in self.offices.split():
            raise CertificateNotBoundError(office=office_id)
        return self.path


def document(
    to: str = "A",
    *,
    number: int | str = 1,
    name: str | None = None,
    sender: str = "S",
    issued_on: date = TODAY,
    subject: str = "Budget",
    type_name: str = "Letter",
    priority: int = 0,
    **fields: Any,
) -> edxml.DocumentEnvelope:
    """Return a document with the number ``1/CV`` and the DocumentId ``doc-1``."""
    return edxml.DocumentEnvelope(
        sender=edxml.EnvelopeOrganization(organ_id=sender),
        recipients=tuple(edxml.EnvelopeOrganization(organ_id=code) for code in to.split()),
        document_id=name or f"doc-{number}",
        code=edxml.DocumentNumber(number=str(number), notation="CV"),
        promulgation_info=edxml.PromulgationInfo(
            place=None, promulgation_date=format_edxml_date(issued_on)
        ),
        document_type=edxml.DocumentType(type=2, type_name=type_name),
        subject=subject,
        signer_info=edxml.SignerInfo(full_name="Signer"),
        other_info=edxml.OtherInfo(priority=priority),
        **fields,
    )


def refer(
    name: str | None = None, code: str | None = None, on: date | None = None, to: str = "S"
) -> edxml.ResponseFor:
    day = format_edxml_date(on) if on else None
    return edxml.ResponseFor(organ_id=to, document_id=name, code=code, promulgation_date=day)


def recall(to: str = "A", *, of: str | None = "doc-1", **fields: Any) -> edxml.DocumentEnvelope:
    business = edxml.BusinessInfo(doc_type=edxml.BusinessType.RECALL, document_id=of)
    return document(to, business=business, **{"number": 91, "subject": "Recall"} | fields)


def update(
    to: str = "A", *, of: str | None = "doc-1", add: str = "", remove: str = "", **fields: Any
) -> edxml.DocumentEnvelope:
    receivers = tuple(
        edxml.ReceiverChange(organ_id=code, receiver_type=kind)
        for codes, kind in ((remove, edxml.ReceiverType.REMOVED), (add, edxml.ReceiverType.ADDED))
        for code in codes.split()
    )
    kind = edxml.BusinessType.UPDATE
    business = edxml.BusinessInfo(doc_type=kind, document_id=of, receivers=receivers)
    return document(to, business=business, **{"number": 92, "subject": "Update"} | fields)


def replacement(
    to: str = "A", *, of: Mapping[str, str] | None = None, **fields: Any
) -> edxml.DocumentEnvelope:
    """Return a replacement. ``of`` has the affected offices of each replaced document."""
    replaced = tuple(
        edxml.ReplacementInfo(document_id=name, organ_ids=tuple(codes.split()))
        for name, codes in (of or {"doc-1": ""}).items()
    )
    business = edxml.BusinessInfo(doc_type=edxml.BusinessType.REPLACE, replacements=replaced)
    return document(to, business=business, **{"number": 93, "subject": "Replacement"} | fields)


def status(
    code: str, by: str = "A", about: str | None = "doc-1", *, number: str | None = None, **rest: Any
) -> edxml.StatusEnvelope:
    return edxml.StatusEnvelope(
        sender=edxml.EnvelopeOrganization(organ_id=by),
        response_for=refer(about, number, **rest),
        status_code=edxml.StatusCode(code),
        description=None,
        timestamp=format_edxml_time(NOW),
    )


def build_delivery(state: str = "routed", **fields: Any) -> Delivery:
    """Return a delivery to the office ``A``."""
    delivery = Delivery(
        id=UUID(int=2),
        package_id=UUID(int=1),
        position=0,
        address="A",
        office_id="a",
        system_id="sys-a",
        lane=PriorityLane.NORMAL,
        state=DeliveryState(state),
        held_reason=None,
        routed_at=NOW,
        last_entry=UUID(int=3),
    )
    return replace(delivery, **fields)


def open_entry(entry: SealedLedgerEntry) -> dict[str, Any]:
    """Return the public and the confidential fields of a ledger entry."""
    fields = json.loads(entry.leaf) | json.loads(entry.opening)
    return fields | {"event": re.split("[/:#]", fields["event"])[-1]}


def describe_entry(entry: SealedLedgerEntry) -> dict[str, Any]:
    """Return the fields of a ledger entry, except for ids, times and the address."""
    omitted = {"v", "id", "prev", "time", "package", "delivery", "to"}
    return {key: value for key, value in open_entry(entry).items() if key not in omitted}


@contextmanager
def refused(code: str, /, **expected: object) -> Iterator[None]:
    """Expect an error with the given code and at least the given facts."""
    with pytest.raises(AxisError) as caught:
        yield
    assert caught.value.code == code
    assert {key: caught.value.facts.get(key) for key in expected} == expected
