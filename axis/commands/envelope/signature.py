"""``axis envelope sign|verify``: sign packages and verify their signatures offline."""

from __future__ import annotations

import sys
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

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
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession
from axis.commands.support.signing_key import (
    add_signing_key_options,
    create_signer_from_options,
    resolve_password,
)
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
    help="Sign the whole document, or the envelope and each attachment by its digest.",
)
@click.option("--pss", is_flag=True, help="With an RSA key: RSASSA-PSS instead of PKCS#1 v1.5.")
@click.option(
    "--apart",
    is_flag=True,
    help="Take attachments out: they travel apart (manifest shape, with --parts).",
)
@click.option(
    "--attachment",
    "attachments",
    multiple=True,
    metavar="[ID=]FILE",
    help="An attachment that the manifest names and that travels apart; repeatable.",
)
@click.option(
    "--parts",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder for the attachments that --apart takes out.",
)
@click.option(
    "--output",
    "-o",
    "out",
    cls=RenamedOption,
    formerly=["--out"],
    type=click.Path(path_type=Path),
    help="Write here; default: stdout.",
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
    """Sign a package; an old signature or a placeholder for one is taken out.

    Attachments that travel apart are hashed as streams, however large, and brought to the axis
    before the package: axis send --attachment.

    \b
    Examples:
      axis envelope sign new.edxml --key office.key --certificate office.pem --output signed.edxml
      axis envelope sign new.edxml --key office.key --certificate office.pem --shape manifest
      axis envelope sign new.edxml --key office.p12 --password --shape manifest --apart
    """
    from axis.trust.sign import sign_package
    from axis.trust.values import SignatureShape

    if (apart or attachments) and shape != "manifest":
        raise click.UsageError("only with --shape manifest can attachments travel apart")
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
        out.write_bytes(signed)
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
        raise click.UsageError("--apart takes attachments out of the package; say where: --parts")
    for number, attachment in enumerate(inside, 1):
        assert attachment.attachment is not None and parts is not None  # noqa: PT018, S101  chosen above
        parts.mkdir(parents=True, exist_ok=True)
        target = parts / make_safe_filename(attachment.name, number)
        with target.open("wb") as opened:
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
@click.option("--at", "at_text", metavar="TIME", help="Judge at this instant; default: now.")
@click.option(
    "--trust",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Folder of trust anchors, intermediates and CRLs.",
)
@click.option("--pin", type=_EXISTING_FILE_TYPE, help="The one certificate that may have signed.")
@click.option(
    "--attachment",
    "attachments",
    multiple=True,
    metavar="[ID=]FILE",
    help="An attachment that came apart, compared with its signed digest; repeatable.",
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
    """Verify packages as the axis does, step by step; exit 0 only if all of them pass.

    A signed attachment that came apart must be given too, or the answer is that it cannot be told.

    \b
    Examples:
      axis envelope verify signed.edxml --trust anchors/
      axis envelope verify *.edxml --pin office.pem --at 2026-03-02T08:00:00+07:00 --json
    """
    from axis.envelope.limits import PackageLimits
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
    verdicts = set()
    for file in files:
        try:
            body = read_package(file, limits.package_bytes)
        except AxisError as error:
            report = report_oversized(error)
        else:
            detached_digests = _hash_attachment_files(body, attachments)
            report = explain_inspection(
                body, at=at, limits=limits, material=material, pinned=pinned, apart=detached_digests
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
            f"  {translate(step.outcome.value):13} {_STEP_DESCRIPTIONS[step.name][session.lang]}"
        )
        if step.refusal is not None:
            print_refusal(step.refusal, session.lang)


_STEP_DESCRIPTIONS = {
    "limits": {
        "en": "limits: size, UTF-8, no document type, comments or instructions, counters",
        "vi": "giới hạn: kích thước, UTF-8, không DOCTYPE, chú thích hay chỉ thị, các bộ đếm",
    },
    "well-formed": {"en": "well-formed XML", "vi": "XML đúng cú pháp"},
    "schema": {"en": "schema: the elements of QCVN 102", "vi": "lược đồ: các phần tử của QCVN 102"},
    "rules": {
        "en": "rules that a schema cannot say: counts, manifest and attachments",
        "vi": "các quy tắc ngoài lược đồ: số lượng, danh mục và tệp đính kèm",
    },
    "signature": {
        "en": "signature: exact profile, digests, and value by the certificate's key",
        "vi": "chữ ký: đúng quy định, giá trị băm và giá trị ký theo khóa của chứng thư",
    },
    "second-reading": {
        "en": "second reading: the bytes alone, read apart, give the same canonical form",
        "vi": "đọc lần hai: đọc độc lập từ chuỗi byte cho cùng một dạng chuẩn",
    },
    "signxml": {
        "en": "second opinion: the library signxml agrees (it has none of Ed25519)",
        "vi": "ý kiến thứ hai: thư viện signxml đồng ý (không xét Ed25519)",
    },
    "certificate": {
        "en": "certificate: in force at that time, path to an anchor, not revoked (or pinned)",
        "vi": "chứng thư: còn hiệu lực, có đường dẫn tin cậy, chưa bị thu hồi (hoặc được ghim)",
    },
    "attachments": {
        "en": "attachments: each signed one is in the package or was given, and compared",
        "vi": "tệp đính kèm: mọi tệp đã ký đều có trong gói hoặc được chỉ ra, và đã đối chiếu",
    },
}
