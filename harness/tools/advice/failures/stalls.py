"""Measures how long consumers stall behind an open transaction and during a rebalance, with the user's settings.

`advise` prints these times. Two simulations measure them, in which no server fails and no timeout is shortened:

- Transactions: a producer crashes in a transaction, and stays down (TIMEOUT) or restarts (RESTART). The stall lasts
  until the offset that read_committed consumers can see has passed its record.
- Groups: a member joins, leaves, crashes, or stops polling during a rebalance (STUCK). The consumers read a long
  backlog, one record in each poll. So a partition has stalled for as long as no poll returns a record of it.

A `Driver` advances the simulation, hands operations to its clients, and collects their answers.
"""

from dataclasses import dataclass, field, replace
from typing import Any

from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.simulation.recovered import has_recovered
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.failures.downtime import waits_of
from fencepost.harness.tools.advice.failures.driver import Driver
from fencepost.histories.event import OK
from fencepost.histories.transaction_steps import Flush, Send
from fencepost.histories.vocabulary import Poll
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED
from fencepost.model.configuration.shape import Shape

#: A stall is not measured beyond this time.
LIMIT_US = 20 * 60_000_000
#: The cases, in the order of the output.
TIMEOUT, RESTART, JOIN, LEAVE, CRASH, STUCK = "timeout", "restart", "join", "leave", "crash", "stuck"
_TOPIC, _PARTITIONS, _BACKLOG = "orders", 4, 2000
#: The clients: a consumer that always polls, one that gets stuck at the end, one that comes and goes, and the producer.
_STEADY, _OTHER, _NEW, _PRODUCER = range(4)
#: The shortest time between two polls. It grows to a hundredth of the stall so far.
_STEP_US = 100_000


@dataclass(slots=True)
class Stalls:
    """How long consumers stall in each case.

    times_us: case -> its stall, at most `LIMIT_US`.
    problems: "transactions" or "groups" -> why it is not measured.
    properties: the effective settings of brokers and consumers.
    timeout_us: the producers' transaction.timeout.ms.
    """

    properties: dict[str, str]
    timeout_us: int
    times_us: dict[str, int] = field(default_factory=dict)
    problems: dict[str, str] = field(default_factory=dict)


class _NotMeasuredError(Exception):
    """A step before the stall did not work."""


def measure_stalls(spec: RunSpec, is_shortened: bool) -> Stalls:
    """Simulate open transactions and rebalances, and return how long consumers stall in each case.

    is_shortened: the spec's times stand for longer ones, which are then used.
    """
    # A profile is a set of timeouts. Replace each shortened one by its full-length counterpart.
    profile = {SHORTENED: AS_CONFIGURED, "campaign": "kafka-defaults"}[spec.profile] if is_shortened else spec.profile
    kafka = config_of(spec).kafka
    needed_brokers = max(
        kafka.default_replication_factor,
        kafka.offsets_topic_replication_factor,
        kafka.transaction_state_log_replication_factor,
        spec.shape.controllers if spec.shape.combined else 0,
    )
    spec = replace(
        spec,
        profile=profile,
        mode="zk" if spec.mode == "migration" else spec.mode,
        steady=True,
        assignments={},
        shape=Shape(
            controllers=spec.shape.controllers,
            brokers=min(spec.shape.brokers, needed_brokers),
            clients=_PRODUCER + 1,
            combined=spec.shape.combined,
            zookeepers=spec.shape.zookeepers,
        ),
        properties={
            **spec.properties,
            "allow.everyone.if.no.acl.found": "true",
            "offsets.topic.num.partitions": "1",
            "transaction.state.log.num.partitions": "1",
        },
        consumer_properties={**spec.consumer_properties, "max.poll.records": "1"},
    )
    config = config_of(spec)
    stalls = Stalls(config.properties, config.producer.transaction_timeout_us)
    with infrequent_gc():
        for subject, measure in (("transactions", _Run.transactions), ("groups", _Run.rebalances)):
            try:
                measure(_Run(spec), stalls.times_us)
            except _NotMeasuredError as error:
                stalls.problems[subject] = str(error)
            except Exception as error:  # a crash of the model must not hide the rest of the advice
                stalls.problems[subject] = f"the model crashed: {type(error).__name__}: {error}"
    return stalls


