"""What `show` prints of a node and of a partition: what it believes, and where that is not so, what is: "2 (is 1)"."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.analysis.causes.trace import Message
from fencepost.harness.debugger.cluster_state import ClusterState, PartitionState
from fencepost.harness.debugger.positions import Places
from fencepost.harness.terminal.replay_output import facts
from fencepost.harness.text.printer import Printer
from fencepost.harness.text.words import NodeNames, count
from fencepost.histories.durations import seconds
from fencepost.model.broker.kafka_apis import KafkaApis

_COLUMNS = ("role", "leader", "epoch", "ISR", "high watermark", "log end", "on disk")
#: So many messages are shown of those on their way to or from a node.
_MOST_MESSAGES = 6


def print_cluster(page: Printer, state: ClusterState, names: NodeNames) -> None:
    """A line for each node and each partition: what is decided, and who believes something else."""
    rows = []
    for node, told in state.nodes.items():
        condition = "paused" if told["paused"] else "running" if told["running"] else "down"
        part = told.get("zookeeper") or told.get("raft") or {}
        quorum = f"{part['state']} {part.get('current_epoch', part.get('epoch'))}" if part else "-"
        broker = state.cluster.running_brokers().get(node) if node in state.cluster.brokers else None
        rows.append((
            names(node), condition, str(told.get("broker", {}).get("state", "-")), quorum,
            "-" if broker is None else _controller(state, broker)))
    page.table(("node", "process", "broker", "quorum", "controller"), rows, 2)
    decided = [state.partition(name) for name in state.partitions]
    if decided:
        page.line()
        page.table(("partition", "leader", "epoch", "ISR", "replicas", "known wrongly by"), [(
            one.name, "none" if one.leader < 0 else str(one.leader), str(one.leader_epoch), str(one.isr),
            str(one.replicas), ", ".join(str(node) for node, replica in one.on.items() if (
                replica["leader"], replica["leader_epoch"]) != (one.leader, one.leader_epoch)) or "-")
            for one in decided], 2)


def print_partition(page: Printer, state: ClusterState, names: NodeNames, name: str) -> None:
    """A partition as it is decided, and each replica as its broker sees it."""
    partition = state.partition(name)
    leader = names(partition.leader) if partition.leader >= 0 else "nobody"
    page.line((f"{name}  ", "bold"),
              f"decided: {leader} leads in leader epoch {partition.leader_epoch}, ISR {partition.isr}, "
              f"replicas {partition.replicas}, partition epoch {partition.partition_epoch}", hang=2)
    rows = [(names(node), *_cells(state, partition, node)) for node in partition.on]
    if rows:
        page.table(("", *_COLUMNS), rows, 2)
    for node in partition.replicas:
        if node not in partition.on:
            page.line(f"  {names(node)} {'does not host it' if state.cluster.is_running(node) else 'is down'}")


def print_node(page: Printer, state: ClusterState, names: NodeNames, places: Places, node: int) -> None:
    """What a node is and believes, what it has not synced, and what is on its way."""
    process = state.cluster.node(node)
    told = state.nodes.get(node, {})
    condition = "paused" if process.paused else "running" if process.running else "down"
    page.line((f"{names(node)}  ", "bold"), condition)
    for part in ("raft", "controller", "zookeeper"):
        if told.get(part):
            page.line(f"  {'quorum' if part == 'raft' else part:<12}{facts(told[part])}", hang=14)
    broker = state.cluster.running_brokers().get(node) if node in state.cluster.brokers else None
    if broker is not None:
        groups = [f"{name} (generation {group['generation']})" for name, group in told["broker"]["groups"].items()]
        alone = {name: fact for name, fact in told["broker"].items() if name not in ("cache", "partitions", "groups")}
        page.line(f"  {'broker':<12}{facts(alone)}", hang=14)
        page.line(f"  {'takes for controller':<22}{_controller(state, broker)}")
        if groups:
            page.line(f"  {'groups':<12}{', '.join(groups)}", hang=14)
        hosted = [state.partition(name) for name in state.partitions]
        rows = [(one.name, *_cells(state, one, node)) for one in hosted if node in one.on]
        if rows:
            page.table(("partition", *_COLUMNS), rows, 2)
    waiting = [name.partition("/")[0] for name, file in sorted(process.disk.files.items()) if not file.is_synced]
    if waiting:
        page.line(f"  {'not synced':<12}{', '.join(dict.fromkeys(waiting))}", hang=14)
    if process.backlog:
        page.line(f"  {'waiting':<12}until the pause ends: {count(len(process.backlog), 'thing')} to handle", hang=14)
    near = [message for message in places.on_the_way(state.time_us) if node in (message.source, message.destination)]
    print_messages(page, places, near[-_MOST_MESSAGES:], "on its way")


def print_messages(page: Printer, places: Places, messages: Sequence[Message], label: str) -> None:
    """Messages under a heading: when each was sent, how long it took or takes, and what it says."""
    if messages:
        page.line((f"  {label}", "bold"))
    for message in messages:
        took = "lost" if message.arrived_us is None else f"+{(message.arrived_us - message.sent_us) / 1_000:.1f} ms"
        page.line(f"  {seconds(message.sent_us):>9} {took:>9}  {places.message_words(message)}", hang=6)


def _controller(state: ClusterState, broker: KafkaApis) -> str:
    """Whom a broker takes for the controller."""
    known = broker.controller_id()
    return _or_truth("nobody" if known < 0 else known, "nobody" if state.controller is None else state.controller)


def _cells(state: ClusterState, partition: PartitionState, node: int) -> tuple[str, ...]:
    """One replica as its broker sees it, in `_COLUMNS`."""
    replica: dict[str, Any] = partition.on[node]
    isr = replica["isr"]
    if replica["role"] != "leader":
        image = state.cluster.running_brokers()[node].image
        topic, _, index = partition.name.rpartition("-")
        known = image.partitions.get((image.topics.get(topic, ""), int(index)))
        isr = [] if known is None else list(known.isr)
    return (
        str(replica["role"]), _or_truth(*("none" if one < 0 else one for one in (replica["leader"], partition.leader))),
        _or_truth(replica["leader_epoch"], partition.leader_epoch), _or_truth(isr, partition.isr),
        str(replica["high_watermark"]), str(replica["log_end_offset"]), str(replica["synced_end_offset"]))


def _or_truth(believed: Any, true: Any) -> str:
    """What is believed, and what is true where that is something else."""
    same = sorted(believed) == sorted(true) if isinstance(believed, list) else believed == true
    return str(believed) if same else f"{believed} (is {true})"
