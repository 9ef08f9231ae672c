"""Turns a tactic, such as "delay a request until it is stale", into faults at a time or a message of one run.

The trace lists the run's moments: the messages and observations for which a fault can wait. A copy of the run reaches
them again, up to its first further fault.

The faults themselves come from generators such as `churn` and `outdating`. Their `Context` has the start time
(`at_us`), the allowed kinds of fault, and the protocol to attack (`group`): its nodes, its types of message, and the
nodes that it depends on (`upstream`). `context.timeout_us` is the protocol's timeout.
"""

from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.search.branching.handovers import Handover, HandoverKind
from fencepost.harness.search.branching.pairs import NearMiss
from fencepost.harness.search.branching.tactics import Tactic
from fencepost.harness.search.branching.trace import RunTrace
from fencepost.harness.search.branching.work import Awaited, Work
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import SENT
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.bursts import (
    absence,
    attrition,
    backlog,
    bare_majority,
    churn,
    first_election,
    succession,
)
from fencepost.nemesis.generators.continuations import (
    HandoverContext,
    Moment,
    continuation,
    interruption,
    late_commit,
    outdating,
    overtaking,
    provocation,
    repetition,
)
from fencepost.nemesis.generators.generator import Context, Generator, mix
from fencepost.nemesis.generators.registry import AT_COORDINATORS
from fencepost.nemesis.generators.returns import comeback, oversleeping, relapse
from fencepost.nemesis.generators.steps.choices import hold_at

#: A handover takes at least this long before and after its event: the time of a few messages and fsyncs.
_LEAST_US = 30_000
#: The earliest beginning of a branch. No election has ended by then.
START_US = 1000
#: A claim of a role takes about this many requests in a row: some reads, and the write.
_NEAREST_STEPS = 3
#: The tactics that need to know nothing about the run.
UNAIMED: dict[Tactic, Generator] = {
    Tactic.CHURN: churn,
    Tactic.BACKLOG: backlog,
    Tactic.SUCCESSION: succession,
    Tactic.ATTRITION: attrition,
    Tactic.ABSENCE: absence,
    Tactic.RELAPSE: relapse,
    Tactic.OVERSLEEP: oversleeping,
    Tactic.COMEBACK: comeback,
    Tactic.BARE_MAJORITY: bare_majority,
    Tactic.STEP: mix(*((entry.generate, entry.weight) for entry in AT_COORDINATORS)),
}
#: Sent messages, by their type and the roles of their sender and receiver.
_Messages = dict[tuple[str, tuple[str, str]], list[Moment]]


