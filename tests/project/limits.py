"""The reference page of the limits of packages and attachments."""

from __future__ import annotations

from dataclasses import fields

from axis.envelope.limits import PackageLimits
from axis.envelope.unzip import ZipLimits
from axis.settings import DetachedAttachmentSettings
from tests.project.operations import format_table

HEADINGS = ("Limit", "Maximum", "Applies to", "Error code")
DETACHED_ATTACHMENT_LIMITS = (
    ("part_bytes", "bytes in one attachment", "part.too-large"),
    ("waiting_bytes", "bytes in a system's unused uploads", "part.too-many-waiting"),
    ("uploads", "concurrent uploads of one system", "part.too-many-waiting"),
    ("keep_hours", "hours for which an unused upload is kept", "attachment.missing"),
)


def limits_page() -> str:
    """Return the page with every limit, its value and its error code."""
    page = (
        "# Limits\n"
        "A package that exceeds a limit is refused with the error code shown. You can change "
        "`package_bytes` in the `[limits]` section of the settings. The other limits are fixed, "
        "because they bound the cost of parsing malicious XML.\n"
    )
    page += format_table(
        HEADINGS,
        [
            (f"`{f.name}`", f"{f.default:,}", f.metadata["en"], f"`{f.metadata['code']}`")
            for f in fields(PackageLimits)
        ],
    )
    page += (
        "\nThe name of an attachment may contain `/`, as document numbers do, and is never used as "
        "a path. It must not contain control characters, line or paragraph separators, or "
        "characters that change the writing direction (`attachment.name-unsafe`). "
        "[Attachment inspection](reference/attachments.md#limits) has its own limits.\n"
        "\n## Detached attachments\n"
        "Large attachments are uploaded separately. Set their limits in the `[parts]` section.\n"
    )
    defaults = DetachedAttachmentSettings()
    page += format_table(
        HEADINGS,
        [
            (f"`{name}`", f"{getattr(defaults, name):,}", subject, f"`{code}`")
            for name, subject, code in DETACHED_ATTACHMENT_LIMITS
        ],
    )
    page += (
        "\n## ZIP-wrapped attachments\n"
        "Agents and clients unpack these attachments. An archive that exceeds a limit is refused "
        "with `attachment.zip-refused`.\n"
    )
    rows = [(f"`{f.name}`", f"{f.default:,}", f.metadata["en"]) for f in fields(ZipLimits)]
    return page + format_table(HEADINGS[:3], rows)
