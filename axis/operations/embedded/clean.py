"""Stop all private servers below a folder: ``python -m axis.operations.embedded.clean var``."""

from __future__ import annotations

import sys
from pathlib import Path

from axis.operations.embedded.lease import ServerLease


def stop_private_servers(folder: Path) -> int:
    """Stop all embedded servers under ``folder`` and return how many were stopped."""
    candidates = [ServerLease.join(lock.parent) for lock in folder.rglob("keeper.lock")]
    leases = [lease for lease in candidates if lease is not None]
    for lease in leases:
        lease.stop()
    return len(leases)


if __name__ == "__main__":
    stop_private_servers(Path(sys.argv[1]))
