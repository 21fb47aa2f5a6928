"""``axis envelope mend``: repair a refused package and sign it again."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    print_message,
    print_refusal,
    print_rows,
)
from axis.commands.support.renamed_options import renamed_output_option
from axis.commands.support.session import CommandSession
from axis.commands.support.signing_key import (
    add_signing_key_options,
    create_signer_from_options,
    resolve_password,
)
from axis.durable import write_output_file
from axis.formats.bounded import read_package

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("file", type=_EXISTING_FILE_TYPE)
@click.option(
    "--reason",
    help="Reason for the recall, update or replacement, if the package does not include one.",
)
@add_signing_key_options(required=False)
@renamed_output_option(
    type=click.Path(path_type=Path),
    help="File to write the repaired package to. Without this option, the changes are only "
    "displayed.",
)
@add_output_format_options
@click.pass_obj
@click.pass_context
def mend(
    context: click.Context,
    session: CommandSession,
    file: Path,
    reason: str | None,
    key: Path | str | None,
    cert: Path | None,
    password: str | None,
    password_file: Path | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Repair errors in a refused package that have an unambiguous fix.

    The command fixes date formats, outdated or misspelt office codes, XML comments and character
    encodings. It does not change the document's text, attachments or DocumentId. Each change is
    shown with the old and new text. The exit code is 1 if any error remains.

    \b
    Examples:
      axis envelope mend refused.edxml
      axis envelope mend refused.edxml --key k.pem --certificate c.pem --output mended.edxml
    """
    from datetime import UTC, datetime

    from axis.envelope.diagnosis import diagnose_package
    from axis.envelope.limits import PackageLimits
    from axis.services.packages.repair import find_local_directory, repair_package
    from axis.trust.sign import sign_modified_package

    if out is not None and key is None:
        raise click.UsageError(
            translate("a repaired package must be signed again; specify --key and --certificate")
        )
    settings = session.settings
    directory = find_local_directory(settings)
    if directory is None:
        print_message(
            "the office directory is not available on this machine, so office codes are not checked"
        )
    body = read_package(file, settings.limits.package_bytes)
    repaired = repair_package(body, directory, settings, now=datetime.now(UTC), reason=reason)
    rows = [
        {
            "line": repair.place.line if repair.place else None,
            "xpath": repair.place.xpath if repair.place else None,
            "element": (repair.place.xpath or "").rpartition("/")[2] if repair.place else None,
            "before": repair.before,
            "after": repair.after,
        }
        for repair in repaired.repairs
    ]
    if rows:
        print_rows(rows, as_json=as_json, columns=("line", "element", "before", "after"))
    else:
        print_message("{file}: no errors can be repaired safely", file=file)
    faults = diagnose_package(
        repaired.body, PackageLimits(package_bytes=settings.limits.package_bytes)
    )
    for fault in faults:
        print_refusal(fault, session.lang)
    if faults:
        context.exit(1)
    if out is not None and key is not None and rows:
        signer = create_signer_from_options(key, cert, resolve_password(password, password_file))
        write_output_file(out, sign_modified_package(repaired.body, signer))
        print_message(
            "{out}: signed by {subject}; submit it with `axis send`",
            out=out,
            subject=signer.certificate.subject,
        )
