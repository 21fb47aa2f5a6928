"""Click groups that import a command only when it is called, and suggest similar commands."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from difflib import get_close_matches
from importlib import import_module
from importlib.util import find_spec
from typing import Any

import click
from click.exceptions import NoSuchCommand
from click.shell_completion import CompletionItem

from axis.commands.support.authorization import with_access_logging, with_authorization
from axis.commands.support.confirmation import with_confirmation
from axis.commands.support.files import normalize_path_argument
from axis.commands.support.language import (
    activate_language,
    detect_requested_language,
    move_global_options_first,
    translate,
    translate_command,
)
from axis.commands.support.suggestions import print_suggestions
from axis.errors import AxisError
from axis.trust.roles import REQUIRED_READ_ROLES, REQUIRED_ROLES

#: A command as ``module:attribute``, or the table of a subgroup.
CommandTableEntry = str | Mapping[str, str | Mapping[str, str]]

_ALL_KEY = "axis.all_commands"
_MAX_SUGGESTIONS = 5  #: maximum number of suggestions for an unknown command
#: A command would use only the last of several values of these options, so it refuses them.
_FILTER_OPTIONS = frozenset(
    {"--account", "--after", "--at", "--by", "--days", "--email", "--event", "--from", "--level"}
    | {"--log", "--office", "--older", "--province", "--request", "--searched", "--since"}
    | {"--state", "--system", "--type", "--until", "--branch", "--document", "--command"}
)
#: The commands that work, at least in part, in an installation without the server.
_AGENT_COMMANDS = frozenset({"agent", "attachment", "completion", "envelope", "receipt"})


class LazyCommandGroup(click.Group):
    """A click group that imports its commands on demand from a table of module paths."""

    def __init__(
        self,
        name: str,
        table: Mapping[str, CommandTableEntry],
        *,
        summaries: Mapping[str, str],
        sections: Mapping[str, Collection[str]] | None = None,
        everyday: Collection[str] = (),
        guesses: Mapping[str, Sequence[str]] | None = None,
        path: str = "",
        **rest: Any,
    ) -> None:
        super().__init__(name, **rest)
        self._table = table
        self._summaries = summaries
        self._sections = sections or {}
        self._everyday = everyday
        self._guesses = guesses or {}
        self._path = path

    def main(self, args: Sequence[str] | None = None, *rest: Any, **named: Any) -> Any:
        """Run the command in the requested language.

        Usage errors are translated too.
        """
        import sys

        given = sys.argv[1:] if args is None else args
        words = move_global_options_first([normalize_path_argument(word) for word in given])
        with activate_language(detect_requested_language(words)):
            return super().main(words, *rest, **named)

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command, and suggest similar names if an office or system is unknown."""
        try:
            return super().invoke(ctx)
        except AxisError as error:
            if not self._path:
                print_suggestions(ctx.obj, error)
            raise
        except ModuleNotFoundError:
            if not self._path and ctx.invoked_subcommand != "agent":
                _require_server()
            raise

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the command names in the order of the command table."""
        return list(self._table)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Import a command and return it ready to run.

        The command is wrapped with a role check and a confirmation prompt, and its help is
        translated.
        """
        target = self._table.get(cmd_name)
        if target is None:
            return None
        if not self._path and cmd_name not in _AGENT_COMMANDS:
            _require_server()
        words = f"{self._path}{cmd_name}"
        if not isinstance(target, str):
            return LazyCommandGroup(
                cmd_name,
                target,
                summaries=self._summaries,
                guesses=self._guesses,
                path=f"{words} ",
                help=self._summaries[words],
                no_args_is_help=True,
            )
        module, _, attribute = target.partition(":")
        command: click.Command = getattr(import_module(module), attribute)
        if words in REQUIRED_READ_ROLES:
            command = with_access_logging(command, words, REQUIRED_READ_ROLES[words])
        if words in REQUIRED_ROLES:
            command = with_authorization(command, words, REQUIRED_ROLES[words])
        return translate_command(with_confirmation(command, words))

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Look up a command by name, and suggest similar commands if it does not exist."""
        if args[0] == "help":
            if args[1:] in ([], ["--all"]):
                ctx.meta[_ALL_KEY] = bool(args[1:])
                click.echo(ctx.get_help())
                ctx.exit()
            args = [*args[1:], "--help"]
        try:
            name, command, rest = super().resolve_command(ctx, args)
        except NoSuchCommand as error:
            calls = [
                f"{ctx.command_path} {words}" for words in self._find_similar_commands(args[0])
            ]
            guess = f"{self._path}{args[0]}".lower().replace(" ", "-")
            meant = [f"{ctx.find_root().command_path} {c}" for c in self._guesses.get(guess, ())]
            near = ", ".join(meant or calls)
            message = translate("No such command {name!r}.").format(name=error.command_name)
            hint = translate("Similar commands: {commands}.").format(commands=near) if near else ""
            raise click.UsageError(f"{message} {hint}".strip(), ctx) from None
        if command is not None and not isinstance(command, click.Group):
            _refuse_repeated_filters(command, ctx, rest)
        ctx.meta.setdefault("axis.words", [name, *rest])  # for the top-level callback
        return name, command, rest

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the help text in the active language."""
        click.Group.format_help(translate_command(self), ctx, formatter)

    def get_short_help_str(self, limit: int = 45) -> str:
        """Return the translated one-line summary for the list of commands."""
        return click.Group.get_short_help_str(translate_command(self), limit)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the list of commands into the help text.

        The top-level group lists its everyday commands in sections, without importing them.
        """
        if not self._sections:
            super().format_commands(ctx, formatter)
            return
        shown = self._table if ctx.meta.get(_ALL_KEY) else self._everyday
        width = max(map(len, shown))
        for title, words in self._sections.items():
            if rows := [(w.ljust(width), self._get_summary(w)) for w in words if w in shown]:
                with formatter.section(translate(title)):
                    formatter.write_dl(rows)
        if shown is self._everyday:
            formatter.write_paragraph()
            formatter.write_text(translate("`axis help --all` lists all commands."))

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list[CompletionItem]:
        """Return shell completions for a partial command name.

        The top-level group does so without importing any command.
        """
        if self._path or (not incomplete[:1].isalpha() and incomplete):
            return super().shell_complete(ctx, incomplete)
        return [
            CompletionItem(word, help=self._get_summary(word))
            for word in self._table
            if word.startswith(incomplete)
        ]

    def _get_summary(self, word: str) -> str:
        return translate(self._summaries[f"{self._path}{word}"])

    def _find_similar_commands(self, word: str) -> list[str]:
        """Return the commands in this group or its subgroups that resemble a given name."""
        if matches := get_close_matches(word, self._table, n=_MAX_SUGGESTIONS):
            return matches
        below = _list_command_paths(self._table)
        also = get_close_matches(word, {part for path in below for part in path.split()}, n=1)
        return [path for path in below if set(path.split()) & {word, *also}][:_MAX_SUGGESTIONS]


def _refuse_repeated_filters(
    command: click.Command, context: click.Context, args: list[str]
) -> None:
    """Raise a usage error if a filter that takes one value is given twice."""
    try:
        given = command.make_parser(click.Context(command, context)).parse_args(list(args))[2]
    except click.UsageError:
        return  # the command reports it
    for option in dict.fromkeys(given):
        is_single = not option.multiple and not _FILTER_OPTIONS.isdisjoint(option.opts)
        if is_single and given.count(option) > 1:
            message = translate("{option} can be given only once; run the command for each value")
            raise click.UsageError(message.format(option=option.opts[0]))


def _require_server() -> None:
    """Raise ``installation.agent-only`` if the server was left out, as on an office's PC."""
    if find_spec("axis.store") is None:
        raise AxisError("installation.agent-only")


def _list_command_paths(table: Mapping[str, CommandTableEntry], prefix: str = "") -> list[str]:
    """Return the full name of every command in a command table."""
    paths = []
    for word, target in table.items():
        if isinstance(target, str):
            paths.append(f"{prefix}{word}")
        else:
            paths += _list_command_paths(target, f"{prefix}{word} ")
    return paths
