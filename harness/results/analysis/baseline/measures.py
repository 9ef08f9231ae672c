"""The figures by which a run with a change is compared with its baseline. In each of them, less is better."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from itertools import starmap
from statistics import median_low
from typing import NamedTuple

from fencepost.checkers.core.claims import Claim, ClaimId, ClaimKind, Count
from fencepost.checkers.policy.causes import DELETED_TOPIC
from fencepost.harness.results.analysis.outages.measurement import CONTROLLER, LEADER, SHORTEST_US, Outage, outages
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.storms import Storm


class Measure(StrEnum):
    """One figure of a run. The values are the names in JSON."""

    LOST_RECORDS = "lost_records"
    LOST_OFFSETS = "lost_offsets"
    UNREAD_RECORDS = "unread_records"
    WRITE_DOWNTIME = "write_downtime_us"
    WRITE_LATENCY = "write_latency_us"
    FAILED_CALLS = "failed_calls"
    REPEATED_DELIVERIES = "repeated_deliveries"
    STORM_REQUESTS = "storm_requests"
    #: The known flaws that explain a violation in this run, and none in the other run of its seed.
    FURTHER_FLAWS = "further_flaws"
    LEADER_FAILOVER = "leader_failover_us"
    CONTROLLER_FAILOVER = "controller_failover_us"
    LEADER_ELECTIONS = "leader_elections"
    CONTROLLER_ELECTIONS = "controller_elections"
    ISR_CHANGES = "isr_changes"

    @property
    def is_time(self) -> bool:
        return self.endswith("_us")

    @property
    def words(self) -> str:
        """The name in tables: "lost records"."""
        own = {
            Measure.WRITE_DOWNTIME: "downtime of writes",
            Measure.ISR_CHANGES: "ISR changes",
            Measure.STORM_REQUESTS: "requests in storms",
        }
        return own.get(self, self.removesuffix("_us").replace("_", " "))


#: The measures of which more than the baseline's is always shown, with what they count.
LOSSES = {
    Measure.LOST_RECORDS: "acknowledged record",
    Measure.LOST_OFFSETS: "committed offset",
}
#: The invariant that more of such a loss refutes.
CLAIM_OF_LOSS = {
    Measure.LOST_RECORDS: ClaimKind.ACKNOWLEDGED_RECORDS,
    Measure.LOST_OFFSETS: ClaimKind.COMMITTED_OFFSETS,
}


class Harm(NamedTuple):
    """A measure in which a change may not be much worse than its baseline.

    rule: the name under which that fails, or is waived. least: a smaller increase in a run is never blamed.
    """

    rule: str
    least: int


_DOWNTIME = Harm("NoMoreDowntime", 1_000_000)
HARMS = {
    **dict.fromkeys((Measure.WRITE_DOWNTIME, Measure.LEADER_FAILOVER, Measure.CONTROLLER_FAILOVER), _DOWNTIME),
    Measure.FAILED_CALLS: Harm("NoMoreFailedCalls", 10),
    Measure.REPEATED_DELIVERIES: Harm("NoMoreRedeliveries", 20),
    Measure.STORM_REQUESTS: Harm("NoMoreStorms", 100),
    Measure.FURTHER_FLAWS: Harm("NoMoreFlaws", 0),
}
_LOSS_RULE = "NoAckedRecordLost"
#: These are low if a replica leads although it lacks acknowledged records.
_OF_SERVICE = (Measure.WRITE_DOWNTIME, Measure.LEADER_FAILOVER, Measure.FAILED_CALLS)
#: A change names this in `waives` to declare that it loses more data than Kafka.
NO_MORE_LOSS = "NoMoreLoss"
#: The names under which a comparison with the baseline can fail.
COMPARISON_RULES = (NO_MORE_LOSS, *dict.fromkeys(harm.rule for harm in HARMS.values()))


def is_much_worse(measure: Measure, baseline: int, changed: int, runs: int = 1) -> bool:
    """Whether a harm has at least doubled, and has grown by its least increase. The figures are sums over the runs."""
    return measure in HARMS and changed >= max(2 * baseline, baseline + runs * HARMS[measure].least)


def without_unsafe_service(
    baseline: Mapping[Measure, int], baseline_rules: Collection[str], changed_rules: Collection[str]
) -> dict[Measure, int]:
    """Return a baseline's figures, without those of its service if it has lost records that the changed run has kept.

    A change can prevent such a loss only by keeping the partition offline, or by refusing writes.
    baseline_rules, changed_rules: those that each run has broken.
    """
    is_unsafe = _LOSS_RULE in baseline_rules and _LOSS_RULE not in changed_rules
    return {measure: figure for measure, figure in baseline.items() if not (is_unsafe and measure in _OF_SERVICE)}


def measured(header: Header, events: Sequence[Event], claims: Sequence[Claim]) -> dict[Measure, int]:
    """Return the figures of a finished run. Those of writes are left out if no client has written."""
    counts = {claim.id: claim.counts for claim in claims}
    records = counts.get(ClaimId(ClaimKind.ACKNOWLEDGED_RECORDS))
    offsets = counts.get(ClaimId(ClaimKind.COMMITTED_OFFSETS))
    deleted = sum(claim.waivers[DELETED_TOPIC.name] for claim in claims if claim.kind == ClaimKind.ACKNOWLEDGED_RECORDS)
    all_outages = outages(header, events, shortest_us=1)
    figures = {
        Measure.LOST_RECORDS: records[Count.LOST] + records[Count.EXPECTED_LOSSES] if records else 0,
        Measure.LOST_OFFSETS: offsets[Count.LOST] + offsets[Count.EXPECTED_LOSSES] if offsets else 0,
        Measure.UNREAD_RECORDS: records[Count.NOT_READ] - deleted if records else 0,
        Measure.WRITE_LATENCY: write_latency_us(events),
        Measure.WRITE_DOWNTIME: write_downtime_us(events),
        Measure.FAILED_CALLS: sum(isinstance(event, ev.KafkaOperation) and bool(event.error) for event in events),
        Measure.REPEATED_DELIVERIES: repeated_deliveries(events),
        Measure.STORM_REQUESTS: sum(storm.requests for storm in starmap(Storm, header.storms))
        if header.virtual_time
        else None,
        Measure.LEADER_FAILOVER: _total_us(all_outages, LEADER),
        Measure.CONTROLLER_FAILOVER: _total_us(all_outages, CONTROLLER),
        Measure.LEADER_ELECTIONS: _leader_elections(events),
        Measure.CONTROLLER_ELECTIONS: max(0, sum(isinstance(event, ev.ControllerClaimed) for event in events) - 1),
        Measure.ISR_CHANGES: _isr_changes(events),
    }
    return {measure: figure for measure, figure in figures.items() if figure is not None}


def write_latency_us(events: Sequence[Event]) -> int | None:
    """Return the median time of the acknowledged writes with acks=all, or None if there was none."""
    invoked_us, times_us = {}, []
    for event in events:
        if isinstance(event, ev.Produce) and event.type == INVOKE:
            invoked_us[event.process] = event.time_us
        elif isinstance(event, ev.Produce) and event.type == OK and event.acks == ev.ACKS_ALL:
            times_us.append(event.time_us - invoked_us[event.process])
    return median_low(times_us) if times_us else None


def repeated_deliveries(events: Sequence[Event]) -> int:
    """Count how often a poll has returned a record that its group had got before."""
    polls = (event for event in events if isinstance(event, ev.Poll | ev.SharePoll) and event.type == OK)
    delivered = [
        (poll.group if isinstance(poll, ev.Poll) else poll.key, key, offset, record)
        for poll in polls
        for key, records in poll.records.items()
        for offset, record, *_ in records
    ]
    return len(delivered) - len(set(delivered))


def write_downtime_us(events: Sequence[Event]) -> int | None:
    """Return how long the clients' writes to some partition stalled or failed. None if no client has written.

    Only the clients' operations count, because a change may refuse writes in a state in which Kafka takes them.
    """
    waits = sorted(_waits_for_acknowledgement(events))
    total_us = until_us = 0
    for from_us, to_us in waits:
        if to_us - from_us >= SHORTEST_US:
            total_us += max(0, to_us - max(from_us, until_us))
            until_us = max(until_us, to_us)
    return total_us if waits else None


def _waits_for_acknowledgement(events: Sequence[Event]) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each write. A failed one lasts until its partition acknowledges another."""
    invoked_us: dict[int, int] = {}
    failing_since_us: dict[str, int] = {}
    for event in events:
        if not isinstance(event, ev.Produce) or not event.acks:
            continue
        if event.type == INVOKE:
            invoked_us[event.process] = event.time_us
            continue
        began_us = invoked_us.pop(event.process, event.time_us)
        began_us = min(began_us, failing_since_us.pop(event.key, began_us))
        if event.type != OK:
            failing_since_us[event.key] = began_us
        yield began_us, event.time_us


def _total_us(all_outages: Iterable[Outage], service: str) -> int:
    """Add up the outages. A mean would look better for a change that adds short ones."""
    return sum(outage.length_us for outage in all_outages if outage.what == service)


def _leader_elections(events: Sequence[Event]) -> int:
    """Count the leader epochs in which a broker has led, without the first one of each partition."""
    epochs = {(event.topic_id, event.key, event.leader_epoch) for event in events if isinstance(event, ev.LeaderStart)}
    return len(epochs) - len({epoch[:2] for epoch in epochs})


def _isr_changes(events: Sequence[Event]) -> int:
    """Count how often a partition's newest leader has learned of an ISR with other members."""
    latest: dict[object, tuple[int, set[int]]] = {}
    changes = 0
    for event in events:
        if isinstance(event, ev.LeaderStart | ev.IsrChanged):
            partition, members = (event.topic_id, event.key), set(event.isr)
            epoch, before = latest.get(partition, (event.leader_epoch, members))
            if event.leader_epoch >= epoch:
                if members != before:
                    changes += 1
                latest[partition] = event.leader_epoch, members
    return changes
