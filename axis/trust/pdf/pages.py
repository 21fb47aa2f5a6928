"""Find evidence that the pages of two revisions of a PDF file look different.

This is the counterpart of :mod:`axis.trust.pdf.revisions`, which proves that they look the same. A
change for which neither finds a proof, such as an unused font or a new layer, stays undecided.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import IntEnum
from functools import partial
from itertools import zip_longest
from typing import Any, Final

from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.reader import HistoricalResolver

from axis.trust.pdf.comparison import (
    RevisionComparison,
    find_field,
    get,
    is_invisible,
    list_items,
    read_numbers,
    read_stream,
    resolve,
)
from axis.trust.pdf.drawing import is_other_drawing, iter_drawing

_INHERITED_KEYS: Final = ("/Resources", "/MediaBox", "/CropBox", "/Rotate")
#: A shift of up to this many points may be rounding.
_MAX_SHIFT: Final = 1.0
_PRINT_FLAG, _NO_VIEW_FLAG = 4, 32
#: The entries of a resource that decide what is drawn, by the kind of resource.
_DRAWN_KEYS: Final = {
    "/XObject": ("/Width", "/Height", "/Decode", "/SMask", "/Mask", "/ColorSpace"),
    "/Font": ("/BaseFont", "/Encoding", "/CharProcs", "/FontMatrix"),
    "/ExtGState": ("/ca", "/CA", "/SMask"),
}
_ANNOTATION_KEYS: Final = ("/Subtype", "/AS", "/C", "/IC")


class PageChange(IntEnum):
    """The greatest visible change. The numbers are those of the DocMDP levels that permit it."""

    NONE = 0  #: none could be proven
    FIELDS = 2
    ANNOTATIONS = 3
    CONTENT = 4


def find_page_change(comparison: RevisionComparison) -> PageChange:
    """Return the greatest visible change between two revisions. ``comparison`` must be deep."""
    pages, found = _PageComparison(comparison), PageChange.NONE
    for old, new in zip_longest(_iter_pages(comparison.old), _iter_pages(comparison.new)):
        if old is None or new is None or pages.draws_differently(old, new):
            return PageChange.CONTENT
        found = max(found, pages.compare_annotations(old, new))
    return found


class _PageComparison:
    def __init__(self, comparison: RevisionComparison) -> None:
        self._values, self._old, self._new = comparison, comparison.old, comparison.new
        self._seen: set[tuple[int, int]] = set()
        self._blank_forms: dict[int, bool] = {}

    def draws_differently(self, old: dict[str, Any], new: dict[str, Any]) -> bool:
        """Return whether two pages differ in their size or content."""
        before, after = _measure_page(self._old, old), _measure_page(self._new, new)
        return _is_shifted(before, after) or self._has_other_content(old, new, "/Contents")

    def compare_annotations(self, old: dict[str, Any], new: dict[str, Any]) -> PageChange:
        """Return the kind of the annotations that only one of two pages shows."""
        before, after = self._list_shown(self._old, old), self._list_shown(self._new, new)
        for annotation in list(before):
            others = (at for at, other in enumerate(after) if self._looks_alike(annotation, other))
            if (index := next(others, None)) is not None:
                del after[index]
                before = [each for each in before if each is not annotation]
        changed = [(self._old, a) for a in before if not _is_empty_signature_field(self._old, a)]
        changed += [(self._new, a) for a in after if not self._values.shows_new_signature(a)]
        kinds = {get(*each, "/Subtype") for each in changed if _is_drawn(*each)}
        if kinds - {"/Widget"}:
            return PageChange.ANNOTATIONS
        return PageChange.FIELDS if kinds else PageChange.NONE

    def _list_shown(self, resolver: HistoricalResolver, page: Any) -> list[dict[str, Any]]:
        items = (resolve(resolver, item) for item in list_items(get(resolver, page, "/Annots")))
        return [
            item
            for item in items
            if isinstance(item, dict) and not is_invisible(resolver, item)
            if _is_drawn(resolver, item) is not False and not _is_outside(resolver, item, page)
        ]

    def _looks_alike(self, old: dict[str, Any], new: dict[str, Any]) -> bool:
        boxes = read_numbers(self._old, old, "/Rect"), read_numbers(self._new, new, "/Rect")
        if _is_shifted(*boxes) or self._differs(old, new, _ANNOTATION_KEYS):
            return False
        before, after = _find_appearance(self._old, old), _find_appearance(self._new, new)
        if before is not None and after is not None:
            self._seen.clear()
            return not self._has_other_content(before, after)
        fields = find_field(self._old, old), find_field(self._new, new)
        has_text = get(self._old, old, "/Subtype") == "/FreeText"
        return not self._differs(*fields, ("/Contents",) if has_text else ("/V",))

    def _has_other_content(self, old: Any, new: Any, key: str = "") -> bool:
        """Return whether a page or form draws other things, or uses other images or fonts."""
        if (id(old), id(new)) in self._seen and not key:
            return False
        self._seen.add((id(old), id(new)))
        before, after = _read_content(self._old, old, key), _read_content(self._new, new, key)
        if before is None or after is None:
            return False
        if before != after and is_other_drawing(
            lambda: iter_drawing(before, partial(self._is_blank, self._old, old)),
            lambda: iter_drawing(after, partial(self._is_blank, self._new, new)),
        ):
            return True
        resources = get(self._old, old, "/Resources"), get(self._new, new, "/Resources")
        for kind, keys in _DRAWN_KEYS.items():
            known, current = get(self._old, resources[0], kind), get(self._new, resources[1], kind)
            for name in known if isinstance(known, dict) else ():
                use = re.compile(re.escape(name.encode()) + rb"[\s/]")
                if (
                    use.search(before)
                    and use.search(after)
                    and self._is_replaced(
                        get(self._old, known, name), get(self._new, current, name), keys
                    )
                ):
                    return True
        return False

    def _is_blank(self, resolver: HistoricalResolver, owner: Any, name: bytes) -> bool:
        """Return whether a name is that of a form without visible content, such as an OCR layer."""
        objects = get(resolver, get(resolver, owner, "/Resources"), "/XObject")
        form = get(resolver, objects, name.decode("latin-1"))
        if get(resolver, form, "/Subtype") == "/Form" and id(form) not in self._blank_forms:
            self._blank_forms[id(form)] = False  # it may refer to itself
            content = _read_content(resolver, form, "")
            is_blank = partial(self._is_blank, resolver, form)
            self._blank_forms[id(form)] = not any(iter_drawing(content or b"", is_blank))
        return self._blank_forms.get(id(form), False)

    def _is_replaced(self, old: Any, new: Any, keys: tuple[str, ...]) -> bool:
        if not (isinstance(old, dict) and isinstance(new, dict)):
            return isinstance(old, dict)
        if get(self._old, old, "/Subtype") == "/Form":
            return self._has_other_content(old, new)
        if isinstance(old, generic.StreamObject) and isinstance(new, generic.StreamObject):
            is_same = old.encoded_data == new.encoded_data or self._values.has_same_data(old, new)
            return not is_same or self._differs(old, new, keys)
        encodings = get(self._old, old, "/Encoding"), get(self._new, new, "/Encoding")
        if not any(isinstance(each, dict) for each in encodings):  # named ones share most letters
            keys = tuple(key for key in keys if key != "/Encoding")
        return self._differs(old, new, keys)

    def _differs(self, old: dict[str, Any], new: dict[str, Any], keys: tuple[str, ...]) -> bool:
        return not all(self._values.is_same(dict.get(old, k), dict.get(new, k), k) for k in keys)


def _iter_pages(resolver: HistoricalResolver) -> Iterator[dict[str, Any]]:
    """Yield the pages in order, each with the entries that it inherits."""
    pending: list[tuple[Any, dict[str, Any]]] = [(dict.get(resolver.root, "/Pages"), {})]
    seen = set()
    while pending:
        value, inherited = pending.pop()
        node = resolve(resolver, value)
        if not isinstance(node, dict) or ("/Kids" in node and id(node) in seen):
            continue
        seen.add(id(node))
        own = inherited | {k: v for k, v in dict.items(node) if v != generic.NullObject()}
        if "/Kids" not in own:
            yield own
        passed: dict[str, Any] = {key: own[key] for key in _INHERITED_KEYS if key in own}
        pending += ((kid, passed) for kid in reversed(list_items(get(resolver, node, "/Kids"))))


def _measure_page(resolver: HistoricalResolver, page: dict[str, Any]) -> list[float]:
    """Return the corners of a page's visible area, and its rotation."""
    found = (read_numbers(resolver, page, key) for key in ("/MediaBox", "/CropBox"))
    boxes = [box for box in found if len(box) == 4] or [[0.0] * 4]
    rotation = get(resolver, page, "/Rotate")
    return [
        *(max(min(box[axis::2]) for box in boxes) for axis in (0, 1)),
        *(min(max(box[axis::2]) for box in boxes) for axis in (0, 1)),
        rotation % 360 if isinstance(rotation, int) else 0,
    ]


