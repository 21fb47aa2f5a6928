"""Decide for each admitted package whether its attachments may be delivered."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from typing import IO

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.national import check_national_attachments
from axis.delivery.admission.signer import AdmittedAttachment
from axis.delivery.transport.quarantine import QuarantinePolicy
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.library_damage import is_damaged_by_library
from axis.envelope.screening import TAIL_BYTES, AttachmentScreener
from axis.envelope.values import Attachment
from axis.errors import AxisError
from axis.services.attachments.inspection.clamd import ClamdScanner
from axis.services.attachments.inspection.contents import AttachmentContents
from axis.services.attachments.inspection.signatures import SignatureChecker


class AttachmentGuard:
    """An inspector for attachment checks that need stored content or a malware scanner."""

    def __init__(self, checker: SignatureChecker) -> None:
        self._checker = checker
        self._bodies = checker.bodies
        self._settings = settings = checker.settings.attachments
        self._scanner = None
        if settings.clamd:
            self._scanner = ClamdScanner(settings.clamd, timeout_s=settings.clamd_timeout_s)

    def choose_policy(self, blocked: frozenset[bytes], *, is_upgraded: bool) -> QuarantinePolicy:
        """Build the quarantine policy from the settings and the list of blocked files."""
        quarantines = self._settings.quarantines_executables(is_upgraded=is_upgraded)
        return QuarantinePolicy(quarantines_executables=quarantines, blocked=blocked)

    def inspect(
        self,
        admission: AdmissionResult,
        read_body: Callable[[], bytes],
        system_id: str,
        policy: QuarantinePolicy,
    ) -> AdmissionResult:
        """Inspect an accepted package's attachments and return the updated admission result.

        Raises:
            AxisError: ``attachment.signature-rejected``: the settings refuse one of its PDF files.
            AxisError: ``peer.attachment-at-risk``: the national axis would damage a detached file.
            AxisError: with fault OUTAGE, if the scanner or the body store is unavailable.
        """
        if not self._needs_inspection(admission, policy):
            return admission
        damaged = (
            part.name or part.content_id
            for part in admission.parts
            if is_damaged_by_library(
                part.name, part.content_type, partial(self._open_attachment, part)
            )
        )
        routes = (*admission.routes, *admission.added)
        check_national_attachments(admission.envelope, routes, damaged)
        detached = {part.content_id for part in admission.parts}
        contents = AttachmentContents(self._bodies, read_body, detached)
        attachments = []
        for screened in (*admission.attachments, *map(self._screen_detached, admission.parts)):
            read = partial(contents.stream, screened.content_id, screened.sha256)
            if screened.is_pdf and self._settings.reject:
                self._enforce_signatures(screened, read, system_id)
            scanned = self._scanner.scan(read()) if self._scanner is not None else None
            attachments.append(policy.apply(screened, scanned))
        screened_all = tuple(attachments)
        if screened_all == admission.attachments:
            return admission
        return replace(admission, attachments=screened_all)

    def _needs_inspection(self, admission: AdmissionResult, policy: QuarantinePolicy) -> bool:
        """Return whether a package's attachments need further inspection."""
        if admission.parts or self._scanner is not None or self._settings.reject:
            return True
        return any(policy.apply(item) is not item for item in admission.attachments)

    def _screen_detached(self, part: AdmittedAttachment) -> ScreenedAttachment:
        head = b""
        for piece in self._bodies.stream(part.sha256):
            head += piece[: FILE_HEAD_BYTES - len(head)]
            if len(head) == FILE_HEAD_BYTES:
                break
        attachment = Attachment(
            content_id=part.content_id, sha256=part.sha256, size_bytes=part.size_bytes
        )
        tail = self._bodies.stream(part.sha256, start=max(0, part.size_bytes - TAIL_BYTES))
        return AttachmentScreener(part.size_bytes).screen(
            attachment, part.name, head, partial(self._open_attachment, part), tail
        )

    @contextmanager
    def _open_attachment(self, part: AdmittedAttachment) -> Iterator[IO[bytes]]:
        with self._bodies.as_file(part.sha256) as path, path.open("rb") as file:
            yield file

    def _enforce_signatures(
        self, screened: ScreenedAttachment, read: Callable[[], Iterator[bytes]], system_id: str
    ) -> None:
        if self._settings.reject_systems and system_id not in self._settings.reject_systems:
            return
        report = self._checker.obtain_report(screened.sha256, screened.size_bytes, read).report
        if report.status.value in self._settings.reject:
            raise AxisError(
                "attachment.signature-rejected",
                name=screened.label,
                status=report.status.value,
                reason=report.reason.value,
            )
