"""Fetch deliveries from the mailbox into the spool and ``inbox``, then confirm them.

1. Record the mailbox's deliveries in the spool. One that the axis has reopened starts again.
2. Fetch, verify and save each package. A package that fails goes to ``suspect`` and is not
   confirmed. If the office's settings exclude its weakness, the delivery is also refused. Otherwise
   it is verified again after a change of the trust folder, and at growing intervals.
3. Create the document's folder in ``inbox``, under a name that was recorded before.
4. Confirm the saved deliveries together, which ends the responsibility of the axis.
5. Verify the receipts, save them in the folder, and report 01 (arrived). Receipts that the
   confirmation did not return are fetched.

If a local eOffice receives by VXP, step 4 waits for its answer: ``done`` confirms, ``fail``
refuses. The answer is in the spool before the eOffice gets its reply.
"""

from __future__ import annotations

import logging
import math
import time
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final
from uuid import UUID

import msgspec
from msgspec.structs import replace

from adapters.agent import get_agent_version, staff_notes
from adapters.agent.arrivals import follow_mailbox_item, is_repeated_offer, record_arrival
from adapters.agent.attachment_notes import AttachmentNoteUpdater, delete_attachment_summary
from adapters.agent.backup import LAST_BACKUP_KEY
from adapters.agent.compose import build_staff_note
from adapters.agent.document_folders import find_delivery_folder, find_job_folder
from adapters.agent.file_names import format_local_date, make_safe_file_name
from adapters.agent.folders import (
    AgentFolders,
    FileContent,
    create_folder_atomically,
    discard_path,
    find_unused_name,
    remove_path,
    write_file_atomically,
)
from adapters.agent.late_arrivals import list_overtaking_entries, repeat_overtaking_offers
from adapters.agent.register import DocumentRegister
from adapters.agent.reporting import (
    STATUS_FILE_NAMES,
    create_status_job,
    extract_status_fields,
    name_unambiguously,
)
from adapters.agent.retry import compute_retry_time
from adapters.agent.settings import RECEIPTS_WAIT_S, AgentSettings
from adapters.agent.spool import (
    LAST_GAP,
    AgentSpool,
    SendJob,
    SpooledDelivery,
    SpooledDeliveryState,
)
from adapters.agent.spool_files import describe_attachments
from adapters.agent.summary import summarize_envelope
from adapters.agent.tracking import find_office_names, name_receipts
from adapters.agent.trust_refresh import read_trust_state
from adapters.agent.unpack import extract_attachments
from adapters.client import Client, Delivery, Received
from adapters.client.errors import ProblemError
from adapters.client.files import get_reporting_office
from adapters.client.flows import poll_mailbox, repeat_fetch
from adapters.client.values import ConfirmationResult
from adapters.client.verification import WEAK_REFUSED_PROBLEM
from axis.delivery.transport.lanes import PriorityLane
from axis.envelope.values import (
    CustomMessage,
    DocumentEnvelope,
    Envelope,
    StatusCode,
    StatusEnvelope,
)
from axis.errors import AxisError, FaultCategory
from axis.structs import prepare_struct_type
from axis.trust.sign import Signer

log = logging.getLogger(__name__)

#: States of deliveries still to receive, and of those to confirm or refuse at the axis.
RECEIVING_STATES = ("known", "kept", "shown")
SETTLING_STATES = ("agreed", "declined", "confirmed")
_UNSAVED_STATES: Final = ("known", "kept")
#: Limits for the deliveries of one confirmation, so that none waits long for other downloads.
_MAX_BATCH_DELIVERIES: Final = 100
_MAX_BATCH_BYTES: Final = 4 * 1024 * 1024
_DEFAULT_REFUSAL_REASON: Final = "updateStatus fail"
#: Error codes of deliveries that were recalled, refused, expired, set aside or redirected.
#: Only the axis's own codes count; a 404 from a proxy proves nothing.
_DELIVERY_ENDED_CODES: Final = frozenset(
    {"delivery.over", "delivery.purged", "delivery.transition", "delivery.unknown"}
)
#: Maps the local state of a delivery to its new state when the axis offers it again. If it is done
#: locally, the axis missed the confirmation. If it could not be fetched, it has since been
#: released. If verification failed, it may succeed now with other settings or authorities.
_STATE_WHEN_OFFERED: Final[Mapping[str, SpooledDeliveryState]] = {
    "gone": "known",
    "refused": "known",
    "suspect": "known",
    "confirmed": "agreed",
    "done": "agreed",
    "stored": "agreed",
}


