"""Reading real properties files: which properties are modelled, ignored or rejected, and the messages."""

import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fencepost.model.configuration.checked import classify_file, read_server_properties, read_topic_properties
from fencepost.model.configuration.effective import effective_config, property_text
from fencepost.model.configuration.known import RELEASES, definitions, is_known_to_brokers, shown
from fencepost.model.configuration.node import read_server_file
from fencepost.model.configuration.properties_file import (
    Property,
    PropertyError,
    parse_properties,
    read_properties_file,
)

#: A shortened version of Kafka's example file for one combined node.
COMBINED = """\
# The role of this server.
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
controller.listener.names=CONTROLLER
num.network.threads=3
log.dirs=/tmp/kraft-combined-logs
offsets.topic.replication.factor=1
"""


def read(text: str, mode: str = "kraft"):
    return read_server_file(parse_properties(text, "f.properties"), mode)[0]


def typed(text: str) -> str:
    """Return the error for a property that is given on the command line."""
    with pytest.raises(PropertyError) as caught:
        read_server_properties(parse_properties(text, "option"))
    return str(caught.value)


def refusal(text: str, brokers: int = 3, profile: str = "campaign") -> str:
    """Return the errors for a file with this text."""

    def use() -> None:
        effective_config(profile, read(text).modelled, brokers)

    with pytest.raises(PropertyError) as caught:
        use()
    return str(caught.value)


# --- Java's format ----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("a=b", [("a", "b")]),
        ("a = b ", [("a", "b")]),
        ("a:b", [("a", "b")]),
        ("a b", [("a", "b")]),
        ("a", [("a", "")]),
        ("  a=b=c", [("a", "b=c")]),
        ("# a=b\n! c=d\n\n \t\ne=f", [("e", "f")]),
        ("a=b,\\\n   c", [("a", "b,c")]),
        ("a=b\\\\\nc=d", [("a", "b\\"), ("c", "d")]),
        ("a=b\\\n#c=d", [("a", "b#c=d")]),
        ("a\\=b=c", [("a=b", "c")]),
        ("a=\\u0041\\tb", [("a", "A\tb")]),
        ("a=b\r\nc=d\re=f", [("a", "b"), ("c", "d"), ("e", "f")]),
        ("a=b\\", [("a", "b")]),
        ("\\", []),
    ],
)
def test_java_properties(text, expected):
    assert [(item.name, item.value) for item in parse_properties(text, "f")] == expected


def test_origin_is_the_first_line_of_a_continued_one():
    assert [item.origin for item in parse_properties("# x\na=b\\\n c\nd=e", "f")] == ["f line 2", "f line 4"]


def test_bad_unicode_escape_is_refused():
    with pytest.raises(PropertyError, match=r"f line 1: \\u needs four hexadecimal digits"):
        parse_properties("a=\\u00g1", "f")


@given(st.text(alphabet=st.sampled_from("ab=: \\\n\r#!u0\t"), max_size=40))
def test_any_text_is_read_or_refused(text):
    with contextlib.suppress(PropertyError):
        assert all(item.origin.startswith("f line ") for item in parse_properties(text, "f"))


def test_a_file_that_is_not_there(tmp_path):
    with pytest.raises(PropertyError, match="cannot be read: No such file"):
        read_properties_file(tmp_path / "none.properties")


def test_a_file_in_latin_1(tmp_path):
    path = tmp_path / "f.properties"
    path.write_bytes(b"# Gr\xfc\xdfe\nnum.partitions=4\n")
    assert [(item.name, item.value) for item in read_properties_file(path)] == [("num.partitions", "4")]


# --- names ------------------------------------------------------------------------------------------------------------


def test_a_real_file_is_read_as_it_is():
    given_properties, shape = read_server_file(parse_properties(COMBINED, "f"), "kraft")
    assert given_properties.modelled == {"offsets.topic.replication.factor": "1"}
    assert given_properties.not_modelled == ["num.network.threads", "log.dirs"]
    assert (shape.combined, shape.controllers) == (True, 1)


