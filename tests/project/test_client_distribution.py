"""The clients' packages are complete, and have the version of the axis."""

import re
import subprocess
import sys
import tomllib
from pathlib import Path

from axis import __version__
from tests.support.paths import CHECKOUT
from tests.support.project import committed

#: A client's version in a manifest, a file name, a command or a User-Agent header.
CLIENT_VERSION = re.compile(
    r'(?:"version": "|<Version>|axis-client</artifactId>\s*<version>'
    r"|(?i:axis[-_./]client)(?:-[a-z]+)?(?:[-./:]| --version ))(\d+\.\d+\.\d+)"
)

LIST_LOADED_FILES = """
import sys, adapters.client
for name, module in sys.modules.items():
    if name.partition(".")[0] in ("axis", "adapters"):
        print(module.__file__)
"""


def test_the_client_imports_only_modules_of_its_distribution():
    folder = CHECKOUT / "clients/python"
    project = tomllib.loads((folder / "pyproject.toml").read_text())
    sources = project["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
    included = {(folder / source).resolve() for source in sources}
    output = subprocess.check_output(
        [sys.executable, "-c", LIST_LOADED_FILES], cwd=CHECKOUT, text=True
    )
    loaded = [Path(line).resolve() for line in output.splitlines()]
    assert CHECKOUT.resolve() / "adapters/client/flows.py" in loaded
    assert [file for file in loaded if included.isdisjoint({file, *file.parents})] == []


def test_the_clients_and_their_guides_name_the_version_of_the_axis():
    found = {
        (file.relative_to(CHECKOUT).as_posix(), version)
        for file in committed("clients", "package.json", "docs/integrate/clients.md")
        for version in CLIENT_VERSION.findall(file.read_text(encoding="utf-8"))
    }
    manifests = {"package.json", "clients/java/pom.xml", "clients/dotnet/Axis.Client.csproj"}
    assert manifests <= {file for file, _ in found}
    assert {(file, version) for file, version in found if version != __version__} == set()


def test_the_build_stops_before_it_writes_anything_if_programs_are_missing(tmp_path):
    script = CHECKOUT / "deploy/dist/clients.sh"
    done = subprocess.run(
        ["/bin/sh", script, tmp_path / "packages"],
        env={"PATH": str(tmp_path)},
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 3
    for client in ("python", "java", "javascript", "php", "dotnet"):
        assert f" {client} " in done.stderr
    assert list(tmp_path.iterdir()) == []
