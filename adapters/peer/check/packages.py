"""Build the test packages of ``axis peer check``, and recognise them when they come back.

The subject of a test package is a fixed warning and a mark. The mark is authenticated with the
installation's salt key and names the sender, so nobody else can make a package pass for a test.
"""

from __future__ import annotations

import hmac
import re
import secrets
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.directory.national_list import get_code_key
from axis.envelope.composing import FileToAttach, compose_package
from axis.envelope.form import DocumentReferenceForm, PackageForm
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.peers.trial_document import TEST_WARNING

WARNING: Final = TEST_WARNING
#: No test package is larger, even after it has been rebuilt.
MAX_CHECK_BYTES: Final = 256 * 1024
CHECK_LIMITS: Final = PackageLimits(package_bytes=MAX_CHECK_BYTES)
_PREFIX: Final = "axis-peer-check"
_SUBJECT_PATTERN: Final = re.compile(
    rf"{re.escape(WARNING)} {_PREFIX}:(?P<run>[0-9A-F]{{8}}):(?P<number>[0-9]{{1,3}})"
    r":(?P<until>[0-9]{1,11}):(?P<tag>[0-9a-f]{32})"
)


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckMark:
    """The identity of a test package."""

    run: str
    number: int
    until: datetime  #: from this time on, the command no longer waits for the package


def may_be_check_package(body: bytes) -> bool:
    """Return whether :func:`read_check_mark` is worth calling. This needs no key and no parsing."""
    return len(body) <= MAX_CHECK_BYTES and _PREFIX.encode() in body


def read_check_mark(body: bytes, sealer: EntrySealer) -> CheckMark | None:
    """Return the mark of a test package of this installation, or None for any other bytes."""
    try:
        envelope = parse_package(body, CHECK_LIMITS, lean=True).envelope
    except AxisError:
        return None
    match envelope:
        case DocumentEnvelope(subject=text) | StatusEnvelope(description=text):
            found = _SUBJECT_PATTERN.fullmatch(text or "")
        case _:
            return None
    if found is None:
        return None
    until = datetime.fromtimestamp(int(found["until"]), UTC)
    mark = CheckMark(run=found["run"], number=int(found["number"]), until=until)
    tag = _compute_tag(sealer, mark, envelope.sender.organ_id)
    return mark if hmac.compare_digest(tag, found["tag"]) else None


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckPackageBuilder:
    """Builds the unsigned packages of one run."""

    sealer: EntrySealer
    now: datetime
    until: datetime
    run: str = field(default_factory=lambda: secrets.token_hex(4).upper())

    @property
    def notation(self) -> str:
        """The notation that all documents of the run have."""
        return f"THU-{self.run}"

    def build_document(self, number: int, sender: str, recipients: Sequence[str]) -> bytes:
        """Return a document with one small attachment."""
        form = PackageForm(
            sender=sender,
            recipients=list(recipients),
            number=str(number),
            notation=self.notation,
            subject=self.format_subject(number, sender),
            signer="Thử kết nối",
            place="Thử kết nối",
        )
        file = FileToAttach("thu-ket-noi.txt", WARNING.encode())
        return compose_package(form, [file], CHECK_LIMITS, now=self.now)

    def build_status(self, number: int, sender: str, *, about: tuple[str, int]) -> bytes:
        """Return the status "arrived" for the document with a sender and a number."""
        day, code = (
            f"{self.now.astimezone(VIETNAM_TIMEZONE):%Y/%m/%d}",
            f"{about[1]}/{self.notation}",
        )
        reference = DocumentReferenceForm(
            organ_id=about[0],
            code=code,
            promulgation_date=day,
            document_id=f"{about[0]},{day},{code}",
        )
        form = PackageForm(
            sender=sender,
            type="status",
            status_code="01",
            about=[reference],
            description=self.format_subject(number, sender),
        )
        return compose_package(form, [], CHECK_LIMITS, now=self.now)

    def format_subject(self, number: int, sender: str) -> str:
        """Return the warning with the mark of one package."""
        mark = CheckMark(run=self.run, number=number, until=self.until)
        return f"{WARNING} {_format_mark(mark)}:{_compute_tag(self.sealer, mark, sender)}"


def _format_mark(mark: CheckMark) -> str:
    return f"{_PREFIX}:{mark.run}:{mark.number}:{int(mark.until.timestamp())}"


def _compute_tag(sealer: EntrySealer, mark: CheckMark, sender: str) -> str:
    return sealer.digest(f"{_format_mark(mark)}:{get_code_key(sender)}".encode(), size=16).hex()
