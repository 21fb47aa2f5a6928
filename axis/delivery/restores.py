"""Define a repair, and what an axis cannot know after it was restored from a backup."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

#: A submission that was routed before a failure is a retry, and does not reopen the delivery. A
#: repair states this routing time, which precedes every failure. Release 1.1.0 understands it too.
REPAIR_ROUTED_AT: Final = datetime(1970, 1, 1, tzinfo=UTC)
