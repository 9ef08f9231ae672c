"""What the clients saw in each phase of an upgrade.

`fencepost real kafka --upgrade-to` upgrades a cluster under load and faults. An `UpgradePhase` event in the history
marks the start of each phase, such as the restarts of the brokers. The counts from here are printed with the verdict,
one line for each phase, and do not affect it.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count


@dataclass(slots=True)
class PhaseCounts:
    """The writes, transactions, polls and commits that ended in one phase. An entry of `phases` in `--json`.

    faults: how many began in it.
    errors: how many operations ended with each.
    slowest_write_us: of the writes and transactions that succeeded.
    """

    name: str
    begin_us: int
    end_us: int
    faults: int = 0
    succeeded: int = 0
    errors: dict[str, int] = field(default_factory=dict)
    slowest_write_us: int = 0

    @property
    def words(self) -> str:
        """The phase as text: "brokers, 41 s, 2 faults: 950 ok, writes within 3.1 s, 2 TIMED_OUT"."""
        commonest = Counter(self.errors).most_common(1)
        others = sum(self.errors.values()) - sum(number for _, number in commonest)
        seen = [f"{self.succeeded:,} ok", f"writes within {self.slowest_write_us / 1_000_000:.1f} s"]
        seen += [f"{number} {error}" for error, number in commonest]
        seen += [count(others, "other error")] if others else []
        length_s = (self.end_us - self.begin_us) / 1_000_000
        return f"{self.name}, {length_s:.0f} s, {count(self.faults, 'fault')}: {', '.join(seen)}"


def phases_in(events: Sequence[Event]) -> list[PhaseCounts]:
    """Return the phases of the run's upgrade; none if it had no upgrade."""
    phases: list[PhaseCounts] = []
    invoked_us: dict[int | None, int] = {}
    for event in events:
        if isinstance(event, ev.UpgradePhase):
            phases.append(PhaseCounts(event.phase, event.time_us, event.time_us))
        elif event.type == INVOKE:
            invoked_us[event.process] = event.time_us
        elif phases:
            _count(phases[-1], event, event.time_us - invoked_us.get(event.process, 0))
    return phases


def _count(phase: PhaseCounts, event: Event, took_us: int) -> None:
    phase.end_us = event.time_us
    if isinstance(event, ev.Injected) and event.error is None:
        phase.faults += 1
    # The workload also writes to topics that it has deleted.
    is_write = isinstance(event, ev.Txn) or (isinstance(event, ev.Produce) and topic_of(event.key) in TOPICS)
    if not (is_write or isinstance(event, ev.Poll | ev.CommitOffsets)):
        return
    if event.type == OK:
        phase.succeeded += 1
        if is_write:
            phase.slowest_write_us = max(phase.slowest_write_us, took_us)
    elif event.error is not None and event.error != ABORTED_ON_PURPOSE:
        phase.errors[event.error] = phase.errors.get(event.error, 0) + 1
