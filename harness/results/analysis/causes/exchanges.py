"""Finds the messages between nodes that can explain a violation: late, refused, repeated and rare ones.

`Exchanges` pairs requests with responses, and finds the request that a node was handling when it recorded an event.

Of a steady series, only the first and the late requests are of interest.
"""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from functools import cached_property
from itertools import takewhile
from typing import Any

from fencepost.harness.results.analysis.causes import messages
from fencepost.harness.results.analysis.causes.consensus import Action, ConsensusMessages
from fencepost.harness.results.analysis.causes.messages import (
    error_of,
    is_control,
    is_for_zookeeper,
    is_late,
    is_steady,
)
from fencepost.harness.results.analysis.causes.trace import Message, Trace
from fencepost.harness.results.analysis.facts.controllers import deposed
from fencepost.harness.results.analysis.history_index import (
    CONTEXT,
    CONTRARY,
    UNUSUAL,
    HistoryIndex,
    Remark,
    at,
    broker_of,
    records_of,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.partition_names import split_partition
from fencepost.histories.text.durations import rounded_duration, seconds
from fencepost.model.protocol.controller import AlterPartitionRequest

#: The number of a node's latest requests that are searched for the one that it is handling.
_MAX_QUEUED = 50
#: Of a series that is not steady, this many of the last requests may matter.
_MAX_OF_SERIES = 30


def _is_for_other_partition(request: Message, event: Event) -> bool:
    """Whether a request proposes the ISR of a partition that an event is not about."""
    proposal = request.content
    if not isinstance(proposal, AlterPartitionRequest):
        return False
    changed = [(fields.get("topic_id"), fields.get("partition")) for _, fields in records_of(event)]
    if isinstance(event, ev.AlterPartition):
        changed.append((event.topic_id, int(split_partition(event.key)[1])))
    return bool(changed) and (proposal.topic_id, proposal.partition) not in changed


class Exchanges:
    """The requests of a replayed run, each paired with its response.

    series: consecutive requests of one node and one kind, with the same flags and the same outcome.
    """

    def __init__(self, history_index: HistoryIndex, trace: Trace) -> None:
        self._history_index = history_index
        self.trace = trace
        self._consensus = ConsensusMessages(history_index, trace)
        #: By the id of the request.
        self._responses: dict[int, Message] = {}
        self._requests: list[Message] = []
        self._pair_messages()
        #: The requests that each node has read, in order. Fetches are left out.
        self._queued: dict[int | None, list[Message]] = {}
        for request in sorted(self._requests, key=lambda request: request.read_step):
            if "Fetch" not in type(request.content).__name__:
                self._queued.setdefault(request.destination, []).append(request)
        self.series: list[list[Message]] = []
        #: The last request of each sender and kind.
        self._last: set[Message] = set()
        self._form_series()

    def _pair_messages(self) -> None:
        ensemble = self._history_index.header.zookeepers
        # ZooKeeper's requests and replies travel in a stream, and are paired by their xid.
        pending: dict[tuple[int, int, int], Message] = {}
        for message in self.trace.messages:
            xid = getattr(message.content, "xid", None)
            if xid is not None and message.source in ensemble:
                message.answers = pending.pop((message.destination, message.source, xid), None)
            elif xid is not None:
                pending[message.source, message.destination, xid] = message
            if message.answers is not None:
                self._responses[id(message.answers)] = message
            elif message.source not in ensemble and message.read_us is not None:
                self._requests.append(message)

    def _form_series(self) -> None:
        """Group consecutive requests of one sender, kind and outcome. An unanswered one joins the current group."""
        current: dict[object, list[Message]] = {}
        outcomes: dict[object, object] = {}
        for request in self._requests:
            kind, outcome = self._signature(request)
            if kind not in current or (outcomes[kind] != outcome and self.response(request) is not None):
                outcomes[kind] = outcome
                current[kind] = []
                self.series.append(current[kind])
            current[kind].append(request)
        self._last = {series[-1] for series in current.values()}

    def response(self, request: Message) -> Message | None:
        """Return the response that was sent to a request."""
        return self._responses.get(id(request))

    def handled(self, event: Event) -> Message | None:
        """Return the message that a node was handling when it recorded an event; None if none, or if that is unclear.

        The trace alone can mislead. When a node works through a queue, the trace gives the previous item as the cause
        of the next. So if several requests were waiting, the one whose name matches the event is chosen: an
        AlterPartition request for the event `alter-partition`.
        """
        trace = self.trace
        if event.index >= trace.event_count:
            return None
        step = trace.step_of(event.index)
        message = trace.trigger(step, event.index)
        if message is None or message.destination != event.node:
            return None
        if message.read_step == step:
            return message
        # The trigger was read in an earlier step, so the node may have gone on to another unanswered request.
        queue = self._queued.get(event.node, [])
        queue = queue[: bisect_right(queue, event.index, key=lambda request: request.read_event)][-_MAX_QUEUED:]

        def is_waiting(request: Message) -> bool:
            response = self.response(request)
            return request.read_us == message.read_us if response is None else response.sent_step >= step

        waiting = [request for request in queue if is_waiting(request) and not _is_for_other_partition(request, event)]
        recorded = [
            self._history_index.events[index]
            for index in trace.events_of(step)
            if index < len(self._history_index.events)
        ]
        names = {(observation.f.replace("-", "") + "request", broker_of(observation)) for observation in recorded}
        named = [request for request in waiting if (type(request.content).__name__.lower(), request.source) in names]
        if not named and message in queue and message not in waiting:
            # The trigger was answered already. Guess only if exactly one rare request is waiting.
            named = [request for request in waiting if not is_steady(request)]
            return named[0] if len(named) == 1 else None
        if named:
            return named[0]
        is_only = all(request is message or is_steady(request) for request in waiting)
        return message if is_only and (not is_steady(message) or len(waiting) <= 1) else None

    def acted_on(self, event: Event | None) -> Message | None:
        """Return the message of Raft or Zab that made a member of the quorum or the ensemble record this event."""
        if isinstance(event, Action) and event.index < self.trace.event_count:
            return self._consensus.behind(event)
        return None

    def _signature(self, request: Message) -> tuple[tuple[Any, ...], tuple[Any, ...]]:
        """Return the kind of a request and its outcome. Consecutive requests that agree in both form a series."""
        response = self.response(request)
        parts = [
            part
            for message in (request, response)
            if message is not None
            for part in messages.parts_of(message.content)
        ]
        flags: list[Any] = [fact for _, fact in parts if isinstance(fact, bool)]
        operation = getattr(request.content, "operation", None)
        is_named = operation is None or isinstance(operation, str)
        paths: Sequence[object] = [operation] if is_named else messages.znode_operations(operation)
        about = [getattr(request.content, name, None) for name in ("topic_id", "transactional_id", "group")]
        flags += [getattr(request.content, "member_epoch", None)]
        return (request.source, type(request.content), *about, *paths), (error_of(response), *flags)

    def notable(self) -> Iterator[tuple[Message, list[Message]]]:
        """Yield each request that is new, late or rare, with the series of equal requests that it belongs to."""
        for series in self.series:
            is_rare = not is_steady(series[0])
            for position, request in enumerate(series):
                if position == 0 or is_late(request) or (is_rare and len(series) - position <= _MAX_OF_SERIES):
                    yield request, series

    def _alike(self, request: Message) -> Iterator[Message]:
        """Yield the requests with the same sender and of the same kind."""
        kind = type(request.content)
        return (other for other in self._requests if other.source == request.source and type(other.content) is kind)

    def previous_failure(self, request: Message) -> Message | None:
        """Return the response to the sender's previous request of this kind, if that had another error."""
        earlier = [other for other in self._alike(request) if other.sent_us < request.sent_us]
        response = self.response(earlier[-1]) if earlier else None
        return response if error_of(response) not in (None, error_of(self.response(request))) else None

    def coordinator_remarks(self, response: Message, partitions: Sequence[str]) -> Iterator[Remark]:
        """Remark if a broker answers for a group or a transactional id although another broker has taken it over."""
        content, history_index = response.answers and response.answers.content, self._history_index
        topic = TRANSACTIONS_TOPIC if hasattr(content, "transactional_id") else OFFSETS_TOPIC
        # Only requests to a coordinator count. One with a transactional id and a topic goes to a partition's leader.
        if not hasattr(content, "group") and (topic == OFFSETS_TOPIC or hasattr(content, "topic")):
            return
        topic = OFFSETS_TOPIC if hasattr(content, "offsets") else topic
        has_declined = "COORDINATOR" in (error_of(response) or "")
        if has_declined or messages.name_of(response.answers or response) in ("FindCoordinator", "Produce"):
            return  # the broker did not act as the coordinator
        sent = self.trace.events_of(response.sent_step).stop
        stored = [partition for partition in partitions if partition.startswith(topic)]
        start = history_index.last(sent, ev.LeaderStart, key=stored[0]) if len(stored) == 1 else None
        if start is not None and start.node != response.source:
            takeover = f"{history_index.names(start.node)} had become the leader of {start.key} {at(start)}"
            yield Remark(CONTRARY, f"it was no longer the coordinator: {takeover}", start)

    def is_last(self, request: Message) -> bool:
        """Return whether a request is the last of its kind that its sender ever sent."""
        return request in self._last

    def answer_remarks(self, response: Message, partitions: Sequence[str]) -> Iterator[Remark]:
        """Remark on what happened at a broker between a request and its response."""
        request, history_index = response.answers, self._history_index
        if request is None or request.read_us is None:
            return
        yield from self.coordinator_remarks(response, partitions)
        sent = self.trace.events_of(response.sent_step).stop
        appends = history_index.earlier(sent, ev.LogAppend, node=response.source)
        meanwhile = takewhile(lambda append: append.index >= request.read_event, appends)
        append = next((append for append in meanwhile if append.key in partitions and append.marker), None)
        if append is not None and append.marker:
            waited = f"while the request waited, since {seconds(request.read_us)}"
            yield Remark(UNUSUAL, f"{waited}, it had appended a {append.marker[0]} marker to {append.key}")
        elif response.sent_us - request.read_us > messages.LATE_US:
            yield Remark(CONTEXT, f"it had received the request at {seconds(request.read_us)}")
        if partitions and not error_of(response):
            partition = partitions[0]
            start = history_index.last(sent, ev.FollowerStart, node=response.source, key=partition)
            if start is not None and start.index >= request.read_event:
                words = f"it had become a follower of {partition} {at(start)}, in leader epoch {start.leader_epoch}"
                yield Remark(CONTRARY, words)

    def sender_remarks(self, message: Message) -> Iterator[Remark]:
        """Yield a remark if a message's sender acts on a right that it has lost.

        The sender is a consumer that joins as a new member and still claims its old partitions, or a deposed
        controller.
        """
        if messages.claims_partitions(message):
            yield Remark(CONTRARY, "it joined as a new member, but still claimed the partitions of the old one")
        is_own = any(map(_is_open_to_any_broker, messages.znode_operations(message.content)))
        if is_control(message) or (is_for_zookeeper(message) and not is_steady(message) and not is_own):
            yield from deposed(self._history_index, message.source, self.trace.events_of(message.sent_step).start)

    def remarks(self, message: Message) -> Iterator[Remark]:
        """Remark on a message that was read late, or that came from a deposed controller."""
        history_index = self._history_index
        if is_late(message):
            yield self._lateness(message)
            yield from self._ended_epoch(message)
        if is_for_zookeeper(message) and message.answers and error_of(message) in ("BADVERSION", "NODEEXISTS"):
            yield from self._other_writer(message.answers)
        owner = getattr(message.content, "transactional_id", None)
        state = owner and history_index.last(
            message.read_event, ev.TxnStateWritten, key=owner, node=message.destination
        )
        response = self.response(message)
        if state and response is not None and error_of(response) and response.sent_step == message.read_step:
            words = f"the last state that it had written was {state.state}, in producer epoch {state.producer_epoch}"
            yield Remark(CONTEXT, words)
        if is_control(message):
            yield from self._control_remarks(message)
        if error_of(message) and message.source in history_index.quorum:
            sent = self.trace.events_of(message.sent_step).start
            if error_of(message) not in ("NOT_CONTROLLER", "NOT_LEADER_OR_FOLLOWER") and not is_steady(message):
                yield from deposed(history_index, message.source, sent)

    def _lateness(self, message: Message) -> Remark:
        """Say how late a message was, and what had happened in the meantime."""
        age, sender = (
            rounded_duration((message.read_us or 0) - message.sent_us),
            self._history_index.names(message.source),
        )
        words = f"{messages.name_of(message)} was {age} old: {sender} had sent it at {seconds(message.sent_us)}"
        stop = self._history_index.node(message.source).at(message.read_event - 1).stop
        if stop is not None and stop.time_us >= message.sent_us:
            weight = UNUSUAL if is_steady(message) else CONTRARY - 1
            return Remark(weight, f"{words}, and that process had ended {at(stop)}")
        if message.answers is None and (not is_steady(message) or hasattr(message.content, "group")):
            for newer in self._alike(message):
                is_faster = newer.sent_us > message.sent_us and newer.read_event < message.read_event
                if is_faster and (newer.destination == message.destination or not is_control(newer)):
                    got = f", and got {error}" if (error := error_of(self.response(newer))) else ""
                    words += f"; a newer one had overtaken it at {seconds(newer.read_us or 0)}{got}"
                    return Remark(CONTRARY - 1, words)
        return Remark(CONTEXT if is_steady(message) else UNUSUAL, words)

    def _ended_epoch(self, response: Message) -> Iterator[Remark]:
        """Remark on a response to a transaction coordinator that has begun another epoch since its request."""
        request = response.answers
        facts = () if request is None else messages.leaves(request.content)
        epoch = next((fact for name, fact in facts if name == "coordinator_epoch"), None)
        if request is None or epoch is None:
            return
        producers = messages.producers_of(request)
        states = self._history_index.earlier(response.read_event, ev.TxnStateWritten)
        stored = next((state.partition for state in states if state.producer_id in producers), None)
        load = self._history_index.last(
            response.read_event, ev.TxnCoordinatorLoaded, node=response.destination, key=stored
        )
        if stored and load and load.coordinator_epoch > epoch:
            begun = f"the coordinator had begun epoch {load.coordinator_epoch} {at(load)}"
            yield Remark(CONTRARY - 1, f"its request was of coordinator epoch {epoch}, but {begun}", load)

    @cached_property
    def _writes(self) -> list[tuple[Message, set[str]]]:
        """The writes that ZooKeeper did not refuse, with their paths."""
        writes = (request for request in self._requests if is_for_zookeeper(request) and not is_steady(request))
        return [
            (request, messages.written_paths(request)) for request in writes if not error_of(self.response(request))
        ]

    def _other_writer(self, request: Message) -> Iterator[Remark]:
        """Remark on the last write to a znode whose version a request did not expect."""
        paths = messages.written_paths(request)
        writes = [other for other, written in self._writes if other.read_step < request.read_step and paths & written]
        if writes:
            write = max(writes, key=lambda request: request.read_step)
            reply = self.response(write)
            is_lost = reply is None or reply.read_us is None
            if error_of(self.response(request)) == "NODEEXISTS" and not is_lost:
                return  # clients create the znodes that they need without looking first
            writer = "it" if write.source == request.source else self._history_index.names(write.source)
            words = (
                f"{writer} had written {min(paths & messages.written_paths(write))} at {seconds(write.read_us or 0)}"
            )
            lost = ", and the reply to that write was lost" if is_lost else ""
            yield Remark(UNUSUAL + 1 if is_lost or write.source != request.source else CONTEXT, words + lost)

    def _control_remarks(self, request: Message) -> Iterator[Remark]:
        """Remark on a controller's request to a ZooKeeper-mode broker whose epochs are stale, or that was refused."""
        history_index, content, before = self._history_index, request.content, request.read_event
        start = history_index.node(request.destination).at(before - 1).start
        registrations: list[ev.BrokerRegistration | ev.BrokerRegistered] = [
            *(
                registration
                for registration in history_index.earlier(before, ev.BrokerRegistration)
                if registration.broker == request.destination
            ),
            *history_index.earlier(before, ev.BrokerRegistered, node=request.destination),
        ]
        meant = [
            registration.index
            for registration in registrations
            if registration.error is None and registration.broker_epoch == content.broker_epoch
        ]
        if start is not None and meant and max(meant) < start.index:
            yield Remark(UNUSUAL, f"the request was meant for the process before its restart {at(start)}")
        if messages.name_of(request) != "LeaderAndIsr":
            return
        yield from self._refused_states(request)
        newest = max((getattr(state, "controller_epoch", 0) for state in content.partitions), default=0)
        if newest > content.controller_epoch and not content.is_kraft_controller:
            claims = (
                claim
                for claim in history_index.earlier(before, ev.ControllerClaimed)
                if claim.controller_epoch == newest
            )
            words = f"the partition's state had controller epoch {newest}, above the controller's own"
            yield Remark(CONTRARY, f"{words} ({content.controller_epoch})", next(claims, None))

    def _refused_states(self, request: Message) -> Iterator[Remark]:
        """Compare the partitions of a refused LeaderAndIsr with the replicas that the broker had."""
        history_index, error, index = self._history_index, error_of(self.response(request)), request.read_event - 1
        if not error:
            return
        for state in request.content.partitions:
            key = f"{state.topic}-{state.partition}"
            own = history_index.replicas(key).at(index).get(request.destination)
            deletion = history_index.deletion(
                history_index.logs(key).at(index).of(request.destination).topic_id, index + 1
            )
            if error == "INCONSISTENT_TOPIC_ID" and deletion:
                words = f"it still had the log of {key} from the topic that was deleted {at(deletion)}"
                yield Remark(CONTRARY - 1, words)
            elif own and own.leads and own.epoch == state.leader_epoch and set(own.isr) != set(state.isr):
                words = f"the request changed the ISR of {key} from {list(own.isr)} to {list(state.isr)}"
                yield Remark(UNUSUAL, f"{words}, but the leader epoch stayed {own.epoch}")

    def is_resent_state(self, request: Message) -> bool:
        """Return whether a controller sent this request to a broker right after it took over.

        A new controller sends every broker the state that it has found. Most brokers have that state already.
        """
        claim = self._history_index.last(
            request.read_event, ev.ControllerClaimed, ev.MigrationClaimed, node=request.source
        )
        return is_control(request) and claim is not None and request.sent_us - claim.time_us < messages.LATE_US


def _is_open_to_any_broker(operation: messages.ZnodeOperation) -> bool:
    """Whether a write needs no controller: any broker may stand for election, and register itself."""
    is_own_znode = operation.path == "/controller" or operation.path.startswith("/brokers/ids/")
    return operation.name == "Create" and is_own_znode
