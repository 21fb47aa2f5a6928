"""The page for vendors names calls that exist: in the programs that the tests run, and in HTTP."""

from __future__ import annotations

import configparser
import re
import tomllib

from adapters.rest.app import build_operation_table
from tests.support.paths import CHECKOUT

FOLDER = CHECKOUT / "docs/reference"


def _rows(page: str, header: str) -> list[list[str]]:
    """Return the rows of the table that begins with a header, the header first."""
    text = (FOLDER / page).read_text(encoding="utf-8")
    table = text[text.index(f"\n{header}") :].strip().partition("\n\n")[0]
    rows = [[cell.strip() for cell in line[1:-1].split(" | ")] for line in table.splitlines()]
    return rows[:1] + rows[2:]


def test_every_call_of_the_table_is_in_a_program_that_the_tests_run() -> None:
    (_, *languages, _), *rows = _rows("clients.md", "| Task |")
    assert len(rows) == 12
    for column, language in enumerate(languages, 1):
        folder = language.lower().replace(".net", "dotnet")
        page = (CHECKOUT / f"clients/{folder}/README.md").read_text(encoding="utf-8")
        programs = "\n".join(re.findall(r"```\w+\n(.*?)```", page, re.DOTALL))
        for row in rows:
            pieces = row[column].strip("`").split("…")
            assert re.search(".*".join(map(re.escape, pieces)), programs), (language, row[0])


def test_the_http_calls_beside_others_exist() -> None:
    known = {
        (operation.method, _any(f"/v1{operation.path}")) for operation in build_operation_table()
    }
    for page, header in (("clients.md", "| Task |"), ("vxp.md", "| Operation |")):
        _, *rows = _rows(page, header)
        calls = re.findall(r"`([A-Z]+) (/v1[^`?]*)", "\n".join(row[-1] for row in rows))
        assert len(calls) >= 10
        assert [call for call in calls if (call[0], _any(call[1])) not in known] == []


def test_the_python_client_asks_for_the_same_versions_as_the_axis() -> None:
    package = tomllib.loads((CHECKOUT / "clients/python/pyproject.toml").read_text())["project"]
    setup = configparser.ConfigParser()
    setup.read(CHECKOUT / "setup.cfg")
    assert set(package["dependencies"]) <= set(setup["options"]["install_requires"].split("\n"))


def _any(path: str) -> str:
    """Return a path whose parameters have no names."""
    return re.sub(r"\{\w+\}", "{}", path)
