"""The output of the debugger's command `show`: the cluster, a partition or a node at one moment of a stored run.

Where a node's view is stale, the true value follows it: "2 (actual 1)". `state.partition(name)` is what the controller
has committed, and its field `on` has each broker's own view. `state.nodes` has each node's description of itself.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.facts.tiers import stored_words
from fencepost.harness.results.debugger.positions import Positions
from fencepost.harness.results.debugger.transactions import coordinated, print_open_transactions, print_transactions
from fencepost.harness.results.terminal.event_lines import facts
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.runtime.text.words import NodeNames
from fencepost.harness.simulation.cluster_state import ClusterState, PartitionState
from fencepost.histories.offset_ranges import offsets_words
from fencepost.histories.partition_names import key_of, split_partition
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.model.broker.kafka_apis import KafkaApis

_COLUMNS = ("role", "leader", "epoch", "ISR", "high watermark", "log end", "on disk")
#: The maximum number of in-flight messages that are shown for a node.
_MAX_MESSAGES = 6


def print_cluster(printer: Printer, state: ClusterState, names: NodeNames) -> None:
    """Print one line for each node and each partition, and name the brokers whose view is stale."""
    rows = []
    for node, described in state.nodes.items():
        condition = _condition(described["running"], described["paused"])
        part = described.get("zookeeper") or described.get("raft") or {}
        quorum = f"{part['state']} {part.get('current_epoch', part.get('epoch'))}" if part else "-"
        broker = state.cluster.running_brokers().get(node) if node in state.cluster.brokers else None
        lifecycle = str(described.get("broker", {}).get("state", "-"))
        rows.append((names(node), condition, lifecycle, quorum, "-" if broker is None else _controller(state, broker)))
    printer.table(("node", "process", "broker", "quorum", "controller"), rows, 2)
    decided = [state.partition(name) for name in state.partitions]
    if decided:
        printer.line()
        printer.table(("partition", "leader", "epoch", "ISR", "replicas", "stale on"), list(map(_summary, decided)), 2)
    print_transactions(printer, coordinated(state))


def _summary(partition: PartitionState) -> tuple[str, ...]:
    actual = partition.leader, partition.leader_epoch
    stale = [str(node) for node, view in partition.on.items() if (view["leader"], view["leader_epoch"]) != actual]
    leader = _node_or_none(partition.leader)
    cells = partition.name, leader, partition.leader_epoch, partition.isr, partition.replicas, ", ".join(stale) or "-"
    return tuple(map(str, cells))


def print_partition(printer: Printer, state: ClusterState, names: NodeNames, name: str) -> None:
    """Print a partition's committed state, and each broker's view of its replica."""
    partition = state.partition(name)
    leader = _node_or_none(partition.leader)
    printer.line(
        (f"{name}  ", "bold"),
        f"committed: leader {leader}, leader epoch {partition.leader_epoch}, ISR {partition.isr}, "
        f"replicas {partition.replicas}, partition epoch {partition.partition_epoch}",
        hang=2,
    )
    rows = [(names(node), *_cells(state, partition, node)) for node in partition.on]
    if rows:
        printer.table(("", *_COLUMNS), rows, 2)
    for node in partition.replicas:
        if node not in partition.on:
            printer.line(f"  {names(node)} {'does not host it' if state.cluster.is_running(node) else 'is down'}")
    _print_tiers(printer, state, names, partition)
    print_open_transactions(printer, state, name)


def _print_tiers(printer: Printer, state: ClusterState, names: NodeNames, partition: PartitionState) -> None:
    rows = [
        (
            names(node),
            str(replica["log_start_offset"]),
            offsets_words(replica["local_start_offset"], replica["log_end_offset"]),
            "not known" if replica["remote_end_offset"] < 0 else str(replica["remote_end_offset"]),
        )
        for node, replica in partition.on.items()
        if "local_start_offset" in replica
    ]
    if rows:
        printer.line(f"  the remote store has {stored_words(state.cluster.recorder.events, partition.name)}", hang=4)
        printer.table(("", "log start", "local log", "copied below"), rows, 2)


def print_node(printer: Printer, state: ClusterState, names: NodeNames, positions: Positions, node: int) -> None:
    """Print a node's state, its unsynced files and its messages in flight."""
    process = state.cluster.node(node)
    described = state.nodes.get(node, {})
    condition = _condition(process.running, process.paused)
    printer.line((f"{names(node)}  ", "bold"), condition)
    for part in ("raft", "controller", "zookeeper"):
        if described.get(part):
            printer.line(f"  {'quorum' if part == 'raft' else part:<12}{facts(described[part])}", hang=14)
    broker = state.cluster.running_brokers().get(node) if node in state.cluster.brokers else None
    if broker is not None:
        _print_broker(printer, state, node, broker)
    waiting = [key_of(name) for name, file in sorted(process.disk.files.items()) if not file.is_synced]
    if waiting:
        printer.line(f"  {'not synced':<12}{', '.join(dict.fromkeys(waiting))}", hang=14)
    if process.backlog:
        printer.line(f"  {'waiting':<12}{count(len(process.backlog), 'callback')} will run after the pause", hang=14)
    near = [message for message in positions.in_flight(state.time_us) if node in (message.source, message.destination)]
    print_messages(printer, positions, near[-_MAX_MESSAGES:], "in flight")


