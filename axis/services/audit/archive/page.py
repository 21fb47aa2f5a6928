"""Render the page that verifies an audit file in a browser."""

from __future__ import annotations

from typing import Final

import msgspec

from axis.errors import load_error_catalogue
from axis.services.audit.archive.layout import (
    OPENED_COLUMNS,
    REMEMBERED_ACCEPTANCES,
    SHARED_COLUMNS,
    TABLES,
    AuditManifest,
)
from axis.services.audit.evidence.page import read_asset, render_fixed_parts
from axis.services.audit.selection import FILTER_LABELS
from axis.services.audit.texts import TEXTS

_SHARED_SCRIPTS: Final = ("sha256.js", "ledger.js", "zip.js", "dom.js")
_SCRIPTS: Final = ("source.js", "rows.js", "verify.js", "compare.js", "main.js")


def render_verifier_page(manifest: AuditManifest | None = None) -> bytes:
    """Return the page. With a manifest, it shows the selection before a file is chosen."""
    catalogue = load_error_catalogue()
    errors = {code: catalogue[code] for code in catalogue if code.startswith("audit.")}
    settings = {
        "texts": TEXTS
        | {f"filter:{key}": (label.en, label.vi) for key, label in FILTER_LABELS.items()}
        | {code: (error.text("en"), error.text("vi")) for code, error in errors.items()}
        | {f"hint:{code}": (error.hint("en"), error.hint("vi")) for code, error in errors.items()},
        "tables": TABLES,
        "shared": {table: columns.split() for table, columns in SHARED_COLUMNS.items()},
        "opened": OPENED_COLUMNS,
        "remembered": REMEMBERED_ACCEPTANCES,
        "manifest": manifest,
    }
    # Without "<", no text of a user can end the element or start a comment in it.
    data = msgspec.json.encode(settings).replace(b"<", rb"\u003c")
    scripts = [*map(read_asset, _SHARED_SCRIPTS), *(read_asset(n, __package__) for n in _SCRIPTS)]
    head, body = render_fixed_parts(
        "Tệp kiểm toán · Audit file", scripts, read_asset("body.html", __package__)
    )
    return head + b'<script type="application/json" id="settings">' + data + b"</script>" + body
