"""``clients/practice.sh`` adds a test system without harming the trial installation."""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path

import pytest
from click.testing import CliRunner

from axis.settings import Settings
from axis.trust.pki import KeyKind, init_authority, issue_certificate_files
from axis.workers.serve.prepare import prepare_installation, write_running_settings
from cli import axis
from tests.support.paths import CHECKOUT


def create_checkout(folder: Path) -> Path:
    """Create a checkout whose ``./run axis`` uses a new installation, and return its home."""
    home = folder / "var" / "axis"
    prepare_installation(Settings(home=str(home)))
    for name in ("clients", "var/log"):
        (folder / name).mkdir()
    shutil.copy(CHECKOUT / "clients" / "practice.sh", folder / "clients")
    # The script's commands work on the database, so no server has to run.
    write_running_settings(Settings(home=str(home)))
    (folder / "run").write_text(
        '#!/bin/sh\n[ "$1" = axis ] || exec echo "$AXIS_HOME"\n'
        f'shift\nexec {shlex.quote(sys.executable)} -m cli "$@"\n'
    )
    (folder / "run").chmod(0o755)
    return home


@pytest.mark.slow
@pytest.mark.system
def test_certificates_of_the_tutorial_stay_valid(tmp_path: Path):
    home, now = create_checkout(tmp_path), datetime.now(UTC)
    variables = {"AXIS_HOME": str(home), "PYTHONPATH": str(CHECKOUT)}
    init_authority(tmp_path / "trial-ca", now=now)
    for kind in ("anchors", "intermediates", "crls"):
        shutil.copytree(tmp_path / "trial-ca" / kind, home / "certs" / kind, dirs_exist_ok=True)
    earlier, _ = issue_certificate_files(
        tmp_path / "trial-ca", name="Xã", now=now, kind=KeyKind.P256
    )
    for words in (["cert", "register", str(earlier)], ["notary", "--once"]):
        assert CliRunner(env=variables).invoke(axis, words).exit_code == 0
    trusted = {file: file.read_bytes() for file in home.glob("certs/*/*")}

    subprocess.run(
        ["sh", "clients/practice.sh"], cwd=tmp_path, env=os.environ | variables, check=True
    )

    assert {file: file.read_bytes() for file in trusted} == trusted
    checked = CliRunner(env=variables).invoke(axis, ["cert", "check", "--json"])
    assert [json.loads(line)["path"] for line in checked.stdout.splitlines()] == ["valid"] * 3
