"""Describe an administrative action in a sentence, in English or Vietnamese."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import datetime
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from axis.bilingual import BilingualText, localize, untranslated
from axis.services.accounts.argument_labels import find_argument_label
from axis.trust.actions import ACTIONS, get_action
from axis.trust.actions.values import MAX_VALUES

if TYPE_CHECKING:
    from axis.directory.snapshot import Directory
    from axis.errors import Lang
    from axis.store.administrators import AdminAction

#: The contexts of the declarations' texts in the catalogue.
TITLE_CONTEXT: Final = "action title"
SENTENCE_CONTEXT: Final = "action sentence"
#: ``COMMAND+NAME`` applies if there is that argument.
_SENTENCES: Final = {
    f"{command}+{name}".removesuffix("+"): localize(text, context=SENTENCE_CONTEXT)
    for command, action in ACTIONS.items()
    for name, text in {"": action.sentence, **action.variants}.items()
    if text
}
#: The same table in the form that the verifier page embeds.
ACTION_TEXTS: Final = {key: (text.vi, text.en) for key, text in _SENTENCES.items()}
OFFICE_ARGUMENTS: Final = re.compile(
    r"address|branch|codes?|communes|default|hold|into|left_out|member|office|parent.*|province"
    r"|receiver|recipients?|sender|to|within"
)
#: The arguments that can fill a placeholder, if there are several.
ALIASES: Final = {
    "office": ("code", "codes", "office"),
    "system": ("system_id", "system"),
    "document": ("documents", "document"),
}
#: The IDs that an argument makes superfluous for a reader.
REPLACED: Final = {
    "documents": ("delivery_id", "delivery_ids", "document", "ids", "subject"),
    "recipients": ("address",),
    "requested": ("request", "digest"),
}
#: The values that commands use if none is given.
DEFAULTS: Final = ("form=csv", "limit=10000", "subject=*", "timeout_s=30.0", "timeout_s=120.0")
#: Such a value, or a list of them, cannot be taken for words of the sentence.
_PLAIN_LIST: Final = re.compile(r"[\w./:@+*=…-]+(, ?[\w./:@+*=…-]+)*")
_PLAIN_NAME: Final = re.compile(r"[\w /&–-]+")
_OUTPUT_OPTIONS: Final = frozenset({"csv", "table", "no_pager"})
_QUOTATION_MARK: Final = re.compile('["“-‟″‶〝-〟＂]')
_Namer = Callable[[str], str]


def get_action_title(command: str) -> BilingualText:
    """Return the declared title of a command, or else the command itself."""
    title = get_action(command).title
    return localize(title, context=TITLE_CONTEXT) if title else untranslated(command)


def describe_admin_action(
    action: AdminAction, directory: Directory, lang: Lang, *, quotes_names: bool = False
) -> str:
    """Return who did what to which object, followed by the approver and the reason, if any.

    Offices and systems of every province are named, in quotes if a name has punctuation.
    An action that ended with an error is described as an attempt.
    """
    return format_admin_action(action, lang, *_build_namers(directory, action.at, quotes_names))


def describe_arguments(
    arguments: Mapping[str, Any], directory: Directory, at: datetime, lang: Lang
) -> str:
    """Return some arguments with their labels, and with the names of offices and systems."""
    namers = _build_namers(directory, at, False)
    values = {name: _format_value(name, value, *namers) for name, value in arguments.items()}
    return _join_details(values, lang, is_earlier=False)


def _build_namers(directory: Directory, at: datetime, quotes_all: bool) -> tuple[_Namer, _Namer]:
    def join(name: str, key: str) -> str:
        is_plain = not quotes_all and _PLAIN_NAME.fullmatch(name)
        return f"{name if is_plain else quote_text(name)} ({key})"

    def name_office(code: str) -> str:
        holders = directory.get_code_holders(code)
        office = directory.find(code, at) or (
            directory.get_office(holders[-1].office_id, at) if holders else None
        )
        return join(office.name, code) if office else code

    def name_system(key: str) -> str:
        system = directory.get_system(key)
        return join(system.name, key) if system and system.name else key

    return name_office, name_system


def list_shown_arguments(arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Return the arguments without those that are empty, have their default or are explained."""
    hidden = {name for key in REPLACED.keys() & arguments.keys() for name in REPLACED[key]}
    return {
        name: value
        for name, value in arguments.items()
        if value not in ("", [], None) and value is not False
        if name not in hidden and f"{name}={value}" not in DEFAULTS
    }


