"""Settles the claims about faults. If one that the user asked for was not injected, the verdict is UNKNOWN.

There is a claim for each fault that the user wrote, and for each kind that `--faults` names. One more is about the
schedule as a whole: any generated fault may be skipped, but not all of them.

Examples: node 1 is to be killed at 5 s, but is already down; a fault waits for a failpoint that is never hit; a pause
begins at the moment when all faults end, or reaches its `until` at the moment when it begins. A fault on several nodes
has an event with an `error` for each node that it missed, and one such event leaves its claim open. So does a leader
that a written fault has deposed, and that no generated write has reached (`deposed_leaders`), and a full or broken disk
on which no write has failed. So does a fault on the machine of a stopped server, if no process ran there before the
fault ended.

In the header, `asked` lists the kinds of these faults, and `requested_faults` their indexes in the schedule.
`refused_faults` has those that a running cluster has refused with an error to its user. They do not count.
`until_points` has [index, point] for each hand-written fault with an `until`. A point that was not reached gets a note.
So does a fault that the heal cuts short.

`confirm` settles a claim, and `leave_open` gives it a gap. An `Injected` event has the fault's index (`fault`), and an
`error` if it was skipped. A fault's `until` is a failpoint that ends it early (`EndedEarly`).
"""

from collections.abc import Iterable

from fencepost.checkers.core.claims import ClaimId, ClaimKind, Count
from fencepost.checkers.core.conclusion import NOT_INJECTED
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.kafka.run.deposed_leaders import unreached_leaders
from fencepost.checkers.kafka.run.operator_requests import OPERATION_OF_FAULT, OperatorRequests, answer_words
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_families import is_meant_by
from fencepost.histories.fault_traits import UNTIL_HEALED_US, Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import rounded_duration, seconds

#: Such a fault does nothing unless it lasts for some time.
_NEEDS_TIME = (
    Trait.CUTS_LINKS
    | Trait.DELAYS_MESSAGES
    | Trait.HOLDS_MESSAGES
    | Trait.LOSES_PACKETS
    | Trait.PAUSES_PROCESS
    | Trait.SLOWS_PROCESS
    | Trait.DELAYS_TIMERS
    | Trait.DELAYS_FSYNC
    | Trait.FILLS_DISK
)
#: The model records a failed write when its process halts, which is at most this much later.
_HALT_US = 4_000

_SCHEDULE = ClaimId(ClaimKind.FAULT)
NO_FAULT_INJECTED = Gap(GapKind.NO_FAULT, "no fault of the schedule was injected, so the run says nothing about faults")


def claims_about_faults(header: Header) -> list[ClaimId]:
    """Return the claims of a schedule. Their subjects are a fault's position, a kind, or empty for the whole."""
    subjects = [*map(str, header.requested_faults), *header.named_faults]
    return [ClaimId(ClaimKind.FAULT, subject) for subject in (["", *subjects] if header.scheduled_faults else subjects)]


def injected_faults(events: Iterable[Event]) -> set[int]:
    """Return the positions, in the schedule, of the faults that were injected."""
    faults = (event for event in events if isinstance(event, ev.Injected) and event.error is None)
    return {fault.fault for fault in faults if fault.fault is not None}


