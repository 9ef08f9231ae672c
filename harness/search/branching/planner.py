"""Chooses where a run is branched, and with which further faults.

A branch is a copy of a run that goes on with further faults. A handover is a moment at which a role passes on, such as
a change of leader; fencing bugs show there. The trace lists the run's handovers, and its moments: the messages and
observations for which a fault can wait. Each branch gets a kind of handover, one handover of that kind, and a tactic.

A tactic of several steps seldom succeeds amid other faults. So a branch leaves out the run's later ones. Most tactics
that cause their own handovers begin early, while the cluster is still healthy.

The faults themselves come from generators such as `churn` and `outdating`. Their `Context` has the start time
(`at_us`), the allowed kinds of fault, and the protocol to attack (`group`): its nodes, its types of message, and the
nodes that it depends on (`upstream`). `context.timeout_us` is the protocol's timeout.
"""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.search.branching import focus
from fencepost.harness.search.branching.handovers import PROTOCOLS, Handover, HandoverKind, weight_of
from fencepost.harness.search.branching.plan import Plan, earliest_us, later_faults
from fencepost.harness.search.branching.tactics import Tactic
from fencepost.harness.search.branching.trace import Trace
from fencepost.harness.simulation.generation import fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.timing import phases
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.bursts import absence, attrition, backlog, churn, succession
from fencepost.nemesis.generators.continuations import (
    SLACK_US,
    Moment,
    Scene,
    continuation,
    interruption,
    outdating,
    overtaking,
    provocation,
    repetition,
)
from fencepost.nemesis.generators.generator import Context, Generator, length_us, mix
from fencepost.nemesis.generators.registry import AT_COORDINATORS
from fencepost.nemesis.generators.returns import comeback, oversleeping, relapse
from fencepost.nemesis.generators.selection import further_kinds, only_kinds
from fencepost.nemesis.generators.swarm import by_effect
from fencepost.nemesis.schedule.reading import fault_from_data, renamed

#: A handover takes at least this long before and after its event: the time of a few messages and fsyncs.
_LEAST_US = 30_000
#: A branch goes on for at least this long after its faults.
_LEAST_SETTLE_US = 400_000
#: How often faults are generated for a branch, until some are of the kinds that `--faults` allows.
_ATTEMPTS = 16
#: A claim of a role takes about this many requests in a row: some reads, and the write.
_NEAREST_STEPS = 3
#: The handovers that a branch can cause if the run has none of that kind.
_PROVOKED = (
    HandoverKind.QUORUM_LEADER,
    HandoverKind.ZOOKEEPER_LEADER,
    HandoverKind.CONTROLLER,
    HandoverKind.PARTITION_LEADER,
    HandoverKind.GROUP_COORDINATOR,
    HandoverKind.TRANSACTION_COORDINATOR,
)
#: The tactics that need to know nothing about the run.
_UNAIMED: dict[Tactic, Generator] = {
    Tactic.CHURN: churn,
    Tactic.BACKLOG: backlog,
    Tactic.SUCCESSION: succession,
    Tactic.ATTRITION: attrition,
    Tactic.ABSENCE: absence,
    Tactic.RELAPSE: relapse,
    Tactic.OVERSLEEP: oversleeping,
    Tactic.COMEBACK: comeback,
    Tactic.STEP: mix(*((entry.generate, entry.weight) for entry in AT_COORDINATORS)),
}
#: Sent messages, by their type and the roles of their sender and receiver.
_Messages = dict[tuple[str, tuple[str, str]], list[Moment]]


