"""Encode AMQP properties as other clients may, including values that pamqp refuses."""

from contextlib import contextmanager
from unittest import mock

from pamqp.commands import Basic

#: Placeholders that make aio-pika send a property, whose bytes ``encoding_as`` then replaces.
ODD_VALUES = {"app_id": "x", "correlation_id": "x", "headers": {"x": 1}, "timestamp": 1}


def encode_table(fields: dict[bytes, bytes]) -> bytes:
    """Encode a field table (AMQP 0-9-1, section 4.2.5.5) from names and typed values."""
    body = b"".join(bytes([len(name)]) + name + value for name, value in fields.items())
    return len(body).to_bytes(4) + body


@contextmanager
def encoding_as(encoded: dict[str, bytes]):
    """Send these bytes for the named properties of each message that has a ``user_id``."""
    plain = Basic.Properties.encode_property

    def encode(properties, name, value):
        if properties.user_id and name in encoded:
            return encoded[name]
        return plain(properties, name, value)

    with mock.patch.object(Basic.Properties, "encode_property", encode):
        yield
