"""Kill an agent at a named point: ``python -m tests.adapters.agent.crashing POINT HOME``.

POINT names the step after which the process gets SIGKILL, the first time that it is reached. Until
then the agent sends and receives in turns.
"""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable
from pathlib import Path

from adapters.agent import receiving, sending
from adapters.agent.run import OfficeAgent
from adapters.agent.spool import AgentSpool, SendJob, SpooledDelivery
from adapters.client import Client

SENDING = ("kept", "spooled", "brought", "submitted", "accepted", "named", "laid", "cleared")
TAKING = ("known", "fetched", "fixed", "appeared", "shown", "confirmed", "written", "receipted")
SIGKILL = 9  #: on Windows, the exit code of the terminated process


def die(*_: object) -> None:
    os.kill(os.getpid(), SIGKILL)


def after(owner: object, name: str) -> None:
    """Die after a function has finished, before its caller continues."""
    real: Callable = getattr(owner, name)

    def dying(*words: object, **more: object) -> object:
        real(*words, **more)
        die()

    setattr(owner, name, dying)


def after_put(is_it: Callable[[object], bool]) -> None:
    """Die when a matching value has been saved in the spool."""
    real = AgentSpool.put

    def put(self: AgentSpool, value: object, **more: object) -> None:
        real(self, value, **more)
        if is_it(value):
            if self.connection.in_transaction:
                self.connection.execute("commit")
            die()

    AgentSpool.put = put


def crash_at(point: str) -> None:
    """Patch the agent so that it dies at the point."""
    job = lambda state: lambda item: isinstance(item, SendJob) and item.state == state  # noqa: E731
    came = lambda state: lambda item: isinstance(item, SpooledDelivery) and item.state == state  # noqa: E731
    match point:
        case "kept":
            after(sending, "create_send_job")
        case "spooled":
            after_put(job("ready"))
        case "brought":
            after(Client, "bring")
        case "submitted":
            after(Client, "submit")
        case "accepted":
            after_put(job("accepted"))
        case "named":
            after_put(lambda item: isinstance(item, SendJob) and item.target is not None)
        case "laid":
            after(sending, "create_folder_atomically")
        case "cleared":
            after(sending.OutboxSender, "_remove_source_files")
        case "known":
            after_put(came("known"))
        case "fetched":
            after(receiving.InboxReceiver, "_fetch_package")
        case "fixed":
            after_put(came("kept"))
        case "appeared":
            after(receiving, "create_folder_atomically")
        case "shown":
            after_put(came("shown"))
        case "confirmed":
            after(Client, "confirm_all")
        case "written":
            after_put(came("confirmed"))
        case "receipted":
            after(receiving, "create_status_job")


def work(home: Path) -> None:
    agent = OfficeAgent(home)
    end = time.monotonic() + 60
    with agent.open_sender() as sender, agent.open_receiver() as receiver:
        number = 0
        while time.monotonic() < end:
            sender.run_once(clock=number * 100.0)
            receiver.run_once(wait_s=0)
            number += 1
            time.sleep(0.02)


if __name__ == "__main__":
    crash_at(sys.argv[1])
    work(Path(sys.argv[2]))
