"""Deployments whose files show every fact, and the ways to take one fact away.

A file marks each part that shows a fact as «FACT¦the part¦a way to spoil it¦another way».
"""

import re
from random import Random
from typing import NamedTuple

_PART = re.compile(r"«(.*?)»", re.DOTALL)
_HOST = "kubernetes.io/hostname"


class Variant(NamedTuple):
    """The files of a deployment, in which one part that showed the fact is deleted or obscured."""

    fact: str
    files: list[str]


def sound(files: list[str]) -> list[str]:
    """The files without their marks."""
    return [_PART.sub(lambda part: part[1].split("¦")[1], text) for text in files]


def spoiled(files: list[str]) -> list[Variant]:
    """Every way to spoil one part."""
    variants = []
    for place, text in enumerate(files):
        for part in _PART.finditer(text):
            fact, _, *ways = part[1].split("¦")
            for way in ways:
                changed = text[: part.start()] + way + text[part.end() :]
                variants.append(Variant(fact, sound([*files[:place], changed, *files[place + 1 :]])))
    return variants


def _placement(rng: Random, label: str, value: str) -> str:
    term = f"topologyKey: {_HOST}, labelSelector: " + rng.choice(
        (
            f"{{matchLabels: {{{label}: {value}}}}}",
            f"{{matchExpressions: [{{key: {label}, operator: In, values: [{value}]}}]}}",
        )
    )
    rule = rng.choice(
        (
            f"affinity: {{podAntiAffinity: {{requiredDuringSchedulingIgnoredDuringExecution: [{{{term}}}]}}}}",
            f"topologySpreadConstraints: [{{maxSkew: 1, whenUnsatisfiable: DoNotSchedule, {term}}}]",
        )
    )
    ways = (
        "",
        rule.replace("required", "preferred").replace("DoNotSchedule", "ScheduleAnyway"),
        rule.replace(value, "other"),
        rule.replace(_HOST, "$KEY"),
        f"nodeSelector: {{{_HOST}: big}}",
    )
    return f"«separate-machines¦{rule}¦{'¦'.join(ways)}»"


def _server_lines(count: int, indent: str = "") -> str:
    return f"\n{indent}".join(f"server.{one}=zk{one}:2888:3888" for one in range(count))


def properties(rng: Random) -> list[str]:
    servers = rng.choice((3, 5))
    brokers = [
        f"""broker.id={one}
zookeeper.connect={",".join(f"zk{number}:2181" for number in range(servers))}
listeners=PLAINTEXT://«separate-machines¦host{one}¦host{(one + 1) % 3}»:909{one}
«lasting-storage¦log.dirs=/srv/k¦¦log.dirs=/srv/k,/tmp/k¦log.dir=/dev/shm/k¦log.dirs={{{{ folder }}}}»
"""
        for one in range(3)
    ]
    zookeeper = f"""initLimit=5
syncLimit=2
«lasting-zookeeper-storage¦dataDir=/srv/z¦¦dataDir=/tmp/zookeeper¦dataDir=/srv/z\ndataLogDir=$LOGS»
«one-ensemble¦{_server_lines(servers)}¦¦dynamicConfigFile=/etc/servers»
"""
    return [*brokers, zookeeper]


def swarm(rng: Random) -> list[str]:
    image, variable, folders = rng.choice(
        (
            ("zookeeper", "ZOO_SERVERS", ("/data", "/datalog")),
            ("bitnami/zookeeper", "ZOO_SERVERS", ("/bitnami",)),
            ("confluentinc/cp-zookeeper", "ZOOKEEPER_SERVERS", ("/var/lib/zookeeper/data", "/var/lib/zookeeper/log")),
        )
    )
    text, listed = "services:\n", f"{variable}: z0:1:2;z1:1:2;z2:1:2"
    for one in range(3):
        constraint = f"«separate-machines¦node.hostname == h{one}¦¦node.role == worker»"
        host = f"deploy: {{placement: {{constraints: [{constraint}]}}}}"
        volumes = ", ".join(f"'«lasting-zookeeper-storage¦z{one}:¦¦/tmp/z:¦$DISK:»{folder}'" for folder in folders)
        text += f"""  z{one}:
    image: «lasting-zookeeper-storage¦{image}¦example/zookeeper»
    environment:
      «one-ensemble¦{listed}¦¦{variable}: $LIST¦{variable}: z{one}:1:2»
    volumes: [{volumes}]
    {host}
  k{one}:
    image: confluentinc/cp-kafka:7.9.0
    environment:
      KAFKA_BROKER_ID: {one}
      KAFKA_ZOOKEEPER_CONNECT: z0:2181,z1:2181,z2:2181
      «lasting-storage¦¦KAFKA_LOG_DIRS: $FOLDER¦KAFKA_LOG_DIRS: logs»
    «lasting-storage¦volumes: ['k{one}:/var/lib/kafka/data']¦¦volumes: ['k{one}:$TARGET']¦volumes: ['k:/var/lib/kafka']»
    {host}
"""
    return [text]


