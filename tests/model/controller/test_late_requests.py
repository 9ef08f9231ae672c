"""A request is late only by what its receiver has seen: a newer connection of the sender, or a newer epoch."""

from types import SimpleNamespace

from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.protocol.controller import AlterPartitionRequest

REQUEST = AlterPartitionRequest(1, 5, "orders@1", 0, 2, 3, ((1, 5), (2, 6)))
OLD, NEW = SimpleNamespace(peer=1, opened_us=10), SimpleNamespace(peer=1, opened_us=20)


def test_a_request_is_late_only_after_its_retry_has_arrived():
    late = LateRequests()
    assert [late.is_late_proposal(REQUEST, reply) for reply in (OLD, NEW, OLD, NEW)] == [False, False, True, False]


def test_other_brokers_and_other_channels_do_not_count():
    late = LateRequests()
    late.is_late_proposal(REQUEST, SimpleNamespace(peer=2, opened_us=20))
    late.is_late_envelope(object(), NEW)
    assert not late.is_late_proposal(REQUEST, OLD)


def test_a_request_is_late_if_another_controller_may_have_refused_its_retry():
    late = LateRequests()
    late.distrust_before(15)
    assert [late.is_late_proposal(REQUEST, reply) for reply in (OLD, NEW)] == [True, False]


def test_a_late_heartbeat_is_dropped_only_after_a_shutdown():
    late, request = LateRequests(), object()
    running, gone = (SimpleNamespace(fenced=is_gone, in_controlled_shutdown=is_gone) for is_gone in (False, True))
    assert not late.is_late_heartbeat(request, NEW, gone)
    assert [late.is_late_heartbeat(request, OLD, broker) for broker in (running, gone)] == [False, True]
