"""Runs the commands of one broker's coordinator in the JVM, one after the other, and keeps its timer."""

from collections import deque
from collections.abc import Mapping
from typing import Any, Protocol

from fencepost.harness.java.kafka_code.activity import CodeActivity, frames_in
from fencepost.harness.java.kafka_code.coordinator.records import CLOCK_OFFSET_US
from fencepost.harness.java.kafka_code.coordinator.settings import Command
from fencepost.harness.java.kafka_code.coordinator.wording import CoordinatorWording
from fencepost.harness.java.kafka_code.findings import JavaException
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.harness.java.kafka_code.mirroring import MirroredObject
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer, cancel

JAVA_CLASS = "fencepost.coordinator.BridgedCoordinator"
_WORDING = CoordinatorWording()


class Effects(Protocol):
    """What the simulation does for the coordinator."""

    def begin(self, command: Command) -> None:
        """Note the command to which the next effects belong."""

    def follow(self, effect: list[Any]) -> None:
        """Carry out one effect."""

    def write(self, question: list[Any]) -> int | str:
        """Append a batch. Return the log's new end offset, or an error."""

    def on_timer(self) -> None:
        """Post the command `tick`."""


class CoordinatorProcess:
    """An effect can post further commands, such as a high watermark that an append has raised. Those wait."""

    def __init__(self, node: Node, effects: Effects) -> None:
        self._node, self._effects = node, effects
        self._bridged = MirroredObject(JAVA_CLASS, node, _WORDING)
        self._commands: deque[Command] = deque()
        self._timer: Timer | None = None
        self._due_us: int | None = None

    @property
    def is_busy(self) -> bool:
        """Whether a command is running."""
        return bool(self._commands)

    def post(self, *commands: Command) -> None:
        """Run the commands now, or after the one that is running. Raises BridgeError."""
        was_busy = self.is_busy
        self._commands.extend(commands)
        while self._commands and not was_busy:
            self._run(self._commands[0])
            self._commands.popleft()

    def _run(self, command: Command) -> None:
        self._effects.begin(command)
        clocks = {"us": self._node.now_us, "wallUs": self._node.wall_us + CLOCK_OFFSET_US}
        answer = self._bridged.call(command | clocks)
        while True:
            if "refused" in answer:
                raise BridgeError(f"Kafka's coordinator refuses a setting: {answer['refused']}; change it")
            if "fault" in answer:
                self._note_exception(command, answer)
            for effect in answer["effects"]:
                self._effects.follow(effect)
            if "waits" not in answer:
                break
            answer = self._bridged.reply(self._effects.write(answer["waits"]))
        if answer["dueUs"] != self._due_us:
            cancel(self._timer)
            self._due_us = due_us = answer["dueUs"]
            self._timer = (
                None if due_us is None else self._node.schedule(max(0, due_us - self._node.now_us), self._tick)
            )

    def _tick(self) -> None:
        self._timer = self._due_us = None
        self._effects.on_timer()

    def _note_exception(self, command: Command, answer: Mapping[str, Any]) -> None:
        node, words = self._node, _WORDING.input_words(command)
        is_new, frames = self._bridged.is_new_exception(answer), frames_in(answer)
        exception = JavaException(
            node.now_us, node.node_id, words, answer["fault"], frames, "failed", is_new, role=_WORDING.role
        )
        node.simulation.shared(CodeActivity).note_exception(exception)
