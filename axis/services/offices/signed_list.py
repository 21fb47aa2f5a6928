"""Sign the list of all offices, which systems can then use offline for several days."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import TYPE_CHECKING

from axis.directory.listing import build_listing_entry, sign_listing
from axis.services.ledger.signing import load_current_signer

if TYPE_CHECKING:
    from collections.abc import Mapping

    import sqlalchemy as sa

    from axis.directory.snapshot import Directory
    from axis.settings import Settings


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedOfficeList:
    """The signed list of all offices.

    It consists of a header in the signed-note format, followed by JSON Lines.
    """

    data: bytes
    valid_until: datetime


def sign_office_list(
    settings: Settings,
    directory: Directory,
    versions: Mapping[str, int],
    *,
    now: datetime,
    engine: sa.Engine | None = None,
) -> SignedOfficeList:
    """Build the list of all offices and sign it with the notary's key.

    Args:
        settings: the settings with the signing key and the validity of the list in days.
        directory: the current directory.
        versions: office id → the version that last changed the office, for all offices.
        now: the time of signing; fractions of a second are left out.
        engine: the database, without which the list has no handovers of the key.

    Raises:
        AxisError: the key cannot be used; for a key
            on a token, the errors of :func:`axis.services.ledger.signing.load_named_signer`.
    """
    now = now.replace(microsecond=0)
    valid_until = now + timedelta(days=settings.directory.snapshot_days)
    data = sign_listing(
        (
            build_listing_entry(directory, office_id, version, now)
            for office_id, version in versions.items()
        ),
        load_current_signer(engine, settings, settings.notary.origin, now),
        version=directory.version,
        made_at=now,
        valid_until=valid_until,
    )
    return SignedOfficeList(data=data, valid_until=valid_until)
