"""REST operations to list message types, fetch their schemas and declare support."""

from __future__ import annotations

from typing import Final

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from adapters.rest.schemas import ApiSchema
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.types.rules import MessageTypeRules
from axis.services.message_types.subscribers import set_subscription_as_system
from axis.trust.access.values import AccessScope


class Text(ApiSchema, frozen=True):
    """A text in English and Vietnamese."""

    en: str  #: The text in English.
    vi: str  #: The text in Vietnamese.


class Type(ApiSchema, frozen=True):
    """One version of a message type."""

    type: str  #: The type's name in packages, such as `dossier`.
    version: str  #: Its version.
    name: Text  #: Its title.
    about: Text  #: Its purpose.
    namespace: str  #: The XML namespace of its payload.
    root: str  #: The root element of its payload.
    #: The paths in the payload from which the axis reads the sender, recipients and other values.
    read: dict[str, str]
    steps: dict[str, Text]  #: The titles of the steps that a message can state, by their names.
    statuses: list[str]  #: The status codes that recipients may report.
    declared: bool  #: Whether a system must subscribe to receive this type.


class Types(ApiSchema, frozen=True):
    """The message types that the server supports."""

    items: list[Type]  #: One item for each version of a type.


class Taken(ApiSchema, frozen=True):
    """A system's declaration of whether it accepts a message type."""

    type: str  #: The message type with its version, such as `dossier/1`.
    takes: bool  #: Whether the system is now subscribed.
    changed: bool  #: Whether this request has changed the subscription.


async def list_message_types(call: RestRequest) -> ApiResponse:
    """Return the message types that the server accepts."""
    registry = await call.installation.in_thread(call.installation.types.get_value)
    return make_json_response(
        Types(items=[_to_api_type(registry.rules(*name.split("/"))) for name in registry.active()])
    )


async def get_type_schema(call: RestRequest) -> ApiResponse:
    """Return the unmodified XML schema for one version of a message type."""
    name, version = call.get_path_text("type", most=16), call.get_path_text("version", most=16)
    registry = await call.installation.in_thread(call.installation.types.get_value)
    found = registry.type_of(name, version)
    data = found.files[found.rules.schema]
    return ApiResponse(headers={"content-type": XSD_MEDIA_TYPE}, body=data, length=len(data))


async def accept_message_type(call: RestRequest) -> ApiResponse:
    """Record that the calling system accepts a version of a message type."""
    return await _declare_support(call, takes=True)


async def decline_message_type(call: RestRequest) -> ApiResponse:
    """Record that the calling system no longer accepts a version of a message type."""
    return await _declare_support(call, takes=False)


async def _declare_support(call: RestRequest, *, takes: bool) -> ApiResponse:
    installation, now = call.installation, call.now
    name, version = call.get_path_text("type", most=16), call.get_path_text("version", most=16)
    code = call.get_query_text("office", most=64)

    def write() -> Taken:
        type_id, changed = set_subscription_as_system(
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

    return make_json_response(await installation.in_thread(write))


def list_accepted_types(
    registry: TypeRegistry, directory: Directory, office_id: str, call: RestRequest
) -> list[str]:
    """Return the message types that an office currently accepts."""
    system = directory.get_office_system(office_id, call.now)
    return registry.accepts(office_id, system.system_id if system else None)


def _to_api_type(rules: MessageTypeRules) -> Type:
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


XSD_MEDIA_TYPE: Final = "application/xml"
_OFFICE_PARAMETER: Final = ApiParameter(
    name="office",
    meaning="Apply the change only to this office. Defaults to all offices that the system serves.",
)
_ACCEPTED_EXAMPLE: Final = {"type": "dossier/1", "takes": True, "changed": True}
_DECLINED_EXAMPLE: Final = {"type": "dossier/1", "takes": False, "changed": True}
_DECLARATION_DESCRIPTION: Final = (
    "The change is recorded in the ledger in the same way as a change made by an operator. "
    "Senders see it within seconds in `GET /v1/offices/{code}`. The `types` scope is "
    "granted only when it is explicitly requested."
)

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/types",
        name="listTypes",
        group="Types",
        summary="List the supported message types and their descriptions",
        handler=list_message_types,
        scope=AccessScope.DIRECTORY,
        answers={200: ApiContent(meaning="The message types", shape=Types)},
    ),
    ApiOperation(
        method="GET",
        path="/types/{type}/{version}/schema",
        name="takeSchema",
        group="Types",
        summary="Download the XML schema of a message type version",
        handler=get_type_schema,
        scope=AccessScope.DIRECTORY,
        path_examples={"type": "dossier", "version": "1"},
        answers={200: ApiContent(meaning="XSD 1.0", media=(XSD_MEDIA_TYPE,))},
    ),
    ApiOperation(
        method="PUT",
        path="/types/{type}/{version}/taken",
        name="takeType",
        group="Types",
        summary="Start accepting a message type version for one or all of the system's offices",
        handler=accept_message_type,
        scope=AccessScope.TYPES,
        query=(_OFFICE_PARAMETER,),
        path_examples={"type": "dossier", "version": "1"},
        answers={
            200: ApiContent(
                meaning="The system now accepts this version",
                shape=Taken,
                example=_ACCEPTED_EXAMPLE,
            )
        },
        description=_DECLARATION_DESCRIPTION,
    ),
    ApiOperation(
        method="DELETE",
        path="/types/{type}/{version}/taken",
        name="declineType",
        group="Types",
        summary="Stop accepting a message type version",
        handler=decline_message_type,
        scope=AccessScope.TYPES,
        query=(_OFFICE_PARAMETER,),
        path_examples={"type": "dossier", "version": "1"},
        answers={
            200: ApiContent(
                meaning="The system no longer accepts this version",
                shape=Taken,
                example=_DECLINED_EXAMPLE,
            )
        },
        description=f"Messages already in transit are still delivered. {_DECLARATION_DESCRIPTION}",
    ),
)
