"""Bursts: episodes with many faults within a few timeouts. Runs with `FaultTiming.stressed` use them.

Most episodes wait for a timeout, and the simulation spends that time on heartbeats. A restart or an admin request
changes the cluster at once. So a burst is cheap to simulate, and each change meets the unfinished work of earlier ones.

The *beat* is the time between two changes. A burst passes it to the general `steps` in place of the group's timeout, so
that their faults are as short as the burst needs. A *group* is the nodes that run one protocol (see `groups`).
"""

from collections.abc import Iterator
from dataclasses import replace
from itertools import cycle

from fencepost.nemesis.core.events import FAULT_BEGAN, SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators import steps
from fencepost.nemesis.generators.generator import Context, Generator, mix, sometimes
from fencepost.nemesis.generators.steps.choices import (
    CRASH,
    MILLISECOND_US,
    at,
    brief_us,
    cut_from_peers,
    fault_of,
    kind_with,
    opt_in_kinds,
    outlasting_us,
    small_count,
    stop_of,
)
from fencepost.nemesis.generators.steps.leaders import hand_over_at
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import HERE, Target, hit_by

#: A handover takes a few messages and fsyncs, whatever the timeouts are.
_SHORTEST_BEAT_US = 60 * MILLISECOND_US
#: No fault of churn lasts longer than this many beats.
_LONGEST_BEATS = 4


