"""Whatever the service writes, root's commands neither change nor reveal root's files."""

from __future__ import annotations

import json
import os
import pwd
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import quote

import pytest

from axis.errors import AxisError
from axis.operations.doctor.runner import run_checks
from axis.operations.setup.backups import build_connection_file, build_override
from axis.privileges import act_as
from axis.settings import load_settings
from axis.trust.token_access import reset_library
from axis.workers.serve.prepare import prepare_installation
from tests.support.backup_site import Site

SERVICE = pwd.getpwnam("nobody")
SECRET = "only_root_knows"


@pytest.fixture
def site(sqlite_template: Path, readable_program: str) -> Iterator[Site]:
    """An installation with a backup, whose settings belong to the service."""
    with tempfile.TemporaryDirectory() as name:
        Path(name).chmod(0o755)
        made = Site(Path(name), "sqlite:///axis.db")
        made.owner = "nobody"
        shutil.copy(sqlite_template, made.home / "axis.db")
        prepare_installation(made.settings)
        made.work()
        shutil.chown(made.config, "nobody")
        (made.root / "private/files").mkdir(parents=True)
        for file in ("note", "9Z", "files/9Z"):
            (made.root / "private" / file).touch(0o600)
            (made.root / "private" / file).write_text(json.dumps({SECRET: 1}))
        assert made.run("backup") == "ok"
        yield made
    load_settings()  # a drill's isolation ends with other settings


def shell(site: Site, script: str) -> str:
    return subprocess.check_output(["sh", "-ec", script], cwd=site.root, text=True)


@contextmanager
def watch_root(site: Site, capsys: pytest.CaptureFixture[str]) -> Iterator[None]:
    listing = "find private -printf '%p %U %m %s %T@\\n'; ls -I axis.toml etc"
    before = shell(site, listing)
    yield
    assert shell(site, listing) == before
    assert SECRET not in "".join(capsys.readouterr())
    found = subprocess.run(
        ["grep", "-rlsD", "skip", SECRET, site.root],
        user="nobody",
        group=SERVICE.pw_gid,
        extra_groups=[],
        capture_output=True,
        check=False,
    )
    assert not found.stdout


def edit(path: Path, old: object, new: object) -> None:
    assert str(old) in path.read_text()
    path.write_text(path.read_text().replace(str(old), str(new)))


@pytest.mark.parametrize("step", [32, pytest.param(1, marks=pytest.mark.slow)])
@pytest.mark.parametrize(
    "trap", ["ln -s $PWD/private", "ln -s $PWD/private/note", "ln private/note", "mkfifo"]
)
@pytest.mark.root
def test_no_link_or_pipe_leads_to_the_files_of_root(site, capsys, trap, step):
    paths = ["home/drill.json", "home/axis.db.restoring", "home/.backup-database-failure"]
    paths += sorted(shell(site, "find home backup/*/ -mindepth 1 -maxdepth 2").split())
    shell(site, "mkdir -m 700 saved; cp -a home backup saved")
    for path in paths[::step]:
        shell(site, f"rm -rf home backup drill; cp -a saved/* .; rm -rf {path}; {trap} {path}")
        shell(site, f"find {path} ! -type f -exec chown -h nobody {{}} +")
        with watch_root(site, capsys):
            site.environment["AXIS_HOME"] = str(site.root / "drill")
            site.run("restore", site.backup, "--yes", "--drill")
            site.environment["AXIS_HOME"] = None
            for words in (["backup", "repair"], ["backup"], ["restore", site.backup, "--yes"]):
                site.run(*words)


@pytest.mark.parametrize("is_lost", [False, True])
@pytest.mark.parametrize("target", ["private", "private/new", "home/link", "home/../private"])
@pytest.mark.root
def test_no_path_in_the_settings_directs_root(site, capsys, target, is_lost):
    shell(site, "ln -s $PWD/private home/link; chown -h nobody home/link")
    file = max(site.backup.glob("files/config/*")) if is_lost else site.config
    text, path = file.read_text(), site.root / target
    for old, new in ((site.home, path), (site.backup, path), ("axis.db", path / "note")):
        if is_lost:
            site.config.unlink(missing_ok=True)
        file.write_text(text.replace(str(old), str(new)))
        with watch_root(site, capsys):
            site.run("restore", site.backup, "--yes")
            site.run("backup")


