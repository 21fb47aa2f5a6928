"""Generate the packages of a soak test and track their verdicts and arrivals."""

from __future__ import annotations

import hashlib
import random
from collections import Counter
from dataclasses import dataclass, field
from typing import Final
from uuid import UUID

from adapters.tools.chaos.installation import RECEIVING_SYSTEMS, SENDER_CODE
from adapters.tools.chaos.reform import COMMUNES
from adapters.tools.documents import build_document_envelope
from axis.envelope.package import parse_package
from axis.envelope.values import BusinessInfo, BusinessType, DocumentEnvelope, DocumentId
from axis.envelope.writer import encode_package
from axis.trust.sign import Signer, sign_package

SYSTEM_BY_CODE: Final = {code: system for system, (code, _) in RECEIVING_SYSTEMS.items()}


@dataclass(slots=True)
class SentPackage:
    """A package sent in a fault test, with its attempt count and verdict."""

    body: bytes
    to: tuple[str, ...]  #: office codes; empty if the axis must refuse the package
    recalls: bytes | None = None  #: digest of the document that it recalls
    tries: int = 0
    accepted: bool | None = None  #: the verdict; None while it is pending

    @property
    def digest(self) -> bytes:
        """The SHA-256 digest of the package."""
        return hashlib.sha256(self.body).digest()


@dataclass(slots=True)
class GroundTruth:
    """The test's own record of all sent and received packages.

    It is kept independently of the installation under test.
    """

    sent: dict[bytes, SentPackage] = field(default_factory=dict)  #: by digest
    kept: Counter[tuple[str, bytes]] = field(default_factory=Counter)  #: (system, digest) → number
    seen: set[UUID] = field(default_factory=set)  #: deliveries that an office has received
    repeats: int = 0  #: deliveries that an office received again
    by_http: int = 0  #: verdicts that were received over HTTP
    outages: int = 0  #: requests that failed because of an outage
    wrong: list[str] = field(default_factory=list)  #: responses and errors that must never happen


@dataclass(frozen=True, slots=True, kw_only=True)
class RandomPackageGenerator:
    """A generator of random test packages, including truncated packages and recalls.

    The packages are addressed to ministries or to a commune.
    """

    signer: Signer
    chance: random.Random

    def write(self, number: int, truth: GroundTruth) -> SentPackage:
        """Generate a random test package with the given sequence number."""
        chance = self.chance
        if number and chance.random() < 0.02:
            whole = chance.choice(list(truth.sent.values())).body
            return SentPackage(body=whole[: len(whole) - 1 - number % 50], to=())
        to = tuple(chance.sample(sorted(SYSTEM_BY_CODE), chance.choice((1, 1, 2, 3, 6))))
        if chance.random() < 0.25:
            to = (
                chance.choice(COMMUNES),
            )  # the only receiver, so that the arrival can be attributed
        recalled: SentPackage | None = None
        if number and chance.random() < 0.03:
            packages = [p for p in truth.sent.values() if p.to and p.recalls is None]
            recalled = packages[-1] if packages else None
        business = BusinessInfo()
        if recalled is not None:
            to = recalled.to
            business = BusinessInfo(
                doc_type=BusinessType.RECALL,
                document_id=_parse_document_id(recalled.body),
            )
        priority = chance.choice((0, 0, 0, 1))
        envelope = build_document_envelope(
            number, SENDER_CODE, to, priority=priority, business=business
        )
        content = chance.randbytes(chance.choice((1_000, 10_000, 60_000)))
        body = sign_package(encode_package(envelope, {"1": content}), self.signer)
        return SentPackage(
            body=body, to=to, recalls=recalled.digest if recalled is not None else None
        )


def _parse_document_id(body: bytes) -> DocumentId:
    envelope = parse_package(body).envelope
    assert isinstance(envelope, DocumentEnvelope)  # noqa: S101
    return envelope.document_id
