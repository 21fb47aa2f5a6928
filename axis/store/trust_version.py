"""Increment the version that tells relays to reload certificates, policies and blocked files.

This module is separate from :mod:`axis.store.trust`, which imports the X.509 library.
"""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.trust import TRUST_VERSION


def increment_registry_version(connection: sa.Connection) -> None:
    """Increment the version of the certificate registry.

    The update locks the version row, which serialises changes to the registry.
    """
    result = connection.execute(
        sa.update(TRUST_VERSION).values(version=TRUST_VERSION.c.version + 1)
    )
    if result.rowcount == 0:
        connection.execute(sa.insert(TRUST_VERSION).values(id=1, version=1))
