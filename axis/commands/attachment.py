"""``axis attachment``: check the signatures of PDF files, and block harmful files."""

from __future__ import annotations

import hashlib
import re
from collections import Counter
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.errors import Lang
    from axis.trust.attachments import AttachmentReport

_DIGEST_PATTERN: Final = re.compile(r"(?:sha256:)?([0-9a-f]{64})", re.IGNORECASE)


@click.command
@click.argument(
    "files",
    metavar="FILE…",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    nargs=-1,
    required=True,
)
@click.option(
    "--trust",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    required=True,
    metavar="DIR",
    help="Folder with the subfolders anchors/, intermediates/ and crls/, in the same layout as "
    "certs/.",
)
@click.option("--skip-revocation", is_flag=True, help="Do not check certificates for revocation.")
@json_option
@click.pass_obj
@click.pass_context
def check(
    context: click.Context,
    session: CommandSession,
    files: tuple[Path, ...],
    trust: Path,
    skip_revocation: bool,
    as_json: bool,
) -> None:
    """Verify PDF signatures and scan files for executable content.

    Each file is reported as valid, invalid, unsigned or indeterminate. Certificates are validated
    as of the signing time, and nothing is downloaded. The exit code is 0 if all files are valid, 1
    if any file is invalid, unsigned or executable, and 3 otherwise.

    \b
    Examples:
      axis attachment check quyet-dinh.pdf --trust certs
      axis attachment check inbox/*.pdf --trust certs --skip-revocation --json
    """
    from axis.envelope.findings import FindingCode
    from axis.services.attachments.inspection.local_files import check_local_file
    from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
    from axis.trust.material import load_trust_material
    from axis.trust.pdf.validation import PdfValidator

    validator = PdfValidator(load_trust_material(trust), check_revocation=not skip_revocation)
    outcomes: set[str | None] = set()
    with PdfReaderProcess() as reader:
        for path in files:
            report = check_local_file(path, reader, validator, now=datetime.now(UTC))
            outcomes |= {report.status, report.finding}
            _print_attachment_report(report, session.lang, as_json=as_json)
    if outcomes & {"invalid", "unsigned", FindingCode.EXECUTABLE}:
        context.exit(1)
    if "indeterminate" in outcomes:
        context.exit(3)


@click.command
@click.option(
    "--from", "since", metavar="DAY", help="Check only the files that were sent since this day."
)
@click.option("--dry-run", is_flag=True, help="List the corrections without recording them.")
@add_output_format_options
@click.pass_obj
def recheck(session: CommandSession, since: str | None, dry_run: bool, as_json: bool) -> None:
    """Check earlier PDF attachments again, and record the verdicts that have changed.

    The earlier reports and their ledger entries are kept. You can interrupt and repeat the command.

    \b
    Examples:
      axis attachment recheck --dry-run
      axis attachment recheck --from 2026-01-01 --why "upgrade"
    """
    from contextlib import closing

    from axis.commands.office.directory import parse_time_option
    from axis.services.attachments.inspection.recheck import recheck_attachments
    from axis.services.attachments.inspection.signatures import SignatureChecker
    from axis.services.certificates.trust_source import open_trust_source
    from axis.services.installation.resources import open_body_store

    checker = SignatureChecker(
        engine=session.engine,
        settings=session.settings,
        bodies=open_body_store(session.settings),
        trust=open_trust_source(session.engine, session.settings),
        clock=lambda: datetime.now(UTC),
    )
    start, rows, counts = parse_time_option(since) if since else None, [], Counter[bool]()
    with closing(checker):
        for file in recheck_attachments(checker, session.sealer, since=start, dry_run=dry_run):
            counts[file.new is not None] += 1
            if file.is_changed:
                verdicts = {"old": file.old, "new": file.new}
                rows.append({"sha256": file.sha256.hex(), "sent": file.attachments, **verdicts})
    print_rows(rows, as_json=as_json, columns=("sha256", "sent", "old", "new"))
    if not as_json:
        print_message(
            "files checked: {checked}, with another verdict: {changed}, no longer stored or "
            "readable: {missing}",
            checked=counts[True],
            changed=len(rows),
            missing=counts[False],
        )


def _print_attachment_report(report: AttachmentReport, lang: Lang, *, as_json: bool) -> None:
    from msgspec.structs import asdict

    from axis.trust.attachments import describe_report

    explanation = report.explain_finding() or report.explain_reason()
    assert explanation is not None  # noqa: S101  a local file is never pending
    if as_json:
        fields = asdict(report)
        del fields["content_id"]
        print_json_object({"file": fields.pop("name"), **fields, "text": explanation.text(lang)})
        return
    for line in describe_report(report, lang):
        print_line(f"  {line}" if line.startswith("- ") else line)
    if report.status != "valid" or report.finding:
        print_line(f"  {explanation.code} → {explanation.hint(lang)}")


