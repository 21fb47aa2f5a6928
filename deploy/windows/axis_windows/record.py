"""The installation's paths, and its choices, which stay in the registry after uninstalling."""

import sys
import winreg
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

PROGRAM_FOLDER = Path(sys.executable).parent.parent
PYTHON = PROGRAM_FOLDER / "runtime" / "pythonw.exe"
KEY = r"Software\Axis Agent"
SERVICE_NAME = "AxisAgent"


@dataclass(frozen=True)
class InstallationRecord:
    """The values of the registry key. The installer's page reads them too."""

    folder: str = ""
    clerks: str = ""  #: the user or group, as it was typed
    clerks_sid: str = ""  #: identifies that account even after it is renamed
    start: str = "boot"  #: ``boot`` runs a service, and ``signin`` runs in the clerk's desktop
    language: str = "vi"
    version: str = ""  #: empty after the program is uninstalled


def read_record() -> InstallationRecord:
    """Return the saved choices, or the defaults on a new computer."""
    values = {}
    for name in asdict(InstallationRecord()):
        with suppress(FileNotFoundError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, KEY) as key:
            values[name] = winreg.QueryValueEx(key, name)[0]
    return InstallationRecord(**values)


def write_values(**values: str) -> None:
    """Save values so that they survive a power failure."""
    with winreg.CreateKey(winreg.HKEY_LOCAL_MACHINE, KEY) as key:
        for name, value in values.items():
            winreg.SetValueEx(key, name, 0, winreg.REG_SZ, value)
        winreg.FlushKey(key)
