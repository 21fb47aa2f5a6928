"""``axis cert``: manage the registry of the offices' certificates."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from axis.addresses import redact_address
from axis.commands.office.directory import parse_time_option, parse_until_option
from axis.commands.support.filters import filter_option, resolve_offices
from axis.commands.support.import_problems import report_import_problems
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    format_vietnam_time,
    is_table_output,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_refusal,
    print_rows,
)
from axis.commands.support.renamed_options import legacy_reason_option
from axis.commands.support.session import CommandSession
from axis.commands.support.signing_key import add_password_options, resolve_password

if TYPE_CHECKING:
    from axis.directory.snapshot import Directory
    from axis.errors import Lang
    from axis.services.certificates.files import CertificateImportResult
    from axis.services.certificates.registry import CertificatePathChecker
    from axis.trust.registry import RegisteredCertificate

_COLUMNS = ("sha256", "subject", "offices", "state", "not_after", "issuer")
_EXPIRY_COLUMNS = ("sha256", "subject", "offices", "not_after", "renewed_until", "phone")


@click.command
@click.argument("files", nargs=-1, required=True, type=click.Path(exists=True, path_type=Path))
@click.option("--office", help="Code of the office that signs with the certificate.")
@click.option(
    "--from",
    "since",
    metavar="TIME",
    help="Time from which the office may use the certificate. Default: now.",
)
@click.option(
    "--until",
    metavar="TIME",
    help="Time until which the office may use the certificate. Default: until the certificate "
    "expires.",
)
@add_password_options
@json_option
@click.pass_context
def register(
    context: click.Context,
    files: tuple[Path, ...],
    office: str | None,
    since: str | None,
    until: str | None,
    password: str | None,
    password_file: Path | None,
    as_json: bool,
) -> None:
    """Register certificates and assign them to offices.

    The supported formats are PEM, DER, P7B and P12. If you specify a folder or a bundle, all
    certificates in it are registered. To register certificates for many offices, provide a CSV file
    or Excel workbook with the columns "file" and "office".

    An office can have certificates with overlapping validity periods, so you can register a new
    certificate before the old one expires.

    Certificates that cannot be registered are reported and skipped. A certificate without a valid
    certificate chain is registered with a warning that explains the problem.

    \b
    Examples:
      axis cert register g22.pem --office G22
      axis cert register g22.p12 --office G22 --password-file g22.password
      axis cert register chung-thu.xlsx --from 2026-07-01 --until 2028-07-01
    """
    from axis.services.certificates.files import find_certificates, register_certificates

    session: CommandSession = context.obj
    with report_import_problems(session, as_json=as_json):
        found = find_certificates(
            files, office=office, password=resolve_password(password, password_file)
        )
    checker = _open_path_checker(session)
    refused = 0
    for result in register_certificates(
        session.engine,
        found,
        valid_from=parse_time_option(since),
        valid_to=parse_until_option(until) if until else None,
        now=datetime.now(UTC),
    ):
        if result.error is not None:
            if len(found) == 1:
                raise result.error
            refused += 1
        _print_registration_result(result, checker, session.lang, as_json=as_json)
    _print_trust_file_problems(checker, session.lang)
    if len(found) != 1:
        print_message(
            "{count} certificates registered, {refused} failed",
            count=len(found) - refused,
            refused=refused,
        )
    if refused or not found:
        context.exit(1)


def _open_path_checker(session: CommandSession) -> CertificatePathChecker:
    from axis.services.certificates.registry import CertificatePathChecker
    from axis.services.certificates.trust_source import open_trust_source

    return CertificatePathChecker(
        open_trust_source(session.engine, session.settings), now=datetime.now(UTC)
    )


def _print_trust_file_problems(checker: CertificatePathChecker, lang: Lang) -> bool:
    """Print the problems in the trust files, and return whether any file is unreadable."""
    problems = checker.list_file_problems()
    for problem in problems:
        print_refusal(problem.refusal, lang)
    return any(problem.code == "certificate.file-unreadable" for problem in problems)


def _print_registration_result(
    result: CertificateImportResult, checker: CertificatePathChecker, lang: Lang, *, as_json: bool
) -> None:
    """Print the result of registering a certificate."""
    certificate, office = result.found.certificate, result.found.office
    if result.error is not None:
        refusal = result.error.refusal
        if as_json:
            text = refusal.text(lang)
            print_json_object({"file": result.found.file, "code": refusal.code, "text": text})
        else:
            print_message("{file}: could not be registered", file=result.found.file)
            print_refusal(refusal, lang)
        return
    assert not isinstance(certificate, Exception)  # noqa: S101  it was registered
    status = checker.check_path(certificate.der)
    if as_json:
        print_json_object(
            {
                "sha256": certificate.sha256.hex(),
                "office": office,
                "registered": result.is_new,
                "bound": result.is_bound,
                "path": status.verdict,
                "weak": status.weak,
                "path_code": status.error.code if status.error else None,
                "reason": status.error.refusal.text(lang) if status.error else None,
            }
        )
        return
    outcome = translate("registered") if result.is_new else translate("already registered")
    if result.is_bound:
        outcome += ", " + translate("assigned to office {office}").format(office=office)
    print_message(f"{certificate.sha256.hex()[:12]} {certificate.subject}: {outcome}")
    if status.weak:
        print_message(
            "This certificate was issued by a first-generation (G1) CA, so signatures made "
            "with it are marked as weak."
        )
    if status.error is not None:
        print_message(
            "Warning: packages signed with this certificate cannot currently be accepted."
        )
        print_refusal(status.error.refusal, lang)


@click.command("list")
@filter_option("--office", metavar="OFFICE", help="Show only the certificates of this office.")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, office: tuple[str, ...], as_json: bool) -> None:
    """List registered certificates, earliest expiry date first.

    \b
    Examples:
      axis cert list
      axis cert list --office H49 --json
    """
    _print_certificates(session, as_json=as_json, office=office, before=None)


@click.command
@click.option(
    "--days",
    type=click.IntRange(0, 3650),
    default=30,
    help="Show certificates that expire within this number of days.",
)
@add_output_format_options
@click.pass_obj
def expiring(session: CommandSession, days: int, as_json: bool) -> None:
    """List the certificates that expire soon or have expired, and whether they are renewed.

    \b
    Examples:
      axis cert expiring
      axis cert expiring --days 90 --json
    """
    _print_certificates(
        session, as_json=as_json, office=(), before=datetime.now(UTC) + timedelta(days=days)
    )


@click.command
@click.argument("digest")
@json_option
@click.pass_obj
def show(session: CommandSession, digest: str, as_json: bool) -> None:
    """Show the details of a certificate.

    DIGEST is the certificate's SHA-256 fingerprint or its first few digits.

    \b
    Examples:
      axis cert show 3f2a91
      axis cert show 3f2a91 --json
    """
    from axis.services.certificates.registry import find_certificate

    now = datetime.now(UTC)
    facts = _describe_certificate(*find_certificate(session.engine, digest), now)
    if as_json:
        print_json_object(facts)
    else:
        for name, value in facts.items():
            print_line(f"{translate(name.replace('_', ' ')):20} {_format_field_value(value)}")


@click.command
@click.argument("digest")
@click.option("--why", help="Reason for the revocation, also stored with the certificate.")
@legacy_reason_option
@json_option
@click.pass_obj
def revoke(
    session: CommandSession, digest: str, why: str | None, reason: str | None, as_json: bool
) -> None:
    """Revoke a registered certificate on the axis.

    The axis refuses the certificate from now on, even if its CA has not revoked it.

    Packages that have already been accepted are not affected.

    \b
    Examples:
      axis cert revoke 3f2a91 --why "mất thẻ"
      axis cert revoke 3f2a91 --why "key compromise" --json
    """
    from axis.services.certificates.registry import revoke_certificate

    revocation_reason = reason or why
    if not revocation_reason:
        raise click.MissingParameter(param_type="option", param_hint="'--why'")
    sha256, done = revoke_certificate(
        session.engine, digest, reason=revocation_reason, now=datetime.now(UTC)
    )
    if as_json:
        print_json_object({"sha256": sha256.hex(), "revoked": done})
    else:
        print_message(
            "{sha256}: {how}",
            sha256=sha256.hex()[:12],
            how=translate("revoked with immediate effect")
            if done
            else translate("already revoked"),
        )


@click.command
@click.argument("digest", required=False)
@add_output_format_options
@click.pass_obj
@click.pass_context
def check(
    context: click.Context, session: CommandSession, digest: str | None, as_json: bool
) -> None:
    """Check whether registered certificates would be accepted now.

    A certificate must be within its validity period and chain to a trust anchor, and the CRLs must
    be up to date.

    Unusable trust anchor, intermediate certificate and CRL files are reported on standard error.

    \b
    Examples:
      axis cert check
      axis cert check 3f2a91 --json
    """
    from axis.services.certificates.registry import select_certificates

    now, checker = datetime.now(UTC), _open_path_checker(session)
    rows = []
    for certificate in select_certificates(session.engine, digest):
        status = checker.check_path(certificate.der)
        rows.append(
            {
                "sha256": certificate.sha256.hex(),
                "subject": certificate.subject,
                "state": certificate.state(now).value,
                "path": status.verdict,
                "weak": status.weak,
                "code": status.error.code if status.error else None,
                "reason": status.error.refusal.text(session.lang) if status.error else None,
            }
        )
    print_rows(
        rows, as_json=as_json, columns=("sha256", "subject", "state", "path", "reason", "weak")
    )
    verdicts = {row["path"] for row in rows}
    if _print_trust_file_problems(checker, session.lang) or "invalid" in verdicts:
        context.exit(1)
    if "unknown" in verdicts:
        context.exit(3)


@click.command
@add_output_format_options
@click.pass_obj
@click.pass_context
def fetch(context: click.Context, session: CommandSession, as_json: bool) -> None:
    """Download CRLs and OCSP responses from the configured URLs.

    The results are stored in the database. A stored version that is still valid is never replaced
    by an older or untrusted download. The scheduler also runs this download periodically.

    \b
    Examples:
      axis cert fetch
      axis cert fetch --json
    """
    from axis.services.certificates.revocation import (
        fetch_crls,
        fetch_ocsp_responses,
        list_certificates_in_use,
    )
    from axis.services.certificates.trust_source import open_trust_source

    settings, now = session.settings, datetime.now(UTC)
    source = open_trust_source(session.engine, settings)
    in_use = list_certificates_in_use(source, now=now) if settings.trust.ocsp_urls else []
    crls = list(fetch_crls(source, settings, now=now))
    responses = fetch_ocsp_responses(source, settings, in_use, clock=lambda: datetime.now(UTC))
    results = [
        *((crl.url, crl.outcome, crl.next_update, None, crl.refusal) for crl in crls),
        *((each.url, each.outcome, each.until, each.subject, each.refusal) for each in responses),
    ]
    rows = []
    failures = {}  # a responder that fails for a thousand certificates is explained once
    for url, outcome, next_update, subject, refusal in results:
        code = str(refusal.facts.get("problem") or refusal.code) if refusal else None
        if refusal and code:
            failures[url, code] = replace(refusal, code=code)
        rows.append(
            {
                "url": redact_address(url),
                "outcome": outcome,
                "next_update": next_update,
                "subject": subject,
                "reason": refusal.text(session.lang) if refusal else None,
                "code": code,
            }
        )
    print_rows(
        rows, as_json=as_json, columns=("url", "outcome", "next_update", "subject", "reason")
    )
    for failure in failures.values():
        print_refusal(failure, session.lang)
    if failures:
        context.exit(3)


def _print_certificates(
    session: CommandSession, *, as_json: bool, office: tuple[str, ...], before: datetime | None
) -> None:
    from axis.commands.support.status_documents import describe_contact
    from axis.services.certificates.registry import list_certificates
    from axis.services.status.recipients import create_reporter
    from axis.trust.certificates import get_common_name
    from axis.trust.registry import find_last_signing_times, find_renewal

    now = datetime.now(UTC)
    certificates, directory = list_certificates(session.engine, now)
    times = find_last_signing_times(certificates)
    if before is not None:
        certificates, _ = list_certificates(
            session.engine, now, expiring_before=before, directory=directory
        )
    if ids := {each.office_id for each in resolve_offices(session, office)}:
        certificates = [c for c in certificates if any(b.office_id in ids for b in c.bindings)]
    rows = [_describe_certificate(certificate, directory, now) for certificate in certificates]
    if before is not None:
        reporter = replace(create_reporter(session.resolver), directory=directory)
        for row, certificate in zip(rows, certificates, strict=True):
            cards = reporter.look_up((each.office_id, None) for each in certificate.bindings)
            row["renewed_until"] = find_renewal(certificate, times)
            row["phone"] = ", ".join(dict.fromkeys(filter(None, map(describe_contact, cards))))
    if not as_json:
        rows = [
            {
                **row,
                "sha256": row["sha256"][:12],
                "subject": get_common_name(row["subject"]) if is_table_output() else row["subject"],
                "issuer": get_common_name(row["issuer"]) if is_table_output() else row["issuer"],
                "offices": ", ".join(b["office"] for b in row["offices"]),
            }
            for row in rows
        ]
    # The message extractor finds the headings only if each call names its constant.
    if before is None:
        print_rows(rows, as_json=as_json, columns=_COLUMNS)
    else:
        print_rows(rows, as_json=as_json, columns=_EXPIRY_COLUMNS)


def _describe_certificate(
    certificate: RegisteredCertificate, directory: Directory, now: datetime
) -> dict[str, Any]:
    def code(office_id: str) -> str:
        office = directory.get_office(office_id, now)
        return office.code if office is not None and office.code else office_id

    return {
        "sha256": certificate.sha256.hex(),
        "spki_sha256": certificate.spki_sha256.hex(),
        "subject": certificate.subject,
        "issuer": certificate.issuer,
        "serial": certificate.serial,
        "state": certificate.state(now).value,
        "not_before": certificate.not_before,
        "not_after": certificate.not_after,
        "registered_at": certificate.registered_at,
        "revoked_at": certificate.revoked_at,
        "revocation_reason": certificate.revocation_reason,
        "offices": [
            {"office": code(b.office_id), "from": b.valid_from, "until": b.valid_to}
            for b in certificate.bindings
        ],
    }


def _format_field_value(value: object) -> str:
    if isinstance(value, list):
        return "; ".join(
            (
                translate("{office} from {start} until {end}")
                if b["until"]
                else translate("{office} from {start}")
            ).format(
                office=b["office"],
                start=format_vietnam_time(b["from"]),
                end=b["until"] and format_vietnam_time(b["until"]),
            )
            for b in value
        )
    if value is None:
        return "–"
    return str(value)
