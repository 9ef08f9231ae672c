"""Transactions in property tests."""

import pytest
from hypothesis import given, settings

from fencepost.histories.errors import InputError
from fencepost.strategies import TRANSACTIONAL, scenarios, transactions


@settings(max_examples=6, derandomize=True)
@given(workload=transactions())
def test_generated_transactions_are_valid(cluster, workload):
    cluster.run([], workload).assert_valid()


@pytest.mark.soak
@settings(max_examples=60, derandomize=True)
@given(scenario=scenarios(functions=TRANSACTIONAL))
def test_generated_transactions_survive_faults(cluster, scenario):
    cluster.run(*scenario).assert_valid()


@pytest.mark.fencepost(workload="transactions")
def test_the_marker_chooses_the_workload(cluster):
    run = cluster.run([])
    run.assert_valid()
    assert any(event.f == "txn" and event.type == "ok" for event in run.events)
    with pytest.raises(InputError, match="plain or transactions"):
        cluster.run([], "txn")
