"""Compare the objects of two revisions of a PDF file, without what cannot be seen."""

from __future__ import annotations

from collections.abc import Collection
from decimal import Decimal
from itertools import repeat
from typing import Any, Final

from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.misc import PdfError, PdfReadError
from pyhanko.pdf_utils.reader import HistoricalResolver

#: These entries lead to dictionaries whose keys the author chooses, such as the names of images.
NAME_MAP_KEYS: Final = frozenset(
    {
        *("/XObject", "/Font", "/ExtGState", "/ColorSpace", "/Pattern", "/Shading", "/Properties"),
        *("/CharProcs", "/Colorants", "/HT", "/N", "/R", "/D"),
    }
)
#: In all other dictionaries, the standard defines these entries, and they are never displayed.
IGNORED_KEYS: Final = frozenset(
    {
        *("/Metadata", "/PieceInfo", "/LastModified", "/StructParent", "/StructParents", "/Tabs"),
        "/Reference",  # leads from a certification signature back to the whole catalog
    }
)
_STREAM_KEYS: Final = frozenset({"/Length", "/Filter", "/DecodeParms", "/DL"})
#: The entries that a signing program may set in a prepared signature field.
_SIGNATURE_FIELD_KEYS: Final = frozenset(
    {
        *("/V", "/AP", "/AS", "/F", "/Ff", "/Rect", "/DA", "/DR", "/MK", "/BS", "/Border", "/H"),
        *("/P", "/Lock", "/SV", "/T", "/TU", "/M", "/NM", "/Type", "/FT"),
    }
)
_HIDDEN_FLAG, _ALL_FLAGS = 2, 0xFFFF
#: Readers ignore a real number where they expect an integer. These entries may have both.
_REAL_KEYS: Final = frozenset(
    {
        *("/Widths", "/Matrix", "/FontMatrix", "/Border", "/QuadPoints", "/C", "/IC", "/BC", "/BG"),
        *("/CA", "/ca", "/LW", "/ItalicAngle", "/Ascent", "/Descent", "/CapHeight", "/StemV"),
    }
)
#: Programs round numbers when they write an object again, at most to two decimal places.
_MAX_ROUNDING: Final = 0.0051
_MAX_RELATIVE_ROUNDING: Final = 1e-4


class RevisionComparison:
    """A helper that compares values between two revisions of a PDF file.

    Args:
        old: the earlier revision.
        new: the later revision.
        signatures: object numbers of the signatures whose appearances may be added.
        stamps: those of the timestamps. They identify nobody, so they must be invisible.
        is_deep: whether references to the same object are followed. Otherwise they are equal.
    """

    def __init__(
        self,
        old: HistoricalResolver,
        new: HistoricalResolver,
        signatures: Collection[int],
        stamps: Collection[int] = (),
        *,
        is_deep: bool = False,
    ) -> None:
        self.old, self.new, self._is_deep = old, new, is_deep
        self._signatures, self._stamps = signatures, stamps
        self._compared: set[tuple[int, int, bool]] = set()

    def is_same(self, old: Any, new: Any, key: str = "") -> bool:
        """Return whether two values are equal. ``key`` is the entry that leads to them."""
        if isinstance(old, generic.IndirectObject) and isinstance(new, generic.IndirectObject):
            pair = old.idnum, new.idnum, key in NAME_MAP_KEYS
            if (old.reference == new.reference and not self._is_deep) or pair in self._compared:
                return True
            self._compared.add(pair)
            if is_same := self.is_same(resolve(self.old, old), resolve(self.new, new), key):
                return is_same
            self._compared.discard(pair)
            return False
        old, new = resolve(self.old, old), resolve(self.new, new)
        if isinstance(old, dict) and isinstance(new, dict):
            return self._is_same_dictionary(old, new, key)
        if isinstance(old, list) and isinstance(new, list):
            before, after = list(list.__iter__(old)), list(list.__iter__(new))
            if len(before) == len(after) == 4 and all(map(is_number, (*before, *after))):
                size = float(max(map(abs, before)))  # of a rectangle
                return all(is_rounded(*pair, size) for pair in zip(before, after, strict=True))
            keys = repeat(key if key in _REAL_KEYS else "")
            return len(before) == len(after) and all(map(self.is_same, before, after, keys))
        if is_number(old) and is_number(new):
            is_alike = key in _REAL_KEYS or isinstance(old, int) == isinstance(new, int)
            return is_alike and is_rounded(old, new, abs(float(old)))
        is_name = isinstance(old, generic.NameObject)
        return bool(old == new) and is_name == isinstance(new, generic.NameObject)

    def has_same_data(self, old: generic.StreamObject, new: generic.StreamObject) -> bool:
        """Return whether two streams hold the same data. A deep comparison assumes so in doubt."""
        before, after = read_stream(old), read_stream(new)
        if before is not None and after is not None:
            return before == after
        was, now = get(self.old, old, "/Filter"), get(self.new, new, "/Filter")
        was, now = list_items(was) or [was], list_items(now) or [now]
        return self._is_deep and not self.is_same(was, now)

    def has_same_annotations(self, old: Any, new: Any) -> bool:
        """Return whether two annotation lists are equal, ignoring new signature widgets."""
        old, new = resolve(self.old, old) or [], resolve(self.new, new) or []
        if not (isinstance(old, list) and isinstance(new, list)):
            return False
        before = list(list.__iter__(old))
        known = {item.idnum for item in before if isinstance(item, generic.IndirectObject)}
        after = [
            item
            for item in list.__iter__(new)
            if getattr(item, "idnum", None) in known or not self.shows_new_signature(item)
        ]
        return len(before) == len(after) and all(map(self.is_same, before, after))

    def shows_new_signature(self, value: Any) -> bool:
        """Return whether a value is the widget or field of a signature that may be added."""
        widget = resolve(self.new, value)
        if not isinstance(widget, dict) or isinstance(widget, generic.StreamObject):
            return False
        number = getattr(locate_value(find_field(self.new, widget)), "idnum", None)
        return dict.get(widget, "/Subtype", "/Widget") == "/Widget" and (
            number in self._signatures
            or (number in self._stamps and is_invisible(self.new, widget) and "/Kids" not in widget)
        )

    def _is_same_dictionary(self, old: dict[str, Any], new: dict[str, Any], key: str) -> bool:
        keys = old.keys() | new.keys()
        if isinstance(old, generic.StreamObject) and isinstance(new, generic.StreamObject):
            if old.encoded_data != new.encoded_data:
                if not self.has_same_data(old, new):
                    return False
                keys -= _STREAM_KEYS
        elif isinstance(old, generic.StreamObject) or isinstance(new, generic.StreamObject):
            return False
        elif key in NAME_MAP_KEYS:
            return all(self.is_same(dict.get(old, k), dict.get(new, k), k) for k in keys)
        elif self._is_empty_signature_field(old) and self.shows_new_signature(new):
            keys -= _SIGNATURE_FIELD_KEYS
        return all(
            self.has_same_annotations(dict.get(old, k), dict.get(new, k))
            if k == "/Annots"
            else self.is_same(dict.get(old, k), dict.get(new, k), k)
            for k in keys - IGNORED_KEYS
        )

    def _is_empty_signature_field(self, value: dict[str, Any]) -> bool:
        field = find_field(self.old, value)
        return dict.get(field, "/FT") == "/Sig" and "/V" not in field