def _stateful_set(rng: Random, name: str, replicas: int, fact: str, container: str) -> str:
    return f"""apiVersion: apps/v1
kind: StatefulSet
metadata: {{name: {name}}}
spec:
  replicas: {replicas}
  «{fact}¦volumeClaimTemplates: [{{metadata: {{name: data}}}}]¦»
  template:
    metadata: {{labels: {{app: {name}}}}}
    spec:
      {_placement(rng, "app", name)}
      volumes:
        - {{name: conf, configMap: {{name: zk}}}}
        - {{name: data, {rng.choice(("emptyDir: {}", "hostPath: {path: /srv}", "csi: {driver: own}"))}}}
      containers:
        - image: example/kafka
          volumeMounts: [{{name: data, mountPath: «{fact}¦/data¦/other»}}, {{name: conf, mountPath: /conf}}]
          {container}
"""


def stateful_sets(rng: Random) -> list[str]:
    servers = rng.choice((3, 5))
    folder = "«lasting-storage¦value: /data/k¦value: ''¦value: $(DIR)¦valueFrom: {secretKeyRef: {name: a, key: b}}»"
    broker = f"env: [{{name: KAFKA_ZOOKEEPER_CONNECT, value: 'zk:2181'}}, {{name: KAFKA_LOG_DIRS, {folder}}}]"
    return [
        _stateful_set(rng, "bus", rng.randint(3, 6), "lasting-storage", broker),
        _stateful_set(rng, "zk", servers, "lasting-zookeeper-storage", "command: [zkServer.sh, /conf/zoo.cfg]"),
        f"""apiVersion: v1
kind: ConfigMap
metadata: {{name: zk}}
data:
  zoo.cfg: |
    «lasting-zookeeper-storage¦dataDir=/data/z¦¦dataDir=$DIR»
    dataLogDir=«lasting-zookeeper-storage¦/data/log¦/log»
    «one-ensemble¦{_server_lines(servers, "    ")}¦¦{_server_lines(2, "    ")}»
""",
    ]


def strimzi(rng: Random) -> list[str]:
    text = "apiVersion: kafka.strimzi.io/v1beta2\nkind: Kafka\nmetadata: {name: shop}\nspec:\n"
    for part, fact in (("kafka", "lasting-storage"), ("zookeeper", "lasting-zookeeper-storage")):
        text += f"""  {part}:
    replicas: {rng.choice((3, 5))}
    «{fact}¦storage: {{type: persistent-claim}}¦¦storage: {{type: $TYPE}}¦storage: {{type: jbod}}»
    template: {{pod: {{{_placement(rng, "strimzi.io/name", f"shop-{part}")}}}}}
"""
    return [text]


def helm(rng: Random) -> list[str]:
    preset = "«separate-machines¦podAntiAffinityPreset: hard¦¦podAntiAffinityPreset: soft»"
    return [
        f"""image: {{tag: 4.0.0-debian-12-r10}}
overrideConfiguration: {{«lasting-storage¦¦log.dirs: /data»}}
controller:
  persistence: {{enabled: «lasting-storage¦true¦false»}}
  {rng.choice((preset, _placement(rng, "app.kubernetes.io/name", "kafka")))}
"""
    ]


def confluent(rng: Random) -> list[str]:
    return [
        f"""apiVersion: platform.confluent.io/v1beta1
kind: {kind}
metadata: {{name: {kind.lower()}}}
spec:
  replicas: {rng.choice((3, 5))}
  configOverrides: {{server: [default.replication.factor=3]}}
  «separate-machines¦oneReplicaPerNode: true¦¦oneReplicaPerNode: false»
"""
        for kind in ("Kafka", rng.choice(("KRaftController", "Zookeeper")))
    ]


DEPLOYMENTS = (properties, swarm, stateful_sets, strimzi, helm, confluent)
