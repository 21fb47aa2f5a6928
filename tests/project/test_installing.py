"""Instructions install the project from a path, a wheel or a Git URL, and never by its name.

The project does not control its names in the public registries. On PyPI, ``axis`` is an unrelated
program.
"""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT
from tests.support.project import committed

#: A package name of the project that is not part of a path and is not followed by ``@ URL``.
_NAME = r"""["']?(?i:axis(?:[-_./]client)?)(?![\w/\\-]|\.\w|(?:\[[\w,]+\])? ?@ ?(?:git\+|file:))"""
_INSTALLERS = (
    r"pip[3x]?(?:\.exe)? (?:install|download|wheel|run)",
    r"uv(?:x| add| tool install)",
    r"poetry add",
    r"np(?:x|m (?:install|add|i))",
    r"yarn add",
    r"composer require",
    r"dotnet (?:add (?:\S+ )?package|package add)",
    r"Install-Package",
)
#: Arguments end with the line, the code span or the shell command.
_ARGUMENTS = r"(?:(?:[ \t]|\\\n)+[^\s`;&|]+)*?"
_BY_NAME = (
    *(rf"{installer}{_ARGUMENTS}(?:\s|\\\n)+{_NAME}" for installer in _INSTALLERS),
    r"axis\[[a-z0-9,]+\](?! ?@)",
    r"<dependency>\s*<groupId>axis</groupId>",
    r"implementation\W+axis:",
    r'<PackageReference Include="Axis\.',
)
#: Composer, Maven and NuGet always need the name, so the source must be declared before it.
_WITH_SOURCE = re.compile(
    r"composer config repositories\.axis (?:vcs|path|artifact) \S+\ncomposer require \S+"
    r"|<module>\S*clients/java</module>[^`]*?</dependency>"
    r"|install-file -Dfile=\S+\n```\s+```xml[^`]*?</dependency>"
    r'|<package pattern="Axis\.Client" />[^#]*?dotnet add package \S+'
)


def _find_installs_by_name(text: str) -> list[str]:
    text = _WITH_SOURCE.sub("", text)
    return [command for pattern in _BY_NAME for command in re.findall(pattern, text)]


def test_no_file_installs_the_project_by_its_name():
    found = [
        f"{path.relative_to(CHECKOUT)}: {command}"
        for path in committed()
        if path != Path(__file__).resolve()
        for command in _find_installs_by_name(path.read_text("utf-8", errors="replace"))
    ]
    assert found == []


@pytest.mark.parametrize(
    "text",
    [
        "run `pip install axis`, and enroll",
        "Run pip install axis.",
        "chạy lệnh `pip install\naxis`",
        "python -m pip install -U -c constraints.txt \\\n  axis==0.1",
        "pip install 'axis[s3]'",
        "make sure that axis[pkcs11] is installed",
        "pip install -f wheels axis-client",
        "pipx install axis",
        "npm i --save axis-client@0.1",
        "composer require axis/client:dev-main",
        "dotnet add package Axis.Client",
        "<dependency>\n  <groupId>axis</groupId>",
        'implementation("axis:axis-client:0.1.0")',
    ],
)
def test_an_install_by_name_is_detected(text: str):
    assert _find_installs_by_name(text)


@pytest.mark.parametrize(
    "text",
    [
        "/opt/axis/bin/pip install -c constraints.txt '.[s3]' && axis doctor",
        "pip install axis/clients/python",
        "pip install axis-0.1.0-py3-none-any.whl",
        'pip install "axis-client @ git+https://git.example.vn/axis.git"',
        'pip install "axis[s3] @ git+https://git.example.vn/axis.git"',
        "npm install --install-links ../axis",
        (
            "composer config repositories.axis vcs https://git.example.vn/axis.git\n"
            "composer require axis/client:dev-main"
        ),
        "composer config repositories.axis artifact packages\ncomposer require axis/client:1.3.0",
        '<package pattern="Axis.Client" />\n```\n```sh\ndotnet add package Axis.Client',
    ],
)
def test_an_install_from_a_path_or_url_is_allowed(text: str):
    assert _find_installs_by_name(text) == []