@pytest.mark.root
def test_a_saved_version_replaces_only_older_settings_of_root(site):
    shutil.chown(site.config, "root")
    assert site.run("backup") == "ok"
    shell(site, "cp etc/axis.toml earlier; echo '# x' >> etc/axis.toml")
    assert site.run("backup") == "ok"
    shell(site, "rm home/salt.key; cp earlier etc/axis.toml")
    assert site.run("restore", site.backup, "--yes") == "backup.unconfirmed"
    os.utime(site.config, (0, 0))  # a spare machine has really kept an earlier file
    assert site.run("restore", site.backup, "--yes") == "ok"


@pytest.mark.root
def test_no_manifest_names_a_target_or_an_account(site, capsys):
    file = site.backup / "files/manifest.json"
    manifest = json.loads(file.read_text())
    shell(site, "rm -r home etc/* backup/installation.json")
    for change in ({"owner": "root"}, {"owner": "daemon"}, {"config": f"{site.root}/private/x"}):
        file.write_text(json.dumps(manifest | change))
        site.environment["AXIS_HOME"] = str(site.home)
        code = site.run("restore", site.backup, "--yes", has_config="owner" in change)
        assert code == "backup.unconfirmed"
    for name in (f"root{site.root}/etc/wal.env", f"root{site.root}/private/a.key"):
        shell(site, f"cd backup/files; mkdir -p {name}; echo x > {name}/1Z; chown -R nobody .")
        file.write_text(json.dumps(manifest | {"names": [name], "config": name[4:]}))
        with watch_root(site, capsys):
            assert site.run("restore", site.backup, "--yes") == "backup.file-error"


@pytest.mark.parametrize(
    "url",
    [
        "postgres@localhost/a",
        "axis@127.0.0.1:1/a",
        "axis@/a?sslkey=/a.so:b",
        *("axis@/a?sslcrl%3D$(id)x=1", "axis:a%0Ab@/a", "axis@/a;b"),
    ],
)
@pytest.mark.root
def test_the_service_chooses_no_database_for_the_account_of_postgresql(site, url):
    if not shell(site, "getent passwd postgres || true"):
        pytest.skip("PostgreSQL is not installed")
    shutil.rmtree(site.backup / "base")
    edit(site.config, "sqlite:///axis.db", f"postgresql://{url}")
    assert site.run("backup", "files") == "settings.unconfirmed"
    shell(site, "chown root etc/axis.toml; chown nobody backup")
    assert site.run("backup", "verify") == "settings.unprotected"


@pytest.mark.parametrize("has_record", [True, False])
@pytest.mark.root
def test_a_lost_machine_with_other_user_ids_gets_settings_of_root(site, monkeypatch, has_record):
    shell(site, "echo '# a://b:c@d' >> etc/axis.toml; install -o nobody /dev/null etc/a.secret")
    assert site.run("backup") == "ok"
    shell(site, "chown root etc/axis.toml; rm -r home")
    assert site.run("backup") == "backup.home-owner"
    shell(site, "rm -r etc; chown -R 54321 backup/*/; ln private/note backup/files")
    words = ["restore", site.backup, "--yes"]
    if not has_record:
        (site.backup / "installation.json").unlink()
        assert site.run(*words) == "backup.unconfirmed"
        words.append("--trust-settings")
    assert site.run(*words, has_config=False) == "ok"
    owners = shell(site, "stat -c %U:%a etc/axis.toml etc/a.secret home/salt.key private/note")
    assert owners.split() == ["root:640", "nobody:600", "nobody:600", "root:600"]
    monkeypatch.setenv("AXIS_CONFIG", str(site.config))
    for mode, codes in ((0o640, []), (0o660, ["doctor.secret-open"])):
        site.config.chmod(mode)
        with act_as(SERVICE):
            assert [e.code for e in run_checks(site.settings, ["secrets"])[0].troubles] == codes


