"""Check earlier PDF attachments again, and record each corrected verdict beside the old one."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from pathlib import Path
from typing import Final

from msgspec import structs

from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.store import attachments
from axis.store.engine import open_read_connection
from axis.trust.pdf.validation import ValidatedPdf
from axis.trust.pdf.values import PdfFacts, SignatureReason, SignatureReport

#: These results say nothing about the file.
_UNCHECKED: Final = frozenset({SignatureReason.UNAVAILABLE, SignatureReason.RESOURCE_LIMIT})


@dataclass(frozen=True, slots=True, kw_only=True)
class RecheckedFile:
    """The old and the new verdict on one file."""

    sha256: bytes
    attachments: int  #: how often the file was sent
    old: SignatureReason
    new: SignatureReason | None  #: None if the file could not be read, such as after a purge
    is_changed: bool


def recheck_attachments(
    checker: SignatureChecker, sealer: EntrySealer, *, since: datetime | None, dry_run: bool
) -> Iterator[RecheckedFile]:
    """Check each distinct PDF file that was accepted since a time. Repeating this is safe.

    Raises:
        AxisError: the database, the body store or the child process is unavailable.
    """
    digest = b""
    while True:
        with open_read_connection(checker.engine) as connection:
            rows = attachments.list_next_checked_copies(connection, after=digest, since=since)
            if not rows:
                return
            digest, ids = rows[0].sha256, {row.report_id for row in rows if row.report_id}
            reports = attachments.find_signature_reports(connection, ids)
            files = attachments.read_report_files(connection, ids)
        old = reports[rows[0].report_id or b""]
        read = (checker.read_stored_facts(row) for row in reversed(rows))
        facts = next((each for each in read if _UNCHECKED.isdisjoint(each.reasons)), None)
        new, outdated = None, []
        if facts is not None:
            # The ledger proves that the file existed when the axis first accepted it.
            validated = checker.validate(_add_evidence(facts, files), rows[0].accepted_at)
            new = validated.report.reason
            verdict = _list_reasons(validated.report)
            outdated = [r for r in rows if _list_reasons(reports[r.report_id or b""]) != verdict]
            if outdated and not dry_run:
                stored = checker.save_report(digest, _keep_evidence(validated, files))
                for row in outdated:
                    checker.record_report(row, stored, sealer)
        yield RecheckedFile(
            sha256=digest, attachments=len(rows), old=old.reason, new=new, is_changed=bool(outdated)
        )


def _list_reasons(report: SignatureReport) -> list[str]:
    return [report.reason, *(signature.reason for signature in report.signatures)]


def _add_evidence(facts: PdfFacts, files: dict[str, bytes]) -> PdfFacts:
    """Add the revocation data of the earlier checks, which the authority may no longer offer."""
    crls, responses = (
        [der for name, der in files.items() if name.endswith(kind)] for kind in (".crl", ".ors")
    )
    return structs.replace(
        facts, crls=(*facts.crls, *crls), ocsp_responses=(*facts.ocsp_responses, *responses)
    )


def _keep_evidence(validated: ValidatedPdf, files: dict[str, bytes]) -> ValidatedPdf:
    """Keep the revocation data of the earlier checks with a new report, which may rely on it."""
    evidence = validated.evidence | {
        Path(name).stem: (Path(name).suffix[1:], der)
        for name, der in files.items()
        if name.endswith((".crl", ".ors"))
    }
    report = structs.replace(validated.report, evidence=tuple(evidence))
    return ValidatedPdf(report=report, evidence=evidence)
