"""The schema registry with Confluent's own serializers, and the ids of their records in a verdict."""

import gzip
import json
from collections.abc import Iterator
from contextlib import closing, nullcontext
from pathlib import Path

import click
import pytest
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    SchemaRegistryError,
    ServerConfig,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import SerializationContext
from google.longrunning.operations_proto_pb2 import GetOperationRequest

from fencepost.harness.cli.options import typed_command
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.cluster.topic_access import new_record
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.http_requests import HttpRequest, read_url, response_to
from fencepost.harness.tools.applications.deployment.topic_schemas import read_schemas
from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.payloads.ids import read_place
from fencepost.harness.wire.payloads.schemas import KnownSchemas
from fencepost.harness.wire.recording import read_recording
from fencepost.histories.errors import InputError

ORDER = json.dumps({"type": "record", "name": "shop.Order", "fields": [{"name": "id", "type": "string"}]})
ORDERS = SerializationContext("orders", "value")
PLACES = {"orders": "avro:id", "invoices": "json:order_id"}
PIPELINE = {"brokers": 1, "controllers": 1, "pipelines": "orders:invoices", "key": PLACES}


@pytest.fixture
def registry() -> Iterator[Registry]:
    with closing(Registry(None, (), listens=True)) as opened:
        yield opened


@pytest.fixture
def url(registry: Registry) -> str:
    return registry.variables["FENCEPOST_SCHEMA_REGISTRY_URL"]


def client(url: str) -> SchemaRegistryClient:
    """A new one has no cache, so it must ask."""
    return SchemaRegistryClient({"url": url})


def id_of(registry: Registry, place: str, value: bytes, headers: list[tuple[str, bytes]] | None = None) -> bytes | None:
    schemas = KnownSchemas()
    schemas.fetch = registry.fetch
    return read_place(place).id_of(new_record(None, value, headers or ()), "orders", schemas)


def test_avro_with_a_reference(registry: Registry, url: str) -> None:
    client(url).register_schema("shop/order", Schema(ORDER, "AVRO"))
    outer = json.dumps({"type": "record", "name": "Event", "fields": [{"name": "order", "type": "shop.Order"}]})
    schema = Schema(outer, "AVRO", [SchemaReference("shop.Order", "shop/order", 1)])
    value = AvroSerializer(client(url), schema)({"order": {"id": "a"}}, ORDERS)
    assert AvroDeserializer(client(url))(value, ORDERS) == {"order": {"id": "a"}}
    assert id_of(registry, "avro:order.id", value) == b"a"


def test_avro_with_the_framing_in_a_header(registry: Registry, url: str) -> None:
    context, settings = (
        SerializationContext("orders", "value", []),
        {"schema.id.serializer": header_schema_id_serializer},
    )
    value = AvroSerializer(client(url), ORDER, conf=settings)({"id": "abcdef"}, context)
    assert (value, AvroDeserializer(client(url))(value, context)) == (b"\x0cabcdef", {"id": "abcdef"})
    assert id_of(registry, "avro:id", value, context.headers) == b"abcdef"


def test_json_schema(registry: Registry, url: str) -> None:
    value = JSONSerializer('{"title": "Order", "type": "object"}', client(url))({"id": "a"}, ORDERS)
    assert JSONDeserializer(None, schema_registry_client=client(url))(value, ORDERS) == {"id": "a"}
    assert id_of(registry, "json:id", value) == b"a"


def test_protobuf_with_imports_and_a_later_message(registry: Registry, url: str) -> None:
    value = ProtobufSerializer(GetOperationRequest, client(url))(GetOperationRequest(name="a"), ORDERS)
    assert ProtobufDeserializer(GetOperationRequest, schema_registry_client=client(url))(value, ORDERS).name == "a"
    assert id_of(registry, "protobuf:name", value) == b"a"


def test_the_source_of_protobuf_serves_a_deserializer(registry: Registry, url: str, tmp_path: Path) -> None:
    (tmp_path / "part.proto").write_text('syntax = "proto3"; message Part { int32 n = 1; }')
    (tmp_path / "a.proto").write_text(
        'syntax = "proto3"; package google.longrunning; import "part.proto"; import "google/protobuf/timestamp.proto";'
        "message First {} message GetOperationRequest { string name = 1; Part part = 2; "
        'google.protobuf.Timestamp at = 3; } // import "old.proto";'
    )
    [schema] = read_schemas({"orders": {"value": "a.proto#GetOperationRequest"}}, tmp_path, ())
    value = registry.encoder(schema).encode('{"name": "a", "part": {"n": 7}, "at": "2020-01-01T00:00:00Z"}')
    assert ProtobufDeserializer(GetOperationRequest, schema_registry_client=client(url))(value, ORDERS).name == "a"
    assert id_of(registry, "protobuf:part.n", value) == b"7"


