"""``axis setup``: turn a machine with the Debian package into a running axis, or upgrade it."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, TypeVar
from urllib.parse import urlsplit

import click

from axis.commands.backup import is_output_discarded, show_recovery_key
from axis.commands.cert.anchors import add_trust_options, ask_about_trust
from axis.commands.support.language import get_current_language, translate
from axis.commands.support.output import print_line, print_message, print_refusal, print_result
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.settings import Settings

_T = TypeVar("_T")
#: Beside the settings. It holds the recovery key until a setup has ended by printing it.
_PENDING_KEY: Final = ".recovery-key"


@click.command
@click.option("--host", help="Host name under which the offices reach the axis.")
@click.option("--province", help="Name or code of the province, or national.")
@click.option(
    "--certificate",
    metavar="FILE",
    help="TLS certificate with its chain, or self-signed. It replaces the installed certificate.",
)
@click.option("--key", metavar="FILE", help="Private key of the TLS certificate.")
@click.option("--backup", metavar="FOLDER", help="Folder for backups, on another server.")
@click.option(
    "--recovery-key",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Save the recovery key in this file instead of printing it. An existing file supplies it.",
)
@click.option("--admins", metavar="NAME,NAME", help="Accounts of the first two administrators.")
@add_trust_options
@click.option(
    "--publish-ledger/--no-publish-ledger",
    default=None,
    help="Let anyone download the ledger's public entries, or stop that. A running axis restarts.",
)
@click.option(
    "--database-url",
    envvar="AXIS_DATABASE_URL",
    help="Use this PostgreSQL database instead of creating one. Default: AXIS_DATABASE_URL.",
)
@click.option(
    "--amqp-url",
    envvar="AXIS_AMQP_URL",
    help="Use this RabbitMQ virtual host instead of creating one. Default: AXIS_AMQP_URL.",
)
@click.option(
    "--rebuild-rabbitmq",
    is_flag=True,
    help="If RabbitMQ cannot start with its data, set the data aside without asking.",
)
@click.option("--upgrade", is_flag=True, help="Only upgrade the installation, as the package does.")
@click.option("--no-backup", is_flag=True, help="With --upgrade, do not take a backup first.")
@click.pass_context
def setup(
    context: click.Context,
    /,
    upgrade: bool,
    no_backup: bool,
    rebuild_rabbitmq: bool = False,
    recovery_key: Path | None = None,
    publish_ledger: bool | None = None,
    **given: str | None,
) -> None:
    """Set up the axis on a machine that has the Debian package.

    The command asks for the answers that no option gives. It configures PostgreSQL, RabbitMQ, nginx
    and backups, starts the axis, and checks it. Run it as root. You can run it again at any time,
    for example after an interruption, and it keeps the earlier answers.

    \b
    Examples:
      axis setup
      axis setup --host truc.example.vn --province H41 --backup /srv/backup --admins hoa,nam
    """
    from axis.operations.setup import machine, settings_file

    is_packaged = machine.PROGRAM.is_relative_to(machine.RELEASES) and os.getuid() == 0
    if not (is_packaged and (upgrade or (machine.has_systemd() and machine.is_current_release()))):
        raise AxisError("setup.unsupported")
    os.umask(0o022)
    try:
        with settings_file.hold_settings():
            if upgrade:
                _upgrade(has_backup=not no_backup)
                return
            _give_out_recovery_key(_configure(given), recovery_key)
            if publish_ledger is not None:
                settings_file.save_ledger_publication(is_published=publish_ledger)
            settings = machine.read_settings()
            _start(settings, may_rebuild=rebuild_rabbitmq, must_restart=publish_ledger is not None)
    except OSError as error:
        raise AxisError("setup.program-failed", command="axis", reason=str(error)) from error
    print_message("checking the installation")
    code = machine.run_doctor()
    _warn_of_missing_recipients(settings)
    _print_summary(settings)
    _release_pending_key()
    context.exit(code)


def _ask(given: str | None, option: str, question: str, parse: Callable[[str], _T]) -> _T:
    """Parse an option's value, or ask until the answer is valid."""
    while True:
        if given is None and not sys.stdin.isatty():
            raise click.MissingParameter(param_hint=option, param_type="option")
        try:
            return parse(click.prompt(question, err=True) if given is None else given)
        except AxisError as error:
            if given is not None:
                raise
            print_refusal(error.refusal, get_current_language())


