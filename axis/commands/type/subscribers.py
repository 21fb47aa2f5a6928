"""``axis type accept|decline|frame``: manage type subscribers, and package payloads.

A payload is wrapped in an unsigned package, ready to be signed.
"""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_message, print_result
from axis.commands.support.renamed_options import RenamedOption, renamed_output_option
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file
from axis.formats.bounded import MAX_PACKAGE_FILE_BYTES, read_files

if TYPE_CHECKING:
    from axis.envelope.types.compose import MessageAttachmentFile

_EXISTING_FILE_TYPE = click.Path(exists=True, dir_okay=False, path_type=Path)
_office_option = click.option(
    "--office", metavar="CODE", help="Change the subscription of this office."
)
_system_option = click.option(
    "--system",
    "system_id",
    metavar="SYSTEM",
    help="Change the subscription for all offices that this system serves.",
)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@_office_option
@_system_option
@json_option
@click.pass_obj
def accept(
    session: CommandSession, type_id: str, office: str | None, system_id: str | None, as_json: bool
) -> None:
    """Subscribe an office or system to a message type version.

    A system's subscription covers all offices that it serves.

    \b
    Examples:
      axis type accept dossier/1 --system cong-dvc
      axis type accept report/1 --office G22
    """
    _record_subscription(session, type_id, office, system_id, takes=True, as_json=as_json)


@click.command
@click.argument("type_id", metavar="TYPE/VERSION")
@_office_option
@_system_option
@json_option
@click.pass_obj
def decline(
    session: CommandSession, type_id: str, office: str | None, system_id: str | None, as_json: bool
) -> None:
    """Unsubscribe an office or system from a message type version.

    Messages that are already in transit are still delivered.

    \b
    Examples:
      axis type decline dossier/1 --system cong-dvc
      axis type decline report/1 --office G22
    """
    _record_subscription(session, type_id, office, system_id, takes=False, as_json=as_json)


@click.command
@click.argument("payload", type=_EXISTING_FILE_TYPE)
@click.option(
    "--type",
    "type_id",
    metavar="TYPE/VERSION",
    required=True,
    help="Message type and version of the payload.",
)
@click.option(
    "--attachment",
    "paths",
    cls=RenamedOption,
    formerly=["--attach"],
    type=_EXISTING_FILE_TYPE,
    multiple=True,
    help="File to attach. Can be repeated.",
)
@renamed_output_option(
    type=click.Path(path_type=Path),
    help="Output file; default: standard output.",
)
def frame(payload: Path, type_id: str, paths: tuple[Path, ...], out: Path | None) -> None:
    """Wrap a payload in an unsigned package.

    Use `axis envelope sign` to sign the package.

    \b
    Examples:
      axis type frame submission.xml --type dossier/1 --output submission.edxml
      axis type frame result.xml --type dossier/1 --attachment result.pdf --output result.edxml
    """
    from axis.envelope.types.compose import wrap_payload

    name, slash, version = type_id.partition("/")
    if not slash:
        raise click.BadParameter(
            translate("{type_id}: expected TYPE/VERSION, such as dossier/1").format(type_id=type_id)
        )
    content, *attached = read_files([payload, *paths], MAX_PACKAGE_FILE_BYTES)
    files = [_build_attachment_file(path, data) for path, data in zip(paths, attached, strict=True)]
    package = wrap_payload(content, name, version, files)
    if out is None:
        sys.stdout.buffer.write(package)
    else:
        write_output_file(out, package)


def _build_attachment_file(path: Path, data: bytes) -> MessageAttachmentFile:
    import mimetypes

    from axis.envelope.types.compose import MessageAttachmentFile
    from axis.envelope.unzip import choose_content_type

    kind = choose_content_type(path.name, mimetypes.guess_type(path.name)[0])
    return MessageAttachmentFile(content_id=path.stem, name=path.name, content_type=kind, data=data)


def _record_subscription(
    session: CommandSession,
    type_id: str,
    office: str | None,
    system_id: str | None,
    *,
    takes: bool,
    as_json: bool,
) -> None:
    from datetime import UTC, datetime

    from axis.services.message_types.subscribers import set_subscription_as_operator

    codes = {"office": office, "system": system_id}
    given = [(kind, code) for kind, code in codes.items() if code is not None]
    if len(given) != 1:
        raise click.UsageError(translate("specify either --office or --system"))
    [(kind, who)] = given
    version, changed = set_subscription_as_operator(
        session.engine, type_id, kind, who, takes=takes, now=datetime.now(UTC)
    )
    if as_json:
        print_json_object({"type": version, kind: who, "takes": takes, "changed": changed})
    elif takes:
        print_result("{who} is now subscribed to {type}", who=who, type=version)
    elif changed:
        print_result("{who} is no longer subscribed to {type}", who=who, type=version)
    else:
        print_message("{who} was not subscribed to {type}", who=who, type=version)
