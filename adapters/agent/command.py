"""The ``axis agent`` commands."""

from __future__ import annotations

import os
from collections.abc import Callable
from datetime import UTC, datetime
from functools import wraps
from pathlib import Path
from typing import Any

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession
from axis.errors import AxisError
from axis.privileges import act_as, act_as_caller, act_as_owner, find_owner

_EXISTING_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)
proxy_option = click.option(
    "--proxy",
    default="",
    metavar="URL",
    hide_input=True,
    help="Outgoing proxy to use and to save in agent.toml, or none. Overrides HTTPS_PROXY.",
)


def add_folder_option(command: Callable[..., None]) -> Callable[..., None]:
    """Add the ``--folder`` option to a command.

    Root runs the command as the folder's owner. A full disk gets a clear error message.
    """

    @wraps(command)
    def run_command(*arguments: Any, folder: Path, **options: Any) -> None:
        from adapters.agent.folders import AgentFolders

        try:
            with act_as_owner(folder):
                command(*arguments, folder=folder, **options)
        except Exception as error:
            full = AgentFolders(folder.absolute()).explain_full_disk(error)
            if full is None:
                raise
            raise full from error

    return click.option(
        "--folder",
        type=click.Path(file_okay=False, path_type=Path),
        default=".",
        help="The agent's working folder. Defaults to the current folder.",
    )(run_command)


@click.command
@click.argument("bundle", type=_EXISTING_FILE)
@add_folder_option
@click.option(
    "--certificate",
    type=_EXISTING_FILE,
    help="Use the office's existing certificate instead of requesting a new one.",
)
@click.option("--key", type=_EXISTING_FILE, help="PEM file with the private key for --certificate.")
@click.option(
    "--module",
    help="PKCS#11 library of the USB token that holds the private key. Use instead of --key.",
)
@click.option("--token", help="Label of the USB token. Required with --module.")
@click.option("--label", help="Label of the private key on the USB token. Required with --module.")
@click.option(
    "--pin-file",
    type=_EXISTING_FILE,
    help="File that contains the USB token's PIN. Required with --module.",
)
@proxy_option
@click.option("--wait", is_flag=True, help="Wait until the operator approves the enrollment.")
@click.option(
    "--again",
    is_flag=True,
    help="Replace the credentials of an enrolled folder, and keep its other settings.",
)
@json_option
@click.pass_obj
def enroll(
    session: CommandSession,
    bundle: Path,
    folder: Path,
    certificate: Path | None,
    key: Path | None,
    module: str | None,
    token: str | None,
    label: str | None,
    pin_file: Path | None,
    proxy: str,
    wait: bool,
    as_json: bool,
    again: bool = False,
) -> None:
    """Enroll this office with the axis using BUNDLE.

    Without --certificate, the command generates a private key on this machine and requests a
    certificate. Telephone the axis operator and read out the displayed fingerprint. After approval,
    run the command again to finish, or use --wait to finish automatically.

    \b
    Examples:
      axis agent enroll H41.12.toml --folder /srv/truc --wait
      axis agent enroll H41.12.toml --certificate office.pem --key office.key
    """
    import time

    from adapters.agent.enrollment import ExistingCredentials, enroll_office, read_bundle
    from adapters.agent.errors import ApprovalPendingError
    from adapters.agent.folders import AgentFolders
    from adapters.agent.run import lock_agent_folder
    from adapters.agent.settings import Pkcs11TokenSettings

    credentials = None
    if certificate is not None:
        pkcs11 = None
        if module is not None:
            if not (token and label and pin_file):
                raise click.UsageError(
                    translate("--module requires --token, --label and --pin-file")
                )
            pkcs11 = Pkcs11TokenSettings(
                module=module, token=token, label=label, pin_file=str(pin_file.absolute())
            )
        credentials = ExistingCredentials(certificate=certificate, key=key, pkcs11=pkcs11)
    with act_as_caller(bundle):
        parsed_bundle, is_shown = read_bundle(bundle), False
    if again and (places := AgentFolders(folder.absolute())).state.is_dir():
        click.get_current_context().with_resource(lock_agent_folder(places))
    while True:
        try:
            places = enroll_office(
                folder, parsed_bundle, own=credentials, lang=session.lang, proxy=proxy, again=again
            )
            break
        except ApprovalPendingError as error:
            if not wait:
                raise
            if not is_shown:
                print_message(str(error.refusal.text(session.lang)))
                print_message(error.refusal.hint(session.lang))
                is_shown = True
            time.sleep(5)
    if as_json:
        print_json_object(
            {"office": parsed_bundle.office, "url": parsed_bundle.url, "folder": str(places.home)}
        )
    else:
        print_message(f"{parsed_bundle.office}: {places.home}")
        print_message(
            "to check the installation, run: axis agent doctor --folder {home}", home=places.home
        )


