"""Checks that every server of a real Kafka cluster is back after the faults.

A server is back if its process runs, it answers Fencepost's metadata polls (`BrokerPolled`), and it is in the ISR of
all its partitions. In a `LeaderSeen`, the broker `told_by` reports a partition's leader (`node`) and ISR. The recovery
period lasts `quiet_us`.

*ServerEventuallyReturns.* Example: broker 3 is stopped for an upgrade, and dies while it starts. The other two serve
all clients.

*ServerEventuallyReturns.* In virtual time, each server is examined at the end (`ServerExamined`). A controller must
answer through its event queue and its Raft client, even as a standby, and a ZooKeeper server must serve. No thread may
stay at one lock, in one event of its queue, or in a loop whose variables repeat. One that stays in a wait for another
thread's result makes the verdict UNKNOWN, because it may be meant to.

*ServerEventuallyReturns*, *IsrEventuallyConverges.* The run waits for the whole recovery period. If it ends sooner
while a server is missing, the verdict is UNKNOWN. In real time, the polls cover only Kafka's internal topics and those
that the workload starts with.
"""

from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.black_box.exits import log_words
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.final_reads import why_offline
from fencepost.checkers.kafka.recovery.liveness import ISR
from fencepost.checkers.state.event_index import NOW, EventIndex
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

RETURNS = timed_rule(
    "ServerEventuallyReturns", "After the faults, every server runs and answers.", layer=Layer.METADATA
)

#: A healthy broker on a busy machine can miss the polls of this long.
_MISSED_POLLS_US = 5_000_000
_STUCK = {
    "loop": "repeated a loop without progress",
    "event": "been blocked in one event of its queue",
    "result": "waited for another thread",
    "lock": "waited for a lock",
}


class Absence(NamedTuple):
    """A server that has not rejoined the cluster after the faults.

    words: the end of a sentence that begins with the server's name, such as "had never answered".
    shown_by: the last event that shows it.
    since_us: since when the server has been down or silent, if that is known.
    """

    rule: Rule
    node: int
    words: str
    shown_by: Event
    since_us: int | None = None


class Returns(BaseChecker):
    """Checks that every server rejoins the cluster and its ISRs after the faults.

    Compares the last polls of the brokers with the list of brokers.
    """

    name = "returns"
    claim = ClaimKind.RECOVERY
    rules = (RETURNS, ISR)
    due = MappingProxyType({RETURNS: ev.BrokerPolled})
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset({ev.Heal.F, ev.BrokerPolled.F, ev.LeaderSeen.F, ev.ServerExamined.F})  # through the timeline

    def finish(self) -> Result:
        timeline = self.state.timeline
        heal = self.state.faults.heal
        end = self.state.faults.end
        if heal is None or end is None:
            return self.not_applicable()
        is_polled = ev.BrokerPolled.F in (self.header.observations or ())
        polled = self.header.brokers if is_polled else ()
        due_us = heal.time_us + heal.quiet_us
        last_poll = timeline.last(NOW, ev.BrokerPolled) or heal
        observed_us = last_poll.time_us + _MISSED_POLLS_US if is_polled else end.time_us
        self.compared(RETURNS, len(polled) + len(timeline.all(ev.NodeStopped)))
        removed = self.state.metadata.removed
        self.compared(ISR, len(list(_last_states(timeline, removed))))
        examined = {examined.node: examined for examined in timeline.all(ev.ServerExamined)}
        found = {absence.node: absence for absence in _hung(examined.values())}
        # A partition that has lost its last possible leader is not reported again, so its last report is outdated.
        keys = {seen.key for seen in _last_states(timeline, removed)} if heal.outside else ()
        offline = {key for key in keys if self._is_leaderless(key) and why_offline(self.header, self.state, key)}
        absent = absences(timeline, heal, polled, removed, _MISSED_POLLS_US, offline)
        found |= {absence.node: absence for absence in absent}
        found = {node: absence for node, absence in found.items() if node not in end.retired}
        self._note_unexamined(examined, {*found, *heal.outside, *end.retired})
        for absence in found.values():
            words = (
                f"All faults ended at {seconds(heal.time_us)}, but at {seconds(end.time_us)} server {absence.node} "
                f"{absence.words}{_thread_words(examined.get(absence.node))}"
            )
            if min(end.time_us, observed_us) < due_us or not self.header.recovery_checked:
                self.gap(f"{words}. The run does not show whether it recovers by {seconds(due_us)}")
                continue
            stop = timeline.last(NOW, ev.NodeStopped, node=absence.node)
            log = "" if stop is None else log_words(stop)
            # A replica may leave the ISR during a fault. The rule is broken only when it has not returned in time.
            is_early = absence.rule is ISR
            self.report(
                absence.rule,
                f"{words}.{log}",
                end if is_early else absence.shown_by,
                (absence.shown_by.index, heal.index) if is_early else (heal.index,),
                node=absence.node,
                key=absence.shown_by.key,
                details=Details(since_us=absence.since_us),
            )
        return super().finish()

    def _is_leaderless(self, key: str) -> bool:
        return any(
            key_of(name) == key and partition.leader < 0 for name, partition in self.state.metadata.partitions.items()
        )

    def _note_unexamined(self, examined: Mapping[int, ev.ServerExamined], settled: Container[int]) -> None:
        header = self.header
        if ev.ServerExamined.F not in (header.observations or ()) or not header.recovery_checked:
            return
        for node in dict.fromkeys((*header.controllers, *header.brokers, *header.zookeepers)):
            if node in settled:
                continue
            if node not in examined:
                self.gap(f"Server {node} was not examined at the end of recovery")
            elif examined[node].stuck_in:
                self.gap(f"Server {node} may hang{_thread_words(examined[node])}")


