"""Simulates one scenario with the least workload that can show a loss, a duplicate or an outage.

Every fault comes at the worst moment. A consumer has just committed, and two producers have sent a record each. The
first record is acknowledged. With acks=all the second is replicated but not answered; with acks=1 or 0 it is
acknowledged, and no follower has fetched it. A power loss destroys the last acknowledged data unless it was synced.

While the nodes are down, clients try to write and to commit until every timeout that could help has expired. Then the
nodes are repaired one by one, and the partition and the group's offset are read back.
"""

import json
import pickle
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from typing import Any

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.advice.copies import Copies
from fencepost.harness.advice.downtime import controller_outage_us, longest_outages_us, waits_of
from fencepost.harness.advice.driver import Driver
from fencepost.harness.advice.layout import Layout
from fencepost.harness.advice.outcome import (
    PERMANENT_US,
    UNTIL_REPAIRED_US,
    DataLoss,
    FailureOutcome,
    unknown,
    worse_of,
)
from fencepost.harness.advice.quorum import leader_has_topic, return_together
from fencepost.harness.advice.scenarios import CRASH, DISK, LOG_DIRECTORY, PARTITION, POWER, STOP, Hit, Scenario
from fencepost.harness.analysis.outages.measurement import Outage, outages
from fencepost.harness.analysis.outages.totals import OutageStats
from fencepost.harness.debugger.checkpoints import deep_recursion
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.simulation.recovered import has_recovered
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.workload import GROUPS, TOPICS
from fencepost.histories.event import OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.vocabulary import FinalOffsets, FinalRead
from fencepost.model.configuration.modelled import NEVER
from fencepost.model.configuration.shape import Shape

TOPIC = TOPICS[0]
#: The clients: two producers, one whose answers come late, the consumer whose commits are checked, the consumer that
#: tests whether groups work, and the administrator.
_FIRST, _SECOND, _LATE, _CONSUMER, _PROBE, _ADMIN = range(6)
#: Each poll returns one of these records, so each commit has a new offset, also while writes are refused.
_BACKLOG = 40
#: A power loss keeps a random part of the page cache. Up to this many seeds are tried until it loses the last data.
_SEEDS = 12
#: With acks below all, the maximum number of round trips that producers make during a leader's handover.
_HANDOVER_WRITES = 200
#: The number of attempts to get data acknowledged between two flushes.
_BETWEEN_FLUSHES = 3
#: The number of polls for a record whose offset is not committed yet.
_POLLS = 3


@dataclass(frozen=True, slots=True)
class Task:
    """One scenario on the user's cluster, reduced to the layout."""

    spec: RunSpec
    layout: Layout
    scenario: Scenario


class _NotWorstError(Exception):
    """A power loss happened to spare data that it could have destroyed."""


class _NoEvidenceError(Exception):
    """The run cannot show what the scenario does."""


def reduced(spec: RunSpec, layout: Layout, clients: int, offsets_partitions: int) -> RunSpec:
    """The spec with only the nodes of the layout."""
    shape = spec.shape
    return replace(
        spec,
        shape=Shape(shape.controllers, layout.brokers, clients, shape.combined, shape.zookeepers),
        properties={**spec.properties, "offsets.topic.num.partitions": str(offsets_partitions)},
    )


def simulate(task: Task) -> FailureOutcome:
    """Run the scenario. A crash of the model gives an outcome with a gap in its evidence."""
    spec = reduced(task.spec, task.layout, _ADMIN + 1, 1)
    spec = replace(
        spec,
        mode="zk" if spec.mode == "migration" else spec.mode,
        steady=True,
        properties={**spec.properties, "allow.everyone.if.no.acl.found": "true"},
        consumer_properties={**spec.consumer_properties, "max.poll.records": "1"},
    )
    with infrequent_gc():
        for seed in range(spec.seed, spec.seed + _SEEDS):
            try:
                return _worst_outcome(replace(spec, seed=seed), task.layout, task.scenario)
            except _NotWorstError:
                continue
            except _NoEvidenceError as error:
                return unknown(str(error))
            except Exception as error:  # one broken run must not hide the other rows
                return unknown(f"the model crashed: {type(error).__name__}: {error}")
    return unknown("no simulated power loss destroyed the page cache")


