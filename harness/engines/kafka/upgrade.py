"""A rolling upgrade of whole Kafka. Each release has its own class loader, and the clients keep the first one.

The steps are spread over the period of the faults, so that those meet a mixed cluster. Until the heal, the operator
therefore waits only for the node that it has restarted, like a script with a timeout. Steps that are left then are
taken in the recovery period, each in a healthy cluster, and the cluster counts as recovered only after the last.
"""

from collections.abc import Callable, Container, Mapping, Sequence

from fencepost.checkers.state.event_index import EventIndex
from fencepost.harness.engines.kafka.classes import class_path_of_upgrade
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers.upgrade_steps import Steps, UpgradeSteps
from fencepost.harness.spec.run_spec import modelled_release
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.workload import Op
from fencepost.model.configuration.features import METADATA_VERSION
from fencepost.model.configuration.releases import TABLE
from fencepost.model.procedures.operated import Faults

#: How often the operator looks whether a step has ended. A longer interval would keep each node down for longer.
_POLL_US = 100_000
#: The lane of the requests for feature levels. The nemesis's requests do not wait for it.
_LANE = OPERATORS_PROCESS + 500
#: The phases without a restart: before, metadata, features and after.
_RESTS = 4


def raised_levels(release: str, target: str, formatted: Mapping[str, int]) -> dict[str, int]:
    """Return the features of which a new cluster of `target` has a higher level, with it. Later ones need the first.

    formatted: the cluster's levels that differ from those of a new cluster of `release`.
    """
    old, new = (TABLE[modelled_release(version)[0]] for version in (release, target))
    before = {METADATA_VERSION: old.metadata_version} | {
        name: feature.default for name, feature in old.features.items()
    }
    after = {METADATA_VERSION: new.metadata_version} | {name: feature.default for name, feature in new.features.items()}
    return {name: level for name, level in after.items() if level > formatted.get(name, before.get(name, 0))}


def uncommitted_levels(levels: Mapping[str, int], events: Sequence[Event]) -> list[str]:
    """Return a sentence for each of these levels that the committed metadata does not have in the end."""
    records = (record for event in events if isinstance(event, ev.MetadataApplied) for record in event.records)
    found = {fields["name"]: fields["level"] for _, kind, fields in records if kind == "FeatureLevelRecord"}
    return [
        f"the upgrade has raised {name} to {level}, but the committed metadata has {found.get(name, 0)}"
        for name, level in levels.items()
        if found.get(name) != level
    ]


class UpgradingCluster(VirtualCluster):
    """A cluster that begins with the spec's release, and ends with its `upgrade_to`."""

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm, _: str, has_evidence: bool = True) -> None:
        assert setup.kafka.upgrade_to is not None
        self.target, self._new_classes = setup.kafka.upgrade_to, class_path_of_upgrade(setup.spec)
        self._due: set[int] = set()
        self._upgraded: set[int] = set()
        jvm.add_class_path(self._new_classes)
        # A log has the records of both releases, and the later one reads them all.
        super().__init__(setup, jvm, self._new_classes, has_evidence)
        self._upgrade: VirtualUpgrade | None = None

    def install(self, node: int) -> None:
        """Give the node's next process the new release."""
        self._due.add(node)
        self.clock.jvm.choose_class_path(node, self._new_classes)

    def start_node(self, node_id: int) -> None:
        if node_id in self._due and not self.is_running(node_id):
            self._upgraded.add(node_id)
        super().start_node(node_id)

    def release_of(self, node: int) -> str:
        return self.target if node in self._upgraded else super().release_of(node)

    def take_nemesis(self, nemesis: Faults) -> None:
        self._upgrade = VirtualUpgrade(self, nemesis)
        self.schedule(0, self._advance, self._upgrade.steps())

    def _advance(self, steps: Steps) -> None:
        for _ in steps:
            self.schedule(_POLL_US, self._advance, steps)
            return

    def _shows_recovery(self, events: EventIndex, removed: Container[str] = ()) -> bool:
        return self._upgrade is not None and self._upgrade.is_finished and super()._shows_recovery(events, removed)

    def read_final_state(self) -> None:
        super().read_final_state()
        self.gaps += self._upgrade.gaps() if self._upgrade else []


class VirtualUpgrade(UpgradeSteps):
    """The operator. It sees the committed metadata, the quorum's states and the polls of the brokers."""

    _cluster: UpgradingCluster

    def __init__(self, cluster: UpgradingCluster, nemesis: Faults) -> None:
        setup = cluster.setup
        super().__init__(cluster, cluster.target, setup.spec.duration_us, setup.recovery_us // 2)
        self._nemesis, self._servers = nemesis, list(dict.fromkeys((*cluster.controllers, *cluster.brokers)))
        self._turn_us = setup.spec.duration_us // (len(self._servers) + _RESTS)
        self._turns = 0
        self._goal = raised_levels(setup.kafka.release, cluster.target, setup.levels) if cluster.controllers else {}
        #: Those that Kafka has not confirmed yet.
        self._levels = dict(self._goal)
        self._lane = cluster.operators_process.new_lane(_LANE, 1)
        self._lane.on_end = self._take_answer

    def gaps(self) -> list[str]:
        if self.is_finished and self._cluster.evidence is not None:
            return uncommitted_levels(self._goal, self._cluster.recorder.events)
        return super().gaps()

    def _rest(self) -> Steps:
        self._turns += 1
        return self._until(self._turns * self._turn_us)

    # --- restarts -----------------------------------------------------------------------------------------------------

    def _is_healthy(self) -> bool:
        cluster = self._cluster
        if cluster.now_us < self._faults_end_us:
            return cluster.now_us >= self._turns * self._turn_us
        partitions = cluster.evidence.metadata.partitions.values() if cluster.evidence else ()
        are_up = all(map(cluster.is_working, self._servers)) and all(map(cluster.observer.answers, cluster.brokers))
        return are_up and all(len(partition.isr) == len(partition.replicas) for partition in partitions)

    def _prepare(self, node: int) -> Steps:
        yield from self._await(lambda: self._cluster.is_working(node), f"node {node} was down")
        self._cluster.install(node)
        self._turns += 1

    def _launch(self, node: int) -> None:
        if node not in self._nemesis.kept_down():
            self._cluster.start_node(node)

    def _has_returned(self, controller: int) -> bool:
        """Whether its process has led the quorum or followed a leader."""
        for event in reversed(self._cluster.recorder.events):
            if event.node == controller and isinstance(event, ev.NodeStarted):
                break
            if event.node == controller and isinstance(event, ev.RaftState) and event.state in ("leader", "follower"):
                return True
        return self._cluster.evidence is None

    # --- versions -----------------------------------------------------------------------------------------------------

    def _raise_protocol(self) -> Steps:
        """All releases that run on ZooKeeper in virtual time have the same one."""
        return iter(())

    def _are_raised(self, is_due: Callable[[str], bool]) -> bool:
        feature = next(filter(is_due, self._levels), None)
        if feature is not None and self._lane.is_idle:
            request = Op(ev.UpdateFeature.F, key=feature, name="upgrade", value=str(self._levels[feature]))
            self._lane.add([request | Op(at_us=self._cluster.now_us)])
        return feature is None

    def _take_answer(self, request: Op, error: str | None) -> None:
        self._refusal = error and f"the request for level {request.value} of {request.key} ended with {error}"
        if error is None:
            del self._levels[request.key]
