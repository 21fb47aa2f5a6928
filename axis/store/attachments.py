"""Store the attachments of accepted packages, their signature reports and blocked files."""

from __future__ import annotations

import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.envelope.findings import AttachmentFinding, FindingCode, ScreenedAttachment
from axis.store.bulk import InsertBatch, build_upsert, get_postgres_types
from axis.store.directory import build_valid_at_filter
from axis.store.tables.attachments import (
    ARCHIVE_MEMBER,
    ATTACHMENT_UPGRADE,
    BLOCKED_FILE,
    PACKAGE_ATTACHMENT,
    SIGNATURE_EVIDENCE,
    SIGNATURE_REPORT,
)
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import OFFICE_CODE
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX
from axis.store.tables.trust import CERTIFICATE_BINDING
from axis.store.trust_version import increment_registry_version
from axis.structs import prepare_struct_type
from axis.trust.attachments import PENDING_STATUS, AttachmentReport
from axis.trust.pdf.values import SignatureReport

_INSERT_COLUMNS: Final = (
    *("package_id", "position", "content_id", "name", "digest", "size_bytes"),
    *("finding", "finding_detail", "quarantined", "check_due_at"),
)
#: During a rolling upgrade, relays of the earlier version still record packages.
_UPGRADE_PERIOD: Final = timedelta(days=7)
_BATCH_SIZE: Final = 5000
_ATTACHMENT_COLUMNS: Final = PACKAGE_ATTACHMENT.c


@dataclass(frozen=True, slots=True, kw_only=True)
class DueSignatureCheck:
    """A PDF attachment whose signatures are due to be checked."""

    package_id: UUID
    package_sha256: bytes
    accepted_at: datetime
    position: int
    content_id: str
    sha256: bytes
    size_bytes: int
    report_id: bytes | None


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredSignatureReport:
    """A stored signature report, identified by the SHA-256 digest of its JSON encoding."""

    id: bytes
    report: SignatureReport


@dataclass(frozen=True, slots=True, kw_only=True)
class FileBlock:
    """An operator's decision to quarantine every package that contains a particular file."""

    sha256: bytes
    at: datetime
    who: str
    why: str


def build_attachment_rows(
    packages: Iterable[tuple[UUID, datetime, Sequence[ScreenedAttachment]]],
) -> InsertBatch:
    """Build the attachment table rows for accepted packages."""
    rows = [
        (
            *(package_id, position, item.content_id, item.name, item.sha256, item.size_bytes),
            *((item.finding.code.value, item.finding.detail) if item.finding else (None, None)),
            *(item.quarantined, at if item.is_pdf else None),
        )
        for package_id, at, attachments in packages
        for position, item in enumerate(attachments)
    ]
    return InsertBatch(
        PACKAGE_ATTACHMENT.name, get_postgres_types(PACKAGE_ATTACHMENT, _INSERT_COLUMNS), rows
    )


def insert_attachments(connection: sa.Connection, new: InsertBatch) -> None:
    """Insert the rows built by :func:`build_attachment_rows`."""
    if new.rows:
        rows = [dict(zip(_INSERT_COLUMNS, row, strict=True)) for row in new.rows]
        connection.execute(sa.insert(PACKAGE_ATTACHMENT), rows)


def insert_archive_members(
    connection: sa.Connection, attachments: Iterable[ScreenedAttachment]
) -> None:
    """Record the digests of the files inside archive attachments."""
    pairs = sorted({(member, item.sha256) for item in attachments for member in item.members})
    if pairs:
        rows = [{"digest": member, "archive_digest": archive} for member, archive in pairs]
        connection.execute(build_upsert(connection, ARCHIVE_MEMBER).on_conflict_do_nothing(), rows)


