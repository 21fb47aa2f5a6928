"""``axis ledger``: show the entries of the ledger and check them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    format_table_cell,
    json_option,
    print_at_end,
    print_json_object,
    print_rows,
    print_table,
)
from axis.commands.support.selection import parse_entry_reference
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.ledger.entry import StoredLedgerEntry


@click.command("list")
@click.option(
    "--log", type=int, help="Number of the log, usually its year. Default: the latest log."
)
@click.option(
    "--from", "start", type=click.IntRange(min=0), help="Index of the first entry to show."
)
@add_limit_option(50, "Maximum number of entries, or 0 for all.")
@add_output_format_options
@click.pass_obj
def list_entries(
    session: CommandSession, log: int | None, start: int | None, limit: int | None, as_json: bool
) -> None:
    """List ledger entries in index order.

    Without --from, the most recent entries are shown.

    \b
    Examples:
      axis ledger list --limit 20
      axis ledger list --from 0 --limit 1000 --json
    """
    from axis.services.ledger import entries

    size = entries.count_entries(session.engine, log)
    found = entries.list_entries(session.engine, log=log, start=start, limit=limit or size)
    if limit is not None and limit < size - (start or 0):
        text = translate("showing {count} of {total} entries; use --limit 0 to get all of them")
        print_at_end(text.format(count=limit, total=size - (start or 0)))
    print_rows(
        map(build_entry_row, log_rows(session, found, get_id=lambda entry: entry.package_id)),
        as_json=as_json,
        columns=("index", "time", "event", "doc", "from", "to", "reason", "status", "id"),
        spare=("id", "status", "reason", "from"),
    )


@click.command
@click.argument("entry", metavar="NAME")
@click.option(
    "--log", type=int, help="Number of the log, usually its year. Default: the latest log."
)
@json_option
@click.pass_obj
def show(session: CommandSession, entry: str, log: int | None, as_json: bool) -> None:
    """Show a ledger entry by its index or ID.

    The output includes the original values of the fields that the ledger stores as hash
    commitments.

    \b
    Examples:
      axis ledger show 1234
      axis ledger show 5f0c1b0a-5f0e-8c3a-9d60-6a7d2f1c9b11 --json
    """
    from axis.services.ledger.entries import find_entry

    found = find_entry(session.engine, parse_entry_reference(entry), log=log)
    row = build_entry_row(found) | {"leaf": found.leaf.decode()}
    if as_json:
        print_json_object(row)
    else:
        cells = (
            (translate(key.replace("_", " ")), format_table_cell(key, row[key])) for key in row
        )
        print_table(("field", "value"), cells)


def build_entry_row(entry: StoredLedgerEntry) -> dict[str, object]:
    """Convert a ledger entry to a table row.

    The row includes the values behind the entry's hash commitments.

    Raises:
        AxisError: ``ledger.opening-mismatch``: the record was changed.
        AxisError: ``ledger.entry-malformed``: the record was changed.
    """
    from axis.ledger.entry import parse_leaf
    from axis.ledger.opening import verify_entry_opening

    leaf = parse_leaf(entry.leaf)
    opened: Mapping[str, str] = verify_entry_opening(entry.leaf, entry.salt, entry.opening)
    return {
        "log": entry.log,
        "index": entry.leaf_index,
        "time": leaf.time,
        "event": leaf.event.rsplit("/", 1)[-1].rsplit(":", 1)[-1],
        "id": leaf.id,
        **dict(
            _omit_unset_fields(
                ("prev", leaf.prev), ("reason", leaf.reason), ("status", leaf.status)
            )
        ),
        **dict(_omit_unset_fields(("weak", leaf.weak))),
        **opened,
        "leaf_hash": entry.leaf_hash.hex(),
    }


def _omit_unset_fields(*fields: tuple[str, object]) -> Iterator[tuple[str, object]]:
    from msgspec import UNSET

    return ((name, value) for name, value in fields if value is not UNSET)
