"""Which AlterPartition that its sender has given up a controller drops."""

from types import SimpleNamespace

from fencepost.model.controller.late_requests import LateRequests
from fencepost.model.protocol.controller import AlterPartitionRequest

REQUEST = AlterPartitionRequest(1, 5, "orders@1", 0, 2, 3, ((1, 5), (2, 6)))
AWAITED, GIVEN_UP = SimpleNamespace(is_abandoned=False), SimpleNamespace(is_abandoned=True)


def test_one_that_comes_after_its_repetition():
    late = LateRequests()
    late.note_claim()
    assert [late.is_overtaken(REQUEST, reply) for reply in (GIVEN_UP, AWAITED, GIVEN_UP)] == [False, False, True]


def test_one_whose_repetition_another_controller_may_have_refused():
    late = LateRequests()
    late.note_claim()
    late.note_claim()
    assert [late.is_overtaken(REQUEST, reply) for reply in (GIVEN_UP, AWAITED)] == [True, False]
