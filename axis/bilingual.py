"""Define a text in both of the product's languages, and take such texts from the catalogue."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Self, TypeVar, get_args

import msgspec

from axis.errors import Lang
from axis.translations import find_translation

_T = TypeVar("_T")


class BilingualText(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A text in English and Vietnamese. Evidence files rely on its JSON form, ``[en, vi]``."""

    en: str
    vi: str

    @classmethod
    def from_text(cls, text: BilingualText, **fields: Any) -> Self:
        """Return the same two texts as an instance of a subclass, with its further fields."""
        return cls(en=text.en, vi=text.vi, **fields)

    def in_language(self, lang: Lang) -> str:
        """Return the text in the given language."""
        return self.vi if lang == "vi" else self.en

    def map(self, change: Callable[[str], str]) -> BilingualText:
        """Return the result of the same change to both texts."""
        return type(self)(en=change(self.en), vi=change(self.vi))

    def format(self, /, **values: object) -> BilingualText:
        """Fill in the ``{name}`` fields. A bilingual value gives each text its own language."""

        def fill(lang: Lang) -> str:
            shown = {
                name: value.in_language(lang) if isinstance(value, BilingualText) else value
                for name, value in values.items()
            }
            return self.in_language(lang).format_map(shown)

        return translated(fill)

    if not TYPE_CHECKING:  # for programs that were written when the label tables held tuples

        def __getitem__(self, index: int) -> str:
            message = "a label is no longer the tuple of two texts; use its fields en and vi"
            warnings.warn(message, DeprecationWarning, stacklevel=2)
            is_reversed = isinstance(self, VietnameseFirstText)
            return ((self.vi, self.en) if is_reversed else (self.en, self.vi))[index]


class VietnameseFirstText(BilingualText, frozen=True):
    """A label that programs for earlier releases index as ``(vi, en)`` instead of ``(en, vi)``.

    In every other respect, it equals the :class:`BilingualText` with the same texts.
    """

    def __eq__(self, other: object) -> bool:
        return isinstance(other, BilingualText) and (self.en, self.vi) == (other.en, other.vi)

    def __ne__(self, other: object) -> bool:
        return not self == other

    def __hash__(self) -> int:
        return hash(BilingualText(en=self.en, vi=self.vi))


def localize(text: str, /, *, context: str = "", **values: object) -> BilingualText:
    """Return an English text together with its translation from the catalogue.

    Args:
        text: a literal, so that it is found when the catalogue is updated.
        context: distinguishes the uses of an English text that has several translations.
        values: fill the ``{name}`` fields. Without values, the result is still a template.
    """
    both = BilingualText(en=text, vi=find_translation(text, context))
    return both.format(**values) if values else both


def translated(describe: Callable[[Lang], str]) -> BilingualText:
    """Return the text that a function gives for each language."""
    return BilingualText(en=describe("en"), vi=describe("vi"))


def untranslated(text: str) -> BilingualText:
    """Return a text that is the same in both languages, such as a code."""
    return BilingualText(en=text, vi=text)


def parse_language(text: str | None) -> Lang:
    """Return English if the text asks for it, and otherwise Vietnamese."""
    return "en" if text == "en" else "vi"


def keep_former_fields(**prefixes: str) -> Callable[[type[_T]], type[_T]]:
    """Keep a dataclass usable by programs that know its texts as pairs of fields.

    With ``why="why_"``, the field ``why`` can also be given and read as ``why_en`` and ``why_vi``.
    """

    def decorate(cls: Any) -> Any:
        initialize = cls.__init__

        def accept_pairs(self: object, **values: Any) -> None:
            for field, prefix in prefixes.items():
                if f"{prefix}en" in values:
                    pair = {lang: values.pop(prefix + lang) for lang in get_args(Lang)}
                    values[field] = BilingualText(**pair)
            initialize(self, **values)

        cls.__init__ = accept_pairs
        for field, prefix in prefixes.items():
            for lang in get_args(Lang):
                setattr(cls, prefix + lang, property(attrgetter(f"{field}.{lang}")))
        return cls

    return decorate


def _select_text(text: BilingualText | tuple[str, str], lang: Lang) -> str:
    """Stand in for the selection functions of earlier releases, whose pairs are ``(vi, en)``."""
    if isinstance(text, tuple):
        text = BilingualText(vi=text[0], en=text[1])
    return text.in_language(lang)
