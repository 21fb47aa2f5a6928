"""A command line that any account can use, and an installation with roles."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest
import sqlalchemy as sa
from click.testing import CliRunner, Result

from axis.errors import AxisError
from axis.store.administrators import AdminAction, select_admin_actions
from axis.store.engine import transaction
from axis.store.ledger import count_inbox_entries
from cli import axis


class CommandLine:
    """Runs commands on one database as any account."""

    def __init__(self, home: Path, engine: sa.Engine, patch: pytest.MonkeyPatch) -> None:
        self.home = home
        self.engine = engine
        self._patch = patch
        url = engine.url.render_as_string(hide_password=False)
        self.env = {"AXIS_HOME": str(home), "AXIS_DATABASE_URL": url, "LANG": "C"}

    def __call__(self, who: str, *words: str, typed: str | None = None) -> Result:
        # The account comes from the operating system, and a test cannot log in as somebody else.
        for module in ("axis.services.accounts.os_account", "axis.services.audit.access"):
            self._patch.setattr(f"{module}.get_os_account", lambda: who)
        return CliRunner().invoke(axis, words, env=self.env, input=typed)

    def done(self, who: str, *words: str) -> list[dict[str, Any]]:
        result = self(who, *words, "--json")
        assert result.exit_code == 0, (result.output, result.exception)
        return [json.loads(line) for line in result.stdout.splitlines()]

    def refusal(self, who: str, *words: str) -> AxisError:
        error = self(who, *words).exception
        assert isinstance(error, AxisError), error
        return error

    def acts(self) -> list[AdminAction]:
        with transaction(self.engine) as connection:
            return list(select_admin_actions(connection))

    def entries(self) -> int:
        with transaction(self.engine) as connection:
            return count_inbox_entries(connection)


@pytest.fixture
def command_line(tmp_path: Path, engine: sa.Engine, monkeypatch: pytest.MonkeyPatch) -> CommandLine:
    return CommandLine(tmp_path, engine, monkeypatch)


@pytest.fixture
def with_roles(command_line: CommandLine) -> CommandLine:
    """An axis with roles: Hoa has all, Lan is operator, Nam is registrar and administrator."""
    command_line.done("root", "admin", "add", "hoa", "--all")
    command_line.done("hoa", "admin", "add", "lan", "--role", "operator")
    command_line.done(
        "hoa", "admin", "add", "nam", "--role", "registrar", "--role", "administrator"
    )
    return command_line