def _parse_digest(_context: click.Context, _parameter: click.Parameter, value: str) -> str:
    """Convert a file path or digest argument to a hexadecimal SHA-256 digest."""
    if match := _DIGEST_PATTERN.fullmatch(value.strip()):
        return match[1].lower()
    if not Path(value).is_file():
        raise click.BadParameter(
            translate("specify the path of a file or its SHA-256 digest (64 hexadecimal digits)")
        )
    with Path(value).open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


_file_argument = click.argument("sha256", metavar="FILE|SHA256", callback=_parse_digest)


@click.command
@_file_argument
@click.option(
    "--why", help="Reason for blocking the file, recorded in the ledger. Required with --yes."
)
@click.option(
    "--yes",
    is_flag=True,
    help="Block the file. Without this option, the command only lists the affected deliveries.",
)
@add_output_format_options
@click.pass_obj
def block(session: CommandSession, sha256: str, why: str | None, yes: bool, as_json: bool) -> None:
    """Block a file and quarantine its pending deliveries.

    The command also lists the offices that have already received the file.

    Copies of the file inside ZIP archives are also detected. Future packages that contain the file
    are quarantined too.

    \b
    Examples:
      axis attachment block "Chi thi.pdf"  # preview only
      axis attachment block "Chi thi.pdf" --why "malware, ticket 41" --yes --csv > call.csv
    """
    from axis.services.accounts.os_account import get_os_account
    from axis.services.attachments.inspection.quarantine import block_file, list_file_recipients

    if yes and not why:
        raise click.UsageError(translate("--yes requires --why"))
    digest, now = bytes.fromhex(sha256), datetime.now(UTC)
    stopped = set()
    if yes and why:
        stopped = block_file(
            session.engine, session.sealer, digest, who=get_os_account(), why=why, now=now
        )
    found = list_file_recipients(session.engine, digest, now=now)
    rows = [
        {
            "delivery_id": recipient.delivery.id,
            "package_id": recipient.package.id,
            "sign": recipient.package.sign,
            "from": recipient.package.sender,
            "to": recipient.delivery.address,
            "name": recipient.office_name,
            "system": recipient.delivery.system_id,
            "state": recipient.delivery.state.value,
            "cause": recipient.delivery.held_reason,
            "received": recipient.is_received,
            "at_peer": recipient.is_at_peer,
            "fetched_at": recipient.delivery.fetched_at,
        }
        for recipient in log_rows(session, found, get_id=lambda each: each.package.id)
    ]
    if rows:
        columns = ("sign", "from", "to", "name", "state", "fetched_at")
        print_rows(rows, as_json=as_json, columns=columns)
    received = sum(recipient.is_received for recipient in found)
    print_message(
        "deliveries containing this file: {all}; already received: {received}",
        all=len(rows),
        received=received,
    )
    if yes:
        print_message("the file is blocked; deliveries stopped: {count}", count=len(stopped))
    else:
        print_message(
            "to stop pending and future deliveries of this file, run the command again "
            "with --why and --yes"
        )
    for peer, count in Counter(r.delivery.system_id for r in found if r.is_at_peer).items():
        print_message(
            "the peer {peer} has this file (deliveries: {count}), and this axis cannot stop it "
            "there; ask its operator to run: axis attachment block {sha256}",
            peer=peer,
            count=count,
            sha256=sha256,
        )


@click.command
@_file_argument
@click.pass_obj
def unblock(session: CommandSession, sha256: str) -> None:
    """Unblock a file so that new packages containing it are not quarantined.

    Deliveries that are already in quarantine stay there until you run axis release.

    \b
    Examples:
      axis attachment unblock "Chi thi.pdf" --why "false alarm"
      axis attachment unblock 9f86d081884c7d659a2feaa0c55ad015a3bf4f1b2b0b822cd15d6c15b0f00a08
    """
    from axis.services.attachments.inspection.quarantine import unblock_file

    unblock_file(session.engine, bytes.fromhex(sha256))
    print_message(
        "the file is no longer blocked; run `axis stuck --cause quarantined` to list the "
        "deliveries that are still in quarantine"
    )


@click.command
@add_output_format_options
@click.pass_obj
def blocked(session: CommandSession, as_json: bool) -> None:
    """List the blocked files.

    \b
    Examples:
      axis attachment blocked
      axis attachment blocked --json
    """
    from axis.services.attachments.inspection.quarantine import list_blocked_files

    rows = [
        {"sha256": block.sha256.hex(), "at": block.at, "who": block.who, "why": block.why}
        for block in list_blocked_files(session.engine)
    ]
    print_rows(rows, as_json=as_json, columns=("sha256", "at", "who", "why"))
