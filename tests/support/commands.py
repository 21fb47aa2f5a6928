"""Run commands on an installation of the tests."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import msgspec
from click.testing import CliRunner

from axis.commands.support.session import CommandSession
from tests.support.installation import Installation
from tests.support.paths import CHECKOUT


def axis_command(axis: Installation, *words: str) -> subprocess.CompletedProcess[str]:
    config = Path(axis.settings.home) / "axis.toml"
    config.write_bytes(msgspec.toml.encode(axis.settings))
    environment = {k: v for k, v in os.environ.items() if not k.startswith("AXIS_")}
    return subprocess.run(
        [sys.executable, "cli.py", "--config", str(config), "--lang", "vi", *words],
        cwd=CHECKOUT,
        env=environment,
        capture_output=True,
        text=True,
        check=False,
        timeout=120,
    )


def call(axis: Installation, *words: str):
    from pathlib import Path

    import msgspec

    from cli import axis as command

    config = Path(axis.settings.home) / "axis.toml"
    config.write_bytes(msgspec.toml.encode(axis.settings))
    assert CommandSession
    return CliRunner().invoke(command, ["--lang", "en", "--config", str(config), *words])
