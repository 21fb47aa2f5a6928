"""Suggest similar offices and systems when the user enters an unknown code or id."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import Session

#: Maps an error code to the error field that holds the user's input.
_OFFICES: Final[Mapping[str, str]] = {
    "office.unknown": "code",
    "recipient.unknown": "code",
    "report.office-unknown": "office",
}
_SYSTEMS: Final[Mapping[str, str]] = {"system.unknown": "system_id"}
_MOST: Final = 5


def say_alike(session: Session, error: AxisError) -> None:
    """Suggest the offices or systems whose names contain the unknown input."""
    is_system = error.code in _SYSTEMS
    fact = (_SYSTEMS if is_system else _OFFICES).get(error.code)
    text = str(error.facts.get(fact) or "") if fact else ""
    if not text:
        return
    from axis.commands.support.output import say
    from axis.directory.search import NameIndex
    from axis.formats.spelling import fold
    from axis.services.offices.queries import current_directory

    with suppress(AxisError):  # do not hide the original error
        directory = current_directory(session.engine)
        if is_system:
            names = {key: system.name for key, system in directory.systems().items()}
            found = [(key, name) for key, name in names.items() if fold(text) in fold(name)]
        else:
            offices = NameIndex(directory).search(text, datetime.now(UTC), limit=_MOST)
            found = [(office.code, office.name) for office in offices]
        for key, name in found[:_MOST]:
            say("did you mean {key} ({name})?", key=key, name=name)
