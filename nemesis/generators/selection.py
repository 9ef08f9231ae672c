"""Turn the value of `--faults` into the schedule of a seed.

`core` uses only `core_faults`. A list of kinds uses only those kinds; after `all` or `core` it adds episodes of them.
`beyond`, alone or in a list, adds faults that the protocol does not promise to survive.

`all` is the default. Every fourth seed repeats a single sequence (`single_sequence`), except in a migration. Each other
seed has a core schedule, plus each of these with the given probability, from a random stream of its own:

- 1/2: episodes of the kinds outside the core. Each kind is enabled with probability 1/2.
- 1/5: a fault that remains after the heal. Not in a migration, which needs every node.
- 1/4: `stale_senders`.
- 1/4: `interrupted_changes`.
- 1/3: `stale_state`.
- 1/16, in KRaft mode: faults during the first elections of the quorum.
- 1/2, in ZooKeeper mode: `zombies`.

A migration also has the sequences of `sequences.migration`.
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
from fencepost.nemesis.sequences.handovers import failed_first_elections
from fencepost.nemesis.sequences.interrupted_changes import INTERRUPTED_CHANGES
from fencepost.nemesis.sequences.kraft import generate_sequences
from fencepost.nemesis.sequences.migration import generate_migration_faults
from fencepost.nemesis.sequences.stale_senders import STALE_SENDERS
from fencepost.nemesis.sequences.stale_state import STALE_STATE, ZK_STALE_STATE
from fencepost.nemesis.sequences.zombies import generate_zombies

CORE, ALL = "core", "all"
#: The kinds that can remain after the heal.
REMAINING = tuple(kind.name for kind in KINDS.values() if "remains" in kind.may)


def selected_kinds(selection: str, mode: str) -> tuple[str, ...]:
    """Return the kinds that a value of `--faults` allows. Raises FaultError for an unknown kind or the wrong mode."""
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
    """Return the selection without `beyond`, and whether it had `beyond`."""
    names = selection.split(",")
    others = [name for name in names if name.strip() != BEYOND]
    return (",".join(others), True) if len(others) < len(names) else (selection, False)


def _with_more(selection: str) -> tuple[str, str]:
    """Split a selection such as `all,flap` into `all` and `flap`. For other selections the second part is empty."""
    first, _, named = selection.partition(",")
    return (first.strip(), named) if first.strip() in (CORE, ALL) else (selection, "")


def generate_schedule(
    streams: Callable[[str], RandomSource], timing: FaultTiming, selection: str = ALL, seed: int = 0
) -> list[Fault]:
    """Return the schedule of a run, with `draws` set on each fault. `streams` returns the random stream of a name."""
    selection, is_beyond = _without_beyond(selection)
    selection, named = _with_more(selection)
    if selection == ALL and not timing.is_migration and seed % 4 == 3:
        faults = generate_single_sequence(streams("single story"), timing.normalized(), seed // 4)
    else:
        faults = _generate(streams, timing, selection) if selection else []
    if is_beyond:
        faults += generate_beyond(streams("beyond"), timing.normalized())
    if named:
        kinds = selected_kinds(named, _mode(timing, named))
        faults += _generate_extra(streams("named faults"), timing.normalized(), kinds)
    return sorted_by_time([replace(fault, draws=place) for place, fault in enumerate(faults)])


def _mode(timing: FaultTiming, selection: str) -> str:
    """Return the mode whose kinds are used. In a migration it is the targeted side, unless kinds are named."""
    if timing.is_migration and selection not in (CORE, ALL):
        return "migration"
    return "zk" if timing.quorum == "zookeepers" else "kraft"


def _generate(streams: Callable[[str], RandomSource], timing: FaultTiming, selection: str) -> list[Fault]:
    mode = _mode(timing, selection)
    kinds = selected_kinds(selection, mode)
    core: list[Fault] = []
    if selection in (CORE, ALL):
        core = generate_core_faults(streams("schedule"), timing)
    more: list[Fault] = []
    if selection != CORE:
        rng = streams("more faults")
        if selection == ALL:
            # In KRaft mode, slow-controller appears only in hand-written sequences.
            beyond = [kind for kind in kinds if kind not in (*core_kinds(mode), *CORE_ZOOKEEPER_KINDS)]
            kinds = tuple(kind for kind in beyond if rng.chance(1, 2)) or (rng.choice(beyond),)
        if selection != ALL or rng.chance(1, 2):
            more = _generate_extra(rng, timing.normalized(), kinds)
    if selection == ALL:
        if not timing.is_migration:
            more += _generate_remaining(streams("remaining faults"), timing)
        more += generate_sequences(streams("stale senders"), timing.normalized(), STALE_SENDERS, 3)
        more += generate_sequences(streams("interrupted changes"), timing.normalized(), INTERRUPTED_CHANGES, 2)
        stale_state = ZK_STALE_STATE if mode == "zk" else STALE_STATE
        more += generate_sequences(streams("old knowledge"), timing.normalized(), stale_state, 3, 3)
        if mode == "kraft":
            more += generate_sequences(streams("birth"), timing.normalized(), (failed_first_elections,), 1, 16)
        if mode == "zk" and not timing.is_migration:
            more += generate_zombies(streams("zombies"), timing.normalized())
        if timing.is_migration:
            more += generate_migration_faults(streams("migration faults"), timing.normalized())
    return [*core, *more]


def generate_episode(rng: RandomSource, timing: FaultTiming, selection: str, at_us: int) -> list[Fault]:
    """Return one more episode that starts at `at_us`, or at a failpoint after that time."""
    mode = _mode(timing, selection)
    generator: CoreGenerator | ExtraFaultGenerator
    if selection == CORE or (selection == ALL and rng.chance(1, 2)):
        generator = CoreGenerator(rng, timing.normalized())
    else:
        generator = ExtraFaultGenerator(rng, timing.normalized(), selected_kinds(selection, mode))
    generator.episode(at_us)
    return generator.faults


def _generate_extra(rng: RandomSource, timing: FaultTiming, kinds: Sequence[str]) -> list[Fault]:
    generator = ExtraFaultGenerator(rng, timing, kinds)
    for _ in range(rng.weighted(((1, 2), (2, 3), (4, 3), (7, 2)))):
        generator.episode(rng.between(timing.begin_us, timing.end_us))
    return sorted_by_time(generator.faults)


def _generate_remaining(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return, with probability 1/5, faults that permanently remove a broker, a quorum member or one of each."""
    if not rng.chance(1, 5):
        return []
    roles = rng.choice((("broker",), ("quorum",), ("broker", "quorum")))
    names = {"broker": "broker", "quorum": timing.quorum.removesuffix("s")}
    return [
        Fault(rng.choice(REMAINING), 0, rng.between(timing.begin_us, timing.end_us - 1), None,
              {"role": names[role]}, remains=True)
        for role in roles]