def is_number(value: Any) -> bool:
    """Return whether a value is an integer or a real number."""
    return isinstance(value, int | float | Decimal)


def is_rounded(old: Any, new: Any, size: float) -> bool:
    """Return whether two numbers differ only by rounding, in something of the given size."""
    return abs(float(old) - float(new)) <= min(_MAX_ROUNDING, _MAX_RELATIVE_ROUNDING * size)


def is_invisible(resolver: HistoricalResolver, annotation: dict[str, Any]) -> bool:
    """Return whether an annotation is hidden or has no area."""
    flags, box = get(resolver, annotation, "/F"), read_numbers(resolver, annotation, "/Rect")
    is_empty = len(box) == 4 and (box[0] == box[2] or box[1] == box[3])
    has_no_box = "/Rect" not in annotation and dict.get(annotation, "/Subtype") in (None, "/Widget")
    is_hidden = isinstance(flags, int) and 0 <= flags <= _ALL_FLAGS and bool(flags & _HIDDEN_FLAG)
    return is_empty or has_no_box or is_hidden


def find_field(resolver: HistoricalResolver, widget: dict[str, Any]) -> dict[str, Any]:
    """Return the form field of a widget, which is the widget itself or its parent."""
    if "/FT" in widget or get(resolver, widget, "/Subtype") != "/Widget":
        return widget
    parent = get(resolver, widget, "/Parent")
    return parent if isinstance(parent, dict) else widget


def locate_value(field: dict[str, Any]) -> Any:
    """Return a reference to the object that holds a field's value, or None if it has no value."""
    value = dict.get(field, "/V")
    if value is None or isinstance(value, generic.IndirectObject):
        return getattr(value, "reference", None)
    return getattr(field, "container_ref", None)


def read_stream(stream: generic.StreamObject) -> bytes | None:
    """Return the decoded data of a stream, or None if it is an image format or is damaged."""
    try:
        return bytes(stream.data)
    except (PdfError, NotImplementedError, ValueError):
        return None


def read_numbers(resolver: HistoricalResolver, owner: Any, key: str) -> list[float]:
    """Return the numbers in an entry that is an array."""
    items = (resolve(resolver, item) for item in list_items(get(resolver, owner, key)))
    return [float(item) for item in items if is_number(item)]


def list_items(value: Any) -> list[Any]:
    """Return the unresolved items of an array, or nothing if the value is not one."""
    return list(list.__iter__(value)) if isinstance(value, list) else []


def get(resolver: HistoricalResolver, owner: Any, key: str) -> Any:
    """Return the resolved value of an entry, or None."""
    return resolve(resolver, dict.get(owner, key)) if isinstance(owner, dict) else None


def resolve(resolver: HistoricalResolver, value: Any) -> Any:
    """Return the decrypted object that a value is or refers to, or None if there is none."""
    if isinstance(value, generic.IndirectObject):
        try:
            value = resolver.get_object(value.reference)
        except PdfReadError:
            if resolver.reader.xrefs.get_historical_ref(value.reference, resolver.revision) is None:
                return None
            raise
    if isinstance(value, generic.DecryptedObjectProxy):
        value = value.decrypted
    return None if isinstance(value, generic.NullObject) else value
