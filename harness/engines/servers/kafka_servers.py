"""The settings and files of the Kafka servers that Fencepost starts, in real or in virtual time."""

import re
import shutil
import uuid
from collections.abc import Callable, Collection, Mapping
from pathlib import Path

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.harness.engines.servers.connection.consumer_settings import FETCH_BYTES
from fencepost.harness.engines.servers.node_settings import FEW_THREADS, NEEDED
from fencepost.harness.engines.servers.server_host import ServerHost
from fencepost.harness.java.exceptions import first_exception
from fencepost.harness.java.properties import write_properties
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.further_settings import Reason
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import in_base64
from fencepost.model.configuration.effective import AS_CONFIGURED, EffectiveConfig
from fencepost.model.configuration.known import client_fields, modelled_fields
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.kinds import KINDS

#: Beside `NOT_ON_SERVERS`, the kinds of fault that a Kafka cluster which Fencepost starts does not get.
NOT_ON_BROKERS: Mapping[str, str] = {
    "power-loss": "Kafka may lose unsynced data, and real brokers do not report which",
    **dict.fromkeys(kinds_with(Trait.CHANGES_BROKERS), "brokers are neither added nor removed here"),
    **dict.fromkeys(kinds_with(Trait.CHANGES_VOTERS), "the voters do not change here"),
}
MAIN_CLASS, SERVER_PROPERTIES = "kafka.Kafka", "server.properties"
BROKER_PORT, CONTROLLER_PORT = 9092, 9093
#: Defaults for a small cluster with segments that roll and fetches that fill. The user's settings override them.
_SMALL_CLUSTER = {
    "offsets.topic.num.partitions": "3",
    "transaction.state.log.num.partitions": "3",
    "log.segment.bytes": "1048576",
    "log.roll.ms": "5000",
    "replica.fetch.max.bytes": str(FETCH_BYTES),
    **FEW_THREADS,
    **NEEDED,
}
#: In real time, a run cannot wait for Kafka's own timeouts.
QUICK_FAILOVER = {
    "controller.quorum.election.timeout.ms": "500",
    "controller.quorum.fetch.timeout.ms": "1000",
    "controller.quorum.election.backoff.max.ms": "300",
    "controller.quorum.request.timeout.ms": "1000",
    "broker.heartbeat.interval.ms": "500",
    "broker.session.timeout.ms": "3000",
    "replica.lag.time.max.ms": "5000",
    "replica.socket.timeout.ms": "3000",
    "controller.socket.timeout.ms": "3000",
    "group.min.session.timeout.ms": "1000",
    "group.initial.rebalance.delay.ms": "0",
    "zookeeper.session.timeout.ms": "3000",
    "zookeeper.connection.timeout.ms": "18000",
}
REPLACED_IN_REAL_TIME = dict.fromkeys(QUICK_FAILOVER, Reason.TIMEOUTS) | dict.fromkeys(NEEDED, Reason.SMALL_CLUSTER)
#: Properties that describe the user's own hosts. They are ignored, and Fencepost sets those that it needs.
_HOST_SPECIFIC = re.compile(
    r"(process\.roles|node\.id|broker\.id|controller\.quorum\.(voters|bootstrap\.servers)|log\.dirs?"
    r"|metadata\.log\.dir|zookeeper\.connect|controller\.listener\.names|.*listeners?(\..*)?"
    r"|security\.inter\.broker\.protocol|inter\.broker\.listener\.name|(sasl|ssl)\..*"
    r"|rsm\.config\..*|remote\.log\.metadata\.manager\..*|rlmm\.config\..*(bootstrap|security|sasl|ssl)\..*)"
)
#: Any 16 bytes, in Kafka's base64.
CLUSTER_ID = "ZmVuY2Vwb3N0LXJlYWwtIQ"
#: The identity of the node whose storage is formatted. All nodes get a copy.
FORMATTED_NODE = {
    "process.roles": "controller",
    "node.id": "1",
    "controller.quorum.voters": "1@127.0.0.1:1",
    "listeners": "CONTROLLER://127.0.0.1:1",
    "controller.listener.names": "CONTROLLER",
}
#: Kind of fault -> why such a cluster does not get it, in each mode.
NOT_ON_KRAFT = {
    **RealCluster.UNSUPPORTED,
    **{name: RealCluster.NOT_APPLICABLE for name, kind in KINDS.items() if kind.modes == ("zk",)},
    **NOT_ON_BROKERS,
}
NOT_ON_ZOOKEEPER = {
    **{kind: why for kind, why in NOT_ON_KRAFT.items() if kind != "delete-controller"},
    "expire-session": "ending a broker's session needs the session's password",
    **{
        name: RealCluster.NOT_APPLICABLE
        for name, kind in KINDS.items()
        if kind.plane == "administration" and kind.modes == ("kraft",)
    },
}


