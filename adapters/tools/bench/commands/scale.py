"""``axis bench scale``: estimate how many machines a flow of documents needs."""

from __future__ import annotations

import click

from axis.commands.support.output import print_json_object, print_table


@click.command
@click.option(
    "--month",
    "per_month",
    default=2_800_000.0,
    show_default=True,
    type=click.FloatRange(min=1),
    help="Number of documents and statuses per month. The default is the national volume.",
)
@click.option("--json", "as_json", is_flag=True, help="Print the estimate as one JSON object.")
@click.option(
    "--markdown",
    "as_page",
    is_flag=True,
    help="Print the capacity tables for the national volume in Markdown format. Ignores --month.",
)
def scale(per_month: float, as_json: bool, as_page: bool) -> None:
    """Estimate the hardware needed for a given traffic volume.

    The command estimates the number of machines, the disk space and the first bottleneck from
    earlier measurements. It does not run a benchmark.

    \b
    Examples:
      axis bench scale
      axis bench scale --month 280000000 --json
    """
    from adapters.tools.bench.scale import (
        TrafficVolume,
        estimate_resources,
        estimate_utilisation,
        find_bottleneck,
        render_capacity_tables,
    )

    if as_page:
        click.echo(render_capacity_tables(), nl=False)
        return
    load = TrafficVolume(per_month=per_month)
    first, most = find_bottleneck(load)
    wanted = estimate_resources(load)
    wanted.update(breaks_first=first, breaks_at_per_month=round(most))
    if as_json:
        print_json_object(wanted | {"used": estimate_utilisation(load)})
        return
    cores = wanted.pop("cores")
    wanted |= {f"cores_{kind.lower()}": value for kind, value in cores.items()}
    shown = ((name, v if isinstance(v, str) else _format_number(v)) for name, v in wanted.items())
    print_table(("what", "value"), shown)


def _format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 1000 else f"{value:.3g}"
