"""Validate a submitted package: decide whether it is accepted, and who receives it."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime

from axis.broker.notices import IntakeNotice
from axis.delivery.admission import admit, routes, signer
from axis.delivery.admission.context import NO_UPLOADS, AdmissionContext, ReferenceData, UploadIndex
from axis.envelope import parsing, schema
from axis.envelope.errors import EnvelopeError
from axis.errors import AxisError, Refusal
from axis.services.packages.verdicts import ValidatedPackage, build_acceptance
from axis.trust.inspection import inspect, signature
from axis.trust.inspection.inspect import PackageInspection


def validate_submission(
    notice: IntakeNotice,
    run_isolated: Callable[..., PackageInspection | Refusal],
    find_uploads: Callable[[PackageInspection], UploadIndex],
    reference: ReferenceData,
    clock: Callable[[], datetime],
) -> ValidatedPackage:
    """Return the verdict on a package. The verdict is only in memory until the relay records it.

    ``run_isolated`` passes the package through the given functions in a process with resource
    limits, because they read untrusted bytes. Each gets the result of the previous one.

    Raises:
        AxisError: the package or the uploads cannot be read now, so there is no verdict.
    """
    inspection = run_isolated(
        parsing.parse_xml,  # 1. Parse.
        schema.validate_envelope,  # 2. Validate against the schema.
        signature.verify_signature,  # 3. Verify the signature. Step 4 acts on a failure.
        inspect.screen_attachments,  # This also turns the tree into plain values.
    )
    if isinstance(inspection, Refusal):
        return ValidatedPackage(notice=notice, inspection=None, admission=None, refusal=inspection)
    context = _build_context(notice, find_uploads(inspection), reference, clock())
    try:
        # 4. Check the signer: the signature meets the policy of the submitting system, and that
        #    system and the certificate act for the sender.
        sender = signer.check_signer(inspection, context)
        # 5. Route: find the office and the system behind each address.
        routing = routes.route_package(inspection.envelope, sender.office_id, context)
        # 6. Admit. This comes last, because the policies apply to each route.
        admission = admit.admit_routed_package(inspection, sender, routing, context)
    except AxisError as error:
        return ValidatedPackage(
            notice=notice, inspection=inspection, admission=None, refusal=error.refusal
        )
    return build_acceptance(notice, inspection, admission, reference, context.now)


def validate_inspected_package(
    notice: IntakeNotice,
    inspected: PackageInspection | Refusal | None,
    reference: ReferenceData,
    *,
    now: datetime,
    parts: UploadIndex = NO_UPLOADS,
) -> ValidatedPackage:
    """Return the verdict on a package whose steps 1 to 3 are done, as in the simulators.

    ``inspected`` is None if the package was too large to be stored.
    """
    result = inspected or refuse_oversized_package(notice, reference)
    return validate_submission(notice, lambda *_: result, lambda _: parts, reference, lambda: now)


def refuse_oversized_package(notice: IntakeNotice, reference: ReferenceData) -> Refusal:
    """Return the refusal of a package that its API has not stored because of its size."""
    limit = reference.limits.package_bytes
    error = EnvelopeError(
        "envelope.too-large", limit=limit, expected=f"≤ {limit}", got=notice.size_bytes
    )
    return error.refusal


def _build_context(
    notice: IntakeNotice, uploads: UploadIndex, reference: ReferenceData, now: datetime
) -> AdmissionContext:
    return AdmissionContext(
        reference=reference,
        now=now,
        system_id=notice.system_id,
        api=notice.door,
        uploads=uploads,
        forwarded_to=notice.forwarded_to or (),
        former_office=notice.former_office,
    )
