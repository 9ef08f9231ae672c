"""The debugger's views of a run on real servers: what its history shows at one position. A `-` is not known."""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.checkers.state.metadata_view import NO_LEADER
from fencepost.checkers.state.snapshots import Metadata
from fencepost.harness.results.analysis.history_index import HistoryIndex, records_of
from fencepost.harness.results.analysis.known_state import state_at
from fencepost.harness.results.analysis.sentences import event_sentence, records_words
from fencepost.harness.results.debugger.positions import Position, has_words
from fencepost.harness.results.terminal.event_lines import facts, plain
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE
from fencepost.histories.text.durations import seconds

_COLUMNS = ("role", "epoch", "ISR", "high watermark", "log end")
#: So many of the last events of a group or a transactional id, and records of the metadata log, are shown.
_LAST = 12


class KnownViews:
    """Prints what is known after the events up to a position."""

    def __init__(self, printer: Printer, history_index: HistoryIndex, position: Position) -> None:
        self._printer, self._history, self._names = printer, history_index, history_index.names
        self._events = history_index.events[: position.events]
        self._index = self._events[-1].index if self._events else -1
        self._metadata: Metadata = history_index.metadata.at(self._index)
        self.nodes: dict[int, dict[str, Any]] = {
            int(node): state for node, state in state_at(history_index.header, self._events)["nodes"].items()
        }
        for node in self.nodes:
            for key, replica in self._replicas(node).items():
                replica["high_watermark"] = history_index.high_watermark(key, node, self._index)

    @property
    def partitions(self) -> list[str]:
        """Those in the committed metadata, or on a broker."""
        return sorted({*self._metadata.partitions, *(key for node in self.nodes for key in self._replicas(node))})

    @property
    def coordinated(self) -> list[str]:
        """The groups and transactional ids that clients have used so far."""
        kinds = ev.Txn | ev.InitTransactions | ev.ConsumerRebalanced | ev.CommitOffsets | ev.GroupGeneration
        return list(dict.fromkeys(event.key for event in self._events if isinstance(event, kinds) and event.key))

    @property
    def controller(self) -> int | None:
        """The running node with the newest claim."""
        claims = [
            (state["controller"]["controller_epoch"], node)
            for node, state in self.nodes.items()
            if state["running"] and state.get("controller", {}).get("active")
        ]
        return max(claims)[1] if claims else None

    def print_cluster(self) -> None:
        """Print one line for each node and each partition."""
        rows = [
            (self._names(node), _condition(state), _quorum(state), "active" if node == self.controller else "-")
            for node, state in self.nodes.items()
        ]
        self._printer.table(("node", "process", "quorum", "controller"), rows, 2)
        decided = [
            (key, _leader(state.leader), str(state.leader_epoch), plain(state.isr), plain(state.replicas))
            for key, state in sorted(self._metadata.partitions.items())
        ]
        if decided:
            self._printer.line()
            self._printer.table(("partition", "leader", "epoch", "ISR", "replicas"), decided, 2)

    def print_node(self, node: int) -> None:
        """Print a node's roles, and its replicas."""
        state = self.nodes[node]
        self._printer.line((f"{self._names(node)}  ", "bold"), _condition(state))
        for part in ("raft", "controller", "zookeeper", "broker"):
            if known := {name: fact for name, fact in state.get(part, {}).items() if name != "partitions"}:
                self._printer.line(f"  {'quorum' if part == 'raft' else part:<12}{facts(known)}", hang=14)
        if rows := [(key, *self._cells(key, node)) for key in sorted(self._replicas(node))]:
            self._printer.table(("partition", *_COLUMNS), rows, 2)

    def print_partition(self, key: str) -> None:
        """Print a partition's committed state, and what each broker has shown of its replica."""
        self._printer.line((f"{key}  ", "bold"), f"committed: {self.committed().get(key, 'not known')}", hang=2)
        if rows := [(self._names(node), *self._cells(key, node)) for node in self.nodes if key in self._replicas(node)]:
            self._printer.table(("", *_COLUMNS), rows, 2)

    def print_coordinated(self, key: str) -> None:
        """Print the last events of a group or a transactional id."""
        self._printer.line((key, "bold"))
        for event in [event for event in self._events if event.key == key and event.type != INVOKE][-_LAST:]:
            self._printer.line(f"  {seconds(event.time_us):>9}  {event_sentence(event, self._history)}", hang=13)

    def committed(self) -> dict[str, str]:
        """Return the committed metadata of each broker and partition, by its name."""
        brokers = {
            self._names(node): f"{'fenced' if broker.fenced else 'registered'}, broker epoch {broker.broker_epoch}"
            for node, broker in sorted(self._metadata.brokers.items())
        }
        return brokers | {
            key: f"leader {_leader(state.leader)}, leader epoch {state.leader_epoch}, ISR {plain(state.isr)}, "
            f"replicas {plain(state.replicas)}, partition epoch {state.partition_epoch}"
            for key, state in sorted(self._metadata.partitions.items())
        }

    def metadata_lines(self, words: Sequence[str]) -> list[str]:
        """Return the entries of the committed metadata that have all the words."""
        return [line for name, entry in self.committed().items() if has_words(line := f"{name}  {entry}", words)]

    def log_lines(self, words: Sequence[str]) -> list[str]:
        """Return the last committed metadata records that have all the words."""
        return [line for line in self._committed_records() if has_words(line, words)][-_LAST:]

    def _committed_records(self) -> Iterator[str]:
        end_offset = -1
        for event in self._history.all(ev.MetadataApplied):
            if event.index <= self._index and event.end_offset > end_offset and (records := records_of(event)):
                end_offset = event.end_offset
                yield from (f"{seconds(event.time_us):>9}  {records_words([record])}" for record in records)

    def _replicas(self, node: int) -> dict[str, dict[str, Any]]:
        replicas: dict[str, dict[str, Any]] = self.nodes[node].get("broker", {}).get("partitions", {})
        return replicas

    def _cells(self, key: str, node: int) -> tuple[str, ...]:
        replica, actual = self._replicas(node)[key], self._metadata.partitions.get(key)
        epoch = replica.get("leader_epoch")
        stale = f" (actual {actual.leader_epoch})" if actual and actual.leader_epoch != epoch else ""
        isr = replica.get("isr") if replica["role"] == "leader" else None
        others = map(plain, (isr, replica["high_watermark"], replica["log_end_offset"]))
        return replica["role"], f"{plain(epoch)}{stale}", *others


def _condition(state: dict[str, Any]) -> str:
    if state["paused"]:
        return "paused"
    return "running" if state["running"] else "down"


def _quorum(state: dict[str, Any]) -> str:
    part = state.get("zookeeper") or state.get("raft")
    return f"{part['state']} {part.get('current_epoch', part.get('epoch'))}" if part else "-"


def _leader(node: int) -> str:
    return "none" if node == NO_LEADER else str(node)
