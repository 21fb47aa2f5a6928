"""Add the attachment check results to the information file of a received document.

The axis checks signatures in the background. If a check is still pending when the document
arrives, the note says so and is rewritten when the result is available.
"""

from __future__ import annotations

import logging
import math
import time
from collections.abc import Sequence
from typing import Final

import msgspec

from adapters.agent.document_folders import find_delivery_folder
from adapters.agent.folders import AgentFolders, write_file_atomically
from adapters.agent.spool import AgentSpool, SpooledDelivery
from adapters.client import Client, Delivery
from adapters.client.errors import ProblemError
from adapters.client.flows import list_attachments
from axis.bilingual import localize
from axis.errors import AxisError, FaultCategory, Lang
from axis.formats.sanitizing import to_single_line
from axis.structs import prepare_struct_type
from axis.trust.attachments import (
    AttachmentReport,
    are_final,
    describe_report,
    summarize_report,
)

log = logging.getLogger(__name__)

INFO_FILE_NAME: Final = "thong-tin.txt"
_HEADING: Final = localize("Attachment check (performed by the axis):")
_PENDING_KEY: Final = "pending attachment reports"
_FIRST_WAIT_S: Final = 2.0
#: A report that was pending this recently (s) is probably still pending.
_RECENT_LISTING_S: Final = 0.5
_POLL_TIMEOUT_S: Final = 86400.0


class AttachmentNoteUpdater:
    """Writes attachment check results to each received document's information file.

    Args:
        keeps_summaries: also save a summary for a local eOffice; see
            :func:`read_attachment_summary`.
    """

    def __init__(
        self,
        places: AgentFolders,
        spool: AgentSpool,
        client: Client,
        lang: Lang,
        *,
        keeps_summaries: bool,
    ) -> None:
        self._places, self._spool, self._client = places, spool, client
        self._lang = lang
        self._keeps_summaries = keeps_summaries
        self._listed: dict[str, Sequence[AttachmentReport] | None] = {}
        self._listed_at = 0.0
        #: Maps a delivery id to the times of the first and the next request, in POSIX seconds.
        self._pending = msgspec.json.decode(
            spool.get_value(_PENDING_KEY) or "{}",
            type=prepare_struct_type(dict[str, tuple[float, float]]),
        )

    def limit_wait(self, wait_s: float) -> float:
        """Shorten a polling timeout so that it ends when the next attachment report is due."""
        due = min((at for _, at in self._pending.values()), default=time.time() + wait_s)
        return min(wait_s, max(1, math.ceil(due - time.time())))

    def keep_listed_reports(self, items: Sequence[Delivery]) -> None:
        """Keep the reports of the latest mailbox page, which save a request each."""
        self._listed = {str(item.delivery_id): item.attachments for item in items}
        self._listed_at = time.monotonic()

    def fetch_section(self, delivery_id: str) -> bytes:
        """Fetch a delivery's attachment reports and format them for its information file.

        Another request is scheduled if the reports are not final yet.
        """
        reports: Sequence[AttachmentReport] = ()
        try:
            listed = self._listed.pop(delivery_id, None)
            if listed is None or time.monotonic() - self._listed_at > _RECENT_LISTING_S:
                listed = self._client.run(list_attachments(f"/v1/deliveries/{delivery_id}", listed))
            reports = listed
            is_final = are_final(reports)
        except AxisError as error:  # an earlier version of the axis has no reports
            is_final = isinstance(error, ProblemError) and error.fault is not FaultCategory.OUTAGE
        self._schedule_next_poll(delivery_id, is_final=is_final)
        summaries = list(filter(None, (summarize_report(each, self._lang) for each in reports)))
        if not summaries:
            return b""
        self._spool.set_value(f"reports {delivery_id}", msgspec.json.encode(reports).decode())
        if self._keeps_summaries:
            self._spool.set_value(_build_summary_key(delivery_id), "; ".join(summaries))
        lines = [
            to_single_line(line) for each in reports for line in describe_report(each, self._lang)
        ]
        return self._format_heading() + "".join(f"{line}\r\n" for line in lines).encode()

    def refresh(self) -> None:
        """Fetch the attachment reports that are due and update the information files."""
        for delivery_id, (_, due) in list(self._pending.items()):
            if due > time.time():
                continue
            delivery = self._spool.find(SpooledDelivery, delivery_id)
            section = self.fetch_section(delivery_id)
            if not section or not (folder := find_delivery_folder(self._places, delivery)):
                continue
            path = folder / INFO_FILE_NAME
            try:
                before = path.read_bytes()
                if (after := before.partition(self._format_heading())[0] + section) != before:
                    write_file_atomically(path, after)
            except FileNotFoundError:
                continue  # staff have deleted the note
            except (OSError, AxisError):
                log.warning(
                    "could not update the information file; will retry", extra={"id": delivery_id}
                )
                self._schedule_next_poll(delivery_id, is_final=False)

    def _format_heading(self) -> bytes:
        return f"\r\n{_HEADING.in_language(self._lang)}\r\n".encode()

    def _schedule_next_poll(self, delivery_id: str, *, is_final: bool) -> None:
        if is_final and delivery_id not in self._pending:
            return
        now = time.time()
        since, _ = self._pending.pop(delivery_id, (now, now))
        if not is_final and now - since < _POLL_TIMEOUT_S:
            self._pending[delivery_id] = since, now + max(_FIRST_WAIT_S, (now - since) / 4)
        self._spool.set_value(_PENDING_KEY, msgspec.json.encode(self._pending).decode())


def read_attachment_reports(spool: AgentSpool, delivery_id: str) -> list[AttachmentReport]:
    """Return the latest reports about a delivery's attachments."""
    saved = spool.get_value(f"reports {delivery_id}") or "[]"
    return msgspec.json.decode(saved, type=prepare_struct_type(list[AttachmentReport]))


def read_attachment_summary(spool: AgentSpool, delivery_id: str) -> str | None:
    """Return the one-line summary of a delivery's attachment reports, or None."""
    return spool.get_value(_build_summary_key(delivery_id))


def delete_attachment_summary(spool: AgentSpool, delivery_id: str) -> None:
    """Delete a delivery's attachment summary.

    Call this when the delivery is no longer offered to the local eOffice.
    """
    spool.set_value(_build_summary_key(delivery_id), None)


def _build_summary_key(delivery_id: str) -> str:
    return f"attachments {delivery_id}"
