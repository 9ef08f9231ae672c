"""Explains what cannot recover because of permanent faults.

The nodes that a fault still affects after the heal are the failed nodes; the others are the surviving nodes. Each
`why_*` method returns a reason for an expected loss, or None if the failed nodes do not explain the finding.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.rule import ZK, Rule
from fencepost.checkers.kafka.recovery.services import COMMITTED, CONSUMED, FETCHED, JOINED, SERVICES, Attempts
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.metadata_view import Changes, key_of, topic_of
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_losses import Subject, loss_behind
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, INFO, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.vocabulary import ControllerClaimed, DeleteTopic, UnregisterBroker


def missing_node(why: str | None) -> Cause:
    """Return the cause for the result of a `why_*` method."""
    return NO_CAUSE if why is None else Cause(causes.NODE_MISSING, why)


class RemainingFaults:
    """nodes: the failed nodes. brokers: the surviving brokers. Both are known at the end of the recovery period."""

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        self._state, self._is_zookeeper_mode = state, header.get("mode") == ZK
        self.nodes: frozenset[int] = frozenset()
        self.brokers: list[int] = []
        #: partition -> when it was created
        self.created_us: dict[str, int] = {}
        #: partition of `__consumer_offsets` -> every broker that was elected as its leader
        self._coordinators: dict[str, set[int]] = {}
        #: broker -> the event that unregistered it
        self._unregistered: dict[int, Event] = {}

    def note_changes(self, event: Event, changes: Changes) -> None:
        """Record committed metadata. Clients contact an elected coordinator even if it does not work."""
        for change in changes.partitions:
            self.created_us.setdefault(change.partition, event.time_us)
            if change.after is not None and change.partition.startswith(OFFSETS_TOPIC):
                self._coordinators.setdefault(key_of(change.partition), set()).add(change.after.leader)
        for registration in changes.brokers:
            self._unregistered.pop(registration.broker, None)
            if registration.after is None:
                self._unregistered[registration.broker] = event

    def find_unregistered(self) -> dict[int, Event]:
        """Set `nodes`, and return the brokers among them that a client unregistered. A process registers only once."""
        timeline = self._state.timeline
        found = {
            broker: event
            for broker, event in self._unregistered.items()
            if (request := timeline.last(NOW, UnregisterBroker, key=str(broker))) and request.type != FAIL
            if (start := timeline.node(broker).now.start) is None or start.index < event.index
        }
        self.nodes = self._state.faults.failed.union(found)
        return found

    def surviving(self, nodes: Iterable[int]) -> list[int]:
        """Return the surviving nodes among `nodes`."""
        return [node for node in nodes if node not in self.nodes]

    # --- partitions ---------------------------------------------------------------------------------------------------

    def why_not_deleted(self, name: str) -> str | None:
        """Explain why a partition's topic is not deleted yet. In ZooKeeper mode, all replicas go first."""
        requests = self._state.timeline.earlier(NOW, DeleteTopic, key=topic_of(name))
        last = next((request for request in requests if request.type in (OK, INFO)), None)
        # An indeterminate request may take effect at any later time.
        if not self._is_zookeeper_mode or last is None or (last.type == OK and last.time_us < self.created_us[name]):
            return None
        partitions = [
            one for other, one in self._state.metadata.partitions.items() if topic_of(other) == topic_of(name)
        ]
        failed = sorted(self.nodes.intersection(replica for one in partitions for replica in one.replicas))
        return f"The deletion of the topic waits for its replicas on the failed brokers {failed}" if failed else None

    def why_without_leader(self, name: str) -> str | None:
        """Explain why no surviving node can lead a partition. A topic that is being deleted has no leaders."""
        partition = self._state.metadata.partitions[name]
        if self.nodes and not any(map(partition.may_elect, self.surviving(partition.replicas))):
            return f"No surviving replica of {key_of(name)} may be elected (ISR {list(partition.isr)})"
        return self.why_not_deleted(name)

    def why_unavailable(self, name: str) -> str | None:
        """Explain why the surviving nodes cannot serve a partition.

        Reads need as many replicas as writes, because a new leader reports its end only after its high watermark moves.
        """
        partition = self._state.metadata.partitions[name]
        wanted = int(self._state.metadata.setting(topic_of(name), "min.insync.replicas", "1"))
        why = self.why_without_leader(name)
        if why is not None or len(partition.isr) >= wanted or self.nodes.isdisjoint(partition.replicas):
            return why
        return (
            f"The ISR {list(partition.isr)} of {key_of(name)} is smaller than min.insync.replicas={wanted}, because "
            f"some of the replicas {list(partition.replicas)} have failed"
        )

    # --- services -----------------------------------------------------------------------------------------------------

    def why_not_served(self, operation: str, place: str | None, attempts: Attempts, failures: int) -> str | None:
        """Explain why an operation failed so often. place: its partition, or that of its group, if that exists."""
        about, is_timeout = SERVICES[operation].about, attempts.error == "TIMED_OUT"
        # A client waits for a JoinGroup response for max.poll.interval.ms plus 5 s, even from an unreachable broker.
        if operation == "subscribe" and (failed := self.nodes.intersection(self._coordinators.get(place or "", ()))):
            return f"Clients may still wait for the former coordinator {sorted(failed)}, which has failed"
        if about == "group" and place is None:
            replicas = self._state.metadata.setting(OFFSETS_TOPIC, "offsets.topic.replication.factor", "3")
            return self._why_not_created(OFFSETS_TOPIC, int(replicas))
        # In KRaft mode, each broker forwards its next request to the last controller that it found. A client's timeout
        # is long enough for two such brokers.
        if about == "cluster" and is_timeout and self._state.voters.known and 2 * failures <= len(self.brokers):
            failed = self.nodes.intersection(claim.node for claim in self._state.timeline.all(ControllerClaimed))
            if failed:
                return f"Brokers may still wait for the former controller {sorted(failed)}, which has failed"
        # A client retries a creation that lacks brokers until its deadline.
        if is_timeout or attempts.error == "INVALID_REPLICATION_FACTOR":
            return self._why_not_created("The topic", attempts.replicas)
        return None

    def _why_not_created(self, topic: str, replicas: int) -> str | None:
        if not self.nodes or replicas <= len(self.brokers):
            return None
        return f"{topic} needs {replicas} replicas, and only the brokers {self.brokers} survive"

    def cause_of_outage(self, rule: Rule, name: str | None) -> Cause:
        """Return why a service fails, if its partition is unavailable or a transaction cannot end.

        An open transaction blocks read_committed and stable fetches of offsets. A client that waits for a transaction
        does not poll, so it blocks the rebalance of its group.
        """
        if name is not None and (why := self.why_unavailable(name)):
            return missing_node(why)
        logs, timed_out = self._state.transaction_logs, self._state.transactions.timed_out
        found = []
        for record in logs.open_at_end() if rule in (FETCHED, CONSUMED) else ():
            if record.partition.name == name or record.partition.topic == OFFSETS_TOPIC:
                words = f"A transaction is still open at offset {record.entry.offset} of {record.partition.key}"
                reason = self._why_stuck(logs.ids.get(record.producer_id, ""), [record.partition.key])
                found.append(Cause(reason, words, (record.event.index,)))
        is_late = timed_out is not None and timed_out.time_us > (self._state.faults.late_us or 0)
        if not found and rule in (JOINED, COMMITTED, CONSUMED) and timed_out is not None and is_late:
            words = f"A client could not poll until {seconds(timed_out.time_us)}, because it waited for {timed_out.key}"
            found.append(Cause(self._why_stuck(timed_out.key or "", []), words, (timed_out.index,)))
        return min(found, key=lambda cause: cause.reason is None, default=NO_CAUSE)

    def _why_stuck(self, transactional_id: str, partitions: list[str]) -> causes.Reason | None:
        """A transaction cannot end without a needed node, or if an expected loss took a marker or its state."""
        loss = loss_behind(self._state, Subject(partitions, {transactional_id: NEVER}))
        if loss is not None and loss.reason == causes.LOST_WITH_LOG:
            return causes.LOST_WITH_LOG
        return causes.NODE_MISSING if any(map(self.why_unavailable, self._state.metadata.partitions)) else None
