"""Count the packages that were accepted with a weak signature, by system."""

from __future__ import annotations

from datetime import datetime

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.signature_policies import select_signature_policies
from axis.store.trust import WeakSignatureCount, count_weak_signatures
from axis.trust.weaknesses import SystemSignaturePolicy


def list_weak_signature_usage(
    engine: sa.Engine, *, since: datetime, until: datetime
) -> list[tuple[str, WeakSignatureCount | None, SystemSignaturePolicy | None]]:
    """Return each system's count of weakly signed packages, with its signature policy.

    Systems with a count come first, followed by the other systems that may sign weakly. Systems
    without a policy of their own must use strong signatures.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        counts = count_weak_signatures(connection, since=since, until=until)
        policies = {policy.system_id: policy for policy in select_signature_policies(connection)}
    counted = {count.system_id for count in counts}
    unused = [key for key in policies if key not in counted and until < policies[key].until]
    return [
        *((count.system_id, count, policies.get(count.system_id)) for count in counts),
        *((system_id, None, policies[system_id]) for system_id in unused),
    ]
