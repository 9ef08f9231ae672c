"""Our encoding and decoding agree with Confluent's serializers, over generated schemas and data."""

import base64
import json
import uuid
from collections.abc import Iterator
from contextlib import closing
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from random import Random
from typing import Any, NamedTuple

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.protobuf import descriptor_pool, message_factory
from google.protobuf.descriptor_pb2 import FileDescriptorProto

from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.wire.payloads.coding import Encoder, decode
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadSchema


class Example(NamedTuple):
    """A type and a value: as a user writes it, as a serializer takes it, and as it must be decoded."""

    kind: Any
    written: Any
    native: Any
    decoded: Any


def same(kind: Any, value: Any) -> Example:
    return Example(kind, value, value, value)


def text(random: Random) -> str:
    return random.choice(["007", "null", "Zoë 😀", ' "a"\n', "1.50", "{"])


def scalar(random: Random, name: str) -> Example:
    data, number = random.randbytes(3), random.randrange(-9999, 9999)
    time, day = datetime.fromtimestamp(number, UTC), date(1970, 1, 1) + timedelta(number)
    amount = Decimal(random.randrange(-(10**25), 10**25)).scaleb(-8)
    decimal = {"type": "fixed", "name": name, "size": 12, "logicalType": "decimal", "precision": 26, "scale": 8}
    return random.choice(
        [
            same("string", text(random)),
            same("boolean", number > 0),
            same({"type": "int"}, number),
            same("long", random.randrange(-(2**63), 2**63)),
            same("double", random.random()),
            same({"type": "enum", "name": name, "symbols": ["A", "B"]}, random.choice("AB")),
            same({"type": "string", "logicalType": "uuid"}, str(uuid.UUID(bytes=random.randbytes(16))).upper()),
            Example("bytes", data.decode("latin-1"), data, data),
            Example({"type": "fixed", "name": name, "size": 3}, data.decode("latin-1"), data, data),
            Example(decimal, str(amount), amount, amount),
            Example({"type": "int", "logicalType": "date"}, str(day), day, number),
            Example({"type": "long", "logicalType": "timestamp-micros"}, str(time), time, number * 10**6),
        ]
    )


def avro_example(random: Random, depth: int, name: str = "shop.T") -> Example:
    if not depth:
        return scalar(random, name)
    kind, *values = inner = avro_example(random, depth - 1, name + "a")
    match random.randrange(4):
        case 0:
            return Example({"type": "array", "items": kind}, *([one, one] for one in values))
        case 1:
            return Example({"type": "map", "values": kind}, *({"k": one} for one in values))
        case 2 if not isinstance(kind, list):
            other = {"type": "record", "name": name, "fields": [{"name": "other", "type": "int"}]}
            return inner._replace(kind=random.sample(["null", kind, other], 3))
    second_kind, *seconds = avro_example(random, random.randrange(depth), name + "b")
    fields = [{"name": "a", "type": kind}, {"name": "b", "type": second_kind}]
    fields.append({"name": "c", "type": ["null", name], "default": None})
    written, native, decoded = ({"a": a, "b": b} for a, b in zip(values, seconds, strict=True))
    return Example({"type": "record", "name": name, "fields": fields}, written, native, decoded | {"c": None})


def fill_message(random: Random, message: Any, scope: str, depth: int) -> list[Example]:
    """Add fields and nested types. Return an example of each message, with this one last."""
    found, own = [], Example(name := f"{scope}.{message.name}", {}, {}, {})
    message.enum_type.add(name="E", value=[{"name": "A", "number": 0}, {"name": "B", "number": 1}])
    for number in range(1, random.randrange(2, 6)):
        data = random.randbytes(3)
        kind, *values = random.choice(
            [
                same({"type": "TYPE_STRING"}, text(random)),
                same({"type": "TYPE_BOOL"}, random.random() < 0.5),
                same({"type": "TYPE_UINT64"}, random.choice([0, 2**64 - 1])),
                same({"type": "TYPE_SINT32"}, random.randrange(-9, 9)),
                same({"type": "TYPE_ENUM", "type_name": f".{name}.E"}, random.choice("AB")),
                Example({"type": "TYPE_BYTES"}, base64.b64encode(data).decode(), data, data),
            ]
        )
        if depth and random.random() < 0.4:
            found += fill_message(random, message.nested_type.add(name=f"N{number}"), name, depth - 1)
            kind, values = {"type": "TYPE_MESSAGE", "type_name": f".{found[-1].kind}"}, found[-1][1:]
        label = random.choice(["LABEL_OPTIONAL", "LABEL_REPEATED"])
        field = message.field.add(name=f"my_field{number}", number=number, label=label, **kind)
        for side, value in zip(own[1:], values, strict=True):
            side[field.name] = [value] if label == "LABEL_REPEATED" else value
    return [*found, own]


@pytest.fixture
def served() -> Iterator[tuple[SchemaRegistryClient, KnownSchemas]]:
    with closing(Registry(None, (), listens=True)) as registry:
        schemas = KnownSchemas()
        schemas.fetch = registry.fetch
        yield SchemaRegistryClient({"url": registry.variables["FENCEPOST_SCHEMA_REGISTRY_URL"]}), schemas
        assert registry.notes() == []


def ours(schema: PayloadSchema, theirs: bytes, written: object) -> bytes:
    return Encoder(schema, int.from_bytes(theirs[1:5])).encode(json.dumps(written))


def test_avro(served: tuple[SchemaRegistryClient, KnownSchemas]) -> None:
    client, schemas = served
    for seed in range(150):
        example, context = avro_example(Random(seed), seed % 4), SerializationContext(f"t{seed}", "value")
        schema = PayloadSchema(Format.AVRO, json.dumps(example.kind))
        theirs = AvroSerializer(client, schema.text)(example.native, context)
        assert ours(schema, theirs, example.written) == theirs, example
        assert decode(theirs, Format.AVRO, "", schemas) == example.decoded, example


def test_protobuf(served: tuple[SchemaRegistryClient, KnownSchemas]) -> None:
    client, schemas = served
    for seed in range(40):
        random, context = Random(seed), SerializationContext(f"t{seed}", "value")
        file = FileDescriptorProto(name="a.proto", package="shop", syntax="proto3")
        messages = [file.message_type.add(name=name) for name in ("First", "Second")]
        example = random.choice([one for message in messages for one in fill_message(random, message, "shop", 2)])
        (pool := descriptor_pool.DescriptorPool()).Add(file)
        kind = message_factory.GetMessageClass(pool.FindMessageTypeByName(example.kind))
        theirs = ProtobufSerializer(kind, client)(kind(**example.native), context)
        schema = PayloadSchema(
            Format.PROTOBUF, base64.b64encode(file.SerializeToString()).decode(), message=example.kind
        )
        assert ours(schema, theirs, example.written) == theirs, example
        assert decode(theirs, Format.PROTOBUF, "", schemas) == example.decoded, example


def test_json(served: tuple[SchemaRegistryClient, KnownSchemas]) -> None:
    client, schemas = served
    serialize = JSONSerializer('{"title": "Any"}', client)
    for seed in range(40):
        datum = avro_example(Random(seed), seed % 4).written
        theirs = serialize(datum, SerializationContext("t", "value"))
        assert decode(theirs, Format.JSON, "", schemas) == datum
