"""Extract the attachments of a verified package under safe file names."""

from __future__ import annotations

import hashlib
import io
from collections import deque
from collections.abc import Collection, Iterator, Mapping
from functools import partial
from pathlib import Path
from typing import IO

from lxml import etree

from adapters.agent.file_names import MAX_NAME_LENGTH, make_safe_file_name
from adapters.agent.folders import FileContent
from axis.envelope.base64 import decode_base64_chunks
from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.tree import EDXML_NAMESPACE, parse_tree
from axis.envelope.unzip import (
    DEFAULT_ZIP_LIMITS,
    AttachmentUnwrapper,
    ZipLimits,
    is_attached_unchanged,
    is_zip_wrapped,
    name_wrapper,
)
from axis.envelope.values import Attachment, CustomMessage, DocumentEnvelope, ManifestReference


def extract_attachments(
    body: bytes,
    envelope: DocumentEnvelope | CustomMessage,
    parts: Mapping[str, Path],
    *,
    taken: Collection[str] = (),
    limits: ZipLimits = DEFAULT_ZIP_LIMITS,
    most: int = MAX_NAME_LENGTH,
) -> dict[str, FileContent]:
    """Return a package's attachments in manifest order, keyed by sanitized file name.

    A file that cannot be taken out of its ZIP wrapper gets the extension ``.zip``.

    Args:
        body: the package's bytes.
        envelope: its parsed content.
        parts: the files of detached attachments, by ContentId.
        taken: names already used in the folder.
        limits: the resource limits for unzipping the attachments.
        most: maximum length of a name, excluding its extension.
    """
    inside, unwrapping = dict(_iter_inline_attachments(body)), AttachmentUnwrapper(limits)
    found: dict[str, FileContent] = {}
    names = {attachment.content_id: attachment.attachment_name for attachment in envelope.manifest}
    names |= {content_id: None for content_id in inside if content_id not in names}
    listed: list[ManifestReference | Attachment] = [*envelope.manifest, *envelope.attachments]
    declared_zips = {each.content_id for each in listed if each.content_type == "application/zip"}
    trial = AttachmentUnwrapper(limits)  # the names are needed before the files are written
    for number, (content_id, written_name) in enumerate(names.items(), 1):
        content, name = parts.get(content_id) or inside.get(content_id), written_name
        if content is None:
            continue
        with _open_content(content) as file:
            is_packed = is_zip_wrapped(file.read(FILE_HEAD_BYTES), name)
            if is_packed:
                file.seek(0)
                digest = hashlib.file_digest(file, "sha256").digest()
                is_packed = not is_attached_unchanged(content_id, digest)
            try:
                deque(trial.unwrap(file) if is_packed else (), maxlen=0)
            except EnvelopeError as error:
                is_packed, is_zip = False, content_id in declared_zips
                name = name_wrapper(name or f"tep-{number}", error, is_zip=is_zip)
        safe = make_safe_file_name(
            name, otherwise=f"tep-{number}", taken=[*taken, *found], most=most
        )
        found[safe] = partial(_unwrap, unwrapping, content) if is_packed else content
    return found


def _open_content(content: bytes | Path) -> io.BufferedReader | io.BytesIO:
    return content.open("rb") if isinstance(content, Path) else io.BytesIO(content)


def _iter_inline_attachments(body: bytes) -> Iterator[tuple[str, bytes]]:
    # A signature may contain elements with the same name, which nobody has screened.
    path = f"{{{EDXML_NAMESPACE}}}AttachmentEncoded/{{{EDXML_NAMESPACE}}}Attachment"
    for attachment in parse_tree(body).iterfind(path):
        content_id = (_find_child_text(attachment, "ContentId") or "").strip().removeprefix("cid:")
        yield (
            content_id,
            b"".join(
                decode_base64_chunks(_find_child_text(attachment, "ContentTransferEncoded") or "")
            ),
        )


def _find_child_text(element: etree._Element, name: str) -> str | None:
    return element.findtext(f"{{{EDXML_NAMESPACE}}}{name}")


def _unwrap(unwrapper: AttachmentUnwrapper, content: bytes | Path, file: IO[bytes]) -> None:
    with _open_content(content) as wrapper:
        unwrapper.write(wrapper, file)
