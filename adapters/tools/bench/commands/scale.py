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
    help="Documents and statuses of a month; the default is the nation's.",
)
@click.option("--json", "as_json", is_flag=True, help="Print one object.")
@click.option("--markdown", "as_page", is_flag=True, help="Print the tables in Markdown.")
def scale(per_month: float, as_json: bool, as_page: bool) -> None:
    """Reckon machines, disks and what breaks first, from what was measured; runs nothing.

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
    wanted = estimate_resources(load) | {"breaks_first": first, "breaks_at_per_month": round(most)}
    if as_json:
        print_json_object(wanted | {"used": estimate_utilisation(load)})
        return
    cores = wanted.pop("cores")
    wanted |= {f"cores_{kind.lower()}": value for kind, value in cores.items()}
    shown = ((name, v if isinstance(v, str) else _format_number(v)) for name, v in wanted.items())
    print_table(("what", "value"), shown)


def _format_number(value: float) -> str:
    return f"{value:,.0f}" if value >= 1000 else f"{value:.3g}"
