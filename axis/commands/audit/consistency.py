"""``axis audit consistency``: cross-check the database, stored bodies, queues and ledger."""

from __future__ import annotations

import click

from axis.commands.support.output import (
    add_output_format_options,
    is_table_output,
    print_message,
    print_rows,
)
from axis.commands.support.session import CommandSession
from axis.commands.support.violations import print_violations, serialize_violation


@click.command
@click.option(
    "--deep",
    is_flag=True,
    help="Read the full content of every package instead of checking only its size.",
)
@click.option("--no-queues", is_flag=True, help="Skip the check of the RabbitMQ queues.")
@add_output_format_options
@click.pass_context
def consistency(context: click.Context, deep: bool, no_queues: bool, as_json: bool) -> None:
    """Check all records for consistency.

    Every inconsistency is listed. The exit code is 1 if any is found.

    \b
    Examples:
      axis audit consistency
      axis audit consistency --deep --json
    """
    from axis.services.audit.consistency import check_consistency, count_parked_notices
    from axis.services.installation.resources import open_body_store, open_sealer

    session: CommandSession = context.obj
    settings = session.settings
    count = 0

    def told(more: int) -> None:
        nonlocal count
        count += more

    findings = list(
        check_consistency(
            session.engine,
            open_body_store(settings),
            open_sealer(settings),
            deep=deep,
            queues=None if no_queues else count_parked_notices(settings),
            told=told,
        )
    )
    if findings or as_json:
        print_rows(
            [
                {"invariant": finding.invariant, "what": finding.what, "name": finding.name}
                | (
                    serialize_violation(p, session.lang)
                    if as_json and (p := finding.problem)
                    else {}
                )
                for finding in findings
            ],
            as_json=as_json,
            columns=("invariant", "what", "name"),
        )
    if is_table_output() and not as_json:
        print_violations([finding.problem for finding in findings if finding.problem], session.lang)
    print_message(
        "checked {count} packages, found {findings} inconsistencies",
        count=count,
        findings=len(findings),
    )
    if findings:
        context.exit(1)
