"""Define the size and complexity limits of a package.

The manual's page of limits is generated from :class:`PackageLimits`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final


def _define_limit(number: int, *, en: str, vi: str, code: str) -> int:
    value: int = field(default=number, metadata={"en": en, "vi": vi, "code": code})
    return value


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLimits:
    """The maximum sizes and counts that are allowed in one package.

    A value equal to the limit is accepted, and a larger value is refused.
    """

    package_bytes: int = _define_limit(
        64 * 1024 * 1024,
        en="package size in bytes, including inline attachments",
        vi="dung lượng gói tin (byte), gồm cả tệp đính kèm trong gói",
        code="envelope.too-large",
    )
    envelope_bytes: int = _define_limit(
        1024 * 1024,
        en="package size in bytes, excluding attachment content",
        vi="dung lượng gói tin (byte), không tính nội dung tệp đính kèm",
        code="envelope.part-too-large",
    )
    elements: int = _define_limit(
        20_000,
        en="number of XML elements per package",
        vi="số phần tử XML trong một gói tin",
        code="envelope.too-many-elements",
    )
    children: int = _define_limit(
        6_000,
        en="number of child elements per element",
        vi="số phần tử con của một phần tử",
        code="envelope.too-many-elements",
    )
    attributes: int = _define_limit(
        4_000,
        en="number of attributes per package, excluding namespace declarations",
        vi="số thuộc tính trong một gói tin, không tính khai báo không gian tên",
        code="envelope.too-many-attributes",
    )
    namespace_declarations: int = _define_limit(
        64,
        en="number of namespace declarations per package, excluding repetitions for edXML",
        vi="số khai báo không gian tên trong gói tin, không tính khai báo lặp lại của edXML",
        code="envelope.namespace-declarations",
    )
    depth: int = _define_limit(
        32,
        en="nesting depth of XML elements",
        vi="số cấp lồng nhau của các phần tử XML",
        code="envelope.too-deep",
    )
    recipients: int = _define_limit(
        5_000,
        en="number of recipients (To) per package",
        vi="số nơi nhận (To) của một gói tin",
        code="envelope.too-many-recipients",
    )
    attachments: int = _define_limit(
        500,
        en="number of attachments per package",
        vi="số tệp đính kèm của gói tin",
        code="attachment.too-many",
    )
    attachment_name_bytes: int = _define_limit(
        200,
        en="length of an attachment name in bytes (NFC, UTF-8)",
        vi="độ dài tên tệp đính kèm, tính bằng byte (NFC, UTF-8)",
        code="attachment.name-too-long",
    )
    key_characters: int = _define_limit(
        255,
        en="length of a code, identifier, number or telephone number, in characters",
        vi="số ký tự của mã, mã định danh, số, ký hiệu hoặc số điện thoại",
        code="schema.too-long",
    )
    line_characters: int = _define_limit(
        2_000,
        en="length of a name, address or place name, in characters",
        vi="số ký tự của tên, địa chỉ hoặc địa danh",
        code="schema.too-long",
    )
    prose_characters: int = _define_limit(
        10_000,
        en="length of a subject, summary, reason or description, in characters",
        vi="số ký tự của trích yếu, nội dung, lý do hoặc mô tả",
        code="schema.too-long",
    )


DEFAULT_LIMITS: Final = PackageLimits()
