"""Checks that a group's generation fences the commits of the earlier ones.

*CommitGenerationLinearizable.* Example: a consumer has joined generation 4 at 5.0 s. A commit for generation 3 starts
at 6.0 s and succeeds.

*CommitGenerationLinearizable.* A group is checked until it may be deleted or expire, because its generations then start
again. A group with a member of the consumer protocol (KIP-848) has member epochs instead, and is left to other rules.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, Write
from fencepost.checkers.kafka.specification.objects import Generation
from fencepost.checkers.kafka.specification.settings import offsets_retention_us
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.group_losses import loss_of_generation
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event

GENERATIONS = Rule(
    "CommitGenerationLinearizable",
    "An offset commit succeeds only if its generation was current at some moment between request and response.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    refutes=(ClaimKind.EPOCH_FENCING,),
)


class KeptGenerations(ObjectChecker):
    """Checks each classic group. Only simulated clients say with which generation they commit."""

    name = "kept-generations"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (GENERATIONS,)
    targets = (HistorySource.SIMULATION,)
    due = MappingProxyType({GENERATIONS: ev.CommitOffsets})
    consumes = frozenset({ev.CommitOffsets.F})

    def is_due(self, event: Event) -> bool:
        if not isinstance(event, ev.CommitOffsets) or event.type != OK:
            return False
        return (event.generation or 0) > 0 and self._has_one_sequence(event.key, event)

    def collect(self) -> None:
        calls, timeline = self.state.calls, self.state.timeline
        for join in calls.of(ev.Subscribe):
            if join.is_ok:
                self._add_join(join.asked, join.answer)
        for rebalance in timeline.all(ev.ConsumerRebalanced):
            self._add_join(rebalance, rebalance)
        for call in calls.of(ev.CommitOffsets):
            group, generation = call.asked.key, call.answer.generation or call.asked.generation or 0
            if call.is_ok and generation > 0 and self._has_one_sequence(group, call.answer):
                words = f"a commit of group {group} succeeded with generation {generation}"
                self.reads[Generation(group)].append(
                    Sighting("commit", generation, call.asked, call.answer, GENERATIONS, words)
                )

    def _add_join(self, began: Event, joined: ev.Subscribe | ev.ConsumerRebalanced) -> None:
        words = f"a consumer was in generation {joined.generation}"
        self.writes[Generation(joined.key)].append(Write("join", joined.generation, began, joined, words))

    def _has_one_sequence(self, group: str, until: Event) -> bool:
        """Whether the group's generations have only grown before this event."""
        deletions = (call.asked for call in self.state.calls.of(ev.DeleteGroup) if not call.has_failed)
        states = self.state.timeline.all(ev.ConsumerState, key=group)
        may_expire = until.time_us + self.state.disturbances.clock_error_us >= offsets_retention_us(self.header)
        is_deleted = any(deletion.key == group and deletion < until for deletion in deletions)
        return not (may_expire or is_deleted or any(state.protocol != "classic" for state in states))

    def cause_of(self, subject: Generation, read: Sighting, missed: Write | None) -> Cause:
        steps: list[Sighting | Write] = [*self.writes[subject], *self.reads[subject]]
        newer = [step.began for step in steps if step.argument > read.argument and step.ended < read.began]
        return loss_of_generation(self.header, self.state, subject.group, min(newer)) if newer else NO_CAUSE
