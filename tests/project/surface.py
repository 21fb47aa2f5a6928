"""Describe the public interfaces as lines of text: ``python -m tests.project.surface``.

The command adds the lines of new interfaces to ``surface.txt``. Lines are never removed from that
file, because programs written against any release must keep working. The ``json`` lines name
the fields that commands print for a stored installation; ``test_releases.py`` checks them.
"""

from __future__ import annotations

import dataclasses
import enum
import importlib
import inspect
import json
import re
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import click
import msgspec

import cli
from adapters.agent.settings import AgentSettings
from adapters.amqp.asyncapi import build_asyncapi_document
from adapters.rest.app import build_operation_table
from adapters.rest.openapi import build_openapi_document
from adapters.vxp.operations import VXP_OPERATION_NAMES
from axis.envelope.types.rules import MessageTypeRules
from axis.errors import load_error_catalogue
from axis.metrics import METRICS
from axis.settings import Settings
from tests.support.paths import CHECKOUT

SNAPSHOT = Path(__file__).with_name("surface.txt")


def read_snapshot() -> list[str]:
    return SNAPSHOT.read_text(encoding="utf-8").splitlines()


def list_public_modules() -> list[str]:
    """Return the modules that the manual calls public."""
    page = (CHECKOUT / "docs" / "reference" / "compatibility.md").read_text(encoding="utf-8")
    return re.findall(r"(?m)^\| `([\w.]+)` \|", page.partition("## Python modules")[2])


def describe_interfaces() -> Iterator[str]:
    """Yield the lines for everything except the Python modules."""
    yield from describe_command(cli.axis, "axis")
    yield from describe_openapi(build_openapi_document(build_operation_table()))
    yield from describe_asyncapi(build_asyncapi_document())
    yield from (f"vxp {name}" for name in VXP_OPERATION_NAMES)
    yield from (f"error {code}" for code in load_error_catalogue())
    yield from (f"metric {name}" for name in METRICS)
    files = {"axis.toml": Settings, "agent.toml": AgentSettings, "type.toml": MessageTypeRules}
    for name, struct in files.items():
        yield from describe_keys(msgspec.inspect.type_info(struct), f"key {name} ")


def describe_command(command: click.Command, words: str) -> Iterator[str]:
    yield f"command {words}"
    for parameter in command.params:
        if isinstance(parameter, click.Option):
            names = (
                *parameter.opts,
                *parameter.secondary_opts,
                *vars(parameter).get("formerly", ()),
            )
            value = "" if parameter.is_flag else " VALUE"
            yield from (f"command {words} {name}{value}" for name in names)
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from describe_command(command.get_command(context, name), f"{words} {name}")


def describe_openapi(document: Mapping[str, Any]) -> Iterator[str]:
    for path, methods in document["paths"].items():
        for method, operation in methods.items():
            route = f"http {method.upper()} {path}"
            yield f"{route} -> {operation['operationId']}"
            yield from (f"{route} {p['in']} {p['name']}" for p in operation.get("parameters", ()))
    yield from _describe_schemas(document, "http")


def describe_asyncapi(document: Mapping[str, Any]) -> Iterator[str]:
    yield from (f"amqp channel {channel['address']}" for channel in document["channels"].values())
    yield from _describe_schemas(document, "amqp")


def _describe_schemas(document: Mapping[str, Any], api: str) -> Iterator[str]:
    schemas = document["components"]["schemas"]
    for name, schema in schemas.items():
        target = schemas[schema.get("$ref", name).rpartition("/")[2]]
        yield from (f"{api} field {name}.{field}" for field in target.get("properties", ()))


def describe_json(command: str, output: str) -> Iterator[str]:
    """Yield a line for each field in the output of a command with ``--json``."""

    def list_fields(value: Any, path: str) -> Iterator[str]:
        if isinstance(value, list):
            for item in value:
                yield from list_fields(item, path)
        elif isinstance(value, dict):
            for key, item in value.items():
                yield f"json {command}: {path}{key}"
                yield from list_fields(item, f"{path}{key}.")

    try:
        yield from list_fields(json.loads(output), "")
    except json.JSONDecodeError:
        yield from list_fields([json.loads(line) for line in output.splitlines()], "")


def describe_keys(kind: msgspec.inspect.Type, prefix: str) -> Iterator[str]:
    for field in getattr(kind, "fields", ()):
        yield prefix + field.encode_name
        yield from describe_keys(field.type, f"{prefix}{field.encode_name}.")
    inner = [getattr(kind, name, None) for name in ("type", "item_type", "value_type")]
    for nested in filter(None, (*inner, *getattr(kind, "types", ()))):
        yield from describe_keys(nested, prefix)


def describe_module(name: str) -> Iterator[str]:
    """Yield a line for each public function, class and member, with its parameters."""
    module = importlib.import_module(name)
    for attribute, value in vars(module).items():
        is_own = getattr(value, "__module__", None) == module.__name__
        if attribute.startswith("_") or not callable(value):
            continue
        if not (is_own or attribute in vars(module).get("__all__", ())):
            continue
        yield f"python {name} {attribute}{_format_parameters(value)}"
        if inspect.isclass(value):
            for member in _list_members(value):
                found = getattr(value, member, None)
                yield f"python {name} {attribute}.{member}{_format_parameters(found)}"


def _list_members(kind: type) -> list[str]:
    fields = (
        [field.name for field in dataclasses.fields(kind)] if dataclasses.is_dataclass(kind) else []
    )
    members = getattr(kind, "__members__", ())
    return [name for name in {*vars(kind), *fields, *members} if not name.startswith("_")]


def _format_parameters(value: Any) -> str:
    """Return the parameters without types and default values, such as `` (a, *, b=)``."""
    is_class = inspect.isclass(value) and not issubclass(value, enum.Enum | BaseException)
    if not (is_class or inspect.isfunction(value) or inspect.ismethod(value)):
        return ""
    try:
        parameters = inspect.signature(value).parameters.values()
    except ValueError:
        return ""
    plain = [
        p.replace(annotation=p.empty, default=p.empty if p.default is p.empty else None)
        for p in parameters
    ]
    return f" {inspect.Signature(plain)}".replace("=None", "=")


def check_python_line(line: str) -> None:
    """Raise an error unless the name exists and accepts every call that the line allows."""
    _, module, name, *parameters = line.split(" ", 3)
    owner, _, member = name.partition(".")
    value = getattr(importlib.import_module(module), owner)
    if (member and member not in _list_members(value)) or (member and parameters):
        value = getattr(value, member)
    if parameters:
        recorded = inspect.signature(eval(f"lambda {parameters[0][1:-1].replace('=', '=None')}: 0"))
        _check_calls(recorded, inspect.signature(value))


def _check_calls(recorded: inspect.Signature, current: inspect.Signature) -> None:
    named = [
        p for p in recorded.parameters.values() if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)
    ]
    for given in (named, [p for p in named if p.default is p.empty]):
        for last_positional in (
            inspect.Parameter.POSITIONAL_ONLY,
            inspect.Parameter.POSITIONAL_OR_KEYWORD,
        ):
            current.bind(
                *(p for p in given if p.kind <= last_positional),
                **{p.name: p for p in given if p.kind > last_positional},
            )


def describe_all() -> set[str]:
    modules = (line for name in list_public_modules() for line in describe_module(name))
    return {*describe_interfaces(), *modules}


if __name__ == "__main__":
    SNAPSHOT.write_text("\n".join(sorted({*read_snapshot(), *describe_all()})) + "\n", "utf-8")
