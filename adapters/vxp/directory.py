"""Convert the offices in the directory to the format of the VXP API."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from datetime import datetime
from typing import Any

from adapters.vxp.responses import format_vxp_time
from axis.directory.national_list import RESERVED_CODE_MARKER
from axis.directory.records import (
    OfficeRecord,
    find_valid_fact,
    get_code_at,
    get_name_at,
    get_office_at,
    get_status_at,
)
from axis.directory.snapshot import Directory
from axis.directory.values import CodeScheme, OfficeState, from_micros, to_micros


def iter_agency_rows(directory: Directory, at: datetime) -> Iterator[dict[str, Any]]:
    """Yield every addressable office in the VXP API's agency format."""
    t = to_micros(at)
    for record in _filter_addressable(directory.iter_records(), t):
        code = get_code_at(record, t)
        yield {
            **_build_base_row(record, code, t),
            "pid": _find_parent_id(record, t),
            "oldCode": _find_other_code(record, code, CodeScheme.QCVN102)
            or _find_previous_code(record, code),
        }


def iter_qd20_agency_rows(
    directory: Directory, at: datetime, level: int | None
) -> Iterator[dict[str, Any]]:
    """Yield the offices that have a Decision 20/2020 code, optionally filtered by level."""
    t = to_micros(at)
    for record in _filter_addressable(directory.iter_records(), t):
        code = next(
            (f.code for f in record.codes if f.scheme == CodeScheme.QD20 and f.start <= t < f.end),
            "",
        )
        if not code or (level is not None and code.count(".") + 1 != level):
            continue
        yield {
            **_build_base_row(record, code, t),
            "code102": _find_other_code(record, code, CodeScheme.QCVN102),
        }


def iter_unit_rows(
    directory: Directory, touched: Mapping[str, int], at: datetime
) -> Iterator[dict[str, Any]]:
    """Yield the given offices in the VXP unit format, marking closed offices as deleted."""
    t = to_micros(at)
    for office_id, version in touched.items():
        record = directory.get_record(office_id)
        if record is None:  # recorded by mistake and withdrawn
            yield {"id": office_id, "pid": "", "code": "", "name": "", "mail": "",
                   "centerCode": "", "version": version, "deleted": True, "isAgency": False,
                   "modifyDate": ""}  # fmt: skip
            continue
        office = get_office_at(record, t)
        if RESERVED_CODE_MARKER in office.code:
            continue
        acting = find_valid_fact(record.actings, t)
        changed = max((i for i in record.iter_change_times() if 0 < i <= t), default=0)
        yield {
            **_build_base_row(record, office.code, t),
            "pid": office.parent_id or "",
            "centerCode": acting.system_id if acting else "",
            "version": version,
            "deleted": office.state is OfficeState.CLOSED,
            "isAgency": acting is not None,
            "modifyDate": format_vxp_time(from_micros(changed)) if changed else "",
        }


def _filter_addressable(records: Iterable[OfficeRecord], t: int) -> Iterator[OfficeRecord]:
    for record in records:
        status = get_status_at(record, t)
        is_open = status is not None and status.state in (OfficeState.ACTIVE, OfficeState.SUSPENDED)
        if is_open and RESERVED_CODE_MARKER not in get_code_at(record, t):
            yield record


def _build_base_row(record: OfficeRecord, code: str, t: int) -> dict[str, Any]:
    contact = find_valid_fact(record.contacts, t)
    return {
        "id": record.office_id,
        "code": code,
        "name": get_name_at(record, t),
        "mail": contact.email if contact else "",
    }


def _find_parent_id(record: OfficeRecord, t: int) -> str:
    parent = find_valid_fact(record.parents, t)
    return parent.parent_id if parent else ""


def _find_other_code(record: OfficeRecord, code: str, scheme: CodeScheme) -> str:
    return next((f.code for f in record.codes if f.scheme == scheme and f.code != code), "")


def _find_previous_code(record: OfficeRecord, code: str) -> str:
    """Return the office's previous code."""
    ended = sorted((f.end, f.code) for f in record.codes if f.code != code)
    return ended[-1][1] if ended else ""
