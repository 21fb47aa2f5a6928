"""A value that cannot be decoded is named, and every other value of its message is kept."""

import random
import struct
from datetime import UTC, datetime
from decimal import Decimal

import pamqp.frame
import pytest
from aio_pika import Message
from pamqp.header import ContentHeader

from axis.broker.headers import install_header_hook, list_undecodable
from tests.support.amqp_properties import encode_table

#: Fields of each type that RabbitMQ accepts, with their values.
GOOD = {
    b"t\x01": True,
    b"b\xff": -1,
    b"B\xff": 255,
    b"s\xff\xfe": -2,
    b"u\x01\x00": 256,
    b"I\xff\xff\xff\xfd": -3,
    b"i\x00\x00\x00\x07": 7,
    b"l" + struct.pack(">q", -(2**40)): -(2**40),
    b"f" + struct.pack(">f", 0.5): 0.5,
    b"d" + struct.pack(">d", 0.25): 0.25,
    b"D\x01\x00\x00\x00\x0f": Decimal("1.5"),
    b"T" + bytes(8): datetime(1970, 1, 1, tzinfo=UTC),
    b"S\x00\x00\x00\x02\xc4\x90": "Đ",
    b"x\x00\x00\x00\x01\xff": b"\xff",
    b"A\x00\x00\x00\x02t\x00": [False],
    b"F" + encode_table({b"a": b"V"}): {"a": None},
    b"V": None,
}
NESTED = b"V"
for _ in range(2000):
    NESTED = b"A" + len(NESTED).to_bytes(4) + NESTED
BAD = [
    b"T" + struct.pack(">q", -1),
    b"T" + struct.pack(">q", 2**62),  # nanoseconds
    b"A\x00\x00\x00\x09T" + struct.pack(">q", -5),
    b"F" + encode_table({b"\xd0": b"V"}),
    NESTED,
]


def decode(headers: bytes, timestamp: int = 0):
    """Decode a content header with a content type, headers, a timestamp and a user."""
    install_header_hook()
    values = b"\x01c" + headers + struct.pack(">q", timestamp) + b"\x01u"
    payload = struct.pack(">HHQH", 60, 0, 0, 0x8000 | 0x2000 | 0x0040 | 0x0010) + values
    frame = struct.pack(">BHI", 2, 1, len(payload)) + payload + b"\xce"
    properties = pamqp.frame.unmarshal(frame)[2].properties
    assert (properties.content_type, properties.user_id) == ("c", "u")
    return properties.headers


@pytest.mark.parametrize("seed", range(20))
def test_exactly_the_undecodable_values_are_left_out(seed):
    chance = random.Random(seed)
    values = [*GOOD, *chance.sample(BAD, seed % 4)]
    chance.shuffle(values)
    fields = {f"h{number}": value for number, value in enumerate(values)}
    timestamp = chance.choice([0, -1])
    headers = decode(encode_table({name.encode(): fields[name] for name in fields}), timestamp)
    assert {name: headers[name] for name in fields if name in headers} == {
        name: GOOD[value] for name, value in fields.items() if value in GOOD
    }
    expected = {f"headers.{name}" for name, value in fields.items() if value in BAD}
    assert list_undecodable(headers) == expected | ({"timestamp"} if timestamp else set())


def test_a_field_of_an_unknown_type_costs_only_the_headers():
    assert list_undecodable(decode(encode_table({b"a": b"?123"}))) == {"headers"}


def test_a_sender_cannot_name_values_as_undecodable():
    claim = encode_table({b"x-axis-undecodable": b"S\x00\x00\x00\x07headers"})
    assert list_undecodable(decode(claim)) == set()


def test_aio_pika_can_read_a_message_with_an_unknown_delivery_mode():
    """RabbitMQ 4 passes such a message on."""
    install_header_hook()
    header = ContentHeader()
    header.unmarshal(struct.pack(">HHQHB", 60, 0, 0, 0x1000, 3))
    assert Message(b"", delivery_mode=header.properties.delivery_mode).delivery_mode == 1
