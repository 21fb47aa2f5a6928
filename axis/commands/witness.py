"""``axis witness``: cosign other logs' checkpoints after checking that they only append."""

from __future__ import annotations

import click

from axis.commands.support.output import (
    add_output_format_options,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession


@click.command
@click.pass_obj
def init(session: CommandSession) -> None:
    """Create the witness key and print its verifier key.

    Run this command once. The operator of each witnessed ledger needs the verifier key.

    \b
    Examples:
      axis witness init
      AXIS_WITNESS_NAME=witness.hanoi.gov.vn axis witness init
    """
    from axis.ledger.note import COSIGNATURE
    from axis.services.installation.key_files import create_notary_key, read_signer

    settings = session.settings
    path = settings.path(settings.witness.key)
    create_notary_key(path)
    print_message("created {path}; send this verifier key to the ledger's operator:", path=path)
    click.echo(str(read_signer(path, settings.witness.name, COSIGNATURE).verifier))


@click.command
@click.option("--host", help="Address to listen on; default: [witness] host.")
@click.option("--port", type=int, help="Port to listen on; default: [witness] port.")
@click.pass_obj
def serve(session: CommandSession, host: str | None, port: int | None) -> None:
    """Run the witness server.

    The server handles add-checkpoint requests (C2SP tlog-witness) for the ledgers listed in the
    [witness] logs setting.

    \b
    Examples:
      axis witness serve
      axis witness serve --host 0.0.0.0 --port 8047
    """
    from datetime import UTC, datetime

    import uvicorn

    from axis.ledger.note import COSIGNATURE, parse_verifier_key
    from axis.services.installation.key_files import read_signer
    from axis.services.ledger.witness.app import create_witness_app
    from axis.services.ledger.witness.records import open_witness_database
    from axis.services.ledger.witness.witness import CheckpointWitness
    from axis.workers.process import restrict_file_permissions

    restrict_file_permissions()
    settings = session.settings
    configured = settings.witness
    signer = read_signer(settings.path(configured.key), configured.name, COSIGNATURE)
    witness = CheckpointWitness(
        open_witness_database(str(settings.path(configured.records))),
        signer,
        [parse_verifier_key(text) for text in configured.logs],
        lambda: datetime.now(UTC),
    )
    print_message(
        "witness {verifier} is monitoring {logs} ledgers",
        verifier=signer.verifier,
        logs=len(configured.logs),
    )
    uvicorn.run(
        create_witness_app(witness, signer.verifier),
        host=host or configured.host,
        port=port or configured.port,
        log_level="warning",
    )


@click.command("list")
@add_output_format_options
@click.pass_obj
def list_(session: CommandSession, as_json: bool) -> None:
    """List the cosigned ledgers and their latest cosigned sizes.

    \b
    Examples:
      axis witness list
      axis witness list --json
    """
    from axis.services.ledger.witness.records import list_witnessed_logs, open_witness_database

    settings = session.settings
    rows = [
        {"origin": log.origin, "size": log.size, "at": log.at.isoformat()}
        for log in list_witnessed_logs(
            open_witness_database(str(settings.path(settings.witness.records)))
        )
    ]
    print_rows(rows, as_json=as_json, columns=("origin", "size", "at"))


@click.command
@click.pass_context
def suspects(context: click.Context) -> None:
    """Print checkpoints that contradict an earlier checkpoint.

    Each contradiction is printed as one line of JSON. Exits with 1 if there are any contradictions.

    \b
    Examples:
      axis witness suspects
      axis witness suspects > evidence.jsonl
    """
    from axis.services.ledger.witness.records import list_contradictions, open_witness_database

    settings = context.obj.settings
    found = list_contradictions(open_witness_database(str(settings.path(settings.witness.records))))
    for contradiction in found:
        print_json_object(contradiction._asdict())
    if found:
        context.exit(1)
