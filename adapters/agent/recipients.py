"""Index offices and address groups in SQLite, so that a clerk can search them offline.

As in the axis's own search, every word must be a prefix of a word of the name, in any order and
without diacritics. The names of parent offices and common abbreviations also match. Rows are
numbered in result order, so a query stops after its first matches.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, NamedTuple

import msgspec

from axis.directory.codes import get_equivalent_code, list_code_corrections
from axis.directory.listing import Entry
from axis.directory.loose_names import ABBREVIATIONS, list_loose_terms, squeeze_name
from axis.directory.values import GroupEntry, OfficeLevel, OfficeState
from axis.formats.spelling import fold_diacritics

#: Increase this when the tables or the abbreviations change, so that indexes are rebuilt.
INDEX_FORMAT: Final = 3
MAX_QUERY_CHARS: Final = 200  #: the rest of a longer search text is ignored

_SCHEMA_SQL: Final = """
drop table if exists recipient;
drop table if exists recipient_code;
drop table if exists word;
drop table if exists name_words;
drop table if exists all_words;
create table recipient (
    id integer primary key, code text not null, name text not null, parent_name text not null,
    member_count integer, region text not null, is_open integer not null, letters text not null
) strict;
create table recipient_code (code text primary key, id integer not null) strict, without rowid;
create table word (text text primary key) strict, without rowid;
create virtual table name_words using fts5(words, content='', columnsize=0, tokenize='ascii');
create virtual table all_words using fts5(
    words, content='', columnsize=0, tokenize='ascii', detail=none, prefix='1 2 3'
)
"""
_MAX_INDEXED_PREFIX: Final = 3  #: the longest prefix in the schema above
_COLUMNS: Final = "r.code, r.name, r.parent_name, r.member_count"
#: Regions are indexed as words. Folding removes this marker, so no search text matches them.
_REGION_MARKER: Final = "§"
#: The region of ministries and groups, which are near to every office.
_NATIONAL_REGION: Final = _REGION_MARKER


@dataclass(frozen=True, slots=True)
class RecipientChoice:
    """An office or an address group that a clerk can select as a recipient."""

    code: str
    name: str
    parent_name: str = ""
    is_group: bool = False
    member_count: int = 0


class _IndexedRecipient(NamedTuple):
    code: str
    name: str
    parents: tuple[str, ...]  #: the names of the offices above it, nearest first
    region: str
    other_codes: Sequence[str] = ()
    member_count: int | None = None  #: None for an office
    is_open: bool = True


def rebuild_index(
    connection: sqlite3.Connection, offices: Sequence[Entry], groups: Iterable[GroupEntry]
) -> None:
    """Replace the index within the caller's transaction.

    Closed offices can be found by code, but are never search results.
    """
    recipients = [
        *_describe_offices(offices),
        *(
            _IndexedRecipient(g.code, g.name or g.code, (), _NATIONAL_REGION, (), g.member_count)
            for g in groups
        ),
    ]
    recipients.sort(key=lambda each: (len(each.parents), len(each.name), each.name, each.code))
    for statement in _SCHEMA_SQL.split(";"):  # executescript would commit the transaction
        connection.execute(statement)
    connection.executemany(
        "insert into recipient values (?, ?, ?, ?, ?, ?, ?, ?)",
        (
            (
                key,
                r.code,
                r.name,
                "".join(r.parents[:1]),
                r.member_count,
                r.region,
                r.is_open,
                " ".join(map(_squeeze_name, (r.name, *r.parents))),
            )
            for key, r in enumerate(recipients)
        ),
    )
    connection.executemany(
        "insert into recipient_code values (?, ?)", sorted(_assign_codes(recipients).items())
    )
    _index_words(connection, recipients)


def _index_words(connection: sqlite3.Connection, recipients: Sequence[_IndexedRecipient]) -> None:
    vocabulary: set[str] = set()
    for key, r in enumerate(recipients):
        if r.is_open:
            own = f"{_build_words(r.name)} {r.region}"
            connection.execute("insert into name_words (rowid, words) values (?, ?)", (key, own))
            words = " ".join([own, *map(_build_words, r.parents)])
            connection.execute("insert into all_words (rowid, words) values (?, ?)", (key, words))
            vocabulary.update(words.split())
    connection.executemany("insert into word values (?)", zip(vocabulary))
    connection.execute("insert into name_words (name_words) values ('optimize')")
    connection.execute("insert into all_words (all_words) values ('optimize')")


def search_index(
    connection: sqlite3.Connection, text: str, *, limit: int, near: str
) -> list[RecipientChoice]:
    """Return the open offices and the groups that match a search text, best match first."""
    text = text[:MAX_QUERY_CHARS].encode(errors="replace").decode().strip()
    found: dict[RecipientChoice, None] = {}

    def iter_searches() -> Iterator[tuple[str, tuple[str, ...]]]:
        yield from _iter_searches(connection, text, near)
        if terms := list_loose_terms(text, has_matches=bool(found)):
            where = "recipient r where is_open" + " and instr(letters, ?)" * len(terms)
            order = "order by region not in (?, ?), id"
            yield (
                f"{where} {order}",
                (*terms, _find_region(connection, near) or "", _NATIONAL_REGION),
            )

    for source, parameters in iter_searches():
        if len(found) >= limit:
            break
        rows = connection.execute(f"select {_COLUMNS} from {source} limit ?", (*parameters, limit))  # noqa: S608
        found.update(dict.fromkeys(_build_choice(*row) for row in rows))
    return list(found)[:limit]


def find_in_index(
    connection: sqlite3.Connection, codes: Sequence[str]
) -> dict[str, RecipientChoice]:
    """Return the office or group for each known code, in the order of the codes."""
    rows = connection.execute(
        f"select c.code, {_COLUMNS} from json_each(?) wanted "  # noqa: S608
        "cross join recipient_code c on c.code = wanted.value "
        "cross join recipient r on r.id = c.id",
        (msgspec.json.encode([code for code in codes if code.isprintable()]).decode(),),
    )
    return {code: _build_choice(*row) for code, *row in rows}


def _iter_searches(
    connection: sqlite3.Connection, text: str, near: str
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the SQL source and parameters of each search, from the strictest to the loosest."""
    words = fold_diacritics(text).split()
    if not words:
        return
    by_code = "recipient_code c cross join recipient r on r.id = c.id where r.is_open and c.code"
    for code in (text, *list_code_corrections(text)):
        yield f"{by_code} = ?", (code,)
    whole = " ".join(f'"{word}"' for word in dict.fromkeys(words))
    prefixes = " AND ".join(_build_prefix_query(connection, word) for word in dict.fromkeys(words))
    region = _find_region(connection, near)
    phrase = f'"{_expand_abbreviations(words)}"'
    for table, query in (
        ("name_words", phrase),
        ("name_words", whole),
        ("all_words", whole),
        ("all_words", prefixes),
    ):
        by_words = f"{table}(?) w cross join recipient r on r.id = w.rowid order by w.rowid"
        if region is not None:
            yield by_words, (f'({query}) AND ("{region}" OR "{_NATIONAL_REGION}")',)
        yield by_words, (query,)
    if any(map(str.isdecimal, text)):  # the beginning of a code
        yield f"{by_code} between ? and ? order by c.code", (text.upper(), f"{text.upper()}~")


