"""English and Vietnamese synonyms for the columns and values of imported tables."""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final, TypeVar

from axis.directory.values import CodeScheme, OfficeKind, OfficeLevel, OfficeState, SuccessionKind
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.spelling import fold_diacritics

E = TypeVar("E", bound=StrEnum)

#: Columns of a list of offices. Diacritics and case are ignored; ``;`` separates the names.
OFFICE_COLUMNS: Final[Mapping[str, str]] = {
    "code": "mã; mã số; mã cơ quan; mã đơn vị; mã định danh; mã định danh cơ quan;"
    "mã định danh đơn vị; mã định danh điện tử; mã cơ quan, đơn vị; mã đơn vị hành chính; mã đvhc;"
    "mã định danh cơ quan, đơn vị; mã định danh điện tử của cơ quan, đơn vị; mã định danh cơ quan,"
    " tổ chức; office code",
    "name": "tên; tên cơ quan; tên đơn vị; cơ quan; đơn vị; tên cơ quan, đơn vị; tên đvhc;"
    "tên đơn vị hành chính; cơ quan, đơn vị; tên cơ quan, tổ chức; tên gọi; office name",
    "level": "cấp; cấp hành chính; cấp cơ quan; cấp đơn vị; cấp chính quyền",
    "parent_code": "mã cấp trên; mã cơ quan cấp trên; mã đơn vị cấp trên; mã cơ quan chủ quản;"
    "mã đơn vị chủ quản; trực thuộc; mã cha; cấp trên; cơ quan cấp trên; đơn vị cấp trên; parent;"
    "mã định danh cấp trên; mã định danh cơ quan cấp trên; mã định danh đơn vị cấp trên;"
    "cơ quan chủ quản; đơn vị chủ quản; đơn vị trực thuộc; cơ quan quản lý",
    "kind": "loại; loại cơ quan; loại đơn vị; loại hình",
    "scheme": "loại mã; hệ mã",
    "other_codes": "mã khác; các mã khác",
    "state": "trạng thái; tình trạng",
    "valid_from": "từ ngày; hiệu lực từ; có hiệu lực từ; ngày hiệu lực; ngày có hiệu lực;"
    "ngày bắt đầu; from",
    "valid_to": "đến ngày; hiệu lực đến; hết hiệu lực; ngày hết hiệu lực; ngày kết thúc; until; to",
    "email": "thư điện tử; địa chỉ email; hộp thư; e-mail; mail",
    "phone": "điện thoại; số điện thoại; sđt; telephone",
    "address": "địa chỉ; trụ sở",
}

#: Columns of a plan of reorganisation.
PLAN_COLUMNS: Final[Mapping[str, str]] = {
    "kind": "loại; hình thức; hình thức sắp xếp; sự kiện; act",
    "from": "từ; mã cũ; mã trước; các mã cũ; mã trước sắp xếp; old codes; old code",
    "to": "thành; mã mới; mã sau; mã sau sắp xếp; new code; into",
    "effective": "ngày hiệu lực; hiệu lực; hiệu lực từ; có hiệu lực từ; từ ngày; ngày có hiệu lực;"
    "thời điểm có hiệu lực; thời điểm hiệu lực; effective date",
    "legal_basis": "căn cứ; căn cứ pháp lý; cơ sở pháp lý; văn bản; số văn bản; nghị quyết;"
    "số nghị quyết; quyết định; số quyết định; basis",
    "name": "tên; tên mới; new name",
    "parent": "cấp trên; mã cấp trên; trực thuộc; parent code",
    "level": "cấp; cấp hành chính",
    "default": "mặc định",
    "hold": "người quyết định; giữ cho",
    "subunits": "đơn vị con; đơn vị trực thuộc",
    "document_types": "loại văn bản",
    "system": "hệ thống",
}

