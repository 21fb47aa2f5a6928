"""An installation for the tests of the policy commands."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path

import pytest

import cli
from tests.support.installation import open_empty_database

COUNTRY = """code,name,level,parent_code
G22,Văn phòng Chính phủ,central,
H49,UBND tỉnh Quảng Ninh,provincial,
H49.1,Sở Nội vụ,provincial,H49
H49.12,UBND xã Ba Chẽ,commune,H49
H50,UBND tỉnh Quảng Trị,provincial,
H50.12,UBND xã Gio Linh,commune,H50
"""

Call = Callable[..., tuple[int, str, str]]

RULES = """[policy]
rules = ["deny new from level=commune to level=central because theo quy chế"]
"""


@pytest.fixture
def axis(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfdbinary: pytest.CaptureFixture[bytes]
) -> Call:
    monkeypatch.setenv("AXIS_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("LC_ALL", "C.UTF-8")
    monkeypatch.chdir(tmp_path)
    (tmp_path / "axis.toml").write_text(RULES, encoding="utf-8")
    (tmp_path / "offices.csv").write_text(COUNTRY, encoding="utf-8")
    open_empty_database(database(tmp_path)).dispose()

    def call(*words: object) -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "argv", ["axis", *map(str, words)])
        code = 0
        try:
            cli.main()
        except SystemExit as done:
            code = done.code if isinstance(done.code, int) else 1
        sys.stdout.flush()
        out, err = capfdbinary.readouterr()
        return code, out.decode(), err.decode()

    assert call("office", "import", "offices.csv")[0] == 0
    assert call("system", "add", "old-eoffice")[0] == 0
    return call


def database(folder: Path) -> str:
    return f"sqlite:///{folder / 'home' / 'axis.db'}"
