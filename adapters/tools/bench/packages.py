"""Build, sign and store the packages of a simulated day, using several processes.

In production, the offices and APIs do this work, so it is finished before a measurement starts.
"""

from __future__ import annotations

import multiprocessing
import os
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Final
from uuid import UUID

from adapters.tools.bench.traffic_mix import REPLY_STATUS_CODES, DocumentPlan
from adapters.tools.country import read_signer
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.delivery.model.ids import derive_package_id
from axis.envelope.values import StatusCode
from axis.envelope.writer import encode_package
from axis.store.bodies import DiskBodyStore
from axis.trust.sign import Signer, sign_package

_EMPTY_PACKAGE_BYTES: Final = 4_500  #: size of a signed package without its attachment, in bytes
_CHUNK_SIZE: Final = 40  #: documents that a process writes at a time


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBenchPackage:
    """A signed package whose bytes are in the body store."""

    package_id: UUID
    system_id: str
    digest: str
    size_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentFlow:
    """A stored document together with the status replies that its recipients will send.

    The replies are grouped by office and listed in sending order.
    """

    document: StoredBenchPackage
    addresses: int
    answers: dict[str, list[StoredBenchPackage]]


def write_packages(
    plans: Sequence[DocumentPlan],
    system_of: dict[str, str],
    signers: dict[str, tuple[Path, Path]],
    bodies: Path,
) -> Iterator[DocumentFlow]:
    """Sign, store and yield each planned document together with its status replies.

    Args:
        plans: documents to write.
        system_of: office code → system id.
        signers: certificate and key (PEM files) of each system.
        bodies: folder of the body store.
    """
    chunks = [plans[start : start + _CHUNK_SIZE] for start in range(0, len(plans), _CHUNK_SIZE)]
    context = multiprocessing.get_context("spawn")
    write = partial(_write_chunk, system_of, signers, bodies)
    with ProcessPoolExecutor(max_workers=os.cpu_count(), mp_context=context) as pool:
        for flows in pool.map(write, chunks):
            yield from flows


_signers: dict[str, Signer] = {}


def _write_chunk(
    system_of: dict[str, str],
    files: dict[str, tuple[Path, Path]],
    folder: Path,
    plans: Sequence[DocumentPlan],
) -> list[DocumentFlow]:
    bodies = DiskBodyStore(folder)
    flows = []

    def store(system: str, package: bytes) -> StoredBenchPackage:
        if system not in _signers:
            _signers[system] = read_signer(*files[system])
        stored = bodies.put(sign_package(package, _signers[system]))
        return StoredBenchPackage(
            package_id=derive_package_id(system, stored.digest),
            system_id=system,
            digest=stored.digest.hex(),
            size_bytes=stored.size_bytes,
        )

    for plan in plans:
        envelope = build_document_envelope(plan.number, plan.sender, plan.to)
        content = os.urandom(max(1, (plan.size_bytes - _EMPTY_PACKAGE_BYTES) * 3 // 4))
        flows.append(
            DocumentFlow(
                document=store(system_of[plan.sender], encode_package(envelope, {"1": content})),
                addresses=len(plan.to),
                answers={
                    code: [
                        store(
                            system_of[code],
                            encode_package(
                                build_status_envelope(StatusCode(answer), envelope, reporter=code),
                                {},
                            ),
                        )
                        for answer in REPLY_STATUS_CODES
                    ]
                    for code in sorted(plan.answering)
                },
            )
        )
    return flows
