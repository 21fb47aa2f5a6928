"""``axis completion``: print the script for shell completion."""

from __future__ import annotations

import click

SHELLS = ("bash", "zsh", "fish")


@click.command
@click.argument("shell", type=click.Choice(SHELLS))
@click.pass_context
def completion(context: click.Context, shell: str) -> None:
    """Print a completion script for bash (4.4 or later), zsh or fish.

    Add the script to your shell's startup file as shown below, then open a new shell.

    \b
    Examples:
      axis completion bash >> ~/.bashrc
      axis completion zsh >> ~/.zshrc
      axis completion fish > ~/.config/fish/completions/axis.fish
    """
    from click.shell_completion import get_completion_class

    kind = get_completion_class(shell)
    assert kind is not None  # noqa: S101  click supports every shell in the choice above
    program = context.find_root()
    completer = kind(program.command, {}, "axis", "_AXIS_COMPLETE")
    click.echo(kind.source_template % completer.source_vars())
