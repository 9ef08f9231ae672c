"""Retention is compared with the volumes and with each topic's purpose."""

import json
import subprocess
from pathlib import Path

import pytest
from advising.advice_clusters import written
from real_servers.answering_broker import answering_broker

from fencepost.harness.options.cluster_files.described.volumes import GIB, quantity_bytes
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files
from fencepost.harness.options.cluster_files.reports.live import read_running_cluster
from fencepost.harness.tools.advice.retention.findings import Harm
from fencepost.harness.tools.advice.retention.forecast import RetentionOptions, forecast_of
from fencepost.histories.errors import InputError

STRIMZI = "---\napiVersion: kafka.strimzi.io/v1\nkind: {}\nmetadata: {{name: {}}}\nspec: {{{}}}\n"
FOR_EVER, COMPACT = "retention.ms: -1", "cleanup.policy: compact"
OPTIONS = ("--cluster-file", "kafka.yaml", "--assume", "separate-machines")


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def cluster(brokers=3, storage="type: persistent-claim, size: 10Gi", config=""):
    safe = "auto.create.topics.enable: false, default.replication.factor: 3, min.insync.replicas: 2"
    pool = f"replicas: {brokers}, roles: [broker, controller], storage: {{{storage}}}"
    kafka = f"kafka: {{config: {{{safe}, {config}}}}}"
    return STRIMZI.format("Kafka", "a", kafka) + STRIMZI.format("KafkaNodePool", "b", pool)


def topic(name="orders", config="", partitions=1, replicas=3):
    return STRIMZI.format("KafkaTopic", name, f"partitions: {partitions}, replicas: {replicas}, config: {{{config}}}")


def sized(gib, partitions, more=FOR_EVER, replicas=3):
    return topic("orders", f"retention.bytes: {gib * GIB}, {more}", partitions, replicas)


def forecast(text, *others, **options):
    description = read_cluster_files([written(Path("kafka.yaml"), text), *others])
    return forecast_of(description, RetentionOptions(has_new_topics=not description.topics, **options))


def harms(found):
    return [one.harm for one in found.findings if one.harm is not Harm.WARNING]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (cluster() + sized(1, 5), []),
        (cluster() + sized(1, 6), [Harm.FILLS]),
        (cluster(5) + sized(1, 6), []),
        (cluster(5) + sized(12, 1), [Harm.FILLS]),
        (cluster() + sized(12, 1, replicas=1), []),
        (cluster() + sized(5, 12, ""), [Harm.MAY_FILL]),
        (cluster() + sized(5, 12, COMPACT), []),
        (cluster() + sized(50, 1, "remote.storage.enable: true, local.retention.bytes: 1000"), []),
        (cluster(storage="volumes: [{size: 8Gi}, {size: 8Gi}]") + sized(5, 2), []),
        (cluster(storage="volumes: [{size: 8Gi}, {size: 8Gi}]") + sized(9, 1), [Harm.FILLS]),
        (cluster(storage="size: $SIZE") + topic(), [Harm.MAY_FILL]),
        (cluster(storage="") + sized(50, 12), []),
        (cluster() + topic(config=FOR_EVER), [Harm.MAY_FILL]),
        (cluster(config=f"log.retention.bytes: {GIB}, num.partitions: 9"), [Harm.MAY_FILL]),
        (cluster(config="log.cleaner.enable: false"), [Harm.MAY_FILL]),
        (cluster() + topic(config="log.retention.hours: 1"), [Harm.UNFIT]),
        (cluster(), []),
    ],
    ids=lambda _: "",
)
def test_the_limits_are_compared_with_the_volumes(text, expected):
    assert harms(forecast(text)) == expected


@pytest.mark.parametrize(
    ("text", "words"),
    [
        # Two replicas leave 8 GiB beside their open segments, for 724 s and the 300 s until the next check.
        (cluster() + topic(config="retention.ms: 724000", partitions=2), "8 MiB/s of writes to orders"),
        (cluster() + topic(config=f"{COMPACT}, retention.ms: 5"), "no retention applies to orders"),
        (cluster(config="log.retention.bytes: 99") + topic(config=FOR_EVER), "although time does not"),
        (cluster(config="log.retention.ms: 5, log.retention.hours: 9"), "overrides log.retention.hours=9"),
    ],
    ids=lambda _: "",
)
def test_warnings(text, words):
    assert any(words in one.text for one in forecast(text).having(Harm.WARNING))
    assert not forecast(cluster() + sized(1, 1)).findings


def test_a_state_topic_that_is_not_described_does_not_pass():
    found = forecast(cluster() + STRIMZI.format("KafkaConnect", "c", "offsetStorageTopic: places"))
    assert any("places must last" in risk.text for risk in found.having(Harm.MAY_DELETE))
    assert found.own_rows()["expired-records"].verdict == "unknown"


