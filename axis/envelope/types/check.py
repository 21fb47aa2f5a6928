"""Check the folder of a message type before it is used, and report all its problems."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from pathlib import PurePosixPath
from typing import Final

from lxml import etree

from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.prescan import prescan_package
from axis.envelope.tree import parse_tree
from axis.envelope.types.compose import wrap_payload
from axis.envelope.types.errors import TypeNameError
from axis.envelope.types.reader import MessageType
from axis.envelope.types.rules import RULES_FILENAME, MessageTypeRules, parse_type_rules
from axis.envelope.types.schema_lookup import SchemaInspector, SchemaPathInfo
from axis.envelope.values import CustomMessage
from axis.errors import AxisError, Refusal

EXAMPLES_FOLDER: Final = "examples/"
REFUSED_EXAMPLES_FOLDER: Final = "examples/refused/"
MAX_TYPE_FOLDER_BYTES: Final = 2 * 1024 * 1024  #: limit for all files of a folder together

_SINGLE_VALUE_KEYS: Final = (
    "read.sender",
    "order.revision",
    "order.key[",
)  # required, exactly once
_ALLOWED_XSD_TYPES: Final[Mapping[str, tuple[str, ...]]] = {
    "read.due": ("date", "dateTime"),
    "read.urgency": ("decimal",),
    "order.revision": ("decimal",),
}


@dataclass(frozen=True, slots=True)
class AcceptedMessageSample:
    """A previously accepted message, with its parsed values and its exact bytes."""

    package_id: str
    body: bytes
    said: CustomMessage


def check_message_type(
    files: Mapping[str, bytes],
    *,
    name: str,
    version: str,
    others: Iterable[MessageTypeRules] = (),
    stored: Iterable[AcceptedMessageSample] = (),
    progress: Callable[[], None] | None = None,
) -> tuple[MessageType | None, list[Refusal]]:
    """Check a message type's files, and return the type and all problems found.

    The type is None if its rules cannot be read.

    Args:
        files: all files of the folder, by relative path.
        name: the type name that the folder is named after.
        version: the version that the folder is named after.
        others: the types that are already registered.
        stored: accepted messages of this version; they must still be read with the same values.
        progress: called for each stored message.
    """
    problems: list[AxisError] = []
    # 1. The rule file, without which nothing else can be checked.
    if RULES_FILENAME not in files:
        return None, [AxisError("type.file-missing", file=RULES_FILENAME).refusal]
    try:
        rules = parse_type_rules(files[RULES_FILENAME])
    except AxisError as error:
        return None, [error.refusal]
    message_type = MessageType(files)
    # 2. Names.
    problems += _check_names(rules, files, name, version, others)
    # 3. The schemas, with both libraries that will read them.
    survey = None
    if rules.schema not in files:
        problems.append(AxisError("type.file-missing", file=rules.schema))
    else:
        survey, broken = _check_schemas(message_type)
        problems += broken
    # 4. The rules against the schema.
    if survey is not None:
        problems += _check_rules(rules, survey)
    # 5. The examples and the stored messages, with the reader that the relay uses.
    if survey is not None and not problems:
        problems += _check_examples(message_type)
        problems += _check_stored_messages(message_type, stored, progress)
    return message_type, [problem.refusal for problem in problems]


def read_payload(message_type: MessageType, payload: bytes) -> CustomMessage:
    """Parse an XML payload as a message of the given type.

    The payload is first wrapped in an unsigned package.

    Raises:
        AxisError: the reason why the relay would refuse this payload.
    """
    body = wrap_payload(payload, message_type.rules.type, message_type.rules.version)
    scan = prescan_package(body)
    return message_type.read(parse_tree(body), None, scan, DEFAULT_LIMITS)


def _check_names(
    rules: MessageTypeRules,
    files: Mapping[str, bytes],
    name: str,
    version: str,
    others: Iterable[MessageTypeRules],
) -> Iterator[AxisError]:
    for key, expected, got in (("type", name, rules.type), ("version", version, rules.version)):
        if expected != got:
            yield TypeNameError(key=key, expected=expected, got=got)
    for other in others:
        if other.id != rules.id and other.namespace == rules.namespace:
            yield TypeNameError(key="namespace", expected=f"≠ {other.id}", got=rules.namespace)
    size = sum(map(len, files.values()))
    if size > MAX_TYPE_FOLDER_BYTES:
        yield AxisError(
            "type.rules-invalid", file=".", reason=f"{size} > {MAX_TYPE_FOLDER_BYTES} bytes"
        )
    for file in sorted(files):
        if ".." in PurePosixPath(file).parts or file.startswith("/"):
            yield AxisError("type.rules-invalid", file=file, reason="..")


def _check_schemas(message_type: MessageType) -> tuple[SchemaInspector | None, list[AxisError]]:
    import xmlschema

    rules, problems = message_type.rules, list[AxisError]()
    survey = None
    try:
        message_type.gate.compile()
        survey = SchemaInspector(message_type.files, rules.schema)
        if not survey.root(rules.namespace, rules.root):
            raise TypeNameError(
                key="root", expected=f"{{{rules.namespace}}}{rules.root}", got=rules.schema
            )
    except TypeNameError as error:
        return None, [error]
    except (etree.LxmlError, xmlschema.XMLSchemaException, OSError) as error:
        problems.append(
            AxisError("type.schema-broken", file=rules.schema, reason=_get_first_line(error))
        )
    if rules.diagnosis is not None:
        if rules.diagnosis not in message_type.files:
            problems.append(AxisError("type.file-missing", file=rules.diagnosis))
        else:
            try:
                SchemaInspector(message_type.files, rules.diagnosis, newest=True)
            except (xmlschema.XMLSchemaException, etree.LxmlError, OSError) as error:
                problems.append(
                    AxisError(
                        "type.schema-broken", file=rules.diagnosis, reason=_get_first_line(error)
                    )
                )
    return survey, problems


def _check_rules(rules: MessageTypeRules, survey: SchemaInspector) -> Iterator[AxisError]:
    spots: dict[str, SchemaPathInfo] = {}
    repeatable = {"read.recipients", "read.reply_to"}
    repeatable |= {"story.key[0]"} if rules.story and rules.story.each else set()
    for key, path in rules.paths().items():
        try:
            spot = spots[key] = survey.spot(rules.namespace, rules.root, key, path)
        except AxisError as error:
            yield error
            continue
        if not spot.form:
            yield AxisError("type.path-form", key=key, path=path, got="elements", expected="text")
        elif key in _ALLOWED_XSD_TYPES and spot.form not in _ALLOWED_XSD_TYPES[key]:
            yield AxisError(
                "type.path-form",
                key=key,
                path=path,
                got=spot.form,
                expected=" | ".join(_ALLOWED_XSD_TYPES[key]),
            )
        if key.startswith(_SINGLE_VALUE_KEYS) and (not spot.required or spot.repeats):
            yield AxisError(
                "type.path-count", key=key, path=path, expected="1", got=_format_cardinality(spot)
            )
        elif key == "read.recipients" and not spot.required:
            yield AxisError(
                "type.path-count", key=key, path=path, expected="≥ 1", got=_format_cardinality(spot)
            )
        elif key == "read.id" and rules.order is None and not spot.required:
            yield AxisError(
                "type.path-count", key=key, path=path, expected="1", got=_format_cardinality(spot)
            )
        elif spot.repeats and key not in repeatable:
            yield AxisError(
                "type.path-count", key=key, path=path, expected="≤ 1", got=_format_cardinality(spot)
            )
    if rules.read.id is None and rules.order is None:
        yield AxisError(
            "type.path-count", key="read.id", path="–", expected="read.id | order", got="–"
        )
    if rules.deadline is not None and rules.deadline.by == "due" and rules.read.due is None:
        yield AxisError(
            "type.path-count", key="read.due", path="–", expected="deadline.by = due", got="–"
        )
    if rules.deadline is not None and rules.deadline.done != "confirmed":
        if rules.deadline.by != "due":
            reason = f"deadline.done = {rules.deadline.done} requires deadline.by = due"
            yield AxisError("type.rules-invalid", file=RULES_FILENAME, reason=reason)
        elif rules.deadline.done == "answered" and rules.league is None:
            yield AxisError(
                "type.rules-invalid",
                file=RULES_FILENAME,
                reason="deadline.done = answered requires a [league] section",
            )
    yield from _check_steps(rules, spots.get("read.step"))
    labelled = {*rules.read.facts, *rules.read.__struct_fields__, "revision"}
    for name in rules.labels:
        if name not in labelled:
            yield AxisError(
                "type.rules-invalid",
                file=RULES_FILENAME,
                reason=f"labels.{name} refers to an undefined field",
            )


def _check_steps(rules: MessageTypeRules, spot: SchemaPathInfo | None) -> Iterator[AxisError]:
    listed = spot.listed if spot is not None else ()
    if listed and set(listed) != set(rules.steps):
        yield AxisError(
            "type.steps",
            key="steps",
            expected=", ".join(sorted(listed)),
            got=", ".join(sorted(rules.steps)),
        )
    for step in rules.send.steps:
        if step not in rules.steps:
            yield AxisError(
                "type.steps", key="send.steps", expected=", ".join(sorted(rules.steps)), got=step
            )
    if rules.league is not None:
        ranking = rules.league
        steps = {"ask": ranking.ask, "answer": ranking.answer, "extend": ranking.extend}
        for key, step in ((f"league.{name}", step) for name, step in steps.items() if step):
            if step not in rules.steps:
                yield AxisError(
                    "type.steps", key=key, expected=", ".join(sorted(rules.steps)), got=step
                )
        if rules.story is None:
            yield AxisError("type.steps", key="league", expected="[story]", got="–")


def _check_examples(message_type: MessageType) -> Iterator[AxisError]:
    good = [
        name
        for name in message_type.files
        if name.startswith(EXAMPLES_FOLDER) and name.endswith(".xml")
    ]
    good = [name for name in good if not name.startswith(REFUSED_EXAMPLES_FOLDER)]
    if not good:
        yield AxisError("type.file-missing", file=f"{EXAMPLES_FOLDER}*.xml")
    for name in good:
        try:
            read_payload(message_type, message_type.files[name])
        except AxisError as error:
            yield AxisError(
                "type.example", file=name, expected="accepted", got=_format_refusal(error.refusal)
            )
    for name in message_type.files:
        if name.startswith(REFUSED_EXAMPLES_FOLDER) and name.endswith(".xml"):
            try:
                read_payload(message_type, message_type.files[name])
            except AxisError:
                continue
            yield AxisError("type.example", file=name, expected="refused", got="–")


def _check_stored_messages(
    message_type: MessageType,
    stored: Iterable[AcceptedMessageSample],
    progress: Callable[[], None] | None,
) -> Iterator[AxisError]:
    for message in stored:
        if progress is not None:
            progress()
        try:
            tree = parse_tree(message.body)
            reread = message_type.read(tree, None, prescan_package(message.body), DEFAULT_LIMITS)
        except AxisError as error:
            yield AxisError(
                "type.breaks-stored",
                package_id=message.package_id,
                expected=message.said.document_id,
                got=_format_refusal(error.refusal),
            )
            continue
        for name in ("document_id", "sender", "recipients", "stories", "order_key", "revision"):
            if getattr(reread, name) != getattr(message.said, name):
                yield AxisError(
                    "type.breaks-stored",
                    package_id=message.package_id,
                    expected=f"{name} {_format_value(getattr(message.said, name))}",
                    got=f"{name} {_format_value(getattr(reread, name))}",
                )
                break


def diagnose_payload(message_type: MessageType, payload: bytes) -> list[str]:
    """Validate a payload against its type's optional XSD 1.1 schema, and return the errors."""
    rules = message_type.rules
    if rules.diagnosis is None:
        return []
    survey = SchemaInspector(message_type.files, rules.diagnosis, newest=True)
    return survey.faults(parse_tree(payload))


def _format_refusal(refusal: Refusal) -> str:
    place = refusal.place.xpath if refusal.place and refusal.place.xpath else ""
    return f"{refusal.code}: {refusal.text('en')}{' @ ' + place if place else ''}"


def _format_cardinality(spot: SchemaPathInfo) -> str:
    return f"{'1' if spot.required else '0'} … {'n' if spot.repeats else '1'}"


def _format_value(value: object) -> str:
    return str(value)[:120]


def _get_first_line(error: BaseException) -> str:
    return (str(error).strip().splitlines() or [type(error).__name__])[0][:300]
