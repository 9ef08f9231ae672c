"""The admin client's requests to a group coordinator: it sets offsets, deletes offsets and deletes groups.

Each request is sent once (alterConsumerGroupOffsets, deleteConsumerGroupOffsets, deleteConsumerGroups). Deletions use
the admin principal.
"""

from typing import Any

from fencepost.histories.event import FAIL, OK
from fencepost.model.client.classification import COMMIT, GROUP_DELETION
from fencepost.model.client.client_process import ClientProcess
from fencepost.model.client.groups.membership import NO_GENERATION
from fencepost.model.client.operation import Operation
from fencepost.model.protocol import errors
from fencepost.model.protocol import group as messages


class GroupAdministrator:
    """Runs `delete-group` {group}, `delete-offsets` {group, partitions} and `commit-offsets` {group, offsets}.

    `offsets` is a list of [topic, partition, offset]. They are all of one topic, and may have a `retention_us`.
    """

    def __init__(self, client: ClientProcess) -> None:
        self._client = client

    def commit(self, operation: Operation) -> None:
        """Commit the given offsets without being a member. Only an empty group accepts that."""
        data = operation.data
        offsets = tuple(((topic, index), offset, -1) for topic, index, offset in data["offsets"])
        request = messages.OffsetCommitRequest(
            data["group"], NO_GENERATION, "", None, offsets, self._client.principal, data.get("retention_us")
        )
        names = {messages.partition_name(partition): offset for partition, offset, _ in offsets}
        self._begin(operation, {"offsets": names, "member": "", "generation": NO_GENERATION}, request)

    def delete_offsets(self, operation: Operation) -> None:
        partitions = tuple((topic, index) for topic, index in operation.data["partitions"])
        request = messages.OffsetDeleteRequest(operation.data["group"], partitions, self._client.administrator)
        self._begin(operation, {"partitions": list(map(messages.partition_name, partitions))}, request)

    def delete_group(self, operation: Operation) -> None:
        self._begin(operation, {}, messages.DeleteGroupRequest(operation.data["group"], self._client.administrator))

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
        response: messages.OffsetCommitResponse | messages.DeletionResponse | None,
        operation: Operation,
        coordinator: int,
    ) -> None:
        client = self._client
        error = errors.DISCONNECTED if response is None else response.error
        client.coordinators.note_answer(operation.data["group"], coordinator, error)
        if not operation.is_open:
            return
        if response is None or error is not None:
            request = COMMIT if operation.f == "commit-offsets" else GROUP_DELETION
            client.settle(operation, request, str(error))
            client.refuse(operation, request, str(error))
        elif isinstance(response, messages.OffsetCommitResponse) and response.refused:
            client.complete(operation, FAIL, None, next(iter(response.refused.values())))
        else:
            record = {"record_offset": response.record_offset, "partition": response.partition}
            client.complete(
                operation, OK, record if response.partition else None, coordinator_epoch=response.coordinator_epoch
            )
