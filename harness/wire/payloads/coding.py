"""Turns a key or a value into data, and back. All functions raise PayloadError.

Fencepost decodes an application's records to find the ids by which it matches inputs with outputs, and encodes the test
input that it writes. The framing is the header of Confluent's serializers, which has the schema's id in the registry.
For Protobuf, indexes follow it, which choose a message in the schema's file.

The libraries of Avro and Protobuf are loaded only when a record needs them.
"""

import json
from dataclasses import dataclass, replace

from fencepost.harness.wire.payloads import framing
from fencepost.harness.wire.payloads.json_text import from_json
from fencepost.harness.wire.payloads.schemas import Format, KnownSchemas, PayloadError, PayloadSchema


def decode(data: bytes, expected: Format, subject: str, schemas: KnownSchemas) -> object:
    """Return the data of a key or a value.

    subject: `TOPIC-key` or `TOPIC-value`. If that has a known schema, there is no framing.
    """
    if expected is Format.JSON:
        try:
            return from_json(data)
        except PayloadError:
            return from_json(framing.unframed(data)[1] if framing.is_framed(data) else data)
    key, body = (subject, data) if subject in schemas.known else framing.unframed(data)
    schema = schemas.get(key)
    if schema.format is not expected:
        raise PayloadError(f"its schema is {schema.format.lower()}, not {expected.lower()}")
    if expected is Format.AVRO:
        from fencepost.harness.wire.payloads import avro

        return avro.decode(schema, body, is_framed=key != subject)
    from fencepost.harness.wire.payloads import protobuf

    indexes, body = (protobuf.indexes_of(schema), body) if key == subject else framing.read_indexes(body)
    return protobuf.decode(schema, indexes, body)


def normalized(schema: PayloadSchema) -> PayloadSchema:
    """Check a schema, and return it in a form that does not depend on its layout, and needs no compiler.

    All references are direct in that form, so each is stored once.
    """
    if schema.format is Format.PROTOBUF:
        from fencepost.harness.wire.payloads import protobuf

        return protobuf.compiled(schema)
    if schema.format is Format.AVRO:
        from fencepost.harness.wire.payloads import avro

        avro.parsed(schema)
    references = tuple((name, replace(reference, references=())) for name, reference in schema.all_references().items())
    return replace(schema, text=json.dumps(from_json(schema.text), sort_keys=True), references=references)


@dataclass(frozen=True, slots=True)
class Encoder:
    """Writes keys or values with a schema.

    schema_id: the registry's; None for no framing.
    """

    schema: PayloadSchema
    schema_id: int | None

    def encode(self, text: str) -> bytes:
        """Encode JSON. For Avro, any other text stands for a string, as a key often is."""
        head = b"" if self.schema_id is None else framing.frame(self.schema_id)
        if self.schema.format is Format.JSON:
            return head + text.encode()
        if self.schema.format is Format.AVRO:
            from fencepost.harness.wire.payloads import avro

            return head + avro.encode(self.schema, text, is_framed=bool(head))
        from fencepost.harness.wire.payloads import protobuf

        if head:
            head += framing.written_indexes(protobuf.indexes_of(self.schema))
        return head + protobuf.encode(self.schema, from_json(text))