class RequestedFaults(BaseChecker):
    """Checks that each fault which the user asked for was injected, and lasted long enough to have an effect."""

    name = "asked-faults"
    targets = tuple(HistorySource)
    views = (View.MERGED,)
    claim = ClaimKind.FAULT
    gap_kind = GapKind.FAULT_MISSED
    consumes: frozenset[str] | None = frozenset()
    consumes_faults = True

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: index -> the point of its `until`, and the notes about those that have begun and not reached it
        self._until: dict[int | None, str] = dict(header.until_points)
        self._not_reached: dict[int | None, str] = {}
        self._requested = frozenset(header.requested_faults)
        self._refused = frozenset(header.refused_faults)
        #: The indexes of the faults whose time or failpoint has not come yet.
        self._waiting: dict[int | None, None] = dict.fromkeys(header.requested_faults)
        self._faults: list[ev.Injected] = []
        #: index -> the description of each requested fault that had no effect
        self._skipped: dict[int | None, str] = {}
        #: Why the first of them met no request, if it is a fault of the protocol.
        self._reason = ""
        #: start time -> the injected faults that have a duration, by index
        self._lasting: dict[int, dict[int | None, str]] = {}
        #: index -> (start time, description) of the injected faults that need time
        self._began: dict[int | None, tuple[int, str]] = {}
        self._operator = OperatorRequests(state)
        #: Real servers have another operator, and do not report each change of their metadata.
        self._follows_operator = header.target is None and any(
            kind in OPERATION_OF_FAULT for kind in (*header.asked, *header.named_faults)
        )
        if self._follows_operator:
            self.consumes = None

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(claims_about_faults(header) or header.asked or header.until_points)

    def feed(self, event: Event) -> None:
        if self._follows_operator:
            self._operator.feed(event)
        if isinstance(event, ev.Heal):
            for index in self._waiting:
                self._skipped.setdefault(index, f"fault {index}, which was never triggered")
            for index, fault in self._lasting.get(event.time_us, {}).items():
                self._skipped.setdefault(index, f"{fault}, when all faults end")
            self._waiting.clear()
            self.notes += self._cut_short(event.time_us)
        elif isinstance(event, ev.EndedEarly):
            self._not_reached.pop(event.ended, None)
            began_us, description = self._began.pop(event.ended, (None, ""))
            if began_us == event.time_us:
                self._skipped.setdefault(event.ended, f"{description}, whose until was reached at once")
        elif isinstance(event, ev.Injected):
            self._faults.append(event)
            self._waiting.pop(event.fault, None)
            if event.fault not in self._refused:
                self._on_fault(event, event.fault)

    def _cut_short(self, heal_us: int) -> list[str]:
        """Return a note for each written fault that was to last beyond the heal."""
        if self.header.application is not None:  # the end of its input decides about the heal
            return []
        return [
            Note.of(
                NoteKind.FAULT_CUT_SHORT,
                str(fault.fault),
                f"fault {fault.fault}, {fault.f}, was cut short: it lasted {rounded_duration(heal_us - fault.time_us)} "
                f"of {rounded_duration(fault.duration_us)}, because all faults end at {rounded_duration(heal_us)}",
            )
            for fault in {fault.fault: fault for fault in self._faults if fault.error is None}.values()
            if fault.fault in self._requested
            and fault.fault not in self._until
            and not has_trait(fault.f, Trait.INSTANT)
            and 0 < heal_us - fault.time_us < fault.duration_us != UNTIL_HEALED_US
        ]

    def _on_fault(self, event: ev.Injected, index: int | None) -> None:
        description = f"fault {index}, {event.f} at {seconds(event.time_us)}"
        if event.error is None and index in self._until:
            self._not_reached[index] = Note.of(
                NoteKind.UNTIL_NOT_REACHED,
                self._until[index],
                f"fault {index}, {event.f}, never reached its until point {self._until[index]}, so it lasted its "
                "whole duration",
            )
        needs_time = has_trait(event.f, _NEEDS_TIME)
        if event.error is not None:
            if event.asked or index in self._requested:
                if not self._skipped and has_trait(event.f, Trait.MEETS_REQUESTS | Trait.MEETS_CALLS):
                    self._reason = f": {event.error}"
                self._skipped.setdefault(index, description)
        elif event.asked and needs_time and not event.duration_us and not event.remains:
            self._skipped.setdefault(index, f"{description}, whose duration is 0")
        elif index in self._requested and event.duration_us:
            self._lasting.setdefault(event.time_us, {})[index] = description
            if needs_time:
                self._began[index] = (event.time_us, description)

    def finish(self) -> Result:
        injected = injected_faults(self._faults)
        self._settle_schedule(len(injected))
        for fault in self._faults:
            if fault.fault in self._requested and (why := self._without_effect(fault)):
                self._skipped.setdefault(
                    fault.fault, f"fault {fault.fault}, {fault.f} at {seconds(fault.time_us)}: {why}"
                )
        for index in self.header.requested_faults:
            if index in injected and index not in self._skipped:
                self.claims[ClaimId(ClaimKind.FAULT, str(index))].confirm()
        self._report_skipped(injected)
        self._report_lasting_damage()
        self._report_unreached_leaders()
        for kind in self.header.named_faults:
            self._settle_kind(kind)
        self.notes += self._not_reached.values()
        return super().finish()

    def _met_no_write(self, fault: ev.Injected) -> bool:
        """Return whether a disk has failed unnoticed. Servers in real time do not report their failed writes."""
        is_reported = self.header.target is None or self.header.virtual_time
        if not is_reported or fault.error is not None or not has_trait(fault.f, Trait.FAILS_WRITES):
            return False
        timeline = self.state.timeline
        end_us = timeline.fault_end_us(fault)
        return not any(
            failed.node in fault.nodes and (end_us is None or failed.time_us <= end_us + _HALT_US)
            for failed in timeline.later(fault.index, ev.DiskFailed)
        )

    def _without_effect(self, fault: ev.Injected) -> str | None:
        """Return why a fault that was injected has had no effect, or None if it has had one."""
        if fault in self._operator.unconfirmed:
            return f"{answer_words(self._operator.completions.get(fault.fault))}, and had no effect"
        return "no write met the failing disk" if self._met_no_write(fault) else self._why_stopped_machine_missed(fault)

    def _why_stopped_machine_missed(self, fault: ev.Injected) -> str | None:
        """Return why a fault of a machine whose process was down has changed nothing, or None."""
        if fault.error is not None or not has_trait(fault.f, Trait.HITS_MACHINE):
            return None
        timeline, node = self.state.timeline, fault.nodes[0]
        stop = timeline.last(fault.index, ev.NodeStarted, ev.NodeStopped, node=node)
        if not isinstance(stop, ev.NodeStopped):
            return None
        if has_trait(fault.f, Trait.KILLS_PROCESS):
            since = (other for other in self._faults if stop.index < other.index < fault.index and not other.error)
            is_off = stop.how == "power-loss" or any((other.f, other.nodes) == (fault.f, [node]) for other in since)
            return "the machine was without power already" if is_off else None
        end_us = timeline.fault_end_us(fault)
        starts = timeline.later(fault.index, ev.NodeStarted, node=node)
        is_used = any(end_us is None or start.time_us < end_us for start in starts)
        return None if is_used else "no process ran on that disk"

    def _settle_schedule(self, injected: int) -> None:
        claim, scheduled = self.claims[_SCHEDULE], self.header.scheduled_faults
        claim.confirm(injected)
        claim.count(Count.INJECTED, sum(fault.error is None for fault in self._faults))
        claim.waive(NOT_INJECTED, max(0, scheduled - injected))
        if scheduled and not injected:
            claim.leave_open(NO_FAULT_INJECTED)

    def _report_skipped(self, injected: set[int]) -> None:
        """Leave the claims of all skipped faults open, with one sentence."""
        if not self._skipped:
            return
        first, *others = self._skipped.values()
        more = f" and {len(others)} more" if others else ""
        position = next(iter(self._skipped))
        is_partial = position in injected and any(fault.error for fault in self._faults if fault.fault == position)
        what = "reached only some of its nodes" if is_partial else "was not injected"
        missed = f"a fault of the schedule {what} ({first}{more})"
        gap = Gap(GapKind.FAULT_MISSED, f"{missed}, so the run did not test the schedule{self._reason}")
        self.notes.append(gap.message)
        for index in self._skipped:
            self.claims[ClaimId(ClaimKind.FAULT, str(index))].leave_open(gap)

    def _report_lasting_damage(self) -> None:
        """Leave a written fault's claim open if a replica still has its corrupt batch. Maybe nobody has read that."""
        timeline = self.state.timeline
        for fault in self._faults:
            if fault.fault not in self._requested or fault.beyond or fault.log is None:
                continue
            opened = timeline.last(NOW, ev.LogOpened, node=fault.nodes[0], key=key_of(fault.log))
            if opened is None or opened.corrupt_offset is None:
                continue
            log = self.state.ledger.of(opened).replica(opened.node)
            is_deleted = opened.corrupt_offset < log.start
            # The event shows only the first corrupt batch, so its deletion says nothing about those of other faults.
            is_only = sum((other.nodes, other.log) == (fault.nodes, fault.log) for other in self._faults) == 1
            if log.hosted and max(log.start, opened.corrupt_offset) < log.end and not (is_deleted and is_only):
                has, where = ("may still have", "after") if is_deleted else ("still has", "at")
                message = (
                    f"broker {opened.node} {has} a corrupt batch {where} offset {opened.corrupt_offset} of "
                    f"{opened.key}, because Kafka's recovery skips that segment; reads fail there while it leads"
                )
                self.claims[ClaimId(ClaimKind.FAULT, str(fault.fault))].leave_open(Gap(GapKind.NOT_CHECKED, message))
                self.notes.append(message)

    def _report_unreached_leaders(self) -> None:
        """Count the deposed leaders that got no write. If the workload was generated, leave the fault's claim open."""
        header, timeline = self.header, self.state.timeline
        if not self._requested or header.target is not None or header.application is not None:
            return
        partitions = header.loaded_partitions or {write.key for write in timeline.all(ev.Produce)}
        for leader in unreached_leaders(timeline, partitions, self._requested):
            self.claims[ClaimId(ClaimKind.ACKNOWLEDGED_RECORDS)].count(Count.UNREACHED_LEADERS, 1)
            if header.loaded_partitions:
                gap = Gap(GapKind.IDLE_WORKLOAD, f"{leader}; try another seed, or a longer fault")
                self.claims[ClaimId(ClaimKind.FAULT, str(leader.fault))].leave_open(gap)
                self.notes.append(gap.message)
            else:
                self.notes.append(str(leader))

    def _settle_kind(self, kind: str) -> None:
        claim = self.turn_to(ClaimId(ClaimKind.FAULT, kind))
        errors = [self._without_effect(fault) or fault.error for fault in self._faults if is_meant_by(kind, fault.f)]
        claim.confirm(errors.count(None))
        if None not in errors:
            why = f": {errors[-1]}" if errors else "; try another seed, a longer --duration, or a campaign"
            self.gap(f"--faults names {kind}, but none was injected{why}")
