"""Turn the value of `--faults` into the schedule of a seed.

- `general`: only the general episodes of the `registry`.
- `all`, the default: three seeds in five are general. One has several hand-written sequences. One repeats a single
  sequence without other faults, because a narrow time window needs a healthy cluster and no later repair.
- `core`: like `all`, but only with `core_kinds`, and no fault hits the warm-up or remains.
- A list of kinds: episodes with each of those kinds. After one of the names above, it adds such episodes.
- A family such as `crash`, or an invariant such as `epoch-fencing`, stands for its default kinds in this mode.
- `-NAME` or `no-NAME` excludes a kind or a family from the other entries, or from `all` if there are none.
- `beyond`, alone or in a list, adds faults that the protocol does not promise to survive.
- `plugin:NAME` is a plugin's fault. The harness generates it, so it is skipped here.

If the workload has transactions or sets how consumers rebalance, some general seeds hit only those coordinators and
their clients. Some general seeds fall quiet before the heal: no later fault repairs what the last episode has left.

A *selection* is a value of `--faults`, and a *mix* is `general`, `all` or `core`. A seed *falls quiet* when it stops
starting faults early. A *series* is episodes that follow each other. The package's docstring has the other terms.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.histories.errors import InputError
from fencepost.histories.fault_families import GROUP_NAMES, is_meant_by
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.aliases import GROUP_SYNONYMS, KIND_SYNONYMS
from fencepost.nemesis.core.cluster import supports_mode
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger, sorted_by_time
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators import registry
from fencepost.nemesis.generators.generator import in_time
from fencepost.nemesis.generators.groups import GroupOf, controller, migration
from fencepost.nemesis.generators.steps.exchanges import with_broken_returns
from fencepost.nemesis.generators.steps.rare_messages import hit_rare_messages
from fencepost.nemesis.generators.swarm import Swarm, coordinator_groups, server_groups
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.schedule.reading import kinds_of, unknown_kind, without_dangling
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC, CATASTROPHIC_KINDS, generate_catastrophic

CORE, ALL, GENERAL = "core", "all", "general"
PLUGIN_PREFIX = "plugin:"
#: The selections that are not a list of kinds.
MIXES = (CORE, ALL, GENERAL)
CORE_KINDS = (
    "isolate",
    "one-way",
    "cut-roles",
    "link",
    "slow",
    "halves",
    "majorities-ring",
    "bridge",
    "pause",
    "kill",
    "power-loss",
    "shutdown",
)
#: The additional core kinds in ZooKeeper mode.
CORE_ZOOKEEPER_KINDS = ("expire-session", "slow-controller", "delete-controller")
#: The kinds that can remain after the heal.
REMAINING = tuple(kind.name for kind in KINDS.values() if "remains" in kind.may)


def core_kinds(mode: Mode) -> tuple[str, ...]:
    """Return the kinds of `--faults core` in this mode."""
    return (*CORE_KINDS, *CORE_ZOOKEEPER_KINDS) if mode == "zk" else CORE_KINDS


def split_excluded(selection: str) -> tuple[str, tuple[str, ...]]:
    """Return a selection without its entries such as `-disk`, and the kinds that those exclude. Raises FaultError."""
    kept, excluded = [], list[str]()
    for entry in selection.split(","):
        if not entry.strip().startswith(("-", "no-")):
            kept.append(entry)
            continue
        (name,) = _names(entry.partition("-")[2])
        if name not in (*KINDS, *GROUP_NAMES):
            raise FaultError(unknown_kind(name, (*GROUP_NAMES, *KINDS)))
        excluded += members_of(name, list(KINDS))
    return ",".join(kept or [ALL]), tuple(excluded)


def not_excluded(kinds: Sequence[str], selection: str) -> tuple[str, ...]:
    """Return those of the kinds that the selection does not exclude. Raises FaultError if it contradicts itself."""
    included, excluded = split_excluded(selection)
    left = tuple(kind for kind in kinds if kind not in excluded)
    for name in named_kinds(included) if excluded else ():
        if not any(is_meant_by(name, kind) for kind in left):
            raise FaultError(f"{name} is both named and excluded; keep one of them")
    if kinds and not left:
        raise FaultError("every kind is excluded; exclude fewer, as in all,-disk")
    return left


def without_excluded(faults: list[Fault], selection: str) -> list[Fault]:
    """Return the faults whose kinds the selection does not exclude."""
    excluded = split_excluded(selection)[1]
    return without_dangling(fault for fault in faults if fault.kind not in excluded) if excluded else faults


def selected_kinds(selection: str, mode: Mode) -> tuple[str, ...]:
    """Return the kinds that a value of `--faults` allows. Raises FaultError for an unknown kind or the wrong mode."""
    included, excluded = split_excluded(selection)
    if excluded:
        return not_excluded(selected_kinds(included, mode), selection)
    if all(name.startswith(PLUGIN_PREFIX) for name in selection.split(",")):
        return ()
    selection, is_catastrophic = _without_catastrophic(selection)
    if is_catastrophic:
        if mode == "migration":
            raise FaultError(f"{CATASTROPHIC} is for --mode kraft and zk only")
        others = selected_kinds(selection, mode) if selection else ()
        return tuple(dict.fromkeys((*others, *CATASTROPHIC_KINDS)))
    selection, named = _with_more(selection)
    if named:
        return tuple(dict.fromkeys((*selected_kinds(selection, mode), *selected_kinds(named, mode))))
    if selection == CORE:
        return core_kinds(mode)
    known = kinds_of(mode)
    if selection in (ALL, GENERAL):
        return known
    names = tuple(dict.fromkeys(kind for name in _names(selection) for kind in members_of(name, known) or (name,)))
    known += tuple(name for name, kind in KINDS.items() if supports_mode(kind.modes, mode) and kind.only_if_named)
    for name in names:
        if (KINDS[name].plane if name in KINDS else name) in CLIENT_PLANES:
            raise FaultError(f"only real clients meet the fault {name}; use it with `fencepost exec`")
        if name not in known:
            if name in KINDS and KINDS[name].modes:
                raise FaultError(f"{name} is a kind of fault of --mode {KINDS[name].modes[0]} only")
            raise FaultError(unknown_kind(name, (*MIXES, CATASTROPHIC, *GROUP_NAMES, *known)))
    return names


def named_kinds(selection: str) -> list[str]:
    """Return the kinds, families and invariants that a value of `--faults` names: `flap` for `all,flap`."""
    return [name for name in _names(selection) if name in KINDS or name in GROUP_NAMES]


def kinds_among(selection: str, offered: Sequence[str]) -> tuple[str, ...]:
    """Return the names in a value of `--faults`, with `all` and each family replaced by their offered members.

    Raises InputError for a wrong exclusion.
    """
    try:
        names = _names(split_excluded(selection)[0])
        found = [kind for name in names for kind in (offered if name == ALL else members_of(name, offered) or (name,))]
        return not_excluded(list(dict.fromkeys(found)), selection)
    except FaultError as error:
        raise InputError(f"--faults: {error}") from None


def members_of(name: str, kinds: Sequence[str]) -> tuple[str, ...]:
    """Return those of the kinds that a family or an invariant stands for. Any other name stands for itself."""
    return tuple(kind for kind in kinds if is_meant_by(name, kind)) if name in GROUP_NAMES else (name,)


def _names(selection: str) -> list[str]:
    """Return the entries of a selection, each once and without synonyms."""
    typed = (GROUP_SYNONYMS.get(name, name) for name in map(str.strip, selection.split(",")))
    return list(dict.fromkeys(name if name in GROUP_NAMES else KIND_SYNONYMS.get(name, name) for name in typed))


def _without_catastrophic(selection: str) -> tuple[str, bool]:
    """Return the selection without `beyond`, exclusions and the plugins' faults, and whether it had `beyond`."""
    names = [name for name in split_excluded(selection)[0].split(",") if not name.startswith(PLUGIN_PREFIX)]
    others = [name for name in names if name.strip() != CATASTROPHIC]
    return ",".join(others), len(others) < len(names)


