"""Strategies for faults and schedules.

A fault shrinks to an earlier, shorter and milder one: a cut link is milder than a kill, and a fixed time is simpler
than a failpoint. A schedule shrinks to fewer faults.

A `Fault` has a kind, a duration, a target such as {"role": "leader", "partition": "orders-0"}, and a start: a time, or
a `Trigger`, which is the n-th hit of a failpoint in the simulated servers. The role "here" is the node that hit it.
`KINDS` says of each kind whether it has a target, and which further fields it `needs`.

A generated fault has `draws`, the number of its own random stream. That also marks it as a fault that may be skipped,
for example if its target is down already.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cache
from itertools import product
from typing import Any, NamedTuple

from hypothesis import strategies as st

from fencepost.harness.property.context import context as test_context
from fencepost.harness.property.defaults import BEGIN_US, TOPICS, GeneratedCluster, partition_names
from fencepost.harness.property.strategies.clusters import GeneratedFaults, draw_cluster, fixed_heal_us, marked_spec
from fencepost.harness.property.strategies.fault_lines import FaultLine, check_lines, split_lines
from fencepost.harness.property.strategies.operations import check_topics
from fencepost.harness.property.strategies.random_source import SEEDS, HypothesisRandomSource, part_of
from fencepost.harness.runtime.frameworks.of_hypothesis import draw_chance
from fencepost.harness.simulation.execution import fault_timing_of
from fencepost.harness.spec.abilities import unsupported_in
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.virtual_points import has_counterpart
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import topic_of
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import MESSAGES, SENT
from fencepost.nemesis.core.failpoints import PARTITION_POINTS, QUORUM_POINTS, ZK_QUORUM_POINTS
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger, later, sorted_by_time, without_unused_names
from fencepost.nemesis.core.fields import FIELDS, FaultError
from fencepost.nemesis.generators import groups, registry
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.selection import not_excluded, only_kinds, selected_kinds, split_excluded
from fencepost.nemesis.generators.steps.choices import (
    ANY,
    brief_us,
    fault_of,
    kind_with,
    leader_or_follower,
    outlasting_us,
)
from fencepost.nemesis.generators.swarm import Swarm
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import kinds_of, without_dangling

#: Start times and durations are multiples of this.
_AT_US = 10_000
#: The shortest fault, unless a timeout is shorter.
_DURATION_US = 50_000
#: How often lengths are chosen around each timeout.
_ROUNDS = 2
#: The chance that a new case has `failovers`.
FAILOVER_SHARE = 0.7
#: Their lengths come from a seeded stream. The other choice lets shrinking make them short.
_KEEPS_LENGTHS = 0.99
#: The targets other than a partition's replicas.
_ROLES = ("broker", "broker", "active-controller", "standby-controller", "client")
#: The possible values of a trigger's `count`.
_COUNTS = (1, 2, 3, 5, 8)
#: Each fault of a sequence is dropped with a chance of about 1 in this number. Shrinking drops the unneeded ones.
_DROP_ONE_IN = 15


class _Variant(NamedTuple):
    """A fault without its time and duration.

    point, hit: the failpoint at which it begins, if any, and the number of that failpoint's hit.
    """

    kind: str
    fields: dict[str, Any]
    point: str | None = None
    hit: int = 1


class GeneratedTarget(dict[str, Any]):
    """A target that a strategy generated. If no node matches it, the fault is skipped and the test does not fail."""


def targets(mode: Mode = "kraft", topics: Sequence[str] = TOPICS) -> st.SearchStrategy[dict[str, Any]]:
    """Generate a fault's target: a role, which is resolved to a node when the fault is injected."""
    return _targets(mode, _on_topics(timing_of(RunSpec(0, mode)), topics).partitions)


def _on_topics(timing: FaultTiming, topics: Sequence[str]) -> FaultTiming:
    """Return the timing that aims at these topics, and at the partition of the workload's first group."""
    check_topics(topics)
    of_groups = [name for name in timing.partitions if topic_of(name) == OFFSETS_TOPIC]
    return replace(timing, partitions=(*partition_names(tuple(topics)), *of_groups[:1]))


