"""Derive the type of an official document from its notation."""

from __future__ import annotations

import re
import unicodedata
from typing import Final

from axis.envelope.values import DocumentType

_OFFICIAL_LETTER: Final = "Công văn"
#: The kinds of administrative documents in Decree 30/2020. A kind's position is its edXML code.
DOCUMENT_TYPES: Final = (
    "Nghị quyết", "Quyết định", "Chỉ thị", "Quy chế", "Quy định", "Thông cáo", "Thông báo",
    "Hướng dẫn", "Chương trình", "Kế hoạch", "Phương án", "Đề án", "Dự án", "Báo cáo", "Biên bản",
    "Tờ trình", "Hợp đồng", "Công văn", "Công điện", "Bản ghi nhớ", "Bản thỏa thuận",
    "Giấy ủy quyền", "Giấy mời", "Giấy giới thiệu", "Giấy nghỉ phép", "Phiếu gửi", "Phiếu chuyển",
    "Phiếu báo", "Thư công",
)  # fmt: skip
#: The abbreviations of these kinds in a document's notation, in the same order.
_TYPE_ABBREVIATIONS: Final = (
    "NQ QĐ CT QC QYĐ TC TB HD CTR KH PA ĐA DA BC BB TTR HĐ CV CĐ BGN BTT GUQ GM GGT GNP PG PC PB"
)
_TYPES_BY_ABBREVIATION: Final = dict(zip(_TYPE_ABBREVIATIONS.split(), DOCUMENT_TYPES, strict=False))
_TYPES_BY_ABBREVIATION.update(NĐ="Nghị định", TT="Thông tư", TTLT="Thông tư liên tịch")
_TYPES_BY_ABBREVIATION.update(KL="Kết luận", GP="Giấy phép", GCN="Giấy chứng nhận")


def find_type_in_number(sign: str) -> str | None:
    """Return the kind of document that a number such as ``15/BC-UBND`` or ``12-KH/ĐU`` states."""
    text = unicodedata.normalize("NFC", sign[:200]).upper().replace("\u00d0", "Đ")
    found = re.match(r"\D*\d+[^\W\d]?(?:\W+\d+)*\W+([^\W\d]+)\b", text)
    name = found[1] if found else ""
    # Đ is often typed as D, but DA and HD are abbreviations of their own.
    return _TYPES_BY_ABBREVIATION.get(name) or _TYPES_BY_ABBREVIATION.get(name.replace("D", "Đ"))


def derive_document_type(sign: str) -> str:
    """Return the kind of a document. Only the notation of an official letter states none."""
    return find_type_in_number(sign) or _OFFICIAL_LETTER


def complete_document_type(sign: str, name: str | None, code: int | None) -> DocumentType:
    """Derive a missing name from the document's number, and a missing code from the name.

    A kind that Decree 30/2020 does not list gets the code of an official letter.
    """
    if name is None:
        name = derive_document_type(sign)
    if code is None:
        code = DOCUMENT_TYPES.index(name if name in DOCUMENT_TYPES else _OFFICIAL_LETTER) + 1
    return DocumentType(type=code, type_name=name)