SET = """\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: bus}
spec:
  volumeClaimTemplates: [{metadata: {name: a}, spec: {resources: {requests: {storage: 7Gi}}}}]
  template:
    spec:
      containers: [{image: confluentinc/cp-kafka, volumeMounts: [{name: a, mountPath: /var/lib/kafka/data}]}]
"""
MSK = 'resource "aws_msk_cluster" "a" {\nkafka_version = "3.9.x"\nnumber_of_broker_nodes = 3\n%s\n}\n'
EBS = "broker_node_group_info {\nstorage_info {\nebs_storage_info {\nvolume_size = 7\n}\n}\n}"
SCALING = 'resource "aws_appautoscaling_target" "a" {\nscalable_dimension = "kafka:broker-storage"\nmax_capacity = 9\n}'
MODULE = MSK.replace('resource "aws_msk_cluster" "a" {', 'module "a" {\nsource = "msk-kafka-cluster"')


@pytest.mark.parametrize(
    ("text", "gib"),
    [
        (SET, 7),
        (MSK % EBS, 7),
        (MSK % EBS + SCALING, 9),
        (MODULE % "broker_node_storage_info = { ebs_storage_info = { volume_size = 7 } }", 250),
        (MODULE % "broker_node_storage_info = { ebs_storage_info = { volume_size = 700 } }", 700),
        ("kraft: {enabled: true}\n", 8),
        ("kraft: {enabled: true}\ncontroller: {persistence: {size: 7Gi}}\n", 7),
        ("cp-kafka: {persistence: {size: 7Gi, disksPerBroker: 2}}\n", 14),
        ("apiVersion: platform.confluent.io/v1\nkind: Kafka\nspec: {replicas: 3, dataVolumeCapacity: 7Gi}\n", 7),
    ],
    ids=lambda _: "",
)
def test_each_form_gives_its_volumes(text, gib):
    assert [sum(one.sizes_bytes) for one in forecast(text).volumes] == [gib * GIB]


def test_without_a_limit_or_a_size_it_says_what_writes_take():
    assert "fills 591 GiB" in forecast(cluster(storage="")).demand
    assert "new keys in orders fills a disk in 2 hours" in forecast(cluster() + topic(config=COMPACT)).demand


def test_quantities():
    assert list(map(quantity_bytes, ("1.5Ki", "2G", "1 GiB", "1e3", "0", "x"))) == [1536, 2e9, GIB, 1000, None, None]
    with pytest.raises(InputError, match="must be a whole number without a unit"):
        forecast(cluster() + topic(config="retention.ms: 7d"))


def test_a_running_cluster_gives_its_volumes_and_retention():
    settings = {"min.insync.replicas": "2", "retention.ms": "-1", "retention.bytes": str(5 * GIB)}
    with answering_broker() as broker:
        broker.topics = {"orders": (settings, [([1, 2], [1, 2])] * 2)}
        found = forecast_of(read_running_cluster([broker.address], {}), RetentionOptions())
    assert (harms(found), "90% full" in found.findings[1].text) == ([Harm.FILLS, Harm.MAY_FILL], True)


@pytest.mark.parametrize(
    ("name", "right", "wrong", "harm"),
    [
        ("connect-cluster-offsets", COMPACT, "", Harm.DELETES),
        ("my_connect_statuses", COMPACT, FOR_EVER, Harm.UNFIT),
        ("_schemas", COMPACT, "cleanup.policy: 'compact,delete'", Harm.DELETES),
        ("shop-counts-changelog", "cleanup.policy: 'compact,delete'", "", Harm.DELETES),
        ("shop-counts-repartition", FOR_EVER, "", Harm.DELETES),
        ("schemahistory.shop", f"retention.ms: {2**63 - 1}", COMPACT, Harm.UNFIT),
        ("kafkasql-journal", COMPACT, f"{FOR_EVER}, retention.bytes: 9", Harm.DELETES),
        ("__consumer_offsets", "", "cleanup.policy: delete", Harm.DELETES),
    ],
)
def test_a_store_is_compared_with_its_purpose(name, right, wrong, harm):
    assert harms(forecast(cluster() + topic(name, right))) == []
    found = forecast(cluster() + topic(name, wrong))
    assert (harms(found), bool(found.findings[0].source)) == ([harm], True)
    assert harm not in harms(forecast(cluster() + topic(name, wrong), not_stores=[name]))


@pytest.mark.parametrize(
    "other",
    [
        "config.storage.topic=orders\nkey.converter=a\n",
        '{"config": {"schema.history.internal.kafka.topic": "orders"}}',
        STRIMZI.format("KafkaConnect", "c", "configStorageTopic: orders"),
        STRIMZI.format("Pod", "c", "env: [{name: SCHEMA_REGISTRY_KAFKASTORE_TOPIC, value: orders}]"),
    ],
)
def test_another_programs_file_names_its_store(other):
    assert harms(forecast(cluster() + topic(partitions=2), written(Path("other"), other))) == [Harm.DELETES, Harm.UNFIT]


