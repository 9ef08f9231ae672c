"""Checks that the cluster has all its data after a procedure: its topics, records and committed offsets.

*ProcedureKeepsData.* Example: a second migration finds /migration of the first, skips the copy, and deletes all topics.
A loss by Kafka's design is expected only if a generated fault destroyed the data, and no step or fault of yours did.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.procedures.base_checker import SOURCE, ProcedureChecker
from fencepost.checkers.policy.operator_steps import LOSS_RULES
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count

KEEPS_DATA = Rule(
    "ProcedureKeepsData",
    "After a procedure, each created topic and each acknowledged record is there.",
    SOURCE,
    layer=Layer.PROCEDURE,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
KEEPS_OFFSETS = Rule(
    "ProcedureKeepsOffsets",
    "After a procedure, each committed offset is there.",
    SOURCE,
    layer=Layer.PROCEDURE,
    refutes=(ClaimKind.COMMITTED_OFFSETS,),
)


#: The rules that find lost data -> whether that is always an offset.
_FINDERS = {**dict.fromkeys((*LOSS_RULES, "NoAckedRecordLost"), False), "CommittedOffsetReadable": True}


class ProcedureData(ProcedureChecker):
    """Names the step behind the data that other rules have found missing, and checks that all topics are left."""

    name = "procedure-data"
    rules = (KEEPS_DATA, KEEPS_OFFSETS)

    def finish(self) -> Result:
        if not self.steps:
            return super().finish()
        # Later steps may bring topics back, so a procedure that was cut short shows no such loss.
        if self.end is not None and (self.end.done == len(self.header.steps) or self.end.obstacle):
            self._check_topics()
        self.compared(KEEPS_OFFSETS)
        losses = [violation for result in self.results for violation in result.violations if violation.rule in _FINDERS]
        for loss in sorted(losses, key=lambda loss: (loss.rule not in LOSS_RULES, loss.time_us)):
            self._name_step(loss)
        return super().finish()

    def _name_step(self, loss: Violation) -> None:
        """Report the first loss of each kind: under the step that damaged its log last, or else when it showed."""
        is_of_offsets = _FINDERS[loss.rule] or topic_of(loss.key or "") == OFFSETS_TOPIC
        rule = KEEPS_OFFSETS if is_of_offsets else KEEPS_DATA
        damage = self.state.policy.steps.damage_behind(loss.events, loss.key)
        shown = self.state.timeline.last(max(loss.events) + 1, Event)
        if shown is None or not (damage or self.has_acted) or self.checks_of(rule).violated:
            return
        if loss.key is None:
            what = "a leader was elected without committed metadata"
        else:
            what = f"{loss.key} lacks {'committed offsets' if is_of_offsets else 'acknowledged records'}"
        began = damage or self._origin_of(shown)
        self.blame(rule, f"Data is lost at {self.step_words(began)}: {what}", began, shown=shown)

    def _origin_of(self, shown: Event) -> Event:
        """A start only brings to light what an earlier step has done to the metadata. Return that damage, if any."""
        steps = self.state.policy.steps
        damage = steps.damage_behind([shown.index], None) if steps.at(shown.index).verb == "start" else None
        return damage or shown

    def _check_topics(self) -> None:
        """Report the topics that were created, but are missing from the cluster's metadata at the end."""
        known = [health for health in self.healths if health.topics is not None]
        if not known:
            return
        self.compared(KEEPS_DATA, len(self.created))
        is_current = known[-1] is self.healths[-1]
        gone = [
            topic
            for topic, creation in self.created.items()
            if topic not in (known[-1].topics or ()) and (is_current or creation.index < known[-1].index)
        ]
        if gone:
            last_seen = max(
                [self.created[gone[0]].index, *(health.index for health in known if gone[0] in (health.topics or ()))]
            )
            later = (health for health in known if health.index > last_seen)
            began = self._origin_of(next(later, self.created[gone[0]]))
            message = (
                f"Data is lost at {self.step_words(began)}: the metadata no longer has {count(len(gone), 'topic')}"
            )
            self.blame(KEEPS_DATA, f"{message}, first {gone[0]}", began)
