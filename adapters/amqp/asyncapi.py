"""Build the AsyncAPI 3 document of the AMQP API from its message types and queue names."""

from __future__ import annotations

import inspect
from typing import Any, Final

import msgspec

from adapters.amqp import schemas
from adapters.amqp.names import (
    EVENT_ROUTING_KEY,
    EVENTS_QUEUE,
    IN_EXCHANGE,
    OUT_EXCHANGE,
    SUBMIT_ROUTING_KEY,
    get_deliveries_queue,
    get_request_routing_key,
)
from adapters.amqp.schemas import REQUEST_TYPES
from axis.delivery.transport.lanes import PriorityLane
from axis.formats.json_schema import build_schemas

_SCHEMA_REF_TEMPLATE: Final = "#/components/schemas/{name}"
_EVENT_TYPES: Final = (schemas.Accepted, schemas.Refused, schemas.RequestRefused)
_RESPONSE_TYPES: Final[dict[str, tuple[type, ...]]] = {
    "fetch": (),
    "confirm": (schemas.Done,),
    "refuse": (schemas.Done,),
    "receipt": (schemas.Proof,),
}
_USER_ID_DESCRIPTION: Final = (
    "The user name of the connection. RabbitMQ refuses a message with a different user "
    "name, and the AMQP hub refuses a message without a user name."
)


def build_asyncapi_document() -> dict[str, Any]:
    """Return the AsyncAPI document."""
    messages, components = _build_messages()
    whole: dict[str, Any] = msgspec.json.decode(
        msgspec.json.encode(_assemble_document(messages, components))
    )
    return whole


def _assemble_document(messages: dict[str, Any], components: dict[str, Any]) -> dict[str, Any]:
    return {
        "asyncapi": "3.0.0",
        "info": {
            "title": "Document interconnection axis: AMQP API",
            "version": "1.0.0",
            "description": (
                "This API is for systems that keep a connection open. Each system has its "
                "own user and virtual host, both named `system.SYSTEM`. The axis declares "
                "the exchanges and queues in the virtual host. See amqp.md for runnable "
                "examples."
            ),
            "license": {"name": "Apache-2.0"},
        },
        "defaultContentType": schemas.JSON_CONTENT_TYPE,
        "servers": {
            "axis": {
                "host": "axis.example:5671",
                "pathname": "/{account}",
                "protocol": "amqps",
                "protocolVersion": "0.9.1",
                "variables": {
                    "account": {
                        "description": "`system.` followed by the system ID, percent-encoded"
                    }
                },
                "security": [
                    {"$ref": "#/components/securitySchemes/password"},
                    {"$ref": "#/components/securitySchemes/certificate"},
                ],
            }
        },
        "channels": _build_channels(messages),
        "operations": _build_operations(messages),
        "components": {
            "messages": messages,
            "schemas": components,
            "securitySchemes": {
                "password": {"type": "userPassword", "description": "SASL PLAIN over TLS"},
                "certificate": {
                    "type": "X509",
                    "description": "SASL EXTERNAL. The certificate's common name must be the "
                    "user name.",
                },
            },
        },
    }


def _build_messages() -> tuple[dict[str, Any], dict[str, Any]]:
    kinds: list[Any] = [
        schemas.Reference,
        *REQUEST_TYPES.values(),
        schemas.Delivery,
        *_EVENT_TYPES,
        schemas.Done,
        schemas.Proof,
    ]
    _, components = build_schemas(kinds, _SCHEMA_REF_TEMPLATE)
    from_system = {schemas.Reference, *REQUEST_TYPES.values()}
    messages: dict[str, Any] = {
        "Package": {
            "summary": "The exact content of a package. The result is returned as an event.",
            "contentType": schemas.PACKAGE_CONTENT_TYPE,
            "headers": {
                "type": "object",
                "properties": {
                    "sha256": {
                        "type": "string",
                        "pattern": "^[0-9a-f]{64}$",
                        "description": "Optional SHA-256 digest that the axis checks against the "
                        "message "
                        "body",
                    },
                    "repair": {
                        "type": "boolean",
                        "description": "Marks a submission after a restore, which reopens nothing",
                    },
                },
            },
            "payload": {"type": "string", "format": "binary"},
            **_build_common_fields(),
        },
        "Piece": {
            "summary": "A chunk of a delivery's content. Request further chunks until you have "
            "received size_bytes bytes.",
            "contentType": schemas.PACKAGE_CONTENT_TYPE,
            "headers": {
                "type": "object",
                "required": ["delivery_id", "package_id", "sha256", "size_bytes", "offset"],
                "properties": {
                    "delivery_id": {"type": "string", "format": "uuid"},
                    "package_id": {"type": "string", "format": "uuid"},
                    "sha256": {
                        "type": "string",
                        "description": "SHA-256 digest of the whole package",
                    },
                    "size_bytes": {
                        "type": "integer",
                        "description": "Size of the whole package in bytes",
                    },
                    "offset": {"type": "integer"},
                },
            },
            "payload": {"type": "string", "format": "binary"},
            "correlationId": {"location": "$message.header#/correlation_id"},
            "bindings": {"amqp": {"messageType": "piece"}},
        },
    }
    for kind in kinds:
        tag = kind.__struct_config__.tag
        messages[kind.__name__] = {
            "summary": inspect.getdoc(kind) or "",
            "contentType": schemas.JSON_CONTENT_TYPE,
            "payload": {"$ref": _SCHEMA_REF_TEMPLATE.format(name=kind.__name__)},
            **(
                _build_common_fields()
                if kind in from_system
                else {
                    "correlationId": {"location": "$message.header#/correlation_id"},
                    "bindings": {"amqp": {"messageType": str(tag)}},
                }
            ),
        }
    return messages, components


