"""Takes the steps of a rehearsal on real brokers, and then reads back all that was written.

The schedule's time stands still until the cluster has the state that the simulation had before the next step. The
first difference is a reason for UNKNOWN. The run goes on after it, because a violation counts on any path.
"""

import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from dataclasses import replace
from typing import Any

from fencepost.harness.engines.servers.clients.final_reads import FinalReadGate, reads_of_written
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.engines.servers.pace import Pace
from fencepost.harness.engines.servers.real_spec import RealRunSpec
from fencepost.harness.runtime.deadlines import stop_clients
from fencepost.harness.spec.run_spec import uses_transactions
from fencepost.harness.tools.real_time.kafka.clients.admin import AdminOperations
from fencepost.harness.tools.real_time.kafka.managed.directed import DirectedClients, StepFailed
from fencepost.harness.tools.real_time.kafka.managed.stale_requests import send_stale_requests
from fencepost.harness.tools.real_time.kafka.written.clients import FollowingClient
from fencepost.harness.tools.real_time.kafka.written.cluster import FollowingCluster
from fencepost.harness.tools.real_time.kafka.written.cluster_state import (
    Aspect,
    Fact,
    State,
    agrees,
    in_words,
    is_in_vain,
)
from fencepost.harness.tools.real_time.kafka.written.controllers import ControllerIds
from fencepost.harness.tools.real_time.kafka.written.rehearsal import (
    CreateInternal,
    ElectPreferred,
    Finish,
    Heal,
    Inject,
    Invoke,
    Rehearsal,
    RehearsedStep,
    Resume,
    Undo,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.histories.text.durations import seconds
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.protocol import errors
from fencepost.nemesis.core.faults import stream_number
from fencepost.nemesis.kinds import KINDS

#: How long a state is awaited. A broker can need a minute to start on a busy machine.
_PATIENCE_S, _OFF_PATH_PATIENCE_S = 90.0, 20.0
_POLL_S = 0.02
#: Kafka's segment size for the coordinators' topics.
_INTERNAL_TOPIC = {"cleanup.policy": "compact", "segment.bytes": "104857600"}


class Conductor(DirectedClients):
    """Runs the steps in its own thread, and hands each operation to the thread of its client.

    taken: how many steps were taken.
    held_s: for how long the schedule's time has stood still.
    differences: where the run has left the simulation's path.
    """

    cluster: FollowingCluster

    def __init__(self, cluster: FollowingCluster, spec: RealRunSpec, rehearsal: Rehearsal, pace: Pace) -> None:
        super().__init__(cluster, spec)
        assert spec.written is not None
        self._written, self._rehearsal, self._pace = spec.written, rehearsal, pace
        self._followers = [FollowingClient(one, cluster, pace, self._stopping, self._differs) for one in self.clients]
        self._threads: list[threading.Thread] = []
        self._ids = ControllerIds(spec.written.shape)
        self._admin = AdminOperations(cluster.connector.patient())
        #: A fault's position in the written schedule -> that in the real one.
        self._faults: dict[int, int] = {}
        #: The state that was awaited last.
        self._awaited: State = {}
        self._began_s = self.held_s = 0.0
        self.taken = 0
        self.differences: list[str] = []

    def stop(self, limit_s: float) -> list[str]:
        problems = super().stop(limit_s)
        return [*stop_clients(self._threads, lambda number: self._followers[number].failure, limit_s), *problems]

    def afterwards(self) -> None:
        send_stale_requests(self.cluster)

    def _perform(self) -> None:
        cluster = self.cluster
        cluster.gaps += self._rehearsal.objections
        for node, follower in zip(cluster.client_ids, self._followers, strict=True):
            self._threads.append(cluster.host(node).start_thread(follower.serve))
        self._began_s = time.monotonic()
        try:
            with closing(self._admin):
                for step in self._rehearsal.steps:
                    self._await(step)
                    self._take(step)
                    self.taken += 1
        finally:
            for follower in self._followers:
                follower.end()
            for thread in self._threads:
                thread.join()
        self._read_back()

    def _differs(self, words: str) -> None:
        if not self.differences:
            self.cluster.gaps.append(f"the real run left the simulation's path: {words}")
        self.differences.append(words)

    # --- waits ------------------------------------------------------------------------------------------------------

    def _await(self, step: RehearsedStep) -> None:
        """Wait for the step's state, and then for as long as the simulation has had that state."""
        if step.needs is not self._awaited:
            self._sleep_until(step.since_us)
            self._hold(step.needs)
        self._sleep_until(step.at_us)
        real = self._facts()
        for fact, wanted in step.needs.items():
            if not agrees(fact, real.get(fact), wanted):
                self._differs(
                    f"before {step} at {seconds(step.at_us)}, it differed in {fact}: {in_words(real.get(fact))}, "
                    f"but {in_words(wanted)} in the simulation"
                )
                break
        if isinstance(step, Inject | Undo | Heal):
            for number, follower in enumerate(self._followers):
                if follower.succeeded > step.needs.get(Fact(Aspect.OPERATIONS, number), 0):
                    self._differs(
                        f"before {step} at {seconds(step.at_us)}, an operation of client {number} had succeeded that "
                        "was still open in the simulation"
                    )

    def _sleep_until(self, simulated_us: int) -> None:
        """Wait for a time of the schedule. If that is over, the later ones are postponed to keep their distances."""
        left_s = self._began_s + self.held_s + simulated_us * self._pace.factor / 1_000_000 - time.monotonic()
        self.held_s -= min(0, left_s)
        if self._stopping.wait(max(0, left_s)):
            raise StepFailed(f"the run has ended after {self.taken} of {len(self._rehearsal.steps)} steps")

    def _hold(self, needs: State) -> None:
        """Stop the schedule's time until each fact that has changed in the simulation has followed, or cannot."""
        changed = {fact: wanted for fact, wanted in needs.items() if self._awaited.get(fact) != wanted}
        started = [int(fact.subject) for fact, wanted in changed.items() if fact.aspect is Aspect.RUNNING and wanted]
        self._awaited, began_s = needs, time.monotonic()
        while time.monotonic() < began_s + (_OFF_PATH_PATIENCE_S if self.differences else _PATIENCE_S):
            real = self._facts()
            if any(follower.failure for follower in self._followers):
                raise StepFailed("a client has failed")
            is_reached = all(
                agrees(fact, real.get(fact), wanted) or is_in_vain(fact, real.get(fact), wanted)
                for fact, wanted in changed.items()
            )
            if is_reached and not any(self.cluster.is_starting(self._ids.real(node)) for node in started):
                break
            if self._stopping.wait(_POLL_S):
                break
        self.held_s += time.monotonic() - began_s

    def _facts(self) -> dict[Fact, Any]:
        """Return the real state, with the simulation's ids of the controllers."""
        facts = self.cluster.facts()
        for node in self.cluster.controllers:
            facts[Fact(Aspect.RUNNING, node)] = self.cluster.is_running(self._ids.real(node))
        for number, follower in enumerate(self._followers):
            facts[Fact(Aspect.OPERATIONS, number)] = follower.finished
            facts[Fact(Aspect.PAUSES, number)] = follower.pauses
        return facts

    # --- steps ------------------------------------------------------------------------------------------------------

    def _take(self, step: RehearsedStep) -> None:
        match step:
            case Invoke(operation):
                self._followers[operation.client].begin(step)
            case Resume(client):
                self._followers[client].resume()
            case CreateInternal(topic):
                min_isr = {"min.insync.replicas": self.cluster.settings["transaction.state.log.min.isr"]}
                configs = _INTERNAL_TOPIC | (min_isr if topic == TRANSACTIONS_TOPIC else {})
                self._request(step, Op("create-topic", key=topic, assignments=step.placement, configs=configs))
            case ElectPreferred(partition):
                self._request(step, Op("elect-leader", key=partition, election_type="preferred"))
            case Inject():
                self._inject(step)
            case Undo(index):
                self.end(self._faults[index])
            case Heal():
                self.heal()
            case _:
                assert isinstance(step, Finish)

    def _request(self, step: RehearsedStep, operation: Op) -> None:
        """Do what the simulated cluster has done by itself. It is no client's operation, so the history omits it."""
        began_s = time.monotonic()
        if (broker := self.cluster.serving_broker()) is not None:
            self._admin.connect_to(broker)
        try:
            self._admin.run(operation)
        except RequestFailed as failure:
            if failure.error not in (errors.TOPIC_ALREADY_EXISTS, errors.ELECTION_NOT_NEEDED):
                self._differs(f"{step} at {seconds(step.at_us)} ended with {failure.error}")
        self.held_s += time.monotonic() - began_s

    def _inject(self, step: Inject) -> None:
        cluster, ids, fault = self.cluster, self._ids, step.fault
        active = cluster.observer.controller
        is_same_leader = step.controller is None or (active is not None and ids.match(step.controller, active))
        victims = _nodes(step.hits)
        if KINDS[fault.kind].has_target and len(victims) == 1:
            fault = replace(fault, target={"role": "node", "id": victims[0]})
        fault = replace(
            fault,
            target=self._with_real_ids(fault.target),
            other=fault.other and self._with_real_ids(fault.other),
            period_us=fault.period_us or step.hits[0].period_us or None,
            at_point=None,
            until=None,
            draws=stream_number(fault, step.index),
        )
        cluster.placement = step.placement
        first = len(cluster.recorder.events)
        index = self._faults[step.index] = self.begin_fault(self._pace.fault(fault))
        events = [one for one in cluster.recorder.events[first:] if isinstance(one, ev.Injected) and one.fault == index]
        # An operator's request has an error until it is answered.
        hits = [one for one in events if one.error is None or KINDS[fault.kind].plane == "administration"]
        ids.fix(victims)
        ids.fix([node for link in _links(step.hits) for node in link] if len(_links(step.hits)) <= 2 else [])
        wanted = sorted(map(ids.real, victims))
        where = f"{step} at {seconds(step.at_us)}"
        if not hits:
            self._differs(f"{where} was skipped")
        elif _nodes(hits) != wanted:
            self._differs(f"{where} hit the nodes {_nodes(hits)}, but {wanted} in the simulation")
        elif _links(hits) != {(ids.real(source), ids.real(to)) for source, to in _links(step.hits)}:
            self._differs(f"{where} hit other links than in the simulation")
        elif not is_same_leader and (active in wanted or step.controller in victims or _links(hits)):
            self._differs(
                f"at {where}, node {active} was the active controller, but {step.controller} in the simulation"
            )

    def _with_real_ids(self, target: Mapping[str, Any]) -> dict[str, Any]:
        real = dict(target)
        if "id" in real:
            real["id"] = self._ids.real(real["id"])
        if "and" in real:
            real["and"] = list(map(self._with_real_ids, real["and"]))
        return real

    # --- the end ----------------------------------------------------------------------------------------------------

    def _read_back(self) -> None:
        FinalReadGate(self.cluster, self._stopping).wait(0)
        if self._stopping.is_set():
            raise StepFailed("the run has ended before its final reads")
        self.cluster.facts()
        reads = [read | Op(insist=True) for read in self._final_reads(list(self.cluster.recorder.events))]
        with self.cluster.host(self.cluster.client_ids[0]).entered():
            self.clients[0].run_all(reads)

    def _final_reads(self, events: Sequence[Event]) -> Iterator[Op]:
        metadata = self.cluster.metadata
        has_lasting_fault = any(fault.remains for fault in self._written.schedule)
        partitions = [key for key in metadata.partitions() if not has_lasting_fault or metadata.leader_of(key)]
        level = READ_COMMITTED if uses_transactions(self._written) else None
        return reads_of_written(events, list(metadata.partitions()), partitions, level)


def _nodes(hits: Sequence[ev.Injected]) -> list[int]:
    return sorted({node for hit in hits for node in hit.nodes})


def _links(hits: Sequence[ev.Injected]) -> set[tuple[int, int]]:
    return {(source, to) for hit in hits for source, to in hit.links or ()}
