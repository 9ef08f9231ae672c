"""Small files of each form that describes a cluster, and a short way to say what was read of one."""

from collections.abc import Callable
from pathlib import Path

import pytest
from suite.command_line import spec_of

from fencepost.harness.options.planning import RunOptions
from fencepost.harness.tools.advice.cluster.deployment import deployment_of
from fencepost.histories.errors import InputError

SECRET = "hunter2"

COMPOSE = f"""\
x-common: &common
  KAFKA_PROCESS_ROLES: broker,controller
  KAFKA_CONTROLLER_QUORUM_VOTERS: 1@a:9093,2@b:9093,3@c:9093
  KAFKA_DEFAULT_REPLICATION_FACTOR: 3
  KAFKA_MIN_INSYNC_REPLICAS: ${{MINIMUM:-2}}
  KAFKA_UNCLEAN_LEADER_ELECTION_ENABLE: false
  KAFKA_SSL_KEY_PASSWORD: {SECRET}
services:
  a: &node
    image: apache/kafka:3.9.1
    environment:
      <<: *common
      KAFKA_NODE_ID: 1
      KAFKA_BROKER_RACK: no
  b:
    <<: *node
    environment:
      KAFKA_NODE_ID: 2
      KAFKA_BROKER_RACK: 010
      <<: [*common]
  c:
    <<: *node
    environment:
      <<: *common
      KAFKA_NODE_ID: 3
      KAFKA_BROKER_RACK: 1:30
  setup:
    <<: *node
    command: kafka-topics.sh --create --topic audit --replication-factor 2 --config min.insync.replicas=1
  ui:
    image: provectuslabs/kafka-ui
    environment: [KAFKA_CLUSTERS_0_NAME=local, "KAFKA_ZOOKEEPER_CONNECT=z:2181", KAFKA_BROKER_ID=9]
  rest:
    image: confluentinc/cp-kafka-rest:7.6.0
    environment:
      KAFKA_REST_LISTENERS: http://0.0.0.0:8082
"""

STRIMZI = f"""\
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: shop
spec:
  kafka:
    version: 3.10.0
    rack:
      topologyKey: topology.kubernetes.io/zone
    config:
      default.replication.factor: 3
      min.insync.replicas: 2
      unclean.leader.election.enable: no
      ssl.key.password: {SECRET}
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: quorum
  labels:
    strimzi.io/cluster: shop
spec:
  replicas: 5
  roles: [controller]
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaNodePool
metadata:
  name: data
spec:
  replicas: 4
  roles:
    - broker
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: audit-log
spec:
  topicName: audit_log
  partitions: 12
  replicas: 2
  config:
    min.insync.replicas: 1
    retention.ms: 1000
"""

HELM = f"""\
image:
  tag: 3.8.0-debian-12-r5
controller:
  replicaCount: 3
  controllerOnly: true
broker:
  replicaCount: 4
  extraConfig: |
    min.insync.replicas=2
extraConfig: |
  default.replication.factor=3
  min.insync.replicas=1
sasl:
  client:
    passwords: {SECRET}
"""

STATEFUL_SET = f"""\
apiVersion: v1
kind: ConfigMap
metadata:
  name: shared
data:
  KAFKA_MIN_INSYNC_REPLICAS: 2
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bus
spec:
  replicas: 3
  template:
    spec:
      containers:
        - name: exporter
          image: example/kafka-exporter
        - name: kafka
          image: apache/kafka:4.1.0
          command:
            - sh
            - -c
            - |
              export KAFKA_NODE_ID=${{HOSTNAME##*-}}
              export KAFKA_DEFAULT_REPLICATION_FACTOR=$COPIES  # not KAFKA_MIN_INSYNC_REPLICAS=1
              exec /etc/kafka/docker/run
          envFrom:
            - configMapRef: {{name: shared}}
          env:
            - name: COPIES
              value: 3
            - name: KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR
              value: $(COPIES)
            - {{name: KAFKA_PROCESS_ROLES, value: "broker,controller"}}
            - {{name: KAFKA_CONTROLLER_QUORUM_VOTERS, value: "0@bus-0:9093,1@bus-1:9093,2@bus-2:9093"}}
            - {{name: KAFKA_LOG_DIRS, value: /data/logs}}
            - {{name: KAFKA_SSL_KEY_PASSWORD, value: {SECRET}}}
          volumeMounts:
            - {{name: data, mountPath: /data}}
  volumeClaimTemplates:
    - metadata: {{name: data}}
"""

CONFLUENT_OPERATOR = f"""\
apiVersion: platform.confluent.io/v1beta1
kind: KRaftController
metadata:
  name: quorum
spec:
  replicas: 5
  configOverrides:
    server:
      - min.insync.replicas=2
---
apiVersion: platform.confluent.io/v1beta1
kind: Kafka
metadata:
  name: bus
spec:
  replicas: 4
  image:
    application: confluentinc/cp-server:8.1.0
  rackAssignment:
    availabilityZoneCount: 2
  configOverrides:
    server:
      - offsets.topic.replication.factor=4
      - ssl.key.password={SECRET}
  dependencies:
    kRaftController:
      clusterRef: {{name: quorum}}
---
apiVersion: platform.confluent.io/v1beta1
kind: KafkaTopic
metadata:
  name: audit
spec:
  replicas: 2
  partitionCount: 6
  configs:
    min.insync.replicas: 1
"""

