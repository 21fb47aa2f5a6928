"""Produce the signature report of each distinct PDF file, and record it for its packages."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from functools import partial
from typing import Final

import msgspec
import sqlalchemy as sa

from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.attachments.inspection.contents import AttachmentContents
from axis.services.attachments.inspection.pdf_process import PdfReaderProcess
from axis.services.certificates.revocation import fetch_ocsp_responses
from axis.services.certificates.trust_source import TrustSource
from axis.settings import Settings
from axis.store import attachments
from axis.store.bodies import BodyStore
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError
from axis.store.detached_attachments import select_detached_attachments
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger import append_ledger_entries
from axis.trust.pdf.validation import PdfValidator, ValidatedPdf, list_certificates
from axis.trust.pdf.values import MAX_PDF_BYTES, PdfFacts, SignatureReason, SignatureReport

#: Results that may change when an authority is installed or revocation data arrives.
_TEMPORARY_REASONS: Final = frozenset(
    {
        *(SignatureReason.UNTRUSTED, SignatureReason.UNAVAILABLE),
        *(SignatureReason.REVOCATION_UNKNOWN, SignatureReason.TIME_UNKNOWN),
    }
)
#: A temporary result is checked again at growing intervals, during the day after its arrival.
_FIRST_RETRY_DELAY: Final = timedelta(minutes=10)
_RETRY_PERIOD: Final = timedelta(days=1)
#: A check that is interrupted by a crash or an outage is repeated after this time.
_CHECK_LEASE: Final = timedelta(minutes=1)


@dataclass(slots=True, kw_only=True)
class SignatureChecker:
    """A service that verifies the signatures in PDF attachments.

    It owns a child process, so call :meth:`close` after use.
    """

    engine: sa.Engine
    settings: Settings
    bodies: BodyStore
    trust: TrustSource
    clock: Callable[[], datetime]
    _reader: PdfReaderProcess = field(default_factory=PdfReaderProcess)

    def close(self) -> None:
        """Stop the PDF reader process."""
        self._reader.close()

    def check_next(self, sealer: EntrySealer) -> bool:
        """Verify the next attachment that is due, returning False if there is none.

        Raises:
            AxisError: the database, the body store or the child process is unavailable.
        """
        with open_read_connection(self.engine) as connection:
            row = attachments.find_due_signature_check(connection, now=self.clock())
        if row is None:
            return False
        # The lease keeps a file that makes this check fail from blocking the others.
        with transaction(self.engine) as connection:
            attachments.schedule_signature_check(
                connection, row, row.report_id, self.clock() + _CHECK_LEASE
            )
        read = self._open_attachment(row)
        self.record_report(row, self.obtain_report(row.sha256, row.size_bytes, read), sealer)
        return True

    def read_stored_facts(self, row: attachments.DueSignatureCheck) -> PdfFacts:
        """Read the signatures of an accepted package's attachment."""
        return self._read_facts(row.size_bytes, self._open_attachment(row))

    def _open_attachment(self, row: attachments.DueSignatureCheck) -> Callable[[], Iterator[bytes]]:
        with open_read_connection(self.engine) as connection:
            found = select_detached_attachments(connection, [row.package_id])
        detached = {part.content_id for part in found.get(row.package_id, ())}
        read_package = partial(self.bodies.read, row.package_sha256)
        contents = AttachmentContents(self.bodies, read_package, detached)
        return partial(contents.stream, row.content_id, row.sha256)

    def obtain_report(
        self, sha256: bytes, size_bytes: int, read: Callable[[], Iterator[bytes]]
    ) -> attachments.StoredSignatureReport:
        """Return a file's signature report, reusing a stored final report if there is one.

        Raises:
            AxisError: the database, the body store or the child process is unavailable.
        """
        with open_read_connection(self.engine) as connection:
            known = attachments.find_latest_signature_report(connection, sha256)
        if known is not None and known.report.reason not in _TEMPORARY_REASONS:
            return known
        validated = self.validate(self._read_facts(size_bytes, read))
        if known is not None and known.report.reason is validated.report.reason:
            return known
        return self.save_report(sha256, validated)

    def save_report(
        self, sha256: bytes, validated: ValidatedPdf
    ) -> attachments.StoredSignatureReport:
        """Store a file's report. It replaces earlier reports for the packages that arrive later."""
        with transaction(self.engine) as connection:
            report = _add_signer_offices(connection, validated.report)
            return attachments.save_signature_report(connection, sha256, report, validated.evidence)

    def _read_facts(self, size_bytes: int, read: Callable[[], Iterator[bytes]]) -> PdfFacts:
        if size_bytes > MAX_PDF_BYTES:
            return PdfFacts(reasons=(SignatureReason.TOO_LARGE,))
        try:
            return self._reader.read(b"".join(read()))
        except (BodyMissingError, BodyCorruptError):
            return PdfFacts(reasons=(SignatureReason.UNAVAILABLE,))

    def validate(self, facts: PdfFacts, received_at: datetime | None = None) -> ValidatedPdf:
        """Validate a file's signers with the current trust material."""
        check_revocation = self.settings.attachments.check_revocation
        if check_revocation and facts.signatures:
            signers, carried = list_certificates(facts)
            fetch_ocsp_responses(
                self.trust, self.settings, signers, carried=carried, clock=self.clock
            )
        validator = PdfValidator(self.trust.get_material(), check_revocation=check_revocation)
        return validator.validate(facts, now=self.clock(), received_at=received_at)

    def record_report(
        self,
        row: attachments.DueSignatureCheck,
        stored: attachments.StoredSignatureReport,
        sealer: EntrySealer,
    ) -> None:
        """Give an attachment its report, and record that in the ledger."""
        now, report = self.clock(), stored.report
        retry_at = now + max(_FIRST_RETRY_DELAY, 3 * (now - row.accepted_at))
        retries = report.reason in _TEMPORARY_REASONS and retry_at < row.accepted_at + _RETRY_PERIOD
        entry = LedgerEntry(
            event=LedgerEvent.ATTACHMENT_CHECK,
            at=now,
            package_id=row.package_id,
            occurrence=f"{row.position} {stored.id.hex()}",
            prev=sealer.entry_id(LedgerEvent.SUBMISSION_ACCEPTANCE, row.package_id),
            reason=report.reason.value,
            facts={"result": report.status.value, "report": stored.id.hex()},
            body_sha256=row.package_sha256,
            parts=(row.sha256,),
        )
        with transaction(self.engine) as connection:
            if attachments.schedule_signature_check(
                connection, row, stored.id, retry_at if retries else None
            ):
                append_ledger_entries(connection, [sealer.seal(entry)])


def _add_signer_offices(connection: sa.Connection, report: SignatureReport) -> SignatureReport:
    """Annotate each signature in a report with the office that owns its certificate."""
    signatures = []
    for signature in report.signatures:
        office = None
        if signature.intact and signature.certificate_sha256 is not None:
            digest = bytes.fromhex(signature.certificate_sha256)
            office = attachments.find_seal_office(connection, digest, at=report.checked_at)
        changes = {"office": office, "office_seal": True} if office else {}
        signatures.append(msgspec.structs.replace(signature, **changes))
    return msgspec.structs.replace(report, signatures=tuple(signatures))