@pytest.mark.root
def test_other_commands_do_not_stay_root_for_a_home_that_the_service_names(
    site, capsys, readable_program
):
    edit(site.config, site.home, site.root / "private")
    shell(site, "ln -s $PWD/private home/inbox; ln -s $PWD/private/note home/agent.toml")
    with watch_root(site, capsys):
        for words in (["db", "upgrade"], ["agent", "list", "--folder", site.home]):
            command = [sys.executable, "-m", "cli", "--config", site.config, *words]
            options = {"env": {"PYTHONPATH": readable_program}, "cwd": "/", "text": True}
            done = subprocess.run(command, capture_output=True, check=False, **options)
            print(done.stderr)
            assert done.returncode
            assert "Traceback" not in done.stderr


@pytest.mark.root
def test_no_program_or_library_can_return_to_root(site):
    with act_as(SERVICE):
        assert set(shell(site, "grep ^Uid /proc/self/status").split()[1:]) == {str(SERVICE.pw_uid)}
        with pytest.raises(AxisError) as refused:
            reset_library(site.home / "token.so")
    assert refused.value.code == "settings.unprotected"


@pytest.mark.parametrize("folder", ["/a\nUser=root", "/a -delete", "/%h"])
def test_a_backup_path_adds_nothing_to_a_unit(folder):
    with pytest.raises(AxisError):
        build_override("[Service]\nReadWritePaths=/srv/backup\n", Path(folder))


@pytest.mark.root
def test_the_service_cannot_drop_an_approval_rule_from_the_saved_settings(site):
    site.config.write_text(site.config.read_text() + '\n[people]\ntwo_persons = ["cert"]\n')
    shell(site, f"chown root:{SERVICE.pw_gid} etc/axis.toml; chmod 640 etc/axis.toml")
    assert site.run("backup") == "ok"
    shell(site, "rm -r etc home")
    edit(saved := max(site.backup.glob("files/config/*")), '["cert"]', "[]")
    assert site.run("restore", site.backup, "--yes", has_config=False) == "backup.unconfirmed"
    edit(saved, "[]", '["cert"]')
    assert site.run("restore", site.backup, "--yes", has_config=False) == "ok"


@pytest.mark.parametrize("text", ["=$(>a)x", "`>a`", "';>a;'", '";>a;"', "\n>a\n", "\\';>a #"])
def test_no_part_of_a_database_url_runs_in_the_shell_of_root(tmp_path, text):
    url = "postgresql://{0}:{0}@db/a?sslcrl{0}=1&sslcert={0}".format(quote(text, safe=""))
    script = build_connection_file(url, is_local=False) + 'printf %s "$PGPASSWORD"'
    assert subprocess.check_output(["sh", "-ec", script], cwd=tmp_path, text=True) == text
    assert not list(tmp_path.iterdir())


@pytest.mark.parametrize("options", [[], ["--trust-settings"]])
@pytest.mark.root
def test_a_forged_version_does_not_replace_the_settings_from_the_safe(site, options):
    shutil.chown(site.config, "root")
    assert site.run("backup") == "ok"
    shell(site, "rm home/salt.key; (cat etc/axis.toml; echo '# x') > backup/files/config/9Z")
    assert site.run("restore", site.backup, "--yes", *options) == "ok"
    assert "# x" not in site.config.read_text()


@pytest.mark.root
def test_the_service_appoints_no_administrator_of_the_broker(site):
    site.config.unlink()
    with max(site.backup.glob("files/config/*")).open("a") as file:
        file.write('\n[hub]\nmanagement = "http://other:x@127.0.0.1:1"\n')
    assert site.run("restore", site.backup, "--yes") == "backup.unconfirmed"