CONFLUENT_HELM = f"""\
cp-zookeeper:
  servers: 5
  image: confluentinc/cp-zookeeper
cp-kafka:
  brokers: 4
  image: confluentinc/cp-server
  imageTag: 7.4.1
  configurationOverrides:
    default.replication.factor: 3
    ssl.key.password: {SECRET}
  customEnv:
    KAFKA_MIN_INSYNC_REPLICAS: 2
"""

TERRAFORM = f"""\
variable "zones" {{
  default = 3
}}
locals {{
  minimum = var.zones > 2 ? var.zones - 1 : 1
}}
resource "aws_subnet" "private" {{
  count = var.zones
}}
resource "aws_msk_configuration" "bus" {{
  server_properties = <<-END
    min.insync.replicas = ${{local.minimum}}
    offsets.topic.replication.factor = 4
    ssl.key.password = {SECRET}
  END
}}
resource "aws_msk_cluster" "bus" {{
  kafka_version          = "3.9.x.kraft"
  number_of_broker_nodes = 6
  broker_node_group_info {{
    instance_type  = "kafka.m5.large"
    client_subnets = aws_subnet.private[*].id
  }}
  configuration_info {{
    arn = aws_msk_configuration.bus.arn
  }}
}}
"""

TOPICS = """\
Topic: bills\tTopicId: 0123456789abcdefghijkl\tPartitionCount: 2\tReplicationFactor: 3\t\
Configs: cleanup.policy=compact,delete,min.insync.replicas=2
\tTopic: bills\tPartition: 0\tLeader: 4\tReplicas: 4,5,6\tIsr: 4,5,6\tElr: \tLastKnownElr: N/A
\tTopic: bills\tPartition: 1\tLeader: 5\tReplicas: 5,6,7\tIsr: 5,6\tElr: \tLastKnownElr: N/A
Topic:views\tPartitionCount:1\tReplicationFactor:2\tConfigs:
\tTopic: views\tPartition: 0\tLeader: 7\tReplicas: 7,4\tIsr: 7,4
"""

CONFIGS = f"""\
All configs for broker 4 are:
  broker.id=4 sensitive=false synonyms={{STATIC_BROKER_CONFIG:broker.id=4, DEFAULT_CONFIG:broker.id=-1}}
  node.id=-1 sensitive=false synonyms={{DEFAULT_CONFIG:node.id=-1}}
  process.roles= sensitive=false synonyms={{DEFAULT_CONFIG:process.roles=}}
  zookeeper.connect=x:1,y:1,z:1/k sensitive=false synonyms={{STATIC_BROKER_CONFIG:zookeeper.connect=x:1,y:1,z:1/k}}
  listeners=OUT://:1 sensitive=false synonyms={{STATIC_BROKER_CONFIG:listeners=OUT://:1}}
  ssl.key.password={SECRET} sensitive=true synonyms={{}}
  log.flush.interval.ms=null sensitive=false synonyms={{}}
  replica.lag.time.max.ms=10000 sensitive=false synonyms={{DEFAULT_CONFIG:replica.lag.time.max.ms=10000}}
  num.partitions=1 sensitive=false synonyms={{DEFAULT_CONFIG:num.partitions=1}}
  default.replication.factor=3 sensitive=false synonyms={{STATIC_BROKER_CONFIG:default.replication.factor=3}}
  min.insync.replicas=2 sensitive=false synonyms={{DYNAMIC_DEFAULT_BROKER_CONFIG:min.insync.replicas=2}}
"""


def writer(folder: Path) -> Callable[..., Path]:
    """Return a function that saves a text in the folder, under a name that does not reveal its form."""

    def write(text: str, name: str = "file") -> Path:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
        return folder / name

    return write


def read(*paths: Path) -> RunOptions:
    """Return the options that `advise` reads from these files."""
    return spec_of(*(word for path in paths for word in ("--cluster-file", path)), each_topic=True)


def summary(asked: RunOptions) -> tuple[str, str]:
    """(the nodes, replicas/minimum/replicas of the offsets topic); `-` for what is left to Kafka's default."""
    names = ("default.replication.factor", "min.insync.replicas", "offsets.topic.replication.factor")
    return asked.spec.nodes, "/".join(asked.spec.properties.get(name, "-") for name in names)


def refusal(*arguments: object) -> str:
    """The one line with which these options are refused."""
    with pytest.raises(InputError) as caught:
        spec_of(*arguments)
    assert "\n" not in str(caught.value)
    assert SECRET not in str(caught.value)
    return str(caught.value)


def has_note(asked: RunOptions, words: str) -> bool:
    """Whether some note has these words."""
    return any(words in note for note in asked.notes)


def open_input(asked):
    """The findings and remedies of the open facts `all-input-read` and `right-guesses`."""
    facts = deployment_of(asked.configuration.description, asked.spec).facts
    return "\n".join(
        f"{fact.words}; {fact.remedy}"
        for fact in facts
        if fact.name in ("all-input-read", "right-guesses") and not fact.holds
    )
