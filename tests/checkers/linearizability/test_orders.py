"""The orders that a report draws are legal, complete, and cannot be extended."""

from functools import partial

import pytest

from benchmarks.generated import ReferenceCounter, ReferenceQueue, ReferenceRegister, generate
from fencepost.checkers.core.budget import no_limit
from fencepost.checkers.linearizability import Inconsistent, linearizable
from fencepost.checkers.linearizability.models import make_model
from fencepost.checkers.linearizability.operation import out_of_order
from fencepost.checkers.linearizability.orders import PartModel, legal_orders

OBJECTS = [
    (partial(ReferenceRegister, 4), make_model("etcd", 0)),
    (ReferenceCounter, make_model("counter")),
    (ReferenceQueue, make_model("fifo-queue")),
]


@pytest.mark.parametrize("is_pure", ["0", "1"])
def test_each_order_is_an_argument(monkeypatch: pytest.MonkeyPatch, is_pure: str) -> None:
    monkeypatch.setenv("FENCEPOST_PURE", is_pure)
    for seed in range(90):
        make_object, model = OBJECTS[seed % 3]
        operations = generate(make_object, 4, 16, seed, crashed=0.08, bad=seed % 2 == 1)
        part, counterexample = PartModel(model, None), dict(linearizable(operations, model).counterexamples).get(None)
        orders = legal_orders(operations, part, counterexample, no_limit)
        assert orders, seed
        for order in orders:
            *_, state = part.init(), *part.states(part.init(), order.steps)
            blocked = [operation for operation, _ in order.remaining if not operation.crashed]
            later = {operation for operation in operations if not operation.crashed} - {*order.steps, *blocked}
            assert out_of_order([*([step] for step in order.steps), [*blocked, *later]]) is None
            assert len(set(order.steps)) == len(order.steps)
            assert bool(blocked) == bool(counterexample)
            illegal = blocked if order is orders[0] else blocked[:1]
            assert all(isinstance(model.step(state, operation), Inconsistent) for operation in illegal)
            assert all(operation.call > blocked[0].ret for operation in later)
