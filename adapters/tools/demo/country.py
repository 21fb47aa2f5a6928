"""Define the demo's Government Office, province and three communes, with their systems."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from adapters.tools.country import ConnectedSystem
from axis.directory.values import ReceiveMethod

GOVERNMENT_OFFICE: Final = "000.00.00.G22"
PROVINCE: Final = "000.00.00.H41"
COMMUNES: Final = ("000.01.01.H41", "000.02.01.H41", "000.03.01.H41")

OFFICES_CSV: Final = f"""\
code,name,level,parent_code,kind
{GOVERNMENT_OFFICE},Văn phòng Chính phủ,central,,central-body
{PROVINCE},UBND tỉnh Nghệ An,provincial,,committee
{COMMUNES[0]},UBND xã Kim Liên,commune,{PROVINCE},committee
{COMMUNES[1]},UBND xã Đại Huệ,commune,{PROVINCE},committee
{COMMUNES[2]},UBND xã Vạn An,commune,{PROVINCE},committee
"""

SYSTEMS: Final[Sequence[ConnectedSystem]] = (
    ConnectedSystem(
        system_id="vpcp", name="eOffice Văn phòng Chính phủ", offices=(GOVERNMENT_OFFICE,)
    ),
    ConnectedSystem(
        system_id="nghean",
        name="eOffice tỉnh Nghệ An",
        receives_by=ReceiveMethod.AMQP,
        offices=(PROVINCE, COMMUNES[0], COMMUNES[1]),
    ),
    ConnectedSystem(system_id="vanan", name="eOffice xã Vạn An", offices=(COMMUNES[2],)),
)


def get_office_name(code: str) -> str:
    """Return the name of an office."""
    return next(
        line.split(",")[1] for line in OFFICES_CSV.splitlines()[1:] if line.startswith(f"{code},")
    )


def get_office_system(code: str) -> ConnectedSystem:
    """Return the system that acts for an office."""
    return next(system for system in SYSTEMS if code in system.offices)
