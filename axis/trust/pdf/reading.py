"""Extract the signatures of a PDF file with pyHanko, and verify their integrity.

The file is untrusted: any exception may be raised, and time and memory are not limited here.
A signature is broken or destroyed only if its digest or its value was compared and differs.
"""

from __future__ import annotations

import hashlib
import zlib
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import accumulate, islice
from typing import Any, Final

from asn1crypto import algos, cms, ocsp
from cryptography.exceptions import UnsupportedAlgorithm
from msgspec import structs
from pyhanko.pdf_utils import generic
from pyhanko.pdf_utils.misc import PdfError
from pyhanko.pdf_utils.reader import PdfFileReader
from pyhanko.sign.diff_analysis import DEFAULT_DIFF_POLICY, DiffResult, ModificationLevel
from pyhanko.sign.fields import MDPPerm, enumerate_sig_fields
from pyhanko.sign.general import extract_signer_info, find_unique_cms_attribute
from pyhanko.sign.validation import generic_cms
from pyhanko.sign.validation.pdf_embedded import EmbeddedPdfSignature, extract_contents
from pyhanko.sign.validation.status import SignatureCoverageLevel

from axis.trust.pdf.comparison import RevisionComparison, locate_value
from axis.trust.pdf.opening import HEX_STRING, PADDING, OpenedPdf, list_origins, open_pdf
from axis.trust.pdf.pages import PageChange, find_page_change
from axis.trust.pdf.revisions import VisibleContentTracker
from axis.trust.pdf.scanning import is_whole_pdf, may_hold_signature, scan_signatures
from axis.trust.pdf.values import (
    MAX_SIGNATURES,
    PdfFacts,
    SignatureFacts,
    SignatureReason,
    TimestampFacts,
)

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
    *(NotImplementedError, UnsupportedAlgorithm, AssertionError),
)


@dataclass(slots=True, kw_only=True)
class _SignatureDictionary:
    """A signature dictionary found in a PDF file."""

    byte_range: tuple[int, ...]
    subfilter: str
    contents: bytes = b""  #: its CMS data
    number: int = -1  #: the number of the object that holds it
    embedded: EmbeddedPdfSignature | None = None  #: None if the parser cannot find or read it
    problem: SignatureReason | None = None
    intact: bool = False
    timestamps: list[TimestampFacts] = field(default_factory=list)

    @property
    def end(self) -> int:
        return sum(self.byte_range[-2:])

    @property
    def is_timestamp(self) -> bool:
        return self.subfilter == _DOCUMENT_TIMESTAMP

    @property
    def signed_data(self) -> cms.SignedData:
        return cms.ContentInfo.load(self.contents)["content"]


def read_pdf_signatures(data: bytes) -> PdfFacts:
    """Read the signatures in a PDF file and detect changes made after signing."""
    try:
        return _read_opened(open_pdf(data))
    except (*_PARSE_ERRORS, ArithmeticError, RecursionError, zlib.error):
        data = data[list_origins(data)[0] :]
    if is_whole_pdf(data) and not may_hold_signature(data):
        return PdfFacts(reasons=(SignatureReason.UNSIGNED,))
    found = list(_scan_dictionaries(data).values())[:MAX_SIGNATURES]
    for signature in found:
        _verify_signature(signature, data)
    facts = tuple(_build_signature_facts(each, found) for each in found if not each.is_timestamp)
    return PdfFacts(signatures=facts, reasons=(SignatureReason.UNREADABLE,))


