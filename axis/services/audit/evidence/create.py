"""Create the evidence file of a document."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import IO, Final
from uuid import UUID

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.document import is_change
from axis.delivery.model.restores import REPAIR_PERIOD
from axis.delivery.model.values import Package
from axis.envelope.errors import EnvelopeError
from axis.errors import AxisError
from axis.ledger.checkpoint import verify_checkpoint
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.note import NoteSigner
from axis.ledger.timestamp import extract_timestamp_token
from axis.services.audit.evidence import descriptions, materials
from axis.services.audit.evidence.attachments import AttachmentUnpacker
from axis.services.audit.evidence.container import (
    MANIFEST_PATH,
    PAGE_PATH,
    SIGNATURES_PATH,
    ContainerWriter,
    build_manifest,
    create_container,
    get_package_path,
    list_sealed_files,
)
from axis.services.audit.evidence.contents import PackageContents, open_scratch
from axis.services.audit.evidence.page import EmbeddedFiles, render_page
from axis.services.audit.evidence.readme import README
from axis.services.audit.evidence.seal import (
    append_ledger_signature,
    create_one_time_signer,
    has_configured_seal,
    load_evidence_signer,
)
from axis.services.audit.evidence.statement import (
    AttachmentDescription,
    EvidenceStatement,
    Omission,
)
from axis.services.audit.evidence.xades import sign_digests
from axis.services.documents.history import DocumentHistory, load_unambiguous_history
from axis.services.ledger.gaps import list_gaps
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.signing import get_log_origin, load_current_signer
from axis.services.ledger.timestamping import request_timestamp
from axis.settings import Settings
from axis.store.attachments import list_file_blocks
from axis.store.bodies import BodyStore, open_configured_body_store
from axis.store.engine import transaction
from axis.trust.certificates import Certificate

#: The maximum total size of the packages in one container. Further packages are only named.
MAX_PACKAGE_BYTES: Final = 2_000_000_000
#: The maximum total size of the attachments in one container. Further ones are only named.
MAX_ATTACHMENT_BYTES: Final = 4 << 30
#: The maximum total size of the packages of which the page holds a copy, and of the attachments.
MAX_EMBEDDED_BYTES: Final = 8 * 1024 * 1024
#: The maximum number of packages for one DocumentId: six statuses from each of 3,321 communes.
#: Later statuses still have their receipts, but not their own packages.
MAX_DOCUMENT_PACKAGES: Final = 20_000


def load_evidence_history(engine: sa.Engine, document: str) -> DocumentHistory:
    """Load the history of a document given by DocumentId, number or package id.

    Raises:
        AxisError: ``document.unknown``: no document has this id or number.
        AxisError: ``document.ambiguous``: several documents have this number.
    """
    return load_unambiguous_history(engine, document, per_document=MAX_DOCUMENT_PACKAGES)


def create_evidence_package(
    engine: sa.Engine, settings: Settings, document: str, *, now: Callable[[], datetime]
) -> bytes:
    """Return a document's evidence file in memory. See :func:`write_evidence_file`."""
    output = io.BytesIO()
    write_evidence_file(engine, settings, load_evidence_history(engine, document), output, at=now())
    return output.getvalue()


