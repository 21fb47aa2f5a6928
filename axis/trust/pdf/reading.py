"""Extract the signatures of a PDF file with pyHanko, and verify their integrity.

The file is untrusted: any exception may be raised, and time and memory are not limited here.
"""

from __future__ import annotations

import hashlib
import io
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import islice
from typing import Any, Final

from asn1crypto import cms, ocsp
from cryptography.exceptions import UnsupportedAlgorithm
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.misc import PdfError
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.sign.fields import MDPPerm, enumerate_sig_fields
from pyhanko.sign.general import extract_signer_info
from pyhanko.sign.validation import generic_cms
from pyhanko.sign.validation.pdf_embedded import EmbeddedPdfSignature
from pyhanko.sign.validation.status import SignatureCoverageLevel

from axis.trust.pdf.revisions import VisibleContentTracker
from axis.trust.pdf.values import (
    MAX_SIGNATURES,
    PdfFacts,
    SignatureFacts,
    SignatureReason,
    TimestampFacts,
)

_BYTE_RANGE: Final = re.compile(rb"/ByteRange\s*\[\s*0\s+(\d{1,12})\s+(\d{1,12})\s+(\d{1,12})\s*\]")
_EOF: Final = b"%%EOF"
_PADDING: Final = b"\x00\t\n\r "
_DETACHED_SUBFILTERS: Final = frozenset({"/adbe.pkcs7.detached", "/ETSI.CAdES.detached"})
_DOCUMENT_TIMESTAMP: Final = "/ETSI.RFC3161"
_STRONG_DIGESTS: Final = frozenset({"sha256", "sha384", "sha512"})
_MAX_EMBEDDED: Final = 50  #: maximum number each of embedded certificates, CRLs and OCSP responses
#: The exceptions that pyHanko and asn1crypto raise for a malformed or unsupported signature.
_PARSE_ERRORS: Final = (
    *(PdfError, ValueError, TypeError, LookupError, AttributeError),
    *(NotImplementedError, UnsupportedAlgorithm),
)


@dataclass(slots=True, kw_only=True)
class _SignatureDictionary:
    """A signature dictionary found in a PDF file."""

    number: int  #: its object number
    byte_range: tuple[int, ...]
    embedded: EmbeddedPdfSignature | None  #: None if its CMS data cannot be parsed
    subfilter: str
    problem: SignatureReason | None = None
    intact: bool = False
    timestamps: list[TimestampFacts] = field(default_factory=list)

    @property
    def end(self) -> int:
        return sum(self.byte_range[-2:])

    @property
    def is_timestamp(self) -> bool:
        return self.subfilter == _DOCUMENT_TIMESTAMP


def read_pdf_signatures(data: bytes) -> PdfFacts:
    """Read the signatures in a PDF file and detect changes made after signing."""
    # Word writes hybrid cross-reference tables, which pyHanko refuses in strict mode.
    end = data.rfind(_EOF) + len(_EOF)
    has_junk = bool(data[end:].strip(_PADDING))
    stream = io.BytesIO(data)
    reader = PdfFileReader(io.BytesIO(data[:end]) if has_junk else stream, strict=False)
    reader.stream = stream  # a signature may cover the line break after the last marker
    written = _scan_byte_ranges(data)
    if reader.encrypted:  # the byte ranges of signatures are never encrypted
        return PdfFacts(
            reasons=(SignatureReason.ENCRYPTED if written else SignatureReason.UNSIGNED,)
        )
    found = _find_signatures(reader, written)
    if len(found) > MAX_SIGNATURES:
        return PdfFacts(reasons=(SignatureReason.TOO_LARGE,))
    for signature in found:
        _verify_signature(signature, data)
    reasons = []
    if written - _list_known_ranges(reader, found):
        reasons.append(SignatureReason.DESTROYED)
    signed = [signature for signature in found if not signature.is_timestamp]
    if not signed:
        return PdfFacts(reasons=tuple(reasons or [SignatureReason.UNSIGNED]))
    tail = b""
    if all(signature.problem is None for signature in signed):
        tail = data[signed[-1].end :].strip(_PADDING)
        reasons += _compare_revisions(reader, data, found, has_tail=bool(tail), has_junk=has_junk)
    certificates, crls, responses = _collect_validation_data(reader, found)
    return PdfFacts(
        signatures=tuple(_build_signature_facts(signature, found) for signature in signed),
        reasons=tuple(reasons),
        unsigned_bytes=len(tail),
        certificates=certificates,
        crls=crls,
        ocsp_responses=responses,
    )


