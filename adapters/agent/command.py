"""The commands ``axis agent enroll|run|vxp|status|list|doctor`` of the office agent."""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import Any

import click

from axis.commands.support.output import (
    json_option,
    rows_option,
    say,
    show_line,
    show_object,
    show_rows,
)
from axis.commands.support.session import Session

_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


def _folder_option(command: Callable[..., None]) -> Callable[..., None]:
    """Add the ``--folder`` option to a command, and report a full disk as a clear error."""

    @wraps(command)
    def run_command(*arguments: Any, folder: Path, **options: Any) -> None:
        from adapters.agent.folders import Places

        try:
            command(*arguments, folder=folder, **options)
        except Exception as error:
            full = Places(folder.absolute()).explain_full_disk(error)
            if full is None:
                raise
            raise full from error

    return click.option(
        "--folder",
        type=click.Path(file_okay=False, path_type=Path),
        default=".",
        help="The agent's folder; default: here.",
    )(run_command)


@click.command
@click.argument("bundle", type=_FILE)
@_folder_option
@click.option("--certificate", type=_FILE, help="A certificate that the office has already.")
@click.option("--key", type=_FILE, help="Its private key (PEM).")
@click.option("--module", help="Or the library of the token that holds the key (PKCS#11).")
@click.option("--token", help="With --module: the token's label.")
@click.option("--label", help="With --module: the key's label.")
@click.option("--pin-file", type=_FILE, help="With --module: file with the PIN.")
@click.option("--wait", is_flag=True, help="Wait until somebody has approved it.")
@json_option
@click.pass_obj
def enroll(
    session: Session,
    bundle: Path,
    folder: Path,
    certificate: Path | None,
    key: Path | None,
    module: str | None,
    token: str | None,
    label: str | None,
    pin_file: Path | None,
    wait: bool,
    as_json: bool,
) -> None:
    """Ask an axis for the office's place with BUNDLE, and collect it once it is approved.

    Without --certificate a key is made here, and a certificate is asked for. Read the fingerprint
    that is shown to the axis operator by telephone, then call this again, or let it --wait.

    \b
    Examples:
      axis agent enroll H41.12.toml --folder /srv/truc --wait
      axis agent enroll H41.12.toml --certificate office.pem --key office.key
    """
    import time

    from adapters.agent.enrollment import Own, enroll, read_bundle
    from adapters.agent.errors import WaitsForApprovalError
    from adapters.agent.settings import TokenSettings

    credentials = None
    if certificate is not None:
        pkcs11 = None
        if module is not None:
            if not (token and label and pin_file):
                raise click.UsageError("--module needs --token, --label and --pin-file")
            pkcs11 = TokenSettings(
                module=module, token=token, label=label, pin_file=str(pin_file.absolute())
            )
        credentials = Own(certificate=certificate, key=key, pkcs11=pkcs11)
    parsed_bundle, is_shown = read_bundle(bundle), False
    while True:
        try:
            places = enroll(folder, parsed_bundle, own=credentials, lang=session.lang)
            break
        except WaitsForApprovalError as error:
            if not is_shown:
                say(str(error.refusal.text(session.lang)))
                say(error.refusal.hint(session.lang))
                is_shown = True
            if not wait:
                raise
            time.sleep(5)
    if as_json:
        show_object({"office": parsed_bundle.office, "url": parsed_bundle.url, "folder": str(places.home)})
    else:
        say(f"{parsed_bundle.office}: {places.home}")
        say("axis agent doctor --folder {home}", home=places.home)


@click.command
@_folder_option
@click.option("--vxp", metavar="ADDRESS:PORT", help="Serve the VXP API there, for an eOffice.")
def run(folder: Path, vxp: str | None) -> None:
    """Send what is dropped into ``outbox`` and lay what comes into ``inbox``, until told to stop.

    With --vxp, or with [vxp] in agent.toml, an eOffice on this machine sends and takes through the
    agent; what it needs to know is told by: axis agent vxp.

    \b
    Examples:
      axis agent run --folder /srv/truc
      axis agent run --folder /srv/truc --vxp 127.0.0.1:8041
    """
    import signal
    import threading

    from adapters.agent.run import Agent
    from axis.sections import LogSettings
    from axis.workers.process import keep_files_private
    from axis.workers.serve.logs import begin_logging

    begin_logging(LogSettings(), "agent")
    keep_files_private(0o027)  # clerks in the agent's group must be able to read received files
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    agent = Agent(folder, listen=vxp)
    say(f"{agent.settings.office}: {agent.places.home}")
    if agent.listening is not None:
        say(
            "VXP: http://{listening}:{listening_2}",
            listening=agent.listening[0],
            listening_2=agent.listening[1],
        )
    agent.run(stop)


