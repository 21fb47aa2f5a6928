"""Define the showcase's offices and systems.

The provinces and ministries have their real names and codes (QĐ 20/2020/QĐ-TTg). The communes are
a small sample. Their codes, and all contact details, are invented.
"""

from __future__ import annotations

import csv
import io
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Final

from axis.directory.provinces import PROVINCE_TILES
from axis.directory.values import OfficeKind, OfficeLevel
from axis.formats.spelling import fold_diacritics

GOVERNMENT_OFFICE: Final = "G22"
#: The province of the provincial registrar.
HOME_PROVINCE: Final = "H41"
#: Its system is disconnected when the showcase starts.
DISCONNECTED_PROVINCE: Final = "H14"
#: Its system was disconnected for some hours in the first week.
RECOVERED_PROVINCE: Final = "H12"
#: Its system is connected, but has stopped collecting the documents of this office.
LATE_OFFICE: Final = "H50.102"
#: It has no system, and has requested enrollment.
UNCONNECTED_OFFICE: Final = "H41.111"
#: Its own system is registered, but has never sent a request.
NEVER_CONNECTED_OFFICE: Final = "H41.112"
#: Its own system is an office agent, whose web mailbox visitors can open.
MAILBOX_OFFICE: Final = "H41.113"
#: It is divided into the offices of :data:`DIVISION_SUCCESSORS` and its documents are held.
DIVIDED_OFFICE: Final = "H41.30"
DIVISION_SUCCESSORS: Final = {
    "H41.31": "Ban Quản lý dự án giao thông tỉnh Nghệ An",
    "H41.32": "Ban Quản lý dự án dân dụng tỉnh Nghệ An",
}
#: It has an installation of its own, to which about half of its offices have moved.
LINKED_PROVINCE: Final = "H27"
#: It has moved to the province's installation, but the national one has not registered that.
UNREGISTERED_OFFICE: Final = "H27.109"
#: The national installation has registered it for the province's, to which it has not moved.
UNMOVED_OFFICE: Final = "H27.110"

