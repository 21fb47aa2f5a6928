"""Fetch deliveries from the mailbox into the spool and ``inbox``, then confirm them.

1. Record the mailbox's deliveries in the spool.
2. Fetch, verify and save each package. A package that fails goes to ``suspect`` and is not
   confirmed.
3. Create the document's folder in ``inbox``, under a name that was recorded before.
4. Confirm the delivery, which ends the responsibility of the axis.
5. Fetch and verify receipts, save them in the folder, and report 01 (arrived).

If a local eOffice receives by VXP, step 4 waits for its answer: ``done`` confirms, ``fail``
refuses. The answer is in the spool before the eOffice gets its reply.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Final
from uuid import NAMESPACE_URL, UUID, uuid5

import msgspec
from msgspec.structs import replace

from adapters.agent import staff_notes
from adapters.agent.attachment_notes import AttachmentNotes, forget_summary
from adapters.agent.compose import told_of
from adapters.agent.file_names import format_day, safe_name
from adapters.agent.folders import Content, Places, free_name, keep, lay, remove
from adapters.agent.reporting import FILES, about_of, report_job
from adapters.agent.retry import next_try
from adapters.agent.settings import AgentSettings
from adapters.agent.spool import Delivery, DeliveryState, Job, Spool
from adapters.agent.unpack import unpack
from adapters.client import Client, Received
from adapters.client import Delivery as Announced
from adapters.client.errors import ProblemError
from adapters.client.files import reporter_of
from adapters.client.flows import mailbox
from axis.envelope.values import DocumentEnvelope, Envelope, Message, StatusCode, StatusEnvelope
from axis.errors import AxisError, Fault
from axis.structs import ready
from axis.trust.sign import Signer

log = logging.getLogger(__name__)

#: States of deliveries still to receive, and of those to confirm or refuse at the axis.
TAKING = ("known", "kept", "shown")
ENDING = ("agreed", "declined", "confirmed")
_FAILED: Final = "updateStatus fail"
#: Error codes of deliveries that were recalled, refused, expired, set aside or redirected.
#: Only the axis's own codes count; a 404 from a proxy proves nothing.
_ENDED: Final = frozenset(
    {"delivery.over", "delivery.purged", "delivery.transition", "delivery.unknown"}
)
#: Maps the local state of a delivery to its new state when the axis offers it again. If it is done
#: locally, the axis missed the confirmation. If it could not be fetched, it has since been
#: released. If verification failed, it may succeed now with other settings or authorities.
_OFFERED: Final[Mapping[str | None, DeliveryState]] = {
    None: "known",
    "gone": "known",
    "refused": "known",
    "suspect": "known",
    "done": "agreed",
    "stored": "agreed",
}


class Receiver:
    """The agent's single-threaded worker that receives deliveries."""

    def __init__(
        self,
        settings: AgentSettings,
        places: Places,
        spool: Spool,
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
        self._offers = offers
        self._open = TAKING if offers else (*TAKING, *ENDING)
        self._notes = AttachmentNotes(places, spool, client, settings.lang, keeps_summaries=offers)

    def round(self, *, wait_s: float = 0.0) -> int:
        """Process all due deliveries, waiting up to ``wait_s`` seconds for new ones."""
        self._notes.refresh()
        wait_s = self._notes.limit_wait(wait_s)
        progressed = self._listen(0 if self._spool.due(Delivery, self._open, time.time()) else wait_s)
        if not self._offers:
            self._confirm_withdrawn()
        for delivery in self._spool.due(Delivery, self._open, time.time()):
            progressed += self._advance(delivery)
        return progressed

    def settle(self) -> int:
        """Forward the eOffice's confirmations and refusals, and delete expired content."""
        progressed = 0
        for delivery in self._spool.due(Delivery, ENDING, time.time()):
            progressed += self._advance(delivery)
        for delivery in self._spool.due(Delivery, ("stored",), time.time()):
            self._forget(delivery)
        return progressed

    def _confirm_withdrawn(self) -> None:
        """Confirm deliveries that were offered to an eOffice that is no longer served.

        Their documents are already in ``inbox``.
        """
        for delivery in self._spool.due(Delivery, ("offered",), float("inf")):
            self._spool.put(replace(delivery, state="agreed"))
        for delivery in self._spool.due(Delivery, ("stored",), float("inf")):
            self._forget(delivery)

    def _forget(self, delivery: Delivery) -> None:
        self._remove_bytes(delivery)
        forget_summary(self._spool, delivery.id)
        self._spool.put(replace(delivery, state="done"))

    def _remove_bytes(self, delivery: Delivery) -> None:
        """Remove the package's bytes, unless another job or delivery needs them."""
        digest = str(delivery.facts["sha256"])
        if not self._spool.needs(digest, besides=delivery.id):
            remove(self._places.bytes / digest)

    def _listen(self, wait_s: float) -> int:
        """Poll the mailbox and record new deliveries in the spool (step 1)."""
        page = self._client.run(mailbox(self._cursor, wait_s=wait_s, limit=100))
        new = 0
        with self._spool.together():
            for item in page.items:
                known = self._spool.find(Delivery, str(item.delivery_id))
                state = _OFFERED.get(known.state if known else None)
                if state is not None:
                    facts: dict[str, Any] = msgspec.to_builtins(item)
                    delivery = known or Delivery(id=str(item.delivery_id))
                    if delivery.state == "suspect":
                        delivery = replace(delivery, target=None)
                    self._spool.put(replace(delivery, state=state, facts=facts, tries=0, told=None))
                    new += 1
        self._cursor = page.cursor
        return new

    def _advance(self, delivery: Delivery) -> bool:
        try:
            self._take_steps(delivery)
        except ProblemError as error:
            if error.problem.code in _ENDED and delivery.state != "confirmed":
                reason = told_of(error, self._settings.lang)
                self._spool.put(replace(delivery, state="gone", told=reason))
                return True
            self._later(delivery, error)
        except AxisError as error:
            self._later(delivery, error)
        except Exception as error:  # one failed delivery must not stop the others
            log.exception("a delivery cannot be taken", extra={"id": delivery.id})
            self._later(delivery, self._places.explain_full_disk(error) or AxisError())
        else:
            return True
        return False

    def _take_steps(self, delivery: Delivery) -> None:
        if delivery.state in ("known", "kept"):
            try:
                received = self._fetch(delivery)
            except ProblemError:
                raise
            except AxisError as error:
                if error.fault is Fault.OUTAGE or error.code.startswith("agent."):
                    raise
                self._set_aside(delivery, error)
                return
            delivery = self._show(delivery, received)
        if delivery.state == "shown" and self._offers:
            self._spool.put(replace(delivery, state="offered", tries=0, told=None))
            return
        if delivery.state == "declined":
            self._client.refuse(UUID(delivery.id), delivery.declined_why or _FAILED)
            self._remove_bytes(delivery)
            self._spool.put(replace(delivery, state="refused", tries=0, told=None))
            return
        if delivery.state in ("shown", "agreed"):
            # 4. Confirming again is idempotent.
            self._client.confirm(UUID(delivery.id))
            delivery = replace(delivery, state="confirmed", tries=0, told=None)
            self._spool.put(delivery)
        if delivery.state == "confirmed":
            self._finish(delivery)

    def _fetch(self, delivery: Delivery) -> Received:
        """Fetch, verify and save the package of a delivery (step 2).

        After a crash the package is fetched again, which is idempotent.
        """
        announced = msgspec.convert(delivery.facts, ready(Announced), strict=False)
        received = self._client.fetch(announced, folder=self._places.bytes)
        keep(self._places.bytes / announced.sha256, received.body)
        return received

    def _show(self, delivery: Delivery, received: Received) -> Delivery:
        """Create the folder of a received package in ``inbox`` (step 3)."""
        envelope, lang = received.envelope, self._settings.lang
        if isinstance(envelope, StatusEnvelope) and self._show_status(
            delivery, envelope, received.body
        ):
            delivery = replace(delivery, state="shown", tries=0)
            self._spool.put(delivery)
            return delivery
        generated: dict[str, Content] = {"goi-tin.edxml": received.body, "thong-tin.txt": b""}
        taken = [*generated, *FILES]
        files: dict[str, Content] = {}
        max_length = self._places.most_letters
        about: dict[str, Any] = {}
        if isinstance(envelope, DocumentEnvelope):
            files = unpack(received.body, envelope, received.parts, taken=taken, most=max_length)
            about = about_of(envelope, reporter=reporter_of(received))
        elif isinstance(envelope, Message):
            files = unpack(received.body, envelope, received.parts, taken=taken, most=max_length)
        generated["thong-tin.txt"] = staff_notes.came(
            envelope, delivery.facts, received.signature, list(files), lang, received.instead
        ) + (self._notes.fetch_section(delivery.id) if files else b"")
        if delivery.target is None:
            name = free_name(self._places.inbox, _folder_name(envelope, delivery.facts, max_length))
            delivery = replace(delivery, state="kept", target=name, about=about)
            self._spool.put(delivery)
        assert delivery.target is not None  # noqa: S101  set above
        lay(self._places.inbox / delivery.target, generated | files, making=self._places.making)
        # from an earlier failure
        for suspect in list(self._places.suspect.glob(f"* {delivery.id}")):
            remove(suspect)
        for part in received.parts.values():  # already copied, but a send job may need it too
            if not self._spool.needs(part.name):
                remove(part)
        delivery = replace(delivery, state="shown", tries=0)
        self._spool.put(delivery)
        return delivery

    def _show_status(self, delivery: Delivery, envelope: StatusEnvelope, body: bytes) -> bool:
        """Save a received status next to the sent document, as text and as signed package.

        Returns False if that document's folder is not here.
        """
        wanted = envelope.response_for.document_id
        for job in self._spool.having(Job, "document_id", str(wanted)) if wanted else ():
            folder = self._places.sent / job.target if job.target else None
            if folder is not None and folder.is_dir():
                sender = safe_name(str(envelope.sender.organ_id), otherwise="noi-nhan", most=30)
                name = f"trang-thai-{envelope.status_code}-{sender}-{delivery.id[:8]}"
                keep(folder / f"{name}.edxml", body)
                keep(folder / f"{name}.txt", staff_notes.status_line(envelope, self._settings.lang))
                return True
        return False

    def _finish(self, delivery: Delivery) -> None:
        """Save the receipts of a delivery and queue status 01, "arrived" (step 5)."""
        announced = msgspec.convert(delivery.facts, ready(Announced), strict=False)
        receipts = self._client.receipts(announced)
        folder = self._places.inbox / delivery.target if delivery.target else None
        if folder is not None and folder.is_dir():  # otherwise staff have moved it
            for number, receipt in enumerate(receipts, 1):
                event = receipt.event.rsplit("/", 1)[-1].rsplit(":", 1)[-1]
                name = f"bien-nhan-{number:02}-{event}.tlog-proof"
                keep(folder / name, receipt.proof.encode())
        report = None
        if delivery.about and self._settings.arrived:
            # A fixed id for this report, so that after a crash here there is still only one job.
            job_id = uuid5(NAMESPACE_URL, f"{delivery.id}/01").hex
            if self._spool.find(Job, job_id) is None:
                report = report_job(
                    delivery,
                    StatusCode.ARRIVED,
                    self._places,
                    self._open_signer(),
                    now=datetime.now(UTC),
                    job_id=job_id,
                    office_name=self._spool.find_office_name(self._settings.office),
                )
        with self._spool.together():
            if report is not None:
                self._spool.put(report)
            if self._offers:
                kept_s = self._settings.vxp.keep_days * 86400.0
                ended = replace(delivery, state="stored", told=None, tries=0)
                self._spool.put(ended, due=time.time() + kept_s)
            else:
                self._spool.put(replace(delivery, state="done", told=None, tries=0))
        if not self._offers:
            self._remove_bytes(delivery)

    def _set_aside(self, delivery: Delivery, error: AxisError) -> None:
        """Record a failed verification in ``suspect`` and leave the delivery unconfirmed."""
        reason = told_of(error, self._settings.lang)
        name = _suspect_name(delivery)
        text = staff_notes.refused(reason, self._settings.lang, head="suspect")
        lay(self._places.suspect / name, {"ly-do.txt": text}, making=self._places.making)
        self._spool.put(replace(delivery, state="suspect", told=reason, target=name))
        log.error("a delivery is not to be believed", extra={"code": error.code, "id": delivery.id})

    def _later(self, delivery: Delivery, error: AxisError) -> None:
        current = self._spool.find(Delivery, delivery.id) or delivery
        tries = current.tries + 1
        reason = told_of(error, self._settings.lang)
        self._spool.put(
            replace(current, tries=tries, told=reason), due=next_try(self._settings, tries)
        )
        log.warning("a delivery is taken later", extra={"code": error.code, "tries": tries})


def _suspect_name(delivery: Delivery) -> str:
    return f"{format_day(delivery.facts.get('routed_at'))} {delivery.id}"


def _folder_name(envelope: Envelope, facts: dict[str, Any], most: int) -> str:
    day = format_day(facts.get("routed_at"))
    if isinstance(envelope, DocumentEnvelope):
        label = f"{envelope.sender.organ_id} {envelope.code.sign.replace('/', '-')}"
    elif isinstance(envelope, Message):
        sign = (envelope.sign or "").replace("/", "-")
        label = f"{envelope.type} {envelope.sender.organ_id} {sign} {envelope.revision or ''}"
    else:
        sign = (envelope.response_for.code or "").replace("/", "-")
        label = f"trang-thai {envelope.status_code} {envelope.sender.organ_id} {sign}"
    return safe_name(f"{day} {label}.".strip(), otherwise=str(facts.get("delivery_id")), most=most)
