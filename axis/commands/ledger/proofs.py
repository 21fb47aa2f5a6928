"""``axis ledger head|key|proof|consistency|verify-conflict``: print and check proofs."""

from __future__ import annotations

import base64
import shlex
from pathlib import Path
from uuid import UUID

import click

from axis.commands.support.ledger_files import (
    get_local_verifier_key,
    load_verifier_key,
    log_year_option,
    open_ledger_log,
    print_fields,
    resolve_log_year,
    verifier_key_option,
)
from axis.commands.support.output import json_option, print_json_object, print_message, print_result
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import parse_entry_reference
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file
from axis.errors import AxisError
from axis.formats.bounded import read_file

_source_option = click.option(
    "--source",
    "tiles",
    cls=RenamedOption,
    formerly=["--tiles"],
    help="Folder, ZIP file or URL of the ledger. Default: this installation's ledger.",
)


@click.command
@log_year_option
@json_option
@click.pass_obj
def head(session: CommandSession, log: int | None, as_json: bool) -> None:
    """Show the ledger's size and the numbers of signed and pending entries.

    \b
    Examples:
      axis ledger head
      axis ledger head --log 2026 --json
    """
    from axis.services.ledger.signing import get_log_origin
    from axis.services.ledger.status import get_ledger_status

    year = resolve_log_year(session.engine, log)
    status = get_ledger_status(session.engine, session.settings, year)
    signed = status.signed
    if log is not None and signed is None and not status.size:
        raise AxisError("ledger.no-checkpoint", log=year)
    row: dict[str, object] = {
        "log": year,
        "origin": get_log_origin(session.settings, year),
        "size": status.size,
        "waiting": status.waiting,
        "signed_size": signed.size if signed else 0,
        "cosigned_size": status.cosigned.size if status.cosigned else 0,
        "stamped_size": status.stamped.size if status.stamped else 0,
        "root": signed.root.hex() if signed else None,
        "signed_at": signed.signed_at.isoformat() if signed else None,
        "checkpoint": signed.note if signed else None,
    }
    print_fields(row, as_json=as_json)


@click.command
@log_year_option
@json_option
@click.pass_obj
def key(session: CommandSession, log: int | None, as_json: bool) -> None:
    """Print the public key for verifying the ledger.

    The key's name, ID and value are printed on one line. The key's fingerprint, which every
    evidence file shows for comparison, is printed on stderr.

    After a key change, each further line is a handover that names a retired key. The option --json
    lists the retired keys.

    \b
    Examples:
      axis ledger key > axis.vkey
      axis ledger key --log 2026 --json
    """
    vkey = get_local_verifier_key(session, resolve_log_year(session.engine, log))
    if as_json:
        row = {"name": vkey.name, "id": vkey.key_id.hex(), "key": str(vkey)}
        retired = [
            {"key": str(old), "fingerprint": old.fingerprint, "log": last.log, "size": last.size}
            for old, last in zip(vkey.list_retired(), vkey.handovers, strict=True)
        ]
        print_json_object(row | {"fingerprint": vkey.fingerprint, "retired": retired})
    else:
        click.echo("\n".join(vkey.list_lines()))
        print_message("fingerprint of the ledger key: {fingerprint}", fingerprint=vkey.fingerprint)


@click.command
@click.argument("name", metavar="INDEX")
@log_year_option
@_source_option
@verifier_key_option
@json_option
@click.pass_obj
def proof(
    session: CommandSession,
    name: str,
    log: int | None,
    tiles: str | None,
    key: str | None,
    as_json: bool,
) -> None:
    """Print the inclusion proof of a ledger entry.

    Specify the entry by its index or ID. The proof is computed only from the ledger's tile files.

    \b
    Examples:
      axis ledger proof 1234 > 1234.tlog-proof
      axis ledger proof 1234 --source https://axis.example/ledger/2026 --key axis.vkey
    """
    from axis.ledger.merkle import build_inclusion_proof
    from axis.ledger.proof import InclusionProof
    from axis.ledger.tiles import TileNodes
    from axis.services.ledger.entries import find_entry

    reference = parse_entry_reference(name)
    index: int | None
    if isinstance(reference, UUID):
        entry = find_entry(session.engine, reference)
        index, log = entry.leaf_index, entry.log  # None until the notary sequences the entry
    else:
        index = reference
    source, _, note, checkpoint = open_ledger_log(session, log, tiles, key)
    size = checkpoint.size
    if index is None:
        raise AxisError("ledger.unknown", name=name)
    path = build_inclusion_proof(TileNodes(source.read, size), index, size)
    made = InclusionProof(index=index, path=tuple(path), checkpoint=note)
    if as_json:
        print_json_object(
            {"index": index, "size": size, "path": [p.hex() for p in path], "checkpoint": note}
        )
    else:
        click.echo(str(made), nl=False)


