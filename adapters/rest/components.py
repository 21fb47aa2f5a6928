"""Build the named schemas of the OpenAPI description from the API's JSON types.

A property's description is the ``#:`` comment of its field, so that it is written only once.
"""

from __future__ import annotations

import inspect
import re
import sys
from collections.abc import Iterable, Iterator
from typing import Any, Final

import msgspec

from axis.envelope.form import REQUIRED_KEYS
from axis.formats.json_schema import build_schemas

#: The published name of a class. Its own name stays as a deprecated reference.
SCHEMA_NAMES: Final = {
    "AttachmentReports": "AttachmentReportList",
    "Composing": "ComposeRequest",
    "Confirming": "ConfirmRequest",
    "DeliveredPart": "DetachedAttachment",
    "DeliveredParts": "DetachedAttachmentList",
    "Deprecations": "DeprecationList",
    "Document": "DocumentState",
    "DocumentRequest": "ChangeRequest",
    "Entry": "Office",
    "Explained": "ErrorDescription",
    "Fault": "ErrorDetail",
    "FileToCompose": "AttachmentInput",
    "Found": "OfficeSearchResult",
    "Going": "DeprecatedOperation",
    "GroupEntry": "AddressGroup",
    "GroupList": "AddressGroupList",
    "Growth": "ConsistencyProof",
    "Header": "PackageHeader",
    "HeldCheckpoint": "CheckpointRequest",
    "History": "PackageHistory",
    "Item": "MailboxItem",
    "Lookup": "OfficeLookup",
    "Me": "CallerInfo",
    "Package": "SubmittedPackage",
    "Part": "UploadedAttachment",
    "Place": "ErrorLocation",
    "PlainFile": "Attachment",
    "Refusing": "RefuseRequest",
    "Row": "StatisticsRow",
    "Step": "Receipt",
    "Stepped": "DeliveryResult",
    "SteppedList": "DeliveryResultList",
    "Steps": "ReceiptList",
    "Taken": "Subscription",
    "Text": "BilingualText",
    "Told": "HistoryEvent",
    "Type": "MessageType",
    "Types": "MessageTypeList",
    "Way": "OfficeRoute",
}
_FIELD: Final = re.compile(r"(?m)((?:^    #: .*\n)*)^    (\w+): .*?(?:#: (.*))?$")
_REFERENCE: Final = "#/components/schemas/"


def build_components(
    requests: Iterable[Any], responses: Iterable[Any]
) -> tuple[dict[Any, Any], dict[str, Any]]:
    """Return the schema that refers to each type, and the named schemas."""
    sent, received = _find_classes(requests), _find_classes(responses)
    references, schemas = _rename(build_schemas(classes := sent | received, _REFERENCE + "{name}"))
    for kind, info in classes.items():
        schema, comments = schemas[kind.__name__], dict(_iter_comments(kind))
        for field in info.fields:
            described = schema["properties"][field.encode_name]
            described["description"] = comments[field.name]
            if "anyOf" in described:  # the code generated for such a default does not compile
                described.pop("default", None)
        config = getattr(kind, "__struct_config__", None)
        if kind not in sent and not (config and config.omit_defaults):
            # msgspec describes what it needs to read a value, but it writes all fields.
            schema["required"] = [each.encode_name for each in info.fields if _has_value(each)]
    # Generators give up the types of a schema that has "if" at its top. Every form has a sender.
    schemas["PackageForm"]["dependentSchemas"] = {"sender": _describe_required_keys()}
    for former, name in SCHEMA_NAMES.items():
        if former in schemas:
            schemas[name] = schemas[former] | {"title": name}
            schemas[former] = {"$ref": _REFERENCE + name, "deprecated": True}
    return dict(zip(classes, references, strict=True)), schemas


def _find_classes(types: Iterable[Any]) -> dict[Any, Any]:
    """Return the classes that some types consist of, with msgspec's description of each."""
    pending, found = list[Any](msgspec.inspect.multi_type_info(list(types))), {}
    for info in pending:
        if hasattr(info, "fields") and info.cls not in found:
            found[info.cls] = info
            pending += [field.type for field in info.fields]
        inner = (getattr(info, name, None) for name in ("type", "item_type", "value_type"))
        pending += [*filter(None, inner), *getattr(info, "types", ())]
    return found


def _has_value(field: msgspec.inspect.Field) -> bool:
    """Return whether a field cannot be ``UNSET``."""
    defaults = field.default, field.default_factory
    return field.required or any(each is not msgspec.NODEFAULT for each in defaults)


def _rename(schemas: object) -> Any:
    """Make the references in some schemas use the published names."""

    def publish(name: re.Match[str]) -> str:
        return SCHEMA_NAMES.get(name[0], name[0])

    text = msgspec.json.encode(schemas).decode()
    return msgspec.json.decode(re.sub(rf"(?<={_REFERENCE})\w+", publish, text))


def _iter_comments(kind: type) -> Iterator[tuple[str, str]]:
    """Yield the name and the comment of each field of a class."""
    source = inspect.getsource(sys.modules[kind.__module__])
    own = re.split(rf"\nclass {kind.__name__}\b", source)[1]
    body = re.split(r"\n\n\n|\n    (?:@|def )", own)[0]
    for above, name, beside in _FIELD.findall(body):
        yield name, " ".join((above.replace("#:", "") + beside).split())


def _describe_required_keys() -> dict[str, Any]:
    """Return the conditions that say which fields each type of form requires."""
    schema: dict[str, Any] = {"required": REQUIRED_KEYS["new"]}
    for name, keys in REQUIRED_KEYS.items():
        condition: dict[str, Any] = {"properties": {"type": {"const": name}}, "required": ["type"]}
        if name == "status":
            condition = {"anyOf": [condition, {"required": ["status_code"]}]}
        if name != "new":
            schema = {"if": condition, "then": {"required": keys}, "else": schema}
    return schema
