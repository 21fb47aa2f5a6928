"""The Windows installation script, run by PowerShell on Linux with ``windows_stand_ins.ps1``."""

from __future__ import annotations

import json
import os
import re
import runpy
import shlex
import shutil
import subprocess
import zipfile
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from lxml import etree

from adapters.agent.folders import AgentFolders
from adapters.agent.outbox import OutboxScanner, count_folder_entries
from tests.support.agent import FORM
from tests.support.paths import CHECKOUT

INSTALLER = CHECKOUT / "deploy" / "windows" / "install-agent.ps1"
STAND_INS = Path(__file__).with_name("windows_stand_ins.ps1")
NAMESPACES = {None: "http://schemas.microsoft.com/windows/2004/02/mit/task"}
CLERKS = "S-1-5-21-7-1001"
READ, READ_AND_ADD, MODIFY = "0x1200a9", "0x1200af", "0x1301bf"
#: Stands in for python.exe and axis.exe. It records the arguments of pip in the environment.
PROGRAM = """#!/bin/sh
case "$3" in
    venv) mkdir "$4/Scripts"; cp "$0" "$4/Scripts/python.exe"; cp "$0" "$4/Scripts/axis.exe" ;;
    pip) printf '%s\\n' "$@" > "${0%/*}/pip-arguments"; exit "$PIP_EXIT" ;;
esac
"""


class SimulatedWindows:
    """A machine with Python and a downloaded wheel, on which the installer can be run."""

    def __init__(self, root: Path, pwsh: str) -> None:
        self.root, self._pwsh = root, pwsh
        self.environment = root / "Program Files/Axis Agent"
        self.wheel = root / "Tải về [1]/axis-1.0-py3-none-any.whl"
        self.wheel.parent.mkdir()
        with zipfile.ZipFile(self.wheel, "w") as archive:
            archive.writestr("adapters/agent/command.py", "")
        (root / "Desktop").mkdir()
        self.state: dict[str, Any] = {
            "is_admin": True,
            "accounts": {"Văn thư": CLERKS},
            "pythons": [self.add_program("Program Files/Python311/python.exe", PROGRAM)],
            "file_system": "NTFS",
            "owner": "S-1-5-32-544",
            "desktop": str(root / "Desktop"),
            "acls": {},
            "task": None,
            "is_enabled": False,
            "is_running": False,
            "agent_exits": False,
        }

    def add_program(self, name: str, text: str) -> str:
        path = self.root / name
        path.parent.mkdir(parents=True)
        path.write_text(text)
        path.chmod(0o755)
        return str(path)

    def install(self, *, pip_exit: int = 0, **options: str) -> subprocess.CompletedProcess[str]:
        file = self.root / "machine.json"
        options = {"Wheel": str(self.wheel), "Clerks": "Văn thư"} | options
        file.write_text(json.dumps(self.state | {"options": options}))
        variables = {
            "ProgramFiles": str(self.environment.parent),
            "SystemDrive": str(self.root),
            "PIP_EXIT": str(pip_exit),
            "POWERSHELL_TELEMETRY_OPTOUT": "1",
            "POWERSHELL_UPDATECHECK": "Off",
        }
        result = subprocess.run(
            [self._pwsh, "-NoProfile", "-NonInteractive", "-File", STAND_INS, INSTALLER, file],
            cwd=self.root,
            env=os.environ | variables,
            capture_output=True,
            text=True,
            check=False,
        )
        self.state = json.loads(file.read_text("utf-8"))
        return result

    def read_pip_arguments(self) -> list[str]:
        return (self.environment / "Scripts/pip-arguments").read_text("utf-8").splitlines()

    def read_access(self, folder: Path) -> dict[str, set[tuple[str, str]]]:
        """Return the inheritance flags and rights by account, except for administrators."""
        descriptor = self.state["acls"][str(folder)]
        assert descriptor.startswith("O:BAD:PAI(A;OICI;FA;;;BA)(A;OICI;FA;;;SY)")
        access: dict[str, set[tuple[str, str]]] = {}
        for flags, rights, account in re.findall(r"\(A;(\w*);(\w+);;;(.+?)\)", descriptor)[2:]:
            access.setdefault(account, set()).add((flags, rights))
        return access