def _read_opened(opened: OpenedPdf) -> PdfFacts:
    reader, data = opened.reader, opened.data
    written = _scan_dictionaries(data)
    if opened.needs_password:  # the byte ranges of signatures are never encrypted
        return PdfFacts(
            reasons=(SignatureReason.ENCRYPTED if written else SignatureReason.UNSIGNED,)
        )
    found = _find_signatures(reader, set(written))
    # A signature that still fits the file was removed on purpose, if a later one covers it.
    signed_bytes = max((signature.end for signature in found), default=0)
    known = _list_known_ranges(reader, found)
    lost = [
        each
        for byte_range, each in written.items()
        if byte_range not in known and (byte_range or not found)
        if not (_is_valid_byte_range(byte_range, data) and each.end < signed_bytes)
    ]
    if len(found) + len(lost) > MAX_SIGNATURES:
        return PdfFacts(reasons=(SignatureReason.TOO_LARGE,))
    for signature in (*found, *lost):
        _verify_signature(signature, data)
    is_incomplete = lost or (not found and may_hold_signature(data[opened.end :]))
    reasons = [SignatureReason.UNREADABLE] if is_incomplete else []
    # An unused dictionary says nothing against the signatures that readers show.
    is_sound = not opened.has_junk and any(signature.intact for signature in found)
    found += (signature for signature in lost if signature.intact or not is_sound)
    found.sort(key=lambda signature: signature.end)
    signed = [signature for signature in found if not signature.is_timestamp]
    if not signed:
        return PdfFacts(reasons=tuple(reasons or [SignatureReason.UNSIGNED]))
    tail = b""
    if all(signature.problem in (None, SignatureReason.WEAK_ALGORITHM) for signature in signed):
        tail = data[signed[-1].end :].strip(PADDING)
        reasons += _compare_revisions(opened, found, has_tail=bool(tail))
        reasons += [SignatureReason.UNSIGNED_DATA] if opened.leading_bytes else []
    elif signed[-1].problem is SignatureReason.UNREADABLE:
        reasons += _compare_with_lost(opened, signed[-1])
    certificates, crls, responses = _collect_validation_data(reader, found)
    return PdfFacts(
        signatures=tuple(_build_signature_facts(signature, found) for signature in signed),
        reasons=tuple(reasons),
        unsigned_bytes=len(tail) + opened.leading_bytes,
        certificates=certificates,
        crls=crls,
        ocsp_responses=responses,
    )


def _scan_dictionaries(data: bytes) -> dict[tuple[int, ...], _SignatureDictionary]:
    return {
        byte_range: _SignatureDictionary(byte_range=byte_range, subfilter=form, contents=contents)
        for byte_range, form, contents in scan_signatures(data)
    }


def _find_signatures(
    reader: PdfFileReader, written: set[tuple[int, ...]]
) -> list[_SignatureDictionary]:
    """Return the signatures of a PDF file's fields.

    Programs that save a file again often drop its form and keep the signature's widget on the page.
    """
    found: dict[int, _SignatureDictionary] = {}

    def add(widget: Any) -> None:
        value, reference = widget["/V"], locate_value(widget)
        is_new = len(found) <= MAX_SIGNATURES and reference.idnum not in found
        if not (is_new and isinstance(value, generic.DictionaryObject)):
            return
        signature = found[reference.idnum] = _SignatureDictionary(
            number=reference.idnum,
            byte_range=tuple(map(int, _read_array(value, "/ByteRange"))),
            subfilter=str(value.get("/SubFilter")),
        )
        with suppress(*_PARSE_ERRORS):
            vars(value)["reference"] = reference  # pyHanko expects one even in a direct dictionary
            signature.contents = extract_contents(value)
            signature.embedded = EmbeddedPdfSignature(reader, widget, "")

    for _, _, widget in enumerate_sig_fields(reader, filled_status=True):
        add(widget.get_object())
    if not found or written - {signature.byte_range for signature in found.values()}:
        for widget in _list_signature_widgets(reader):
            add(widget)
    return list(found.values())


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
    signature.problem = SignatureReason.UNSUPPORTED
    starts, lengths = signature.byte_range[::2], signature.byte_range[1::2]
    if signature.subfilter not in (*_SUBFILTERS, _DOCUMENT_TIMESTAMP) or not any(lengths):
        return
    with suppress(*_PARSE_ERRORS):
        covered = [memoryview(data)[at:][:size] for at, size in zip(starts, lengths, strict=True)]
        is_plain = _is_valid_byte_range(signature.byte_range, data)
        signature.intact = _verify_cms(signature, covered)
        if not signature.intact:
            signature.problem = SignatureReason.BROKEN if is_plain else SignatureReason.DESTROYED
        elif not is_plain:
            signature.problem = SignatureReason.UNSIGNED_DATA
        elif (embedded := signature.embedded) is None:
            signature.problem = SignatureReason.UNREADABLE
        elif embedded.evaluate_signature_coverage() < SignatureCoverageLevel.ENTIRE_REVISION:
            signature.problem = SignatureReason.UNSIGNED_DATA
        else:
            is_strong = embedded.md_algorithm in _STRONG_DIGESTS
            is_weak = signature.subfilter == _SHA1_SUBFILTER or not is_strong
            signature.problem = SignatureReason.WEAK_ALGORITHM if is_weak else None


