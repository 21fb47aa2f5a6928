"""Compose and read documents through the axis, without handling XML."""

from __future__ import annotations

import base64
import hashlib
import unicodedata
from collections.abc import Mapping, Sequence
from datetime import date
from io import BytesIO
from pathlib import Path
from typing import Any, Final

import msgspec

from adapters.client.digests import hash_content
from adapters.client.exchange import ClientRequest, DownloadSink, RequestFlow
from adapters.client.flows import upload_attachment
from adapters.client.state import ClientStateStore
from axis.durable import create_folder, open_durably
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.tree import EDXML_NAMESPACE
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.trust.attachments import AttachmentReport
from axis.trust.sign import Signer

#: If the files are larger than this together, they are uploaded as detached attachments.
MAX_INLINE_BYTES: Final = 5 * 1024 * 1024
_REPORT_WAIT_S: Final = 20


class NamedOffice(msgspec.Struct, frozen=True, kw_only=True):
    """An office or address group in a package."""

    code: str
    name: str | None


class DocumentFile(msgspec.Struct, frozen=True, kw_only=True):
    """An attachment that was saved as a plain file."""

    name: str | None  #: as the sender wrote it
    file_name: str
    sha256: str
    size_bytes: int
    report: AttachmentReport | None  #: the signatures of a PDF file
    saved_as: str = ""

    @property
    def file(self) -> Path:
        """The path of the saved file."""
        return Path(self.saved_as)


class Document(msgspec.Struct, frozen=True, kw_only=True):
    """The fields of a package. Those that its kind does not have are None or empty."""

    kind: str
    business_type: str | None
    sender: NamedOffice
    recipients: list[NamedOffice]
    document_id: str | None
    sign: str | None  #: number and notation
    issued_on: date | None
    type_name: str | None
    subject: str | None
    content: str | None
    signer: str | None
    position: str | None
    priority: int
    due_on: date | None
    about: list[dict[str, str | None]]  #: earlier documents, in the format of a form
    reason: str | None
    added: list[str]  #: the offices that an update adds
    removed: list[str]
    status_code: str | None
    attachments: list[DocumentFile]
    weak: str | None = None  #: the weakness of its signature, such as ``legacy-unsigned``


def compose_document(
    form: Mapping[str, Any], files: Sequence[Path], signer: Signer, memory: ClientStateStore
) -> RequestFlow[bytes]:
    """Have the axis write a package, compare it with the request, and return it signed.

    Raises:
        ProblemError: a field is invalid.
        AxisError: ``client.compose-mismatch``: the package is not what was asked for.
    """
    hashed = [hash_content(file) for file in files]
    is_detached = sum(each.size_bytes for each in hashed) > MAX_INLINE_BYTES
    attachments = [
        {"name": file.name, "sha256": each.sha256.hex()}
        if is_detached
        else {"name": file.name, "content": base64.b64encode(file.read_bytes()).decode()}
        for file, each in zip(files, hashed, strict=True)
    ]
    sink, request = BytesIO(), {"form": form, "attachments": attachments}
    yield ClientRequest(method="POST", path="/v1/compose", json=request, sink=DownloadSink(sink))
    unsigned, digests = sink.getvalue(), [each.sha256 for each in hashed]
    ids = _check_composed(unsigned, form, digests, is_detached=is_detached)
    for each in hashed if is_detached else ():
        yield from upload_attachment(each, memory)
    return signer.sign(unsigned, dict(zip(ids, files, strict=True)) if is_detached else None)


def _check_composed(
    unsigned: bytes, form: Mapping[str, Any], digests: list[bytes], *, is_detached: bool
) -> list[str]:
    """Return the ContentIds of a package that has the requested offices, number and files."""
    parsed = parse_package(unsigned, PackageLimits(), attachments_apart=True)
    envelope, text = parsed.envelope, _normalize(msgspec.json.encode(form).decode())
    is_document = isinstance(envelope, DocumentEnvelope)
    asked = [r if isinstance(r, str) else r["organ_id"] for r in form.get("recipients") or ()]
    codes = [each.text or "" for each in parsed.tree.iter(f"{{{EDXML_NAMESPACE}}}OrganId")]
    number = "/".join(str(form[key]) for key in ("number", "notation") if form.get(key))
    ids = [f"{n:03d}-{digest.hex()[:24]}" for n, digest in enumerate(digests, 1)]
    inline = [] if is_detached else list(zip(ids, digests, strict=True))
    checks = {
        "recipients": all(f'"{_normalize(code)}"' in text for code in codes)
        and set(map(_normalize, envelope.addresses if is_document else ()))
        == set(map(_normalize, asked)),
        "number": _normalize(envelope.sign or "" if is_document else "") == _normalize(number),
        "attachments": [each.content_id for each in envelope.manifest] == ids
        and [(each.content_id, each.sha256) for each in envelope.attachments] == inline,
    }
    for key, is_same in checks.items():
        if not is_same:
            raise AxisError("client.compose-mismatch", key=key)
    return ids


def _normalize(text: str) -> str:
    return "".join(unicodedata.normalize("NFC", text).upper().split())


def read_document(path: str, folder: Path) -> RequestFlow[Document]:
    """Return the header at an API path, and save its attachments in a subfolder of ``folder``.

    Raises:
        AxisError: ``client.digest-mismatch``: a file does not match its announced digest.
    """
    response = yield ClientRequest(
        method="GET", path=f"{path}/header", query={"wait": _REPORT_WAIT_S}, wait_s=_REPORT_WAIT_S
    )
    document, saved = response.read(Document), []
    for number, listed in enumerate(document.attachments, 1):
        target = folder / path.rpartition("/")[2] / Path(listed.file_name).name
        create_folder(target.parent)
        yield from download_file(f"{path}/files/{number}", listed, target)
        saved.append(msgspec.structs.replace(listed, saved_as=str(target)))
    return msgspec.structs.replace(document, attachments=saved)


def download_file(path: str, listed: DocumentFile, target: Path) -> RequestFlow[None]:
    """Save the attachment at an API path, or raise ``client.digest-mismatch``."""
    with open_durably(target) as file:
        yield ClientRequest(method="GET", path=path, sink=DownloadSink(file))
        file.seek(0)
        hasher = hashlib.sha256()
        while piece := file.read(1 << 18):
            hasher.update(piece)
        if (got := hasher.hexdigest()) != listed.sha256:
            raise AxisError("client.digest-mismatch", expected=listed.sha256, got=got)


def list_document_files(path: str) -> RequestFlow[Sequence[DocumentFile]]:
    """Return the attachments at an API path, without waiting for their signature reports."""
    response = yield ClientRequest(method="GET", path=f"{path}/header")
    return response.read(Document).attachments
