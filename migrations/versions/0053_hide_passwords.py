"""Hide the passwords of addresses that were copied into alerts, requests and results."""

from __future__ import annotations

import sqlalchemy as sa
from alembic import op

from axis.addresses import redact_address, redact_values

revision = "0053_hide_passwords"
down_revision = "0052_signin_policy"
branch_labels = None
depends_on = None

#: The addresses of links and webhooks are still needed, and the ledger covers recorded actions.
_COLUMNS = {
    "admin_request": ("arguments", "preview", "why"),
    "alarm": ("subject", "facts"),
    "alarm_care": ("subject",),
    "alert_message": ("target", "alarms", "answer"),
    "alert_silence": ("subject",),
    "check_result": ("facts", "troubles"),
    "installation_record": ("value",),
    "peer": ("failure", "office_list"),
    "revocation_list": ("url",),
    "webhook_health": ("reason",),
}


def upgrade() -> None:
    """Rewrite the rows that contain a password. Of two that get the same key, one is kept."""
    connection = op.get_bind()
    for name, columns in _COLUMNS.items():
        table = sa.Table(name, sa.MetaData(), autoload_with=connection, resolve_fks=False)
        keys = table.primary_key.columns.keys()
        query = sa.select(*(table.c[each] for each in {*keys, *columns}))
        for row in connection.execute(query).mappings().all():
            changed = {c: new for c in columns if (new := _redact(row[c], c)) != row[c]}
            if changed.keys() & keys:
                same = (table.c[key] == changed.get(key, row[key]) for key in keys)
                connection.execute(sa.delete(table).where(*same))
            if changed:
                own = (table.c[key] == row[key] for key in keys)
                connection.execute(sa.update(table).where(*own).values(changed))


def downgrade() -> None:
    """Do nothing, because the schema is the same."""


def _redact(value: object, column: str) -> object:
    if column in ("subject", "target") and "://" in str(value):
        return redact_address(str(value))
    return redact_values(value, column)
