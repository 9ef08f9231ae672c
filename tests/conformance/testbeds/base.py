"""The testbed on which a scenario runs: a real cluster or the model's. Every operation means the same on both.

A scenario is a function that injects faults into a testbed and waits for the effects. The testbed keeps a `transcript`
of what happened, which must be the same on both sides. Durations are not in the transcript; `timed` checks them against
bounds instead. A scenario never sleeps: it waits for named conditions, and fails after `PATIENCE_S`.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from typing import NamedTuple

from testbeds.groups import GroupAnswer, GroupRequest

#: Longer than a node takes to start on a busy machine.
PATIENCE_S = 120.0
#: Bounds as fractions of a timeout. Half of it may have passed before the fault, and a busy machine takes longer.
SOONEST, LATEST = 0.5, 3.0


class PartitionView(NamedTuple):
    """A partition in a broker's Metadata response. The leader is -1 if there is none; the ISR is sorted."""

    leader: int
    leader_epoch: int
    isr: tuple[int, ...]


class ClusterView(NamedTuple):
    """A broker's Metadata response: the unfenced brokers, and the partitions by names like "orders-0"."""

    brokers: tuple[int, ...]
    partitions: dict[str, PartitionView]


#: The view of a broker that does not answer.
NO_VIEW = ClusterView((), {})
NO_PARTITION = PartitionView(-1, -1, ())


class PendingRequest[Answer](ABC):
    """A request that was sent."""

    @abstractmethod
    def answer(self) -> Answer | None:
        """Return the answer, or None if it has not come yet."""

    def drop(self) -> None:  # noqa: B027
        """Stop waiting for the answer."""


class Testbed(ABC):
    """The operations that scenarios of all modes need.

    brokers: their ids. group: the consumer group. transcript: what happened, one line each.
    """

    brokers: tuple[int, ...]
    group = "readers"
    patience_s = PATIENCE_S

    def __init__(self) -> None:
        self.transcript: list[str] = []
        self._acted_s = 0.0
        self._labels: dict[int, str] = {}

    # --- time and lines -----------------------------------------------------------------------------------------------

    @abstractmethod
    def now_s(self) -> float:
        """Return the time in seconds, from an arbitrary origin."""

    @abstractmethod
    def let_time_pass(self) -> None:
        """Wait for a moment."""

    def note(self, line: str) -> None:
        """Add a line to the transcript."""
        self.transcript.append(line)

    def set_labels(self, parts: dict[int, str]) -> None:
        """Give nodes labels for the transcript, where their ids may differ between the two sides."""
        self._labels = parts

    def label(self, node: int) -> str:
        """Return a node's label, or its id if it has none."""
        return self._labels.get(node, str(node))

    def until(self, what: str, condition: Callable[[], bool]) -> None:
        """Wait for a condition, and add `what` to the transcript. Raises AssertionError after `patience_s`."""
        began_s = self.now_s()
        while not condition():
            assert self.now_s() < began_s + self.patience_s, f"timed out waiting for: {what}; so far {self.transcript}"
            self.let_time_pass()
        self.note(what)

    def timed(self, what: str, condition: Callable[[], bool], timeout_s: float) -> None:
        """Wait for the effect of a timeout. Since the last fault, `SOONEST` to `LATEST` times the timeout must pass."""
        self.until(what, condition)
        took = (self.now_s() - self._acted_s) / timeout_s
        assert SOONEST <= took <= LATEST, f"{what}: after {took:.2f} of {timeout_s} s"

    # --- process faults -----------------------------------------------------------------------------------------------

    def pause(self, node: int) -> None:
        """Pause the process (SIGSTOP)."""
        self._do("pause", node)

    def resume(self, node: int) -> None:
        """Resume the process (SIGCONT). It then reads whatever has reached its sockets."""
        self._do("resume", node)

    def kill(self, node: int) -> None:
        """Kill the process (SIGKILL). Its files stay."""
        self._do("kill", node)

    def shut_down(self, node: int) -> None:
        """Shut the process down (SIGTERM), and wait until it has exited."""
        self._do("terminate", node)

    def start(self, node: int) -> None:
        """Start a new process with the old one's files."""
        self._do("start", node)

    def since_act_s(self) -> float:
        """Return the seconds since a process was last paused, resumed, stopped or started."""
        return self.now_s() - self._acted_s

    def _do(self, act: str, node: int) -> None:
        self.act(act, node)
        self._acted_s = self.now_s()

    @abstractmethod
    def act(self, act: str, node: int) -> None:
        """Pause, resume, kill, terminate or start a node, as `act` says."""

    # --- what clients ask ---------------------------------------------------------------------------------------------

    @abstractmethod
    def metadata(self, broker: int) -> ClusterView:
        """Return a broker's view of the cluster; `NO_VIEW` if it does not answer."""

    @abstractmethod
    def produce(self, broker: int, topic: str, value: str) -> PendingRequest[str]:
        """Write a record to partition 0 with acks=all; the answer is the error's name, or "ok"."""

    @abstractmethod
    def values(self, broker: int, topic: str) -> tuple[str, ...]:
        """Return the values that one consumer fetch reads from partition 0 at its leader."""

    @abstractmethod
    def coordinates(self, broker: int) -> bool:
        """Whether a broker coordinates the group, and has loaded it."""

    @abstractmethod
    def ask_group(self, broker: int, request: GroupRequest) -> PendingRequest[GroupAnswer]:
        """Send a request to a broker as the group's coordinator."""

    @abstractmethod
    def committed_offset(self, broker: int, topic: str) -> int:
        """The offset that the group has committed for partition 0; -1 for none."""

    def group_error(self, broker: int, request: GroupRequest) -> str:
        """Send a group request and return its error, or "ok"."""
        return self.answered(self.ask_group(broker, request)).error

    def view(self, broker: int, partition: str) -> PartitionView:
        """Return a broker's view of one partition. An unknown partition has no leader."""
        return self.metadata(broker).partitions.get(partition, NO_PARTITION)

    def await_brokers(self) -> None:
        """Wait until every broker knows all brokers."""
        self.until(
            "every broker is there",
            lambda: all(self.metadata(broker).brokers == self.brokers for broker in self.brokers),
        )

    def answered[Answer](self, question: PendingRequest[Answer]) -> Answer:
        """Wait for the answer and return it."""
        began_s = self.now_s()
        while (answer := question.answer()) is None:
            assert self.now_s() < began_s + self.patience_s, f"a request is not answered; so far {self.transcript}"
            self.let_time_pass()
        return answer
