"""Build the package for an outbox item, sign it, and save it durably.

A package is signed only once. Its bytes and the job are on disk before anything is sent, so that
after a crash the same bytes are sent, which the axis recognises as the same package.
"""

from __future__ import annotations

import hashlib
import logging
import mimetypes
import os
import shutil
from collections.abc import Mapping, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final
from uuid import uuid4

from msgspec.structs import replace

from adapters.agent.file_names import visible_name
from adapters.agent.folders import Places, keep, sync_folder
from adapters.agent.outbox import SENT_PACKAGE, Drop
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import Job, Source, StaffNote
from adapters.client.digests import measure
from adapters.client.errors import words
from axis.envelope.diagnosis import diagnose
from axis.envelope.form import AboutForm, Form, compose, parse_form
from axis.envelope.limits import Limits
from axis.envelope.package import parse
from axis.envelope.values import DocumentEnvelope
from axis.envelope.writer import encode
from axis.errors import AxisError, Fault, Lang
from axis.formats.bounded import SMALL_FILE_BYTES
from axis.trust.legacy import is_placeholder
from axis.trust.profile import ENVELOPE, HEADER, SIGNATURE
from axis.trust.sign import Signer, sign
from axis.trust.values import Shape

log = logging.getLogger(__name__)

#: Limits for parsing in the agent. The axis enforces its own limits later.
LIMITS: Final = Limits(package_bytes=256 * 1024 * 1024)
#: Maximum file size. The axis has the same limit unless its operator changes it.
MOST_BYTES: Final = 4 * 1024**3
#: Maximum total size of inline files, so that their base64 form fits the package size limit.
_MOST_INSIDE: Final = Limits().package_bytes * 2 // 3


def make_job(
    drop: Drop,
    settings: AgentSettings,
    places: Places,
    signer: Signer,
    *,
    now: datetime,
    office_name: str | None = None,
) -> Job:
    """Build and save the package for an outbox item, and return its send job.

    A permanently invalid item results in a job in the state ``refused``.

    Raises:
        AxisError: the package cannot be built now (fault OUTAGE), for example because the hardware
            token is missing.
        OSError: the disk is full or broken.
    """
    sources: list[Source] = []
    try:
        sources = [_source(path, places) for path in drop.paths]
        digests = {path: each.sha256 for path, each in zip(drop.paths, sources, strict=True)}
        package, parts = _package(drop, digests, settings, signer, now, office_name)
        document_id = document_id_of(package)
    except (OSError, MemoryError):
        raise
    except Exception as failure:
        error = failure if isinstance(failure, AxisError) else AxisError()
        if error.fault is Fault.OUTAGE:
            raise
        if error.fault is Fault.AXIS:  # a retry would fail in the same way
            log.exception("a drop cannot be made into a package", extra={"drop": drop.name})
        reason = told_of(error, settings.lang, _all_errors(drop, error))
        return Job(
            id=uuid4().hex,
            state="refused",
            name=drop.name,
            sources=tuple(sources),
            told=reason,
            made_at=now.isoformat(),
        )
    for part in parts:
        _keep_part(part, digests[part], places)
    return Job(
        id=uuid4().hex,
        name=drop.name,
        sources=tuple(sources),
        sha256=keep_package(package, places),
        parts=tuple(digests[part] for part in parts),
        made_at=now.isoformat(),
        document_id=document_id,
    )


def keep_package(package: bytes, places: Places) -> str:
    """Save a package durably under its SHA-256, and return the digest."""
    digest = hashlib.sha256(package).hexdigest()
    keep(places.bytes / digest, package)
    return digest


def signed_package(data: bytes, signer: Signer, *, apart: bool | None = None) -> bytes:
    """Sign a package with the office's key, unless it is already signed.

    Raises:
        AxisError: it is not a valid package, or cannot be signed now (fault OUTAGE).
    """
    found = parse(data, LIMITS, attachments_apart=apart)
    signatures = found.tree.iterfind(f"{ENVELOPE}/{HEADER}/{SIGNATURE}")
    return sign(data, signer) if all(map(is_placeholder, signatures)) else data


def document_id_of(package: bytes) -> str | None:
    """Return the document id to which later statuses refer, or None for a status."""
    envelope = parse(package, LIMITS, attachments_apart=True).envelope
    return str(envelope.document_id) if isinstance(envelope, DocumentEnvelope) else None


def told_of(error: AxisError, lang: Lang, more: Sequence[str] = ()) -> StaffNote:
    """Convert an error to a note for the office staff in their language."""
    text, hint = words(error, lang)
    return StaffNote(code=error.code, text=text, hint=hint, more=tuple(more))