def _worst_outcome(spec: RunSpec, layout: Layout, scenario: Scenario) -> FailureOutcome:
    """If the order of the repairs may have saved data, further runs try the orders that are worse."""
    run = _started(spec, layout, scenario.active)
    worst = run.outcome(scenario)
    if run.overtaken is not None and DataLoss.KEPT in (worst.records, worst.offsets):
        worst = worse_of(worst, _started(spec, layout, scenario.active).outcome(scenario, returns_first=run.overtaken))
    if run.empty_majority() and {worst.records, worst.offsets} & {DataLoss.KEPT, DataLoss.COPY_LEFT}:
        worst = worse_of(worst, _started(spec, layout, scenario.active).outcome(scenario, together=True))
    return worst


def _started(spec: RunSpec, layout: Layout, active: int) -> "_Run":
    """A run that is ready for its first fault. All scenarios of a cluster share this beginning, so it is copied."""
    # Written just now by this process, and never stored.
    run: _Run = pickle.loads(_pickled_start(_Start(json.dumps(spec.to_data()), layout, active, spec)))
    return run


@dataclass(frozen=True, slots=True)
class _Start:
    """The key of a shared beginning. A spec cannot be hashed, so its JSON stands for it."""

    spec_json: str
    layout: Layout
    active: int
    spec: RunSpec = field(compare=False)


@lru_cache(maxsize=8)
def _pickled_start(start: _Start) -> bytes:
    run = _Run(start.spec, start.layout)
    run.start(start.active)
    with deep_recursion():
        return pickle.dumps(run, protocol=5)


def _consume(client: int) -> tuple[dict[str, Any], ...]:
    """Poll and commit. A static member can rejoin without waiting for its old session to expire."""
    member = {"group": GROUPS[client - _CONSUMER], "topics": [TOPIC], "instance": f"instance-{client}"}
    return {"f": "poll", **member}, {"f": "commit-offsets", **member}


def _is_ok(answer: Event | None) -> bool:
    return answer is not None and answer.type == OK