@click.command
@add_folder_option
@click.option(
    "--vxp",
    metavar="ADDRESS:PORT",
    help="Serve the VXP API for an eOffice system on this address and port.",
)
@click.option(
    "--enroll",
    "may_enroll",
    is_flag=True,
    help="If the folder is not enrolled yet, wait for enrollment in the web mailbox.",
)
def run(folder: Path, vxp: str | None, may_enroll: bool) -> None:
    """Run the agent to send and receive documents.

    The agent sends the documents placed in ``outbox`` and saves incoming documents in ``inbox``. It
    runs until it is stopped.

    With --vxp, or with a [vxp] section in agent.toml, an eOffice system on this machine can send
    and receive documents through the agent. Run `axis agent vxp` to show the connection settings.

    \b
    Examples:
      axis agent run --folder /srv/truc
      axis agent run --folder /srv/truc --vxp 127.0.0.1:8041
    """
    import signal
    import threading

    from adapters.agent.run import OfficeAgent, run_agent

    def announce(agent: OfficeAgent | None) -> None:
        if agent is None:
            print_message(
                "to enroll this office, run: axis agent open --folder {home}", home=folder
            )
            return
        print_message(f"{agent.settings.office}: {agent.places.home}")
        if agent.settings.web.enabled:
            print_message("to open the mailbox, run: axis agent open --folder {home}", home=folder)
        if agent.listening is not None:
            print_message(
                "the VXP API is listening on http://{listening}:{listening_2}",
                listening=agent.listening[0],
                listening_2=agent.listening[1],
            )

    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    run_agent(folder, stop, listen=vxp, may_enroll=may_enroll, announce=announce)


@click.command("open")
@add_folder_option
@click.option("--no-browser", is_flag=True, help="Print the link instead of opening a browser.")
@json_option
def open_(folder: Path, no_browser: bool, as_json: bool) -> None:
    """Open the running agent's mailbox in a browser.

    Anyone who may write to the `outbox` folder can use this command. The link works once, within
    two minutes, and only on this computer. The session lasts for 12 hours.

    \b
    Examples:
      axis agent open --folder /srv/truc
      axis agent open --folder /srv/truc --no-browser
    """
    import webbrowser

    from adapters.agent.folders import AgentFolders
    from adapters.agent.web.sessions import create_signin_link

    link = create_signin_link(AgentFolders(folder.absolute()))
    if as_json:
        print_json_object({"url": link})
    elif no_browser or not webbrowser.open(link):
        print_line(link)


@click.command
@add_folder_option
@click.option(
    "--new",
    is_flag=True,
    help="Generate a new shared secret. The old secret stops working immediately.",
)
@json_option
def vxp(folder: Path, new: bool, as_json: bool) -> None:
    """Show the VXP connection settings for a local eOffice system.

    Enter the endpoint, systemid and secret in the eOffice system's VXP client.

    \b
    Examples:
      axis agent vxp --folder /srv/truc
      axis agent vxp --folder /srv/truc --new --json
    """
    from adapters.agent.settings import load_agent_settings
    from adapters.agent.vxp_endpoint import (
        get_vxp_system_id,
        load_or_create_secret,
        renew_secret,
        resolve_listen_address,
    )

    settings = load_agent_settings(folder)
    secret = (renew_secret if new else load_or_create_secret)(settings, folder)
    found = resolve_listen_address(settings.vxp)
    row = {
        "endpoint": f"http://{found[0]}:{found[1]}" if found else None,
        "systemid": get_vxp_system_id(settings),
        "secret": secret.decode("utf-8", "replace"),
    }
    if as_json:
        print_json_object(row)
        return
    for name, value in row.items():
        print_line(f"{name:10}{value or '–'}")
    if found is None:
        print_message("to enable the VXP API, run: axis agent run --vxp 127.0.0.1:8041")


