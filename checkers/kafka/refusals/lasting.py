"""Finds the operations that keep failing at the end of a run, of every kind that `recovery.services` has no rule for.

*NoLastingFailure.* Example: after a coordinator's failover no join completes, and each poll of the group times out.

*NoLastingFailure.* The late operations (see EventuallyWriteAcked) are also checked at the end, since the last
success: that of the same client, or of any. An operation keeps failing if it has failed twice, and for longer than a
group and its clients get to recover. If all nodes are back, ListOffsets, DeleteRecords, DescribeConfigs, elections and
CreatePartitions only get twice the time in which metadata spreads and a follower fetches. For timeouts, the time counts
which they have waited. A disconnection or a controller's timeout error within 200 ms is no timeout. A true refusal of
an election or of CreatePartitions counts as a success.

*NoLastingFailure.* A refusal that may last does not count (see NoFalseRefusal). These are counted as not checked:

- a client's first retriable error since the faults, or since the leader has changed. If a node stays down, also its
  first timeout, or one for each broker that forwards to the controller;
- the timeout of a member whose group waits for another member, within the rebalance timeout, or for a transaction;
- in a history of an earlier release, a member's timeout, and any timeout beside a node that stays down. Its heal did
  not close the connections to lost processes.

*NoLastingFailure.* It is a loss by design if the operation needs a node that stays down.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.observations import has_known_timing, metadata_spread_us
from fencepost.checkers.core.rule import Layer
from fencepost.checkers.kafka.deadlines import timed_rule
from fencepost.checkers.kafka.groups.converged_group import GroupDeadlines
from fencepost.checkers.kafka.recovery.remaining_faults import why_stuck
from fencepost.checkers.kafka.recovery.services import has_own_rule
from fencepost.checkers.kafka.refusals.allowed import RETRIABLE, Member, is_timeout
from fencepost.checkers.kafka.refusals.failed_request import FailedRequest
from fencepost.checkers.policy.causes import NODE_MISSING, Cause
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC
from fencepost.histories.header import Header

LASTING = timed_rule(
    "NoLastingFailure", "Outside of a disturbance, no valid request keeps failing.", layer=Layer.CLIENTS
)
#: These are tried again after they have had their effect, and are then refused.
OnceOnly = ev.ElectLeader | ev.CreatePartitions
_Simple = ev.ListOffsets | ev.DeleteRecords | ev.DescribeConfig | OnceOnly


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
        self._timeouts = Counter[Subject]()

    def is_watched(self, invocation: ev.KafkaOperation) -> bool:
        """Whether an operation is late, and has no rule of its own."""
        late_us = self._state.faults.late_us
        return late_us is not None and invocation.time_us >= late_us and not has_own_rule(invocation)

    def take_success(self, invocation: ev.KafkaOperation) -> None:
        if self.is_watched(invocation):
            for failures in self._failures_of(invocation):
                failures.clear()

    def take_failure(self, request: FailedRequest) -> None:
        for failures in self._failures_of(request.invocation):
            failures.append(request)

    def _failures_of(self, invocation: ev.KafkaOperation) -> list[list[FailedRequest]]:
        by_client = self._failures[_subject_of(invocation)]
        return [by_client.setdefault(one, []) for one in (None, invocation.process % max(1, len(self._header.clients)))]

    def subjects(self) -> Iterator[tuple[Subject, list[FailedRequest]]]:
        """Yield each subject that was tried late, with its failures if it keeps failing."""
        for subject, by_client in self._failures.items():
            yield subject, next(filter(self._is_lasting, by_client.values()), [])

    def _is_lasting(self, failures: list[FailedRequest]) -> bool:
        if len(failures) < 2:
            return False
        waited_us = sum(one.duration_us for one in failures)
        refusals_us = [one.completion.time_us for one in failures if not is_timeout(one)] or [0]
        header, limit_us = self._header, self._deadlines.reaction_us
        is_simple = isinstance(failures[0].invocation, _Simple)
        if is_simple and has_known_timing(header) and not self._state.faults.failed:
            limit_us = 2 * (metadata_spread_us(header) + header.timing.get("replica_fetch_wait_max_us", 0))
        return max(waited_us, refusals_us[-1] - refusals_us[0]) > limit_us

    # --- causes -------------------------------------------------------------------------------------------------------

    def exemptions_of(self, request: FailedRequest) -> Iterator[Exemption]:
        """Yield the exemptions for which a late failure may not count."""
        has_waited, failure = is_timeout(request), request.completion
        if (
            request.error in RETRIABLE
            and (not has_waited or self._state.faults.failed)
            and self._may_be_misdirected(request)
        ):
            yield from exemptions.stale_client(request.subject, failure)
        if isinstance(request.invocation, ev.Poll):
            yield from exemptions.unknown_topic(self._state, request.subject, request.invocation)
        if has_waited and request.group is not None and isinstance(request.invocation, Member | ev.OffsetFetch):
            yield from exemptions.pending_offsets(self._state, request.group, failure)
            yield from self._waits_for_member(request.group, failure)

    def _may_be_misdirected(self, request: FailedRequest) -> bool:
        """Whether nothing has told the client, or the broker that forwards its request, who serves it."""
        subject = _subject_of(request.invocation)
        if is_timeout(request) and not request.logs:
            self._timeouts[subject] += 1
            return self._timeouts[subject] <= len(self._state.metadata.brokers)
        earlier = (one for one in request.earlier_of_client() if one.type == INVOKE and _subject_of(one) == subject)
        last = next(earlier, None)
        if last is None or not self.is_watched(last):
            return True
        states = (request.states(log, last.time_us - metadata_spread_us(self._header)) for log in request.logs)
        return any(len({state and (state.topic_id, state.leader_epoch) for state in each}) > 1 for each in states)

    def _waits_for_member(self, group: str, failure: Event) -> Iterator[Exemption]:
        """Yield an exemption if a rebalance of a classic group still lacks a member's request."""
        timeline, metadata, now = self._state.timeline, self._state.metadata, failure.index
        load = timeline.last(now, ev.CoordinatorLoaded, key=metadata.home(OFFSETS_TOPIC, group))
        held = self._state.exchanges.waiting(ev.GroupRequest, load and load.node, group)
        held = [request for request in held if request.api in ("join", "sync")]
        generation = timeline.last(now, ev.GroupGeneration, key=group)
        if not held or generation is None:
            return
        since = max(generation.index, load.index if load else 0)
        gone = (one.member for one in timeline.later(since, ev.GroupMemberRemoved, key=group))
        if generation.members.keys() - {*gone, *(request.member for request in held)}:
            timeout_us = max(one.rebalance_timeout_us or 0 for one in timeline.all(ev.GroupRequest, key=group))
            yield from exemptions.not_yet_due(
                group, held[0], held[0].time_us + timeout_us + self._deadlines.reaction_us
            )

    def cause(self, request: FailedRequest) -> Cause:
        """Return the failed nodes or the lost records that explain the last failure, if any do."""
        survivors, asked = Survivors(self._header, self._state), request.invocation
        places = [*request.logs, *self._read_by(request)]
        found = [survivors.unavailable(*places)]
        if isinstance(asked, ev.TransactionalOperation):
            found.append(why_stuck(self._state, survivors, request.key, places, asked))
        if self._header.clients and request.nodes[0] in survivors.failed:
            found.append(Cause(NODE_MISSING, "Its client has failed"))
        return first_expected(found)

    def _read_by(self, request: FailedRequest) -> list[str]:
        """Return the topics that a member needs besides its coordinator's."""
        if isinstance(request.invocation, ev.SharePoll):
            return [*request.invocation.topics, SHARE_TOPIC]
        states = self._state.timeline.all(ev.ConsumerState, key=request.group) if request.group else ()
        return list(dict.fromkeys(topic for state in states for topic in state.topics))


def _subject_of(operation: ev.KafkaOperation) -> Subject:
    return Subject(operation.f, (operation.group if isinstance(operation, ev.Poll) else operation.key) or "")
