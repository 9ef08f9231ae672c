"""Says when a consumer group may be rebalancing, so that a partition may have no owner and a member may be refused.

The causes are a disturbance of the coordinator or of a member's client, an ACL that denies the group, a consumer that
joins, leaves or changes its topics, and an application that does not poll. A group must have settled within
`Rebalances.limit_us` after each cause.

Example: a consumer's application is busy from 5 s to 9 s, and the limit is 7.6 s. The other members may wait for its
partitions until 16.6 s.
"""

from collections import defaultdict
from collections.abc import Iterator
from functools import cached_property

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.specification.denials import denials
from fencepost.checkers.kafka.specification.services import group_of
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, merged
from fencepost.checkers.state.time_limits import BUSY_US
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header

#: GroupMetadataManager.REGEX_BATCH_REFRESH_MIN_INTERVAL_MS, which no setting shortens. The model does not wait.
_REGEX_INTERVAL_US = 10_000_000
#: The settings of a group that a rebalance can wait for (KIP-848).
_TIMES = ("consumer.session.timeout.ms", "consumer.heartbeat.interval.ms", "consumer.assignment.interval.ms")


class Rebalances:
    """The causes of each group's rebalances. Ask only when the history has ended."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._header, self._state = header, state
        self._causes: dict[str, list[Span]] = {}

    def limit_us(self, group: str) -> int:
        """Return the deadline of a rebalance that nothing holds up."""
        header, timeline = self._header, self._state.timeline
        values = (change.value_ for change in timeline.all(ev.AlterGroupConfig, key=group) if change.name in _TIMES)
        group_setting_ms = max((int(value) for value in values if value and value.isdecimal()), default=0)
        has_kafka_coordinator = header.is_real_kafka or "coordinator" in (header.kafka_code or {}).get("parts", ())
        has_regex = has_kafka_coordinator and any(request.regex for request in timeline.all(ev.GroupRequest, key=group))
        limits = self._state.limits
        usual_us = limits.first_join_us if self._is_alone(group) else limits.rebalance_us
        return usual_us + group_setting_ms * 1_000 + (_REGEX_INTERVAL_US if has_regex else 0)

    def _is_alone(self, group: str) -> bool:
        """Whether a group has no dead member to wait for: it has had one consumer, in a run without faults."""
        timeline = self._state.timeline
        names = {event.consumer for event in timeline.all(ev.ConsumerState, ev.ConsumerRebalanced, key=group)}
        may_have_died = bool(timeline.all(ev.Injected)) or bool(timeline.all(ev.Unsubscribe, key=group))
        return len(self._clients[group]) == 1 and len(names) <= 1 and not may_have_died

    def of(self, group: str) -> list[Span]:
        """Return when a fault, an ACL or an application keeps the group from settling."""
        if group not in self._causes:
            disturbances, clients = self._state.disturbances, self._clients[group]
            disturbed = disturbances.of_servers([self._state.metadata.home(OFFSETS_TOPIC, group)])
            disturbed = merged([*disturbed, *(span for client in clients for span in disturbances.of_client(client))])
            spans = [*disturbed, *denials(self._header, self._state, f"group:{group}"), *self._of_applications(group)]
            self._causes[group] = merged([*spans, *self._lost_joins(group, disturbed)])
        return self._causes[group]

    @cached_property
    def _clients(self) -> dict[str, dict[int | None, ClientCall[ev.KafkaOperation]]]:
        """By group, the clients that have had a member in it, each with its first operation there."""
        clients: dict[str, dict[int | None, ClientCall[ev.KafkaOperation]]] = defaultdict(dict)
        for call in self._state.calls.of(ev.Poll, ev.Subscribe, ev.Txn):
            if (group := group_of(call)) is not None:
                clients[group].setdefault(call.client, call)
        return clients

    def _of_applications(self, group: str) -> Iterator[Span]:
        """Yield when a consumer comes, goes or changes its topics, and when its application does not poll."""
        timeline, clients = self._state.timeline, self._clients[group]
        times_us = [call.asked.time_us for call in clients.values()]
        times_us += (
            state.time_us
            for state in timeline.all(ev.ConsumerState, key=group)
            if state.state in ("subscribed", "leaving", "closed") and state.error is None
        )
        # A consumer that reports no states shows its close by an Unsubscribe, and its start by its first callback.
        times_us += (event.time_us for event in timeline.all(ev.Unsubscribe, key=group))
        names = {event.consumer: event.time_us for event in reversed(timeline.all(ev.ConsumerRebalanced, key=group))}
        yield from (Span(time_us, time_us) for time_us in (*times_us, *names.values()))
        shared = self._with_two_consumers(group)
        for call in self._state.calls.of(ev.KafkaOperation):
            if call.client not in clients:
                continue
            if busy_us := call.answer.busy_us if isinstance(call.answer, ev.Poll) else 0:
                yield Span(call.answer.time_us, call.answer.time_us + busy_us)
            # A long operation keeps the client from polling, unless it is itself a poll or a subscription in this
            # group. Even then, a second consumer of the same client does not poll meanwhile.
            is_polling = isinstance(call.asked, ev.Poll | ev.Subscribe) and group_of(call) == group
            if call.span.length_us > BUSY_US // 2 and (not is_polling or call.client in shared):
                yield call.span

    def _with_two_consumers(self, group: str) -> set[int]:
        """Return the clients that have had two consumers in the group at once."""
        shared = set[int]()
        for event, consumers in self._state.timeline.consumers.changes():
            own = (other for other in consumers.values() if (other.group, other.node) == (group, event.node))
            if isinstance(event, ev.ConsumerState) and event.key == group and len(list(own)) > 1:
                shared.add(event.node)
        return shared

    def _lost_joins(self, group: str, disturbed: list[Span]) -> Iterator[Span]:
        """Yield when a classic consumer may wait for a JoinGroup whose response a disturbance has lost.

        A waiting consumer sends nothing. So the wait has ended when the consumer next reports its state, or when one of
        its requests reaches a coordinator after the faults.
        """
        timeline, join_us = self._state.timeline, self._state.limits.join_us
        reports = timeline.all(ev.ConsumerState, ev.ConsumerRebalanced, key=group)
        requests = timeline.all(ev.GroupRequest, key=group)
        for span in disturbed:
            safe_us = min(span.until_us, self._state.disturbances.last_hit_us(span.until_us))
            before = [report for report in reports if report.time_us <= span.until_us]
            consumers = timeline.consumers.at(before[-1].index).values() if before else ()
            # A consumer's first JoinGroup has no member id. It can be attributed to a consumer only if all other
            # consumers had an id at that time.
            without_member_id = {
                report.consumer for report in reports if not report.member and report.time_us >= span.from_us
            }
            without_member_id.update(
                consumer.name for consumer in consumers if consumer.group == group and not consumer.member
            )
            arrived = [
                request
                for request in requests
                if request.time_us > safe_us and (request.member or len(without_member_id) == 1)
            ]
            for consumer in consumers:
                is_classic = consumer.state is None or consumer.state.protocol == "classic"
                # Only a simulated consumer reports that it joins again.
                has_joined = consumer.status == "joined" and self._header.offers(ev.GroupHeartbeats.F)
                if consumer.group != group or not is_classic or has_joined:
                    continue
                signs_of_life = (
                    *(
                        report
                        for report in reports
                        if report.consumer == consumer.name and report.time_us > span.until_us
                    ),
                    *(
                        request
                        for request in arrived
                        if request.member == consumer.member and (request.member or request.api == "join")
                    ),
                )
                if (next_us := min((sign.time_us for sign in signs_of_life), default=NEVER)) > span.until_us:
                    yield Span(span.until_us, min(next_us, span.until_us + join_us))
