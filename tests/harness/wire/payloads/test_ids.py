"""Ids in JSON, Avro and Protobuf."""

import json

import pytest

from fencepost.harness.tools.applications.cluster.topic_access import new_record
from fencepost.harness.wire.payloads.coding import Encoder
from fencepost.harness.wire.payloads.ids import read_place
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError, PayloadSchema

FRAME, UUID = b"\0\0\0\0\1", "6f1c2b9e-5d0a-4c3b-8e7f-0123456789ab"
PROTO = PayloadSchema(Format.PROTOBUF, 'syntax = "proto3"; message A { int64 n = 1; string s = 2; }')


def avro(kind: object) -> PayloadSchema:
    return PayloadSchema(
        Format.AVRO, json.dumps({"type": "record", "name": "R", "fields": [{"name": "id", "type": kind}]})
    )


def id_of(place: str, value: bytes | None, schema: PayloadSchema | None = None, known_as: str = "1") -> bytes | None:
    schemas = KnownSchemas(schema and {known_as: schema})
    return read_place(place).id_of(new_record(FRAME + b'{"k": 5}', value), "orders", schemas)


@pytest.mark.parametrize(
    ("place", "value", "expected"),
    [
        ("json:id", b'{"id": 7}', b"7"),
        ("json:id", FRAME + b'{"id": "7"}', b"7"),
        ("json:id", b"\1" + bytes(16) + b'{"id": "7"}', b"7"),
        ("json:a.1.b", b'{"a": [0, {"b": "x"}]}', b"x"),
        ("json:id", b'{"id": 12345678901234567890.10}', b"12345678901234567890.10"),
        ("key-json:k", b"", b"5"),
        ("json:id", None, None),
    ],
)
def test_an_id_in_json(place: str, value: bytes | None, expected: bytes | None) -> None:
    assert id_of(place, value) == expected


@pytest.mark.parametrize(
    ("kind", "given", "expected"),
    [
        ("long", "7", "7"),
        ({"type": "array", "items": ["null", "long"]}, ["", "7"], "[null, 7]"),
        ({"type": "array", "items": ["null", {"type": "int", "logicalType": "date"}]}, ["", "1970-01-03"], "[null, 2]"),
        (["float", "long"], 100000001, "100000001"),
        (["int", "string"], "007", "007"),
        ({"type": "string", "logicalType": "uuid"}, UUID.upper(), UUID.upper()),
        ({"type": "fixed", "name": "U", "size": 16, "logicalType": "uuid"}, UUID, UUID),
        ({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 8}, "0.00000001", "0.00000001"),
        ("bytes", "ab", "ab"),
        (["null", "string"], "a", "a"),
        (["null", "string", "int"], {"int": 7}, "7"),
        ({"type": "string", "logicalType": "uuid"}, UUID, UUID),
        ({"type": "bytes", "logicalType": "decimal", "precision": 6, "scale": 2}, 19.9, "19.90"),
        ({"type": "long", "logicalType": "timestamp-millis"}, "1970-01-01T00:00:01Z", "1000"),
        ({"type": "long", "logicalType": "timestamp-millis"}, 2**63 - 1, str(2**63 - 1)),
    ],
)
def test_an_id_in_avro(kind: object, given: object, expected: str) -> None:
    value = Encoder(avro(kind), 1).encode(json.dumps({"id": given}))
    assert id_of("avro:id", value, avro(kind)) == expected.encode()


def test_a_topic_with_its_own_schema_needs_no_framing() -> None:
    assert id_of("avro:id", b"\x0e", avro("int"), "orders-value") == b"7"
    assert [id_of("protobuf:n", value, PROTO, "orders-value") for value in (b"\x08\x07", b"")] == [b"7", b"0"]


@pytest.mark.parametrize(
    ("place", "value", "schema", "words"),
    [
        ("json:id", FRAME + b"\x02a", None, "it is not JSON"),
        ("json:id", b'{"ID": 1}', None, "it has no field id"),
        ("avro:id", b'{"id": 1}', None, "it lacks the framing"),
        ("avro:id", FRAME + b"\x02a", None, "there is no schema registry"),
        ("avro:id", FRAME + b"\x08a", avro("string"), "it does not fit its Avro schema"),
        ("avro:id", FRAME + b"\x02ab", avro("string"), "it does not fit its Avro schema"),
        ("avro:id", FRAME + b"\0", avro(["null", "int"]), "its field id is null"),
        ("avro:id", FRAME + b"\0", PROTO, "its schema is protobuf, not avro"),
        ("protobuf:n", FRAME + b"\0\x12\x05a", PROTO, "it does not fit its Protobuf schema"),
        ("protobuf:n", FRAME + b"\x02\x08", PROTO, "a message that its schema lacks"),
        ("protobuf:n", FRAME, PROTO, "names no message"),
        ("protobuf:s", FRAME + b"\0\x08\x07", PROTO, "it has no field s"),
    ],
)
def test_why_a_record_has_no_id(place: str, value: bytes, schema: PayloadSchema | None, words: str) -> None:
    with pytest.raises(PayloadError, match=words):
        id_of(place, value, schema)


@pytest.mark.parametrize("text", ['{"id": "x"}', "{}", '{"id": 1, "more": 2}'])
def test_what_does_not_fit_is_not_encoded(text: str) -> None:
    with pytest.raises(PayloadError, match="does not fit"):
        Encoder(avro("int"), 1).encode(text)
