"""``axis type list|show|add|activate|retire``: manage the message types that the axis relays."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.output import (
    instant,
    json_option,
    rows_option,
    say,
    show_object,
    show_rows,
    tell,
)
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from datetime import datetime

    from axis.envelope.types.rules import Rules
    from axis.services.message_types.registry import ListedType

_FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)
_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)
_COLUMNS = ("type", "version", "state", "name", "messages", "takers")


@click.command("list")
@rows_option
@click.pass_obj
def list_(session: Session, as_json: bool) -> None:
    """List the message types with their versions, states and takers.

    \b
    Examples:
      axis type list
      axis type list --json
    """
    from axis.services.message_types.registry import list_types

    rows = [
        _row(listed.rules, session.lang)
        | {
            "state": listed.state,
            "messages": listed.messages,
            "takers": "all" if listed.takers is None else len(listed.takers),
        }
        | _instants(listed)
        for listed in list_types(session.engine)
    ]
    show_rows(rows, as_json=as_json, columns=_COLUMNS)


@click.command
@click.argument("type_id", metavar="TYPE[/VERSION]")
@rows_option
@click.pass_obj
def show(session: Session, type_id: str, as_json: bool) -> None:
    """Show what a type says: where things stand, who sends and takes it, limits and deadline.

    Without a version, the newest that was added.

    \b
    Examples:
      axis type show dossier
      axis type show dossier/1 --json
    """
    import msgspec

    from axis.services.message_types.registry import show_type

    shown = show_type(session.engine, type_id)
    rules = shown.rules
    lang = "vi" if session.lang == "vi" else "en"
    deadline = rules.deadline
    facts: dict[str, object] = {
        **_row(rules, session.lang),
        "about": getattr(rules.about, lang),
        "state": shown.state,
        "namespace": rules.namespace,
        "root": rules.root,
        "schema": rules.schema,
        "read": rules.paths(),
        "steps": {step: getattr(words, lang) for step, words in rules.steps.items()},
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
        show_object(facts)
        return
    show_rows(
        [{"what": name, "value": _told(value)} for name, value in facts.items()],
        as_json=False,
        columns=("what", "value"),
    )


@click.command
@click.argument("folder", type=_FOLDER)
@click.option("--dry-run", is_flag=True, help="Check, change nothing.")
@json_option
@click.pass_context
def add(context: click.Context, folder: Path, dry_run: bool, as_json: bool) -> None:
    """Add a version of a type from its folder <type>/<version>, or replace its files.

    All problems are listed at once. Files of a version that carried messages are replaced only
    where they read all of these as before. It is carried once it is activated.

    \b
    Examples:
      axis type add xsd/dossier/1
      axis type add xsd/dossier/1 --dry-run --json
    """
    from datetime import UTC, datetime

    from axis.commands.support.ledger_files import progress_bar
    from axis.commands.type.check import problems_shown
    from axis.envelope.types.folder import files_of
    from axis.services.message_types.registry import add_type

    session: Session = context.obj
    name, version = folder.resolve().parent.name, folder.resolve().name
    type_id = f"{name}/{version}"
    files = files_of(folder)
    with problems_shown(session.lang, as_json=as_json), progress_bar("type") as progress:
        fresh = add_type(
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
        show_object({"type": name, "version": version, "new": fresh, "dry_run": dry_run})
    elif dry_run:
        say("{type} has no problem; nothing was changed", type=type_id)
    elif fresh:
        say("{type} is added; axis type activate {type} lets it be carried", type=type_id)
    else:
        say("the files of {type} are replaced", type=type_id)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@json_option
@click.pass_obj
def activate(session: Session, type_id: str, as_json: bool) -> None:
    """Let messages of a version be carried from now on.

    \b
    Examples:
      axis type activate dossier/1
      axis type activate dossier/2 --json
    """
    _change(session, type_id, "active", as_json=as_json)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@json_option
@click.pass_obj
def retire(session: Session, type_id: str, as_json: bool) -> None:
    """Carry no more messages of a version; what was carried can be read for ever.

    \b
    Examples:
      axis type retire dossier/1
      axis type retire dossier/1 --json
    """
    _change(session, type_id, "retired", as_json=as_json)


def _change(session: Session, type_id: str, wanted: str, *, as_json: bool) -> None:
    from datetime import UTC, datetime

    from axis.envelope.types.registry import State
    from axis.services.message_types.registry import change_state

    rules = change_state(session.engine, type_id, State(wanted), now=datetime.now(UTC))
    if as_json:
        show_object({"type": rules.type, "version": rules.version, "state": wanted})
    else:
        tell("{type} is {state} now", type=rules.id, state=wanted)


def _row(rules: Rules, lang: str) -> dict[str, object]:
    name = rules.name.vi if lang == "vi" else rules.name.en
    return {"type": rules.type, "version": rules.version, "name": name}


def _instants(listed: ListedType) -> dict[str, object]:
    record = listed.record
    if record is None:
        return {}
    moments: dict[str, datetime | None] = {
        "added_at": record.added_at,
        "activated_at": record.activated_at,
        "retired_at": record.retired_at,
    }
    return {name: instant(at) if at else None for name, at in moments.items()}


def _told(value: object) -> object:
    if isinstance(value, dict):
        return "; ".join(f"{name}: {item}" for name, item in value.items())
    if isinstance(value, list):
        return ", ".join(map(str, value))
    return value
