"""Open the mailbox in the browser, or explain in a dialog why that is impossible."""

import subprocess
import webbrowser
from contextlib import suppress
from pathlib import Path

import win32api
import win32con

from adapters.agent.folders import AgentFolders
from adapters.agent.web.sessions import create_signin_link
from axis.errors import AxisError
from axis_windows.host import FAILURE_FILE_NAME
from axis_windows.messages import TITLES, SetupError
from axis_windows.processes import wait_until
from axis_windows.record import PYTHON, read_record
from axis_windows.service import is_service_active

#: How long (s) the agent may take to start, for example just after a boot.
START_TIMEOUT_S = 90


def read_failure(places: AgentFolders) -> str:
    """Return the reason why the agent did not start, or an empty text."""
    with suppress(OSError):
        return (places.home / FAILURE_FILE_NAME).read_text("utf-8-sig", "replace")[:600]
    return ""


def _try_to_open(places: AgentFolders) -> bool:
    try:
        link = create_signin_link(places)
    except AxisError as error:
        if error.code != "agent.not-running":
            raise
        if reason := read_failure(places):
            raise SetupError("not-running", reason) from error
        return False
    if not webbrowser.open(link):
        raise SetupError("browser")
    return True


def main() -> None:
    """Wait for the agent, and open its mailbox."""
    record = read_record()
    if record.start == "signin":
        subprocess.Popen([PYTHON, "-m", "axis_windows.host", "signin"])
    places = AgentFolders(Path(record.folder))
    is_expected = record.start == "signin" or is_service_active()
    try:
        if not places.home.is_dir():
            raise SetupError("missing", places.home)
        if wait_until(lambda: _try_to_open(places), START_TIMEOUT_S if is_expected else 10):
            return
        message = SetupError("not-running", "").format(record.language)
    except SetupError as error:
        message = error.format(record.language)
    except AxisError as error:
        message = f"{error.refusal.text(record.language)}\n\n{error.refusal.hint(record.language)}"
    except OSError as error:
        message = SetupError("not-running", error).format(record.language)
    style = win32con.MB_ICONWARNING | win32con.MB_SETFOREGROUND
    win32api.MessageBox(0, message, TITLES[record.language], style)


if __name__ == "__main__":
    main()
