"""The ``axis demo`` command, which demonstrates the axis in under a minute."""

from __future__ import annotations

from pathlib import Path

import click

from axis.commands.support.session import CommandSession

#: The example programs that ``--types`` runs; they are missing in an installed package.
EXAMPLES_FOLDER = Path(__file__).parents[3] / "examples"
#: Folder of the test data next to a checkout.
SHARED_SAMPLES_FOLDER = Path("..", "shared", "data", "edxml")


@click.command
@click.option(
    "--packages",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder of the client's sample packages; default: the shared test data beside the "
    "checkout where there are any, else the demo's own.",
)
@click.option(
    "--door",
    type=click.Choice(["amqp", "folder", "rest", "vxp"]),
    help="Carry every document through this door; default: past all doors.",
)
@click.option(
    "--two-axes",
    is_flag=True,
    help="A national and a provincial axis, with a line between them that breaks.",
)
@click.option(
    "--types",
    is_flag=True,
    help="Three example systems: dossiers, a report and a task; needs the checkout.",
)
@click.option("--keep", is_flag=True, help="Keep the demo's folder to look into afterwards.")
@click.pass_context
def demo(
    context: click.Context,
    packages: Path | None,
    door: str | None,
    two_axes: bool,
    types: bool,
    keep: bool,
) -> None:
    """Carry real documents through a small country and check every step.

    Exits 0 only if all was as it should be.

    \b
    Examples:
      axis demo
      axis --lang vi demo --packages samples/
      axis demo --door vxp
      axis demo --two-axes
      axis demo --types
    """
    import shutil
    import time

    from adapters.tools.demo.axes.run import run_two_axes_demo
    from adapters.tools.demo.run import run_demo
    from adapters.tools.demo.types.run import run_message_types_demo

    if (two_axes or types) and door:
        raise click.UsageError(
            "--two-axes and --types go through the HTTP door only; leave --door away"
        )
    if types and not EXAMPLES_FOLDER.is_dir():
        raise click.UsageError(
            f"--types runs the programs of {EXAMPLES_FOLDER}, which is not there"
        )
    if two_axes and types:
        raise click.UsageError("give either --two-axes or --types")
    session: CommandSession = context.obj
    home = session.settings.path("demo")
    if packages is None and SHARED_SAMPLES_FOLDER.is_dir():
        packages = SHARED_SAMPLES_FOLDER
    began = time.monotonic()
    try:
        if types:
            wrong = run_message_types_demo(home, lang=session.lang, echo=click.echo)
        elif two_axes:
            wrong = run_two_axes_demo(home, packages, lang=session.lang, echo=click.echo)
        else:
            wrong = run_demo(home, packages, lang=session.lang, echo=click.echo, door=door)
    finally:
        if not keep:
            shutil.rmtree(home, ignore_errors=True)
    seconds = time.monotonic() - began
    vietnamese = session.lang == "vi"
    if wrong:
        click.echo(
            f"\nkhông đúng: {'; '.join(wrong)}" if vietnamese else f"\nwrong: {'; '.join(wrong)}"
        )
        context.exit(1)
    click.echo(
        f"\nmọi bước đều đúng ({seconds:.0f} giây)"
        if vietnamese
        else f"\nall was as it should be ({seconds:.0f} s)"
    )
    click.echo(_format_next_steps(vietnamese=vietnamese))


def _format_next_steps(*, vietnamese: bool) -> str:
    """Return suggested commands to try after the demo.

    The commands depend on whether the demo runs from a source checkout.
    """
    is_checkout = EXAMPLES_FOLDER.is_dir()
    serve = "./run serve" if is_checkout else "axis serve --private-broker"
    demo = "./run demo" if is_checkout else "axis demo"
    steps = {
        serve: ("leave an axis running, with its console", "để một trục chạy, có trang quản trị"),
        f"{demo} --door rest": ("the same documents over HTTP", "cũng các văn bản ấy, qua HTTP"),
        f"{demo} --two-axes": ("two axes and a broken line", "hai trục và một đường truyền đứt"),
    }
    width = max(map(len, steps))
    lines = [f"  {step:{width}}  {says[vietnamese]}" for step, says in steps.items()]
    return "\n".join(["thử tiếp:" if vietnamese else "try next:", *lines])
