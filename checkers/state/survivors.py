"""Explains what the surviving nodes cannot do after the heal.

The failed nodes are those that a fault still affects, and the brokers that a client has unregistered. Each method
returns the cause of a loss by design, or `NO_CAUSE` if the failed nodes do not explain a finding. Example: broker 3
stays down. That explains a failed write to a partition with the replicas 2 and 3 and min.insync.replicas=2. It explains
nothing about a partition with the replicas 1, 2 and 3.

After the heal, the recovery rules expect the cluster to serve, and ask here before they report that it does not. A
partition's `name` is "orders-0/<topic id>", and its key is "orders-0". The `seen_` methods are for real clusters, where
only polls of the brokers' metadata (`LeaderSeen`) show the partitions.
"""

from collections.abc import Iterable

from fencepost.checkers.core.rule import ZK
from fencepost.checkers.policy.causes import NO_CAUSE, NODE_MISSING, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.remote_tier import RemoteTier
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC, group_partition
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_id_of, topic_of
from fencepost.histories.tiered_storage import OF_METADATA_TOPIC, REMOTE_METADATA_TOPIC

#: internal topic -> the setting with its replication factor
_FACTORS = {
    OFFSETS_TOPIC: "offsets.topic.replication.factor",
    TRANSACTIONS_TOPIC: "transaction.state.log.replication.factor",
    SHARE_TOPIC: "share.coordinator.state.topic.replication.factor",
    REMOTE_METADATA_TOPIC: f"{OF_METADATA_TOPIC}.replication.factor",
}


def first_expected(causes: Iterable[Cause]) -> Cause:
    """Return the first of the causes that has a reason."""
    return next((cause for cause in causes if cause.reason is not None), NO_CAUSE)


def unregistered_on_request(state: SharedState) -> dict[int, Event]:
    """Return each broker that a client has unregistered since it started, with that event.

    A process registers only once.
    """
    found = {}
    for broker, event in state.metadata.unregistered.items():
        request = state.timeline.last(NOW, ev.UnregisterBroker, key=str(broker))
        was_requested = request is not None and request.type != FAIL
        if was_requested and not any(state.timeline.later(event.index, ev.NodeStarted, node=broker)):
            found[broker] = event
    return found


