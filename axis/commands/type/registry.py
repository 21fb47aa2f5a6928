"""``axis type list|show|add|activate|retire``: manage the message types that the axis relays."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.output import (
    add_output_format_options,
    format_utc_timestamp,
    json_option,
    print_json_object,
    print_message,
    print_result,
    print_rows,
)
from axis.commands.support.session import CommandSession
from axis.errors import Lang

if TYPE_CHECKING:
    from datetime import datetime

    from axis.envelope.types.rules import MessageTypeRules
    from axis.services.message_types.registry import MessageTypeSummary

_EXISTING_FOLDER_TYPE = click.Path(exists=True, file_okay=False, path_type=Path)
_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)
_COLUMNS = ("type", "version", "state", "name", "messages", "takers")


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List message types, their versions, states and subscribers.

    \b
    Examples:
      axis type list
      axis type list --json
    """
    from axis.services.message_types.registry import list_message_types

    rows = [
        _build_type_row(listed.rules, session.lang)
        | {
            "state": listed.state,
            "messages": listed.messages,
            "takers": "all" if listed.takers is None else len(listed.takers),
        }
        | _format_timestamps(listed)
        for listed in list_message_types(session.engine)
    ]
    print_rows(rows, as_json=as_json, columns=_COLUMNS)


@click.command
@click.argument("type_id", metavar="TYPE[/VERSION]")
@add_output_format_options
@click.pass_obj
def show(session: CommandSession, type_id: str, as_json: bool) -> None:
    """Show the definition of a message type.

    The definition includes the field paths, the permitted senders and recipients, the limits and
    the deadline.

    If no version is given, the most recently added version is shown.

    \b
    Examples:
      axis type show dossier
      axis type show dossier/1 --json
    """
    import msgspec

    from axis.services.message_types.registry import describe_message_type

    shown = describe_message_type(session.engine, type_id)
    rules = shown.rules
    deadline = rules.deadline
    facts: dict[str, object] = {
        **_build_type_row(rules, session.lang),
        "about": rules.about.in_language(session.lang),
        "state": shown.state,
        "namespace": rules.namespace,
        "root": rules.root,
        "schema": rules.schema,
        "read": rules.paths(),
        "steps": {step: words.in_language(session.lang) for step, words in rules.steps.items()},
        "statuses": list(rules.statuses),
        "sent_by": list(rules.send.levels) or "any level",
        "received_by": list(rules.receive.levels) or "any level",
        "takers": "all"
        if shown.takers is None
        else [f"{kind} {subscriber}" for kind, subscriber in shown.takers],
        "counts": [name for name in ("paper", "letter") if getattr(rules.counts, name)],
        "keep": rules.keep,
        "limits": {
            name: value
            for name in rules.limits.__struct_fields__
            if (value := getattr(rules.limits, name)) is not None
        },
        "deadline": f"{deadline.by}, {deadline.done}" if deadline else None,
        "league": msgspec.to_builtins(rules.league) if rules.league else None,
    }
    if as_json:
        print_json_object(facts)
        return
    print_rows(
        [{"what": name, "value": _format_field_value(value)} for name, value in facts.items()],
        as_json=False,
        columns=("what", "value"),
    )


@click.command
@click.argument("folder", type=_EXISTING_FOLDER_TYPE)
@click.option("--dry-run", is_flag=True, help="Validate the message type without adding it.")
@json_option
@click.pass_context
def add(context: click.Context, folder: Path, dry_run: bool, as_json: bool) -> None:
    """Add a message type version, or replace its files.

    The files are read from FOLDER, whose path must end in <type>/<version>.

    All validation errors are listed together. If the version has already been used, its files are
    replaced only if the new files parse all existing messages in the same way. A new version must
    be activated before the axis relays its messages.

    \b
    Examples:
      axis type add xsd/dossier/1
      axis type add xsd/dossier/1 --dry-run --json
    """
    from datetime import UTC, datetime

    from axis.commands.support.ledger_files import show_progress_bar
    from axis.commands.type.check import report_type_problems
    from axis.envelope.types.folder import read_type_files
    from axis.services.message_types.registry import add_message_type

    session: CommandSession = context.obj
    name, version = folder.resolve().parent.name, folder.resolve().name
    type_id = f"{name}/{version}"
    files = read_type_files(folder)
    with report_type_problems(session.lang, as_json=as_json), show_progress_bar("type") as progress:
        fresh = add_message_type(
            session.engine,
            session.settings,
            files,
            name=name,
            version=version,
            now=datetime.now(UTC),
            dry_run=dry_run,
            progress=progress,
        )
    if as_json:
        print_json_object({"type": name, "version": version, "new": fresh, "dry_run": dry_run})
    elif dry_run:
        print_message("message type {type} is valid; nothing was changed", type=type_id)
    elif fresh:
        print_message(
            "added message type {type}; to start relaying its messages, run: axis type "
            "activate {type}",
            type=type_id,
        )
    else:
        print_message("replaced the files of message type {type}", type=type_id)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@json_option
@click.pass_obj
def activate(session: CommandSession, type_id: str, as_json: bool) -> None:
    """Activate a message type version.

    The axis starts relaying messages of this version immediately.

    \b
    Examples:
      axis type activate dossier/1
      axis type activate dossier/2 --json
    """
    _change_type_state(session, type_id, "active", as_json=as_json)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@json_option
@click.pass_obj
def retire(session: CommandSession, type_id: str, as_json: bool) -> None:
    """Retire a message type version.

    The axis stops relaying messages of this version. Messages that were already relayed remain
    readable.

    \b
    Examples:
      axis type retire dossier/1
      axis type retire dossier/1 --json
    """
    _change_type_state(session, type_id, "retired", as_json=as_json)


def _change_type_state(
    session: CommandSession, type_id: str, wanted: str, *, as_json: bool
) -> None:
    from datetime import UTC, datetime

    from axis.envelope.types.registry import TypeVersionState
    from axis.services.message_types.registry import change_type_state

    rules = change_type_state(
        session.engine, type_id, TypeVersionState(wanted), now=datetime.now(UTC)
    )
    if as_json:
        print_json_object({"type": rules.type, "version": rules.version, "state": wanted})
    else:
        print_result("message type {type} is now {state}", type=rules.id, state=wanted)


def _build_type_row(rules: MessageTypeRules, lang: Lang) -> dict[str, object]:
    name = rules.name.in_language(lang)
    return {"type": rules.type, "version": rules.version, "name": name}


def _format_timestamps(listed: MessageTypeSummary) -> dict[str, object]:
    record = listed.record
    if record is None:
        return {}
    moments: dict[str, datetime | None] = {
        "added_at": record.added_at,
        "activated_at": record.activated_at,
        "retired_at": record.retired_at,
    }
    return {name: format_utc_timestamp(at) if at else None for name, at in moments.items()}


def _format_field_value(value: object) -> object:
    if isinstance(value, dict):
        return "; ".join(f"{name}: {item}" for name, item in value.items())
    if isinstance(value, list):
        return ", ".join(map(str, value))
    return value
