"""``axis agent install|send``: connect an office's Linux machine and send, without a browser."""

from __future__ import annotations

from contextlib import ExitStack
from pathlib import Path

import click

from adapters.agent.command import add_folder_option, proxy_option
from axis.commands.support.language import translate
from axis.commands.support.output import json_option, print_json_object, print_line, print_message
from axis.commands.support.session import CommandSession
from axis.commands.support.signing_key import add_password_options, resolve_password
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.privileges import act_as_caller

_EXISTING_FILE = click.Path(exists=True, dir_okay=False, path_type=Path)


@click.command
@click.argument("bundle", type=_EXISTING_FILE)
@click.option("--key", type=_EXISTING_FILE, help="The office's P12 or PEM key. Default: a new key.")
@click.option("--certificate", type=_EXISTING_FILE, help="Certificate, if --key does not have it.")
@add_password_options
@proxy_option
@json_option
@click.pass_obj
def install(
    session: CommandSession,
    bundle: Path,
    key: Path | None,
    certificate: Path | None,
    password: str | None,
    password_file: Path | None,
    proxy: str,
    as_json: bool,
) -> None:
    """Enroll this office using BUNDLE, and run its agent as a service.

    Run /opt/axis/bin/axis as root. The command creates the user truc and the folder /srv/truc, and
    prints the key's fingerprint. The agent starts working when the operator has approved it.

    \b
    Examples:
      axis agent install H41.12.toml --key office.p12 --password
      axis agent install H41.12.toml
    """
    from adapters.agent.linux_service import HOME, install_service
    from adapters.agent.pending_enrollment import UploadedKey
    from adapters.web.uploads import UploadedFile

    def read(path: Path) -> UploadedFile:
        return UploadedFile(path.name, read_file(path))

    own = None
    if key:
        secret = (resolve_password(password, password_file) or b"").decode(errors="replace")
        own = UploadedKey(certificate=read(certificate or key), key=read(key), password=secret)
    elif certificate:
        raise click.MissingParameter(param_hint="--key", param_type="option")
    fingerprint = install_service(read(bundle), own, lang=session.lang, proxy=proxy)
    if as_json:
        print_json_object({"folder": str(HOME), "fingerprint": fingerprint or None})
    elif fingerprint:
        print_message("read this fingerprint to the axis operator over the telephone:")
        print_line(fingerprint)


@click.command
@click.argument("files", nargs=-1, required=True, type=_EXISTING_FILE)
@click.option(
    "--to",
    "recipients",
    metavar="CODE",
    multiple=True,
    required=True,
    help="Code of a recipient office. Can be repeated.",
)
@click.option("--number", required=True, help="Serial part of the document number, such as 7816.")
@click.option(
    "--notation", required=True, help="Notation part of the document number, such as VPCP-TTĐT."
)
@click.option("--subject", required=True, help="Subject of the document.")
@click.option("--signer", required=True, help="Full name of the document's signer.")
@click.option(
    "--timeout",
    "timeout_s",
    type=click.IntRange(0),
    default=180,
    show_default=True,
    help="Number of seconds to wait for the delivery.",
)
@add_folder_option
@json_option
def send(
    files: tuple[Path, ...], folder: Path, timeout_s: int, as_json: bool, **form: object
) -> None:
    """Have the running agent sign and send a document, and wait for its delivery.

    Exits with 0 if every recipient has confirmed it, with 1 if it has failed, and with 3 if it is
    still pending. The agent then continues, so do not send it again.

    \b
    Examples:
      axis agent send a.pdf --to H41 --number 12 --notation BC-UBND --subject "Báo cáo" --signer An
      axis agent send a.pdf b.xlsx --to H41 --number 3 --notation KH --subject Tết --signer An
    """
    from adapters.agent.hand_over import open_enrolled_agent, put_in_outbox, wait_for_delivery
    from axis.delivery.transport.states import FINAL_STATES, DeliveryState

    with ExitStack() as stack:
        opened = {}
        for path in files:
            with act_as_caller(path):
                opened[path] = stack.enter_context(path.open("rb"))
        agent = open_enrolled_agent(folder, timeout_s)
        name = put_in_outbox(agent, form, opened)
        job, states = wait_for_delivery(agent, name, timeout_s)
    note = job.told if job and not job.package_id else None  # later notes concern the filing
    if as_json:
        print_json_object({"name": name, "recipients": states, "code": note and note.code})
    else:
        for address, state in states.items():
            print_line(f"{address}: {translate(state)}")
    for line in (f"{note.code}: {note.text}", f"  → {note.hint}", *note.more) if note else ():
        print_line(line, err=True)
    unconfirmed = set(states.values()) - {DeliveryState.CONFIRMED}
    if (job and job.is_refused) or unconfirmed & FINAL_STATES:
        raise SystemExit(1)
    if unconfirmed or not states:
        raise AxisError("agent.delivery-pending", name=name)
