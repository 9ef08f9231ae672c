"""Kafka in StatefulSets: variables, ConfigMaps, start scripts and volumes."""

import pytest
from advising.cluster_forms import STATEFUL_SET, has_note, read, refusal, summary, writer

CONFIG_MAP, WORKLOAD = STATEFUL_SET.split("---\n")
CLAIMS = "  volumeClaimTemplates:\n    - metadata: {name: data}\n"
START = "exec /etc/kafka/docker/run"
WITH_A_FILE = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: files}
data:
  log4j.properties: log4j.rootLogger=INFO
  server.properties: |
    zookeeper.connect=zk:2181
    log.dirs=/data
    default.replication.factor=2
    broker.rack=${ZONE}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: bus}
spec:
  replicas: 4
  template:
    spec:
      containers:
        - image: example/broker
          command: [sh, -c]
          args: ["kafka-server-start.sh /conf/server.properties --override broker.id=${HOSTNAME##*-}
                  --override min.insync.replicas=2"]
          volumeMounts: [{name: files, mountPath: /conf}, {name: data, mountPath: /data}]
      volumes: [{name: files, configMap: {name: files}}, {name: data, persistentVolumeClaim: {claimName: a}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: zk}
spec:
  replicas: 5
  template: {spec: {containers: [{image: "zookeeper:3.8"}]}}
"""


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def test_variables_come_from_config_maps_references_and_the_script(write):
    asked = read(write(STATEFUL_SET))
    assert (summary(asked), asked.release, asked.notes) == (("3 combined nodes", "3/2/3"), "4.1.0", ())
    assert summary(read(write(CONFIG_MAP, "a"), write(WORKLOAD, "b"))) == summary(asked)


def test_the_settings_of_a_tool_are_not_the_brokers(write):
    tool = f"kafka-topics.sh --create --config min.insync.replicas=3; KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=2 {START}"
    assert summary(read(write(STATEFUL_SET.replace(START, tool))))[1] == "3/2/2"


def test_variables_count_if_the_script_applies_them_before_it_starts_kafka(write):
    start = "/etc/kafka/docker/configure; exec kafka-server-start.sh config/server.properties"
    assert summary(read(write(STATEFUL_SET.replace(START, start))))[1] == "3/2/3"


def test_topics_that_a_job_creates(write):
    job = """\
apiVersion: batch/v1
kind: Job
metadata: {name: topics}
spec:
  template:
    spec:
      containers:
        - image: apache/kafka:4.1.0
          env: [{name: COPIES, value: "1"}]
          command: [kafka-topics.sh, --create, --topic, orders, --replication-factor, $(COPIES)]
"""
    topics = read(write(STATEFUL_SET, "a"), write(job, "b")).topics
    assert [(topic.name, topic.replicas) for topic in topics] == [("orders", 1)]
    (topic,) = read(write(STATEFUL_SET, "a"), write(job.replace("$(COPIES)", '"$N"'), "b")).topics
    assert topic.unmodelled == ("kafka-topics --create",)


def test_a_mounted_file_overrides_and_zookeeper(write):
    asked = read(write(WITH_A_FILE))
    assert summary(asked) == ("5 ZooKeeper servers, 4 brokers", "2/2/-")
    assert (len(set(asked.spec.shape.racks)), asked.spec.sources["default.replication.factor"][-6:]) == (3, "line 9")
    assert has_note(asked, "the logs of zk are in the container")


def test_dedicated_controllers_keep_their_own_settings(write):
    brokers = STATEFUL_SET.replace("broker,controller", "broker")
    controllers = (
        WORKLOAD.replace("broker,controller", "controller")
        .replace("name: bus", "name: quorum")
        .replace("- configMapRef: {name: shared}", "[]")
    )
    assert summary(read(write(f"{brokers}---\n{controllers}"))) == ("3 controllers, 3 brokers", "3/-/3")
    assert has_note(read(write(brokers)), "their files are not given")


def test_only_the_listed_voters_vote(write):
    shape = read(write(STATEFUL_SET.replace("replicas: 3", "replicas: 5"))).spec.shape
    assert (shape.controllers, shape.brokers, shape.combined) == (3, 5, True)


@pytest.mark.parametrize(
    ("old", "new", "place"),
    [
        (CLAIMS, "      volumes: [{name: data, emptyDir: {}}]\n", "on emptyDir"),
        (CLAIMS, "      volumes: [{name: data}]\n", "on emptyDir"),
        (CLAIMS, "      volumes: [{name: data, hostPath: {path: /dev/shm/k}}]\n", "on tmpfs"),
        (CLAIMS, "      volumes: [{name: data, hostPath: {path: /srv/k}}]\n", None),
        (START, f"rm -rf /data/*; {START}", "deleted by the start command (/data/logs)"),
        (START, f"rm -f -R /tmp/a '/data/logs' && {START}", "deleted by the start command"),
        (START, f"rm -rf /data/logs/lost+found; chown 1 /data; rm -f /data/*; {START} # rm -rf /data", None),
        ("value: /data/logs", "value: /data2", "outside any volume (/data2)"),
        ("KAFKA_LOG_DIRS", "OTHER", "outside any volume (/tmp/kafka-logs)"),
    ],
)
def test_storage(write, old, new, place):
    asked = read(write(STATEFUL_SET.replace(old, new)))
    assert has_note(asked, place) if place else not asked.is_ephemeral


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("name: shared\n", "name: other\n", "the ConfigMap shared may hold settings"),
        ("value: $(COPIES)", "valueFrom: {secretKeyRef: {name: a, key: b}}", "topic.replication.factor is computed"),
        ("=$COPIES", "=$((COPIES - 1))", "default.replication.factor is computed"),
        (START, f"[ -f /a ] && KAFKA_DEFAULT_REPLICATION_FACTOR=1; {START}", "default.replication.factor is computed"),
        (START, f"set-it min.insync.replicas 1; {START}", "min.insync.replicas is computed"),
        (START, "exec kafka-server-start.sh config/server.properties", "its variables have no effect"),
        ("replicas: 3", "replicas: 2", "the quorum needs 3 controllers"),
        ("broker,controller", "controller", "only controllers"),
        (CLAIMS, f"{CLAIMS}---\n{WORKLOAD.replace('bus', 'tram')}", "give the manifests of one cluster"),
    ],
    ids=range(9),
)
def test_what_is_not_visible_is_refused(write, old, new, words):
    assert words in refusal("--cluster-file", write(STATEFUL_SET.replace(old, new)))


def test_two_clusters_are_told_apart_by_their_ip_addresses(write):
    first = WITH_A_FILE.rpartition("---\n")[0].replace("zk:", "10.0.0.1:")
    second = first.replace("10.0.0.1", "10.0.0.2").replace("bus", "tram").replace("files", "more")
    assert "give the manifests of one cluster" in refusal("--cluster-file", write(f"{first}---\n{second}"))