def select_attachment_reports(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, list[AttachmentReport]]:
    """Return the attachments of the given packages with their current check results."""
    query = (
        sa.select(PACKAGE_ATTACHMENT, SIGNATURE_REPORT.c.report)
        .outerjoin(SIGNATURE_REPORT, SIGNATURE_REPORT.c.id == _ATTACHMENT_COLUMNS.report_id)
        .where(_ATTACHMENT_COLUMNS.package_id.in_(package_ids))
        .order_by(_ATTACHMENT_COLUMNS.package_id, _ATTACHMENT_COLUMNS.position)
    )
    found = defaultdict(list)
    for row in connection.execute(query):
        finding = row.finding and AttachmentFinding(FindingCode(row.finding), row.finding_detail)
        listed = AttachmentReport(
            content_id=row.content_id,
            name=row.name,
            sha256=row.digest.hex(),
            size_bytes=row.size_bytes,
            status=PENDING_STATUS if row.check_due_at else None,
        )
        found[row.package_id].append(listed.with_results(_decode_report(row.report), finding))
    return dict(found)


def filter_quarantined_packages(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> set[UUID]:
    """Return those of the given packages that have a quarantined attachment."""
    c = _ATTACHMENT_COLUMNS
    query = sa.select(c.package_id).where(c.package_id.in_(package_ids), c.quarantined)
    return set(connection.scalars(query)) if package_ids else set()


def select_findings(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[tuple[UUID, str, AttachmentFinding]]:
    """Return the package, name and finding of each attachment that has one, or that is blocked."""
    c = _ATTACHMENT_COLUMNS
    members = sa.select(ARCHIVE_MEMBER.c.digest).where(ARCHIVE_MEMBER.c.archive_digest == c.digest)
    block = BLOCKED_FILE.c.digest
    is_blocked = sa.exists().where(
        sa.or_(block == c.digest, block.in_(members.correlate(PACKAGE_ATTACHMENT)))
    )
    code = sa.case((is_blocked, FindingCode.BLOCKED.value), else_=c.finding)
    query = sa.select(c.package_id, c.name, code, c.finding_detail).where(
        c.package_id.in_(package_ids), code.is_not(None)
    )
    return [
        (package_id, name or "", AttachmentFinding(FindingCode(finding), detail or ""))
        for package_id, name, finding, detail in connection.execute(query)
    ]


def filter_quarantined(connection: sa.Connection, delivery_ids: Collection[UUID]) -> list[UUID]:
    """Filter deliveries to those whose package has a quarantined attachment."""
    ids = list(delivery_ids)
    has_one = sa.exists().where(
        _ATTACHMENT_COLUMNS.package_id == DELIVERY.c.package_id, _ATTACHMENT_COLUMNS.quarantined
    )
    return [
        delivery_id
        for start in range(0, len(ids), _BATCH_SIZE)
        for delivery_id in connection.scalars(
            sa.select(DELIVERY.c.id).where(
                DELIVERY.c.id.in_(ids[start : start + _BATCH_SIZE]), has_one
            )
        )
    ]


def find_upgrade_time(connection: sa.Connection) -> datetime | None:
    """Return when attachment inspection was introduced by an upgrade.

    Return None if this installation has always inspected attachments.
    """
    query: sa.Select[datetime] = sa.select(ATTACHMENT_UPGRADE.c.at)
    return connection.scalar(query)


# --- signature reports ---------------------------------------------------------------------------


def find_due_signature_check(
    connection: sa.Connection, *, now: datetime
) -> DueSignatureCheck | None:
    """Return the attachment whose signature check is most overdue."""
    due_at = _ATTACHMENT_COLUMNS.check_due_at
    query = _select_checks().where(due_at.is_not(None), due_at <= now).order_by(due_at).limit(1)
    row = connection.execute(query).first()
    return None if row is None else DueSignatureCheck(**row._asdict())


def list_next_checked_copies(
    connection: sa.Connection, *, after: bytes, since: datetime | None
) -> list[DueSignatureCheck]:
    """Return all attachments with a report of the next file by digest, oldest first.

    With ``since``, files that have not been sent since then are skipped.
    """
    c = _ATTACHMENT_COLUMNS
    checked = _select_checks().where(c.report_id.is_not(None))
    following = checked.with_only_columns(c.digest).order_by(c.digest).limit(1)
    following = following.where(c.digest > after) if after else following
    digest = connection.scalar(
        following.where(PACKAGE.c.decided_at >= since) if since else following
    )
    rows = connection.execute(checked.where(c.digest == digest).order_by(PACKAGE.c.decided_at))
    return [DueSignatureCheck(**row._asdict()) for row in rows]


def _select_checks() -> sa.Select[Any]:
    c = _ATTACHMENT_COLUMNS
    return sa.select(
        *(c.package_id, c.position, c.content_id, c.size_bytes, c.report_id),
        c.digest.label("sha256"),
        PACKAGE.c.digest.label("package_sha256"),
        PACKAGE.c.decided_at.label("accepted_at"),
    ).join(PACKAGE, PACKAGE.c.id == c.package_id)


def find_signature_reports(
    connection: sa.Connection, ids: Collection[bytes]
) -> dict[bytes, SignatureReport]:
    """Return signature reports by their ids."""
    c = SIGNATURE_REPORT.c
    rows = connection.execute(sa.select(c.id, c.report).where(c.id.in_(ids)))
    return {key: report for key, encoded in rows if (report := _decode_report(encoded))}


def schedule_signature_check(
    connection: sa.Connection,
    check: DueSignatureCheck,
    report_id: bytes | None,
    due_at: datetime | None,
) -> bool:
    """Save an attachment's signature report ID and schedule its next check.

    Return whether the report changed.
    """
    result = connection.execute(
        sa.update(PACKAGE_ATTACHMENT)
        .where(
            _ATTACHMENT_COLUMNS.package_id == check.package_id,
            _ATTACHMENT_COLUMNS.position == check.position,
        )
        .where(_ATTACHMENT_COLUMNS.report_id.is_not_distinct_from(check.report_id))
        .values(report_id=report_id, check_due_at=due_at)
    )
    return bool(result.rowcount) and report_id != check.report_id


def find_latest_signature_report(
    connection: sa.Connection, sha256: bytes
) -> StoredSignatureReport | None:
    """Return the latest signature report for a file."""
    row = connection.execute(
        sa.select(SIGNATURE_REPORT.c.id, SIGNATURE_REPORT.c.report)
        .where(SIGNATURE_REPORT.c.digest == sha256)
        .order_by(SIGNATURE_REPORT.c.checked_at.desc())
        .limit(1)
    ).first()
    if row is None:
        return None
    return StoredSignatureReport(
        id=row.id, report=msgspec.json.decode(row.report, type=prepare_struct_type(SignatureReport))
    )


def save_signature_report(
    connection: sa.Connection,
    sha256: bytes,
    report: SignatureReport,
    evidence: Mapping[str, tuple[str, bytes]],
) -> StoredSignatureReport:
    """Save a signature report for a file, with any new certificates and CRLs that it uses."""
    encoded = msgspec.json.encode({"sha256": sha256.hex(), **msgspec.structs.asdict(report)})
    report_id = hashlib.sha256(encoded).digest()
    connection.execute(
        build_upsert(connection, SIGNATURE_REPORT)
        .values(id=report_id, digest=sha256, report=encoded)
        .values(checked_at=report.checked_at, status=report.status.value)
        .on_conflict_do_nothing()
    )
    wanted = {bytes.fromhex(digest): value for digest, value in evidence.items()}
    key = SIGNATURE_EVIDENCE.c.digest
    stored = set(connection.scalars(sa.select(key).where(key.in_(wanted))))
    for digest in sorted(wanted.keys() - stored):
        kind, der = wanted[digest]
        new = build_upsert(connection, SIGNATURE_EVIDENCE).values(digest=digest, kind=kind, der=der)
        connection.execute(new.on_conflict_do_nothing())
    return StoredSignatureReport(id=report_id, report=report)


def read_report_files(connection: sa.Connection, report_ids: Collection[bytes]) -> dict[str, bytes]:
    """Return signature reports and their evidence as files, each named by its SHA-256 digest."""
    files: dict[str, bytes] = {}
    used: set[bytes] = set()
    query = sa.select(SIGNATURE_REPORT).where(SIGNATURE_REPORT.c.id.in_(report_ids))
    for row in connection.execute(query.order_by(SIGNATURE_REPORT.c.checked_at)):
        files[f"{row.id.hex()}.json"] = row.report
        used.update(map(bytes.fromhex, msgspec.json.decode(row.report)["evidence"]))
    query = sa.select(SIGNATURE_EVIDENCE).where(SIGNATURE_EVIDENCE.c.digest.in_(used))
    for row in connection.execute(query.order_by(SIGNATURE_EVIDENCE.c.digest)):
        files[f"{row.digest.hex()}.{row.kind}"] = row.der
    return files


def find_seal_office(connection: sa.Connection, certificate: bytes, *, at: datetime) -> str | None:
    """Return the code of the office for which a certificate was last registered."""
    binding = CERTIFICATE_BINDING.c
    code: str | None = connection.scalar(
        sa.select(OFFICE_CODE.c.code)
        .join(CERTIFICATE_BINDING, binding.office_id == OFFICE_CODE.c.office_id)
        .where(binding.certificate_sha256 == certificate, build_valid_at_filter(OFFICE_CODE, at))
        .where(sa.or_(binding.valid_to.is_(None), binding.valid_to > at))
        .order_by(binding.valid_from.desc(), OFFICE_CODE.c.id)
        .limit(1)
    )
    return code


def count_signature_statuses(
    connection: sa.Connection, *, begin: datetime, end: datetime
) -> list[tuple[str, str, int]]:
    """Count the PDF files accepted in a period, by sending office and signature status."""
    status = sa.func.coalesce(SIGNATURE_REPORT.c.status, sa.literal_column(f"'{PENDING_STATUS}'"))
    query = (
        sa.select(PACKAGE.c.sender_office, status, sa.func.count())
        .join(PACKAGE_ATTACHMENT, _ATTACHMENT_COLUMNS.package_id == PACKAGE.c.id)
        .outerjoin(SIGNATURE_REPORT, SIGNATURE_REPORT.c.id == _ATTACHMENT_COLUMNS.report_id)
        .where(PACKAGE.c.decided_at >= begin, PACKAGE.c.decided_at < end)
        .where(
            sa.or_(
                _ATTACHMENT_COLUMNS.report_id.is_not(None),
                _ATTACHMENT_COLUMNS.check_due_at.is_not(None),
            )
        )
        .group_by(PACKAGE.c.sender_office, status)
    )
    return [(office, name, count) for office, name, count in connection.execute(query)]


def find_oldest_check_due_time(connection: sa.Connection) -> datetime | None:
    """Return the earliest due time among the scheduled attachment checks."""
    due = _ATTACHMENT_COLUMNS.check_due_at
    query: sa.Select[datetime] = sa.select(due).where(due.is_not(None)).order_by(due)
    return connection.scalar(query.limit(1))


def _decode_report(encoded: bytes | None) -> SignatureReport | None:
    return (
        None
        if encoded is None
        else msgspec.json.decode(encoded, type=prepare_struct_type(SignatureReport))
    )


# --- blocked files -------------------------------------------------------------------------------


def save_file_block(connection: sa.Connection, block: FileBlock) -> None:
    """Add a file to the blocklist and make the relays reload the list."""
    increment_registry_version(connection)
    values = {"at": block.at, "who": block.who, "why": block.why}
    new = build_upsert(connection, BLOCKED_FILE).values(digest=block.sha256, **values)
    connection.execute(new.on_conflict_do_update(index_elements=["digest"], set_=values))


def delete_file_block(connection: sa.Connection, sha256: bytes) -> bool:
    """Remove a file from the blocklist and return whether it was blocked."""
    increment_registry_version(connection)
    delete = sa.delete(BLOCKED_FILE).where(BLOCKED_FILE.c.digest == sha256)
    return bool(connection.execute(delete).rowcount)


def list_file_blocks(
    connection: sa.Connection, *, since: datetime | None = None
) -> list[FileBlock]:
    """Return the blocked files, oldest first."""
    query = sa.select(BLOCKED_FILE).order_by(BLOCKED_FILE.c.at)
    if since is not None:
        query = query.where(BLOCKED_FILE.c.at >= since)
    return [
        FileBlock(sha256=row.digest, at=row.at, who=row.who, why=row.why)
        for row in connection.execute(query)
    ]


def find_packages_with_file(connection: sa.Connection, sha256: bytes) -> set[UUID]:
    """Return the IDs of packages that contain a given file, directly or in a ZIP archive."""
    return set(
        connection.scalars(
            sa.select(_ATTACHMENT_COLUMNS.package_id).where(_build_file_filter(sha256))
        )
    )


def mark_attachments_blocked(connection: sa.Connection, sha256: bytes, *, again: bool) -> set[UUID]:
    """Block the attachments that contain a given file and return their package IDs.

    Without ``again``, attachments that are already marked are left out.
    """
    code = FindingCode.BLOCKED.value
    update = sa.update(PACKAGE_ATTACHMENT).where(_build_file_filter(sha256))
    if not again:
        update = update.where(_ATTACHMENT_COLUMNS.finding.is_distinct_from(code))
    update = update.values(finding=code, finding_detail="", quarantined=True)
    return set(connection.scalars(update.returning(_ATTACHMENT_COLUMNS.package_id)))


def find_legacy_packages_with_file(connection: sa.Connection, sha256: bytes) -> dict[UUID, int]:
    """Find a file in the packages that predate attachment inspection, and return its positions.

    Only their ledger entries name their attachments, so this reads the whole ledger.
    """
    upgraded_at = find_upgrade_time(connection)
    if upgraded_at is None:
        return {}
    name, found = f"sha256:{sha256.hex()}", {}
    for table in (LEDGER_INBOX, LEDGER_ENTRY):  # in the order in which entries move
        query = (
            sa.select(table.c.package_id, table.c.opening)
            .join(PACKAGE, PACKAGE.c.id == table.c.package_id)
            .where(
                table.c.delivery_id.is_(None),
                _build_substring_filter(connection, table.c.opening, name),
            )
            .where(PACKAGE.c.accepted, PACKAGE.c.decided_at < upgraded_at + _UPGRADE_PERIOD)
            .where(
                ~sa.exists().where(
                    _ATTACHMENT_COLUMNS.package_id == PACKAGE.c.id,
                    _ATTACHMENT_COLUMNS.digest == sha256,
                )
            )
        )
        for package_id, opening in connection.execute(query):
            digests = msgspec.json.decode(opening).get("parts", "").split(",")
            if name in digests:
                found[package_id] = digests.index(name)
    return found


def index_legacy_packages(
    connection: sa.Connection, sha256: bytes, positions: Mapping[UUID, int]
) -> None:
    """Add attachment rows for the packages found by :func:`find_legacy_packages_with_file`."""
    rows = [
        {"package_id": package_id, "position": position, "content_id": sha256.hex()[:12]}
        for package_id, position in positions.items()
    ]
    if rows:
        new = build_upsert(connection, PACKAGE_ATTACHMENT).values(digest=sha256, quarantined=False)
        connection.execute(new.on_conflict_do_nothing(), rows)


def _build_file_filter(sha256: bytes) -> sa.ColumnElement[bool]:
    archives = sa.select(ARCHIVE_MEMBER.c.archive_digest).where(ARCHIVE_MEMBER.c.digest == sha256)
    itself = sa.select(sa.literal(sha256, sa.LargeBinary))
    return _ATTACHMENT_COLUMNS.digest.in_(sa.union_all(archives, itself))


def _build_substring_filter(
    connection: sa.Connection, column: Any, text: str
) -> sa.ColumnElement[bool]:
    wanted = sa.literal(text.encode(), sa.LargeBinary)
    if connection.dialect.name == "sqlite":
        return sa.func.instr(column, wanted) > 0
    return sa.func.pg_catalog.position(column, wanted) > 0
