"""``axis init``: prepare an installation for its first start, or for a new version."""

from __future__ import annotations

import click

from axis.commands.support.output import print_message, print_refusal
from axis.commands.support.session import CommandSession


@click.command
@click.option(
    "--wait",
    "wait_s",
    type=click.FloatRange(min=0),
    default=0,
    metavar="SECONDS",
    help="Keep trying for this long if the database or RabbitMQ is unavailable.",
)
@click.option(
    "--check", is_flag=True, help="Only validate the settings. No server needs to be running."
)
@click.pass_obj
def init(session: CommandSession, wait_s: float, check: bool = False) -> None:
    """Create the tables, keys, folders and queues that the installation is missing.

    The command also upgrades the database schema. It never replaces a key, and you can run it again
    at any time, also on several machines at once.

    \b
    Examples:
      axis init
      axis init --wait 120
      axis init --check
    """
    from axis.operations.embedded.lease import is_keeper_running
    from axis.workers.process import restrict_file_permissions
    from axis.workers.serve.initialization import initialize_installation
    from axis.workers.serve.key_modes import repair_key_modes
    from axis.workers.serve.validation import validate_settings

    restrict_file_permissions()
    settings = session.settings
    if check:
        is_valid = _check_entries(session)
        validate_settings(settings, session.adapters, "serve")
        if not is_valid:  # the axis starts with such entries
            click.get_current_context().exit(1)
        print_message("the settings are valid")
        return
    if not is_keeper_running(settings.path("rabbitmq")):
        settings = session.load_configured_settings()  # The saved broker address is outdated.
    for path in repair_key_modes(settings):
        print_message("removed the group's access to {path}", path=path)
    keys = initialize_installation(settings, wait_s=wait_s)
    for path in keys:
        print_message("made {path}", path=path)
    if keys:
        print_message("back up the new keys now, because they cannot be recreated")
    print_message("the tables, keys and queues are ready")


def _check_entries(session: CommandSession) -> bool:
    """Print the invalid entries of lists, and return whether there are none."""
    from axis.operations.list_settings import list_entry_problems

    problems, is_complete = list_entry_problems(session.settings)
    if not is_complete:
        print_message(
            "the database did not answer, so the names of systems, offices, message types and "
            "accounts were not checked"
        )
    for problem in problems:
        print_refusal(problem.refusal, session.lang)
    return not problems
