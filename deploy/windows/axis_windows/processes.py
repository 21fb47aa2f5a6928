"""Wait for the programs of an installation, and end them."""

import os
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pywintypes
import win32api
import win32con
import win32process
import win32security
import win32serviceutil

from axis_windows.record import PROGRAM_FOLDER, SERVICE_NAME
from axis_windows.service import is_service_active


def wait_until(condition: Callable[[], object], timeout_s: float) -> bool:
    """Return whether a condition came true in time."""
    deadline = time.monotonic() + timeout_s
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.2)
    return True


def stop_programs() -> None:
    """Stop the service, and end whatever else runs from the program's folder.

    The agent's work survives an abrupt end, as it does a power failure.
    """
    with suppress(pywintypes.error):  # it is missing, stopped or stopping
        win32serviceutil.StopService(SERVICE_NAME)
    wait_until(lambda: not is_service_active(), 30)
    # Without this privilege, an administrator cannot end the programs of another user.
    token = win32security.OpenProcessToken(win32api.GetCurrentProcess(), win32con.TOKEN_ALL_ACCESS)
    debug = win32security.LookupPrivilegeValue(None, win32security.SE_DEBUG_NAME)
    win32security.AdjustTokenPrivileges(token, False, [(debug, win32con.SE_PRIVILEGE_ENABLED)])
    rights = win32con.PROCESS_QUERY_INFORMATION | win32con.PROCESS_VM_READ
    for number in set(win32process.EnumProcesses()) - {os.getpid()}:
        with suppress(pywintypes.error):
            process = win32api.OpenProcess(rights | win32con.PROCESS_TERMINATE, False, number)
            program = Path(win32process.GetModuleFileNameEx(process, 0))
            if program.parent.parent == PROGRAM_FOLDER:
                win32api.TerminateProcess(process, 1)