def format_admin_action(
    action: AdminAction,
    lang: Lang,
    name_office: _Namer,
    name_system: _Namer,
    *,
    is_earlier: bool = False,
) -> str:
    """Return the same sentence, with functions that add a name to a code or a system's ID.

    ``is_earlier`` gives the wording in the audit files of version 1.2.0, which quotes nothing. The
    verifier page of audit files repeats this function in ``wording.js``.
    """
    quote = str if is_earlier else quote_unless_plain
    command = action.command
    arguments = action.arguments if is_earlier else list_shown_arguments(action.arguments)
    values = {
        name: _format_value(name, value, name_office, name_system, is_earlier=is_earlier)
        for name, value in arguments.items()
        if name not in _OUTPUT_OPTIONS and (name, value) != ("recorded_by", action.who)
    }
    key = next(filter(_SENTENCES.get, (f"{command}+{name}" for name in values)), command)
    template = _SENTENCES.get(key, localize("ran the command {command}")).in_language(lang)

    def fill(match: re.Match[str]) -> str:
        names = [name for name in ALIASES.get(match[1], (match[1],)) if name in values]
        return values.pop(names[0]) if names else command if match[1] == "command" else ""

    text = re.sub(r"\{(\w+)\}", fill, template).strip()
    values.pop(key.partition("+")[2], None)
    details = _join_details(values, lang, is_earlier=is_earlier)
    done = localize("{who} {action}", context="past tense", who=quote(action.who), action=text)
    parts = [done.in_language(lang) + (details and f" ({details})")]
    if action.failure:
        attempt = localize("NOT COMPLETED ({}). The attempt was")
        if re.fullmatch("[0-9]+/[0-9]+", action.failure):
            attempt = localize("DELIVERIES CHANGED: {}. The command was")
        parts[0] = f"{attempt.in_language(lang).format(action.failure)}: {parts[0]}"
    if action.approved_by:
        approval = localize("Approved by {approved_by}", approved_by=quote(action.approved_by))
        parts.append(approval.in_language(lang))
    if action.why:
        why = action.why.strip().removesuffix(".") if is_earlier else quote_text(action.why)
        parts.insert(1 if is_earlier else 2, localize("Reason: {why}", why=why).in_language(lang))
    return " ".join(f"{'. '.join(parts)}.".split())


def quote_text(text: str) -> str:
    """Return a user's text in quotation marks, which nothing in it can close."""
    return "“{}”".format(_QUOTATION_MARK.sub("'", " ".join(text.split())))


def quote_unless_plain(text: str) -> str:
    """Return a value so that it cannot be taken for words of the sentence."""
    return text if _PLAIN_LIST.fullmatch(text) else quote_text(text)


def _format_value(
    name: str, value: object, name_office: _Namer, name_system: _Namer, *, is_earlier: bool = False
) -> str:
    """Return an argument's value. A flag has no text."""
    again = partial(
        _format_value, name_office=name_office, name_system=name_system, is_earlier=is_earlier
    )
    if isinstance(value, Mapping) and not value.get("path"):
        pairs = [f"{key} {again('', each, is_earlier=True)}" for key, each in sorted(value.items())]
        return again(name, pairs)
    value = value["path"] if isinstance(value, Mapping) else value
    if isinstance(value, list | tuple):
        texts = [again(name, each) for each in value[:MAX_VALUES]]
        return ", ".join(texts) + (f" … ({len(value)})" if value[MAX_VALUES:] else "")
    if value is True:
        return ""
    text = str(value) if is_earlier else quote_unless_plain(str(value))
    if name.startswith(("system", "link")) and re.fullmatch(r"[\w.-]+", text):
        return name_system(text)
    is_office = OFFICE_ARGUMENTS.fullmatch(name)
    return re.sub(r"[\w.-]+", lambda code: name_office(code[0]), text) if is_office else text


def _join_details(values: Mapping[str, str], lang: Lang, *, is_earlier: bool) -> str:
    return "; ".join(
        get_argument_label(name, lang, is_earlier=is_earlier) + (value and f": {value}")
        for name, value in values.items()
    )


def get_argument_label(name: str, lang: Lang, *, is_earlier: bool = False) -> str:
    """Return the words that introduce an argument in a sentence."""
    found = find_argument_label(name, is_earlier=is_earlier)
    label = found.in_language(lang) if found else name.replace("_", " ")
    return label[:1].lower() + label[1:]
