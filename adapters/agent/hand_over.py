"""Hand a document from the command line to the running agent, and follow it to its recipients."""

from __future__ import annotations

import math
import secrets
import shutil
import time
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import IO, Final

import msgspec

from adapters.agent.context import AgentContext
from adapters.agent.errors import ApprovalPendingError
from adapters.agent.file_names import make_safe_file_name
from adapters.agent.folders import FileContent, create_folder_atomically
from adapters.agent.outbox import OutboxScanner
from adapters.agent.pending_enrollment import PendingEnrollment
from adapters.agent.spool import SendJob
from adapters.agent.tracking import find_accepted_package
from axis.delivery.transport.states import FINAL_STATES
from axis.durable import rename_patiently, sync_folder
from axis.errors import AxisError

_FORM_NAME: Final = "to-khai.toml"
_ENROLLMENT_WAIT_S: Final = 30  #: the agent needs a few seconds to notice an approval


def open_enrolled_agent(home: Path, timeout_s: float) -> AgentContext:
    """Open an agent's folder, after waiting briefly for an enrollment that is under way."""
    pending, end = PendingEnrollment(home), time.monotonic() + min(timeout_s, _ENROLLMENT_WAIT_S)
    while pending.state.stage not in ("new", "enrolled"):
        if time.monotonic() >= end:
            raise ApprovalPendingError(fingerprint=pending.state.fingerprint)
        time.sleep(0.2)
    return AgentContext(home)


def put_in_outbox(
    agent: AgentContext, form: Mapping[str, object], files: Mapping[Path, IO[bytes]]
) -> str:
    """Create a folder with a form and its attachments in ``outbox``, and return its name.

    Raises:
        AxisError: ``agent.not-attachable``: the agent would not send the files as attachments.
    """
    sign = make_safe_file_name(f"{form['number']}-{form['notation']}", otherwise="van-ban", most=30)
    name, places = f"{sign} {secrets.token_hex(4)}", agent.places
    contents: dict[str, FileContent] = {_FORM_NAME: msgspec.toml.encode(form)}
    for path, file in files.items():
        safe = make_safe_file_name(path.name, otherwise="tep", taken=contents)
        contents[safe] = partial(shutil.copyfileobj, file)
    places.prepare()
    with places.open_scratch_folder() as trial:
        create_folder_atomically(trial / name, contents, making=trial / ".making")
        scanner = OutboxScanner(trial, settle_s=0)
        scanner.scan(0, busy=set())
        items, _ = scanner.scan(math.inf, busy=set())
        attached = {path.name for item in items if not item.package for path in item.others}
        if omitted := contents.keys() - attached - {_FORM_NAME}:
            raise AxisError("agent.not-attachable", names=", ".join(sorted(omitted)))
        rename_patiently(trial / name, places.outbox / name)
    sync_folder(places.outbox)
    return name


def wait_for_delivery(
    agent: AgentContext, name: str, timeout_s: float
) -> tuple[SendJob | None, dict[str, str]]:
    """Return an outbox item's job and its recipients' states, once they are final or time is up."""
    end = time.monotonic() + timeout_s
    states: dict[str, str] = {}
    with agent.open_spool() as spool, agent.create_client(spool, patience_s=0) as client:
        while True:
            job = next(iter(spool.list_by_field(SendJob, "name", name)), None)
            with suppress(AxisError):  # the axis is asked again
                if job and job.package_id and (sent := find_accepted_package(client, job)):
                    states = {each.address: each.state for each in sent.recipients}
            is_final = states and FINAL_STATES.issuperset(states.values())
            if is_final or (job and job.is_refused) or time.monotonic() >= end:
                return job, states
            time.sleep(1)
