"""Helpers for the ledger commands that open log files and read verifier keys."""

from __future__ import annotations

import os
import re
import sys
import unicodedata
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import get_current_language, translate
from axis.commands.support.output import (
    format_table_cell,
    print_json_object,
    print_table,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession
from axis.errors import AxisError

if TYPE_CHECKING:
    from sqlalchemy import Engine

    from axis.ledger.checkpoint import Checkpoint
    from axis.ledger.gap import GapStatement
    from axis.ledger.note import VerifierKey
    from axis.services.ledger.tilesource import TileSource

log_year_option = click.option(
    "--log", type=int, help="Number of the log, usually its year. Default: the latest log."
)
period_log_option = click.option(
    "--log",
    type=int,
    help="Number of the log, usually its year. Default: the last log in the year of --until.",
)
verifier_key_option = click.option(
    "--key",
    help="Verifier key of the ledger, or a file that contains the key; default: this "
    "installation's key.",
)
witness_option = click.option(
    "--witness",
    "witnesses",
    multiple=True,
    help="Public key of a witness, or a file of witness keys. Can be repeated.",
)
tsa_roots_option = click.option(
    "--tsa-roots",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="PEM file with the trust anchors for verifying timestamps.",
)
required_reason_option = click.option(
    "--why", required=True, help="Reason for the action, which is recorded in the ledger."
)
output_folder_option = click.option(
    "--output",
    "-o",
    "folder",
    cls=RenamedOption,
    formerly=["--to"],
    type=click.Path(file_okay=False, path_type=Path),
    default=".",
    help="Output folder; default: the current folder.",
)
log_source_option = click.option(
    "--source",
    help="Folder, ZIP file or URL of the ledger. Default: this installation's ledger.",
)


def open_ledger_log(
    session: CommandSession, log: int | None, tiles: str | None, key: str | None
) -> tuple[TileSource, VerifierKey, str, Checkpoint]:
    """Open a ledger log and verify its latest checkpoint.

    Return the tile source, the verifier key, the signed note and the verified checkpoint.
    """
    from axis.ledger.checkpoint import verify_checkpoint
    from axis.ledger.logs import parse_log_number
    from axis.services.ledger.log_tiles import open_log_tiles
    from axis.services.ledger.tilesource import open_copied_logs

    if tiles is not None and key is None:
        raise click.UsageError(translate("--key is required to read a ledger from another source"))
    year = log or 0
    source: TileSource
    if tiles is None:
        year = resolve_log_year(session.engine, log)
        source = open_log_tiles(session.engine, session.settings, year)
    else:
        logs = open_copied_logs(tiles, session.find_proxy(tiles))
        source = logs.get(year) or next(iter(logs.values()))
    vkey = load_verifier_key(key) if key is not None else get_local_verifier_key(session, year)
    note = source.read_checkpoint()
    if note is None and tiles is not None:
        raise AxisError("ledger.not-published", source=tiles)
    if note is None:
        raise AxisError("ledger.no-checkpoint", log=year)
    vkey = vkey.for_note(note).follow(note)
    checkpoint = verify_checkpoint(note, vkey).checkpoint
    if tiles is not None and log not in (None, parse_log_number(checkpoint.origin)):
        raise AxisError("ledger.log-not-in-source", source=tiles, log=log)
    return source, vkey, note, checkpoint


def resolve_log_year(engine: Engine, log: int | None) -> int:
    """Return the year of the requested ledger log, defaulting to the latest log."""
    from axis.services.ledger import checkpoints

    return checkpoints.get_latest_log(engine) if log is None else log


def get_local_verifier_key(session: CommandSession, log: int) -> VerifierKey:
    """Return the verifier key of this installation's ledger log."""
    from axis.services.ledger.signing import load_ledger_key

    return load_ledger_key(session.engine, session.settings, log)


def load_verifier_key(key: str) -> VerifierKey:
    """Load a verifier key that is given as a string or as a file path."""
    from axis.ledger.note import parse_verifier_key

    return parse_verifier_key(_read_key_text(key))


def load_key_or_fingerprint(key: str) -> VerifierKey | frozenset[str]:
    """Return the verifier key in a text or a file, or else the readings of its one fingerprint.

    A number beside the fingerprint can pass for a group of it, so there may be several readings.
    The verifier pages follow the same rule in ``ledger.js``.

    Raises:
        AxisError: ``audit.no-fingerprint``: there is no key, and no fingerprint or several.
    """
    from axis.ledger.note import parse_verifier_key

    text = _read_key_text(key)
    if found := re.search(r"[^\s+\"'“‘(]+\+[0-9a-f]{8}\+[A-Za-z0-9+/]{44}", text):
        return parse_verifier_key(found[0]).follow(text)
    visible = "".join(each for each in text if unicodedata.category(each) != "Cf")
    words = re.sub(r"[\W_]+", " ", unicodedata.normalize("NFKC", visible)).upper()
    digits = r"\b(?:[0-9A-F] ?){63}[0-9A-F]\b"
    if len({each.replace(" ", "") for each in re.findall(digits, words)}) != 1:
        raise AxisError("audit.no-fingerprint")
    return frozenset(each.replace(" ", "") for each in re.findall(f"(?=({digits}))", words))


def load_verifier_keys(keys: str) -> list[VerifierKey]:
    """Load verifier keys from a string or a file.

    A file contains one key per line.
    """
    from axis.ledger.handover import is_handover_line
    from axis.ledger.note import parse_verifier_key

    text = _read_key_text(keys)
    lines = [line for line in text.splitlines() if line.strip() and not line.startswith("#")]
    lines = [line for line in lines if not is_handover_line(line)]
    return [parse_verifier_key(line).follow(text) for line in lines or [keys]]


def _read_key_text(key: str) -> str:
    """Return the contents of a key file, or the argument itself if it is not a file."""
    from axis.formats.bounded import read_file
    from axis.ledger.saved_text import restore_saved_text

    # Unlike Path.is_file, this accepts a key with handovers, which is too long for a file name.
    return restore_saved_text(read_file(Path(key)) if os.path.isfile(key) else key)  # noqa: PTH113


def print_fields(row: dict[str, object], *, as_json: bool) -> None:
    """Print one object, as JSON or as a table of its fields."""
    if as_json:
        print_json_object(row)
    else:
        print_table(
            ("", ""),
            [
                (translate(name.replace("_", " ")), format_table_cell(name, value).rstrip("\n"))
                for name, value in row.items()
            ],
        )


def print_gap(gap: GapStatement) -> None:
    """Print a gap of the ledger on stderr."""
    click.echo(gap.describe().in_language(get_current_language()), err=True)


@contextmanager
def show_progress_bar(
    title: str, *, is_hidden: bool = False
) -> Iterator[Callable[[int, int], None]]:
    """Show a progress bar on stderr while the block runs, if stderr is a terminal."""
    is_hidden = is_hidden or not sys.stderr.isatty()
    with click.progressbar(length=1, label=title, file=sys.stderr, hidden=is_hidden) as bar:

        def show(done: int, size: int) -> None:
            # click counts steps towards a fixed length, but our work can grow or start again.
            bar.length, bar.pos, bar.finished = size, done - 1, False
            bar.update(1)

        yield show