@pytest.mark.parametrize("release", RELEASES)
def test_every_name_that_kafka_knows_is_accepted_with_its_default(release):
    for name, definition in definitions("broker", release).items():
        if definition.default:
            given_properties = classify_file([Property(name, definition.default, "f")], "broker", release)
            assert not given_properties.errors
            assert not given_properties.plugins


def test_typed_names_must_be_known():
    assert typed("replica.lag.tim.max.ms=40") == (
        "option line 1: replica.lag.tim.max.ms: Kafka has no broker property of that name; "
        "did you mean replica.lag.time.max.ms?"
    )
    assert "it is a property of topics" in typed("retention.ms=4")
    assert "it is a property of producers and consumers and admins" in typed("bootstrap.servers=a:1")


def test_names_that_kafka_does_not_know_are_for_its_plug_ins():
    found = read("cruise.control.metrics.topic=a\nadvertised.isteners=b\nretention.ms=4\nnum.io.threads=8")
    assert (found.not_modelled, found.plugins) == (
        ["num.io.threads"],
        ["cruise.control.metrics.topic", "advertised.isteners", "retention.ms"],
    )
    assert found.remarks == [
        "f.properties line 2: advertised.isteners: Kafka ignores this name; did you mean advertised.listeners?",
        "f.properties line 3: retention.ms: brokers ignore this name; it is a property of topics",
    ]


def test_dropped_names_are_reported_with_their_release():
    text = "port=9092\nzookeeper.connect=a:1\nlog.message.format.version=2.8\nnum.partitions=2"
    assert read(text, "zk").remarks == ["f.properties: Kafka 3.9 ignores port (dropped in 3.0)"]
    # 4.0 does not even look at their values.
    found = read(text.replace("2.8", "none") + "\nzookeeper.session.timeout.ms=none")
    assert found.modelled == {"num.partitions": "2"}
    assert "log.message.format.version (dropped in 4.0)" in found.remarks[0]


def test_all_errors_are_reported_at_once_without_secrets():
    with pytest.raises(PropertyError) as caught:
        read(
            "num.partitions=none\nlog.roll.ms=0\nssl.keystore.password=hunter2\nssl.client.auth=hunter3\n"
            "process.roles=broker\nsasl.login.refresh.buffer.seconds=many"
        )
    assert str(caught.value).splitlines() == [
        "f.properties line 1: num.partitions=none: must be a whole number from 1 to 2147483647",
        "f.properties line 4: ssl.client.auth=hunter3: must be required, requested or none",
        "f.properties line 6: sasl.login.refresh.buffer.seconds=many: must be a whole number from -32768 to 32767",
        "f.properties line 2: log.roll.ms=0: must be at least 1",
        "f.properties line 5: process.roles=broker: needs a node.id",
        "f.properties line 5: process.roles=broker: needs controller.quorum.voters (such as 1@localhost:9093) or "
        "controller.quorum.bootstrap.servers",
        "f.properties line 5: process.roles=broker: needs controller.listener.names, such as CONTROLLER",
    ]


@pytest.mark.parametrize(
    "text",
    [
        "ssl.keystore.password=hunter2",
        "ssl.keystore.pasword=hunter2",
        "my.plugin=hunter2",
        "listener.name.a.plain.sasl.jaas.config=hunter2",
        "sasl.jaas.config=hunter2",
        "password.encoder.secret=hunter2",
    ],
)
def test_possible_secrets_are_never_shown(text):
    (item,) = parse_properties(text, "f")
    assert shown(item) == item.name
    assert "hunter2" not in repr(read(text))


@pytest.mark.parametrize(
    ("name", "known"),
    [
        ("listener.name.internal.ssl.keystore.location", True),
        ("listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config", True),
        ("listener.name.internal.ssl.keystore.locatoin", False),
        ("listener.name.internal", False),
        ("rsm.config.anything", True),
        ("num.network.threads", True),
        ("num.network.thread", False),
    ],
)
def test_listener_prefixes(name, known):
    assert is_known_to_brokers(name) is known


def test_topic_properties():
    given_properties = read_topic_properties(
        [Property("retention.ms", "-1", "o"), Property("preallocate", "true", "o")]
    )
    assert given_properties.modelled == {"retention.ms": "-1"}
    assert given_properties.not_modelled == ["preallocate"]
    with pytest.raises(PropertyError, match=r"no topic property of that name; did you mean retention\.ms"):
        read_topic_properties([Property("retenton.ms", "1", "o")])


