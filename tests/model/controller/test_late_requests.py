"""The controller drops an abandoned AlterPartition if its retry may have been refused."""

from types import SimpleNamespace

from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.protocol.controller import AlterPartitionRequest

REQUEST = AlterPartitionRequest(1, 5, "orders@1", 0, 2, 3, ((1, 5), (2, 6)))
AWAITED, ABANDONED = SimpleNamespace(is_abandoned=False), SimpleNamespace(is_abandoned=True)


def test_a_request_that_arrives_after_its_retry_is_dropped():
    late = LateRequests()
    late.note_claim()
    assert [late.is_overtaken(REQUEST, reply) for reply in (ABANDONED, AWAITED, ABANDONED)] == [False, False, True]


def test_a_request_is_dropped_if_another_controller_may_have_refused_its_retry():
    late = LateRequests()
    late.note_claim()
    late.note_claim()
    assert [late.is_overtaken(REQUEST, reply) for reply in (ABANDONED, AWAITED)] == [True, False]
