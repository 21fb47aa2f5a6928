"""Give a local eOffice system a package with its detached attachments inside it.

VXP clients can receive attachments only inside the file; see :mod:`axis.envelope.inlining`.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path

from adapters.agent.spool import SpooledDelivery
from adapters.client.exchange import CHUNK_BYTES
from axis.envelope.inlining import (
    build_attachment_prefix,
    compute_base64_length,
    encode_base64_chunks,
    find_insertion_point,
    get_attachment_suffix,
)
from axis.errors import AxisError


def prepare_download(delivery: SpooledDelivery, folder: Path) -> tuple[int, Iterator[bytes]]:
    """Verify a delivery's files in the spool's folder, and return the size and the content.

    Raises:
        AxisError: a file is missing or damaged.
    """
    body = _verify_file(delivery, folder / delivery.facts["sha256"], "sha256")
    if not delivery.parts:
        return body.stat().st_size, _read_chunks(body)
    package = body.read_bytes()
    seam = find_insertion_point([package])
    sections: list[bytes | Path] = [package[: seam.start], seam.before]
    for part in delivery.parts:
        sections += [
            build_attachment_prefix(seam, part.content_id, part.name, part.content_type),
            _verify_file(delivery, folder / part.digest, part.digest_name),
            get_attachment_suffix(),
        ]
    sections += [seam.after, package[seam.end :]]
    size = sum(len(section) for section in sections if isinstance(section, bytes))
    size += sum(compute_base64_length(part.size_bytes) for part in delivery.parts)
    return size, _iter_sections(sections)


def _verify_file(delivery: SpooledDelivery, path: Path, digest_name: str) -> Path:
    """Return the path of a file after comparing its content with its name, which is its digest."""
    if not path.exists():
        raise AxisError("delivery.purged", delivery_id=delivery.id)
    with path.open("rb") as file:
        found = hashlib.file_digest(file, digest_name).hexdigest()
    if found != path.name:
        raise AxisError("body.corrupt", digest=path.name[:12], got=found[:12])
    return path


def _iter_sections(sections: Sequence[bytes | Path]) -> Iterator[bytes]:
    for section in sections:
        if isinstance(section, Path):
            yield from encode_base64_chunks(_read_chunks(section))
        elif section:
            yield section


def _read_chunks(path: Path) -> Iterator[bytes]:
    with path.open("rb") as file:
        yield from iter(partial(file.read, CHUNK_BYTES), b"")