def test_a_file_serves_serializers_that_register_nothing(registry: Registry, url: str, tmp_path: Path) -> None:
    (tmp_path / "a.avsc").write_text(json.dumps(json.loads(ORDER), indent=2), encoding="utf-8-sig")
    [schema] = read_schemas({"orders": {"value": "a.avsc"}}, tmp_path, ())
    real = Registry(read_url(url), [schema], listens=True)
    with pytest.raises(InputError, match="status 404 for the schema of orders-value"):
        real.encoder(schema)
    assert client(url).get_subjects() == []
    assert registry.encoder(schema) == real.encoder(schema)
    for more in ({}, {"use.latest.version": True}):
        serialize = AvroSerializer(client(url), ORDER, conf={"auto.register.schemas": False, **more})
        assert serialize({"id": "a"}, ORDERS) == real.encoder(schema).encode('{"id": "a"}')


def test_ids_do_not_depend_on_who_registers_first(url: str) -> None:
    schemas = [Schema(ORDER, "AVRO"), Schema('"string"', "AVRO")]
    client(url).set_compatibility("a", "NONE")
    ids = [client(url).register_schema("a", one) for one in schemas * 2]
    with LiveCluster(brokers=1, controllers=1) as other:
        assert client(other.schema_registry_url).register_schema("b", schemas[1]) == ids[1] != ids[0]
    assert client(url).get_versions("a") == [1, 2]
    with pytest.raises(SchemaRegistryError, match="40402"):
        client(url).get_version("a", 3)


@pytest.mark.parametrize(
    ("body", "headers", "status"),
    [
        (b"[1]", {}, 400),
        (b'{"schema": 1}', {}, 422),
        (b"", {"Content-Length": "9999999"}, 400),
        (b"", {"Origin": "null"}, 403),
    ],
)
def test_a_wrong_request_gets_an_error(url: str, body: bytes, headers: dict[str, str], status: int) -> None:
    with response_to(read_url(url), HttpRequest("POST", "/subjects/a/versions", headers, body), 60) as response:
        assert (response.status, set(json.load(response))) == (status, {"error_code", "message"})


def test_a_run_with_a_real_registry_replays_without_it(url: str, tmp_path: Path) -> None:
    with LiveCluster(**PIPELINE, schema_registry=url.replace("//", "//me:sesame@")) as cluster:
        cluster.produce("orders", AvroSerializer(client(url), ORDER)({"id": "a"}, ORDERS))
        cluster.produce_many("invoices", ['{"order_id": "a"}'] * 2)
    result = cluster.result()
    assert [one["keys"] for one in result.data["violations"]] == [["(no key) (id a)"]]
    result.store(tmp_path, "run", with_records=True)
    [path] = tmp_path.glob("run-*/recording.gz")
    assert b"sesame" not in gzip.decompress(path.read_bytes()) + json.dumps(result.data).encode()
    replay = WireExecution.replaying(read_recording(path))
    replay.run_to_end()
    assert replay.recorder.events == list(result.events)


@pytest.mark.parametrize(
    ("bad", "why"), [(None, None), (b"text", "it lacks the framing"), (b"\0\0\0\0\7\2b", "has no schema 7")]
)
def test_a_record_that_cannot_be_decoded_is_named_and_not_checked(bad: bytes | None, why: str | None) -> None:
    with LiveCluster(**PIPELINE) as cluster:
        good = AvroSerializer(client(cluster.schema_registry_url), ORDER)({"id": "a"}, ORDERS)
        cluster.produce_many("orders", filter(None, [good, bad]))
        cluster.produce("invoices", '{"order_id": "a"}')
    named = "orders has 1 record without an id, at offset 1 of orders-0: "
    assert [why in gap.message for gap in cluster.result().run.gaps if named in gap.message] == ([True] if bad else [])
    assert bad or [one["records"] for one in cluster.result().data["application"]["outcomes"]] == [1]


@pytest.mark.parametrize(
    ("key", "words"),
    [(["json:a", "json:b"], "two places for all topics"), ("order=key", "did you mean orders"), ("avro", "avro:FIELD")],
)
def test_a_wrong_place_is_refused(key: object, words: str) -> None:
    with pytest.raises(InputError, match=words):
        describe({**PIPELINE, "key": key})


def test_a_repeated_command_lacks_the_secrets_of_the_registry(monkeypatch: pytest.MonkeyPatch) -> None:
    url = "http://me:sesame@localhost:8081?token=open"
    monkeypatch.setattr("sys.argv", ["fencepost", "exec", f"--schema-registry={url}"])
    with click.Context(click.Command("exec")) as context:
        context.params["schema_registry"] = url
        assert typed_command() == "fencepost exec '--schema-registry=http://me:***@localhost:8081?token=***'"


def order(*fields: dict[str, object], **more: object) -> Schema:
    return Schema(json.dumps(json.loads(ORDER) | {"fields": fields} | more), "AVRO")


