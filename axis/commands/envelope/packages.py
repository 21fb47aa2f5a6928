"""``axis envelope new|show|lint``: create, show and validate packages offline."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.bilingual import localize
from axis.commands.support.output import (
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_refusal,
    print_result,
    print_table,
)
from axis.commands.support.renamed_options import RenamedOption, renamed_output_option
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file
from axis.formats.bounded import read_files, read_package

if TYPE_CHECKING:
    from axis.envelope.limits import PackageLimits
    from axis.envelope.remarks import LintWarning
    from axis.errors import Refusal
    from axis.formats.form_text import Repair

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.option(
    "--form",
    "form_file",
    type=_EXISTING_FILE_TYPE,
    help="TOML or JSON file with the package's fields. Command-line options override its values.",
)
@click.option(
    "--type",
    type=click.Choice(["new", "recall", "update", "replace", "status"]),
    help="Type of package to create. Default: new.",
)
@click.option("--from", "sender", metavar="CODE", help="Code of the sending office.")
@click.option(
    "--to",
    "recipients",
    metavar="CODE",
    multiple=True,
    help="Code of a recipient office. Can be repeated.",
)
@click.option("--number", help="Serial part of the document number, such as 7816.")
@click.option("--notation", help="Notation part of the document number, such as VPCP-TTĐT.")
@click.option("--subject", help="Subject of the document.")
@click.option("--signer", help="Full name of the document's signer.")
@click.option("--date", metavar="YYYY/MM/DD", help="Date of issue. Default: today.")
@click.option("--due", "due_date", metavar="YYYY/MM/DD", help="Due date for a reply.")
@click.option("--place", help="Place of issue.")
@click.option(
    "--priority",
    type=click.IntRange(0, 4),
    help="Priority: 0 normal, 1 urgent, 2 very urgent, 3 express, 4 express with a set delivery "
    "time.",
)
@click.option("--reason", help="Reason for the recall, update or replacement.")
@click.option(
    "--about", metavar="DOCUMENT_ID", help="ID of the earlier document that this package refers to."
)
@click.option(
    "--about-office",
    metavar="CODE",
    help="Code of the office that sent the document given in --about.",
)
@click.option(
    "--status",
    "status_code",
    metavar="CODE",
    help="Status code for --type status: 01 to 06, 13, 15 or 16.",
)
@click.option("--description", help="Free-text description of the status, for --type status.")
@click.option(
    "--attachment",
    "files",
    cls=RenamedOption,
    formerly=["--attach"],
    type=_EXISTING_FILE_TYPE,
    multiple=True,
    help="File to attach. Can be repeated.",
)
@click.option(
    "--order",
    type=click.Choice(["standard", "dotnet", "java"]),
    default="standard",
    help='Compatibility profile that determines the element order and whether IDs have a "cid:" '
    "prefix.",
)
@renamed_output_option(
    type=click.Path(path_type=Path),
    help="Output file. Default: standard output.",
)
@click.pass_obj
def new(
    session: CommandSession,
    /,
    form_file: Path | None,
    recipients: tuple[str, ...],
    about: str | None,
    about_office: str | None,
    files: tuple[Path, ...],
    order: str,
    out: Path | None,
    **options: str | int | None,
) -> None:
    """Create an unsigned package.

    The package's fields are taken from a form file or from the options. Use --attachment to attach
    files.

    \b
    Examples:
      axis envelope new --form directive.toml --attachment 7816.pdf --output directive.edxml
      axis envelope new --type status --from H41 --about-office G22 --about ID --status 03
    """
    from datetime import UTC, datetime

    from axis.envelope.composing import FileToAttach, compose_package
    from axis.envelope.form import describe_repairs, parse_form
    from axis.envelope.writer import SdkProfile
    from axis.formats.forms import read_form_bytes

    given: dict[str, object] = {key: value for key, value in options.items() if value is not None}
    if recipients:
        given["recipients"] = list(recipients)
    if about or about_office:
        named = {"document_id": about, "organ_id": about_office}
        given["about"] = [{key: value for key, value in named.items() if value}]
    text = read_form_bytes(form_file) if form_file else b""
    repairs: list[Repair] = []
    form = parse_form(text, given, source=str(form_file or "axis envelope new"), repairs=repairs)
    for warning in describe_repairs(repairs):
        print_refusal(warning.refusal, session.lang)
    contents = read_files(files, _get_package_limits(session).package_bytes)
    attached = [FileToAttach(file.name, data) for file, data in zip(files, contents, strict=True)]
    limits, now = _get_package_limits(session), datetime.now(UTC)
    body = compose_package(form, attached, limits, now=now, order=SdkProfile(order))
    if out is None:
        sys.stdout.buffer.write(body)
    else:
        write_output_file(out, body)
        print_message("{out}: {body} bytes", out=out, body=len(body))


@click.command
@click.argument("file", type=_EXISTING_FILE_TYPE)
@json_option
@click.pass_obj
def show(session: CommandSession, file: Path, as_json: bool) -> None:
    """Show the fields of a package without verifying its signature.

    \b
    Examples:
      axis envelope show directive.edxml
      axis envelope show directive.edxml --json
    """
    import hashlib

    from axis.commands.envelope.fields import list_envelope_fields, serialize_envelope
    from axis.envelope.package import parse_package
    from axis.envelope.types.registry import load_bundled_types

    limits = _get_package_limits(session)
    body = read_package(file, limits.package_bytes)
    package = parse_package(body, limits, types=load_bundled_types())
    if as_json:
        digest = hashlib.sha256(body).hexdigest()
        described = {"file": str(file), "sha256": digest, "size_bytes": len(body)}
        print_json_object(described | serialize_envelope(package.envelope))
        return
    head = [
        text.in_language(session.lang)
        for text in (localize("field"), localize("value", context="command output"))
    ]
    print_table(head, list_envelope_fields(package.envelope, session.lang))


@click.command
@click.argument("files", type=_EXISTING_FILE_TYPE, nargs=-1, required=True)
@json_option
@click.pass_obj
@click.pass_context
def lint(
    context: click.Context, session: CommandSession, files: tuple[Path, ...], as_json: bool
) -> None:
    """Check packages for errors and compatibility problems.

    The command reports every error, and warns about valid constructs that are known to cause
    failures in other systems.

    \b
    Examples:
      axis envelope lint directive.edxml
      axis envelope lint *.edxml --json
    """
    from axis.envelope.diagnosis import diagnose_package
    from axis.envelope.lint import lint_package
    from axis.envelope.types.registry import load_bundled_types
    from axis.errors import AxisError, FaultCategory

    refused = False
    limits, types = _get_package_limits(session), load_bundled_types()
    for file in files:
        body = None
        try:
            body = read_package(file, limits.package_bytes)
            remarks = lint_package(body, limits, types=types)
        except AxisError as error:
            if error.fault is not FaultCategory.INPUT:
                raise
            refused = True
            refusals = [] if body is None else diagnose_package(body, limits)
            for refusal in refusals or [error.refusal]:
                _print_lint_error(file, refusal, session, as_json)
            continue
        for remark in remarks:
            _print_lint_warning(file, remark, session, as_json)
        if not remarks and not as_json:
            print_result("{file}: no problems found", file=file)
    if refused:
        context.exit(1)


def _get_package_limits(session: CommandSession) -> PackageLimits:
    from axis.envelope.limits import PackageLimits

    return PackageLimits(package_bytes=session.settings.limits.package_bytes)


def _print_lint_error(file: Path, refusal: Refusal, session: CommandSession, as_json: bool) -> None:
    if not as_json:
        print_message(f"{file}:")
        print_refusal(refusal, session.lang)
        return
    place = refusal.place
    print_json_object(
        {
            "file": str(file),
            "level": "refused",
            "code": refusal.code,
            "text": refusal.text(session.lang),
            "hint": refusal.hint(session.lang),
            "xpath": place.xpath if place else None,
            "line": place.line if place else None,
            "rule": refusal.facts.get("rule"),
            "expected": refusal.facts.get("expected"),
            "got": refusal.facts.get("got"),
        }
    )


def _print_lint_warning(
    file: Path, remark: LintWarning, session: CommandSession, as_json: bool
) -> None:
    place = remark.place
    line = place.line if place else None
    if not as_json:
        where = f"{file}:{line}" if line else str(file)
        print_line(f"{where}: {remark.code}: {remark.text(session.lang)}")
        return
    print_json_object(
        {
            "file": str(file),
            "level": "warning",
            "code": remark.code,
            "text": remark.text(session.lang),
            "xpath": place.xpath if place else None,
            "line": line,
        }
    )