class InboxReceiver:
    """The agent's single-threaded worker that receives deliveries."""

    def __init__(
        self,
        settings: AgentSettings,
        places: AgentFolders,
        spool: AgentSpool,
        client: Client,
        open_signer: Callable[[], Signer],
        *,
        offers: bool = False,
    ) -> None:
        """Initialize the receiver.

        Args:
            settings: the agent's settings.
            places: the agent's folders.
            spool: a connection for this thread only.
            client: a client for this thread only.
            open_signer: returns the office's key.
            offers: whether a local eOffice receives the deliveries. If so, :meth:`settle` must be
                called too.
        """
        self._settings = settings
        self._places = places
        self._spool = spool
        self._client = client
        self._open_signer = open_signer
        self._cursor: str | None = None
        self._last_gap: str | None = None
        self._relist_at = math.inf  #: when to read the whole mailbox again
        self._has_more = False  #: whether the mailbox has items behind the cursor
        self._suspicions = Counter[str]()  #: failed verifications by delivery
        self._suspect_trust: dict[Path, int] = {}  #: the trust state that they failed with
        self._unconfirmed: list[SpooledDelivery] = []  #: saved, and next to be confirmed
        self._failed_confirmations = 0  #: in this pass; those deliveries have not progressed
        self._offers = offers
        self._open = RECEIVING_STATES if offers else (*RECEIVING_STATES, *SETTLING_STATES)
        self._notes = AttachmentNoteUpdater(
            places, spool, client, settings.lang, keeps_summaries=offers
        )

    def run_once(self, *, wait_s: float = 0.0) -> int:
        """Process all due deliveries, waiting up to ``wait_s`` seconds for new ones."""
        self._notes.refresh()
        wait_s = self._notes.limit_wait(wait_s)
        gap = self._spool.get_value(LAST_GAP)  # a restore puts deliveries back behind the cursor
        if self._is_relisting_due() or gap != self._last_gap:
            self._cursor, self._relist_at, self._last_gap = None, math.inf, gap
        retry_at = min(self._spool.find_next_due(SpooledDelivery, self._open), self._relist_at)
        retry_in_s = retry_at - time.time()
        if retry_in_s < wait_s:  # a long poll must not delay a retry
            wait_s = max(0, math.ceil(retry_in_s))
        progressed = self._poll_mailbox(wait_s)
        if not self._offers:
            self._confirm_withdrawn()
        return progressed + self._process_due_deliveries()

    def _is_relisting_due(self) -> bool:
        """Return whether to read the mailbox from its start, which retries suspect deliveries."""
        if self._has_more or self._relist_at == math.inf:  # they must not displace later items
            return False
        trust = read_trust_state(self._settings, self._places)
        return self._relist_at <= time.time() or trust != self._suspect_trust

    def _process_due_deliveries(self) -> int:
        """Process the due deliveries in the mailbox's order, which is the order of versions."""
        now, progressed = time.time(), 0
        self._unconfirmed, self._failed_confirmations = [], 0
        due = {each.id: each for each in self._spool.list_due(SpooledDelivery, self._open, now)}
        unsaved = self._spool.list_due(SpooledDelivery, _UNSAVED_STATES, float("inf"))
        waiting: set[tuple[object, object]] = set()
        for delivery in sorted(
            ({each.id: each for each in unsaved} | due).values(), key=_get_mailbox_position
        ):
            facts = delivery.facts
            document = facts.get("from"), facts.get("sign") or delivery.id
            if delivery.id not in due:
                waiting.add(document)
            elif delivery.state == "known" and document in waiting:
                self._spool.put(delivery, due=now + self._settings.retry_first_s)
            elif self._process_delivery(delivery):
                progressed += 1
            else:  # it may have been saved before a later step failed
                current = self._spool.find(SpooledDelivery, delivery.id) or delivery
                if current.state in _UNSAVED_STATES:
                    waiting.add(document)
        self._confirm_saved()
        return progressed - self._failed_confirmations

    def settle(self) -> int:
        """Send the local eOffice's delivery confirmations and refusals to the server.

        Expired content is deleted as well.
        """
        progressed, self._unconfirmed, self._failed_confirmations = 0, [], 0
        for delivery in self._spool.list_due(SpooledDelivery, SETTLING_STATES, time.time()):
            progressed += self._process_delivery(delivery)
        self._confirm_saved()
        for delivery in self._spool.list_due(SpooledDelivery, ("stored",), time.time()):
            with self._spool.transaction():
                if self._spool.find(SpooledDelivery, delivery.id) != delivery:
                    continue  # it has just been offered again
                if not delivery.is_overtaken:
                    self._discard_content(delivery)
                elif repeat_overtaking_offers(self._spool, self._places, delivery):
                    self._store(replace(delivery, is_overtaken=False))
        return progressed - self._failed_confirmations

    def _store(self, delivery: SpooledDelivery) -> None:
        """Keep a confirmed package for the eOffice. A late one stays due for :meth:`settle`."""
        kept_s = 0.0 if delivery.is_overtaken else self._settings.vxp.keep_days * 86400.0
        ended = replace(delivery, state="stored", told=None, tries=0)
        self._spool.put(ended, due=time.time() + kept_s)

    def _confirm_withdrawn(self) -> None:
        """Confirm deliveries still offered to an eOffice after the local VXP API is disabled.

        Their documents are already in ``inbox``.
        """
        for delivery in self._spool.list_due(SpooledDelivery, ("offered",), float("inf")):
            self._spool.put(replace(delivery, state="agreed"))
        for delivery in self._spool.list_due(SpooledDelivery, ("stored",), float("inf")):
            self._discard_content(delivery)

    def _discard_content(self, delivery: SpooledDelivery) -> None:
        self._remove_bytes(delivery)
        delete_attachment_summary(self._spool, delivery.id)
        self._spool.put(replace(delivery, state="done"))

    def _remove_bytes(self, delivery: SpooledDelivery) -> None:
        """Delete a delivery's files, except those that another job or delivery needs."""
        for name in (delivery.facts["sha256"], *(part.digest for part in delivery.parts)):
            if not self._spool.is_file_needed(name, besides=delivery.id):
                discard_path(self._places.bytes / name)

    def _poll_mailbox(self, wait_s: float) -> int:
        """Poll the mailbox and record new deliveries in the spool (step 1)."""
        report = {"Axis-Agent-Version": get_agent_version()}
        if backup_at := self._spool.get_value(LAST_BACKUP_KEY):
            report["Axis-Agent-Backup"] = backup_at
        page = self._client.run(
            poll_mailbox(self._cursor, wait_s=wait_s, limit=100, headers=report, attachments=True)
        )
        self._notes.keep_listed_reports(page.items)
        items = [replace(item, attachments=None) for item in page.items]  # not for the spool
        known = (self._spool.find(SpooledDelivery, str(item.delivery_id)) for item in items)
        repeated = [
            each is not None and is_repeated_offer(self._client, each, item)
            for each, item in zip(known, items, strict=True)
        ]
        with self._spool.transaction():
            new = sum(map(self._record_item, items, repeated))
        self._cursor, self._has_more = page.cursor, page.more
        return new

    def _record_item(self, item: Delivery, is_repeated: bool = False) -> bool:
        """Save a mailbox item, and return whether that has changed the spool."""
        known = self._spool.find(SpooledDelivery, str(item.delivery_id))
        if known is None:
            delivery = SpooledDelivery(id=str(item.delivery_id), facts=msgspec.to_builtins(item))
        elif is_repeated:
            delivery = replace(known, facts=msgspec.to_builtins(item))
            resumed: dict[str, SpooledDeliveryState | None]
            resumed = {"refused": "declined", "gone": known.state_when_gone}
            if state := resumed.get(known.state):  # so that nobody gets it a second time
                self._spool.put(replace(delivery, state=state, tries=0, told=None))
                return True
        else:
            delivery = follow_mailbox_item(self._spool, known, item)
        if state := _STATE_WHEN_OFFERED.get(delivery.state):
            target = None if delivery.state == "suspect" else delivery.target
            delivery = replace(delivery, state=state, target=target, tries=0, told=None)
        elif known and delivery.facts["routed_at"] == known.facts.get("routed_at"):
            return False
        self._spool.put(delivery)
        return True

    def _confirm_saved(self) -> None:
        """Confirm the saved deliveries in one request (step 4), and finish each of them.

        After a crash they are still due in the spool, and confirming again is idempotent.
        """
        saved, self._unconfirmed = self._unconfirmed, []
        if not saved:
            return
        ids = [UUID(delivery.id) for delivery in saved]
        try:
            results = self._client.confirm_all(ids, receipts=True, wait_s=RECEIPTS_WAIT_S)
        except AxisError as error:
            for delivery in saved:
                self._schedule_retry(delivery, error)
            self._failed_confirmations += len(saved)
            return
        for delivery, result in zip(saved, results, strict=True):
            self._failed_confirmations += not self._process_delivery(delivery, result)

    def _process_delivery(
        self, delivery: SpooledDelivery, result: ConfirmationResult | None = None
    ) -> bool:
        """Run a delivery's steps up to its confirmation, or those after a ``result``."""
        if not _can_join_batch(self._unconfirmed, delivery):
            self._confirm_saved()
        try:
            self._run_steps(delivery, result)
        except ProblemError as error:
            # Keep the steps that were recorded meanwhile, such as the name of the folder.
            delivery = self._spool.find(SpooledDelivery, delivery.id) or delivery
            if error.problem.code in _DELIVERY_ENDED_CODES and delivery.state != "confirmed":
                reason = build_staff_note(error, self._settings.lang)
                gone = replace(delivery, state="gone", told=reason, state_when_gone=delivery.state)
                self._spool.put(gone)
                return True
            self._schedule_retry(delivery, error)
        except AxisError as error:
            self._schedule_retry(delivery, error)
        except Exception as error:  # one failed delivery must not stop the others
            log.exception("could not process a delivery", extra={"id": delivery.id})
            self._schedule_retry(delivery, self._places.explain_file_error(error) or AxisError())
        else:
            return True
        return False

    def _run_steps(self, delivery: SpooledDelivery, result: ConfirmationResult | None) -> None:
        if delivery.state in _UNSAVED_STATES:
            try:
                received = self._fetch_package(delivery)
            except ProblemError:
                raise
            except AxisError as error:
                if error.fault is FaultCategory.OUTAGE or error.code.startswith("agent."):
                    raise
                self._mark_suspect(delivery, error)
                if error.facts.get("problem") == WEAK_REFUSED_PROBLEM:
                    self._refuse_suspect(delivery, error.refusal.text(self._settings.lang))
                return
            self._remove_suspect_folders(delivery)
            delivery = self._write_to_inbox(delivery, received)
        if delivery.state == "shown" and self._offers:
            is_new = delivery.facts.get("state") != "confirmed"  # else a restore fetched it again
            self._spool.put(
                replace(delivery, state="offered" if is_new else "agreed", tries=0, told=None)
            )
            return
        if delivery.state == "declined":
            self._client.refuse(UUID(delivery.id), delivery.declined_why or _DEFAULT_REFUSAL_REASON)
            self._remove_bytes(delivery)
            self._spool.put(replace(delivery, state="refused", tries=0, told=None))
            return
        if delivery.state in ("shown", "agreed"):
            if result is None:
                self._unconfirmed.append(delivery)
                return
            if result.refusal is not None:  # a request of its own raises the error, if it lasts
                if result.refusal.code == "delivery.transition":
                    self._client.run(repeat_fetch(UUID(delivery.id)))
                self._client.confirm(UUID(delivery.id))
            delivery = replace(delivery, state="confirmed", tries=0, told=None)
            self._spool.put(delivery)
        if delivery.state == "confirmed":
            self._finish_delivery(delivery, result)

    def _fetch_package(self, delivery: SpooledDelivery) -> Received:
        """Fetch, verify and save a delivery's package (step 2).

        After a crash the package is fetched again, which is idempotent.
        """
        announced = msgspec.convert(delivery.facts, prepare_struct_type(Delivery), strict=False)
        received = self._client.fetch(announced, folder=self._places.bytes)
        write_file_atomically(self._places.bytes / announced.sha256, received.body)
        return received

    def _write_to_inbox(self, delivery: SpooledDelivery, received: Received) -> SpooledDelivery:
        """Create a folder in ``inbox`` for a received package (step 3)."""
        envelope, lang = received.envelope, self._settings.lang
        register = DocumentRegister(self._spool)
        is_listed = isinstance(envelope, StatusEnvelope) and register.add_received_status(
            delivery.id, envelope, datetime.now(UTC), weak=received.signature.weak or ""
        )
        if isinstance(envelope, StatusEnvelope) and self._save_status(delivery, envelope, received):
            delivery = replace(delivery, state="shown", tries=0)
            self._spool.put(delivery)
            return delivery
        generated: dict[str, FileContent] = {"goi-tin.edxml": received.body, "thong-tin.txt": b""}
        overtaking = list_overtaking_entries(self._spool, delivery, summarize_envelope(envelope))
        parts = describe_attachments(received.parts) if self._offers else ()
        delivery = replace(delivery, is_overtaken=bool(overtaking), parts=parts)
        if warning := staff_notes.describe_late_arrival(overtaking, lang):
            generated["CANH-BAO.txt"] = staff_notes.render_warning_note(warning, lang)
        taken = [*generated, *STATUS_FILE_NAMES]
        files: dict[str, FileContent] = {}
        max_length = self._places.max_name_length
        about: dict[str, Any] = {}
        if isinstance(envelope, DocumentEnvelope):
            files = extract_attachments(
                received.body, envelope, received.parts, taken=taken, most=max_length
            )
            about = extract_status_fields(envelope, reporter=get_reporting_office(received))
        elif isinstance(envelope, CustomMessage):
            files = extract_attachments(
                received.body, envelope, received.parts, taken=taken, most=max_length
            )
        generated["thong-tin.txt"] = staff_notes.render_received_note(
            envelope,
            delivery.facts,
            received.signature,
            list(files),
            lang,
            received.instead,
            is_reopened=delivery.is_reopened,
            warning=warning,
            names=self._find_names(envelope),
        ) + (self._notes.fetch_section(delivery.id) if files else b"")
        # After a crash, the folder may exist, and staff may have moved it.
        filed = None if delivery.is_reopened else find_delivery_folder(self._places, delivery)
        if delivery.target is None:
            name = find_unused_name(
                self._places.inbox, _build_folder_name(envelope, delivery.facts, max_length)
            )
            delivery = replace(delivery, state="kept", target=name, about=about)
            self._spool.put(delivery)
        assert delivery.target is not None  # noqa: S101  set above
        create_folder_atomically(
            filed or self._places.inbox / delivery.target,
            generated | files,
            making=self._places.staging,
            received=files,
        )
        if not is_listed:
            instead = received.instead
            note = staff_notes.describe_redirection(instead, lang) if instead else ""
            note = f"{warning} {note}".strip()
            record_arrival(self._spool, delivery, received, note=note, overtaking=overtaking)
        delivery = replace(delivery, state="shown", tries=0)
        self._spool.put(delivery)
        for part in received.parts.values():  # copied, but an eOffice or a send job may need it
            if not self._spool.is_file_needed(part.name):
                discard_path(part)
        return delivery

    def _find_names(self, envelope: Envelope) -> dict[str, str]:
        """Return the directory's names of a package's sender and of its first recipients."""
        codes = [envelope.sender.organ_id, *envelope.addresses[:3]]
        return find_office_names(self._client, self._spool, codes)

    def _save_status(
        self, delivery: SpooledDelivery, envelope: StatusEnvelope, received: Received
    ) -> bool:
        """Save a received status report in the folder of the document that it refers to.

        Returns False if that document's folder is not here.
        """
        wanted = envelope.response_for.document_id
        jobs = self._spool.list_by_field(SendJob, "document_id", str(wanted)) if wanted else []
        # A recall can have the DocumentId of its document.
        if subject := DocumentRegister(self._spool).find_subject(envelope):
            jobs = list(filter(None, [self._spool.find(SendJob, subject.id), *jobs]))
        for job in jobs:
            if not job.is_refused and (folder := find_job_folder(self._places, job)):
                sender = make_safe_file_name(
                    str(envelope.sender.organ_id), otherwise="noi-nhan", most=30
                )
                name = f"trang-thai-{envelope.status_code}-{sender}-{delivery.id[:8]}"
                write_file_atomically(folder / f"{name}.edxml", received.body)
                write_file_atomically(
                    folder / f"{name}.txt",
                    staff_notes.render_status_note(
                        envelope,
                        self._settings.lang,
                        self._find_names(envelope),
                        weak=received.signature.weak,
                    ),
                )
                return True
        return False

    def _finish_delivery(
        self, delivery: SpooledDelivery, result: ConfirmationResult | None
    ) -> None:
        """Save a delivery's receipts and queue an "arrived" (01) status report (step 5)."""
        announced = msgspec.convert(delivery.facts, prepare_struct_type(Delivery), strict=False)
        receipts = self._client.receipts(result or announced)
        if folder := find_delivery_folder(self._places, delivery):
            for name, proof in name_receipts(receipts, folder).items():
                write_file_atomically(folder / name, proof)
        report = None
        if delivery.about and self._settings.arrived:
            job_id = delivery.arrival_job_id
            if self._spool.find(SendJob, job_id) is None:
                report = create_status_job(
                    name_unambiguously(self._spool, delivery),
                    StatusCode.ARRIVED,
                    self._places,
                    self._open_signer(),
                    now=datetime.now(UTC),
                    job_id=job_id,
                    office_name=self._spool.find_office_name(self._settings.office),
                )
        with self._spool.transaction():
            if report is not None:
                self._spool.put(report)
            if self._offers:
                self._store(delivery)
            else:
                self._spool.put(replace(delivery, state="done", told=None, tries=0))
        if not self._offers:
            self._remove_bytes(delivery)

    def _mark_suspect(self, delivery: SpooledDelivery, error: AxisError) -> None:
        """Record a verification failure in the ``suspect`` folder.

        The delivery remains unconfirmed.
        """
        reason = build_staff_note(error, self._settings.lang)
        name = _build_suspect_folder_name(delivery)
        text = staff_notes.render_refusal_note(reason, self._settings.lang, head="suspect")
        note = self._places.suspect / name / "ly-do.txt"
        if not note.is_file() or note.read_bytes() != text:
            self._remove_suspect_folders(delivery)
            create_folder_atomically(note.parent, {note.name: text}, making=self._places.staging)
        if self._relist_at == math.inf:
            self._suspect_trust = read_trust_state(self._settings, self._places)
        self._suspicions[delivery.id] += 1
        retry_at = compute_retry_time(self._settings, self._suspicions[delivery.id])
        self._relist_at = min(self._relist_at, retry_at)
        self._spool.put(replace(delivery, state="suspect", told=reason, target=name))
        log.error("a delivery failed verification", extra={"code": error.code, "id": delivery.id})

    def _remove_suspect_folders(self, delivery: SpooledDelivery) -> None:
        """Delete the notes about a delivery's earlier failures."""
        for folder in list(self._places.suspect.glob(f"* {delivery.id}")):
            remove_path(folder)

    def _refuse_suspect(self, delivery: SpooledDelivery, why: str) -> None:
        """Refuse a suspect delivery at the axis, which tells its sender or the operator.

        If a crash or a failure prevents this, the delivery stays in the mailbox. It is verified
        again, with the settings of that time, when the mailbox is next read from its beginning.
        """
        try:
            self._client.refuse(UUID(delivery.id), why)
        except AxisError as error:
            self._relist_at = compute_retry_time(
                self._settings, self._suspicions[delivery.id], error
            )
            log.warning("could not refuse a delivery; will retry", extra={"code": error.code})

    def _schedule_retry(self, delivery: SpooledDelivery, error: AxisError) -> None:
        current = self._spool.find(SpooledDelivery, delivery.id) or delivery
        tries = current.tries + 1
        reason = build_staff_note(error, self._settings.lang)
        self._spool.put(
            replace(current, tries=tries, told=reason),
            due=compute_retry_time(self._settings, tries, error),
        )
        log.warning(
            "could not receive a delivery; will retry", extra={"code": error.code, "tries": tries}
        )


