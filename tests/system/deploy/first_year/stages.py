"""The events of the year, in their order. Each stage returns the alerts that it must cause."""

from __future__ import annotations

import re
import shutil
import signal
import subprocess
from datetime import datetime, timedelta
from pathlib import Path

from axis import VIETNAM_TIMEZONE
from tests.support.documents import H41
from tests.support.mail_server import PASSWORD, USER
from tests.support.national_axis import SECRET, SYSTEM
from tests.support.wine import start_wine, to_windows_path
from tests.system.deploy.first_year.offices import (
    COMMUNE,
    DEPARTMENT,
    MERGED,
    NAMES,
    URL,
    VILLAGE,
    EOffice,
    FolderOffice,
)
from tests.system.deploy.first_year.province import Province
from tests.system.deploy.windows_computer import PROGRAM, WindowsComputer
from tests.system.manual.pages import PAGES, blocks, follow

WITNESS = "env AXIS_CONFIG=/srv/witness/axis.toml /srv/witness/usr/lib/axis/bin/axis witness"
AGENT = (rf"{PROGRAM}\Scripts\axis.exe", "agent")
#: The province only names its servers. Every limit and interval keeps its shipped value.
SETTINGS = """
[trust]
crl_urls = ["{crls}/root.crl", "{crls}/issuing.crl"]
[alerts]
mail_to = ["truc@example.vn"]
smtp_host = "localhost"
smtp_port = {smtp_port}
smtp_user = "{smtp_user}"
smtp_password = "/srv/axis/smtp.password"
smtp_ca = "/srv/axis/tls-ca.pem"
"""
RECOVERY_KEY = "--recovery-key /srv/safe/recovery.key"


def install(p: Province) -> tuple[str, ...]:
    """Install the axis, a witness and the link, and move the province's own office."""
    shutil.copytree(p.folder / "tls", p.guest.root / "srv/safe")
    p.guest.follow("cd /mnt/packages\n")
    answers = "--host localhost --province H41 --backup /srv/backup --admins hoa,nam"
    tls = "--certificate /srv/safe/server.pem --key /srv/safe/server.key"
    follow(p.guest, "install.md", answers=f"{answers} {tls} {RECOVERY_KEY}")
    p.run_as_root("passwd hoa")
    p.run_as_root("passwd nam")
    p.run_as_root("printf '#!/bin/sh\\necho MAT-KHAU' | install /dev/stdin /opt/type-password")
    p.key = p.run("axis ledger key 2>/dev/null").strip()
    p.run_as_root(
        "mkdir /srv/witness\ndpkg-deb --extract /mnt/packages/axis_*.deb /srv/witness\n"
        f'printf \'home = "/srv/witness/home"\\n[witness]\\nlogs = ["{p.key}"]\\n\''
        " > /srv/witness/axis.toml"
    )
    p.run_as_root(f"{WITNESS} init > witness.vkey\nsystemd-run -q {WITNESS} serve")
    witness = (p.desk / "witness.vkey").read_text().strip()
    p.run_as_root(
        "axis cert init-ca trial-ca\ninstall -m 644 trial-ca/anchors/root.pem root.pem\n"
        "install -o axis /srv/safe/ca.pem tls-ca.pem\n"
        f"printf '{PASSWORD.decode()}' | install -o axis -m 600 /dev/stdin smtp.password\n"
        f"printf {SECRET} | install -o axis -m 600 /dev/stdin vdxp.secret"
    )
    fingerprint = '"$(openssl x509 -in root.pem -noout -fingerprint -sha256)"'
    p.run(
        f"axis cert trust root.pem trial-ca/intermediates/issuing.pem --fingerprint {fingerprint}"
    )
    for file in (p.desk / "trial-ca/crls").iterdir():
        p.crl_site.files[f"/{file.name}"] = lambda _, file=file: file.read_bytes()
    settings = p.guest.root / "etc/axis/axis.toml"
    notary = f'[notary]\nwitnesses = ["http://127.0.0.1:8047 {witness}"]\nwitness_quorum = 1\n'
    more = SETTINGS.format(crls=p.crl_site.url, smtp_port=p.inbox.port, smtp_user=USER.decode())
    settings.write_text(settings.read_text().replace("[notary]\n", notary) + more)
    p.run_as_root("systemctl restart axis")

    first, second, *_ = blocks(PAGES / "province.md")
    others = [f"{DEPARTMENT},Sở Y tế,provincial,{H41}"]
    others += [f"{code},{NAMES[code]},commune,{H41}" for code in (COMMUNE, MERGED, VILLAGE)]
    output = p.run(first.replace("\nEND_OF", "\n".join(["", *others, "END_OF"])), by="nam")
    secret = re.search(r"(?m)^[\w-]{32,}$", output)[0]
    p.eoffice = EOffice(p.traffic, secret, p.folder / "tls/ca.pem")
    p.stack.callback(p.eoffice.http.close)
    p.traffic.repeat(p.eoffice.work)
    example = "https://vxp.example.vn --system-id h41"
    assert example in second
    p.run(second.replace(example, f"{p.traffic.nation.url} --system-id {SYSTEM}"))
    _register(p, H41, p.eoffice)
    return ()


