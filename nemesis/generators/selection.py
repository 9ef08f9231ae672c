"""Which kinds of fault a run's schedule is drawn from, and the drawing of those beyond the core.

`core` is what `drawing` draws. `all`, the default, leaves half of the seeds as they are, and adds to each of the others
episodes of the kinds that the core does not have, drawn from a stream of their own: each of these kinds is off with
even odds (swarm testing, as in `drawing`). A list of kinds gives schedules of these kinds only; one that begins with
`all` or `core` gives those, with episodes of the other kinds on top.

One seed of four of `all` has requests whose senders are not what they were any more (`stale_senders`), one of four has
changes whose makers lose touch with one another (`interrupted_changes`), and one of three has nodes that act by what
was so a moment ago (`old_knowledge`). In one of 16 a new quorum is struck as it elects its first controllers. On
ZooKeeper one of two opens with `zombies`. Every fourth seed has a `single_story` in the place of all this.

`beyond`, alone or behind others, adds faults beyond what the protocol promises to survive (`beyond`).

In one seed of five of `all` a fault remains after the heal: the quiet phase is about all other nodes. A migration needs
every node, and has no such fault; it has storylines of its own.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.modes import supports_mode
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.core_faults import (
    CORE_ZOOKEEPER_KINDS,
    CoreGenerator,
    core_kinds,
    generate_core_faults,
    sorted_by_time,
)
from fencepost.nemesis.generators.single_sequence import generate_single_sequence
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import kinds_of, unknown_kind
from fencepost.nemesis.sequences.beyond import BEYOND, BEYOND_KINDS, generate_beyond
from fencepost.nemesis.sequences.choices import Choices
from fencepost.nemesis.sequences.handovers import troubled_birth
from fencepost.nemesis.sequences.interrupted_changes import INTERRUPTED_CHANGES
from fencepost.nemesis.sequences.kraft import generate_sequences
from fencepost.nemesis.sequences.migration import generate_migration_faults
from fencepost.nemesis.sequences.stale_senders import STALE_SENDERS
from fencepost.nemesis.sequences.stale_state import STALE_STATE, ZK_STALE_STATE
from fencepost.nemesis.sequences.zombies import generate_zombies

CORE, ALL = "core", "all"
#: Kinds that can outlast the heal.
REMAINING = tuple(kind.name for kind in KINDS.values() if "remains" in kind.may)


def selected_kinds(selection: str, mode: str) -> tuple[str, ...]:
    """The kinds that a selection (`core`, `all`, `beyond`, names, with commas between) may draw; raises FaultError."""
    selection, is_beyond = _without_beyond(selection)
    if is_beyond:
        if mode == "migration":
            raise FaultError(f"{BEYOND} is for --mode kraft and zk only")
        others = selected_kinds(selection, mode) if selection else ()
        return tuple(dict.fromkeys((*others, *BEYOND_KINDS)))
    selection, named = _with_more(selection)
    if named:
        return tuple(dict.fromkeys((*selected_kinds(selection, mode), *selected_kinds(named, mode))))
    if selection == CORE:
        return core_kinds(mode)
    known = kinds_of(mode)
    if selection == ALL:
        return known
    known += tuple(name for name, kind in KINDS.items() if supports_mode(kind.modes, mode) and kind.only_if_named)
    names = tuple(dict.fromkeys(name.strip() for name in selection.split(",")))
    for name in names:
        if name not in known:
            if name in KINDS and KINDS[name].modes:
                raise FaultError(f"{name} is a kind of fault of --mode {KINDS[name].modes[0]} only")
            raise FaultError(unknown_kind(name, (CORE, ALL, BEYOND, *known)))
    return names


def _without_beyond(selection: str) -> tuple[str, bool]:
    """A selection without `beyond`, and whether it was there."""
    names = selection.split(",")
    others = [name for name in names if name.strip() != BEYOND]
    return (",".join(others), True) if len(others) < len(names) else (selection, False)


def _with_more(selection: str) -> tuple[str, str]:
    """A selection such as `all,flap` in its two parts; the second is empty for all others."""
    first, _, named = selection.partition(",")
    return (first.strip(), named) if first.strip() in (CORE, ALL) else (selection, "")


def generate_schedule(streams: Callable[[str], RandomSource], rhythm: FaultTiming, selection: str = ALL,
    seed: int = 0) -> list[Fault]:
    """A run's schedule, each fault with the number of its own stream; `streams` gives the stream of a name."""
    selection, is_beyond = _without_beyond(selection)
    selection, named = _with_more(selection)
    if selection == ALL and not rhythm.is_migration and seed % 4 == 3:
        faults = generate_single_sequence(streams("single story"), rhythm.normalized(), seed // 4)
    else:
        faults = _draw(streams, rhythm, selection) if selection else []
    if is_beyond:
        faults += generate_beyond(streams("beyond"), rhythm.normalized())
    if named:
        kinds = selected_kinds(named, _mode(rhythm, named))
        faults += _draw_more(streams("named faults"), rhythm.normalized(), kinds)
    return sorted_by_time([replace(fault, draws=place) for place, fault in enumerate(faults)])


def _mode(rhythm: FaultTiming, selection: str) -> str:
    """The mode whose kinds are drawn: in a migration that of either side, unless kinds are named."""
    if rhythm.is_migration and selection not in (CORE, ALL):
        return "migration"
    return "zk" if rhythm.quorum == "zookeepers" else "kraft"


def _draw(streams: Callable[[str], RandomSource], rhythm: FaultTiming, selection: str) -> list[Fault]:
    mode = _mode(rhythm, selection)
    kinds = selected_kinds(selection, mode)
    drawn: list[Fault] = []
    if selection in (CORE, ALL):
        drawn = generate_core_faults(streams("schedule"), rhythm)
    more: list[Fault] = []
    if selection != CORE:
        draws = streams("more faults")
        if selection == ALL:
            # What is of the core with ZooKeeper only has its stories in KRaft mode.
            beyond = [kind for kind in kinds if kind not in (*core_kinds(mode), *CORE_ZOOKEEPER_KINDS)]
            kinds = tuple(kind for kind in beyond if draws.chance(1, 2)) or (draws.choice(beyond),)
        if selection != ALL or draws.chance(1, 2):
            more = _draw_more(draws, rhythm.normalized(), kinds)
    if selection == ALL:
        if not rhythm.is_migration:
            more += _draw_remaining(streams("remaining faults"), rhythm)
        more += generate_sequences(streams("stale senders"), rhythm.normalized(), STALE_SENDERS, 3)
        more += generate_sequences(streams("interrupted changes"), rhythm.normalized(), INTERRUPTED_CHANGES, 2)
        knowledge = ZK_STALE_STATE if mode == "zk" else STALE_STATE
        more += generate_sequences(streams("old knowledge"), rhythm.normalized(), knowledge, 3, 3)
        if mode == "kraft":
            more += generate_sequences(streams("birth"), rhythm.normalized(), (troubled_birth,), 1, 16)
        if mode == "zk" and not rhythm.is_migration:
            more += generate_zombies(streams("zombies"), rhythm.normalized())
        if rhythm.is_migration:
            more += generate_migration_faults(streams("migration faults"), rhythm.normalized())
    return [*drawn, *more]


def generate_episode(draws: RandomSource, rhythm: FaultTiming, selection: str, at_us: int) -> list[Fault]:
    """One more episode, to begin at `at_us` or at a point passed from then on."""
    mode = _mode(rhythm, selection)
    drawing: CoreGenerator | ExtraFaultGenerator
    if selection == CORE or (selection == ALL and draws.chance(1, 2)):
        drawing = CoreGenerator(draws, rhythm.normalized())
    else:
        drawing = ExtraFaultGenerator(draws, rhythm.normalized(), selected_kinds(selection, mode))
    drawing.episode(at_us)
    return drawing.faults


def _draw_more(draws: RandomSource, rhythm: FaultTiming, kinds: Sequence[str]) -> list[Fault]:
    drawing = ExtraFaultGenerator(draws, rhythm, kinds)
    for _ in range(draws.weighted(((1, 2), (2, 3), (4, 3), (7, 2)))):
        drawing.episode(draws.between(rhythm.begin_us, rhythm.end_us))
    return sorted_by_time(drawing.faults)


def _draw_remaining(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """Mostly nothing; else what takes a server, or one of each role, away for good."""
    if not draws.chance(1, 5):
        return []
    roles = draws.choice((("broker",), ("quorum",), ("broker", "quorum")))
    names = {"broker": "broker", "quorum": rhythm.quorum.removesuffix("s")}
    return [
        Fault(draws.choice(REMAINING), 0, draws.between(rhythm.begin_us, rhythm.end_us - 1), None,
              {"role": names[role]}, remains=True)
        for role in roles]


class ExtraFaultGenerator(Choices):
    """Draws episodes of some kinds: one to three strikes in quick succession, at the quorum or at one partition."""

    def __init__(self, draws: RandomSource, rhythm: FaultTiming, kinds: Sequence[str]) -> None:
        super().__init__(draws, rhythm)
        self._kinds = kinds
        self.faults: list[Fault] = []

    def episode(self, at_us: int) -> None:
        """Add one that starts at `at_us`, or at a point passed from then on."""
        draws = self._draws
        quorum = draws.chance(1, 2)
        partition = draws.choice(self._rhythm.partitions)
        trigger = self._trigger(at_us, quorum) if draws.chance(1, 4) else None
        for number in range(draws.weighted(((1, 3), (2, 3), (3, 2)))):
            if trigger is None or number:
                at_us += self._gap_us()
                self._add(at_us, None, quorum, partition, number == 0)
            else:
                self._add(None, trigger, quorum, partition, True)

    def _add(self, at_us: int | None, trigger: Trigger | None, quorum: bool, partition: str, first: bool) -> None:
        draws = self._draws
        kind = KINDS[draws.choice(self._kinds)]
        target = self._target(quorum, partition, first) if kind.has_target else {}
        if trigger is not None and kind.has_target and draws.chance(2, 3):
            target = {"role": "here"}
        elif kind.has_target and kind.plane in ("network", "process") and draws.chance(1, 10):
            target = {"role": "client"}
        fields = kind.random_fields(draws, self._rhythm)
        target = fields.pop("target", target)
        duration_us = fields.pop("duration_us", None)
        if duration_us is None:
            duration_us = self._duration_us(kind.name) if kind.lasts else 0
        self.faults.append(Fault(kind.name, duration_us, at_us, trigger, target, **fields))
