"""The Debian package is installed, upgraded, restored and removed as the manual describes."""

from __future__ import annotations

import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT
from tests.system.deploy.debian_root import CACHE, SUITES
from tests.system.deploy.guest_checks import (
    check_console_login,
    check_delivery_through_nginx,
    check_health,
    find_secrets_in_backup,
    list_administrators,
    send_document,
)
from tests.system.deploy.systemd_guest import SOURCE, Guest, boot_guest
from tests.system.deploy.systemd_root import (
    build_earlier_package,
    build_next_package,
    build_package,
)
from tests.system.manual.pages import PAGES, SIMULATION, follow, resume_ledger

pytestmark = pytest.mark.timeout(3600)  # the first run also builds the Debian systems

RELEASE = "a0322d0"
PEOPLE = "--certificate self-signed --admins hoa,nam"
ANSWERS = f"--host truc.example.vn --province H49 --backup /srv/backup {PEOPLE}"
AS_HOA = "cd /srv/axis; export SUDO_UID=$(id -u hoa)\n"


@pytest.fixture(scope="module")
def packages() -> Iterator[Path]:
    """A folder with the package, and with a later one in ``next``."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="packages-", dir=CACHE) as name:
        (folder := Path(name)).chmod(0o755)
        build_package(CHECKOUT, folder, "1")
        build_next_package(folder / "next")
        yield folder


def install(guest: Guest, answers: str = ANSWERS) -> str:
    guest.follow("cd /mnt/packages\n")
    output = follow(guest, "install.md", answers=answers)
    guest.follow(AS_HOA)
    return output


def hash_data(guest: Guest) -> str:
    folders = "/etc/axis /var/lib/axis /srv/backup/base /srv/backup/files /srv/truc/inbox"
    return guest.follow(f"find {folders} -type f | sort | xargs -d '\\n' sha256sum\n")


@pytest.mark.parametrize(("suite", "backup"), [(SUITES[0], "/srv/backup"), (SUITES[1], "/mnt/b")])
def test_three_commands_give_a_healthy_axis_that_survives_a_reboot(packages, suite, backup):
    with boot_guest(suite, packages=packages) as guest:
        output = install(guest, ANSWERS.replace("/srv/backup", backup))
        check_console_login(guest, output)
        assert list_administrators(guest) == {"hoa", "nam"}
        assert json.loads(guest.follow("axis doctor --json\n"))["verdict"] == "good"
        follow(guest, SIMULATION, "Rehearse")
        check_delivery_through_nginx(guest, "7816")

        guest.follow("systemctl stop axis-agent\n")
        send_document(guest, "1")
        guest.reboot()
        check_health(guest, ["axis"])
        check_delivery_through_nginx(guest, "1")
        assert list((guest.root / backup[1:] / "base").glob("*Z/verified"))

        show = "cd /; sudo -u postgres psql -Atc 'show synchronous_standby_names'\n"
        assert guest.follow(show).strip() == ""
        for value, standby in (("true", "axis_backup"), ("false", "")):
            edit = f"-e '/^synchronous/d' -e '/^.backup/a synchronous = {value}'"
            guest.follow(f"sed -i {edit} /etc/axis/axis.toml\naxis setup || [ $? = 1 ]\n")
            assert guest.follow(show).strip() == standby


def test_a_failed_upgrade_a_successful_one_and_a_purge_lose_nothing(packages):
    upgrade = "apt-get install /mnt/packages/next/*.deb"
    with boot_guest(SUITES[-1], packages=packages) as guest:
        install(guest)
        follow(guest, SIMULATION, "Rehearse")
        guest.follow("systemctl disable --now axis-agent\n")
        send_document(guest, "1")

        guest.follow("sudo -u postgres psql axis -c 'create table obstacle ()'\n")
        assert "setup.upgrade-failed" in guest.follow(f"if {upgrade}; then false; fi\n")
        check_health(guest, ["axis"])
        send_document(guest, "2")
        guest.follow("apt-get install --allow-downgrades /mnt/packages/*.deb\n")
        guest.follow("sudo -u postgres psql axis -c 'drop table obstacle'\n")
        guest.follow(f"{upgrade}\n")
        assert "9999_next" in guest.follow("axis db check\n")
        assert len(list((guest.root / "srv/backup/base").glob("*Z"))) == 2  # the retry adds none
        send_document(guest, "3")

        guest.follow("systemctl stop axis 'axis-backup*'\nsystemctl enable axis-agent\n")
        before = hash_data(guest)
        guest.follow("apt-get purge --autoremove axis\n")
        assert not list(guest.root.glob("opt/axis*"))
        assert set(before.splitlines()) <= set(hash_data(guest).splitlines())
        guest.follow("timeout 60 sudo -u postgres createdb other\nsudo -u postgres dropdb other\n")
        for query in (
            "select pg_drop_replication_slot('axis_backup')",
            "select pg_switch_wal()",
            "checkpoint",
        ):
            guest.follow(f'sudo -u postgres psql -c "{query}"\n')
        guest.follow(f"{upgrade}\naxis setup || [ $? = 1 ]\n")
        check_health(guest, ["axis", "axis-agent"])
        for number in "123":
            check_delivery_through_nginx(guest, number)
        guest.follow("axis audit consistency\naxis ledger verify\n")


def test_an_installation_of_the_first_release_is_adopted_with_documents_under_way(packages):
    with boot_guest(packages=packages) as guest:
        guest.add_source(RELEASE)
        pages = guest.root / SOURCE[1:] / "docs/operate"
        follow(guest, pages / "install.md")
        follow(guest, pages / "onboard.md")
        follow(guest, pages / "backup.md", "Set up backups")
        guest.follow("axis admin add axis --all\nsystemctl disable --now axis-agent\n")
        for number in "12":
            send_document(guest, number)
        guest.follow("axis receipt get 7816/VPCP-TTĐT --office G22 --output receipts\n")
        guest.follow("printf '[people]\\ntwo_persons = [\"admin\"]\\n' >> /etc/axis/axis.toml\n")
        old_wal = {path.name[:24] for path in (guest.root / "srv/backup/wal").iterdir()}
        key = guest.follow("axis ledger key 2>/dev/null\n").split()[0]

        guest.follow("apt-get install /mnt/packages/*.deb\n")
        assert "/opt/axis-releases/" in guest.follow(
            "ps -o args= $(systemctl show -P MainPID axis)"
        )
        guest.follow(
            "pg_restore --list /var/backups/axis/*Z/axis.dump | grep -q 'DATA .* delivery'"
        )
        answers = "--backup /srv/backup --admins hoa,nam || [ $? = 1 ]"  # vpcp fetches nothing
        check_console_login(guest, follow(guest, "upgrade.md", "Upgrade from", answers=answers))
        assert list_administrators(guest) == {"hoa", "nam"}
        assert "doctor.backup-synchronous" in guest.follow("axis doctor --only backup\n")
        (aside,) = (guest.root / "srv/backup").glob("before-*")
        assert (aside / "main/PG_VERSION").exists()
        assert old_wal <= {path.name[:24] for path in (aside / "wal").iterdir()}
        guest.follow(f"{AS_HOA}systemctl enable axis-agent\nrm -r /opt/axis-1\n")
        guest.reboot()
        check_health(guest, ["axis"])
        for number in ("7816", "1", "2"):
            check_delivery_through_nginx(guest, number)
        assert "12/BC-UBND" in guest.follow("axis inbox vpcp\n")
        guest.follow(f"axis receipt verify receipts/* --key '{key}'\n")
        guest.follow("axis audit consistency\naxis ledger verify\n")


def test_an_upgrade_takes_the_settings_from_the_service_unless_they_direct_root(packages):
    build_earlier_package("21511fd", packages / "previous/source", packages / "previous")
    config, upgrade = "/etc/axis/axis.toml", "apt-get install /mnt/packages/*.deb"
    with boot_guest(packages=packages) as guest:
        guest.follow(f"apt-get install /mnt/packages/previous/*.deb\naxis setup {ANSWERS}\n")
        guest.follow(f"cp {config} good.toml\nmkdir /etc/files\n")
        guest.follow("systemctl stop 'axis-backup*'\n")
        guest.follow(f"sed 's|/srv/backup|/etc|' good.toml | sudo -u axis tee {config} | wc -l\n")
        assert "settings.unconfirmed" in guest.follow(f"if {upgrade}; then false; fi\n")
        guest.follow(f"cat good.toml > {config}\ndpkg --configure -a\n")
        record = json.dumps({"path": "/srv/backup", "mount": "/\nExecStartPre=+/bin/touch /etc/x"})
        (share := guest.root / "var/lib/axis/.backup-share").write_text(record)
        guest.follow("axis setup --upgrade\n")
        share.unlink()
        assert "/etc/x" not in guest.follow("systemctl cat axis-wal\n")
        owners = guest.follow(f"stat -c %U:%G:%a {config} /etc/files\n")
        assert owners.split() == ["root:axis:640", "root:root:755"]
        guest.follow(f"sed -i '/^.backup/a synchronous = false' {config}\n")
        guest.follow("axis backup key --yes\naxis setup || [ $? = 1 ]\n")
        for job in ("", "-verify", "-repair"):
            guest.follow(f"systemctl start axis-backup{job}\n")
        check_health(guest, ["axis"])
        guest.follow("systemctl stop axis-backup-repair.timer\n")  # it would restart axis-wal
        guest.follow("systemctl stop axis-wal\napt-get install /mnt/packages/next/*.deb\n")
        guest.follow("pg_restore -f /dev/null /var/backups/axis/*Z/axis.dump\n")
        check_health(guest, ["axis"])


def test_the_database_is_restored_and_then_a_lost_machine_is_replaced(packages):
    with boot_guest(packages=packages) as lost:
        output = install(lost)
        (key,) = set(re.findall(r"AGE-SECRET\S+", output))
        lost.follow("if grep -rl AGE-SECRET /etc/axis /var/lib/axis; then false; fi\n")
        check_console_login(lost, output)
        output += follow(lost, SIMULATION, "Rehearse")
        follow(lost, "backup.md", answers="|| [ $? = 1 ]")
        check_health(lost, ["axis"])
        assert find_secrets_in_backup(lost, output) == []
        lost.follow("cp -a /etc/axis/tls /srv/safe\n")
        follow(lost, SIMULATION, "Simulate")
        lost.cut_power()
        with boot_guest(packages=packages) as new:
            new.follow("useradd --system monitoring\ncd /mnt/packages\n")  # user IDs will differ
            for name in ("backup", "safe", "axis", "truc"):
                subprocess.run(["cp", "-a", lost.root / "srv" / name, new.root / "srv"], check=True)
            follow(new, "disaster.md", r"1\.")
            new.follow("useradd --system truc\n")
            new.follow("chown -R truc: /srv/truc\nchown -R axis /srv/axis\n")
            assert "setup.backup-exists" in new.follow(f"axis setup {ANSWERS} || true\n")
            assert "backup.key-needed" in new.follow("axis restore /srv/backup --yes || true\n")
            (new.root / "media/recovery.key").write_text(key)
            answers = "--certificate /srv/safe/chain.pem --key /srv/safe/key.pem --admins hoa,nam"
            assert "setup.stopped" in follow(
                new, "disaster.md", r"2\.", answers=f"{answers} || [ $? = 3 ]"
            )
            new.follow(AS_HOA)
            resume_ledger(new, "$(id -u nam)")
            follow(new, "disaster.md", r"4\.", answers="|| [ $? = 1 ]")
            assert "body-missing" in new.follow("axis audit consistency || true\n")
            follow(new, SIMULATION, "Resubmit")
            check_delivery_through_nginx(new, "7823")
            check_health(new, ["axis"])
            new.follow("axis backup verify --recovery-key /media/recovery.key\n")


def test_setup_asks_refuses_and_continues_after_power_failures(packages):
    with boot_guest(SUITES[-1], packages=packages) as guest:
        guest.follow("apt-get install --no-install-recommends /mnt/packages/*.deb\n")
        assert "setup.package-missing" in guest.follow(f"axis setup {ANSWERS} || true\n")
        guest.follow("apt-get install postgresql rabbitmq-server nginx\n")
        guest.follow("sudo -u postgres createdb axis\n")
        assert "setup.database-exists" in guest.follow(f"axis setup {ANSWERS} || true\n")
        guest.follow("sudo -u postgres dropdb axis\n[ ! -e /etc/axis/axis.toml ]\n")

        typed = "https://x\\ntruc.example.vn\\nHuế\\nself-signed\\n/srv/backup\\nhoa nam\\n\\n"
        command = f"printf '{typed}' | script -qfc 'axis setup --lang vi' /var/tmp/output"
        guest.follow(f'echo "{command}" > /var/tmp/setup\n')
        for moment in (
            "[ -e /etc/rabbitmq/conf.d/50-axis.conf ]",
            "[ -e /var/lib/axis/salt.key ]",
            "[ -e /srv/backup/base/.scratch ]",
            "grep -q otpauth /var/tmp/output",
        ):
            guest.follow("systemd-run sh /var/tmp/setup\n")
            guest.follow(f"timeout 400 sh -c 'until {moment}; do sleep 0.1; done'\n")
            guest.cut_power()
            guest.boot()
        check_console_login(guest, output := guest.follow("axis setup\n"))
        (guest.root / "media/recovery.key").write_text(re.findall(r"AGE-SECRET\S+", output)[0])
        guest.follow("axis backup verify --recovery-key /media/recovery.key\n")
        assert list_administrators(guest) == {"hoa", "nam"}
        check_health(guest, ["axis"])
        assert "setup.conflict" in guest.follow("axis setup --host other.example.vn || true\n")

        guest.follow("mount -t tmpfs hidden /srv/backup\n")
        assert "setup.backup-missing" in guest.follow("axis setup || umount /srv/backup\n")
        guest.follow(
            "openssl req -x509 -newkey rsa:2048 -noenc -days 3 -subj /CN=a -out a.pem "
            "-keyout a.key -addext subjectAltName=DNS:truc.example.vn\n"
        )
        renewal = "axis setup --certificate a.pem --key a.key || [ $? = 1 ]\n"
        assert "doctor.certificate-urgent" in guest.follow(renewal)

        page = (PAGES / "install.md").read_text()
        guest.follow(page.partition("```text\n")[2].partition("```")[0] + "rm -r /srv/backup\n")
        assert "all checks passed" in install(guest)

        override = "[Service]\nExecStart=\nExecStart=sleep 999\n"
        guest.follow(f"systemctl stop axis\nsystemctl edit --stdin axis <<< '{override}'\n")
        assert "setup.not-running" in guest.follow("axis setup || true\n")