@click.command
@click.argument("document")
@click.argument("code", type=click.Choice(["01", "02", "03", "04", "05", "06", "15", "16"]))
@click.option(
    "--say", "said", help="Comment to send with the status, such as the reason for a refusal."
)
@add_folder_option
@json_option
def status(document: str, code: str, said: str | None, folder: Path, as_json: bool) -> None:
    """Report the processing status of an incoming document.

    DOCUMENT is the document's folder in ``inbox`` or its document number.

    The status is queued, and the running agent sends it. You can also report a status by creating a
    file such as ``03.txt`` in the document's folder.

    \b
    Examples:
      axis agent status 7816/VPCP-TTĐT 03
      axis agent status 7816/VPCP-TTĐT 02 --say 'gửi nhầm nơi nhận'
    """
    from datetime import UTC, datetime

    from adapters.agent.reporting import (
        create_status_job,
        find_delivery,
        find_folder_delivery,
        queue_status_job,
    )
    from adapters.agent.run import OfficeAgent
    from axis.envelope.values import StatusCode

    agent = OfficeAgent(folder)
    with agent.open_spool() as spool:
        paths = (parent / document for parent in (agent.places.inbox, agent.places.home))
        named = next(filter(os.path.isdir, paths), None)
        delivery = find_folder_delivery(agent.places, spool, named) if named else None
        delivery = delivery or find_delivery(spool, document)
        job = create_status_job(
            delivery,
            StatusCode(code),
            agent.places,
            None if agent.uses_typed_pin else agent.signer,
            now=datetime.now(UTC),
            said=said,
            office_name=spool.find_office_name(agent.settings.office),
        )
        queue_status_job(spool, job, said)
    if as_json:
        print_json_object({"job": job.id, "document": delivery.target, "status_code": code})
    else:
        print_message(f"{code}: {delivery.target}")


def _read_password(path: Path | None) -> str | None:
    from axis.formats.decoding import read_text

    if not path:
        return None
    with act_as_caller(path):
        return read_text(path).strip()


def _print_notice(notice: AxisError) -> None:
    lang = click.get_current_context().obj.lang
    print_message(str(notice.refusal.text(lang)))
    print_message(notice.refusal.hint(lang))


_password_option = click.option(
    "--password-file",
    type=_EXISTING_FILE,
    help="File with the password of the private keys. Without it, the keys are left out.",
)


@click.command
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@add_folder_option
@_password_option
@json_option
def backup(file: Path, folder: Path, password_file: Path | None, as_json: bool) -> None:
    """Write the mailbox's registers, drafts and documents to the ZIP file FILE.

    The agent can keep running.

    \b
    Examples:
      axis agent backup /media/usb/truc.zip --folder /srv/truc
      axis agent backup /media/usb/truc.zip --password-file password.txt
    """
    from adapters.agent.backup import LAST_BACKUP_KEY, iter_backup
    from adapters.agent.context import AgentContext
    from axis.durable import open_durably

    agent, password, owner = AgentContext(folder), _read_password(password_file), find_owner(folder)
    if file.resolve().parent.is_relative_to(agent.places.home.resolve()):
        raise AxisError("agent.backup-inside", path=str(agent.places.home))
    skipped: list[str] = []
    with act_as_caller(file), open_durably(file, mode=0o600) as output, act_as(owner):
        output.writelines(iter_backup(agent.places, agent.settings, password, skipped=skipped))
    with agent.open_spool() as spool:
        spool.set_value(LAST_BACKUP_KEY, datetime.now(UTC).isoformat())
    if skipped:
        _print_notice(AxisError("agent.backup-skipped", names=", ".join(skipped)))
    if as_json:
        print_json_object({"file": str(file), "keys": password is not None, "skipped": skipped})
    else:
        print_line(str(file))


@click.command
@click.argument("file", type=_EXISTING_FILE)
@add_folder_option
@_password_option
@json_option
def restore(file: Path, folder: Path, password_file: Path | None, as_json: bool) -> None:
    """Restore the backup FILE into a folder that has no documents yet.

    \b
    Examples:
      axis agent restore truc.zip --folder /srv/truc
      axis agent restore truc.zip --folder /srv/truc --password-file password.txt
    """
    from adapters.agent.folders import AgentFolders
    from adapters.agent.restore import restore_mailbox
    from adapters.agent.run import lock_agent_folder

    password = _read_password(password_file)
    (places := AgentFolders(folder.absolute())).prepare()
    with lock_agent_folder(places):
        label, has_keys, notices = restore_mailbox(file, places, password)
    print_message("the backup is from the office {office}", office=label.office or "?")
    for notice in notices:
        _print_notice(notice)
    if as_json:
        about = {"office": label.office, "made_at": label.made_at.isoformat()}
        print_json_object({"folder": str(places.home), "keys": has_keys} | about)
    elif has_keys:
        print_message("the mailbox and its keys are restored; start the agent")
    else:
        print_message(
            "the mailbox is restored without keys; enroll this folder unless it is enrolled"
        )


