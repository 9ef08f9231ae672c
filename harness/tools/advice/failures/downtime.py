"""How long to wait for a cluster, and how long its service was interrupted. Times are virtual microseconds.

`advise` uses the limits to decide when a simulated failure has ended a service for good. An outage is an interval in
which one service was missing: a leader, writes with acks=all, a coordinator or the controller.
"""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.harness.results.analysis.outages.measurement import CONTROLLER, COORDINATOR, LEADER, WRITES, Outage
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import latencies
from fencepost.harness.tools.advice.failures.scenarios import OFFSETS_PARTITION, PARTITION
from fencepost.harness.tools.advice.results.outcome import UNTIL_REPAIRED_US
from fencepost.model.configuration.effective import EffectiveConfig


class Waits(NamedTuple):
    """Time limits that follow from the configuration.

    step_us: the interval between two checks or attempts.
    answer_us: the time for a healthy broker to answer.
    detect_us: the time for the controller to notice a dead broker.
    election_us: the time to elect a new controller.
    resume_us: the sum of all timeouts that can delay the return of a service.
    """

    step_us: int
    answer_us: int
    detect_us: int
    election_us: int
    resume_us: int


def waits_of(spec: RunSpec, config: EffectiveConfig) -> Waits:
    """Return the limits for this cluster and its clients. Factors such as 5/4 add a margin to a timeout."""
    kafka, zookeeper = config.kafka, config.zookeeper
    if spec.mode == "zk":
        # ZooKeeper expires sessions at its next tick.
        detect_us = config.zookeeper_session_timeout_us + zookeeper.tick_time_us * 5 // 4
        election_us = zookeeper.tick_time_us * zookeeper.sync_limit_ticks + detect_us
    else:
        detect_us = kafka.broker_session_timeout_us * 5 // 4
        election_us = 2 * (kafka.controller_quorum_fetch_timeout_us + kafka.controller_quorum_election_timeout_us)
    # A leader checks its ISR every half of replica.lag.time.max.ms, so removing a follower takes up to 1.5 of it.
    brokers_us = max(kafka.replica_lag_time_max_us * 3 // 2, kafka.controller_socket_timeout_us)
    clients_us = max(config.client.request_timeout_us, config.producer.request_timeout_us) * 4 // 3
    step_us = max(detect_us // 10, 20 * latencies(spec.profile).fsync_latency_us)
    answer_us = step_us + kafka.replica_fetch_wait_max_us + config.client.fetch_max_wait_us
    return Waits(step_us, answer_us, detect_us, election_us, election_us + detect_us + brokers_us + clients_us)


def longest_outages_us(found: Iterable[Outage], acks: str) -> tuple[int, int]:
    """Return the longest time without writes to the partition, and the longest in which groups could not commit."""
    found = list(found)
    # acks=all needs enough in-sync replicas (WRITES). Other producers only need a leader.
    needed = WRITES if acks == "all" else LEADER
    return (
        _longest_us(outage for outage in found if (outage.what, outage.key) == (needed, PARTITION)),
        _longest_us(
            outage for outage in found if outage.what in (WRITES, COORDINATOR) and outage.key == OFFSETS_PARTITION
        ),
    )


def controller_outage_us(found: Iterable[Outage]) -> int:
    """The longest time without an active controller, up to the repair."""
    return max(
        (outage.length_us if outage.ended else UNTIL_REPAIRED_US for outage in found if outage.what == CONTROLLER),
        default=0,
    )


def _longest_us(found: Iterable[Outage]) -> int:
    """Return the length of the longest outage.

    Outages that overlap count as one.
    """
    longest_us, from_us, until_us = 0, 0, -1
    for outage in sorted(found, key=lambda outage: outage.from_us):
        if outage.from_us > until_us:
            from_us = outage.from_us
        until_us = max(until_us, outage.until_us)
        longest_us = max(longest_us, until_us - from_us)
    return longest_us
