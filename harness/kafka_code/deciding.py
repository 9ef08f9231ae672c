"""Lets Kafka's classes make the decisions of a run's controllers.

A patch's baseline follows the same log, and is asked the same questions. Its answers are only compared, and none of
this is in the history. So a patch that never decides differently has exactly the history of its baseline.
"""

from typing import Any

from fencepost.harness.kafka_code.builds import changed_classes, check_unchanged, is_excluded, jvm_with
from fencepost.harness.kafka_code.choice import KafkaCode
from fencepost.harness.kafka_code.comparison import Decision, attempt, choices_of
from fencepost.harness.kafka_code.decisions import Choices, KafkaDecisions, KafkaFault, kind_of
from fencepost.harness.kafka_code.findings import CodeFindings, DifferentDecision, JavaException
from fencepost.harness.kafka_code.flaw_tracing import Act, FlawTracer, controller_flaws, different_objects
from fencepost.harness.kafka_code.wording import decision_lines, question_words
from fencepost.histories.header import Header
from fencepost.model.configuration.releases import named_release
from fencepost.model.controller.decisions import Decisions, DecisionSource, ModelDecisions, Question, Task
from fencepost.model.controller.result import ApiError, Result
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.controller import BrokerHeartbeatRequest

_PLACING = ("create-topic", "create-partitions")
_PLACEMENT_PACKAGE = "org.apache.kafka.metadata.placement."


class CodeActivity:
    """What Kafka's code has done in one run. The simulation shares it among its controllers.

    differences: the time of each decision in which the patch differed from its baseline, with the affected objects.
    acts: those of known flaws, if the run traces them.
    """

    def __init__(self) -> None:
        self.decisions = 0
        self.differences: list[tuple[int, set[str]]] = []
        self.acts: list[Act] = []
        self._first_difference: DifferentDecision | None = None
        self._exceptions: dict[object, JavaException] = {}

    def start(self, code: KafkaCode) -> None:
        """Find the JVMs, before any controller starts. Raises InputError."""
        self.code, self.changed = code, changed_classes(code.build, code.baseline) if code.baseline else {}
        self.jvm = jvm_with(code.build, code.debug_port)
        self.baseline_jvm = code.baseline and jvm_with(code.baseline)

    @property
    def findings(self) -> CodeFindings:
        """The findings so far, without the comparison of broken rules."""
        return CodeFindings(self._first_difference, list(self._exceptions.values()))

    def note(self, node: Node, question: Question, own: Decision, usual: Decision) -> None:
        """Count a decision. usual: that of the baseline, or the same one if there is none."""
        self.decisions += 1
        if own is not usual and _compared(own) != _compared(usual):
            self.differences.append((node.now_us, different_objects(own, usual)))
            self._first_difference = self._first_difference or DifferentDecision(
                node.now_us, node.node_id, question_words(question), decision_lines(own), decision_lines(usual)
            )
        if isinstance(own, KafkaFault):
            effect = "stopped" if own.is_fatal else "paused a task" if isinstance(question, Task) else "resigned"
            frames, is_new = list(map(str, own.frames)), not isinstance(usual, KafkaFault)
            self._exceptions.setdefault(
                (*frames[:1], is_new),
                JavaException(node.now_us, node.node_id, question_words(question), own.message, frames, effect, is_new),
            )

    def in_header(self) -> Header:
        """Return the header fields for the run so far. Raises BridgeError."""
        for build in filter(None, (self.code.build, self.code.baseline)):
            check_unchanged(build)
        required = {name: parts for name, parts in self.changed.items() if not is_excluded(name, self.code.excluded)}
        have_run = self.jvm.initialised([part for parts in required.values() for part in parts])
        return Header(
            kafka_findings=self.findings.to_data(),
            kafka_decisions=self.decisions,
            different_decisions=len(self.differences) if self.code.baseline else None,
            changed_classes={name: not have_run.isdisjoint(parts) for name, parts in required.items()},
        )


def _compared(decision: Decision) -> object:
    if isinstance(decision, Result):
        return decision.records, decision.response
    return decision.error if isinstance(decision, ApiError) else None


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
        jvms = (None if experiment.baseline_from_us == 0 else activity.jvm, activity.baseline_jvm)
        self._builds = [KafkaDecisions(model, jvm, named_release(version, "kraft")) for jvm in jvms if jvm]
        groups = [frozenset([flaw]) for flaw in controller_flaws(version)] if experiment.traces else []
        groups = [experiment.repairs] if experiment.repairs else groups
        self._tracer = FlawTracer(model, version, groups) if groups else None
        self._followers: list[Decisions] = [*self._builds, *(self._tracer.models if self._tracer else ())]

    def apply(self, records: tuple[Any, ...], base_offset: int, committed_end: int) -> None:
        for follower in self._followers:
            follower.apply(records, base_offset, committed_end)

    def revert(self, committed_end: int) -> None:
        for follower in self._followers:
            follower.revert(committed_end)

    def load(self) -> None:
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
        self._activity.note(node, question, decision, answers[-1])
        if self._tracer is not None and kind not in _PLACING:  # another placement would use up random numbers
            for flaws, objects, repaired in self._tracer.acting(question, next_offset, decision):
                self._activity.acts += [Act(node.now_us, flaw, one) for flaw in flaws for one in sorted(objects)]
                if not objects.isdisjoint(self._experiment.objects):
                    decision = repaired
        if isinstance(decision, Exception):
            raise decision
        return decision

    def _placement(self, question: Question, next_offset: int) -> Choices:
        """Propose the model's random placement, on which scenarios rely, unless the patch is about placement."""
        choices = choices_of(attempt(self._model.decide, question, next_offset))._replace(seed=self._stream.bits(48))
        is_patched = any(name.startswith(_PLACEMENT_PACKAGE) for name in self._activity.changed)
        return choices._replace(placement=()) if is_patched else choices