def _is_outside(resolver: HistoricalResolver, annotation: dict[str, Any], page: Any) -> bool:
    box, area = read_numbers(resolver, annotation, "/Rect"), _measure_page(resolver, page)
    return len(box) == 4 and any(
        max(box[a::2]) < area[a] or min(box[a::2]) > area[a + 2] for a in (0, 1)
    )


def _is_shifted(old: list[float], new: list[float]) -> bool:
    return any(abs(a - b) > _MAX_SHIFT for a, b in zip_longest(old, new, fillvalue=0.0))


def _read_content(resolver: HistoricalResolver, owner: Any, key: str) -> bytes | None:
    """Return the content of a page or form, or None if it cannot be decoded."""
    value = get(resolver, owner, key) if key else owner
    parts = [resolve(resolver, item) for item in list_items(value)] or [value]
    decoded = [read_stream(part) for part in parts if isinstance(part, generic.StreamObject)]
    return None if None in decoded else b"\n".join(filter(None, decoded))


def _find_appearance(resolver: HistoricalResolver, annotation: dict[str, Any]) -> Any:
    normal = get(resolver, get(resolver, annotation, "/AP"), "/N")
    if not isinstance(normal, generic.StreamObject):
        normal = get(resolver, normal, get(resolver, annotation, "/AS"))
    return normal if isinstance(normal, generic.StreamObject) else None


def _is_drawn(resolver: HistoricalResolver, annotation: dict[str, Any]) -> bool | None:
    """Return whether readers draw an annotation, or None if its appearance cannot be decoded."""
    flags = get(resolver, annotation, "/F")
    if isinstance(flags, int) and flags & (_NO_VIEW_FLAG | _PRINT_FLAG) == _NO_VIEW_FLAG:
        return False
    if (appearance := _find_appearance(resolver, annotation)) is not None:
        content = _read_content(resolver, appearance, "")
        return None if content is None else any(iter_drawing(content))
    kind, field = get(resolver, annotation, "/Subtype"), find_field(resolver, annotation)
    if kind == "/Widget":
        return get(resolver, field, "/FT") in ("/Tx", "/Ch") and bool(get(resolver, field, "/V"))
    return kind not in ("/Link", "/Popup")


def _is_empty_signature_field(resolver: HistoricalResolver, widget: dict[str, Any]) -> bool:
    field = find_field(resolver, widget)
    return get(resolver, field, "/FT") == "/Sig" and "/V" not in field
