"""Choose the format of an output file from ``--format`` or from the file's extension."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path, PurePath
from typing import Final

import click

from axis.commands.support.language import translate

#: The formats that an extension can also stand for, apart from the format of the same name.
_EXTENSION_ALIASES: Final = {
    "htm": ("html",),
    "jsonl": ("json",),
    "ndjson": ("jsonl", "json"),
    "txt": ("csv",),
}
ROW_FILE_FORMATS: Final = ("csv", "json", "xlsx")

row_file_option = click.option(
    "--output",
    "-o",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write the rows to this file. Its extension selects the format: .csv, .jsonl or .xlsx.",
)
row_format_option = click.option(
    "--format",
    "form",
    type=click.Choice(ROW_FILE_FORMATS),
    help="Format of the file. Default: the format that matches the file's extension.",
)


def choose_file_format(
    path: PurePath, formats: Sequence[str], *, given: str | None = None, default: str | None = None
) -> str:
    """Return the format in which a command writes a file.

    Args:
        path: the output file.
        formats: the formats that the command can write, named by their extension.
        given: the value of ``--format``, which takes precedence over the extension.
        default: the format of a file without an extension.

    Raises:
        click.UsageError: the extension is not one of the formats.
    """
    if given is not None:
        return given
    extension = path.suffix.removeprefix(".").lower()
    if not extension and default is not None:
        return default
    for form in (extension, *_EXTENSION_ALIASES.get(extension, ())):
        if form in formats:
            return form
    raise click.UsageError(
        translate(
            "cannot infer the format from the file name {name}; use one of the extensions "
            "{extensions}, or specify --format"
        ).format(name=path.name, extensions=", ".join(f".{form}" for form in formats))
    )
