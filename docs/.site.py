"""MkDocs hooks that add the pages outside docs/, the generated reference and the decisions."""

from __future__ import annotations

import re
import sys
from pathlib import Path
from posixpath import dirname, normpath, relpath
from typing import Any

from mkdocs.structure.files import File, Files

CHECKOUT = Path(__file__).parent.parent
#: Pages outside docs/, and their paths on the site.
OUTSIDE = {
    "README.md": "project/readme.md",
    "ARCHITECTURE.md": "project/architecture.md",
    "CHANGELOG.md": "project/changelog.md",
    "CONTRIBUTING.md": "project/contributing.md",
    "SECURITY.md": "project/security.md",
    "certs/README.md": "project/certificates.md",
    "clients/dotnet/README.md": "project/dotnet.md",
    "clients/java/README.md": "project/java.md",
    "clients/javascript/README.md": "project/javascript.md",
    "clients/php/README.md": "project/php.md",
    "clients/python/README.md": "project/python.md",
    "examples/README.md": "project/examples.md",
    "xsd/README.md": "project/schemas.md",
}
#: Source files, and the generated pages that links to them lead to on the site.
SOURCES = {
    "axis/commands": "commands.md",
    "axis/delivery/transport/causes.py": "states.md",
    "axis/delivery/transport/states.py": "states.md",
    "axis/envelope/limits.py": "limits.md",
    "axis/errors.toml": "errors.md",
    "axis/metrics.py": "metrics.md",
    "axis/operations/doctor/checks.py": "checks.md",
    "axis/sections.py": "settings.md",
    "axis/services/reports/columns.py": "columns.md",
}
HOME = '<meta http-equiv="refresh" content="0; url=project/readme.html">\n'


def on_config(config: Any) -> Any:
    """Put every decision into the navigation."""
    decisions = sorted((CHECKOUT / "docs" / "adr").glob("[0-9]*.md"))
    config.nav.append({"Design decisions": [f"adr/{path.name}" for path in decisions]})
    return config


def on_files(files: Files, config: Any) -> Files:
    """Add the pages outside docs/, the reference and the home page."""
    sys.path.insert(0, str(CHECKOUT))
    from tests.project.pages import REFERENCE

    for source, place in OUTSIDE.items():
        text = (CHECKOUT / source).read_text(encoding="utf-8")
        files.append(File.generated(config, place, content=text))
    for name, page in REFERENCE.items():
        files.append(File.generated(config, name, content=page()))
    files.append(File.generated(config, "index.html", content=HOME))
    return files


def on_page_markdown(markdown: str, page: Any, **_: Any) -> str:
    """Rewrite relative links so that they point to the pages of the site."""
    place = page.file.src_uri
    source = next((name for name, to in OUTSIDE.items() if to == place), f"docs/{place}")

    def rewrite_link(match: re.Match[str]) -> str:
        target, hash_, anchor = match[2].partition("#")
        if not target or re.match(r"[a-z]+:", target):
            return match[0]
        path = normpath(f"{dirname(source)}/{target}".lstrip("/"))
        if path in OUTSIDE or path in SOURCES:
            to = (OUTSIDE | SOURCES)[path]
        elif path == "docs/adr":
            to = "adr/0000-template.md"
        elif path.startswith("docs/"):
            to = path.removeprefix("docs/")  # MkDocs reports it if it is broken
        elif (CHECKOUT / path).exists():
            return f"{match[1]} (`{path}`)"  # in the checkout, not on the site
        else:
            return match[0]
        return f"[{match[1]}]({relpath(to, dirname(place) or '.')}{hash_}{anchor})"

    return re.sub(r"\[([^\]\[]*)\]\(([^)\s]+)\)", rewrite_link, markdown)
