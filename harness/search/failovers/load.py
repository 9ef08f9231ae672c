"""The times and the clients of the small run around a failover.

One client writes, and two share a consumer group. Three administrators change the metadata. As the failover begins, and
again while it lasts, a topic is deleted and created again, the administrators contend for a few objects, and the
group rebalances. The last two come from the generators that seeds use.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.clients import (
    EVERYTHING,
    GROUPS,
    allow_all,
    new_topic,
    one_write,
    services_us,
)
from fencepost.harness.spec.generators.contention import Contention
from fencepost.harness.spec.generators.final_reads import with_final_reads
from fencepost.harness.spec.generators.generation import fault_timing_of, suited_to_settings
from fencepost.harness.spec.generators.groups import brief_rebalance
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.topics import EXTRA_TOPICS, TOPICS
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

TOPIC, GROUP = TOPICS[0], GROUPS[0]
_PASSING_TOPIC, _UNREPLICATED_TOPIC = EXTRA_TOPICS[0], "unreplicated"
#: The clients after the deleter are the contending administrators.
_CONSUMERS, _WRITER, _DELETER, CLIENTS = (0, 1), 2, 3, 6
#: Each client begins so many operations in a broker's session.
_ROUNDS_PER_SESSION = 3
#: The last writes before a failover begin within this time of it, so that some are in flight.
_IN_FLIGHT_US = 3_000


class SweepTimes(NamedTuple):
    """The times of a sweep's runs, in microseconds.

    session_us: after this time, the controller gives up a silent broker.
    election_us: after this time, a quorum has replaced a silent leader.
    begin_us: when a failover is caused. The cluster and the consumer group are ready by then.
    """

    session_us: int
    election_us: int
    begin_us: int

    @classmethod
    def of(cls, spec: RunSpec) -> SweepTimes:
        """Return the times for a spec's settings and seed."""
        config = config_of(spec)
        kafka = config.kafka
        in_kraft_us = kafka.broker_session_timeout_us
        session_us = in_kraft_us if spec.mode == "kraft" else config.zookeeper_session_timeout_us
        election_us = kafka.controller_quorum_fetch_timeout_us + 3 * kafka.controller_quorum_election_timeout_us
        ready_us = in_kraft_us + kafka.group_initial_rebalance_delay_us + config.client.heartbeat_interval_us
        return cls(session_us, election_us, ready_us + Stream(spec.seed, "sweep").below(in_kraft_us // 3))

    @property
    def long_us(self) -> int:
        """The duration of a fault that every other node notices."""
        return max(self.session_us * 4 // 3, self.election_us)

    @property
    def brief_us(self) -> int:
        """The duration of a crash. The node is back before the others notice."""
        return self.session_us // 45


class Load:
    """Generates the operations of a run. Those before a given time do not depend on the length of the run.

    replicas: those of the topic whose leader moves.
    is_described: the cluster is the user's, so no operation may put records at risk.
    """

    def __init__(self, spec: RunSpec, times: SweepTimes, replicas: list[int], is_described: bool) -> None:
        self._spec, self._times, self._replicas, self._is_described = spec, times, replicas, is_described
        self._config = config_of(spec)
        self._phases = phases(spec.mode, spec.duration_us, self._config, spec.shape)

    def operations(self, failover_us: int, until_us: int) -> list[Op]:
        """Return the whole workload for a failover that begins at this time. The clients work until `until_us`."""
        moments_us = range(failover_us, until_us, self._times.session_us)
        load = [*self._preparations(), *self._routine(until_us), *self._deletions(moments_us)]
        load += [*self._contention(moments_us), *self._rebalances(moments_us), *self._unhindered_deletion(failover_us)]
        load = [*(operation for operation in load if operation.at_us < until_us), *self._closing_tests()]
        return suited_to_settings(with_final_reads(load, CLIENTS, self._phases), self._spec, self._config)

    def _preparations(self) -> Iterator[Op]:
        spec, kafka, at_us = self._spec, self._config.kafka, self._times.begin_us // 5
        if kafka.authorizer_class_name and not kafka.allow_everyone_if_no_acl_found:
            yield from (allow_all(at_us, resource) for resource in EVERYTHING)
        topic = new_topic(TOPIC, 1, len(self._replicas), spec.topic_config)
        if len(self._replicas) < spec.shape.brokers and not spec.shape.racks:
            topic |= Op(assignments=[self._replicas])
        yield topic | Op(at_us=at_us + 1, client=_WRITER, retry=True)
        yield self._passing_topic() | Op(at_us=at_us + 1, retry=True)
        yield from _consuming("poll", self._times.begin_us // 4)

    def _passing_topic(self) -> Op:
        return new_topic(_PASSING_TOPIC, 1, len(self._replicas), {}) | Op(client=_DELETER)

    def _routine(self, until_us: int) -> Iterator[Op]:
        """Yield rounds of operations. The first leaves records and offsets that must survive."""
        rng, begin_us = Stream(self._spec.seed, "sweep load"), self._times.begin_us
        round_us = self._times.session_us // _ROUNDS_PER_SESSION
        for number, at_us in enumerate((begin_us * 3 // 4, *range(begin_us, until_us, round_us))):
            yield one_write(at_us - rng.below(_IN_FLIGHT_US), _WRITER, TOPIC, 0) | Op(asked=False)
            yield from _consuming("poll", at_us - min(round_us // 2, begin_us // 8))
            yield from _consuming("commit-offsets", at_us - rng.below(_IN_FLIGHT_US))
            yield _retention(86_400_000 + number) | Op(at_us=at_us - rng.below(_IN_FLIGHT_US))

    def _deletions(self, moments_us: range) -> Iterator[Op]:
        """Delete a topic, and write to its successor. An unfinished deletion must not take those records along."""
        rng = Stream(self._spec.seed, "sweep deletions")
        for at_us in moments_us[::2]:
            yield Op("delete-topic", at_us=at_us - rng.below(2 * _IN_FLIGHT_US), client=_DELETER, key=_PASSING_TOPIC)
            for later_us in (at_us + moments_us.step // 8, at_us + moments_us.step):
                yield self._passing_topic() | Op(at_us=later_us)
                yield one_write(later_us + self._times.brief_us, _DELETER, _PASSING_TOPIC, 0) | Op(asked=False)

    def _unhindered_deletion(self, failover_us: int) -> Iterator[Op]:
        """Delete an empty topic with one replica. On ZooKeeper, the others wait for any unavailable broker."""
        if self._is_described:
            return
        topic = new_topic(_UNREPLICATED_TOPIC, 1, 1, {}) | Op(assignments=[[self._spec.shape.broker_ids()[-1]]])
        yield topic | Op(at_us=self._times.begin_us // 4, client=_WRITER, retry=True)
        # By then the controller has given up a broker that failed as the failover began.
        at_us = failover_us + (self._times.session_us + self._times.long_us) // 2
        yield Op("delete-topic", at_us=at_us, client=CLIENTS - 1, key=_UNREPLICATED_TOPIC)

    def _contention(self, moments_us: range) -> Iterator[Op]:
        spec, first = self._spec, _DELETER + 1
        timing = replace(fault_timing_of(spec, self._config, self._phases), begin_us=self._times.begin_us // 2)
        shape = replace(spec.shape, clients=CLIENTS - first)
        contention = Contention(
            Stream(spec.seed, f"sweep bursts {spec.schedule[-1].kind}"), shape, self._config, timing
        )
        for operation in contention.of_administrators(moments_us, has_records=not self._is_described):
            yield operation | Op(client=first + operation.client)

    def _rebalances(self, moments_us: range) -> Iterator[Op]:
        rng = Stream(self._spec.seed, "sweep rebalances")
        for at_us in moments_us[::2]:
            client, begin_us = rng.choice(_CONSUMERS), at_us - rng.below(_IN_FLIGHT_US)
            yield from (
                operation | Op(topics=[TOPIC])
                for operation in brief_rebalance(rng, self._config, self._phases, begin_us, client)
            )

    def _closing_tests(self) -> list[Op]:
        """Return one use of each service in the recovery period."""
        at_us = services_us(self._phases)
        tests = (
            one_write(at_us, _WRITER, TOPIC, 0),
            *_consuming("poll", at_us),
            *_consuming("commit-offsets", at_us),
            _retention(172_800_000) | Op(at_us=at_us, retry=True),
        )
        return [test | Op(quiet="service", pause_us=_IN_FLIGHT_US) for test in tests]


def _consuming(f: str, at_us: int) -> list[Op]:
    return [Op(f, at_us=at_us, client=client, group=GROUP, topics=[TOPIC], instance=None) for client in _CONSUMERS]


def _retention(time_ms: int) -> Op:
    return Op("alter-config", client=CLIENTS - 1, key=TOPIC, name="retention.ms", value=str(time_ms))
