"""``axis notary``: run the process that signs the ledger, or create its keys.

Only one notary is active at a time. It also assigns the order of ledger entries.
"""

from __future__ import annotations

import click

from axis.commands.support.output import print_message
from axis.commands.support.session import CommandSession
from axis.errors import AxisError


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
    from axis.workers.serve.startup import initialize_process

    engine = session.engine
    if once:
        check_database(engine)
        print_message(
            "assigned indexes to {sequence_pending} ledger entries",
            sequence_pending=sequence_pending_entries(engine, session.settings),
        )
        return
    initialize_process(session.settings, "notary")
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    run_notary(engine, session.settings, stop)


@notary.command
@click.pass_obj
def init(session: CommandSession) -> None:
    """Create the ledger's keys.

    Existing keys are never overwritten.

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
