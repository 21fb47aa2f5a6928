"""Define the size and complexity limits of a package.

The manual's page of limits is generated from :class:`PackageLimits`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from axis.bilingual import BilingualText, localize


def _define_limit(number: int, *, text: BilingualText, code: str) -> int:
    value: int = field(default=number, metadata={"en": text.en, "vi": text.vi, "code": code})
    return value


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLimits:
    """The maximum sizes and counts that are allowed in one package.

    A value equal to the limit is accepted, and a larger value is refused.
    """

    package_bytes: int = _define_limit(
        64 * 1024 * 1024,
        text=localize("package size in bytes, including inline attachments"),
        code="envelope.too-large",
    )
    envelope_bytes: int = _define_limit(
        1024 * 1024,
        text=localize("package size in bytes, excluding attachment content"),
        code="envelope.part-too-large",
    )
    elements: int = _define_limit(
        20_000,
        text=localize("number of XML elements per package"),
        code="envelope.too-many-elements",
    )
    children: int = _define_limit(
        6_000,
        text=localize("number of child elements per element"),
        code="envelope.too-many-elements",
    )
    attributes: int = _define_limit(
        4_000,
        text=localize("number of attributes per package, excluding namespace declarations"),
        code="envelope.too-many-attributes",
    )
    namespace_declarations: int = _define_limit(
        64,
        text=localize(
            "number of namespace declarations per package, excluding repetitions for edXML"
        ),
        code="envelope.namespace-declarations",
    )
    depth: int = _define_limit(
        32,
        text=localize("nesting depth of XML elements"),
        code="envelope.too-deep",
    )
    recipients: int = _define_limit(
        5_000,
        text=localize("number of recipients (To) per package"),
        code="envelope.too-many-recipients",
    )
    attachments: int = _define_limit(
        500,
        text=localize("number of attachments per package"),
        code="attachment.too-many",
    )
    attachment_name_bytes: int = _define_limit(
        200,
        text=localize("length of an attachment name in bytes (NFC, UTF-8)"),
        code="attachment.name-too-long",
    )
    key_characters: int = _define_limit(
        255,
        text=localize("length of a code, identifier, number or telephone number, in characters"),
        code="schema.too-long",
    )
    line_characters: int = _define_limit(
        2_000,
        text=localize("length of a name, address or place name, in characters"),
        code="schema.too-long",
    )
    prose_characters: int = _define_limit(
        10_000,
        text=localize("length of a subject, summary, reason or description, in characters"),
        code="schema.too-long",
    )


DEFAULT_LIMITS: Final = PackageLimits()
