"""``axis status``: say whether a document has arrived, or an office or the axis is in order."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from datetime import timedelta
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import click

from axis.commands.support.authorization import log_shown_documents
from axis.commands.support.dates import add_period_options
from axis.commands.support.documents import find_document, split_document_names
from axis.commands.support.filters import echo_offices, filter_option
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_message
from axis.commands.support.selection import DurationParamType
from axis.errors import AxisError, FaultCategory

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession
    from axis.delivery.model.values import Package

_YES, _NO, _NOT_YET = 0, 1, 3
_FIRST_PAUSE_S: Final = 0.25
_LONGEST_PAUSE_S: Final = 5.0


class _Answer(NamedTuple):
    exit_code: int
    show: Callable[[], None]
    packages: Sequence[Package] = ()  #: for the access log


@click.command
@click.argument("words", metavar="[DOCUMENT]…", nargs=-1)
@filter_option(
    "--office",
    "--recipient",
    metavar="OFFICE",
    help="Show this office's connection, backlog and contact. With DOCUMENT, show whether this "
    "office has the document. Give a code or words of the name.",
)
@filter_option("--sender", metavar="OFFICE", help="Choose the document that this office sent.")
@add_period_options
@click.option("--all", "every", is_flag=True, help="List every recipient, also those that have it.")
@click.option(
    "--wait",
    is_flag=True,
    help="Wait until the document is delivered or has failed, or all is well.",
)
@click.option(
    "--timeout",
    type=DurationParamType(),
    metavar="DURATION",
    help="Stop waiting after this time, such as 30s or 2h. Default: 10m.",
)
@json_option
@click.pass_context
def status(
    context: click.Context,
    /,
    words: tuple[str, ...],
    wait: bool,
    timeout: timedelta | None,
    **options: Any,
) -> None:
    """Show the state of the axis, a document or an office.

    For a document, the answer says which recipients lack it, why, and whom to call. DOCUMENT is a
    number in any usual spelling, a DocumentId, the ID of a package or delivery, the national
    axis's docId, a case key, the package's file, or words of the subject.

    Without arguments, the answer says whether documents are flowing, and lists today's totals and
    the open problems.

    The exit code is 0 if all is well or every recipient has the document, 3 while the document can
    still arrive, and 1 otherwise.

    \b
    Examples:
      axis status
      axis status 7816/vpcp-ttdt
      axis status --office "xa vu quang"
      axis status 7816/VPCP-TTĐT --wait --timeout 30m --json
    """
    session: CommandSession = context.obj
    if not words and any(options[name] for name in ("sender", "since", "until")):
        message = translate(
            "give a DOCUMENT; `axis search` lists the documents of a sender or period"
        )
        raise click.UsageError(message)
    if words:
        look = partial(_look_at_documents, session, split_document_names(words), options)
    else:
        look = partial(_look_at_offices if options["office"] else _look_at_axis, session, options)
    if timeout is None:
        timeout = timedelta(minutes=10 if wait else 0)
    answer = _wait_for_answer(session, look, timeout, final=(_YES, _NO) if words else (_YES,))
    if answer.packages or words or (options["office"] and options["as_json"]):
        log_shown_documents(session, answer.packages)
    answer.show()
    context.exit(answer.exit_code)


def _wait_for_answer(
    session: CommandSession, look: Callable[[], _Answer], timeout: timedelta, final: Sequence[int]
) -> _Answer:
    """Poll until the exit code is final or the time is up. An outage does not end the wait."""
    deadline, pause = time.monotonic() + timeout.total_seconds(), _FIRST_PAUSE_S
    while True:
        is_last = time.monotonic() >= deadline
        try:
            answer = look()
        except AxisError as error:
            if is_last or error.fault is not FaultCategory.OUTAGE:
                raise
        else:
            if answer.exit_code in final:
                return answer
            if is_last:
                if timeout:
                    print_message("the wait has timed out")
                return answer
        time.sleep(max(0, min(pause, deadline - time.monotonic())))
        pause = min(2 * pause, _LONGEST_PAUSE_S)
        session.renew_resolver()


def _look_at_documents(
    session: CommandSession, names: Sequence[str], options: Mapping[str, Any]
) -> _Answer:
    from axis.commands.support.status_documents import print_document_statuses
    from axis.services.status.documents import load_document_statuses
    from axis.services.status.recipients import create_reporter

    selection = session.resolver.resolve(
        offices=options["office"],
        senders=options["sender"],
        since=options["since"],
        until=options["until"],
    )
    reporter = create_reporter(session.resolver)
    matches = [find_document(session, name, selection) for name in names]
    offices = [session.resolver.resolve(offices=[text]).offices for text in options["office"]]
    asked = list(filter(None, offices))
    statuses = [s for each in matches for s in load_document_statuses(reporter, each, asked)]
    is_delivered = all(each.is_delivered for each in statuses)
    is_pending = all(each.is_delivered or each.is_pending for each in statuses)
    others = [package for each in matches for package in each.mentioned]
    is_broken = not asked and any(each.violations for each in statuses)
    return _Answer(
        _NO if is_broken else _YES if is_delivered else _NOT_YET if is_pending else _NO,
        partial(print_document_statuses, session, reporter, statuses, matches, selection, options),
        [*(each.result.package for each in statuses), *others],
    )


def _look_at_offices(session: CommandSession, options: Mapping[str, Any]) -> _Answer:
    from axis.commands.support.status_offices import print_office_statuses
    from axis.services.status.offices import load_office_status
    from axis.services.status.recipients import create_reporter

    resolver = session.resolver
    offices = resolver.find_offices(options["office"], is_top=True)
    reporter = create_reporter(resolver)
    statuses = [load_office_status(reporter, office, resolver.unrouted) for office in offices]

    def show() -> None:
        echo_offices(options["office"], offices)
        print_office_statuses(session, reporter, statuses, options)

    return _Answer(_YES if all(each.is_well for each in statuses) else _NO, show)


def _look_at_axis(session: CommandSession, options: Mapping[str, Any]) -> _Answer:
    from axis.commands.support.status_overview import print_overview
    from axis.operations.overview import FlowState, load_overview

    resolver = session.resolver
    overview = load_overview(
        session.engine,
        session.settings,
        resolver.load_directory(),
        now=resolver.now,
        lang=session.lang,
        with_urgent=True,
    )
    code = {FlowState.FLOWING: _YES, FlowState.UNKNOWN: _NOT_YET}.get(overview.flow, _NO)
    show = partial(print_overview, session, overview, as_json=options["as_json"])
    return _Answer(code, show, overview.packages)
