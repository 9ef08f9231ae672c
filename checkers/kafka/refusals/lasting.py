"""Finds the operations that keep failing at the end of a run, of every kind that `recovery.services` has no rule for.

*NoLastingFailure.* Example: after a coordinator's failover no join completes, and each poll of the group times out.

*NoLastingFailure.* Only the late operations count (see EventuallyWriteAcked), and of those only the ones since the last
success: that of the same client, or of any. An operation keeps failing if it has failed twice, and for longer than a
group and its clients get to recover. For timeouts, that is the time which they have waited. A disconnection
within 200 ms is no timeout.

*NoLastingFailure.* These failures do not count:

- an error that states a fact, or an exception of NoFalseRefusal that may last;
- the timeout of a member whose group waits for another member, within the rebalance timeout;
- the timeout of a member that waits for a JoinGroup which the faults have lost, or for a transaction's offsets. The
  first does not apply while the coordinator refuses the group's joins, and the members retry them.

*NoLastingFailure.* It is a loss by design if the operation needs a node that stays down.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.groups.converged_group import GroupDeadlines
from fencepost.checkers.kafka.recovery.remaining_faults import why_stuck
from fencepost.checkers.kafka.recovery.services import has_own_rule
from fencepost.checkers.kafka.refusals.exceptions import FACT_OF, RETRIED_JOINS, SILENCE, is_excepted, is_timeout
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.checkers.policy.causes import NODE_MISSING, Cause
from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC
from fencepost.histories.header import Header

LASTING = timed_rule("NoLastingFailure", "After the faults, no kind of operation keeps failing.", layer=Layer.CLIENTS)


class Subject(NamedTuple):
    """A kind of operation on one group, partition or other key."""

    f: str
    key: str


class LastingFailures:
    """Keeps the late failures since the last success of each subject."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state = header, state
        self._deadlines = GroupDeadlines.of(header)
        #: By subject, then by client; those of all clients are under None.
        self._failures: dict[Subject, dict[int | None, list[FailedRequest]]] = defaultdict(dict)

    def take_success(self, invocation: ev.KafkaOperation) -> None:
        for failures in self._failures_of(invocation):
            failures.clear()

    def take_failure(self, request: FailedRequest) -> None:
        lists = self._failures_of(request.invocation)
        # With a node that stays down, `cause` decides. Otherwise other rules report a node that is not healthy.
        if lists and (request.has_healthy_nodes or self._state.faults.failed) and not self._is_explained(request):
            for failures in lists:
                failures.append(request)

    def _failures_of(self, invocation: ev.KafkaOperation) -> list[list[FailedRequest]]:
        late_us = self._state.faults.late_us
        if late_us is None or invocation.time_us < late_us or has_own_rule(invocation):
            return []
        by_client = self._failures[Subject(invocation.f, _key_of(invocation) or "")]
        return [by_client.setdefault(one, []) for one in (None, invocation.process % max(1, len(self._header.clients)))]

    def subjects(self) -> Iterator[tuple[Subject, list[FailedRequest]]]:
        """Yield each subject that was tried late, with its failures if it keeps failing."""
        for subject, by_client in self._failures.items():
            yield subject, next(filter(self._is_lasting, by_client.values()), [])

    def _is_lasting(self, failures: list[FailedRequest]) -> bool:
        waited_us = sum(one.completion.time_us - one.invocation.time_us for one in failures)
        refusals_us = [one.completion.time_us for one in failures if not is_timeout(one)] or [0]
        return len(failures) > 1 and max(waited_us, refusals_us[-1] - refusals_us[0]) > self._deadlines.reaction_us

    # --- causes -------------------------------------------------------------------------------------------------------

    def _is_explained(self, request: FailedRequest) -> bool:
        if request.error in FACT_OF or is_excepted(request, for_good=True):
            return True
        group, is_member = request.group, isinstance(request.invocation, ev.Unsubscribe | ev.Poll | ev.Txn)
        if group is None or not is_member or request.error not in SILENCE:
            return False
        return self._waits_for_member(group, request) or self._waits_for_offsets(group)

    def _waits_for_member(self, group: str, poll: FailedRequest) -> bool:
        """Whether a rebalance of a classic group still lacks a member's request, and may wait for it."""
        failure = poll.completion
        timeline, metadata, now = self._state.timeline, self._state.metadata, failure.index
        load = timeline.last(now, ev.CoordinatorLoaded, key=metadata.home(OFFSETS_TOPIC, group))
        held = self._state.exchanges.waiting(ev.GroupRequest, load and load.node, group)
        held = [request for request in held if request.api in ("join", "sync")]
        joining = self._joining(group, poll.nodes[0])
        may_be_lost = len(joining) > len(held) and any(self._may_be_lost(one, failure) for one in joining)
        if may_be_lost and not self._refuses_joins(group, poll.invocation):
            return True
        generation = timeline.last(now, ev.GroupGeneration, key=group)
        if not held or generation is None:
            return False
        since = max(generation.index, load.index if load else 0)
        gone = (one.member for one in timeline.later(since, ev.GroupMemberRemoved, key=group))
        absent = generation.members.keys() - {*gone, *(request.member for request in held)}
        timeouts_us = (one.rebalance_timeout_us or 0 for one in timeline.all(ev.GroupRequest, key=group))
        return bool(absent) and failure.time_us - held[0].time_us <= max(timeouts_us) + self._deadlines.reaction_us

    def _joining(self, group: str, client: int) -> list[Event]:
        """Return the event with which each classic member has begun to join.

        Some members record no states. Such a one joins with its first operation, with a JoinGroup, and when its
        heartbeats cease. They also cease when it leaves, so only that of the waiting client counts.
        """
        timeline, clients = self._state.timeline, self._header.clients
        states = {one.consumer: one for one in timeline.all(ev.ConsumerState, key=group)}.values()
        joining: list[Event] = [one for one in states if one.state == "joining" and one.protocol == "classic"]
        if not clients or any(one.node == client for one in states):
            return joining
        if (last := timeline.last(NOW, ev.GroupHeartbeats, node=client, key=group)) is not None:
            began = timeline.open_join(group, last.member) if last.sending else last
            return joining if began is None else [*joining, began]
        own = (one for one in timeline.all(ev.Subscribe, ev.Poll) if clients[one.process % len(clients)] == client)
        return [*joining, *islice((one for one in own if _key_of(one) == group), 1)]

    def _may_be_lost(self, join: Event, failure: ev.KafkaOperation) -> bool:
        """Whether a join began before the servers had recovered, and its client's timeout has not passed."""
        late_us = self._state.faults.late_us or 0
        return join.time_us < late_us and failure.time_us - late_us <= self._deadlines.join_us

    def _refuses_joins(self, group: str, since: ev.KafkaOperation) -> bool:
        """Whether the group's latest join has arrived during an operation, and its member was told to try again."""
        timeline = self._state.timeline
        joins = [one for one in timeline.later(since.index, ev.GroupRequest, key=group) if one.api == "join"]
        if not joins:
            return False
        responses = timeline.later(joins[-1].index, ev.GroupResponse, node=joins[-1].node, key=group)
        return any(one.request == joins[-1].request and one.error in RETRIED_JOINS for one in responses)

    def _waits_for_offsets(self, group: str) -> bool:
        """Whether an open transaction can keep a member from fetching its offsets. NoHangingTransaction ends it."""
        home = self._state.metadata.home(OFFSETS_TOPIC, group)
        is_open = any(record.partition.key == home for record in self._state.transaction_logs.open_at_end())
        return is_open and bool(self._state.timeline.all(ev.TxnOffsetsAccepted, key=group))

    def cause(self, request: FailedRequest) -> Cause:
        """Return the failed nodes or the lost records that explain the last failure, if any do."""
        survivors, asked = Survivors(self._header, self._state), request.invocation
        places = [*request.logs, *self._read_by(request)]
        found = [survivors.unavailable(*places)]
        if isinstance(asked, ev.TransactionalOperation):
            found.append(why_stuck(self._state, survivors, request.key, places, asked))
        if request.error in SILENCE and (failed := sorted(survivors.failed.intersection(self._awaited(request)))):
            found.append(Cause(NODE_MISSING, f"It may still wait for the nodes {failed}, which have failed"))
        return first_expected(found)

    def _read_by(self, request: FailedRequest) -> list[str]:
        """Return the topics that a member needs besides its coordinator's."""
        if isinstance(request.invocation, ev.SharePoll):
            return [*request.invocation.topics, SHARE_TOPIC]
        states = self._state.timeline.all(ev.ConsumerState, key=request.group) if request.group else ()
        return list(dict.fromkeys(topic for state in states for topic in state.topics))

    def _awaited(self, request: FailedRequest) -> list[int]:
        """Return the client, and the nodes that it or a broker can still take for the leader or the controller."""
        client = request.nodes[:1] if self._header.clients else ()
        if not request.logs:
            return [*client, *(claim.node for claim in self._state.timeline.all(ev.ControllerClaimed))]
        return [*client, *(state.leader for log in request.logs for state in request.states(log, -1) if state)]


def _key_of(operation: ev.KafkaOperation) -> str | None:
    return operation.group if isinstance(operation, ev.Poll) else operation.key
