"""``axis evidence``: export a document's records as one file for a court, and verify it."""

from __future__ import annotations

from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.language import get_current_language
from axis.commands.support.ledger_files import tsa_roots_option, witness_option
from axis.commands.support.output import (
    format_vietnam_time,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_result,
)
from axis.commands.support.renamed_options import renamed_output_option
from axis.commands.support.session import CommandSession
from axis.formats.bounded import read_file

if TYPE_CHECKING:
    from axis.errors import Lang
    from axis.ledger.receipt import VerifiedReceipt
    from axis.services.audit.evidence.summary import PackageSummary
    from axis.services.audit.evidence.verify import EvidenceVerification

#: The number of recipients of a package that the summary names. The others are only counted.
MAX_LISTED_RECIPIENTS: Final = 10


@click.command
@click.argument("document")
@renamed_output_option(
    type=click.Path(dir_okay=False, path_type=Path),
    required=True,
    help="Output file, such as 7816.zip or 7816.asice.",
)
@click.pass_obj
def make(session: CommandSession, document: str, out: Path) -> None:
    """Export the evidence for a document as a sealed ZIP file (ASiC-E).

    The file holds the packages, attachments, receipts, timestamps and certificates. Its page
    index.html presents and verifies them in a browser, without a network connection.

    \b
    Examples:
      axis evidence make 7816/VPCP-TTĐT --output 7816.zip --why "12/QĐ-TTr"
      axis evidence make 000.00.00.G22,2015/09/30,7816/VPCP-TTĐT --output 7816.asice
    """
    import shutil
    import tempfile
    from datetime import UTC, datetime

    from axis.durable import choose_temporary_parent
    from axis.services.audit.evidence.create import load_evidence_history, write_evidence_file

    engine, settings = session.engine, session.settings
    history = load_evidence_history(engine, document)
    # A failure leaves an existing output file unchanged.
    with tempfile.TemporaryFile(dir=choose_temporary_parent(out)) as file:
        unsigned = write_evidence_file(engine, settings, history, file, at=datetime.now(UTC))
        size = file.tell()
        file.seek(0)
        with out.open("wb") as output:
            shutil.copyfileobj(file, output)
    print_message("{out}: {content} bytes", out=out, content=size)
    print_message("to read the evidence, extract the file and open index.html in a browser")
    if unsigned:
        print_message(
            "warning: the latest events ({count}) are missing because the notary has not signed "
            "them yet; run the command again to include them",
            count=unsigned,
        )


@click.command
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option(
    "--key", required=True, help="Verification key of the ledger, or a file of verification keys."
)
@witness_option
@click.option(
    "--seal", help="Expected SHA-256 fingerprint of the certificate that sealed the container."
)
@tsa_roots_option
@json_option
@click.pass_obj
def verify(
    session: CommandSession,
    file: Path,
    key: str,
    witnesses: tuple[str, ...],
    seal: str | None,
    tsa_roots: Path | None,
    as_json: bool,
) -> None:
    """Verify the seal, page, receipts and timestamps of an evidence file offline.

    \b
    Examples:
      axis evidence verify 7816.zip --key axis.vkey
      axis evidence verify 7816.asice --key axis.vkey --tsa-roots tsa.pem --json
    """
    import msgspec

    from axis.commands.support.ledger_files import load_verifier_keys
    from axis.services.audit.evidence.summary import (
        list_possible_copies,
        list_weak_acceptances,
        summarize_documents,
        summarize_evidence,
    )
    from axis.services.audit.evidence.verify import verify_evidence
    from axis.trust.certificates import parse_certificates

    evidence = verify_evidence(
        file,
        load_verifier_keys(key),
        witnesses=[witness_key for name in witnesses for witness_key in load_verifier_keys(name)],
        seal_sha256=seal,
        tsa_roots=parse_certificates(read_file(tsa_roots), source=str(tsa_roots))
        if tsa_roots
        else (),
    )
    fingerprints = sorted({r.signed.log_key.fingerprint for r in evidence.receipts.values()})
    statement = evidence.statement
    row = {
        "good": True,
        "seal_sha256": evidence.seal_sha256,
        "seal_subject": evidence.seal_subject,
        "seal_expected": seal is not None,
        "page": evidence.statement is not None,
        "key_retired": evidence.is_key_retired,
        "key_fingerprints": fingerprints,
        "packages": dict(evidence.packages),
        "signxml": dict(evidence.signxml),
        "receipts": [
            {"file": name, "event": receipt.leaf.event, "time": receipt.leaf.time}
            for name, receipt in evidence.receipts.items()
        ],
        "stamped": {name: at.isoformat() for name, at in evidence.stamped.items()},
        "documents": msgspec.to_builtins(statement.documents if statement else ()),
        "attachments": [
            {"package": package.id, **msgspec.to_builtins(item)}
            for package in (statement.packages if statement else ())
            for item in package.attachments
        ],
        "weak_packages": [
            _describe_receipt(receipt, "from") | {"weak": receipt.leaf.weak}
            for receipt in list_weak_acceptances(evidence)
        ],
        "possible_copies": [
            _describe_receipt(receipt, "to") for receipt in list_possible_copies(evidence)
        ],
    }
    if as_json:
        print_json_object(row)
        return
    _print_verdict(evidence, fingerprints, is_seal_expected=seal is not None)
    if statement is not None and statement.documents:
        click.echo()
        print_result("summary stated by the axis and signed with the ledger key:")
        for line in summarize_documents(statement, session.lang):
            print_line(line)
    for package in summarize_evidence(evidence, session.lang):
        _print_package(package, session.lang)


