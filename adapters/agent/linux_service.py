"""Set up the agent as a systemd service, which completes its enrollment after the approval."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from adapters.agent.pending_enrollment import PendingEnrollment, UploadedKey
from adapters.agent.settings import SETTINGS_FILE_NAME, load_agent_settings
from adapters.web.uploads import UploadedFile
from axis.errors import AxisError, Lang
from axis.privileges import act_as_owner

#: The account and the folder are those in the unit's file.
_UNIT: Final = "axis-agent.service"
_ACCOUNT: Final = "truc"
HOME: Final = Path("/srv/truc")


def install_service(
    bundle: UploadedFile, key: UploadedKey | None, *, lang: Lang, proxy: str
) -> str:
    """Create the account and the folder, request enrollment, and start the service.

    Return the key's fingerprint, or "" if it is approved already. A repeated call replaces an
    unapproved request.
    """
    if sys.platform != "linux" or os.getuid() != 0 or not Path("/run/systemd/system").exists():
        raise AxisError("agent.install-unsupported")
    with act_as_owner(HOME):
        if (HOME / SETTINGS_FILE_NAME).exists():
            office = load_agent_settings(HOME).office
            raise AxisError("agent.enrolled", path=str(HOME), office=office)
    _run("systemctl", "stop", _UNIT)
    try:
        _run("id", _ACCOUNT)
    except AxisError:
        _run("useradd", "-rU", f"--home-dir={HOME}", "--shell=/usr/sbin/nologin", _ACCOUNT)
    _run("install", "-d", "-o", _ACCOUNT, "-g", _ACCOUNT, "-m", "750", str(HOME))
    with act_as_owner(HOME):
        fingerprint = PendingEnrollment(HOME).submit(bundle, key, lang=lang, proxy=proxy)
    _run("systemctl", "enable", "--now", _UNIT)
    return fingerprint


def _run(*words: str) -> None:
    env = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    done = subprocess.run(words, env=env, capture_output=True, text=True, check=False)
    if done.returncode:
        raise AxisError("agent.install-failed", command=" ".join(words), output=done.stderr.strip())