def _configure(given: dict[str, str | None]) -> Settings:
    """Collect and validate the missing answers, and only then store them."""
    from axis.operations.setup import (
        administrators,
        anchors,
        answers,
        machine,
        nginx,
        servers,
        settings_file,
    )

    known = machine.read_settings() if machine.CONFIG.exists() else None
    if known:
        answers.require_same_answers(given, known, administrators.list_administrators())
        host, province = urlsplit(known.gateway.url).hostname or "localhost", ""
    else:
        servers.require_packages(given["database_url"], given["amqp_url"])
        question = translate("Permanent host name of the axis, such as truc.example.vn")
        host = _ask(given["host"], "--host", question, answers.parse_host)
        question = translate('Province, such as Nghệ An, or "national"')
        province = _ask(given["province"], "--province", question, answers.parse_province)

    def load_certificate(text: str) -> tuple[bytes, bytes] | None:
        if text.strip() == "self-signed":
            return None
        chain, question = answers.parse_file(text), translate("File with its private key")
        loaded = answers.load_tls_files(
            chain, _ask(given["key"], "--key", question, answers.parse_file), host
        )
        if loaded[0].count(b"BEGIN CERTIFICATE") == 1:
            print_message(
                "warning: the file has only one certificate; if an intermediate CA has issued it, "
                "clients need that CA's certificate in the same file"
            )
        return loaded

    files = backup = names = None
    is_proxied = not known or nginx.is_behind_local_proxy(known)
    if needs_certificate := bool(given["certificate"]) or (
        is_proxied and nginx.needs_certificate()
    ):
        question = translate('File with the TLS certificate and its chain, or "self-signed"')
        files = _ask(given["certificate"], "--certificate", question, load_certificate)
    if not (known and (known.backup.path or known.is_drill)):
        question = translate("Folder for backups, mounted from another server, such as /srv/backup")
        parse = partial(answers.parse_backup_folder, is_new=not known)
        backup = _ask(given["backup"], "--backup", question, parse)
        _warn_of_local_backup(answers.find_existing_folder(backup))
    if len(administrators.list_administrators()) < 2:
        question = translate("Account names of the first two administrators, such as hoa,nam")
        names = _ask(given["admins"], "--admins", question, answers.parse_administrators)
    trust = ask_about_trust(given, known)
    if backup and known:
        settings_file.add_backup_folder(backup)
    elif backup:
        urls = given["database_url"], given["amqp_url"]
        settings_file.create_settings_file(host, province, backup, *urls)
    anchors.save_answers(*trust)
    if needs_certificate:
        _warn_of_new_issuer(files[0] if files else None)
        nginx.install_certificate(files, host)
    administrators.create_os_accounts(names)
    return machine.read_settings()


def _give_out_recovery_key(settings: Settings, file: Path | None) -> None:
    """Give a new installation its recovery key, before anything is backed up."""
    from axis.operations.backup import recovery_key as keys
    from axis.operations.setup.machine import CONFIG
    from axis.services.ledger.signing import get_signer_state_folder

    pending, recipient = CONFIG.with_name(_PENDING_KEY), settings.backup.recipient
    key = keys.read_recovery_key(pending) if pending.exists() else None
    if key and recipient not in ("", str(key.to_public())):
        pending.unlink()  # `axis backup key` has replaced it
        key = None
    traces = get_signer_state_folder(settings), settings.path(settings.backup.path) / "files/home"
    if not key and (recipient or settings.is_drill or any(map(os.path.exists, traces))):
        if file:
            print_message("--recovery-key is only for a new installation; use `axis backup key`")
        return
    key = keys.provide_recovery_key(file or pending, settings, key)
    if recipient not in ("", str(key.to_public())):
        raise AxisError("setup.conflict", options="--recovery-key")
    show_recovery_key(key, file)
    keys.save_recipient(CONFIG, str(key.to_public()))
    if file:
        pending.unlink(missing_ok=True)


