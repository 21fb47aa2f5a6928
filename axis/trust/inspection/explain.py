"""Inspect a package and report each step, for vendors who debug their software.

The steps use the same functions as the relay, in the same order; a pinned certificate or a set of
trust anchors replaces the certificate registry.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import TypeVar

from lxml import etree

from axis.envelope.limits import Limits
from axis.envelope.package import EDXML_ONLY, Types
from axis.envelope.prescan import Scan, prescan
from axis.envelope.reader import read
from axis.envelope.rules import check, is_manifest_signed
from axis.envelope.schema import kind_of, validate
from axis.envelope.skeleton import Skeleton
from axis.envelope.tree import parse_tree
from axis.envelope.values import Envelope
from axis.envelope.vocabulary import Kind
from axis.errors import AxisError, Fault, Refusal
from axis.trust.certificates import Certificate, read_der
from axis.trust.material import Material
from axis.trust.path import check_pinned, judge_of
from axis.trust.second_verifier import compare
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import VerifiedSignature
from axis.trust.verify import verify_forms

_T = TypeVar("_T")


class Outcome(StrEnum):
    """The result of one step or of a whole inspection (ETSI EN 319 102-1 §5.1.3)."""

    PASSED = "passed"
    FAILED = "failed"  #: the package can never be accepted
    INDETERMINATE = "indeterminate"  #: the result cannot be determined now
    SKIPPED = "skipped"  #: an earlier step failed, or the step was not requested


@dataclass(frozen=True, slots=True, kw_only=True)
class Step:
    """The name and result of one step of a package inspection."""

    name: str
    outcome: Outcome
    refusal: Refusal | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class Report:
    """The ordered steps and the overall result of a package inspection."""

    steps: tuple[Step, ...]
    signature: VerifiedSignature | None = None

    @property
    def verdict(self) -> Outcome:
        """The overall result of the inspection."""
        outcomes = {step.outcome for step in self.steps}
        for outcome in (Outcome.FAILED, Outcome.INDETERMINATE):
            if outcome in outcomes:
                return outcome
        return Outcome.PASSED

    @property
    def refusal(self) -> Refusal | None:
        """The error that decided the overall result."""
        verdict = self.verdict
        return next((step.refusal for step in self.steps if step.outcome is verdict), None)


STEPS = (
    "limits",
    "well-formed",
    "schema",
    "rules",
    "signature",
    "second-reading",
    "signxml",
    "certificate",
    "attachments",
)


def explain(
    body: bytes,
    *,
    at: datetime,
    limits: Limits,
    material: Material,
    pinned: Certificate | AxisError | None = None,
    signxml: bool = True,
    apart: Mapping[str, Mapping[str, bytes]] | None = None,
    types: Types = EDXML_ONLY,
) -> Report:
    """Inspect the exact bytes of a package and report the result of each step.

    Args:
        body: the package.
        at: the time of acceptance, at which the certificate must be valid.
        limits: the limits of a package.
        material: trust anchors, intermediates and revocation data for the certificate's path.
        pinned: the only accepted signing certificate, whose path is then not checked, or the error
            that makes it unusable.
        apart: the digests of detached attachments, by ContentId and digest name.
        types: the reader for message types other than those of edXML.
        signxml: whether to verify the signature with the library signxml too, unlike the relay.
    """
    run = _Run()
    scan = run.step("limits", lambda: prescan(body, limits))
    skeleton = Skeleton(body, scan.attachment_texts if scan is not None else ())
    tree = run.step("well-formed", lambda: parse_tree(skeleton.skeleton, whole=body))
    if scan is None or tree is None:
        return run.report()
    run.step("schema", lambda: validate(tree))
    run.step("rules", lambda: _hold_to_rules(tree, skeleton, scan, limits, types))
    verification = run.step("signature", lambda: verify_forms(tree, skeleton=skeleton, apart=apart))
    verified = None
    if verification is not None:
        verified, forms = verification
        run.step("second-reading", lambda: compare(skeleton, verified, forms))
        if signxml:
            run.step("signxml", lambda: check_with_signxml(body, verified))
        run.step("certificate", lambda: _judge(verified, at, material, pinned))
        run.step("attachments", lambda: _demand_attachments(verified))
    return run.report(verified)


def report_oversized(error: AxisError) -> Report:
    """Return the report on a package that was refused for its size before it was read."""
    failed = Step(name=STEPS[0], outcome=Outcome.FAILED, refusal=error.refusal)
    return Report(steps=(failed, *(Step(name=name, outcome=Outcome.SKIPPED) for name in STEPS[1:])))


class _Run:
    """A runner that records inspection steps and skips all steps after the first failure."""

    def __init__(self) -> None:
        self._steps: dict[str, Step] = {}
        self._stopped = False

    def step(self, name: str, action: Callable[[], _T]) -> _T | None:
        if self._stopped:
            return None
        try:
            result = action()
        except AxisError as error:
            self._stopped = True
            outcome = Outcome.FAILED if error.fault is Fault.INPUT else Outcome.INDETERMINATE
            self._steps[name] = Step(name=name, outcome=outcome, refusal=error.refusal)
            return None
        self._steps[name] = Step(name=name, outcome=Outcome.PASSED)
        return result

    def report(self, signature: VerifiedSignature | None = None) -> Report:
        steps = (self._steps.get(name, Step(name=name, outcome=Outcome.SKIPPED)) for name in STEPS)
        return Report(steps=tuple(steps), signature=signature)


def _hold_to_rules(
    tree: etree._Element, skeleton: Skeleton, scan: Scan, limits: Limits, types: Types
) -> None:
    envelope: Envelope
    if kind_of(tree) is Kind.MESSAGE:
        envelope = types.read(tree, skeleton, scan, limits)
    else:
        envelope = read(tree, skeleton)
    check(tree, envelope, limits, attachments_apart=is_manifest_signed(tree))


def _judge(
    verified: VerifiedSignature,
    at: datetime,
    material: Material,
    pinned: Certificate | AxisError | None,
) -> None:
    if isinstance(pinned, AxisError):
        raise pinned
    certificate = read_der(verified.certificate_der)
    if pinned is None:
        judge_of(material).judge(certificate, at)
    elif pinned.sha256 != certificate.sha256:
        raise AxisError("certificate.unregistered", sha256=certificate.sha256.hex())
    else:
        check_pinned(certificate, at)


def _demand_attachments(verified: VerifiedSignature) -> None:
    for attachment in verified.apart:
        raise AxisError("attachment.not-compared", content_id=attachment.content_id)
