"""Lets Kafka's classes make the decisions of a run's controllers.

A patch's baseline follows the same log, and is asked the same questions. Its answers are only compared, and none of
this is in the history. So a patch that never decides differently has exactly the history of its baseline.
"""

from typing import Any

from fencepost.harness.java.class_paths import is_before
from fencepost.harness.java.kafka_code.activity import CodeActivity
from fencepost.harness.java.kafka_code.choice import KafkaCode
from fencepost.harness.java.kafka_code.class_files import version_of
from fencepost.harness.java.kafka_code.controller.comparison import Decision, attempt, choices_of
from fencepost.harness.java.kafka_code.controller.decisions import (
    Choices,
    DivisibleResult,
    KafkaDecisions,
    KafkaFault,
    kind_of,
)
from fencepost.harness.java.kafka_code.controller.flaw_tracing import FlawTracer, controller_flaws, different_objects
from fencepost.harness.java.kafka_code.controller.wording import COMMAND_WORDS, decision_lines, question_words
from fencepost.harness.java.kafka_code.findings import DifferentDecision, JavaException
from fencepost.harness.java.kafka_code.part import Act
from fencepost.model.configuration.releases import Release, named_release
from fencepost.model.controller.decisions import Decisions, DecisionSource, ModelDecisions, Question, Task
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.protocol.controller import BrokerHeartbeatRequest

_PLACING = ("create-topic", "create-partitions")
_PLACEMENT_PACKAGE = "org.apache.kafka.metadata.placement."


def _compared(decision: Decision) -> object:
    if isinstance(decision, Result):
        return decision.records, decision.response, isinstance(decision, DivisibleResult)
    return decision.error if isinstance(decision, ApiError) else None


def _shared_release(code: KafkaCode) -> Release:
    """Return the release whose feature levels both builds have. An older baseline would refuse the log."""
    usual = version_of(code.baseline) if code.baseline else code.release
    return named_release(usual if is_before(usual, code.release) else code.release, "kraft")


class KafkaSource(DecisionSource):
    """The variant of a run with --kafka-code."""

    def decisions(self, model: ModelDecisions) -> Decisions:
        return CodeDecisions(model, model.node.simulation.shared(CodeActivity))


class CodeDecisions:
    """The `Decisions` of one controller process: those of Kafka's code, unless an experiment says otherwise."""

    def __init__(self, model: ModelDecisions, activity: CodeActivity) -> None:
        self._model, self._activity, self._experiment = model, activity, activity.code.experiment
        self._stream = model.node.simulation.streams(f"choices of Kafka's controller {model.node.node_id}")
        version, experiment = activity.code.release, self._experiment
        jvms = (None if experiment.baseline_from_us == 0 else activity.measurement.own, activity.measurement.baseline)
        self._builds = [KafkaDecisions(model, jvm, _shared_release(activity.code)) for jvm in jvms if jvm]
        groups = [frozenset([flaw]) for flaw in controller_flaws(version)] if experiment.traces else []
        groups = [experiment.repairs] if experiment.repairs else groups
        self._tracer = FlawTracer(model, version, groups) if groups else None
        self._followers: list[Decisions] = [*self._builds, *(self._tracer.models if self._tracer else ())]
        self._splits = model.node.simulation.streams(f"batches of Kafka's controller {model.node.node_id}")
        if (of_last_process := activity.queues.get(model.node.node_id)) is not None:
            of_last_process()
        activity.queues[model.node.node_id] = self.catch_up

    def catch_up(self) -> None:
        """Run the queued calls. They cannot change the history, so an extra run leaves them out. Raises BridgeError."""
        if not self._activity.code.is_extra_run:
            faults = [build.catch_up() for build in self._builds]
            if faults[0] is not None:
                exception = self._note_exception("", faults[0], faults[-1], "would have stopped")
                self._activity.missed_stop = self._activity.missed_stop or exception

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        for follower in self._followers:
            follower.apply(records, base_offset, committed_end)

    def revert(self, committed_end: int) -> None:
        for follower in self._followers:
            follower.revert(committed_end)

    def load(self) -> None:
        self.catch_up()
        for follower in self._followers:
            follower.load()

    def activate(self) -> None:
        for follower in self._followers:
            follower.activate()

    def note_heartbeat(self, request: BrokerHeartbeatRequest) -> None:
        for follower in self._followers:
            follower.note_heartbeat(request)

    def decide(self, question: Question, next_offset: int) -> Result:
        if (kind := kind_of(question)) is None:
            return self._model.decide(question, next_offset)
        node, baseline_from_us = self._model.node, self._experiment.baseline_from_us
        choices = self._placement(question, next_offset) if kind in _PLACING else None
        answers = [attempt(build.decide, question, next_offset, choices) for build in self._builds]
        decision = answers[0 if baseline_from_us is None or node.now_us < baseline_from_us else -1]
        self._note(question, decision, answers[-1])
        is_divisible = isinstance(decision, DivisibleResult)
        if self._tracer is not None and kind not in _PLACING:  # another placement would use up random numbers
            for flaws, objects, repaired in self._tracer.acting(question, next_offset, decision):
                self._activity.acts += [
                    Act(node.now_us, flaw, subject) for flaw in flaws for subject in sorted(objects)
                ]
                if not objects.isdisjoint(self._experiment.objects):
                    decision = repaired
        if isinstance(decision, Exception):
            raise decision
        if is_divisible and len(decision.records) > 1:
            # Kafka's batches end after 10,000 records, which in a large cluster can be anywhere in a result.
            decision.first_batch = self._splits.between(1, len(decision.records) - 1)
        return decision

    def _note(self, question: Question, own: Decision, usual: Decision) -> None:
        """Count a decision. usual: that of the baseline, or the same one if there is none."""
        node = self._model.node
        self._activity.decisions += 1
        if own is not usual and _compared(own) != _compared(usual):
            lines = decision_lines(own), decision_lines(usual)
            difference = DifferentDecision(node.now_us, node.node_id, question_words(question), *lines)
            self._activity.note_difference(difference, different_objects(own, usual))
        if isinstance(own, KafkaFault):
            effect = "stopped" if own.is_fatal else "paused a task" if isinstance(question, Task) else "resigned"
            self._note_exception(question_words(question), own, usual, effect)

    def _note_exception(self, request: str, own: KafkaFault, usual: Decision | None, effect: str) -> JavaException:
        frames, is_new = list(map(str, own.frames)), not isinstance(usual, KafkaFault)
        request = COMMAND_WORDS.get(own.command, request)
        exception = JavaException(own.time_us, self._model.node.node_id, request, own.message, frames, effect, is_new)
        self._activity.note_exception(exception)
        return exception

    def _placement(self, question: Question, next_offset: int) -> Choices:
        """Propose the model's random placement, on which scenarios rely, unless the patch is about placement."""
        choices = choices_of(attempt(self._model.decide, question, next_offset))._replace(seed=self._stream.bits(48))
        is_patched = any(
            change.outer_class.startswith(_PLACEMENT_PACKAGE) for change in self._activity.measurement.changes
        )
        return choices._replace(placement=()) if is_patched else choices