@click.command
@click.argument("old", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option(
    "--with",
    "other",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Checkpoint file to compare with OLD. Default: the ledger's latest checkpoint.",
)
@log_year_option
@_source_option
@verifier_key_option
@click.option(
    "--convict",
    type=click.Path(dir_okay=False, path_type=Path),
    help="File in which to save the evidence if the two checkpoints conflict.",
)
@json_option
@click.pass_context
def consistency(
    context: click.Context,
    old: Path,
    other: Path | None,
    log: int | None,
    tiles: str | None,
    key: str | None,
    convict: Path | None,
    as_json: bool,
) -> None:
    """Prove that the ledger is consistent with an earlier checkpoint.

    The consistency proof shows that entries have only been appended since the checkpoint in the
    file OLD.

    If the two checkpoints conflict, the command prints evidence that the ledger has forked and
    exits with code 1. Use --convict to save the evidence to a file, which anyone can check with
    `axis ledger verify-conflict`.

    \b
    Examples:
      axis ledger consistency yesterday.checkpoint
      axis ledger consistency mine.checkpoint --with theirs.checkpoint --convict split.json
    """
    from axis.ledger.logs import parse_log_number
    from axis.ledger.saved_text import restore_saved_text
    from axis.services.ledger.watching import compare_checkpoints

    old_note = restore_saved_text(read_file(old))
    log = log or parse_log_number(old_note.partition("\n")[0]) or None
    source, vkey, newest, checkpoint = open_ledger_log(context.obj, log, tiles, key)
    note = restore_saved_text(read_file(other)) if other else newest
    compared = compare_checkpoints(source, vkey, old_note, note, size=checkpoint.size)
    if compared.split is not None:
        contradiction = compared.split.encode()
        if convict is not None:
            write_output_file(convict, contradiction)
        print_message(
            "the checkpoints conflict, which means that the ledger has forked; keep this evidence:"
        )
        click.echo(contradiction.decode())
        print_message(
            "anyone can check it with `axis ledger verify-conflict {file} --key KEY`",
            file=shlex.quote(str(convict or "FILE")),
        )
        context.exit(1)
    row = {
        "consistent": True,
        "old_size": compared.old_size,
        "new_size": compared.new_size,
        "path": [base64.b64encode(value).decode() for value in compared.path],
    }
    print_fields(row, as_json=as_json)


@click.command("verify-conflict")
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option(
    "--key", required=True, help="Verifier key of the ledger, or a file that contains the key."
)
@json_option
def verify_conflict(file: Path, key: str, as_json: bool) -> None:
    """Verify offline that a file proves a fork of the ledger.

    FILE is the evidence from `axis ledger consistency --convict`, or the .split.json file from
    `axis ledger watch`. The command exits with code 0 if the ledger's key has signed two
    conflicting checkpoints, and with code 1 if the file does not prove this.

    \b
    Examples:
      axis ledger verify-conflict split.json --key axis.vkey
      axis ledger verify-conflict seen.split.json --key axis.vkey --json
    """
    from axis.ledger.splitview import parse_split_view, verify_split_view

    vkey = load_verifier_key(key)
    try:
        a, b = verify_split_view(parse_split_view(read_file(file)), vkey)
    except AxisError as error:
        if not as_json:
            raise
        print_json_object({"proven": False, "code": error.code})
        raise click.exceptions.Exit(1) from error
    if as_json:
        row = {"proven": True, "origin": a.origin, "old_size": a.size, "new_size": b.size}
        print_json_object(row | {"old_root": a.root.hex(), "new_root": b.root.hex()})
    else:
        print_result(
            "conflict proven: {origin} has signed incompatible checkpoints of sizes {a} and {b}",
            origin=a.origin,
            a=a.size,
            b=b.size,
        )
