"""Long random sequences of a controller's decisions, without the rest of the cluster: a Hypothesis state machine.

Each decision is compared with Kafka's. Two things are *findings* about Kafka, and fail unless they are known: an
exception that it treats as a fault, and a difference between two new controllers, of which one has loaded a snapshot.
"""

from collections import Counter
from contextlib import suppress
from dataclasses import replace
from functools import cache
from itertools import count, permutations
from typing import Any

from comparisons.decisions import new_comparison
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, rule
from model_parts.controller_node import CONFIG

from fencepost.harness.java.kafka_code.controller.comparison import (
    ComparedDecisions,
    DecisionComparison,
    has_arbitrary_size,
    outcome_of,
)
from fencepost.harness.java.kafka_code.controller.decisions import KafkaFault
from fencepost.harness.java.kafka_code.controller.records import KafkaRecord
from fencepost.histories.recorder import Recorder
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.bugs.released import flaws_of
from fencepost.model.configuration.features import METADATA_VERSION
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.controller.configuration_control import MIN_INSYNC_REPLICAS, UNCLEAN_LEADER_ELECTION_ENABLE
from fencepost.model.controller.decisions import ExpiredHeartbeat, ModelDecisions, Question, Task
from fencepost.model.controller.optimistic_state import OptimisticState
from fencepost.model.controller.result import ApiError, ControllerFault
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Latencies, Simulation
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import FeatureLevelRecord
from fencepost.model.protocol.controller import (
    AdminRequest,
    AllocateProducerIdsRequest,
    AlterPartitionRequest,
    BrokerHeartbeatRequest,
    BrokerRegistrationRequest,
)
from fencepost.model.protocol.raft import RaftBatch

#: The method that throws -> the flaw. The model must throw too, so another cause there is a difference.
KNOWN_FAULTS = {"generateLeaderAndIsrUpdates": "ELR-STALE-INDEX", "directory": "ELR-REMOVED-REPLICA"}
#: After a snapshot, a broker has caught up only at the snapshot's end. That delays it by one fetch.
LATER_CATCH_UP = "a later catch-up after a snapshot"
_BROKERS = (1, 2, 3, 4)
_brokers = st.sampled_from(_BROKERS)
_replicas = st.sampled_from(
    [list(one) for size in (2, 1, 3, 1, 2, 1) for one in permutations(_BROKERS, size)] + [[1, 1], [9]]
)
_topics = st.sampled_from(("orders", "payments"))
_picks = st.integers(0, 11)
_rarely = st.sampled_from((False, False, False, True))
_epochs = st.sampled_from((0,) * 6 + (-1, 1))
_minimums = st.sampled_from(("2", "3", "1", None))


class LoneController:
    """A controller process that has replayed a log. Its `kafka_log` is that log in Kafka's records."""

    def __init__(
        self, config: KafkaConfig, composer: Composer, comparison: DecisionComparison, log: list[RaftBatch]
    ) -> None:
        simulation = Simulation(len(log), Latencies(), Recorder())  # another seed, so that no topic id recurs
        self.clock, self.state = simulation.scheduler, OptimisticState()
        node = Node(101, "controller", simulation, Network(simulation))
        self.decisions = ComparedDecisions(ModelDecisions(node, config, self.state.image, composer), comparison)
        self.kafka_log: list[KafkaRecord] = []
        for batch in log:
            self.state.replay(batch)
            self.decisions.apply(batch.records, batch.base_offset, batch.end_offset)
            self.kafka_log += self.decisions.kafka.translation.to_kafka(batch.records, batch.base_offset)

    def load_snapshot(self) -> None:
        self.decisions.model.load()
        self.decisions.kafka.load_snapshot_of(self.kafka_log)

    def append(self, records: tuple[Any, ...]) -> None:
        offset = self.state.image.next_offset
        self.state.apply_appended(records, offset, 1)
        self.decisions.apply(records, offset, self.state.committed_end)

    def ask(self, question: Question) -> tuple[Any, ...]:
        """Decide, and return the records that were appended."""
        with suppress(ApiError, ControllerFault):
            result = self.decisions.decide(question, self.state.image.next_offset)
            if result.records:
                self.append(tuple(result.records))
            if result.after_append is not None:
                callback, arguments = result.after_append
                callback(*arguments, self.state.image.next_offset - 1)
            return tuple(result.records)
        return ()

    def index(self) -> list[object]:
        return [self.decisions.model.replication.eligible.partitions_of(broker) for broker in _BROKERS]


