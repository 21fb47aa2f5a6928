"""Resolve references to the manual, such as ``docs/operate/backup.md``, for this installation."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

SOURCE_FOLDER: Final = Path(__file__).parents[1]
INSTALLED_MANUAL: Final = Path("/usr/share/doc/axis/html")
MANUAL_REFERENCE: Final = re.compile(r"(?<![\w/.-])docs/([\w/.-]+\.\w+)(#[\w-]+)?")


def resolve_manual_references(text: str) -> str:
    """Replace each reference with a page of the checkout, the package or the release's manual."""
    return MANUAL_REFERENCE.sub(_resolve_reference, text)


def _resolve_reference(match: re.Match[str]) -> str:
    page = re.sub(r"\.md$", ".html", match[1]) + (match[2] or "")
    if (SOURCE_FOLDER / "mkdocs.yml").exists():
        is_generated = not (SOURCE_FOLDER / "docs" / match[1]).exists()
        return f"var/site/{page} (`./run docs`)" if is_generated else match[0]
    return f"{INSTALLED_MANUAL if INSTALLED_MANUAL.is_dir() else 'axis-manual'}/{page}"
