"""The Debian package lives through routine trouble with its default settings.

The observers are the administrator's mailbox, the agent's inbox and a client outside nginx.
"""

from __future__ import annotations

import email
import email.policy
import json
import re
import shutil
import signal
import subprocess
import tempfile
import time
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path

import pytest

from tests.operations.backup.test_comparison import hash_files
from tests.support.paths import CHECKOUT
from tests.support.project import committed
from tests.system.deploy import guest_checks
from tests.system.deploy.debian_root import CACHE
from tests.system.deploy.disks import mount_disk, mount_share
from tests.system.deploy.guest_checks import CURL, URL
from tests.system.deploy.systemd_guest import Guest, boot_guest
from tests.system.deploy.systemd_root import build_package, get_cached
from tests.system.manual.pages import PAGES, blocks, follow, resume_ledger

pytestmark = pytest.mark.timeout(3600)

ANSWERS = "--host truc.example.vn --province H49 --backup /srv/backup --certificate self-signed --admins hoa,nam"  # noqa: E501
PATIENCE_S = 300
_MOUNT = """\
mkdir /var/lib/axis /srv/backup /mnt/disk/data/axis /mnt/disk/share/export /mnt/disk/mail
echo '/mnt/disk/data/axis /var/lib/axis none bind 0 0' >> /etc/fstab
echo 'remote /srv/backup share nofail 0 0' >> /etc/fstab
printf '#!/bin/sh\\nexec mount --bind /mnt/disk/share/export $2\\n' > /sbin/mount.share
chmod +x /sbin/mount.share
systemctl daemon-reload
mount -a
"""
_RECEIVE_MAIL = """\
cat > /opt/mailbox <<END
import asyncore, pathlib, smtpd, time
class Server(smtpd.SMTPServer):
    def process_message(self, peer, sender, recipients, data, **_):
        (new := pathlib.Path("/mnt/disk/new")).write_bytes(data)
        new.rename(f"/mnt/disk/mail/{time.time_ns()}")
Server(("127.0.0.1", 2525), None)
asyncore.loop()
END
printf '[Service]\\nExecStart=python3 /opt/mailbox\\n[Install]\\nWantedBy=basic.target\\n' \\
    > /etc/systemd/system/mailbox.service
systemctl enable --now mailbox
grep -q '^.alerts.' /etc/axis/axis.toml || echo '[alerts]' >> /etc/axis/axis.toml
for line in 'mail_to = ["truc@example.vn"]' 'smtp_host = "127.0.0.1"' 'smtp_port = 2525' \\
    'smtp_security = "none"'; do sed -i "/^.alerts./a $line" /etc/axis/axis.toml; done
systemctl restart axis
axis alert silence 'doctor.system-*' --for 1d --why 'the eOffice system is only a name'
"""
_START_NOTARY = """\
systemd-run --collect --unit=wrong-notary --uid=axis -E AXIS_CONFIG=/etc/axis/axis.toml \\
    -E LD_PRELOAD=/lib/faketime.so -E FAKETIME={lead} -E FAKETIME_DONT_FAKE_MONOTONIC=1 \\
    -E NO_FAKE_STAT=1 -p TimeoutStopSec=5 /opt/axis/bin/axis notary
"""


