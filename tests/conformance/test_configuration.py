"""Fencepost and Kafka must agree on the definitions of properties, and on which files are refused."""

from pathlib import Path

import pytest
from kafka_configs import RELEASES, answers, definitions
from suite.prerequisites import report_missing

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.effective import AS_CONFIGURED
from fencepost.model.configuration.known import RELEASE_OF_MODE, SCOPES, known_names, server_fields
from fencepost.model.configuration.known import definitions as known_definitions
from fencepost.model.configuration.node import read_as
from fencepost.model.configuration.properties_file import PropertyError, read_properties_file
from fencepost.model.configuration.releases import named_release

BASES = {
    "zk": "broker.id=4\nzookeeper.connect=a:1\n",
    "kraft": "process.roles=broker,controller\nnode.id=1\ncontroller.quorum.voters=1@a:9093\n"
    "controller.listener.names=CONTROLLER\nlisteners=plaintext://:9092,Controller://:9093\n",
}
_CONTROLLER = "process.roles=controller\nlisteners=CONTROLLER://0.0.0.0:9093"
#: Each is appended to a valid file. Kafka and Fencepost must both accept the result, or both refuse it.
LINES = (
    _CONTROLLER,
    f"{_CONTROLLER}\ninter.broker.listener.name=OTHER",
    f"{_CONTROLLER}\nsecurity.inter.broker.protocol=SASL_SSL\nsasl.enabled.mechanisms=PLAIN",
    "listeners=PLAINTEXT://a:9092,CONTROLLER://0.0.0.0:9093",
    "listeners=PLAINTEXT://a:9092,CONTROLLER://:9093\nadvertised.listeners=PLAINTEXT://a:9092,CONTROLLER://0.0.0.0:9093",
    "",
    "port=9092",
    "plug.in=1",
    "num.partitions=0",
    "num.partitions= 3 ",
    "num.partitions=1.5",
    "log.roll.ms=0",
    "log.retention.ms=0",
    "log.retention.hours=-5",
    "log.segment.bytes=100",
    "log.dirs=",
    "node.id=7",
    "broker.id=-2",
    "advertised.listeners=PLAINTEXT://0.0.0.0:9092",
    "advertised.listeners=OTHER://a:9092",
    "listeners=PLAINTEXT://:1",
    "listeners=PLAINTEXT://:1,SSL://:1",
    "listeners=nowhere",
    "inter.broker.listener.name=SSL",
    "security.inter.broker.protocol=SASL_SSL",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT",
    "listener.security.protocol.map=plaintext:SASL_PLAINTEXT,controller:PLAINTEXT",
    "controller.listener.names=controller",
    "control.plane.listener.name=PLAINTEXT",
    "early.start.listeners=SSL",
    "inter.broker.listener.name=",
    "controller.quorum.bootstrap.servers=a",
    "process.roles=broker",
    "process.roles=controller",
    "process.roles=broker,broker",
    "controller.quorum.voters=2@a:1",
    "replica.lag.time.max.ms=499",
    "replica.fetch.wait.max.ms=30001",
    "queued.max.request.bytes=5",
    "max.connections.per.ip=0",
    "connections.max.idle.ms=50",
    "log.cleaner.threads=128",
    "ssl.client.auth=maybe",
    "inter.broker.protocol.version=2.8",
    "inter.broker.protocol.version=9.9",
    "log.message.format.version=2.8-IV1",
    "group.max.session.timeout.ms=30000",
    "group.consumer.session.timeout.ms=1",
    "min.insync.replicas=9",
    "unclean.leader.election.enable=TRUE",
    "unclean.leader.election.enable=yes",
    "compression.type=LZ4",
    "controller.socket.timeout.ms=0",
    "replica.fetch.wait.max.ms=-1",
    "default.replication.factor=0",
    "num.partitions=${env:A}",
    "log.dirs=${env:A}",
    "config.providers=env\nnum.partitions=${file:a:b}",
    "log.cleaner.threads=0",
    "group.coordinator.rebalance.protocols=consumer",
    "offsets.topic.compression.codec=5",
    "offsets.topic.compression.codec=4",
    "max.connections.per.ip.overrides=a",
    "max.connections.per.ip.overrides=a:1,::1:2",
    "sasl.enabled.mechanisms=PLAIN",
    "control.plane.listener.name=SSL",
    "reserved.broker.max.id=3",
    "group.coordinator.append.linger.ms=-1",
    "num.replica.fetchers=0",
    "controller.quorum.auto.join.enable=true",
    "controller.quorum.auto.join.enable=maybe",
    "process.roles=broker\nnode.id=2\nlisteners=PLAINTEXT://:9092\ncontroller.quorum.auto.join.enable=true",
    "log.dirs=/a,/a",
    "log.dirs=/a,,/b",
    "log.dir=",
    "listeners=",
    "advertised.listeners=",
    "log.cleanup.policy=",
    "log.cleanup.policy=delete,delete",
    "cordoned.log.dirs=*",
    "log.dirs=/a,/b\ncordoned.log.dirs=/b",
    "log.dirs=/a\ncordoned.log.dirs=/b",
    "cordoned.log.dirs=*,/a",
    "group.consumer.assignment.interval.ms=20000",
    "group.consumer.assignment.interval.ms=0",
    "group.consumer.assignors=",
    "early.start.listeners=",
    "group.share.delivery.count.limit=3\ngroup.share.min.delivery.count.limit=4",
    "group.streams.num.warmup.replicas=21",
)


