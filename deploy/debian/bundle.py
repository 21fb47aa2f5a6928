"""Unpack the wheels of all supported Python versions into one folder, and check the result.

Usage: bundle.py SITE_PACKAGES EXTRAS WHEEL...
"""

import sys
from functools import cache
from importlib.metadata import distributions
from pathlib import Path
from zipfile import ZipFile

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name


def unpack_wheel(wheel: str, site: Path) -> None:
    """Add a wheel's libraries to ``site``. Exit if they conflict with those of another wheel."""
    with ZipFile(wheel) as archive:
        for name in archive.namelist():
            is_unused = name.endswith(("/", ".pyc", ".c"))  # Cython's output differs by version
            if is_unused or ".data/data/" in name or ".data/scripts/" in name:
                continue
            path, content = site / name, archive.read(name)
            if path.exists() and path.read_bytes() != content:
                if name.endswith(".dist-info/RECORD"):
                    content += path.read_bytes()
                elif not (name.endswith(".dist-info/WHEEL") or ".dist-info/sboms/" in name):
                    sys.exit(f"{wheel} and another wheel contain different versions of {name}")
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)


@cache
def check_requirements(site: Path, wanted: Requirement, python: str) -> None:
    """Exit if a dependency is missing. pip evaluates markers only for its own Python version."""
    found = next(iter(distributions(name=canonicalize_name(wanted.name), path=[str(site)])), None)
    if found is None or not wanted.specifier.contains(found.version, prereleases=True):
        sys.exit(f"Python {python} needs {wanted}; add it to the downloads in deploy/debian/build")
    versions = {"python_version": python.rpartition(".")[0], "python_full_version": python}
    for needed in map(Requirement, found.requires or ()):
        cases = [versions | {"extra": extra} for extra in ("", *wanted.extras)]
        if not needed.marker or any(map(needed.marker.evaluate, cases)):
            check_requirements(site, needed, python)


if __name__ == "__main__":
    for file in sys.argv[3:]:
        unpack_wheel(file, Path(sys.argv[1]))
    server = Requirement("axis")
    server.extras = set(sys.argv[2].split(","))
    for version in ("3.11.2", "3.12.3", "3.13.5"):
        check_requirements(Path(sys.argv[1]), server, version)