@pytest.mark.parametrize(("factor", "code"), [(1, 1), (3, 0)])
def test_the_topics_that_connect_will_create_are_assessed(advise_files, factor, code):
    config = f"offsetStorageTopic: a, config: {{offset.storage.replication.factor: {factor}}}"
    written(Path("kafka.yaml"), cluster() + STRIMZI.format("KafkaConnect", "c", config))
    assert advise_files("disk", *OPTIONS, "--must-survive", "disk")[0] == code


def test_disks_that_fill_together_pass_no_gate(advise_files):
    written(Path("kafka.yaml"), cluster() + sized(5, 12))
    code, printed, _ = advise_files("full-disk", *OPTIONS, "--must-stay-writable", "full-disk")
    assert (code, "keeps 60 GiB" in " ".join(printed.split())) == (1, True)
    assert advise_files("full-disk", *OPTIONS, "--must-survive", "full-disk")[0] == 2
    assert advise_files("full-disk", *OPTIONS, "--must-survive", "full-disk", "--volume-size", "1Ti")[0] == 0


def test_more_replicas_may_not_fit():
    found = forecast(cluster() + sized(1, 6, replicas=1))
    assert [len(found.with_limits({"orders": replicas}, 3).findings) for replicas in (2, 3)] == [0, 1]


@pytest.mark.parametrize(
    ("config", "partitions", "names"),
    [
        ({"retention.bytes": 20 * GIB}, 1, ["retention.bytes"]),
        ({"retention.bytes": 5 * GIB}, 12, ["retention.bytes", "segment.bytes"]),
        ({"retention.bytes": 2**20}, 12, ["segment.bytes"]),
        ({"retention.ms": -1}, 1, ["retention.bytes"]),
        ({}, 11, ["retention.bytes", "segment.bytes"]),
        ({}, 9000, []),
    ],
)
def test_the_proposed_limits_fit_with_the_proposed_replicas(config, partitions, names):
    def with_topic(settings, replicas):
        return forecast(cluster() + topic("orders", json.dumps(settings)[1:-1], partitions, replicas))

    [finding] = [own for own in with_topic(config, 1).with_limits({"orders": 3}, 3).findings if own.shortage]
    assert [name for name, value in finding.settings if f"{name}={value}" in finding.text] == names
    assert harms(with_topic(config | dict(finding.settings), 3)) == ([] if names else [Harm.MAY_FILL])


def test_open_segments_count_without_a_limit_of_size():
    assert [harms(forecast(cluster() + topic(partitions=number))) for number in (10, 11)] == [[], [Harm.MAY_FILL]]


@pytest.mark.parametrize(
    ("gib", "topics", "more", "code"),
    [(39, "", [], 2), (40, "", [], 0), (39, topic(), [], 0), (39, "", ["--assume=partitions-fit"], 0)],
    ids=range(4),
)
def test_unknown_partitions_are_open_if_few_fill_the_disk(advise_files, gib, topics, more, code):
    text = cluster(storage=f"type: persistent-claim, size: {gib}Gi", config=f"log.retention.bytes: {GIB}")
    written(Path("kafka.yaml"), text + topics)
    found, printed, _ = advise_files("full-disk", *OPTIONS, "--must-survive=full-disk", *more)
    assert (found, "1. Not known: how many partitions" in printed) == (code, code == 2)


def test_the_answer_begins_with_what_has_no_effect_and_with_the_cause_of_its_headline(advise_files):
    text = cluster(storage="type: ephemeral, sizeLimit: 10Gi", config="broker.rack: a")
    written(Path("kafka.yaml"), text + sized(1, 6, replicas=1))
    printed = " ".join(advise_files("disk", *OPTIONS, "--verbose", changes=True)[1].split())
    parts = ("1. kafka.yaml line 5: this line has no effect", "2. Use 3 replicas", "3. Use persistent storage")
    places = [printed.index(part) for part in (*parts, "first set segment.bytes=", "no setting gives")]
    assert (places, "or to __consumer_offsets" in printed) == (sorted(places), False)


def test_a_permanent_topic_fails_the_gates_until_it_is_patched(advise_files):
    written(Path("kafka.yaml"), cluster() + topic("ledger") + topic(config="retention.ms: 7200000"))
    options = (*OPTIONS, "--must-survive", "disk", "--permanent", "led*")
    code, printed, _ = advise_files("disk", *options, "--json")
    assert (code, json.loads(printed)["risk"]) == (1, "retention")
    subprocess.run(["git", "apply"], input=advise_files("disk", *options, "--patch")[1].encode(), check=True)
    code, printed, _ = advise_files("disk", *options)
    assert (code, "after 2 hours (orders), and its offsets after 7 days" in " ".join(printed.split())) == (0, True)


def test_a_misspelt_permanent_topic_does_not_pass():
    text = cluster(config="log.retention.hours: -1") + sized(1, 1)
    assert forecast(text, permanent=["ordres"]).own_rows()["expired-records"].verdict == "unknown"