def _with_more(selection: str) -> tuple[str, str]:
    """Split a selection such as `all,flap` into `all` and `flap`. For other selections the second part is empty."""
    first, _, named = selection.partition(",")
    return (first.strip(), named) if first.strip() in MIXES else (selection, "")


class Plan(NamedTuple):
    """The type of schedule that a seed gets.

    use: GENERAL_SEED, SEQUENCES_SEED, SINGLE_SEED or COORDINATORS_SEED of the `registry`.
    quiet_us: the time from which no new fault is due, or None if faults go on until the heal.
    """

    use: str
    quiet_us: int | None = None


def plan_of(streams: Callable[[str], RandomSource], timing: FaultTiming, selection: str, seed: int) -> Plan:
    """Return the plan of the schedule that `generate_schedule` returns for the same arguments."""
    rng, mix = streams("plan"), _with_more(_without_catastrophic(selection)[0])[0]
    use = registry.GENERAL_SEED if mix == GENERAL else use_of(seed)
    is_aimed = rng.chance(timing.coordinators_percent, 100) or use == registry.SINGLE_SEED
    if mix not in MIXES or use == registry.SEQUENCES_SEED:
        return Plan(use)
    if is_aimed and coordinator_groups(timing):
        use = registry.COORDINATORS_SEED
    one_in = registry.QUIET_COORDINATORS_ONE_IN if use == registry.COORDINATORS_SEED else registry.QUIET_ONE_IN
    if use == registry.SINGLE_SEED or timing.is_migration or not rng.chance(1, one_in):
        return Plan(use)
    return Plan(use, rng.between((timing.begin_us + timing.end_us) // 2, (timing.begin_us + 7 * timing.end_us) // 8))


def use_of(seed: int) -> str:
    """Return the type of schedule that the seed gets by default. Consecutive seeds cycle through `registry.ROUND`."""
    return registry.ROUND[seed % len(registry.ROUND)]


def generate_schedule(
    streams: Callable[[str], RandomSource], timing: FaultTiming, selection: str = ALL, seed: int = 0
) -> list[Fault]:
    """Return the schedule of a run, with `draws` set on each fault. `streams` returns the random stream of a name."""
    included, is_catastrophic = _without_catastrophic(selection)
    excluded = split_excluded(selection)[1]
    mix, named = _with_more(included)
    if mix not in MIXES:
        mix, named = "", mix
    plan = plan_of(streams, timing, mix, seed)
    faults = _generate_mix(streams("schedule"), timing, mix, seed, plan) if mix else []
    end_us = plan.quiet_us or timing.end_us
    faults = in_time(faults, end_us, timing.normalized().fetch_timeout_us)
    if mix == ALL and all(fault.at_point for fault in faults):
        # The workload may never reach these points, and a run without a fault is wasted. These come last, unless
        # they would repair what a quiet seed is meant to show.
        swarm = replace(_swarm_of(streams("timed faults"), timing, CORE), entries=[(registry.TIMED, 1)])
        faults += in_time(swarm.episode(end_us * 19 // 20 if plan.quiet_us is None else timing.begin_us)[0], end_us, 0)
    if mix and excluded and all(fault.at_point for fault in without_excluded(faults, selection)):
        kinds = further_kinds(timing, selection)
        faults += Swarm.of_all(streams("other faults"), timing, (registry.TIMED,), kinds).scattered(2)
    if is_catastrophic:
        faults += generate_catastrophic(streams("beyond"), timing.normalized())
    if named:
        rng = streams("named faults")
        faults += _swarm_of(rng, timing, named, excluded).scattered(rng.weighted(((1, 2), (2, 3), (4, 3), (7, 2))))
        faults += episodes_of_missing(rng, timing, named_kinds(named), faults, excluded)
    faults = without_excluded(faults, selection)
    return sorted_by_time([replace(fault, draws=position) for position, fault in enumerate(without_dangling(faults))])


def generate_late_requests(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return episodes that hold a request across two handovers or more. They begin in the first half of the faults."""
    swarm, middle_us = _swarm_of(rng, timing, ALL), (timing.begin_us + timing.end_us) // 2
    return [
        fault
        for entry, count in registry.LATE_REQUESTS
        for _ in range(timing.scaled(count))
        for fault in replace(swarm, entries=[(entry, 1)]).episode(rng.between(timing.begin_us, middle_us))[0]
    ]


def generate_last_round(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return three series of general episodes for the last third of the faults. The others keep a healthy cluster."""
    swarm, from_us = _swarm_of(rng, timing, GENERAL), (timing.begin_us + 2 * timing.end_us) // 3
    faults = [fault for _ in range(3) for fault in swarm.narrowed().back_to_back(from_us)]
    return without_dangling(in_time(faults, timing.end_us, 0))


def generate_at_rare_messages(rng: RandomSource, timing: FaultTiming, quiet_us: int | None) -> list[Fault]:
    """Return faults at the rare messages of a few elections and, unless the seed falls quiet, of the whole run.

    Most elections are the controller's, which other faults seldom cause. On ZooKeeper they need no outage, so there
    is time for more.
    """
    timing = replace(timing, end_us=quiet_us or timing.end_us)
    swarm = Swarm.of_all(rng, timing, registry.AT_ELECTIONS, _kinds(timing, ALL))
    episodes = swarm.scattered(2)
    episodes += replace(swarm, groups=[(controller, 1)]).scattered(5 if timing.side == "zk" else 2)
    scattered = [] if quiet_us else hit_rare_messages(rng, swarm.timing)
    return [*without_dangling(in_time(episodes, timing.end_us, 0)), *scattered]


def generate_episodes(
    rng: RandomSource, timing: FaultTiming, episodes: Sequence[tuple[registry.GeneratorEntry, GroupOf]]
) -> list[Fault]:
    """Return each episode in its group, once for each default duration. They begin in the first half of the faults."""
    swarm, middle_us = _swarm_of(rng, timing, ALL), (timing.begin_us + timing.end_us) // 2
    swarms = [replace(swarm, entries=[(entry, 1)], groups=[(group, 1)]) for entry, group in episodes]
    swarms *= timing.scaled(1)
    return [fault for swarm in swarms for fault in swarm.episode(rng.between(timing.begin_us, middle_us))[0]]


def episodes_of_missing(
    rng: RandomSource, timing: FaultTiming, kinds: Sequence[str], faults: Sequence[Fault], excluded: Sequence[str] = ()
) -> list[Fault]:
    """Return an episode for each of these kinds that the faults lack. A run must inject each kind that is named."""
    drawn = {fault.kind for fault in faults if fault.begin_us < timing.end_us}
    offered = [kind for kind in kinds_of(timing.side) if kind not in (*excluded, *timing.lacked_kinds)]
    wanted = (members_of(name, offered) for name in kinds)
    swarms = [Swarm.of_all(rng, timing, (registry.TIMED,), members) for members in wanted if drawn.isdisjoint(members)]
    return [fault for swarm in swarms for fault in swarm.scattered(1)]


def further_kinds(timing: FaultTiming, selection: str) -> tuple[str, ...]:
    """Return the kinds that a search may add to a schedule that was generated from this selection."""
    others, is_catastrophic = _without_catastrophic(selection)
    kinds = _kinds(timing, others or (",".join(CATASTROPHIC_KINDS) if is_catastrophic else CORE))
    return not_excluded(kinds, selection)


def _kinds(timing: FaultTiming, selection: str) -> tuple[str, ...]:
    """Return the selected kinds. In a migration, a mix has those of the targeted side and those of the operator."""
    if not timing.is_migration:
        return tuple(kind for kind in selected_kinds(selection, timing.side) if kind not in timing.lacked_kinds)
    if selection in (ALL, GENERAL):
        return (*kinds_of(timing.side), *(name for name, kind in KINDS.items() if kind.modes == ("migration",)))
    return selected_kinds(selection, timing.side if selection == CORE else "migration")


def only_kinds(faults: Sequence[Fault], kinds: Sequence[str]) -> list[Fault]:
    """Return the faults of these kinds, without their references to the others."""
    return without_dangling(fault for fault in faults if fault.kind in kinds)


def _swarm_of(rng: RandomSource, timing: FaultTiming, selection: str, excluded: Sequence[str] = ()) -> Swarm:
    """Return all general episodes for a mix. For a list of kinds, return those that work with any kind."""
    entries = registry.GENERAL if selection in MIXES else (registry.TIMED, registry.CAUSAL_CHAIN)
    return Swarm.of_all(rng, timing, entries, tuple(kind for kind in _kinds(timing, selection) if kind not in excluded))


def _generate_mix(rng: RandomSource, timing: FaultTiming, mix: str, seed: int, plan: Plan) -> list[Fault]:
    if plan.quiet_us is not None:
        # The last faults need the workload to reach their points.
        timing = replace(timing, end_us=max(plan.quiet_us - timing.session_timeout_us // 2, plan.quiet_us * 3 // 4))
    swarm = _swarm_of(rng, timing, mix)
    if plan.use == registry.SINGLE_SEED and mix == ALL and not timing.is_migration:
        turns = [entry for entry in registry.SEQUENCES if timing.side in entry.modes for _ in range(entry.turns)]
        return swarm.repeated(turns[seed // len(registry.ROUND) % len(turns)])
    if plan.use == registry.COORDINATORS_SEED:
        faults = _generate_for_coordinators(swarm)
    elif plan.use == registry.GENERAL_SEED:
        faults = _generate_general(replace(swarm, groups=server_groups(timing)), mix != CORE)
    else:
        faults = _generate_sequences(swarm)
        faults += _coordinator_series(swarm) if timing.has_transactions else []
    if mix == CORE:
        return only_kinds(faults, _kinds(timing, mix))
    for entry in registry.AT_DUAL_WRITES if timing.is_migration else ():
        if rng.chance(entry.weight, 12):
            faults += replace(swarm, entries=[(entry, 1)]).episode(timing.begin_us)[0]
    if timing.stressed and plan.use != registry.SEQUENCES_SEED:
        faults += _generate_stressing(swarm)
    if not timing.is_migration and plan.quiet_us is None and rng.chance(1, registry.PERMANENT_LOSS_ONE_IN):
        faults += _generate_remaining(rng, timing)
    elif plan.quiet_us is not None and rng.chance(1, registry.LASTING_ONE_IN) and not _hits_start(faults, timing):
        faults = with_lasting_fault(faults, timing.end_us // 2)
    if plan.use == registry.GENERAL_SEED and rng.chance(registry.BROKEN_RETURNS_PERCENT, 100):
        faults = with_broken_returns(rng, faults)
    return faults


def _hits_start(faults: Sequence[Fault], timing: FaultTiming) -> bool:
    """Return whether a fault can delay the workload's topics. Without all brokers, they might never be created."""
    return any(fault.begin_us < timing.begin_us for fault in faults)


def with_lasting_fault(faults: Sequence[Fault], from_us: int) -> list[Fault]:
    """Return the faults, with the last crash or isolation from `from_us` on made permanent, if there is one.

    The other nodes may be allowed more time to recover than the faults last. If the node came back at the heal, it
    would hide that they cannot recover without it.
    """
    possible = [fault for fault in faults if fault.kind in REMAINING and fault.begin_us >= from_us]
    last = max(reversed(possible), key=lambda fault: fault.begin_us, default=None)
    return [replace(fault, remains=True, duration_us=0, until=None) if fault is last else fault for fault in faults]


def _generate_stressing(swarm: Swarm) -> list[Fault]:
    """Return one or two bursts of faults in the protocols of the run's features."""
    groups = [(registry.STRESSED_GROUPS[timing], 1) for timing in swarm.timing.stressed]
    entries = [(entry, entry.weight) for entry in registry.STRESSING]
    faults = replace(swarm, entries=entries, groups=groups).scattered(swarm.rng.between(1, 2))
    return only_kinds(faults, _kinds(swarm.timing, ALL))


def _generate_general(swarm: Swarm, may_hit_start: bool) -> list[Fault]:
    """Return a few episodes, or one or two independent series of them."""
    rng, timing = swarm.rng, swarm.timing
    is_hit_early = may_hit_start and not timing.is_migration and rng.chance(1, registry.FIRST_START_ONE_IN[timing.side])
    faults, from_us = swarm.narrowed().at_first_start() if is_hit_early else ([], 0)
    if may_hit_start and timing.is_migration:
        entry = registry.FIRST_TAKEOVER if rng.chance(1, registry.FIRST_TAKEOVER_ONE_IN) else registry.STALLED_TAKEOVER
        takeover = replace(swarm, entries=[(entry, 1)], groups=[(migration, 1)])
        faults += takeover.episode(timing.begin_us)[0]
    series = rng.weighted(((0, 1), (1, 3), (2, 5)))
    for _ in range(series):
        faults += swarm.narrowed().back_to_back(from_us)
    return faults if series else [*faults, *swarm.narrowed().scattered(rng.between(2, 5))]


def _generate_for_coordinators(swarm: Swarm) -> list[Fault]:
    """Return one or two independent series that hit coordinators and their clients. A quarter are general episodes."""
    rng, general = swarm.rng, replace(swarm, groups=coordinator_groups(swarm.timing))
    return [
        fault
        for _ in range(rng.weighted(((1, 2), (2, 1))))
        for fault in (general.narrowed().back_to_back() if rng.chance(1, 4) else _coordinator_series(swarm))
    ]


def _coordinator_series(swarm: Swarm) -> list[Fault]:
    """Return episodes up to the heal, all drawn from one or two entries of `registry.AT_COORDINATORS`."""
    weighted = [(entry, entry.weight) for entry in registry.AT_COORDINATORS]
    entries = [(swarm.rng.weighted(weighted), 1) for _ in range(swarm.rng.between(1, 2))]
    return replace(swarm, entries=entries, groups=coordinator_groups(swarm.timing)).back_to_back()


def _generate_sequences(swarm: Swarm) -> list[Fault]:
    """Return hand-written sequences at random times."""
    rng, timing = swarm.rng, swarm.timing
    entries = [(entry, entry.weight) for entry in registry.SEQUENCES if timing.side in entry.modes]
    count = rng.between(1, 6) if timing.is_migration else rng.between(4, 12)
    faults = replace(swarm, entries=entries).narrowed().scattered(count)
    for entry in registry.MIGRATION_SEQUENCES if timing.is_migration else ():
        if rng.chance(entry.weight, 6):
            faults += replace(swarm, entries=[(entry, 1)]).episode(timing.begin_us)[0]
    return faults


def _generate_remaining(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return faults that permanently remove a broker, a quorum member or one of each.

    They wait until the workload uses its topics. Without enough brokers, those could never be created.
    """
    roles = rng.choice((("broker",), ("quorum",), ("broker", "quorum")))
    names = {"broker": "broker", "quorum": timing.quorum.removesuffix("s")}
    point = "transaction.decided" if timing.has_transactions else "sent:FetchRequest"
    latest_us = max(timing.begin_us, timing.end_us * 3 // 4)
    return [
        Fault(
            rng.choice(REMAINING),
            0,
            None,
            Trigger(point, 1, rng.between(timing.begin_us, latest_us), rng.below(timing.session_timeout_us)),
            {"role": names[role]},
            remains=True,
        )
        for role in roles
    ]
