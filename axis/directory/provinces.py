"""Vietnam's 34 provinces, with their positions on a tile map that approximates the geography."""

from __future__ import annotations

from typing import Final, NamedTuple


class ProvinceTile(NamedTuple):
    """A map tile for a province, or for an archipelago that belongs to a province."""

    code: str  #: the province's code according to QĐ 20/2020
    name: str
    column: int
    row: int
    part_of: str = ""  #: name of the province that an archipelago belongs to


PROVINCE_TILES: Final = (
    ProvinceTile("H35", "Lai Châu", 1, 0),
    ProvinceTile("H38", "Lào Cai", 2, 0),
    ProvinceTile("H60", "Tuyên Quang", 3, 0),
    ProvinceTile("H14", "Cao Bằng", 4, 0),
    ProvinceTile("H18", "Điện Biên", 0, 1),
    ProvinceTile("H52", "Sơn La", 1, 1),
    ProvinceTile("H44", "Phú Thọ", 2, 1),
    ProvinceTile("H55", "Thái Nguyên", 3, 1),
    ProvinceTile("H37", "Lạng Sơn", 4, 1),
    ProvinceTile("H26", "Hà Nội", 2, 2),
    ProvinceTile("H05", "Bắc Ninh", 3, 2),
    ProvinceTile("H49", "Quảng Ninh", 4, 2),
    ProvinceTile("H42", "Ninh Bình", 2, 3),
    ProvinceTile("H31", "Hưng Yên", 3, 3),
    ProvinceTile("H24", "Hải Phòng", 4, 3),
    ProvinceTile("H56", "Thanh Hóa", 1, 4),
    ProvinceTile("H41", "Nghệ An", 1, 5),
    ProvinceTile("H27", "Hà Tĩnh", 2, 6),
    ProvinceTile("H50", "Quảng Trị", 2, 7),
    ProvinceTile("H57", "Huế", 3, 8),
    ProvinceTile("H17", "Đà Nẵng", 3, 9),
    ProvinceTile("H17", "Hoàng Sa", 5, 9, "Đà Nẵng"),
    ProvinceTile("H48", "Quảng Ngãi", 4, 10),
    ProvinceTile("H21", "Gia Lai", 4, 11),
    ProvinceTile("H15", "Đắk Lắk", 4, 12),
    ProvinceTile("H36", "Lâm Đồng", 3, 13),
    ProvinceTile("H32", "Khánh Hòa", 4, 13),
    ProvinceTile("H53", "Tây Ninh", 1, 14),
    ProvinceTile("H19", "Đồng Nai", 2, 14),
    ProvinceTile("H32", "Trường Sa", 5, 14, "Khánh Hòa"),
    ProvinceTile("H01", "An Giang", 0, 15),
    ProvinceTile("H20", "Đồng Tháp", 1, 15),
    ProvinceTile("H29", "Hồ Chí Minh", 2, 15),
    ProvinceTile("H13", "Cần Thơ", 0, 16),
    ProvinceTile("H61", "Vĩnh Long", 1, 16),
    ProvinceTile("H12", "Cà Mau", 0, 17),
)
