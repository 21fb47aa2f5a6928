"""List and serve the files of a document, without letting them run in the mailbox's origin."""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Final

from starlette.responses import Response, StreamingResponse

from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import is_link, open_regular_file
from adapters.agent.outbox import FORM_SUFFIXES, is_generated_by_agent
from adapters.agent.web.request import MailboxRequest
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError

_CHUNK_BYTES: Final = 1 << 20
#: A file gets an origin of its own, loads nothing and runs no script.
_FILE_POLICY: Final = "sandbox; default-src 'none'; frame-ancestors 'self'"
#: Larger PDF files are only offered for download, because the browser loads a shown file whole.
_MAX_SHOWN_BYTES: Final = 64 * 1024 * 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentFile:
    """A file that belongs to a document."""

    name: str
    path: Path
    size_bytes: int
    is_attachment: bool  #: otherwise it is the package, its form, a receipt or a note

    @property
    def is_viewable(self) -> bool:
        """Whether the page embeds the file in the browser's PDF viewer."""
        return self.name.lower().endswith(".pdf") and self.size_bytes <= _MAX_SHOWN_BYTES


def list_document_files(paths: Sequence[Path], order: Sequence[str] = ()) -> list[DocumentFile]:
    """Describe the regular files among the paths, with the named attachments first."""
    rank = {make_safe_file_name(name, otherwise="tep"): index for index, name in enumerate(order)}
    files = []
    for path in sorted(paths, key=lambda path: (rank.get(path.name, len(rank)), path.name)):
        with suppress(FileNotFoundError):  # the agent or a clerk may be moving it
            if path.is_file() and not path.is_symlink() and not path.name.startswith("."):
                is_attachment = path.name in rank or not _is_bookkeeping(path)
                size = path.stat().st_size
                files.append(
                    DocumentFile(
                        name=path.name, path=path, size_bytes=size, is_attachment=is_attachment
                    )
                )
    return files


def _is_bookkeeping(path: Path) -> bool:
    return is_generated_by_agent(path) or path.suffix.lower() in FORM_SUFFIXES


def list_folder(folder: Path | None) -> list[Path]:
    """Return the entries of a document's folder, or nothing if staff have removed it."""
    if folder is None or is_link(folder) or not folder.is_dir():
        return []
    with suppress(FileNotFoundError):
        return list(folder.iterdir())
    return []


def serve_document_file(
    request: MailboxRequest, files: Sequence[DocumentFile], name: str
) -> Response:
    """Stream one of a document's files. Only a PDF file is ever shown instead of downloaded.

    Raises:
        AxisError: ``agent.no-page``: the document has no such file.
    """
    path = next((file.path for file in files if file.name == name), None)
    if path is None:
        raise AxisError("agent.no-page")
    try:
        file = open_regular_file(path, request.agent.places.home)
    except FileNotFoundError as error:
        raise AxisError("agent.no-page") from error
    is_shown = request.text("view") and b"%PDF-" in file.read(1024)
    return stream_file(file, name, "application/pdf" if is_shown else None)


def stream_file(file: IO[bytes], name: str, shown_as: str | None = None) -> Response:
    """Stream an open file and close it. Without a media type, the browser saves it."""
    disposition = "inline" if shown_as else "attachment"
    headers = {
        "content-disposition": format_content_disposition(name, disposition),
        "content-length": str(file.seek(0, os.SEEK_END)),
        "content-security-policy": _FILE_POLICY,
        "x-frame-options": "SAMEORIGIN",
    }
    media = shown_as or "application/octet-stream"
    return StreamingResponse(_read_chunks(file), media_type=media, headers=headers)


def _read_chunks(file: IO[bytes]) -> Iterator[bytes]:
    with file:
        file.seek(0)
        while chunk := file.read(_CHUNK_BYTES):
            yield chunk
