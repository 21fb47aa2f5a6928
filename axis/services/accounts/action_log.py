"""Copy administrative actions to the scheduler's log, because commands have no log of their own."""

from __future__ import annotations

import logging

import sqlalchemy as sa

from axis.store.administrators import mark_actions_logged, select_unlogged_actions
from axis.store.engine import open_read_connection, transaction

log = logging.getLogger(__name__)
log.setLevel(logging.INFO)  # `[logs] level` must not hide security events


def log_admin_actions(engine: sa.Engine) -> None:
    """Log a batch of new actions without their arguments and reasons, which can be private."""
    with open_read_connection(engine) as connection:
        actions = select_unlogged_actions(connection, limit=500)
    for action in actions:
        fields = {"action": action.id, "time": action.at.isoformat(), "account": action.who}
        details = ("command", "is_console", "approved_by", "failure")
        log.info("administrative action", extra=fields | {n: getattr(action, n) for n in details})
    if actions:  # a crash here repeats these lines
        with transaction(engine) as connection:
            mark_actions_logged(connection, actions)