def churn(context: Context) -> list[Fault]:
    """Pass the leader's role on again and again, and disturb each handover.

    One burst repeats only a few ways to hand over and to disturb, so that none always masks another.
    """
    rng = context.rng
    beat_us = log_uniform(rng, _SHORTEST_BEAT_US, max(_SHORTEST_BEAT_US, context.timing.fetch_timeout_us) * 2)
    ways = [rng.weighted(_WAYS) for _ in range(2)]
    delays, failure = [rng.weighted(_DELAYS) for _ in range(rng.between(1, 2))], rng.weighted(_FAILURES)
    beats, work, faults = _beats(context, beat_us, rng.between(3, 7)), _work(context), list[Fault]()
    for beat in beats:
        faults += rng.choice(ways)(beat)
        if "elect-leader" not in context.group.requests:  # The clients give a partition's leader its work.
            faults += next(work)(_earlier(beat, beat_us // 8))
        for delay in delays:
            faults += sometimes(delay, 1, 2)(_earlier(beat, beat_us))
    # A failed broker is out for a whole session timeout, which would end the churn. A quorum's member returns at once.
    for beat in beats[1:] if context.group.is_quorum else beats[-1:]:
        faults += sometimes(failure, 1, 2)(_earlier(beat, beat_us))
    return [replace(fault, duration_us=min(fault.duration_us, _LONGEST_BEATS * beat_us)) for fault in faults]


def backlog(context: Context) -> list[Fault]:
    """Keep one node from some others while changes pile up. It learns of them all at once, perhaps already deposed."""
    rng, group = context.rng, context.group
    changes, work = rng.between(3, 7), _work(context)
    length_us = rng.between(context.timeout_us // 2, context.timeout_us * 5 // 2)
    first, *others = _beats(context, length_us // changes, changes + 1)
    target = rng.weighted(((group.leader, 3), (group.follower, 1)))
    faults = [*next(work)(context), _blocked(first, target, length_us)]
    for beat in others:
        change = mix((next(work), 4), (_restart_broker, 3), (_move, 2))
        faults += change(_earlier(beat, beat.timeout_us))
    if group.upstream == "zookeepers" and not group.is_quorum and rng.chance(1, 3):
        faults.append(fault_of(others[-1], "expire-session", None, hit_by(first.next_name), 0))
    return faults


def succession(context: Context) -> list[Fault]:
    """Let several leaders in a row write what no follower gets, so that the logs diverge in more than one epoch.

    This is the pattern of figure 8 in the Raft paper (Ongaro and Ousterhout, 2014).
    """
    return _succession_in_quorum(context) if context.group.is_quorum else _succession_by_operator(context)


def _succession_in_quorum(context: Context) -> list[Fault]:
    """Each leader is cut off as it takes over. Its predecessor returns then, and makes up the next majority."""
    rng, group = context.rng, context.group
    work, points = _work(context), (rng.choice(group.takeover), group.takeover[0])
    faults, cuts = [replace(fault, name=None) for fault in next(work)(context)], list[Fault]()
    # The first leader is cut off as it writes, or just before it gets the request.
    trigger, target = rng.choice(((at(context, group.takeover[-2], on=group.member), HERE), (None, group.leader)))
    for _ in range(rng.between(3, 6)):
        cut = cut_from_peers(context.after(*cuts), trigger, target, 4 * context.timeout_us)
        later = context.after(*cuts, cut)
        cuts.append(replace(cut, until=Trigger(FAULT_BEGAN, after=later.next_name)))
        trigger, target = at(later, rng.choice(points), on={**group.member, "but": cut.name}), HERE
    return faults + cuts


def _succession_by_operator(context: Context) -> list[Fault]:
    """The first leader stays cut off from its peers. An operator moves the role before anybody has noticed that."""
    rng, beat_us = context.rng, context.timing.replica_lag_us // 8
    beats = _beats(context, beat_us, rng.between(2, 5))
    cut = cut_from_peers(context, None, context.group.leader, (len(beats) + 1) * beat_us)
    return [cut, *(fault for beat in beats for fault in _move(beat))]


def attrition(context: Context) -> list[Fault]:
    """Take away the followers one by one, and then the leader. The followers return in between, but cannot catch up."""
    rng, group = context.rng, context.group
    beat_us = rng.between(context.timeout_us // 6, context.timeout_us * 2 // 3)
    first, second, _, last = _beats(context, beat_us, 4)
    faults = [
        stop_of(first, group.follower, beat_us + rng.below(beat_us)),
        stop_of(second, {**group.follower, "but": first.next_name}, rng.between(beat_us // 8, beat_us)),
    ]
    behind = rng.weighted(((group.leader, 2), (hit_by(first.next_name), 1), (hit_by(second.next_name), 1)))
    cut = cut_from_peers(second.after(*faults), None, behind, 2 * beat_us + context.timeout_us)
    return [*faults, cut, stop_of(last, group.leader, rng.between(beat_us, context.timeout_us * 3 // 2))]


def _beats(context: Context, beat_us: int, number: int) -> list[Context]:
    """Return the context of each beat. The first is one beat after the start."""
    group = replace(context.group, timeouts_us=(beat_us,))
    return [replace(context, group=group, at_us=context.at_us + place * beat_us) for place in range(1, number + 1)]


def _earlier(context: Context, most_us: int) -> Context:
    return replace(context, at_us=context.at_us - context.rng.between(1, most_us))


def _work(context: Context) -> Iterator[Generator]:
    """Return an endless series of changes to the metadata. Each has an effect, if the one before it had."""
    topic = context.rng.choice(OPERATORS_TOPICS)

    def about_topic(kind: str) -> Generator:
        return lambda beat: [Fault(kind, 0, beat.at_us, topic=topic)]

    def reassign(beat: Context) -> list[Fault]:
        return [Fault("reassign-partition", 0, beat.at_us, partition=beat.group.partition)]

    if context.group.is_quorum and opt_in_kinds(context) and context.rng.chance(2, 3):
        return cycle((_use_opt_in_kind,))
    if context.timing.side == "zk" and not context.timing.is_migration and context.rng.chance(1, 2):
        return cycle((_expire_session,))
    if "create-topic" in context.group.requests and context.rng.chance(2, 3):
        return cycle((about_topic("create-topic"), about_topic("delete-topic")))
    return cycle((reassign, steps.request))


def _use_opt_in_kind(context: Context) -> list[Fault]:
    name = context.rng.choice(opt_in_kinds(context))
    return [replace(fault_of(context, name, None, context.group.member, outlasting_us(context)), name=None)]


def _blocked(context: Context, target: Target, duration_us: int) -> Fault:
    """Keep a node from its peers, or more often from the nodes that it depends on."""
    rng, group = context.rng, context.group
    fault = fault_of(context, rng.choice(("hold", "cut-roles")), None, target, duration_us)
    return replace(fault, others=rng.weighted(((group.upstream, 2), (group.peers, 1))))


def _move(context: Context, trigger: Trigger | None = None) -> list[Fault]:
    """Replace the leader without waiting for a session timeout."""
    rng = context.rng
    if context.group.has_operator:
        return hand_over_at(context, trigger)
    if context.group.member["role"] == "controller" and rng.chance(1, 3):
        # The quorum's timeout is about as short as a beat, and a leader that is cut off keeps its unfinished work.
        cut = fault_of(context, "cut-roles", trigger, context.group.leader, 2 * context.timing.fetch_timeout_us)
        return [replace(cut, others="controllers")]
    duration_us = rng.between(context.timeout_us // 8, context.timeout_us * 5 // 4)
    return [stop_of(context, context.group.leader, duration_us, trigger)]


def _move_at_work(context: Context) -> list[Fault]:
    """Replace the leader in the middle of a write."""
    before = replace(context, at_us=context.at_us - context.timeout_us // 8)
    return _move(context, at(before, context.rng.choice(context.group.takeover[-2:])))


def _move_when_behind(context: Context) -> list[Fault]:
    """Replace a leader whose last work has not reached its disk, its followers or the nodes that it depends on."""
    rng, beat_us = context.rng, context.timeout_us
    before = replace(context, at_us=context.at_us - rng.between(beat_us // 8, beat_us // 2))
    leader, duration_us = context.group.leader, rng.between(beat_us // 2, beat_us * 2)
    if rng.chance(1, 6):
        return [fault_of(before, "stalled-disk", None, leader, duration_us), *_move(context)]
    return [_blocked(before, leader, duration_us), *_move(context)]


def _break_connections(context: Context) -> list[Fault]:
    """Make the senders of a few messages of one type send them again."""
    rng, group = context.rng, context.group
    point = SENT + rng.choice(group.messages)
    return [
        Fault("reset", 0, None, at(context, point, small_count(rng)), dict(HERE), others=others)
        for others in (group.peers, group.upstream)
    ]


def _break_election(context: Context) -> list[Fault]:
    """Break the connections of some members at a step of the next election, so that they do not learn who has won."""
    group = context.group
    trigger = at(context, context.rng.choice(group.election))
    return [Fault("reset", 0, None, trigger, dict(group.member), others=group.upstream) for _ in range(3)]


def _block_follower(context: Context) -> list[Fault]:
    return [_blocked(context, context.group.follower, outlasting_us(context))]


def _expire_session(context: Context) -> list[Fault]:
    return [fault_of(context, "expire-session", None, {"role": "broker"}, 0)]


def _restart_broker(context: Context) -> list[Fault]:
    if context.timing.side == "zk" and not context.timing.is_migration and context.rng.chance(1, 2):
        return _expire_session(context)
    return [stop_of(context, {"role": "broker"}, outlasting_us(context) // 2)]


def _restart_follower(context: Context) -> list[Fault]:
    duration_us = context.rng.choice((brief_us, outlasting_us))(context)
    return [fault_of(context, kind_with(context, (CRASH,)), None, context.group.follower, duration_us)]


_WAYS: tuple[tuple[Generator, int], ...] = ((_move, 1), (_move_at_work, 1), (_move_when_behind, 2))
_DELAYS: tuple[tuple[Generator, int], ...] = (
    (steps.hold_message, 4),
    (_break_connections, 3),
    (_break_election, 3),
    (_block_follower, 3),
    (steps.lag, 2),
)
_FAILURES: tuple[tuple[Generator, int], ...] = (
    (_restart_follower, 3),
    (steps.react, 3),
    (steps.contest, 2),
    (steps.crash_at_write, 2),
    (steps.stop_all, 1),
)
