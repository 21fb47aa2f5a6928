"""A courier that is killed at a named point: ``python -m tests.workers.webhooks.crashing POINT``.

POINT names the step after which SIGKILL comes, the first time that it is reached. The settings are
those of ``$AXIS_CONFIG``.
"""

from __future__ import annotations

import os
import signal
import sys
from collections.abc import Callable

from axis.services.systems.webhooks.transport import WebhookClient
from axis.settings import load_settings
from axis.workers.webhooks import process
from axis.workers.webhooks.listen import WebhookQueueListener

POINTS = ("noted", "acknowledged", "claimed", "pushed", "recorded")


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def crash_at(point: str) -> None:
    """Change the courier so that it dies at the point."""

    def after(owner: type, name: str) -> None:
        real: Callable = getattr(owner, name)

        def dying(self, *words, **more):
            found = real(self, *words, **more)
            if name != "_claim" or found:
                die()
            return found

        setattr(owner, name, dying)

    def after_awaiting(owner: type, name: str) -> None:
        real: Callable = getattr(owner, name)

        async def dying(self, *words, **more):
            await real(self, *words, **more)
            die()

        setattr(owner, name, dying)

    match point:
        case "noted":
            process.insert_missed_pushes = lambda *_, **__: (
                0
            )  # so that only the queue's message counts
            after(WebhookQueueListener, "record_notifications")
        case "acknowledged":
            process.insert_missed_pushes = lambda *_, **__: 0
            after_awaiting(WebhookQueueListener, "acknowledge")
        case "claimed":
            after(process.WebhookSender, "_claim")
        case "pushed":
            after_awaiting(WebhookClient, "push")
        case "recorded":
            after(process.WebhookSender, "_record_accepted")


if __name__ == "__main__":
    crash_at(sys.argv[1])
    process.run_webhook_sender(load_settings())