class Planner:
    """Plans the branches of one run.

    spec: the complete spec of the run.
    trace: the part of the run in which branches begin.
    """

    def __init__(self, spec: RunSpec, trace: Trace, rng: Stream) -> None:
        self._spec, self._trace, self._rng = spec, trace, rng
        self._schedule = [fault_from_data(fault, "the run") for fault in spec.faults or ()]
        config = config_of(spec)
        times = phases(spec.mode, spec.duration_us, config, spec.shape)
        timing = self._timing = fault_timing_of(spec, config, times).normalized()
        self._from_us = max(timing.begin_us, trace.from_us)
        #: Otherwise the trace is that of a branch.
        self._is_whole_run = trace.from_us < timing.begin_us
        # A migration has not begun at first.
        self._may_begin_early = self._is_whole_run and not timing.is_migration
        # Branches begin in the first six sevenths of the fault phase. Later faults would be ended too soon to matter.
        self._to_us = max(self._from_us, min((timing.begin_us + 6 * timing.end_us) // 7, trace.to_us))
        #: The handovers in that time. An empty list means that a branch must cause one of this kind itself.
        self._handovers: dict[HandoverKind, list[Handover]] = {}
        for handover in trace.handovers:
            if self._from_us <= handover.time_us <= self._to_us:
                self._handovers.setdefault(handover.kind, []).append(handover)
            elif handover.kind in _PROVOKED:
                self._handovers.setdefault(handover.kind, [])
        # A change of a partition's leader can always be caused. Offer it if there is nothing else, and in a whole run.
        if not self._handovers or self._is_whole_run:
            self._handovers.setdefault(HandoverKind.PARTITION_LEADER, [])
        self._messages = _by_type_and_roles(spec, trace.between(self._from_us, self._to_us))

    def can_aim_at(self, kind: HandoverKind) -> bool:
        """Return whether the run has such a handover while branches may begin."""
        return bool(self._handovers.get(kind))

    def plans(self, number: int) -> list[Plan]:
        """Return up to this many branches, in the order of their beginnings."""
        plans = [self._plan() for _ in range(number)]
        return sorted(filter(None, plans), key=lambda plan: plan.begin_us)

    def next_plan(self, spec: RunSpec, at_us: int) -> Plan | None:
        """Return further faults for a branch that has settled at this time, or None if the heal is near."""
        if at_us >= self._to_us:
            return None
        for _ in range(_ATTEMPTS):
            kind, tactic = self._kind_and_tactic()
            if tactic in _UNAIMED:
                context = replace(self._context(kind, None), at_us=at_us + 1)
                if plan := self._plan_with(spec, kind, context, _UNAIMED[tactic](context)):
                    return plan
        return None

    def _plan(self) -> Plan | None:
        for _ in range(_ATTEMPTS):
            kind, tactic = self._kind_and_tactic()
            is_early = tactic in _UNAIMED and self._may_begin_early and self._rng.chance(3, 4)
            handover = self._rng.choice(self._handovers[kind]) if self._handovers[kind] and not is_early else None
            context = self._context(kind, None if handover is None else handover.key)
            faults = _UNAIMED[tactic](context) if is_early else self._faults(tactic, context, handover)
            if plan := self._plan_with(self._spec, kind, context, faults):
                return self._undisturbed(plan, context, handover) if self._is_whole_run else plan
        return None

    def _kind_and_tactic(self) -> tuple[HandoverKind, Tactic]:
        """Choose the kind of handover first, so that the frequent kinds do not crowd out the others."""
        kind = self._rng.weighted([(kind, weight_of(kind, self._timing)) for kind in self._handovers])
        return kind, self._rng.weighted(list(PROTOCOLS[kind].tactics.items()))

    def _plan_with(self, spec: RunSpec, kind: HandoverKind, context: Context, faults: Sequence[Fault]) -> Plan | None:
        """Return the plan that adds to the spec those of the faults that `--faults` allows. None if it allows none."""
        faults = only_kinds(faults, further_kinds(context.timing, spec.draw_from))
        if not faults:
            return None
        # No other fault of the run has these names and random streams.
        first = max((fault.get("draws", place) + 1 for place, fault in enumerate(spec.faults or ())), default=0)
        own = [replace(one, draws=place) for place, one in enumerate(renamed(faults, f"b{first}"), first)]
        return Plan(
            kind,
            own,
            settle_us=max(context.timeout_us // 2, _LEAST_SETTLE_US),
            operations=self._focus(context, own),
            notice_us=0 if context.group.is_quorum else context.timeout_us,
        )

    def _undisturbed(self, plan: Plan, context: Context, handover: Handover | None) -> Plan:
        """Leave out the run's faults after the plan's first, except for those that lead up to a handover nearby."""
        aim_us = plan.begin_us + SLACK_US
        if handover is not None and aim_us < handover.time_us < aim_us + 2 * context.timeout_us:
            aim_us = handover.time_us
        return replace(plan, left_out=later_faults(self._schedule, self._trace.fired_us, aim_us))

    def _focus(self, context: Context, faults: Sequence[Fault]) -> focus.Replacements:
        """Return operations that give the attacked group work. Some branches have none, because a write can repair."""
        rng, group = self._rng, context.group
        if rng.chance(1, 3):
            return {}
        begin_us = earliest_us(faults)
        end_us = begin_us + length_us(replace(context, at_us=begin_us), faults) + rng.below(context.timeout_us)
        during_us = range(begin_us, min(end_us, self._to_us))
        # A controller looks after partitions too.
        if "create-topic" in group.requests and (group.is_quorum or rng.chance(2, 3)):
            return focus.on_metadata(self._spec, rng, during_us)
        return focus.on_partition(self._spec, rng, during_us, group.partition)

    def _faults(self, tactic: Tactic, context: Context, handover: Handover | None) -> list[Fault]:
        match tactic:
            case Tactic.HIT:
                return provocation(self._near(context, None)) if handover is None else self._inside(context, handover)
            case Tactic.OUTDATE:
                return self._outdating(context, self._messages_for(handover))
            case Tactic.REPEAT:
                return self._repeating(context)
            case Tactic.INTERRUPT:
                return self._interrupting(context, self._messages_for(handover))
            case Tactic.OVERTAKE:
                return [] if handover is None else self._overtaking(context, handover)
            case Tactic.BACKLOG if handover is not None and handover.kind == HandoverKind.MIGRATION_TAKEOVER:
                # Until the copy is committed, the active controller is still a broker.
                driver = {"role": "node", "id": handover.nodes[0]}
                context = replace(context, group=replace(context.group, leader=driver))
        return _UNAIMED[tactic](self._near(context, handover))

    def _near(self, context: Context, handover: Handover | None) -> Context:
        """Return the context for faults that begin at the handover or a little earlier, or else at any time."""
        if handover is None:
            return replace(context, at_us=self._rng.between(self._from_us, self._to_us))
        lead_us = self._rng.choice((0, self._rng.below(context.timeout_us)))
        return replace(context, at_us=max(self._from_us, handover.time_us - lead_us))

    def _messages_for(self, handover: Handover | None) -> _Messages:
        """Return the messages of the handover itself, or those of the whole run."""
        if handover is None or self._rng.chance(1, 2):
            return self._messages
        radius_us = log_uniform(self._rng, _LEAST_US // 8, _LEAST_US)
        moments = self._trace.between(max(self._from_us, handover.time_us - radius_us), handover.time_us + radius_us)
        return _by_type_and_roles(self._spec, moments)

    def _context(self, kind: HandoverKind, key: str | None) -> Context:
        """Return the generators' input for this kind of handover: at the partition `key`, or else at a random one."""
        timing = PROTOCOLS[kind].timing(self._timing)
        partition = key if key is not None and key in timing.partitions else self._rng.choice(timing.partitions)
        # A coordinator's protocol takes the first partition of its internal topic, so put the chosen one in front.
        group_of = self._rng.choice(PROTOCOLS[kind].groups)
        group = group_of(replace(timing, partitions=(partition, *timing.partitions)), partition)
        return Context(self._rng, timing, group, by_effect(further_kinds(timing, self._spec.draw_from)), self._from_us)

    def _inside(self, context: Context, handover: Handover) -> list[Fault]:
        """Return faults that begin in the time around a handover."""
        # The predecessor sent its last messages about one timeout earlier.
        lead_us = context.timeout_us * 3 // 2 if self._rng.chance(1, 4) else _LEAST_US
        from_us = max(self._from_us, handover.time_us - lead_us)
        moments = self._trace.between(from_us, handover.time_us + log_uniform(self._rng, _LEAST_US, context.timeout_us))
        if not moments:
            return []
        scene = Scene(handover.time_us, handover.nodes or (moments[0].node,), moments)
        return continuation(replace(context, at_us=from_us), scene)

    def _outdating(self, context: Context, messages: _Messages) -> list[Fault]:
        """Return faults that outdate a message. Requests with more epochs are preferred: they meet more checks."""
        group, weighted = context.group, []
        for (message, roles), moments in messages.items():
            if message in group.messages or roles == (group.peers, group.upstream):
                weight = (1 + self._trace.epoch_fields[message]) ** 2
                weighted.append((moments, weight if "Response" in message else weight * 3))
        return outdating(context, self._rng.weighted(weighted)) if weighted else []

    def _repeating(self, context: Context) -> list[Fault]:
        """Return faults at one of the leader's commands to another node."""
        commands = [
            to_others
            for (message, _), moments in self._messages.items()
            if message in context.group.commands and (to_others := [one for one in moments if one.peer != one.node])
        ]
        return repetition(context, self._rng.choice(commands)) if commands else []

    def _overtaking(self, context: Context, handover: Handover) -> list[Fault]:
        """Return faults at one of the successor's requests to ZooKeeper. Those next to the handover are preferred."""
        zookeepers, radius_us = self._spec.shape.zookeeper_ids(), context.timeout_us // 8
        # Requests that are sent together are one step.
        steps = {
            moment.time_us: moment
            for moment in self._trace.between(
                max(self._from_us, handover.time_us - radius_us), handover.time_us + radius_us
            )
            if moment.node in handover.nodes[:1] and moment.peer in zookeepers
        }
        requests = list(steps.values())
        place = bisect_left(list(steps), handover.time_us)
        if self._rng.chance(2, 3):
            requests = requests[max(0, place - _NEAREST_STEPS) : place + 1]
        return overtaking(context, requests) if requests else []

    def _interrupting(self, context: Context, messages: _Messages) -> list[Fault]:
        """Return faults that break an exchange, preferably one between the group and the nodes that it depends on."""
        group, weighted = context.group, []
        for (message, roles), moments in messages.items():
            if message in group.messages:
                # Example: the members are brokers, and the message goes between "brokers" and "controllers".
                is_upstream = {*roles} == {f"{group.member['role']}s", group.upstream}
                weighted.append(((moments, roles), 12 if is_upstream else 1))
        return interruption(context, *self._rng.weighted(weighted)) if weighted else []


def _by_type_and_roles(spec: RunSpec, moments: Sequence[Moment]) -> _Messages:
    """Group the messages by their type and the roles of both ends, so that a busy sender does not hide a quiet one."""
    shape = spec.shape
    roles = {
        **dict.fromkeys(shape.client_ids(), "clients"),
        **dict.fromkeys(shape.zookeeper_ids(), "zookeepers"),
        **dict.fromkeys(shape.broker_ids(), "brokers"),
    }
    messages: _Messages = {}
    for moment in moments:
        if moment.peer is not None:
            # The shape does not have the controllers that are added later.
            ends = roles.get(moment.node, "controllers"), roles.get(moment.peer, "controllers")
            messages.setdefault((moment.point.removeprefix(SENT), ends), []).append(moment)
    return messages