def _can_join_batch(batch: Sequence[SpooledDelivery], delivery: SpooledDelivery) -> bool:
    """Return whether the confirmation of a batch may wait for another delivery."""
    facts = [each.facts for each in (*batch, delivery)]
    return (
        len(facts) <= _MAX_BATCH_DELIVERIES
        and sum(each.get("size_bytes", 0) for each in facts) <= _MAX_BATCH_BYTES
        and facts[0].get("lane") == facts[-1].get("lane")
    )


def _get_mailbox_position(delivery: SpooledDelivery) -> tuple[bool, float]:
    return delivery.facts.get("lane") != PriorityLane.EXPRESS, delivery.routed_at


def _build_suspect_folder_name(delivery: SpooledDelivery) -> str:
    return f"{format_local_date(delivery.facts.get('routed_at'))} {delivery.id}"


def _build_folder_name(envelope: Envelope, facts: dict[str, Any], most: int) -> str:
    day = format_local_date(facts.get("routed_at"))
    if isinstance(envelope, DocumentEnvelope):
        label = f"{envelope.sender.organ_id} {envelope.code.sign.replace('/', '-')}"
    elif isinstance(envelope, CustomMessage):
        sign = (envelope.sign or "").replace("/", "-")
        label = f"{envelope.type} {envelope.sender.organ_id} {sign} {envelope.revision or ''}"
    else:
        sign = (envelope.response_for.code or "").replace("/", "-")
        label = f"trang-thai {envelope.status_code} {envelope.sender.organ_id} {sign}"
    return make_safe_file_name(
        f"{day} {label}.".strip(), otherwise=str(facts.get("delivery_id")), most=most
    )
