"""Says what a run left unchecked because of what happened to the run itself.

On real servers, the header's `gaps` has a sentence for each problem, and any makes the verdict UNKNOWN: the run was
interrupted; a client did not stop; the command that kills a broker failed. If `recovery_checked` is false, such a
problem may be the reason why requests failed, so the recovery rules report no violation. A run that has followed a
failed simulation is not VALID either, because most rules need more than real servers show.

After a catastrophic fault, the rules that assume what it destroyed are not checked until all servers have recovered.
Example: two of three controllers restart with empty disks and elect one of themselves. The third exits, because the
leader's log lacks metadata that it knows to be committed. The topics that are gone are a loss by design.
"""

from collections.abc import Sequence

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.rule import Assumption
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource, View
from fencepost.checkers.state.majorities import lost_majority
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count


class RunGaps(BaseChecker):
    """Reports the reasons for UNKNOWN that the header lists, also when a stored run is checked again."""

    name = "run"
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA, HistorySource.REAL_ZOOKEEPER)
    gap_kind = GapKind.ENVIRONMENT
    consumes: frozenset[str] = frozenset()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.gaps or header.simulated_violations or header.expects_failure)

    def review(self, earlier: Sequence[Result]) -> None:
        shown = {str(violation.rule) for result in earlier for violation in result.violations}
        if hidden := [rule for rule in self.header.simulated_violations if rule not in shown]:
            self.gap(
                f"the simulation of this release breaks {', '.join(hidden)}, which real servers do not show in this run"
            )
        if self.header.expects_failure and not shown:
            self.gap(
                "the schedule fails in the simulation; the timing of real servers differs, so a run without that "
                "failure does not show that Kafka lacks it; try more seeds with --runs"
                if self.header.is_real_kafka
                else "the schedule has failed on real servers or on another version of the model; this model has other "
                "timing, and may lack the cause, so a run without that failure shows nothing about it; search for it "
                "with a campaign, first with this --schedule and without your repair"
            )

    def finish(self) -> Result:
        for reason in self.header.gaps:
            self.gap(reason)
        return super().finish()


class ImpossibleRecovery(BaseChecker):
    """Makes a run UNKNOWN if a written fault was meant to end, but has destroyed the quorum's majority for good."""

    name = "impossible-recovery"
    claim = ClaimKind.RECOVERY
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    views = (View.WHOLE,)
    consumes: frozenset[str] = frozenset()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.asked) and not header.steps

    def finish(self) -> Result:
        cause, lost = lost_majority(self.state), self.state.voters.why_lost()
        faults = [fault for fault in self.state.timeline.faults if not lost.keys().isdisjoint(fault.nodes)]
        destroying = [fault for fault in faults if has_trait(fault.f, Trait.WIPES_DISK | Trait.CHANGES_VOTERS)]
        written = next((fault for fault in destroying if fault.asked and not (fault.beyond or fault.remains)), None)
        if cause.reason is None or written is None:
            return self.not_applicable()
        self.gap(
            f"the {written.f} at {seconds(written.time_us)} has made a recovery impossible. {cause.explanation}; if "
            'you mean that, mark the fault with `"beyond": true`'
        )
        return super().finish()


#: assumption -> the consequence of its destruction, and the rules that are then not checked
_CONSEQUENCES = {
    Assumption.METADATA: (
        "the quorum may have lost committed metadata",
        "all rules except those that each node can keep on its own",
    ),
    Assumption.RECORDS: (
        "partitions may have lost acknowledged records",
        "the rules about records and offsets that rest on {logs}",
    ),
    Assumption.TIME: ("timeouts are unreliable", "the time limits that rest on the clocks of the nodes {nodes}"),
}


class CatastrophicFaults(BaseChecker):
    """Adds a note for each assumption of the rules that a catastrophic fault has destroyed."""

    name = "beyond-promises"
    views = (View.WHOLE,)
    consumes: frozenset[str] = frozenset()

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.beyond)

    def finish(self) -> Result:
        catastrophes = self.state.policy.catastrophes
        first, *others = catastrophes.damaged_logs or [""]
        logs = f"{first} or {count(len(others), 'other damaged log')}" if others else first
        for assumption, (start, fault) in catastrophes.destroyed.items():
            consequence, rules = _CONSEQUENCES[assumption]
            rules = rules.format(logs=logs, nodes=sorted(catastrophes.moved_clocks))
            end = catastrophes.end_of(assumption)
            # Lost metadata never comes back, but the nodes can agree on one log again (`agreed`). If that log has not
            # forked, all rules apply from then on. If it has, they apply to the topics that the fork did not touch.
            branches = self.state.branches
            agreed = branches.agreed if end is None and assumption == Assumption.METADATA else None
            if agreed is not None and branches.has_forked:
                rules += f" (from {seconds(agreed.time_us)} on, they apply to the topics that it has not forgotten)"
            elif agreed is not None:
                end = agreed
            until = "on" if end is None else f"to {seconds(end.time_us)}"
            when = f"from {seconds(start.time_us)} {until}"
            self.notes.append(
                Note.of(
                    NoteKind.BEYOND_PROMISES,
                    assumption.name,
                    f"not checked {when} ({fault}), because {consequence}: {rules}",
                )
            )
        for log, (start, fault) in catastrophes.unreadable_logs.items():
            words = f"not checked from {seconds(start.time_us)} on ({fault}), because a corrupt batch stays in {log}"
            self.notes.append(Note.of(NoteKind.BEYOND_PROMISES, log, f"{words}: the recovery that rests on that log"))
        return super().finish()
