"""Count the packages that name a person as a signer or as the responsible official.

These names are not copied to the database, so every stored package is read.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.envelope.limits import PackageLimits
from axis.envelope.package import parse_package
from axis.envelope.values import DocumentEnvelope, StatusEnvelope
from axis.errors import AxisError
from axis.formats.spelling import contains_all_words, extract_search_words
from axis.store.bodies import BodyStore
from axis.store.engine import transaction
from axis.store.personal_data import count_stored_packages, list_stored_packages

_BATCH_SIZE: Final = 500


def count_named_officials(
    engine: sa.Engine,
    bodies: BodyStore,
    name: str,
    *,
    limits: PackageLimits,
    progress: Callable[[int, int], None],
) -> dict[str, int]:
    """Count the stored edXML packages whose header names a person.

    The result has the keys ``signers`` and ``officials``. It also has ``unread`` if the content of
    some accepted packages cannot be read. ``progress`` receives the finished and total counts.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    words = extract_search_words(name)
    if not words:
        return {}
    with transaction(engine) as connection:
        total = count_stored_packages(connection)
    counts = Counter(signers=0, officials=0)
    for done, (digest, is_accepted) in enumerate(_iter_stored_packages(engine), start=1):
        progress(done, total)
        try:
            envelope = parse_package(bodies.read(digest), limits, lean=True).envelope
        except AxisError:
            if is_accepted:  # a refused package is often not edXML at all
                counts["unread"] += 1
            continue
        if isinstance(envelope, DocumentEnvelope):
            counts["signers"] += contains_all_words(envelope.signer_info.full_name, words)
            staff = envelope.business.staff_info
        else:
            staff = envelope.staff_info if isinstance(envelope, StatusEnvelope) else None
        counts["officials"] += bool(staff and contains_all_words(staff.staff or "", words))
    return dict(counts)


def _iter_stored_packages(engine: sa.Engine) -> Iterator[tuple[bytes, bool]]:
    """Yield each package's digest and whether it was accepted, using short transactions."""
    after: UUID | None = None
    while True:
        with transaction(engine) as connection:
            batch = list_stored_packages(connection, after=after, limit=_BATCH_SIZE)
        if not batch:
            return
        yield from ((digest, is_accepted) for _, digest, is_accepted in batch)
        after = batch[-1][0]