@cache
def _composer(version: str) -> Composer:
    flaws = [flaw.bug.bug_id for flaw in flaws_of(version, "kraft") if flaw.is_repaired]
    return composer_with((), "kraft", flaws, version)


class DecisionSequence(RuleBasedStateMachine):
    """totals: counts the decisions and the known findings."""

    def __init__(self, version: str, totals: Counter[str]) -> None:
        super().__init__()
        self._comparison, self._composer, self._totals = new_comparison(version), _composer(version), totals
        self._log: list[RaftBatch] = []
        self._incarnations = count()
        #: The active controller and, after a snapshot, its twin.
        self._controllers: list[LoneController] = []

    def teardown(self) -> None:
        self._totals.update(self._comparison.decisions)

    @property
    def _image(self) -> MetadataImage:
        return self._controllers[0].state.image

    def _start(self, *from_snapshot: bool) -> None:
        self._controllers = [
            LoneController(self._config, self._composer, self._comparison, self._log) for _ in from_snapshot
        ]
        for controller, loads in zip(self._controllers, from_snapshot, strict=True):
            if loads:
                controller.load_snapshot()
            controller.decisions.activate()

    def _ask(self, question: Question) -> None:
        first, *twins = self._controllers
        offset, before = self._image.next_offset, dict(self._image.partitions)
        has_stale_index = any(twin.index() != first.index() for twin in twins)
        is_arbitrary = has_arbitrary_size(question, self._image)
        if records := first.ask(question):
            self._log.append(RaftBatch(offset, 1, records, ""))
        for twin in twins:
            twin.ask(question)
        assert self._comparison.difference is None, f"{self._comparison.difference}\n  before    {before}"
        answers = [controller.decisions.last_of_kafka for controller in self._controllers]
        for fault in (answer for answer in answers if isinstance(answer, KafkaFault)):
            assert fault.frames[0].method in KNOWN_FAULTS, f"a new finding: {question} throws {fault}"
            self._totals[f"a fault by {KNOWN_FAULTS[fault.frames[0].method]}"] += 1
        if outcome_of(answers[0]) != outcome_of(answers[-1]) and not is_arbitrary:
            self._totals[self._cause_of_difference(question, has_stale_index)] += 1
            del self._controllers[1:]
        if isinstance(answers[0], KafkaFault) and not isinstance(question, Task):
            self.fail_over(0)

    def _cause_of_difference(self, question: Question, has_stale_index: bool) -> str:
        snapshot_offset = max(one.decisions.model.cluster.snapshot_offset for one in self._controllers)
        match question:
            case BrokerHeartbeatRequest() if question.current_metadata_offset < snapshot_offset:
                return LATER_CATCH_UP
            case BrokerRegistrationRequest() | AdminRequest("unregister-broker") if has_stale_index:
                return "a difference after a snapshot by ELR-STALE-INDEX"
        raise AssertionError(f"a new finding: after a snapshot, Kafka answers {question} differently")

    def _admin(self, operation: str, **arguments: Any) -> None:
        self._ask(AdminRequest(operation, arguments))

    def _epoch(self, broker: int) -> int:
        return self._image.brokers[broker].broker_epoch if broker in self._image.brokers else -1

    def _key(self, pick: int) -> tuple[str, int]:
        keys = sorted(self._image.partitions) or [("gone", 0)]
        return keys[pick % len(keys)]

    def _place(self, pick: int) -> dict[str, Any]:
        topic_id, index = self._key(pick)
        return {"topic": self._image.topic_names.get(topic_id, topic_id), "partition": index}

    def _heartbeat(self, broker: int, **changes: Any) -> BrokerHeartbeatRequest:
        """Return a heartbeat that has arrived."""
        request = replace(
            BrokerHeartbeatRequest(broker, self._epoch(broker), self._image.next_offset - 1, False, False), **changes
        )
        for controller in self._controllers:
            controller.decisions.note_heartbeat(request)
        return request

    @initialize(lacks_elr=_rarely, has_directories=_rarely, replicas=_replicas, minimum=_minimums)
    def bootstrap(self, lacks_elr: bool, has_directories: bool, replicas: list[int], minimum: str | None) -> None:
        self._config = replace(CONFIG, log_directories=1 + has_directories)
        levels = {METADATA_VERSION: self._comparison.release.metadata_version, ELR_FEATURE: int(not lacks_elr)}
        self._log = [RaftBatch(0, 1, tuple(FeatureLevelRecord(*level) for level in levels.items()), "")]
        self._start(False)
        for broker in _BROKERS:
            self.register(broker, is_clean=False, is_retry=False)
            self.unfence(broker)
        self.create_topic("orders", 2, replicas, False, minimum)

    # --- controllers ------------------------------------------------------------------------------------------------

    @rule(lost=st.integers(0, 3))
    def fail_over(self, lost: int) -> None:
        """The controller resigns, loses its last batches unless they are committed, and is elected again."""
        for _ in range(lost):
            if self._log[-1].base_offset >= self._controllers[0].state.committed_end:
                self._log.pop()
        for controller in self._controllers:
            controller.state.commit_applied(self._log[-1])
            controller.state.revert()
            controller.decisions.revert(controller.state.committed_end)
            controller.decisions.activate()

    @rule(stays_loaded=_rarely)
    def snapshot(self, stays_loaded: bool) -> None:
        """Two new controllers take over. If they ever differ, only the first goes on."""
        self._start(stays_loaded, not stays_loaded)

    @rule(task=st.sampled_from(Task))
    def run_task(self, task: Task) -> None:
        self._ask(task)

    # --- brokers ----------------------------------------------------------------------------------------------------

    @rule(silent=_replicas, is_unnoticed=_rarely)
    def expire(self, silent: list[int], is_unnoticed: bool) -> None:
        for controller in self._controllers:
            controller.clock.run_until(controller.clock.now_us + self._config.broker_session_timeout_us + 1)
        for broker in sorted({*_BROKERS} - {*silent}):
            self._heartbeat(broker)
        model = self._controllers[0].decisions.model
        while not is_unnoticed and model.cluster.heartbeats.first_expired(model.node.now_us):
            self._ask(Task.FENCE_STALE_BROKER)

    @rule(broker=_brokers, is_clean=st.booleans(), is_retry=_rarely)
    def register(self, broker: int, is_clean: bool, is_retry: bool) -> None:
        known = self._image.brokers.get(broker)
        incarnation = known.incarnation_id if known and is_retry else f"process {next(self._incarnations)}"
        self._ask(BrokerRegistrationRequest(broker, incarnation, self._epoch(broker) if is_clean else -1))

    @rule(broker=_brokers, is_clean=_rarely, is_unnoticed=_rarely)
    def restart(self, broker: int, is_clean: bool, is_unnoticed: bool) -> None:
        self.expire([broker], is_unnoticed)
        self.register(broker, is_clean, is_retry=False)
        self.unfence(broker)

    @rule(broker=_brokers)
    def unfence(self, broker: int) -> None:
        self._ask(self._heartbeat(broker))

    @rule(
        broker=_brokers,
        epoch=_epochs,
        lag=st.sampled_from((0, 0, 1, 5)),
        fence=_rarely,
        stop=st.booleans(),
        late=_rarely,
    )
    def heartbeat(self, broker: int, epoch: int, lag: int, fence: bool, stop: bool, late: bool) -> None:
        request = self._heartbeat(
            broker,
            broker_epoch=self._epoch(broker) + epoch,
            current_metadata_offset=self._image.next_offset - 1 - lag,
            want_fence=fence,
            want_shut_down=stop,
        )
        self._ask(ExpiredHeartbeat(request) if late else request)

    @rule(broker=_brokers, pick=_picks, stop=_rarely)
    def fail_directory(self, broker: int, pick: int, stop: bool) -> None:
        if self._config.log_directories > 1:
            self._ask(self._heartbeat(broker, offline_replicas=(self._key(pick),), want_shut_down=stop))

    @rule(broker=_brokers)
    def unregister(self, broker: int) -> None:
        self._admin("unregister-broker", broker=broker)

    @rule(broker=_brokers, epoch=_epochs)
    def allocate_producer_ids(self, broker: int, epoch: int) -> None:
        self._ask(AllocateProducerIdsRequest(broker, self._epoch(broker) + epoch))

    # --- partitions -------------------------------------------------------------------------------------------------

    def _proposal(self, pick: int, followers: list[int]) -> AlterPartitionRequest:
        if (state := self._image.partitions.get(key := self._key(pick))) is None:
            return AlterPartitionRequest(1, self._epoch(1), *key, 0, 0, ())
        isr = tuple((one, self._epoch(one)) for one in state.replicas if one in (state.leader, *followers))
        return AlterPartitionRequest(
            state.leader, self._epoch(state.leader), *key, state.leader_epoch, state.partition_epoch, isr
        )

    @rule(pick=_picks, followers=_replicas)
    def change_isr(self, pick: int, followers: list[int]) -> None:
        self._ask(self._proposal(pick, followers))

    @rule(pick=_picks)
    def catch_up(self, pick: int) -> None:
        self.change_isr(pick, [broker for broker, state in self._image.brokers.items() if state.active])

    @rule(pick=_picks, isr=_replicas, epochs=st.tuples(*[_epochs] * 4), is_recovering=_rarely)
    def propose_anything(self, pick: int, isr: list[int], epochs: tuple[int, ...], is_recovering: bool) -> None:
        request = self._proposal(pick, [])
        request.broker_id, request.broker_epoch = isr[0], self._epoch(isr[0]) + epochs[0]
        request.leader_epoch += epochs[1]
        request.partition_epoch += epochs[2]
        request.new_isr = tuple((one, self._epoch(one) + epochs[3]) for one in isr)
        request.leader_recovery_state = "RECOVERING" if is_recovering else "RECOVERED"
        self._ask(request)

    @rule(pick=_picks, replicas=_replicas)
    def reassign(self, pick: int, replicas: list[int]) -> None:
        self._admin("reassign", **self._place(pick), replicas=replicas)

    @rule(pick=_picks)
    def cancel(self, pick: int) -> None:
        self._admin("reassign", **self._place(pick), replicas=None)

    @rule(pick=_picks, kind=st.sampled_from(("preferred", "unclean")))
    def elect(self, pick: int, kind: str) -> None:
        self._admin("elect-leader", **self._place(pick), election_type=kind)

    # --- topics and settings ----------------------------------------------------------------------------------------

    @rule(name=_topics, partitions=st.integers(1, 3), replicas=_replicas, is_placed=st.booleans(), minimum=_minimums)
    def create_topic(
        self, name: str, partitions: int, replicas: list[int], is_placed: bool, minimum: str | None
    ) -> None:
        size = (
            {"partitions": partitions, "replication_factor": len(replicas)}
            if is_placed
            else {"assignments": [replicas] * partitions}
        )
        self._admin("create-topic", name=name, configs={MIN_INSYNC_REPLICAS: minimum} if minimum else {}, **size)

    @rule(name=_topics, total=st.integers(2, 5), replicas=st.none() | _replicas)
    def create_partitions(self, name: str, total: int, replicas: list[int] | None) -> None:
        self._admin("create-partitions", name=name, count=total, assignments=replicas and [replicas])

    @rule(name=_topics)
    def delete_topic(self, name: str) -> None:
        self._admin("delete-topic", name=name)

    def _set(self, name: str, key: str, value: str | None) -> None:
        kind = "topic" if name.isalpha() else "broker"
        self._admin("alter-config", resource_type=kind, resource_name=name, key=key, value=value)

    @rule(name=st.sampled_from(("orders", "payments", "", "1")), value=_minimums)
    def set_minimum(self, name: str, value: str | None) -> None:
        self._set(name, MIN_INSYNC_REPLICAS, value)

    @rule(name=st.sampled_from(("orders", "payments", "")), value=st.sampled_from(("true", "false", None)))
    def allow_unclean_elections(self, name: str, value: str | None) -> None:
        self._set(name, UNCLEAN_LEADER_ELECTION_ENABLE, value)