class Server:
    """An installed axis with a data disk of its own, and a backup share that a process serves."""

    def __init__(self, guest: Guest, disk: Path, share: subprocess.Popen) -> None:
        self.guest, self.disk, self.share, self.run = guest, disk, share, guest.follow
        self._numbers = count(1)

    def check_delivery(self) -> None:
        self.run(f"timeout 180 sh -c 'until {CURL} {URL}/ready; do sleep 2; done'\n")
        guest_checks.send_document(self.guest, number := str(next(self._numbers)))
        guest_checks.check_delivery_through_nginx(self.guest, number)
        self.check_console()

    def check_console(self) -> None:
        self.run(f"{CURL} -m 30 -o /dev/null {URL}/console/signin\n")

    def read_mail(self) -> list[tuple[str, str]]:
        return [
            (mail["X-Axis-Kind"], code)
            for path in sorted((self.disk / "mail").iterdir())
            for mail in [email.message_from_bytes(path.read_bytes(), policy=email.policy.default)]
            for code in re.findall(r"(?m)^  (\S+) · ", mail.get_content())
        ]

    def wait_for_mail(self, kind: str, code: str) -> None:
        began = time.monotonic()
        while (kind, code) not in self.read_mail():
            is_late = time.monotonic() > began + PATIENCE_S
            assert not is_late, (self.read_mail(), self.run("axis alert list || true\n"))
            time.sleep(1)
        print(f"{kind} {code} after {time.monotonic() - began:.0f} s", flush=True)

    @contextmanager
    def expect_alerts(self, *codes: str):
        """The block ends the trouble. Exactly these alerts come and go, and service is back."""
        for path in (self.disk / "mail").iterdir():
            path.unlink()
        for code in codes:
            self.wait_for_mail("raised", code)
        yield
        for code in codes:
            self.wait_for_mail("over", code)
        self.check_delivery()
        self.run(f"timeout {PATIENCE_S} sh -c 'until axis alert list; do sleep 15; done'\n")
        assert sorted(self.read_mail()) == sorted((k, c) for k in ("raised", "over") for c in codes)


@pytest.fixture(scope="module")
def server():
    sources = (p.read_bytes() for p in committed() if not p.is_relative_to(CHECKOUT / "tests"))
    packages = get_cached("package", b"".join(sources), lambda p: build_package(CHECKOUT, p, "1"))
    with ExitStack() as stack:
        disk = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="disks-", dir=CACHE)))
        stack.enter_context(mount_disk(disk / "data"))
        (disk / "remote").mkdir()
        share = stack.enter_context(mount_share(disk / "remote", disk / "share"))
        guest = stack.enter_context(boot_guest(packages=packages, disk=disk))
        stack.callback(share.send_signal, signal.SIGCONT)
        guest.follow(f"{_MOUNT}cd /mnt/packages\n")
        follow(guest, "install.md", answers=ANSWERS)
        guest.follow("cd /srv/axis; export SUDO_UID=$(id -u hoa)\n")
        guest_checks.onboard(guest)
        guest.follow(_RECEIVE_MAIL)
        (server := Server(guest, disk, share)).check_delivery()
        yield server


def test_a_hung_share_stops_nothing(server):
    server.share.send_signal(signal.SIGSTOP)
    with server.expect_alerts("doctor.backup-unreachable"):
        server.check_delivery()
        server.share.send_signal(signal.SIGCONT)


def test_the_backup_continues_after_a_boot_without_the_share(server):
    server.guest.cut_power()
    (export := server.disk / "remote/export").rename(away := export.with_name("away"))
    server.guest.boot()
    with server.expect_alerts("doctor.backup-unreachable"):
        server.check_delivery()
        assert list((server.guest.root / "srv/backup").iterdir()) == []
        away.rename(export)
    server.run("systemctl is-active axis-wal\nsystemctl start axis-backup-verify\n")


def test_a_stray_file_is_not_copied_to_the_share(server):
    server.run("truncate -s 1G /var/lib/axis/export.tar\nsystemctl start axis-backup-files\n")
    server.run("rm /var/lib/axis/export.tar\n")
    assert list((server.disk / "remote").rglob("export.tar")) == []


def test_an_invalid_webhook_is_reported_and_mail_still_reports_a_broker_outage(server):
    server.run("""sed -i '/^.alerts./a webhooks = ["http://127.0.0.1:1/"]' /etc/axis/axis.toml\n""")
    server.run("systemctl restart axis\n")
    server.check_delivery()
    server.run("systemctl stop rabbitmq-server\n")
    with server.expect_alerts("doctor.alert-setting", "bus.unavailable"):
        assert "broker-away" in server.run("curl -s http://127.0.0.1:8040/ready\n")
        server.run("ip address add 192.0.2.7/32 dev lo\n")  # stands for a remote client
        assert server.run(f"curl -sk --interface 192.0.2.7 {URL}/ready\n") == '{"ok":false}'
        server.run("sed -i '/^webhooks/d' /etc/axis/axis.toml\n")
        server.run("systemctl start rabbitmq-server\nsystemctl restart axis\n")


