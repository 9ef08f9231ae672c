"""The consumer (KafkaConsumer). The package `groups` has its membership.

A consumer that is not a member joins its group when it polls. It reads from the committed offsets, or else from the
start of the log. It commits its current positions with the member id and generation that it has, and sends each commit
once. A poll waits for a bounded time, and advances the positions only over the records that it returns. After
OFFSET_OUT_OF_RANGE the consumer restarts at the start of the log (auto.offset.reset=earliest).

Not modelled: fetching from followers (KIP-392).
"""

from collections.abc import Iterable
from dataclasses import replace
from itertools import filterfalse
from typing import Any

from fencepost.histories.event import FAIL, OK
from fencepost.histories.workload import Op
from fencepost.model.client.classification import AUTHORISATION_FAILED, COMMIT
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.fetched_records import MAX_FETCH_BYTES, visible_records
from fencepost.model.client.groups.classic_member import ClassicMember
from fencepost.model.client.groups.heartbeat_member import HeartbeatMember
from fencepost.model.client.groups.listening_member import ListeningMember
from fencepost.model.client.groups.membership import NO_GENERATION, Membership, member_settings
from fencepost.model.client.groups.rebalancing_member import RebalancingMember
from fencepost.model.client.operation import Operation
from fencepost.model.client.read_epochs import ReadEpochs
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.consumer_group import CONSUMER
from fencepost.model.protocol.data import FetchRequest, FetchResponse, OffsetsForLeaderEpochResponse
from fencepost.model.protocol.group import TopicPartition, partition_name


class PollFetches:
    """The fetches of one poll.

    left: the number of unanswered fetches.
    positions, epochs, records: the results so far.
    unreached: the partitions whose leader is unknown or did not answer.
    held: the member's positions at the start of the poll.
    """

    __slots__ = ("epochs", "held", "left", "member", "operation", "positions", "records", "unreached")

    def __init__(self, operation: Operation, member: Membership, left: int) -> None:
        self.operation = operation
        self.member = member
        self.held = member.positions
        self.left = left
        self.positions: dict[TopicPartition, int] = {}
        self.epochs: dict[TopicPartition, int] = {}
        self.records: dict[str, list[list[object]]] = {}
        self.unreached: list[TopicPartition] = []


