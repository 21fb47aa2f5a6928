"""Wrap commands so that they check the caller's role and record an audit trail.

The records name the user, the change or the documents viewed, and the reason.
"""

from __future__ import annotations

from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from copy import copy
from dataclasses import replace
from datetime import timedelta
from functools import partial, wraps
from typing import TYPE_CHECKING, Any, TypeVar, cast

import click

from axis.commands.support.language import activate_language, split_paragraphs, translate_command
from axis.errors import AxisError
from axis.formats.bounded import read_file
from axis.formats.sanitizing import redact_url_to_host
from axis.trust.actions import ACTIONS
from axis.trust.roles import AdminRole

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
    from uuid import UUID

    from axis.commands.support.session import CommandSession
    from axis.delivery.model.values import Package
    from axis.delivery.selection import Selection
    from axis.delivery.visibility import DocumentAccess
    from axis.errors import Lang
    from axis.services.accounts.admin_actions import AdminCommand


class _SecretUrlParamType(click.types.StringParamType):
    """A click parameter type for a URL that may contain a secret.

    Only the host is recorded, because the path may be secret.
    """


SECRET_URL_TYPE = _SecretUrlParamType()

_Row = TypeVar("_Row")
#: The access log never has the values of these parameters in readable form.
_TYPED_TEXTS = frozenset({"words", "document", "story"})
_WHY_OPTION_HELP = "Reason for the action, which is recorded in the ledger."


