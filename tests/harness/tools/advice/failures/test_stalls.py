"""The stalls that `advise` measures follow from the user's settings."""

from fencepost.harness.spec.release_defaults import release_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.failures.stalls import measure_stalls
from fencepost.harness.tools.advice.wording.stall_words import stall_data, stall_lines

CONSUMERS = {"session.timeout.ms": "10000", "heartbeat.interval.ms": "1000", "max.poll.interval.ms": "20000"}


def test_the_timeouts_of_clients_decide_the_stalls():
    spec = RunSpec(0, producer_properties={"transaction.timeout.ms": "15000"}, consumer_properties=CONSUMERS)
    stalls = measure_stalls(spec, is_shortened=True)
    data = stall_data(stalls)
    transaction, rebalance = data["transaction_seconds"], data["rebalance_seconds"]
    assert transaction["restart"] < 1 < 15 <= transaction["timeout"] <= 26
    assert max(rebalance["join"], rebalance["leave"]) <= 1.5
    assert 9 <= rebalance["crash"] <= 12 < 15 <= rebalance["stuck"] <= 22
    assert "transaction.timeout.ms=15000" in dict(stall_lines(stalls, release_of("kraft", None, None)))["timeout"]
    assert "No timeout ends it" in dict(stall_lines(stalls, release_of("kraft", "3.5", None)))["hanging"]


def test_a_case_that_cannot_run_has_a_reason_and_no_figure():
    spec = RunSpec(0, producer_properties={"transaction.timeout.ms": "1000000"}, consumer_properties=CONSUMERS)
    data = stall_data(measure_stalls(spec, is_shortened=True))
    assert set(data["transaction_seconds"].values()) == {None}
    assert "INVALID_TRANSACTION_TIMEOUT" in data["not_measured"]["transactions"]
