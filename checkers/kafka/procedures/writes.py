"""With `run --must-stay-writable`, checks that no step blocks writes or commits until a broker is back.

*ProcedureStaysWritable.* Example: a broker restarts, and a topic has three replicas and `min.insync.replicas=3`.
Brokers that a fault has stopped count too. If only the run's placement of replicas avoids that, the run is UNKNOWN.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.procedures.base_checker import SOURCE, ProcedureChecker
from fencepost.checkers.state.settings import MIN_ISR
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of

STAYS_WRITABLE = Rule(
    "ProcedureStaysWritable",
    "During a procedure, each partition has enough running replicas for a write with acks=all.",
    SOURCE,
    layer=Layer.PROCEDURE,
)


class ProcedureWrites(ProcedureChecker):
    """Compares the running replicas of the header's `writable_topics` with their min.insync.replicas."""

    name = "procedure-writes"
    rules = (STAYS_WRITABLE,)
    claim = ClaimKind.WRITABLE

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.writable_topics)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._down: set[int] = set()
        self._is_blocked = False
        self._doubt = ""

    @handles()
    def _on_change(self, event: ev.NodeStopped | ev.NodeStarted | ev.StepBegan | ev.Heal) -> None:
        if isinstance(event, ev.NodeStopped):
            self._down.add(event.node)
        if self.steps and not self._is_blocked:
            self._check(event)
        if isinstance(event, ev.NodeStarted):
            self._down.discard(event.node)

    def _check(self, event: Event) -> None:
        replicas_of = {
            name: partition.replicas
            for name, partition in self.state.metadata.partitions.items()
            if topic_of(name) in self.header.writable_topics
        }
        down = self._down.intersection(node for replicas in replicas_of.values() for node in replicas)
        # As a step begins, the cluster is as the previous one has left it.
        step = self.state.policy.steps.at(event.index - 1)
        for name, replicas in replicas_of.items():
            self.compared(STAYS_WRITABLE)
            running = [node for node in replicas if node not in down]
            # Any of them may lead, each with its own default.
            minimums = (value for node in running for value in self.state.settings.numbers(node, name, MIN_ISR)[:1])
            needed = min(max(minimums, default=1), len(replicas))
            if len(running) < needed:
                self._is_blocked = True
                why = f"{len(running)} of its replicas run, and it needs {needed}"
                message = f"Writes to {key_of(name)} stop at {step.words} until a broker is back: {why}"
                self.blame(STAYS_WRITABLE, message, event, step, event)
                return
            if len(replicas) - len(down) < needed and not self._doubt:
                self._doubt = f"with another placement of its replicas, writes to {key_of(name)} stop at {step.words}"

    def finish(self) -> Result:
        if self._doubt and not self._is_blocked:
            self.gap(self._doubt)
        return super().finish()
