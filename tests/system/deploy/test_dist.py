"""The files of a release are complete, pinned and usable without a network."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
from importlib.metadata import distribution, distributions
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import jsonschema_rs
import pytest
from packaging.utils import canonicalize_name
from playwright.sync_api import expect, sync_playwright

from axis import __version__
from tests.support.chromium import find_chromium, launch_chromium
from tests.support.paths import CHECKOUT

pytestmark = [pytest.mark.system, pytest.mark.timeout(1200)]
SITE = "usr/lib/axis/lib/python3/site-packages"


def run(*argv: str | Path, cwd: Path = CHECKOUT, **variables: str) -> str:
    """Return the output of a command that must succeed."""
    env = os.environ | {"PYTHON": sys.executable} | variables
    done = subprocess.run(argv, cwd=cwd, env=env, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A release with only the Python client."""
    folder = tmp_path_factory.mktemp("release") / "dist"
    run("deploy/dist/build", folder, "python", REVISION="7")
    return folder


@pytest.fixture(scope="module")
def package(release: Path) -> Path:
    (found,) = release.glob(f"axis_{__version__}-7_*.deb")
    return found


@pytest.fixture(scope="module")
def root(package: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The extracted package."""
    folder = tmp_path_factory.mktemp("root")
    run("dpkg-deb", "--extract", package, folder)
    return folder


@pytest.fixture(scope="module")
def manual(release: Path, tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("manual")
    with ZipFile(release / f"axis-manual-{__version__}.zip") as archive:
        archive.extractall(folder)
    return folder / f"axis-manual-{__version__}"


def test_axis_runs_through_a_link_and_ignores_the_callers_modules(root: Path, tmp_path: Path):
    (tmp_path / "click.py").write_text("raise SystemExit(9)")
    (tmp_path / "axis").symlink_to(root / "usr/lib/axis/bin/axis")
    said = run("./axis", "--version", cwd=tmp_path, PYTHONPATH=str(tmp_path), PYTHONHOME="/none")
    assert said.split()[-1] == __version__


def test_lintian_finds_no_error(package: Path):
    run("lintian", "--fail-on", "error", package)


def test_the_package_has_no_bytecode_and_no_path_of_the_build(package: Path, root: Path):
    assert not re.findall(r".*\.pyc$", run("dpkg-deb", "--contents", package), re.MULTILINE)
    files = [path for path in root.rglob("*") if path.is_file() and path.suffix != ".pyc"]
    for place in (f"{CHECKOUT}/deploy", sys.prefix + "/", "/tmp/tmp."):
        assert [path for path in files if place.encode() in path.read_bytes()] == []


def test_every_extension_module_exists_for_all_python_versions(root: Path):
    old, middle, new = (
        {str(path).replace(tag, "") for path in root.rglob(f"*.{tag}-*.so")}
        for tag in ("cpython-311", "cpython-312", "cpython-313")
    )
    assert old == middle == new != set()


@pytest.mark.parametrize(("python", "code"), [("3.10.6", 1), ("3.12.3", 0), ("3.14.0", 1)])
def test_dpkg_accepts_only_bundled_python_versions(package: Path, tmp_path: Path, python, code):
    needs = run("dpkg-deb", "--field", package, "Depends").strip()
    versions = {need.split()[0]: "1" for need in needs.split(",")}
    versions |= {"python3": python, "libc6": "2.39"}  # the C library of Ubuntu 24.04
    entry = "Package: {}\nStatus: install ok installed\nArchitecture: all\nMulti-Arch: foreign\n"
    entries = (f"{entry.format(name)}Version: {version}\n" for name, version in versions.items())
    (tmp_path / "status").write_text("\n".join(entries))
    words = ["dpkg-checkbuilddeps", f"--admindir={tmp_path}", "-d", needs, "/dev/null"]
    assert subprocess.run(words, check=False).returncode == code


def test_completion_bypasses_sudo(root: Path):
    scripts = list(root.glob("usr/share/*/*completions*/*axis*"))
    assert len(scripts) == 3
    for script in scripts:
        assert re.search(r"_AXIS_COMPLETE=.* /opt/axis/bin/axis\)", script.read_text())


def test_every_bundled_distribution_is_pinned_listed_and_licensed(release: Path, root: Path):
    lines = (CHECKOUT / "constraints.txt").read_text().splitlines()
    pairs = (line.split("==") for line in lines if not line.startswith("#"))
    pins = {(canonicalize_name(name), version) for name, version in pairs}
    wheels = distributions(path=[str(root / SITE)])
    bundled = {(canonicalize_name(w.name), w.version) for w in wheels if w.name != "axis"}
    assert bundled <= pins
    assert {"obstore", "opentelemetry-sdk", "python-pkcs11", "redis"} <= dict(bundled).keys()

    components = json.loads((release / "axis.cdx.json").read_text())["components"]
    listed = {(component["name"], component["version"]) for component in components}
    assert bundled <= listed
    assets = {"@picocss/pico", "chart.js", "font-roboto", "iframe-worker", "mkdocs-material"}
    assert dict(listed - bundled).keys() == assets

    licences = (release / "third-party-licences.txt").read_text("utf-8")
    _, *sections = re.split(r"^==== (\S+ \S+) ====$", licences, flags=re.MULTILINE)
    texts = dict(zip(sections[::2], sections[1::2], strict=True))
    for name, version in listed:
        assert len(re.sub(r"(?m)^Includes .*\n", "", texts[f"{name} {version}"])) > 400, name
    for library in root.glob(f"{SITE}/*.libs/*"):
        assert library.name in licences


@pytest.mark.parametrize("name", ["axis.cdx.json", "axis-agent.cdx.json"])
def test_the_bill_of_materials_follows_the_schema(release: Path, name: str):
    folder = Path(str(distribution("cyclonedx-python-lib").locate_file("cyclonedx/schema/_res")))

    def load_schema(uri: str) -> Any:
        return json.loads((folder / uri.rpartition("/")[2]).read_bytes())

    schema = load_schema("bom-1.6.SNAPSHOT.schema.json")
    validator = jsonschema_rs.validator_for(schema, retriever=load_schema)
    validator.validate(json.loads((release / name).read_bytes()))


def test_the_checksums_cover_every_file(release: Path):
    verified = run("sha256sum", "--check", "--strict", "SHA256SUMS", cwd=release, LC_ALL="C")
    names = {path.name for path in release.iterdir()} - {"SHA256SUMS"}
    assert set(verified.splitlines()) == {f"{name}: OK" for name in names}
    assert {f"{name}-{__version__}-py3-none-any.whl" for name in ("axis", "axis_client")} <= names


def test_the_package_contains_the_windows_installer(release: Path, root: Path):
    name = f"axis-agent-{__version__}-7.exe"
    assert (release / name).stat().st_size < 80_000_000
    assert (root / "usr/share/axis/windows" / name).read_bytes() == (release / name).read_bytes()


def test_a_failed_build_leaves_no_folder(tmp_path: Path):
    argv = ["deploy/dist/build", tmp_path / "dist", "python"]
    env = os.environ | {"PYTHON": sys.executable, "WHEELS": "/dev/null/wheels"}
    done = subprocess.run(argv, cwd=CHECKOUT, env=env, capture_output=True, check=False)
    assert done.returncode != 0
    assert list(tmp_path.iterdir()) == []


def test_the_manual_refers_to_no_remote_resource(manual: Path):
    remote = re.compile(r"""(\bsrc=|<link[^>]*href=|url\(|@import )["']?(https?:)?//|="mermaid""")
    files = [*manual.rglob("*.html"), *manual.rglob("*.css")]
    assert len(files) > 50
    assert [file for file in files if remote.search(file.read_text("utf-8"))] == []


def test_the_manual_can_be_searched_without_a_server(manual: Path):
    chromium = find_chromium()
    assert chromium
    requested: list[str] = []
    with sync_playwright() as playwright, launch_chromium(playwright, chromium) as browser:
        page = browser.new_page(offline=True)
        page.on("request", lambda request: requested.append(request.url))
        page.goto((manual / "index.html").as_uri())
        page.wait_for_url("**/readme.html")
        page.locator("input[name=query]").press_sequentially("checkpoint")
        expect(page.locator(".md-search-result__link").first).to_be_visible(timeout=120_000)
    assert [url for url in requested if not url.startswith(("file:", "data:"))] == []
