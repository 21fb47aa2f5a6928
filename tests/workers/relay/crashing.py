"""Kill a relay at a named point: ``python -m tests.workers.relay.crashing POINT ROUND``.

POINT names the step after which SIGKILL comes, in the batch number ROUND (from 1). The settings are
those of ``$AXIS_CONFIG``.
"""

from __future__ import annotations

import os
import signal
import sys
from collections import Counter
from functools import partial

from axis.settings import load_settings
from axis.store.bodies import DiskBodyStore
from axis.workers.relay import pipeline, run
from axis.workers.relay.pipeline import RelayPipeline

POINTS = (
    "written",
    "half-stored",
    "examined",
    "uncommitted",
    "recorded",
    "replied",
    "half-published",
    "published",
    "acknowledged",
)


def die() -> None:
    os.kill(os.getpid(), signal.SIGKILL)


def crash_at(point: str, in_round: int) -> None:
    """Change the pipeline so that it dies at the point."""
    rounds: Counter[str] = Counter()
    real_judge, real_record = RelayPipeline._validate_all, RelayPipeline._record
    real_publish, real_reply = RelayPipeline._notify_receivers, RelayPipeline._reply_to_senders
    real_acknowledge = RelayPipeline._acknowledge
    real_adopt, real_commit = DiskBodyStore._adopt_files, pipeline.commit_batch

    def is_now(*names: str) -> bool:
        """Count a reached step, and tell whether the worker must be killed here."""
        rounds.update(names)
        return point in names and rounds[point] == in_round

    def adopt(self, files):
        if is_now("written"):
            die()
        if is_now("half-stored"):
            real_adopt(self, dict(list(files.items())[: len(files) // 2]))
            die()
        real_adopt(self, files)

    def judge_all(self, *args):
        judged = real_judge(self, *args)
        if is_now("examined"):
            die()
        return judged

    def before_commit():
        if is_now("uncommitted"):
            die()

    def record(self, *args, **options):
        committed = real_record(self, *args, **options)
        if is_now("recorded"):
            die()
        return committed

    async def publish(self, committed):
        if is_now("half-published"):
            half = committed.deliveries[: len(committed.deliveries) // 2]
            await real_publish(self, type(committed)(verdicts=committed.verdicts, deliveries=half))
            die()
        told = await real_publish(self, committed)
        if is_now("published"):
            die()
        return told

    def reply(self, *args):
        real_reply(self, *args)
        if is_now("replied"):
            die()

    async def acknowledge(self, batch):
        await real_acknowledge(self, batch)
        if is_now("acknowledged"):
            die()

    DiskBodyStore._adopt_files = adopt
    RelayPipeline._validate_all = judge_all
    pipeline.commit_batch = partial(real_commit, before_commit=before_commit)
    RelayPipeline._record = record
    RelayPipeline._reply_to_senders = reply
    RelayPipeline._notify_receivers = publish
    RelayPipeline._acknowledge = acknowledge


if __name__ == "__main__":
    crash_at(sys.argv[1], int(sys.argv[2]))
    run.run_relay_worker(load_settings())