def write_evidence_file(
    engine: sa.Engine,
    settings: Settings,
    history: DocumentHistory,
    output: IO[bytes],
    *,
    at: datetime,
    check_cancelled: Callable[[], None] = lambda: None,
) -> int:
    """Write the evidence file of a document to a seekable file, which is unusable after an error.

    ``check_cancelled`` is called between steps and can stop the work with an exception.

    Returns:
        The number of ledger entries that are left out because the notary has not signed them yet.

    Raises:
        AxisError: ``evidence.not-signed``: the notary has signed no entry of the document yet.
        AxisError: ``evidence.no-seal``: the seal is configured incompletely.
        AxisError: a body, a key or the tiles cannot be read.
    """
    is_configured = has_configured_seal(settings)
    seal = load_evidence_signer(settings) if is_configured else create_one_time_signer(at)
    with create_container(output, at.astimezone(VIETNAM_TIMEZONE)) as container:
        builder = _EvidenceBuilder(
            engine=engine,
            settings=settings,
            bodies=open_configured_body_store(settings),
            history=history,
            presented=descriptions.select_presented_history(history),
            certificates=materials.load_signing_certificates(engine, history.packages),
            container=container,
            check_cancelled=check_cancelled,
        )
        # 1. The evidence, and everything that is needed to verify it.
        container.add("README.txt", README.encode())
        builder.add_receipts()
        builder.add_packages()
        builder.unpack_packages()
        builder.add_materials()
        # 2. The page, which lists the digests of all files so far.
        sealed = [*list_sealed_files(container.digests), PAGE_PATH]
        container.add(MANIFEST_PATH, build_manifest(sealed))
        page = builder.build_page(at, seal.certificate.subject if is_configured else None)
        signer = builder.signers[max(builder.signers)]
        container.add(PAGE_PATH, append_ledger_signature(PAGE_PATH, page, signer))
        # 3. The seal over all files, including the page.
        digests = {name: container.digests[name] for name in sealed}
        signatures = sign_digests(digests, seal, at, partial(_try_timestamp, settings))
        container.add(SIGNATURES_PATH, append_ledger_signature(SIGNATURES_PATH, signatures, signer))
    return builder.unsigned_entries


