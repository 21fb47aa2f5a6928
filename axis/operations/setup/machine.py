"""The paths, programs and systemd units of a machine that has the Debian package."""

from __future__ import annotations

import os
import pwd
import re
import subprocess
import sys
import time
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Final

from axis.errors import AxisError
from axis.operations.alerts.recipients import load_mail_settings
from axis.operations.alerts.targets import list_alert_targets
from axis.operations.backup import confirmation
from axis.operations.backup.folder import create_private_folder
from axis.privileges import act_as
from axis.services.installation.resources import use_database
from axis.services.ledger.rollback import find_rollback
from axis.settings import Settings, parse_settings

CONFIG: Final = confirmation.CONFIG
HOME: Final = confirmation.HOME
CONNECTION_FILE: Final = Path("/etc/axis/wal.env")
SITE_TEMPLATE: Final = Path("/usr/share/axis/nginx.conf")
PACKAGED_UNITS: Final = Path("/lib/systemd/system")
LOCAL_UNITS: Final = Path("/etc/systemd/system")
CURRENT: Final = Path("/opt/axis")
RELEASES: Final = Path("/opt/axis-releases")
#: The command of this release, and the wrapper that runs the installation's current release.
PROGRAM: Final = Path(sys.prefix, "bin/axis")
WRAPPER: Final = Path("/usr/bin/axis")
_READY_TIMEOUT_S: Final = 180
_TRACEBACK_PATTERN: Final = (
    r'(?m)^(  File ".*(\n    .*)*|Traceback .*|The above .*|axis\.error.*|)\n'
)


def has_systemd() -> bool:
    """Return whether systemd runs, which it does not while an image is being built."""
    return Path("/run/systemd/system").exists()


def is_current_release() -> bool:
    """Return whether the installation uses the release that is running this command."""
    return CURRENT.resolve() == Path(sys.prefix).resolve()


def take_over_home() -> None:
    """Give the home folder to the user ``axis``. A newly mounted disk belongs to root."""
    create_private_folder(HOME, pwd.getpwnam("axis"))


def read_settings() -> Settings:
    """Return the settings as the services see them, without the caller's variables."""
    return parse_settings(CONFIG.read_bytes(), {}, source=str(CONFIG))


def run_program(
    *words: str | Path,
    text: str = "",
    user: str | None = None,
    env: Mapping[str, str] = {},
    output: IO[bytes] | None = None,
) -> str:
    """Run a program with ``text`` as its input, and return its output or write it to a file.

    Secrets belong in ``text`` or ``env``, because every user can list the arguments.

    Raises:
        AxisError: ``setup.program-failed``: the program is missing or has failed.
    """
    prefix = ("setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups") if user else ()
    try:
        done = subprocess.run(
            [*prefix, *words],
            input=text,
            cwd="/",
            env=_build_environment() | ({"HOME": "/nonexistent"} if user else {}) | dict(env),
            stdout=output or subprocess.PIPE,
            stderr=subprocess.PIPE,
            encoding="utf-8",
            errors="replace",
            check=False,
        )
    except OSError as error:
        done = subprocess.CompletedProcess(words, 1, "", str(error))
    if done.returncode:
        reason = _shorten(done.stderr.strip() or done.stdout or "")
        raise AxisError("setup.program-failed", command=" ".join(map(str, words)), reason=reason)
    return done.stdout or ""


def is_successful(*words: str | Path, user: str | None = None) -> bool:
    """Run a program, and return whether it has succeeded."""
    try:
        run_program(*words, user=user)
    except AxisError:
        return False
    return True


def start_unit(unit: str, verb: str = "start") -> None:
    """Start or restart a unit, and wait for the result."""
    if not is_successful("systemctl", verb, unit):
        raise build_unit_error(unit, verb)


def build_unit_error(unit: str, verb: str) -> AxisError:
    """Return an error that shows the end of a unit's log."""
    return AxisError(
        "setup.program-failed", command=" ".join(("systemctl", verb, unit)), reason=_read_log(unit)
    )


def is_stopped(settings: Settings) -> bool:
    """Return whether the axis has been restored, and two administrators must resume it."""
    return find_stop(settings) is not None


def find_stop(settings: Settings) -> AxisError | None:
    """Return why the axis must not sign, if there is a reason."""
    with act_as(pwd.getpwnam("axis")), use_database(settings.database_url) as engine:
        return find_rollback(engine, settings)


def has_alert_recipients(settings: Settings) -> bool:
    """Return whether the settings or the console name anybody who receives alerts."""
    with act_as(pwd.getpwnam("axis")), use_database(settings.database_url) as engine:
        return bool(list_alert_targets(load_mail_settings(engine, settings).alerts))


def run_doctor() -> int:
    """Print the problems that ``axis doctor`` finds, and return its exit code."""
    words = (PROGRAM, "doctor", "--quiet")
    env = _build_environment() | {"AXIS_DOCTOR_ANSWER_S": "30"}  # the services have just started
    return subprocess.run(words, cwd="/", env=env, check=False).returncode


def wait_until_running() -> None:
    """Wait until the relay, the notary and the scheduler work."""
    words = (PROGRAM, "doctor", "--quiet", "--only=consumers", "--only=notary", "--only=clock")
    deadline = time.monotonic() + _READY_TIMEOUT_S
    while time.monotonic() < deadline:
        if is_successful(*words):
            return
        time.sleep(1)
    raise AxisError("setup.not-running", reason=_read_log("axis"))


def _read_log(unit: str) -> str:
    return _shorten(run_program("journalctl", f"--unit={unit}", "--lines=12", "--output=cat"))


def _shorten(output: str) -> str:
    """Return the end of a program's output, with only the errors of a traceback."""
    return re.sub(_TRACEBACK_PATTERN, "", output).strip()[-1500:]


def _build_environment() -> dict[str, str]:
    """Return the variables for other programs. The caller's would override the settings."""
    variables = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "HOME": "/root", "LANG": "C.UTF-8"}
    return variables | {"AXIS_CONFIG": str(CONFIG), "AXIS_LANG": os.environ.get("LANGUAGE", "en")}
