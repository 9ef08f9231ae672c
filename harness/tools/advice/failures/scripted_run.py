"""One run of a scenario, with the least workload that can show a loss, a duplicate or an outage.

Every fault comes at the worst moment. A consumer has just committed, and two producers have sent a record each. The
first record is acknowledged. With acks=all the second is replicated but not answered; with acks=1 or 0 it is
acknowledged, and no follower has fetched it. A power loss destroys the last acknowledged data unless it was synced.

While the nodes are down, clients try to write and to commit until every timeout that could help has expired. Then the
nodes are repaired one by one, and the partition and the group's offset are read back.

A scenario is made of *hits*, each a kind of fault on one position of the layout. The `earlier` hits come one by one,
and the `last` at once. `driver` advances the simulation and injects faults, and `Copies` tracks which disks have each
acknowledged record.

The clients are the producers FIRST and SECOND, a producer LATE whose answer is held back, the CONSUMER whose commits
are checked, a consumer PROBE that tests whether groups work, and the ADMIN.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.results.analysis.outages.measurement import Outage, outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.simulation.recovered import has_recovered
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.clients import GROUPS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.cluster.layout import Layout
from fencepost.harness.tools.advice.failures.copies import Copies
from fencepost.harness.tools.advice.failures.downtime import controller_outage_us, longest_outages_us, waits_of
from fencepost.harness.tools.advice.failures.driver import Driver
from fencepost.harness.tools.advice.failures.guarantees import check_guarantees
from fencepost.harness.tools.advice.failures.quorum import leader_has_topic, return_together
from fencepost.harness.tools.advice.failures.scenario_clients import (
    ADMIN,
    CONSUMER,
    FIRST,
    LATE,
    PROBE,
    SECOND,
    TOPIC,
    ScenarioClients,
    consume,
    is_ok,
)
from fencepost.harness.tools.advice.failures.scenarios import (
    CRASH,
    DISK,
    LOG_DIRECTORY,
    PARTITION,
    POWER,
    STOP,
    FailureScenario,
    Hit,
)
from fencepost.harness.tools.advice.results.outcome import (
    NOTHING_ACKNOWLEDGED,
    PERMANENT_US,
    UNTIL_REPAIRED_US,
    DataLoss,
    FailureOutcome,
)
from fencepost.histories.event import OK
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC, TIERED_TOPIC, is_on
from fencepost.histories.vocabulary import FinalOffsets, FinalRead
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import NEVER
from fencepost.nemesis.core.faults import Fault

#: Each poll returns one of these records, so each commit has a new offset, also while writes are refused.
BACKLOG = 40
#: With acks below all, the maximum number of round trips that producers make during a leader's handover.
_HANDOVER_WRITES = 200
#: The number of attempts to get data acknowledged between two flushes.
_BETWEEN_FLUSHES = 3
#: Within this many network hops, the followers have fetched all records and wait at the leader again.
_REPLICATION_HOPS = 10


class NotWorstError(Exception):
    """A power loss happened to spare data that it could have destroyed."""


class NoEvidenceError(Exception):
    """The run cannot show what the scenario does."""


class ScriptedRun:
    """One simulated run of a failure scenario.

    Call `start`, and then `outcome` once.
    """

    def __init__(self, spec: RunSpec, layout: Layout) -> None:
        config = config_of(spec)
        self._spec, self._layout = spec, layout
        self._producer = config.producer
        self._waits = waits_of(spec, config)
        self._driver = Driver(spec, self._waits.step_us)
        self._cluster = self._driver.cluster
        self._copies = Copies(self._cluster, GROUPS[0], PARTITION)
        self._clients = ScenarioClients(self._driver, self._copies, self._producer, self._waits)
        self._replication_us = _REPLICATION_HOPS * self._clients.hop_us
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

    def outcome(
        self, scenario: FailureScenario, returns_first: int | None = None, together: bool = False
    ) -> FailureOutcome:
        """Inject the scenario's faults, repair the nodes, and return what was lost and how long the outages were.

        returns_first: the position of the broker that is repaired before the other brokers.
        together: the members of the quorum that have lost their disks return at once, before all other nodes.
        """
        driver = self._driver
        began_us = driver.now_us
        self._play(scenario)
        found = self._outages(began_us)
        if controller_outage_us(found) == UNTIL_REPAIRED_US:
            # An election may still be under way.
            driver.sleep(self._waits.election_us)
            found = self._outages(began_us)
        writes_us, groups_us = longest_outages_us(found, self._producer.acks)
        had_empty_leader = together and self._repair_empty_majority()
        self._repair(returns_first)
        if not self._writes_resume:
            writes_us = UNTIL_REPAIRED_US
        if not self._groups_resume:
            groups_us = UNTIL_REPAIRED_US
        outcome = self._read_back(had_empty_leader, writes_us, groups_us if self._has_groups else None)
        outcome.evidence.gap(*driver.skipped)
        # In a rolling restart the repairs end the outages of a quorum that needs all its members.
        needs_repair = scenario.is_rolling and len(self._layout.quorum) < 3
        return replace(
            outcome,
            controller_us=outcome.controller_us or (UNTIL_REPAIRED_US if needs_repair else controller_outage_us(found)),
            downtime=OutageStats.of(found),
            spec=driver.spec() if outcome.loss else None,
        )

    def outcome_of_pause(self, pause_us: int) -> FailureOutcome:
        """Stop the group's only member, and check its offset after the group has been empty for `pause_us`."""
        consumer, config = self._cluster.clients[CONSUMER].consumer, config_of(self._spec)
        if consumer.member is None:
            raise NoEvidenceError("the group had no member before its pause")
        consumer.member.close(leave=False)
        consumer.member = None
        if config.client.uses_consumer_protocol:
            # There the retention begins with the commit, but no offset of a member expires.
            self._driver.sleep(max(config.kafka.group_consumer_session_timeout_us + self._waits.detect_us, pause_us))
        else:
            self._driver.sleep(config.client.session_timeout_us + pause_us)
        return self._read_back(had_empty_leader=False, writes_us=0, groups_us=0)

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
            raise NoEvidenceError("the cluster does not start with these settings")
        self._ids = self._node_ids(active)
        placed = {TOPIC: layout.replicas, OFFSETS_TOPIC: layout.offsets}
        is_tiered = is_on(self._spec.topic_config.get(TIERED_TOPIC))
        if is_tiered:
            placed[REMOTE_METADATA_TOPIC] = layout.replicas
        driver.pin(
            {topic: [[self._ids[position] for position in replicas]] for topic, replicas in placed.items() if replicas}
        )
        driver.call(
            ADMIN,
            limit_us,
            Op(
                "create-topic",
                key=TOPIC,
                partition_count=1,
                replication_factor=len(layout.replicas),
                configs=self._spec.topic_config,
                retry=True,
            ),
        )
        self._await_recovery()
        driver.sleep(self._waits.step_us)
        if is_tiered:  # a segment of its own, because the backlog fills the next
            driver.call(FIRST, limit_us, self._clients.write(confirmed=True))
        for client, records in ((FIRST, BACKLOG), (SECOND, 1), (LATE, 1)):
            driver.call(client, limit_us, self._clients.write(confirmed=True) | Op(count=records))
        if not self._copies.acknowledged:
            raise NoEvidenceError("no record was acknowledged before the failure")
        if is_tiered:
            self._await_tiering()
        if self._has_groups:
            driver.send(CONSUMER, *consume(CONSUMER))
            if not (self._clients.serves(PROBE, limit_us) and self._clients.serves(CONSUMER, limit_us)):
                raise NoEvidenceError("no offset was committed before the failure")
        self._await_recovery()

    def _await_tiering(self) -> None:
        """Wait until the first record is only in the remote store, and its metadata is on the disks."""
        brokers = self._cluster.running_brokers()
        hosted = [brokers[self._ids[position]].replica_manager.partitions for position in self._layout.replicas]
        logs = [partitions[PARTITION].log for partitions in hosted]
        if not self._driver.wait_until(lambda: all(log.local_start_offset for log in logs), self._waits.resume_us):
            raise NoEvidenceError("no record moved to tiered storage before the failure")
        self._driver.sleep(self._cluster.simulation.latencies.dirty_expire_us)

    def _node_ids(self, active: int) -> list[int]:
        """Return the node at each position. The elected nodes get their positions, and the others fill the rest."""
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

    # --- during the failure ---------------------------------------------------------------------------------------

    def _play(self, scenario: FailureScenario) -> None:
        on_brokers = [hit for hit in scenario.last if hit.position < self._layout.brokers]
        losing_power = next((self._ids[hit.position] for hit in on_brokers if hit.kind == POWER), None)
        for hit in scenario.earlier:
            if scenario.is_rolling:
                self._fail_and_repair(hit, losing_power)
            else:
                self._fail([hit], losing_power)
        if scenario.last:
            if scenario.earlier and scenario.is_settled:
                self._settle()
            self._fail(scenario.last, losing_power)
            self._probe()

    def _fail_and_repair(self, hit: Hit, losing_power: int | None) -> None:
        """Take one step of a rolling restart."""
        # Clients learn of new leaders only from an error.
        clients = (FIRST, SECOND, CONSUMER) if self._has_groups else (FIRST, SECOND)
        for client in clients:
            self._clients.serves(client, self._waits.resume_us)
        self._fail([hit], losing_power)
        self._probe()
        self._repair()
        if not self._await_recovery():
            raise NoEvidenceError("the cluster did not recover during the rolling restart")

    def _probe(self) -> None:
        """Find out whether writes and commits resume while the nodes are down."""
        driver, limit_us = self._driver, self._waits.resume_us
        end_us = driver.now_us + limit_us
        if self._has_groups and self._groups_resume:
            driver.send(PROBE, *consume(PROBE))
        self._writes_resume = self._writes_resume and self._clients.serves(FIRST, limit_us)
        if self._has_groups and self._groups_resume:
            left_us = max(end_us - driver.now_us, self._waits.detect_us)
            self._groups_resume = self._clients.serves(PROBE, left_us)

    def _settle(self) -> None:
        """Simulate a long maintenance. If writes or commits are refused, wait until the last ones are on disk."""
        end_us = self._driver.now_us + self._cluster.simulation.latencies.dirty_expire_us
        self._probe()
        if not (self._writes_resume and self._groups_resume):
            self._driver.sleep(end_us - self._driver.now_us)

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
            raise NotWorstError
        for node, records in before.items():
            copies.note_destroyed(node, records)
        for number in held:
            driver.end(number)
        stopping = [hit.position for hit in hits if hit.kind == STOP]
        if stopping:
            self._await_stop(stopping)
        if len(stopping) < len(hits) or not self._cluster.config.controlled_shutdown_enable:
            driver.sleep(self._waits.detect_us)

    def _before_failure(self) -> list[int]:
        """Commit and write. Returns the fault that holds back an answer, if a retry can cause a duplicate."""
        driver, producer, held = self._driver, self._producer, []
        if self._has_groups and driver.is_idle(CONSUMER):
            self._clients.commit()
        if not producer.enable_idempotence and producer.retries and producer.acks != "0" and driver.is_idle(LATE):
            target = {"role": "node", "id": self._cluster.client_ids[LATE]}
            held = driver.inject([Fault("one-way", duration_us=0, target=target, direction="in")])
            driver.send(LATE, self._clients.write())
        driver.sleep(self._replication_us)
        self._clients.write_pair()
        return held

    def _avoid_flushes(self, broker: int) -> None:
        """With a flush interval, the last data may just have been synced. Commit and write again until it is not."""
        driver, copies, config = self._driver, self._copies, self._cluster.config
        flushes = (
            config.log_flush_interval_messages != NEVER
            or config.log_flush_interval_us is not None
            or any(name.startswith("flush.") for name in self._spec.topic_config)
        )
        if not flushes:
            return
        if self._has_groups:
            for _ in range(_BETWEEN_FLUSHES):
                if copies.commit_record in copies.only_in_page_cache(broker) or not self._clients.commit():
                    break
            # The commits have given the followers time to fetch.
            driver.sleep(self._replication_us)
            self._clients.write_pair()
        for _ in range(_BETWEEN_FLUSHES):
            if copies.acknowledged[-1] in copies.only_in_page_cache(broker):
                break
            # An odd number of records, so that every second attempt misses a flush after every second record.
            driver.sleep(self._replication_us)
            if not driver.is_idle(FIRST) or not is_ok(
                driver.call(FIRST, self._waits.answer_us, self._clients.write(confirmed=True))
            ):
                break
            if self._producer.acks != "all":
                driver.sleep(self._replication_us)
                self._clients.write_pair()

    def _inject(self, hits: Sequence[Hit]) -> None:
        numbers = self._driver.inject([hit.fault(self._ids[hit.position]) for hit in hits])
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
                self._clients.write_pair()
        if not self._driver.wait_until(lambda: not any(map(cluster.is_running, nodes)), 2 * self._waits.detect_us):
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
        """Bring the failed nodes back, the quorum first. Each broker has time to be elected before the next returns."""
        order = sorted(self._down, key=lambda position: (position < self._layout.brokers, position != returns_first))
        had_leader = bool(self._reachable_leaders())
        for position in order:
            before = self._copies.on_disk(self._ids[position])
            for number in self._down.pop(position):
                self._driver.end(number)
            # The model empties a failed log directory only when it is replaced.
            self._copies.note_destroyed(self._ids[position], before)
            if self._down and position < self._layout.brokers:
                has_leader = self._driver.wait_until(lambda: bool(self._reachable_leaders()), 2 * self._waits.detect_us)
                if has_leader and not had_leader:
                    self.overtaken = next(
                        (server for server in self._down if self._ids[server] in self._copies.damaged), None
                    )
                had_leader = has_leader

    def _reachable_leaders(self) -> set[int]:
        return set(self._cluster.leaders_of(PARTITION)).difference(self._ids[position] for position in self._down)

    # --- after the repair -----------------------------------------------------------------------------------------

    def _await_recovery(self) -> bool:
        return self._driver.wait_until(self._supervise, 2 * self._waits.resume_us)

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
        if not acknowledged:
            evidence.gap(NOTHING_ACKNOWLEDGED)
        evidence.check("committed offsets", 1 if self._has_groups else 0)
        outcome = FailureOutcome(evidence, writes_us=writes_us, groups_us=groups_us, copies=copies.fewest)
        if had_empty_leader or not self._knows_topic():
            return self._without_metadata(outcome)
        limit_us = self._waits.resume_us
        read = driver.call(ADMIN, limit_us, Op("final-read", topic=TOPIC, partition=0))
        if not is_recovered or not isinstance(read, FinalRead) or read.type != OK:
            evidence.gap("the cluster did not recover after the repair, so its data could not be read")
            gone = [record for record in acknowledged if not copies.has_copy(record)]
            return replace(outcome, records=self._loss(gone), writes_us=PERMANENT_US, example=self._example(gone))
        found = check_guarantees(driver.header, self._cluster.recorder.events)
        evidence.gap(*found.gaps)
        outcome = replace(
            outcome, records=self._loss(found.lost), duplicates=found.has_duplicates, example=self._example(found.lost)
        )
        return self._with_offsets(outcome) if self._has_groups else outcome

    def _without_metadata(self, outcome: FailureOutcome) -> FailureOutcome:
        if self._has_groups:
            offsets = max(DataLoss.METADATA, self._loss([self._copies.commit_record]))
            outcome = replace(outcome, offsets=offsets, groups_us=PERMANENT_US)
        else:
            outcome = replace(outcome, offsets=None, groups_us=None)
        return replace(
            outcome,
            records=max(DataLoss.METADATA, self._loss(self._copies.acknowledged)),
            writes_us=PERMANENT_US,
            controller_us=PERMANENT_US,
            example="the quorum has lost its metadata or its majority, and Kafka cannot serve any topic",
        )

    def _with_offsets(self, outcome: FailureOutcome) -> FailureOutcome:
        copies = self._copies
        read = self._driver.call(
            ADMIN, self._waits.resume_us, Op("final-offsets", group=GROUPS[0], partitions=[(TOPIC, 0)])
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