def _is_valid_byte_range(byte_range: tuple[int, ...], data: bytes) -> bool:
    """Return whether a byte range starts at offset 0 and omits exactly one hex string."""
    if len(byte_range) != 4:
        return False
    start, gap, rest, length = byte_range
    if start != 0 or not 0 < gap < rest <= rest + length <= len(data):
        return False
    return HEX_STRING.fullmatch(data, gap, rest) is not None


def _verify_cms(signature: _SignatureDictionary, covered: list[memoryview]) -> bool:
    """Return whether a signature matches the given bytes, and store its timestamps."""
    signed = signature.signed_data
    if signature.is_timestamp:
        stamp = _verify_timestamp(signed, *covered)
        signature.timestamps = [stamp] if stamp else []
        return stamp is not None
    is_sha1 = signature.subfilter == _SHA1_SUBFILTER
    inner = signed["encap_content_info"]["content"].native if is_sha1 else None
    value = extract_signer_info(signed)["signature"].native
    stamps = (_verify_timestamp(token, value) for token in _list_timestamp_tokens(signed))
    signature.timestamps = [stamp for stamp in stamps if stamp is not None]
    if inner:
        return inner == _compute_hash("sha1", *covered) and _verify_signer(signed, "data", inner)
    return _verify_signer(signed, "data", *covered)


def _verify_signer(signed: cms.SignedData, kind: str, *content: bytes | memoryview) -> bool:
    """Return whether the digest and the signature value match. Raise if they cannot be compared."""
    signer = extract_signer_info(signed)
    algorithm, attributes = signer["digest_algorithm"]["algorithm"].native, signer["signed_attrs"]
    digest = _compute_hash(algorithm, *content)
    if attributes and find_unique_cms_attribute(attributes, "message_digest").native != digest:
        return False
    name = algos.SignedDigestAlgorithmId.load(signer["signature_algorithm"].contents).native
    if name == "rsassa_pkcs1v15" or name.endswith("_rsa"):
        # Its parameters mean nothing. The Government's signing program has written those of PSS.
        signer["signature_algorithm"] = {"algorithm": name}
    certificate = generic_cms.extract_certs_for_validation(signed).signer_cert
    for _ in range(2):
        if all(generic_cms.validate_sig_integrity(signer, certificate, kind, digest)):
            return True
        attributes.dump(force=True)  # they are signed in DER, but may be stored in BER
    # pyHanko gives the same answer for an unknown algorithm, or one that does not fit the rest.
    scheme, key = signer["signature_algorithm"].signature_algo, certificate.public_key.algorithm
    if not scheme.startswith(key) or (name.startswith(("sha", "md")) and algorithm not in name):
        raise NotImplementedError(name)
    return False


def _list_timestamp_tokens(signed: cms.SignedData) -> list[cms.SignedData]:
    with suppress(*_PARSE_ERRORS):
        tokens = generic_cms.extract_tst_data_iter(extract_signer_info(signed), signed=False)
        return list(islice(tokens, 3))
    return []


