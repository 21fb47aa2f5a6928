"""Files and packages for the tests of attachment inspection."""

from __future__ import annotations

import io
import zipfile
from collections.abc import Mapping
from contextlib import closing
from datetime import UTC, datetime

from msgspec.structs import replace

from axis.envelope.values import DocumentEnvelope, ManifestReference
from axis.envelope.writer import encode_package
from axis.services.attachments.inspection.signatures import SignatureChecker
from axis.services.certificates.trust_source import open_trust_source

#: The header of a Windows program, without any code.
PROGRAM = b"MZ\x90\x00" + bytes(56) + b"\x40\x00\x00\x00PE\x00\x00" + bytes(200)


def build_zip(files: Mapping[str, bytes]) -> bytes:
    data = io.BytesIO()
    with zipfile.ZipFile(data, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return data.getvalue()


def build_package(envelope: DocumentEnvelope, files: Mapping[str, bytes]) -> bytes:
    """Return an unsigned package with these attachments, by name."""
    manifest = tuple(
        ManifestReference(content_id=str(number), attachment_name=name)
        for number, name in enumerate(files, 1)
    )
    contents = {str(number): content for number, content in enumerate(files.values(), 1)}
    return encode_package(replace(envelope, manifest=manifest), contents)


def check_all(axis, at=None):
    """Run the background check until nothing is due; return the number of attachments."""
    checker = SignatureChecker(
        engine=axis.engine,
        settings=axis.settings,
        bodies=axis.bodies,
        trust=open_trust_source(axis.engine, axis.settings),
        clock=lambda: at or datetime.now(UTC),
    )
    count = 0
    with closing(checker):
        while checker.check_next(axis.sealer):
            count += 1
    return count
