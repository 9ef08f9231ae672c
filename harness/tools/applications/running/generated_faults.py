"""The faults of a seed in a campaign against an application.

Each episode begins at a step of the application, such as its 17th commit, which is chosen from all that it took
without faults. So the faults fall anywhere in its life, however fast the machine is. From there the general steps of
the nemesis go on. As in other campaigns, a seed uses only some of the episodes and kinds (swarm testing).

A `Generator` makes some faults of an episode, given the earlier ones in its `Context`; `chain`, `repeat`, `mix` and
`sometimes` combine generators. An *effect*, such as CRASH or LAG, stands for all kinds of fault that have it.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.harness.tools.applications.results.profile import Profile
from fencepost.harness.wire.generated_faults import PROTOCOL_KINDS, protocol_faults
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.events import APPLICATION, EXITED, FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fault_timing import FaultTiming, log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators import groups, steps
from fencepost.nemesis.generators.generator import Context, Generator, chain, mix, repeat, sometimes
from fencepost.nemesis.generators.registry import GeneratorEntry
from fencepost.nemesis.generators.selection import (
    ALL,
    GENERAL,
    members_of,
    not_excluded,
    selected_kinds,
    split_excluded,
)
from fencepost.nemesis.generators.steps import CRASH, DISCONNECT, LAG, REQUEST, SILENCE
from fencepost.nemesis.generators.swarm import Swarm, by_effect
from fencepost.nemesis.kinds.dependencies import RejectCalls, SlowCalls
from fencepost.nemesis.kinds.kind import CLIENT_PLANES
from fencepost.nemesis.kinds.protocol import EvictFetchSessions, Fail, RefuseLogin, StaleMetadata
from fencepost.nemesis.schedule.reading import without_dangling
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC

_CALL_KINDS = kinds_with(Trait.MEETS_CALLS)
_CLIENT_KINDS = (*PROTOCOL_KINDS, *_CALL_KINDS)
#: The kinds of `--faults all`. None of them lets a cluster with Kafka's guarantees lose data.
_ALL = (
    *("kill", "shutdown", "pause", "isolate", "cut-roles", "one-way", "slow", "hold", "reset", "flap", "loss"),
    *("reassign-partition", "elect-leader", *sorted(PROTOCOL_KINDS), *_CALL_KINDS),
)
#: The kinds of the protocol that are more frequent than the others. There are many errors for `fail` to choose from.
_PROTOCOL_WEIGHTS = {Fail.name: 7, StaleMetadata.name: 2}
#: The kinds that can hit an instance, with their weights.
_OF_INSTANCES = (("kill", 5), ("shutdown", 2), ("pause", 3), ("isolate", 1))
#: With one broker down for good, another that leaves the ISR would stop the cluster. These kinds hit only clients.
_BETWEEN_CLIENTS = ("slow", "hold", "reset")
#: Each step's weight. The others combine these.
_STEPS = {
    "producing": 4,
    "acknowledged": 4,
    "fetched": 3,
    "assigned": 1,
    "sending-commit": 1,
    "committing": 2,
    "committed": 2,
    "ending-transaction": 2,
    "ended-transaction": 2,
}
#: The cluster's own times, roughly those of `LIVE_PROPERTIES`: a broker's session, and a follower's lag.
_SESSION_US, _LAG_US = 2_000_000, 4_000_000
#: Most seeds outlast only the clients' timeouts up to this one, because a longer fault takes the time of several runs.
_SHORT_TIMEOUT_US, _LONG_ONE_IN = 10_000_000, 8
_STAYS_DOWN_ONE_IN = 6
_OUTAGE = "outage"
#: The targets at a step: the broker that serves it, and the instance of the application that takes it.
_HERE, _PEER = {"role": "here"}, {"role": "peer"}
#: A killed instance is mostly started again this soon.
_QUICK_RESTART_US = 200_000


class _Episode(NamedTuple):
    """One kind of related faults that a seed can generate, such as an outage, with its weight.

    effects: it is possible if the allowed kinds of fault have one of these.
    """

    name: str
    weight: int
    generator: Generator
    effects: tuple[str, ...] = ()


def application_kinds(selection: str, mode: Mode) -> tuple[str, ...]:
    """Return the kinds that a value of `--faults` allows. Raises FaultError."""
    kinds: list[str] = []
    for name in map(str.strip, split_excluded(selection)[0].split(",")):
        if name in (CATASTROPHIC, *kinds_with(Trait.NEEDS_MESSAGE)):
            raise FaultError(f"{name} is for simulated clients only")
        if name == RefuseLogin.name:
            raise FaultError(f"{name} is not generated; put it into a schedule, or use --sweep")
        if name in (ALL, GENERAL):
            kinds += _ALL
        elif name in _CLIENT_KINDS:
            kinds.append(name)
        elif name in CLIENT_PLANES:
            kinds += [kind for kind in members_of(name, list(_CLIENT_KINDS)) if kind != RefuseLogin.name]
        else:
            kinds += selected_kinds(name, mode)
    return not_excluded(list(dict.fromkeys(kinds)), selection)


def generate_faults(
    rng: RandomSource,
    profile: Profile,
    kinds: Sequence[str],
    hits_instances: bool,
    longest_timeout_us: int,
) -> list[Fault]:
    """Generate a random schedule of faults, triggered by the requests that the application sends without faults.

    hits_instances: its own processes are targets too.
    longest_timeout_us: no fault is much longer.
    """
    is_long = rng.chance(1, _LONG_ONE_IN)
    limit_us = longest_timeout_us if is_long else min(longest_timeout_us, _SHORT_TIMEOUT_US)
    timeouts_us = [timeout_us for timeout_us in profile.timeouts_us if timeout_us <= limit_us]
    stays_down = rng.chance(1, _STAYS_DOWN_ONE_IN) and profile.has_spare_broker and "kill" in kinds
    episodes = _Episodes(rng, profile, kinds, timeouts_us, hits_instances, stays_down)
    # The arguments of a `Fault` are its kind, duration, start time, trigger and target. `remains` makes it permanent.
    faults = [Fault("kill", 0, None, episodes.step(), _HERE, remains=True)] if stays_down else []
    is_slow = max(timeouts_us, default=0) > _SHORT_TIMEOUT_US
    if (swarm := episodes.swarm()) is not None:
        faults += _episodes_of_seed(rng, swarm, is_slow)
    # `draws` marks a fault as generated, and keeps its random choices the same when others are removed.
    return [replace(fault, draws=position) for position, fault in enumerate(faults)]


def _episodes_of_seed(rng: RandomSource, swarm: Swarm, is_slow: bool) -> list[Fault]:
    """Return the faults of two to seven episodes.

    is_slow: the clients' timeouts are long. The seed then gets only one outage of the brokers and one further episode.
    """
    faults: list[Fault] = []
    outages = [(entry, weight) for entry, weight in swarm.entries if entry.name == _OUTAGE]
    if is_slow and outages:
        faults += replace(swarm, entries=outages).episode(0)[0]
    swarm = swarm.narrowed()
    episodes = 1 if is_slow else rng.between(2, 7)
    for number in range(1, episodes + 1):
        faults += swarm.episode(number)[0]  # the time only makes the names of its faults unique
    return faults


def with_grace(faults: Sequence[Fault], grace_us: int) -> list[Fault]:
    """Return the schedule in which an instance that gets SIGTERM may use its grace period before it is down."""

    def patient(fault: Fault) -> Fault:
        exited = Trigger(EXITED, delay_us=fault.duration_us, by=fault.name)
        return replace(fault, duration_us=grace_us, until=exited)

    return [patient(fault) if fault.kind == "shutdown" and _hits_instance(fault) else fault for fault in faults]


def _hits_instance(fault: Fault) -> bool:
    is_at_step = fault.at_point is not None and fault.at_point.point.startswith(APPLICATION)
    return is_at_step and fault.target == _PEER and fault.name is not None


class _Episodes:
    """Generates groups of related faults (episodes) for one application and seed.

    timeouts_us: those of its clients that faults are to outlast.
    """

    def __init__(
        self,
        rng: RandomSource,
        profile: Profile,
        kinds: Sequence[str],
        timeouts_us: Sequence[int],
        hits_instances: bool,
        stays_down: bool,
    ) -> None:
        self._rng, self._profile, self._stays_down = rng, profile, stays_down
        self._of_instances = [(kind, weight) for kind, weight in _OF_INSTANCES if hits_instances and kind in kinds]
        self._kinds = [kind for kind in kinds if kind not in _CLIENT_KINDS]
        impossible = set()
        if stays_down:
            self._kinds = [kind for kind in self._kinds if kind in _BETWEEN_CLIENTS]
            impossible.add(StaleMetadata.name)  # it comes with the shutdown of a leader
        if not profile.has_fetch_sessions:
            impossible.add(EvictFetchSessions.name)
        of_protocol = [kind for kind in kinds if kind in PROTOCOL_KINDS and kind not in impossible]
        self._of_protocol = [(kind, _PROTOCOL_WEIGHTS.get(kind, 1)) for kind in of_protocol]
        self._called = dict.fromkeys(_CALL_KINDS, profile.dependencies) | {RejectCalls.name: profile.rejectable}
        self._of_calls = [kind for kind in kinds if self._called.get(kind)]
        self._allowed = {*self._kinds, *self._of_calls, *of_protocol, *(kind for kind, _ in self._of_instances)}
        if StaleMetadata.name in of_protocol:
            self._allowed.add("shutdown")
        self._timeouts_us = (_SESSION_US, _LAG_US, *timeouts_us)
        self._longest_us = max(self._timeouts_us) * 5 // 4 + _SESSION_US
        self._steps = [(name, weight) for name, weight in _STEPS.items() if APPLICATION + name in profile.points]

    def swarm(self) -> Swarm | None:
        """Return the weighted generators of faults from which a seed chooses, or None if no kind of fault is left."""
        partitions = self._profile.partitions or ("orders-0",)
        timing = FaultTiming(0, self._longest_us, _SESSION_US // 2, _SESSION_US, _LAG_US, _LAG_US, partitions)
        timing = replace(timing, quorum="zookeepers" if self._profile.mode == "zk" else "controllers")
        entries = [
            (GeneratorEntry(episode.name, episode.weight, self._anchored(episode.generator)), episode.weight)
            for episode in self._table()
        ]
        if not entries:
            return None
        swarm = Swarm(self._rng, timing, entries, [(self._group, 1)], by_effect(self._kinds), partitions[0])
        return replace(swarm, partition=self._rng.choice(partitions))

    def _table(self) -> list[_Episode]:
        """Return the generators of faults that `--faults` allows."""
        hit, effects = self._at_step, by_effect(self._kinds)
        loses_broker = hit(CRASH, SILENCE)
        # `repeat` takes the least and the most times, `mix` weights, and `sometimes(x, 1, 3)` is a chance of 1 in 3.
        follows = repeat(mix((steps.react, 2), (steps.follow_up, 1)), 0, 2)
        rows = [
            _Episode("broken-connections", 6, chain(hit(DISCONNECT), repeat(self._again, 0, 4)), (DISCONNECT,)),
            _Episode("late-messages", 4, chain(hit(LAG), sometimes(self._again, 1, 3), follows), (LAG,)),
            _Episode("lost-broker", 7, chain(loses_broker, follows), (CRASH, SILENCE)),
            _Episode("repeated-failure", 2, chain(loses_broker, repeat(steps.hit_again, 1, 2)), (CRASH, SILENCE)),
            _Episode("successive-leaders", 2, chain(loses_broker, repeat(steps.depose, 1, 2)), (CRASH, SILENCE)),
            _Episode(_OUTAGE, 3, self._outage, (CRASH, SILENCE)),
            _Episode("offline-partitions", 4, self._offline, (CRASH, SILENCE)),
            _Episode("moving-leaders", 3, chain(sometimes(hit(LAG), 1, 2), repeat(steps.hand_over, 1, 3)), (REQUEST,)),
            _Episode("any-faults", 3, chain(hit(*effects), repeat(steps.follow_up, 0, 2)), tuple(effects)),
        ]
        if self._stays_down:
            # No second broker may fail, so only the clients' connections are hit.
            rows = [
                _Episode(effect, 4, chain(hit(effect), repeat(self._again, 0, 2)), (effect,))
                for effect in (DISCONNECT, LAG)
            ]
        table = [episode for episode in rows if effects.keys() & set(episode.effects)]
        if self._of_instances:
            table.append(_Episode("lost-instance", 7, chain(self._hit_instance, sometimes(self._again, 1, 4))))
        if self._of_protocol:
            table.append(_Episode("wrong-answers", 10, repeat(self._answer, 1, 3)))
        if self._of_protocol and (causes := [effect for effect in (DISCONNECT, LAG, CRASH) if effect in effects]):
            table.append(_Episode("answers-to-retries", 5, chain(hit(*causes), repeat(self._answer, 1, 2))))
        if self._of_calls:
            table.append(_Episode("failing-dependency", 10, repeat(self._hit_calls, 1, 3)))
        return table

    def _group(self, timing: FaultTiming, partition: str) -> groups.Group:
        """Describe a partition's replicas as a target for the fault generators.

        Faults on them begin at the application's requests, and their lengths follow from its timeouts.
        """
        points = tuple(APPLICATION + name for name, _ in self._steps)
        group = replace(groups.replicas(timing, partition), requests=("elect-leader", "reassign-partition"))
        return replace(group, peers="clients", timeouts_us=self._timeouts_us, steps=points)

    def step(self) -> Trigger:
        """Return a random trigger among the application's requests, such as its 17th commit.

        Half of the triggers name a topic, so that rarely used topics are hit too.
        """
        rng, points = self._rng, self._profile.points
        point = APPLICATION + rng.weighted(self._steps)
        of_topics = [name for name in points if name.startswith(f"{point}:")]
        point = rng.choice(of_topics) if of_topics and rng.chance(1, 2) else point
        # The shares have a fixed range, so that a seed means much the same if the counts differ a little.
        count = 1 + points[point] * rng.below(900) // 1000
        return Trigger(point, count, delay_us=log_uniform(rng, 100, 300_000) if rng.chance(1, 4) else 0)

    # --- steps --------------------------------------------------------------------------------------------------------

    def _at_step(self, *effects: str) -> Generator:
        """Return a generator of one fault with these effects, for the broker that serves a request."""

        def generate(context: Context) -> list[Fault]:
            kinds = {effect: context.kinds[effect] for effect in effects if effect in context.kinds}
            if not kinds:
                return []
            [fault] = steps.timed_fault(replace(context, kinds=kinds, earlier=()))
            is_of_clients = fault.others is not None and (fault.kind in _BETWEEN_CLIENTS or self._rng.chance(1, 3))
            fault = replace(fault, name=context.next_name, others="clients" if is_of_clients else fault.others)
            target = _HERE if fault.target.get("role") in ("leader", "follower") else fault.target
            return [replace(fault, at_us=None, at_point=self.step(), target=target)]

        return generate

    def _again(self, context: Context) -> list[Fault]:
        """Repeat the last fault at one of the next steps, which is often the retry."""
        last = context.earlier[-1]
        assert last.at_point is not None
        point = last.at_point.point if self._rng.chance(2, 3) else self.step().point
        trigger = Trigger(point, log_uniform(self._rng, 1, 6), after=last.name)
        return [replace(last, name=context.next_name, at_point=trigger)]

    def _outage(self, context: Context) -> list[Fault]:
        """Take all brokers out, or all but one, for longer than a timeout. They return one by one."""
        rng = self._rng
        [first] = self._at_step(CRASH, SILENCE)(context)
        brokers = rng.shuffled(self._profile.brokers)
        if rng.chance(1, 3) and len(brokers) > 1:
            brokers = brokers[1:]
        mostly_longest = [max(self._timeouts_us)] * 4 + list(self._timeouts_us)
        length_us = rng.choice(mostly_longest)
        faults: list[Fault] = []
        for broker in brokers:
            fault = replace(first, target={"role": "node", "id": broker}, name=context.after(*faults).next_name)
            faults.append(replace(fault, duration_us=length_us + rng.below(_SESSION_US)))
        return faults

    def _offline(self, context: Context) -> list[Fault]:
        """Take the brokers down so that partitions have no leader, although a broker answers.

        The broker that went down first returns first. It serves metadata, but is in no ISR, so it cannot lead.
        """
        rng = self._rng
        [first] = self._at_step(CRASH, SILENCE)(context)
        early, *others = rng.shuffled(self._profile.brokers)
        faults = [replace(first, target={"role": "node", "id": early}, duration_us=_SESSION_US * 5 // 4)]
        soon = Trigger(FAULT_BEGAN, delay_us=_SESSION_US // 2, after=first.name)
        length_us = rng.choice(self._timeouts_us) + _SESSION_US + rng.below(_SESSION_US)
        for broker in others:
            fault = replace(first, target={"role": "node", "id": broker}, name=context.after(*faults).next_name)
            faults.append(replace(fault, at_point=soon, duration_us=length_us))
        return faults

    def _answer(self, context: Context) -> list[Fault]:
        """Generate a fault in the brokers' responses. It begins at a request, or with or after the last fault."""
        rng, trigger = self._rng, self.step()
        if context.earlier and rng.chance(2, 3):
            trigger = Trigger(rng.choice((FAULT_BEGAN, FAULT_ENDED)), after=context.earlier[-1].name)
        duration_us = log_uniform(rng, _SESSION_US // 8, rng.choice(self._timeouts_us) * 3 // 2)
        kind = rng.weighted(self._of_protocol)
        profile = self._profile
        generated = protocol_faults(
            rng,
            Fault(kind, duration_us, at_point=trigger),
            profile.apis,
            profile.partitions,
            follows_fault=trigger.after is not None,
            has_fetch_sessions=profile.has_fetch_sessions,
        )
        faults: list[Fault] = []
        for fault in generated:
            faults.append(replace(fault, name=context.after(*faults).next_name))
        return faults

    def _hit_calls(self, context: Context) -> list[Fault]:
        """Hit one of the next calls to a dependency, and perhaps all calls for a while."""
        rng, kind = self._rng, self._rng.choice(self._of_calls)
        fault = Fault(kind, log_uniform(rng, _SESSION_US // 2, self._longest_us), None, self.step(), _PEER)
        fault = replace(fault, dependency=rng.choice(self._called[kind]), call=rng.between(1, 6))
        delay_us = log_uniform(rng, _SESSION_US // 20, self._longest_us) if kind == SlowCalls.name else None
        return [replace(fault, name=context.next_name, times=1 if rng.chance(1, 2) else None, delay_us=delay_us)]

    def _hit_instance(self, context: Context) -> list[Fault]:
        """Kill or stop the instance that sends a request, or pause it for about one of its timeouts."""
        rng, kind = self._rng, self._rng.weighted(self._of_instances)
        is_brief = kind == "kill" and rng.chance(3, 4)
        duration_us = _QUICK_RESTART_US if is_brief else rng.choice(self._timeouts_us) * rng.between(80, 150) // 100
        return [Fault(kind, duration_us, None, self.step(), _PEER, name=context.next_name)]

    def _anchored(self, episode: Generator) -> Callable[[Context], list[Fault]]:
        """Wrap a generator so that its faults have allowed kinds and durations, and are triggered by requests."""

        def generate(context: Context) -> list[Fault]:
            faults = without_dangling(fault for fault in episode(context) if fault.kind in self._allowed)
            anchor, anchored = self.step(), list[Fault]()
            for fault in faults:
                trigger = fault.at_point
                # A fault that waits neither for another fault nor for the application gets a delay from the anchor.
                # That is the first fault's own trigger, or else a random step.
                if trigger is None or not (trigger.after or trigger.point.startswith(APPLICATION)):
                    trigger = replace(anchor, delay_us=max(0, fault.begin_us - context.at_us))
                elif not anchored:
                    anchor = trigger
                fault = replace(fault, at_us=None, at_point=replace(trigger, from_us=0))
                if fault.election:
                    fault = replace(fault, election="preferred")  # an unclean one may lose data
                anchored.append(replace(fault, duration_us=min(fault.duration_us, self._longest_us)))
            return anchored

        return generate
