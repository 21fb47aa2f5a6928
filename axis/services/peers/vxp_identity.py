"""Read the packages on a VXP link, whose bytes may change on the way."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable
from typing import IO, Final

from axis.envelope.conforming import conform_package
from axis.envelope.limits import PackageLimits
from axis.envelope.meaning import compute_meaning_digest
from axis.envelope.package import parse_package
from axis.envelope.values import Envelope
from axis.errors import AxisError

log = logging.getLogger(__name__)

#: One package at a time is held in memory.
_READING: Final = threading.Lock()


def read_meaning(file: IO[bytes], package_bytes: int) -> bytes | None:
    """Return the digest of a package's meaning, or None if only its bytes identify it."""
    with _READING:
        file.seek(0)
        try:
            return compute_meaning_digest(file.read(), PackageLimits(package_bytes=package_bytes))
        except AxisError:
            return None
        except Exception:  # one malformed package must not stop the link
            log.exception("could not read the meaning of a package")
            return None


def read_envelope(read: Callable[[], bytes], package_bytes: int) -> Envelope | None:
    """Return the header of a package, or None if it cannot be read."""
    with _READING:
        try:
            limits = PackageLimits(package_bytes=package_bytes)
            return parse_package(read(), limits, lean=True).envelope
        except AxisError:
            return None


def convert_file(file: IO[bytes], target: IO[bytes], package_bytes: int) -> bool:
    """Write the converted form of an invalid package to ``target``; return False if it has none."""
    with _READING:
        file.seek(0)
        body = file.read()
        converted = conform_package(body, PackageLimits(package_bytes=package_bytes))
        return converted != body and target.write(converted) > 0
