"""Lets a patch's baseline follow a process of a part that has its own state, until their answers differ.

None of this is in the history. So a patch that never answers differently has exactly the history of its baseline.
"""

from collections.abc import Callable, Mapping
from typing import Any, Protocol

from fencepost.harness.java.kafka_code.activity import CodeActivity, Frame
from fencepost.harness.java.kafka_code.bridged import BridgedObject
from fencepost.harness.java.kafka_code.findings import DifferentDecision
from fencepost.harness.java.kafka_code.part import WHOLE_CLUSTER
from fencepost.model.kernel.node import Node


class Wording(Protocol):
    """Describes the calls of one part. role: what a node of it is called, such as "broker"."""

    role: str

    def input_words(self, given: Mapping[str, Any]) -> str:
        """Describe what the process was asked to do."""

    def answer_lines(self, answer: Mapping[str, Any]) -> list[str]:
        """Return a line for each thing that it did."""


class MirroredObject:
    """A `BridgedObject` of the build that decides in this run, with that of the baseline beside it.

    An answer with the field `waits` comes from `Bridge.askBack`. After the reply `null`, the object must not ask again.
    """

    def __init__(self, java_class: str, node: Node, wording: Wording) -> None:
        self._activity = activity = node.simulation.shared(CodeActivity)
        self._node, self._wording = node, wording
        self._input: Mapping[str, Any] = {}
        #: The baseline's last answer, if that was the first that differed.
        self._last_usual: Mapping[str, Any] | None = None
        own, baseline = activity.measurement.own, activity.measurement.baseline
        is_unpatched = baseline is not None and activity.code.experiment.baseline_from_us == 0
        self._own = BridgedObject(java_class, *(baseline if baseline and is_unpatched else own))
        self._usual = BridgedObject(java_class, *baseline) if baseline and not activity.code.is_extra_run else None

    def call(self, given: Mapping[str, Any]) -> dict[str, Any]:
        """As `BridgedObject.call`."""
        self._input = given
        self._activity.decisions += 1
        return self._compared(lambda side: side.call(given))

    def reply(self, value: object) -> dict[str, Any]:
        """As `BridgedObject.reply`."""
        return self._compared(lambda side: side.reply(value))

    def is_new_exception(self, answer: Mapping[str, Any]) -> bool:
        """Return whether the patch has caused the exception in the last answer.

        After the first difference, the baseline cannot be asked. An exception is then new if a changed class throws it.
        """
        if self._usual is not None or self._activity.code.is_extra_run:
            return False
        if self._last_usual is not None:
            return "fault" not in self._last_usual
        changed = {f"{change.outer_class.rpartition('.')[2]}.java" for change in self._activity.measurement.changes}
        return any(Frame(*frame).file in changed for frame in answer["frames"][:1])

    def _compared(self, ask: Callable[[BridgedObject], dict[str, Any]]) -> dict[str, Any]:
        answer, self._last_usual = ask(self._own), None
        if self._usual is not None and _without_frames(usual := ask(self._usual)) != _without_frames(answer):
            if "waits" in usual:
                self._usual.reply(None)
            self._usual, self._last_usual, words = None, usual, self._wording
            self._activity.has_diverged = True
            lines = words.answer_lines(answer), words.answer_lines(usual)
            where = self._node.now_us, self._node.node_id, words.input_words(self._input)
            self._activity.note_difference(DifferentDecision(*where, *lines, words.role), {WHOLE_CLUSTER})
        return answer


def _without_frames(answer: Mapping[str, Any]) -> Mapping[str, Any]:
    """A patch moves the lines of an exception that it does not cause."""
    return {**answer, "frames": None} if "frames" in answer else answer
