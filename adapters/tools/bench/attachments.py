"""Measure the time and memory needed to handle a large detached attachment.

Every step that handles its bytes is measured in a separate process: upload as a stream, resumed
upload, signing the package in the manifest shape, validation with the look-up of the attachment,
and download. The peak memory is the kernel's figure (``VmHWM``), minus the memory that the process
used after running the same steps with one megabyte.
"""

from __future__ import annotations

import asyncio
import hashlib
import multiprocessing
import tempfile
import time
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from adapters.tools.bench.validation import SMALL_PACKAGE, read_memory_counter
from axis.envelope.detaching import UnsignedPackage
from axis.envelope.limits import DEFAULT_LIMITS
from axis.services.attachments.storage import store_attachment
from axis.services.attachments.uploads import append_upload, complete_upload, create_upload
from axis.services.packages.detached_attachments import load_detached_attachments
from axis.settings import DetachedAttachmentSettings
from axis.store.bodies import DiskBodyStore
from axis.store.engine import open_engine
from axis.store.migrate import upgrade_schema
from axis.trust.inspection.inspect import inspect_package
from axis.trust.pki import init_authority, issue_certificate
from axis.trust.sign import create_signer, sign_package
from axis.trust.values import SignatureShape

MIB: Final = 1024 * 1024
_SYSTEM_ID: Final = "bench"
_CHUNK_BYTES: Final = 256 * 1024


def run_attachment_bench(megabytes: int, folder: Path | None = None) -> dict[str, Any]:
    """Run the attachment benchmark and return the step timings and peak memory use."""
    context = multiprocessing.get_context("spawn")
    ours, theirs = context.Pipe()
    with tempfile.TemporaryDirectory(dir=folder) as home:
        process = context.Process(target=_measure_attachment, args=(theirs, Path(home), megabytes))
        process.start()
        row: dict[str, Any] = ours.recv()
        process.join()
    return row


def _measure_attachment(pipe: Any, home: Path, megabytes: int) -> None:
    engine = open_engine(f"sqlite:///{home / 'bench.db'}")
    upgrade_schema(engine)
    bodies = DiskBodyStore(home / "bodies")
    now = datetime.now(UTC)
    init_authority(home / "ca", now=now)
    key, certificate = issue_certificate(home / "ca", name="Bench", now=now)
    world = _AttachmentBench(
        engine, bodies, create_signer(key, certificate), DetachedAttachmentSettings()
    )
    world.run_steps(1, seed=1)
    idle = read_memory_counter("VmRSS")
    if idle is not None:
        Path("/proc/self/clear_refs").write_text("5")  # resets the peak
    seconds = world.run_steps(megabytes, seed=2)
    peak = read_memory_counter("VmHWM")
    row: dict[str, Any] = {"bytes": megabytes * MIB}
    row |= {f"{name}_s": round(value, 3) for name, value in seconds.items()}
    row["idle_mib"] = None if idle is None else round(idle / MIB, 1)
    row["peak_over_idle_mib"] = (
        None if peak is None or idle is None else round((peak - idle) / MIB, 1)
    )
    pipe.send(row)


class _AttachmentBench:
    """A benchmark that times each step in the handling of a large attachment."""

    def __init__(
        self, engine: Any, bodies: DiskBodyStore, signer: Any, settings: DetachedAttachmentSettings
    ) -> None:
        self.engine = engine
        self.bodies = bodies
        self.signer = signer
        self.settings = settings

    def run_steps(self, megabytes: int, seed: int) -> dict[str, float]:
        """Run the benchmark on one attachment and return each step's duration in seconds."""
        seconds: dict[str, float] = {}
        at = time.perf_counter()

        def passed(name: str) -> None:
            nonlocal at
            seconds[name], at = time.perf_counter() - at, time.perf_counter()

        part = asyncio.run(
            store_attachment(
                _generate_chunks(megabytes, seed),
                system_id=_SYSTEM_ID,
                engine=self.engine,
                bodies=self.bodies,
                settings=self.settings,
                now=datetime.now(UTC),
            )
        )
        passed("bring")
        asyncio.run(self._upload(megabytes, seed + 100))
        passed("resume")
        unsigned = UnsignedPackage(SMALL_PACKAGE).without_attachments()
        body = sign_package(
            unsigned, self.signer, SignatureShape.MANIFEST, apart={"a": part.digest}
        )
        passed("sign")
        inspection = inspect_package(body, limits=DEFAULT_LIMITS, second_opinion=True)
        uploaded = load_detached_attachments(
            self.engine, [(_SYSTEM_ID, inspection)], now=datetime.now(UTC)
        )
        if ("sha256", part.digest) not in uploaded[_SYSTEM_ID]:
            raise AssertionError("the uploaded attachment was not found")
        passed("examine")
        hasher = hashlib.sha256()
        for piece in self.bodies.stream(part.digest):
            hasher.update(piece)
        if hasher.digest() != part.digest:
            raise AssertionError("the downloaded attachment differs from the uploaded attachment")
        passed("give_out")
        return seconds

    async def _upload(self, megabytes: int, seed: int) -> None:
        """Upload an attachment in two chunks.

        Each chunk uses a new store object.
        """
        common: dict[str, Any] = {"system_id": _SYSTEM_ID, "now": datetime.now(UTC)}
        more: dict[str, Any] = common | {"settings": self.settings}
        first = max(1, megabytes // 2)
        upload = create_upload(self.engine, self.bodies, **more)
        for count, offset in ((first, 0), (megabytes - first, first * MIB)):
            await append_upload(
                _generate_chunks(count, seed + offset),
                engine=self.engine,
                bodies=DiskBodyStore(self.bodies.root),
                upload_id=upload.id,
                offset=offset,
                **more,
            )
        complete_upload(self.engine, self.bodies, upload_id=upload.id, **common)


async def _generate_chunks(megabytes: int, seed: int) -> AsyncIterator[bytes]:
    """Yield test data in chunks.

    Each seed produces different data. The data is never held in memory as a whole.
    """
    block = hashlib.shake_256(str(seed).encode()).digest(_CHUNK_BYTES - 8)
    for number in range(megabytes * MIB // _CHUNK_BYTES):
        yield number.to_bytes(8) + block
