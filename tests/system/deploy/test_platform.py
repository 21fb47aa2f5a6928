"""The packaged axis survives changes to its machine: RabbitMQ's loss, a new name and Debian 13."""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest

from axis import __version__
from tests.system.deploy.debian_root import CACHE, SUITES
from tests.system.deploy.first_year.opening import get_release
from tests.system.deploy.guest_checks import (
    check_delivery_through_nginx,
    check_health,
    find_secrets_in_backup,
    onboard,
    send_document,
    sign_document,
)
from tests.system.deploy.systemd_guest import Guest, boot_guest
from tests.system.deploy.systemd_root import build_earlier_package
from tests.system.manual.pages import PAGES, blocks, follow, resume_ledger

pytestmark = pytest.mark.timeout(5400)

RELEASES = {"1.1.0": "21511fd", "1.2.0": "ff58e70"}
ANSWERS = (
    "--host truc.example.vn --province H49 --backup /srv/backup --certificate self-signed "
    "--admins hoa,nam"
)
#: The example's eOffice fetches nothing, which ``axis doctor`` can report.
SETUP = "axis setup || [ $? = 1 ]\n"
REBUILD = "axis setup --rebuild-rabbitmq || true\n"
DATA = "var/lib/rabbitmq/mnesia"
PORTS = {4369, 5672, 15672, 25672}