def _package(
    item: Drop,
    digests: Mapping[Path, str],
    settings: AgentSettings,
    signer: Signer,
    now: datetime,
    office_name: str | None,
) -> tuple[bytes, list[Path]]:
    """Return the signed package of an outbox item and its detached attachments.

    Only the files that go inside the package are read into memory.
    """
    if item.package is not None:
        _check_size([item.package], LIMITS.package_bytes)
        data = _read(item.package)
        signed = signed_package(data, signer, apart=bool(item.others) or None)
        return signed, list(item.others)
    assert item.form is not None  # noqa: S101  a drop is a package or a form
    form = _form(item.form, settings)
    if form.type in {"recall", "update"} and not form.about:
        form = replace(form, about=[AboutForm(document_id=_earlier_document(item))])
    if form.type != "status" and not item.others:
        raise AxisError("agent.no-attachment", name=item.form.name)
    _check_size(item.others, MOST_BYTES)
    files = [
        (name, mimetypes.guess_type(name)[0], bytes.fromhex(digests[path]))
        for name, path in zip(_names(item.others), item.others, strict=True)
    ]
    sender_name = office_name if form.sender == settings.office else None
    envelope, ids = compose(form, files, now=now, sender_name=sender_name)
    detached = _apart(item.others, settings.apart_bytes)
    named = list(zip(ids, item.others, strict=True))
    inside = {content_id: _read(path) for content_id, path in named if path not in detached}
    package = encode(envelope, inside)
    if not detached:
        return sign(package, signer), []
    detached_digests = {
        content_id: bytes.fromhex(digests[path]) for content_id, path in named if path in detached
    }
    return sign(package, signer, Shape.MANIFEST, apart=detached_digests), detached


def _earlier_document(item: Drop) -> str:
    """Return the id of the earlier document whose folder was copied from ``sent``.

    Raises:
        AxisError: ``agent.no-earlier-document``: its package is not among the files.
    """
    for path in item.paths:
        if path.name == SENT_PACKAGE and (document_id := document_id_of(_read(path))):
            return document_id
    raise AxisError("agent.no-earlier-document", name=item.name)


def _apart(paths: Sequence[Path], max_inline_bytes: int) -> list[Path]:
    """Select the files to send as detached attachments.

    These are the files above the size threshold, and the largest remaining files if the total
    inline size would exceed its limit.
    """
    detached: list[Path] = []
    inline_bytes = 0
    for size, path in sorted((path.stat().st_size, path) for path in paths):
        inline_bytes += size
        if size > max_inline_bytes or inline_bytes > _MOST_INSIDE:
            detached.append(path)
    return detached


def _check_size(paths: Sequence[Path], max_bytes: int) -> None:
    """Check the number and size of files against the limits before reading them."""
    limits = Limits()
    if len(paths) > limits.attachments:
        expected = f"≤ {limits.attachments}"
        raise AxisError("attachment.too-many", expected=expected, got=len(paths))
    for path in paths:
        if path.stat().st_size > max_bytes:
            allowed, got = max_bytes // 1024**2, path.stat().st_size // 1024**2
            raise AxisError("agent.file-too-large", name=path.name, expected=allowed, got=got)


def _names(paths: Sequence[Path]) -> list[str]:
    """Return the attachment names, adding the folder name to duplicates.

    Raises:
        AxisError: ``agent.name-too-long``, with the length in characters so that staff can count
            it.
    """
    names: list[str] = []
    for path in paths:
        name = visible_name(path.name)
        if name in names:
            name = visible_name(f"{path.parent.name} - {path.name}")
        names.append(name)
        max_bytes = Limits().attachment_name_bytes
        if len(name.encode()) > max_bytes:
            fits = len(name.encode()[:max_bytes].decode("utf-8", "ignore"))
            raise AxisError("agent.name-too-long", name=name, got=len(name), expected=fits)
    return names


def _form(path: Path, settings: AgentSettings) -> Form:
    """Read a form file, using this office as the default sender."""
    _check_size([path], SMALL_FILE_BYTES)
    return parse_form(_read(path), {}, source=path.name, defaults={"sender": settings.office})


def _all_errors(item: Drop, error: AxisError) -> list[str]:
    """Return the package's other errors, so that all can be corrected at once."""
    if item.package is None or error.code == "agent.file-too-large":
        return []
    try:
        found = diagnose(item.package.read_bytes(), LIMITS)
    except (OSError, AxisError):
        return []
    return [
        f"{refusal.text('vi')} → {refusal.hint('vi')}"
        for refusal in found
        if refusal != error.refusal
    ]


def _source(path: Path, places: Places) -> Source:
    try:
        digest = measure(path).sha256.hex()
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("agent.unreadable", name=path.name, reason=reason) from error
    return Source(path=str(path.relative_to(places.home)), sha256=digest)


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        reason = error.strerror or "unreadable"
        raise AxisError("agent.unreadable", name=path.name, reason=reason) from error


def _keep_part(path: Path, sha256: str, places: Places) -> None:
    """Copy a detached attachment to the spool so that it survives until it is sent."""
    target = places.bytes / sha256
    if target.exists():
        return
    temporary = target.with_suffix(".part")
    try:
        shutil.copyfile(path, temporary)
        with temporary.open("rb+") as file:
            os.fsync(file.fileno())
        if measure(temporary).sha256.hex() != sha256:  # it changed after it was signed
            raise AxisError("agent.incomplete", name=path.name)
        temporary.replace(target)
    finally:
        temporary.unlink(missing_ok=True)  # free the space if the disk is full
    sync_folder(target.parent)