def connect_client(p: Province) -> tuple[str, ...]:
    """Move a department whose own program signs its documents."""
    home = p.folder / "client"
    for name in ("outbox", "inbox", "rejected"):
        (home / name).mkdir(parents=True)
    p.run('axis system add so-y-te --name "Sở Y tế"')
    _give_token(p)
    _give_certificate(p, days=200)
    (home / "axis.vkey").write_text(p.key)
    shutil.copy(Path(__file__).with_name("client_office.py"), home)
    programs = re.findall(
        r"(?s)```python\n(.*?)```", (PAGES / "../integrate/clients.md").read_text()
    )
    (home / "repair.py").write_text(next(text for text in programs if "def repair(" in text))
    argv = [p.release / "client/bin/python", "client_office.py", URL, p.desk / "trial-ca"]
    with (home / "log").open("w") as log:
        env = {"LD_PRELOAD": str(p.clock.library)}
        program = subprocess.Popen(
            [*argv, p.folder / "tls/ca.pem"], cwd=home, env=env, stdout=log, stderr=log
        )
    p.stack.enter_context(program)
    p.stack.callback(program.kill)
    p.run(f"axis peer move vdxp {DEPARTMENT} --to so-y-te --yes")
    office = FolderOffice(p.traffic, DEPARTMENT, home, names_sender=True)
    p.traffic.repeat(office.work)
    _register(p, DEPARTMENT, office)
    return ()


def move_communes(p: Province) -> tuple[str, ...]:
    """Move all communes to the eOffice system, and then give one of them the Windows agent."""
    p.skip_to_month(5)
    p.run(f"axis peer move vdxp --communes {H41} --to eoffice --yes")
    for code in (COMMUNE, MERGED, VILLAGE):
        _register(p, code, p.eoffice)
    wine = p.stack.enter_context(start_wine(p.folder / "wine", LD_PRELOAD=str(p.clock.library)))
    p.computer = WindowsComputer(wine)
    assert p.computer.install(next(p.release.glob("axis-agent-*.exe"))) == 0
    p.run(f"axis enrollment new {VILLAGE} --url {URL} --ca tls-ca.pem --output bundle.toml")
    enroll = (*AGENT, "enroll", to_windows_path(p.desk / "bundle.toml"), "--folder", r"C:\Truc")
    fingerprint = re.search(r"\w{4}(-\w{4}){4}", wine.run(*enroll, check=False).stdout)[0]
    (request,) = p.read_rows("axis enrollment list")
    office = FolderOffice(p.traffic, VILLAGE, p.computer.path(r"C:\Truc"), names_sender=False)
    p.traffic.systems[VILLAGE] = office
    p.traffic.repeat(office.work)
    p.run(
        f"axis enrollment approve {request['id']} --fingerprint {fingerprint} --authority trial-ca"
    )
    wine.run(*enroll)
    return ()


def merge_communes(p: Province) -> tuple[str, ...]:
    """A commune of the eOffice system becomes part of the commune with the agent."""
    p.run(f"axis office merge {MERGED} --into {VILLAGE} --on {p.year}-07-01 --basis 'NQ 1678'")
    p.traffic.successors[MERGED] = VILLAGE
    p.skip_to(datetime(p.year, 6, 30, 23, 50, tzinfo=VIETNAM_TIMEZONE))
    p.advance_to(datetime(p.year, 6, 30, 23, 59, 50, tzinfo=VIETNAM_TIMEZONE))
    p.wait_for_letters(10)
    return ()


def renew_certificate(p: Province) -> tuple[str, ...]:
    p.skip_to_month(8, "doctor.certificate-ends")
    p.wait_for_alert("doctor.certificate-ends")
    _give_certificate(p, days=730)
    return ("doctor.certificate-ends",)


def lose_national_axis(p: Province) -> tuple[str, ...]:
    p.skip_to_month(9)
    p.traffic.nation.fault = lambda operation: "drop" if operation == "sendEdoc" else "page"
    p.wait_for_letters(8)
    p.skip(minutes=6)
    p.wait_for_alert("doctor.peer-down")
    p.skip_to(datetime.now(VIETNAM_TIMEZONE) + timedelta(hours=25), "vdxp")
    p.wait_for_letters(8)
    p.skip(minutes=3)
    p.wait_for_letters(6)
    p.traffic.nation.fault = lambda _: None
    return ("doctor.peer-down",)


