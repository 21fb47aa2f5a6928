"""Verify an evidence file offline."""

from __future__ import annotations

import io
from collections.abc import Iterable, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import IO, Final

import msgspec
from cryptography import x509

from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.ledger.events import LedgerEvent
from axis.ledger.evidence_record import verify_evidence_record
from axis.ledger.note import VerifierKey, parse_note
from axis.ledger.receipt import VerifiedReceipt, verify_receipt
from axis.ledger.timestamp import verify_timestamp_response
from axis.services.audit.evidence.container import (
    ATTACHMENT_INDEX_PATH,
    MANIFEST_PATH,
    PAGE_PATH,
    SIGNATURES_PATH,
    ContainerReader,
    get_package_path,
    get_wrapper_path,
    list_sealed_files,
    open_container,
)
from axis.services.audit.evidence.contents import (
    FileContent,
    PackageContents,
    open_scratch,
    unwrap_content,
)
from axis.services.audit.evidence.page import parse_statement
from axis.services.audit.evidence.seal import verify_ledger_signature
from axis.services.audit.evidence.statement import EvidenceStatement, PackageDescription
from axis.services.audit.evidence.xades import verify_digests
from axis.structs import prepare_struct_type
from axis.trust.extensions import strip_malformed_extensions
from axis.trust.pdf.values import SignatureReport
from axis.trust.signxml_check import check_with_signxml
from axis.trust.values import MAX_SIGNXML_BYTES, SignxmlOutcome, find_signxml_obstacle

#: The maximum size of the page and of the seal, which are verified in memory.
MAX_SIGNED_FILE_BYTES: Final = 128 * 1024 * 1024
#: The maximum size of a container that is read from a pipe, and therefore into memory.
_PIPE_BYTES: Final = 1 << 30
#: The extensions of files that a browser would run.
_PAGE_EXTENSIONS: Final = (".html", ".htm", ".xhtml", ".mht", ".mhtml", ".svg")


@dataclass(frozen=True, slots=True, kw_only=True)
class EvidenceVerification:
    """The result of successfully verifying an evidence file."""

    seal_sha256: str  #: fingerprint of the certificate that sealed it
    seal_subject: str
    receipts: Mapping[str, VerifiedReceipt]  #: by file name
    packages: Mapping[str, str]  #: the SHA-256 of each package in hexadecimal, by file name
    stamped: Mapping[str, datetime]  #: the time of each timestamp, by file name
    reports: Mapping[str, SignatureReport]  #: the PDF signature reports, by their SHA-256
    #: None for a file without a page, whose seal the ledger key has not signed either
    statement: EvidenceStatement | None
    is_key_retired: bool = False  #: the page was signed with a key that has been replaced since
    #: signxml's outcome for each accepted package, by file name
    signxml: Mapping[str, SignxmlOutcome] = field(default_factory=dict)


def verify_evidence(
    content: bytes | Path,
    log_keys: Iterable[VerifierKey],
    *,
    witnesses: Iterable[VerifierKey] = (),
    seal_sha256: str | None = None,
    tsa_roots: Iterable[x509.Certificate] = (),
) -> EvidenceVerification:
    """Verify an evidence file's seal, page, receipts and contents.

    Args:
        content: the file or its path.
        log_keys: the keys of the yearly logs.
        witnesses: the keys of known witnesses.
        seal_sha256: required fingerprint (hexadecimal) of the seal's certificate. If it is not
            given and the result has no statement, the caller must compare the fingerprint.
        tsa_roots: trust anchors for timestamps; without any, timestamps are not verified.

    Raises:
        AxisError: ``evidence.container-malformed``: it is not such a container.
        AxisError: ``evidence.signature``: a file was changed, added or removed.
        AxisError: ``evidence.content-mismatch``: a reason or an attachment is not the sender's.
        AxisError: ``evidence.foreign``: another certificate made the seal.
        AxisError: ``signature.verifiers-disagree``: signxml refuses an accepted package.
        AxisError: a receipt or timestamp in it is invalid.
        OSError: the file cannot be opened.
    """
    keys, known_witnesses, roots = list(log_keys), list(witnesses), list(tsa_roots)
    with _open_seekable(content) as source, open_container(source) as container:
        # 1. The seal, which must cover every file.
        digests = {name: container.digests[name] for name in list_sealed_files(container.digests)}
        signatures = container.read(SIGNATURES_PATH, MAX_SIGNED_FILE_BYTES)
        certificate = verify_digests(signatures, digests)
        fingerprint = certificate.sha256.hex()
        if seal_sha256 is not None and fingerprint != seal_sha256.lower().replace(":", ""):
            raise AxisError("evidence.foreign", expected=seal_sha256, got=fingerprint)
        # 2. Each receipt, with the key of its log.
        receipts = {
            name: _verify_receipt(container.read(name), keys, known_witnesses)
            for name in digests
            if name.endswith(".tlog-proof")
        }
        # 3. The page with its code, and the seal itself, which the ledger key must have signed.
        notes = "".join({str(receipt.signed.note) for receipt in receipts.values()})
        keys = [key.follow(notes) for key in keys]
        statement = _verify_page(container, signatures, keys)
        finals = {
            name: receipts.pop(name) for name in list(receipts) if name.startswith("records/")
        }
        # 4. The packages, attachments and reports, and the timestamps.
        packages = statement.packages if statement else ()
        unpacked = {item.file for package in packages for item in package.attachments}
        _verify_contents(
            {name: digest for name, digest in digests.items() if name not in unpacked},
            list(receipts.values()),
        )
        # 5. The unpacked attachments and the reasons, against the packages that the senders signed.
        acceptances = {
            receipt.values.get("package"): receipt.values
            for receipt in receipts.values()
            if receipt.leaf.event == LedgerEvent.SUBMISSION_ACCEPTANCE
        }
        for package in packages:
            _verify_unpacked(container, package, acceptances.get(package.id, {}))
        return EvidenceVerification(
            seal_sha256=fingerprint,
            seal_subject=certificate.subject,
            receipts=receipts,
            packages={
                n: digest.hex() for n, digest in digests.items() if n.startswith("packages/")
            },
            stamped=_verify_timestamps(container, roots)
            | _verify_records(container, finals, roots),
            reports=_read_reports(container, receipts.values()),
            statement=statement,
            is_key_retired=statement is not None and not _is_signed_by(keys, signatures),
            signxml=_check_package_signatures(container, receipts.values()),
        )


