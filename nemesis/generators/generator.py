"""The generator protocol and its combinators.

A *generator* is a function from a `Context` to faults. A *step* is a generator of one fault or a few (`steps`). An
*episode* is a chain of steps, in which each one may wait for the effects of those before it. A schedule is a series of
episodes. `registry` combines them all and has the weights.

    chain(disturb, repeat(react, 1, 3))     one fault, then one to three that each follow from the one before
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.groups import Group
from fencepost.nemesis.sequences.kraft import FaultSequence

#: The next episode does not wait for a fault that lasts longer than this many of its group's timeouts.
_LONGEST_TIMEOUTS = 2


@dataclass(frozen=True, slots=True)
class Context:
    """What a generator may use.

    group: the nodes to target. at_us: the start of the episode.
    kinds: the enabled kinds of fault with their weights, by their effect (such as `steps.CRASH`).
    earlier: the faults of the episode so far. spared: the name of a fault whose node the episode leaves out.
    """

    rng: RandomSource
    timing: FaultTiming
    group: Group
    kinds: Mapping[str, Sequence[tuple[str, int]]]
    at_us: int
    earlier: tuple[Fault, ...] = ()
    spared: str | None = None

    @property
    def timeout_us(self) -> int:
        """The time after which the group replaces a silent leader."""
        return self.group.timeouts_us[0]

    @property
    def next_name(self) -> str:
        """A name for the episode's next fault."""
        return f"{self.at_us}{'+' if self.spared else ''}/{len(self.earlier) + 1}"

    def after(self, *faults: Fault) -> Context:
        """Return the context for the step that follows these faults."""
        return replace(self, earlier=(*self.earlier, *faults)) if faults else self


Generator = Callable[[Context], list[Fault]]


def chain(*steps: Generator) -> Generator:
    """Run the steps in order. Each sees the faults of those before it."""

    def generate(context: Context) -> list[Fault]:
        faults: list[Fault] = []
        for step in steps:
            faults += step(context.after(*faults))
        return faults

    return generate


def repeat(step: Generator, least: int, most: int) -> Generator:
    """Chain the step a random number of times."""
    return lambda context: chain(*[step] * context.rng.between(least, most))(context)


def sometimes(step: Generator, times: int, out_of: int) -> Generator:
    """Run the step with the probability `times / out_of`."""
    return lambda context: step(context) if context.rng.chance(times, out_of) else []


def mix(*weighted: tuple[Generator, int]) -> Generator:
    """Run one of the generators, chosen by weight."""

    def generate(context: Context) -> list[Fault]:
        chosen: Generator = context.rng.weighted(weighted)
        return chosen(context)

    return generate


def during(background: Generator, episode: Generator, spares: bool = False) -> Generator:
    """Start the episode while one background fault is active. That fault ends in the episode or soon after it.

    spares: the episode's targets exclude the node of the background fault.
    """

    def generate(context: Context) -> list[Fault]:
        rng, [first] = context.rng, background(context)
        lead_us = rng.between(1, rng.choice((context.timeout_us // 10, rng.choice(context.group.timeouts_us))) * 3 // 2)
        later = replace(context, at_us=context.at_us + lead_us, spared=first.name if spares else None)
        faults = episode(later)
        # The group notices the episode's last fault up to a timeout later.
        span_us = length_us(later, faults) + context.timeout_us * 3 // 2
        return [replace(first, duration_us=lead_us + span_us * rng.between(40, 120) // 100), *faults]

    return generate


def scripted(sequence: FaultSequence) -> Generator:
    """Return a hand-written sequence as a generator. It chooses its own kinds and targets."""
    return lambda context: sequence(context.rng, context.timing, context.group.partition, context.at_us)


def length_us(context: Context, faults: Sequence[Fault]) -> int:
    """Estimate how long an episode takes. Only the run shows when its triggers fire."""
    begins_us: dict[str | None, int] = {}
    end_us = context.at_us
    for fault in faults:
        begin_us, trigger = fault.begin_us, fault.at_point
        if trigger is not None:
            begin_us = max(begin_us, begins_us.get(trigger.after or "", 0)) + trigger.delay_us
            begin_us += 0 if trigger.point.startswith("fault:") else context.timeout_us // 2
        begins_us[fault.name] = begin_us
        end_us = max(end_us, begin_us + min(fault.duration_us, _LONGEST_TIMEOUTS * context.timeout_us))
    return end_us - context.at_us


def in_time(faults: Sequence[Fault], end_us: int, wait_us: int) -> list[Fault]:
    """Return the faults without those that are due at `end_us` or later, also because of the faults that they follow.

    wait_us: the time that a fault is expected to wait for a failpoint or a message.
    """
    named: dict[str | None, tuple[int, Fault]] = {}
    kept = []
    for fault in faults:
        begin_us, trigger = fault.begin_us, fault.at_point
        if trigger is not None:
            if trigger.after is not None and trigger.after in named:
                before_us, before = named[trigger.after]
                waits_for_end = trigger.point == FAULT_ENDED and before.until is None
                begin_us = max(begin_us, before_us + before.duration_us * waits_for_end)
            begin_us += trigger.delay_us + wait_us * (trigger.point not in (FAULT_BEGAN, FAULT_ENDED))
        named[fault.name] = begin_us, fault
        if begin_us < end_us:
            kept.append(fault)
    return kept
