"""Inspect a package and report each step, for vendors who debug their software.

The steps make the relay's checks of a strictly signed envelope, in the same order. A pinned
certificate or a set of trust anchors replaces the certificate registry.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import TypeVar

from lxml import etree

from axis.envelope.limits import PackageLimits
from axis.envelope.package import EDXML_ONLY_READER, MessageTypeReader
from axis.envelope.prescan import PrescanResult, prescan_package
from axis.envelope.reader import read_envelope
from axis.envelope.rules import check_package_rules, is_manifest_signed
from axis.envelope.schema import detect_package_kind, validate_schema
from axis.envelope.skeleton import PackageSkeleton
from axis.envelope.tree import parse_tree
from axis.envelope.values import Envelope
from axis.envelope.vocabulary import PackageKind
from axis.errors import AxisError, FaultCategory, Refusal
from axis.trust.certificates import Certificate, parse_der_certificate
from axis.trust.material import TrustMaterial
from axis.trust.path import check_pinned_certificate, get_path_validator
from axis.trust.second_verifier import compare_verifiers
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import SignxmlOutcome, VerifiedSignature
from axis.trust.verify import verify_with_canonical_data

_T = TypeVar("_T")


class InspectionOutcome(StrEnum):
    """The result of one step or of a whole inspection (ETSI EN 319 102-1 §5.1.3)."""

    PASSED = "passed"
    FAILED = "failed"  #: the package can never be accepted
    INDETERMINATE = "indeterminate"  #: the result cannot be determined now
    SKIPPED = "skipped"  #: an earlier step failed, or the step does not apply


@dataclass(frozen=True, slots=True, kw_only=True)
class InspectionStep:
    """The name and result of one step of a package inspection."""

    name: str
    outcome: InspectionOutcome
    refusal: Refusal | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class InspectionReport:
    """The ordered steps and the overall result of a package inspection."""

    steps: tuple[InspectionStep, ...]
    signature: VerifiedSignature | None = None

    @property
    def verdict(self) -> InspectionOutcome:
        """The overall result of the inspection."""
        outcomes = {step.outcome for step in self.steps}
        for outcome in (InspectionOutcome.FAILED, InspectionOutcome.INDETERMINATE):
            if outcome in outcomes:
                return outcome
        return InspectionOutcome.PASSED

    @property
    def refusal(self) -> Refusal | None:
        """The error that decided the overall result."""
        verdict = self.verdict
        return next((step.refusal for step in self.steps if step.outcome is verdict), None)


INSPECTION_STEPS = (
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


def explain_inspection(
    body: bytes,
    *,
    at: datetime,
    limits: PackageLimits,
    material: TrustMaterial,
    pinned: Certificate | AxisError | None = None,
    signxml: bool = True,
    apart: Mapping[str, Mapping[str, bytes]] | None = None,
    types: MessageTypeReader = EDXML_ONLY_READER,
) -> InspectionReport:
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
        signxml: whether to verify the signature with the library signxml too.
    """
    run = _StepRunner()
    scan = run.run_step("limits", lambda: prescan_package(body, limits))
    skeleton = PackageSkeleton(body, scan.attachment_texts if scan is not None else ())
    tree = run.run_step("well-formed", lambda: parse_tree(skeleton.skeleton, whole=body))
    if scan is None or tree is None:
        return run.build_report()
    run.run_step("schema", lambda: validate_schema(tree))
    run.run_step("rules", lambda: _check_envelope_rules(tree, skeleton, scan, limits, types))
    verification = run.run_step(
        "signature", lambda: verify_with_canonical_data(tree, skeleton=skeleton, apart=apart)
    )
    verified = None
    if verification is not None:
        verified, forms = verification
        run.run_step("second-reading", lambda: compare_verifiers(skeleton, verified, forms))
        if signxml:
            outcome = run.run_step("signxml", lambda: check_with_signxml(body, verified))
            if outcome not in (None, SignxmlOutcome.AGREED):
                run.mark_skipped("signxml")
        run.run_step("certificate", lambda: _validate_certificate(verified, at, material, pinned))
        run.run_step("attachments", lambda: _require_compared_attachments(verified))
    return run.build_report(verified)


def report_oversized(error: AxisError) -> InspectionReport:
    """Build the inspection report for a package that was too large to read."""
    failed = InspectionStep(
        name=INSPECTION_STEPS[0], outcome=InspectionOutcome.FAILED, refusal=error.refusal
    )
    return InspectionReport(
        steps=(
            failed,
            *(
                InspectionStep(name=name, outcome=InspectionOutcome.SKIPPED)
                for name in INSPECTION_STEPS[1:]
            ),
        )
    )


class _StepRunner:
    """A runner that records inspection steps and skips all steps after the first failure."""

    def __init__(self) -> None:
        self._steps: dict[str, InspectionStep] = {}
        self._stopped = False

    def run_step(self, name: str, action: Callable[[], _T]) -> _T | None:
        if self._stopped:
            return None
        try:
            result = action()
        except AxisError as error:
            self._stopped = True
            outcome = (
                InspectionOutcome.FAILED
                if error.fault is FaultCategory.INPUT
                else InspectionOutcome.INDETERMINATE
            )
            self._steps[name] = InspectionStep(name=name, outcome=outcome, refusal=error.refusal)
            return None
        self._steps[name] = InspectionStep(name=name, outcome=InspectionOutcome.PASSED)
        return result

    def mark_skipped(self, name: str) -> None:
        del self._steps[name]

    def build_report(self, signature: VerifiedSignature | None = None) -> InspectionReport:
        steps = (
            self._steps.get(name, InspectionStep(name=name, outcome=InspectionOutcome.SKIPPED))
            for name in INSPECTION_STEPS
        )
        return InspectionReport(steps=tuple(steps), signature=signature)


def _check_envelope_rules(
    tree: etree._Element,
    skeleton: PackageSkeleton,
    scan: PrescanResult,
    limits: PackageLimits,
    types: MessageTypeReader,
) -> None:
    envelope: Envelope
    if detect_package_kind(tree) is PackageKind.MESSAGE:
        envelope = types.read(tree, skeleton, scan, limits)
    else:
        envelope = read_envelope(tree, skeleton)
    check_package_rules(tree, envelope, limits, attachments_apart=is_manifest_signed(tree))


def _validate_certificate(
    verified: VerifiedSignature,
    at: datetime,
    material: TrustMaterial,
    pinned: Certificate | AxisError | None,
) -> None:
    if isinstance(pinned, AxisError):
        raise pinned
    certificate = parse_der_certificate(verified.certificate_der)
    if pinned is None:
        get_path_validator(material).judge(certificate, at)
    elif pinned.sha256 != certificate.sha256:
        raise AxisError("certificate.unregistered", sha256=certificate.sha256.hex())
    else:
        check_pinned_certificate(certificate, at)


def _require_compared_attachments(verified: VerifiedSignature) -> None:
    for attachment in verified.apart:
        raise AxisError("attachment.not-compared", content_id=attachment.content_id)
