"""``axis bench examine``: measure how long it takes to validate one package."""

from __future__ import annotations

from pathlib import Path

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    report_results,
)


@click.command
@click.option("--size", "sizes", type=int, multiple=True, help="Bytes of a package; may repeat.")
@click.option(
    "--shape",
    type=click.Choice(["whole", "manifest"]),
    default="whole",
    help="The shape of their signatures.",
)
@click.option("--seconds", default=3.0, show_default=True, help="How long for each size.")
@click.option("--signxml", is_flag=True, help="Measure that library too.")
@click.option("--types", default=0, help="Carry so many message types beside, in three versions.")
@add_output_options("examine")
@click.pass_context
def examine(
    context: click.Context,
    sizes: tuple[int, ...],
    shape: str,
    seconds: float,
    signxml: bool,
    types: int,
    output: BenchOutputOptions,
) -> None:
    """Measure examining against bare parse, C14N, SHA-256 and RSA of the same bytes.

    Medians in milliseconds for each size. Prints one JSON object, on a terminal a table.

    \b
    Examples:
      axis bench examine --html examine.html
      axis bench examine --size 30000 --shape manifest --signxml
      axis bench examine --size 4000 --types 50
    """
    from adapters.tools.bench.validation import DEFAULT_PACKAGE_SIZES, run_validation_bench
    from axis.trust.values import SignatureShape

    rows = run_validation_bench(
        sizes or DEFAULT_PACKAGE_SIZES,
        SignatureShape(shape),
        seconds=seconds,
        signxml=signxml,
        types=types,
    )
    report_results(context, {"sizes": list(rows), "wrong": []}, output)


@click.command
@click.option("--megabytes", default=2048, show_default=True, help="MiB of the attachment.")
@click.option(
    "--folder",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="On which disk; three times the size must be free. Default: that of temporary files.",
)
@add_output_options("parts")
@click.pass_context
def parts(
    context: click.Context, megabytes: int, folder: Path | None, output: BenchOutputOptions
) -> None:
    """Measure time and memory of an attachment that travels apart: brought, resumed, given out.

    The peak of memory is what the kernel counted above the idle process. Prints one JSON object,
    on a terminal a table.

    \b
    Examples:
      axis bench parts
      axis bench parts --megabytes 256 --folder /srv/axis
    """
    from adapters.tools.bench.attachments import run_attachment_bench

    report_results(context, {**run_attachment_bench(megabytes, folder), "wrong": []}, output)
