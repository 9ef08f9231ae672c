"""The verdict about a real application, from its requests and the final logs.

The header's `application` has `pipelines` ([input, output] pairs), `allow` (names of `ALLOWANCES`) and `gaps`: what
the harness knows against VALID, such as a command that failed. It may have `hosts`, the node of each instance, and
`first_event`: earlier requests are those of a setup.
"""

from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.application import writes
from fencepost.checkers.kafka.application.pipelines import Pipeline
from fencepost.checkers.kafka.application.traffic import Traffic
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.event import OK, Event
from fencepost.histories.plurals import count

LOST = Rule("NoLostWrite", "A record that was acknowledged, or sent with `acks=0`, stays in the log.", "manual",
            assumes=())
TWICE = Rule("NoDuplicateWrite", "A retry writes no record twice.", "KIP-98", assumes=())
ORDER = Rule("NoReorderedWrite", "A retry does not change the order of a producer's records.", "KIP-98", assumes=())
SKIPPED = Rule("NoSkippedInput", "A pipeline passes no input without an output.", "manual", assumes=())
REPEATED = Rule("NoRepeatedInput", "A pipeline has at most one output for each input.", "KIP-447", assumes=())

#: The values of `--allow`, and the rules that each turns into a note.
ALLOWANCES = {"losses": (LOST,), "duplicates": (TWICE, REPEATED), "reordering": (ORDER,), "skips": (SKIPPED,)}


class Application(BaseChecker):
    """Memory grows with the number of records. Each rule is reported once for each partition or pipeline."""

    name = "application"
    rules = (LOST, TWICE, ORDER, SKIPPED, REPEATED)
    views = (View.WHOLE,)
    consumes = Traffic.CONSUMES | {"quiet-end"}

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return "application" in header

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._traffic = Traffic()
        self._allowed = [rule for name in header["application"]["allow"] for rule in ALLOWANCES[name]]
        self._first_event: int = header["application"].get("first_event", 0)
        self._end: Event | None = None
        self._events: dict[int, Event] = {}

    def feed(self, event: Event) -> None:
        if event.f == "quiet-end":
            self._end = event
        else:
            self._traffic.take(event)
            if event.f in ("app-produce", "leader-start") or (event.f == "app-commit" and event.type == OK):
                self._events[event.index] = event

    def finish(self) -> Result:
        for gap in self.header["application"]["gaps"]:
            self.gap(gap)
        if self._end is None:
            self.gap("the run has no final logs")
            return super().finish()
        traffic = self._traffic
        checked = sum(map(self._check_partition, traffic.attempts))
        for topic in dict.fromkeys(partition.rpartition("-")[0] for partition in traffic.attempts):
            self._check_topic(topic)
        if not checked and not self.gaps:
            self.gap("no record of the application was acknowledged and kept, so there was nothing to check")
        if traffic.deleted:
            self.notes.append(f"{count(traffic.deleted, 'batch')} of deleted topics were not checked")
        for source, sink in self.header["application"]["pipelines"]:
            pipeline = Pipeline(traffic, source, sink)
            self._found(SKIPPED, pipeline.skipped(), None)
            self._found(REPEATED, pipeline.duplicated(), None)
            for gap in pipeline.gaps:
                self.gap(gap)
        return super().finish()

    def _check_partition(self, partition: str) -> int:
        """Return the number of the application's acknowledged attempts that were compared with the log."""
        traffic = self._traffic
        acknowledged = [attempt for attempt in traffic.attempts[partition].values() if attempt.is_acknowledged]
        if partition not in traffic.logs:
            if acknowledged:
                self.gap(f"{partition} has no leader at the end, so its records were not checked")
            return 0
        if any(attempt.hashes is None for attempt in acknowledged):
            self.gap(f"a batch for {partition} cannot be read, so its records were not checked")
        meant = writes.intended(traffic, partition)
        self._found(LOST, writes.lost(traffic, partition), partition)
        self._found(TWICE, writes.duplicated(traffic, partition, meant), partition)
        self._found(ORDER, writes.reordered(traffic, partition, meant), partition)
        own = [attempt for attempt in writes.acknowledged(traffic.attempts[partition])
               if attempt.sent.index >= self._first_event]
        if LOST not in self._allowed and self.header.get("requested_faults") and any(
                attempt.sent.value["acks"] == 0 for attempt in own):
            self.gap(f"{partition} was written with acks=0, and records that were sent into a broken connection cannot "
                     "be seen; set acks=all, or accept this with --allow losses")
        return len(own)

    def _check_topic(self, topic: str) -> None:
        hosts = self.header["application"].get("hosts", ())
        self._found(TWICE, writes.written_again(self._traffic, topic, hosts, self._first_event), None)
        if number := writes.given_up(self._traffic, topic):
            self.notes.append(f"{topic} lacks {count(number, 'record')} for which the producer got no acknowledgement; "
                              "the application must handle such errors")

    def _found(self, rule: Rule, damage: writes.Damage | None, partition: str | None) -> None:
        if damage is not None and rule in self._allowed:
            self.notes.append(f"allowed: {damage.what}")
        elif damage is not None:
            last = self._events[max(damage.events)]
            self.report(
                rule, f"{damage.what}. {damage.cause}", last, damage.events, last.value.get("broker"), partition)