def _scan_byte_ranges(data: bytes) -> set[tuple[int, ...]]:
    """Scan the raw bytes of a PDF file for signature byte ranges.

    This also finds signatures that have no form field.
    """
    ranges: set[tuple[int, ...]] = set()
    first = data.find(b"%PDF-")
    for match in islice(_BYTE_RANGE.finditer(data), 2 * MAX_SIGNATURES):
        gap, rest, length = map(int, match.groups())
        # A signed file that is embedded without compression has offsets from its own header.
        header = data.rfind(b"%PDF-", 0, match.start())
        is_embedded = header > first and data[header + gap : header + gap + 1] == b"<"
        if 0 < gap < rest and not is_embedded:
            ranges.add((0, gap, rest, length))
    return ranges


def _find_signatures(
    reader: PdfFileReader, written: set[tuple[int, ...]]
) -> list[_SignatureDictionary]:
    """Return the signatures of a PDF file in the order of signing.

    Programs that save a file again often drop its form and keep the signature's widget on the page.
    """
    found: dict[int, _SignatureDictionary] = {}

    def add(widget: Any) -> None:
        reference = widget.get_object().raw_get("/V")
        value = reference.get_object()
        number = getattr(reference, "idnum", -len(found) - 1)
        if number in found or not isinstance(value, dict) or len(found) > MAX_SIGNATURES:
            return
        byte_range = tuple(map(int, value["/ByteRange"])) if "/ByteRange" in value else ()
        embedded = None
        with suppress(*_PARSE_ERRORS, AssertionError):
            embedded = EmbeddedPdfSignature(reader, widget, "")
        found[number] = _SignatureDictionary(
            number=number,
            byte_range=byte_range,
            embedded=embedded,
            subfilter=str(value.get("/SubFilter")),
        )

    for _, _, widget in enumerate_sig_fields(reader, filled_status=True):
        add(widget)
    if not found or written - {signature.byte_range for signature in found.values()}:
        for widget in _list_signature_widgets(reader):
            add(widget)
    return sorted(found.values(), key=lambda signature: signature.end)


def _list_signature_widgets(reader: PdfFileReader) -> Iterator[Any]:
    pending, seen = [reader.root["/Pages"]], set()
    while pending:
        node = pending.pop()
        if not isinstance(node, dict) or id(node) in seen:
            continue
        seen.add(id(node))
        pending += _read_array(node, "/Kids")
        for widget in _read_array(node, "/Annots"):
            if isinstance(widget, dict) and widget.get("/FT") == "/Sig" and "/V" in widget:
                yield widget


def _read_array(owner: Any, key: str) -> list[Any]:
    value = owner[key] if key in owner else None  # noqa: SIM401  get() does not resolve references
    return [item.get_object() for item in value] if isinstance(value, list) else []


def _list_known_ranges(
    reader: PdfFileReader, found: list[_SignatureDictionary]
) -> set[tuple[int, ...]]:
    known = {signature.byte_range for signature in found}
    with suppress(KeyError):  # a signature by which Adobe enables features of its reader
        known.add(tuple(map(int, reader.root["/Perms"]["/UR3"]["/ByteRange"])))
    return known


def _verify_signature(signature: _SignatureDictionary, data: bytes) -> None:
    """Verify a PDF signature and store the results on the signature object.

    The results are its integrity, any problem found, and its timestamps.
    """
    embedded = signature.embedded
    if not _is_valid_byte_range(signature.byte_range, data):
        signature.problem = SignatureReason.DESTROYED
    elif signature.subfilter not in (*_DETACHED_SUBFILTERS, _DOCUMENT_TIMESTAMP):
        signature.problem = SignatureReason.UNSUPPORTED
    elif embedded is None:
        signature.problem = SignatureReason.BROKEN
    else:
        try:
            signature.problem = _verify_cms(signature, embedded, data)
        except (NotImplementedError, UnsupportedAlgorithm):
            signature.problem = SignatureReason.UNSUPPORTED
        except _PARSE_ERRORS:
            signature.problem = SignatureReason.BROKEN


