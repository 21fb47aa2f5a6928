"""``axis envelope sign|verify``: sign packages and verify their signatures offline."""

from __future__ import annotations

import sys
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.bilingual import localize
from axis.commands.office.directory import parse_time_option
from axis.commands.support.language import translate
from axis.commands.support.output import (
    format_utc_timestamp,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_refusal,
)
from axis.commands.support.renamed_options import renamed_output_option
from axis.commands.support.session import CommandSession
from axis.commands.support.signing_key import (
    add_signing_key_options,
    create_signer_from_options,
    resolve_password,
)
from axis.durable import open_durably, write_output_file
from axis.errors import AxisError
from axis.formats.bounded import read_file, read_package

if TYPE_CHECKING:
    from axis.trust.certificates import Certificate
    from axis.trust.inspection.explain import InspectionReport
    from axis.trust.material import TrustMaterial

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("file", type=_EXISTING_FILE_TYPE)
@add_signing_key_options(required=True)
@click.option(
    "--shape",
    type=click.Choice(["whole", "manifest"]),
    default="whole",
    help='Signature layout: "whole" signs the entire XML document, and "manifest" signs the '
    "envelope and the digest of each attachment.",
)
@click.option(
    "--pss",
    is_flag=True,
    help="Use RSASSA-PSS instead of PKCS#1 v1.5 when signing with an RSA key.",
)
@click.option(
    "--apart",
    is_flag=True,
    help="Detach the attachments so that they can be sent separately. Requires --shape manifest "
    "and --parts.",
)
@click.option(
    "--attachment",
    "attachments",
    multiple=True,
    metavar="[ID=]FILE",
    help="File for a detached attachment that is listed in the manifest. Can be repeated.",
)
@click.option(
    "--parts",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder for the attachments detached by --apart.",
)
@renamed_output_option(
    type=click.Path(path_type=Path),
    help="Output file. Default: standard output.",
)
def sign(
    file: Path,
    key: Path | str,
    cert: Path | None,
    password: str | None,
    password_file: Path | None,
    shape: str,
    pss: bool,
    apart: bool,
    attachments: tuple[str, ...],
    parts: Path | None,
    out: Path | None,
) -> None:
    """Sign a package, replacing any existing signature or placeholder.

    Detached attachments are hashed as streams, so they can be of any size. Use `axis send
    --attachment` to upload them to the axis before the package is submitted.

    \b
    Examples:
      axis envelope sign new.edxml --key office.key --certificate office.pem --output signed.edxml
      axis envelope sign new.edxml --key office.key --certificate office.pem --shape manifest
      axis envelope sign new.edxml --key office.p12 --password --shape manifest --apart
    """
    from axis.trust.sign import sign_package
    from axis.trust.values import SignatureShape

    if (apart or attachments) and shape != "manifest":
        raise click.UsageError(translate("detached attachments require --shape manifest"))
    signer = create_signer_from_options(
        key, cert, resolve_password(password, password_file), pss=pss
    )
    package = read_package(file)
    digests: dict[str, bytes] = {}
    if apart or attachments:
        package, digests = _detach_attachments(
            package, attachments, parts if apart else None, apart
        )
    signed = sign_package(package, signer, SignatureShape(shape), apart=digests)
    if out is None:
        sys.stdout.buffer.write(signed)
    else:
        write_output_file(out, signed)
        print_message(
            "signed by {subject} ({sha256}): {out}",
            subject=signer.certificate.subject,
            sha256=signer.certificate.sha256.hex()[:12],
            out=out,
        )


def _detach_attachments(
    package: bytes, attachments: tuple[str, ...], parts: Path | None, take_out: bool
) -> tuple[bytes, dict[str, bytes]]:
    """Return the package to sign and the digests of its detached attachments."""
    from axis.commands.support.attachment_files import compute_file_digest, match_attachment_files
    from axis.envelope.detaching import UnsignedPackage
    from axis.envelope.filenames import make_safe_filename

    unsigned = UnsignedPackage(package)
    names = {attachment.content_id: attachment.name for attachment in unsigned.attachments}
    digests = {
        content_id: compute_file_digest(path)
        for content_id, path in match_attachment_files(attachments, names).items()
    }
    if not take_out:
        return package, digests
    inside = [
        attachment for attachment in unsigned.attachments if attachment.attachment is not None
    ]
    if inside and parts is None:
        raise click.UsageError(
            translate("--apart requires --parts to specify a folder for the detached attachments")
        )
    for number, attachment in enumerate(inside, 1):
        assert attachment.attachment is not None and parts is not None  # noqa: PT018, S101  chosen above
        target = parts / make_safe_filename(attachment.name, number)
        with open_durably(target) as opened:
            opened.writelines(unsigned.content(attachment.content_id))
        digests[attachment.content_id] = attachment.attachment.sha256
        print_message(
            "cid:{content_id} ({size_bytes} bytes): {target}",
            content_id=attachment.content_id,
            size_bytes=attachment.attachment.size_bytes,
            target=target,
        )
    return unsigned.without_attachments(), digests


