"""A client's share consumer (KafkaShareConsumer), and its administration of share groups.

It has one share session with each leader. An operation sends one request to each of them, and waits for all responses.
Acknowledgements go to the broker that delivered the records, and are sent once. They are lost with their session.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.offset_ranges import offsets_in, ranges_of
from fencepost.histories.vocabulary import GAP, RENEW
from fencepost.model.client.classification import GROUP_DELETION
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.share_member import ShareGroupMember
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol import share_group as messages
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.share_group import FINAL_EPOCH, FIRST_EPOCH, Acknowledgement, ShareFetchResponse

_CHANNEL = "share"
#: A fetch waits for records for the request timeout divided by this.
_WAITS_PER_TIMEOUT = 60
_Responses = dict[int, ShareFetchResponse]


@dataclass(slots=True)
class _Session:
    """The consumer's side of its share session with one leader.

    held: for each partition, the acquired offsets and whether each has a record.
    """

    epoch: int = FIRST_EPOCH
    partitions: tuple[TopicIdPartition, ...] = ()
    held: dict[TopicIdPartition, dict[int, bool]] = field(default_factory=dict)

    def take(self, answers: Sequence[str]) -> dict[TopicIdPartition, tuple[Acknowledgement, ...]]:
        """Return an acknowledgement for each held offset, and forget the offsets that are not renewed.

        answers: the types of acknowledgement, which consecutive offsets get in rotation.
        """
        if not answers:
            return {}
        taken = {}
        for place, held in self.held.items():
            hows = [(offset, answers[offset % len(answers)] if held[offset] else GAP) for offset in sorted(held)]
            self.held[place] = {offset: True for offset, how in hows if how == RENEW}
            if hows:
                taken[place] = tuple(map(Acknowledgement._make, ranges_of(hows)))
        return taken


class ShareConsumer:
    """Runs `share-poll`, `share-acknowledge`, `share-close` and `alter-share-offsets`."""

    def __init__(self, client: ClientProcess) -> None:
        self._client = client
        self._member: ShareGroupMember | None = None
        self._sessions: dict[int, _Session] = {}

    def _invoke(self, operation: Operation, member: ShareGroupMember, **value: Any) -> None:
        timeout_us = self._client.config.default_api_timeout_us
        self._client.invoke(operation, member.group, {"consumer": member.member_id, **value}, timeout_us)

    def _exchange(
        self, requests: dict[int, messages.ShareAcknowledgeRequest], then: Callable[[_Responses], None]
    ) -> None:
        responses: _Responses = {}

        def take(response: ShareFetchResponse | None, broker: int) -> None:
            responses[broker] = response or ShareFetchResponse(errors.DISCONNECTED)
            if responses[broker].error is not None:
                self._sessions.pop(broker, None)
            if len(responses) == len(requests):
                then(responses)

        for broker, request in requests.items():
            self._sessions[broker].epoch += 1
            request.principal = self._client.principal
            self._client.ask(broker, _CHANNEL, request, take, broker)
        if not requests:
            then(responses)

    # --- polling ------------------------------------------------------------------------------------------------------

    def poll(self, operation: Operation) -> None:
        """Fetch once. A `final` poll goes on until every assigned partition has answered without an error."""
        group, topics = operation.data.group, tuple(operation.data.topics)
        if self._member is None or self._member.group != group:
            self._forget(leaves=True)
            self._member = ShareGroupMember(self._client, group, topics)
        self._member.topics = topics
        self._invoke(operation, self._member, topics=list(topics), final=bool(operation.data.final))
        self._find_leaders(operation, self._member, {})

    def _leader(self, place: TopicIdPartition) -> int:
        metadata = self._client.metadata
        return metadata.leader_of(metadata.topic_name(place[0]) or "", place[1], self._client.now_us)[0]

    def _find_leaders(self, operation: Operation, member: ShareGroupMember, records: dict[str, list[Any]]) -> None:
        if all(self._leader(place) >= 0 for place in member.assignment):
            self._fetch(operation, member, records)
        else:
            self._client.ask_metadata(self._fetch, operation, member, records)

    def _fetch(self, operation: Operation, member: ShareGroupMember, records: dict[str, list[Any]]) -> None:
        if not operation.is_open:
            return
        config, data = self._client.config, operation.data
        leaders = {place: self._leader(place) for place in member.assignment}
        requests: dict[int, messages.ShareAcknowledgeRequest] = {}
        for broker in sorted(set(leaders.values()) - {-1}):
            session = self._sessions.setdefault(broker, _Session())
            wanted = tuple(place for place, leader in leaders.items() if leader == broker)
            requests[broker] = messages.ShareFetchRequest(
                member.group,
                member.member_id,
                session.epoch,
                session.take(data.answers),
                added=tuple(place for place in wanted if place not in session.partitions),
                forgotten=tuple(place for place in session.partitions if place not in wanted),
                max_wait_us=config.request_timeout_us // _WAITS_PER_TIMEOUT,
                max_records=data.max_records or config.max_poll_records,
                is_strict=bool(data.strict),
            )
            session.partitions = wanted
        self._exchange(requests, partial(self._on_fetched, operation, member, records, leaders))

    def _on_fetched(
        self,
        operation: Operation,
        member: ShareGroupMember,
        records: dict[str, list[Any]],
        leaders: dict[TopicIdPartition, int],
        responses: _Responses,
    ) -> None:
        client, is_served = self._client, bool(leaders)
        for place, broker in leaders.items():
            response = responses.get(broker, ShareFetchResponse(errors.LEADER_NOT_AVAILABLE))
            delivery = response.deliveries.get(place, messages.Delivery(response.error))
            # With `by_duration`, this error only says that no record is new enough to start at.
            has_failed = delivery.error not in (None, errors.OFFSET_NOT_AVAILABLE)
            is_served &= place in response.deliveries and not has_failed
            if has_failed:
                client.metadata.forget_leader(client.metadata.topic_name(place[0]) or "", place[1])
            values = {
                record.offset: record.value
                for batch in delivery.batches
                if not batch.marker
                for record in batch.records
            }
            for offset, deliveries in offsets_in(delivery.acquired):
                if broker in self._sessions:
                    self._sessions[broker].held.setdefault(place, {})[offset] = offset in values
                if offset in values:
                    records.setdefault(_name(place), []).append([offset, values[offset], deliveries])
        if operation.data.final and not is_served:
            client.try_later(operation, self._find_leaders, operation, member, records)
        elif leaders or member.error is None:
            client.complete(operation, OK, {"records": records})
        else:
            client.complete(operation, FAIL, None, member.error)

    # --- acknowledging and closing ------------------------------------------------------------------------------------

    def acknowledge(self, operation: Operation) -> None:
        """Answer all held records. The operation is skipped if there are none."""
        member, requests = self._member, dict[int, messages.ShareAcknowledgeRequest]()
        offsets: dict[str, list[Any]] = {}
        for broker, session in self._sessions.items():
            if member and member.group == operation.data.group and (taken := session.take(operation.data.answers)):
                requests[broker] = messages.ShareAcknowledgeRequest(
                    member.group, member.member_id, session.epoch, taken
                )
                for place, ranges in taken.items():
                    offsets.setdefault(_name(place), []).extend(map(list, offsets_in(ranges)))
        if member is None or not requests:
            self._client.skip()
            return
        self._invoke(operation, member, offsets=offsets)
        operation.in_doubt += 1
        self._exchange(requests, partial(self._on_acknowledged, operation, requests))

    def _on_acknowledged(
        self, operation: Operation, requests: dict[int, messages.ShareAcknowledgeRequest], responses: _Responses
    ) -> None:
        outcomes = [
            (place, response.error or response.acknowledged[place])
            for broker, response in responses.items()
            for place in requests[broker].acknowledgements
        ]
        if all(error for _, error in outcomes):
            self._client.complete(operation, INFO, None, outcomes[0][1])
        else:
            self._client.complete(
                operation, OK, {"errors": {_name(place): error for place, error in outcomes if error}}
            )

    def close(self, operation: Operation) -> None:
        """End the sessions and leave the group, or with `crash` only drop the connections."""
        member, is_crash = self._member, bool(operation.data.crash)
        if member is None or member.group != operation.data.group:
            self._client.skip()
            return

        def end(_: _Responses) -> None:
            if self._member is member:
                self._forget(leaves=not is_crash)
            self._client.complete(operation, OK)

        self._invoke(operation, member, crash=is_crash)
        final = partial(messages.ShareAcknowledgeRequest, member.group, member.member_id, FINAL_EPOCH)
        self._exchange({} if is_crash else {broker: final() for broker in self._sessions}, end)

    def _forget(self, leaves: bool) -> None:
        if self._member is not None:
            self._member.close(leaves)
        self._member, self._sessions = None, {}
        for broker in self._client.bootstrap:
            self._client.network.disconnect(self._client, broker, _CHANNEL)

    # --- administration -----------------------------------------------------------------------------------------------

    def alter_offsets(self, operation: Operation) -> None:
        """Move the start offset of all partitions of a topic, or delete their state.

        The request is repeated only while the coordinator is loading or busy with the group.
        """
        client, data = self._client, operation.data
        value = {"topic": data.topic, "offset": data.offset}
        client.invoke(operation, data.group, value, client.config.default_api_timeout_us)
        client.ask_metadata(client.coordinators.find, data.group, operation, self._alter, operation)

    def _alter(self, coordinator: int | None, operation: Operation) -> None:
        client, data = self._client, operation.data
        topic_id, count = client.metadata.topic_id(data.topic), client.metadata.partitions_of(data.topic)
        if coordinator is None or topic_id is None or not operation.is_open:
            client.abandon(operation, errors.NEVER_SENT)
            return
        request: object = messages.DeleteShareOffsetsRequest(data.group, (topic_id,), client.administrator)
        if data.offset is not None:
            offsets = {(topic_id, index): data.offset for index in range(count or 0)}
            request = messages.AlterShareOffsetsRequest(data.group, offsets, client.administrator)
        client.attempt(operation, coordinator, "share offsets", request, self._on_altered, coordinator)

    def _on_altered(self, response: messages.ShareOffsetsResponse | None, operation: Operation, broker: int) -> None:
        client, error = self._client, errors.DISCONNECTED if response is None else response.error
        client.coordinators.note_answer(operation.data.group, broker, error)
        if error is None:
            client.complete(operation, OK)
            return
        client.settle(operation, GROUP_DELETION, error)
        if error == errors.COORDINATOR_LOAD_IN_PROGRESS:
            client.try_later(operation, self._alter, broker, operation)
        else:
            client.refuse(operation, GROUP_DELETION, error)


def _name(place: TopicIdPartition) -> str:
    """Return a partition's name, such as `orders-0`. Its topic id has the form "name@number"."""
    return f"{place[0].partition('@')[0]}-{place[1]}"