def _is_valid_byte_range(byte_range: tuple[int, ...], data: bytes) -> bool:
    """Return whether a byte range starts at offset 0 and omits exactly one hex string."""
    if len(byte_range) != 4:
        return False
    start, gap, rest, length = byte_range
    if start != 0 or not 0 < gap < rest <= rest + length <= len(data):
        return False
    return re.compile(rb"<[0-9A-Fa-f\s]*>").fullmatch(data, gap, rest) is not None


def _verify_cms(
    signature: _SignatureDictionary, embedded: EmbeddedPdfSignature, data: bytes
) -> SignatureReason | None:
    _, gap, rest, _ = signature.byte_range
    covered = memoryview(data)[:gap], memoryview(data)[rest : signature.end]
    if signature.is_timestamp:
        stamp = _verify_timestamp(embedded.signed_data, *covered)
        signature.intact = stamp is not None
        signature.timestamps = [stamp] if stamp else []
    else:
        digest = _compute_hash(embedded.md_algorithm, *covered)
        signature.intact = all(
            generic_cms.validate_sig_integrity(
                embedded.signer_info, embedded.signer_cert, "data", digest
            )
        )
        value = embedded.signer_info["signature"].native
        stamps = (_verify_timestamp(token, value) for token in _list_timestamp_tokens(embedded))
        signature.timestamps = [stamp for stamp in stamps if stamp is not None]
    if not signature.intact:
        return SignatureReason.BROKEN
    if embedded.evaluate_signature_coverage() < SignatureCoverageLevel.ENTIRE_REVISION:
        return SignatureReason.UNSIGNED_DATA
    return None if embedded.md_algorithm in _STRONG_DIGESTS else SignatureReason.WEAK_ALGORITHM


def _list_timestamp_tokens(embedded: EmbeddedPdfSignature) -> list[cms.SignedData]:
    with suppress(*_PARSE_ERRORS):
        return list(
            islice(generic_cms.extract_tst_data_iter(embedded.signer_info, signed=False), 3)
        )
    return []


def _verify_timestamp(token: cms.SignedData, *stamped: bytes | memoryview) -> TimestampFacts | None:
    """Return a timestamp if it is intact, strongly signed and covers the given bytes."""
    with suppress(*_PARSE_ERRORS):
        content, signer = token["encap_content_info"]["content"], extract_signer_info(token)
        imprint, algorithm = content.parsed["message_imprint"], signer["digest_algorithm"]
        digest = _compute_hash(algorithm["algorithm"].native, bytes(content))
        certificate = generic_cms.extract_certs_for_validation(token).signer_cert
        expected = _compute_hash(imprint["hash_algorithm"]["algorithm"].native, *stamped)
        if (
            algorithm["algorithm"].native in _STRONG_DIGESTS
            and imprint["hashed_message"].native == expected
            and all(generic_cms.validate_sig_integrity(signer, certificate, "tst_info", digest))
        ):
            at = content.parsed["gen_time"].native.astimezone(UTC)
            return TimestampFacts(at=at, certificate=certificate.dump())
    return None


def _compute_hash(algorithm: str, *pieces: bytes | memoryview) -> bytes:
    if algorithm not in hashlib.algorithms_available:
        raise NotImplementedError(algorithm)
    hasher = hashlib.new(algorithm)
    for piece in pieces:
        hasher.update(piece)
    return hasher.digest()


def _compare_revisions(
    reader: PdfFileReader,
    data: bytes,
    found: list[_SignatureDictionary],
    *,
    has_tail: bool,
    has_junk: bool,
) -> list[SignatureReason]:
    """Report the changes made to a PDF file between signatures or after the last one."""
    first, *later = [(s.number, s.embedded) for s in found if s.embedded and not s.is_timestamp]
    if not later and not has_tail:
        return []
    previous = first[1]
    content = VisibleContentTracker(reader, data, previous.signed_revision)
    # A time stamp identifies nobody, so only an invisible one may be added.
    stamps = {s.number for s in found if s.is_timestamp and s.intact and _is_invisible(s)}
    reasons = []
    for number, embedded in later:
        same = content.advance(embedded.signed_revision, {number, *stamps})
        if not same or previous.docmdp_level is MDPPerm.NO_CHANGES:
            reasons.append(SignatureReason.MODIFIED_BETWEEN)
        previous = embedded
    last = reader.xrefs.total_revisions - 1
    if has_tail:
        adds_validation_data = found[-1].number in stamps or _has_new_security_store(
            reader, previous
        )
        if not content.advance(last, stamps):
            reasons.append(SignatureReason.MODIFIED)
        elif adds_validation_data and not has_junk:
            reasons.append(SignatureReason.VALIDATION_DATA)
        else:
            reasons.append(SignatureReason.UNSIGNED_DATA)
    return reasons