# --- values -----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("text", "allowed"),
    [
        ("broker.session.timeout.ms=abc", "a whole number from 1 to 2147483647 (milliseconds)"),
        ("broker.session.timeout.ms=", "a whole number from 1 to 2147483647 (milliseconds)"),
        ("broker.session.timeout.ms=2147483648", "a whole number from 1 to 2147483647 (milliseconds)"),
        ("replica.lag.time.max.ms=9223372036854775808", "a whole number from 0 to 9223372036854775807 (milliseconds)"),
        ("num.partitions=1.5", "a whole number from 1 to 2147483647"),
        ("unclean.leader.election.enable=yes", "true or false"),
        ("auto.create.topics.enable=maybe", "true or false"),
        ("log.retention.hours=long", "a whole number"),
        ("log.segment.bytes=13", "a whole number from 1048576 to 2147483647"),
        ("log.cleaner.min.cleanable.ratio=2", "a number from 0.0 to 1.0"),
        ("log.cleanup.policy=compact,drop", "compact or delete"),
        (
            "super.users=admin\nauthorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "a list of principals such as User:admin;User:ops",
        ),
    ],
)
def test_bad_values_are_refused_with_what_is_allowed(text, allowed):
    assert refusal(text).startswith(f"f.properties line 1: {text.partition(chr(10))[0]}: must be {allowed}")


@pytest.mark.parametrize(
    "text",
    [
        "unclean.leader.election.enable=TRUE",
        "config.providers=file\nlog.retention.hours=${file:x:y}",
        "log.retention.ms=-1",
        "super.users=User:CN=a\\\\,b,O=c;User:d; ",
        "compression.gzip.level=-1",
        "process.roles=",
    ],
)
def test_good_values_pass(text):
    read(text)


def test_a_variable_without_a_provider_is_plain_text():
    assert refusal("num.partitions=${env:PARTITIONS}").endswith(
        "Kafka reads ${...} as plain text unless config.providers names its provider; use --env-file to give it a value"
    )
    assert read("log.dirs=${DIRS}").remarks == [
        "f.properties: Kafka reads ${...} as plain text unless config.providers names its provider; "
        "this affects log.dirs"
    ]
    assert "Kafka takes" not in " ".join(read("config.providers=env\nlog.dirs=${env:DIRS}").remarks)


@pytest.mark.parametrize(
    "text", ["controller.quorum.election.timeout.ms=0", "broker.session.timeout.ms=-1", "replica.fetch.wait.max.ms=0"]
)
def test_a_value_that_is_too_low_for_the_model_only_gets_a_warning(text):
    given = read(text)
    assert (given.modelled, given.not_modelled) == ({}, [text.partition("=")[0]])
    assert given.remarks == [
        f"f.properties line 1: {text}: Kafka accepts this, but the model cannot run it; the run uses Kafka's default"
    ]


def test_a_topic_default_must_be_valid_for_topics():
    assert "must be a whole number from 0" in refusal("log.flush.interval.ms=-1")
    assert read("log.flush.interval.ms=0").modelled == {"log.flush.interval.ms": "0"}