def _print_broker(printer: Printer, state: ClusterState, node: int, broker: KafkaApis) -> None:
    described = state.nodes[node]["broker"]
    groups = [f"{name} (generation {group['generation']})" for name, group in described["groups"].items()]
    nested = ("cache", "partitions", "groups", "transactions")
    flat = {name: fact for name, fact in described.items() if name not in nested}
    printer.line(f"  {'broker':<12}{facts(flat)}", hang=14)
    printer.line(f"  {'sees as controller':<20}{_controller(state, broker)}")
    if groups:
        printer.line(f"  {'groups':<12}{', '.join(groups)}", hang=14)
    hosted = [state.partition(name) for name in state.partitions]
    rows = [(partition.name, *_cells(state, partition, node)) for partition in hosted if node in partition.on]
    if rows:
        printer.table(("partition", *_COLUMNS), rows, 2)
    print_transactions(printer, coordinated(state), node)


def _condition(is_running: bool, is_paused: bool) -> str:
    if is_paused:
        return "paused"
    return "running" if is_running else "down"


def _node_or_none(node: int | None) -> str:
    return "none" if node is None or node < 0 else str(node)


def print_messages(printer: Printer, positions: Positions, messages: Sequence[Message], label: str) -> None:
    """Print messages under a heading, each with its send time, latency and content."""
    if messages:
        printer.line((f"  {label}", "bold"))
    for message in messages:
        took = "lost" if message.arrived_us is None else f"+{(message.arrived_us - message.sent_us) / 1_000:.1f} ms"
        printer.line(f"  {seconds(message.sent_us):>9} {took:>9}  {positions.message_words(message)}", hang=6)


def _controller(state: ClusterState, broker: KafkaApis) -> str:
    """Return the controller according to a broker."""
    return _with_actual(_node_or_none(broker.controller_id()), _node_or_none(state.controller))


def _cells(state: ClusterState, partition: PartitionState, node: int) -> tuple[str, ...]:
    """Return the cells of `_COLUMNS` for one broker's view of its replica."""
    replica: dict[str, Any] = partition.on[node]
    isr = replica["isr"]
    if replica["role"] != "leader":
        image = state.cluster.running_brokers()[node].image
        topic, index = split_partition(partition.name)
        known = image.partitions.get((image.topics.get(topic, ""), int(index)))
        isr = [] if known is None else list(known.isr)
    return (
        str(replica["role"]),
        _with_actual(_node_or_none(replica["leader"]), _node_or_none(partition.leader)),
        _with_actual(replica["leader_epoch"], partition.leader_epoch),
        _with_actual(isr, partition.isr),
        str(replica["high_watermark"]),
        str(replica["log_end_offset"]),
        str(replica["synced_end_offset"]),
    )


def _with_actual(believed: Any, true: Any) -> str:
    """Format a node's value, followed by the true value if that differs."""
    same = sorted(believed) == sorted(true) if isinstance(believed, list) else believed == true
    return str(believed) if same else f"{believed} (actual {true})"
