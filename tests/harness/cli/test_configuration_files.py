"""Reading a cluster from its files: one file for each node, containers' environments, and clients' properties."""

from pathlib import Path

import pytest
from suite.command_line import in_process, spec_of

from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.spec.reading import spec_from_data
from fencepost.model.configuration.client import read_client_file
from fencepost.model.configuration.environment import (
    container_properties,
    filled_in,
    kafka_properties,
    read_environment,
)
from fencepost.model.configuration.properties_file import PropertyError, parse_properties

KRAFT = "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093\ncontroller.listener.names=CONTROLLER\n"


def node(number: int, roles: str, more: str = "") -> str:
    listeners = ",".join(
        f"{name}://:{port}"
        for role, name, port in (("broker", "PLAINTEXT", 9092), ("controller", "CONTROLLER", 9093))
        if role in roles
    )
    return f"process.roles={roles}\nnode.id={number}\nlisteners={listeners}\n{KRAFT}{more}"


def each(paths):
    return [word for path in paths for word in ("--server-properties", path)]


@pytest.fixture
def files(tmp_path: Path):
    def write(**texts: str) -> list[Path]:
        paths = [tmp_path / f"{name}.properties" for name in texts]
        for path, text in zip(paths, texts.values(), strict=True):
            path.write_text(text)
        return paths

    return write


def test_a_folder_has_a_file_for_each_node(files, tmp_path, capsys):
    files(
        c1=node(1, "controller", "default.replication.factor=3\n"),
        c2=node(2, "controller", "default.replication.factor=3\n"),
        c3=node(3, "controller"),
        b4=node(4, "broker", "replica.lag.time.max.ms=9000\nmin.insync.replicas=2\n"),
        b5=node(5, "broker", "replica.lag.time.max.ms=8000\nmin.insync.replicas=2\ndefault.replication.factor=2\n"),
        b6=node(6, "broker", "replica.lag.time.max.ms=8000\nmin.insync.replicas=2\n"),
        b7=node(7, "broker", "min.insync.replicas=2\n"),
    )
    spec = spec_of("--server-properties", tmp_path)[0]
    assert (spec.mode, spec.shape.controllers, spec.shape.brokers, spec.shape.combined) == ("kraft", 3, 4, False)
    assert (spec.shape.controller_ids(), spec.shape.broker_ids()) == ((1, 2, 3), (4, 5, 6, 7))
    assert spec_from_data(spec.to_data(), "spec.json").shape == spec.shape
    assert spec.properties == {}, "for each setting, some node that decides it has Kafka's default, the weakest value"
    said = capsys.readouterr().err
    assert "replica.lag.time.max.ms differs between nodes, and the weakest value counts: 30000 in " in said
    assert "min.insync.replicas differs" not in said


def test_combined_nodes_and_more_brokers(files):
    paths = files(
        a=node(1, "broker,controller"),
        b=node(2, "broker,controller"),
        c=node(3, "broker,controller"),
        d=node(4, "broker"),
    )
    shape = spec_of(*each(paths))[0].shape
    assert (shape.controllers, shape.brokers, shape.combined) == (3, 4, True)
    assert (shape.controller_ids(), shape.broker_ids()) == ((1, 2, 3), (1, 2, 3, 4))
    # The model's own ids cannot be a node's.
    paths = files(a="broker.id=1\nzookeeper.connect=a:1", b="broker.id=201\nzookeeper.connect=a:1")
    shape = spec_of(*each(paths))[0].shape
    assert shape.broker_ids() == (1, 2)


def test_files_of_only_some_brokers_are_accepted(files, capsys):
    """A controller's file and a broker's, as templates have them, or brokers that wait for a third."""
    replicas = "default.replication.factor=3\n"
    for paths in (
        files(a=node(1, "controller", replicas), b=node(4, "broker", replicas)),
        files(a=f"broker.id=1\nzookeeper.connect=a:1\n{replicas}", b=f"broker.id=2\nzookeeper.connect=a:1\n{replicas}"),
    ):
        assert spec_of(*each(paths))[0].shape.brokers == 3
        assert "topics have 3 replicas, so the run has 3 brokers; the files describe only " in (capsys.readouterr().err)


