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

from adapters.tools.bench.traffic_mix import ANSWERS, DocumentPlan
from adapters.tools.country import read_signer
from adapters.tools.documents import document, status
from axis.delivery.ids import package_id_of
from axis.envelope.values import StatusCode
from axis.envelope.writer import encode
from axis.store.bodies import DiskBodies
from axis.trust.sign import Signer, sign

_BARE: Final = 4_500  #: size of a signed package without its attachment, in bytes
_CHUNK: Final = 40  #: documents that a process writes at a time


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredPackage:
    """A signed package whose bytes are in the body store."""

    package_id: UUID
    system_id: str
    digest: str
    size_bytes: int


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentFlow:
    """A stored document with the ordered status replies of each office that replies."""

    document: StoredPackage
    addresses: int
    answers: dict[str, list[StoredPackage]]


def write_packages(
    plans: Sequence[DocumentPlan],
    system_of: dict[str, str],
    signers: dict[str, tuple[Path, Path]],
    bodies: Path,
) -> Iterator[DocumentFlow]:
    """Sign and durably store each document with its status replies, and yield them in order.

    Args:
        plans: documents to write.
        system_of: office code → system id.
        signers: certificate and key (PEM files) of each system.
        bodies: folder of the body store.
    """
    chunks = [plans[start : start + _CHUNK] for start in range(0, len(plans), _CHUNK)]
    context = multiprocessing.get_context("spawn")
    write = partial(_write, system_of, signers, bodies)
    with ProcessPoolExecutor(max_workers=os.cpu_count(), mp_context=context) as pool:
        for flows in pool.map(write, chunks):
            yield from flows


_signers: dict[str, Signer] = {}


def _write(
    system_of: dict[str, str],
    files: dict[str, tuple[Path, Path]],
    folder: Path,
    plans: Sequence[DocumentPlan],
) -> list[DocumentFlow]:
    bodies = DiskBodies(folder)
    flows = []

    def store(system: str, package: bytes) -> StoredPackage:
        if system not in _signers:
            _signers[system] = read_signer(*files[system])
        stored = bodies.put(sign(package, _signers[system]))
        return StoredPackage(
            package_id=package_id_of(system, stored.digest),
            system_id=system,
            digest=stored.digest.hex(),
            size_bytes=stored.size_bytes,
        )

    for plan in plans:
        envelope = document(plan.number, plan.sender, plan.to)
        content = os.urandom(max(1, (plan.size_bytes - _BARE) * 3 // 4))
        flows.append(
            DocumentFlow(
                document=store(system_of[plan.sender], encode(envelope, {"1": content})),
                addresses=len(plan.to),
                answers={
                    code: [
                        store(
                            system_of[code],
                            encode(status(StatusCode(answer), envelope, reporter=code), {}),
                        )
                        for answer in ANSWERS
                    ]
                    for code in sorted(plan.answering)
                },
            )
        )
    return flows
