"""A client's cache of group coordinators."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from fencepost.model.client.classification import FINAL_READS, JOIN
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import FindCoordinatorRequest, FindCoordinatorResponse

if TYPE_CHECKING:
    from fencepost.model.client.client_node import ClientNode
    from fencepost.model.client.operation import Operation

#: The errors after which a client looks for the coordinator again.
COORDINATOR_MOVED = (errors.NOT_COORDINATOR, errors.COORDINATOR_NOT_AVAILABLE, errors.DISCONNECTED)


class Coordinators:
    """Maps a group to the broker that coordinates it."""

    def __init__(self, client: "ClientNode") -> None:
        self._client = client
        self._known: dict[str, int] = {}

    def find(self, group: str, operation: "Operation | None", then: Callable[..., None], *args: object) -> None:
        """Call `then(coordinator id, *args)`. On a cache miss, ask any broker; the id is None if that fails.

        operation: the operation that needs the coordinator. It fails if the client may not describe the group
        (GroupAuthorizationException).
        """
        known = self._known.get(group)
        if known is not None:
            then(known, *args)
            return
        client = self._client
        by_administrator = operation is not None and operation.f in FINAL_READS
        client.request(
            client.any_broker(),
            "coordinator",
            FindCoordinatorRequest(group, client.administrator if by_administrator else client.principal),
            client.config.request_timeout_us // 3,
            self._on_found,
            group,
            operation,
            then,
            args,
        )

    def _on_found(
        self,
        response: FindCoordinatorResponse | None,
        group: str,
        operation: "Operation | None",
        then: Callable[..., None],
        args: tuple[object, ...],
    ) -> None:
        if response is None or response.error is not None:
            is_denied = response is not None and response.error == errors.GROUP_AUTHORIZATION_FAILED
            if is_denied and operation is not None and operation.is_open:
                self._client.refuse(operation, JOIN, errors.GROUP_AUTHORIZATION_FAILED)
            then(None, *args)
            return
        self._known[group] = response.coordinator_id
        then(response.coordinator_id, *args)

    def note_answer(self, group: str, broker: int, error: str | None) -> None:
        """Forget the coordinator if the error shows that it has moved."""
        if error in COORDINATOR_MOVED and self._known.get(group) == broker:
            del self._known[group]
