"""The Task Scheduler definition keeps the agent running, and matches the manual."""

from __future__ import annotations

from lxml import etree

from adapters.agent.command import run
from tests.support.paths import CHECKOUT

TASK = CHECKOUT / "deploy" / "windows" / "axis-agent.xml"
NAMESPACES = {None: "http://schemas.microsoft.com/windows/2004/02/mit/task"}


def _read(path: str) -> str | None:
    return etree.fromstring(TASK.read_text("ascii")).findtext(path, namespaces=NAMESPACES)


def test_the_task_has_no_time_limit_and_no_battery_conditions() -> None:
    assert _read("Settings/ExecutionTimeLimit") == "PT0S"
    assert _read("Triggers/*/ExecutionTimeLimit") is None
    assert _read("Settings/DisallowStartIfOnBatteries") == "false"
    assert _read("Settings/StopIfGoingOnBatteries") == "false"


def test_the_task_starts_one_agent_at_boot_and_after_every_exit() -> None:
    assert _read("Triggers/BootTrigger/Enabled") == "true"
    assert _read("Settings/RestartOnFailure/Interval") == "PT1M"
    assert 1 <= int(_read("Settings/RestartOnFailure/Count") or 0) <= 255
    assert _read("Triggers/TimeTrigger/Repetition/Interval") == "PT1M"
    assert _read("Triggers/TimeTrigger/Repetition/Duration") is None
    assert _read("Settings/MultipleInstancesPolicy") == "IgnoreNew"


def test_the_task_uses_the_program_folder_and_account_of_the_manual() -> None:
    page = (CHECKOUT / "docs" / "integrate" / "agent.md").read_text("utf-8")
    noun, verb, *options = (_read("Actions/Exec/Arguments") or "").split()
    assert (noun, verb) == ("agent", run.name)
    folder = run.make_context(verb, options).params["folder"]
    environment = (_read("Actions/Exec/Command") or "").removesuffix(r"\Scripts\axis.exe")
    assert f"-m venv {environment}\n" in page
    assert f'icacls {folder} /grant "*{_read("Principals/Principal/UserId")}:' in page
    assert "/xml " + "\\".join(TASK.relative_to(CHECKOUT).parts) in page