@dataclass(slots=True, kw_only=True)
class _EvidenceBuilder:
    """Adds the parts of an evidence file to its container, and collects the page's content."""

    engine: sa.Engine
    settings: Settings
    bodies: BodyStore
    history: DocumentHistory
    presented: DocumentHistory
    certificates: Mapping[bytes, Certificate]
    container: ContainerWriter
    check_cancelled: Callable[[], None]
    embedded: EmbeddedFiles = field(default_factory=EmbeddedFiles)
    signers: dict[int, NoteSigner] = field(default_factory=dict)  #: by log
    #: the log and index of one entry for each checkpoint in the receipts
    checkpoints: dict[str, tuple[int, int]] = field(default_factory=dict)
    #: the ids of the packages for which a receipt states the digest
    proven: set[str] = field(default_factory=set)
    attachments: dict[UUID, tuple[AttachmentDescription, ...]] = field(default_factory=dict)
    reasons: dict[UUID, str | None] = field(default_factory=dict)
    unsigned_entries: int = 0

    def add_receipts(self) -> None:
        """Add the receipt of each ledger entry that a checkpoint covers."""
        presented = {package.id for package in self.presented.packages}
        source = ReceiptSource(self.engine, self.settings)
        for receipt in source.iter_receipts(self.history.entries, stamped=True):
            self.check_cancelled()
            entry, proof = receipt.entry, receipt.proof
            if proof is None or entry.log is None:
                self.unsigned_entries += 1
                continue
            if entry.log not in self.signers:
                origin = get_log_origin(self.settings, entry.log)
                self.signers[entry.log] = load_current_signer(self.engine, self.settings, origin)
            if proof.checkpoint not in self.checkpoints:
                verify_checkpoint(proof.checkpoint, self.signers[entry.log].verifier)
                self.checkpoints[proof.checkpoint] = (entry.log, proof.index)
            # The first entry of a package records its acceptance or refusal, with its digest.
            self.proven.add(str(entry.package_id))
            name, content = f"evidence/{receipt.name}", str(proof).encode()
            self.container.add(name, content)
            if entry.package_id in presented:
                self.embedded.add(name, content)
        if not any(str(package_id) in self.proven for package_id in presented):
            raise AxisError("evidence.not-signed")

    def add_packages(self) -> None:
        """Add the packages that have a receipt and have not been deleted."""
        presented = {package.id for package in self.presented.packages}
        remaining, embeddable = MAX_PACKAGE_BYTES, MAX_EMBEDDED_BYTES
        for package in self.history.packages:
            fits = package.size_bytes <= remaining
            if not (fits and str(package.id) in self.proven and self.bodies.has(package.digest)):
                continue
            remaining -= package.size_bytes
            name = get_package_path(package.id)
            self.container.add_stream(name, self._stream(package.digest), package.size_bytes)
            if package.id in presented and package.size_bytes <= embeddable:
                embeddable -= package.size_bytes
                self.embedded.add(name, self.bodies.read(package.digest))

    def unpack_packages(self) -> None:
        """Add the attachments of the accepted packages, and read the reasons for changes."""
        with transaction(self.engine) as connection:
            blocked = {block.sha256 for block in list_file_blocks(connection)}
        unpacker = AttachmentUnpacker(
            history=self.history,
            bodies=self.bodies,
            blocked=blocked,
            container=self.container,
            embedded=self.embedded,
            check_cancelled=self.check_cancelled,
            remaining_bytes=MAX_ATTACHMENT_BYTES,
            embeddable_bytes=MAX_EMBEDDED_BYTES,
        )
        purged = {
            entry.package_id
            for entry in self.presented.entries
            if entry.delivery_id is None and parse_leaf(entry.leaf).event == LedgerEvent.BODY_PURGE
        }
        for package in self.presented.packages:
            if not package.accepted or str(package.id) not in self.proven:
                continue
            with ExitStack() as stack:
                contents: PackageContents | Omission
                if get_package_path(package.id) in self.container.digests:
                    contents = self._read_contents(package, stack)
                elif self.bodies.has(package.digest):
                    contents = Omission.TOO_LARGE
                else:
                    contents = Omission.PURGED if package.id in purged else Omission.MISSING
                self.attachments[package.id] = unpacker.add_package(package.id, contents)
        unpacker.add_index()

    def _read_contents(self, package: Package, stack: ExitStack) -> PackageContents | Omission:
        try:
            contents = PackageContents(self._stream(package.digest), open_scratch(stack))
            if is_change(package) or package.status_code:
                self.reasons[package.id] = contents.read_reason()
        except EnvelopeError:  # the package and its receipts are evidence all the same
            return Omission.MISSING
        return contents

    def add_materials(self) -> None:
        """Add the signature reports, the timestamps, and the keys and certificates."""
        engine, history = self.engine, self.history
        for name, content in materials.collect_signature_reports(engine, history).items():
            self.container.add(name, content)
            if name.endswith(".json") and name != "signatures/index.json":
                self.embedded.add(name, content)
        for name, content in materials.collect_timestamps(
            engine, self.checkpoints.values()
        ).items():
            self.container.add(name, content)
        source = ReceiptSource(engine, self.settings)
        for name, content in materials.iter_evidence_records(source, history.entries):
            self.check_cancelled()
            self.container.add(name, content)
        keys = [signer.verifier for signer in self.signers.values()]
        for name, content in materials.iter_trust_material(
            engine, self.settings, self.certificates, keys
        ):
            if name not in self.container.digests:
                self.container.add(name, content)

    def build_page(self, at: datetime, seal_subject: str | None) -> bytes:
        """Return the unsigned page for the files that have been added."""
        packages = descriptions.describe_packages(
            self.presented, self.certificates, self.attachments, self.reasons
        )
        statement = EvidenceStatement(
            created_at=at,
            axis=self.settings.console.name,
            operator=self.settings.console.operator,
            keys=tuple(str(signer.verifier) for signer in self.signers.values()),
            seal_subject=seal_subject,
            manifest_sha256=self.container.digests[MANIFEST_PATH].hex(),
            unsigned_entries=self.unsigned_entries,
            packages=tuple(package for package in packages if package.id in self.proven),
            offices=descriptions.load_party_names(self.engine, self.presented),
            status_notes=descriptions.collect_status_notes(self.history),
            labels=descriptions.build_labels(self.presented.entries),
            documents=descriptions.describe_documents(self.history),
            placements=descriptions.place_statuses(self.history),
            gaps=tuple(
                gap.describe()
                for gap in list_gaps(self.engine)
                if not gap.is_dismissal
                and any(p.decided_at < gap.until + REPAIR_PERIOD for p in self.history.packages)
            ),
        )
        return render_page(statement, self.embedded.finish(self.container.digests))

    def _stream(self, digest: bytes) -> Iterator[bytes]:
        for chunk in self.bodies.stream(digest):
            self.check_cancelled()
            yield chunk


def _try_timestamp(settings: Settings, data: bytes) -> bytes | None:
    """Request a timestamp token, returning None if no timestamp authority is available."""
    if not settings.notary.tsa_url:
        return None
    try:
        return extract_timestamp_token(request_timestamp(settings, data))
    except (AxisError, OSError, ValueError):
        return None
