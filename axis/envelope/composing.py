"""Write and validate the unsigned package for a form and its files."""

from __future__ import annotations

import hashlib
import mimetypes
from collections.abc import Sequence
from datetime import datetime
from typing import NamedTuple

from axis.envelope.form import PackageForm, compose_envelope
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.writer import SdkProfile, encode_package
from axis.errors import AxisError


class FileToAttach(NamedTuple):
    """An attachment with its content, or with only its SHA-256 digest if it is detached."""

    name: str
    content: bytes | None
    digest: bytes | None = None


def compose_package(
    form: PackageForm,
    files: Sequence[FileToAttach],
    limits: PackageLimits,
    *,
    now: datetime,
    sender_name: str | None = None,
    order: SdkProfile = SdkProfile.STANDARD,
) -> bytes:
    """Return a valid unsigned package.

    Raises:
        AxisError: a file is empty, the form is incomplete, or the package breaks a rule or limit.
    """
    if len(files) > limits.attachments:
        raise AxisError("attachment.too-many", got=len(files), expected=f"≤ {limits.attachments}")
    listed = []
    for name, content, digest in files:
        if len(name) > limits.line_characters:  # the exact limit applies after normalisation
            most = f"≤ {limits.attachment_name_bytes}"
            raise AxisError("attachment.name-too-long", got=f"≈ {len(name)}", expected=most)
        if content == b"":
            raise AxisError("attachment.empty", file=name)
        sha256 = digest or hashlib.sha256(content or b"").digest()
        listed.append((name, mimetypes.guess_type(name)[0], sha256))
    envelope, ids = compose_envelope(form, listed, now=now, sender_name=sender_name)
    inline = {key: file.content for key, file in zip(ids, files, strict=True) if file.content}
    body = encode_package(envelope, inline, order=order)
    parse_package(body, limits, attachments_apart=len(inline) < len(files), lean=True)
    return body
