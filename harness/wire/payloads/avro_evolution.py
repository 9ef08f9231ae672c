"""Compares versions of an Avro schema with Apache Avro's library, a port of what Confluent's registry uses.

All functions raise PayloadError if the library cannot read a schema.
"""

import json
from functools import lru_cache
from typing import Any

from avro.compatibility import ReaderWriterCompatibilityChecker, SchemaCompatibilityType
from avro.name import Name, Names
from avro.schema import make_avsc_object

from fencepost.harness.wire.payloads.avro import MEANING
from fencepost.harness.wire.payloads.schemas import PayloadError, PayloadSchema


def why_unreadable(reader: PayloadSchema, writer: PayloadSchema) -> str | None:
    """Return why data of one schema cannot be read with another, or None (Avro specification, Schema Resolution)."""
    checker = ReaderWriterCompatibilityChecker()  # type: ignore[no-untyped-call]
    try:
        result = checker.get_compatibility(_parsed(reader), _parsed(writer))
    except Exception as error:
        raise PayloadError(f"{error!s:.150}") from None
    if result.compatibility is SchemaCompatibilityType.compatible:
        return None
    kinds = dict.fromkeys(kind.name.upper() for kind in result.incompatibilities)
    return f"{', '.join(kinds)}: {', '.join(sorted(result.messages)):.150}"


def canonical(schema: PayloadSchema) -> str:
    """Return a text that is the same for all spellings of a schema, such as `"int"` and `{"type": "int"}`."""
    return json.dumps(_parsed(schema).to_json(), sort_keys=True)


@lru_cache(maxsize=256)
def _parsed(schema: PayloadSchema) -> Any:
    def plain(part: dict[str, Any]) -> dict[str, Any]:
        """Hide the `logicalType` of a part of a schema from the Avro library.

        Logical types do not count for compatibility, and the library warns of those that it lacks.
        """
        return {MEANING if name == "logicalType" else name: value for name, value in part.items()}

    names = Names()
    try:
        for reference in dict.fromkeys([*schema.all_references().values(), schema]):
            result = make_avsc_object(json.loads(reference.text, object_hook=plain), names)
        named: Any
        for named in names.names.values():
            # An alias is relative to the namespace of its type. The library compares only full names.
            if aliases := named.get_prop("aliases"):
                named.set_prop("aliases", [Name(alias, named.namespace).fullname for alias in aliases])
            named.set_prop("name", named.fullname.rpartition(".")[2])
    except Exception as error:
        raise PayloadError(f"the schema is not valid Avro: {error!s:.150}") from None
    return result
