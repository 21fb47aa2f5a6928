"""Each client installs from its built package as its page says, and sends its first document."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile
from pathlib import Path

import pytest

from axis import __version__
from tests.support.client_programs import adapt_program, demand_php, run, write_practice_files
from tests.support.paths import CHECKOUT
from tests.support.running_axis import Running

pytestmark = [pytest.mark.system, pytest.mark.slow]

#: Each client's package, and a pattern for all files that it may contain beside its licence.
PACKAGES = {
    "python": (
        f"axis_client-{__version__}-py3-none-any.whl",
        (
            r"(adapters/client|axis_client|axis/(delivery|directory|envelope|formats|ledger|trust)|xsd)/.*(?<!\.pyc)"
            r"|(axis|axis_client-.*\.dist-info)/[^/]+|axis/locale/vi/LC_MESSAGES/axis\.mo"
        ),
    ),
    "java": (f"axis-client-{__version__}.jar", r"axis/client/.*\.class|META-INF/.*"),
    "javascript": (
        f"axis-client-{__version__}.tgz",
        r"package/(README\.md|package\.json|clients/javascript/\w+\.(js|d\.ts))",
    ),
    "php": (
        f"axis-client-php-{__version__}.tar",
        r"README\.md|composer\.json|clients/php/.*\.php",
    ),
    "dotnet": (
        f"Axis.Client.{__version__}.nupkg",
        r"README\.md|(lib/netstandard2\.0/)?Axis\.Client\.\w+|(_rels|package)/.*|\[.*\]\.xml",
    ),
}
MAVEN_PROJECT = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>example</groupId><artifactId>first</artifactId><version>1</version>
  <properties>
    <maven.compiler.source>8</maven.compiler.source>
    <maven.compiler.target>8</maven.compiler.target>
  </properties>
  <dependencies>{}</dependencies>
</project>"""


def build_package(client: str, folder: Path) -> Path:
    """Build a client's package, or skip the test if a program is missing."""
    status = ["git", "status", "--porcelain", "--ignored", "clients", "deploy"]
    before = run(status, CHECKOUT)
    done = subprocess.run(
        [CHECKOUT / "deploy/dist/clients.sh", "release files", client],
        cwd=folder,
        env=os.environ | {"PYTHON": sys.executable},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode == 3:
        pytest.skip(done.stderr.removeprefix(f"The {client} client "))
    assert done.returncode == 0, done.stderr
    assert run(status, CHECKOUT) == before
    return folder / "release files" / PACKAGES[client][0]


def read_archive(file: Path) -> dict[str, bytes]:
    if zipfile.is_zipfile(file):
        with zipfile.ZipFile(file) as zipped:
            return {name: zipped.read(name) for name in zipped.namelist() if name[-1] != "/"}
    with tarfile.open(file) as tar:
        return {each.name: data.read() for each in tar if (data := tar.extractfile(each))}


def check_contents(client: str, package: Path, title: str) -> None:
    """Check that a package has the licence, the client's page and nothing of the server."""
    files = read_archive(package)
    licences = {files.pop(name) for name in list(files) if Path(name).name == "LICENSE"}
    assert licences == {(CHECKOUT / "LICENSE").read_bytes()}
    assert [name for name in files if not re.fullmatch(PACKAGES[client][1], name)] == []
    page_name = "METADATA" if client == "python" else "README.md"
    (page,) = (data.decode() for name, data in files.items() if Path(name).name == page_name)
    assert title in page.splitlines()
    assert "](../" not in page


def find_blocks(page: str, heading: str) -> list[tuple[str, str]]:
    """Return the language and the text of each code block under a heading."""
    section = page.partition(f"\n## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```(\w+)\n(.*?)^```", section, re.MULTILINE | re.DOTALL)


def use_empty_caches(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    names = ("npm_config_cache", "PIP_CACHE_DIR", "COMPOSER_HOME", "COMPOSER_CACHE_DIR")
    for name in (*names, "NUGET_PACKAGES", "DOTNET_CLI_HOME", "GRADLE_USER_HOME"):
        (folder / name).mkdir(parents=True)
        monkeypatch.setenv(name, str(folder / name))
    monkeypatch.setenv("MAVEN_OPTS", f"-Dmaven.repo.local={folder / 'maven'}")
    monkeypatch.setenv("COMPOSER_NO_INTERACTION", "1")
    monkeypatch.setenv("DOTNET_CLI_TELEMETRY_OPTOUT", "1")
    monkeypatch.setenv("DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE", "true")
    monkeypatch.setenv("UseSharedCompilation", "false")  # no compiler outlives the test
    monkeypatch.setenv("MSBUILDDISABLENODEREUSE", "1")
    monkeypatch.delenv("PYTHONPATH", raising=False)


def compile_with_build_tools(project: Path, installation: dict[str, str]) -> None:
    """Compile the Java program with the page's declarations for Maven and, if present, Gradle."""
    (project / "src/main/java").mkdir(parents=True)
    shutil.copy(project / "FirstDocument.java", project / "src/main/java")
    (project / "pom.xml").write_text(MAVEN_PROJECT.format(installation["xml"]))
    run(["mvn", "--batch-mode", "--quiet", "compile"], project)
    assert (project / "target/classes/FirstDocument.class").exists()
    if shutil.which("gradle"):
        (project / "build.gradle").write_text(f"apply plugin: 'java'\n{installation['groovy']}")
        run(["gradle", "--offline", "--no-daemon", "compileJava"], project)
        assert (project / "build/classes/java/main/FirstDocument.class").exists()


@pytest.mark.parametrize("client", PACKAGES)
def test_the_first_example_runs_from_the_package_in_an_empty_folder(
    client: str, world: Running, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if client == "php":
        demand_php(tmp_path, "zip")
    page = (CHECKOUT / f"clients/{client}/README.md").read_text(encoding="utf-8")
    package = build_package(client, tmp_path)
    check_contents(client, package, title=page.splitlines()[0])

    project = tmp_path / "project"
    project.mkdir()
    shutil.copy(package, project)
    use_empty_caches(tmp_path / "caches", monkeypatch)
    installation = dict(find_blocks(page, "Install the client"))
    if client == "dotnet":
        (project / "nuget.config").write_text(installation["xml"])
    run(["sh", "-ec", installation["sh"]], project)

    files = write_practice_files(world, project)
    (_, program), (_, commands) = find_blocks(page, "Send your first document")
    (name,) = re.findall(r"Save this program as `(.*?)`", page)
    assert world.url in adapt_program(program, world.url)
    (project / name).write_text(adapt_program(program, world.url), encoding="utf-8")
    output = run(["sh", "-ec", commands], project)

    assert "1/VPCP-TTĐT accepted" in output
    assert "received 1/VPCP-TTĐT from Văn phòng Chính phủ signed by Nguyễn Văn A" in output
    (saved,) = files.glob("letters/*/*")
    assert saved.read_bytes() == (files / "letter.txt").read_bytes()
    with world.client("vpcp") as sender:
        assert [each.state for sent in sender.sent() for each in sent.recipients] == ["confirmed"]
    if client == "java":
        sources = read_archive(package.with_stem(f"{package.stem}-sources"))
        assert "axis/client/AxisClient.java" in sources
        compile_with_build_tools(project, installation)
