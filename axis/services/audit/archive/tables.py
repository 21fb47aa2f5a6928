"""Write the rows of an audit file as CSV parts, and give their entries to the proofs."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryState
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.formats.writing import write_csv
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import StoredLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.accounts.access_lists import ListRecorder
from axis.services.accounts.access_log_days import ACCESS_LOG_ID, list_access_fields
from axis.services.accounts.action_texts import describe_admin_action, format_admin_action
from axis.services.accounts.admin_actions import build_admin_action_entry
from axis.services.audit.archive.layout import (
    OPENED_COLUMNS,
    REMEMBERED_ACCEPTANCES,
    ROUTING_EVENTS,
    TABLES,
    Acceptance,
    Leaf,
    compute_delay,
    count_row,
    derive_step_cells,
    get_access_period,
)
from axis.services.audit.archive.plan import ArchivePlan, AuditOrder
from axis.services.audit.archive.proofs import ProofWriter, get_position, open_entry
from axis.services.audit.archive.wording import QUOTED_NAME, has_true_description
from axis.services.audit.export_source import (
    ExportStep,
    ProgressCallback,
    check_row_limit,
    iter_batches,
)
from axis.services.audit.labels import describe_value, identify_office
from axis.services.audit.texts import format_local_time
from axis.store.access_log import (
    AccessLogEntry,
    find_oldest_access_time,
    list_access_log_entries,
    list_access_log_for_digest,
)
from axis.store.administrators import AdminAction, select_actions_by_id
from axis.store.engine import transaction
from axis.store.exports import list_event_entries
from axis.store.ledger import list_package_entries
from axis.store.packages import LedgerEntryContext, find_entry_contexts
from axis.store.types import select_type_roles

_HANDOVERS: Final = (LedgerEvent.CONTENT_HANDOVER,)
_MAX_CITED: Final = 50_000
_REFUSALS: Final = (LedgerEvent.SUBMISSION_REJECTION,)
_SEALS: Final = (LedgerEvent.READINGS_RECORDED, LedgerEvent.READINGS_PURGE)
_ACCESS_BATCH: Final = timedelta(hours=6)
_parse = msgspec.json.decode

Row = dict[str, str]


class CsvTables:
    """The tables of an audit file in a folder, each split into parts that Excel can open."""

    def __init__(self, folder: Path, part_rows: int) -> None:
        self.totals: Counter[str] = Counter()
        self.parts: dict[str, list[Path]] = {name: [] for name in TABLES}
        self._folder, self._part_rows, self._sizes = folder, part_rows, Counter[str]()
        self._pending: dict[Path, list[Sequence[str]]] = defaultdict(list)
        for name in TABLES:
            self._begin_part(name)

    def add(self, table: str, row: Mapping[str, str]) -> None:
        """Add a row. It may have more cells than the table has columns."""
        if self._sizes[table] == self._part_rows * len(self.parts[table]):
            self._begin_part(table)
        self._sizes[table] += 1
        count_row(self.totals, table, row)
        self._pending[self.parts[table][-1]].append([row[name] for name in TABLES[table]])

    def flush(self) -> None:
        """Write the rows that have been added."""
        while self._pending:
            path, rows = self._pending.popitem()
            with path.open("a", encoding="utf-8-sig", newline="") as file:
                write_csv(file, rows)

    def _begin_part(self, table: str) -> None:
        self.parts[table].append(self._folder / f"{table}-{len(self.parts[table]):05}.csv")
        self._pending[self.parts[table][-1]].append(TABLES[table])


@dataclass
class RowWriter:
    """Turns batches of entries into rows and proofs, in the order that a verifier needs."""

    engine: sa.Engine
    directory: Directory
    order: AuditOrder
    plan: ArchivePlan
    tables: CsvTables
    proofs: ProofWriter
    cited_receipts: set[str] = field(default_factory=set)  #: as in ``ProofLimits``
    seal_days: set[str] = field(default_factory=set)  #: the days whose seals the proofs cite
    #: the acceptances that a verifier is sure to remember, by package
    _acceptances: dict[UUID, Acceptance] = field(default_factory=dict)
    _listed: set[int] = field(default_factory=set)  #: the deliveries that have a row of documents
    #: by delivery, the handover that its row cites and its package, until that is in the proofs
    _cited: dict[UUID | None, tuple[UUID, UUID]] = field(default_factory=dict)

    def write(self, now: datetime, progress: ProgressCallback, recorder: ListRecorder) -> None:
        """Write all rows and proofs, and record their documents in the access log."""
        plan, choice = self.plan, self.order.choice
        for entries, found in iter_batches(self.engine, plan.spans, choice, progress):
            steps = [
                step
                for step in found
                if not plan.after
                or plan.after.selects(get_position(step.entry), str(step.row["time"]))
            ]
            self._add_batch([step.entry for step in steps] if plan.filters else entries, steps)
            recorder.add(step.entry.package_id for step in steps)
            check_row_limit(self.tables.totals["steps"], self.order.max_rows)
            if len(self._cited) > _MAX_CITED:
                self._add_cited_handovers()
        self._add_cited_handovers()
        if not plan.filters or (choice.selection.package_ids and not choice.scope):
            since, until = get_access_period(*choice.time_bounds, plan.after)
            self._add_access_records(since, min(until, now + timedelta(seconds=1)))
        self.tables.flush()
        self.proofs.finish()
        recorder.flush()

    def _add_batch(self, entries: Sequence[StoredLedgerEntry], steps: Sequence[ExportStep]) -> None:
        """Write some steps. The other ``entries`` are shown without their values."""
        if len(self._acceptances) > REMEMBERED_ACCEPTANCES - 2 * len(steps):
            self._acceptances.clear()
        by_event: dict[object, set[UUID]] = defaultdict(set)
        for step in steps:
            by_event[step.row["event"]].add(step.entry.package_id)
        unknown = {s.entry.package_id for s in steps if s.entry.delivery_id or s.context.accepted}
        unknown = {key for key in unknown if key not in self._acceptances}
        routed = {key for event in ROUTING_EVENTS for key in by_event[event]}
        with transaction(self.engine) as connection:
            unknown -= by_event["SubmissionAcceptance"]
            accepted = list_event_entries(connection, unknown, [LedgerEvent.SUBMISSION_ACCEPTANCE])
            handovers = list_event_entries(connection, routed, _HANDOVERS)
            refusals = list_event_entries(connection, by_event["SubmissionRejection"], _REFUSALS)
            actions = select_actions_by_id(connection, by_event["AdministrativeAct"])
            letters = select_type_roles(connection).letters
        acceptances = {each.package_id: each for each in filter(self.proofs.covers, accepted)}
        by_id: dict[object, list[StoredLedgerEntry]] = defaultdict(list)
        for entry in filter(self.proofs.covers, handovers):
            by_id[entry.delivery_id].append(entry)
        last_refusals = {each.package_id: each.entry_id for each in refusals}
        chosen = {step.entry.leaf_index: step for step in steps}
        for entry in entries:
            if (found := chosen.get(entry.leaf_index)) is None:
                self.proofs.add_entry(entry, None)
                continue
            # A refused package may be accepted later, which proves nothing about the refusal.
            acceptance = acceptances.get(entry.package_id)
            if acceptance and get_position(acceptance) < get_position(entry):
                self.proofs.add_support(acceptance, ("package", "doc", "from"))
                self._remember_acceptance(acceptances.pop(entry.package_id))
            row = self._add_step(found, leaf := _parse(entry.leaf))
            if row["event"] == "AdministrativeAct":
                self._add_change(row, leaf, actions.get(entry.package_id))
            elif row["event"] == "SubmissionRejection":
                is_last = last_refusals[entry.package_id] == entry.entry_id
                self._add_refusal(row, found.context, is_last=is_last)
            elif row["event"] in ROUTING_EVENTS and entry.delivery_id:
                if entry.delivery_id.int not in self._listed:
                    self._add_delivery(row, found, by_id[entry.delivery_id], letters)
                self._listed.add(entry.delivery_id.int)
        self.tables.flush()
        self.proofs.flush()

    def _add_cited_handovers(self) -> None:
        cited = list(self._cited.values())
        for low in range(0, len(cited), 500):
            ids = {package_id for _, package_id in cited[low : low + 500]}
            with transaction(self.engine) as connection:
                found = list_event_entries(connection, ids, _HANDOVERS)
            for entry in found:
                if self._cited.get(entry.delivery_id) == (entry.entry_id, entry.package_id):
                    del self._cited[entry.delivery_id]
                    self.proofs.add_support(entry, ["delivery"])
                    self.cited_receipts.add(str(entry.delivery_id))
            self.proofs.flush()

    def _add_access_records(self, since: datetime, until: datetime) -> None:
        for records in self._iter_access_records(since, until):
            with transaction(self.engine) as connection:
                ids = {record.package_id for record in records if record.package_id}
                contexts = find_entry_contexts(connection, ids, ())
            for record in records:
                row = dict(zip(TABLES["access"], list_access_fields(record), strict=False))
                sign = contexts.get(record.package_id, LedgerEntryContext()).sign or ""
                local_time = format_local_time(row["time"])
                self.tables.add("access", row | {"local_time": local_time, "sign": sign})
            self.tables.flush()

    def _iter_access_records(
        self, since: datetime, until: datetime
    ) -> Iterator[list[AccessLogEntry]]:
        ids = self.order.choice.selection.package_ids
        with transaction(self.engine) as connection:
            if ids is not None:
                found = list_access_log_entries(
                    connection, package=sa.false(), also=ids, since=since, until=until
                )
                own = list(found)[::-1]
            oldest = find_oldest_access_time(connection) or until
            seals = list_event_entries(connection, [ACCESS_LOG_ID], _SEALS)
        if ids is not None:
            yield own
            return
        first, last = (format_local_time(str(at))[:10] for at in (since, until))
        for entry in filter(self.proofs.covers, seals):
            facts = _parse(entry.leaf)["facts"]
            if first <= facts.get("day", first) <= last and first <= facts.get("before", first):
                self.proofs.add_support(entry, ())
                self.seal_days.update(filter(None, [facts.get("day")]))
        at = max(since, oldest)
        while at < until:
            stop = min(at + _ACCESS_BATCH, until)
            with transaction(self.engine) as connection:
                records = list(list_access_log_for_digest(connection, at, stop))
            yield records
            at = stop
        self._refuse_unsigned_purge(first, last)

    def _refuse_unsigned_purge(self, first: str, last: str) -> None:
        """Fail if a purge without proof has removed records of these days, as a forger would."""
        with transaction(self.engine) as connection:
            entries = list_package_entries(connection, [ACCESS_LOG_ID])
        kept = first
        for entry in entries:
            before = _parse(entry.leaf)["facts"].get("before", "")
            if self.proofs.covers(entry):
                kept = max(kept, before)
            elif kept < before and kept <= last:
                raise AxisError("audit.purge-unsigned")

    def _remember_acceptance(self, entry: StoredLedgerEntry) -> None:
        values = _parse(entry.opening)
        proven = Acceptance(get_position(entry), values.get("doc", ""), values.get("from", ""))
        self._acceptances[entry.package_id] = proven

    def _add_step(self, step: ExportStep, leaf: Leaf) -> Row:
        entry, context, lang = step.entry, step.context, self.order.lang
        if leaf["event"] == LedgerEvent.CONTENT_HANDOVER and entry.delivery_id in self._cited:
            if self._cited[entry.delivery_id][0] != entry.entry_id:  # the first one is not a step
                self._add_cited_handovers()
            self._cited.pop(entry.delivery_id, None)
        self.proofs.add_entry(entry, opened := open_entry(entry, OPENED_COLUMNS.values()))
        if leaf["event"] == LedgerEvent.SUBMISSION_ACCEPTANCE:
            self._remember_acceptance(entry)
        values, acceptance = {k: v for k, (_, v) in opened.items()}, self._acceptances
        row = derive_step_cells(
            get_position(entry), leaf, values, acceptance.get(entry.package_id), self.plan.after
        )
        at = datetime.fromisoformat(leaf["time"])
        sender = row["sender"] or context.sender
        office = context.office_id or row["served"] or row["recipient"] or None
        code, name = identify_office(self.directory, office, at)
        labelled = {"kind": context.kind, **{k: row[k] for k in ("event", "status", "reason")}}
        stated = {f"{k}_label": describe_value(k, v or None, lang) for k, v in labelled.items()} | {
            "sign": context.sign,
            "kind": context.kind,
            "state": context.state,
            "sender_name": identify_office(self.directory, sender, at)[1] or sender,
            "office_code": code,
            "office_name": name or code,
        }
        row |= {key: value or "" for key, value in stated.items()}
        self.tables.add("steps", row)
        return row

    def _add_change(self, step: Row, leaf: Leaf, action: AdminAction | None) -> None:
        row = step | dict.fromkeys(
            ("time", "arguments", "approved_by", "failure", "description"), ""
        )
        row |= {name: leaf.get("facts", {}).get(name, "") for name in ("role", "command")}
        row["proven"] = "no"
        if action is not None:
            digest = build_admin_action_entry(action).body_sha256 or b""
            row["proven"] = "yes" if step["body"] == f"sha256:{digest.hex()}" else "no"
            row["time"] = action.at.astimezone(UTC).isoformat(timespec="microseconds")
            row["arguments"] = encode_canonical(dict(action.arguments)).decode()
            row["approved_by"], row["failure"] = action.approved_by or "", action.failure or ""
            stored = replace(action, arguments=_parse(row["arguments"]))  # as a verifier has them
            row["description"] = describe_admin_action(
                stored, self.directory, self.order.lang, quotes_names=True
            )
            if not has_true_description(row, QUOTED_NAME):  # a name could imitate its own end
                row["description"] = format_admin_action(stored, self.order.lang, str, str)
        self.tables.add("changes", row)

    def _add_refusal(self, step: Row, context: LedgerEntryContext, *, is_last: bool) -> None:
        """Add a refused package. Like the reports, the totals count only its present verdict."""
        at, is_last = datetime.fromisoformat(step["time"]), is_last and not context.accepted
        is_own = self.order.choice.includes_office(context.sender_office, context.sender, at)
        names = (identify_office(self.directory, code, at)[1] or code for code in context.claimed)
        row = step | {"office_name": ", ".join(sorted(names)[:10]), "received_at": ""}
        row["state"] = "refused" if is_last else "resubmitted"
        row["state_label"] = describe_value("refusal", row["state"], self.order.lang) or ""
        is_in_period = (context.decided_at or at) < self.order.choice.utc_bounds[1]
        self._add_document(row, context, is_counted=is_last and is_own and is_in_period)

    def _add_delivery(
        self,
        step: Row,
        found: ExportStep,
        handovers: Sequence[StoredLedgerEntry],
        letters: Collection[str],
    ) -> None:
        """Add a delivery with its first handover after a step."""
        entry, context, at = found.entry, found.context, datetime.fromisoformat(step["time"])
        received_at, routed_at = "", context.routed_at or at
        later = (each for each in handovers if get_position(each) > get_position(entry))
        if handover := next(later, None):
            received_at = format_local_time(_parse(handover.leaf)["time"])
            self._cited[entry.delivery_id] = handover.entry_id, entry.package_id
        since, until = self.order.choice.utc_bounds
        # A confirmation during the export is not among the signed entries.
        is_unsigned = context.state == DeliveryState.CONFIRMED and not received_at
        state = DeliveryState.FETCHED.value if is_unsigned else step["state"]
        row = step | {
            "received_at": received_at,
            "state": state,
            "state_label": describe_value("state", state or None, self.order.lang) or "",
            "status": context.status_code or "",
            "status_label": describe_value("status", context.status_code, self.order.lang) or "",
        }
        is_incoming = context.kind in letters and context.state != "redirected"
        is_own = self.order.choice.includes_office(context.office_id, context.address, at)
        is_counted = is_incoming and is_own and since <= routed_at < until
        self._add_document(row, context, is_counted=is_counted)

    def _add_document(self, row: Row, context: LedgerEntryContext, *, is_counted: bool) -> None:
        row["delay_s"] = compute_delay(row["local_time"], row["received_at"])
        row |= {"subject": context.subject or "", "counted": "yes" * is_counted}
        row["is_status"] = "yes" * (context.is_status and bool(row["delivery_id"]))
        self.tables.add("documents", row)
