"""The ``axis demo`` command, which demonstrates the axis in under a minute."""

from __future__ import annotations

from pathlib import Path

import click

from axis.bilingual import localize
from axis.commands.support.language import translate
from axis.commands.support.output import print_line
from axis.commands.support.session import CommandSession
from axis.errors import Lang

#: The example programs that ``--types`` runs; they are missing in an installed package.
EXAMPLES_FOLDER = Path(__file__).parents[3] / "examples"
#: Folder of the test data next to a checkout.
SHARED_SAMPLES_FOLDER = Path("..", "shared", "data", "edxml")
#: The showcase does not use the configured home folder, which may belong to a real installation.
SHOWCASE_FOLDER = Path("var", "showcase")


@click.command
@click.option(
    "--packages",
    type=click.Path(file_okay=False, path_type=Path),
    help="Folder containing the customer's sample packages. By default, the demo uses the "
    "shared test data next to the source checkout if it exists, and built-in samples "
    "otherwise.",
)
@click.option(
    "--door",
    type=click.Choice(["amqp", "folder", "rest", "vxp"]),
    help="Send and receive every document through this interface. By default, the demo bypasses "
    "the external interfaces.",
)
@click.option(
    "--two-axes",
    is_flag=True,
    help="Demonstrate a national and a provincial axis, including a failure of the link between "
    "them.",
)
@click.option(
    "--types",
    is_flag=True,
    help="Demonstrate three example systems that exchange dossiers, a report and a task. "
    "Requires a source checkout.",
)
@click.option(
    "--showcase",
    is_flag=True,
    help="Run a separate trial installation with simulated offices, history, traffic and problems "
    "until Ctrl-C, and print links that sign in to its console. Its files are in var/showcase.",
)
@click.option("--keep", is_flag=True, help="Keep the demo folder for later inspection.")
@click.pass_context
def demo(
    context: click.Context,
    packages: Path | None,
    door: str | None,
    two_axes: bool,
    types: bool,
    showcase: bool,
    keep: bool,
) -> None:
    """Run a demonstration with sample offices and check every step.

    The demo exchanges real documents between a few offices.

    The exit code is 0 only if all checks pass.

    \b
    Examples:
      axis demo
      axis --lang vi demo --packages samples/
      axis demo --door vxp
      axis demo --two-axes
      axis demo --types
      axis demo --showcase
    """
    session: CommandSession = context.obj
    if showcase:
        if packages or door or two_axes or types or keep:
            raise click.UsageError(translate("--showcase cannot be used with other options"))
        from adapters.tools.demo.showcase.command import run_showcase

        run_showcase(SHOWCASE_FOLDER, session.lang)
        return

    import shutil
    import time

    from adapters.tools.demo.axes.run import run_two_axes_demo
    from adapters.tools.demo.run import run_demo
    from adapters.tools.demo.types.run import run_message_types_demo

    if (two_axes or types) and door:
        raise click.UsageError(
            translate(
                "--door cannot be used with --two-axes or --types, which always use the HTTP API"
            )
        )
    if types and not EXAMPLES_FOLDER.is_dir():
        raise click.UsageError(
            translate(
                "--types requires the example programs in {folder}, but that folder does not exist"
            ).format(folder=EXAMPLES_FOLDER)
        )
    if two_axes and types:
        raise click.UsageError(translate("--two-axes and --types cannot be used together"))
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
    lang = session.lang
    if wrong:
        click.echo(localize("\nfailed checks: {checks}", checks="; ".join(wrong)).in_language(lang))
        context.exit(1)
    click.echo(localize("\nall checks passed ({seconds:.0f} s)", seconds=seconds).in_language(lang))
    click.echo(_format_next_steps(lang))
    if not (types or two_axes):
        _print_files(home, lang)


def _print_files(home: Path, lang: Lang) -> None:
    """Name the files that the demo leaves."""
    from adapters.tools.demo import questions
    from adapters.tools.demo.evidence import get_evidence_page

    folder = questions.get_audit_folder(home)
    files = {
        folder / questions.AUDIT_FILE: localize("the audit file, beside axis.vkey and ledger.zip"),
        folder / questions.WORKBOOK_FILE: localize("its workbook"),
        folder / questions.VERIFIER_FILE: localize(
            "verifies the audit file in a browser, with the fingerprint above"
        ),
        get_evidence_page(home): localize(
            "the directive's evidence page (it has a button for English)"
        ),
    }
    click.echo(localize("\nfiles to open:").in_language(lang))
    width = max(len(str(path)) for path in files)
    for path, label in files.items():
        print_line(f"  {path!s:{width}}  {label.in_language(lang)}")


def _format_next_steps(lang: Lang) -> str:
    """Return suggested commands to try after the demo.

    The commands depend on whether the demo runs from a source checkout.
    """
    is_checkout = EXAMPLES_FOLDER.is_dir()
    serve = "./run serve" if is_checkout else "axis serve --private-broker"
    demo = "./run demo" if is_checkout else "axis demo"
    steps = {
        f"{demo} --showcase": localize(
            "explore the console with simulated data of the whole country"
        ),
        serve: localize("start the axis and its console, and leave them running"),
        f"{demo} --door rest": localize("send the same documents over HTTP"),
        f"{demo} --two-axes": localize("demonstrate two installations and a link failure"),
    }
    width = max(map(len, steps))
    lines = [f"  {step:{width}}  {says.in_language(lang)}" for step, says in steps.items()]
    return "\n".join([localize("commands to try next:").in_language(lang), *lines])
