"""Writes today's files and planned ones, and rehearses the change."""

import json
from pathlib import Path

from fencepost.harness.cli.commands.advise.planned import read_change
from fencepost.harness.options.configuration_files import describe_cluster
from fencepost.harness.options.given import SimulationOptions

SHARED = "log.dirs=/var/lib/kafka\noffsets.topic.replication.factor=1\n"
ENSEMBLE = "zookeeper.connect=z1:2181,z2:2181,z3:2181/kafka\n"
ENABLED = "zookeeper.metadata.migration.enable=true\n"
SLOWER = "replica.lag.time.max.ms=40000\n"


def quorum(*voters: int) -> str:
    listed = ",".join(f"{voter}@c{voter}:9093" for voter in voters)
    return f"controller.quorum.voters={listed}\ncontroller.listener.names=CONTROLLER\n"


def kraft(node: int, *voters: int) -> str:
    own = "controller\nlisteners=CONTROLLER://:9093" if node in voters else "broker"
    return f"{SHARED}node.id={node}\nprocess.roles={own}\n{quorum(*voters)}"


def on_zookeeper(node: int) -> str:
    return f"{SHARED}broker.id={node}\n{ENSEMBLE}"


def hybrid(node: int) -> str:
    return (
        on_zookeeper(node)
        + ENABLED
        + quorum(3000)
        + "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT\n"
    )


MIGRATING = kraft(3000, 3000) + ENSEMBLE + ENABLED
SMALL = [kraft(1, 101), kraft(101, 101)]
GROWN = [kraft(node, 101, 102, 103) for node in (1, 101, 102, 103)]


def folder(name: str, files: list[str]) -> str:
    Path(name).mkdir(exist_ok=True)
    for index, text in enumerate(files):
        Path(name, f"{index}.properties" if text.startswith(SHARED) else "values.yaml").write_text(text)
    return name


def rehearsed(command, today: list[str], planned: list[str], *options: str) -> tuple[int, dict]:
    files = ("--cluster-file", folder("today", today), "--planned", folder("planned", planned))
    code, printed, error = command("advise", *files, "--json", "--jobs=1", *options)
    assert printed, error
    return code, json.loads(printed)


def compose(*cluster_ids: str) -> list[str]:
    def service(node: int, cluster_id: str) -> dict:
        settings = dict(line.split("=") for line in kraft(node, 1).splitlines())
        variables = {f"KAFKA_{name.upper().replace('.', '_')}": value for name, value in settings.items()}
        return {
            "image": "apache/kafka:4.0.0",
            "environment": {**variables, "CLUSTER_ID": cluster_id},
            "volumes": [f"./{node}:/var/lib/kafka"],
        }

    return [
        json.dumps({"services": {f"c{node}": service(node, own) for node, own in enumerate(cluster_ids, 1)}}, indent=1)
    ]


def chart(controllers: int) -> list[str]:
    return [f"image:\n  repository: bitnami/kafka\n  tag: 3.8.0\ncontroller:\n  replicaCount: {controllers}\n"]


def strimzi(pool: str = "", **kafka: str) -> list[str]:
    spec = "".join(f"    {name}: {value}\n" for name, value in ({"version": "3.9.1"} | kafka).items())
    head = "apiVersion: kafka.strimzi.io/v1beta2\nkind: {}\nmetadata: {{name: shop}}\nspec:\n"
    nodes = f"  replicas: 1\n  roles: [broker, controller]\n  storage: {{type: persistent-claim}}\n{pool}"
    config = "    config: {offsets.topic.replication.factor: 1}\n" if "config" not in kafka else ""
    return [f"{head.format('KafkaNodePool')}{nodes}---\n{head.format('Kafka')}  kafka:\n{spec}{config}"]


def change_of(today: list[str], planned: list[str], **options):
    given = SimulationOptions(cluster_file=(Path(folder("today", today)),), **options)
    return read_change(1, given, describe_cluster(given), [Path(folder("planned", planned))], ())