class Aim:
    """Chooses the moments of one run at which the faults of a branch begin.

    spec: the complete spec of the run.
    from_us, to_us: the part of its trace in which faults begin.
    """

    def __init__(self, spec: RunSpec, trace: RunTrace, rng: Stream, from_us: int, to_us: int) -> None:
        self._spec, self._trace, self._rng = spec, trace, rng
        self._from_us, self._to_us = from_us, to_us
        self._messages = _by_type_and_roles(spec, trace.between(from_us, to_us))

    def faults(self, tactic: Tactic, context: Context, handover: Handover | None) -> list[Fault]:
        """Return the faults of a tactic; none if the run has no moment for it."""
        match tactic:
            case Tactic.HIT:
                return provocation(self._near(context, None)) if handover is None else self._inside(context, handover)
            case Tactic.OUTDATE:
                return self._outdating(context, self._messages_for(handover))
            case Tactic.REPEAT:
                return self._repeating(context)
            case Tactic.LATE_COMMIT:
                return self._delaying_commit(context)
            case Tactic.FIRST_ELECTION:
                return first_election(replace(context, at_us=START_US))
            case Tactic.INTERRUPT:
                return self._interrupting(context, self._messages_for(handover))
            case Tactic.OVERTAKE:
                return [] if handover is None else self._overtaking(context, handover)
            case Tactic.BACKLOG if handover is not None and handover.kind == HandoverKind.MIGRATION_TAKEOVER:
                # Until the copy is committed, the active controller is still a broker.
                driver = {"role": "node", "id": handover.nodes[0]}
                context = replace(context, group=replace(context.group, leader=driver))
        return UNAIMED[tactic](self._near(context, handover))

    def holding_open(self, context: Context, work: Work, miss: NearMiss) -> list[Fault]:
        """Return faults that prolong a server's task, so that a message or timer arrives during it and not after it.

        If the task waits for the disk, the disk stalls. Otherwise the messages that the server sent at the task's start
        are held back. If it sent none, all its traffic to the nodes that it waits for is held back.
        """
        node = {"role": "node", "id": miss.node}
        duration_us = miss.arrived_us - miss.began_us + log_uniform(self._rng, _LEAST_US // 8, _LEAST_US * 4)
        if work.awaits is Awaited.DISK:
            return [Fault("stalled-disk", duration_us, miss.began_us, target=node)]
        others = work.awaits.name.lower()
        faults: list[Fault] = []
        for (_, (_, receivers)), moments in self._messages.items():
            for time_us, point, sender, receiver in moments:
                if (time_us, sender, receivers) == (miss.began_us, miss.node, others) and receiver is not None:
                    trigger = Trigger(point, from_us=time_us, on=node, peers=(receiver,))
                    faults.append(hold_at(context.after(*faults), trigger, duration_us))
        return faults or [Fault("hold", duration_us, miss.began_us, target=node, others=others, direction="out")]

    def _near(self, context: Context, handover: Handover | None) -> Context:
        """Return the generators' input for faults at or shortly before a failover; at any time if there is none."""
        if handover is None:
            return replace(context, at_us=self._rng.between(self._from_us, self._to_us))
        lead_us = self._rng.choice((0, self._rng.below(context.timeout_us)))
        return replace(context, at_us=max(self._from_us, handover.time_us - lead_us))

    def _messages_for(self, handover: Handover | None) -> _Messages:
        """Return the messages that were sent around a failover, or all of the run if there is none."""
        if handover is None or self._rng.chance(1, 2):
            return self._messages
        radius_us = log_uniform(self._rng, _LEAST_US // 8, _LEAST_US)
        moments = self._trace.between(max(self._from_us, handover.time_us - radius_us), handover.time_us + radius_us)
        return _by_type_and_roles(self._spec, moments)

    def _inside(self, context: Context, handover: Handover) -> list[Fault]:
        """Return faults that begin while a role, such as a partition's leadership, passes to another node."""
        # The predecessor sent its last messages about one timeout earlier.
        lead_us = context.timeout_us * 3 // 2 if self._rng.chance(1, 4) else _LEAST_US
        from_us = max(self._from_us, handover.time_us - lead_us)
        moments = self._trace.between(from_us, handover.time_us + log_uniform(self._rng, _LEAST_US, context.timeout_us))
        if not moments:
            return []
        around = HandoverContext(handover.time_us, handover.nodes or (moments[0].node,), moments)
        return continuation(replace(context, at_us=from_us), around)

    def _outdating(self, context: Context, messages: _Messages) -> list[Fault]:
        """Return faults that delay a message until its epoch is stale.

        Requests with more epochs are preferred, because they meet more fencing checks.
        """
        group, weighted = context.group, []
        for (message, roles), moments in messages.items():
            if message in group.messages or roles == (group.peers, group.upstream):
                weight = (1 + self._trace.epoch_fields[message]) ** 2
                weighted.append((moments, weight if "Response" in message else weight * 3))
        return outdating(context, self._rng.weighted(weighted)) if weighted else []

    def _repeating(self, context: Context) -> list[Fault]:
        """Return faults that are triggered by a leader's command to another node, to have it repeated."""
        commands = [
            to_others
            for (message, _), moments in self._messages.items()
            if message in context.group.commands
            and (to_others := [moment for moment in moments if moment.peer != moment.node])
        ]
        return repetition(context, self._rng.choice(commands)) if commands else []

    def _delaying_commit(self, context: Context) -> list[Fault]:
        """Return faults that delay an offset commit of a consumer that stays in its group.

        Commits shortly before the workload restarts their consumer are not used, because it rejoins as another member.
        """
        clients, stay_us = self._spec.shape.client_ids(), context.timing.client_session_us + context.timeout_us
        restarts = [
            (clients[operation.client], operation.at_us)
            for operation in self._spec.operations
            if operation.restart is not None
        ]
        commits = [
            commit
            for commit in self._messages.get(("OffsetCommitRequest", ("clients", "brokers")), ())
            if not any(node == commit.node and 0 <= at_us - commit.time_us < stay_us for node, at_us in restarts)
        ]
        return late_commit(context, commits) if commits else []

    def _overtaking(self, context: Context, handover: Handover) -> list[Fault]:
        """Return faults at a new controller's request to ZooKeeper, preferably right after its election."""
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
        position = bisect_left(list(steps), handover.time_us)
        if self._rng.chance(2, 3):
            requests = requests[max(0, position - _NEAREST_STEPS) : position + 1]
        return overtaking(context, requests) if requests else []

    def _interrupting(self, context: Context, messages: _Messages) -> list[Fault]:
        """Return faults that break off a request of the attacked protocol.

        Requests between the protocol's nodes and the nodes that they depend on are preferred, such as those between
        brokers and controllers.
        """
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