def test_inconsistent_nodes_are_reported_with_all_other_errors(files):
    paths = files(a=node(4, "broker"), b=node(4, "broker"), c=node(5, "broker", "num.partitions=0"))
    with pytest.raises(PropertyError) as caught:
        spec_of(*each(paths), "--topic-config", "retenton.ms=1")
    wrong = str(caught.value).splitlines()
    assert [
        words in line
        for words, line in zip(("num.partitions=0", "node.id=4: ", "did you mean retention.ms"), wrong, strict=True)
    ] == [True] * 3
    with pytest.raises(PropertyError, match=r"has process.roles; give the files of one cluster"):
        spec_of(*each(files(a=node(4, "broker"), b="broker.id=1\nzookeeper.connect=a:1")))


def test_a_file_with_zookeeper_connect_needs_no_mode(files):
    (path,) = files(
        a="broker.id=1\nzookeeper.connect=a:1\nauthorizer.class.name=kafka.security.authorizer.AclAuthorizer"
    )
    spec = spec_of(*each([path]))[0]
    assert spec.mode == "zk"
    assert spec.properties["authorizer.class.name"].endswith("StandardAuthorizer")
    with pytest.raises(Exception, match=r"zookeeper.connect is for brokers on ZooKeeper; leave --mode kraft out"):
        spec_of(*each([path]), "--mode", "kraft")


@pytest.mark.parametrize(
    ("text", "properties"),
    [
        (
            "# broker\nexport KAFKA_NODE_ID=1\nKAFKA_LOG_DIRS='/a b'\nKAFKA_HEAP_OPTS=-Xmx1G\nCLUSTER_ID=x\nKAFKA_OPTS",
            {"node.id": "1", "log.dirs": "/a b"},
        ),
        ("KAFKA_CONFLUENT_A__B___C=1", {"confluent.a_b-c": "1"}),
        (
            "KAFKA_CFG_PROCESS_ROLES=broker\nKAFKA_KRAFT_CLUSTER_ID=x\nKAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_KEY_PASSWORD=x",
            {"process.roles": "broker", "listener.name.sasl_ssl.ssl.key.password": "x"},
        ),
    ],
)
def test_the_environment_of_the_common_images(tmp_path, text, properties):
    path = tmp_path / "kafka.env"
    path.write_text(text)
    assert {item.name: item.value for item in kafka_properties(read_environment(path))} == properties


@pytest.mark.parametrize(
    ("text", "name", "value"),
    [
        ("KAFKA_ADVERTISED_LISTENERS=IN://[::1]:1,OUT://b:2", "listeners", "IN://0.0.0.0:1,OUT://0.0.0.0:2"),
        ("KAFKA_ADVERTISED_LISTENERS=IN://a:1\nKAFKA_LISTENERS=IN://:3", "listeners", "IN://:3"),
        ("KAFKA_ADVERTISED_LISTENERS=IN://a:1\nKAFKA_PROCESS_ROLES=controller", "listeners", None),
        ("KAFKA_CFG_NODE_ID=1", "offsets.topic.replication.factor", "1"),
        ("KAFKA_CFG_OFFSETS_TOPIC_REPLICATION_FACTOR=3", "offsets.topic.replication.factor", "3"),
        ("KAFKA_NODE_ID=1", "offsets.topic.replication.factor", None),
        ("KAFKA_CFG_NODE_ID=1\nKAFKA_BROKER_ID=1\nKAFKA_CLIENT_USERS=a", "broker.id", "1"),
        ("KAFKA_CFG_NODE_ID=1\nKAFKA_CLIENT_USERS=a", "client.users", None),
        ("KAFKA_LOG_DIRS=${DIR:-/a}${OTHER-/b}", "log.dirs", "/a/b"),
        ("DIR=/c\nKAFKA_LOG_DIRS=${DIR:-/a}", "log.dirs", "/c"),
    ],
)
def test_what_images_add_to_the_environment(tmp_path, text, name, value):
    path = tmp_path / "kafka.env"
    path.write_text(text)
    assert {item.name: item.value for item in container_properties(read_environment(path))}.get(name) == value