def test_a_database_outage_is_reported(server):
    server.run("systemctl stop 'postgresql@*'\n")
    with server.expect_alerts("alert.monitor-stopped"):
        server.run("systemctl start --all 'postgresql@*'\n")


def test_a_new_host_name_has_no_effect_and_only_nginx_listens_outside(server):
    server.run("echo truc-qn > /etc/hostname\nsed -i 's/ truc / truc-qn /' /etc/hosts\n")
    server.guest.reboot()
    server.check_delivery()
    rows = map(str.split, server.run("cat /proc/net/tcp /proc/net/tcp6\n").splitlines())
    addresses = (row[1].split(":") for row in rows if row[3] == "0A")
    assert {int(port, 16) for host, port in addresses if not int(host, 16)} == {80, 443}


def test_a_full_data_disk_leaves_the_console_readable(server):
    server.run("cat /dev/zero > /mnt/disk/data/filler || true\n")
    with server.expect_alerts("doctor.disk-full"):
        server.check_console()
        server.run("rm /mnt/disk/data/filler\n")
    assert "exit=-7" not in server.guest.call("journalctl", "-u", "axis").stdout


def test_a_restart_with_invalid_settings_fails_visibly(server):
    server.run("sed -i '/^.alerts./a mail_too = []' /etc/axis/axis.toml\n")
    assert server.guest.call("systemctl", "restart", "axis").returncode
    assert "mail_too" in server.guest.call("systemctl", "status", "-l", "axis").stdout
    assert server.run("systemctl show -P ActiveState axis\n").strip() == "failed"
    server.run("sed -i /mail_too/d /etc/axis/axis.toml\nsystemctl restart axis\n")
    server.check_delivery()


