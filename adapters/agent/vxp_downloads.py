"""Inline a package's detached attachments for a local eOffice system.

VXP clients can receive attachments only inside the file; see :mod:`axis.envelope.inlining`.
The attachments are listed from the package, because a delivery's record in the spool may omit
them, for example if it arrived while the VXP API was disabled.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from adapters.agent.folders import AgentFolders
from adapters.agent.spool import SpooledDelivery
from adapters.agent.spool_files import describe_attachments, restore_delivery_file
from adapters.client.exchange import UploadSource
from adapters.client.files import iter_file_chunks
from adapters.client.trust import CLIENT_PARSE_LIMITS
from adapters.vxp.errors import check_inlined_size
from axis.envelope.inlining import (
    build_attachment_prefix,
    compute_base64_length,
    encode_base64_chunks,
    find_insertion_point,
    get_attachment_suffix,
)
from axis.envelope.types.registry import load_bundled_types
from axis.envelope.values import ManifestReference
from axis.errors import AxisError
from axis.trust.inspection.inspect import inspect_package


def prepare_download(
    delivery: SpooledDelivery, places: AgentFolders, *, limit: int
) -> tuple[int, Iterator[bytes]]:
    """Verify a delivery's files, and return the size and content of the complete package.

    Raises:
        AxisError: a file is missing or damaged, or the result would exceed ``limit`` bytes.
    """
    body = _require_file(delivery, places, delivery.facts["sha256"], "sha256")
    package = body.read_bytes()
    inspection = inspect_package(
        package, limits=CLIENT_PARSE_LIMITS, second_opinion=False, types=load_bundled_types()
    )
    envelope = inspection.envelope
    inline = {attachment.content_id for attachment in envelope.attachments}
    detached = [entry for entry in envelope.manifest if entry.content_id not in inline]
    if not detached:
        return len(package), _read_chunks(body)

    files = {
        signed.content_id: _require_file(delivery, places, signed.digest.hex(), signed.digest_name)
        for signed in (inspection.weak or inspection.verified()).apart
    }
    check_inlined_size(len(package), describe_attachments(files), limit=limit)
    sections = _list_sections(package, detached, files)
    return sum(map(_measure_section, sections)), _iter_sections(sections)


def _require_file(
    delivery: SpooledDelivery, places: AgentFolders, digest: str, digest_name: str
) -> Path:
    if not restore_delivery_file(places, delivery, digest):
        raise AxisError("agent.file-missing", delivery_id=delivery.id)
    with (path := places.bytes / digest).open("rb") as file:
        found = hashlib.file_digest(file, digest_name).hexdigest()
    if found != digest:
        raise AxisError("body.corrupt", digest=digest[:12], got=found[:12])
    return path


def _list_sections(
    package: bytes, detached: Sequence[ManifestReference], files: Mapping[str, Path]
) -> list[bytes | Path]:
    """Return the complete package as literal bytes, and files to be encoded as Base64."""
    seam = find_insertion_point([package])
    sections: list[bytes | Path] = [package[: seam.start], seam.before]
    for entry in detached:
        prefix = build_attachment_prefix(
            seam, entry.content_id, entry.attachment_name, entry.content_type
        )
        sections += [prefix, files[entry.content_id], get_attachment_suffix()]
    return [*sections, seam.after, package[seam.end :]]


def _measure_section(section: bytes | Path) -> int:
    if isinstance(section, Path):
        return compute_base64_length(section.stat().st_size)
    return len(section)


def _iter_sections(sections: Sequence[bytes | Path]) -> Iterator[bytes]:
    for section in sections:
        if isinstance(section, Path):
            yield from encode_base64_chunks(_read_chunks(section))
        elif section:
            yield section


def _read_chunks(path: Path) -> Iterator[bytes]:
    return iter_file_chunks(UploadSource(what=path, length=path.stat().st_size))
