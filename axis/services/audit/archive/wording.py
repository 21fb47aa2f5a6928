"""Compare the labels and sentences of an audit file with the values that they describe."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from axis.errors import Lang
from axis.services.accounts.action_texts import format_admin_action, get_argument_label
from axis.services.audit.labels import describe_value
from axis.store.administrators import AdminAction
from axis.trust.roles import AdminRole

_LANGUAGES: Final[tuple[Lang, Lang]] = ("vi", "en")
#: It encloses each code in an expected sentence. No valid Unicode text has it.
_CODE_MARK: Final = "\ud800"
#: A name is in quotes, and has nothing that looks like one. The page uses the same patterns.
QUOTED_NAME: Final = r"“(?:[ !#-&(-_a-~\u00c0-\u024f\u1e00-\u1eff–]|'(?!')){1,150}”"
#: Version 1.2.0 has no quotes. Its names at least cannot look like a further code or argument.
EARLIER_NAME: Final = QUOTED_NAME + r"|(?:[^():;]|\([^():;0-9]{0,50}\)){1,150}"


def is_label_of(label: str, column: str, value: str) -> bool:
    """Return whether a label describes a value in one of the languages."""
    if not value:
        return not label
    return label in (describe_value(column, value, "vi"), describe_value(column, value, "en"))


def has_true_description(change: Mapping[str, str], name_pattern: str) -> bool:
    """Return whether the sentence of a change has exactly the facts in its other columns.

    A name may precede the code of an office or a system, because the ledger has no names.
    """
    text, arguments = change["description"], msgspec.json.decode(change["arguments"])

    def matches(names: list[str], lang: Lang, *, is_earlier: bool = False) -> bool:
        action = AdminAction(
            id=UUID(change["package_id"]),
            at=datetime.fromisoformat(change["time"]),
            who=change["who"],
            role=AdminRole.READER,  # the sentence has no role
            command=change["command"],
            arguments={name: arguments[name] for name in names},
            why=change["why"],
            approved_by=change["approved_by"],
            failure=change["failure"],
        )
        mark = f"{_CODE_MARK}{{}}{_CODE_MARK}".format
        expected = format_admin_action(action, lang, mark, mark, is_earlier=is_earlier)
        return _match_with_names(text, expected, name_pattern)

    def list_as_written(lang: Lang) -> list[str]:
        """Return the arguments in the order of the text, as version 1.2.0 did not sort them."""
        labels = {
            name: re.escape(get_argument_label(name, lang, is_earlier=True)) for name in arguments
        }
        found = {name: re.search(f"[(;] ?{label}[:;)]", text) for name, label in labels.items()}
        places = {name: match.start() if match else 0 for name, match in found.items()}
        return sorted(arguments, key=places.__getitem__)

    return text == " ".join(text.split()) and any(
        matches(list(arguments), lang)
        or (name_pattern == EARLIER_NAME and matches(list_as_written(lang), lang, is_earlier=True))
        for lang in _LANGUAGES
    )


def _match_with_names(text: str, expected: str, name_pattern: str) -> bool:
    ends = {0}  # the lengths of the text's prefixes that match the pieces so far
    for place, piece in enumerate(expected.split(_CODE_MARK)):
        named, suffix = set(), f" ({piece})"
        for end in ends if place % 2 else ():
            stop = text.find(suffix, end)
            if stop > end and re.fullmatch(name_pattern, text[end:stop]):
                named.add(stop + len(suffix))
        ends = named | {end + len(piece) for end in ends if text.startswith(piece, end)}
    return len(text) in ends
