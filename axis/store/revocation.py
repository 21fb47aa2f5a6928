"""Store CRLs and OCSP responses with versions, so that readers load only what has changed."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.addresses import redact_address
from axis.store.bulk import build_upsert
from axis.store.tables.trust import CERTIFICATE, OCSP_RESPONSE, REVOCATION_LIST, REVOCATION_VERSION
from axis.trust.ocsp import VerifiedOcspResponse

# These statements are built once, because a relay may run them for every batch.
_SELECT_VERSIONS: Final = sa.select(REVOCATION_VERSION.c.crls, REVOCATION_VERSION.c.responses)
_SELECT_NEW_RESPONSES: Final = sa.select(
    OCSP_RESPONSE.c.serial, OCSP_RESPONSE.c.certificate_sha256, OCSP_RESPONSE.c.der
).where(OCSP_RESPONSE.c.version > sa.bindparam("after"))


class RevocationVersions(NamedTuple):
    """Version counters that increase whenever a CRL or OCSP response is stored."""

    crls: int = 0
    responses: int = 0


def select_revocation_versions(connection: sa.Connection) -> RevocationVersions:
    """Return the current version counters of the stored CRLs and OCSP responses."""
    return RevocationVersions(*connection.execute(_SELECT_VERSIONS).first() or ())


def list_crl_versions(connection: sa.Connection) -> dict[str, int]:
    """Map the URL of each stored CRL to its version."""
    rows = connection.execute(sa.select(REVOCATION_LIST.c.url, REVOCATION_LIST.c.version))
    return {row.url: row.version for row in rows}


def find_crl(connection: sa.Connection, url: str) -> bytes | None:
    """Return the stored DER-encoded CRL for a URL."""
    der: bytes | None = connection.scalar(
        sa.select(REVOCATION_LIST.c.der).where(REVOCATION_LIST.c.url == redact_address(url))
    )
    return der


def save_crl(connection: sa.Connection, url: str, der: bytes, *, next_update: datetime) -> None:
    """Store a CRL, replacing the previous one from the same URL."""
    values = {
        "der": der,
        "next_update": next_update,
        "version": _increment_version(connection, "crls"),
    }
    new = build_upsert(connection, REVOCATION_LIST).values(url=redact_address(url), **values)
    connection.execute(new.on_conflict_do_update(index_elements=["url"], set_=values))


def delete_expired_crls(connection: sa.Connection, keep: Collection[str], *, now: datetime) -> None:
    """Delete the expired CRLs, except those from the URLs in ``keep``."""
    keep = [redact_address(url) for url in keep]
    expired = sa.and_(REVOCATION_LIST.c.next_update < now, REVOCATION_LIST.c.url.not_in(keep))
    if connection.scalar(sa.select(sa.exists().where(expired))):
        _increment_version(connection, "crls")
        connection.execute(sa.delete(REVOCATION_LIST).where(expired))


def list_ocsp_responses(
    connection: sa.Connection, *, after: int
) -> Iterator[tuple[int, bytes, bytes]]:
    """Yield the OCSP responses that were stored after a given version.

    Each item is a (serial number, certificate digest, DER response) tuple.
    """
    for serial, sha256, der in connection.execute(_SELECT_NEW_RESPONSES, {"after": after}):
        yield int(serial, 16), sha256, der


def find_ocsp_response(connection: sa.Connection, certificate_sha256: bytes) -> bytes | None:
    """Return the stored DER-encoded OCSP response for a certificate."""
    about = OCSP_RESPONSE.c.certificate_sha256 == certificate_sha256
    der: bytes | None = connection.scalar(sa.select(OCSP_RESPONSE.c.der).where(about))
    return der


def list_valid_ocsp_digests(connection: sa.Connection, *, at: datetime) -> set[bytes]:
    """Return the digests of the certificates that have an unexpired OCSP response."""
    query = sa.select(OCSP_RESPONSE.c.certificate_sha256).where(OCSP_RESPONSE.c.next_update >= at)
    return set(connection.scalars(query))


def list_fresh_ocsp_digests(connection: sa.Connection, *, at: datetime) -> set[bytes]:
    """Return the digests of the certificates whose OCSP response is still fresh.

    A response is fresh until its refresh time.
    """
    query = sa.select(OCSP_RESPONSE.c.certificate_sha256).where(OCSP_RESPONSE.c.refresh_at > at)
    return set(connection.scalars(query))


def save_ocsp_response(connection: sa.Connection, response: VerifiedOcspResponse) -> None:
    """Store an OCSP response, unless a newer response for its certificate is stored."""
    values = {
        "der": response.der,
        "this_update": response.this_update,
        "next_update": response.next_update,
        "refresh_at": response.refresh_at,
        "version": _increment_version(connection, "responses"),
    }
    new = build_upsert(connection, OCSP_RESPONSE).values(
        certificate_sha256=response.link.fingerprint,
        serial=f"{response.link.certificate.serial_number:x}",
        **values,
    )
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["certificate_sha256"],
            set_=values,
            where=OCSP_RESPONSE.c.this_update <= response.this_update,
        )
    )


def delete_expired_ocsp_responses(connection: sa.Connection, *, before: datetime) -> None:
    """Delete expired OCSP responses, except those for registered certificates.

    A receiver may still need the last response about a registered certificate for an old package.
    """
    connection.execute(
        sa.delete(OCSP_RESPONSE).where(
            OCSP_RESPONSE.c.next_update < before,
            ~sa.exists().where(CERTIFICATE.c.sha256 == OCSP_RESPONSE.c.certificate_sha256),
        )
    )


def _increment_version(connection: sa.Connection, counter: str) -> int:
    """Increment and return a version counter, locking its row until the transaction ends."""
    column = REVOCATION_VERSION.c[counter]
    first = build_upsert(connection, REVOCATION_VERSION).values(
        {"id": 1, "crls": 0, "responses": 0, counter: 1}
    )
    connection.execute(
        first.on_conflict_do_update(index_elements=["id"], set_={counter: column + 1})
    )
    version: int = connection.execute(sa.select(column)).scalar_one()
    return version
