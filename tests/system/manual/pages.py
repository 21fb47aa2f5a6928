"""Reads the commands from the manual's pages and runs them on a simulated or a real system."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path
from typing import Protocol

from tests.support.paths import CHECKOUT

PAGES = CHECKOUT / "docs" / "operate"
#: The steps that prepare the examples of the pages, and that simulate a lost machine.
SIMULATION = "simulation.md"
#: The commands of the pages that are meant to fail, with their exit codes.
_FAILING = {"axis send 7819-signed.edxml": 1, "axis send 7821-signed.edxml --timeout 120": 1}


class Shell(Protocol):
    """A system on which code blocks can be run."""

    #: Whether the system also runs the commands that are shown with a ``#`` prompt.
    runs_root_steps: bool

    def follow(self, block: str, *, instead: dict[str, str] | None = None) -> str:
        """Run a code block after replacing the given example values, and return its output."""


def blocks(page: Path, *, root_steps: bool = False, section: str = "") -> list[str]:
    """Return the ``sh`` blocks of a page, or of the sections whose heading matches ``section``.

    With ``root_steps``, each command with a ``#`` prompt is included as a block of its own.
    """
    parts = re.split(r"^## ", page.read_text("utf-8"), flags=re.MULTILINE)
    text = "".join(part for part in parts if re.match(section, part))
    found: list[str] = []
    for kind, block in re.findall(r"^```(sh|console)\n(.*?)^```", text, re.MULTILINE | re.DOTALL):
        if kind == "sh":
            found.append(block)
        elif root_steps:
            found += re.findall(r"^# (.*\n)", block, re.MULTILINE)
    assert found, f"{page} has no commands in a section that matches {section!r}"
    return found


def list_first_commands() -> list[tuple[str, str]]:
    """Return the account and text of each command up to the first signed document."""
    install = (PAGES / "install.md").read_text("utf-8").partition("(onboard.md)")[0]
    onboard = (PAGES / "onboard.md").read_text("utf-8")
    code = re.findall(r"^```(?:sh|console)\n(.*?)^```", install + onboard, re.MULTILINE | re.DOTALL)
    prompted = [re.split(r"[#$] ", line, maxsplit=1) for line in "".join(code).splitlines()]
    return [(account or "root", command) for account, command in prompted]


def follow(shell: Shell, page: str | Path, section: str = "", *, answers: str = "") -> str:
    """Run the code blocks of a page or of some of its sections, and return their output.

    ``answers`` are the options that replace the questions of ``axis setup``.
    """
    output = ""
    path = Path(__file__).with_name(SIMULATION) if page == SIMULATION else PAGES / page
    for block in blocks(path, root_steps=shell.runs_root_steps, section=section):
        for command, code in _FAILING.items():
            block = block.replace(f"{command}\n", f"{command} || [ $? = {code} ]\n")  # noqa: PLW2901
        instead = _read_enrollment(shell) if "enrollment approve" in block else None
        instead = {"axis setup": f"axis setup {answers}"} if "axis setup" in block else instead
        is_current = shell.runs_root_steps and isinstance(page, str)
        output += shell.follow(_sign_in(block) if is_current else block, instead=instead)
    return output


def _sign_in(block: str) -> str:
    """Make root's shell run a block as an ordinary administrator, or as root without a role."""
    if block.startswith("# As an administrator:"):
        rule = "echo 'Defaults !authenticate' > /etc/sudoers.d/no-passwords"
        return f"{rule}\nrunuser -u hoa -- bash -euc {shlex.quote(block)}\n"
    return f"caller=$SUDO_UID SUDO_UID=0\n{block}SUDO_UID=$caller\n"


def resume_ledger(shell: Shell, approver: str = "1") -> None:
    """Resume the ledger as two administrators, whom root can impersonate by user ID."""
    resume = 'axis recovery resume --yes --why "máy chủ mới"'
    shell.follow(f"{resume} || true\n")
    listed = shell.follow("axis admin requests --json\n")
    request = next(json.loads(line) for line in listed.splitlines() if line.startswith("{"))
    shell.follow(f"env SUDO_UID={approver} axis admin approve {request['id']}\n{resume}\n")


def _read_enrollment(shell: Shell) -> dict[str, str]:
    """Return the ID and fingerprint that the office would read out over the telephone."""
    listed = shell.follow("axis enrollment list --json\n")
    request = next(json.loads(line) for line in listed.splitlines() if line.startswith("{"))
    return {"4f1c9a20b7d3": request["id"], "9c41-e2aa-07b1-55d0-f3c2": request["fingerprint"]}
