"""Write and validate the unsigned package for a form and its files."""

from __future__ import annotations

import hashlib
import mimetypes
import re
from collections.abc import Sequence
from datetime import datetime
from typing import Final, NamedTuple

from axis.envelope.form import PackageForm, compose_envelope
from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.writer import SdkProfile, encode_package
from axis.errors import AxisError

#: The form key that supplies each element of a package. The outermost listed element counts.
_FORM_KEYS: Final = {
    "From": "sender", "To": "recipients", "CodeNumber": "number", "CodeNotation": "notation",
    "Subject": "subject", "Content": "content", "FullName": "signer", "Competence": "competence",
    "Position": "position", "DocumentId": "document_id", "Place": "place", "Type": "document_type",
    "TypeName": "type_name", "Priority": "priority", "SphereOfPromulgation": "sphere",
    "PageAmount": "pages", "PromulgationAmount": "copies", "Appendixes": "appendixes",
    "SteeringType": "steering_type", "ToPlaces": "to_places", "ResponseFor": "about",
    "BussinessDocReason": "reason", "ReceiverList": "added, removed", "StaffInfo": "staff",
    "ReplacementInfoList": "replaces", "Description": "description", "edXMLManifest": "attachments",
    "AttachmentEncoded": "attachments",
}  # fmt: skip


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
    try:
        parse_package(body, limits, attachments_apart=len(inline) < len(files), lean=True)
    except AxisError as error:
        path = re.findall(r"\w+", error.place.xpath or "") if error.place else []
        if "Bussiness" in path:  # it refers to the earlier document
            path = [
                *path[path.index("Bussiness") :],
                "ReplacementInfoList" if form.type == "replace" else "ResponseFor",
            ]
        if key := next(filter(None, map(_FORM_KEYS.get, path)), None):
            error.facts |= error.describe_cause() | {"problem": "form.field", "key": key}
        raise
    return body
