"""Define the filter options of commands, and resolve their values into a selection."""

from __future__ import annotations

import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, TypeVar

import click

from axis.commands.support.language import translate
from axis.commands.support.output import add_limit_option, is_table_output, print_paragraph
from axis.commands.support.selection import DurationParamType, replace_file_by_digest
from axis.delivery.transport.causes import SELECTABLE_CAUSES
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.delivery.selection import Selection
    from axis.directory.values import Office
    from axis.services.deliveries.stuck import DeliveryFilter

_F = TypeVar("_F", bound=Callable[..., Any])

_MAX_ECHOED_OFFICES: Final = 5


class FilterOption(click.Option):
    """An option that can be repeated, which its help says."""

    def get_help_record(self, ctx: click.Context) -> tuple[str, str] | None:
        """Return the option's line in the help."""
        record = super().get_help_record(ctx)
        return record and (record[0], f"{record[1]} {translate('Can be repeated.')}")


class AliasedChoice(click.Choice[str]):
    """A choice of words in any case, which also accepts other words for them."""

    def __init__(self, choices: Sequence[str], aliases: Mapping[str, str]) -> None:
        super().__init__(list(map(str, choices)), case_sensitive=False)
        self._aliases = aliases

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> str:
        """Return the word that an argument stands for."""
        return super().convert(str(self._aliases.get(str(value).lower(), value)), param, ctx)


def validate_office_option(context: click.Context, parameter: click.Parameter, value: Any) -> Any:
    """Return the code of the one office that an option names.

    This function is a click callback.

    Raises:
        AxisError: ``recipient.unknown`` or ``selection.ambiguous``.
    """
    session: CommandSession | None = context.obj
    if value is not None and session is not None and not context.resilient_parsing:
        selection = replace(session.resolver, is_for_action=True).resolve(recipients=[value])
        echo_selection(selection, is_wanted=False)
        return selection.terms[0].values[0]
    return value


def pin_action_filter(context: click.Context) -> None:
    """Replace the names in an action's options by codes, so that its record says what was meant.

    Raises:
        AxisError: a value names nothing, or several things.
    """
    resolver = replace(context.obj.resolver, is_for_action=True)
    parts = {"address": "recipients", "branch": "branch", "sender": "senders"}
    for name, part in (parts | {"system_id": "systems", "cause": "causes"}).items():
        for term in resolver.resolve(**{part: context.params[name]}).terms:
            context.params[name] = term.values
    context.obj.resolver.directory = resolver.directory


def filter_option(*names: str, **settings: Any) -> Callable[[_F], _F]:
    """Add an option that can be repeated, and whose values are alternatives."""
    return click.option(*names, cls=FilterOption, multiple=True, **settings)


def echo_selection(selection: Selection, *, is_wanted: bool | None = None) -> None:
    """Print the resolved selection on stderr.

    With JSON or CSV output, the default is to print it only if a name was resolved by its words.
    """
    is_read = is_table_output() or sys.stderr.isatty() if is_wanted is None else is_wanted
    if selection.terms and (is_read or not all(term.is_literal for term in selection.terms)):
        text = translate("selected: {selection}").format(selection=selection.describe())
        print_paragraph(text, err=True)


def resolve_offices(
    session: CommandSession,
    texts: Sequence[str],
    *,
    at: datetime | None = None,
    is_top: bool = False,
) -> list[Office]:
    """Return the offices that an option's codes or names stand for, and say which they are."""
    offices = session.resolver.find_offices(texts, at=at, is_top=is_top) if texts else []
    echo_offices(texts, offices)
    return offices


def resolve_report_offices(
    session: CommandSession, texts: Sequence[str], *, at: datetime, is_top: bool = False
) -> list[Office]:
    """Return the offices like :func:`resolve_offices`, with a report's error for an unknown one."""
    try:
        return resolve_offices(session, texts, at=at, is_top=is_top)
    except AxisError as error:
        if error.code != "office.unknown":
            raise
        raise AxisError("report.office-unknown", office=error.facts["code"]) from error


def resolve_province_offices(
    session: CommandSession, texts: Sequence[str], at: datetime
) -> tuple[list[Office], frozenset[str]]:
    """Return the provinces that an option names, and the ids of all their offices."""
    from axis.directory.scope import build_province_scope, require_province

    directory = session.resolver.load_directory()
    named = resolve_offices(session, texts, at=at, is_top=True)
    tops = [require_province(directory, office.code, at) for office in named]
    scopes = (build_province_scope(directory, top.office_id, at) for top in tops)
    return tops, frozenset().union(*(scope.office_ids for scope in scopes))


