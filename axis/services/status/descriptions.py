"""Describe the messages in a document history, using the labels of their message type."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize, untranslated
from axis.delivery.model.values import Package
from axis.envelope.errors import TypeUnknownError
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.types.rules import MessageTypeRules
from axis.errors import Lang
from axis.store.messages import MessageRecord

#: Default labels, for types that do not define their own.
DEFAULT_FIELD_LABELS: Final = {
    "id": localize("Id"),
    "number": localize("Number"),
    "revision": localize("Revision"),
    "subject": localize("Subject"),
    "step": localize("Step", context="audit workbook"),
    "due": localize("Due"),
    "reply_to": localize("In reply to"),
    "story": localize("Belongs to"),
}


@dataclass(frozen=True, slots=True, kw_only=True)
class MessageField:
    """A message field with its label and value."""

    key: str  #: its key in the rules of the type
    label: str
    value: str


def format_message_title(message: MessageRecord, types: TypeRegistry, lang: Lang) -> str:
    """Return the title of a message, such as ``Dossier: result (3)``."""
    rules = find_message_rules(message, types)
    if rules is None:
        return message.step or message.type
    step = rules.steps.get(message.step or "")
    title = rules.name.in_language(lang)
    if step is not None:
        title += f": {step.in_language(lang)}"
    return title + (f" ({message.revision})" if message.revision is not None else "")


def get_type_title(kind: str, types: TypeRegistry, lang: Lang) -> str:
    """Return the name of a message type."""
    known = types.named(kind)
    return known[0].name.in_language(lang) if known else kind


def list_message_fields(
    package: Package,
    message: MessageRecord,
    types: TypeRegistry,
    lang: Lang,
    *,
    answers: tuple[str, ...] = (),
    stories: tuple[tuple[str, str], ...] = (),
) -> list[MessageField]:
    """Return a message's fields in the order that its message type defines.

    Args:
        package: the package of the message.
        message: the stored data of the message.
        types: the registry of message types.
        lang: the language of labels and values.
        answers: the ids of the documents that it answers.
        stories: (type, key) of the business cases that it belongs to.
    """
    rules = find_message_rules(message, types)
    if rules is None:
        return []
    values = _iter_field_values(rules, package, message, lang, answers, stories, types)
    return [
        MessageField(key=key, label=_get_field_label(rules, key).in_language(lang), value=value)
        for key, value in values
        if value
    ]


def find_message_rules(message: MessageRecord, types: TypeRegistry) -> MessageTypeRules | None:
    """Return the rules for a message's type and version, or None if they are unknown."""
    try:
        return types.rules(message.type, message.version)
    except TypeUnknownError:
        return None


def _iter_field_values(
    rules: MessageTypeRules,
    package: Package,
    message: MessageRecord,
    lang: Lang,
    answers: tuple[str, ...],
    stories: tuple[tuple[str, str], ...],
    types: TypeRegistry,
) -> Iterator[tuple[str, str]]:
    read = rules.read
    if read.id is not None or rules.order is not None:
        yield "id", package.document_id or ""
    if read.number is not None:
        yield "number", package.sign or ""
    if rules.order is not None and message.revision is not None:
        yield "revision", str(message.revision)
    if read.subject is not None:
        yield "subject", package.subject or ""
    if read.step is not None and message.step is not None:
        step = rules.steps.get(message.step)
        yield "step", step.in_language(lang) if step is not None else message.step
    if read.due is not None and message.due_at is not None:
        yield "due", _format_local_time(message.due_at)
    yield "reply_to", ", ".join(answers)
    for name in read.facts:
        value = (message.facts or {}).get(name)
        yield name, "" if value is None else str(value)
    yield "story", ", ".join(f"{get_type_title(kind, types, lang)} {key}" for kind, key in stories)


def _get_field_label(rules: MessageTypeRules, key: str) -> BilingualText:
    return rules.labels.get(key) or DEFAULT_FIELD_LABELS.get(key) or untranslated(key)


def _format_local_time(at: datetime) -> str:
    return f"{at.astimezone(VIETNAM_TIMEZONE):%H:%M %d/%m/%Y}"
