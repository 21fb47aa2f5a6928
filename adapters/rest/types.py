"""REST operations to list message types, fetch their schemas and declare support."""

from __future__ import annotations

from typing import Final

from adapters.rest.operation import Content, Operation, Parameter
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_json
from adapters.rest.schemas import Shape
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.types.rules import Rules
from axis.services.message_types.subscribers import declare
from axis.trust.access.values import Scope


class Text(Shape, frozen=True):
    """A text in both languages."""

    en: str
    vi: str


class Type(Shape, frozen=True):
    """One version of a type."""

    type: str
    version: str
    name: Text
    about: Text
    namespace: str
    root: str  #: of the payload
    read: dict[str, str]  #: where the axis finds what it needs
    steps: dict[str, Text]
    statuses: list[str]  #: that receivers may report
    declared: bool  #: only who has said that it takes it gets it


class Types(Shape, frozen=True):
    """What is carried."""

    items: list[Type]


class Taken(Shape, frozen=True):
    """What a system has said of a type."""

    type: str  #: with its version
    takes: bool
    changed: bool  #: false: it had said so before


async def carried(call: Call) -> Answer:
    """Return the message types that the axis accepts."""
    registry = await call.installation.in_thread(call.installation.types.current)
    return as_json(
        Types(items=[_type(registry.rules(*name.split("/"))) for name in registry.active()])
    )


async def schema(call: Call) -> Answer:
    """Return the XML schema of a message type version, exactly as it was added."""
    name, version = call.word("type", most=16), call.word("version", most=16)
    registry = await call.installation.in_thread(call.installation.types.current)
    found = registry.type_of(name, version)
    data = found.files[found.rules.schema]
    return Answer(headers={"content-type": XSD}, body=data, length=len(data))


async def take(call: Call) -> Answer:
    """Record that the calling system accepts a version of a message type."""
    return await _declare(call, takes=True)


async def decline(call: Call) -> Answer:
    """Record that the calling system no longer accepts a version of a message type."""
    return await _declare(call, takes=False)


async def _declare(call: Call, *, takes: bool) -> Answer:
    installation, now = call.installation, call.now
    name, version = call.word("type", most=16), call.word("version", most=16)
    code = call.text("office", most=64)

    def write() -> Taken:
        type_id, changed = declare(
            installation.engine,
            installation.sealer,
            call.caller,
            installation.offices.current().directory,
            name=name,
            version=version,
            takes=takes,
            code=code,
            now=now,
        )
        return Taken(type=type_id, takes=takes, changed=changed)

    return as_json(await installation.in_thread(write))


def accepts(registry: TypeRegistry, directory: Directory, office_id: str, call: Call) -> list[str]:
    """Return the message types that an office currently accepts."""
    system = directory.system_of(office_id, call.now)
    return registry.accepts(office_id, system.system_id if system else None)


def _type(rules: Rules) -> Type:
    return Type(
        type=rules.type,
        version=rules.version,
        name=Text(en=rules.name.en, vi=rules.name.vi),
        about=Text(en=rules.about.en, vi=rules.about.vi),
        namespace=rules.namespace,
        root=rules.root,
        read=rules.paths(),
        steps={step: Text(en=words.en, vi=words.vi) for step, words in rules.steps.items()},
        statuses=list(rules.statuses),
        declared=rules.receive.declared,
    )


XSD: Final = "application/xml"
_OFFICE: Final = Parameter(
    name="office", meaning="One office that the system serves; without it, all of them"
)
_TAKEN: Final = {"type": "dossier/1", "takes": True, "changed": True}
_DECLINED: Final = {"type": "dossier/1", "takes": False, "changed": True}
_RECORDED: Final = (
    "Recorded in the ledger, as what an operator says for the system. Senders see it within "
    "seconds in `GET /v1/offices/{code}`. The scope `types` is given only where it is named."
)

OPERATIONS: Final = (
    Operation(
        method="GET",
        path="/types",
        name="listTypes",
        group="Types",
        summary="List the message types that the axis carries, with what each says",
        handler=carried,
        scope=Scope.DIRECTORY,
        answers={200: Content(meaning="The types", shape=Types)},
    ),
    Operation(
        method="GET",
        path="/types/{type}/{version}/schema",
        name="takeSchema",
        group="Types",
        summary="Take the XML schema of a version",
        handler=schema,
        scope=Scope.DIRECTORY,
        path_examples={"type": "dossier", "version": "1"},
        answers={200: Content(meaning="XSD 1.0", media=(XSD,))},
    ),
    Operation(
        method="PUT",
        path="/types/{type}/{version}/taken",
        name="takeType",
        group="Types",
        summary="Say that the system takes messages of a version, for all its offices or for one",
        handler=take,
        scope=Scope.TYPES,
        query=(_OFFICE,),
        path_examples={"type": "dossier", "version": "1"},
        answers={200: Content(meaning="It does", shape=Taken, example=_TAKEN)},
        description=_RECORDED,
    ),
    Operation(
        method="DELETE",
        path="/types/{type}/{version}/taken",
        name="declineType",
        group="Types",
        summary="Say that the system takes messages of a version no more",
        handler=decline,
        scope=Scope.TYPES,
        query=(_OFFICE,),
        path_examples={"type": "dossier", "version": "1"},
        answers={200: Content(meaning="It does not", shape=Taken, example=_DECLINED)},
        description=f"What is on its way is still delivered. {_RECORDED}",
    ),
)