@click.command
@_folder_option
@click.option("--new", is_flag=True, help="Make a new secret; the old one counts no more.")
@json_option
def vxp(folder: Path, new: bool, as_json: bool) -> None:
    """Show what the client of an eOffice beside the agent is set to: endpoint, systemid, secret.

    \b
    Examples:
      axis agent vxp --folder /srv/truc
      axis agent vxp --folder /srv/truc --new --json
    """
    from adapters.agent.settings import load_agent_settings
    from adapters.agent.vxp_endpoint import listening_at, renew_secret, secret_of, system_of

    settings = load_agent_settings(folder)
    secret = (renew_secret if new else secret_of)(settings, folder)
    found = listening_at(settings.vxp)
    row = {
        "endpoint": f"http://{found[0]}:{found[1]}" if found else None,
        "systemid": system_of(settings),
        "secret": secret.decode("utf-8", "replace"),
    }
    if as_json:
        show_object(row)
        return
    for name, value in row.items():
        show_line(f"{name:10}{value or '–'}")
    if found is None:
        say("axis agent run --vxp 127.0.0.1:8041")


@click.command
@click.argument("document")
@click.argument("code", type=click.Choice(["01", "02", "03", "04", "05", "06", "15", "16"]))
@click.option("--say", "said", help="What the status says, such as why it is refused.")
@_folder_option
@json_option
def status(document: str, code: str, said: str | None, folder: Path, as_json: bool) -> None:
    """Report a status about DOCUMENT: its folder in ``inbox``, or its number and notation.

    The agent that runs sends it. A file such as ``03.txt`` in the document's folder does the same.

    \b
    Examples:
      axis agent status 7816/VPCP-TTĐT 03
      axis agent status 7816/VPCP-TTĐT 02 --say 'gửi nhầm nơi nhận'
    """
    from datetime import UTC, datetime

    from adapters.agent.reporting import find_delivery, report_job
    from adapters.agent.run import Agent
    from axis.envelope.values import StatusCode

    agent = Agent(folder)
    with agent.spool() as spool:
        delivery = find_delivery(spool, document)
        job = report_job(
            delivery,
            StatusCode(code),
            agent.places,
            agent.signer,
            now=datetime.now(UTC),
            said=said,
            office_name=spool.find_office_name(agent.settings.office),
        )
        spool.put(job)
    if as_json:
        show_object({"job": job.id, "document": delivery.target, "status_code": code})
    else:
        say(f"{code}: {delivery.target}")


@click.command("list")
@_folder_option
@click.option("--all", "everything", is_flag=True, help="What is over, too.")
@rows_option
def list_(folder: Path, everything: bool, as_json: bool) -> None:
    """List what is on its way, in both directions, and what is in the way of it.

    Below the table stands how much lies in each folder.

    \b
    Examples:
      axis agent list
      axis agent list --all --json
    """
    from adapters.agent.compose import told_of
    from adapters.agent.outbox import count_entries
    from adapters.agent.run import Agent
    from adapters.agent.sending import unsent
    from adapters.agent.spool import OPEN_JOBS, Delivery, Job
    from adapters.agent.tracking import list_undelivered

    agent = Agent(folder)
    with agent.spool() as spool:
        jobs = spool.all(Job) if everything else spool.due(Job, OPEN_JOBS, float("inf"))
        jobs += [] if everything else list_undelivered(agent.places, spool)
        deliveries = spool.all(Delivery)
        items, blocked = unsent(agent.places, spool)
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
        files.name: told_of(files.error, agent.settings.lang) for files in blocked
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
    show_rows(rows, as_json=as_json, columns=("way", "name", "state", "tries", "code", "text"))
    if not as_json:
        say(", ".join(f"{name} {count}" for name, count in count_entries(agent.places).items()))


@click.command
@_folder_option
@json_option
@click.pass_context
def doctor(context: click.Context, folder: Path, as_json: bool) -> None:
    """Check everything that must be right: folders, key, trust, axis, clock, log. Exit 1 if not.

    \b
    Examples:
      axis agent doctor
      axis agent doctor --folder /srv/truc --json
    """
    from adapters.agent.doctor import examine

    has_failed = False
    for finding in examine(folder):
        has_failed = has_failed or finding.outcome == "wrong"
        if as_json:
            show_object(
                {
                    "check": finding.check,
                    "outcome": finding.outcome,
                    "text": finding.text,
                    "hint": finding.hint,
                }
            )
        else:
            show_line(f"{finding.outcome:8} {finding.check:9} {finding.text}")
            if finding.hint:
                show_line(f"         → {finding.hint}")
    if has_failed:
        context.exit(1)
