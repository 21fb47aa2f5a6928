"""Extract the signatures of a PDF file with pyHanko, and verify their integrity.

The file is untrusted: any exception may be raised, and time and memory are not limited here.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import accumulate, islice
from typing import Any, Final

from asn1crypto import cms, ocsp
from cryptography.exceptions import UnsupportedAlgorithm
from msgspec import structs
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.misc import PdfError
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.sign.diff_analysis import DEFAULT_DIFF_POLICY, DiffResult, ModificationLevel
from pyhanko.sign.fields import MDPPerm, enumerate_sig_fields
from pyhanko.sign.general import extract_signer_info
from pyhanko.sign.validation import generic_cms
from pyhanko.sign.validation.pdf_embedded import EmbeddedPdfSignature
from pyhanko.sign.validation.status import SignatureCoverageLevel

from axis.trust.pdf.comparison import RevisionComparison
from axis.trust.pdf.opening import PADDING, OpenedPdf, open_pdf
from axis.trust.pdf.pages import PageChange, find_page_change
from axis.trust.pdf.revisions import VisibleContentTracker
from axis.trust.pdf.values import (
    MAX_SIGNATURES,
    PdfFacts,
    SignatureFacts,
    SignatureReason,
    TimestampFacts,
)

_BYTE_RANGE: Final = re.compile(rb"/ByteRange\s*\[\s*0\s+(\d{1,12})\s+(\d{1,12})\s+(\d{1,12})\s*\]")
_STREAM_START: Final = re.compile(rb">>\s*stream[\r\n]")
_SHA1_SUBFILTER: Final = "/adbe.pkcs7.sha1"  #: it signs the SHA-1 digest of the file
_SUBFILTERS: Final = frozenset({"/adbe.pkcs7.detached", "/ETSI.CAdES.detached", _SHA1_SUBFILTER})
_DOCUMENT_TIMESTAMP: Final = "/ETSI.RFC3161"
_STRONG_DIGESTS: Final = frozenset({"sha256", "sha384", "sha512"})
#: Entries that only describe a file or a signature, and that some programs write twice.
_INFORMATION_KEYS: Final = frozenset(
    {"/Producer", "/Creator", "/CreationDate", "/ModDate", "/Info", "/Lang", "/Reason", "/M"}
)
_MAX_EMBEDDED: Final = 50  #: maximum number each of embedded certificates, CRLs and OCSP responses
_MAX_EMBEDDED_BYTES: Final = 32 * 1024 * 1024  #: their maximum total size, for each kind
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
    opened = open_pdf(data)
    reader, data = opened.reader, opened.data
    written = _scan_byte_ranges(data)
    if opened.needs_password:  # the byte ranges of signatures are never encrypted
        return PdfFacts(
            reasons=(SignatureReason.ENCRYPTED if written else SignatureReason.UNSIGNED,)
        )
    found = _find_signatures(reader, written)
    if len(found) > MAX_SIGNATURES:
        return PdfFacts(reasons=(SignatureReason.TOO_LARGE,))
    for signature in found:
        _verify_signature(signature, data)
    reasons = []
    # A signature that still fits the file was removed on purpose, if a later one covers it.
    signed_bytes = max((signature.end for signature in found), default=0)
    if any(
        not (_is_valid_byte_range(lost, data) and sum(lost[-2:]) < signed_bytes)
        for lost in written - _list_known_ranges(reader, found)
    ):
        reasons.append(SignatureReason.DESTROYED)
    signed = [signature for signature in found if not signature.is_timestamp]
    if not signed:
        return PdfFacts(reasons=tuple(reasons or [SignatureReason.UNSIGNED]))
    tail = b""
    if all(signature.problem in (None, SignatureReason.WEAK_ALGORITHM) for signature in signed):
        tail = data[signed[-1].end :].strip(PADDING)
        reasons += _compare_revisions(opened, found, has_tail=bool(tail))
        reasons += [SignatureReason.UNSIGNED_DATA] if opened.leading_bytes else []
    certificates, crls, responses = _collect_validation_data(reader, found)
    return PdfFacts(
        signatures=tuple(_build_signature_facts(signature, found) for signature in signed),
        reasons=tuple(reasons),
        unsigned_bytes=len(tail) + opened.leading_bytes,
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
        if 0 < gap < rest and not is_embedded and _is_in_signature(data, match.start()):
            ranges.add((0, gap, rest, length))
    return ranges


def _is_in_signature(data: bytes, at: int) -> bool:
    """Return whether a place is in a signature dictionary, and not in a trailer or a text."""
    start, end = data.rfind(b"obj", 0, at), data.find(b"endobj", at)
    has_contents = any(data.find(key, start, end) >= 0 for key in (b"/Contents", b"/SubFilter"))
    is_in_stream = _STREAM_START.search(data, start, at) is not None
    return has_contents and not is_in_stream and not data.endswith(b"end", 0, start)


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
    elif signature.subfilter not in (*_SUBFILTERS, _DOCUMENT_TIMESTAMP):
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
    is_sha1 = signature.subfilter == _SHA1_SUBFILTER
    if signature.is_timestamp:
        stamp = _verify_timestamp(embedded.signed_data, *covered)
        signature.intact = stamp is not None
        signature.timestamps = [stamp] if stamp else []
    else:
        inner = embedded.signed_data["encap_content_info"]["content"].native if is_sha1 else None
        digest = _compute_hash(embedded.md_algorithm, *([inner] if inner else covered))
        signature.intact = (not inner or inner == _compute_hash("sha1", *covered)) and all(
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
    is_weak = is_sha1 or embedded.md_algorithm not in _STRONG_DIGESTS
    return SignatureReason.WEAK_ALGORITHM if is_weak else None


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
    opened: OpenedPdf, found: list[_SignatureDictionary], *, has_tail: bool
) -> list[SignatureReason]:
    """Report the changes made to a PDF file between signatures or after the last one."""
    signed = [(s.number, s.embedded) for s in found if s.embedded and not s.is_timestamp]
    if len(signed) == 1 and not has_tail:
        return []
    reader, previous = opened.reader, signed[0][1]
    content = VisibleContentTracker(reader, opened.data, previous.signed_revision)
    stamps = {signature.number for signature in found if signature.is_timestamp}
    reasons, level = [], previous.docmdp_level

    def advance(revision: int, signatures: set[int]) -> bool:
        is_same = content.advance(revision, signatures, stamps)
        return is_same and opened.duplicate_keys <= _INFORMATION_KEYS

    for number, embedded in signed[1:]:
        is_same = advance(embedded.signed_revision, {number})
        if not is_same or level is MDPPerm.NO_CHANGES:
            reasons.append(SignatureReason.MODIFIED_BETWEEN)
        previous = embedded
        level = min(filter(None, (level, embedded.docmdp_level)), default=None)
    if not has_tail:
        return reasons
    if not advance(reader.xrefs.total_revisions - 1, set()):
        return [*reasons, _classify_update(reader, previous, level, stamps)]
    is_added = found[-1].is_timestamp or _has_new_security_store(reader, previous)
    is_plain = is_added and not opened.has_junk
    return [
        *reasons,
        SignatureReason.VALIDATION_DATA if is_plain else SignatureReason.UNSIGNED_DATA,
    ]


def _classify_update(
    reader: PdfFileReader, last: EmbeddedPdfSignature, level: MDPPerm | None, stamps: set[int]
) -> SignatureReason:
    """Return the verdict on updates after the last signature that may have changed the pages."""
    revisions = last.signed_revision, reader.xrefs.total_revisions - 1
    old, new = map(reader.get_historical_resolver, revisions)
    change = find_page_change(RevisionComparison(old, new, (), stamps, is_deep=True))
    if change is PageChange.NONE:
        return SignatureReason.UNSIGNED_DATA
    is_permitted = level is not None and change <= level.value
    if level is not None and level is not MDPPerm.NO_CHANGES:
        # pyHanko knows which fields are locked, but it never accepts annotations.
        with suppress(*_PARSE_ERRORS):
            result = DEFAULT_DIFF_POLICY.review_file(reader, revisions[0], last.fieldmdp, level)
            if isinstance(result, DiffResult):
                is_permitted = result.modification_level <= ModificationLevel.FORM_FILLING
            elif "locked" in str(result):
                is_permitted = False
    return SignatureReason.PERMITTED_CHANGES if is_permitted else SignatureReason.MODIFIED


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
    covering = [
        structs.replace(stamp, covers="document" if other.is_timestamp else "later")
        for other in found
        if other.problem is None and other.end > signature.end
        for stamp in other.timestamps[:1]
    ]
    return SignatureFacts(
        certificate=certificate,
        intact=signature.intact,
        problem=signature.problem,
        claimed_at=claimed_at,
        timestamps=(*signature.timestamps, *covering[:3]),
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
    return tuple(map(_limit_embedded, kinds.values()))


def _limit_embedded(values: list[bytes]) -> tuple[bytes, ...]:
    kept = sorted(dict.fromkeys(values), key=len)[:_MAX_EMBEDDED]
    sizes = accumulate(map(len, kept))
    return tuple(
        value for value, size in zip(kept, sizes, strict=True) if size <= _MAX_EMBEDDED_BYTES
    )
