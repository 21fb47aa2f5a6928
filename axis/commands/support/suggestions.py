"""Suggest similar offices and systems when the user enters an unknown code or id."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession

#: Maps an error code to the error field that holds the user's input.
_OFFICE_ERROR_FIELDS: Final[Mapping[str, str]] = {
    "office.unknown": "code",
    "recipient.unknown": "code",
    "report.office-unknown": "office",
}
_SYSTEM_ERROR_FIELDS: Final[Mapping[str, str]] = {"system.unknown": "system_id"}
_MAX_SUGGESTIONS: Final = 5


def print_suggestions(session: CommandSession, error: AxisError) -> None:
    """Suggest matching names when the user enters an unknown office or system.

    A name matches if it contains the user's input.
    """
    is_system = error.code in _SYSTEM_ERROR_FIELDS
    fact = (_SYSTEM_ERROR_FIELDS if is_system else _OFFICE_ERROR_FIELDS).get(error.code)
    text = str(error.facts.get(fact) or "") if fact else ""
    if not text:
        return
    from axis.commands.support.output import print_message
    from axis.directory.search import OfficeNameIndex
    from axis.formats.spelling import fold_diacritics
    from axis.services.offices.queries import load_current_directory

    with suppress(AxisError):  # do not hide the original error
        directory = load_current_directory(session.engine)
        if is_system:
            names = {key: system.name for key, system in directory.get_systems().items()}
            found = [
                (key, name)
                for key, name in names.items()
                if fold_diacritics(text) in fold_diacritics(name)
            ]
        else:
            offices = OfficeNameIndex(directory).search(
                text, datetime.now(UTC), limit=_MAX_SUGGESTIONS
            )
            found = [(office.code, office.name) for office in offices]
        for key, name in found[:_MAX_SUGGESTIONS]:
            print_message("did you mean {key} ({name})?", key=key, name=name)
