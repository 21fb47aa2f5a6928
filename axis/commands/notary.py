"""``axis notary``: run the process that signs the ledger, or create its keys.

Only one notary is active at a time. It also assigns the order of ledger entries.
"""

from __future__ import annotations

import click

from axis.commands.support.authorization import with_authorization
from axis.commands.support.output import print_message
from axis.commands.support.processes import run_as_process
from axis.commands.support.session import CommandSession
from axis.errors import AxisError
from axis.trust.roles import REQUIRED_ROLES


@click.group(invoke_without_command=True)
@click.option(
    "--once", is_flag=True, help="Assign indexes to the pending ledger entries, then exit."
)
@click.pass_context
def notary(context: click.Context, once: bool) -> None:
    """Run the notary, which orders and signs ledger entries.

    If another notary is already active, this process waits on standby.

    \b
    Examples:
      axis notary
      axis notary --once
    """
    if context.invoked_subcommand is None:
        _run_notary(context.obj, once=once)


def _run_notary(session: CommandSession, *, once: bool) -> None:
    import signal
    import threading

    from axis.services.installation.resources import check_database
    from axis.workers.notary.process import run_notary, sequence_pending_entries

    if once:
        engine = session.engine
        check_database(engine)
        print_message(
            "assigned indexes to {sequence_pending} ledger entries",
            sequence_pending=sequence_pending_entries(engine, session.settings),
        )
        return
    with run_as_process(session, "notary"):
        stop = threading.Event()
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, lambda *_: stop.set())
        run_notary(session.engine, session.settings, stop)


@notary.command
@click.pass_obj
def init(session: CommandSession) -> None:
    """Create the ledger's keys.

    Existing keys are never overwritten, and no key is created for a ledger that exists.

    This command does not create keys on a PKCS#11 token. To keep the signing key on a token, create
    it with the token's own tool.

    \b
    Examples:
      axis notary init
      AXIS_NOTARY_SALT_KEY=/etc/axis/salt.key axis notary init
    """
    from axis.ledger.tokenuri import is_token_uri
    from axis.services.ledger.signing import create_missing_keys

    notary = session.settings.notary
    made = create_missing_keys(session.settings)
    if not made:
        existing = notary.salt_key if is_token_uri(notary.key) else notary.key
        raise AxisError("ledger.key-exists", path=str(session.settings.path(existing)))
    for path in made:
        print_message("made {path}", path=path)
    print_message(
        "back up the signing key and the salt key to a location that only you can read; "
        "receipts depend on both keys"
    )


@click.command
@click.option("--lost", is_flag=True, help="The key is lost or compromised, and must not sign.")
@click.option(
    "--overlap-days",
    type=click.IntRange(0, 3650),
    default=180,
    show_default=True,
    help="Number of days for which the previous key also signs, for agents of earlier releases.",
)
@click.option("--key", help="Verifier key of the lost key, if the database does not have it.")
@click.option("--yes", is_flag=True, help="Change the key. Without this option, nothing changes.")
@click.pass_obj
def rotate(
    session: CommandSession, lost: bool, overlap_days: int, key: str | None, yes: bool
) -> None:
    """Replace the ledger's signing key.

    A second person must approve. The ledger is verified first, and earlier receipts stay valid.

    \b
    Examples:
      axis notary rotate --yes --why "thay khóa định kỳ"
      axis notary rotate --lost --yes --why "mất khóa"
    """
    from datetime import UTC, datetime, timedelta

    from axis.commands.support.language import translate
    from axis.commands.support.ledger_files import load_verifier_key, show_progress_bar
    from axis.services.ledger.rotation import find_retiring_key, rotate_ledger_key

    engine, settings = session.engine, session.settings
    old = find_retiring_key(engine, settings, load_verifier_key(key) if key else None, is_lost=lost)
    print_message("key to retire: {fingerprint}", fingerprint=old.fingerprint)
    if not yes:
        print_message("nothing was changed; add --yes to change the key")
        return
    with show_progress_bar(translate("verify")) as progress:
        new = rotate_ledger_key(
            engine,
            settings,
            session.sealer,
            old,
            is_lost=lost,
            overlap=timedelta(days=overlap_days),
            now=datetime.now(UTC),
            progress=progress,
        )
    click.echo("\n".join(new.list_lines()))
    print_message("fingerprint of the ledger key: {fingerprint}", fingerprint=new.fingerprint)
    print_message("back up the new key, copy it to every machine, and publish its fingerprint")


notary.add_command(with_authorization(rotate, "notary rotate", REQUIRED_ROLES["notary rotate"]))