def _verify_timestamp(token: cms.SignedData, *stamped: bytes | memoryview) -> TimestampFacts | None:
    """Return a timestamp if it is intact, strongly signed and covers the given bytes."""
    with suppress(*_PARSE_ERRORS):
        content, signer = token["encap_content_info"]["content"], extract_signer_info(token)
        imprint, algorithm = content.parsed["message_imprint"], signer["digest_algorithm"]
        certificate = generic_cms.extract_certs_for_validation(token).signer_cert
        expected = _compute_hash(imprint["hash_algorithm"]["algorithm"].native, *stamped)
        if (
            algorithm["algorithm"].native in _STRONG_DIGESTS
            and imprint["hashed_message"].native == expected
            and _verify_signer(token, "tst_info", bytes(content))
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
        return [*reasons, _classify_update(opened, previous, level, stamps)]
    is_added = found[-1].is_timestamp or _has_new_security_store(reader, previous)
    is_plain = is_added and not opened.has_junk
    return [
        *reasons,
        SignatureReason.VALIDATION_DATA if is_plain else SignatureReason.UNSIGNED_DATA,
    ]


def _classify_update(
    opened: OpenedPdf, last: EmbeddedPdfSignature, level: MDPPerm | None, stamps: set[int]
) -> SignatureReason:
    """Return the verdict on updates after the last signature that may have changed the pages."""
    reader, revision = opened.reader, last.signed_revision
    change = _find_change(opened, revision, stamps)
    if change is PageChange.NONE:
        return SignatureReason.UNSIGNED_DATA
    is_permitted = level is not None and change <= level.value
    if level is not None and level is not MDPPerm.NO_CHANGES:
        # pyHanko knows which fields are locked, but it never accepts annotations.
        with suppress(*_PARSE_ERRORS):
            result = DEFAULT_DIFF_POLICY.review_file(reader, revision, last.fieldmdp, level)
            if isinstance(result, DiffResult):
                is_permitted = result.modification_level <= ModificationLevel.FORM_FILLING
            elif "locked" in str(result):
                is_permitted = False
    return SignatureReason.PERMITTED_CHANGES if is_permitted else SignatureReason.MODIFIED


def _compare_with_lost(opened: OpenedPdf, last: _SignatureDictionary) -> list[SignatureReason]:
    """Report a change of the pages after an intact signature that no field refers to."""
    xrefs = opened.reader.xrefs
    ends = [xrefs.get_xref_container_info(n).end_location for n in range(xrefs.total_revisions)]
    covered = [number for number, end in enumerate(ends) if last.byte_range[2] < end <= last.end]
    permitted = PageChange.ANNOTATIONS if b"/DocMDP" in opened.data else PageChange.NONE
    is_changed = covered and _find_change(opened, covered[-1], set()) > permitted
    return [SignatureReason.MODIFIED] if is_changed else []


def _find_change(opened: OpenedPdf, revision: int, stamps: set[int]) -> PageChange:
    """Return the greatest change of the pages since a revision that is certain."""
    reader = opened.reader
    old, new = map(reader.get_historical_resolver, (revision, reader.xrefs.total_revisions - 1))
    change = find_page_change(RevisionComparison(old, new, (), stamps, is_deep=True))
    # Readers may show the signed value of an entry that an update has twice.
    start = reader.xrefs.get_xref_container_info(revision).end_location
    keys = opened.duplicate_keys - _INFORMATION_KEYS
    is_packed = opened.data.find(b"/ObjStm", start) >= 0
    is_ambiguous = any(is_packed or opened.data.count(key.encode(), start) > 1 for key in keys)
    return PageChange.NONE if is_ambiguous else change


def _has_new_security_store(reader: PdfFileReader, last: EmbeddedPdfSignature) -> bool:
    """Return whether the PDF's Document Security Store changed after the last signature."""
    store = dict.get(reader.root, "/DSS")
    if isinstance(store, generic.IndirectObject):
        return bool(reader.xrefs.get_last_change(store.reference) > last.signed_revision)
    return store is not None and "/DSS" not in reader.get_historical_root(last.signed_revision)


def _build_signature_facts(
    signature: _SignatureDictionary, found: list[_SignatureDictionary]
) -> SignatureFacts:
    certificate = None
    with suppress(*_PARSE_ERRORS):
        carried = generic_cms.extract_certs_for_validation(signature.signed_data)
        certificate = carried.signer_cert.dump()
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
        claimed_at=_read_claimed_time(signature.embedded) if signature.embedded else None,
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
            for signed in (embedded.signed_data, *_list_timestamp_tokens(embedded.signed_data)):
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
