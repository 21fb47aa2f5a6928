"""Show what a directory change does to offices, systems, pending deliveries and certificates."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from typing import Any, Final

from adapters.console.admin.directory.changes import PreviewedChange
from adapters.console.admin.directory.fields import (
    BASIS_LABEL,
    CODE_LABEL,
    DATE_LABEL,
    LEVEL_LABEL,
    NAME_LABEL,
    OFFICE_LABEL,
    PARENT_LABEL,
    link_office,
)
from adapters.console.admin.forms import ActionPlan, SummaryTable
from adapters.console.labels import get_label
from adapters.console.naming import make_system_name_lookup, make_visible_office_lookup
from adapters.console.office_facts import describe_contact, describe_rule
from adapters.web.rendering import format_date
from axis.bilingual import BilingualText, localize
from axis.directory.change import DirectoryChange
from axis.directory.dry_run import DeliveryOutlook
from axis.directory.records import OfficeRecord, find_valid_fact, get_office_at
from axis.directory.values import OfficeState, to_micros
from axis.errors import AxisError, Refusal
from axis.services.offices.effects import predict_change_effects

_STATE_LABEL: Final = localize("State")
_SYSTEM_LABEL: Final = localize("System")
_SUCCESSORS_LABEL: Final = localize("Successors")
_RULES_LABEL: Final = localize("Routing rules")
_NEW_OFFICE_COLUMNS: Final = (NAME_LABEL, CODE_LABEL, LEVEL_LABEL, PARENT_LABEL, _SYSTEM_LABEL)
_OUTLOOK_LABELS: Final = {
    DeliveryOutlook.ROUTED: localize("delivered", context="administration"),
    DeliveryOutlook.BY_RULE: localize("routed by the rules"),
    DeliveryOutlook.HELD: localize("held"),
    DeliveryOutlook.NO_SYSTEM: localize("held until a system is connected"),
}
#: The result page links to the changed offices if there are no more than this.
_MAX_OFFICE_LINKS: Final = 5


def build_effects_plan(
    previewed: PreviewedChange[Any],
    summary: str,
    start: datetime,
    *,
    basis: str = "",
    facts: Sequence[tuple[str, object]] = (),
    tables: Sequence[SummaryTable] = (),
    warnings: Sequence[Refusal] = (),
) -> ActionPlan:
    """Return the plan of a change that takes effect at ``start``, with tables of its effects.

    Raises:
        AxisError: ``console.no-change``: the change has no effect.
    """
    request, say = previewed.request, previewed.request.say
    if not previewed.plan.change:
        raise AxisError("console.no-change")
    comparison = DirectoryComparison(previewed, start)
    day = say("immediately") if start == request.now else format_date(start)
    return previewed.build_plan(
        summary=summary,
        message=say("The change was recorded."),
        facts=[*facts, (say(DATE_LABEL), day), *([(say(BASIS_LABEL), basis)] if basis else [])],
        tables=[*comparison.list_office_tables(), *comparison.list_effect_tables(), *tables],
        warnings=warnings,
        links=comparison.list_office_links(),
    )


class DirectoryComparison:
    """The directory before and after a change, compared at the time when it takes effect."""

    def __init__(self, previewed: PreviewedChange[Any], at: datetime) -> None:
        self._request, self._at = previewed.request, at
        self._change: DirectoryChange = previewed.plan.change
        self._before = previewed.before
        self._after = self._before.advance(self._change, self._before.version)
        self._name_before = make_visible_office_lookup(self._request, self._before, at)
        self._name_after = make_visible_office_lookup(self._request, self._after, at)
        self._system_name = make_system_name_lookup(self._before)

    def list_office_tables(self) -> list[SummaryTable]:
        """Return the tables of closed, new and otherwise changed offices."""
        say, t = self._request.say, to_micros(self._at)
        closed: list[Sequence[str]] = []
        added: list[Sequence[str]] = []
        changed: list[Sequence[str]] = []
        for record in self._iter_changed_records():
            new, previous = self._describe(record), self._before.get_record(record.office_id)
            if previous is None:
                added.append([new[label] for label in _NEW_OFFICE_COLUMNS])
                continue
            old, name = self._describe(previous), str(self._name_before(record.office_id))
            is_closed = get_office_at(record, t).state == OfficeState.CLOSED
            if is_closed and old[_STATE_LABEL] != new[_STATE_LABEL]:
                closed.append((name, new[_SUCCESSORS_LABEL], new[_RULES_LABEL]))
            else:
                changed += [(name, say(k), old[k], new[k]) for k in new if old[k] != new[k]]
        return [
            self._build_table(
                localize("Offices that close"),
                (OFFICE_LABEL, _SUCCESSORS_LABEL, _RULES_LABEL),
                closed,
            ),
            self._build_table(
                localize("New offices"),
                _NEW_OFFICE_COLUMNS,
                added,
            ),
            self._build_table(
                localize("Changed details"),
                (
                    OFFICE_LABEL,
                    localize("Detail"),
                    localize("Before", context="administration"),
                    localize("After", context="administration"),
                ),
                changed,
            ),
        ]

    def list_effect_tables(self) -> list[SummaryTable]:
        """Return the tables of affected deliveries, idle systems and expiring certificates."""
        request = self._request
        effects = predict_change_effects(
            request.installation.engine,
            self._before,
            self._after,
            self._change,
            on=max(self._at, request.now),
            grace=timedelta(days=request.installation.settings.directory.grace_days),
        )
        deliveries = [
            (
                self._name_before(group.office_id),
                group.count,
                request.say(_OUTLOOK_LABELS[group.outlook]),
                self._name_after(group.to_office_id) if group.to_office_id else "–",
            )
            for group in effects.deliveries
        ]
        certificates = [
            (f"{item.name} ({item.code})", item.certificate[:16], format_date(item.until))
            for item in effects.expiring
        ]
        return [
            self._build_table(
                localize("Affected pending deliveries"),
                (
                    OFFICE_LABEL,
                    localize("Deliveries", context="count"),
                    localize("After the change"),
                    localize("Recipient"),
                ),
                deliveries,
            ),
            self._build_table(
                localize("Systems left without an office"),
                (_SYSTEM_LABEL,),
                [(self._system_name(system_id),) for system_id in effects.idle_systems],
            ),
            self._build_table(
                localize("Certificates of closing offices"),
                (
                    OFFICE_LABEL,
                    localize("Fingerprint"),
                    localize("Usable until"),
                ),
                certificates,
            ),
        ]

    def list_office_links(self) -> list[tuple[str, str]]:
        """Return links to the changed offices, or to the directory if there are many."""
        request, records = self._request, list(self._iter_changed_records())
        if not 0 < len(records) <= _MAX_OFFICE_LINKS:
            return [(request.say("Office directory"), request.link("/offices"))]
        return [link_office(request, get_office_at(r, to_micros(self._at))) for r in records]

    def _iter_changed_records(self) -> Iterator[OfficeRecord]:
        return filter(None, map(self._after.get_record, self._change.list_office_ids()))

    def _describe(self, record: OfficeRecord) -> dict[BilingualText, str]:
        """Return the details of an office as texts."""
        lang, t, name = self._request.lang, to_micros(self._at), self._name_after
        office = get_office_at(record, t)
        acting, contact = find_valid_fact(record.actings, t), find_valid_fact(record.contacts, t)
        successors = dict.fromkeys(f.successor_id for f in record.successions if f.effective <= t)
        details = {
            NAME_LABEL: office.name,
            CODE_LABEL: ", ".join(f.code for f in record.codes if f.start <= t < f.end),
            LEVEL_LABEL: get_label(office.level, lang),
            _STATE_LABEL: get_label(office.state, lang),
            PARENT_LABEL: str(name(office.parent_id)) if office.parent_id else "",
            _SYSTEM_LABEL: self._system_name(acting.system_id) if acting else "",
            localize("Contact details"): describe_contact(contact) if contact else "",
            _SUCCESSORS_LABEL: "; ".join(
                str(name(key)) for key in successors if key and key != record.office_id
            ),
            _RULES_LABEL: "; ".join(
                describe_rule(rule, lang, name)
                for rule in record.rules
                if rule.start <= t < rule.end
            ),
        }
        return {label: text or "–" for label, text in details.items()}

    def _build_table(
        self,
        title: BilingualText,
        columns: Sequence[BilingualText],
        rows: Sequence[Sequence[object]],
    ) -> SummaryTable:
        say = self._request.say
        return SummaryTable(title=say(title), columns=[say(c) for c in columns], rows=rows)