class Consumer:
    """Runs the operations `poll`, `subscribe` and `commit-offsets` {group, topics, instance}, `unsubscribe` {group},
    and `fetch-offsets` and `final-offsets` {group, partitions, require_stable}.

    Options of a poll: `restart` ("leave" or "crash") first replaces the consumer with a new one; `busy_us` keeps the
    application busy afterwards. A commit may have a `retention_us`. The operation that creates the consumer may have
    `protocol`, `assignor` and `auto_commit`. With any such setting, `subscribe` changes the topics of an open consumer,
    and `unsubscribe` with `keep` leaves it open.
    """

    def __init__(self, client: ClientProcess) -> None:
        self._client = client
        self.member: Membership | None = None
        self.read_epochs = ReadEpochs()
        #: The last membership, which may still be leaving.
        self._closed: Membership | None = None

    def make_member(self, data: Op) -> Membership:
        """Create the membership that an operation describes. It joins on the first call of `when_joined`."""
        client, settings = self._client, member_settings(self._client.config, data)
        identity = client, data.group, tuple(data.topics), data.instance, settings
        if not settings.has_listener:
            return ClassicMember(*identity)
        if settings.protocol == CONSUMER:
            return client.composer(HeartbeatMember)(*identity, self.read_epochs)
        return client.composer(RebalancingMember)(*identity, self.read_epochs)

    def forget(self) -> None:
        """Drop the membership without leaving the group, as in a crash."""
        if self.member is not None:
            self.member.close(leave=False)
        self.member = None

    def _member_for(self, operation: Operation) -> Membership:
        data, member = operation.data, self.member
        restart, wanted = data.restart, (data.group, data.instance)
        if member is not None and (restart or member.is_closed or (member.group, member.instance_id) != wanted):
            member.close(leave=restart != "crash")
            self._closed, member = member, None
        subscribes = not isinstance(member, ListeningMember) or operation.f == "subscribe" or not member.topics
        if member is None:
            member = self.make_member(data)
            if isinstance(member, ListeningMember) and isinstance(self._closed, ListeningMember):
                member.follow(self._closed)
        elif isinstance(member, ListeningMember) and subscribes:
            member.subscribe(tuple(data.topics))
        if isinstance(member, HeartbeatMember) and subscribes:
            member.use_regex(data.by_regex)
        self.member = member
        return member

    # --- membership -----------------------------------------------------------------------------------------------

    def subscribe(self, operation: Operation) -> None:
        """Join the group and complete with the assigned partitions."""
        client = self._client
        value = {"topics": list(operation.data.topics)}
        client.invoke(operation, operation.data.group, value, client.config.default_api_timeout_us)
        self._member_for(operation).when_joined(operation, self._on_subscribed)

    def _on_subscribed(self, operation: Operation, member: Membership) -> None:
        names = [partition_name(tp) for tp in member.assignment]
        epochs = {} if member.generation == NO_GENERATION else {"generation": member.generation}
        value = {"assignment": names, "member": member.member_id}
        if isinstance(member, ListeningMember):
            value["consumer"] = member.name
        self._client.complete(operation, OK, value, None, **epochs)

    def unsubscribe(self, operation: Operation) -> None:
        """Close the consumer without waiting for the coordinator. A static member leaves its group too (KIP-1092)."""
        client, member = self._client, self.member
        if member is None or member.group != operation.data.group:
            client.skip()
            return
        client.invoke(operation, member.group, {}, client.config.default_api_timeout_us)
        if operation.data.keep and isinstance(member, ListeningMember) and not member.is_closed:
            member.unsubscribe()
        else:
            member.instance_id = None
            member.close(leave=True)
            self._closed, self.member = member, None
        client.complete(operation, OK)

    # --- reading --------------------------------------------------------------------------------------------------

    def poll(self, operation: Operation) -> None:
        """Send one fetch for each assigned partition."""
        client = self._client
        value: dict[str, object] = {"group": operation.data.group, **operation.isolation(client.config.isolation_level)}
        if client.metadata.brokers and (
            unlisted := [t for t in operation.data.topics if not client.metadata.has_listed(t)]
        ):
            value["unlisted"] = unlisted
        client.invoke(operation, None, value, client.config.request_timeout_us // 3)
        member = self._member_for(operation)
        self.commit_before_poll(member)
        member.when_joined(operation, self._find_positions)

    def commit_before_poll(self, member: Membership) -> None:
        """Commit automatically before the poll moves the positions (KAFKA-2942, KAFKA-18641)."""
        if isinstance(member, ListeningMember) and member.auto_commit is not None:
            member.auto_commit.commit_if_due()

    def _find_positions(self, operation: Operation, member: Membership) -> None:
        if not operation.is_open:
            return
        missing = tuple(filterfalse(member.positions.__contains__, member.readable))
        if missing:
            self._client.coordinators.find(member.group, operation, self._ask_positions, operation, member, missing)
        else:
            self._fetch(operation, member, may_ask=True)

    def _ask_positions(
        self, coordinator: int | None, operation: Operation, member: Membership, missing: tuple[TopicPartition, ...]
    ) -> None:
        client = self._client
        if coordinator is None:
            client.try_later(operation, self._find_positions, operation, member)
            return
        # Kafka lacks this check, so a deposed coordinator can make a new owner repeat records.
        must_not_repeat = bool(operation.data.output) or member.settings.auto_commit
        request = messages.OffsetFetchRequest(
            member.group, missing, True, client.principal, confirm_leadership=must_not_repeat
        )
        if member.settings.protocol == CONSUMER and member.generation != NO_GENERATION:
            request.member_id, request.member_epoch = member.member_id, member.generation
        client.ask(coordinator, "group", request, self._on_positions, coordinator, operation, member)

    def _on_positions(
        self, response: messages.OffsetFetchResponse | None, coordinator: int, operation: Operation, member: Membership
    ) -> None:
        client = self._client
        error = errors.DISCONNECTED if response is None else response.error
        member.note_answer(coordinator, error)
        if member.settings.has_listener and not operation.is_open:
            return  # The partitions may have had another owner since.
        if response is not None and error is None:
            for (tp, offset), epoch in zip(response.offsets, response.leader_epochs, strict=True):
                member.positions[tp] = max(0, offset)
                self.read_epochs.note_committed(tp, epoch)
                # Kafka does this for every consumer. Here it would also hold back the client's producer, which shares
                # the metadata, if the offset is of a deleted topic of the same name. `_on_checked` protects the others.
                if operation.data.output:
                    client.metadata.note_epoch(*tp, epoch)
            self._fetch(operation, member, may_ask=True)
        elif error in AUTHORISATION_FAILED:
            client.complete(operation, FAIL, None, error)
        else:
            client.try_later(operation, self._find_positions, operation, member)

    def fetchable(self, member: Membership) -> Iterable[TopicPartition]:
        """Return the partitions to read. A member owns those of its former topics until it revokes them (KAFKA-19356).

        Only the coordinator knows what a regular expression matches.
        """
        return (tp for tp in member.readable if member.by_regex or tp[0] in member.topics)

    def _fetch(self, operation: Operation, member: Membership, may_ask: bool) -> None:
        """Fetch from every known leader. A partition without one after a metadata request waits for the next poll."""
        client = self._client
        if not operation.is_open:
            return
        leaders = [(tp, *client.metadata.leader_of(*tp, client.now_us)) for tp in self.fetchable(member)]
        known = [(tp, leader, epoch) for tp, leader, epoch in leaders if leader >= 0]
        if may_ask and len(known) < len(leaders):
            client.ask_metadata(self._fetch, operation, member, False)
            return
        fetches = PollFetches(operation, member, len(known))
        fetches.unreached += [tp for tp, leader, _ in leaders if leader < 0]
        if not known:
            self.finish(fetches)
        for tp, leader, epoch in known:
            validation = self.read_epochs.validation(tp, epoch)
            if validation is None:
                self._fetch_from(leader, epoch, fetches, tp)
            else:
                client.ask(
                    leader, f"fetch {partition_name(tp)}", validation, self._on_checked, leader, epoch, fetches, tp
                )

    def _on_checked(
        self,
        response: OffsetsForLeaderEpochResponse | None,
        leader: int,
        epoch: int,
        fetches: PollFetches,
        tp: TopicPartition,
    ) -> None:
        if response is None:
            fetches.unreached.append(tp)
        # A deposed leader calls a newer committed offset truncated. Kafka's consumer does not even ask it (KIP-320).
        if response is None or response.error is not None or self.read_epochs.is_committed_after(tp, epoch):
            self._client.metadata.forget_leader(*tp)
            fetches.left -= 1
            if not fetches.left:
                self.finish(fetches)
            return
        if fetches.member.settings.has_listener and not fetches.operation.is_open:
            return
        positions = fetches.member.positions
        positions[tp] = self.read_epochs.apply_validation(tp, epoch, response, positions.get(tp, 0))
        self._fetch_from(leader, epoch, fetches, tp)

    def _fetch_from(self, leader: int, epoch: int, fetches: PollFetches, tp: TopicPartition) -> None:
        client = self._client
        position = fetches.member.positions.get(tp, 0)
        request = FetchRequest(
            tp[0],
            tp[1],
            None,
            -1,
            -1,
            epoch,
            position,
            -1,
            0,
            client.config.fetch_max_wait_us,
            fetches.operation.data.max_bytes or MAX_FETCH_BYTES,
            client.principal,
            fetches.operation.is_read_committed,
        )
        client.ask(leader, f"fetch {partition_name(tp)}", request, self._on_fetched, fetches, tp, position)

    def _on_fetched(
        self, response: FetchResponse | None, fetches: PollFetches, tp: TopicPartition, position: int
    ) -> None:
        fetches.left -= 1
        if response is None:
            fetches.unreached.append(tp)
        error = errors.DISCONNECTED if response is None else response.error
        if response is None or (error is not None and error != errors.OFFSET_OUT_OF_RANGE):
            if error not in (errors.TOPIC_AUTHORIZATION_FAILED, errors.OFFSET_NOT_AVAILABLE):
                self._client.metadata.forget_leader(*tp)
        elif error is not None:
            fetches.positions[tp] = response.log_start_offset
            fetches.epochs[tp] = -1  # The epoch of the former position would make the new one look truncated.
        elif response.batches:
            self.take_records(response, fetches, tp, position)
        if not fetches.left:
            self.finish(fetches)

    def take_records(self, response: FetchResponse, fetches: PollFetches, tp: TopicPartition, position: int) -> None:
        """Add the records to the poll's result. The member's position moves only when the poll returns."""
        records, fetches.positions[tp], fetches.epochs[tp] = visible_records(
            response, position, fetches.operation.is_read_committed, self._client.config.max_poll_records
        )
        if records:
            fetches.records[partition_name(tp)] = [[record.offset, record.value] for record in records]

    def finish(self, fetches: PollFetches) -> None:
        """Complete the poll when every fetch is answered."""
        client, operation = self._client, fetches.operation
        if not operation.is_open:
            return
        positions = fetches.member.positions
        advanced = {
            partition_name(tp): position
            for tp, position in fetches.positions.items()
            if position > positions.get(tp, 0) and partition_name(tp) not in fetches.records
        }
        positions.update(fetches.positions)
        for tp, epoch in fetches.epochs.items():
            self.read_epochs.note_read(tp, epoch)
        client.busy_until_us = client.now_us + (operation.data.busy_us or 0)
        value: dict[str, Any] = {"records": fetches.records}
        if advanced:
            value["advanced"] = advanced
        if fetches.unreached:
            value["unreached"] = sorted(map(partition_name, fetches.unreached))
        if isinstance(member := fetches.member, ListeningMember):
            value |= {"consumer": member.name, "partitions": list(map(partition_name, member.readable))}
            value |= {"busy_us": operation.data.busy_us} if operation.data.busy_us is not None else {}
        elif not fetches.records:
            value["assigned"] = list(map(partition_name, member.readable))
        client.complete(operation, OK, value)

    # --- committed offsets ----------------------------------------------------------------------------------------

    def commit(self, operation: Operation) -> None:
        """Commit the current positions with this consumer's member id and generation, even if these are stale."""
        client, member = self._client, self.member
        offsets = {} if member is None or member.group != operation.data.group else member.offsets_to_commit()
        if member is None or not offsets:
            client.skip()
            return
        request, value = member.commit_of(offsets, self.read_epochs, client.principal)
        if operation.data.retention_us is not None and not (request.knows_member_epochs or request.instance_id):
            # Only the versions 2 to 4 have a retention. They lack leader epochs, instance ids and member epochs.
            request.retention_us = operation.data.retention_us
            request.offsets = tuple((partition, offset, -1) for partition, offset, _ in request.offsets)
        client.invoke(operation, member.group, value, client.config.default_api_timeout_us)
        client.coordinators.find(member.group, operation, self.send_commit, operation, member, request)

    def send_commit(
        self, coordinator: int | None, operation: Operation, member: Membership, request: messages.OffsetCommitRequest
    ) -> None:
        """Send the commit, or look for the coordinator again if it is None."""
        client = self._client
        if not operation.is_open:
            return
        if coordinator is None:
            client.try_later(
                operation,
                client.coordinators.find,
                member.group,
                operation,
                self.send_commit,
                operation,
                member,
                request,
            )
        else:
            client.attempt(operation, coordinator, "group", request, self._on_committed, coordinator, member, request)

    def _on_committed(
        self,
        response: messages.OffsetCommitResponse | None,
        operation: Operation,
        coordinator: int,
        member: Membership,
        request: messages.OffsetCommitRequest,
    ) -> None:
        client = self._client
        error = errors.DISCONNECTED if response is None else response.error
        member.note_answer(coordinator, error)
        if not operation.is_open:
            return
        if response is not None and error is None and not response.refused:
            self.on_commit_accepted(response, operation, member, request)
        elif response is not None and error is None:
            self._on_partly_refused(response, operation, member, request)
        else:
            client.settle(operation, COMMIT, str(error))
            client.refuse(operation, COMMIT, str(error))

    def _on_partly_refused(
        self,
        response: messages.OffsetCommitResponse,
        operation: Operation,
        member: Membership,
        request: messages.OffsetCommitRequest,
    ) -> None:
        """Handle a commit that was refused for some topics. It fails if it was refused for all."""
        kept = tuple(offset for offset in request.offsets if offset[0][0] not in response.refused)
        if kept:
            committed = {partition_name(tp): offset for tp, offset, _ in kept}
            operation.value = {**operation.value, "offsets": committed, "refused": dict(response.refused)}
            self.on_commit_accepted(response, operation, member, replace(request, offsets=kept))
        else:
            self._client.complete(operation, FAIL, None, next(iter(response.refused.values())))

    def on_commit_accepted(
        self,
        response: messages.OffsetCommitResponse,
        operation: Operation,
        member: Membership,
        request: messages.OffsetCommitRequest,
    ) -> None:
        """Complete the commit as `ok`."""
        partition = {} if response.partition is None else {"partition": response.partition}
        self._client.complete(
            operation,
            OK,
            {"record_offset": response.record_offset, **partition},
            coordinator_epoch=response.coordinator_epoch,
        )

    def fetch_offsets(self, operation: Operation) -> None:
        """Read the group's committed offsets, asking until the coordinator answers."""
        self.invoke_fetch(operation)
        self._client.coordinators.find(operation.data.group, operation, self._ask_offsets, operation)

    def invoke_fetch(self, operation: Operation) -> None:
        """Record the invocation of `fetch_offsets`."""
        data, client = operation.data, self._client
        value = {
            "partitions": list(map(partition_name, data.partitions)),
            "require_stable": data.require_stable is not False,
        }
        client.invoke(operation, data.group, value, client.config.default_api_timeout_us)

    def _ask_offsets(self, coordinator: int | None, operation: Operation) -> None:
        data, client = operation.data, self._client
        if not operation.is_open:
            return
        if coordinator is None:
            self._ask_offsets_later(operation)
            return
        principal = client.administrator if operation.f == "final-offsets" else client.principal
        request = messages.OffsetFetchRequest(
            data.group, tuple(data.partitions), data.require_stable is not False, principal
        )
        client.ask(coordinator, "group", request, self._on_offsets, coordinator, operation)

    def _ask_offsets_later(self, operation: Operation) -> None:
        client = self._client
        client.try_later(
            operation, client.coordinators.find, operation.data.group, operation, self._ask_offsets, operation
        )

    def _on_offsets(
        self, response: messages.OffsetFetchResponse | None, coordinator: int, operation: Operation
    ) -> None:
        client = self._client
        error = errors.DISCONNECTED if response is None else response.error
        client.coordinators.note_answer(operation.data.group, coordinator, error)
        if response is not None and error is None:
            offsets = {partition_name(tp): offset for tp, offset in response.offsets}
            fetched = zip(response.offsets, response.leader_epochs, strict=False)
            epochs = {partition_name(tp): epoch for (tp, _), epoch in fetched if epoch >= 0}
            value = {"offsets": offsets, "leader_epochs": epochs}
            client.complete(operation, OK, value, coordinator_epoch=response.coordinator_epoch)
        elif error in AUTHORISATION_FAILED:
            client.complete(operation, FAIL, None, error)
        else:
            self._ask_offsets_later(operation)
