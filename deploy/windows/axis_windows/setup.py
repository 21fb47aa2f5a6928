"""The steps of the installer. No step changes a document, a register or a key."""

import importlib
import os
import pkgutil
from contextlib import suppress
from dataclasses import asdict
from pathlib import Path

import adapters.agent
from adapters.agent.folders import AgentFolders
from adapters.agent.run import lock_agent_folder
from adapters.agent.settings import load_agent_settings
from adapters.agent.web.sessions import read_address
from axis.directory.agents import parse_agent_version
from axis.errors import AxisError
from axis_windows import permissions, script, service
from axis_windows.access_plan import plan_access
from axis_windows.host import FAILURE_FILE_NAME
from axis_windows.messages import SetupError
from axis_windows.processes import stop_programs, wait_until
from axis_windows.record import InstallationRecord, read_record, write_values
from axis_windows.shortcut import START_TIMEOUT_S, read_failure


def _get_choice(name: str) -> str:
    """Return a choice of the user. The installer passes variables, which need no quoting."""
    return os.environ.get(f"AXIS_SETUP_{name}", "").strip()


def choose_installation() -> InstallationRecord:
    """Complete the user's choices with those of the previous installation, and check them."""
    previous, version = read_record(), adapters.agent.get_agent_version()
    if parse_agent_version(previous.version) > parse_agent_version(version):
        raise SetupError("older", previous.version)
    start = _get_choice("START").lower() or previous.start
    if start not in ("boot", "signin"):
        raise SetupError("start", start)

    current = script.find_task_folder() or previous.folder
    folder = Path(_get_choice("FOLDER") or current or os.environ["SYSTEMDRIVE"] + r"\Truc")
    is_known = current or _get_choice("FOLDER") or AgentFolders(folder).state.exists()
    if script.is_installed() and not is_known:
        raise SetupError("unknown-folder")
    if folder.is_absolute():
        folder = Path(os.path.abspath(folder))  # noqa: PTH100  resolve() would hide a link
    # An enrollment that waits for approval has its key, but no settings yet.
    patterns = "agent.toml*", "keys/*", ".agent/spool.db"
    has_data = current and any(any(Path(current).glob(pattern)) for pattern in patterns)
    is_current = folder == Path(current)
    if has_data and not is_current:
        raise SetupError("other-folder", current)
    if is_current and (previous.version or script.is_installed()) and not folder.exists():
        raise SetupError("moved", folder)
    permissions.check_folder(folder, is_current=is_current)

    clerks = _get_choice("CLERKS") or previous.clerks
    clerks = clerks or permissions.find_clerks(AgentFolders(folder)) or _get_choice("USER")
    if not clerks:
        raise SetupError("no-clerks")
    sid = previous.clerks_sid if clerks == previous.clerks else permissions.find_sid(clerks)
    return InstallationRecord(str(folder), clerks, sid, start, _get_choice("LANGUAGE"), version)


def prepare() -> None:
    """Prove that the new program works here, and only then stop the previous one."""
    choose_installation()
    # This also writes the bytecode, which the agent's account cannot do in Program Files.
    modules = pkgutil.walk_packages(adapters.agent.__path__, "adapters.agent.")
    for name in ("cli", *(module.name for module in modules)):
        importlib.import_module(name)
    if not script.is_installed():  # its task would restart it, so install() stops it
        stop_programs()


def install() -> None:
    """Set the permissions, replace the script's installation, and start the agent."""
    record = choose_installation()
    places, is_service = AgentFolders(Path(record.folder)), record.start == "boot"
    plan = plan_access(places, record.clerks_sid, clerks_run_agent=not is_service)
    for folder, entries in plan.items():
        permissions.set_access(folder, entries)
    write_values(**asdict(record))  # before the task is deleted, which also names the folder
    script.remove_task()
    stop_programs()
    if not wait_until(lambda: _is_unlocked(places), 30):
        raise SetupError("busy", places.home)
    script.replace_environment()
    (places.home / FAILURE_FILE_NAME).unlink(missing_ok=True)
    if not is_service:
        service.start_at_signin()
        return
    before = read_address(places)
    service.start_at_boot()
    with suppress(AxisError):
        if not load_agent_settings(places.home).web.enabled:
            return
    wait_until(lambda: read_address(places) != before or read_failure(places), START_TIMEOUT_S)
    if read_address(places) == before:
        raise SetupError("not-running", read_failure(places))


def _is_unlocked(places: AgentFolders) -> bool:
    with suppress(AxisError), lock_agent_folder(places):
        return True
    return False


def remove() -> None:
    """Stop the agent for the uninstaller. The record keeps the folder for a later installation."""
    stop_programs()
    service.remove_autostart()