def _build_prefix_query(connection: sqlite3.Connection, prefix: str) -> str:
    if len(prefix) <= _MAX_INDEXED_PREFIX:
        return f'"{prefix}"*'
    # SQLite would read every match of a longer prefix before it returns the first one.
    longer = connection.execute("select text from word where text glob ?", (f"{prefix}?*",))
    return "(" + " OR ".join(f'"{word}"' for (word,) in [(prefix,), *longer]) + ")"


def _find_region(connection: sqlite3.Connection, code: str) -> str | None:
    row = connection.execute(
        "select region from recipient_code c join recipient r using (id) where c.code = ?", (code,)
    ).fetchone()
    return row[0] if row else None


def _build_choice(code: str, name: str, parent_name: str, members: int | None) -> RecipientChoice:
    return RecipientChoice(code, name, parent_name, members is not None, members or 0)


def _describe_offices(offices: Sequence[Entry]) -> Iterator[_IndexedRecipient]:
    """Yield each office with its parents and its region, which is its province or ministry."""
    # An open office replaces a closed one that had the same code.
    by_code = {office.code: office for office in sorted(offices, key=_is_open)}
    regions: dict[str, str] = {}
    for office in offices:
        parents = _list_parents(office, by_code)
        lineage = [office, *parents]
        local = [each for each in lineage if each.level != OfficeLevel.CENTRAL]
        top = (local or lineage)[-1]
        region = regions.setdefault(top.office_id, f"{_REGION_MARKER}{len(regions)}")
        yield _IndexedRecipient(
            code=office.code,
            name=office.name,
            parents=tuple(parent.name for parent in parents),
            region=region if local or parents else _NATIONAL_REGION,
            other_codes=office.codes,
            is_open=_is_open(office),
        )


def _is_open(office: Entry) -> bool:
    return office.state != OfficeState.CLOSED


def _list_parents(office: Entry, by_code: Mapping[str, Entry]) -> list[Entry]:
    lineage = {office.code: office}
    # Entries of different versions can form a cycle.
    while (parent := by_code.get(office.parent or "")) and parent.code not in lineage:
        office = lineage[parent.code] = parent
    return list(lineage.values())[1:]


def _assign_codes(recipients: Sequence[_IndexedRecipient]) -> dict[str, int]:
    """Map every code to a row, preferring open offices and current codes if a code was reused."""
    rows: dict[str, int] = {}
    for is_open in (False, True):
        chosen = [(key, each) for key, each in enumerate(recipients) if each.is_open == is_open]
        rows.update((code, key) for key, each in chosen for code in each.other_codes)
        rows.update((each.code, key) for key, each in chosen)
    equivalents = {get_equivalent_code(code): key for code, key in rows.items()}
    equivalents.pop("", None)
    return equivalents | rows


@lru_cache(maxsize=8192)
def _build_words(name: str) -> str:
    """Return a name's folded words in full, followed by the abbreviations that apply to it."""
    full = f" {_expand_abbreviations(' '.join(map(_fold_word, name.split())).split())} "
    return full + " ".join(short for short, long in ABBREVIATIONS.items() if long in full)


_squeeze_name = lru_cache(maxsize=8192)(squeeze_name)
_fold_word = lru_cache(maxsize=8192)(fold_diacritics)


def _expand_abbreviations(words: Iterable[str]) -> str:
    return " ".join(ABBREVIATIONS.get(word, word) for word in words)
