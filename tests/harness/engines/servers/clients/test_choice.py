"""The options of real clients take effect, or are refused in one line."""

import pytest
from click.testing import CliRunner

from fencepost.harness.cli.commands.real.kafka import kafka
from fencepost.harness.engines.servers.clients.choice import choose_clients
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import consumer_settings, producer_settings
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.kafka.reproductions.target import REPRODUCTIONS
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.transaction_steps import Send
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.properties_file import parse_properties
from fencepost.model.configuration.shape import Shape


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ("--consumer-property fetch.min.bytes=5", "real consumers do not support it"),
        ("--consumer-property isolation.level=committed", "read_committed or read_uncommitted"),
        ("--consumer-property group.protocol=consumer --consumer-property session.timeout.ms=9000", "brokers decide"),
        ("--consumer-property partition.assignment.strategy=StickyAssignor", "CooperativeStickyAssignor alone"),
        ("--consumer-property group.remote.assignor=range", "needs group.protocol=consumer"),
        ("--workload transactions --consumer-property enable.auto.commit=TRUE", "cannot be used with transactions"),
        ("--workload share --consumer-property isolation.level=read_committed", "takes no consumer properties"),
        ("--workload transactions --clients 2", "at least 3"),
        ("--flaw late-join --brokers 5", "--brokers: cannot be used with --flaw"),
        ("--schedule late-proposal --flaw late-join", "--schedule: cannot be used with --flaw"),
        ("--control", "use it with --flaw"),
    ],
)
def test_an_option_without_an_effect_is_refused(arguments: str, words: str) -> None:
    with pytest.raises(InputError, match=words):
        CliRunner().invoke(kafka, arguments.split(), catch_exceptions=False)


def test_the_option_names_every_flaw() -> None:
    (option,) = (option for option in kafka.params if option.name == "scenario")
    assert list(option.type.choices) == list(REPRODUCTIONS)


def test_properties_reach_the_library() -> None:
    text = "group.protocol=CONSUMER\nenable.auto.commit=true\nisolation.level=read_committed"
    own, config = choose_clients(False, 6, {}, parse_properties(text, "f")).consumer, ClientConfig()
    security = {
        "security_protocol": "SASL_PLAINTEXT",
        "sasl_mechanism": "SCRAM-SHA-256",
        "sasl_plain_username": "a=3D2C=2Cb",
        "sasl_plain_password": "p",
    }
    connector = Connector(["nowhere:1"], security, config, config, {"compression.type": "lz4"}, own)
    settings = consumer_settings(connector, "g", connector.isolation_level)
    assert [settings[name] for name in own] == ["consumer", True, "read_committed"]
    assert (settings["sasl.username"], "session.timeout.ms" in settings) == ("a=2C,b", False)
    assert producer_settings(connector, "id", 15_000_000)["compression.type"] == "lz4"


def test_transactions_on_an_existing_cluster_use_only_names_with_the_prefix() -> None:
    spec, choice = RealRunSpec("kafka", "kraft", "", 1, 60_000_000, []), choose_clients(True, 6, {}, [])
    clients = WorkloadPlan(spec, Shape(), config_of(RunSpec(seed=0)), {}, 100, "own-", choice=choice).operations()
    operations = [operation for own in clients for operation in own]
    names = {
        name
        for one in operations
        for name in (
            *filter(None, (one.key, one.topic, one.group, one.output)),
            *one.topics,
            *(step.topic for step in one.steps if isinstance(step, Send)),
        )
    }
    assert all(name.startswith("own-") for name in names)
    assert {one.end for one in operations if one.f == "txn"} == {"commit", "abort", "crash"}
    assert any(one.f == "init-transactions" for one in clients[0])


def test_only_transactions_need_a_release_that_fences_by_generation():
    choose_clients(False, 6, {}, ()).check_release("2.4.1")
    transactions = choose_clients(True, 6, {}, ())
    transactions.check_release("2.5.0")
    with pytest.raises(InputError, match=r"Kafka 2\.4\.1 cannot fence"):
        transactions.check_release("2.4.1")