@pytest.fixture
def windows(tmp_path_factory: pytest.TempPathFactory) -> SimulatedWindows:
    pwsh = shutil.which("pwsh")
    if pwsh is None:
        pytest.skip("needs PowerShell 7")
    return SimulatedWindows(tmp_path_factory.mktemp("windows"), pwsh)


def _read_task(path: str, text: str | None = None) -> str | None:
    found = re.search(r"(?s)<Task .*</Task>", text or INSTALLER.read_text("ascii"))
    assert found is not None
    return etree.fromstring(found[0]).findtext(path, namespaces=NAMESPACES)


def test_the_task_has_no_time_limit_and_no_battery_conditions() -> None:
    assert _read_task("Settings/ExecutionTimeLimit") == "PT0S"
    assert _read_task("Triggers/*/ExecutionTimeLimit") is None
    assert _read_task("Settings/DisallowStartIfOnBatteries") == "false"
    assert _read_task("Settings/StopIfGoingOnBatteries") == "false"


def test_the_task_starts_one_unprivileged_agent_at_boot_and_after_every_exit() -> None:
    assert _read_task("Principals/Principal/UserId") == "S-1-5-19"
    assert _read_task("Triggers/BootTrigger/Enabled") == "true"
    assert _read_task("Settings/RestartOnFailure/Interval") == "PT1M"
    assert 1 <= int(_read_task("Settings/RestartOnFailure/Count") or 0) <= 255
    assert _read_task("Triggers/TimeTrigger/Repetition/Interval") == "PT1M"
    assert _read_task("Triggers/TimeTrigger/Repetition/Duration") is None
    assert _read_task("Settings/MultipleInstancesPolicy") == "IgnoreNew"


def test_cleaning_up_keeps_the_staging_folder_and_its_permissions(tmp_path: Path) -> None:
    places = AgentFolders(tmp_path)
    places.prepare()
    places.staging.chmod(0o710)
    (places.staging / "unfinished").mkdir()
    (places.staging / "unfinished/a.pdf").touch()
    places.remove_unfinished()
    assert list(places.staging.iterdir()) == []
    assert places.staging.stat().st_mode & 0o777 == 0o710


def test_a_junction_in_the_outbox_is_not_followed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    junction = tmp_path / "a/keys"
    junction.mkdir(parents=True)
    (junction / "office.key").write_text("private")
    (tmp_path / "a/a.toml").write_text(FORM, encoding="utf-8")
    status = SimpleNamespace(st_mode=0o40777, st_size=0, st_mtime_ns=0, st_reparse_tag=0xA0000003)
    monkeypatch.setattr(Path, "lstat", lambda path: status if path == junction else os.lstat(path))
    scanner = OutboxScanner(tmp_path, settle_s=0)
    scanner.scan(0, busy=())
    items, blocked = scanner.scan(3600, busy=())
    assert (items, [item.error.code for item in blocked]) == ([], ["agent.shortcut"])


@pytest.mark.system
def test_an_installation_sets_up_the_program_folders_task_and_shortcut(
    windows: SimulatedWindows,
) -> None:
    constraints = windows.wheel.with_name("constraints.txt")
    constraints.touch()
    windows.state["pythons"] += [
        windows.add_program("Program Files/Python39/python.exe", "#!/bin/sh\nexit 1")
    ]
    result = windows.install(WheelFolder="Desktop")
    assert result.returncode == 0, result.stderr
    assert windows.read_pip_arguments()[-6:] == [
        *("--constraint", str(constraints)),
        *("--no-index", "--find-links", str(windows.root / "Desktop")),
        f"{windows.wheel}[pkcs11]",
    ]
    places, program = AgentFolders(windows.root / "Truc"), windows.environment / "Scripts/axis.exe"
    # The permissions
    agent, contents = {"LS": {("OICI", MODIFY)}}, ("OICIIO", MODIFY)
    readable = {("OICI", READ)}
    assert windows.read_access(windows.environment) == {"BU": readable, "LS": readable}
    assert windows.read_access(places.home) == agent | {CLERKS: readable}
    assert windows.read_access(places.home / "keys") == agent
    assert windows.read_access(places.state) == agent
    assert windows.read_access(places.staging) == agent | {CLERKS: {contents}}
    for name in count_folder_entries(places):
        assert windows.read_access(places.home / name) == agent | {
            CLERKS: {("", READ_AND_ADD), contents}
        }
    installer = runpy.run_path(str(INSTALLER.with_name("axis_windows") / "access_plan.py"))
    for folder, entries in installer["plan_access"](places, CLERKS, clerks_run_agent=False).items():
        assert windows.state["acls"].pop(str(folder)).partition(";;;SY)")[2] == entries
    assert list(windows.state["acls"]) == [str(windows.environment)]
    # The task and the shortcut
    assert windows.state["is_running"]
    assert _read_task("Actions/Exec/Command", windows.state["task"]) == f'"{program}"'
    words = shlex.split(_read_task("Actions/Exec/Arguments", windows.state["task"]) or "")
    assert words == ["agent", "run", "--folder", str(places.home), "--enroll"]
    (shortcut,) = (windows.root / "Desktop").iterdir()
    assert shortcut.name == "Hộp thư văn bản.lnk"
    assert f'"{program}" --lang vi agent open --folder "{places.home}"' in shortcut.read_text()


