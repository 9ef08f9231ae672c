"""Each part of the input is applied, has no bearing on Kafka, or leaves a fact open."""

import pytest
from advising.cluster_forms import COMPOSE, HELM, STATEFUL_SET, STRIMZI, TERRAFORM, writer

from fencepost.harness.options.cluster_files.described.facts import FactName
from fencepost.harness.options.cluster_files.described.machines import machine_facts
from fencepost.harness.options.cluster_files.reading.combined import read_cluster_files
from fencepost.histories.errors import InputError

TOPIC = "apiVersion: kafka.strimzi.io/v1\nkind: KafkaTopic\nmetadata: {name: late}\nspec: {replicas: 1}\n"
CREATE = "kafka-topics --create --topic late --replication-factor 1"
JOB = (
    "apiVersion: batch/v1\nkind: Job\nmetadata: {name: a}\nspec: {template: {spec: {containers: [{command: [%s]}]}}}\n"
)
LISTED = "resources: [main.yaml]\n"
NODE = "services:\n  k:\n    image: apache/kafka:4.0.0\n    volumes: ['./k:/var/lib/kafka']\n"


@pytest.fixture
def folder(tmp_path):
    def read(files):
        for name, text in files.items():
            writer(tmp_path)(text, name)
        return read_cluster_files([tmp_path])

    return read


def unread(description):
    return [fact.words for fact in description.facts if fact.name is FactName.ALL_READ]


@pytest.mark.parametrize(
    "files",
    [
        {"main.yaml": STRIMZI, "topics/late.yaml": TOPIC},
        {"nodes/main.yaml": STRIMZI, "topics/late.yaml": TOPIC},
        {"a.properties": "broker.id=1\nzookeeper.connect=a:1\n", "topics/late.yaml": TOPIC},
        {"main.yaml": STATEFUL_SET, "jobs/late.yaml": JOB % CREATE},
        {"compose.yaml": NODE + "  init: {image: a, command: /s/a.sh, volumes: ['./bin:/s']}\n", "bin/a.sh": CREATE},
    ],
)
def test_topics_are_read_at_any_depth(folder, tmp_path, files):
    (tmp_path / "loop").symlink_to(tmp_path)
    description = folder(files)
    assert ([one.replicas for one in description.topics if one.name == "late"], unread(description)) == ([1], [])


@pytest.mark.parametrize(
    ("name", "text", "matters"),
    [
        ("README.md", CREATE, False),
        ("bin/list.sh", f"# {CREATE}\nkafka-topics --list", False),
        ("other/broken.yaml", "a:\n  b: 1\n c: 2\n", False),
        ("job.yaml", JOB % "backup", False),
        ("copy/main.yaml", STRIMZI, False),
        ("kustomization.yaml", LISTED + "namespace: shop\n", False),
        ("kustomization.yaml", LISTED + "patches: [{target: {kind: Ingress}, patch: x}]\n", False),
        ("web/kustomization.yaml", "namePrefix: a\nresources: [web.yaml]\n", False),
        ("worker.properties", "offset.storage.topic=a\noffset.storage.replication.factor=-1\n", False),
        ("worker.properties", "key.converter=a\noffset.flush.interval.ms=1\n", False),
        ("kustomization.yaml", f"```\n{LISTED}", True),
        ("bin/topics.sh", CREATE, True),
        ("Makefile", f"topics:\n\t{CREATE}", True),
        ("topics.yaml", "topics:\n  - {name: late, partitions: 3, copies: 1}\n", True),
        ("late.yaml.j2", TOPIC, True),
        ("job.yaml", JOB % CREATE, True),
        ("main.yaml", f"{STRIMZI}---\n{JOB % CREATE}", True),
        ("main.yaml", f"{STRIMZI}---\n{TOPIC.replace('apiVersion', 'version')}", True),
        ("prod/main.yaml", STRIMZI.replace("replicas: 4", "replicas: 1"), True),
        ("prod/pool.yaml", STRIMZI.split("---\n")[2].replace("4", "1"), True),
        ("twice.yaml", TOPIC.replace("late", "audit_log"), True),
        ("late.yaml", TOPIC.replace("late}", "late, annotations: {strimzi.io/managed: 'false'}}"), True),
        ("kustomization.yaml", LISTED + "patches: [{target: {kind: KafkaNodePool}, patch: x}]\n", True),
        ("kustomization.yaml", LISTED + "nextYearsDirective: [a]\n", True),
        ("kustomization.yaml", "resources: [main.yaml, ../topics]\n", True),
        ("kustomization.yaml", "resources: []\n", True),
    ],
    ids=lambda value: str(value)[:20],
)
def test_another_file_leaves_the_fact_open_only_if_it_can_matter(folder, name, text, matters):
    description = folder({"main.yaml": STRIMZI, name: text})
    assert (bool(unread(description)), len(description.nodes)) == (matters, 9)