class ExtraFaultGenerator(Choices):
    """Generates episodes of the given kinds: one to three faults in quick succession, on the quorum or a partition."""

    def __init__(self, rng: RandomSource, timing: FaultTiming, kinds: Sequence[str]) -> None:
        super().__init__(rng, timing)
        self._kinds = kinds
        self.faults: list[Fault] = []

    def episode(self, at_us: int) -> None:
        """Add one episode that starts at `at_us`, or at a failpoint after that time."""
        rng = self._rng
        quorum = rng.chance(1, 2)
        partition = rng.choice(self._timing.partitions)
        trigger = self._trigger(at_us, quorum) if rng.chance(1, 4) else None
        for number in range(rng.weighted(((1, 3), (2, 3), (3, 2)))):
            if trigger is None or number:
                at_us += self._gap_us()
                self._add(at_us, None, quorum, partition, number == 0)
            else:
                self._add(None, trigger, quorum, partition, True)

    def _add(self, at_us: int | None, trigger: Trigger | None, quorum: bool, partition: str, first: bool) -> None:
        rng = self._rng
        kind = KINDS[rng.choice(self._kinds)]
        target = self._target(quorum, partition, first) if kind.has_target else {}
        if trigger is not None and kind.has_target and rng.chance(2, 3):
            target = {"role": "here"}
        elif kind.has_target and kind.plane in ("network", "process") and rng.chance(1, 10):
            target = {"role": "client"}
        fields = kind.random_fields(rng, self._timing)
        target = fields.pop("target", target)
        duration_us = fields.pop("duration_us", None)
        if duration_us is None:
            duration_us = self._duration_us(kind.name) if kind.lasts else 0
        self.faults.append(Fault(kind.name, duration_us, at_us, trigger, target, **fields))
