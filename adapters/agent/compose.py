"""Builds the package for a dropped file or form, signs it, and saves it durably.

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

#: Limits for reading here; the axis enforces its own limits later.
LIMITS: Final = Limits(package_bytes=256 * 1024 * 1024)
#: The largest file; the axis's own limit is the same unless its operator changes it.
MOST_BYTES: Final = 4 * 1024**3
#: All files inside a package, so that in base64 they stay below the axis's limit of a package.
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
    """Return the job for a drop, with its package on disk; a permanently invalid one is refused.

    Raises:
        AxisError: it cannot be made now (fault OUTAGE), for example without the key token.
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
        if error.fault is Fault.AXIS:  # trying again would give the same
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
    """Return the package signed by the office; an already signed one is unchanged.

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
    """Return the reason of a refusal in the staff's language."""
    text, hint = words(error, lang)
    return StaffNote(code=error.code, text=text, hint=hint, more=tuple(more))


def _package(
    drop: Drop,
    digests: Mapping[Path, str],
    settings: AgentSettings,
    signer: Signer,
    now: datetime,
    office_name: str | None,
) -> tuple[bytes, list[Path]]:
    """Return the signed package, and the files that are sent separately.

    Only what goes into the package is read into memory.
    """
    if drop.package is not None:
        _check_size([drop.package], LIMITS.package_bytes)
        data = _read(drop.package)
        signed = signed_package(data, signer, apart=bool(drop.others) or None)
        return signed, list(drop.others)
    assert drop.form is not None  # noqa: S101  a drop is a package or a form
    form = _form(drop.form, settings)
    if form.type in {"recall", "update"} and not form.about:
        form = replace(form, about=[AboutForm(document_id=_earlier_document(drop))])
    if form.type != "status" and not drop.others:
        raise AxisError("agent.no-attachment", name=drop.form.name)
    _check_size(drop.others, MOST_BYTES)
    files = [
        (name, mimetypes.guess_type(name)[0], bytes.fromhex(digests[path]))
        for name, path in zip(_names(drop.others), drop.others, strict=True)
    ]
    sender_name = office_name if form.sender == settings.office else None
    envelope, ids = compose(form, files, now=now, sender_name=sender_name)
    apart = _apart(drop.others, settings.apart_bytes)
    named = list(zip(ids, drop.others, strict=True))
    inside = {content_id: _read(path) for content_id, path in named if path not in apart}
    package = encode(envelope, inside)
    if not apart:
        return sign(package, signer), []
    signed_apart = {
        content_id: bytes.fromhex(digests[path]) for content_id, path in named if path in apart
    }
    return sign(package, signer, Shape.MANIFEST, apart=signed_apart), apart


def _earlier_document(drop: Drop) -> str:
    """Return the id of the document whose folder came back from ``sent``.

    Raises:
        AxisError: ``agent.no-earlier-document``: its package is not among the files.
    """
    for path in drop.paths:
        if path.name == SENT_PACKAGE and (document_id := document_id_of(_read(path))):
            return document_id
    raise AxisError("agent.no-earlier-document", name=drop.name)


def _apart(paths: Sequence[Path], most: int) -> list[Path]:
    """Return the files over ``most`` bytes, and the largest of the others if all are too much."""
    apart: list[Path] = []
    inside = 0
    for size, path in sorted((path.stat().st_size, path) for path in paths):
        inside += size
        if size > most or inside > _MOST_INSIDE:
            apart.append(path)
    return apart


def _check_size(paths: Sequence[Path], most_bytes: int) -> None:
    """Refuse what the axis would not take, before it is read into memory."""
    limits = Limits()
    if len(paths) > limits.attachments:
        most = f"≤ {limits.attachments}"
        raise AxisError("attachment.too-many", expected=most, got=len(paths))
    for path in paths:
        if path.stat().st_size > most_bytes:
            allowed, got = most_bytes // 1024**2, path.stat().st_size // 1024**2
            raise AxisError("agent.file-too-large", name=path.name, expected=allowed, got=got)


def _names(paths: Sequence[Path]) -> list[str]:
    """Return the attachments' names; two of one name are told apart by their folders.

    Raises:
        AxisError: ``agent.name-too-long``: with the number of letters, which staff can count.
    """
    names: list[str] = []
    for path in paths:
        name = visible_name(path.name)
        if name in names:
            name = visible_name(f"{path.parent.name} - {path.name}")
        names.append(name)
        most = Limits().attachment_name_bytes
        if len(name.encode()) > most:
            fits = len(name.encode()[:most].decode("utf-8", "ignore"))
            raise AxisError("agent.name-too-long", name=name, got=len(name), expected=fits)
    return names


def _form(path: Path, settings: AgentSettings) -> Form:
    """Read a form; the default sender is the office."""
    _check_size([path], SMALL_FILE_BYTES)
    return parse_form(_read(path), {}, source=path.name, defaults={"sender": settings.office})


def _all_errors(drop: Drop, error: AxisError) -> list[str]:
    """Return the package's other errors, so that all can be corrected at once."""
    if drop.package is None or error.code == "agent.file-too-large":
        return []
    try:
        found = diagnose(drop.package.read_bytes(), LIMITS)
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
    """Copy a separate attachment, so that it cannot be removed while it is being sent."""
    target = places.bytes / sha256
    if target.exists():
        return
    part = target.with_suffix(".part")
    try:
        shutil.copyfile(path, part)
        with part.open("rb+") as file:
            os.fsync(file.fileno())
        if measure(part).sha256.hex() != sha256:  # it changed after it was signed
            raise AxisError("agent.incomplete", name=path.name)
        part.replace(target)
    finally:
        part.unlink(missing_ok=True)  # a full disk gets its room back
    sync_folder(target.parent)
