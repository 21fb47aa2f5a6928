"""Read the national axis's list of offices, so that each office has one row in a fixed order."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterable, Sequence
from datetime import datetime
from typing import Final, NamedTuple

from axis.directory.codes import get_equivalent_code, guess_code_scheme, normalize_new_code
from axis.directory.records import SCHEME_PREFERENCE, OfficeRecord, get_code_at
from axis.directory.snapshot import Directory
from axis.directory.values import CodeScheme, to_micros
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text

#: Codes of the national axis itself, which cannot be addressed.
RESERVED_CODE_MARKER: Final = "W00"
_MAX_NAME_LENGTH: Final = 500
_MAX_DEPTH: Final = 16


class ListedOffice(NamedTuple):
    """A row of the national list."""

    code: str
    name: str
    parent_code: str = ""
    old_code: str = ""

    @property
    def codes(self) -> tuple[str, ...]:
        """The codes by which the office can be addressed."""
        return (self.code, self.old_code) if self.old_code else (self.code,)


def clean_office_list(rows: Sequence[ListedOffice]) -> list[ListedOffice]:
    """Return the usable rows, each office once and after its parent, whatever their order.

    Rows for the short and the long code of an office are merged, and the short code's row wins.
    """
    groups: dict[str, list[ListedOffice]] = {}
    for row in rows:
        code, name = _clean_code(row.code), clean_up_text(row.name[:_MAX_NAME_LENGTH])
        if code and name:
            cleaned = ListedOffice(
                code, name, _clean_code(row.parent_code), _clean_code(row.old_code)
            )
            groups.setdefault(get_code_key(code), []).append(cleaned)
    offices = _resolve_old_codes({key: _merge_rows(group) for key, group in groups.items()})
    listed = index_by_code(offices.values())
    parents = {row.code: listed.get(get_code_key(row.parent_code)) for row in offices.values()}

    def place(row: ListedOffice) -> tuple[int, ListedOffice]:
        depth, above = 0, parents[row.code]
        parent_code = above.code if above else row.parent_code
        while above and depth < _MAX_DEPTH:
            above, depth = parents[above.code], depth + 1
        parent_code = parent_code if depth < _MAX_DEPTH else ""
        return depth, ListedOffice(row.code, row.name, parent_code, row.old_code)

    return [row for _, row in sorted(map(place, offices.values()))]


def get_code_key(code: str) -> str:
    """Return the form that all spellings of a code share, such as ``H41`` for ``000.00.00.h41``."""
    upper = code.upper()
    return (upper.startswith("000.00.00.") and get_equivalent_code(upper)) or upper


def index_by_code(rows: Iterable[ListedOffice]) -> dict[str, ListedOffice]:
    """Return the rows of a cleaned list by the key of each of their codes."""
    return {get_code_key(code): row for row in rows for code in row.codes}


def list_codes(rows: Iterable[ListedOffice]) -> list[str]:
    """Return every valid code that a list mentions, also in rows that cannot be used."""
    return list(filter(None, (_clean_code(code) for row in rows for code in row.codes)))


def rank_row(row: ListedOffice) -> tuple[int, int, ListedOffice]:
    """Return a sort key by which the row with the preferred code of an office comes first."""
    return SCHEME_PREFERENCE[guess_code_scheme(row.code)], len(row.code), row


def list_local_offices(directory: Directory, now: datetime) -> list[OfficeRecord]:
    """Return the offices that a system of this installation serves, now or later."""
    t = to_micros(now)
    return [
        record
        for record in directory.iter_records()
        if any(fact.end > t and not directory.is_peer(fact.system_id) for fact in record.actings)
    ]


def list_unknown_codes(
    records: Iterable[OfficeRecord], listed: Container[str], now: datetime
) -> list[str]:
    """Return the codes of the open offices among ``records`` that have no key in ``listed``."""
    t = to_micros(now)
    return sorted(
        get_code_at(record, t)
        for record in records
        if (codes := [fact.code for fact in record.codes if fact.start <= t < fact.end])
        and not any(get_code_key(code) in listed for code in codes)
    )


def _merge_rows(rows: Sequence[ListedOffice]) -> ListedOffice:
    """Return the preferred row of one code. The others supply a missing parent or old code."""
    if len(rows) == 1:
        return rows[0]
    rows = sorted(rows, key=rank_row)
    key = get_code_key(rows[0].code)

    def pick(codes: Iterable[str]) -> str:
        return next((code for code in codes if get_code_key(code) not in ("", key)), "")

    parent, old = pick(row.parent_code for row in rows), pick(row.old_code for row in rows)
    return rows[0]._replace(parent_code=parent, old_code=old)


def _resolve_old_codes(offices: dict[str, ListedOffice]) -> dict[str, ListedOffice]:
    """Merge the row of an office's QCVN 102 code into that of its QĐ 20 code.

    Any other old code that several rows have is dropped, because it may have been reused.
    """
    claims = {key: get_code_key(row.old_code) for key, row in offices.items() if row.old_code}
    uses = Counter(old for key, old in claims.items() if old != key)
    result, merged = dict(offices), list[str]()
    for key, old in claims.items():
        row, other = offices[key], offices.get(old)
        if old == key or (uses[old] == 1 and other is None):
            continue
        schemes = guess_code_scheme(key), guess_code_scheme(old)
        if other and uses[old] == 1 and schemes == (CodeScheme.QD20, CodeScheme.QCVN102):
            result[key] = row._replace(parent_code=row.parent_code or other.parent_code)
            merged.append(old)
        else:
            result[key] = row._replace(old_code="")
    for old in merged:
        del result[old]
    return result


def _clean_code(text: str) -> str:
    try:
        return "" if RESERVED_CODE_MARKER in text else normalize_new_code(text.strip())
    except AxisError:
        return ""
