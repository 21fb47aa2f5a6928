"""Compare the CSV rows of an audit file with entries that are proven, in bounded memory."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterator, Mapping
from itertools import count, groupby
from typing import Final

from axis.errors import AxisError
from axis.ledger.canonical import encode_canonical
from axis.ledger.events import LedgerEvent
from axis.services.audit.archive.layout import (
    OPENED_COLUMNS,
    OTHER_FILES,
    REMEMBERED_ACCEPTANCES,
    REPEATED_COLUMNS,
    ROUTING_EVENTS,
    SHARED_COLUMNS,
    TABLES,
    Acceptance,
    AuditManifest,
    Leaf,
    Position,
    ProofLimits,
    compute_delay,
    count_row,
    derive_step_cells,
    iter_table_rows,
    list_underived_columns,
)
from axis.services.audit.archive.page import compute_edition
from axis.services.audit.archive.wording import (
    EARLIER_NAME,
    QUOTED_NAME,
    has_true_description,
    is_label_of,
)
from axis.services.audit.archive.workbook import list_omitted_sheets
from axis.services.audit.export_files import ExportFiles
from axis.services.audit.texts import format_local_time

_SETTLED: Final = (0, 0)  #: no handover precedes this position


class _TableReader:
    """Reads the parts of a table, one row ahead."""

    def __init__(self, files: ExportFiles, table: str, totals: Counter[str]) -> None:
        self._files, self._table, self._totals = files, table, totals
        self._rows, self.paths = self._iter_rows(), set[str]()
        self._ahead = next(self._rows)
        self._place = self._ahead[:2]

    def peek(self) -> Mapping[str, str]:
        """Return the next row, which is empty at the end of the table."""
        return self._ahead[2]

    def take(self) -> Mapping[str, str]:
        """Return the next row and count it. Failures then name this row."""
        self._place, row = self._ahead[:2], self.peek()
        self.require(bool(row), TABLES[self._table][0])
        count_row(self._totals, self._table, row)
        self._ahead = next(self._rows)
        return row

    def require(self, is_right: bool, column: str) -> None:
        if not is_right:
            path, number = self._place
            raise AxisError("audit.row-mismatch", path=path, row=number, column=column)

    def compare(self, expected: Mapping[str, str]) -> Mapping[str, str]:
        """Return the next row, which must have these cells."""
        row = self.take()
        if not expected.items() <= row.items():
            differing = [name for name in row if row[name] != expected.get(name, row[name])]
            self.require(False, differing[0])
        return row

    def iter_again(self) -> Iterator[dict[str, str]]:
        """Yield all rows from the start, without counting them."""
        return (row for _, _, row in self._iter_rows() if row)

    def _iter_rows(self) -> Iterator[tuple[str, int, dict[str, str]]]:
        place, number = "", 1
        for part in count():
            if (path := f"{self._table}-{part:05}.csv") not in self._files.sizes and part:
                break
            self.paths.add(path)
            place = self._files.locate(path)
            with self._files.open(path) as file:
                for number, row in enumerate(iter_table_rows(file, self._table), start=2):
                    if row is None:
                        raise AxisError("audit.file-malformed", path=place)
                    yield place, number, row
        yield place, number + 1, {}


class RowChecker:
    """Takes entries in the order of the proofs. A difference raises ``audit.row-mismatch``."""

    def __init__(self, files: ExportFiles, manifest: AuditManifest) -> None:
        self.totals: Counter[str] = Counter()
        self.unproven_changes = 0
        self.sealed_days: set[str] = set()
        self.is_own_edition = manifest.edition == compute_edition()
        self.other_wording: set[str] = set()  #: the columns that this edition cannot compare
        self.underived: Counter[str] = Counter()  #: the steps with such a cell, by column
        self.open_deliveries = 0  #: those whose handover is not among the steps
        self._files, self._manifest = files, manifest
        self._tables = {name: _TableReader(files, name, self.totals) for name in TABLES}
        self._acceptances: dict[str, Acceptance] = {}
        self._older_acceptances: dict[str, Acceptance] = {}
        #: the time of receipt that each delivery's row states, and then the entry that proves it
        self._claims: dict[str, str | Position] = {}
        self._seals: list[Leaf] = []
        self.days: dict[str, tuple[int, str]] = {}  #: the count and digest of each day's records
        self.purged_before = ""

    def add_support(
        self, position: Position, leaf: Leaf, values: Mapping[str, str], *, is_step: bool = False
    ) -> None:
        """Take what an entry proves about other rows."""
        match leaf["event"]:
            case LedgerEvent.SUBMISSION_ACCEPTANCE:
                if len(self._acceptances) == REMEMBERED_ACCEPTANCES:
                    self._older_acceptances, self._acceptances = self._acceptances, {}
                opened = (values[name] if name in leaf else "" for name in ("doc", "from"))
                self._acceptances[values["package"]] = Acceptance(position, *opened)
            case LedgerEvent.CONTENT_HANDOVER:
                delivery, time = values.get("delivery", ""), format_local_time(leaf["time"])
                claimed = self._claims.get(delivery, _SETTLED)
                if claimed == time:
                    self._claims[delivery] = _SETTLED if is_step else position
                elif isinstance(claimed, str) or position < claimed:  # the first handover counts
                    raise AxisError("audit.receipt-mismatch", delivery=delivery)
            case LedgerEvent.READINGS_RECORDED:
                self._seals.append(leaf["facts"])
            case LedgerEvent.READINGS_PURGE:
                self.add_purge(leaf["facts"]["before"])

    def add_purge(self, before: str) -> None:
        """Take a purge of the access log, which must have left no record of its days."""
        self.purged_before = max(self.purged_before, before)
        for day in (day for day in self.days if day < before):
            raise AxisError("audit.access-mismatch", day=day)

    def add_step(self, position: Position, leaf: Leaf, values: Mapping[str, str]) -> None:
        """Compare the next step with its entry, and the rows of other tables that belong to it."""
        if any(name in leaf and name not in values for name in OPENED_COLUMNS.values()):
            raise ValueError("a commitment is not opened")
        self.add_support(position, leaf, values, is_step=True)
        package = values["package"]
        acceptance = self._acceptances.get(package) or self._older_acceptances.get(package)
        if acceptance and acceptance.position > position:  # it could have been made up later
            raise AxisError("audit.proof-invalid", log=acceptance.position[0])
        if "delivery" in leaf and not (acceptance or values.keys() >= {"doc", "from"}):
            raise ValueError("the acceptance is missing")
        cells = derive_step_cells(position, leaf, values, acceptance, self._manifest.after)
        step = self._tables["steps"].compare(cells)
        for column in ("event", "status", "reason"):
            label = f"{column}_label"
            self._require_wording("steps", label, is_label_of(step[label], column, step[column]))
        for column in list_underived_columns(step):
            self.underived[column] += 1
        if step["event"] == "AdministrativeAct":
            self._check_change(step, leaf)
        elif step["event"] == "SubmissionRejection":
            self._take_document(step, "refusal", received_at="", delay_s="")
        elif step["event"] in ROUTING_EVENTS and "delivery" in leaf:
            self._check_delivery(step)

    def _take_row(self, table: str, step: Mapping[str, str], **cells: str) -> Mapping[str, str]:
        shared = {name: step[name] for name in SHARED_COLUMNS[table].split()}
        return self._tables[table].compare(shared | cells)

    def _require_wording(self, table: str, column: str, is_right: bool) -> None:
        """Refuse a difference, unless another edition may have written the cell differently."""
        if not is_right:
            self._tables[table].require(not self.is_own_edition, column)
            self.other_wording.add(column)

    def _take_document(
        self, step: Mapping[str, str], labels: str, **cells: str
    ) -> Mapping[str, str]:
        row = self._take_row("documents", step, **{n: step[n] for n in REPEATED_COLUMNS}, **cells)
        is_possible = row["state"] != "confirmed" or bool(row["received_at"])
        self._require_wording("documents", "state", is_possible)
        is_labelled = is_label_of(row["state_label"], labels, row["state"])
        self._require_wording("documents", "state_label", is_labelled)
        return row

    def _check_delivery(self, step: Mapping[str, str]) -> None:
        if step["delivery_id"] not in self._claims:
            row = self._take_document(step, "state")
            self._claims[step["delivery_id"]] = row["received_at"]
            delay = compute_delay(row["local_time"], row["received_at"])
            self._tables["documents"].require(row["delay_s"] == delay, "delay_s")

    def _check_change(self, step: Mapping[str, str], leaf: Leaf) -> None:
        facts = {name: leaf.get("facts", {}).get(name, "") for name in ("role", "command")}
        row = self._take_row("changes", step, **facts)
        if row["proven"] != "yes":
            self.unproven_changes += 1
            return
        before = encode_canonical(
            [row[n] for n in ("package_id", "time", "who", "role", "command")]
        )
        after = encode_canonical([row["why"], row["approved_by"]])
        digest = hashlib.sha256(b",".join((before[:-1], row["arguments"].encode(), after[1:])))
        self._tables["changes"].require(step["body"] == f"sha256:{digest.hexdigest()}", "arguments")
        is_true = has_true_description(row, QUOTED_NAME if self.is_own_edition else EARLIER_NAME)
        self._require_wording("changes", "description", is_true)

    def iter_rows(self, table: str) -> Iterator[dict[str, str]]:
        """Yield the rows of a table again."""
        return self._tables[table].iter_again()

    def get_limits(self) -> ProofLimits:
        """Return which cells are unproven, once all entries have been added."""
        cited = {key for key, claim in self._claims.items() if claim not in ("", _SETTLED)}
        return ProofLimits(cited, self.sealed_days)

    def finish(self) -> None:
        """Check that no row is left without a proof, and compare the access log and the totals."""
        self._check_access()
        for name, table in self._tables.items():
            if table.peek():
                table.take()
                table.require(False, TABLES[name][0])
        read = {path for table in self._tables.values() for path in table.paths}
        for path in sorted(self._files.sizes.keys() - read):
            if not OTHER_FILES.fullmatch(path):
                raise AxisError("audit.file-unlisted", path=self._files.locate(path))
        for delivery, received_at in self._claims.items():
            self.open_deliveries += received_at != _SETTLED
            if received_at and isinstance(received_at, str):
                raise AxisError("audit.receipt-mismatch", delivery=delivery)
        for name in sorted({*self.totals, *self._manifest.totals}):
            if self.totals[name] != self._manifest.totals.get(name, 0):
                raise AxisError("audit.total-mismatch", name=name)
        if self._manifest.omitted_sheets != list_omitted_sheets(self.totals):
            raise ValueError("a sheet is omitted without a reason")

    def _check_access(self) -> None:
        table, found = self._tables["access"], self.days
        rows = iter(lambda: table.peek() and table.take(), {})
        for day, records in groupby(rows, lambda row: format_local_time(row["time"])[:10]):
            size, digest = 0, hashlib.sha256()
            for size, row in enumerate(records, start=1):  # noqa: B007
                is_local = row["local_time"] == format_local_time(row["time"])
                table.require(is_local and day not in found, "local_time")
                digest.update(encode_canonical([row[n] for n in TABLES["access"][:8]]) + b"\n")
            found[day] = size, digest.hexdigest()
        self.add_purge(self.purged_before)
        for seal in self._seals:
            self.check_seal(seal)

    def check_seal(self, seal: Leaf) -> None:
        """Compare a day's access records with the facts of its seal, if the file has that day."""
        day = seal["day"]
        if self._manifest.has_whole_day(day) and day >= self.purged_before:
            found = self.days.get(day, (0, hashlib.sha256().hexdigest()))
            if found != (seal["count"], seal["sha256"]):
                raise AxisError("audit.access-mismatch", day=day)
            self.sealed_days.add(day)
