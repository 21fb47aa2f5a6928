"""The positions of Vietnam's 34 provinces on a tile map that approximates the geography."""

from __future__ import annotations

from typing import Final, NamedTuple


class Tile(NamedTuple):
    """A map tile for a province, or for an archipelago that belongs to a province."""

    code: str  #: the province's code according to QĐ 20/2020
    name: str
    column: int
    row: int
    part_of: str = ""  #: name of the province that an archipelago belongs to


TILES: Final = (
    Tile("H35", "Lai Châu", 1, 0),
    Tile("H38", "Lào Cai", 2, 0),
    Tile("H60", "Tuyên Quang", 3, 0),
    Tile("H14", "Cao Bằng", 4, 0),
    Tile("H18", "Điện Biên", 0, 1),
    Tile("H52", "Sơn La", 1, 1),
    Tile("H44", "Phú Thọ", 2, 1),
    Tile("H55", "Thái Nguyên", 3, 1),
    Tile("H37", "Lạng Sơn", 4, 1),
    Tile("H26", "Hà Nội", 2, 2),
    Tile("H05", "Bắc Ninh", 3, 2),
    Tile("H49", "Quảng Ninh", 4, 2),
    Tile("H42", "Ninh Bình", 2, 3),
    Tile("H31", "Hưng Yên", 3, 3),
    Tile("H24", "Hải Phòng", 4, 3),
    Tile("H56", "Thanh Hóa", 1, 4),
    Tile("H41", "Nghệ An", 1, 5),
    Tile("H27", "Hà Tĩnh", 2, 6),
    Tile("H50", "Quảng Trị", 2, 7),
    Tile("H57", "Huế", 3, 8),
    Tile("H17", "Đà Nẵng", 3, 9),
    Tile("H17", "Hoàng Sa", 5, 9, "Đà Nẵng"),
    Tile("H48", "Quảng Ngãi", 4, 10),
    Tile("H21", "Gia Lai", 4, 11),
    Tile("H15", "Đắk Lắk", 4, 12),
    Tile("H36", "Lâm Đồng", 3, 13),
    Tile("H32", "Khánh Hòa", 4, 13),
    Tile("H53", "Tây Ninh", 1, 14),
    Tile("H19", "Đồng Nai", 2, 14),
    Tile("H32", "Trường Sa", 5, 14, "Khánh Hòa"),
    Tile("H01", "An Giang", 0, 15),
    Tile("H20", "Đồng Tháp", 1, 15),
    Tile("H29", "Hồ Chí Minh", 2, 15),
    Tile("H13", "Cần Thơ", 0, 16),
    Tile("H61", "Vĩnh Long", 1, 16),
    Tile("H12", "Cà Mau", 0, 17),
)
