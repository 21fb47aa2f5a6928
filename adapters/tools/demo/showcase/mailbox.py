"""Run the office agent of one commune, so that visitors can try its web mailbox."""

from __future__ import annotations

import multiprocessing
import os
import shutil
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime, timedelta
from multiprocessing.process import BaseProcess
from pathlib import Path
from typing import Final

import msgspec
from cryptography.hazmat.primitives.serialization import Encoding

from adapters.agent.context import AgentContext
from adapters.agent.folders import AgentFolders
from adapters.agent.run import OfficeAgent
from adapters.agent.settings import SETTINGS_FILE_NAME, AgentSettings
from adapters.agent.web.sessions import create_signin_link
from adapters.tools.demo.showcase.correspondence import CommuneCorrespondence
from adapters.tools.demo.showcase.country import MAILBOX_OFFICE, get_system_id
from adapters.tools.demo.showcase.documents import DocumentWriter, SigningKey
from adapters.tools.demo.showcase.processes import (
    START_TIMEOUT_S,
    build_start_error,
    detach_process,
)
from adapters.tools.demo.showcase.registration import AUTHORITY_FOLDER
from adapters.tools.demo.showcase.signin import LINK_LIFETIME
from adapters.tools.demo.showcase.traffic import log_refusal
from axis.errors import AxisError
from axis.sections import LogSettings
from axis.services.ledger.signing import load_log_signer
from axis.settings import Settings
from axis.trust.keys import write_key
from axis.workers.serve.logs import configure_logging

#: The agent's folder, inside the showcase's folder.
AGENT_FOLDER: Final = "agent"
_POLL_S: Final = 0.1


def issue_mailbox_link(home: Path) -> str:
    """Return a link that opens the commune's mailbox once.

    Raises:
        AxisError: ``agent.not-running``: the showcase's agent is not running.
    """
    lifetime_s = int(LINK_LIFETIME.total_seconds())
    return create_signin_link(AgentFolders(home / AGENT_FOLDER), lifetime_s=lifetime_s)


@contextmanager
def run_mailbox(
    settings: Settings, writer: DocumentWriter, tokens: Mapping[str, str], clock_shift: timedelta
) -> Iterator[str]:
    """Run the agent, and yield a link to its mailbox while the first documents are on their way.

    Raises:
        AxisError: ``sandbox.not-started``: the agent did not start.
    """
    home = settings.path(AGENT_FOLDER)
    token = tokens[get_system_id(MAILBOX_OFFICE)]
    _create_agent_folder(settings, writer.get_seal(MAILBOX_OFFICE), token)
    correspondence = CommuneCorrespondence(AgentContext(home), writer, tokens)
    stop = threading.Event()
    exchange = log_refusal(get_system_id(MAILBOX_OFFICE))(correspondence.exchange)
    thread = threading.Thread(target=exchange, args=(stop,), name="correspondence")
    process = multiprocessing.get_context("spawn").Process(
        target=_run_agent, args=(settings, clock_shift), name="agent"
    )
    with ExitStack() as stack:
        process.start()
        stack.callback(process.join)
        # An orderly stop would wait for the agent's long poll, and its data is not used again.
        stack.callback(process.kill)
        thread.start()
        stack.callback(thread.join)
        stack.callback(stop.set)
        yield _wait_for_link(settings, process)


def _create_agent_folder(settings: Settings, seal: SigningKey, token: str) -> None:
    """Write the credentials, trusted authorities and settings that an enrollment provides."""
    home, gateway = settings.path(AGENT_FOLDER), settings.gateway
    agent = AgentSettings(url=f"http://{gateway.host}:{gateway.port}", office=MAILBOX_OFFICE)
    (home / agent.key).parent.mkdir(parents=True)
    write_key(home / agent.key, seal.key)
    (home / agent.certificate).write_bytes(seal.certificate.x509.public_bytes(Encoding.PEM))
    (home / agent.token_file).write_text(token, encoding="utf-8")
    for name in ("anchors", "intermediates", "crls"):
        shutil.copytree(settings.path(AUTHORITY_FOLDER) / name, home / agent.trust / name)
    log_key = load_log_signer(settings, datetime.now(UTC).year).verifier
    (home / agent.log_key).write_text(f"{log_key}\n", encoding="utf-8")
    values = {"url": agent.url, "office": agent.office}
    (home / SETTINGS_FILE_NAME).write_bytes(msgspec.toml.encode(values))


def _wait_for_link(settings: Settings, process: BaseProcess) -> str:
    deadline = time.monotonic() + START_TIMEOUT_S
    while process.is_alive() and time.monotonic() < deadline:
        try:
            return issue_mailbox_link(settings.path(""))
        except AxisError:
            time.sleep(_POLL_S)
    raise build_start_error(settings, "agent", "the agent did not open its mailbox")


def _run_agent(settings: Settings, clock_shift: timedelta) -> None:
    detach_process(settings, clock_shift)
    configure_logging(LogSettings(), "agent")
    threading.Thread(target=_exit_with_parent, daemon=True).start()
    OfficeAgent(settings.path(AGENT_FOLDER)).run(threading.Event())


def _exit_with_parent() -> None:
    """End the agent if the showcase is killed."""
    if (parent := multiprocessing.parent_process()) is not None:
        parent.join()
        os._exit(1)
