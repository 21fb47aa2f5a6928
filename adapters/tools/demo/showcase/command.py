"""Run the showcase from the command line, and tell the visitor how to use it."""

from __future__ import annotations

import signal
import threading
import time
from collections.abc import Mapping
from datetime import UTC, datetime
from pathlib import Path

import click

from adapters.tools.demo.showcase import registration
from adapters.tools.demo.showcase.country import MAILBOX_OFFICE, OFFICES
from adapters.tools.demo.showcase.mailbox import issue_mailbox_link
from adapters.tools.demo.showcase.processes import LOG_FILE
from adapters.tools.demo.showcase.province import PROVINCE_FOLDER
from adapters.tools.demo.showcase.run import HISTORY_DAYS, open_showcase
from adapters.tools.demo.showcase.signin import LINK_LIFETIME, issue_signin_links
from axis.commands.support.language import translate
from axis.commands.support.output import print_line, print_message
from axis.errors import AxisError, Lang
from axis.workers.process import restrict_file_permissions

_STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


def run_showcase(home: Path, lang: Lang) -> None:
    """Run the showcase until a signal stops it. If it is running already, only print new links.

    Raises:
        AxisError: the showcase cannot start.
    """
    restrict_file_permissions()
    for number in _STOP_SIGNALS:
        signal.signal(number, _interrupt_once)
    began = time.monotonic()
    try:
        with open_showcase(home, days=HISTORY_DAYS, progress=_print_progress) as showcase:
            seconds = round(time.monotonic() - began)
            print_message("the showcase is ready after {seconds} s", seconds=seconds)
            _print_instructions(home, showcase.links, showcase.mailbox_link, lang)
            print_message("press Ctrl-C to stop the showcase")
            threading.Event().wait()
    except KeyboardInterrupt:
        print_message("the showcase has stopped")
    except AxisError as error:
        is_running = error.code == "showcase.running"
        if not (is_running and (links := issue_signin_links(home, datetime.now(UTC)))):
            raise
        print_message("the showcase is already running")
        _print_instructions(home, links, issue_mailbox_link(home), lang)


def _interrupt_once(*_arguments: object) -> None:
    """Begin the shutdown, and keep further signals from interrupting it."""
    for number in _STOP_SIGNALS:
        signal.signal(number, lambda *_: None)
    raise KeyboardInterrupt


def _print_progress(days: int) -> None:
    if days == HISTORY_DAYS:
        print_message("starting the axis …")
    elif days % 3 == 1:
        print_message("simulating the history: day {day} of {days} …", day=days, days=HISTORY_DAYS)


def _print_instructions(
    home: Path, links: Mapping[str, str], mailbox_link: str, lang: Lang
) -> None:
    home, commune = home.absolute(), registration.SAMPLE_COMMUNE
    titles = {
        name: account.title.in_language(lang)
        for name, account in (registration.ACCOUNTS | registration.PROVINCE_ACCOUNTS).items()
    }
    _print_section(
        translate(
            "All data is simulated. Open a link to sign in. The links are valid for {hours} hours; "
            "for new ones, run this command again in another terminal."
        ).format(hours=int(LINK_LIFETIME.total_seconds() // 3600)),
        {titles[name]: link for name, link in links.items()},
    )
    province = home / PROVINCE_FOLDER
    below = issue_signin_links(province, datetime.now(UTC), registration.PROVINCE_ACCOUNTS)
    _print_section(
        translate("Sign in to a province's own axis, for which the axis above plays VDXP."),
        {titles[name]: link for name, link in below.items()},
    )
    _print_section(
        translate("Open the mailbox of a commune's clerk. This link works only once."),
        {OFFICES[MAILBOX_OFFICE].name: mailbox_link},
    )
    certificate = translate("certificate of {name} ({code})")
    _print_section(
        translate("As a registrar, try these files. Their offices are not registered yet."),
        {
            certificate.format(name=commune.name, code=commune.code): str(
                registration.get_sample_certificate(home)
            ),
            translate("list of offices"): str(registration.get_sample_list(home)),
        },
    )
    _print_section(
        translate("To look behind the console, use the command line or read the log."),
        {
            translate("commands"): f"AXIS_CONFIG={home / 'axis.toml'} axis …",
            translate("commands for the province"): f"AXIS_CONFIG={province / 'axis.toml'} axis …",
            translate("log file"): str(home / LOG_FILE),
        },
    )
    click.echo()


def _print_section(heading: str, rows: Mapping[str, str]) -> None:
    width = max(map(len, rows))
    click.echo()
    click.echo(click.wrap_text(heading, width=100))
    for label, value in rows.items():
        print_line(f"  {label:{width}}  {value}")
