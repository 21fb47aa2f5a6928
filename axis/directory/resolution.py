"""Resolve an address to the receiving office, through reassigned codes and closed offices.

1. The code refers to the office that has it now, or else to its last holder.
2. An active office receives the document itself; for a closed one, its successor does.
3. If there are several successors, the rules of the split office choose one: by old sub-unit, by
   document type, or by default. If no rule applies, the document is held, with the candidates.

The search terminates, because each succession leads to an office that is active at the given time,
or to a later succession.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from axis.directory.errors import RecipientNotYetError, RecipientUnknownError
from axis.directory.records import OfficeRecord, get_code_at
from axis.directory.values import (
    MIN_TIMESTAMP,
    CodeFact,
    HeldAddress,
    HoldReason,
    OfficeState,
    ResolvedAddress,
    RuleFact,
    SplitRuleKind,
    SuccessionFact,
    SuccessionKind,
    SuccessionStep,
    from_micros,
)
from axis.formats.spelling import is_same_name, to_comparison_key

#: Plain strings, because facts hold plain strings and looking up enumeration members is slow.
_ACTIVE: Final = OfficeState.ACTIVE.value
_PLANNED: Final = OfficeState.PLANNED.value
_SUSPENDED: Final = OfficeState.SUSPENDED.value
_RECODE: Final = SuccessionKind.RECODE.value
_KINDS_BY_VALUE: Final[Mapping[str, SuccessionKind]] = {kind.value: kind for kind in SuccessionKind}


def find_code_holder(
    holders: Sequence[CodeFact], t: int, scheme: str | None = None
) -> CodeFact | None:
    """Find which office had a code at the given time.

    Fall back to the last office that had it before then. Return None if there is no such office.
    """
    best: CodeFact | None = None
    for fact in holders:
        if scheme is not None and fact.scheme != scheme:
            continue
        if fact.start <= t < fact.end:
            return fact
        if fact.end <= t and (best is None or fact.end > best.end):
            best = fact
    return best


def resolve_address(
    records: Mapping[str, OfficeRecord],
    holders: Sequence[CodeFact],
    code: str,
    t: int,
    *,
    scheme: str | None = None,
    subunit: str | None = None,
    document_type: str | None = None,
) -> ResolvedAddress | HeldAddress:
    """Resolve an office code to the office that should receive its documents.

    If the documents must be held, return the reason instead.

    ``t`` is in microseconds.

    Raises:
        RecipientUnknownError: no office has or ever had the code.
        RecipientNotYetError: the code takes effect later, or its office is not active yet.
    """
    # 1. The office that the address names.
    held = find_code_holder(holders, t, scheme)
    if held is None:
        future = [f.start for f in holders if scheme is None or f.scheme == scheme]
        if future:
            raise _build_not_yet_error(code, min(future))
        raise RecipientUnknownError(code=code)
    written = record = records[held.office_id]
    state = _get_state_at(record, t)
    if state == _ACTIVE and held.start <= t < held.end:
        return ResolvedAddress(
            office_id=record.office_id,
            code=held.code,
            written_office_id=record.office_id,
            formerly=_find_former_holder(holders, held) if len(holders) > 1 else None,
        )

    # 2. Follow the successions; 3. apply the rules of split offices.
    steps: list[SuccessionStep] = []
    seen = {record.office_id}
    while state != _ACTIVE:
        if state == _PLANNED:
            raise _build_not_yet_error(
                code, record.standings[0].start if record.standings else MIN_TIMESTAMP
            )
        if state == _SUSPENDED:
            return _build_held_result(HoldReason.SUSPENDED, record, written, (), steps)
        onward = list_successions(record, t)
        rule = None
        if len(onward) > 1 or record.rules:
            rule = choose_split_rule(record.rules, t, subunit=subunit, document_type=document_type)
            if rule is None or rule.successor_id is None:
                reason = HoldReason.DIVIDED if rule is None else HoldReason.RULE
                return _build_held_result(reason, record, written, onward, steps, rule=rule)
            onward = [fact for fact in onward if fact.successor_id == rule.successor_id]
        if not onward:
            return _build_held_result(HoldReason.NO_SUCCESSOR, record, written, (), steps)
        fact = onward[0]
        successor_id = fact.successor_id or ""
        if successor_id in seen:  # only in corrupted data: avoid an endless loop
            return _build_held_result(HoldReason.NO_SUCCESSOR, record, written, (), steps)
        seen.add(successor_id)
        steps.append(_build_step(fact, successor_id, rule))
        record = records[successor_id]
        state = _get_state_at(record, t)
    if not steps:
        steps.extend(
            _build_step(fact, record.office_id, None)
            for fact in record.successions
            if fact.kind == _RECODE and fact.effective == held.end
        )
    return ResolvedAddress(
        office_id=record.office_id,
        code=get_code_at(record, t),
        written_office_id=written.office_id,
        via=tuple(steps),
    )


def _get_state_at(record: OfficeRecord, t: int) -> str:
    for status in record.standings:
        if status.start <= t < status.end:
            return status.state
    return _PLANNED


def _find_former_holder(holders: Sequence[CodeFact], held: CodeFact) -> str | None:
    others = [f for f in holders if f.end <= held.start and f.office_id != held.office_id]
    return others[-1].office_id if others else None


def list_successions(record: OfficeRecord, t: int) -> list[SuccessionFact]:
    """Return one succession record for each successor of an office at the given time."""
    successions: list[SuccessionFact] = []
    for fact in record.successions:
        successor = fact.successor_id
        if successor is None or fact.effective > t or successor == record.office_id:
            continue
        if not successions or all(other.successor_id != successor for other in successions):
            successions.append(fact)
    return successions


def choose_split_rule(
    rules: Sequence[RuleFact], t: int, *, subunit: str | None, document_type: str | None
) -> RuleFact | None:
    """Choose the routing rule for a document addressed to an office that has been split.

    The order of precedence is sub-unit, document type, hold and default. ``subunit`` can be a list
    separated by commas, such as a postal address; a rule matches if it names one of its parts.
    """
    live = [rule for rule in rules if rule.start <= t < rule.end]
    described = _to_parts_key(subunit or "")
    for rule in live:
        if rule.kind == SplitRuleKind.SUBUNIT and _to_parts_key(rule.matches) in described:
            return rule
    for rule in live:
        if rule.kind == SplitRuleKind.DOCUMENT_TYPE and is_same_name(
            rule.matches, document_type or ""
        ):
            return rule
    for kind in (SplitRuleKind.HOLD, SplitRuleKind.DEFAULT):
        for rule in live:
            if rule.kind == kind:
                return rule
    return None


def _to_parts_key(text: str) -> str:
    return f",{','.join(map(to_comparison_key, text.split(',')))},"


def _build_step(fact: SuccessionFact, successor_id: str, rule: RuleFact | None) -> SuccessionStep:
    return SuccessionStep(
        succession_id=fact.succession_id,
        kind=_KINDS_BY_VALUE[fact.kind],
        from_office_id=fact.office_id,
        to_office_id=successor_id,
        effective=fact.effective,
        legal_basis=fact.legal_basis,
        rule=SplitRuleKind(rule.kind) if rule else None,
    )


def _build_held_result(
    reason: HoldReason,
    record: OfficeRecord,
    written: OfficeRecord,
    onward: Sequence[SuccessionFact],
    steps: Sequence[SuccessionStep],
    *,
    rule: RuleFact | None = None,
) -> HeldAddress:
    return HeldAddress(
        reason=reason,
        office_id=record.office_id,
        written_office_id=written.office_id,
        candidates=tuple(fact.successor_id for fact in onward if fact.successor_id),
        via=tuple(steps),
        assigned_to=rule.matches or None if rule else None,
    )


def _build_not_yet_error(code: str, start: int) -> RecipientNotYetError:
    at = from_micros(start)
    return RecipientNotYetError(code=code, valid_from=at.isoformat() if at else None)
