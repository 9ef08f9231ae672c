"""Chooses where a run is branched, and with which further faults.

A branch is a copy of a run that goes on with further faults. A handover is a moment at which a role passes on, such as
a change of leader; fencing bugs show there. The trace lists the run's handovers. Each branch gets a kind of handover,
one handover of that kind, and a tactic, which `Aim` turns into faults.

A tactic of several steps seldom succeeds amid other faults. So a branch leaves out the run's later ones. Most tactics
that cause their own handovers begin early, while the cluster is still healthy.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.search.branching import focus
from fencepost.harness.search.branching.aim import START_US, UNAIMED, Aim
from fencepost.harness.search.branching.handovers import PROTOCOLS, Handover, HandoverKind, weight_of
from fencepost.harness.search.branching.plan import BranchPlan, earliest_us, later_faults
from fencepost.harness.search.branching.rarity import state_ids
from fencepost.harness.search.branching.tactics import Tactic
from fencepost.harness.search.branching.trace import RunTrace
from fencepost.harness.simulation.spec.features import VOTER_KINDS
from fencepost.harness.simulation.spec.spec import RunSpec, config_of
from fencepost.harness.simulation.spec.timing import phases
from fencepost.harness.simulation.workload.contention import Contention
from fencepost.harness.simulation.workload.generation import fault_timing_of, has_generated_cluster, suited_to_settings
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, stream_number
from fencepost.nemesis.generators.continuations import SLACK_US
from fencepost.nemesis.generators.generator import Context, length_us
from fencepost.nemesis.generators.selection import ALL, further_kinds, named_kinds, only_kinds, with_lasting_fault
from fencepost.nemesis.generators.swarm import by_effect
from fencepost.nemesis.schedule.reading import renamed

#: A branch goes on for at least this long after its faults.
_LEAST_SETTLE_US = 400_000
#: A branch with bursts begins this long before its faults. Most clients start an operation in that time.
_LEAD_US = 600_000
#: In one in this many branches, the last crash or isolation remains, so that the deadlines are decided.
_LASTING_ONE_IN = 6
#: One in this many branches aims at a missing pair of work and an arrival (see `pairs`).
_PAIR_ONE_IN = 3
#: How often faults are generated for a branch, until some are of the kinds that `--faults` allows.
_ATTEMPTS = 16
#: The handovers that a branch can cause if the run has none of that kind.
_PROVOKED = (
    HandoverKind.QUORUM_LEADER,
    HandoverKind.ZOOKEEPER_LEADER,
    HandoverKind.CONTROLLER,
    HandoverKind.PARTITION_LEADER,
    HandoverKind.GROUP_COORDINATOR,
    HandoverKind.TRANSACTION_COORDINATOR,
)


class Planner:
    """Plans the branches of one run.

    spec: the complete spec of the run.
    trace: the part of the run in which branches begin.
    common: the states that the campaign has often seen.
    """

    def __init__(self, spec: RunSpec, trace: RunTrace, rng: Stream, common: frozenset[int] = frozenset()) -> None:
        self._spec, self._trace, self._rng = spec, trace, rng
        self._schedule = spec.schedule
        config = self._config = config_of(spec)
        times = phases(spec.mode, spec.duration_us, config, spec.shape)
        timing = self._timing = fault_timing_of(spec, config, times).normalized()
        self._from_us = max(timing.begin_us, trace.from_us)
        #: Otherwise the trace is that of a branch.
        self._is_whole_run = trace.from_us < START_US
        # A migration has not begun at first.
        self._may_begin_early = self._is_whole_run and not timing.is_migration
        self._may_hit_warm_up = self._may_begin_early and ALL in spec.draw_from.split(",")
        #: The value of --faults for the branches. A quorum that is dynamic must survive changes of its voters too.
        is_widened = config.kafka.quorum_dynamic and spec.mode == "kraft" and spec.draw_from == ALL
        self._kinds = ",".join((ALL, *VOTER_KINDS)) if is_widened else spec.draw_from
        # Branches begin in the first six sevenths of the fault phase. Later faults would be ended too soon to matter.
        self._to_us = max(self._from_us, min((timing.begin_us + 6 * timing.end_us) // 7, trace.to_us))
        self._handovers = self._handovers_by_kind()
        self._aim = Aim(spec, trace, rng, self._from_us, self._to_us)
        #: The pairs that the campaign lacks, that this run has nearly reached, and at which no branch has aimed.
        self._missing = [
            pair
            for pair, miss in trace.misses.items()
            if self._from_us <= miss.began_us <= self._to_us and common.isdisjoint(state_ids([str(pair)]))
        ]

    def can_aim_at(self, kind: HandoverKind) -> bool:
        """Return whether the run has such a handover while branches may begin."""
        return bool(self._handovers.get(kind))

    def plans(self, number: int) -> list[BranchPlan]:
        """Return up to this many branches, in the order of their beginnings."""
        plans = [self._plan_for_pair() or self._plan() for _ in range(number)]
        return sorted(filter(None, plans), key=lambda plan: plan.begin_us)

    def next_plan(self, spec: RunSpec, at_us: int) -> BranchPlan | None:
        """Return further faults for a branch that has settled at this time, or None if the heal is near."""
        if at_us >= self._to_us:
            return None
        for _ in range(_ATTEMPTS):
            kind, tactic = self._kind_and_tactic()
            if tactic in UNAIMED:
                context = replace(self._context(kind, None), at_us=max(at_us + 1, self._from_us))
                if plan := self._plan_with(spec, kind, context, UNAIMED[tactic](context)):
                    return plan
        return None

    def _handovers_by_kind(self) -> dict[HandoverKind, list[Handover]]:
        """Return the handovers at which branches may begin. An empty list means that a branch must cause one itself."""
        by_kind: dict[HandoverKind, list[Handover]] = {}
        for handover in self._trace.handovers:
            if self._from_us <= handover.time_us <= self._to_us:
                by_kind.setdefault(handover.kind, []).append(handover)
            elif handover.kind in _PROVOKED:
                by_kind.setdefault(handover.kind, [])
        # A change of a partition's leader can always be caused. Offer it if there is nothing else, and in a whole run.
        if not by_kind or self._is_whole_run:
            by_kind.setdefault(HandoverKind.PARTITION_LEADER, [])
        if self._is_whole_run and any(kind in VOTER_KINDS for kind in named_kinds(self._kinds)):
            by_kind.setdefault(HandoverKind.VOTER_SET, [])
        return by_kind

    def _plan_for_pair(self) -> BranchPlan | None:
        """Sometimes plan a branch that prolongs a server's task until a message that it just missed arrives."""
        rng = self._rng
        if not self._missing or not rng.chance(1, _PAIR_ONE_IN):
            return None
        # Choose the work first, so that work with many arrivals does not crowd out the rest.
        work = rng.choice(list(dict.fromkeys(pair.work for pair in self._missing)))
        pair = rng.choice([pair for pair in self._missing if pair.work == work])
        self._missing.remove(pair)
        miss = self._trace.misses[pair]
        context = self._context(HandoverKind.PARTITION_LEADER, None)
        plan = self._plan_with(self._spec, HandoverKind.OPEN_WORK, context, self._aim.holding_open(context, work, miss))
        if plan is None:
            return None
        later = later_faults(self._schedule, self._trace.fired_us, miss.arrived_us)
        return replace(plan, operations={}, left_out=later if self._is_whole_run else frozenset())

    def _plan(self) -> BranchPlan | None:
        for _ in range(_ATTEMPTS):
            kind, tactic = self._kind_and_tactic()
            is_early = tactic in UNAIMED and self._may_begin_early and self._rng.chance(3, 4)
            handover = self._rng.choice(self._handovers[kind]) if self._handovers[kind] and not is_early else None
            context = self._context(kind, None if handover is None else handover.key)
            if tactic == Tactic.FIRST_ELECTION and not self._may_hit_warm_up:
                continue
            faults = UNAIMED[tactic](context) if is_early else self._aim.faults(tactic, context, handover)
            if self._may_hit_warm_up and self._rng.chance(1, _LASTING_ONE_IN):
                faults = with_lasting_fault(faults, self._from_us)
            if plan := self._plan_with(self._spec, kind, context, faults):
                plan = self._undisturbed(plan, context, handover) if self._is_whole_run else plan
                return self._with_bursts(plan, context, handover)
        return None

    def _kind_and_tactic(self) -> tuple[HandoverKind, Tactic]:
        """Choose the kind of handover first, so that the frequent kinds do not crowd out the others."""
        kind = self._rng.weighted([(kind, weight_of(kind, self._timing)) for kind in self._handovers])
        return kind, self._rng.weighted(list(PROTOCOLS[kind].tactics.items()))

    def _plan_with(
        self, spec: RunSpec, kind: HandoverKind, context: Context, faults: Sequence[Fault]
    ) -> BranchPlan | None:
        """Return the plan that adds to the spec those of the faults that `--faults` allows. None if it allows none."""
        faults = only_kinds(faults, further_kinds(context.timing, self._kinds))
        if not faults:
            return None
        # No other fault of the run has these names and random streams.
        first = max((stream_number(fault, position) + 1 for position, fault in enumerate(spec.schedule)), default=0)
        own = [replace(fault, draws=position) for position, fault in enumerate(renamed(faults, f"b{first}"), first)]
        return BranchPlan(
            kind,
            own,
            settle_us=max(context.timeout_us // 2, _LEAST_SETTLE_US),
            operations=self._focus(spec, context, own),
            notice_us=0 if context.group.is_quorum else context.timeout_us,
        )

    def _undisturbed(self, plan: BranchPlan, context: Context, handover: Handover | None) -> BranchPlan:
        """Return the plan without the run's original faults that fire after the plan begins.

        If the plan aims at a handover that comes soon, the faults before that handover stay, because they may cause it.
        """
        aim_us = plan.begin_us + SLACK_US
        if handover is not None and aim_us < handover.time_us < aim_us + 2 * context.timeout_us:
            aim_us = handover.time_us
        return replace(plan, left_out=later_faults(self._schedule, self._trace.fired_us, aim_us))

    def _with_bursts(self, plan: BranchPlan, context: Context, handover: Handover | None) -> BranchPlan:
        """In half of the branches, let several clients act on one topic or group at the moment of the faults."""
        rng, spec, group = self._rng, self._spec, context.group
        if not has_generated_cluster(spec) or rng.chance(1, 2):
            return plan
        contention = Contention(rng, spec.shape, self._config, context.timing)
        is_metadata = "create-topic" in group.requests and rng.chance(2, 3)
        contested = contention.in_metadata() if is_metadata else contention.in_partition(group.partition)
        moments_us = contention.moments_us(plan.faults, rng.between(2, 5)) + ([handover.time_us] if handover else [])
        lead_us = max(0, min(_LEAD_US, plan.begin_us - max(self._trace.from_us, START_US)))
        bursts = focus.after_next_operation(spec, plan.begin_us - lead_us, contention.bursts(contested, moments_us))
        return replace(plan, bursts=suited_to_settings(bursts, spec, self._config), lead_us=lead_us)

    def _focus(self, spec: RunSpec, context: Context, faults: Sequence[Fault]) -> focus.Replacements:
        """Return operations that keep the attacked nodes busy. Some branches get none, as a write can hide damage."""
        rng, group = self._rng, context.group
        if rng.chance(1, 3):
            return {}
        begin_us = earliest_us(faults)
        end_us = begin_us + length_us(replace(context, at_us=begin_us), faults) + rng.below(context.timeout_us)
        during_us = range(begin_us, min(end_us, self._to_us))
        # A controller looks after partitions too.
        if "create-topic" in group.requests and (group.is_quorum or rng.chance(2, 3)):
            return focus.on_metadata(spec, rng, during_us)
        return focus.on_partition(spec, rng, during_us, group.partition)

    def _context(self, kind: HandoverKind, key: str | None) -> Context:
        """Return the generators' input for this kind of handover: at the partition `key`, or else at a random one."""
        timing = PROTOCOLS[kind].timing(self._timing)
        partition = key if key is not None and key in timing.partitions else self._rng.choice(timing.partitions)
        # A coordinator's protocol takes the first partition of its internal topic, so put the chosen one in front.
        group_of = self._rng.choice(PROTOCOLS[kind].groups)
        group = group_of(replace(timing, partitions=(partition, *timing.partitions)), partition)
        return Context(self._rng, timing, group, by_effect(further_kinds(timing, self._kinds)), self._from_us)
