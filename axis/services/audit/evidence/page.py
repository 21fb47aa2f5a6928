"""Assemble the page of an evidence file from its code, its statement and the embedded files.

The page's script hashes the document as the browser serialises it. The markup here and in
``assets/body.html`` must therefore be in exactly that form: lower-case tags, double quotes, no
character references, and no text outside the head and the body.
"""

from __future__ import annotations

import hashlib
import zlib
from base64 import b64encode
from collections.abc import Mapping, Sequence
from functools import cache
from importlib.resources import files
from typing import Final

import msgspec

from axis.errors import AxisError
from axis.services.audit.evidence.container import PAGE_PATH
from axis.services.audit.evidence.statement import EvidenceStatement
from axis.structs import prepare_struct_type

_SCRIPTS: Final = (
    "sha256.js",
    "ledger.js",
    "zip.js",
    "dom.js",
    "evidence.js",
    "files.js",
    "texts.js",
    "view.js",
    "outcome.js",
    "main.js",
)
_STATEMENT_TAG: Final = b'<script type="application/json" id="statement">'
_FILES_TAG: Final = b'<script type="application/gzip" id="files">'
_END_TAG: Final = b"</script>"
_GZIP_FORMAT: Final = 31


class EmbeddedFiles:
    """The compressed copies of the files that the page verifies without being given the container.

    Each file is stored as its name and its size on one line each, followed by its content.
    """

    def __init__(self) -> None:
        """Start an empty gzip stream."""
        self._compressor = zlib.compressobj(zlib.Z_BEST_SPEED, wbits=_GZIP_FORMAT)
        self._compressed = bytearray()

    def add(self, name: str, content: bytes) -> None:
        """Add a file under its name in the container."""
        self._compressed += self._compressor.compress(
            f"{name}\n{len(content)}\n".encode() + content
        )

    def finish(self, digests: Mapping[str, bytes]) -> bytes:
        """Add the digests of the container's files, and return the stream in Base64."""
        self.add("digests", msgspec.json.encode({name: d.hex() for name, d in digests.items()}))
        return b64encode(self._compressed + self._compressor.flush())


def render_page(statement: EvidenceStatement, embedded: bytes) -> bytes:
    """Return the page without its signature. ``embedded`` is from :meth:`EmbeddedFiles.finish`."""
    # Without "<", no text of a user can end the element or start a comment in it.
    data = msgspec.json.encode(statement).replace(b"<", rb"\u003c")
    head, body = _render_fixed_parts()
    return b"".join((head, _STATEMENT_TAG, data, _END_TAG, _FILES_TAG, embedded, _END_TAG, body))


def parse_statement(page: bytes) -> EvidenceStatement:
    """Return the statement of a page. The caller must have verified the page's signature.

    Raises:
        AxisError: ``evidence.container-malformed``: the page has no readable statement.
    """
    start = page.find(_STATEMENT_TAG) + len(_STATEMENT_TAG)
    try:
        return msgspec.json.decode(
            page[start : page.find(_END_TAG, start)], type=prepare_struct_type(EvidenceStatement)
        )
    except msgspec.DecodeError as error:
        raise AxisError(
            "evidence.container-malformed", reason=f"the statement in {PAGE_PATH} is unreadable"
        ) from error


@cache
def _render_fixed_parts() -> tuple[bytes, bytes]:
    scripts = list(map(read_asset, _SCRIPTS))
    return render_fixed_parts("Gói chứng cứ · Evidence file", scripts, read_asset("body.html"))


def render_fixed_parts(title: str, scripts: Sequence[str], body: str) -> tuple[bytes, bytes]:
    """Return the open head of an offline page that runs only these scripts, and the rest."""
    style, script = read_asset("page.css"), '"use strict";\n' + "\n".join(scripts)
    policy = (
        f"default-src 'none'; script-src {_format_hash_source(script)}; "
        f"style-src {_format_hash_source(style)}; base-uri 'none'; form-action 'none'"
    )
    head = (
        '<!DOCTYPE html><html lang="vi"><head><meta charset="utf-8">\n'
        f'<meta http-equiv="Content-Security-Policy" content="{policy}">\n'
        '<meta name="viewport" content="width=device-width, initial-scale=1">\n'
        f"<title>{title}</title>\n"
        f"<style>{style}</style>\n<script>{script}</script>\n"
    )
    return head.encode(), f"</head><body>{body}</body></html>".encode()


def read_asset(name: str, package: str = __package__) -> str:
    """Return a script, a style sheet or some markup of a page."""
    return (files(package) / "assets" / name).read_text(encoding="utf-8")


def _format_hash_source(text: str) -> str:
    return f"'sha256-{b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"
