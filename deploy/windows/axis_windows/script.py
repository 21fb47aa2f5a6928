"""Find and take over an installation that install-agent.ps1 made."""

import re
import shutil
import subprocess
from contextlib import suppress
from html import unescape
from pathlib import Path

import win32api

from axis_windows.record import PROGRAM_FOLDER, SERVICE_NAME

_SYSTEM_FOLDER = Path(win32api.GetSystemDirectory())
_TASK_FILE = _SYSTEM_FOLDER / "Tasks" / SERVICE_NAME


def is_installed() -> bool:
    """Return whether the program's folder holds the script's virtual environment."""
    return (PROGRAM_FOLDER / "pyvenv.cfg").exists()


def find_task_folder() -> str:
    """Return the agent's folder if the script has installed it, or an empty string."""
    with suppress(FileNotFoundError):
        data = _TASK_FILE.read_bytes()
        text = data.decode("utf-16" if data.startswith(b"\xff\xfe") else "utf-8")
        if found := re.search(r"<WorkingDirectory>(.+?)<", text):
            return unescape(found[1])
    return ""


def remove_task() -> None:
    """Delete the script's task, which would start a second agent within a minute."""
    if _TASK_FILE.exists():
        command = _SYSTEM_FOLDER / "schtasks.exe"
        subprocess.run([command, "/end", "/tn", SERVICE_NAME], check=False)
        subprocess.run([command, "/delete", "/tn", SERVICE_NAME, "/f"], check=True)


def replace_environment() -> None:
    """Delete the script's virtual environment, and keep the path of its axis.exe valid."""
    (PROGRAM_FOLDER / "pyvenv.cfg").unlink(missing_ok=True)
    for name in ("Include", "Lib", "Scripts", "../Axis Agent.previous"):
        shutil.rmtree(PROGRAM_FOLDER / name, ignore_errors=True)
    (PROGRAM_FOLDER / "Scripts").mkdir(exist_ok=True)
    shutil.copy(Path(__file__).with_name("axis.exe"), PROGRAM_FOLDER / "Scripts")
