"""Checks that the cluster recovers after the faults have ended, in ZooKeeper mode.

It differs from `liveness`: the leader is that of the ensemble, and LiveBrokerEventuallyRegistered replaces
EventuallyUnfenced.

The base class calls these methods once, at the end of the run. `_state_of` gives a server's final state. `_survivors`
knows the nodes without a permanent fault, and only those must have recovered. `_changed` has the last committed change
of each partition; one within `GRACE_US` of the end need not have reached the brokers.

*ControllerAvailability.* In ZooKeeper mode, that is the highest epoch that a broker has ever won.

*EventuallyMetadataConverges.* In ZooKeeper mode, each broker's cache must have the committed leader, epochs and ISR of
each partition.

*LiveBrokerEventuallyRegistered.* Example: a broker mistakes the znode of its previous session for its own, and is
unregistered when that session expires.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import WITH_ZOOKEEPER, ZK, Layer
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.recovery.final_state import CachedPartition, read
from fencepost.checkers.kafka.recovery.liveness import (
    CONTROLLER,
    GRACE_US,
    LEADER_ELECTED,
    METADATA,
    UNFENCED,
    Liveness,
)
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.vocabulary import ControllerClaimed

REGISTERED = timed_rule(
    "LiveBrokerEventuallyRegistered",
    "After the faults, every broker runs and is registered in ZooKeeper under its own broker epoch.",
    source="KAFKA-7165",
    modes=WITH_ZOOKEEPER,
    layer=Layer.METADATA,
)

_ESTABLISHED = ("leading", "following")


class ZkLiveness(Liveness):
    rules = tuple(REGISTERED if rule is UNFENCED else rule for rule in Liveness.rules)
    claim = ClaimKind.RECOVERY
    views = (View.ZOOKEEPER,)
    BROKER_RULE, NOT_ACCEPTED = REGISTERED, "runs but is not in /brokers/ids"

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == ZK

    def _check_quorum(self) -> None:
        self.compared(LEADER_ELECTED)
        servers = self._survivors.among(self.state.timeline.ensemble())
        peers = {server: peer for server in servers if (peer := self._state_of(server).zookeeper)}
        leaders = [server for server, peer in peers.items() if peer.state == "leading"]
        epoch = peers[leaders[0]].current_epoch if len(leaders) == 1 else None
        others = []
        for server in servers:
            peer = peers.get(server)
            if peer is None:
                others.append(f"{server} (not running)")
            elif peer.state not in _ESTABLISHED or peer.current_epoch != epoch:
                others.append(f"{server} ({peer.state}, epoch {peer.current_epoch})")
        if others:
            who = f"server {leaders[0]} leads" if len(leaders) == 1 else f"the servers {leaders} lead"
            self.report_unrecovered(LEADER_ELECTED, f"{who} the ensemble, and these do not follow: {', '.join(others)}")
        self._check_controller()

    def _check_controller(self) -> None:
        newest = max((claim.controller_epoch for claim in self.state.timeline.all(ControllerClaimed)), default=-1)
        controllers = {broker: self._state_of(broker).controller for broker in self._survivors.brokers}
        active = {
            broker: controller.controller_epoch
            for broker, controller in controllers.items()
            if controller and controller.active
        }
        self.compared(CONTROLLER)
        if list(active.values()) != [newest]:
            what = f"the active controllers are the brokers {sorted(active)}, in the epochs {sorted(active.values())}"
            self.report_unrecovered(CONTROLLER, f"{what}. There must be exactly one, in epoch {newest}")

    def _check_metadata(self, end: Event) -> None:
        self.compared(METADATA)
        for broker in self._survivors.brokers:
            state = self._state_of(broker).broker
            if state is None or state.cache is None:
                continue
            for name, partition in sorted(self.state.metadata.partitions.items()):
                wanted = (partition.leader, partition.leader_epoch, partition.partition_epoch, list(partition.isr))
                cached = tuple(read(CachedPartition, state.cache.partitions.get(name, {})))
                if cached != wanted and self._changed[name].time_us <= end.time_us - GRACE_US:
                    key = key_of(name)
                    what = (
                        f"broker {broker} has {cached} as the leader, leader epoch, partition epoch and ISR of {key}, "
                        f"but {wanted} is committed"
                    )
                    # The controller sends no updates for a topic that is being deleted.
                    cause = self._survivors.not_deleted(name)
                    self.report_unrecovered(METADATA, what, *self._last_change(name), node=broker, key=key, cause=cause)