class _Run:
    def __init__(self, spec: RunSpec) -> None:
        config = config_of(spec)
        self._waits = waits_of(spec, config)
        self._heartbeat_us = (
            config.kafka.group_consumer_heartbeat_interval_us
            if config.client.uses_consumer_protocol
            else config.client.heartbeat_interval_us
        )
        self._driver = driver = Driver(spec, self._waits.step_us)
        #: The members that poll, and for each partition the time and the member of its last record.
        self._members: list[int] = []
        self._read: dict[str, tuple[int, int]] = {}
        if not driver.wait_until(lambda: has_recovered(driver.cluster.describe()), 2 * self._waits.resume_us):
            raise _NotMeasuredError("the cluster does not start with these settings")
        self._call(
            _PRODUCER,
            Op(
                "create-topic",
                key=_TOPIC,
                partition_count=_PARTITIONS,
                configs=spec.topic_config,
                retry=True,
                replication_factor=min(config.kafka.default_replication_factor, spec.shape.brokers),
            ),
        )
        driver.sleep(self._waits.step_us)

    def _call(self, client: int, operation: Op, may_fail: bool = False) -> dict[str, Any]:
        answer = self._driver.call(client, LIMIT_US, operation)
        if answer is None or not (may_fail or answer.type == OK):
            error = "no response" if answer is None else answer.error
            raise _NotMeasuredError(f"{operation.f} failed in the simulation with {error}")
        return dict(answer.value)

    def transactions(self, times_us: dict[str, int]) -> None:
        """Measure the stalls when a producer crashes with an open transaction, and stays down or restarts at once."""
        init = Op("init-transactions", key="app")
        crash = Op("txn", key="app", steps=[Send(_TOPIC, 0), Flush()], end="crash")
        self._call(_PRODUCER, init)
        for case in (TIMEOUT, RESTART):
            _partition, _record, offset = self._call(_PRODUCER, crash, may_fail=True)["sends"][0]
            if offset is None:
                raise _NotMeasuredError("a transaction could not write in the simulation")
            began_us = self._driver.now_us
            if case == RESTART:
                self._driver.send(_PRODUCER, init)
            read = Op("list-offsets", topic=_TOPIC, partition=0, isolation_level="read_committed")
            while (
                self._call(_STEADY, read, may_fail=True).get("offset", 0) <= offset
                and self._driver.now_us - began_us < LIMIT_US
            ):
                self._driver.sleep(max(_STEP_US, (self._driver.now_us - began_us) // 100))
            times_us[case] = min(LIMIT_US, self._driver.now_us - began_us)

    def rebalances(self, times_us: dict[str, int]) -> None:
        """Measure the stalls of a group of two members during rebalances.

        A third member joins and leaves, joins and crashes, and joins while another is stuck.
        """
        for partition in range(_PARTITIONS):
            self._call(
                _PRODUCER,
                Op(
                    "produce",
                    topic=_TOPIC,
                    partition=partition,
                    count=_BACKLOG,
                    acks=-1,
                    idempotent=False,
                    retries=True,
                ),
            )
        self._members = [_STEADY, _OTHER]
        if max(self._settle().values(), default=LIMIT_US) >= LIMIT_US:
            raise _NotMeasuredError("no group could read in the simulation")
        times_us[JOIN] = max(self._join().values())
        for case in (LEAVE, CRASH):
            self._members.remove(_NEW)
            self._driver.wait_until(lambda: self._driver.is_idle(_NEW), LIMIT_US)
            member = self._driver.cluster.clients[_NEW].consumer.member
            assert member is not None
            member.close(leave=case == LEAVE)
            self._driver.cluster.clients[_NEW].consumer.member = None
            times_us[case] = max(self._settle().values())
            if case == LEAVE:
                # A member that joins just before the others' heartbeats waits longest for its own next one.
                self._driver.sleep(self._heartbeat_us * 9 // 10)
                times_us[JOIN] = max(times_us[JOIN], *self._join().values())
        own = [partition for partition, (_, member) in self._read.items() if member == _STEADY]
        self._members.remove(_OTHER)
        self._call(_OTHER, self._poll() | Op(busy_us=2 * LIMIT_US))
        stalls_us = self._join()
        times_us[STUCK] = max(stalls_us[partition] for partition in own)

    def _poll(self) -> Op:
        return Op("poll", group="billing", topics=[_TOPIC], instance=None)

    def _join(self) -> dict[str, int]:
        self._members.append(_NEW)
        return self._settle()

    def _settle(self) -> dict[str, int]:
        """Poll until every member reads, and every partition is read. Return the longest stall of each partition."""
        driver, began_us = self._driver, self._driver.now_us
        self._read = {f"{_TOPIC}-{index}": (began_us, -1) for index in range(_PARTITIONS)}
        stalls_us = dict.fromkeys(self._read, 0)
        while driver.now_us - began_us < LIMIT_US:
            round_us, seen = driver.now_us, [len(answers) for answers in driver.answers]
            for member in self._members:
                if driver.is_idle(member):
                    driver.send(member, self._poll())
            driver.sleep(max(_STEP_US, (round_us - began_us) // 100))
            for member in self._members:
                for answer in driver.answers[member][seen[member] :]:
                    if isinstance(answer, Poll) and answer.type == OK:
                        self._read.update(dict.fromkeys(answer.records, (driver.now_us, member)))
            for partition, (read_us, _) in self._read.items():
                stalls_us[partition] = max(stalls_us[partition], driver.now_us - read_us)
            readers = {member for read_us, member in self._read.values() if read_us == driver.now_us}
            are_all_read = all(read_us == driver.now_us for read_us, _ in self._read.values())
            if readers == set(self._members) and are_all_read:
                return stalls_us
        # The group never settled. A partition that was not read in the second half of the time counts as stalled.
        return {
            partition: LIMIT_US if driver.now_us - self._read[partition][0] >= LIMIT_US // 2 else stall_us
            for partition, stall_us in stalls_us.items()
        }