def _targets(mode: Mode, partitions: Sequence[str]) -> st.SearchStrategy[dict[str, Any]]:
    in_mode = ("zookeeper", "zookeeper-leader", "zookeeper-follower") if mode == "zk" else ("controller",)
    return st.sampled_from(
        (
            *({"role": role, "partition": name} for role in ("leader", "leader", "follower") for name in partitions),
            *({"role": role} for role in (*_ROLES, *in_mode)),
        )
    ).map(GeneratedTarget)


def triggers(mode: Mode = "kraft", from_us: int = BEGIN_US) -> st.SearchStrategy[Trigger]:
    """Generate a trigger: the n-th hit of a failpoint after `from_us`."""
    return st.sampled_from(
        [Trigger(point, count, from_us, is_generated=True) for count in _COUNTS for point in _points(mode)]
    )


@st.composite
def faults(
    draw: st.DrawFn,
    mode: Mode | None = None,
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    kinds: Sequence[str] | None = None,
) -> Fault:
    """Generate one fault that the mode supports. It ends before one of the cluster's timeouts, or outlasts it.

    mode: by default the marker's, or else "kraft".
    duration: the run's fault period, such as "4s"; by default the marker's. Without either, faults begin in the first
    4 s, and the period lasts until they have ended.
    topics: the topics whose replicas can be targets.
    kinds: the kinds of fault to choose from, in the words of `--faults`, such as `["crash"]`; None for all. An entry
    can also be a line, such as "pause the controller for 1s..5s". Its ranges, and the times that it leaves out, are
    drawn and shrunk.
    """
    cluster = draw_cluster(draw, duration, topics, kinds=kinds)
    spec = marked_spec(mode, cluster)
    return draw(_faults(spec, topics, kinds, fixed_heal_us(spec, cluster)))


def _faults(
    spec: RunSpec, topics: Sequence[str], kinds: Sequence[str] | None, heal_us: int | None
) -> st.SearchStrategy[Fault]:
    return fault_at(_grid(BEGIN_US, spec.duration_us - _AT_US, _AT_US), spec, topics, kinds, heal_us)


