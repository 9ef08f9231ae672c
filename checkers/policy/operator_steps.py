"""Which step of a procedure ran when, and which data the procedure itself has destroyed."""

from collections.abc import Sequence

from fencepost.checkers.policy.damage import METADATA_FILES
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.fault_traits import TRAITS
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of

#: The rules that find committed data missing from a partition, from the quorum's log or from ZooKeeper.
LOSS_RULES = ("LeaderCompleteness", "ConsistentCommittedData", "ZkCommittedTxnDurable")


class OperatorSteps:
    """Follows the steps. In a run without any, it gets no events.

    begun: the steps so far.
    """

    def __init__(self, header: Header) -> None:
        self.consumes = frozenset({ev.StepBegan.F, ev.DiskLost.F, *TRAITS} if header.steps else ())
        self.begun: list[ev.StepBegan] = []
        #: node -> the last fault that hit it, if that was generated
        self._generated: dict[int, ev.Injected] = {}
        #: The losses that steps and written faults caused, and the indexes of all others.
        self._damage: list[ev.DiskLost] = []
        self._accidents: set[int] = set()

    def take(self, event: Event) -> None:
        """Take an event of `consumes`."""
        if isinstance(event, ev.StepBegan):
            self.begun.append(event)
        elif isinstance(event, ev.Injected) and event.error is None:
            for node in event.nodes:
                self._generated.pop(node, None)
                if not event.asked:
                    self._generated[node] = event
        elif isinstance(event, ev.DiskLost):
            fault = self._generated.get(event.node)
            # A step only wipes files, and a fault that wipes does so at once.
            if fault is not None and (fault.time_us == event.time_us or event.damaged or not event.wiped):
                self._accidents.add(event.index)
            else:
                self._damage.append(event)

    def at(self, index: int) -> ev.StepBegan:
        """Return the last step before the event with this index that did more than wait; or else the last, or first."""
        earlier = [step for step in self.begun if step.index <= index] or self.begun[:1]
        return next((step for step in reversed(earlier) if step.verb != "wait"), earlier[-1])

    def damage_behind(self, events: Sequence[int], partition: str | None) -> ev.DiskLost | None:
        """Return the procedure's last damage to a log before a finding, unless a generated fault alone explains that.

        events: the indexes of the finding's events.
        partition: the log, such as "orders-0"; None for the metadata.
        """
        files = METADATA_FILES if partition is None else (partition,)
        damage = [loss for loss in self._damage if key_of(loss.key) in files and loss.index < max(events)]
        if not damage or (self._accidents.intersection(events) and all(loss.index not in events for loss in damage)):
            return None
        return damage[-1]