def echo_offices(texts: Sequence[str], offices: Sequence[Office]) -> None:
    """Name on stderr the offices that were found by other words than their codes."""
    if not {office.code.upper() for office in offices} <= {t.strip().upper() for t in texts}:
        names = [f"{office.name} ({office.code})" for office in offices[:_MAX_ECHOED_OFFICES]]
        text = ", ".join(names) + (f" (+{rest})" if (rest := len(offices) - len(names)) else "")
        print_paragraph(translate("selected: {selection}").format(selection=text), err=True)


def get_state_choice(*, is_for_deliveries: bool) -> AliasedChoice:
    """Return the states by which documents, or unconfirmed deliveries, can be selected."""
    from axis.delivery.selection import STATE_ALIASES, UNCONFIRMED_STATES, SelectedState

    return AliasedChoice(
        UNCONFIRMED_STATES if is_for_deliveries else [*SelectedState], STATE_ALIASES
    )


def add_urgency_options(function: _F) -> _F:
    """Add ``--urgency`` and its short form; see :func:`get_urgency`."""
    from axis.delivery.selection import URGENCY_PRIORITIES

    function = click.option("--urgent", is_flag=True, help="Same as --urgency urgent.")(function)
    return filter_option(
        "--urgency",
        type=click.Choice(list(URGENCY_PRIORITIES), case_sensitive=False),
        help="Select normal documents, or those of at least this urgency.",
    )(function)


def get_urgency(words: Mapping[str, Any]) -> list[str]:
    """Return the urgencies that a command's options select."""
    return [*words["urgency"], *["urgent"] * words["urgent"]]


def add_delivery_filter_options(function: _F) -> _F:
    """Add the delivery filter options to a command."""
    for option in reversed(
        (
            filter_option(
                "--office",
                "--recipient",
                "address",
                metavar="OFFICE",
                help="Select only deliveries to this office. Give a present or former code, or "
                "words of its name.",
            ),
            filter_option(
                "--branch",
                "--province",
                metavar="OFFICE",
                help="Select only deliveries to this office or province and its subordinates.",
            ),
            filter_option("--sender", metavar="OFFICE", help="Select only what this office sent."),
            filter_option(
                "--system",
                "system_id",
                metavar="SYSTEM",
                help="Select only deliveries to this system.",
            ),
            filter_option(
                "--document",
                metavar="DOCUMENT",
                help="Select only deliveries of the document with this number or ID.",
            ),
            filter_option(
                "--state",
                "states",
                type=get_state_choice(is_for_deliveries=True),
                help="Select only deliveries in this state.",
            ),
            filter_option(
                "--cause",
                metavar="CAUSE",
                shell_complete=click.Choice(SELECTABLE_CAUSES).shell_complete,
                help="Select only deliveries that are stuck for this reason, such as no-system.",
            ),
            add_urgency_options,
            click.option(
                "--older",
                type=DurationParamType(),
                help="Select only deliveries that have been pending for longer than this "
                "duration, such as 30m, 2h or 3d.",
            ),
            click.option(
                "--overdue",
                is_flag=True,
                help="Select only pending deliveries that are past their deadline.",
            ),
            add_limit_option(10_000, "Maximum number of deliveries to select, or 0 for all."),
        )
    ):
        function = option(function)
    return function


def build_delivery_filter(
    session: CommandSession,
    words: Mapping[str, Any],
    ids: tuple[Any, ...] = (),
    *,
    is_for_action: bool = False,
) -> DeliveryFilter:
    """Build a delivery filter from a command's options, after the caller's role is checked.

    Raises:
        AxisError: a value names nothing, or is ambiguous for an action.
    """
    from axis.services.deliveries.stuck import DeliveryFilter, compute_late_thresholds

    resolver = replace(session.resolver, is_for_action=True) if is_for_action else session.resolver
    selection = resolver.resolve(
        documents=list(map(replace_file_by_digest, words["document"])),
        senders=words["sender"],
        recipients=words["address"],
        branch=words["branch"],
        systems=words["system_id"],
        states=words["states"],
        causes=words["cause"],
        urgency=get_urgency(words),
        since=words.get("since", ""),
        until=words.get("until", ""),
    )
    echo_selection(selection, is_wanted=is_for_action or None)
    older, now = words["older"], resolver.now
    return DeliveryFilter(
        selection=selection,
        ids=ids,
        before=now - older if older is not None else None,
        overdue=compute_late_thresholds(session.settings, now) if words["overdue"] else None,
    )
