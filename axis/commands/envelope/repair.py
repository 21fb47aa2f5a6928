"""``axis envelope mend``: repair a refused package and sign it again."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.output import rows_option, say, show_refusal, show_rows
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.session import Session
from axis.commands.support.signing_key import key_options, open_signer, password_of
from axis.formats.bounded import read_package

_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("file", type=_FILE)
@click.option("--reason", help="Why it is recalled, updated or replaced, if it does not say so.")
@key_options(required=False)
@click.option(
    "--output",
    "-o",
    "out",
    cls=Renamed,
    formerly=["--out"],
    type=click.Path(path_type=Path),
    help="Write here; default: only show.",
)
@rows_option
@click.pass_obj
@click.pass_context
def mend(
    context: click.Context,
    session: Session,
    file: Path,
    reason: str | None,
    key: Path | str | None,
    cert: Path | None,
    password: str | None,
    password_file: Path | None,
    out: Path | None,
    as_json: bool,
) -> None:
    """Mend what a package was refused for, where only one repair is possible.

    Dates in another form, the old or misspelt code of an office, comments and encodings are
    repaired; what the document says, its attachments and its DocumentId are not
    changed. Every change is shown with the text before and after. Exits 1 if a fault remains.

    \b
    Examples:
      axis envelope mend refused.edxml
      axis envelope mend refused.edxml --key k.pem --certificate c.pem --output mended.edxml
    """
    from datetime import UTC, datetime

    from axis.envelope.diagnosis import diagnose
    from axis.envelope.limits import Limits
    from axis.services.packages.repair import known_directory, mend_package
    from axis.trust.sign import sign_again

    if out is not None and key is None:
        raise click.UsageError(
            "a mended package must be signed again: give --key and --certificate"
        )
    settings = session.settings
    directory = known_directory(settings)
    if directory is None:
        say("no directory here: codes of offices are not checked")
    body = read_package(file, settings.limits.package_bytes)
    repaired = mend_package(body, directory, settings, now=datetime.now(UTC), reason=reason)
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
        show_rows(rows, as_json=as_json, columns=("line", "element", "before", "after"))
    else:
        say("{file}: nothing can be mended safely", file=file)
    faults = diagnose(repaired.body, Limits(package_bytes=settings.limits.package_bytes))
    for fault in faults:
        show_refusal(fault, session.lang)
    if faults:
        context.exit(1)
    if out is not None and key is not None and rows:
        signer = open_signer(key, cert, password_of(password, password_file))
        out.write_bytes(sign_again(repaired.body, signer))
        say(
            "{out}: signed by {subject}; send it with axis send",
            out=out,
            subject=signer.certificate.subject,
        )