@pytest.fixture(scope="module")
def packages() -> Iterator[Path]:
    """A folder with the released package, and with a subfolder for each earlier release."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="packages-", dir=CACHE) as name:
        (folder := Path(name)).chmod(0o755)
        for version, revision in RELEASES.items():
            build_earlier_package(revision, folder / version, folder / version)
        shutil.copy(next(get_release().glob("axis_*.deb")), folder)
        yield folder


def install(guest: Guest, folder: str) -> str:
    output = guest.follow(f"apt-get install {folder}/*.deb\naxis setup {ANSWERS}\n")
    guest.follow("cd /srv/axis; export SUDO_UID=$(id -u hoa)\n")
    return output


def list_public_ports(guest: Guest) -> set[int]:
    rows = re.findall(r"(?m)^LISTEN +\d+ +\d+ +(\S+):(\d+)", guest.follow("ss -Hltn\n"))
    assert {int(port) for _, port in rows} >= PORTS
    return {int(port) for host, port in rows if host != "127.0.0.1"} & PORTS


def query(guest: Guest, statement: str) -> str:
    return guest.follow(f'sudo -iu postgres psql -XAt axis -c "{statement}"\n').strip()


def download_upgrade(guest: Guest) -> None:
    """Fill the apt cache of the guest, which has no network, from outside."""
    (config := guest.root.with_name("apt.conf")).write_text(f'Dir "{guest.root}/";\n')
    for words in (["update"], ["full-upgrade", "--download-only"]):
        env = os.environ | {"APT_CONFIG": str(config)}
        subprocess.run(["apt-get", "-qq", *words], env=env, check=True)


def rename_machine(guest: Guest) -> None:
    guest.follow("hostname moi\necho moi > /etc/hostname\nsed -i 's/ truc / moi /' /etc/hosts\n")


def add_amqp_system(guest: Guest) -> None:
    guest.follow("axis system add so-y-te --receives-by amqp\n")
    guest.follow(f"{SETUP}axis system provision so-y-te --yes\n")
    assert list_public_ports(guest) == {5672}


def check_package_upgrade(guest: Guest) -> None:
    assert list_public_ports(guest) == PORTS - {15672}
    before = guest.follow(pids := "systemctl show -P MainPID axis rabbitmq-server\n")
    guest.follow("printf '#!/bin/sh\\nexit 101\\n' | install /dev/stdin /usr/sbin/policy-rc.d\n")
    guest.follow("apt-get install /mnt/packages/*.deb\nrm /usr/sbin/policy-rc.d\n")
    assert guest.follow(pids) == before
    guest.follow("/opt/axis-next/bin/axis setup --upgrade\n")
    assert list_public_ports(guest) == set()


def check_debian_upgrade(guest: Guest) -> None:
    assert query(guest, "show synchronous_standby_names") == "axis_backup"
    guest.follow("sed -i '/^.backup.$/a synchronous = true' /etc/axis/axis.toml\n")
    guest.follow("systemctl disable --now axis-agent\n")
    for number in "12":
        send_document(guest, number)
    guest.follow("axis system set vpcp --receives-by amqp\n")  # it has one open delivery
    output = ""
    for block in blocks(PAGES / "upgrade.md", root_steps=True, section="Upgrade Debian"):
        if block == "apt-get update\n":
            download_upgrade(guest)
        else:
            output += guest.follow(re.sub("(axis setup.*)", r"\1 || [ $? = 1 ]", block))
    assert "axis system provision vpcp --yes" in output
    queues = guest.follow("rabbitmqctl list_queues -p axis name messages\n")
    assert re.search(r"axis\.system\.vpcp\.\w+\t[1-9]", queues)
    guest.follow("axis system provision vpcp --yes\nsystemctl enable axis-agent\n")
    guest.reboot()
    check_health(guest, ["axis"])
    guest.follow("pg_dropcluster 15 main\n")
    assert guest.follow("/opt/axis/bin/python -V\n").startswith("Python 3.13.")
    assert guest.follow("rabbitmqctl version\n").startswith("4.0.")
    assert query(guest, "show server_version").startswith("17.")
    assert query(guest, "select sync_state from pg_stat_replication") == "sync"
    assert list_public_ports(guest) == {5672}
    send_document(guest, "3")
    for number in "123":
        check_delivery_through_nginx(guest, number)
    newest = max((guest.root / "srv/backup/base").glob("*Z"))
    assert {path.read_text() for path in newest.rglob("PG_VERSION")} == {"17\n"}
    guest.follow("systemctl start axis-backup-files\nsystemctl start axis-backup-verify\n")
    guest.follow("axis audit consistency\naxis ledger verify\n")


def check_new_host_name(guest: Guest) -> None:
    rename_machine(guest)
    guest.follow("systemctl restart rabbitmq-server\n")
    assert guest.follow("rabbitmqctl eval 'node().'\n").strip() == "rabbit@truc"
    check_health(guest, ["axis"])


def check_other_faults_keep_the_data(guest: Guest) -> None:
    config = "/etc/rabbitmq/rabbitmq.conf"
    for fault, repair in (
        (f"echo 'typo = 1' > {config}", f"rm {config}"),
        ("systemd-run -u busy systemd-socket-activate -al 5672 true", "systemctl stop busy"),
    ):
        guest.follow(f"systemctl stop rabbitmq-server\n{fault}\n")
        assert "setup.broker-failed" in guest.follow(f"{REBUILD}{repair}\n")
    check_health(guest, ["axis"])
    assert not list((guest.root / DATA).glob("*unusable*"))


def damage_data(guest: Guest) -> None:
    guest.follow(f"systemctl stop rabbitmq-server\necho damaged > /{DATA}/rabbit@truc/schema.DAT\n")


def check_interrupted_rebuild(guest: Guest) -> None:
    damage_data(guest)
    assert "setup.broker-data" in guest.follow("axis setup || true\n")
    assert not list((guest.root / DATA).glob("*unusable*"))
    for path in (f"/{DATA}/.trial", f"/{DATA}/unusable-*", "/etc/axis/requeue-due"):
        guest.follow(
            """systemd-run -G -u run sh -c 'echo y | script -qc "axis setup" /tmp/log'\n"""
        )
        guest.follow(f"timeout 500 sh -c 'until [ -e {path} ]; do sleep 0.1; done'\n")
        guest.follow("systemctl kill -s KILL run\nsystemctl stop run || true\n")
    assert "axis system provision so-y-te --yes" in guest.follow(SETUP)
    (kept,) = (guest.root / DATA).glob("unusable-*/rabbit@truc/schema.DAT")
    assert kept.read_text() == "damaged\n"
    guest.follow("axis system provision so-y-te --yes\n")
    check_health(guest, ["axis"])


def check_shared_broker_is_left_alone(guest: Guest) -> None:
    guest.follow("rabbitmqctl add_user payroll secret\nrm /etc/rabbitmq/conf.d/51-axis*\n")
    state = "grep -r . /etc/rabbitmq\nsystemctl show -P MainPID rabbitmq-server\n"
    before = guest.follow(state)
    guest.follow(SETUP)
    assert guest.follow(state) == before
    damage_data(guest)
    assert "setup.broker-failed" in guest.follow(REBUILD)
    assert (guest.root / DATA / "rabbit@truc/schema.DAT").read_text() == "damaged\n"


@pytest.mark.parametrize("version", RELEASES)
def test_an_earlier_release_is_upgraded_with_documents_under_way(packages, version):
    with boot_guest(packages=packages) as guest:
        install(guest, f"/mnt/packages/{version}")
        page = packages / "1.1.0/docs/operate/onboard.md"
        if version == "1.1.0":
            follow(guest, page, r"[1-4]\.")
        else:
            onboard(guest)
        follow(guest, page, r"5\.")  # the agent sends 12/BC-UBND, which waits in a mailbox
        guest.follow("systemctl disable --now axis-agent\n")
        send_document(guest, "1")  # it waits in the mailbox, and the next one in RabbitMQ
        guest.follow("axis ledger key > old.vkey\naxis ledger export --output old-ledger\n")
        guest.follow("systemctl stop axis\n")
        guest.follow(f"axis send --timeout 3 {sign_document(guest, '2')} || [ $? = 3 ]\n")
        queues = guest.follow("rabbitmqctl list_queues -p axis name messages\n")
        assert re.search(r"intake\S*\t1\n", queues)
        assert len(list(guest.root.glob("srv/truc/inbox/*/*.edxml"))) == 1

        command, *_ = blocks(PAGES / "upgrade.md", root_steps=True)
        guest.follow(command, instead={"./axis_VERSION_amd64": "/mnt/packages/*"})
        assert __version__ in guest.follow("axis --version\nsystemctl enable --now axis-agent\n")
        send_document(guest, "3")
        for number in ("7816", "1", "2", "3"):
            check_delivery_through_nginx(guest, number)
        assert "12/BC-UBND" in guest.follow("axis inbox vpcp\n")
        check_health(guest, ["axis", "axis-agent"])
        guest.follow("axis audit consistency\naxis ledger verify\n")
        guest.follow("axis audit export audit.zip --from 7d --until today --why 'nâng cấp'\n")
        guest.follow("axis audit verify audit.zip --key old.vkey --with old-ledger\n")


def test_release_1_1_moves_to_debian_13_with_documents_under_way(packages):
    with boot_guest(packages=packages) as guest:
        install(guest, "/mnt/packages/1.1.0")
        follow(guest, packages / "1.1.0/docs/operate/onboard.md")
        rename_machine(guest)  # RabbitMQ still runs under its former name
        check_package_upgrade(guest)
        check_debian_upgrade(guest)


def test_a_backup_of_release_1_1_is_restored_and_then_encrypted(packages):
    with boot_guest(packages=packages) as lost:
        output = install(lost, "/mnt/packages/1.1.0")
        output += follow(lost, packages / "1.1.0/docs/operate/onboard.md")
        lost.follow("axis backup files\n")
        lost.cut_power()
        assert find_secrets_in_backup(lost, output)
        with boot_guest(packages=packages) as new:
            subprocess.run(["cp", "-a", lost.root / "srv/backup", new.root / "srv"], check=True)
            new.follow("apt-get install /mnt/packages/*.deb\nsystemctl stop 'postgresql@*'\n")
            new.follow(f"axis restore /srv/backup --yes\naxis setup {ANSWERS} || [ $? = 3 ]\n")
            new.follow("cd /srv/axis; export SUDO_UID=$(id -u hoa)\n")
            resume_ledger(new, "$(id -u nam)")
            new.follow(f"{SETUP}axis audit consistency\naxis ledger verify\n")
            assert "receipt confirmed" in new.follow("axis trace 7816/VPCP-TTĐT\n")
            assert "doctor.backup-unencrypted" in new.follow("axis doctor --only backup\n")
            new.follow("axis backup key --yes --output /media/recovery.key\n")
            new.follow("systemctl start axis-backup-files axis-backup axis-backup-verify\n")
            new.follow("axis backup verify --recovery-key /media/recovery.key\n")
            check_health(new, ["axis"])
            assert find_secrets_in_backup(new, output) == []


@pytest.mark.parametrize("suite", SUITES)
def test_rabbitmq_is_rebuilt_only_if_it_is_dedicated_and_its_data_is_unusable(packages, suite):
    with boot_guest(suite, packages=packages) as guest:
        install(guest, "/mnt/packages")
        assert list_public_ports(guest) == set()
        check_new_host_name(guest)
        add_amqp_system(guest)
        check_other_faults_keep_the_data(guest)
        check_interrupted_rebuild(guest)
        check_shared_broker_is_left_alone(guest)
        guest.follow("apt-get remove axis\n")
        assert not guest.follow("systemctl list-units --no-legend --state=active 'axis*'\n")
