"""An installation on SQLite with all its keys."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.operations.doctor.runner import run_checks
from axis.operations.doctor.values import CheckOutcome
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.sections import DoctorSettings
from axis.settings import AmqpSettings, DatabaseSettings, HubSettings, Settings
from axis.workers.serve.prepare import prepare_installation

Codes = Callable[..., list[str]]

#: A long time-out, because the machine may be busy.
PATIENT = DoctorSettings(answer_s=60.0)


@pytest.fixture
def settings(
    tmp_path: Path, sqlite_engine: sa.Engine, amqp_url: str, rabbitmq: PrivateRabbitMQ
) -> Settings:
    """An installation as ``axis serve`` leaves it, without processes."""
    made = Settings(
        home=str(tmp_path),
        database=DatabaseSettings(url=sqlite_engine.url.render_as_string()),
        amqp=AmqpSettings(url=amqp_url),
        hub=HubSettings(management=rabbitmq.management_url),
        doctor=PATIENT,
    )
    prepare_installation(made)
    return made


def answer_of(settings: Settings, check: str, **words: object) -> CheckOutcome:
    """Return the result of one check."""
    (answer,) = run_checks(settings, [check], **words)  # type: ignore[arg-type]
    return answer


def codes(settings: Settings, check: str, **words: object) -> list[str]:
    """Return the codes of the problems that one check found."""
    return sorted({trouble.code for trouble in answer_of(settings, check, **words).troubles})


def now() -> datetime:
    """Return the real current time."""
    return datetime.now(UTC)