def test_an_environment_fills_in_variables_and_wins_over_the_file(files, tmp_path):
    environment = tmp_path / "kafka.env"
    environment.write_text("PARTITIONS=7\nKAFKA_MIN_INSYNC_REPLICAS=2")
    (path,) = files(
        a="config.providers=env, file\nnum.partitions=${env:PARTITIONS}\nmin.insync.replicas=1\n"
        "controller.socket.timeout.ms=${file:/x:y}"
    )
    spec = spec_of(*each([path]), "--env-file", environment)[0]
    assert spec.properties == {"num.partitions": "7", "min.insync.replicas": "2"}
    assert [item.value for item in filled_in([], [])] == []
    environment.write_text("PARTITIONS=7")
    with pytest.raises(PropertyError, match=r"kafka.env: there is no property in this file"):
        spec_of("--env-file", environment)
    environment.write_text("services:\n  kafka:")
    with pytest.raises(PropertyError, match=r"kafka.env line 1: must be NAME=value"):
        read_environment(environment)


@pytest.mark.parametrize(
    ("scope", "text", "words"),
    [
        ("producer", "acks=1", None),
        ("producer", "acks=1\nenable.idempotence=true", "acks=1: must be all for an idempotent producer"),
        ("producer", "retries=0\nenable.idempotence=true", "retries=0: must be at least 1"),
        ("producer", "max.in.flight.requests.per.connection=6", "must be at most 5 for an idempotent producer"),
        ("producer", "transactional.id=a", None),
        ("producer", "transactional.id=a\nacks=0", "needs enable.idempotence, which is off"),
        ("producer", "request.timeout.ms=130000", None),
        ("producer", "delivery.timeout.ms=30000", "must be at least linger.ms + request.timeout.ms (30005)"),
        ("consumer", "heartbeat.interval.ms=45000", "must be less than session.timeout.ms (45000)"),
        ("consumer", "group.protocol=consumer", None),
        ("consumer", "group.protocol=consumer\nsession.timeout.ms=9000", "cannot be set with group.protocol=consumer"),
    ],
)
def test_clients_are_refused_as_kafka_refuses_them(scope, text, words):
    said = ""
    try:
        read_client_file(parse_properties(text, "f"), scope, "4.0")
    except PropertyError as error:
        said = str(error)
    assert (said == "") == (words is None)
    assert (words or "") in said


def test_no_secret_of_a_file_is_shown_or_stored(files, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    (path,) = files(
        a=node(
            4,
            "broker",
            "ssl.keystore.password=hunter2\nssl.keystore.pasword=hunter2\n"
            "listener.name.plaintext.plain.sasl.jaas.config=hunter2\nmy.key=hunter2",
        )
    )
    say = in_process(monkeypatch, capsys)
    (tmp_path / "no-faults.json").write_text("[]")
    code, out, err = say(
        "run",
        "--duration",
        "1s",
        "--clients",
        "1",
        "--server-properties",
        path,
        "--json",
        "--schedule",
        "no-faults.json",
    )
    assert (code, "ssl.keystore.pasword" in out, "did you mean ssl.keystore.password?" in err) == (0, True, True)
    path.write_text(path.read_text() + "\nnum.partitions=none")
    code, _, refusal = say("run", "--server-properties", path)
    assert code == 254
    stored = "".join(file.read_text() for file in (tmp_path / "store").rglob("*") if file.is_file())
    assert len(stored) > 1000
    assert "hunter2" not in out + err + refusal + stored


def test_clients_files_are_read_and_checked(files, capsys):
    producer, consumer = files(p="bootstrap.servers=a:1\nacks=1\nlinger.ms=5\nrety.backoff.ms=4", c="group.id=a")
    asked = spec_of("--producer-properties", producer, "--consumer-properties", consumer)
    assert asked.spec.producer_properties["acks"] == "1"
    assert {"linger.ms", "group.id"} <= set(asked.not_modelled)
    assert "rety.backoff.ms: Kafka ignores this name; did you mean retry.backoff.ms?" in capsys.readouterr().err
    assert asked.may_decide == {}
    producer.write_text("bootstrap.servers=a:1")
    silent = spec_of("--producer-properties", producer).spec
    assert "Kafka's defaults: acks=all" in cluster_under_test(silent).lines()
    consumer.write_text("enable.auto.commit=true\nisolation.level=read_uncommitted")
    producer.write_text("transactional.id=a")
    asked = spec_of("--producer-properties", producer, "--consumer-properties", consumer)
    assert (asked.may_decide, asked.spec.consumer_properties["enable.auto.commit"]) == ({}, "true")
    producer.write_text("acks=2\nenable.idempotence=maybe")
    with pytest.raises(PropertyError) as caught:
        spec_of("--producer-properties", producer)
    assert len(str(caught.value).splitlines()) == 2
