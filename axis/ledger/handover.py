"""Create and verify handovers, which pass the signing of the ledger to another key.

A handover is an additional signature line in every signed note, so any verifier finds it, and a
verifier that does not know it ignores it. ``docs/reference/ledger.md`` defines its format.
"""

from __future__ import annotations

import base64
import struct
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from typing import Final, NamedTuple

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey

HANDOVER_NAME: Final = "axis-handover"
_LINE_PREFIX: Final = f"— {HANDOVER_NAME} "
_FACTS: Final = struct.Struct(">32s32sHQ32sQ")
_SIGNATURE_BYTES: Final = 64


class Handover(NamedTuple):
    """A verified statement that a key has signed the ledger only up to a checkpoint."""

    retired: bytes
    successor: bytes
    log: int
    size: int
    root: bytes
    seconds: int  #: its Unix time
    is_planned: bool  #: the retired key has signed it too, and not only the successor
    line: str


def create_handover_line(
    retired: bytes,
    successor: bytes,
    last: tuple[int, int, bytes, int],
    signers: Iterable[Callable[[str], bytes]],
) -> str:
    """Return a handover at a log, size, root and Unix time. The successor signs first."""
    facts = _FACTS.pack(retired, successor, *last)
    signatures = b"".join(sign(_format_text(facts)) for sign in signers)
    return _LINE_PREFIX + base64.b64encode(facts + signatures).decode()


def is_handover_line(line: str) -> bool:
    """Return whether a line claims to be a handover."""
    return line.startswith(_LINE_PREFIX)


def iter_handovers(lines: Iterable[str]) -> Iterator[Handover]:
    """Yield the handovers that their signers really made. The signers may be unknown."""
    return filter(None, map(_verify_line, filter(is_handover_line, lines)))


@lru_cache(maxsize=64)
def _verify_line(line: str) -> Handover | None:
    with suppress(ValueError, struct.error, InvalidSignature):
        blob = base64.b64decode(line.removeprefix(_LINE_PREFIX), validate=True)
        facts, rest = blob[: _FACTS.size], blob[_FACTS.size :]
        retired, successor, log, size, root, seconds = _FACTS.unpack(facts)
        message = _format_text(facts).encode()
        Ed25519PublicKey.from_public_bytes(successor).verify(rest[:_SIGNATURE_BYTES], message)
        if second := rest[_SIGNATURE_BYTES:]:
            Ed25519PublicKey.from_public_bytes(retired).verify(second, message)
        return Handover(retired, successor, log, size, root, seconds, bool(second), line)
    return None


def _format_text(facts: bytes) -> str:
    # The text has two lines, so it cannot be mistaken for a checkpoint.
    return f"axis-handover/v1\n{facts.hex()}\n"


def extend_chain(
    public: bytes, chain: tuple[Handover, ...], offered: Iterable[Handover]
) -> tuple[bytes, tuple[Handover, ...]]:
    """Return the current key and its history, oldest first, given a trusted key and its history.

    A key can name its successor once, and its predecessor at an earlier point of the ledger.
    """
    offered = list(offered)
    for _ in offered:
        used = {public, *(each.retired for each in chain)}
        for each in offered:
            at, first = (each.log, each.size), chain[0].retired if chain else public
            is_next = each.is_planned and each.retired == public and each.successor not in used
            is_previous = each.successor == first and each.retired not in used
            if is_next and (not chain or at >= (chain[-1].log, chain[-1].size)):
                public, chain = each.successor, (*chain, each)
                break
            if is_previous and (not chain or at <= (chain[0].log, chain[0].size)):
                chain = (each, *chain)
                break
        else:
            break
    return public, chain
