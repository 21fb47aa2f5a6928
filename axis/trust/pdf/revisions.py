"""Prove that incremental updates leave the visible content of a PDF file as it is.

pyHanko's own difference analysis reads every object again for each revision, which takes seconds
for real documents with many seals, and it rejects the freed objects that common signing programs
leave. This module follows only the objects that pages are drawn from.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from typing import Any, Final

from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.reader import HistoricalResolver, PdfFileReader
from pyhanko.pdf_utils.xref import ObjStreamRef

from axis.trust.pdf.comparison import (
    IGNORED_KEYS,
    NAME_MAP_KEYS,
    RevisionComparison,
    get,
    list_items,
    resolve,
)

#: Entries of the catalog that affect what is displayed.
_CATALOG_KEYS: Final = (
    *("/Pages", "/OCProperties", "/OpenAction", "/AA", "/Names", "/Collection"),
    *("/OutputIntents", "/NeedsRendering", "/Outlines", "/PageMode", "/PageLabels"),
    *("/ViewerPreferences", "/AF"),
)
#: Entries of the form from which readers draw text fields, buttons and lists.
_FIELD_DEFAULT_KEYS: Final = ("/DA", "/DR", "/Q", "/NeedAppearances")
_ANNOTATIONS: Final = "/Annots"
#: The end of an object's own text, or something in it that only a parser reads correctly.
_OBJECT_END: Final = re.compile(
    rb"(?<=[\s>\]])(?P<end>stream|endobj)|[(%#\x00]|/(?:Annots|Metadata|PieceInfo|Reference|FT)"
    rb"|/FreeText|(?:" + "|".join(sorted(NAME_MAP_KEYS)).encode() + rb")\s*(?:<<|\+?\d+\s+\d+\s*R)"
)
_REFERENCE: Final = re.compile(rb"(?<!\d)0*(\d{1,10})\s+0*(\d{1,10})\s*R")
_OBJECT_START: Final = re.compile(rb"(?<!\d)0*(\d{1,10})\s{1,9}\d{1,10}\s{0,9}\Z")


class VisibleContentTracker:
    """A tracker that detects changes to a PDF's visible content after signing."""

    def __init__(self, reader: PdfFileReader, data: bytes, revision: int) -> None:
        self._reader = reader
        self._data = data
        self._revision = revision
        self._visible: dict[int, generic.Reference] = {}
        #: by object, the entries that lead to it, as far as they decide how it is read
        self._roles: dict[int, set[str]] = defaultdict(set)
        self._has_fields = False  #: whether a page has a field that is not a signature
        resolver = self._get_resolver(revision)
        self._follow_references(self._list_roots(resolver), resolver)
        self._follow_references(self._list_roots(resolver), resolver)  # with the fields' defaults

    def advance(
        self, revision: int, signatures: Collection[int], stamps: Collection[int] = ()
    ) -> bool:
        """Move to a later PDF revision, and return whether the visible content is unchanged.

        Args:
            revision: the later revision.
            signatures: object numbers of the signatures whose appearances may be added.
            stamps: object numbers of the timestamps that may be added if they are invisible.
        """
        old, new = self._get_resolver(self._revision), self._get_resolver(revision)
        xrefs = self._reader.xrefs
        numbers = range(self._revision + 1, revision + 1)
        freed: set[int] = set()
        for number in numbers:  # pyHanko ignores free entries with an unexpected generation
            table = xrefs._xref_sections[number].xref_data  # noqa: SLF001
            freed = (freed - {*table.standard_xrefs, *table.xrefs_in_objstm}) | table.freed.keys()
        written = {ref for number in numbers for ref in xrefs.explicit_refs_in_revision(number)}
        rewritten = {reference.idnum for reference in written}
        comparison = RevisionComparison(old, new, signatures, stamps)
        followed = self._list_roots(new)
        pairs = zip(self._list_roots(old), followed, strict=True)
        same = (
            all(comparison.is_same(before, after) for (before, _), (after, _) in pairs)
            # Some readers ignore generation numbers, and would display the new object instead.
            and all(self._visible.get(ref.idnum, ref) == ref for ref in written)
            and self._has_same_form(old, new)
            and _describe_encryption(old) == _describe_encryption(new)
            and (freed | rewritten).isdisjoint(self._iter_containers(old, freed | rewritten))
            and self._visible.keys().isdisjoint(self._scan_objects(revision) - rewritten)
        )
        for number in (freed | rewritten) & self._visible.keys():
            reference = generic.IndirectObject(number, self._visible[number].generation, old)  # type: ignore[no-untyped-call]
            before = resolve(old, reference)
            if number in freed:
                new.cache[reference.reference] = generic.NullObject()
            after = resolve(new, reference)
            for key in self._roles[number]:
                same = same and (
                    comparison.has_same_annotations(before, after)
                    if key == _ANNOTATIONS
                    else comparison.is_same(before, after, key)
                )
                followed.append((after, key))
        self._follow_references(followed, new)
        self._revision = revision
        return same

    def _get_resolver(self, revision: int) -> HistoricalResolver:
        return self._reader.get_historical_resolver(revision)

    def _list_roots(self, resolver: HistoricalResolver) -> list[tuple[Any, str]]:
        catalog = resolver.root
        form = get(resolver, catalog, "/AcroForm")
        keys = ("/XFA", *(_FIELD_DEFAULT_KEYS if self._has_fields else ()))
        return [
            *((dict.get(catalog, key), "") for key in _CATALOG_KEYS),
            *((dict.get(form, key) if isinstance(form, dict) else None, "") for key in keys),
        ]

    def _has_same_form(self, old: HistoricalResolver, new: HistoricalResolver) -> bool:
        """Return whether readers still find the fields on the pages, and do not redraw them."""
        forms = [(resolver, get(resolver, resolver.root, "/AcroForm")) for resolver in (old, new)]
        redrew, redraws = (bool(get(*each, "/NeedAppearances")) for each in forms)
        before, after = (
            {getattr(field, "idnum", None) for field in list_items(get(*each, "/Fields"))}
            for each in forms
        )
        is_listed = self._visible.keys().isdisjoint(before ^ after) or not self._has_fields
        return is_listed and (redrew or not redraws)

    def _iter_containers(self, old: HistoricalResolver, touched: set[int]) -> Iterator[int]:
        """Yield the objects through which others would change: object streams and the key."""
        roots = (dict.get(old.trailer_view, "/Root"), dict.get(old.root, "/AcroForm"))
        references = (root.reference for root in roots if isinstance(root, generic.IndirectObject))
        xrefs = self._reader.xrefs
        streams = (xrefs.object_streams_used_in(number) for number in range(old.revision + 1))  # type: ignore[no-untyped-call]
        if any(stream.idnum in touched for used in streams for stream in used):
            for reference in (*references, *self._visible.values()):
                place = xrefs.get_historical_ref(reference, old.revision)
                if reference.idnum not in touched and isinstance(place, ObjStreamRef):
                    yield place.obj_stream_id
        if isinstance(key := dict.get(old.trailer_view, "/Encrypt"), generic.IndirectObject):
            yield key.idnum

    def _scan_objects(self, revision: int) -> set[int]:
        """Return the objects that updates contain. A reader that repairs the file uses them all."""
        data, describe = self._data, self._reader.xrefs.get_xref_container_info
        at = max(describe(number).end_location for number in range(self._revision + 1))
        found = set()
        while (at := data.find(b"obj", at + 1, describe(revision).end_location)) >= 0:
            if start := _OBJECT_START.search(data[at - 40 : at]):
                found.add(int(start[1]))
        return found

    def _follow_references(
        self, values: Iterable[tuple[Any, str]], resolver: HistoricalResolver
    ) -> None:
        """Record all objects that some values refer to, including those that do not exist yet."""
        pending = list(values)
        while pending:
            value, key = pending.pop()
            if isinstance(value, generic.DecryptedObjectProxy):
                value = value.raw_object
            if isinstance(value, generic.IndirectObject):
                role = key if key == _ANNOTATIONS else "/N" if key in NAME_MAP_KEYS else ""
                if role not in self._roles[value.idnum]:
                    self._roles[value.idnum].add(role)
                    self._visible.setdefault(value.idnum, value.reference)
                    pending.append((self._load_references(resolver, value), role))
            elif isinstance(value, dict):
                is_map = key in NAME_MAP_KEYS and not isinstance(value, generic.StreamObject)
                pending += (
                    (item, "" if is_map and name == _ANNOTATIONS else name)
                    for name, item in dict.items(value)
                    if is_map or name not in IGNORED_KEYS
                )
                is_text = dict.get(value, "/Subtype") == "/FreeText"
                self._has_fields |= is_text or dict.get(value, "/FT", "/Sig") != "/Sig"
            elif isinstance(value, list):
                pending += ((item, "") for item in list.__iter__(value))

    def _load_references(self, resolver: HistoricalResolver, value: generic.IndirectObject) -> Any:
        """Load enough of a PDF object to follow its references.

        If the references can be read without parsing the object, only they are returned.
        """
        offset = self._reader.xrefs.get_historical_ref(value.reference, resolver.revision)
        if isinstance(offset, int):
            stop = _OBJECT_END.search(self._data, offset)
            if stop is not None and stop["end"]:
                return [
                    generic.IndirectObject(int(number), int(generation), resolver)  # type: ignore[no-untyped-call]
                    for number, generation in _REFERENCE.findall(self._data, offset, stop.start())
                ]
        return resolve(resolver, value)


def _describe_encryption(resolver: HistoricalResolver) -> object:
    """Return what the key of an encrypted file is derived from."""
    entry = dict.get(resolver.trailer_view, "/Encrypt")
    if entry is None:
        return None
    return getattr(entry, "idnum", entry), list_items(dict.get(resolver.trailer_view, "/ID"))[:1]