def _is_invisible(signature: _SignatureDictionary) -> bool:
    widget = signature.embedded.sig_field if signature.embedded else {}
    left, bottom, right, top = _read_array(widget, "/Rect") or (0, 0, 0, 0)
    return "/Kids" not in widget and (left == right or bottom == top)


def _has_new_security_store(reader: PdfFileReader, last: EmbeddedPdfSignature) -> bool:
    """Return whether the PDF's Document Security Store changed after the last signature."""
    store = dict.get(reader.root, "/DSS")
    if isinstance(store, generic.IndirectObject):
        return bool(reader.xrefs.get_last_change(store.reference) > last.signed_revision)
    return store is not None and "/DSS" not in reader.get_historical_root(last.signed_revision)


def _build_signature_facts(
    signature: _SignatureDictionary, found: list[_SignatureDictionary]
) -> SignatureFacts:
    certificate, claimed_at = None, None
    if signature.embedded is not None:
        with suppress(*_PARSE_ERRORS):
            certificate = signature.embedded.signer_cert.dump()
        claimed_at = _read_claimed_time(signature.embedded)
    covering = (s for s in found if s.is_timestamp and s.problem is None and s.end > signature.end)
    return SignatureFacts(
        certificate=certificate,
        intact=signature.intact,
        problem=signature.problem,
        claimed_at=claimed_at,
        timestamps=(*signature.timestamps, *(s.timestamps[0] for s in islice(covering, 3))),
    )


def _read_claimed_time(embedded: EmbeddedPdfSignature) -> datetime | None:
    """Return the signing time that a PDF signature claims.

    The ``/M`` entry is preferred to the ``signingTime`` attribute, because the Government's signing
    program writes Vietnam time into the attribute and marks it as UTC.
    """
    at = None
    with suppress(*_PARSE_ERRORS):
        at = generic.parse_pdf_date(embedded.sig_object["/M"], strict=False)
    with suppress(*_PARSE_ERRORS, OverflowError):
        at = at or generic_cms.extract_self_reported_ts(embedded.signer_info)
        if at is not None:
            return at.astimezone(UTC) if at.tzinfo else at.replace(tzinfo=UTC)
    return None


def _collect_validation_data(
    reader: PdfFileReader, found: list[_SignatureDictionary]
) -> tuple[tuple[bytes, ...], ...]:
    """Return the certificates, CRLs and OCSP responses embedded in a PDF file.

    None of them is trusted.
    """
    kinds: dict[str, list[bytes]] = {"/Certs": [], "/CRLs": [], "/OCSPs": []}
    for embedded in (signature.embedded for signature in found if signature.embedded):
        with suppress(*_PARSE_ERRORS):
            for signed in (embedded.signed_data, *_list_timestamp_tokens(embedded)):
                kinds["/Certs"] += (choice.chosen.dump() for choice in signed["certificates"])
            for attribute in embedded.signer_info["signed_attrs"] or ():
                if attribute["type"].native == "adobe_revocation_info_archival":
                    archive = attribute["values"][0]
                    kinds["/CRLs"] += (crl.dump() for crl in archive["crl"] or ())
                    responses: Iterator[ocsp.OCSPResponse] = iter(archive["ocsp"] or ())
                    kinds["/OCSPs"] += (response.dump() for response in responses)
    with suppress(*_PARSE_ERRORS):
        for key, values in kinds.items():
            values.extend(item.data for item in _read_array(reader.root["/DSS"], key))
    return tuple(tuple(islice(dict.fromkeys(values), _MAX_EMBEDDED)) for values in kinds.values())