@pytest.mark.parametrize("lead", ["+5m", "+1y"])
def test_a_wrong_clock_is_named_and_signing_resumes_after_its_correction(server, lead):
    (library,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
    shutil.copy(library, server.guest.root / "lib/faketime.so")
    server.run(f"systemctl stop axis\naxis system add clock-{lead[1:]} --name Clock\n")
    server.run(_START_NOTARY.format(lead=lead))
    doctor = "axis doctor --only=notary --json | grep -E 'clock.(ahead|differs)'"
    server.run(f'timeout 120 sh -c "until {doctor}; do sleep 2; done"\n')
    server.run("systemctl stop wrong-notary\nsystemctl start axis\n")
    server.check_delivery()
    signed = "axis doctor --only=notary --only=clocks --json > /tmp/d && grep unsigned.:0 /tmp/d"
    server.run(f"timeout 120 sh -c 'until {signed}; do sleep 2; done'\n")


def test_setup_warns_of_a_new_tls_issuer(server):
    assert "trust/ca.pem" in server.run("axis setup --certificate self-signed || [ $? = 1 ]\n")
    server.run("cp /etc/axis/tls/chain.pem /srv/truc/trust/ca.pem\nsystemctl restart axis-agent\n")
    server.check_delivery()


def test_a_killed_nginx_is_restarted_and_a_stopped_one_is_reported(server):
    server.run("systemctl kill --signal=KILL nginx\n")
    server.check_delivery()
    server.run("systemctl stop nginx\n")
    with server.expect_alerts("doctor.site-unreachable"):
        server.run("systemctl start nginx\n")


def test_a_killed_postgresql_is_restarted(server):
    server.run("kill -KILL $(head -1 /var/lib/postgresql/*/main/postmaster.pid)\n")
    server.check_delivery()


def test_a_new_password_and_tls_to_the_database_are_applied(server):
    url = "postgresql://axis:moi-123@127.0.0.1:5432/axis?sslmode=require"
    server.run(
        f"sed -i 's#postgresql://[^\"]*#{url}#' /etc/axis/axis.toml\nsystemctl restart axis\n"
    )
    assert "setup.program-failed" not in server.run("axis setup || [ $? = 1 ]\naxis backup\n")
    server.run("axis setup --upgrade\n")
    server.check_delivery()


_UNITS = "axis axis-agent axis-wal axis-backup-files.timer 'postgresql@*' rabbitmq-server"
_STATE = "/var/lib/postgresql /var/lib/rabbitmq /mnt/disk/data/axis"


def revert_after_letters(server: Server, *numbers: str) -> None:
    """Take a snapshot, send letters that get receipts and are backed up, and revert the disks."""
    server.run(f"systemctl stop {_UNITS}\ntar -cPf /var/tmp/snapshot {_STATE}\n")
    server.run("systemctl start postgresql rabbitmq-server axis-wal axis\n")
    for number in numbers:
        guest_checks.send_document(server.guest, number)
    server.run(f"systemctl start axis-backup-files\nsystemctl stop {_UNITS}\n")
    server.run(f"find {_STATE} -mindepth 1 -delete\ntar -xPf /var/tmp/snapshot\n")
    server.guest.cut_power()
    for path in (server.disk / "mail").iterdir():
        path.unlink()


def test_a_reverted_machine_stops_and_the_restore_delivers_every_letter(server):
    revert_after_letters(server, "101", "102")
    before = hash_files(server.disk / "remote/export")
    signed = hash_files(server.disk / "data/axis/notary.key.signed")
    server.guest.boot()
    server.wait_for_mail("raised", "notary.backup-ahead")
    assert server.read_mail() == [("raised", "notary.backup-ahead")]
    assert hash_files(server.disk / "remote/export") == before
    assert hash_files(server.disk / "data/axis/notary.key.signed") == signed
    restore, requeue, setup = blocks(PAGES / "backup.md", root_steps=True)
    server.run(restore)
    resume_ledger(server.guest, "$(id -u nam)")
    server.run(f"{requeue}{setup.strip()} || [ $? = 1 ]\n")
    for number in ("101", "102"):
        guest_checks.check_delivery_through_nginx(server.guest, number)
    close_recovery(server)


def test_a_share_that_returns_after_a_revert_keeps_its_history(server):
    revert_after_letters(server, "201")
    (export := server.disk / "remote/export").rename(away := export.with_name("away"))
    before = hash_files(away)
    server.guest.boot()
    server.check_delivery()
    away.rename(export)
    server.wait_for_mail("raised", "notary.backup-forked")
    assert hash_files(export) == before
    resume_ledger(server.guest, "$(id -u nam)")
    server.run("axis setup || [ $? = 1 ]\naxis send --repair 201-signed.edxml\n")
    guest_checks.check_delivery_through_nginx(server.guest, "201")
    assert len(list(export.glob("history-*/files/signed"))) == 1
    close_recovery(server)


def close_recovery(server: Server) -> None:
    for line in server.run("axis recovery status --json 2>/dev/null || true\n").splitlines():
        server.run(f"axis recovery close {json.loads(line)['id']} --yes --why test || true\n")
    server.run("systemctl start axis-backup-verify\n")
    server.run(f"timeout {PATIENCE_S} sh -c 'until axis alert list; do sleep 15; done'\n")


def test_a_start_without_the_data_disk_is_reported_and_continues_with_it(server):
    server.run("systemctl stop axis\nmount -t tmpfs empty /var/lib/axis\nsystemctl start axis\n")
    with server.expect_alerts("process.not-started"):
        server.run("mount --mkdir --bind /mnt/disk/data /run/data\n")  # the tmpfs also covers it
        server.run("mount --bind /run/data/axis /var/lib/axis\n")
