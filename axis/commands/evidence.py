"""``axis evidence``: export a document's records as one file for a court, and verify it."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.output import (
    format_vietnam_time,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_result,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.session import CommandSession
from axis.formats.bounded import read_file


@click.command
@click.argument("document")
@click.option(
    "--output",
    "-o",
    "out",
    cls=RenamedOption,
    formerly=["--out"],
    type=click.Path(dir_okay=False, path_type=Path),
    required=True,
    help="Output file, such as 7816.asice.",
)
@click.pass_obj
def make(session: CommandSession, document: str, out: Path) -> None:
    """Export the evidence for a document as an ASiC-E container.

    The container holds the packages, proofs, timestamps and certificates, and is digitally sealed.

    \b
    Examples:
      axis evidence make 7816/VPCP-TTĐT --output 7816.asice
      axis evidence make 000.00.00.G22,2015/09/30,7816/VPCP-TTĐT --output 7816.asice
    """
    from datetime import UTC, datetime

    from axis.services.audit.evidence.create import create_evidence_package

    engine = session.engine
    content = create_evidence_package(
        engine, session.settings, document, now=lambda: datetime.now(UTC)
    )
    out.write_bytes(content)
    print_message("{out}: {content} bytes", out=out, content=len(content))


@click.command
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option(
    "--key", required=True, help="Verification key of the ledger, or a file of verification keys."
)
@click.option(
    "--witness",
    "witnesses",
    multiple=True,
    help="Public key of a witness, or a file of witness keys. Can be repeated.",
)
@click.option(
    "--seal", help="Expected SHA-256 fingerprint of the certificate that sealed the container."
)
@click.option(
    "--tsa-roots",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="PEM file with the trust anchors for verifying timestamps.",
)
@json_option
def verify(
    file: Path,
    key: str,
    witnesses: tuple[str, ...],
    seal: str | None,
    tsa_roots: Path | None,
    as_json: bool,
) -> None:
    """Verify the seal, proofs and timestamps of an evidence container offline.

    \b
    Examples:
      axis evidence verify 7816.asice --key axis.vkey --seal 3f9a…
      axis evidence verify 7816.asice --key axis.vkey --tsa-roots tsa.pem --json
    """
    from axis.commands.support.ledger_files import load_verifier_keys
    from axis.services.audit.evidence.container import load_container
    from axis.services.audit.evidence.verify import verify_evidence
    from axis.trust.certificates import parse_certificates

    evidence = verify_evidence(
        load_container(file),
        load_verifier_keys(key),
        witnesses=[witness_key for name in witnesses for witness_key in load_verifier_keys(name)],
        seal_sha256=seal,
        tsa_roots=parse_certificates(read_file(tsa_roots), source=str(tsa_roots))
        if tsa_roots
        else (),
    )
    row = {
        "good": True,
        "seal_sha256": evidence.seal_sha256,
        "seal_subject": evidence.seal_subject,
        "seal_expected": seal is not None,
        "packages": dict(evidence.packages),
        "receipts": [
            {"file": name, "event": receipt.leaf.event, "time": receipt.leaf.time}
            for name, receipt in evidence.receipts.items()
        ],
        "stamped": {name: at.isoformat() for name, at in evidence.stamped.items()},
    }
    if as_json:
        print_json_object(row)
        return
    print_result(
        "the container is valid and was sealed by {subject} ({digest})",
        subject=evidence.seal_subject,
        digest=evidence.seal_sha256,
    )
    for name, receipt in evidence.receipts.items():
        print_line(f"  {receipt.leaf.time}  {receipt.leaf.event}  {name}")
    for name, at in evidence.stamped.items():
        print_line(f"  {format_vietnam_time(at)}  {name}")
    if seal is None:
        print_message(
            "compare the seal's fingerprint with the published fingerprint, or pass the "
            "published fingerprint with --seal"
        )
