"""Transactions in property tests."""

import pytest
from hypothesis import given, settings

from fencepost.harness.property.strategies.operations import steady_load
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.kernel.randomness import Stream
from fencepost.strategies import TRANSACTIONAL, scenarios, transactions


@settings(max_examples=6, derandomize=True)
@given(workload=transactions())
@pytest.mark.soak
def test_generated_transactions_are_valid(cluster, workload):
    cluster.run([], workload).assert_valid()


def test_most_transactions_of_a_steady_load_stay_open_for_a_while():
    load = steady_load(Stream(1, "load"), RunSpec(0, duration_us=4_000_000), ["orders"], ["txn"])
    waiting = [one for one in load if any(step[0] == "pause" for step in one["steps"])]
    assert len(load) / 2 < len(waiting) < len(load)


@pytest.mark.soak
@settings(max_examples=60, derandomize=True)
@given(scenario=scenarios(functions=TRANSACTIONAL))
def test_generated_transactions_survive_faults(cluster, scenario):
    cluster.run(*scenario).assert_valid()


@pytest.mark.fencepost(workload="transactions")
@pytest.mark.soak
def test_the_marker_chooses_the_workload(cluster):
    run = cluster.run([])
    run.assert_valid()
    assert any(event.f == "txn" and event.type == "ok" for event in run.events)
    with pytest.raises(InputError, match="plain or transactions"):
        cluster.run([], "txn")


@pytest.mark.fencepost(workload="transactions")
def test_the_marker_needs_a_transaction_among_own_operations(cluster):
    write = {
        "at_us": 1_000_000,
        "client": 0,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 1,
        "acks": -1,
        "idempotent": True,
    }
    with pytest.raises(InputError, match="no operation is a txn"):
        cluster.run([], [write])
    worker = {
        "at_us": 1_500_000,
        "client": 1,
        "f": "txn",
        "key": "app",
        "group": "copy",
        "topics": ["orders"],
        "output": "results",
        "protocol": "consumer",
        "assignor": "range",
        "times": 10,
        "every": "200ms",
    }
    run = cluster.run([], [write, worker]).assert_valid()
    assert any(event.f == "member-epoch-sent" for event in run.events)