def _check_package_signatures(
    container: ContainerReader, receipts: Iterable[VerifiedReceipt]
) -> dict[str, SignxmlOutcome]:
    """Verify the accepted packages with signxml. A refused package may have any signature."""
    accepted = {
        receipt.values.get("body"): receipt.leaf.weak or None
        for receipt in receipts
        if receipt.leaf.event == LedgerEvent.SUBMISSION_ACCEPTANCE
    }
    outcomes = {}
    for name, digest in container.digests.items():
        if name.startswith("packages/") and (key := f"sha256:{digest.hex()}") in accepted:
            try:
                outcomes[name] = find_signxml_obstacle(
                    container.get_size(name), accepted[key]
                ) or check_with_signxml(container.read(name, MAX_SIGNXML_BYTES))
            except AxisError as error:
                error.facts["reason"] = f"{name}: {error.facts.get('reason')}"
                raise
    return outcomes


def _is_signed_by(keys: Sequence[VerifierKey], signatures: bytes) -> bool:
    try:
        verify_ledger_signature(SIGNATURES_PATH, signatures, keys)
    except AxisError:
        return False
    return True


def _open_seekable(content: bytes | Path) -> IO[bytes]:
    if isinstance(content, bytes):
        return io.BytesIO(content)
    return content.open("rb") if content.is_file() else io.BytesIO(read_file(content, _PIPE_BYTES))


def _verify_receipt(
    file: bytes, keys: Sequence[VerifierKey], witnesses: Sequence[VerifierKey]
) -> VerifiedReceipt:
    refusal: AxisError | None = None
    for key in keys:
        try:
            return verify_receipt(file, key, witnesses)
        except AxisError as error:
            refusal = error
    raise refusal or AxisError(
        "evidence.container-malformed", reason="no ledger public key was provided"
    )


def _verify_page(
    container: ContainerReader, signatures: bytes, keys: Sequence[VerifierKey]
) -> EvidenceStatement | None:
    """Verify the ledger key's signatures and return the statement, or None if there is no page."""
    if PAGE_PATH not in container.digests:
        # Anyone can seal a container without a page, so it must not hold a page by another name.
        for name in container.digests:
            if name.lower().endswith(_PAGE_EXTENSIONS):
                raise AxisError("evidence.signature", reason=f"the ledger key did not sign {name}")
        return None
    # The file may be older than a key change, in which case only its timestamps prove that.
    keys = [*keys, *(retired for key in keys for retired in key.list_retired())]
    keys = [verify_ledger_signature(SIGNATURES_PATH, signatures, keys)]
    page = container.read(PAGE_PATH, MAX_SIGNED_FILE_BYTES)
    verify_ledger_signature(PAGE_PATH, page, keys)
    statement = parse_statement(page)
    if not any(str(keys[0].for_origin(key.partition("+")[0])) == key for key in statement.keys):
        raise AxisError("evidence.signature", reason=f"{PAGE_PATH} names another ledger key")
    if container.digests.get(MANIFEST_PATH, b"").hex() != statement.manifest_sha256:
        raise AxisError("evidence.signature", reason=f"the ledger key did not sign {MANIFEST_PATH}")
    return statement


