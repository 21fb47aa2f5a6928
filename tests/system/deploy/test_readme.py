"""The README's two commands pass on a minimal Debian that has only Python."""

from __future__ import annotations

import shutil
import subprocess

import pytest

from tests.system.deploy.debian_root import get_base_root
from tests.system.deploy.systemd_root import copy_source, run_online

SCRIPT = """
for program in sudo git cc erl; do if command -v $program; then exit 1; fi; done
if python3 -m ensurepip --version || test -e /usr/lib/postgresql; then exit 1; fi
useradd --create-home clerk
chown -R "$1" "$2"
cd "$2"
for command in demo test; do runuser -u "$1" -- ./run $command; done
"""


@pytest.mark.disk
@pytest.mark.timeout(3600)
@pytest.mark.parametrize("account", ["clerk", "root"])
def test_the_demo_and_the_tests_pass_on_a_bare_system(tmp_path, account):
    root, checkout = tmp_path / "root", "srv/trục liên thông"
    subprocess.run(["cp", "-a", get_base_root(packages=("python3",)), root], check=True)
    copy_source(root / checkout)
    run_online(root, [], SCRIPT, account, f"/{checkout}")
    assert (root / "usr/lib/rabbitmq").exists() == (account == "root")
    assert (root / checkout / "var/servers").exists() == (account != "root")
    assert not (root / "usr/sbin/policy-rc.d").exists()
    shutil.rmtree(root)
