"""After a restore, recover from the axis what the office received and sent after its backup."""

from __future__ import annotations

import io
import json
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from adapters.agent.arrivals import follow_mailbox_item
from adapters.agent.compose import queue_send_job, read_saved_envelope, save_package
from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import AgentFolders, remove_path
from adapters.agent.register import DocumentRegister, ReportedStatus
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.client import Client, Submission, flows
from adapters.client.documents import download_file, list_document_files
from adapters.client.errors import ProblemError
from axis.delivery.model.ids import derive_package_id
from axis.delivery.model.status_rules import ANSWER_STATUSES
from axis.envelope.values import StatusCode, StatusEnvelope
from axis.errors import AxisError

#: The spool's keys for the time to catch up from, and for the fact that something was unavailable.
PENDING_KEY: Final = "catch up since"
INCOMPLETE_KEY: Final = "catch-up is incomplete"
#: Its keys for the system's id, the periods from each backup to its restore, and the warnings.
SYSTEM_KEY, PERIODS_KEY, WARNINGS_KEY = "system id", "restore periods", "restore warnings"
_CLOCK_MARGIN: Final = timedelta(hours=1)


def read_list(spool: AgentSpool, key: str) -> list[Any]:
    """Return a list that the spool keeps under a key."""
    return list(json.loads(spool.get_value(key) or "[]"))


def add_to_list(spool: AgentSpool, key: str, item: object) -> None:
    """Add a JSON value to a list in the spool, unless the list has it."""
    if item not in (items := read_list(spool, key)):
        spool.set_value(key, json.dumps([*items, item]))


def list_restore_warnings(spool: AgentSpool) -> list[AxisError]:
    """Return the losses that no agent can repair, until the clerk has dismissed them."""
    return [AxisError(code, **facts) for code, facts in read_list(spool, WARNINGS_KEY)]


def catch_up(spool: AgentSpool, places: AgentFolders, client: Client) -> None:
    """Add the later deliveries and sent packages to the spool, whose workers then file them.

    Nothing may be sent or received before this has succeeded. After a failure, call it again.
    """
    since = datetime.fromisoformat(str(spool.get_value(PENDING_KEY))) - _CLOCK_MARGIN
    if not _is_same_system(spool, system := client.me().system_id):
        add_to_list(spool, WARNINGS_KEY, ["agent.restored-other-system", {"system": system}])
    with _note_unavailable(spool):
        _record_deliveries(spool, client, since)
    named: dict[tuple[object, object], list[SpooledDelivery]] = defaultdict(list)
    for delivery in spool.iter_all(SpooledDelivery):
        for field in ("document_id", "package_id", "sign"):
            named[delivery.facts.get("from"), delivery.facts.get(field)].append(delivery)
    known = {job.sha256 for job in spool.iter_all(SendJob)}
    later = takewhile(lambda each: (each.decided_at or since) >= since, client.sent())
    for sent in reversed([s for s in later if s.state == "accepted" and s.sha256 not in known]):
        with _note_unavailable(spool):
            body = client.run(flows.fetch_sent_body(sent.package_id, io.BytesIO()))
            envelope = read_saved_envelope(path := places.bytes / save_package(body, places))
            if isinstance(envelope, StatusEnvelope) and sent.status_code != "13":
                about = envelope.response_for
                _record_status(spool, sent, envelope, named[about.organ_id, about.name])
                if not spool.is_file_needed(path.name):
                    remove_path(path)
            else:
                name = (sent.sign or str(sent.package_id)).replace("/", "-")
                job = SendJob(id=sent.package_id.hex, name=name, document_id=sent.document_id)
                job = replace(job, is_recovered=True)
                queue_send_job(spool, places, _mark_accepted(spool, job, sent))
    spool.set_value(PENDING_KEY, None)


