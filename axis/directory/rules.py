"""Plan the rules that route documents of a split office to one of its successors."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from msgspec import structs

from axis.directory.change import DirectoryChange
from axis.directory.errors import DirectoryRefusedError, OfficeUnknownError
from axis.directory.parties import format_micros
from axis.directory.records import SnapshotFact, find_valid_fact
from axis.directory.resolution import find_code_holder, list_successions
from axis.directory.snapshot import Directory
from axis.directory.values import MAX_TIMESTAMP, RuleFact, SplitRuleKind
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector


@dataclass(frozen=True, slots=True, kw_only=True)
class SplitRulePlan:
    """A planned change to the routing rules for an office that has been split."""

    change: DirectoryChange
    office_id: str

    def summary(self) -> Mapping[str, object]:
        """Return the summary that is stored with the directory change."""
        return {"office_id": self.office_id, "rules": len(self.change.added)}


def plan_split_rules(
    directory: Directory,
    code: str,
    *,
    start: int,
    default: str = "",
    hold: str = "",
    subunits: Mapping[str, str] | None = None,
    document_types: Mapping[str, str] | None = None,
) -> SplitRulePlan:
    """Return the directory change that sets the routing rules for a split office.

    The rules apply from ``start``.

    An earlier rule for the same case ends then; *hold* and *default* replace each other.

    Raises:
        DirectoryRefusedError: the code is unknown, no rule is named, or a rule names an office that
            does not succeed this one.
    """
    problems = TableErrorCollector()
    fact = find_code_holder(
        [f for f in directory.get_code_holders(code) if f.start < start], start - 1
    )
    record = directory.get_record(fact.office_id) if fact else None
    if record is None:
        problems.add(OfficeUnknownError(code=code, at=format_micros(start)))
        raise DirectoryRefusedError.from_problems(problems.sorted(), source="the rule")
    successor_ids = {f.successor_id for f in list_successions(record, MAX_TIMESTAMP)}
    wanted: list[tuple[SplitRuleKind, str, str]] = [
        *((SplitRuleKind.SUBUNIT, name, to) for name, to in (subunits or {}).items()),
        *((SplitRuleKind.DOCUMENT_TYPE, name, to) for name, to in (document_types or {}).items()),
    ]
    if default:
        wanted.append((SplitRuleKind.DEFAULT, "", default))
    if hold:
        wanted.append((SplitRuleKind.HOLD, hold, ""))
    if default and hold:
        problems.add(AxisError("directory.default-and-hold", code=code))
    if not wanted or (hold and not successor_ids - {None, record.office_id}):
        problems.add(AxisError("directory.nothing-to-change", kind="rule", code=code))
    added: list[SnapshotFact] = []
    retired: list[SnapshotFact] = []
    for kind, matches, to in wanted:
        successor = find_valid_fact(directory.get_code_holders(to), start) if to else None
        if to and (successor is None or successor.office_id not in successor_ids):
            problems.add(AxisError("directory.successor-missing", code=to, at=format_micros(start)))
            continue
        new = RuleFact(
            record.office_id,
            kind,
            matches,
            successor.office_id if successor else None,
            start,
            MAX_TIMESTAMP,
        )
        for old in record.rules:
            if _is_conflicting_rule(new, old) and old.end > start:
                retired.append(old)
                if old.start < start:
                    added.append(structs.replace(old, end=start))
        added.append(new)
    if problems:
        raise DirectoryRefusedError.from_problems(problems.sorted(), source="the rule")
    return SplitRulePlan(
        change=DirectoryChange(added=tuple(added), retired=tuple(retired)),
        office_id=record.office_id,
    )


def _is_conflicting_rule(new: RuleFact, old: RuleFact) -> bool:
    general = (SplitRuleKind.HOLD, SplitRuleKind.DEFAULT)
    if new.kind in general:
        return old.kind in general
    return (new.kind, new.matches) == (old.kind, old.matches)
