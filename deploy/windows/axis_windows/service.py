"""Start the agent at boot as a service, or when a clerk signs in."""

import winreg
from contextlib import suppress

import pywintypes
import win32service
import win32serviceutil

from axis_windows.messages import TITLES
from axis_windows.record import PYTHON, SERVICE_NAME

_RUN_KEY = r"Software\Microsoft\Windows\CurrentVersion\Run"


def is_service_active() -> bool:
    """Return whether the service is starting, running or stopping."""
    return _get_service_state() not in (None, win32service.SERVICE_STOPPED)


def _get_service_state() -> int | None:
    try:
        return win32serviceutil.QueryServiceStatus(SERVICE_NAME)[1]
    except pywintypes.error:
        return None


def remove_autostart() -> None:
    """Delete the service and the start at sign-in."""
    if _get_service_state() is not None:
        win32serviceutil.RemoveService(SERVICE_NAME)
    _remove_signin_start()


def _remove_signin_start() -> None:
    with suppress(FileNotFoundError), winreg.CreateKey(winreg.HKEY_LOCAL_MACHINE, _RUN_KEY) as key:
        winreg.DeleteValue(key, SERVICE_NAME)


def start_at_signin() -> None:
    """Start the agent in the desktop of each user who signs in and may use it."""
    remove_autostart()
    with winreg.CreateKey(winreg.HKEY_LOCAL_MACHINE, _RUN_KEY) as key:
        command = f'"{PYTHON}" -m axis_windows.host signin'
        winreg.SetValueEx(key, SERVICE_NAME, 0, winreg.REG_SZ, command)


def start_at_boot() -> None:
    """Create or update the service, which Windows restarts after a crash, and start it."""
    _remove_signin_start()
    manager = win32service.OpenSCManager(None, None, win32service.SC_MANAGER_ALL_ACCESS)
    rights, title = win32service.SERVICE_ALL_ACCESS, f"{TITLES['vi']} (Axis Agent)"
    configuration = (
        win32service.SERVICE_WIN32_OWN_PROCESS,
        win32service.SERVICE_AUTO_START,
        win32service.SERVICE_ERROR_NORMAL,
        f'"{PYTHON}" -m axis_windows.host boot',
        *(None, False, None),  # no load order and no dependencies
        *(r"NT AUTHORITY\LocalService", ""),
    )
    if _get_service_state() is None:
        service = win32service.CreateService(manager, SERVICE_NAME, title, rights, *configuration)
    else:
        service = win32service.OpenService(manager, SERVICE_NAME, rights)
        win32service.ChangeServiceConfig(service, *configuration, title)
    restart = [(win32service.SC_ACTION_RESTART, 60_000)]
    actions = {"ResetPeriod": 3600, "RebootMsg": None, "Command": None, "Actions": restart}
    win32service.ChangeServiceConfig2(service, win32service.SERVICE_CONFIG_FAILURE_ACTIONS, actions)
    after_errors = win32service.SERVICE_CONFIG_FAILURE_ACTIONS_FLAG  # not only after a crash
    with suppress(pywintypes.error):  # Wine lacks this setting
        win32service.ChangeServiceConfig2(service, after_errors, True)
    win32service.StartService(service, None)
