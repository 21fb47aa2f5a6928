"""Check the invariants across the VXP link against the offices' own records."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from adapters.tools.chaos.model.invariants import CONSISTENCY_INVARIANT, ModelViolation
from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.province import AGENCY, OFFICE_LABELS
from adapters.tools.chaos.model.vxp.readers import (
    PackageAtOffice,
    ProvinceReport,
    read_package_name,
)

ACCEPTANCE_PROMISE: Final = "an office can answer, recall and update what it has received or sent"
ARRIVAL_PROMISE: Final = "each office gets each package, or the failure is unavoidable and visible"
ONCE_PROMISE: Final = "a second or unwanted copy is recorded as a doubt"
ORDER_PROMISE: Final = "what an office gets last is current, or the doubt is recorded"
RECEPTION_PROMISE: Final = "a confirmed or stopped delivery matches what the office has"
SETTLED_PROMISE: Final = "nothing is left held or stuck"

_COPY_DOUBTS: Final = frozenset({"possible-duplicate", "possible-copy", "unanswered-confirmation"})
#: The refusals of an office that has used the national axis without this axis's knowledge.
_ORDER_ERRORS: Final = frozenset({"status.before-registration", "status.never-given"})


def check_link_promises(history: OfficeHistory) -> Iterator[ModelViolation]:
    """Yield the broken promises of a history in which everything has settled."""
    report = history.province.perform(history.province.read_report)
    for name, code in report.refused.items():
        if not _may_refuse(history, name, code):
            yield ModelViolation(promise=ACCEPTANCE_PROMISE, what=f"{name} is refused with {code}")
    shown = dict(report.stuck)
    for doc_id, recipients, code in report.held:
        for copy in history.province.nation.select(id=doc_id):
            for office in recipients.split(", "):
                shown[read_package_name(copy.original), office] = f"held by the link ({code})"
    for name in (name for name in history.packages if name not in report.refused):
        for code, label in OFFICE_LABELS.items():
            judged = _PackageAtOffice(history, report, shown, name, code)
            if promise := judged.find_broken_promise():
                what = (
                    f"{name}: {label} has got {judged.arrivals}; shown: {shown.get((name, code))}"
                )
                yield ModelViolation(promise=promise, what=what)
    for what in history.province.list_inconsistencies():
        yield ModelViolation(promise=CONSISTENCY_INVARIANT, what=what)


def _may_refuse(history: OfficeHistory, name: str, code: str) -> bool:
    package = history.packages[name]
    if code == "recipient.delisted":
        return not history.dissolved.isdisjoint(package.to)
    is_overtaking = (package.sender, package.sign) in {
        (p.sender, p.sign) for p in history.bypassing
    }
    is_excused = is_overtaking and code == "status.before-registration"
    return is_excused or (code in _ORDER_ERRORS and package.sender in history.unannounced)


class _PackageAtOffice:
    """One package and one office, with the other packages of the same letter."""

    def __init__(
        self,
        history: OfficeHistory,
        report: ProvinceReport,
        shown: Mapping[PackageAtOffice, str],
        name: str,
        code: str,
    ) -> None:
        self._history, self._report, self._shown = history, report, shown
        self._name, self._code, self._place = name, code, (name, code)
        letter = history.letters.get(name, name)
        changes = (
            k for k, of in history.letters.items() if of == letter and k not in report.refused
        )
        self._parts = [letter, *changes]
        self._addressing = [key for key in self._parts if code in history.packages[key].to]
        self._versions = [key for key in self._parts if not key.startswith("recall")]
        self.arrivals = [key for key in history.received.get(code, ()) if key in self._parts]

    def find_broken_promise(self) -> str | None:
        name, arrivals, doubt = self._name, self.arrivals, self._report.doubts.get(self._place)
        if doubt in {"earlier-package-late", "earlier-history-unknown"}:
            doubt = None  # these are about other packages
        state, later = self._report.states.get(self._place), self._list_later(self._versions)
        if arrivals.count(name) > self._count_allowed() and doubt not in _COPY_DOUBTS:
            return ONCE_PROMISE
        if state == "recalled" and name in arrivals and not doubt:
            return RECEPTION_PROMISE
        if state == "confirmed" and {name, *later}.isdisjoint(arrivals):
            return RECEPTION_PROMISE
        # A sender that bypasses this axis can overtake its own package, which it sees waiting here.
        local = self._history.local
        newer = [k for k in self._list_later(self._addressing) if k in local or name not in local]
        if state == "confirmed" and name not in local and self._code in self._history.left:
            # It was in the mailbox here, and the axis has never seen what the other system got.
            newer = [key for key in newer if (key, self._code) in self._report.states]
        elif state is None and name not in local:  # the axis has never seen this copy
            newer = [key for key in newer if key not in local]
        is_outdated = arrivals[-1:] == [name] and not set(newer).isdisjoint(arrivals)
        if is_outdated and not doubt and not any((k, self._code) in self._shown for k in newer):
            return ORDER_PROMISE
        if any(key in arrivals or (key, self._code) in self._shown for key in later):
            return None  # the later version stands for it, and is checked itself
        return self._judge_arrival()

    def _list_later(self, names: list[str]) -> list[str]:
        """Return those of some packages that follow this one, if it is a version."""
        later = self._parts[self._parts.index(self._name) + 1 :]
        return [key for key in names if key in later and self._name in self._versions]

    def _count_allowed(self) -> int:
        """Count the copies that need no doubt.

        An added office may get packages that do not address it. A change is repeated after an
        earlier version or recall that it has overtaken.
        """
        name, versions, arrivals = self._name, self._versions, self.arrivals
        earlier = self._parts[: self._parts.index(name)] if name in versions else versions
        following = arrivals[arrivals.index(name) :] if name in arrivals else ()
        return bool(self._addressing) + sum(key in earlier for key in following)

    def _judge_arrival(self) -> str | None:
        history, name, shown = self._history, self._name, self._shown.get(self._place)
        nation = history.province.nation
        # A recall can stop the other packages, and must arrive itself only if one of them has.
        if name.startswith("recall"):
            is_needless = set(self._versions).isdisjoint(self.arrivals)
        else:
            is_needless = any(key.startswith("recall") for key in self._addressing)
        is_missing = name in self._addressing and not (name in self.arrivals or is_needless)
        if not (is_missing or shown):
            return None
        copies = nation.select(original=history.packages[name].body, to=self._code)
        if any(copy.id in history.given_up for copy in copies) and (
            shown or name not in history.local
        ):
            return None  # the national axis has accepted the operator's report
        if shown and self._may_fail(has_copy=bool(copies)):
            is_endless = shown.startswith(("parked", "routed", "fetched (national-unknown"))
            return SETTLED_PROMISE if is_endless else None
        if is_missing:  # without a sent list, the axis can only refrain from confirming it
            is_open = not shown and self._report.states.get(self._place) == "fetched"
            is_blind = nation.behaviour.sent_list != "guide" and not copies
            return None if is_open and is_blind else ARRIVAL_PROMISE
        is_unreported = nation.behaviour.sent_list != "guide" and shown == "fetched (national-axis)"
        return None if is_unreported else SETTLED_PROMISE

    def _may_fail(self, *, has_copy: bool) -> bool:
        """Return whether there may be no way to bring the package to the office."""
        history, code, is_received = self._history, self._code, self._name in self.arrivals
        package, behaviour = history.packages[self._name], history.province.nation.behaviour
        if self._place in history.declined:
            return True
        if self._name not in history.local:
            # The link never sends for a local office that has not come from the national axis.
            is_forbidden = package.sender in history.unannounced & history.province.assigned
            # Only the national axis can offer its package again, and it does not report the result.
            cannot_reopen = behaviour.shares_ids or behaviour.checks_owner or not behaviour.reopens
            is_open = cannot_reopen or is_received or code not in package.to
            return is_forbidden or (code in history.left and is_open)
        is_skipped = code not in package.to or (code == AGENCY and behaviour.skips_unknown)
        is_blocked = bool(history.dissolved & set(package.to)) and (
            code in history.dissolved or not (behaviour.obeys_to or behaviour.skips_unknown)
        )
        # A refused package ends when its sender has withdrawn it from another addressee.
        is_recalled = self._parts != self._versions
        is_blocked |= is_recalled and not history.forgotten.isdisjoint({code, *package.to})
        # A later upload for others may reach an office that was reported as missed.
        is_lost = has_copy and not is_received
        return package.sender in history.left or ((is_skipped or is_blocked) and not is_lost)
