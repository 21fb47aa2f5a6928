"""Render the page that verifies an audit file in a browser."""

from __future__ import annotations

import hashlib
from functools import cache
from typing import Final

import msgspec

from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.errors import load_error_catalogue
from axis.ledger.canonical import encode_canonical
from axis.services.accounts import action_texts
from axis.services.accounts.argument_labels import ARGUMENT_LABELS, EARLIER_LABELS
from axis.services.audit.archive.layout import (
    FAILED_QUESTIONS,
    OPENED_COLUMNS,
    OTHER_FILES,
    REMEMBERED_ACCEPTANCES,
    REPEATED_COLUMNS,
    SHARED_COLUMNS,
    STATED_TOTALS,
    TABLES,
    AuditManifest,
)
from axis.services.audit.archive.wording import EARLIER_NAME, QUOTED_NAME
from axis.services.audit.archive.workbook import MAX_SHEET_ROWS, SHEETS
from axis.services.audit.evidence.page import read_asset, render_fixed_parts
from axis.services.audit.labels import LABELS_BY_COLUMN, describe_value
from axis.services.audit.selection import FILTER_LABELS
from axis.services.audit.texts import TEXTS

_SHARED_SCRIPTS: Final = ("sha256.js", "ledger.js", "zip.js", "dom.js")
_SCRIPTS: Final = (
    "source.js",
    "wording.js",
    "rows.js",
    "verify.js",
    "compare.js",
    "tables.js",
    "main.js",
)


def render_verifier_page(manifest: AuditManifest | None = None) -> bytes:
    """Return the page. With a manifest, it shows the selection before a file is chosen."""
    head, settings, body = _render_parts()
    shown = manifest and msgspec.Raw(encode_canonical(msgspec.structs.replace(manifest, files={})))
    own = {"edition": compute_edition(), "manifest": shown}
    # Without "<", no text of a user can end the element or start a comment in it.
    data = msgspec.json.encode(settings | own).replace(b"<", rb"\u003c")
    return head + b'<script type="application/json" id="settings">' + data + b"</script>" + body


@cache
def compute_edition() -> str:
    """Return a digest of the page, which has all texts that a verifier compares.

    Wording changes between versions. A verifier can therefore refuse a label or a sentence only
    in a file of its own edition.
    """
    head, settings, body = _render_parts()
    return hashlib.sha256(head + msgspec.json.encode(settings) + body).hexdigest()[:16]


@cache
def _render_parts() -> tuple[bytes, dict[str, object], bytes]:
    """Return the head, the tables and texts that the page shares with the command, and the body."""
    catalogue = load_error_catalogue()
    errors = {code: catalogue[code] for code in sorted(catalogue) if code.startswith("audit.")}
    reasons = [*LABELS_BY_COLUMN["reason"], *DELIVERY_CAUSES, *sorted(catalogue)]
    settings: dict[str, object] = {
        "texts": TEXTS
        | {f"filter:{key}": (label.en, label.vi) for key, label in FILTER_LABELS.items()}
        | {code: (error.text("en"), error.text("vi")) for code, error in errors.items()}
        | {f"hint:{code}": (error.hint("en"), error.hint("vi")) for code, error in errors.items()},
        "labels": {
            column: {v: [describe_value(column, v, lang) for lang in ("en", "vi")] for v in values}
            for column, values in {**LABELS_BY_COLUMN, "reason": reasons}.items()
        },
        "actions": action_texts.ACTION_TEXTS,
        "argumentLabels": ARGUMENT_LABELS,
        "earlierLabels": EARLIER_LABELS,
        "aliases": action_texts.ALIASES,
        "replaced": action_texts.REPLACED,
        "defaults": action_texts.DEFAULTS,
        "officeArguments": action_texts.OFFICE_ARGUMENTS.pattern,
        "quotedName": QUOTED_NAME,
        "earlierName": EARLIER_NAME,
        "maxSheetRows": MAX_SHEET_ROWS,
        "failedQuestions": FAILED_QUESTIONS,
        "otherFiles": OTHER_FILES.pattern,
        "tables": TABLES,
        "sheets": {
            table: (
                name,
                printed,
                {key: (t.en, t.vi, width) for key, (t, width) in columns.items()},
            )
            for table, (name, printed, columns) in SHEETS.items()
        },
        "shared": SHARED_COLUMNS,
        "repeated": REPEATED_COLUMNS,
        "statedTotals": STATED_TOTALS,
        "opened": OPENED_COLUMNS,
        "remembered": REMEMBERED_ACCEPTANCES,
    }
    scripts = [*map(read_asset, _SHARED_SCRIPTS), *(read_asset(n, __package__) for n in _SCRIPTS)]
    head, body = render_fixed_parts(
        "Tệp kiểm toán · Audit file", scripts, read_asset("body.html", __package__)
    )
    return head, settings, body
