"""The clients' packages are complete, and have the version of the axis."""

import os
import re
import runpy
import shutil
import subprocess
import sys
import sysconfig
import tomllib

import pytest

from axis import __version__
from tests.support.paths import CHECKOUT
from tests.support.project import committed

#: A client's version in a manifest, a file name, a command or a User-Agent header.
CLIENT_VERSION = re.compile(
    r'(?:"version": "|<Version>|axis-client</artifactId>\s*<version>'
    r"|(?i:axis[-_./]client)(?:-[a-z]+)?(?:[-./:]| --version ))(\d+\.\d+\.\d+)"
)

BOTH_NAMES = """
import importlib, pickle, sys, warnings
importlib.import_module(sys.argv[1])
import adapters.client, axis_client
assert adapters.client is axis_client
for name in ("errors", "state", "trust", "values"):
    module = importlib.import_module(f"axis_client.{name}")
    assert module is importlib.import_module(f"adapters.client.{name}")
    assert module is getattr(axis_client, name)
assert pickle.loads(b"cadapters.client.values\\nDelivery\\n.") is axis_client.Delivery
warnings.simplefilter("ignore")
assert importlib.import_module("adapters.client.memory") is axis_client.state
from adapters.client.state import FolderMemory
assert FolderMemory is axis_client.state.FolderStateStore
"""
OWN_ADAPTERS = """
from axis_client import Client
from axis.errors import AxisError, load_error_catalogue
try:
    Client("http://truc.example.vn")
except AxisError as error:
    print(error.code in load_error_catalogue())
import {module} as own
print(own.OWNER, type(own.__loader__).__name__)
"""


@pytest.fixture(scope="module")
def client_site(tmp_path_factory):
    """The files of the client's wheel, as its build collects them."""
    site, folder = tmp_path_factory.mktemp("site"), CHECKOUT / "clients/python"
    project = tomllib.loads((folder / "pyproject.toml").read_text())
    runpy.run_path(str(folder / "aliases.py"))["write_client_packages"](site)
    sources = project["tool"]["hatch"]["build"]["targets"]["wheel"]["force-include"]
    for source, target in sources.items():
        (site / target).parent.mkdir(parents=True, exist_ok=True)
        (site / target).symlink_to((folder / source).resolve())
    return site


def run_program(code, folders, *arguments):
    """Run a program with these folders and the libraries, but without the installed axis."""
    path = os.pathsep.join(map(str, [*folders, sysconfig.get_path("purelib")]))
    argv = [sys.executable, "-S", "-P", "-W", "error", "-c", code, *arguments]
    return subprocess.check_output(argv, env={"PYTHONPATH": path}, text=True).split()


@pytest.mark.parametrize("first", ["axis_client.errors", "adapters.client.errors"])
@pytest.mark.parametrize("is_wheel", [False, True])
def test_both_names_of_the_client_give_the_same_objects(client_site, is_wheel, first):
    assert run_program(BOTH_NAMES, [client_site if is_wheel else CHECKOUT], first) == []


@pytest.mark.parametrize(
    ("module", "files"),
    [
        ("adapters", ["adapters.py"]),
        ("adapters.client", ["adapters/__init__.py", "adapters/client.py"]),
        ("adapters.mail", ["adapters/mail.py"]),
    ],
)
def test_the_client_works_beside_a_vendors_own_adapters(client_site, tmp_path, module, files):
    for name in files:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text("OWNER = 'vendor'")
    output = run_program(OWN_ADAPTERS.format(module=module), [client_site, tmp_path])
    assert output == ["True", "vendor", "SourceFileLoader"]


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


@pytest.mark.system
def test_the_build_leaves_out_and_names_the_clients_whose_programs_are_missing(tmp_path):
    for program in ("cp", "dirname", "grep", "ls", "mkdir", "mktemp", "rm", "sed"):
        (tmp_path / program).symlink_to(shutil.which(program))
    packages = tmp_path / "packages"

    def build(*clients):
        argv = [CHECKOUT / "deploy/dist/clients.sh", packages, *clients]
        env = os.environ | {"PATH": str(tmp_path), "PYTHON": sys.executable}
        return subprocess.run(argv, env=env, capture_output=True, text=True, check=False)

    assert build("python", "dotnet").returncode == 3
    assert not packages.exists()
    done = build()
    assert done.returncode == 0, done.stderr
    assert [file.suffix for file in packages.iterdir()] == [".whl"]
    omitted = re.findall(r"(?m)^Left out: The (\w+)", done.stderr)
    assert omitted == ["java", "javascript", "php", "dotnet"]
