"""``axis receipt``: export proofs of a document's events, and verify them offline."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import output_folder_option
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_refusal,
    print_result,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession
from axis.errors import AxisError
from axis.formats.bounded import read_file, read_package


@click.command
@click.argument("document")
@click.option(
    "--office",
    cls=RenamedOption,
    formerly=["--as"],
    required=True,
    help="Code of the office that requests the receipts.",
)
@output_folder_option
@add_output_format_options
@click.pass_obj
def get(session: CommandSession, document: str, office: str, folder: Path, as_json: bool) -> None:
    """Save the receipts for a document as proof files.

    One file is written for each event of DOCUMENT that involves the office.

    \b
    Examples:
      axis receipt get 7816/VPCP-TTĐT --office 000.00.00.G22
      axis receipt get 7816/VPCP-TTĐT --office 000.00.00.G22 --output receipts --json
    """
    from axis.ledger.entry import parse_leaf
    from axis.services.ledger.receipts import iter_document_receipts

    engine = session.engine
    rows = []
    for receipt in iter_document_receipts(engine, session.settings, document, office):
        leaf = parse_leaf(receipt.entry.leaf)
        path = None
        if receipt.proof is not None:
            folder.mkdir(parents=True, exist_ok=True)
            path = folder / receipt.name
            path.write_text(str(receipt.proof), encoding="utf-8")
        rows.append(
            {
                "index": receipt.entry.leaf_index,
                "time": leaf.time,
                "event": leaf.event,
                "file": str(path) if path else None,
            }
        )
    if not rows:
        raise AxisError("ledger.unknown", name=f"{document} ({office})")
    print_rows(rows, as_json=as_json, columns=("index", "time", "event", "file"))
    if any(row["file"] is None for row in rows):
        print_message(
            "the events listed without a file are recorded, but not yet signed; their receipts "
            "will be available within a second"
        )


@click.command
@click.argument(
    "files", nargs=-1, required=True, type=click.Path(exists=True, dir_okay=False, path_type=Path)
)
@click.option(
    "--key", required=True, help="Verifier key of the ledger, or a file that contains the key."
)
@click.option(
    "--witness",
    "witnesses",
    multiple=True,
    help="Verifier key of a witness, or a file of witness keys. Can be repeated.",
)
@click.option(
    "--need", type=click.IntRange(min=0), default=0, help="Minimum number of witness cosignatures."
)
@click.option(
    "--body",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Also verify that the receipts refer to this package file.",
)
@json_option
@click.pass_context
def verify(
    context: click.Context,
    files: tuple[Path, ...],
    key: str,
    witnesses: tuple[str, ...],
    need: int,
    body: Path | None,
    as_json: bool,
) -> None:
    """Verify proof files offline.

    Verification does not require the axis, its database or a network connection.

    \b
    Examples:
      axis receipt verify *.tlog-proof --key axis.vkey
      axis receipt verify proof.tlog-proof --key axis.vkey --body package.edxml --json
    """
    from axis.commands.support.ledger_files import load_verifier_keys
    from axis.errors import AxisError
    from axis.ledger.receipt import VerifiedReceipt, verify_receipt, verify_receipt_body

    log_key = load_verifier_keys(key)[0]
    others = [witness_key for name in witnesses for witness_key in load_verifier_keys(name)]
    package = None if body is None else read_package(body)
    verified: dict[Path, VerifiedReceipt | AxisError] = {}
    for file in files:
        try:
            verified[file] = receipt = verify_receipt(read_file(file), log_key, others)
            if len(receipt.signed.cosigners) < need:
                raise AxisError(
                    "ledger.cosigners-missing", expected=need, got=len(receipt.signed.cosigners)
                )
        except AxisError as error:
            verified[file] = error
    together = [result for result in verified.values() if isinstance(result, VerifiedReceipt)]
    failed = False
    for file, result in verified.items():
        try:
            if isinstance(result, AxisError):
                raise result
            if package is not None:
                verify_receipt_body(result, package, together)
        except AxisError as error:
            failed = True
            if as_json:
                print_json_object({"file": str(file), "valid": False, "code": error.code})
            else:
                print_result("NOT VALID: {file}", file=file)
                print_refusal(error.refusal, context.obj.lang)
            continue
        row = {
            "file": str(file),
            "valid": True,
            "event": result.leaf.event,
            "time": result.leaf.time,
            "index": result.index,
            "origin": result.signed.checkpoint.origin,
            "size": result.signed.checkpoint.size,
            "cosigners": [cosigner.key.name for cosigner in result.signed.cosigners],
            "values": dict(result.values),
        }
        if as_json:
            print_json_object(row)
        else:
            print_result("valid: {file}", file=file)
            for name in ("event", "time", "index", "origin"):
                print_line(f"  {translate(name)}: {row[name]}")
            for name, value in result.values.items():
                print_line(f"  {translate(name)}: {value}")
    if failed:
        context.exit(1)
