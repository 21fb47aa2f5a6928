"""Generate benchmark data with one sending office and many receiving offices."""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa

from adapters.tools.country import ConnectedSystem, build_country, issue_certificates, read_signer
from adapters.tools.documents import document
from axis.directory.values import ReceivesBy
from axis.envelope.writer import encode
from axis.trust.sign import Signer, sign

SENDER: Final = "H57.01"
SENDER_SYSTEM: Final = "bench-sender"


@dataclass(frozen=True, slots=True, kw_only=True)
class Country:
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


def country_of(offices: int, systems: int) -> Country:
    """Return ``offices`` receiving offices, distributed evenly over ``systems`` systems."""
    shared: dict[str, list[str]] = {f"bench-{number}": [] for number in range(systems)}
    for number in range(offices):
        shared[f"bench-{number % systems}"].append(f"G{number % 90 + 10}.{number // 90 + 1:03d}")
    return Country(offices=shared)


def prepare_offices(
    engine: sa.Engine,
    authority: Path,
    country: Country,
    *,
    receives_by: ReceivesBy = ReceivesBy.AMQP,
) -> Signer:
    """Record the sender, the receivers and their systems, and return the sender's signer."""
    now = _record(engine, country, receives_by)
    files = issue_certificates(engine, authority, {SENDER: [SENDER]}, name="Bench", now=now)
    return read_signer(*files[SENDER])


def prepare_correspondents(
    engine: sa.Engine, authority: Path, country: Country
) -> dict[str, tuple[Path, Path]]:
    """Record all offices and issue each system a certificate that may sign for its offices.

    Returns:
        certificate and key (PEM files) of each system.
    """
    now = _record(engine, country, ReceivesBy.AMQP)
    return issue_certificates(engine, authority, country.offices, name="Bench", now=now)


def _record(engine: sa.Engine, country: Country, receives_by: ReceivesBy) -> datetime:
    now = datetime.now(UTC).replace(microsecond=0)
    lines = ["code,name,level", f"{SENDER},Bench sender,provincial"]
    lines += [f"{code},Bench receiver {code},commune" for code in country.codes]
    systems = [
        ConnectedSystem(system_id=system_id, offices=codes, receives_by=receives_by)
        for system_id, codes in country.offices.items()
    ]
    systems.append(ConnectedSystem(system_id=SENDER_SYSTEM, offices=[SENDER]))
    build_country(engine, "\n".join(lines), systems, now=now)
    return now


def packages(
    country: Country, signer: Signer, *, count: int, size_bytes: int, to_all: bool = False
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
        yield sign(_package(number, to, size_bytes), signer)


def _package(number: int, to: Sequence[str], size_bytes: int) -> bytes:
    content = os.urandom(max(1, size_bytes * 3 // 4))
    return encode(document(number, SENDER, to), {"1": content})
