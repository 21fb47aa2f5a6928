"""``axis type test``: validate a message type, and show the fields it reads from payloads."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.output import (
    format_utc_timestamp,
    json_option,
    print_json_object,
    print_message,
)
from axis.commands.support.session import CommandSession
from axis.errors import Lang
from axis.formats.bounded import read_package

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from axis.errors import Refusal

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("what", metavar="FOLDER|TYPE/VERSION")
@click.argument("payloads", metavar="[PAYLOAD]…", nargs=-1, type=_EXISTING_FILE_TYPE)
@json_option
@click.pass_context
def test(context: click.Context, what: str, payloads: tuple[Path, ...], as_json: bool) -> None:
    """Validate a message type and test it on sample payloads.

    The type is given as a folder, or as TYPE/VERSION if it has already been added. The command
    prints the fields that the type extracts from each payload. Exits with 1 if validation fails.

    A payload is an XML file that contains the type's root element without the enclosing package. If
    the type has an XSD 1.1 schema, the payload is also validated against that schema.

    \b
    Examples:
      axis type test xsd/dossier/1
      axis type test dossier/1 submission.xml --json
    """
    from axis.commands.support.ledger_files import show_progress_bar
    from axis.envelope.limits import DEFAULT_LIMITS
    from axis.envelope.types.check import diagnose_payload, read_payload
    from axis.envelope.types.folder import read_type_files
    from axis.errors import AxisError
    from axis.services.message_types.registry import check_message_type, find_message_type

    session: CommandSession = context.obj
    folder = Path(what)
    if folder.is_dir():
        name, version = folder.resolve().parent.name, folder.resolve().name
        files: Mapping[str, bytes] = read_type_files(folder)
    else:
        added = find_message_type(session.engine, what)
        name, version, files = added.rules.type, added.rules.version, added.files
    with report_type_problems(session.lang, as_json=as_json), show_progress_bar("type") as progress:
        type_rules = check_message_type(
            session.engine,
            session.settings,
            files,
            name=name,
            version=version,
            progress=progress,
        )
    if not payloads:
        print_message("message type {type} is valid", type=f"{name}/{version}")
    bad = False
    for path in payloads:
        try:
            payload = read_package(path, DEFAULT_LIMITS.package_bytes)
            message = read_payload(type_rules, payload)
        except AxisError as error:
            bad = True
            print_type_problems([error.refusal], session.lang, as_json=as_json)
            continue
        faults = diagnose_payload(type_rules, payload)
        bad = bad or bool(faults)
        print_json_object(
            {
                "file": path.name,
                "sender": message.sender.organ_id,
                "recipients": list(message.addresses),
                "document_id": message.document_id,
                "sign": message.sign,
                "subject": message.title,
                "step": message.step,
                "revision": message.revision,
                "due_at": format_utc_timestamp(message.due_at) if message.due_at else None,
                "stories": [f"{kind} {key}" for kind, key in sorted(message.stories)],
                "facts": dict(message.facts),
                "diagnosis": faults,
            }
        )
    if bad:
        context.exit(1)


@contextmanager
def report_type_problems(lang: Lang, *, as_json: bool) -> Iterator[None]:
    """Print the problems if a message type is rejected inside the ``with`` block.

    Raises:
        TypeRefusedError: re-raised from the block, to set the exit code.
    """
    from axis.envelope.types.errors import TypeRefusedError

    try:
        yield
    except TypeRefusedError as error:
        print_type_problems(error.problems, lang, as_json=as_json)
        raise


def print_type_problems(problems: Sequence[Refusal], lang: Lang, *, as_json: bool) -> None:
    """Print a message type's problems as JSON Lines on stdout, or as text on stderr."""
    for problem in problems:
        text = problem.text(lang)
        if as_json:
            print_json_object({"code": problem.code, "text": text, "facts": dict(problem.facts)})
        else:
            print_message("{code}: {text}", code=problem.code, text=text)
