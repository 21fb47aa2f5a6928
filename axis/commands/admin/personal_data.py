"""``axis admin personal-data``: report the data stored about a person.

The report includes the purpose and the retention period of each kind of data.
"""

from __future__ import annotations

import click

from axis.commands.support.language import translate
from axis.commands.support.output import add_output_format_options, print_message, print_rows
from axis.commands.support.session import CommandSession


@click.command("personal-data")
@click.argument("words", metavar="NAME…", nargs=-1, required=True)
@click.option("--account", help="Include this account's details and actions.")
@click.option("--email", help="Include records that list this email address as a contact.")
@click.option(
    "--skip-contents",
    is_flag=True,
    help="Do not read the stored packages. This is faster, but omits the signers and officials "
    "that they name.",
)
@add_output_format_options
@click.pass_obj
def personal_data(
    session: CommandSession,
    words: tuple[str, ...],
    account: str | None,
    email: str | None,
    skip_contents: bool,
    as_json: bool,
) -> None:
    """Report the personal data stored about a person.

    The report gives the purpose and retention period of each kind of data. To find signers and
    responsible officials, the command reads every stored package.

    Use it to answer data subject requests under Law 91/2025/QH15 and Decree 356/2025/NĐ-CP. Add
    --lang vi for a report in Vietnamese. Several people may have the same name, so check the
    matching documents with `axis search NAME`. The text of documents is not searched, because it
    belongs to the issuing offices.

    \b
    Examples:
      axis admin personal-data nguyen van an --why "đơn 12/2026"
      axis --lang vi admin personal-data "Nguyễn Văn An" --account an --email an@tinh.gov.vn --csv
    """
    from axis.services.accounts.personal_data import summarize_personal_data

    found = summarize_personal_data(
        session.engine,
        session.sealer,
        session.settings.retention,
        name=" ".join(words),
        account=account,
        email=email,
        lang=session.lang,
        in_contents=None if skip_contents else _search_contents(session, " ".join(words)),
    )
    rows = [
        {"what": held.what, "records": held.records, "purpose": held.why, "kept": held.kept}
        for held in found
    ]
    print_rows(rows, as_json=as_json, columns=("what", "records", "purpose", "kept"))
    print_message(
        "the text of documents was not searched; contact the issuing offices about "
        "personal data in it"
    )


def _search_contents(session: CommandSession, name: str) -> dict[str, int]:
    from axis.commands.support.ledger_files import show_progress_bar
    from axis.envelope.limits import PackageLimits
    from axis.services.accounts.named_officials import count_named_officials
    from axis.services.installation.resources import open_body_store

    settings = session.settings
    limits = PackageLimits(package_bytes=settings.limits.package_bytes)
    with show_progress_bar(translate("Reading packages")) as progress:
        return count_named_officials(
            session.engine, open_body_store(settings), name, limits=limits, progress=progress
        )
