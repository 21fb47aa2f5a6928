"""Unpack the attachments of a document into its evidence file, as ordinary files."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final
from uuid import UUID

from msgspec import structs

from axis.envelope.executables import describe_executable, find_extension
from axis.envelope.filenames import make_safe_filename
from axis.envelope.findings import FindingCode
from axis.envelope.unzip import is_zip_wrapped
from axis.services.audit.evidence.container import (
    ATTACHMENT_INDEX_PATH,
    DOCUMENT_MEDIA_TYPES,
    ContainerWriter,
    get_wrapper_path,
)
from axis.services.audit.evidence.contents import FileContent, PackageContents, unwrap_content
from axis.services.audit.evidence.page import EmbeddedFiles
from axis.services.audit.evidence.statement import AttachmentDescription, Omission
from axis.services.documents.history import DocumentHistory
from axis.store.bodies import BodyStore

#: A RAR or 7z archive is delivered like any other file. All other findings can stop a delivery.
_HARMLESS_FINDINGS: Final = (None, FindingCode.ARCHIVE_UNSUPPORTED)
_EXTENSION_BY_SIGNATURE: Final = {b"%PDF-": "pdf", b"PK\x03\x04": "zip"}


@dataclass(slots=True, kw_only=True)
class AttachmentUnpacker:
    """Adds attachments to a container, and says why any of them is left out."""

    history: DocumentHistory
    bodies: BodyStore
    blocked: Collection[bytes]  #: the digests of the files that operators have blocked
    container: ContainerWriter
    embedded: EmbeddedFiles
    check_cancelled: Callable[[], None]
    remaining_bytes: int  #: for all further files in the container
    embeddable_bytes: int  #: for all further copies in the page
    _added: dict[tuple[str, str], AttachmentDescription] = field(default_factory=dict)
    _index: list[dict[str, Any]] = field(default_factory=list)

    def add_package(
        self, package_id: UUID, contents: PackageContents | Omission
    ) -> tuple[AttachmentDescription, ...]:
        """Add the attachments of a package, or only describe them if the package is left out."""
        parts = self.history.parts.get(package_id, ())
        reports = self.history.attachments.get(package_id, ())
        files = [(r.label, r.sha256, r.size_bytes) for r in reports]
        sources = {
            part.digest.hex(): FileContent(
                sha256=part.digest,
                size_bytes=part.size_bytes,
                stream=partial(self.bodies.stream, part.digest),
            )
            for part in parts
            if self.bodies.has(part.digest)
        }
        # Earlier releases did not record the inline attachments, so the package is the authority.
        if isinstance(contents, PackageContents):
            sources |= {content.sha256.hex(): content for content in contents.inline}
            named = zip(contents.names, contents.inline, strict=True)
            files = [(name or "", c.sha256.hex(), c.size_bytes) for name, c in named]
        else:
            files = [file for file in files if all(file[1] != p.digest.hex() for p in parts)]
        files += [(p.name or p.content_id, p.digest.hex(), p.size_bytes) for p in parts]
        flagged = {r.sha256 for r in reports if r.finding not in _HARMLESS_FINDINGS}
        pdfs = {report.sha256 for report in reports if report.status is not None}
        described = []
        for name, sha256, size in files:
            item = AttachmentDescription(
                name=name or sha256[:12], sha256=sha256, size_bytes=size, is_pdf=sha256 in pdfs
            )
            if sha256 in flagged:
                item = structs.replace(item, omission=Omission.QUARANTINED)
            elif isinstance(contents, Omission):
                item = structs.replace(item, omission=contents)
            elif sha256 not in sources:
                item = structs.replace(item, omission=Omission.MISSING)
            else:
                key = (item.name, sha256)
                item = self._added[key] = self._added.get(key) or self._add(item, sources[sha256])
            described.append(item)
        self._index_detached(package_id, {item.sha256: item for item in described})
        return tuple(described)

    def add_index(self) -> None:
        """Add the list of the separately uploaded attachments."""
        if self._index:
            text = json.dumps(self._index, ensure_ascii=False, indent=2)
            self.container.add(ATTACHMENT_INDEX_PATH, f"{text}\n".encode())

    def _add(self, item: AttachmentDescription, sent: FileContent) -> AttachmentDescription:
        if sent.size_bytes > self.remaining_bytes:
            return structs.replace(item, omission=Omission.TOO_LARGE)
        with ExitStack() as stack:
            is_wrapped = is_zip_wrapped(sent.read_head(), item.name)
            unwrapped = unwrap_content(sent, stack) if is_wrapped else None
            content = unwrapped or sent
            head = content.read_head()
            is_blocked = sent.sha256 in self.blocked or content.sha256 in self.blocked
            if is_blocked or describe_executable(item.name, head):
                return structs.replace(item, omission=Omission.QUARANTINED)
            # Only the wrapper's digest is signed, so a verifier needs the wrapper too.
            needs_wrapper = unwrapped is not None and self._is_detached(sent.sha256)
            if content.size_bytes + needs_wrapper * sent.size_bytes > self.remaining_bytes:
                return structs.replace(item, omission=Omission.TOO_LARGE)
            if needs_wrapper and get_wrapper_path(item.sha256) not in self.container.digests:
                self._write(get_wrapper_path(item.sha256), sent)
            name = item.name if unwrapped or not is_wrapped else f"{item.name}.zip"
            path = f"attachments/{_choose_file_name(name, head, len(self._added) + 1)}"
            self._write(path, content)
            if content.size_bytes <= self.embeddable_bytes:
                self.embeddable_bytes -= content.size_bytes
                self.embedded.add(path, b"".join(content.stream()))
        return structs.replace(item, file=path, file_sha256=content.sha256.hex())

    def _write(self, path: str, content: FileContent) -> None:
        def stream() -> Iterator[bytes]:
            for chunk in content.stream():
                self.check_cancelled()
                yield chunk

        self.container.add_stream(path, stream(), content.size_bytes)
        self.remaining_bytes -= content.size_bytes

    def _is_detached(self, digest: bytes) -> bool:
        return any(part.digest == digest for parts in self.history.parts.values() for part in parts)

    def _index_detached(self, package_id: UUID, items: Mapping[str, AttachmentDescription]) -> None:
        for part in self.history.parts.get(package_id, ()):
            item = items[part.digest.hex()]
            self._index.append(
                {
                    "package": str(package_id),
                    "content_id": part.content_id,
                    "name": part.name,
                    "content_type": part.content_type,
                    "size_bytes": part.size_bytes,
                    "sha256": item.sha256,
                    "file": get_wrapper_path(item.sha256) if item.is_unwrapped else item.file,
                }
            )


def _choose_file_name(name: str, head: bytes, number: int) -> str:
    """Return a safe name with an extension under which no browser or system runs the file."""
    safe = make_safe_filename("".join(filter(str.isprintable, " ".join(name.split()))), number)
    extension = find_extension(safe)
    if extension in DOCUMENT_MEDIA_TYPES and safe.lower().endswith(f".{extension}"):
        return safe
    known = (ending for start, ending in _EXTENSION_BY_SIGNATURE.items() if head.startswith(start))
    return f"{safe}.{next(known, 'bin' if 0 in head else 'txt')}"
