"""The ``axis chaos`` commands, which inject faults and count lost documents."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.output import print_json_object, print_message
from axis.commands.support.session import CommandSession


@click.command
@click.option(
    "--minutes", default=3.0, show_default=True, type=click.FloatRange(min=0.1), help="How long."
)
@click.option("--rate", default=3.0, show_default=True, help="Packages sent in a second.")
@click.option("--seed", type=int, help="Repeats a schedule; default: a new one.")
@click.option(
    "--home",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder for servers and records, emptied first; default: chaos under home.",
)
@click.pass_context
def soak(
    context: click.Context, minutes: float, rate: float, seed: int | None, home: Path | None
) -> None:
    """Send under load while every fault happens, then heal, and count lost and doubled.

    Starts its own servers. Exits 1 where anything was lost, doubled or wrong, and 3 where a kind of
    fault never really happened, so that the run proves nothing.

    \b
    Examples:
      axis chaos soak
      axis chaos soak --minutes 60 --seed 7
    """
    import secrets
    import shutil

    from adapters.tools.chaos.soak import run_soak_test

    session: CommandSession = context.obj
    folder = (home or session.settings.path("chaos")).absolute()
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    try:
        report = run_soak_test(
            folder,
            minutes=minutes,
            rate=rate,
            seed=secrets.randbelow(1 << 32) if seed is None else seed,
            say=print_message,
        )
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    print_json_object(report.to_json())
    context.exit({"PASS": 0, "FAIL": 1, "INVALID": 3}[report.verdict])


@click.command
@click.option(
    "--minutes",
    default=3.0,
    show_default=True,
    type=click.FloatRange(min=0),
    help="How long; every order of the small scenes is tried in any case.",
)
@click.option("--seed", type=int, help="Repeats one random walk, and does nothing else.")
@click.option(
    "--length",
    default=30,
    show_default=True,
    type=click.IntRange(min=1),
    help="Events of a random walk.",
)
@click.pass_context
def model(context: click.Context, minutes: float, seed: int | None, length: int) -> None:
    """Try the events of a small country in every order, and look for a broken promise.

    The code that decides in an axis works on tables and queues in memory; no server is needed.
    Faults come in the way of random walks: processes die, a COMMIT is not answered, queues are
    lost, clocks are wrong. Exits 1 where a promise is broken, with the shortest history that
    breaks it.

    \b
    Examples:
      axis chaos model --minutes 60
      axis chaos model --seed 7
    """
    import secrets

    from adapters.tools.chaos.model.run import repeat_random_walk, run_model_checker

    if seed is None:
        tried = run_model_checker(
            minutes=minutes, seed=secrets.randbelow(1 << 32), length=length, say=print_message
        )
    else:
        tried = repeat_random_walk(seed=seed, length=length)
    for fault in tried.broken:
        print_json_object(fault.to_json())
    print_message(
        "{events} events, {situations} situations, {walks} random walks, {faults} faults",
        events=tried.events,
        situations=tried.situations,
        walks=tried.walks,
        faults=tried.faults,
    )
    context.exit(1 if tried.broken else 0)


@click.command
@click.option("--rate", default=1.5, show_default=True, help="Packages sent in a second.")
@click.option("--seed", type=int, help="Repeats the papers; default: new ones.")
@click.option("--only", multiple=True, metavar="FAULT", help="Only this one; may be repeated.")
@click.option(
    "--without",
    "without_s",
    default=10.0,
    show_default=True,
    help="Seconds that the cluster works without what is gone, before it is mended.",
)
@click.option("--list", "as_list", is_flag=True, help="List the faults and end.")
@click.option("--json", "as_json", is_flag=True, help="Print the report as one object.")
@click.option(
    "--home",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder for servers and records, emptied first; default: cluster under home.",
)
@click.option("--keep", is_flag=True, help="Leave the folder with its logs.")
@click.pass_context
def cluster(
    context: click.Context,
    rate: float,
    seed: int | None,
    only: tuple[str, ...],
    without_s: float,
    as_list: bool,
    as_json: bool,
    home: Path | None,
    keep: bool,
) -> None:
    """Kill, cut off, restart and upgrade the nodes of three machines under load, and count.

    Starts a RabbitMQ cluster, PostgreSQL with two standbys, an object store of three nodes and two
    of each process of the axis, in networks of their own. Needs root, Linux and about 3 GB of
    memory; takes some ten minutes. Exits 1 where anything was lost, doubled or wrong, and 3 where
    it cannot be run here or a fault did not happen.

    \b
    Examples:
      axis chaos cluster
      axis chaos cluster --only 'machine lost' --json
    """
    import secrets
    import shutil

    from adapters.tools.chaos.cluster_faults import CLUSTER_FAULTS
    from adapters.tools.chaos.drill import run_cluster_drill

    if as_list:
        for name in CLUSTER_FAULTS:
            click.echo(name)
        return
    for name in only:
        if name not in CLUSTER_FAULTS:
            raise click.BadParameter(f"'{name}'", param_hint="--only")
    session: CommandSession = context.obj
    folder = (home or session.settings.path("cluster")).absolute()
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    try:
        report = run_cluster_drill(
            folder,
            rate=rate,
            seed=secrets.randbelow(1 << 32) if seed is None else seed,
            faults=only or tuple(CLUSTER_FAULTS),
            without_s=without_s,
            say=print_message,
        )
    finally:
        if not keep:
            shutil.rmtree(folder, ignore_errors=True)
    facts = report.to_json()
    if as_json:
        print_json_object(facts)
    else:
        print_json_object({key: value for key, value in facts.items() if key != "mishaps"})
    context.exit({"PASS": 0, "FAIL": 1, "INVALID": 3}[report.verdict])