def _almost_us(context: Context) -> int:
    """Return a duration after which a node comes back just when the other nodes time it out."""
    return context.rng.between(context.timeout_us // 2, context.timeout_us)


@cache
def _lengths_us(timing: FaultTiming) -> list[int]:
    """List durations of faults just below and above each of the cluster's timeouts, the shortest first."""
    rng = Stream(0, "lengths")
    lengths_us = []
    for group_of, _ in registry.GROUPS:
        group = group_of(timing.normalized(), f"{OFFSETS_TOPIC}-0")  # only for its timeouts
        for timeout_us in group.timeouts_us:
            context = Context(rng, timing, replace(group, timeouts_us=(timeout_us,)), {}, BEGIN_US)
            shortest_us = min(_DURATION_US, timeout_us // 2)
            for choose in (brief_us, _almost_us, _almost_us, outlasting_us, outlasting_us) * _ROUNDS:
                length_us = choose(context)
                lengths_us.append(max(shortest_us, length_us + -length_us % _AT_US))
    return sorted(lengths_us)


class UnplacedFault(NamedTuple):
    """A generated fault that begins at 0, unless it comes from a line with a time."""

    fault: Fault
    line: FaultLine | None = None

    def at(self, at_us: int, heal_us: int | None = None) -> Fault:
        """Return the fault at this time. heal_us: when all faults end, if the test has given that."""
        return later(self.fault, at_us) if self.line is None else self.line.placed(self.fault, at_us, heal_us)


def fault_at(
    times: st.SearchStrategy[int],
    spec: RunSpec,
    topics: Sequence[str],
    kinds: Sequence[str] | None,
    heal_us: int | None = None,
) -> st.SearchStrategy[Fault]:
    """Generate one fault that starts at one of these times, or at a failpoint after it."""
    return st.builds(UnplacedFault.at, unplaced_faults(spec, topics, kinds, heal_us), times, st.just(heal_us))


def unplaced_faults(
    spec: RunSpec, topics: Sequence[str], kinds: Sequence[str] | None, heal_us: int | None
) -> st.SearchStrategy[UnplacedFault]:
    """Generate one fault of these kinds or lines. Raises InputError for a line that does not fit the cluster."""
    (named, lines), timing = split_lines(kinds, spec), timing_of(spec)
    check_lines(lines, spec, topics, heal_us is not None)
    of_kinds = [_of_kinds(timing, topics, named).map(UnplacedFault)] if named or not lines else []
    return st.one_of(*(_of_line(line, timing, spec) for line in lines), *of_kinds)


@st.composite
def _of_line(draw: st.DrawFn, line: FaultLine, timing: FaultTiming, spec: RunSpec) -> UnplacedFault:
    return UnplacedFault(line.drawn(draw, _lengths_us(timing), spec), line)


@st.composite
def _of_kinds(draw: st.DrawFn, timing: FaultTiming, topics: Sequence[str], kinds: Sequence[str] | None) -> Fault:
    """Every fault uses the same few draws, because Hypothesis shrinks by deleting only short runs of draws."""
    mode = timing.side
    chosen = _kinds(kinds, "migration" if timing.is_migration else mode)
    kind, fields, point, hit = draw(st.sampled_from(_variants(mode, chosen, _points(mode), _sent(mode))))
    target = draw(_targets(mode, _on_topics(timing, topics).partitions))
    length_us = draw(st.sampled_from(_lengths_us(timing)))
    if KINDS[kind].has_target:
        fields = {"target": target, **fields}
    if point is None:
        return Fault(kind, length_us, 0, draws=0, **fields)
    return Fault(kind, length_us, None, Trigger(point, hit), draws=0, **fields)


def mild_faults(at_us: int, spec: RunSpec, topics: Sequence[str], kinds: Sequence[str] | None) -> Iterator[Fault]:
    """Yield a few short faults of each kind, the mildest first, on the targets that most clusters have."""
    mode, (kinds, lines) = spec.mode, split_lines(kinds, spec)
    yield from (later(replace(line.fault, up_to=None, every_us=None, repeats=None), at_us) for line in lines)
    if lines and not kinds:
        return
    variants = _variants(mode, _kinds(kinds, mode), _points(mode), _sent(mode))
    roles = (
        {"role": "leader", "partition": f"{topics[0]}-0"},
        {"role": "active-controller"},
        {"role": "zookeeper" if mode == "zk" else "broker"},
    )
    mildest: dict[tuple[str, str | None], dict[str, Any]] = {}
    for kind, fields, point, _ in variants:
        if point is None or _needs_message(kind):
            mildest.setdefault((kind, point), fields)
    for (kind, point), fields in mildest.items():
        if point is not None:
            yield Fault(kind, _DURATION_US, at_point=Trigger(point, 1, at_us), **fields)
        elif KINDS[kind].has_target:
            for role in roles:
                yield Fault(kind, _DURATION_US, at_us, target=role, **fields)
        else:
            yield Fault(kind, _DURATION_US, at_us, **fields)


def _is_for_whole_kafka() -> bool:
    return test_context.settings is not None and test_context.settings.is_whole_kafka


def _kinds(kinds: Sequence[str] | None, mode: Mode) -> tuple[str, ...]:
    """Return the kinds that the argument `kinds` allows. Raises InputError, also for one that the cluster lacks."""
    unsupported = unsupported_in(mode) if _is_for_whole_kafka() else {}
    if refused := [kind for kind in selection_of(kinds or ["all"]).split(",") if kind in unsupported]:
        raise InputError(f"kinds: whole Kafka cannot get {refused[0]}: {unsupported[refused[0]]}")
    return tuple(kind for kind in _selected(kinds, mode) if kind not in unsupported)


def _selected(kinds: Sequence[str] | None, mode: Mode) -> tuple[str, ...]:
    if kinds is None:
        return kinds_of(mode)
    selection = selection_of(kinds)
    try:
        names = map(str.strip, split_excluded(selection)[0].split(","))
        chosen = [kind for name in names for kind in ((name,) if name in KINDS else selected_kinds(name, mode))]
        return not_excluded(chosen, selection)
    except FaultError as error:
        raise InputError(f"kinds: {error}") from None


def selection_of(kinds: Sequence[str]) -> str:
    """Return the argument `kinds` as a value of `--faults`. Raises InputError if it is empty."""
    if not kinds:
        raise InputError(f'kinds={kinds!r:.60}: must be a list of kinds, such as ["kill"], or None for all')
    return kinds if isinstance(kinds, str) else ",".join(map(str, kinds))


@cache
def _variants(mode: Mode, kinds: tuple[str, ...], points: tuple[str, ...], sent: tuple[str, ...]) -> list[_Variant]:
    """List the faults to sample from, without times, the simplest first. A repeated entry is more likely."""
    fields = {kind: _own_fields(kind, mode) for kind in KINDS}
    longest = max(map(len, fields.values()))
    timed_kinds = [kind for kind in kinds if not _needs_message(kind)]
    # Each kind gets the same number of variants, so one with few repeats them.
    timed = [
        _Variant(kind, fields[kind][place % len(fields[kind])]) for place in range(longest) for kind in timed_kinds
    ]
    at_points = [variant for kind in timed_kinds if not KINDS[kind].needs for variant in _at_points(kind, points)]
    at_messages = [
        _Variant(kind, {"target": {"role": "here"}}, point) for point in sent for kind in filter(_needs_message, kinds)
    ]
    repetitions = 1 + 3 * len(at_points) // max(1, len(timed))  # so that three faults in four have no failpoint
    return (timed + at_messages[: longest * (len(kinds) - len(timed_kinds))]) * repetitions + at_points + at_messages


def _needs_message(kind: str) -> bool:
    """Whether a kind of fault cannot begin at a fixed time, but only when a message is sent."""
    return bool(KINDS[kind].trigger_refusal(None))


def _at_points(kind: str, points: tuple[str, ...]) -> Iterator[_Variant]:
    """Yield faults of one kind that begin at failpoints. Every fourth targets the node that hits the failpoint."""
    for position, (hit, point) in enumerate(product(_COUNTS, points)):
        targets_here = position % 4 == 0 and KINDS[kind].has_target
        yield _Variant(kind, {"target": {"role": "here"}} if targets_here else {}, point, hit)


def _own_fields(kind: str, mode: Mode) -> list[dict[str, Any]]:
    """Return every combination of example values for the fields that a kind needs, the mildest first."""
    quorum = "zookeepers" if mode == "zk" else "controllers"
    needs = KINDS[kind].needs
    values = [[quorum if value == "controllers" else value for value in FIELDS[name].examples] for name in needs]
    # Reversed twice, so that the first field varies fastest.
    return [dict(zip(needs, reversed(chosen), strict=True)) for chosen in product(*reversed(values))]


def _points(mode: Mode) -> tuple[str, ...]:
    return _reported((*PARTITION_POINTS, *(ZK_QUORUM_POINTS if mode == "zk" else QUORUM_POINTS)))


def _sent(mode: Mode) -> tuple[str, ...]:
    return _reported(tuple(SENT + message for message in MESSAGES[mode]))


def _reported(points: tuple[str, ...]) -> tuple[str, ...]:
    return tuple(filter(has_counterpart, points)) if _is_for_whole_kafka() else points


@st.composite
def stories(
    draw: st.DrawFn, mode: Mode | None = None, duration: str | None = None, topics: Sequence[str] = TOPICS
) -> list[Fault]:
    """Generate a few faults that belong together, such as a crash and a second one during the failover."""
    cluster = draw_cluster(draw, duration, topics)
    return numbered(draw(_episodes(timing_of(marked_spec(mode, cluster)), topics)), cluster)


@st.composite
def _episodes(draw: st.DrawFn, timing: FaultTiming, topics: Sequence[str]) -> list[Fault]:
    timing = _on_topics(timing, topics)
    # This is the fault generator of `fencepost campaign`, with Hypothesis as its source of random numbers.
    swarm = Swarm.of_all(
        HypothesisRandomSource(draw), timing, (*registry.GENERAL, *registry.SEQUENCES), kinds_of(timing.side)
    )
    at_us = draw(_grid(BEGIN_US, max(BEGIN_US, timing.end_us // 2), _AT_US))
    sequence = swarm.episode(at_us)[0]
    return without_dangling(fault for fault in sequence if draw(st.integers(0, _DROP_ONE_IN)))


def failovers(
    draw: st.DrawFn, rng: Stream, spec: RunSpec, topics: Sequence[str], kinds: Sequence[str] | None
) -> list[Fault]:
    """Draw chains of faults of these kinds, as a campaign does. Most hit a leader and then its successors.

    Single faults seldom meet a node while it takes over, which is when fencing matters. The episodes come from a seeded
    stream, because Hypothesis' own choices ignore the generators' weights.
    """
    timing = _on_topics(timing_of(spec), topics)
    chosen = _kinds(kinds, spec.mode)
    swarm = Swarm.of_all(rng, timing, registry.GENERAL, chosen)
    swarms = [swarm]
    if rng.chance(3, 4):
        # These groups decide who the controller is. Single faults move the leaders of partitions often enough.
        has_quorum = getattr(spec.shape, timing.quorum) > 1
        electing = rng.shuffled([groups.controller, groups.quorum] if has_quorum else [groups.controller])
        swarms = [replace(swarm, entries=[(registry.SUCCESSIVE_LEADERS, 1)], groups=[(group, 1)]) for group in electing]
    schedule: list[Fault] = []
    at_us = BEGIN_US + _AT_US * rng.below(BEGIN_US // _AT_US)
    for swarm in swarms:
        episode, at_us = swarm.episode(at_us)
        schedule += episode
    # The episodes' faults are brief or outlast a timeout. The last one lies in between.
    last = Context(rng, swarm.timing, groups.replicas(swarm.timing, f"{topics[0]}-0"), swarm.kinds, at_us)
    schedule.append(fault_of(last, kind_with(last, ANY), None, leader_or_follower(last), _almost_us(last)))
    return without_dangling(draw(part_of(only_kinds(schedule, chosen))))


@st.composite
def schedules(
    draw: st.DrawFn,
    mode: Mode | None = None,
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    kinds: Sequence[str] | None = None,
    max_size: int = 6,
) -> list[Fault]:
    """Generate a schedule: up to `max_size` single faults and fault sequences, in time order.

    `faults` documents the other arguments.
    """
    cluster = draw_cluster(draw, duration, topics, kinds=kinds)
    spec = marked_spec(mode, cluster)
    schedule = draw_schedule(draw, spec, topics, kinds, max_size, fixed_heal_us(spec, cluster))
    if _is_for_whole_kafka():
        # Shrinking has time for few runs, and begins with the last draws. So it first leaves out whole faults, which
        # changes no random choice of the others.
        schedule = without_dangling(draw(part_of(schedule)))
    return GeneratedFaults(schedule, cluster)


def draw_schedule(
    draw: st.DrawFn,
    spec: RunSpec,
    topics: Sequence[str],
    kinds: Sequence[str] | None = None,
    max_size: int = 6,
    heal_us: int | None = None,
    min_size: int = 0,
) -> list[Fault]:
    """Draw a schedule for the spec's cluster. heal_us: when all faults end, if the test has given that."""
    timing = timing_of(spec)
    single = _faults(spec, topics, kinds, heal_us).map(_alone)
    parts = draw(
        st.lists(single | _episodes(timing, topics) if kinds is None else single, min_size=min_size, max_size=max_size)
    )
    named, lines = split_lines(kinds, spec)
    if kinds is not None and (named or not lines) and len(parts) < max_size and draw_chance(FAILOVER_SHARE):
        episodes = failovers(draw, Stream(draw(SEEDS), "failovers"), spec, topics, named)
        if not draw_chance(_KEEPS_LENGTHS):
            episodes = [replace(fault, duration_us=min(fault.duration_us, _DURATION_US)) for fault in episodes]
        parts.append(episodes[: max_size - len(parts)])
    return numbered(sorted_by_time(without_dangling(fault for part in parts for fault in part)))


def numbered(schedule: Sequence[Fault], cluster: GeneratedCluster | None = None) -> GeneratedFaults:
    """Give each fault its own random stream, and a name only if another fault refers to it."""
    faults = enumerate(without_unused_names(schedule))
    return GeneratedFaults((replace(fault, draws=position) for position, fault in faults), cluster)


def _alone(fault: Fault) -> list[Fault]:
    return [fault]


def _grid(low: int, high: int, step: int) -> st.SearchStrategy[int]:
    return st.integers(0, max(0, high - low) // step).map(lambda steps: low + steps * step)


def timing_of(spec: RunSpec) -> FaultTiming:
    """Return the fault period and the timeouts of the spec's cluster."""
    config = config_of(spec)
    return fault_timing_of(spec, config, phases(spec.mode, spec.duration_us, config))
