"""Match files that are given on the command line with the attachments of a package."""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Mapping
from pathlib import Path

import click

from axis.commands.support.language import translate


def match_attachment_files(
    given: Iterable[str], names: Mapping[str, str | None]
) -> dict[str, Path]:
    """Match file arguments to a package's attachments, and return the paths by ContentId.

    An argument is either ``ID=FILE`` or a file with the same name as in the manifest.

    Args:
        given: the arguments of the command.
        names: ContentId → file name, for each attachment of the package.

    Raises:
        click.UsageError: a file does not exist, or it is not clear which attachment it is.
    """
    paths: dict[str, Path] = {}
    for text in given:
        content_id, sign, rest = text.partition("=")
        path = Path(text)
        if sign and content_id.removeprefix("cid:") in names:
            content_id, path = content_id.removeprefix("cid:"), Path(rest)
        else:
            matches = [known_id for known_id, name in names.items() if name == path.name]
            if len(matches) != 1:
                known = (
                    ", ".join(f"{known_id}={name or '?'}" for known_id, name in names.items())
                    or "none"
                )
                raise click.UsageError(
                    translate(
                        "cannot match {text} to an attachment; use ID=FILE with one of the "
                        "attachments in the manifest: {known}"
                    ).format(text=text, known=known)
                )
            content_id = matches[0]
        if not path.is_file():
            raise click.UsageError(translate("{path}: no such file").format(path=path))
        paths[content_id] = path
    return paths


def compute_file_digest(path: Path, kind: str = "sha256") -> bytes:
    """Compute the digest of a file without loading it into memory."""
    with path.open("rb") as opened:
        return hashlib.file_digest(opened, kind).digest()