@pytest.mark.system
def test_an_upgrade_keeps_the_data_and_a_failed_upgrade_keeps_the_program(
    windows: SimulatedWindows,
) -> None:
    home = windows.root / "Van thu"
    assert windows.install(Folder=f"{home}/").returncode == 0
    (home / "keys/office.key").write_text("private")
    first = windows.read_pip_arguments()
    windows.wheel = windows.wheel.rename(windows.wheel.with_name("axis-2.0-py3-none-any.whl"))

    assert windows.install(pip_exit=1).returncode == 1
    assert windows.read_pip_arguments() == first
    assert windows.state["is_enabled"]

    assert windows.install().returncode == 0
    assert windows.read_pip_arguments()[-1] == f"{windows.wheel}[pkcs11]"
    assert _read_task("Actions/Exec/WorkingDirectory", windows.state["task"]) == str(home)
    assert windows.state["is_running"]
    assert (home / "keys/office.key").read_text() == "private"
    assert list(windows.environment.parent.glob("Axis*")) == [windows.environment]


@pytest.mark.system
def test_the_script_does_not_replace_the_program_of_the_installer(
    windows: SimulatedWindows,
) -> None:
    program = Path(windows.add_program("Program Files/Axis Agent/runtime/python.exe", ""))
    assert windows.install().returncode == 1
    assert program.exists()
    assert (windows.state["acls"], windows.state["task"]) == ({}, None)


@pytest.mark.system
def test_an_agent_that_exits_at_once_fails_the_installation(windows: SimulatedWindows) -> None:
    windows.state["agent_exits"] = True
    result = windows.install()
    assert result.returncode == 1
    assert "agent run --folder" in result.stderr


@pytest.mark.system
@pytest.mark.parametrize(
    ("state", "options", "named"),
    [
        ({"is_admin": False}, {}, "administrator"),
        ({"pythons": []}, {}, "3.11"),
        ({}, {"Python": "Users/python.exe"}, "3.11"),
        ({}, {"Wheel": "axis"}, "-Wheel"),
        ({}, {"Wheel": "axis-64-py3-none-any.whl"}, "PyPI"),
        ({}, {"WheelFolder": "missing"}, "-WheelFolder"),
        ({}, {"Clerks": "nobody"}, "-Clerks"),
        ({"file_system": "FAT32"}, {}, "NTFS"),
        ({}, {"Folder": "a&b"}, "a&b"),
        ({}, {"Folder": "Users"}, "-Folder"),
        ({"owner": CLERKS}, {"Folder": "Desktop"}, "takeown"),
    ],
)
def test_an_unmet_requirement_stops_the_installer_before_any_change(
    windows: SimulatedWindows, state: dict[str, Any], options: dict[str, Any], named: str
) -> None:
    windows.add_program("Users/python.exe", PROGRAM)
    zipfile.ZipFile(windows.root / "axis-64-py3-none-any.whl", "w").close()
    windows.state |= state
    result = windows.install(**options)
    assert result.returncode == 1
    assert named in result.stderr
    assert (windows.state["acls"], windows.state["task"]) == ({}, None)
    assert not windows.environment.exists()