def _verify_contents(digests: Mapping[str, bytes], receipts: Sequence[VerifiedReceipt]) -> None:
    """Check that receipts name the packages and attachments, and that file names are digests."""
    bodies = {receipt.values.get("body") for receipt in receipts}
    parts = {part for receipt in receipts for part in receipt.values.get("parts", "").split(",")}
    for name, digest in digests.items():
        folder, _, rest = name.partition("/")
        value = f"sha256:{digest.hex()}"
        is_attachment = folder == "attachments" and name != ATTACHMENT_INDEX_PATH
        if (folder == "packages" and value not in bodies) or (is_attachment and value not in parts):
            raise AxisError("evidence.container-malformed", reason=f"no receipt covers {name}")
        is_named_by_digest = is_attachment or (folder == "signatures" and rest != "index.json")
        if is_named_by_digest and not rest.startswith(f"{digest.hex()}."):
            raise AxisError(
                "evidence.container-malformed",
                reason=f"the digest of {name} does not match its file name",
            )


def _verify_unpacked(
    container: ContainerReader, package: PackageDescription, acceptance: Mapping[str, str]
) -> None:
    """Check that a package has the reason and the attachments that the statement gives it."""
    path, parts = get_package_path(package.id), acceptance.get("parts", "").split(",")
    included = [item for item in package.attachments if item.file]
    with ExitStack() as stack:
        inline: dict[str, FileContent] = {}
        if package.reason is not None or any(item.is_unwrapped for item in included):
            if f"sha256:{container.digests.get(path, b'').hex()}" != acceptance.get("body"):
                raise AxisError("evidence.container-malformed", reason=f"no receipt covers {path}")
            contents = PackageContents(container.stream(path), open_scratch(stack))
            if package.reason is not None and contents.read_reason() != package.reason:
                raise AxisError("evidence.content-mismatch", name=PAGE_PATH, package=package.id)
            inline = {content.sha256.hex(): content for content in contents.inline}
        for item in included:
            expected: str | None = item.sha256
            if item.is_unwrapped:
                wrapper = inline.get(item.sha256) or _find_wrapper(container, item.sha256)
                expected = _hash_unwrapped(wrapper) if wrapper else None
            actual = container.digests.get(item.file or "", b"").hex()
            if f"sha256:{item.sha256}" not in parts or not actual == expected == item.file_sha256:
                raise AxisError("evidence.content-mismatch", name=item.file, package=package.id)


def _find_wrapper(container: ContainerReader, sha256: str) -> FileContent | None:
    path, digest = get_wrapper_path(sha256), bytes.fromhex(sha256)
    if container.digests.get(path) != digest:
        return None
    stream = partial(container.stream, path)
    return FileContent(sha256=digest, size_bytes=container.get_size(path), stream=stream)


def _hash_unwrapped(wrapper: FileContent) -> str | None:
    with ExitStack() as stack:
        content = unwrap_content(wrapper, stack)
    return content.sha256.hex() if content else None


def _read_reports(
    container: ContainerReader, receipts: Iterable[VerifiedReceipt]
) -> dict[str, SignatureReport]:
    """Return the signature reports whose digests are in receipts."""
    digests = {
        str(receipt.leaf.facts["report"])
        for receipt in receipts
        if receipt.leaf.event == LedgerEvent.ATTACHMENT_CHECK and receipt.leaf.facts
    }
    return {
        digest: msgspec.json.decode(container.read(name), type=prepare_struct_type(SignatureReport))
        for digest in digests
        if (name := f"signatures/{digest}.json") in container.digests
    }


def _verify_timestamps(
    container: ContainerReader, roots: Sequence[x509.Certificate]
) -> dict[str, datetime]:
    return {
        name: verify_timestamp_response(
            container.read(name),
            container.read(name.removesuffix(".tsr") + ".checkpoint"),
            roots,
            repair=strip_malformed_extensions,
        )
        for name in container.digests
        if roots and name.endswith(".tsr")
    }


def _verify_records(
    container: ContainerReader,
    receipts: Mapping[str, VerifiedReceipt],
    roots: Sequence[x509.Certificate],
) -> dict[str, datetime]:
    """Verify the evidence records, and that their receipts are proofs for their checkpoints."""
    notes = {
        name: container.read(name.removesuffix(".ers") + ".checkpoint")
        for name in container.digests
        if name.startswith("records/") and name.endswith(".ers")
    }
    texts = {parse_note(note).text for note in notes.values()}
    for name, receipt in receipts.items():
        if receipt.signed.note.text not in texts:
            raise AxisError("evidence.container-malformed", reason=f"no record covers {name}")
    return {
        name: verify_evidence_record(container.read(name), note, roots, strip_malformed_extensions)
        for name, note in notes.items()
        if roots
    }
