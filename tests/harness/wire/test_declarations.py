"""A request is one module, and a mistake in it is an error that names it."""

import re
import textwrap
from collections.abc import Callable, Iterator
from pathlib import Path
from types import ModuleType

import pytest
from on_the_wire.wire_cluster import WireCluster, assert_valid
from on_the_wire.wire_messages import request_frame

from fencepost.harness.wire.broker.api import APIS
from fencepost.harness.wire.requests import check_declared
from fencepost.harness.wire.spec import Topic, wire_spec

Load = Callable[[str], None]

HOW_TO = (Path(__file__).parents[3] / "docs/development/extend.md").read_text()
EXAMPLE = textwrap.dedent(re.findall(r"A wire request.*?```python\n(.*?) *```", HOW_TO, re.DOTALL)[0])
REMOVES_A_SETTING = """
from fencepost.harness.wire.broker.api import Change, api

@api(74, "ListConfigResources", versions=(0, 1), records=[{}])
def handle(call):
    where = dict(resource_type="topic", resource_name="orders", key="segment.ms")
    call.ask(call.admin_request("alter-config", **where, value=None), lambda call, _: call.respond())
"""


@pytest.fixture
def load() -> Iterator[Load]:
    """Return a function that imports a source text as the package `requests` would."""

    def load(source: str) -> None:
        module = ModuleType("new_request")
        exec(source, vars(module))
        check_declared(module)

    yield load
    APIS.pop(74, None)


def one_broker() -> WireCluster:
    return WireCluster(
        wire_spec(1, brokers=1, kafka_version="4.4", topics=[Topic("orders", 1, configs={"segment.ms": "9000"})])
    )


def test_the_example_of_the_architecture_page_is_offered_and_served(load: Load) -> None:
    load(EXAMPLE)
    cluster = one_broker()
    connection = cluster.connect()
    assert {"api_key": 74, "min_version": 0, "max_version": 1} in connection.ask("api_versions", 0)["api_keys"]
    assert {"resource_name": "orders"} in connection.ask("list_config_resources", 0)["config_resources"]
    assert_valid(cluster.execution)


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("@api", "# ", "declare handle with @api"),
        (", records=[]", "", "records"),
        ("records=[]", "records=['alter-client']", "each a Sent, a Received or a Change"),
        ("(74,", "(73,", "Kafka has no request ListConfigResources with the key 73"),
        ("(0, 1)", "(0, 9)", "Kafka has no request"),
        ('74, "ListConfigResources"', '3, "Metadata"', "declare it once"),
        ("@api", "def handle_other(call): ...\n@api", "declare handle_other"),
    ],
)
def test_a_wrong_declaration_is_an_error_at_import(load: Load, old: str, new: str, message: str) -> None:
    with pytest.raises((ImportError, TypeError, ValueError), match=message):
        load(EXAMPLE.replace(old, new))


def test_a_field_that_no_version_has_is_a_gap(load: Load) -> None:
    load(EXAMPLE.replace('"resource_type"', '"resource_typ"'))
    cluster = one_broker()
    assert cluster.connect().ask("list_config_resources", 1) is None
    assert "has the field config_resources.resource_typ" in cluster.execution.context.gaps[0]


def test_a_declared_change_is_recorded(load: Load) -> None:
    load(
        REMOVES_A_SETTING.format('Change("alter-config", lambda _: ("orders", {"name": "segment.ms", "value": None}))')
    )
    cluster = one_broker()
    assert cluster.connect().ask("list_config_resources", 1)
    assert [event.type for event in cluster.events("alter-config")] == ["invoke", "ok"]
    assert_valid(cluster.execution)


def test_a_change_that_is_not_declared_is_a_gap_and_does_not_happen(load: Load) -> None:
    load(REMOVES_A_SETTING.format(""))
    cluster = one_broker()
    assert cluster.connect().ask("list_config_resources", 1) is None
    assert "add Change('alter-config', ...) to the records" in cluster.execution.context.gaps.pop()
    assert_valid(cluster.execution)


def test_every_version_of_every_request_is_handled() -> None:
    cluster = one_broker()
    for api in APIS.values():
        for version in api.versions:
            cluster.connect(1).send(request_frame(api.name, version))
    cluster.run_for(100_000)
    assert list(cluster.execution.gateway.refused) == ["the client uses SASL; add --user NAME:PASSWORD"]
    assert_valid(cluster.execution)
