"""Suggest similar offices, systems and documents when the user enters an unknown one."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from axis.errors import AxisError

if TYPE_CHECKING:
    from uuid import UUID

    from axis.commands.support.session import CommandSession


def print_suggestions(session: CommandSession, error: AxisError) -> None:
    """Print the values that resemble the unknown one in an error.

    Documents are suggested only after the command has checked the account's role.
    """
    if not error.code.endswith("unknown") or "engine" not in vars(session):
        return
    if error.code == "document.unknown" and session.access is None:
        return
    from axis.commands.support.authorization import log_rows
    from axis.commands.support.language import translate
    from axis.commands.support.output import print_paragraph

    def record(ids: list[UUID]) -> None:
        list(log_rows(session, ids, get_id=lambda key: key))

    with suppress(AxisError):  # do not hide the original error
        for key, name in session.resolver.suggest(error.refusal, record):
            text = translate("did you mean {key} ({name})?").format(key=key, name=name)
            print_paragraph(text, err=True)
