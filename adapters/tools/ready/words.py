"""Represent a text in both English and Vietnamese."""

from __future__ import annotations

from dataclasses import dataclass

from axis.errors import Lang


@dataclass(frozen=True, slots=True)
class BilingualText:
    """A text in English and Vietnamese."""

    en: str
    vi: str

    def in_language(self, lang: Lang) -> str:
        """Return the text in the given language."""
        return self.vi if lang == "vi" else self.en