@click.command("list")
@add_folder_option
@click.option("--all", "everything", is_flag=True, help="Include finished items.")
@add_output_format_options
def list_(folder: Path, everything: bool, as_json: bool) -> None:
    """List pending incoming and outgoing documents and their errors.

    The number of items in each folder is shown below the table.

    \b
    Examples:
      axis agent list
      axis agent list --all --json
    """
    from adapters.agent.catch_up import list_restore_warnings
    from adapters.agent.compose import build_staff_note
    from adapters.agent.outbox import count_folder_entries
    from adapters.agent.run import OfficeAgent
    from adapters.agent.sending import list_unsent_items
    from adapters.agent.spool import OPEN_JOB_STATES, SendJob, SpooledDelivery
    from adapters.agent.tracking import list_open_refusals, list_undelivered_jobs

    agent = OfficeAgent(folder)
    with agent.open_spool() as spool:
        jobs = (
            spool.list_all(SendJob)
            if everything
            else spool.list_due(SendJob, OPEN_JOB_STATES, float("inf"))
        )
        if not everything:
            jobs += list_undelivered_jobs(agent.places, spool)
            jobs += list_open_refusals(agent.places, spool, datetime.now(UTC))
        deliveries = spool.list_all(SpooledDelivery)
        items, blocked = list_unsent_items(agent.places, spool)
        for warning in list_restore_warnings(spool):
            _print_notice(warning)
    rows = [
        {
            "way": "out",
            "name": job.name if job.report_of is None else f"status {job.name}",
            "state": job.state,
            "tries": job.tries,
            "code": job.told.code if job.told else None,
            "text": job.told.text if job.told else None,
            "id": job.package_id or job.id,
        }
        for job in jobs
    ]
    outbox_reasons = {drop.name: None for drop in items} | {
        files.name: build_staff_note(files.error, agent.settings.lang) for files in blocked
    }
    rows += [
        {
            "way": "out",
            "name": name,
            "state": "outbox",
            "tries": 0,
            "code": note.code if note else None,
            "text": note.text if note else None,
            "id": None,
        }
        for name, note in outbox_reasons.items()
    ]
    rows += [
        {
            "way": "in",
            "name": delivery.target or delivery.facts.get("sign"),
            "state": delivery.state,
            "tries": delivery.tries,
            "code": delivery.told.code if delivery.told else None,
            "text": delivery.told.text if delivery.told else None,
            "id": delivery.id,
        }
        for delivery in deliveries
        if everything or delivery.state not in {"done", "stored", "gone", "refused"}
    ]
    print_rows(rows, as_json=as_json, columns=("way", "name", "state", "tries", "code", "text"))
    if not as_json:
        print_message(
            ", ".join(
                f"{name} {count}" for name, count in count_folder_entries(agent.places).items()
            )
        )


@click.command
@add_folder_option
@json_option
@click.pass_context
def doctor(context: click.Context, folder: Path, as_json: bool) -> None:
    """Check the agent's installation.

    The checks cover the folders, the private key, the trust store, the connection to the axis, the
    system clock and the ledger. The exit code is 1 if a check fails.

    \b
    Examples:
      axis agent doctor
      axis agent doctor --folder /srv/truc --json
    """
    from adapters.agent.doctor import run_agent_checks

    has_failed = False
    for finding in run_agent_checks(folder, context.obj.lang):
        has_failed = has_failed or finding.outcome == "wrong"
        if as_json:
            print_json_object(
                {
                    "check": finding.check,
                    "outcome": finding.outcome,
                    "text": finding.text,
                    "hint": finding.hint,
                }
            )
        else:
            print_line(f"{finding.outcome:8} {finding.check:9} {finding.text}")
            if finding.hint:
                print_line(f"         → {finding.hint}")
    if has_failed:
        context.exit(1)