def fill_disk(p: Province) -> tuple[str, ...]:
    """The disk of the documents, the database and the queues fills up to its last byte."""
    p.skip_to_month(10)
    free = "$(df -B1 --output=avail /mnt/disk/data | tail -1)"
    p.run_as_root(f"fallocate -l $(({free} - 500000000)) /mnt/disk/data/first")
    p.wait_for_alert("doctor.disk-full")
    p.run_as_root("cat /dev/zero > /mnt/disk/data/rest || true")
    for minutes in (6, 3):
        p.clock.skip_to(datetime.now(VIETNAM_TIMEZONE) + timedelta(minutes=minutes))
        p.wait_for_letters(10)
    p.run_as_root("rm /mnt/disk/data/first /mnt/disk/data/rest")
    p.wait_for_arrivals()
    p.run("axis clock confirm --yes")  # the full database could not have stored it
    return ("doctor.disk-full",)


def fill_backup_disk(p: Province) -> tuple[str, ...]:
    """The backup server has no room for the next part of the database's log."""
    p.run_as_root("fallocate -l 4G /mnt/disk/remote/x || cat /dev/zero >> /mnt/disk/remote/x || :")
    p.run_as_root("truncate --size -8192 /mnt/disk/remote/x")
    p.run_as_root("sudo -iu postgres psql -c 'select pg_switch_wal()'")
    _work_without_backup(p)
    p.run_as_root("rm /mnt/disk/remote/x")
    return ("doctor.backup-unreachable",)


def hang_backup_share(p: Province) -> tuple[str, ...]:
    """The backup server stops answering. The later restore needs the backup to continue."""
    p.share.send_signal(signal.SIGSTOP)
    _work_without_backup(p)
    p.share.send_signal(signal.SIGCONT)
    return ("doctor.backup-unreachable",)


def replace_administrator(p: Province) -> tuple[str, ...]:
    """Nam, who knows the eOffice system's secret, leaves. Lan gives all later approvals."""
    (remove,) = re.findall(r"`(axis admin remove nam)`", (PAGES / "access.md").read_text())
    (departure,) = p.read_rows(f"{remove} --yes")
    assert "admin.departed" in p.run("if axis status; then false; fi", by="nam")
    steps = {step["kind"]: step["command"] for step in departure["remaining"]}
    p.run_as_root(f"{steps['group']}\n{steps['os-account']}\n({steps['processes']}) || [ $? = 1 ]")

    nam = EOffice(p.traffic, p.eoffice.secret, p.folder / "tls/ca.pem")
    p.eoffice.secret = p.run("axis system secret new eoffice 2>/dev/null").strip()
    with nam.http:
        assert nam.is_admitted()
        p.run(f"{steps['credential']} --yes")
        p.wait_until_empty(nam.is_admitted, 10)
    (departure,) = p.read_rows(f"{remove} --yes")
    assert [step["kind"] for step in departure["remaining"]] == ["recipients"]

    assert "doctor.few-administrators" in p.run("axis doctor --only administrators || [ $? = 1 ]")
    p.run_as_root("adduser --gecos Lan lan\nadduser lan axis-admin")
    p.run("axis admin add lan --all --why 'QĐ 12/QĐ-STTTT'")
    p.colleague = "lan"
    p.run("axis doctor --only administrators", by="lan")
    return ()


def change_key(p: Province) -> tuple[str, ...]:
    p.run("axis ledger export --output copy")  # an auditor compares it in the next year
    p.run_with_approval('axis notary rotate --yes --why "thay khóa định kỳ"')
    assert p.run("axis ledger key 2>/dev/null").split()[0] != p.key
    return ()


def restore_last_night(p: Province) -> tuple[str, ...]:
    """The database goes back to the night's backup, and loses the letters of the morning."""
    nation = p.traffic.nation
    p.skip_to(datetime(p.year, 11, 17, 1, 30, tzinfo=VIETNAM_TIMEZONE))
    first = len(p.traffic.letters)
    p.wait_for_arrivals()
    saved = {copy.id for copy in nation.select(status="done")}
    night = datetime.now(VIETNAM_TIMEZONE)
    p.skip(hours=8)
    p.wait_for_letters(20)

    restore, requeue, start = blocks(PAGES / "backup.md", root_steps=True, section="Restore")
    p.guest.follow(
        restore, instead={"--yes": f"--yes {RECOVERY_KEY} --until {night:%Y-%m-%dT%H:%M:%S+07:00}"}
    )
    p.before_restore = range(first, len(p.traffic.letters) + 1)
    confirmed = [copy for copy in nation.select(status="done", kind="edoc") if copy.id not in saved]
    p.run_with_approval('axis recovery resume --yes --why "khôi phục bản sao lưu đêm qua"')
    p.run(requeue)
    p.run_as_root(f"{start.strip()} || [ $? = 1 ]")
    # The background checks start within a minute. A skip before that would make them overdue.
    consequences = ("doctor.peer-held", "doctor.peer-further-failure")
    p.wait_until_empty(lambda: p.list_alerts(*consequences) != ["recovery.items-open"])
    p.wait_for_alert("recovery.items-open")

    p.eoffice.repair()
    p.wait_until_empty(nation.list_unconfirmed)
    p.wait_for_letters(10)
    # The national axis lists the period's packages, and the offices say which they lack.
    missing = p.traffic.list_missing(len(p.traffic.letters))
    for copy in confirmed:
        if (int(copy.number.partition("/")[0]), copy.to) in missing and not copy.is_from_client:
            copy.status = "initial"
    p.wait_for_arrivals()
    for row in p.read_rows("axis recovery status"):
        p.run(f"axis recovery close {row['id']} --why 'đã đối chiếu' --yes")
    return ("recovery.items-open",)