class _Run:
    def __init__(self, spec: RunSpec, layout: Layout) -> None:
        config = config_of(spec)
        self._spec, self._layout = spec, layout
        self._producer = config.producer
        self._waits = waits_of(spec, config)
        self._driver = Driver(spec, self._waits.step_us)
        self._cluster = self._driver.cluster
        self._copies = Copies(self._cluster, GROUPS[0], PARTITION)
        self._hop_us = self._cluster.simulation.physics.link_latency_us
        #: Node ids by position.
        self._ids: list[int] = []
        #: Position -> its faults that are not repaired, in the order in which the nodes failed.
        self._down: dict[int, list[int]] = {}
        #: The positions that have lost a disk or a log directory.
        self._wiped: set[int] = set()
        self._has_groups = bool(layout.offsets)
        #: Whether writes and commits have resumed after every fault so far.
        self._writes_resume = self._groups_resume = True
        #: A broker that lost data, and was still down when another one returned and was elected.
        self.overtaken: int | None = None

    def outcome(self, scenario: Scenario, returns_first: int | None = None, together: bool = False) -> FailureOutcome:
        driver = self._driver
        began_us = driver.now_us
        losing_power = next(
            (
                self._ids[hit.position]
                for hit in scenario.last
                if hit.kind == POWER and hit.position < self._layout.brokers
            ),
            None,
        )
        for hit in scenario.earlier:
            if scenario.is_rolling:
                # Clients learn of new leaders only from an error.
                for client in (_FIRST, _SECOND, *[_CONSUMER] * self._has_groups):
                    self._serves(client, self._waits.resume_us)
            self._fail([hit], losing_power)
            if scenario.is_rolling:
                self._probe()
                self._repair()
                if not self._await_recovery():
                    raise _NoEvidenceError("the cluster did not recover during the rolling restart")
        if scenario.last:
            if scenario.earlier and scenario.is_settled:
                self._settle()
            self._fail(scenario.last, losing_power)
            self._probe()
        found = self._outages(began_us)
        if controller_outage_us(found) == UNTIL_REPAIRED_US:
            # An election may still be under way.
            driver.sleep(self._waits.election_us)
            found = self._outages(began_us)
        writes_us, groups_us = longest_outages_us(found, self._producer.acks)
        had_empty_leader = together and self._repair_empty_majority()
        self._repair(returns_first)
        outcome = self._read_back(
            had_empty_leader,
            writes_us if self._writes_resume else UNTIL_REPAIRED_US,
            (groups_us if self._groups_resume else UNTIL_REPAIRED_US) if self._has_groups else None,
        )
        outcome.evidence.gap(*driver.skipped)
        return replace(
            outcome,
            controller_us=controller_outage_us(found),
            away=OutageStats.of(found),
            spec=driver.spec() if outcome.loss else None,
        )

    def _outages(self, from_us: int) -> list[Outage]:
        return [
            outage
            for outage in outages(self._driver.header, self._cluster.recorder.events)
            if outage.until_us > from_us or not outage.ended
        ]

    # --- before the failure ---------------------------------------------------------------------------------------

    def start(self, active: int) -> None:
        """Start the cluster, place the replicas relative to the active controller, and run each client once."""
        driver, layout, limit_us = self._driver, self._layout, self._waits.resume_us
        if not self._await_recovery():
            raise _NoEvidenceError("the cluster does not start with these settings")
        self._ids = self._node_ids(active)
        placed = {TOPIC: layout.replicas, OFFSETS_TOPIC: layout.offsets}
        driver.pin(
            {topic: [[self._ids[position] for position in replicas]] for topic, replicas in placed.items() if replicas}
        )
        driver.call(
            _ADMIN,
            limit_us,
            {
                "f": "create-topic",
                "key": TOPIC,
                "partitions": 1,
                "replication_factor": len(layout.replicas),
                "configs": self._spec.topic_config,
                "retry": True,
            },
        )
        self._await_recovery()
        driver.sleep(self._waits.step_us)
        for client, records in ((_FIRST, _BACKLOG), (_SECOND, 1), (_LATE, 1)):
            driver.call(client, limit_us, {**self._write(confirmed=True), "count": records})
        if not self._copies.acknowledged:
            raise _NoEvidenceError("no record was acknowledged before the failure")
        if self._has_groups:
            driver.send(_CONSUMER, *_consume(_CONSUMER))
            if not (self._serves(_PROBE, limit_us) and self._serves(_CONSUMER, limit_us)):
                raise _NoEvidenceError("no offset was committed before the failure")
        self._await_recovery()

    def _node_ids(self, active: int) -> list[int]:
        cluster, layout = self._cluster, self._layout
        roles = cluster.roles()
        ids = {active: roles["active-controller"][0]}
        if cluster.zookeepers:
            ids[layout.quorum[0]] = roles["zookeeper-leader"][0]
        for positions, nodes in (
            (layout.quorum, cluster.zookeepers or cluster.controllers),
            (range(layout.brokers), cluster.brokers),
        ):
            free = [node for node in nodes if node not in ids.values()]
            ids.update(zip([position for position in positions if position not in ids], free, strict=True))
        return [ids[position] for position in sorted(ids)]

    # --- clients --------------------------------------------------------------------------------------------------

    def _write(self, confirmed: bool = False) -> dict[str, Any]:
        """A write as the user's producers send it. confirmed: with acks=1 in place of 0, to learn if it succeeds."""
        acks = self._producer.required_acks
        return {
            "f": "produce",
            "topic": TOPIC,
            "partition": 0,
            "count": 1,
            "acks": acks or int(confirmed),
            "idempotent": self._producer.enable_idempotence,
            "retries": True,
        }

    def _serves(self, client: int, limit_us: int) -> bool:
        """Return whether a new write or commit of the client succeeds in time. The client keeps retrying."""
        driver, end_us = self._driver, self._driver.now_us + limit_us
        operations = _consume(client) if client in (_CONSUMER, _PROBE) else (self._write(confirmed=True),)
        while driver.wait(lambda: driver.is_idle(client), end_us - driver.now_us):
            if _is_ok(driver.call(client, max(end_us - driver.now_us, self._waits.answer_us), *operations)):
                return True
            if driver.now_us >= end_us:
                break
            driver.sleep(self._waits.step_us)
        return False

    def _commit(self) -> bool:
        """Whether a commit of a new offset is acknowledged. A poll can return nothing, as after a follower has
        stopped in ZooKeeper mode. The commit then repeats the last offset, so its loss would not show."""
        before = self._copies.committed
        for _ in range(_POLLS):
            if not _is_ok(self._driver.call(_CONSUMER, self._waits.answer_us, *_consume(_CONSUMER))):
                break
            if self._copies.committed != before:
                return True
        return False

    def _probe(self) -> None:
        """Find out whether writes and commits resume while the nodes are down."""
        driver, limit_us = self._driver, self._waits.resume_us
        end_us = driver.now_us + limit_us
        if self._has_groups and self._groups_resume:
            driver.send(_PROBE, *_consume(_PROBE))
        self._writes_resume = self._writes_resume and self._serves(_FIRST, limit_us)
        if self._has_groups and self._groups_resume:
            left_us = max(end_us - driver.now_us, self._waits.detect_us)
            self._groups_resume = self._serves(_PROBE, left_us)

    def _settle(self) -> None:
        """Simulate a long maintenance. If writes or commits are refused, wait until the last ones are on disk."""
        end_us = self._driver.now_us + self._cluster.simulation.physics.dirty_expire_us
        self._probe()
        if not (self._writes_resume and self._groups_resume):
            self._driver.sleep(end_us - self._driver.now_us)

    def _write_pair(self) -> None:
        """Write two records at once, and return at the acknowledgement. The first uses up the pending fetches."""
        driver, copies = self._driver, self._copies
        idle = [client for client in (_FIRST, _SECOND) if driver.is_idle(client)]
        wanted = len(copies.acknowledged) + min(len(idle), 1 if self._producer.acks == "all" else 2)
        for client in idle:
            driver.send(client, self._write())
        if self._producer.acks == "0":
            driver.sleep(self._hop_us * 3 // 2)
        else:
            driver.wait(lambda: len(copies.acknowledged) >= wanted, self._waits.answer_us)

    # --- faults ---------------------------------------------------------------------------------------------------

    def _fail(self, hits: Sequence[Hit], losing_power: int | None) -> None:
        """Inject faults at the worst moment, and wait until the cluster can have noticed them.

        losing_power: a broker that loses power now or in a later step.
        """
        driver, copies = self._driver, self._copies
        held = self._before_failure()
        brokers = [(hit.kind, self._ids[hit.position]) for hit in hits if hit.position < self._layout.brokers]
        if losing_power is not None:
            self._avoid_flushes(losing_power)
        before = {node: copies.on_disk(node) for _, node in brokers}
        volatile = {node: copies.only_in_page_cache(node) for kind, node in brokers if kind == POWER}
        self._inject(hits)
        if any(records & copies.on_disk(node) for node, records in volatile.items()):
            raise _NotWorstError
        for node, records in before.items():
            copies.note_destroyed(node, records)
        for number in held:
            driver.repair(number)
        stopping = [hit.position for hit in hits if hit.kind == STOP]
        if stopping:
            self._await_stop(stopping)
        if len(stopping) < len(hits) or not self._cluster.config.controlled_shutdown_enable:
            driver.sleep(self._waits.detect_us)

    def _before_failure(self) -> list[int]:
        """Commit and write. Returns the fault that holds back an answer, if a retry can cause a duplicate."""
        driver, producer, held = self._driver, self._producer, []
        if self._has_groups and driver.is_idle(_CONSUMER):
            self._commit()
        if not producer.enable_idempotence and producer.retries and producer.acks != "0" and driver.is_idle(_LATE):
            target = {"role": "node", "id": self._cluster.client_ids[_LATE]}
            held = driver.inject([{"kind": "one-way", "direction": "in", "target": target}])
            driver.send(_LATE, self._write())
        # Followers finish fetching what came before, and wait at the leader again.
        driver.sleep(10 * self._hop_us)
        self._write_pair()
        return held

    def _avoid_flushes(self, broker: int) -> None:
        """With a flush interval, the last data may just have been synced. Commit and write again until it is not."""
        driver, copies, config = self._driver, self._copies, self._cluster.config
        flushes = (
            config.log_flush_interval_messages != NEVER
            or config.log_flush_interval_us is not None
            or any(name.startswith("flush.") for name in self._spec.topic_config)
        )
        attempts = range(_BETWEEN_FLUSHES * flushes)
        for _ in attempts if self._has_groups else ():
            if copies.commit_record in copies.only_in_page_cache(broker) or not self._commit():
                break
        if flushes and self._has_groups:
            # The commits have given the followers time to fetch.
            driver.sleep(10 * self._hop_us)
            self._write_pair()
        for _ in attempts:
            if copies.acknowledged[-1] in copies.only_in_page_cache(broker):
                break
            # An odd number of records, so that every second attempt misses a flush after every second record.
            driver.sleep(10 * self._hop_us)
            if not driver.is_idle(_FIRST) or not _is_ok(
                driver.call(_FIRST, self._waits.answer_us, self._write(confirmed=True))
            ):
                break
            if self._producer.acks != "all":
                driver.sleep(10 * self._hop_us)
                self._write_pair()

    def _inject(self, hits: Sequence[Hit]) -> None:
        numbers = self._driver.inject(
            [
                {"kind": hit.kind, "target": {"role": "node", "id": self._ids[hit.position]}, **hit.directory_fields()}
                for hit in hits
            ]
        )
        self._wiped.update(hit.position for hit in hits if hit.kind in (DISK, LOG_DIRECTORY))
        for hit, number in zip(hits, numbers, strict=True):
            self._down.setdefault(hit.position, []).append(number)

    def _await_stop(self, positions: Sequence[int]) -> None:
        """Wait for controlled shutdowns. A supervisor kills a process that does not end, as without a quorum."""
        cluster, nodes = self._cluster, {self._ids[position] for position in positions}
        if self._producer.acks != "all" and len(self._layout.replicas) > len(self._down):
            for _ in range(_HANDOVER_WRITES):
                if nodes.isdisjoint(cluster.leaders_of(PARTITION)):
                    break
                self._write_pair()
        if not self._driver.wait(lambda: not any(map(cluster.is_running, nodes)), 2 * self._waits.detect_us):
            self._inject([Hit(CRASH, position) for position in positions if cluster.is_running(self._ids[position])])
            self._driver.sleep(self._waits.detect_us)
        self._driver.sleep(self._waits.step_us)

    def empty_majority(self) -> list[int]:
        """The members of the quorum that have lost their disks, if they are a majority."""
        wiped = [position for position in self._layout.quorum if position in self._wiped]
        return wiped if 2 * len(wiped) > len(self._layout.quorum) else []

    def _repair_empty_majority(self) -> bool:
        running = [self._ids[position] for position in self._layout.quorum if position not in self._down]
        faults = [number for position in self.empty_majority() for number in self._down.pop(position)]
        return return_together(self._driver, self._waits, faults, running, TOPIC)

    def _repair(self, returns_first: int | None = None) -> None:
        """The quorum returns first. Then each broker has time to be elected before the next one returns."""
        order = sorted(self._down, key=lambda position: (position < self._layout.brokers, position != returns_first))
        had_leader = bool(self._reachable_leaders())
        for position in order:
            before = self._copies.on_disk(self._ids[position])
            for number in self._down.pop(position):
                self._driver.repair(number)
            # The model empties a failed log directory only when it is replaced.
            self._copies.note_destroyed(self._ids[position], before)
            if self._down and position < self._layout.brokers:
                has_leader = self._driver.wait(lambda: bool(self._reachable_leaders()), 2 * self._waits.detect_us)
                if has_leader and not had_leader:
                    self.overtaken = next((one for one in self._down if self._ids[one] in self._copies.damaged), None)
                had_leader = has_leader

    def _reachable_leaders(self) -> set[int]:
        return set(self._cluster.leaders_of(PARTITION)).difference(self._ids[position] for position in self._down)

    # --- after the repair -----------------------------------------------------------------------------------------

    def _await_recovery(self) -> bool:
        return self._driver.wait(self._supervise, 2 * self._waits.resume_us)

    def _supervise(self) -> bool:
        """Restart nodes that exited, and return whether the cluster has recovered.

        A voter exits when it returns with an empty disk and hears that it is the leader.
        """
        for node in self._cluster.servers:
            self._cluster.start_node(node)
        return has_recovered(self._cluster.describe())

    def _knows_topic(self) -> bool:
        """Whether the leader of the quorum has the topic. With half of the disks lost, there may never be a leader:
        a member with a new directory cannot vote in a dynamic quorum (KIP-853)."""
        has_topic = leader_has_topic(self._cluster, TOPIC)
        if has_topic is None:
            return 2 * len(self._wiped.intersection(self._layout.quorum)) < len(self._layout.quorum)
        return has_topic

    def _read_back(self, had_empty_leader: bool, writes_us: int, groups_us: int | None) -> FailureOutcome:
        driver, copies, evidence = self._driver, self._copies, Evidence()
        driver.sleep(self._waits.step_us)
        is_recovered = self._await_recovery()
        acknowledged = copies.acknowledged
        evidence.check("acknowledged records", len(acknowledged))
        evidence.check("committed offsets", self._has_groups)
        outcome = FailureOutcome(evidence, writes_us=writes_us, groups_us=groups_us, copies=copies.fewest)
        if had_empty_leader or not self._knows_topic():
            records, offsets = (
                max(DataLoss.METADATA, self._loss(names)) for names in (acknowledged, [copies.commit_record])
            )
            return replace(
                outcome,
                records=records,
                offsets=offsets if self._has_groups else None,
                writes_us=PERMANENT_US,
                groups_us=PERMANENT_US if self._has_groups else None,
                example="the quorum has lost its metadata or its majority, and Kafka cannot serve any topic",
            )
        limit_us = self._waits.resume_us
        read = driver.call(_ADMIN, limit_us, {"f": "final-read", "topic": TOPIC, "partition": 0})
        if not is_recovered or not isinstance(read, FinalRead) or read.type != OK:
            evidence.gap("the cluster did not recover after the repair, so its data could not be read")
            gone = [record for record in acknowledged if not copies.has_copy(record)]
            return replace(outcome, records=self._loss(gone), writes_us=PERMANENT_US, example=self._example(gone))
        present = [record for _, record in read.records]
        missing = [record for record in acknowledged if record not in present]
        outcome = replace(
            outcome,
            records=self._loss(missing),
            duplicates=len(set(present)) < len(present),
            example=self._example(missing),
        )
        return self._with_offsets(outcome) if self._has_groups else outcome

    def _with_offsets(self, outcome: FailureOutcome) -> FailureOutcome:
        copies = self._copies
        read = self._driver.call(
            _ADMIN, self._waits.resume_us, {"f": "final-offsets", "group": GROUPS[0], "partitions": [[TOPIC, 0]]}
        )
        if not isinstance(read, FinalOffsets) or read.type != OK:
            outcome.evidence.gap("the committed offsets could not be read after the repair")
            return outcome
        offset = read.offsets.get(PARTITION, -1)
        if copies.may_be_committed(offset):
            return replace(outcome, offsets=DataLoss.KEPT)
        found = "no offset" if offset < 0 else f"offset {offset}"
        return replace(
            outcome,
            offsets=self._loss([copies.commit_record]),
            example=outcome.example
            or (f"a group committed offset {copies.committed}, and has {found} after the repair"),
        )

    def _loss(self, missing: Sequence[str]) -> DataLoss:
        return max(
            (DataLoss.COPY_LEFT if self._copies.has_copy(record) else DataLoss.NO_COPY for record in missing),
            default=DataLoss.KEPT,
        )

    def _example(self, missing: Sequence[str]) -> str | None:
        if not missing:
            return None
        return (
            f"{len(missing)} of {len(self._copies.acknowledged)} records that were written with "
            f"acks={self._producer.acks} are gone after the repair"
        )
