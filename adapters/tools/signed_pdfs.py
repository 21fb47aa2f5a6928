"""Create PDF files and sign them as offices do, for the demo and for tests."""

from __future__ import annotations

import io
import logging
import warnings
from datetime import UTC, datetime
from typing import Any

from asn1crypto import keys, x509
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from axis.formats.pdf import ReportPdf
from axis.formats.spelling import fold_diacritics
from axis.trust.certificates import Certificate
from axis.trust.keys import PrivateKey

with warnings.catch_warnings():
    warnings.filterwarnings("ignore", "DSA is deprecated")  # pyHanko imports it
    from pyhanko.pdf_utils.incremental_writer import IncrementalPdfFileWriter
    from pyhanko.pdf_utils.reader import PdfFileReader
    from pyhanko.pdf_utils.writer import copy_into_new_writer
    from pyhanko.sign import fields, signers, timestamps
    from pyhanko.stamp import TextStampStyle
    from pyhanko_certvalidator.registry import SimpleCertificateStore

# pyHanko warns when a copy destroys signatures, which is the purpose of resave_pdf.
logging.getLogger("pyhanko.pdf_utils.writer").setLevel(logging.ERROR)


def create_pdf(text: str, *, made_at: datetime | None = None) -> bytes:
    """Return a PDF file with one page of text."""
    pdf = ReportPdf(text.partition("\n")[0], lang="vi", made_at=made_at or datetime.now(UTC))
    pdf.add_paragraph(text, 14)
    return bytes(pdf.output())


class _DatedPdfSigner(signers.PdfSigner):
    """A PDF signer that can state another signing time than the current one."""

    signed_at: datetime | None = None

    def init_signing_session(self, *arguments: Any, **options: Any) -> Any:
        session = super().init_signing_session(*arguments, **options)
        session.system_time = self.signed_at or session.system_time
        return session


def sign_pdf(
    pdf: bytes,
    key: PrivateKey,
    certificate: Certificate,
    *,
    timestamper: timestamps.TimeStamper | None = None,
    password: str | None = None,
    signed_at: datetime | None = None,
    box: tuple[int, int, int, int] | None = None,
    **options: Any,
) -> bytes:
    """Add a visible signature to a PDF file as an incremental update.

    ``box`` is its place in points. ``options`` are passed to pyHanko's signature metadata.
    """
    writer = IncrementalPdfFileWriter(io.BytesIO(pdf), strict=False)
    if password is not None:
        writer.encrypt(password)  # type: ignore[no-untyped-call]
    number = len(writer.prev.embedded_signatures)
    name = f"Signature{number + 1}"
    private = key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
    signer = signers.SimpleSigner(
        signing_cert=x509.Certificate.load(certificate.der),
        signing_key=keys.PrivateKeyInfo.load(private),
        cert_registry=SimpleCertificateStore(),  # type: ignore[no-untyped-call]
    )
    # The stamp's font has no Vietnamese letters, and its text is a format string.
    holder = fold_diacritics(signer.subject_name or "").title().replace("%", "%%")
    pdf_signer = _DatedPdfSigner(
        signers.PdfSignatureMetadata(field_name=name, **options),
        signer=signer,
        timestamper=timestamper,
        stamp_style=TextStampStyle(stamp_text=f"Signed by {holder}\n%(ts)s"),
        new_field_spec=fields.SigFieldSpec(
            name, box=box or (340, 640 - 60 * number, 560, 690 - 60 * number)
        ),
    )
    pdf_signer.signed_at = signed_at
    return bytes(pdf_signer.sign_pdf(writer).getvalue())


def resave_pdf(pdf: bytes) -> bytes:
    """Rewrite a PDF file the way "Save as" does, which invalidates its signatures."""
    written = io.BytesIO()
    copy_into_new_writer(PdfFileReader(io.BytesIO(pdf), strict=False)).write(written)  # type: ignore[no-untyped-call]
    return written.getvalue()