def _release_pending_key() -> None:
    from axis.operations.backup.recovery_key import read_recovery_key
    from axis.operations.setup.machine import CONFIG

    if not (pending := CONFIG.with_name(_PENDING_KEY)).exists():
        return
    if is_output_discarded():
        print_message("warning: the output was discarded; run `axis setup` to see the recovery key")
        return
    show_recovery_key(read_recovery_key(pending), None)
    pending.unlink()


def _start(settings: Settings, *, may_rebuild: bool, must_restart: bool) -> None:
    from axis.commands.console import print_credentials
    from axis.operations.setup import (
        administrators,
        anchors,
        backups,
        machine,
        nginx,
        rabbitmq,
        servers,
        upgrade,
    )

    print_message("setting up PostgreSQL, RabbitMQ and nginx")
    servers.keep_packages()
    servers.create_database(settings)
    servers.enable_restarts(settings)
    servers.record_database_folders(settings)
    backups.release_commits(settings)
    if servers.is_local_broker(settings.amqp.url):
        _set_up_broker(settings, may_rebuild=may_rebuild)
    if nginx.is_behind_local_proxy(settings):
        nginx.enable_site(urlsplit(settings.gateway.url).hostname or "localhost")
    print_message("creating the tables, keys and queues")
    machine.take_over_home()
    machine.run_program(machine.PROGRAM, "init", "--wait=60")
    if stop := machine.find_stop(settings):
        raise stop if stop.code.startswith("notary.backup-") else AxisError("setup.stopped")
    if not (settings.backup.synchronous or backups.recommend_mode(settings)):
        # Commits do not wait for the backup, so its failure must not delay the deliveries.
        rabbitmq.refill_queues(settings, _print_lost_accounts)
    if not settings.is_drill:
        backups.start_backups(settings)
    rabbitmq.refill_queues(settings, _print_lost_accounts)
    anchors.install_pending()
    print_message("starting the axis")
    if must_restart:
        upgrade.restart_gateway()
    upgrade.enable_process_units()
    machine.wait_until_running()
    if nginx.is_behind_local_proxy(settings):
        nginx.check_site(settings.gateway.url)
    if not settings.is_drill:
        print_message("taking and verifying a backup")
        backups.schedule_backups()
    _print_problems(backups.recommend_mode(settings))
    for name in administrators.grant_roles(print_credentials):
        print_message("an existing administrator must run `axis admin add {name} --all`", name=name)


def _set_up_broker(settings: Settings, *, may_rebuild: bool) -> None:
    from axis.operations.setup.rabbitmq import LocalBroker

    def confirm(reason: str) -> bool:
        if may_rebuild or not sys.stdin.isatty():
            return may_rebuild
        print_message(
            "RabbitMQ cannot start with its data: {reason}\nThe data will be set aside, and the "
            "queues rebuilt from the database. Packages with a receipt are safe. AMQP systems must "
            "be provisioned again.",
            reason=reason,
        )
        return click.confirm(translate("Do you want to continue?"), err=True)

    broker = LocalBroker(settings)
    if folder := broker.start(confirm):
        print_message("RabbitMQ's unusable data was moved to {path}", path=folder)
    if not (is_dedicated := broker.restrict()):
        print_message(
            "RabbitMQ is shared, clustered or configured by hand, so its settings were not "
            "changed; protect its ports with a firewall"
        )
    elif broker.systems:
        print_message("allow only the AMQP systems to reach RabbitMQ's AMQP port in the firewall")
    broker.create_accounts(is_dedicated=is_dedicated)


def _print_problems(problems: list[AxisError]) -> None:
    for problem in problems:
        print_refusal(problem.refusal, get_current_language())