def _hung(examined: Iterable[ev.ServerExamined]) -> Iterator[Absence]:
    for examination in examined:
        if examination.unanswered:
            yield Absence(
                RETURNS,
                examination.node,
                f"did not serve {' or '.join(examination.unanswered)}",
                examination,
                examination.since_us,
            )
        elif examination.stuck_in not in (None, "result"):
            yield Absence(RETURNS, examination.node, "was stuck", examination, examination.since_us)


def _thread_words(examined: ev.ServerExamined | None) -> str:
    """Return a sentence about the server's stuck thread, with the full stop before it, or nothing."""
    if examined is None or examined.stuck_in is None:
        return ""
    return (
        f". Its thread {examined.thread} had {_STUCK[examined.stuck_in]} since {seconds(examined.since_us or 0)}, "
        f"at {examined.place} (logs/{examined.node}.threads)"
    )


def absences(
    events: EventIndex,
    heal: ev.Heal,
    polled: Sequence[int],
    removed: Container[str],
    patience_us: int = 0,
    offline: Container[str] = (),
) -> list[Absence]:
    """Return one `Absence` for each server that is not back at the end of the history.

    It names the first problem that applies: the process is down, the broker does not answer, or it is missing from an
    ISR. Servers that a permanent fault has removed are left out.

    polled: the brokers that must have answered a poll since the heal.
    removed: the ids of the topics whose deletion the committed metadata shows.
    patience_us: for how long a broker may have missed its last polls.
    offline: the partitions whose ISRs are left out.
    """
    found: dict[int, Absence] = {}
    silent = _silent(events, heal, polled, patience_us)
    out_of_sync = (absence for absence in _out_of_sync(events, heal, removed) if absence.shown_by.key not in offline)
    for absence in (*_stopped(events), *silent, *out_of_sync):
        if absence.node not in heal.outside:
            found.setdefault(absence.node, absence)
    return list(found.values())


def _stopped(events: EventIndex) -> Iterator[Absence]:
    for stop in events.all(ev.NodeStopped):
        if events.following(stop, ev.NodeStarted) is None:
            yield Absence(RETURNS, stop.node, f"had been down since {seconds(stop.time_us)}", stop, stop.time_us)


def _silent(events: EventIndex, heal: ev.Heal, brokers: Sequence[int], patience_us: int) -> Iterator[Absence]:
    for broker in brokers:
        polls = events.all(ev.BrokerPolled, node=broker)
        answer = next((poll for poll in reversed(polls) if poll.error is None), None)
        if answer is None:
            yield Absence(RETURNS, broker, "had never answered", polls[-1] if polls else heal)
        elif answer.index < heal.index or polls[-1].time_us - answer.time_us > patience_us:
            yield Absence(
                RETURNS, broker, f"had not answered since {seconds(answer.time_us)}", polls[-1], answer.time_us
            )


def _out_of_sync(events: EventIndex, heal: ev.Heal, removed: Container[str]) -> Iterator[Absence]:
    for seen in _last_states(events, removed):
        if seen.node in heal.outside:
            continue
        for replica in sorted({*seen.replicas} - {*seen.isr}):
            words = f"had not rejoined the ISR of {seen.key} (ISR {list(seen.isr)}, replicas {list(seen.replicas)})"
            yield Absence(ISR, replica, words, seen)


def _last_states(events: EventIndex, removed: Container[str]) -> Iterator[ev.LeaderSeen]:
    """Yield the newest report of each partition whose topic still exists. Other brokers can lag behind its leader."""
    reports: dict[tuple[str, str | None], list[ev.LeaderSeen]] = {}
    for seen in events.all(ev.LeaderSeen):
        reports.setdefault((seen.key, seen.topic_id), []).append(seen)
    for (key, topic_id), own in reports.items():
        # A broker that lags can report a topic for the first time when it is already deleted.
        created = (
            creation for creation in events.all(ev.CreateTopic, key=topic_of(key)) if creation.topic_id == topic_id
        )
        known_from = min(own[0].index, next(created, own[0]).index) if topic_id else own[0].index
        deletions = events.all(ev.DeleteTopic, key=topic_of(key))
        is_deleted = any(
            deletion.may_act_later or (deletion.type == OK and deletion.index > known_from) for deletion in deletions
        )
        if not is_deleted and topic_id not in removed:
            yield max(own, key=lambda seen: (seen.leader_epoch, seen.told_by == seen.node, seen.index))
