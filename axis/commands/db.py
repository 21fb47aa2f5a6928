"""``axis db``: create, upgrade and check the database schema."""

from __future__ import annotations

import click

from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession

#: The number of packages between two progress messages.
_PROGRESS_STEP = 50_000


@click.command
@click.pass_obj
def upgrade(session: CommandSession) -> None:
    """Create the database schema or upgrade it to this version.

    \b
    Examples:
      axis db upgrade
      AXIS_DATABASE_URL=postgresql://axis@db/axis axis db upgrade
    """
    from axis.services.documents.migration import migrate_next_batch
    from axis.services.installation.resources import upgrade_database

    revision = upgrade_database(session.engine)
    print_message("the database schema is at revision {revision}", revision=revision)
    done = 0
    while (count := migrate_next_batch(session.engine)) is not None:
        done, before = done + count, done
        if done // _PROGRESS_STEP > before // _PROGRESS_STEP:
            print_message("migrated {count} packages", count=done)


@click.command
@json_option
@click.pass_obj
def check(session: CommandSession, as_json: bool) -> None:
    """Check that the database schema is up to date and that commits are durable.

    \b
    Examples:
      axis db check
      axis db check --json
    """
    from axis.services.installation.resources import check_database

    revision = check_database(session.engine)
    if as_json:
        print_json_object({"revision": revision, "durable": True})
    else:
        print_message(
            "the database schema is at revision {head_revision}; commits are durable",
            head_revision=revision,
        )