def _describe_receipt(receipt: VerifiedReceipt, office_field: str) -> dict[str, object]:
    return {
        "package": receipt.values.get("package"),
        office_field: receipt.values.get(office_field),
        "reason": receipt.leaf.reason or None,
        "time": receipt.leaf.time,
    }


def _print_verdict(
    evidence: EvidenceVerification, fingerprints: list[str], *, is_seal_expected: bool
) -> None:
    statement = evidence.statement
    if statement is not None and statement.seal_subject is None:
        print_result("the container is valid and was sealed by the holder of the ledger key")
    else:
        print_result(
            "the container is valid and was sealed by {subject} ({digest})",
            subject=evidence.seal_subject,
            digest=evidence.seal_sha256,
        )
    for fingerprint in fingerprints:
        print_result("fingerprint of the ledger key: {fingerprint}", fingerprint=fingerprint)
    print_result(
        "verified receipts: {receipts}; packages: {packages}; timestamps: {timestamps}",
        receipts=len(evidence.receipts),
        packages=len(evidence.packages),
        timestamps=len(evidence.stamped),
    )
    if outcomes := list(map(str, evidence.signxml.values())):
        print_result(
            "package signatures confirmed by signxml: {count}", count=outcomes.count("agreed")
        )
    if reasons := [outcome for outcome in outcomes if outcome != "agreed"]:
        print_result(
            "packages that signxml cannot check: {count} ({reasons})",
            count=len(reasons),
            reasons=", ".join(sorted(set(reasons))),
        )
    if evidence.stamped:
        print_result("latest timestamp: {at}", at=max(evidence.stamped.values()))
    if statement is not None and statement.unsigned_entries:
        print_result(
            "events that are missing because they had not been signed yet: {count}",
            count=statement.unsigned_entries,
        )
    for gap in statement.gaps if statement else ():
        print_line(gap.in_language(get_current_language()))
    if evidence.is_key_retired:
        print_message(
            "warning: the page was signed with a key that has been retired since; check that the "
            "file is older than the key change"
        )
    if statement is None:
        print_message(
            "warning: this container has no page and no office names, and the ledger key has "
            "signed only its receipts"
        )
    if statement is None and not is_seal_expected:
        print_message(
            "compare the seal's fingerprint with the published fingerprint, or pass the "
            "published fingerprint with --seal"
        )


def _print_package(package: PackageSummary, lang: Lang) -> None:
    from axis.trust.weaknesses import explain_weakness, mark_sender

    click.echo()
    print_line(package.title)
    sender = mark_sender(package.sender, package.weak, lang)
    if package.is_sender_reported:
        print_result(
            "accepted at {at} from the national axis, which reports {sender} as the sender",
            sender=sender,
            at=package.at,
        )
    elif package.is_accepted:
        print_result("sent by {sender} and accepted at {at}", sender=sender, at=package.at)
    else:
        print_result("refused by the axis at {at}", at=package.at)
    if explanation := explain_weakness(package.weak, lang):
        print_line(explanation)
    if package.reason:
        print_result("reason given by the sender: {reason}", reason=package.reason)
    for item in package.attachments:
        if item.file:
            print_result("verified attachment: {file}", file=item.file)
        elif item.omission:
            print_result(
                "attachment not included ({cause}): {name}",
                cause=item.omission.value,
                name=item.name,
            )
    for line in package.signatures:
        print_line(f"  {line}")
    for recipient in package.recipients[:MAX_LISTED_RECIPIENTS]:
        outcome = f"{recipient.outcome}, {format_vietnam_time(recipient.at)}"
        print_line(f"  → {recipient.office}: {'; '.join((outcome, *recipient.statuses))}")
    for line in package.copies:
        print_line(f"  ! {line}")
    if len(package.recipients) > MAX_LISTED_RECIPIENTS:
        counts = Counter(recipient.outcome for recipient in package.recipients)
        print_result(
            "all {count} deliveries: {outcomes}",
            count=len(package.recipients),
            outcomes="; ".join(f"{outcome}: {count}" for outcome, count in counts.most_common()),
        )
