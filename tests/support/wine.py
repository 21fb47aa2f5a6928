"""A private Windows machine, emulated by Wine."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

#: The diacritics and the spaces become part of the user's profile and temporary folder.
USER = "Nguyễn Thị Thư"


@dataclass
class Wine:
    prefix: Path
    variables: dict[str, str] = field(default_factory=dict)

    @property
    def drive(self) -> Path:
        return self.prefix / "drive_c"

    @property
    def env(self) -> dict[str, str]:
        return {
            "PATH": os.environ["PATH"],
            "HOME": str(self.prefix),
            "USER": USER,
            "LANG": "C.UTF-8",
            "WINEPREFIX": str(self.prefix),
            "WINEARCH": "win64",
            "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": "mscoree,mshtml,winemenubuilder.exe,winedbg.exe=",
        } | self.variables

    def run(self, *argv, check=True, timeout=600, **variables) -> subprocess.CompletedProcess[str]:
        """Run a Windows program, and return its exit code and output."""
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        argv = ("timeout", "-k", "5", str(timeout), "wine", *argv)
        with subprocess.Popen(argv, env=self.env | variables, **streams) as process:
            process.stdin.close()
            # A program that it starts may keep the pipe open, so the end of the pipe is no signal.
            os.set_blocking(process.stdout.fileno(), False)
            output, has_ended = b"", False
            while not has_ended:
                with suppress(subprocess.TimeoutExpired):
                    has_ended = process.wait(0.05) is not None
                output += process.stdout.read() or b""
        said = output.decode("utf-8", "replace")
        assert process.returncode == 0 or not check, f"exit code {process.returncode}\n{said}"
        return subprocess.CompletedProcess(argv, process.returncode, said)

    def boot(self) -> None:
        """Start the machine and its services, and keep it running between programs."""
        subprocess.run(["wineserver", "--persistent"], env=self.env, check=True)
        self.run("wineboot")

    def switch_off(self) -> None:
        """End all programs without warning."""
        subprocess.run(["wineserver", "--kill"], env=self.env, check=False)
        subprocess.run(["wineserver", "--wait"], env=self.env, check=True, timeout=60)


def to_windows_path(path: Path) -> str:
    """Return the name of a file of the host inside Wine."""
    return "Z:" + str(path).replace("/", "\\")


@contextmanager
def start_wine(prefix: Path, **variables: str) -> Iterator[Wine]:
    """Run a new 64-bit Windows 10 machine."""
    prefix.mkdir(parents=True)
    wine = Wine(prefix, variables)
    try:
        wine.boot()
        wine.run("winecfg", "-v", "win10")
        # Every Windows 10 has this library, which cryptography needs, but Wine 8 lacks it.
        library = wine.drive / "windows/system32/bcryptprimitives.dll"
        if not library.exists():
            exports = prefix / "exports.def"
            exports.write_text("EXPORTS\nProcessPrng = advapi32.SystemFunction036\n")
            link = ["x86_64-w64-mingw32-ld", "--dll", "-e", "0", "-o", library, exports]
            subprocess.run(link, check=True)
        yield wine
    finally:
        wine.switch_off()
