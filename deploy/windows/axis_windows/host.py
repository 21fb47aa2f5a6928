"""Run the agent without a window. Usage: pythonw -m axis_windows.host boot|signin."""

import os
import sys
import threading
from contextlib import suppress
from pathlib import Path

import servicemanager
import win32api
import win32event
import win32service
import win32serviceutil
import winerror

from axis.errors import AxisError
from axis_windows.record import SERVICE_NAME, read_record

#: Says why the agent does not start. Clerks can read this file, but not the log.
FAILURE_FILE_NAME = "loi-khoi-dong.txt"
_RETRY_S = 20


def keep_running(stop: threading.Event) -> None:
    """Run the agent until ``stop`` is set, and start it again whenever it fails."""
    record = read_record()
    failure = Path(record.folder, FAILURE_FILE_NAME)
    while not stop.is_set():
        # Path.is_dir() can raise an error, for example if access is denied.
        if not os.path.isdir(record.folder):  # noqa: PTH112
            stop.wait(_RETRY_S)  # a new folder would be unprotected, and hide the loss
            continue
        with suppress(OSError):
            failure.unlink()
        try:
            # Windows gives a service 30 seconds to report, so this slow import comes after that.
            from adapters.agent.run import run_agent

            run_agent(Path(record.folder), stop, may_enroll=True)
        except Exception as error:
            reason = repr(error)
            if isinstance(error, AxisError):
                texts = error.refusal.text(record.language), error.refusal.hint(record.language)
                reason = f"{error.code}: {texts[0]}\n{texts[1]}"
            with suppress(OSError):
                failure.write_text(reason, "utf-8-sig")
            stop.wait(_RETRY_S)


class AgentService(win32serviceutil.ServiceFramework):
    """The agent as a Windows service."""

    _svc_name_ = SERVICE_NAME
    _stop = threading.Event()

    def SvcDoRun(self) -> None:  # noqa: N802
        """Work until Windows stops the service."""
        keep_running(self._stop)

    def SvcStop(self) -> None:  # noqa: N802
        """Ask the agent to stop."""
        self.ReportServiceStatus(win32service.SERVICE_STOP_PENDING, waitHint=15_000)
        self._stop.set()

    SvcShutdown = SvcStop


def run_in_desktop() -> None:
    """Run one agent in this desktop, if its user may use the agent's private folder."""
    mutex = win32event.CreateMutex(None, False, rf"Local\{SERVICE_NAME}")
    is_first = win32api.GetLastError() != winerror.ERROR_ALREADY_EXISTS
    try:
        list(Path(read_record().folder, ".agent").iterdir())
    except PermissionError:
        return
    except OSError:
        pass  # the disk is not ready, and the agent retries
    if is_first:
        keep_running(threading.Event())
    mutex.Close()


if __name__ == "__main__":
    if sys.argv[1] == "signin":
        run_in_desktop()
    else:
        servicemanager.Initialize(SERVICE_NAME, None)
        servicemanager.PrepareToHostSingle(AgentService)
        servicemanager.StartServiceCtrlDispatcher()
