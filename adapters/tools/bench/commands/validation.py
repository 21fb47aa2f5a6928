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
@click.option(
    "--size", "sizes", type=int, multiple=True, help="Package size in bytes. Can be repeated."
)
@click.option(
    "--shape",
    type=click.Choice(["whole", "manifest"]),
    default="whole",
    help="Signature format of the test packages.",
)
@click.option(
    "--seconds",
    default=3.0,
    show_default=True,
    help="Measurement time for each package size, in seconds.",
)
@click.option("--signxml", is_flag=True, help="Also measure the signxml library for comparison.")
@click.option(
    "--types",
    default=0,
    help="Number of additional message types to register, each with three versions.",
)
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
    """Measure the time needed to validate a package.

    The baseline is the time needed for only XML parsing, C14N, SHA-256 and RSA on the same package.

    The median time is reported in milliseconds for each package size. Results are printed as a
    table on a terminal, and as one JSON object otherwise.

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
@click.option("--megabytes", default=2048, show_default=True, help="Attachment size in MiB.")
@click.option(
    "--folder",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    help="Folder on the disk to measure. It needs free space of three times the attachment "
    "size. The default is the system's temporary folder.",
)
@add_output_options("parts")
@click.pass_context
def parts(
    context: click.Context, megabytes: int, folder: Path | None, output: BenchOutputOptions
) -> None:
    """Measure the time and memory needed for a detached attachment.

    The benchmark covers an upload, a resumed upload and a download.

    Peak memory usage is the value reported by the kernel minus the usage of the idle process.
    Results are printed as a table on a terminal, and as one JSON object otherwise.

    \b
    Examples:
      axis bench parts
      axis bench parts --megabytes 256 --folder /srv/axis
    """
    from adapters.tools.bench.attachments import run_attachment_bench

    report_results(context, {**run_attachment_bench(megabytes, folder), "wrong": []}, output)
