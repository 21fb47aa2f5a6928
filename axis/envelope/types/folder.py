"""Read the files of a type from disk; the only module of this package that does file I/O."""

from __future__ import annotations

from importlib.resources import files
from pathlib import Path

from axis.envelope.types.rules import FILE
from axis.formats.bounded import read_file


def files_of(folder: Path) -> dict[str, bytes]:
    """Return the files of a type folder by their names below it, without those of systems.

    Where Notepad saved the rules as ``type.toml.txt``, they have their own name again.
    """
    paths = (path for path in sorted(folder.rglob("*")) if path.is_file())
    files = {
        path.relative_to(folder).as_posix(): read_file(path)
        for path in paths
        if not path.name.startswith((".", "__", "~$"))
        and path.name.lower() not in ("thumbs.db", "desktop.ini")
    }
    if FILE not in files and f"{FILE}.txt" in files:
        files[FILE] = files.pop(f"{FILE}.txt")
    return files


def folder_of(*parts: str) -> Path:
    """Return the folder of the types that come with the program."""
    return Path(str(files("xsd").joinpath(*parts)))