def _build_common_fields() -> dict[str, Any]:
    """Return the AsyncAPI fields shared by all messages that a client system publishes."""
    return {
        "correlationId": {
            "description": "Matches the response to this message. Defaults to message_id.",
            "location": "$message.header#/correlation_id",
        },
        "x-amqp-properties": {
            "user_id": {"required": True, "description": _USER_ID_DESCRIPTION},
            "delivery_mode": {"required": True, "const": 2},
            "content_encoding": {
                "description": "Empty or UTF-8. Compressed content is not supported."
            },
        },
    }


def _build_channels(messages: dict[str, Any]) -> dict[str, Any]:
    channels: dict[str, Any] = {
        "submit": _describe_publish_channel(
            SUBMIT_ROUTING_KEY, ("Package", "Reference"), "Packages submitted for delivery."
        ),
        "events": _describe_consume_channel(
            EVENTS_QUEUE,
            EVENT_ROUTING_KEY,
            tuple(kind.__name__ for kind in _EVENT_TYPES),
            "Results of submitted packages.",
        ),
    }
    for lane in PriorityLane:
        queue = get_deliveries_queue(lane)
        text = f"The system's pending deliveries in the {lane.value} lane."
        channels[f"deliveries-{lane.value}"] = _describe_consume_channel(
            queue, queue, ("Delivery",), text
        )
    for name, kind in REQUEST_TYPES.items():
        channels[f"request-{name}"] = _describe_publish_channel(
            get_request_routing_key(name), (kind.__name__,), inspect.getdoc(kind) or ""
        )
    answers = ["Piece", "Done", "Proof", "RequestRefused"]
    channels["answers"] = {
        "address": None,
        "description": "Responses use RabbitMQ's direct reply-to. Consume from "
        "amq.rabbitmq.reply-to in "
        "no-ack mode, and set reply_to to that name in each request.",
        "messages": {name: {"$ref": f"#/components/messages/{name}"} for name in answers},
    }
    assert all(name in messages for channel in channels.values() for name in channel["messages"])  # noqa: S101
    return channels


def _describe_publish_channel(key: str, messages: tuple[str, ...], text: str) -> dict[str, Any]:
    return {
        "address": key,
        "description": text,
        "messages": {name: {"$ref": f"#/components/messages/{name}"} for name in messages},
        "bindings": {
            "amqp": {
                "is": "routingKey",
                "exchange": {"name": IN_EXCHANGE, "type": "topic", "durable": True},
            }
        },
    }


def _describe_consume_channel(
    queue: str, key: str, messages: tuple[str, ...], text: str
) -> dict[str, Any]:
    return {
        "address": queue,
        "description": f"{text} The queue is bound to the exchange {OUT_EXCHANGE} with the "
        f"routing key "
        f"{key}.",
        "messages": {name: {"$ref": f"#/components/messages/{name}"} for name in messages},
        "bindings": {"amqp": {"is": "queue", "queue": {"name": queue, "durable": True}}},
    }


def _build_operations(messages: dict[str, Any]) -> dict[str, Any]:
    """Build the AsyncAPI send and receive operations as seen by a client system."""
    operations: dict[str, Any] = {
        "submit": {
            "action": "send",
            "channel": {"$ref": "#/channels/submit"},
            "summary": "Submit a package. The result arrives as an event, however long validation "
            "takes.",
            "messages": [
                {"$ref": "#/channels/submit/messages/Package"},
                {"$ref": "#/channels/submit/messages/Reference"},
            ],
        },
        "learn": {
            "action": "receive",
            "channel": {"$ref": "#/channels/events"},
            "summary": "Receive the receipts and refusals for submitted packages.",
        },
    }
    for lane in PriorityLane:
        operations[f"take-{lane.value}"] = {
            "action": "receive",
            "channel": {"$ref": f"#/channels/deliveries-{lane.value}"},
            "summary": "Receive a delivery notification. Acknowledge the message after "
            "confirming or "
            "refusing the delivery.",
        }
    for name, kinds in _RESPONSE_TYPES.items():
        answers = ["Piece"] if name == "fetch" else [kind.__name__ for kind in kinds]
        operations[f"request-{name}"] = {
            "action": "send",
            "channel": {"$ref": f"#/channels/request-{name}"},
            "summary": messages[REQUEST_TYPES[name].__name__]["summary"],
            "reply": {
                "address": {"location": "$message.header#/reply_to"},
                "channel": {"$ref": "#/channels/answers"},
                "messages": [
                    {"$ref": f"#/channels/answers/messages/{answer}"}
                    for answer in (*answers, "RequestRefused")
                ],
            },
        }
    return operations
