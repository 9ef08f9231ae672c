"""Collects the faults and operations of a theme, in the order of their times."""

from collections.abc import Callable, Sequence
from copy import copy
from dataclasses import replace

from fencepost.histories.workload import Op
from fencepost.nemesis.core.events import FAULT_BEGAN, SENT
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.release import Release
from fencepost.nemesis.sequences.kraft import HERE, Target

#: The duration of a fault that gets its real one from `Opening.end`.
UNTIL_ENDED_US = 1


class Opening:
    """The part of a run before its random faults.

    brokers: their ids, in random order. There are at least three.
    beat_us: enough time for a healthy cluster to apply a change.
    now_us: when the next fault or operation is due; in the end, when the theme is over.
    """

    def __init__(self, rng: RandomSource, timing: FaultTiming, brokers: Sequence[int]) -> None:
        self.rng, self.timing, self.brokers = rng, timing, rng.shuffled(list(brokers))
        self.beat_us = timing.fetch_timeout_us // 2
        self.now_us = timing.begin_us + rng.below(self.beat_us)
        self.faults: list[Fault] = []
        self.operations: list[Op] = []

    def wait(self, beats: int = 1, more_us: int = 0) -> None:
        self.now_us += beats * self.beat_us + more_us

    def inject(self, fault: Fault, at: Trigger | None = None) -> str:
        """Add a fault that begins now, or at the next occurrence of a point. Return its name."""
        name = f"theme/{len(self.faults) + 1}"
        self.now_us += 1
        if at is None:
            self.faults.append(replace(fault, name=name, at_us=self.now_us))
        else:
            self.faults.append(replace(fault, name=name, at_point=at if at.after else replace(at, from_us=self.now_us)))
        return name

    def end(self, *names: str) -> None:
        """Let the faults with these names last until now. One that waits for a point ends as much later as it began."""
        for place, fault in enumerate(self.faults):
            if fault.name in names:
                self.faults[place] = replace(fault, duration_us=self.now_us - fault.begin_us)

    def continued(self) -> Opening:
        """Return a copy, to try what may not fit into the run. It shares the random numbers."""
        draft = copy(self)
        draft.faults, draft.operations = list(self.faults), list(self.operations)
        return draft

    def adopt(self, draft: Opening) -> None:
        """Keep what was added to a copy."""
        self.now_us, self.faults, self.operations = draft.now_us, draft.faults, draft.operations

    def hold(
        self,
        message: str,
        duration_us: int,
        sender: Target | None = None,
        receiver: int | None = None,
        until: Trigger | None = None,
    ) -> str:
        """Hold the next message of this type, and return the name of that fault."""
        sent = Trigger(SENT + message, on=sender, peers=None if receiver is None else (receiver,))
        return self.inject(Fault("hold-message", duration_us, target=HERE, until=until), sent)

    def outlast(self, hand_over: Callable[[], None], work: Callable[[], None]) -> None:
        """After a first handover, go on to a drawn point of release: at once, after another one, or after some work."""
        match Release.drawn(self.rng):
            case Release.SECOND_HANDOVER:
                hand_over()
            case Release.FINISHED_WORK:
                work()

    def perform(self, client: int, operation: Op) -> None:
        self.now_us += 1
        self.operations.append(operation | Op(at_us=self.now_us, client=client))


def after(name: str, delay_us: int = 0) -> Trigger:
    """Return the trigger for the beginning of the fault with this name."""
    return Trigger(FAULT_BEGAN, delay_us=delay_us, after=name)


def node(node_id: int) -> Target:
    return {"role": "node", "id": node_id}
