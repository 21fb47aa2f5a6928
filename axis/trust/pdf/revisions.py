"""Detect whether incremental updates change the visible content of a PDF file.

pyHanko's own difference analysis reads every object again for each revision, which takes seconds
for real documents with many seals, and it rejects the freed objects that common signing programs
leave. This module follows only the objects that pages are drawn from.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable
from typing import Any, Final

from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.misc import PdfReadError
from pyhanko.pdf_utils.reader import HistoricalResolver, PdfFileReader

#: Entries of the catalog and of the form that affect what is displayed.
_CATALOG_KEYS: Final = ("/Pages", "/OCProperties", "/OpenAction", "/AA", "/Names", "/Collection")
_FORM_KEYS: Final = ("/XFA",)
#: Entries that never affect what is displayed.
_IGNORED_KEYS: Final = frozenset(
    {
        *("/Metadata", "/PieceInfo", "/LastModified", "/StructParent", "/StructParents", "/Tabs"),
        "/Reference",  # leads from a certification signature back to the whole catalog
    }
)
_STREAM_KEYS: Final = frozenset({"/Length", "/Filter", "/DecodeParms"})
#: The end of an object's own text, or something in it that only a parser reads correctly.
_OBJECT_END: Final = re.compile(
    rb"(?<=[\s>\]])(?P<end>stream|endobj)|[(%#\x00]|/(?:Annots|Metadata|PieceInfo|Reference)"
)
_REFERENCE: Final = re.compile(rb"(?<!\d)(\d{1,10})\s+(\d{1,10})\s+R")


class VisibleContentTracker:
    """A tracker that detects changes to a PDF's visible content after signing."""

    def __init__(self, reader: PdfFileReader, data: bytes, revision: int) -> None:
        self._reader = reader
        self._data = data
        self._revision = revision
        self._visible: dict[int, generic.Reference] = {}
        self._annotation_lists: set[int] = set()
        self._follow_references(
            _list_display_roots(self._get_resolver(revision)), self._get_resolver(revision)
        )

    def advance(self, revision: int, signatures: Collection[int]) -> bool:
        """Move to a later PDF revision, and return whether the visible content is unchanged.

        Args:
            revision: the later revision.
            signatures: object numbers of the signatures whose appearances may be added.
        """
        old, new = self._get_resolver(self._revision), self._get_resolver(revision)
        xrefs = self._reader.xrefs
        numbers = range(self._revision + 1, revision + 1)
        # The public method leaves out entries with generation 0, which readers treat as free too.
        sections = xrefs._xref_sections  # noqa: SLF001
        freed = {idnum for number in numbers for idnum in sections[number].xref_data.freed}
        written = {ref for number in numbers for ref in xrefs.explicit_refs_in_revision(number)}
        rewritten = {reference.idnum for reference in written}
        comparison = _RevisionComparison(old, new, signatures)
        same = comparison.is_same(_list_display_roots(old), _list_display_roots(new))
        # Some readers ignore generation numbers, and would display the new object for the old one.
        same = same and all(self._visible.get(ref.idnum, ref) == ref for ref in written)
        followed = _list_display_roots(new)
        for number in (freed | rewritten) & self._visible.keys():
            before = _load_object(old, self._visible[number])
            after = _load_object(new, self._visible[number]) if number in rewritten else None
            is_list = number in self._annotation_lists
            compare = comparison.has_same_annotations if is_list else comparison.is_same
            same = compare(before, after) and same
            followed.append(after)
        self._follow_references(followed, new)
        self._revision = revision
        return same

    def _get_resolver(self, revision: int) -> HistoricalResolver:
        return self._reader.get_historical_resolver(revision)

    def _follow_references(self, values: Iterable[Any], resolver: HistoricalResolver) -> None:
        """Record all PDF objects that the given values refer to.

        This includes objects that do not exist yet.
        """
        pending = list(values)
        while pending:
            value = pending.pop()
            if isinstance(value, generic.IndirectObject):
                if value.idnum not in self._visible:
                    self._visible[value.idnum] = value.reference
                    pending.append(self._load_references(resolver, value.reference))
            elif isinstance(value, dict):
                annotations = dict.get(value, "/Annots")
                if isinstance(annotations, generic.IndirectObject):
                    self._annotation_lists.add(annotations.idnum)
                pending += (item for key, item in dict.items(value) if key not in _IGNORED_KEYS)
            elif isinstance(value, list):
                pending += list.__iter__(value)

    def _load_references(self, resolver: HistoricalResolver, reference: generic.Reference) -> Any:
        """Load enough of a PDF object to follow its references.

        If the references can be read without parsing the object, only they are returned.
        """
        offset = self._reader.xrefs.get_historical_ref(reference, resolver.revision)
        if isinstance(offset, int):
            stop = _OBJECT_END.search(self._data, offset)
            if stop is not None and stop["end"]:
                return [
                    generic.IndirectObject(int(number), int(generation), resolver)  # type: ignore[no-untyped-call]
                    for number, generation in _REFERENCE.findall(self._data, offset, stop.start())
                ]
        return _load_object(resolver, reference)


