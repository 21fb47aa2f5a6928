"""Make English messages agree with a count of one. Their templates are written in the plural."""

from __future__ import annotations

import re
from collections.abc import Mapping
from itertools import count
from typing import Any, Final

#: The nouns that messages count. A test finds those that are missing.
_NOUNS: Final = (
    "actions|alerts|attachments|bytes|calls|causes|cells|certificates|chains|changes|characters|"
    "codes|columns|communes|connections|days|deliveries|differences|documents|downloads|entries|"
    "errors|files|hours|inconsistencies|items|ledgers|levels|lines|messages|minutes|notifications|"
    "offices|packages|provinces|recipients|records|replicas|rows|rules|seconds|signatures|subjects|"
    "steps|successors|systems|times|events|faults|relationships|sequences|states|values|"
    "histories"
)
_VERBS: Final = {"are": "is", "do": "does", "have": "has", "were": "was"}
_FIELD: Final = r"\{\w+\}|%[ds]"
_COUNTED_PHRASE: Final = re.compile(
    rf"(?P<count>{_FIELD})(?: of (?:the )?(?P<total>{_FIELD}))?"
    r"(?:(?: (?!(?:and|for|from|has|in|of|or|the|to|with) )[a-z]+){0,2}?"
    rf" (?P<noun>{_NOUNS})\b)?(?:(?: that)? (?P<verb>{'|'.join(_VERBS)})\b)?"
)


def inflect_counts(template: str, values: Mapping[Any, object]) -> str:
    """Put the noun and verb after each field with the value 1 into the singular.

    ``values`` has the names of ``{}`` fields or the positions of ``%`` fields as keys.
    """
    positions = count()

    def inflect(found: re.Match[str]) -> str:
        fields = filter(None, found.group("count", "total"))
        ones = [values.get(f[1:-1] if f[0] == "{" else next(positions)) in (1, "1") for f in fields]
        phrase, noun, verb = found.group(0, "noun", "verb")
        if verb and ones[0]:
            phrase = phrase.removesuffix(verb) + _VERBS[verb]
        if noun and ones[-1]:
            phrase = phrase.replace(f" {noun}", " " + re.sub("ie$", "y", noun[:-1]))
        return phrase

    return _COUNTED_PHRASE.sub(inflect, template)


class MessageTemplate(str):
    """A text whose ``format`` method and ``%`` operator apply :func:`inflect_counts`."""

    __slots__ = ()

    def format(self, *values: object, **facts: object) -> str:
        """Fill in the ``{}`` fields."""
        return str.format(inflect_counts(self, facts), *values, **facts)

    def __mod__(self, values: Any) -> str:
        ordered = values if isinstance(values, tuple) else (values,)
        return str.__mod__(inflect_counts(self, dict(enumerate(ordered))), values)