def upgrade(p: Province) -> tuple[str, ...]:
    """Install the next release on the server and then on the clerk's computer."""
    p.skip_to_month(12)
    command, *_ = blocks(PAGES / "upgrade.md", root_steps=True)
    p.guest.follow(command, instead={"./axis_VERSION_amd64": "/mnt/packages/next/*"})
    assert "9999_next" in p.run("axis db check")
    assert p.computer.install(next(p.release.glob("next/axis-agent-*.exe"))) == 0
    return ()


def pass_new_year(p: Province) -> tuple[str, ...]:
    """The year ends at midnight for the offices, and seven hours later for the ledger."""
    midnight = datetime(p.year + 1, 1, 1, tzinfo=VIETNAM_TIMEZONE)
    p.skip_to(midnight - timedelta(minutes=10))
    for moment in (midnight, midnight + timedelta(hours=7)):
        p.advance_to(moment - timedelta(seconds=10))
        p.wait_for_letters(10)
    return ()


def renew_token(p: Province) -> tuple[str, ...]:
    """The first day's tokens and its permission for unsigned packages expire."""
    alerts = ("doctor.token-ends", "doctor.policy-ends")
    p.advance_to(datetime(p.year + 1, 2, 25, 9, tzinfo=VIETNAM_TIMEZONE))
    # The agent asks for a renewal at its start, and its timer ignores the skipped time.
    p.computer.wine.run("net", "stop", "AxisAgent")
    p.wait_until_empty(p.computer.list_programs)
    p.computer.wine.run("net", "start", "AxisAgent")
    p.wait_until_empty(lambda: sorted(p.list_alerts("clock.gap")) != sorted(alerts))
    p.skip(hours=25)
    p.wait_for_alert("doctor.token-ends")  # both alerts are due at the same time
    _give_token(p, "--rotate")
    p.run(f"axis policy signing eoffice legacy-unsigned --until {p.year + 2}-03-09 --why 'gia hạn'")
    p.wait_for_resolution()
    p.skip_to(datetime(p.year + 1, 3, 16, 9, tzinfo=VIETNAM_TIMEZONE))
    return alerts


def _work_without_backup(p: Province) -> None:
    """Check that the outage is reported, and that letters and the console do not wait for it."""
    p.is_backup_down = True
    p.wait_for_alert("doctor.backup-unreachable")
    p.skip(minutes=3)  # a consequence would now send an alert of its own
    p.wait_for_arrivals()
    p.eoffice.http.get(f"{URL}/console/signin", timeout=30).raise_for_status()
    p.is_backup_down = False


def _register(p: Province, code: str, system) -> None:
    """Let the national axis's operator register a moved office, a few letters later."""
    p.wait_for_letters(2)
    p.traffic.nation.client_offices.add(code)
    p.traffic.systems[code] = system
    p.during_moves.update(range(len(p.traffic.letters) - 30, len(p.traffic.letters) + 2))


def _give_token(p: Province, option: str = "") -> None:
    token = p.run(
        f"axis system token new so-y-te --scope send --scope receive {option} 2>/dev/null"
    )
    (new := p.folder / "client/token.new").write_text(token.strip())
    new.rename(new.with_suffix(""))


def _give_certificate(p: Province, *, days: int) -> None:
    stem = f"trial-ca/offices/{DEPARTMENT}"
    p.run(
        f'axis cert issue trial-ca --name "Sở Y tế" --code {DEPARTMENT} --days {days}\n'
        f"axis cert register {stem}.pem --office {DEPARTMENT}"
    )
    (files := p.folder / f"client/signer-{days}").mkdir()
    for suffix in (".pem", ".key"):
        shutil.move(p.desk / f"{stem}{suffix}", files / f"office{suffix}")
    (link := files.with_name("link")).symlink_to(files)
    link.rename(files.with_name("signer"))