def test_a_file_of_another_release_is_taken():
    assert read("log.segment.bytes=1000").remarks == [
        "f.properties line 1: log.segment.bytes=1000: must be a whole number from 1048576 to 2147483647 "
        "(in Kafka 4.0); Kafka 3.9 starts with this file"
    ]


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (
            "replica.lag.time.max.ms=499",
            "replica.lag.time.max.ms=499: must be at least replica.fetch.wait.max.ms (500)",
        ),
        (
            "replica.lag.time.max.ms=40\nreplica.fetch.wait.max.ms=41",
            "replica.lag.time.max.ms=40: must be at least replica.fetch.wait.max.ms (41)",
        ),
        ("log.retention.hours=0", "log.retention.hours=0: must be at least 1, or -1 for no limit"),
        ("log.cleaner.threads=128", "log.cleaner.dedupe.buffer.size: must be more than 1048576 for each"),
        ("group.consumer.session.timeout.ms=1", "must be at least group.consumer.min.session.timeout.ms (45000)"),
        ("queued.max.request.bytes=5", "must be at least socket.request.max.bytes (104857600)"),
        ("broker.heartbeat.interval.ms=900", "must be less than broker.session.timeout.ms (900"),
        ("min.insync.replicas=4", "must be a whole number from 1 to 3, the number of brokers"),
        (
            "min.insync.replicas=3\ndefault.replication.factor=2",
            "min.insync.replicas=3: must be at most default.replication.factor (2)",
        ),
        ("default.replication.factor=4", "must be a whole number from 1 to 3, the number of brokers"),
    ],
)
def test_contradictions_between_values(text, words):
    assert words in refusal(text)


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("process.roles=broker\ncontroller.quorum.voters=1@a:1", "process.roles=broker: needs a node.id"),
        ("process.roles=broker\nnode.id=1\ncontroller.listener.names=C", "needs controller.quorum.voters"),
        ("process.roles=boss", "process.roles=boss: must be broker or controller"),
        ("process.roles=broker,broker", "must have each role once"),
        (
            "process.roles=controller\nnode.id=4\ncontroller.quorum.voters=1@a:1,2@b:1",
            "node.id=4: must be one of controller.quorum.voters (1, 2) for a controller",
        ),
        (
            "process.roles=broker\nnode.id=1\ncontroller.quorum.voters=1@a:1",
            "node.id=1: must not be in controller.quorum.voters (1) for a broker",
        ),
        ("node.id=1\nbroker.id=2", "broker.id=2: must be the same as node.id (1)"),
        ("process.roles=broker\nnode.id=-1", "node.id=-1: must be a whole number from 0"),
        (
            "process.roles=broker\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer",
            "keeps its ACLs in Zoo",
        ),
        ("node.id=" + "9" * 5000, "must be a whole number from 0"),
        ("controller.quorum.voters=localhost:9093", "must be a list of id@host:port"),
        (
            "process.roles=controller\nnode.id=1\ncontroller.quorum.voters=1@a:1\ncontroller.listener.names=C\nlisteners=SSL://:1",
            "must have all of controller.listener.names (C) for a controller",
        ),
        (
            "process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@a:1\ncontroller.listener.names=C\nlisteners=C://:1",
            "must not have controller.listener.names (C) for a broker",
        ),
        ("process.roles=broker\nnode.id=2\ncontroller.quorum.voters=1@a:1", "needs controller.listener.names"),
    ],
)
def test_contradictions_about_the_node(text, words):
    assert words in refusal(text)


@pytest.mark.parametrize(
    ("roles", "listeners", "words"),
    [
        ("controller", "listeners=CONTROLLER://0.0.0.0:9093", None),
        ("broker,controller", "listeners=PLAINTEXT://a:9092,CONTROLLER://0.0.0.0:9093", None),
        ("broker,controller", "listeners=PLAINTEXT://0.0.0.0:9092,CONTROLLER://:9093", "0.0.0.0 cannot be advertised"),
        (
            "controller",
            "listeners=CONTROLLER://:9093\nadvertised.listeners=CONTROLLER://0.0.0.0:9093",
            "0.0.0.0 cannot be advertised",
        ),
        (
            "controller",
            "listeners=CONTROLLER://:9093\ninter.broker.listener.name=OTHER",
            "OTHER has no security protocol",
        ),
        (
            "broker,controller",
            "listeners=SASL_SSL://:9092,CONTROLLER://:9093",
            "as in CONTROLLER:SSL,SASL_SSL:SASL_SSL; Kafka assumes none beside a SASL_SSL listener",
        ),
        ("controller", "listeners=CONTROLLER://:9093\nsecurity.inter.broker.protocol=SASL_SSL", None),
        (
            "controller",
            "listeners=CONTROLLER://:9093\nsecurity.inter.broker.protocol=SASL_SSL\nsasl.enabled.mechanisms=PLAIN",
            "GSSAPI must be one of sasl.enabled.mechanisms",
        ),
        (
            "controller",
            "listeners=CONTROLLER://:9093\nsecurity.inter.broker.protocol=SASL_SSL\n"
            "listener.name.sasl_ssl.sasl.enabled.mechanisms=PLAIN",
            "GSSAPI must be one of listener.name.sasl_ssl.sasl.enabled.mechanisms (PLAIN)",
        ),
    ],
)
def test_listeners_of_controllers(roles, listeners, words):
    text = (
        f"process.roles={roles}\nnode.id=1\ncontroller.quorum.voters=1@a:9093\n"
        f"controller.listener.names=CONTROLLER\n{listeners}"
    )
    if words is None:
        read(text)
    else:
        assert words in refusal(text)