def settings_for(shape: Shape, own: Mapping[str, str], has_own_files: bool = False) -> dict[str, str]:
    """Return the settings that all nodes share in real time: the user's (`own`) on top of Fencepost's defaults.

    has_own_files: what `own` leaves out has Kafka's default, except for `REPLACED_IN_REAL_TIME`.
    """
    if has_own_files:
        return NEEDED | QUICK_FAILOVER | without_host_settings(own)
    replicas = str(min(3, shape.brokers))
    min_isr = str(min(2, shape.brokers))
    of_share_topic = {
        "share.coordinator.state.topic.replication.factor": replicas,
        "share.coordinator.state.topic.min.isr": min_isr,
    }
    # Kafka ignores log.roll.hours if log.roll.ms is set.
    small = {
        name: text for name, text in _SMALL_CLUSTER.items() if name != "log.roll.ms" or "log.roll.hours" not in own
    }
    return {
        **small,
        **QUICK_FAILOVER,
        "default.replication.factor": replicas,
        "offsets.topic.replication.factor": replicas,
        "transaction.state.log.replication.factor": replicas,
        "min.insync.replicas": min_isr,
        "transaction.state.log.min.isr": min_isr,
        **(of_share_topic if any(name.startswith("share.coordinator.") for name in own) else {}),
        **without_host_settings(own),
    }


def without_host_settings(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the settings without those of one host, such as its id, folders, addresses and security."""
    return {name: value for name, value in settings.items() if not _HOST_SPECIFIC.fullmatch(name)}


def generator_config(
    mode: Mode,
    shape: Shape,
    servers: Mapping[str, str],
    topic_config: Mapping[str, str],
    producer: Mapping[str, str],
    consumer: Mapping[str, str],
) -> EffectiveConfig:
    """Return settings in the simulation's form, which its generators of operations and faults take."""
    spec = RunSpec(
        seed=0,
        mode=mode,
        profile=AS_CONFIGURED,
        shape=shape,
        topic_config=dict(topic_config),
        properties=known(servers, modelled_fields()),
        producer_properties=known(producer, client_fields()),
        consumer_properties=known(consumer, client_fields()),
    )
    return config_of(spec)


def known(properties: Mapping[str, str], fields: Collection[str]) -> dict[str, str]:
    """Return the properties whose names are among `fields`."""
    return {name: value for name, value in properties.items() if name in fields}


def kraft_identity(cluster: RealCluster, node: int) -> dict[str, str]:
    """Return the properties with a node's id, roles and listeners, and the addresses of the voters."""
    address = cluster.host(node).address
    voters = ",".join(f"{voter}@{cluster.host(voter).address}:{CONTROLLER_PORT}" for voter in cluster.controllers)
    listeners = {
        "broker": f"PLAINTEXT://{address}:{BROKER_PORT}",
        "controller": f"CONTROLLER://{address}:{CONTROLLER_PORT}",
    }
    roles = [
        role for role, nodes in (("broker", cluster.brokers), ("controller", cluster.controllers)) if node in nodes
    ]
    return {
        "process.roles": ",".join(roles),
        "node.id": str(node),
        "controller.quorum.voters": voters,
        "listeners": ",".join(listeners[role] for role in roles),
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    }


def zookeeper_identity(host: ServerHost, connect_string: str) -> dict[str, str]:
    """Return the properties with a broker's id and listener, and the addresses of the ensemble."""
    return {
        "broker.id": str(host.node_id),
        "zookeeper.connect": connect_string,
        "listeners": f"PLAINTEXT://{host.address}:{BROKER_PORT}",
    }


def log_directory(host: ServerHost) -> Path:
    """Return a node's only log directory."""
    return host.disk.folder / "data"


def write_server_properties(host: ServerHost, properties: Mapping[str, str]) -> None:
    """Write a node's settings, with its log directory."""
    data = host.path_of(log_directory(host))
    write_properties(host.disk.folder / SERVER_PROPERTIES, {**properties, "log.dirs": data})


def format_command(
    storage: Path,
    properties: Mapping[str, str],
    features: Mapping[str, int],
    path_of: Callable[[Path], str],
    cluster_id: str = CLUSTER_ID,
) -> list[str]:
    """Return the main class and the arguments that format a new log directory. The settings are written beside it.

    path_of: returns the path by which that process knows a file.
    """
    file = storage.with_name("format.properties")
    write_properties(file, {**properties, "log.dirs": path_of(storage)})
    levels = [f"--feature={name}={level}" for name, level in features.items()]
    return ["kafka.tools.StorageTool", "format", f"--cluster-id={cluster_id}", "-c", path_of(file), *levels]


def refused_settings(output: str) -> InputError:
    """Return the error for a failed `format_command`."""
    lines = [line for line in output.splitlines() if line.strip()] or ["it does not say why"]
    return InputError(f"Kafka refuses these settings: {first_exception(output) or lines[-1]}")


def copy_storage(storage: Path, host: ServerHost) -> None:
    """Give a node a copy of the formatted log directory, with its own ids."""
    shutil.copytree(storage, log_directory(host))
    set_identity(log_directory(host) / "meta.properties", host.node_id, directory_id(host.node_id))


def set_identity(meta: Path, node: int, directory: uuid.UUID) -> None:
    """Write the ids of a node and of its directory into a `meta.properties`."""
    known = dict(line.split("=", 1) for line in meta.read_text(encoding="utf-8").splitlines() if "=" in line)
    write_properties(meta, {**known, "node.id": str(node), "directory.id": in_base64(directory)})


def directory_id(node: int) -> uuid.UUID:
    """Return the id of a node's log directory. Kafka reserves the lowest ids."""
    return uuid.UUID(int=(1 << 120) + node)
