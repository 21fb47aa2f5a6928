"""End the demo with the commands of an administrator and an auditor."""

from __future__ import annotations

import os
import shlex
import subprocess
import sys
import zipfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from adapters.tools.demo.country import COMMUNES, get_office_name
from adapters.tools.demo.sample_packages import DIRECTIVE_CODE, REPORT_CODE
from adapters.tools.demo.steps import DemoReporter
from axis.bilingual import localize

AUDIT_FILE: Final = "audit.zip"
WORKBOOK_FILE: Final = "audit.xlsx"
VERIFIER_FILE: Final = "index.html"


def get_audit_folder(home: Path) -> Path:
    """Return the folder of the auditor's files. It is outside ``home``, which the demo deletes."""
    return home.with_name(f"{home.name}-audit")


@dataclass(frozen=True, slots=True)
class DemoTerminal:
    """The command line of the installation in ``home``, working in the auditor's folder."""

    home: Path
    reporter: DemoReporter

    def run(self, command: str, *, exit_code: int = 0, lines: int | None = None) -> str | None:
        """Show an ``axis`` command and the first lines of its output, which ``>`` can redirect.

        Return the output, or None after an unexpected exit code.
        """
        self.reporter.print_note(f"$ axis {command}")
        arguments, _, target = command.partition(" > ")
        home, folder = self.home.absolute(), get_audit_folder(self.home)
        folder.mkdir(exist_ok=True)
        # The caller's variables may name a real installation.
        variables = {name: text for name, text in os.environ.items() if name[:5] != "AXIS_"} | {
            "AXIS_CONFIG": str(home / "axis.toml"),
            "AXIS_HOME": str(home),
            "AXIS_LANG": self.reporter.lang,
            "PYTHONIOENCODING": "utf-8",
            "PYTHONPATH": os.pathsep.join(str(Path(path).absolute()) for path in sys.path),
        }
        argv = [sys.executable, "-m", "cli", *shlex.split(arguments)]
        done = subprocess.run(
            argv, cwd=folder, env=variables, capture_output=True, encoding="utf-8", check=False
        )
        if done.returncode != exit_code:
            self.reporter.echo(done.stdout + done.stderr)
            return None
        if target:
            (folder / target).write_text(done.stdout, encoding="utf-8")
        else:
            for line in done.stdout.splitlines()[:lines]:
                self.reporter.print_note(f"│ {line}".rstrip())
        return done.stdout


def show_status(terminal: DemoTerminal) -> None:
    """Ask for the status of the delivered report, and who must answer the directive's recall."""
    terminal.reporter.check(
        terminal.run(f"status {REPORT_CODE.sign}") is not None,
        localize("the answer confirms that the report has arrived"),
    )
    answer = terminal.run(f"stuck --requests --document {DIRECTIVE_CODE.sign}") or ""
    terminal.reporter.check(
        all(get_office_name(code) in answer for code in COMMUNES),
        localize("the answer names the three communes that still have to answer the recall"),
    )


def export_audit_file(terminal: DemoTerminal) -> None:
    """Export and verify the audit file, and extract its workbook and its verifier page."""
    is_verified = all(
        terminal.run(command, lines=lines) is not None
        for command, lines in (
            (f"audit export {AUDIT_FILE} --from 1h --why demo", None),
            ("ledger key > axis.vkey", 0),
            ("ledger export --output ledger.zip", 0),
            (f"audit verify {AUDIT_FILE} --key axis.vkey --with ledger.zip", 4),
        )
    )
    terminal.reporter.check(
        is_verified,
        localize("the audit file was verified with only the public key and a copy of the ledger"),
    )
    if is_verified:
        folder = get_audit_folder(terminal.home)
        with zipfile.ZipFile(folder / AUDIT_FILE) as audit_file:
            audit_file.extractall(folder, (WORKBOOK_FILE, VERIFIER_FILE))