def real(version: str, files: list[Path] | None = None) -> list:
    """Return Kafka's definitions, or its verdicts on the files. Skips the test if Kafka is not available."""
    try:
        return definitions(version) if files is None else answers(version, files)
    except (InputError, RuntimeError) as error:
        report_missing("kafka", str(error))


def modelled_defaults(release: str) -> dict[str, str]:
    """Return the server properties that are in effect in the mode that follows this release, with their defaults."""
    mode = next((mode for mode, followed in RELEASE_OF_MODE.items() if followed == release), None)
    if mode is None:
        return {}
    config = config_of(RunSpec(seed=1, mode=mode, profile=AS_CONFIGURED))
    names = [name for name in server_fields() if config.kafka.has_consumer_protocol or "group.consumer." not in name]
    return {name: config.properties[name] for name in names}


@pytest.mark.conformance
@pytest.mark.parametrize("release", RELEASES)
def test_no_name_is_unknown_and_no_default_differs(release):
    modelled = modelled_defaults(release)
    for scope, name, kind, default, valid in real(RELEASES[release]):
        assert scope in SCOPES
        assert name in known_names(scope)
        known = known_definitions(scope, release)[name]
        assert (known.kind, known.default, known.valid) == (kind, default, valid)
        is_unused = (
            name.startswith(("group.share.", "share.")) and not named_release(release, "kraft", "").has_share_groups
        )
        if scope == "broker" and name in modelled and not is_unused:
            # Kafka may spell a version with -IV0. An empty default means that another property decides.
            assert default in ("", modelled[name], f"{modelled[name]}-IV0"), name


@pytest.mark.conformance
@pytest.mark.parametrize(("mode", "release"), [*((mode, RELEASE_OF_MODE[mode]) for mode in BASES), ("kraft", "4.4")])
def test_the_same_files_are_refused(mode, release, tmp_path):
    files = []
    for index, line in enumerate(LINES):
        files.append(tmp_path / f"{index}.properties")
        files[-1].write_text(f"{BASES[mode]}{line}\n")
    verdicts = real(RELEASES[release], files)
    different = []
    for line, file, answer in zip(LINES, files, verdicts, strict=True):
        try:
            read_as(read_properties_file(file), mode, release)
            refusal = ""
        except PropertyError as error:
            refusal = str(error)
        if (refusal == "") != (answer == "starts"):
            different.append(f"{line}: Kafka: {answer}; Fencepost: {refusal or 'starts'}")
    assert not different, "\n".join(different)
