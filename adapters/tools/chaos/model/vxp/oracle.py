"""Check the promises of the VXP link against the offices' own records."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping
from datetime import timedelta
from typing import Final

import sqlalchemy as sa

from adapters.tools.chaos.model import product
from adapters.tools.chaos.model.invariants import CONSISTENCY_INVARIANT, ModelViolation
from adapters.tools.chaos.model.records import read_snapshot
from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.national import NationalSwitch, read_package_name
from adapters.tools.chaos.model.vxp.province import AGENCY, OFFICE_LABELS
from axis.services.peers.vxp_held import list_held_items
from axis.store.engine import transaction
from axis.store.tables.ledger import LEDGER_INBOX

ACCEPTANCE_PROMISE: Final = "an office can answer, recall and update what it has received or sent"
ARRIVAL_PROMISE: Final = "each office gets each package, or the failure is unavoidable and visible"
ONCE_PROMISE: Final = "a second or unwanted copy is recorded in the ledger"
SETTLED_PROMISE: Final = "nothing is left held or stuck"

_COPY_REASONS: Final = frozenset({"possible-duplicate", "possible-copy"})
#: The refusals of an office that has used the national axis without this axis's knowledge.
_ORDER_ERRORS: Final = frozenset({"status.before-registration", "status.never-given"})
_NO_HAND_BACK: Final = frozenset(
    {NationalSwitch.NO_REOPENING, NationalSwitch.SHARES_IDS, NationalSwitch.CHECKS_OWNER}
)
#: By then a delivery without a report is overdue, and a failed one is still listed.
_READING_DELAY: Final = timedelta(days=4)

PackageAtOffice = tuple[str, str]


def check_link_promises(history: OfficeHistory) -> Iterator[ModelViolation]:
    """Yield the broken promises of a history in which everything has settled."""
    axis, nation = history.province.axis, history.province.nation
    records = read_snapshot(axis)
    names = {k: read_package_name(axis.bodies.read(p.digest)) for k, p in records.packages.items()}
    refused = {
        names[key]: package.refusal.code
        for key, package in records.packages.items()
        if package.refusal and not package.accepted
        if package.door == "model" or names[key] not in nation.packages
    }
    for name, code in refused.items():
        sender, sign = nation.packages[name].sender, nation.packages[name].sign
        is_overtaking = any((p.sender, p.sign) == (sender, sign) for p in history.bypassing)
        is_excused = is_overtaking and code == "status.before-registration"
        if not (is_excused or (code in _ORDER_ERRORS and sender in history.unannounced)):
            yield ModelViolation(promise=ACCEPTANCE_PROMISE, what=f"{name} is refused with {code}")
    places = {key: (names[d.package_id], d.address) for key, d in records.deliveries.items()}
    with transaction(axis.engine) as connection:
        entries = connection.execute(sa.select(LEDGER_INBOX.c.delivery_id, LEDGER_INBOX.c.leaf))
        noted = {
            places[k] for k, leaf in entries if json.loads(leaf).get("reason") in _COPY_REASONS
        }
    shown = {
        places[delivery.id]: f"{delivery.state.value} ({delivery.held_reason})"
        for delivery in product.list_stuck(axis, now=history.province.now + _READING_DELAY)
    }
    for item in list_held_items(axis.engine):
        for copy in nation.copies:
            if copy.doc_id == item.doc_id and copy.to in item.recipients:
                shown[copy.package.name, copy.to] = f"held by the link ({item.refusal.code})"
    for name in (name for name in nation.packages if name not in refused):
        for code, label in OFFICE_LABELS.items():
            place = name, code
            if promise := _find_broken_promise(history, place, shown, place in noted):
                what = f"{label} has {history.received[place]} copies of {name}"
                yield ModelViolation(promise=promise, what=f"{what}; shown: {shown.get(place)}")
    for what in product.list_inconsistencies(axis):
        yield ModelViolation(promise=CONSISTENCY_INVARIANT, what=what)


def _find_broken_promise(
    history: OfficeHistory,
    place: PackageAtOffice,
    shown: Mapping[PackageAtOffice, str],
    is_noted: bool,
) -> str | None:
    (name, code), nation, received = place, history.province.nation, history.received
    letter = history.letters.get(name, name)
    parts = [letter, *(key for key, of in history.letters.items() if of == letter)]
    addressing = [key for key in parts if code in nation.packages[key].to]
    versions = [key for key in parts if not key.startswith("recall")]
    rank = versions.index(name) if name in versions else len(versions)
    earlier, later = versions[:rank], versions[rank + 1 :]
    # An added office may get packages that do not address it. A change is repeated after an
    # earlier version that it has overtaken.
    arrivals = [key for key, office in received if office == code]
    repeats = set(earlier).intersection(arrivals[arrivals.index(name) :] if received[place] else ())
    allowed = bool(addressing) + len(repeats)
    allowed += sum(max(received[key, code] - 1, 0) for key in earlier)
    # The link cannot tell a vanished package from one whose confirmation lost its response.
    allowed += place in history.vanished
    if received[place] > allowed and not is_noted:
        return ONCE_PROMISE
    # A recall can stop the other packages, and must arrive itself only if one of them has.
    if name.startswith("recall"):
        is_needless = not any(received[key, code] for key in versions)
    else:
        is_needless = any(key.startswith("recall") for key in addressing)
    if any(received[key, code] or (key, code) in shown for key in later):
        return None  # the later version stands for it, and is checked itself
    is_excused = place in shown and _may_fail(history, place)
    if name in addressing and not (received[place] or is_needless or is_excused):
        return ARRIVAL_PROMISE
    is_unreported = NationalSwitch.NO_SENT_LIST in nation.switches
    is_unreported &= shown.get(place) == "fetched (national-axis)"
    return SETTLED_PROMISE if place in shown and not (is_unreported or is_excused) else None


def _may_fail(history: OfficeHistory, place: PackageAtOffice) -> bool:
    """Return whether the national axis may leave no way to bring a package to an office."""
    (name, code), nation = place, history.province.nation
    package, switches = nation.packages[name], nation.switches
    copies = [copy for copy in nation.copies if copy.package is package]
    if name not in history.local:
        # The link never sends for a local office that has not come from the national axis.
        is_forbidden = package.sender in history.unannounced & history.province.assigned
        # Only the national axis can offer its package again, and it does not report the result.
        cannot_reopen = switches & _NO_HAND_BACK
        is_open = cannot_reopen or history.received[place] or code not in package.to
        return is_forbidden or (code in history.left and bool(is_open))
    is_skipped = code not in package.to or (
        code == AGENCY and NationalSwitch.SKIPS_UNKNOWN in switches
    )
    # A later upload for others may reach an office that was reported as missed.
    is_lost = not history.received[place] and any(copy.to == code for copy in copies)
    return package.sender not in nation.registered or (is_skipped and not is_lost)