def _print_lost_accounts(systems: list[str]) -> None:
    if systems:
        print_result(
            "RabbitMQ has lost the accounts of these AMQP systems. Provision them again, give them "
            "their new passwords, and ask them to resubmit all packages that have no receipt:"
        )
    for system_id in systems:
        print_line(f"  axis system provision {system_id} --yes")


def _warn_of_missing_recipients(settings: Settings) -> None:
    from axis.operations.setup.machine import has_alert_recipients

    if not (settings.is_drill or has_alert_recipients(settings)):
        _print_problems([AxisError("alert.nobody")])


def _warn_of_new_issuer(chain: bytes | None) -> None:
    from axis.operations.doctor.trust import TLS_CHAIN
    from axis.operations.setup.nginx import has_new_issuer

    if TLS_CHAIN.exists() and has_new_issuer(TLS_CHAIN.read_bytes(), chain):
        print_message(
            "warning: the TLS certificate has a new issuer, so agents that were enrolled with --ca "
            "may be unable to connect; save the new CA's certificate, or {path} if it is "
            "self-signed, as trust/ca.pem in each agent's folder, and restart the agent",
            path=TLS_CHAIN,
        )


def _print_summary(settings: Settings) -> None:
    from axis.operations.setup import machine, nginx
    from axis.services.installation.resources import get_console_url

    print_line("")
    print_result("Console: {url}", url=get_console_url(settings))
    if settings.is_drill:  # nobody needs its keys
        return
    if nginx.TLS_KEY.exists():
        print_result(
            "The backup lacks the TLS files in {path}, so keep a copy.", path=nginx.TLS_KEY.parent
        )
    print_result("Offices check their receipts with this verifier key:")
    print_line(f"  {machine.run_program(machine.PROGRAM, 'ledger', 'key').splitlines()[0]}")
    if settings.gateway.publish_ledger:
        url = settings.gateway.url.rstrip("/")
        print_result("Anyone can verify the ledger at {url}/ledger/YEAR.", url=url)
    else:
        print_result("To let anyone verify the ledger online, run `axis setup --publish-ledger`.")
    _warn_of_local_backup(settings.path(settings.backup.path))
    print_result(
        "Administrators run all further commands in /srv/axis, under their own accounts. Give a "
        "new account its password for this machine with `passwd NAME`."
    )
    print_result("Manual: /usr/share/doc/axis/html/index.html")


def _warn_of_local_backup(folder: Path) -> None:
    from axis.operations.setup.machine import HOME

    if folder.stat().st_dev == HOME.stat().st_dev:
        print_message(
            "warning: the backup is on the same disk as the axis, so one failure would destroy "
            "both; mount a backup server at that folder, and run `axis setup` again"
        )


def _upgrade(*, has_backup: bool) -> None:
    from axis.operations.setup import backups, machine, nginx, servers, upgrade

    units, is_set_up = upgrade.list_process_units(), machine.CONFIG.exists()
    if not machine.is_current_release():
        if is_set_up:
            print_message("backing up the axis and upgrading its database")
            folder, stopped_at = upgrade.upgrade_installation(units, has_backup=has_backup)
            if folder:
                print_message(
                    "the state from before the upgrade, at {time}, is saved in {path}",
                    time=stopped_at.isoformat(),
                    path=folder,
                )
        upgrade.switch_release()
    for path in upgrade.adopt_local_files():
        print_message("kept {path}, which differs from the package's unit", path=path)
    if is_set_up:
        nginx.enable_restarts()
        _print_problems(upgrade.restrict_broker())
    upgrade.start_units(units)
    if is_set_up and machine.has_systemd():
        servers.record_database_folders(machine.read_settings())
        _print_problems(backups.upgrade_backups(machine.read_settings()))
    is_running = is_set_up and bool({"axis.service", "axis@relay.service"} & set(units))
    if is_running := is_running and not machine.is_stopped(machine.read_settings()):
        machine.wait_until_running()
        print_message("the axis is running version {version}", version=Path(sys.prefix).name)
        _warn_of_missing_recipients(machine.read_settings())
    if not (is_running and machine.is_successful("systemctl", "is-active", "axis-backup.timer")):
        print_message("run `axis setup` to complete the installation")