@pytest.mark.parametrize(
    ("base", "other"),
    [
        ({"values.yaml": HELM}, {"prod.yaml": "persistence:\n  enabled: false\n"}),
        ({"values.yaml": HELM}, {"values-dev.yaml": HELM}),
        ({"values.yaml": HELM}, {"values.yaml": HELM + "extraEnvVarsCM: ours\n"}),
        ({"compose.yaml": NODE}, {"compose.prod.yaml": NODE}),
        ({"compose.yaml": NODE}, {"ci/fast.yaml": "services:\n  k:\n    tmpfs: /var/lib/kafka\n"}),
        ({"main.tf": TERRAFORM}, {"prod.tfvars": "brokers = 2\n"}),
        ({"main.tf": TERRAFORM}, {"topics.tf": 'module "a" {\n  source = "a"\n  replication_factor = 1\n}\n'}),
        ({"main.yaml": STATEFUL_SET}, {"a.yaml": JOB % "kafka-configs --alter --add-config min.insync.replicas=1"}),
    ],
)
def test_each_form_accounts_for_what_it_does_not_apply(folder, base, other):
    assert not unread(folder(base))
    assert unread(folder(other))


def test_the_override_file_is_applied_last_and_rival_folders_are_refused(folder):
    with pytest.raises(InputError, match="each describe a cluster"):
        folder({"dev/compose.yaml": COMPOSE, "prod/compose.yaml": COMPOSE})
    assert folder({"compose.yaml": NODE, "compose.override.yaml": NODE.replace("4.0", "4.1")}).release == "4.1.0"


@pytest.mark.parametrize(("image", "lasts"), [("kafka", False), ("kafka-native", True)])
def test_only_the_image_for_the_jvm_has_its_own_volume(folder, image, lasts):
    text = NODE.replace("kafka:4", f"{image}:4") + "    environment: {KAFKA_LOG_DIRS: /var/lib/kafka/data}\n"
    assert folder({"compose.yaml": text}).is_ephemeral is not lasts


def apart_by(label):
    term = f"{{topologyKey: kubernetes.io/hostname, labelSelector: {{matchLabels: {{{label}}}}}}}"
    return f"affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{term}]}}}}"


def are_apart(description):
    return all(one.holds for one in machine_facts(description.sites, lambda _: None) if one.name is FactName.MACHINES)


@pytest.mark.parametrize(
    ("label", "api", "template", "apart"),
    [
        ("of: pool", "v1", "", True),
        ("only: cluster", "v1", "", False),
        ("app.kubernetes.io/component: bus", "v1", "", False),
        ("of: pool", "v1", "{podSet: {}}", True),
        ("of: pool", "v1beta2", "{podSet: {}}", False),
        ("of: pool", "v1", "{pod: {}}", False),
    ],
)
def test_strimzis_labels_and_templates(folder, label, api, template, apart):
    text = f"""
apiVersion: kafka.strimzi.io/{api}
kind: Kafka
metadata: {{name: a, labels: {{only: cluster}}}}
spec: {{kafka: {{template: {{pod: {{{apart_by(label)}}}}}}}}}
---
apiVersion: kafka.strimzi.io/{api}
kind: KafkaNodePool
metadata: {{name: b, labels: {{of: pool, app.kubernetes.io/component: bus}}}}
spec: {{replicas: 3, roles: [broker, controller], template: {template or "null"}}}
"""
    assert are_apart(folder({"main.yaml": text})) is apart


@pytest.mark.parametrize(
    ("label", "apart"),
    [("name: bus", True), ("name: kafka", False), ("instance: prod", False), ("instance: '{{ .Release.Name }}'", True)],
)
def test_bitnamis_labels(folder, label, apart):
    text = f"nameOverride: bus\nkraft: {{enabled: true}}\ncontroller:\n  {apart_by(f'app.kubernetes.io/{label}')}\n"
    assert are_apart(folder({"values.yaml": text})) is apart
