"""Generate benchmark data with one sending office and many receiving offices."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from adapters.tools.country import (
    ConnectedSystem,
    issue_certificates,
    populate_directory,
    read_signer,
)
from adapters.tools.documents import build_document_envelope
from axis.directory.change import DirectoryChange
from axis.directory.snapshot import Directory
from axis.directory.systems import NewSystem, SystemChangePlan, plan_new_system
from axis.directory.values import ReceiveMethod
from axis.envelope.writer import encode_package
from axis.store.directory_changes import update_directory
from axis.trust.sign import Signer, sign_package

SENDER_CODE: Final = "H57.01"
SENDER_SYSTEM: Final = "bench-sender"


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchOffices:
    """The receiving offices of a benchmark, grouped by the system that serves them."""

    offices: Mapping[str, Sequence[str]]

    @property
    def systems(self) -> list[str]:
        """The ids of the receiving systems."""
        return list(self.offices)

    @property
    def codes(self) -> list[str]:
        """The codes of all receiving offices."""
        return [code for codes in self.offices.values() for code in codes]


def create_bench_offices(offices: int, systems: int) -> BenchOffices:
    """Generate receiving offices and distribute them evenly across the systems."""
    shared: dict[str, list[str]] = {f"bench-{number}": [] for number in range(systems)}
    for number in range(offices):
        shared[f"bench-{number % systems}"].append(f"G{number % 90 + 10}.{number // 90 + 1:03d}")
    return BenchOffices(offices=shared)


def prepare_offices(
    engine: sa.Engine,
    authority: Path,
    country: BenchOffices,
    *,
    receives_by: ReceiveMethod = ReceiveMethod.AMQP,
) -> Signer:
    """Register the benchmark's offices and systems, and return the sender's signer."""
    now = _record_offices(engine, country, receives_by)
    files = issue_certificates(
        engine, authority, {SENDER_CODE: [SENDER_CODE]}, name="Bench", now=now
    )
    return read_signer(*files[SENDER_CODE])


def prepare_signing_systems(
    engine: sa.Engine, authority: Path, country: BenchOffices
) -> dict[str, tuple[Path, Path]]:
    """Register all offices and issue a signing certificate to each system.

    Returns:
        certificate and key (PEM files) of each system.
    """
    now = _record_offices(engine, country, ReceiveMethod.AMQP)
    return issue_certificates(engine, authority, country.offices, name="Bench", now=now)


def _record_offices(
    engine: sa.Engine, country: BenchOffices, receives_by: ReceiveMethod
) -> datetime:
    now = datetime.now(UTC).replace(microsecond=0)
    lines = ["code,name,level", f"{SENDER_CODE},Bench sender,provincial"]
    lines += [f"{code},Bench receiver {code},commune" for code in country.codes]
    sender = ConnectedSystem(system_id=SENDER_SYSTEM, offices=[SENDER_CODE])
    populate_directory(engine, "\n".join(lines), [sender], now=now)

    def plan_systems(directory: Directory) -> SystemChangePlan:
        systems = (
            NewSystem(system_id=key, name=key, receives_by=receives_by, connected=True, codes=codes)
            for key, codes in country.offices.items()
        )
        plans = [plan_new_system(directory, system, now) for system in systems]
        added = tuple(fact for plan in plans for fact in plan.change.added)
        return replace(plans[0], change=DirectoryChange(added=added))

    update_directory(engine, plan_systems, kind="system", by="benchmark", at=now)
    return now


def generate_packages(
    country: BenchOffices, signer: Signer, *, count: int, size_bytes: int, to_all: bool = False
) -> Iterator[bytes]:
    """Yield distinct signed packages, addressed to each office in turn or to all offices.

    Args:
        country: the receiving offices.
        signer: signs for the sender.
        count: number of packages.
        size_bytes: size of the attachment after Base64 encoding.
        to_all: address each package to every office.
    """
    codes = country.codes
    for number in range(count):
        to = codes if to_all else [codes[number % len(codes)]]
        yield sign_package(_build_package(number, to, size_bytes), signer)


def _build_package(number: int, to: Sequence[str], size_bytes: int) -> bytes:
    content = os.urandom(max(1, size_bytes * 3 // 4))
    return encode_package(build_document_envelope(number, SENDER_CODE, to), {"1": content})