@click.command
@click.argument("files", type=_EXISTING_FILE_TYPE, nargs=-1, required=True)
@click.option(
    "--at", "at_text", metavar="TIME", help="Verify the signature as of this time. Default: now."
)
@click.option(
    "--trust",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Folder with trust anchors, intermediate certificates and CRLs.",
)
@click.option(
    "--pin", type=_EXISTING_FILE_TYPE, help="Accept only signatures made with this certificate."
)
@click.option(
    "--attachment",
    "attachments",
    multiple=True,
    metavar="[ID=]FILE",
    help="Detached attachment to check against its signed digest. Can be repeated.",
)
@json_option
@click.pass_obj
@click.pass_context
def verify(
    context: click.Context,
    session: CommandSession,
    files: tuple[Path, ...],
    at_text: str | None,
    trust: Path | None,
    pin: Path | None,
    attachments: tuple[str, ...],
    as_json: bool,
) -> None:
    """Verify packages with the same checks as the axis.

    The result of each step is shown. The exit code is 0 only if all packages pass.

    If the signature covers detached attachments, provide them with --attachment. Otherwise, the
    result is indeterminate.

    \b
    Examples:
      axis envelope verify signed.edxml --trust certs/
      axis envelope verify *.edxml --pin office.pem --at 2026-03-02T08:00:00+07:00 --json
    """
    from axis.envelope.limits import PackageLimits
    from axis.envelope.types.registry import load_bundled_types
    from axis.trust.certificates import parse_leaf_certificate
    from axis.trust.inspection.explain import (
        InspectionOutcome,
        explain_inspection,
        report_oversized,
    )
    from axis.trust.material import TrustMaterial

    at = parse_time_option(at_text)
    pinned: Certificate | AxisError | None = None
    if pin is not None:
        try:
            pinned = parse_leaf_certificate(read_file(pin), source=str(pin))
        except AxisError as error:
            pinned = error  # a report is still printed for each file
    material = TrustMaterial(source="--pin") if pin else _load_trust_material(session, trust)
    limits = PackageLimits(package_bytes=session.settings.limits.package_bytes)
    types, verdicts = load_bundled_types(), set()
    for file in files:
        try:
            body = read_package(file, limits.package_bytes)
        except AxisError as error:
            report = report_oversized(error)
        else:
            detached_digests = _hash_attachment_files(body, attachments)
            report = explain_inspection(
                body,
                at=at,
                limits=limits,
                material=material,
                pinned=pinned,
                apart=detached_digests,
                types=types,
            )
        verdicts.add(report.verdict)
        if as_json:
            print_json_object(_serialize_report(file, report, at))
        else:
            _print_verification_report(file, report, session)
    if InspectionOutcome.FAILED in verdicts:
        context.exit(1)
    if InspectionOutcome.INDETERMINATE in verdicts:
        context.exit(3)


def _hash_attachment_files(
    body: bytes, attachments: tuple[str, ...]
) -> dict[str, dict[str, bytes]]:
    """Return the digests of attachment files, keyed by their ContentId in the package."""
    if not attachments:
        return {}
    from axis.commands.support.attachment_files import compute_file_digest, match_attachment_files
    from axis.envelope.detaching import UnsignedPackage

    try:
        listed = UnsignedPackage(body).attachments
    except AxisError:
        return {}  # the report explains the package's error
    names = {attachment.content_id: attachment.name for attachment in listed}
    return {
        content_id: {
            kind: compute_file_digest(path, kind) for kind in ("sha256", "sha384", "sha512")
        }
        for content_id, path in match_attachment_files(attachments, names).items()
    }


def _load_trust_material(session: CommandSession, trust: Path | None) -> TrustMaterial:
    from axis.trust.material import load_trust_material

    if trust is not None:
        return load_trust_material(trust)
    from axis.services.certificates.trust_source import load_available_trust_material

    return load_available_trust_material(session.settings)


def _serialize_report(file: Path, report: InspectionReport, at: datetime) -> dict[str, object]:
    refusal, signature = report.refusal, report.signature
    return {
        "file": str(file),
        "verdict": report.verdict.value,
        "code": refusal.code if refusal else None,
        "at": format_utc_timestamp(at),
        "shape": signature.shape.value if signature else None,
        "algorithm": signature.algorithm if signature else None,
        "certificate_sha256": signature.certificate_sha256.hex() if signature else None,
        "apart": [attachment.content_id for attachment in signature.apart] if signature else [],
        "steps": [
            {
                "step": step.name,
                "outcome": step.outcome.value,
                "code": step.refusal.code if step.refusal else None,
                "message": step.refusal.text("en") if step.refusal else None,
                "message_vi": step.refusal.text("vi") if step.refusal else None,
                "xpath": step.refusal.place.xpath if step.refusal and step.refusal.place else None,
                "line": step.refusal.place.line if step.refusal and step.refusal.place else None,
            }
            for step in report.steps
        ],
    }


def _print_verification_report(
    file: Path, report: InspectionReport, session: CommandSession
) -> None:
    print_line(f"{file}: {translate(report.verdict.value)}")
    for step in report.steps:
        print_line(
            f"  {translate(step.outcome.value):13} "
            f"{_STEP_DESCRIPTIONS[step.name].in_language(session.lang)}"
        )
        if step.refusal is not None:
            print_refusal(step.refusal, session.lang)


_STEP_DESCRIPTIONS = {
    "limits": localize(
        "limits: size and counts within limits, UTF-8, no DOCTYPE, comments or processing "
        "instructions"
    ),
    "well-formed": localize("well-formed XML"),
    "schema": localize("schema: the elements conform to QCVN 102"),
    "rules": localize("additional rules: element counts, manifest and attachments are consistent"),
    "signature": localize(
        "signature: the profile, digests and signature value are valid for the certificate's key"
    ),
    "second-reading": localize(
        "canonical form: an independent parse of the raw bytes gives the same result"
    ),
    "signxml": localize(
        "cross-check: the signxml library confirms the signature, unless it is unsupported"
    ),
    "certificate": localize(
        "certificate: valid at the given time, chains to a trust anchor and is not revoked (or "
        "matches --pin)"
    ),
    "attachments": localize(
        "attachments: every signed attachment is embedded or provided, and matches its digest"
    ),
}