@pytest.mark.parametrize(
    ("good", "bad"),
    [
        ("log.cleaner.threads=1", "log.cleaner.threads=0"),
        ("group.coordinator.rebalance.protocols=classic,consumer", "group.coordinator.rebalance.protocols=consumer"),
        ("offsets.topic.compression.codec=4", "offsets.topic.compression.codec=5"),
        ("max.connections.per.ip.overrides=a:1,::1:2", "max.connections.per.ip.overrides=a"),
    ],
)
def test_values_that_kafka_checks_after_its_configdef(good, bad):
    node = "process.roles=broker\nnode.id=4\ncontroller.quorum.voters=1@a:9093\ncontroller.listener.names=CONTROLLER\n"
    read(f"{node}{good}")
    assert bad in refusal(f"{node}{bad}")


# --- effective configuration ------------------------------------------------------------------------------------------


@pytest.mark.parametrize("profile", ["campaign", "kafka-defaults"])
@pytest.mark.parametrize("brokers", [1, 2, 3, 7])
def test_profiles_fit_every_number_of_brokers(profile, brokers):
    config = effective_config(profile, {}, brokers).kafka
    assert config.min_insync_replicas <= config.default_replication_factor <= brokers
    assert config.min_insync_replicas <= config.offsets_topic_replication_factor <= brokers


def test_given_values_win_over_the_profile():
    config = effective_config(
        "campaign", {"replica.lag.time.max.ms": "1234", "unclean.leader.election.enable": "True"}, 3
    )
    assert config.kafka.replica_lag_time_max_us == 1_234_000
    assert config.kafka.unclean_leader_election_enable is True
    assert config.properties["replica.lag.time.max.ms"] == "1234"


def test_kafka_defaults_are_kafkas():
    properties = effective_config("kafka-defaults", {}, 3).properties
    assert properties["replica.lag.time.max.ms"] == "30000"
    assert properties["broker.session.timeout.ms"] == "9000"
    assert properties["unclean.leader.election.enable"] == "false"


def test_values_are_written_in_kafkas_units():
    assert property_text("controller.quorum.append.linger.ms", 2500) == "2.5"
    assert property_text("controller.quorum.append.linger.ms", 25_000) == "25"


@pytest.mark.parametrize(
    ("line", "version", "words"),
    [
        ("controller.quorum.auto.join.enable=maybe", None, "must be true or false"),
        ("group.consumer.assignment.interval.ms=20000", None, "at most group.consumer.max.assignment.interval.ms"),
        ("cordoned.log.dirs=/elsewhere", "4.4.0", "entries of log.dirs"),
        ("max.decompressed.message.bytes=0", "4.9", "from 1 to"),
    ],
)
def test_a_name_of_a_later_release_is_checked_as_that_release_does(line, version, words):
    with pytest.raises(PropertyError, match=words):
        read_server_file(parse_properties(f"{COMBINED}\n{line}\n", "f"), "kraft", version)


@pytest.mark.parametrize(("version", "is_warned"), [("4.4.0", False), ("4.2", False), ("4.1.0", True), (None, True)])
def test_a_value_that_later_releases_allow_is_read_without_a_warning_for_them(version, is_warned):
    properties = parse_properties(f"{COMBINED}\nshare.coordinator.append.linger.ms=-1\n", "f")
    assert bool(read_server_file(properties, "kraft", version)[0].remarks) == is_warned


@pytest.mark.parametrize("given", [{}, {"min.insync.replicas": "2"}])
def test_few_replicas_of_the_offsets_do_not_lower_the_minimum_of_other_topics(given):
    config = effective_config("campaign", {"offsets.topic.replication.factor": "1", **given}, 3)
    assert config.kafka.min_insync_replicas == 2
