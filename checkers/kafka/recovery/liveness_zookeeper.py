"""Checks that the cluster recovers after the faults have ended, in ZooKeeper mode.

It differs from `liveness` in these rules:

- EventuallyLeaderElected is about the servers of the ensemble.
- ControllerAvailability requires one active controller among the brokers, in the highest epoch that was ever won.
- EventuallyMetadataConverges compares each broker's cache with the committed leader, epochs and ISR of each partition.
- LiveBrokerEventuallyRegistered replaces EventuallyUnfenced. Example: a broker mistakes the znode of its previous
  session for its own, and is unregistered when that session expires.
"""

from typing import Any

from fencepost.checkers.core.rule import INTACT_CLOCKS, WITH_ZOOKEEPER, ZK, Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.recovery.liveness import (
    CONTROLLER,
    GRACE_US,
    ISR,
    LEADER_ELECTED,
    METADATA,
    NODE_MISSING,
    REASSIGNED,
    STRAY,
    Liveness,
    topic_of,
)
from fencepost.checkers.kafka.recovery.services import CONSUMED, SERVICE_RULES
from fencepost.checkers.state.metadata_view import Changes, PartitionMetadata
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import Event

REGISTERED = Rule(
    "LiveBrokerEventuallyRegistered",
    "After the faults, every broker runs and is registered in ZooKeeper under its own broker epoch.",
    "KAFKA-7165",
    modes=WITH_ZOOKEEPER,
    assumes=INTACT_CLOCKS,
)


class ZkLiveness(Liveness):
    rules = (LEADER_ELECTED, CONTROLLER, METADATA, REGISTERED, ISR, REASSIGNED, STRAY, *SERVICE_RULES, CONSUMED)
    views = (View.ZOOKEEPER,)

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._servers: tuple[int, ...] = tuple(header.get("zookeepers") or ())
        #: partition -> time of its last change
        self._changed_us: dict[str, int] = {}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") == ZK

    def note_changes(self, event: Event, changes: Changes) -> None:
        super().note_changes(event, changes)
        self._changed_us.update((change.partition, event.time_us) for change in changes.partitions)

    def _check_quorum(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        servers = self._failed.surviving(self._servers)
        peers = {server: states.get(server, {}).get("zookeeper") or {} for server in servers}
        leaders = [server for server, peer in peers.items() if peer.get("state") == "leading"]
        epoch = peers[leaders[0]].get("current_epoch") if len(leaders) == 1 else None
        not_following = [
            f"{server} ({peer.get('state', 'not running')}, epoch {peer.get('current_epoch')})"
            for server, peer in peers.items()
            if peer.get("state") not in ("leading", "following") or peer.get("current_epoch") != epoch
        ]
        if peers and not_following:
            known = f"server {leaders[0]} leads" if len(leaders) == 1 else f"the servers {leaders} lead"
            self._report_final(
                LEADER_ELECTED, f"{known} the ensemble, and these do not follow: {', '.join(not_following)}", event
            )
        self._check_controller(event, states)

    def _check_controller(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        newest = max((epoch for epoch, _ in self._claims.values()), default=-1)
        active = {
            broker: states[broker]["controller"]["controller_epoch"]
            for broker in self._brokers
            if (states.get(broker, {}).get("controller") or {}).get("active")
        }
        if list(active.values()) != [newest]:
            self._report_final(
                CONTROLLER,
                f"the active controllers are the brokers {sorted(active)}, in the epochs "
                f"{sorted(active.values())}. There must be exactly one, in epoch {newest}",
                event,
            )

    def _check_metadata(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for broker in self._brokers:
            cache = (states.get(broker, {}).get("broker") or {}).get("cache")
            if cache is None:
                continue
            for identity, partition in sorted(self.state.metadata.partitions.items()):
                if self._changed_us.get(identity, 0) > event.time_us - GRACE_US:
                    continue
                wanted = (partition.leader, partition.leader_epoch, partition.partition_epoch, list(partition.isr))
                cached = cache["partitions"].get(identity) or {}
                known = tuple(cached.get(field) for field in ("leader", "leader_epoch", "partition_epoch", "isr"))
                if known == wanted:
                    continue
                name = identity.partition("/")[0]
                what = (
                    f"has {known} as the leader, leader epoch, partition epoch and ISR of {name}, but {wanted} is "
                    "committed"
                )
                # The controller sends no updates for a topic that is being deleted.
                why = self._why_not_deleted(identity)
                if why is not None:
                    self.report(METADATA, f"Broker {broker} {what}: {why}", event, cause=NODE_MISSING)
                else:
                    self._report_final(
                        METADATA,
                        f"broker {broker} {what}",
                        event,
                        broker,
                        (self._changed.get(identity, event.index),),
                        name,
                    )

    def _why_not_deleted(self, identity: str) -> str | None:
        """Return why the deletion of the partition's topic cannot complete, or None."""
        topic_id = identity.partition("/")[2]
        replicas = [
            replica
            for other, state in self.state.metadata.partitions.items()
            if other.partition("/")[2] == topic_id
            for replica in state.replicas
        ]
        return self._failed.why_not_deleted(replicas, topic_of(identity), self._created_us.get(identity, 0))

    def _why_without_leader(self, identity: str, state: PartitionMetadata) -> str | None:
        """Also allow for a topic that is being deleted, because it has no leaders."""
        return super()._why_without_leader(identity, state) or self._why_not_deleted(identity)

    def _check_brokers(self, event: Event, states: dict[int, dict[str, Any]]) -> None:
        for broker in self._brokers:
            state = states.get(broker, {}).get("broker")
            registered = self.state.metadata.brokers.get(broker)
            index = self._changed.get(broker, event.index)
            if state is None:
                self._report_final(REGISTERED, f"broker {broker} is not running", event, broker)
            elif state["state"] != "RUNNING":
                self._report_final(
                    REGISTERED, f"broker {broker} is still in state {state['state']}", event, broker, (index,)
                )
            elif registered is None:
                self._report_final(
                    REGISTERED, f"broker {broker} runs but is not in /brokers/ids", event, broker, (index,)
                )
            elif state["broker_epoch"] != registered.broker_epoch:
                self._report_final(
                    REGISTERED,
                    f"broker {broker} uses broker epoch {state['broker_epoch']}, but "
                    f"{registered.broker_epoch} is registered",
                    event,
                    broker,
                    (index,),
                )
