"""A text in both of the product's languages."""

from __future__ import annotations

import warnings
from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec

from axis.errors import Lang


class BilingualText(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A text in English and Vietnamese. Evidence files rely on its JSON form, ``[en, vi]``."""

    en: str
    vi: str

    def in_language(self, lang: Lang) -> str:
        """Return the text in the given language."""
        return self.vi if lang == "vi" else self.en

    def map(self, change: Callable[[str], str]) -> BilingualText:
        """Return the result of the same change to both texts."""
        return type(self)(en=change(self.en), vi=change(self.vi))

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


def translated(describe: Callable[[Lang], str]) -> BilingualText:
    """Return the text that a function gives for each language."""
    return BilingualText(en=describe("en"), vi=describe("vi"))


def untranslated(text: str) -> BilingualText:
    """Return a text that is the same in both languages, such as a code."""
    return BilingualText(en=text, vi=text)


def _select_text(text: BilingualText | tuple[str, str], lang: Lang) -> str:
    """Stand in for the selection functions of earlier releases, whose pairs are ``(vi, en)``."""
    if isinstance(text, tuple):
        text = BilingualText(vi=text[0], en=text[1])
    return text.in_language(lang)