class Survivors:
    """The nodes that have survived the faults when this object is created, and what they cannot serve.

    failed: the failed nodes.
    brokers: the surviving brokers.
    unregistered: the result of `unregistered_on_request`.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state = header, state
        self.unregistered = unregistered_on_request(state)
        self.failed = state.faults.failed.union(self.unregistered)
        self.brokers = self.among(dict.fromkeys((*header.brokers, *state.metadata.brokers)))

    def among(self, nodes: Iterable[int]) -> list[int]:
        """Return the surviving nodes among `nodes`."""
        return [node for node in nodes if node not in self.failed]

    def not_created(self, topic: str, replicas: int) -> Cause:
        """Explain why a topic with this replication factor cannot be created."""
        if self.failed.isdisjoint(self._header.brokers) or replicas <= len(self.brokers):
            return NO_CAUSE
        return Cause(NODE_MISSING, f"{topic} needs {replicas} replicas, and only the brokers {self.brokers} survive")

    def not_deleted(self, name: str) -> Cause:
        """Explain why a partition's topic is not deleted yet. In ZooKeeper mode, all its replicas go first."""
        topic = topic_of(name)
        partitions = [
            partition for other, partition in self._state.metadata.partitions.items() if topic_of(other) == topic
        ]
        failed = sorted(self.failed.intersection(replica for partition in partitions for replica in partition.replicas))
        if self._header.mode != ZK or not failed or not self._is_being_deleted(name):
            return NO_CAUSE
        return Cause(NODE_MISSING, f"The deletion of {topic} waits for its replicas on the failed brokers {failed}")

    def _is_being_deleted(self, name: str) -> bool:
        """Whether a request may be deleting the partition's topic.

        An indeterminate request from before the topic existed counts only if a replica of it has been deleted.
        """
        timeline, topic_id = self._state.timeline, topic_id_of(name)
        requests = [event for event in timeline.all(ev.DeleteTopic, key=topic_of(name)) if event.type in (OK, INFO)]
        if requests and requests[-1].time_us >= self._state.metadata.created_us[name]:
            return True
        has_begun = any(stop.topic_id == topic_id and stop.deleted for stop in timeline.all(ev.ReplicaStopped))
        return has_begun and any(request.may_act_later for request in requests)

    def no_leader(self, name: str) -> Cause:
        """Explain why no surviving node can lead a partition. A topic that is being deleted has no leaders."""
        state = self._state.metadata.partitions[name]
        waits = not self.failed.isdisjoint((*state.isr, *state.eligible_leader_replicas, *state.last_known_elr))
        if waits and not any(map(state.may_elect, self.among(state.replicas))):
            return Cause(NODE_MISSING, f"No surviving replica of {key_of(name)} may be elected (ISR {list(state.isr)})")
        return self.not_deleted(name)

    def _too_few(self, name: str) -> Cause:
        """Return a cause if failed nodes leave a partition with fewer replicas than min.insync.replicas.

        Reads need as many replicas as writes: a new leader reports its end only after its high watermark moves.
        """
        metadata = self._state.metadata
        replicas, wanted = list(metadata.partitions[name].replicas), metadata.min_isr(name)
        if len(self.among(replicas)) >= wanted or self.failed.isdisjoint(replicas):
            return NO_CAUSE
        why = f"Of the replicas {replicas} of {key_of(name)}, fewer than min.insync.replicas={wanted} survive"
        return Cause(NODE_MISSING, why)

    def unavailable(self, *places: str) -> Cause:
        """Explain why the surviving nodes cannot serve one of these partitions ("orders-0") or internal topics."""
        metadata, found = self._state.metadata, [lost_majority(self._state)]
        for name in metadata.partitions:
            if key_of(name) in places or topic_of(name) in places:
                found += self.no_leader(name), self._too_few(name)
        for topic in places:
            if topic in _FACTORS and not any(topic_of(name) == topic for name in metadata.partitions):
                found.append(self.not_created(topic, int(metadata.setting(topic, _FACTORS[topic], "3"))))
        return first_expected(found)

    def unreadable(self, key: str, offset: int = 0) -> Cause:
        """Explain why a client cannot read a partition from an offset on: it or its remote part is unavailable."""
        return first_expected([self.unavailable(key), self.remote_unreadable(key, offset)])

    def remote_unreadable(self, key: str, offset: int = 0) -> Cause:
        """Explain why nobody can read a partition from an offset on: it is only remote, and its metadata is offline."""
        partition = self._state.ledger.named.get(key)
        if partition is None or partition.newest is None:
            return NO_CAUSE
        led = partition.replica(partition.newest.node)
        if max(offset, led.start) >= led.local_start:
            return NO_CAUSE
        return self.unavailable(RemoteTier(self._header, self._state).metadata_key(key))

    def seen_unavailable(self, place: str) -> Cause:
        """Like `unavailable` on a real cluster, by the last poll of a partition or by the settings of its topic."""
        seen = self._state.timeline.last(NOW, ev.LeaderSeen, key=place)
        setting = self._state.metadata.setting
        is_state = place.startswith(TRANSACTIONS_TOPIC)
        name, default = ("transaction.state.log.min.isr", "2") if is_state else ("min.insync.replicas", "1")
        wanted = int(self._header.topic_config.get(name) or setting(topic_of(place), name, default))
        if seen is not None:
            failed, replicas = sorted(self.failed.intersection(seen.replicas)), len(seen.replicas)
        elif place in _FACTORS:
            failed = sorted(self.failed.intersection(self._header.brokers))
            replicas = int(setting(place, _FACTORS[place], "3"))
        else:
            return NO_CAUSE
        if failed and (replicas - len(failed) < wanted or (seen is not None and not self.among(seen.isr))):
            return Cause(NODE_MISSING, f"{place} needs the brokers {failed}, which have failed permanently")
        return NO_CAUSE

    def seen_home(self, transactional_id: str) -> str:
        """Return the partition of __transaction_state that stores a transactional id on a real cluster.

        If no poll has shown that topic, its number of partitions is unknown, and the result is only the topic's name.
        """
        keys = {
            seen.key for seen in self._state.timeline.all(ev.LeaderSeen) if topic_of(seen.key) == TRANSACTIONS_TOPIC
        }
        if not keys:
            return TRANSACTIONS_TOPIC
        return f"{TRANSACTIONS_TOPIC}-{group_partition(transactional_id, len(keys), self._header.coordinator_hash)}"

    def stuck_transaction(self, transactional_id: str, *places: str) -> Cause:
        """Explain why an id cannot go on: it needs its coordinator, the partitions of its last state, and `places`."""
        logs = self._state.transaction_logs
        states = (logs.last_committed_state(transactional_id), *logs.states.get(transactional_id, ())[-1:])
        added = [partition for state in states if state is not None for partition in state.partitions]
        return self.unavailable(self._state.metadata.home(TRANSACTIONS_TOPIC, transactional_id), *added, *places)
