"""Define the size and complexity limits of a package.

The manual's page of limits is generated from :class:`PackageLimits`.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final


def _define_limit(number: int, en: str, vi: str, code: str) -> int:
    value: int = field(default=number, metadata={"en": en, "vi": vi, "code": code})
    return value


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLimits:
    """The maximum sizes and counts that are allowed in one package.

    A value equal to the limit is accepted, and a larger value is refused.
    """

    package_bytes: int = _define_limit(
        64 * 1024 * 1024,
        "bytes of a package, inline attachments included",
        "số byte của gói tin, kể cả tệp đính kèm bên trong",
        "envelope.too-large",
    )
    envelope_bytes: int = _define_limit(
        1024 * 1024,
        "bytes of the envelope part: everything but the text of attachments",
        "số byte của phần phong bì: mọi thứ trừ nội dung tệp đính kèm",
        "envelope.part-too-large",
    )
    elements: int = _define_limit(
        20_000, "elements in a package", "số phần tử trong gói tin", "envelope.too-many-elements"
    )
    children: int = _define_limit(
        6_000,
        "children of one element",
        "số phần tử con của một phần tử",
        "envelope.too-many-elements",
    )
    attributes: int = _define_limit(
        4_000,
        "attributes in a package, namespace declarations not counted",
        "số thuộc tính trong gói tin, không kể khai báo không gian tên",
        "envelope.too-many-attributes",
    )
    namespace_declarations: int = _define_limit(
        64,
        "namespace declarations in a package",
        "số khai báo không gian tên trong gói tin",
        "envelope.namespace-declarations",
    )
    depth: int = _define_limit(
        32, "levels of nested elements", "số mức phần tử lồng nhau", "envelope.too-deep"
    )
    recipients: int = _define_limit(
        5_000, "recipients (To) of a package", "số nơi nhận (To)", "envelope.too-many-recipients"
    )
    attachments: int = _define_limit(
        500, "attachments of a package", "số tệp đính kèm của gói tin", "attachment.too-many"
    )
    attachment_name_bytes: int = _define_limit(
        200,
        "bytes of an attachment's name (NFC, UTF-8)",
        "số byte của tên tệp đính kèm (NFC, UTF-8)",
        "attachment.name-too-long",
    )
    key_characters: int = _define_limit(
        255,
        "characters of a code, identifier, number or telephone number",
        "số ký tự của mã, định danh, số hiệu, số điện thoại",
        "schema.too-long",
    )
    line_characters: int = _define_limit(
        2_000,
        "characters of a name, address or place",
        "số ký tự của tên, địa chỉ, địa danh",
        "schema.too-long",
    )
    prose_characters: int = _define_limit(
        10_000,
        "characters of a subject, summary, reason or description",
        "số ký tự của trích yếu, nội dung, lý do, mô tả",
        "schema.too-long",
    )


DEFAULT_LIMITS: Final = PackageLimits()
