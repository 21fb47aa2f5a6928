"""Handle a package that arrives after later packages about its document, as a suspect one can.

The axis cannot restore this order, because the agent has fetched the packages in the right one.
"""

from __future__ import annotations

import logging

from msgspec.structs import replace

from adapters.agent.folders import AgentFolders
from adapters.agent.register import DocumentRegister, RegisterEntry
from adapters.agent.spool import AgentSpool, SpooledDelivery
from adapters.agent.spool_files import restore_delivery_file
from adapters.agent.summary import DocumentSummary

log = logging.getLogger(__name__)


def list_overtaking_entries(
    spool: AgentSpool, delivery: SpooledDelivery, summary: DocumentSummary
) -> list[RegisterEntry]:
    """Return the received changes and files of a document that were routed after a delivery."""
    if not (summary.is_document or summary.is_change):
        return []
    register, found = DocumentRegister(spool), []
    names = {summary.document_id, summary.sign}
    changed = set(summary.references if summary.is_change else ())
    for entry in filter(None, (register.find(d.entry_id) for d in spool.list_later(delivery))):
        later = entry.summary
        own_names = {later.document_id, later.sign}
        if later.is_change and (names | changed).intersection(later.references):
            changed.update(later.references)
        elif not (
            later.is_document and (later.identity == summary.identity or own_names & changed)
        ):
            continue
        names |= own_names
        found.append(entry)
    return found


def repeat_overtaking_offers(
    spool: AgentSpool, places: AgentFolders, late: SpooledDelivery
) -> bool:
    """Offer the eOffice the packages again that it took before a late one, which it now has.

    All later packages are repeated, so that a recall does not come after a corrected document.
    Returns False, and changes nothing, while its answer to one of them is not settled.
    """
    entry = DocumentRegister(spool).find(late.entry_id)
    entries = list_overtaking_entries(spool, late, entry.summary) if entry else []
    others = list(filter(None, (spool.find(SpooledDelivery, e.delivery_id) for e in entries)))
    taken = [each for each in others if each.given_at or each.state in ("declined", "refused")]
    if all((each.given_at or "") > (late.given_at or "") for each in taken):
        return True
    if any(each.state in ("offered", "agreed", "declined", "confirmed") for each in others):
        return False
    for each in (each for each in taken if each.state in ("stored", "done", "refused")):
        if restore_delivery_file(places, each, each.facts["sha256"]):
            spool.put(replace(each, state="offered", given_at=None))
        else:
            log.warning("could not offer a deleted package again", extra={"id": each.id})
    return True