#: Pairs instead of a mapping, in which equal values of two enumerations would share one key.
_VALUE_SYNONYMS: Final[tuple[tuple[StrEnum, str], ...]] = (
    (OfficeLevel.CENTRAL, "trung ương; cấp trung ương; tw; cấp tw"),
    (OfficeLevel.PROVINCIAL, "tỉnh; cấp tỉnh; tỉnh, thành phố; cấp tỉnh, thành phố"),
    (OfficeLevel.DISTRICT, "huyện; cấp huyện; quận; thị xã; quận, huyện"),
    (OfficeLevel.COMMUNE, "xã; cấp xã; phường; thị trấn; đặc khu; xã, phường; xã, phường, đặc khu"),
    (OfficeKind.COMMITTEE, "ubnd; ủy ban nhân dân; people's committee"),
    (OfficeKind.COUNCIL, "hđnd; hội đồng nhân dân; people's council"),
    (OfficeKind.MINISTRY, "bộ; bộ, ngành; cơ quan ngang bộ"),
    (OfficeKind.DEPARTMENT, "sở; phòng; ban; sở, ban, ngành; sở, ban, phòng"),
    (OfficeKind.CENTRAL_BODY, "cơ quan trung ương"),
    (OfficeKind.PARTY, "đảng; cơ quan đảng"),
    (OfficeKind.ENTERPRISE, "doanh nghiệp; công ty"),
    (OfficeKind.OTHER, "khác"),
    (CodeScheme.QCVN102, "qcvn 102; qcvn 102:2016"),
    (CodeScheme.QD20, "qđ 20; qđ 20/2020; qđ 20/2020/qđ-ttg"),
    (CodeScheme.STATISTICS, "thống kê; mã thống kê; tổng cục thống kê"),
    (CodeScheme.OTHER, "khác"),
    (OfficeState.PLANNED, "dự kiến; chưa hoạt động"),
    (OfficeState.ACTIVE, "hoạt động; đang hoạt động"),
    (OfficeState.SUSPENDED, "tạm ngừng; tạm dừng"),
    (SuccessionKind.MERGE, "hợp nhất; sáp nhập; nhập; sáp nhập, hợp nhất"),
    (SuccessionKind.SPLIT, "chia; tách; chia tách; chia, tách"),
    (SuccessionKind.RENAME, "đổi tên"),
    (SuccessionKind.RECODE, "đổi mã"),
    (SuccessionKind.MOVE, "chuyển; chuyển cấp trên"),
    (SuccessionKind.CLOSE, "giải thể; chấm dứt; chấm dứt hoạt động"),
)
_VALUES_BY_WORD: Final = {
    (type(value), fold_diacritics(word)): value
    for value, words in _VALUE_SYNONYMS
    for word in words.split(";")
}
#: The word that error messages suggest for each value. Enumerations may share values and words.
_PREFERRED_WORDS: Final = {str(value): words.split(";")[0] for value, words in _VALUE_SYNONYMS}
_VALUES_BY_WORD.update(
    {
        (kind, word): value
        for kind in (OfficeKind, OfficeLevel, CodeScheme, OfficeState, SuccessionKind)
        for value in kind
        for word in (str(value), fold_diacritics(value))
    }
)


def find_enum_value(kind: type[E], word: str) -> E | None:
    """Return the enum member for a word such as ``Commune`` or ``Cấp xã``, or None."""
    known = _VALUES_BY_WORD.get((kind, word)) or _VALUES_BY_WORD.get((kind, fold_diacritics(word)))
    return known if isinstance(known, kind) else None


def format_allowed_values(kind: type[E]) -> str:
    """Format an enum's values and their Vietnamese names for an error message."""
    return ", ".join(f"{value} ({_PREFERRED_WORDS[value]})" for value in kind)


def parse_enum_cell(
    line: TableLine, column: str, kind: type[E], got: str, problems: TableErrorCollector
) -> E | None:
    """Parse a table cell as an enum member, or record a problem and return None."""
    known = find_enum_value(kind, got)
    if known is None:
        facts = {"got": got, "expected": format_allowed_values(kind)}
        problems.add_cell_error(line, column, "directory.unknown-value", **facts)
    return known