@contextmanager
def fetch_sent_attachments(
    spool: AgentSpool, places: AgentFolders, client: Client, job: SendJob, taken: Collection[str]
) -> Iterator[dict[str, Path]]:
    """Download a sent package's attachments to temporary files, keyed by names not in ``taken``."""
    files: dict[str, Path] = {}
    with places.open_scratch_folder() as folder:
        with _note_unavailable(spool):
            path = f"/v1/packages/{job.package_id}"
            for number, each in enumerate(client.run(list_document_files(path)), 1):
                target = folder / str(number)  # a full name could exceed the path limit of Windows
                client.run(download_file(f"{path}/files/{number}", each, target))
                name = make_safe_file_name(
                    each.file_name,
                    otherwise="tep",
                    taken=[*taken, *files],
                    most=places.max_name_length,
                )
                files[name] = target
        yield files


def _is_same_system(spool: AgentSpool, system_id: str) -> bool:
    """Compare a system with the backup's. In version 1.0.0, only package ids reveal that one."""
    if recorded := spool.get_value(SYSTEM_KEY):
        return recorded == system_id
    for job in spool.list_all(SendJob):
        if job.package_id and job.sha256:
            return str(derive_package_id(system_id, bytes.fromhex(job.sha256))) == job.package_id
    return True


@contextmanager
def _note_unavailable(spool: AgentSpool) -> Iterator[None]:
    """Continue without content that the axis has deleted or lost, or is too old to list."""
    try:
        yield
    except ProblemError as error:
        if error.problem.status not in (404, 410) and error.code != "body.missing":
            raise
        spool.set_value(INCOMPLETE_KEY, "yes")


def _record_deliveries(spool: AgentSpool, client: Client, since: datetime) -> None:
    page = None
    while page is None or page.more:
        page = client.run(flows.list_confirmed_deliveries(since, page.cursor if page else None))
        with spool.transaction():
            for item in page.items:
                delivery = SpooledDelivery(
                    id=str(item.delivery_id), facts=msgspec.to_builtins(item)
                )
                known = spool.find(SpooledDelivery, delivery.id)
                if known and known.target and known.state != "suspect":
                    delivery = follow_mailbox_item(spool, known, item)
                if delivery.state in ("offered", "declined", "refused", "gone"):
                    delivery = replace(delivery, state="agreed")
                if not known or delivery.state not in ("stored", "done"):
                    spool.put(delivery)


def _mark_accepted(spool: AgentSpool, job: SendJob, sent: Submission) -> SendJob:
    """Return the job of a sent package. If it was unsigned in the backup, that job is used."""
    for unsigned in spool.list_due(SendJob, ("taken",), float("inf")):
        is_same_kind = job.report_of is None or unsigned.name == job.name
        if is_same_kind and (unsigned.report_of, unsigned.document_id) == (
            job.report_of,
            job.document_id,
        ):
            job = unsigned
            break
    at = job.made_at or (sent.decided_at or datetime.now(UTC)).astimezone(UTC).isoformat()
    job = replace(job, state="accepted", sha256=sent.sha256, package_id=str(sent.package_id))
    return replace(job, made_at=at, accepted_at=sent.decided_at)


def _record_status(
    spool: AgentSpool, sent: Submission, envelope: StatusEnvelope, named: Sequence[SpooledDelivery]
) -> None:
    """Record a status that this office has reported, so that it is not reported again."""
    code = envelope.status_code
    is_automatic, is_answer = code is StatusCode.ARRIVED, code in ANSWER_STATUSES
    found = [each for each in named if each.facts.get("status_code") in (None, "13")]
    if is_automatic:  # a document and its changes can have one name, and each gets a status 01
        found = [
            e
            for e in found
            if not (e.facts.get("status_code") or spool.find(SendJob, e.arrival_job_id))
        ][:1]
    else:
        changes = [e for e in found if e.facts.get("business_type") != "new"]
        found = [each for each in found if (each in changes) == is_answer] or found
    for delivery in found[-1:]:
        job_id = delivery.arrival_job_id if is_automatic else sent.package_id.hex
        job = _mark_accepted(
            spool, SendJob(id=job_id, name=code.value, report_of=delivery.id), sent
        )
        at, comment = datetime.fromisoformat(job.made_at), envelope.description or ""
        with spool.transaction():
            spool.put(job)
            if not is_automatic:
                status = ReportedStatus(id=job.id, code=code, at=at, comment=comment)
                DocumentRegister(spool).add_status(delivery.entry_id, status)
