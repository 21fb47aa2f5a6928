"""Read the files of a message type from disk."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

from axis.envelope.types.rules import RULES_FILENAME
from axis.formats.bounded import read_file


def read_type_files(folder: Path) -> dict[str, bytes]:
    """Read the files that define a message type, keyed by relative path.

    Hidden files and system files are skipped.

    A rule file that Notepad saved as ``type.toml.txt`` is returned as ``type.toml``.
    """
    paths = (path for path in sorted(folder.rglob("*")) if path.is_file())
    files = {
        path.relative_to(folder).as_posix(): read_file(path)
        for path in paths
        if not path.name.startswith((".", "__", "~$"))
        and path.name.lower() not in ("thumbs.db", "desktop.ini")
    }
    if RULES_FILENAME not in files and f"{RULES_FILENAME}.txt" in files:
        files[RULES_FILENAME] = files.pop(f"{RULES_FILENAME}.txt")
    return files


def get_bundled_type_folder(*parts: str) -> Path:
    """Return the path to the folder of a bundled message type."""
    return Path(str(files("xsd").joinpath(*parts)))