def bind_approval(
    describe: Callable[[click.Context], Mapping[str, Any]],
    explain: Callable[[click.Context, Lang], list[str]] | None = None,
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """Add the state that a command acts on to its arguments, so that an approval covers it.

    ``explain`` returns further sentences for the approver, to which the approval is not bound.
    """

    def decorate(callback: Callable[..., None]) -> Callable[..., None]:
        vars(callback).update(describe_state=describe, explain_state=explain)
        return callback

    return decorate


def with_authorization(command: click.Command, words: str, role: AdminRole) -> click.Command:
    """Wrap a command so that it first checks the caller's role and records the action.

    A command that has ``--yes`` and is called without it only shows a preview. In that case the
    role is checked, but nothing is recorded.
    """

    def answer(context: click.Context, why: str | None) -> AbstractContextManager[None]:
        order = _build_admin_action(context, words, role, why)
        order = replace(order, preview={lang: _explain(command, lang) for lang in ("vi", "en")})
        if describe := getattr(command.callback, "describe_state", None):
            _authorize_action(context.obj, order, only_shows=True)
            order = replace(order, arguments={**order.arguments, **describe(context)})
        if explain := getattr(command.callback, "explain_state", None):
            for lang, preview in (order.preview or {}).items():
                preview["effect"] = explain(context, lang)
        only_shows = _is_dry_run(context.params)
        if (select := getattr(command, "select_deliveries", None)) and not only_shows:
            _authorize_action(context.obj, order, only_shows=True)
            order = replace(order, delivery_ids=[match.delivery.id for match in select(context)[1]])
        return _authorize_action(context.obj, order, only_shows=only_shows)

    return _wrap_with_why_option(command, answer)


def _explain(command: click.Command, lang: str) -> dict[str, Any]:
    """Return what a command's help says about its effect and its options, for an approver."""
    with activate_language(lang):
        command = translate_command(command)
    prose = [text for text in split_paragraphs(command.help or "") if not text.startswith("\b")]
    labels = {each.name: getattr(each, "help", None) for each in command.params}
    return {"summary": " ".join(prose[:2]), "labels": labels}


def with_access_logging(command: click.Command, words: str, role: AdminRole) -> click.Command:
    """Wrap a command so that it checks the caller's role and writes an access log entry.

    A call that only prints counts requires no role. A call with ``--yes`` is recorded as an action
    instead. Accounts outside the caller's group cannot open the files that the command writes.
    """

    @contextmanager
    def record(context: click.Context, why: str | None) -> Iterator[None]:
        from axis.workers.process import restrict_file_permissions

        restrict_file_permissions(0o027)
        session, given = context.obj, context.params
        if _prints_only_counts(words, given) or given.get("yes"):
            yield
            return
        access = _build_access(context, words, why)
        if ACTIONS[words].records_answer:
            order = _build_admin_action(context, words, role, why)
            _authorize_action(session, order, only_shows=True)
            session.access = replace(access, document=None, names=(), delivery_ids=())
        else:
            _write_access_log_entry(session, access, role)
        try:
            yield
        except AxisError:
            if session.access and not session.is_access_recorded:
                with suppress(AxisError):  # the request is on record, although it has no answer
                    _write_access_log_entry(session, session.access)
            raise

    return _wrap_with_why_option(command, record)


def _prints_only_counts(words: str, given: Mapping[str, Any]) -> bool:
    """Return whether a command that can show documents is called so that it identifies none."""
    if words == "report tasks":
        return not (given["office"] or given["overdue"])
    return words == "stuck" and given["by"] is not None and not given["document"]


def _wrap_with_why_option(
    command: click.Command,
    hook: Callable[[click.Context, str | None], AbstractContextManager[None]],
) -> click.Command:
    """Return a copy of a command that accepts ``--why`` and runs within a hook."""
    wrapped = copy(command)
    wrapped.params = list(command.params)
    adds_why = all(parameter.name != "why" for parameter in wrapped.params)
    if adds_why:
        wrapped.params.append(click.Option(["--why"], help=_WHY_OPTION_HELP))
    original_callback = command.callback
    assert original_callback is not None  # noqa: S101  all of our commands have a callback

    @wraps(original_callback)
    def callback(*arguments: Any, **values: Any) -> Any:
        why = values.pop("why") if adds_why else values.get("why")
        with hook(click.get_current_context(), why):
            return original_callback(*arguments, **values)

    wrapped.callback = callback
    return wrapped


def log_shown_documents(
    session: CommandSession, packages: Collection[Package], name: str = ""
) -> None:
    """Record in the access log that a command shows some packages, and the history of ``name``."""
    if session.access is not None:
        _write_access_log_entry(session, replace(session.access, packages=packages, document=name))


def log_rows(
    session: CommandSession,
    rows: Iterable[_Row],
    selection: Selection | None = None,
    *,
    form: str = "",
    get_id: Callable[[_Row], UUID | None] | None = None,
) -> Iterator[_Row]:
    """Yield the rows of a list, or of a file in the format ``form``, once they are recorded."""
    from axis.services.accounts.access_lists import (
        ListRecorder,
        format_criteria,
        get_row_id,
        list_criteria,
    )

    if (access := session.access) is None:
        return iter(rows)
    given = dict(_iter_given_filters(is_resolved=selection is not None))
    words = access.text if "words" in access.criteria else ""
    criteria = format_criteria(given) + list_criteria(selection, text=words, form=form)
    access = replace(access, criteria=criteria)
    recorder = ListRecorder(access, partial(_write_access_log_entry, session))
    return recorder.iter_rows(rows, get_id or cast("Callable[[_Row], UUID | None]", get_row_id))


def _iter_given_filters(*, is_resolved: bool) -> Iterator[tuple[str, object]]:
    """Yield the current command's filters, without users' words and the parts of a selection."""
    from axis.commands.support.filters import FilterOption
    from axis.commands.support.output import iter_filter_parameters

    context = click.get_current_context(silent=True)
    for parameter in iter_filter_parameters(context) if context else ():
        name, value = str(parameter.name), context and context.params[str(parameter.name)]
        is_part = isinstance(parameter, FilterOption) or name in ("since", "until")
        if name not in _TYPED_TEXTS and not (is_resolved and is_part):
            value = f"{value / timedelta(hours=1):g}h" if isinstance(value, timedelta) else value
            yield name, ",".join(map(str, value)) if isinstance(value, tuple) else value


def _build_access(context: click.Context, command_path: str, why: str | None) -> DocumentAccess:
    from axis.commands.support.output import iter_filter_parameters
    from axis.delivery.visibility import DocumentAccess
    from axis.services.accounts.os_account import get_os_account

    given = context.params
    document, delivery_id = given.get("document") or given.get("story"), given.get("delivery_id")
    # An argument requests everything about a document. The --document option only filters a list.
    names, document = (document, None) if isinstance(document, tuple) else ((), document)
    entry = None
    if "entry" in given:
        from axis.commands.support.selection import parse_entry_reference

        entry = parse_entry_reference(given["entry"])
    return DocumentAccess(
        who=get_os_account(),
        action=command_path,
        document=document,
        names=names,
        delivery_ids=given.get("delivery_ids") or ([delivery_id] if delivery_id else ()),
        entry=entry,
        log=given.get("log"),
        criteria=sorted(str(parameter.name) for parameter in iter_filter_parameters(context)),
        text=" ".join(given.get("words") or names) or document or "",
        why=why,
    )


def _write_access_log_entry(
    session: CommandSession, entry: DocumentAccess, role: AdminRole = AdminRole.READER
) -> None:
    from datetime import UTC, datetime

    from axis.commands.support.output import print_message
    from axis.services.accounts.access_log import authorize_and_log_access
    from axis.services.installation.resources import open_sealer_if_readable

    # Until the entry is written, not even a suggestion may name a document.
    base, session.access = session.access or entry, None
    sealer = open_sealer_if_readable(session.settings)
    log = partial(authorize_and_log_access, session.engine, sealer, role=role)
    try:
        log(entry, now=datetime.now(UTC))
    except AxisError as error:
        # Scripts written for the first release call this command without a reason.
        if error.code != "admin.no-reason" or entry.action != "evidence make":
            raise
        log(replace(entry, why="not stated"), now=datetime.now(UTC))
        print_message(
            'warning: no reason was given with --why; the access log records it as "not stated"'
        )
    session.access, session.is_access_recorded = base, True


def _is_dry_run(values: Mapping[str, Any]) -> bool:
    return values.get("yes") is False or values.get("dry_run") is True


def _authorize_action(
    session: CommandSession, action: AdminCommand, *, only_shows: bool
) -> AbstractContextManager[None]:
    from axis.services.accounts.admin_actions import authorize_command

    if only_shows:
        authorize_command(session.engine, action)
        return nullcontext()
    from axis.services.accounts.guard import guard_command

    return guard_command(
        session.engine, session.sealer, action, session.settings.people.two_persons
    )


def _build_admin_action(
    context: click.Context, command_path: str, role: AdminRole, why: str | None
) -> AdminCommand:
    from axis.services.accounts.admin_actions import AdminCommand
    from axis.services.accounts.os_account import get_os_account

    given = {
        parameter.name: _serialize_argument(parameter, context.params.get(parameter.name))
        for parameter in context.command.params
        if parameter.name
        and parameter.name not in ("why", "yes", "as_json")
        and (not _is_secret(parameter) or isinstance(parameter.type, click.Path))
    }
    arguments = {name: value for name, value in given.items() if value not in (None, [], False)}
    hidden = _serialize_secret_arguments(context)
    return AdminCommand(
        who=get_os_account(),
        role=role,
        command=command_path,
        arguments=arguments,
        why=why,
        secrets=context.obj.sealer.digest(hidden) if hidden else b"",
    )


def _serialize_secret_arguments(context: click.Context) -> bytes:
    """Serialise the values of a command's secret options, including file contents.

    An approval uses the result to cover these values too.
    """
    from pathlib import Path

    hidden = []
    for parameter in context.command.params:
        value = context.params.get(parameter.name or "")
        if value is None or not (_is_secret(parameter) or parameter.type is SECRET_URL_TYPE):
            continue
        if not isinstance(parameter.type, click.Path):
            content = str(value).encode()
        else:
            content = read_file(Path(value)) if Path(value).is_file() else b""
        hidden.append(f"{parameter.name} {len(content)} ".encode() + content)
    return b"".join(hidden)


def _is_secret(parameter: click.Parameter) -> bool:
    """Return whether an option's value is a secret or the path of a secret file.

    Such options are marked with ``hide_input``.
    """
    return isinstance(parameter, click.Option) and parameter.hide_input


def _serialize_argument(parameter: click.Parameter, value: Any) -> Any:
    """Convert a command argument to a JSON value.

    A file or folder is represented by its path and digest.
    """
    from pathlib import Path

    from axis.commands.support.filters import FilterOption

    if isinstance(value, tuple | list):
        if isinstance(parameter, FilterOption) and len(value) == 1 and parameter.name != "states":
            return str(value[0])
        return [_serialize_argument(parameter, item) for item in value]
    if value is None or isinstance(value, bool | int):
        return value
    if parameter.type is SECRET_URL_TYPE:
        return redact_url_to_host(value)
    if isinstance(parameter.type, click.Path) or isinstance(value, Path):
        if _is_secret(parameter):
            return {"path": str(value)}  # a digest would allow guessing the secret
        return {"path": str(value), "sha256": _compute_path_digest(Path(value))}
    return str(value)


def _compute_path_digest(path: Any) -> str | None:
    """Return the SHA-256 digest of a file or folder, or None if it does not exist.

    A folder's digest covers the names and digests of all files in it.
    """
    import hashlib

    if path.is_file():
        with path.open("rb") as file:
            return hashlib.file_digest(file, "sha256").hexdigest()
    if not path.is_dir():
        return None
    whole = hashlib.sha256()
    for below in sorted(path.rglob("*")):
        if below.is_file():
            whole.update(f"{below.relative_to(path)}\0{_compute_path_digest(below)}\n".encode())
    return whole.hexdigest()
