"""The caller's name under sudo, and the owner of the files. These tests create no accounts."""

from __future__ import annotations

import os
import pwd
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT

SERVICE, CALLER = pwd.getpwnam("nobody"), pwd.getpwnam("daemon")
PERSON = 54321  #: an account with a login shell, which only the test's process knows
IDENTIFY = f"""
import os, pwd, sys
from axis.services.accounts.os_account import assume_service_account, get_os_account
person, find = pwd.struct_passwd(("lan", "", {PERSON}, 1, "", "/", "/bin/sh")), pwd.getpwuid
pwd.getpwuid = lambda uid: person if uid == {PERSON} else find(uid)
os.setuid(int(sys.argv[1]))
assume_service_account(sys.argv[2])
print(get_os_account(), os.getuid())
"""


@pytest.fixture
def home() -> Iterator[Path]:
    with tempfile.TemporaryDirectory() as folder:
        os.chown(folder, SERVICE.pw_uid, SERVICE.pw_gid)
        yield Path(folder)


@pytest.mark.parametrize(
    ("uid", "owner", "sudo_uid", "expected"),
    [
        (SERVICE.pw_uid, SERVICE.pw_uid, CALLER.pw_uid, f"daemon {SERVICE.pw_uid}"),
        (SERVICE.pw_uid, SERVICE.pw_uid, None, f"nobody {SERVICE.pw_uid}"),
        (SERVICE.pw_uid, SERVICE.pw_uid, "x", f"nobody {SERVICE.pw_uid}"),
        (SERVICE.pw_uid, SERVICE.pw_uid, 54322, f"hoa {SERVICE.pw_uid}"),  # in a container
        (0, SERVICE.pw_uid, CALLER.pw_uid, f"daemon {SERVICE.pw_uid}"),
        (0, SERVICE.pw_uid, None, f"root {SERVICE.pw_uid}"),
        (0, 54323, None, "root 54323"),
        (0, 0, None, "root 0"),
        (CALLER.pw_uid, SERVICE.pw_uid, 0, f"daemon {CALLER.pw_uid}"),
        (PERSON, SERVICE.pw_uid, 0, f"lan {PERSON}"),
        (PERSON, PERSON, 0, f"lan {PERSON}"),
    ],
)
@pytest.mark.root
def test_only_root_and_the_service_can_name_a_caller(home, uid, owner, sudo_uid, expected):
    os.chown(home, owner, -1)
    variables = {"SUDO_USER": "hoa"} | ({} if sudo_uid is None else {"SUDO_UID": str(sudo_uid)})
    words = [sys.executable, "-c", IDENTIFY, str(uid), home]
    assert subprocess.check_output(words, env=variables, text=True).strip() == expected


@pytest.fixture
def run_as_root(home, readable_program):
    """Run the program as root. It continues as the service, which must be able to read it."""

    def run(*words, cwd=home, **variables):
        return subprocess.run(
            [sys.executable, "-m", "cli", *words],
            env={"AXIS_HOME": str(home), "PYTHONPATH": readable_program, **variables},
            cwd=cwd,
            capture_output=True,
            text=True,
            check=False,
        )

    return run


@pytest.mark.root
def test_the_files_that_root_creates_belong_to_the_service(home, run_as_root, tmp_path):
    assert run_as_root("db", "upgrade").returncode == run_as_root("notary", "init").returncode == 0
    assert (home / "notary.key").exists()
    assert {path.stat().st_uid for path in home.rglob("*")} == {SERVICE.pw_uid}
    tmp_path.chmod(0o700)
    refused = run_as_root("office", "export", "offices.csv", cwd=tmp_path)
    assert (refused.returncode, "/srv/axis" in refused.stderr) == (1, True)


@pytest.mark.slow
@pytest.mark.root
def test_a_departed_person_cannot_use_the_files_of_the_service(home, run_as_root, readable_program):
    for words in ("db upgrade", "admin add root --all", "admin add daemon --all"):
        assert run_as_root(*words.split()).returncode == 0

    def create_authority(folder):
        program = f"import os; os.setuid({SERVICE.pw_uid}); import cli; cli.main()"
        words = [sys.executable, "-c", program, "cert", "init-ca", folder]
        variables = {"AXIS_HOME": str(home), "SUDO_UID": str(CALLER.pw_uid)}
        variables["PYTHONPATH"] = readable_program
        subprocess.run(words, cwd=home, env=variables, check=False)
        return (home / folder).exists()

    assert create_authority("before")
    assert run_as_root("admin", "remove", "daemon", "--yes").returncode == 0
    assert not create_authority("after")


@pytest.mark.skipif(not shutil.which("sudo"), reason="sudo is not installed")
@pytest.mark.parametrize(("variables", "caller"), [({}, "0"), ({"SUDO_UID": "1"}, "1")])
@pytest.mark.root
def test_the_wrapper_keeps_the_caller_of_an_outer_sudo(variables, caller):
    wrapper = (CHECKOUT / "deploy" / "systemd" / "axis.sh").read_text()
    wrapper = wrapper.replace("/opt/axis/bin/axis", "printenv").replace("-u axis", "-u nobody")
    words = ["sh", "-c", wrapper, "axis", "USER", "SUDO_UID"]
    printed = subprocess.check_output(words, env={"PATH": os.defpath, **variables}, text=True)
    assert printed.split() == ["nobody", caller]


@pytest.mark.parametrize("command", ["backup", "restore"])
@pytest.mark.root
def test_the_wrapper_lets_root_stay_root_for_backups(command):
    wrapper = (CHECKOUT / "deploy" / "systemd" / "axis.sh").read_text()
    wrapper = wrapper.replace("/opt/axis/bin/axis", "sh -c 'id -u'")
    assert subprocess.check_output(["sh", "-c", wrapper, "axis", command], text=True) == "0\n"


@pytest.mark.skipif(not shutil.which("visudo"), reason="sudo is not installed")
def test_the_sudoers_rule_is_valid():
    rule = CHECKOUT / "deploy" / "systemd" / "axis.sudoers"
    assert subprocess.run(["visudo", "-cqf", rule], check=False).returncode == 0


@pytest.mark.parametrize(
    ("variables", "caller"), [({}, "root"), ({"SUDO_USER": "daemon"}, "daemon")]
)
@pytest.mark.root
def test_the_container_script_passes_the_caller_and_the_arguments(variables, caller, tmp_path):
    (program := tmp_path / "axis").write_text('#!/bin/sh\necho "$SUDO_UID:$SUDO_USER:$2"\n')
    program.chmod(0o755)
    env = {"PATH": os.defpath, "EXEC": f"env -i PATH={tmp_path}:{os.defpath}", **variables}
    words = [CHECKOUT / "deploy/container.sh", "--why", "a * b"]
    printed = subprocess.check_output(words, env=env, text=True)
    assert printed == f"{pwd.getpwnam(caller).pw_uid}:{caller}:a * b\n"
