"""Keep the lists of incoming documents that still need the clerk's work."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from adapters.agent.arrivals import list_incoming_changes
from adapters.agent.register import UNANSWERED, DocumentRegister
from adapters.agent.spool import AgentSpool
from adapters.agent.web.progress import find_due_date, get_incoming_state

#: The states in which nobody has registered or answered a document yet.
UNTOUCHED_STATES: Final = ("unread", "unregistered", "unanswered")
_OPEN_STATES: Final = (*UNTOUCHED_STATES, "03", "04", "05")
_BATCH_SIZE: Final = 100


def refresh_work_lists(spool: AgentSpool) -> bool:
    """Sort some of the entries that have changed into the lists. Return whether more remain."""
    execute, register = spool.connection.execute, DocumentRegister(spool)
    query = "select id from register_stale order by rowid desc limit ?"
    stale = [row[0] for row in execute(query, (_BATCH_SIZE,))]
    if not stale:
        return False
    with spool.transaction():
        entries = list(filter(None, map(register.find, stale)))
        # The answer to one recall also settles the document's other recalls.
        for entry in (*entries, *(c for e in entries for c in list_incoming_changes(spool, e))):
            execute("delete from register_work where id = ?", (entry.id,))
            is_incoming = entry.direction == "in"
            state = get_incoming_state(spool, replace(entry, is_read=True)) if is_incoming else ""
            if state in _OPEN_STATES:
                due_on = find_due_date(spool, entry) if entry.is_document else None
                facts = (
                    UNANSWERED if state == "unanswered" else state in UNTOUCHED_STATES,
                    entry.summary.priority > 0,
                    due_on and str(due_on),
                )
                execute(
                    "insert into register_work select id, direction, rank, at, ?, ?, ?, search "
                    "from register where id = ?",
                    (*facts, entry.id),
                )
        spool.connection.executemany("delete from register_stale where id = ?", zip(stale))
    return len(stale) == _BATCH_SIZE


def include_earlier_entries(spool: AgentSpool) -> None:
    """Mark the entries saved by an earlier version for a refresh. This happens only once."""
    if not spool.get_value("work lists have unanswered changes"):
        with spool.transaction():
            spool.connection.execute(
                "insert or ignore into register_stale "
                "select id from register where direction = 'in' order by at"
            )
            spool.set_value("work lists have unanswered changes", "yes")