#: Code, name, abbreviation and system id.
_MINISTRIES: Final = (
    (GOVERNMENT_OFFICE, "Văn phòng Chính phủ", "VPCP", "vpcp"),
    ("G02", "Bộ Công Thương", "BCT", "bo-cong-thuong"),
    ("G03", "Bộ Giáo dục và Đào tạo", "BGDĐT", "bo-giao-duc"),
    ("G09", "Bộ Nội vụ", "BNV", "bo-noi-vu"),
    ("G12", "Bộ Tài chính", "BTC", "bo-tai-chinh"),
    ("G15", "Bộ Tư pháp", "BTP", "bo-tu-phap"),
    ("G17", "Bộ Xây dựng", "BXD", "bo-xay-dung"),
    ("G18", "Bộ Y tế", "BYT", "bo-y-te"),
)
_CITIES: Final = frozenset({"H13", "H17", "H19", "H24", "H26", "H29", "H57"})
_COMMUNES: Final = {
    "H01": "phường Rạch Giá; phường Long Xuyên; đặc khu Phú Quốc",
    "H05": "phường Bắc Giang; phường Kinh Bắc; xã Lục Ngạn",
    "H12": "phường An Xuyên; phường Bạc Liêu; xã Đất Mũi",
    "H13": "phường Ninh Kiều; phường Cái Răng; phường Sóc Trăng",
    "H14": "phường Thục Phán; xã Trùng Khánh; xã Bảo Lạc; xã Hà Quảng",
    "H15": "phường Buôn Ma Thuột; phường Tuy Hòa; xã Buôn Đôn",
    "H17": "phường Hải Châu; phường Hội An; đặc khu Hoàng Sa",
    "H18": "phường Điện Biên Phủ; xã Mường Nhé; xã Tuần Giáo",
    "H19": "phường Trấn Biên; phường Long Khánh; phường Đồng Xoài",
    "H20": "phường Mỹ Tho; phường Cao Lãnh; phường Sa Đéc",
    "H21": "phường Quy Nhơn; phường Pleiku; xã Chư Sê",
    "H24": "phường Hồng Bàng; phường Hải Dương; đặc khu Cát Hải",
    "H26": "phường Hoàn Kiếm; phường Ba Đình; phường Cầu Giấy; xã Đông Anh; xã Ba Vì",
    "H27": "phường Thành Sen; xã Hương Sơn; xã Can Lộc; phường Trần Phú; phường Hà Huy Tập; "
    "phường Vũng Áng; xã Thạch Hà; xã Cẩm Xuyên; xã Thiên Cầm; xã Tiên Điền; xã Vũ Quang; "
    "xã Hương Khê; phường Sông Trí; phường Bắc Hồng Lĩnh; phường Nam Hồng Lĩnh; xã Nghi Xuân; "
    "xã Cổ Đạm; xã Đức Thọ; xã Đồng Lộc; xã Lộc Hà; xã Thạch Khê; xã Kỳ Anh",
    "H29": "phường Sài Gòn; phường Chợ Lớn; phường Thủ Đức; phường Vũng Tàu; đặc khu Côn Đảo",
    "H31": "phường Phố Hiến; phường Thái Bình; xã Văn Giang",
    "H32": "phường Nha Trang; phường Phan Rang; đặc khu Trường Sa",
    "H35": "phường Tân Phong; xã Mường Tè; xã Sìn Hồ",
    "H36": "phường Phan Thiết; xã Đức Trọng; đặc khu Phú Quý",
    "H37": "phường Đông Kinh; xã Đồng Đăng; xã Chi Lăng",
    "H38": "phường Yên Bái; phường Sa Pa; xã Bắc Hà",
    "H41": "phường Trường Vinh; phường Thành Vinh; phường Cửa Lò; xã Kim Liên; xã Đại Huệ; "
    "xã Vạn An; xã Diễn Châu; xã Đô Lương; xã Con Cuông; xã Quỳ Châu; xã Nậm Cắn; xã Mường Xén; "
    "xã Nam Đàn",
    "H42": "phường Hoa Lư; phường Nam Định; phường Phủ Lý",
    "H44": "phường Việt Trì; phường Vĩnh Yên; xã Mai Châu",
    "H48": "phường Cẩm Thành; phường Kon Tum; đặc khu Lý Sơn",
    "H49": "phường Hạ Long; phường Bãi Cháy; đặc khu Cô Tô",
    "H50": "phường Đồng Hới; xã Khe Sanh; đặc khu Cồn Cỏ",
    "H52": "phường Tô Hiệu; phường Mộc Châu; xã Mai Sơn",
    "H53": "phường Long An; phường Tân Ninh; xã Bến Lức",
    "H55": "phường Phan Đình Phùng; phường Bắc Kạn; xã Ba Bể",
    "H56": "phường Hạc Thành; phường Sầm Sơn; xã Mường Lát",
    "H57": "phường Thuận Hóa; phường Phú Xuân; xã Phú Lộc",
    "H60": "phường Minh Xuân; xã Tân Trào; xã Đồng Văn",
    "H61": "phường Long Châu; phường Bến Tre; phường Trà Vinh",
}
#: Code, name and abbreviation of the departments of two provinces.
_DEPARTMENTS: Final = (
    ("H41.11", "Sở Nội vụ tỉnh Nghệ An", "SNV"),
    ("H41.12", "Sở Tài chính tỉnh Nghệ An", "STC"),
    ("H41.13", "Sở Y tế tỉnh Nghệ An", "SYT"),
    (DIVIDED_OFFICE, "Ban Quản lý dự án đầu tư xây dựng tỉnh Nghệ An", "BQLDA"),
    ("H27.11", "Sở Nội vụ tỉnh Hà Tĩnh", "SNV"),
    ("H27.12", "Sở Tài chính tỉnh Hà Tĩnh", "STC"),
    ("H27.13", "Sở Y tế tỉnh Hà Tĩnh", "SYT"),
    ("H27.14", "Sở Nông nghiệp và Môi trường tỉnh Hà Tĩnh", "SNNMT"),
    ("H27.15", "Sở Xây dựng tỉnh Hà Tĩnh", "SXD"),
)
_OWN_SYSTEMS: Final = {
    UNCONNECTED_OFFICE: None,
    NEVER_CONNECTED_OFFICE: "xa-muong-xen",
    MAILBOX_OFFICE: "xa-nam-dan",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class SimulatedOffice:
    """An office of the showcase."""

    code: str
    name: str
    level: OfficeLevel
    kind: OfficeKind = OfficeKind.COMMITTEE
    parent: str = ""
    place: str  #: the place of issue in its documents
    abbreviation: str = "UBND"  #: part of its document numbers
    system_id: str | None


def format_office_list(offices: Iterable[SimulatedOffice]) -> str:
    """Return offices and invented contact details as a list that the axis can import."""
    text = io.StringIO()
    writer = csv.writer(text)
    writer.writerow(("code", "name", "level", "parent_code", "kind", "email", "phone", "address"))
    for number, office in enumerate(offices, start=1):
        email = f"vanthu@{office.code.lower().replace('.', '-')}.example"
        contact = email, f"0200 000 {number:04}", f"Trụ sở {office.name}"
        writer.writerow(
            (office.code, office.name, office.level, office.parent, office.kind, *contact)
        )
    return text.getvalue()


def build_commune(code: str, title: str, system_id: str | None = None) -> SimulatedOffice:
    """Return the people's committee of a commune, given a title such as ``xã Kim Liên``."""
    return SimulatedOffice(
        code=code,
        name=f"UBND {title}",
        level=OfficeLevel.COMMUNE,
        parent=code.partition(".")[0],
        place=title.removeprefix("xã ").removeprefix("phường ").removeprefix("đặc khu "),
        system_id=system_id,
    )


def _iter_province(code: str, name: str) -> Iterator[SimulatedOffice]:
    """Yield the people's committee of a province and the offices below it."""
    system_id = fold_diacritics(name).lower().replace(" ", "-")
    level = OfficeLevel.PROVINCIAL
    title = f"UBND {'thành phố' if code in _CITIES else 'tỉnh'} {name}"
    yield SimulatedOffice(code=code, name=title, level=level, place=name, system_id=system_id)
    for department, title, abbreviation in (d for d in _DEPARTMENTS if d[0].startswith(code)):
        yield SimulatedOffice(
            code=department,
            name=title,
            level=level,
            kind=OfficeKind.DEPARTMENT,
            parent=code,
            place=name,
            abbreviation=abbreviation,
            system_id=system_id,
        )
    for number, title in enumerate(_COMMUNES[code].split("; "), start=101):
        commune = f"{code}.{number}"
        yield build_commune(commune, title, _OWN_SYSTEMS.get(commune, system_id))


def _iter_offices() -> Iterator[SimulatedOffice]:
    for code, name, abbreviation, system_id in _MINISTRIES:
        yield SimulatedOffice(
            code=code,
            name=name,
            level=OfficeLevel.CENTRAL,
            kind=OfficeKind.CENTRAL_BODY if code == GOVERNMENT_OFFICE else OfficeKind.MINISTRY,
            place="Hà Nội",
            abbreviation=abbreviation,
            system_id=system_id,
        )
    for tile in PROVINCE_TILES:
        if not tile.part_of:
            yield from _iter_province(tile.code, tile.name)


OFFICES: Final[Mapping[str, SimulatedOffice]] = {office.code: office for office in _iter_offices()}
MINISTRIES: Final = tuple(code for code, *_ in _MINISTRIES)
PROVINCES: Final = tuple(sorted(_COMMUNES))
#: The offices of each system. The first one operates the system.
SYSTEM_OFFICES: Final[Mapping[str, tuple[str, ...]]] = {
    system_id: tuple(code for code, office in OFFICES.items() if office.system_id == system_id)
    for system_id in dict.fromkeys(office.system_id for office in OFFICES.values())
    if system_id is not None
}


def name_system(code: str) -> str:
    """Return the name of the system that an office operates."""
    return f"eOffice {OFFICES[code].name.removeprefix('UBND ')}"


def get_system_id(code: str) -> str:
    """Return the id of the system that serves an office. The office must have one."""
    system_id = OFFICES[code].system_id
    assert system_id is not None, code  # noqa: S101
    return system_id


#: The systems that send no requests while the showcase runs.
OFFLINE_SYSTEMS: Final = frozenset(
    map(get_system_id, (DISCONNECTED_PROVINCE, NEVER_CONNECTED_OFFICE))
)
