"""Assemble a Windows Python with the given libraries, on Linux.

Usage: runtime.py OUTPUT_FOLDER REQUIREMENT..., from the root of the source tree.
WHEELS is the cache of downloads.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
import tempfile
from importlib.metadata import distributions
from pathlib import Path
from urllib.request import urlopen
from zipfile import ZipFile

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

sys.path.insert(0, "deploy/debian")
from bundle import unpack_wheel

CACHE = Path(os.environ.get("WHEELS", "var/wheels"), "windows")
#: pip evaluates markers only for the machine on which it runs.
MARKERS = {
    "os_name": "nt",
    "sys_platform": "win32",
    "platform_system": "Windows",
    "platform_machine": "AMD64",
    "python_version": "3.11",
    "python_full_version": "3.11.16",
}
UNUSED = shutil.ignore_patterns(
    *("__pycache__", "test", "_test*", "*_test.pyd", "xxlimited*", "*tkinter*", "turtle*"),
    *("idlelib", "lib2to3", "distutils", "ensurepip", "pydoc_data", "*.ico"),
)


def add_python(output: Path) -> None:
    """Unpack the locked packages, with their licences in ``licences/NAME-VERSION``."""
    lines = Path("deploy/windows/python.lock").read_text().splitlines()
    for digest, url in (line.split() for line in lines if not line.startswith("#")):
        file = CACHE / url.rpartition("/")[2]
        if not file.exists() or hashlib.sha256(file.read_bytes()).hexdigest() != digest:
            with urlopen(url, timeout=300) as response:  # noqa: S310
                content = response.read()
            if hashlib.sha256(content).hexdigest() != digest:
                sys.exit(f"{url} does not have the digest in deploy/windows/python.lock")
            file.write_bytes(content)
        with tempfile.TemporaryDirectory() as name, ZipFile(file) as package:
            unpacked = Path(name)
            for part in (part for part in package.namelist() if part.endswith(".zst")):
                subprocess.run(
                    ["tar", "-xI", "zstd"], input=package.read(part), cwd=name, check=True
                )
            licences = output / "licences" / file.name.rpartition("-")[0]
            licences.mkdir(parents=True)
            for text in unpacked.glob("info/licenses/*"):
                if text.suffix not in (".RTF", ".DOCX"):
                    shutil.copy(text, licences)
            for pattern in ("python*.exe", "python*.dll", "Library/bin/*.dll"):
                for binary in unpacked.glob(pattern):
                    if not re.match(r"concrt|vcamp|vccorlib|msvcp140_", binary.name):
                        shutil.copy(binary, output)
            for folder in (unpacked / "DLLs", unpacked / "Lib"):
                if folder.exists():
                    shutil.copytree(folder, output / folder.name, ignore=UNUSED)
    # With this file, Python ignores the environment, the registry and the current folder.
    # It has no `import site`, which would add the user's packages.
    (output / "python311._pth").write_text("Lib\nDLLs\nLib\\site-packages\n")


def add_libraries(site: Path, wanted: list[Requirement]) -> None:
    """Unpack the pinned wheels of the requirements and of their dependencies."""
    pip = [sys.executable, "-m", "pip", "-q"]
    options = ["--no-deps", "-c", "constraints.txt", "-f", str(CACHE)]
    options += ["--only-binary", ":all:", "--platform", "win_amd64", "--python-version", "3.11"]
    seen: set[Requirement] = set()
    while wanted:
        seen.update(wanted)
        with tempfile.TemporaryDirectory() as folder:
            names = {f"{requirement.name}{requirement.specifier}" for requirement in wanted}
            subprocess.run([*pip, "download", "-d", folder, *options, *names], check=True)
            for wheel in Path(folder).iterdir():
                unpack_wheel(str(shutil.copy(wheel, CACHE)), site)
        installed = {canonicalize_name(d.name): d for d in distributions(path=[str(site)])}
        wanted = [
            needed
            for parent in wanted
            for needed in map(Requirement, installed[canonicalize_name(parent.name)].requires or ())
            for extra in ("", *parent.extras)
            if needed not in seen
            and (not needed.marker or needed.marker.evaluate(MARKERS | {"extra": extra}))
        ]


if __name__ == "__main__":
    CACHE.mkdir(parents=True, exist_ok=True)
    add_python(Path(sys.argv[1]))
    add_libraries(Path(sys.argv[1], "Lib/site-packages"), [Requirement(r) for r in sys.argv[2:]])
