"""The admin client's requests to a group coordinator: it sets and deletes offsets, and reads and deletes groups.

Each request is sent once (alterConsumerGroupOffsets, deleteConsumerGroupOffsets, deleteConsumerGroups). Deletions use
the admin principal.
"""

from typing import Any

from fencepost.histories.event import FAIL, INFO, OK
from fencepost.model.client.classification import COMMIT, GROUP_DELETION
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.membership import NO_GENERATION
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages
from fencepost.model.protocol.consumer_group import (
    DescribedConsumer,
    DescribedMember,
    DescribeGroupRequest,
    DescribeGroupResponse,
    ListGroupsRequest,
    ListGroupsResponse,
)


class GroupAdministrator:
    """Runs `delete-group` {group}, `delete-offsets` {group, partitions} and `commit-offsets` {group, offsets}.

    `offsets` is a list of [topic, partition, offset]. They may have a `retention_us`.
    """

    def __init__(self, client: ClientProcess) -> None:
        self._client = client

    def commit(self, operation: Operation) -> None:
        """Commit these offsets without being a member. Only an empty group accepts that, and not in a generation."""
        data = operation.data
        offsets = tuple(((topic, index), offset, -1) for topic, index, offset in data.offsets)
        generation, member = (data.generation, "forgotten") if data.generation is not None else (NO_GENERATION, "")
        request = messages.OffsetCommitRequest(
            data.group, generation, member, None, offsets, self._client.principal, data.retention_us
        )
        names = {messages.partition_name(partition): offset for partition, offset, _ in offsets}
        self._begin(operation, {"offsets": names, "member": member, "generation": generation}, request)

    def delete_offsets(self, operation: Operation) -> None:
        partitions = tuple((topic, index) for topic, index in operation.data.partitions)
        request = messages.OffsetDeleteRequest(operation.data.group, partitions, self._client.administrator)
        self._begin(operation, {"partitions": list(map(messages.partition_name, partitions))}, request)

    def delete_group(self, operation: Operation) -> None:
        self._begin(operation, {}, messages.DeleteGroupRequest(operation.data.group, self._client.administrator))

    def describe(self, operation: Operation) -> None:
        """Run `describe-group` {group, protocol}."""
        protocol = operation.data.protocol or self._client.config.group_protocol.lower()
        self._begin(operation, {}, DescribeGroupRequest(operation.data.group, protocol, self._client.administrator))

    def list_groups(self, operation: Operation) -> None:
        """Ask one broker. Kafka's admin client asks each, and joins the lists."""
        client = self._client
        client.invoke(operation, None, {}, client.config.default_api_timeout_us)
        client.ask(client.any_broker(), "admin", ListGroupsRequest(client.administrator), self._on_listed, operation)

    def _on_listed(self, response: ListGroupsResponse | None, operation: Operation) -> None:
        if response is not None and response.error is None:
            self._client.complete(operation, OK, {"groups": {group.group: group.state for group in response.groups}})
        else:
            self._client.complete(operation, FAIL, None, errors.DISCONNECTED if response is None else response.error)

    def _begin(self, operation: Operation, value: dict[str, Any], request: Any) -> None:
        client = self._client
        client.invoke(operation, request.group, value, client.config.default_api_timeout_us)
        client.coordinators.find(request.group, operation, self._send, operation, request)

    def _send(self, coordinator: int | None, operation: Operation, request: Any) -> None:
        client = self._client
        if not operation.is_open:
            return
        if coordinator is None:
            client.try_later(
                operation, client.coordinators.find, request.group, operation, self._send, operation, request
            )
        else:
            client.attempt(operation, coordinator, "group", request, self._on_response, coordinator)

    def _on_response(
        self,
        response: messages.OffsetCommitResponse | messages.DeletionResponse | DescribeGroupResponse | None,
        operation: Operation,
        coordinator: int,
    ) -> None:
        client = self._client
        error = errors.DISCONNECTED if response is None else response.error
        client.coordinators.note_answer(operation.data.group, coordinator, error)
        if not operation.is_open:
            return
        if response is None or error is not None:
            request = COMMIT if operation.f == "commit-offsets" else GROUP_DELETION
            client.settle(operation, request, str(error))
            client.refuse(operation, request, str(error))
        elif isinstance(response, DescribeGroupResponse):
            client.complete(operation, OK, _description(response))
        elif isinstance(response, messages.OffsetCommitResponse) and response.refused:
            # The coordinator has committed the offsets of the other topics, so the error does not mean "no effect".
            is_partial = any(topic not in response.refused for topic, _, _ in operation.data.offsets)
            client.complete(operation, INFO if is_partial else FAIL, None, next(iter(response.refused.values())))
        else:
            record = {"record_offset": response.record_offset, "partition": response.partition}
            client.complete(
                operation, OK, record if response.partition else None, coordinator_epoch=response.coordinator_epoch
            )


def _description(response: DescribeGroupResponse) -> dict[str, Any]:
    """Return the members' partitions and the static members, for the history. Topic ids become names."""
    members: list[DescribedMember | DescribedConsumer] = [*response.members, *response.consumers]
    return {
        "members": {
            member.member_id: [f"{topic.partition('@')[0]}-{index}" for topic, index in member.assignment]
            for member in members
        },
        "static": [member.member_id for member in members if member.instance_id is not None],
    }