class _RevisionComparison:
    """A helper that compares values between two revisions of a PDF file.

    References to the same object count as equal.
    """

    def __init__(
        self, old: HistoricalResolver, new: HistoricalResolver, signatures: Collection[int]
    ) -> None:
        self._old, self._new, self._signatures = old, new, signatures
        self._compared: set[tuple[int, int]] = set()

    def is_same(self, old: Any, new: Any) -> bool:
        if isinstance(old, generic.IndirectObject) and isinstance(new, generic.IndirectObject):
            pair = old.idnum, new.idnum
            if old.reference == new.reference or pair in self._compared:
                return True
            self._compared.add(pair)
        old, new = _resolve_reference(self._old, old), _resolve_reference(self._new, new)
        if isinstance(old, dict) and isinstance(new, dict):
            return self._is_same_dictionary(old, new)
        if isinstance(old, list) and isinstance(new, list):
            pairs = zip(list.__iter__(old), list.__iter__(new), strict=False)
            return len(old) == len(new) and all(self.is_same(*pair) for pair in pairs)
        return bool(old == new)

    def has_same_annotations(self, old: Any, new: Any) -> bool:
        """Return whether two annotation lists are equal, ignoring new signature widgets."""
        old, new = (
            _resolve_reference(self._old, old) or [],
            _resolve_reference(self._new, new) or [],
        )
        if not (isinstance(old, list) and isinstance(new, list)):
            return False
        before = list(list.__iter__(old))
        known = {item.idnum for item in before if isinstance(item, generic.IndirectObject)}
        after = [
            item
            for item in list.__iter__(new)
            if getattr(item, "idnum", None) in known or not self._shows_new_signature(item)
        ]
        return self.is_same(before, after)

    def _is_same_dictionary(self, old: dict[str, Any], new: dict[str, Any]) -> bool:
        if self._is_empty_signature_field(old) and self._shows_new_signature(new):
            return True
        keys = (old.keys() | new.keys()) - _IGNORED_KEYS
        if isinstance(old, generic.StreamObject) and isinstance(new, generic.StreamObject):
            if old.encoded_data != new.encoded_data:
                if old.data != new.data:
                    return False
                keys -= _STREAM_KEYS
        elif isinstance(old, generic.StreamObject) or isinstance(new, generic.StreamObject):
            return False
        return all(
            (self.has_same_annotations if key == "/Annots" else self.is_same)(
                dict.get(old, key), dict.get(new, key)
            )
            for key in keys
        )

    def _is_empty_signature_field(self, value: dict[str, Any]) -> bool:
        field = _find_field(self._old, value)
        return dict.get(field, "/FT") == "/Sig" and "/V" not in field

    def _shows_new_signature(self, value: Any) -> bool:
        widget = _resolve_reference(self._new, value)
        if not isinstance(widget, dict) or dict.get(widget, "/Type", "/Annot") != "/Annot":
            return False
        signature = dict.get(_find_field(self._new, widget), "/V")
        return isinstance(signature, generic.IndirectObject) and signature.idnum in self._signatures


def _find_field(resolver: HistoricalResolver, widget: dict[str, Any]) -> dict[str, Any]:
    """Return the form field of a widget, which is the widget itself or its parent."""
    if "/FT" in widget or dict.get(widget, "/Subtype") != "/Widget":
        return widget
    parent = _resolve_reference(resolver, dict.get(widget, "/Parent"))
    return parent if isinstance(parent, dict) else widget


def _list_display_roots(resolver: HistoricalResolver) -> list[Any]:
    catalog = resolver.root
    form = _resolve_reference(resolver, dict.get(catalog, "/AcroForm"))
    return [
        *(dict.get(catalog, key) for key in _CATALOG_KEYS),
        *(dict.get(form, key) if isinstance(form, dict) else None for key in _FORM_KEYS),
    ]


def _resolve_reference(resolver: HistoricalResolver, value: Any) -> Any:
    if isinstance(value, generic.IndirectObject):
        return _load_object(resolver, value.reference)
    return None if isinstance(value, generic.NullObject) else value


def _load_object(resolver: HistoricalResolver, reference: generic.Reference) -> Any:
    """Load an object from a PDF revision, or return None if it does not exist there."""
    try:
        value = resolver.get_object(reference)
    except PdfReadError:
        if resolver.reader.xrefs.get_historical_ref(reference, resolver.revision) is None:
            return None
        raise
    return None if isinstance(value, generic.NullObject) else value
