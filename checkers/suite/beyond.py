"""Faults beyond what the protocol promises to survive: which rules hold even so, and which rest on what was destroyed.

A cluster whose quorum has lost its disks cannot know what it had committed, and nobody can be held to that. Some rules
hold all the same, for each node can keep them by what it knows itself: it votes once in an epoch, obeys nobody whose
epoch is over, answers only what it has committed as far as it knows, and rather ends than to cut what it knows to be
committed. Example: two of three controllers come back with empty disks and elect one of them. The third one ends, for
that leader's log lacks what it knows to be committed (*NoTruncationBelowHighWatermark*); that topics are gone is not
told.

What such a fault has destroyed decides what is judged from then on:

- the metadata that a server of the quorum had synced: only the rules of `ALWAYS`;
- what a partition's replicas had, synced or not: all but the rules about committed records and offsets (`OF_RECORDS`);
- the time, by a clock that jumps by days: all but the rules about what must happen in time (`OF_TIME`).

A fault that destroys nothing durable changes nothing: a quorum that loses power keeps what it has committed. `beyond`
in a history's header lists the kinds of these faults; their events have `beyond: true`.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.findings import BaseChecker, Checker, Excuse, Result, Violation, seconds
from fencepost.histories.event import FAULT, Event

#: checker -> its rules that each node can keep by what it knows itself
ALWAYS: dict[str, tuple[str, ...]] = {
    "raft-elections": ("ElectionSafety", "SingleLeader", "VoteOncePerEpoch", "MonotonicEpoch"),
    "raft-log": ("NoTruncationBelowHighWatermark",),
    "raft-snapshots": ("SnapshotDurable",),
    "epoch-fencing": ("EpochFencing",),
    "commitment": (
        "AnsweredOnceCommitted", "OnlyCommittedRead", "OnlyCommittedOffsetsFetched", "HighWatermarkWithinLog"),
    "min-isr": ("AcksAllNeedsMinIsr", "HighWatermarkNeedsMinIsr"),
    "zookeeper-log": ("ZkOneLeaderPerEpoch", "ZkMonotonicEpoch"),
}
#: Checkers of what was committed to partitions, groups' offsets among it.
OF_RECORDS = (
    "committed-records", "configured-acks", "replication", "isr-membership", "consistent-read", "client-logs",
    "client-offsets", "committed-offsets", "offset-owners",
)
#: Checkers of what must happen in time.
OF_TIME = ("liveness", "recovery-during-faults", "raft-stale-leader", "raft-stability", "zk-registration")

#: The reason of excuses about what such a fault had destroyed.
REASON = "beyond-what-is-promised"
METADATA, RECORDS, TIME = "metadata", "records", "time"
_METADATA_FILES = ("__cluster_metadata-0", "zookeeper-log", "zookeeper-snapshot")
_SMALL_FILES = ("quorum-state", "zookeeper-accepted-epoch", "zookeeper-current-epoch")
#: what was destroyed -> what follows from that, and what is not judged any more
_TOLD = {
    METADATA: ("the quorum may have lost what it had committed",
               f"all rules but {', '.join(rule for rules in ALWAYS.values() for rule in rules)}"),
    RECORDS: ("partitions may have lost what was acknowledged", f"the rules of {', '.join(OF_RECORDS)}"),
    TIME: ("time-outs cannot be relied on", f"the rules of {', '.join(OF_TIME)}"),
}


class BeyondPromises(BaseChecker):
    """Knows what such faults have destroyed, and since when."""

    name = "beyond-promises"

    def __init__(self, header: dict[str, Any]) -> None:
        super().__init__(header)
        self.consumes = frozenset({*header["beyond"], "disk-lost"})
        #: node -> the last such fault that struck it, in words
        self._struck: dict[int, str] = {}
        #: those of them that no other fault has struck since
        self._just_struck: dict[int, None] = {}
        #: what was destroyed -> when first, and by what
        self._destroyed: dict[str, tuple[int, str]] = {}

    def feed(self, event: Event) -> None:
        """Take the next event."""
        if event.type != FAULT:
            self._disk_lost(event)
        elif event.error is None:
            for node in event.value["nodes"]:
                self._just_struck.pop(node, None)
                if event.value.get("beyond"):
                    self._struck[node], self._just_struck[node] = f"{event.f} of node {node}", None
                    if event.f.startswith("clock-"):
                        self._destroyed.setdefault(TIME, (event.time_us, self._struck[node]))

    def _disk_lost(self, event: Event) -> None:
        cause, file = self._struck.get(event.node or 0), (event.key or "").partition("/")[0]
        if cause is None or file in _SMALL_FILES:
            return
        was_durable = event.value.get("wiped") or event.value.get("damaged")
        if file in _METADATA_FILES:
            if was_durable:
                self._destroyed.setdefault(METADATA, (event.time_us, cause))
        elif was_durable or event.node in self._just_struck:
            self._destroyed.setdefault(RECORDS, (event.time_us, cause))

    def is_judged(self, checker: str, violation: Violation) -> bool:
        """Whether a rule holds whatever had been destroyed when it was broken."""
        gone = [what for what, (time_us, _) in self._destroyed.items() if time_us <= violation.time_us]
        return violation.rule in ALWAYS.get(checker, ()) or not (
            METADATA in gone or (RECORDS in gone and checker in OF_RECORDS) or (TIME in gone and checker in OF_TIME))

    def reclaim(self, results: Iterable[Result]) -> None:
        """Excuse what nobody can be held to, and say what was not judged."""
        for result in results:
            kept = [violation for violation in result.violations if self.is_judged(result.checker, violation)]
            if len(kept) < len(result.violations):
                result.excused += [
                    Excuse(gone.rule, REASON, gone.message, gone.events, gone.time_us, gone.node, gone.key)
                    for gone in result.violations if gone not in kept]
                rules = [violation.rule for violation in kept]
                result.violations = kept
                result.counts = {rule: rules.count(rule) for rule in dict.fromkeys(rules)}
        for what, (time_us, cause) in self._destroyed.items():
            follows, rules_words = _TOLD[what]
            self.notes.append(f"not judged from {seconds(time_us)} on ({cause}), for {follows}: {rules_words}")


def build(header: dict[str, Any]) -> list[Checker]:
    """The checker for a history with this header; none where there was no such fault."""
    return [BeyondPromises(header)] if header.get("beyond") else []
