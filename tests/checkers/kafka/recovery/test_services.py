"""One service fails from a certain moment on, while all else works. Clients try each service after the heal."""

from collections.abc import Callable
from typing import Any

import pytest

from fencepost.harness.runs.run import run
from fencepost.harness.simulation.spec import RunSpec
from fencepost.model.broker.consumer_requests import ConsumerRequests
from fencepost.model.broker.groups.classic.membership import GroupMembership
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse
from fencepost.model.protocol.data import FetchResponse
from fencepost.model.protocol.group import OffsetCommitResponse

DEAD_FROM_US = 3_000_000
SPEC = RunSpec(seed=1, duration_us=4_000_000, faults=[])


def no_join(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, home, request, reply: (
        None if self._node.now_us > DEAD_FROM_US else original(self, home, request, reply)
    )


def no_commit(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, request, reply: (
        reply.send(OffsetCommitResponse(errors.COORDINATOR_LOAD_IN_PROGRESS))
        if self._node.now_us > DEAD_FROM_US
        else original(self, request, reply)
    )


def nothing_fetched(original: Callable[..., Any]) -> Callable[..., Any]:
    return lambda self, request, reply: (
        reply.send(FetchResponse(None, 0, 0, ()))
        if self._node.now_us > DEAD_FROM_US and request.principal != "User:admin"
        else original(self, request, reply)
    )


def no_administration(*operations: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    return lambda original: (
        lambda self, request, reply: (
            reply.send(AdminResponse(errors.NOT_CONTROLLER))
            if self._node.now_us > DEAD_FROM_US and request.request.operation in operations
            else original(self, request, reply)
        )
    )


@pytest.mark.parametrize(
    ("owner", "method", "broken", "rule"),
    [
        (GroupMembership, "join", no_join, "GroupEventuallyJoined"),
        (GroupCoordinator, "handle_offset_commit", no_commit, "CommitEventuallyAccepted"),
        (ConsumerRequests, "handle_fetch", nothing_fetched, "EventuallyConsumed"),
        (QuorumController, "handle_envelope", no_administration("create-topic"), "EventuallyAdministered"),
        (QuorumController, "handle_envelope", no_administration("create-acl"), "EventuallyAdministered"),
    ],
)
def test_a_failed_service_is_reported(
    monkeypatch: pytest.MonkeyPatch, owner: type, method: str, broken: Callable[..., Any], rule: str
) -> None:
    monkeypatch.setattr(owner, method, broken(getattr(owner, method)))
    found = {violation.rule for result in run(SPEC).results for violation in result.violations}
    assert rule in found


def test_working_services_are_not_reported() -> None:
    assert run(SPEC).verdict == "valid"
