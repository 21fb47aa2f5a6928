"""Store whether the sender has cancelled a recall or removal, instead of inferring it."""

from __future__ import annotations

import json
from typing import Any

import sqlalchemy as sa
from alembic import op

from axis.store.tables.base import UtcTimestamp

revision = "0048_cancelled_withdrawals"
down_revision = "0047_signxml_checks"
branch_labels = None
depends_on = None

#: The withdrawals whose delivery was queued again, with what decides whether they still apply.
_CANDIDATES = """
select r.package_id, r.delivery_id, d.address, d.routed_at, o.addresses,
  d.fetched_at is null and d.status_code is null as is_unseen,
  case when r.answered_at is not null
    then r.answered_at >= d.routed_at and r.answered_at >= coalesce(d.fetched_at, d.routed_at)
    else r.outcome = 'pending' and p.business_type = 2 end as is_open
from change_request r
join delivery d on d.id = r.delivery_id
join package p on p.id = d.package_id
left join document_link l on l.package_id = p.id and l.is_part
left join recipient o on o.document_id = coalesce(l.document_id, p.id) and o.office_id = d.office_id
where r.kind in ('recall', 'removal', 'take-back') and r.asked_at < d.routed_at
"""
_CANCEL = """
update change_request set cancelled_at = :routed_at
where package_id = :package_id and delivery_id = :delivery_id
"""


def upgrade() -> None:
    """Add the column, and fill it as earlier releases read their rows. No delivery changes."""
    op.add_column("change_request", sa.Column("cancelled_at", UtcTimestamp()))
    connection = op.get_bind()
    for row in connection.execute(sa.text(_CANDIDATES)).all():
        if row.is_unseen or not (row.is_open or _is_recorded(row)):
            connection.execute(sa.text(_CANCEL), row._asdict())


def _is_recorded(row: Any) -> bool:
    """Return whether a withdrawal is the sender's last decision about the delivery's address."""
    return any(
        address.get(name, "").replace("-", "") == str(row.package_id).replace("-", "")
        for address in json.loads(row.addresses or "[]")
        if address["code"] == row.address
        for name in ("recalled_by", "removed_by")
    )


def downgrade() -> None:
    """Drop the column."""
    op.drop_column("change_request", "cancelled_at")
