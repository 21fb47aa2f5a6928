"""``axis receipt``: export proofs of a document's events, and verify them offline."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING

import click

from axis.commands.support.authorization import log_rows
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

if TYPE_CHECKING:
    from axis.ledger.receipt import VerifiedReceipt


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
    receipts = iter_document_receipts(engine, session.settings, document, office)
    for receipt in log_rows(session, receipts, get_id=lambda each: each.entry.package_id):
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
    help="Say which receipts refer to this package file, and fail if none does.",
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

    Verification does not require the axis, its database or a network connection. A document's
    statuses, updates and recalls are packages of their own, whose receipts are valid too.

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
    unrelated = set()  # the valid receipts that are about another package
    for file, result in verified.items():
        try:
            if package is not None and isinstance(result, VerifiedReceipt):
                verify_receipt_body(result, package, together)
        except AxisError:
            unrelated.add(file)
    is_body_unknown = len(unrelated) == len(together) > 0
    for file, result in verified.items():
        if as_json and (isinstance(result, AxisError) or is_body_unknown):
            code = result.code if isinstance(result, AxisError) else "ledger.body-mismatch"
            print_json_object({"file": str(file), "valid": False, "code": code})
        elif isinstance(result, AxisError):
            print_result("NOT VALID: {file}", file=file)
            print_refusal(result.refusal, context.obj.lang)
        elif as_json:
            match = {"matches_body": file not in unrelated} if body else {}
            print_json_object({"file": str(file), "valid": True} | _build_row(result) | match)
        else:
            _print_receipt(file, result, file in unrelated, is_body_unknown)
    if is_body_unknown:
        print_refusal(AxisError("ledger.body-unknown", file=str(body)).refusal, context.obj.lang)
    if is_body_unknown or len(together) < len(verified):
        context.exit(1)


def _build_row(receipt: VerifiedReceipt) -> dict[str, object]:
    return {
        "event": receipt.leaf.event,
        "time": receipt.leaf.time,
        "index": receipt.index,
        "origin": receipt.signed.checkpoint.origin,
        "size": receipt.signed.checkpoint.size,
        "cosigners": [cosigner.key.name for cosigner in receipt.signed.cosigners],
        "values": dict(receipt.values),
    }


def _print_receipt(
    file: Path, receipt: VerifiedReceipt, is_unrelated: bool, is_body_unknown: bool
) -> None:
    if is_body_unknown:
        print_result("valid, but without the digest of this package: {file}", file=file)
    elif is_unrelated:
        print_result("valid, for another package: {file}", file=file)
    else:
        print_result("valid: {file}", file=file)
    row = _build_row(receipt)
    for name in ("event", "time", "index", "origin"):
        print_line(f"  {translate(name)}: {row[name]}")
    for name, value in receipt.values.items():
        print_line(f"  {translate(name)}: {value}")