NEEDED = {"name": "a", "type": "int"}
OPTIONAL = NEEDED | {"default": 0}


@pytest.mark.parametrize(
    ("level", "versions", "is_taken"),
    [
        (None, [order(), order(NEEDED)], False),
        (None, [order(), order(OPTIONAL), order(NEEDED)], True),
        (None, [order(), order(name="shop.Sale")], False),
        (None, [order(), order(name="shop.Sale", aliases=["Order"])], True),
        (None, [order(), order(name="other.Order")], True),
        (None, [order(), Schema("{}", "JSON")], False),
        ("BACKWARD_TRANSITIVE", [order(), order(OPTIONAL), order(NEEDED)], False),
        ("FORWARD", [order(), order(NEEDED)], True),
        ("FULL", [order(NEEDED), order()], False),
    ],
)
def test_compatibility(registry: Registry, url: str, level: str | None, versions: list[Schema], is_taken: bool) -> None:
    own = client(url)
    if level:
        own.set_compatibility("a", level)
    for one in versions[:-1]:
        own.register_schema("a", one)
    assert own.test_compatibility_all_versions("a", versions[-1]) == is_taken
    with nullcontext() if is_taken else pytest.raises(SchemaRegistryError, match=r"SR code 409\b"):
        own.register_schema("a", versions[-1])
    assert ["compatible with version 1" in note for note in registry.notes()] == ([] if is_taken else [True])


def test_the_requests_of_an_administrator(registry: Registry, url: str) -> None:
    own = client(url)
    first = own.register_schema("a", order())
    outer = own.register_schema("b", Schema('["null", "shop.Order"]', "AVRO", [SchemaReference("shop.Order", "a", 1)]))
    assert own.lookup_schema("a", order(name="Order", namespace="shop")).schema_id == first
    assert (own.get_referenced_by("a"), own.get_subjects_by_schema_id(first)) == ([outer], ["a"])
    assert (own.get_compatibility(), own.get_global_mode(), own.get_contexts()) == ("BACKWARD", "READWRITE", ["."])
    assert own.update_mode("c", "READONLY") == own.get_mode("c")
    for code, refused in {
        "40408": lambda: own.get_config("a"),
        "42201": lambda: own.register_schema("d", Schema('"strin"', "AVRO")),
        "42203": lambda: own.set_compatibility("a", "BACK"),
        "42205": lambda: own.register_schema("c", order()),
        "42206": lambda: own.delete_subject("a"),
    }.items():
        with pytest.raises(SchemaRegistryError, match=code):
            refused()
    assert (own.delete_subject("b"), own.delete_version("a", 1), own.get_subjects()) == ([1], 1, [])
    assert own.get_subjects(deleted=True, offset=1) == ["b"]
    assert own.register_schema_full_response("a", order(NEEDED)).version == 2
    AvroDeserializer(client(url))(AvroSerializer(own, ORDER)({"id": "a"}, ORDERS), ORDERS)
    assert registry.notes() == []


def test_a_body_in_chunks_and_a_bare_schema(url: str) -> None:
    chunks = iter([b'{"schema": ', json.dumps(ORDER).encode(), b"}"])
    with response_to(read_url(url), HttpRequest("POST", "/subjects/a/versions", {}, chunks), 60) as response:
        path = f"/schemas/ids/{json.load(response)['id']}/schema"
    with response_to(read_url(url), HttpRequest("GET", path, {}, None), 60) as response:
        assert response.read().decode() == ORDER


def test_the_result_names_what_had_no_effect() -> None:
    with LiveCluster(brokers=1, controllers=1) as cluster:
        own = client(cluster.schema_registry_url)
        for kind in ("string", "number"):
            own.register_schema("a", Schema(json.dumps({"type": kind}), "JSON"))
        own.set_config("a", ServerConfig(compatibility_group="major"))
    assert cluster.result().data["application"]["notes"][:2] == [
        "the schema registry did not check the compatibility of a new version of a; a real one may refuse it",
        "the schema registry accepts these fields, without effect: compatibilityGroup",
    ]


def test_shared_imports_are_read_and_stored_once(registry: Registry, url: str, tmp_path: Path) -> None:
    for n in range(40):
        imports = "".join(f'import "{earlier}.proto";' for earlier in range(max(0, n - 3), n))
        (tmp_path / f"{n}.proto").write_text(f'syntax = "proto3"; {imports} message M{n} {{ string id = 1; }}')
    [schema] = read_schemas({"orders": {"value": "39.proto"}}, tmp_path, ())
    encoder = registry.encoder(schema)
    assert id_of(Registry(read_url(url), [], listens=False), "protobuf:id", encoder.encode('{"id": 7}')) == b"7"
    assert len(repr([schema, registry.fetch(str(encoder.schema_id)).to_data()])) < 20_000
