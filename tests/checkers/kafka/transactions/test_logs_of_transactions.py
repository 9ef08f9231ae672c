"""The rules of transactions that read the logs. Each test changes one event of a correct run."""

from collections.abc import Callable

import pytest
from small_runs.stored_specs import spec_named
from small_runs.transactional_run import transactional_run
from written.checked_history import broken_rules, result_of
from written.producer_history import KEY, ProducerHistory
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.transactions.markers import Markers
from fencepost.checkers.kafka.transactions.offsets import TransactionalOffsets
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.harness.judging.run import run as simulate
from fencepost.histories.event import Event


def changed(f: str, after_ms: int, is_meant: Callable[[Event], object], **fields: object) -> list[Event]:
    """Return the run's events. The first such event after that time has other fields, or other fields in its value."""
    events = list(transactional_run().events)
    event = next(
        one
        for one in events
        if one.f == f and one.time_us >= after_ms * 1000 and one.type != "invoke" and is_meant(one)
    )
    own = {name: fields.pop(name) for name in ("type", "error") if name in fields}
    events[event.index] = event._replace(**own, value={**event.value, **fields})
    return events


def in_state(name: str, key: str = "app") -> Callable[[Event], bool]:
    return lambda event: (event.key, event.value["state"]) == (key, name)


def of_app(event: Event) -> bool:
    return event.key == "app"


def first_of(checker: type, events: list[Event]) -> tuple[str, str]:
    violation = result_of(transactional_run().header, events, checker).violations[0]
    return violation.rule, violation.message


def test_a_correct_run_is_valid_for_every_checker_of_transactions():
    verdicts = {result.checker: result.verdict for result in transactional_run().results}
    assert transactional_run().verdict == "valid"
    assert {
        verdicts[name]
        for name in (
            "transaction-reads",
            "exactly-once",
            "transaction-progress",
            "transaction-markers",
            "transactional-offsets",
            "transaction-timeouts",
        )
    } == {"valid"}


@pytest.mark.parametrize(
    ("change", "rule", "words"),
    [
        (("txn-state-written", 0, in_state("PrepareCommit"), {"state": "PrepareAbort"}), "DecisionIsFinal", "no coord"),
        (
            ("txn-state-written", 0, in_state("PrepareCommit"), {"partitions": ["orders-0", "orders-1", "results-0"]}),
            "DecisionIsFinal",
            "results-0 had not replicated its marker",
        ),
        (("txn", 0, of_app, {"type": "fail"}), "TxnAtomicity", "never asked to commit"),
        (("txn", 2000, of_app, {"type": "ok"}), "TxnAtomicity", "was acknowledged as committed"),
        (("txn", 0, of_app, {"offsets": {"orders-0": 7}}), "TxnAtomicity", "committed without its offsets"),
        (("poll", 2700, bool, {"isolation_level": "read_committed"}), "NoPrecommittedRead", "no marker for it"),
        (
            ("txn", 0, of_app, {"sends": [["orders-0", "lost", None], ["orders-0", "p0-0", 0]]}),
            "ProducerOrder",
            "later",
        ),
    ],
)
def test_markers_must_fit_decisions_and_clients(change, rule, words):
    found, message = first_of(Markers, changed(*change[:3], **change[3]))
    assert (found, words in message) == (rule, True), message


def test_a_leader_must_refuse_an_old_epoch():
    batch = next(
        one
        for one in transactional_run().events
        if one.time_us > 2_000_000 and one.key == "orders-0" and one.value.get("transactional")
    )
    events = changed("log-append", 2000, batch.__eq__, producer=[batch.value["producer"][0], 0, 0])
    assert first_of(Markers, events)[0] == "ProducerFencing"


def test_a_marker_must_not_end_two_transactions():
    events = changed("log-append", 2000, lambda one: one.value.get("marker"), marker=None, transactional=True)
    last = next(one for one in events if one.f == "txn" and one.time_us > 3_000_000 and one.key == "app")
    assert last.type == "ok"
    result = result_of(transactional_run().header, events, Markers)
    assert "MarkerEndsItsOwnTxn" in {violation.rule for violation in result.violations}


def test_a_fetch_returns_no_pending_offset_and_a_stable_one_the_latest():
    before, after = (
        one.value["offsets"] for one in transactional_run().events if one.f == "fetch-offsets" and one.type == "ok"
    )
    assert before != after
    assert "open or aborted" in first_of(TransactionalOffsets, changed("fetch-offsets", 0, bool, offsets=after))[1]
    assert "later in the log" in first_of(TransactionalOffsets, changed("fetch-offsets", 4000, bool, offsets=before))[1]
    stable = [
        one._replace(value={**one.value, "require_stable": True}) if one.f == "fetch-offsets" else one
        for one in transactional_run().events
    ]
    assert "UNSTABLE_OFFSET_COMMIT" in first_of(TransactionalOffsets, stable)[1]


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (("txn-state-written", 0, in_state("Ongoing", "gone"), {"timeout_us": 9_000_000}), "after only"),
        (("txn", 2000, of_app, {"error": "PRODUCER_FENCED", "fatal": True}), "had no rival"),
        (("txn", 2000, of_app, {"error": "TIMED_OUT"}), "There was no fault"),
    ],
)
def test_a_producer_is_not_disturbed_without_a_reason(change, words):
    rule, message = first_of(TransactionTimeouts, changed(*change[:3], **change[3]))
    assert (rule, words in message) == ("NoSpuriousFatalError", True), message


def test_the_crash_of_a_client_is_no_error_of_the_cluster():
    events = changed("txn", 2000, of_app, error="CRASHED")
    assert not result_of(transactional_run().header, events, TransactionTimeouts).violations


@pytest.mark.parametrize(("last", "rule"), [("Ongoing", "NoHangingTransaction"), ("PrepareAbort", "TxnEventuallyEnds")])
def test_a_state_must_not_last_for_ever(last, rule):
    *events, end = transactional_run().events
    stuck = next(one for one in events if one.f == "txn-state-written" and in_state(last, "gone")(one))
    kept = [one for one in events if one.f != "txn-state-written" or one.key != "gone" or one.index <= stuck.index]
    kept = [one for one in kept if one.key != "gone" or one.process is None]
    result = result_of(transactional_run().header, [*kept, end._replace(time_us=60_000_000)], TransactionTimeouts)
    assert rule in {violation.rule for violation in result.violations}


def test_a_healthy_coordinator_must_abort_a_transaction_soon_after_its_timeout():
    events = changed("txn-state-written", 2500, in_state("Ongoing"), timeout_us=100_000)
    header = transactional_run().header
    header = {**header, "timing": {**header["timing"], "transaction_abort_interval_us": 100_000}}
    assert "was still open at 3.0" in result_of(header, events, TransactionTimeouts).violations[0].message


@pytest.mark.parametrize(("at_us", "broken"), [(3_700_000, ["OffsetInUseNeverExpires"]), (4_700_000, [])])
def test_an_offset_does_not_expire_while_it_is_pending(at_us, broken):
    events = [one for one in transactional_run().events if one.time_us < at_us]
    accepted = next(one for one in reversed(events) if one.f == "txn-offsets-accepted")
    expiry = accepted._replace(
        index=len(events),
        time_us=at_us,
        f="offset-expired",
        value={"of": "orders-0", "partition": accepted.value["partition"], "record_offset": 99},
    )
    assert broken_rules(transactional_run().header, [*events, expiry], TransactionalOffsets) == broken


def test_the_stable_fetch_of_a_deposed_coordinator_is_counted():
    header, events = transactional_run().header, transactional_run().events
    deposed = [one._replace(epochs={"coordinator_epoch": -1}) if one.f == "fetch-offsets" else one for one in events]
    assert result_of(header, events, TransactionalOffsets).unchecked == {}
    assert list(result_of(header, deposed, TransactionalOffsets).unchecked) == [("StableOffsetFetch", "not-yet-due")]


@pytest.mark.parametrize("is_deposed", [False, True])
def test_a_late_marker_ends_nothing_in_the_log_of_a_deposed_leader(is_deposed):
    history = ProducerHistory()
    history.writes_state("PrepareAbort", "timeout", partitions=(KEY,))
    history.commits_states()
    history.writes_state("CompleteAbort", "markers")
    if is_deposed:
        history.leads(2, 1, (2, 3))
    history.batch()
    history.marker()
    assert ("MarkerEndsItsOwnTxn" in result_of(history.header, history.events, Markers).counts) != is_deposed


def test_offsets_that_only_a_deposed_leader_has_acknowledged_are_not_missing() -> None:
    """A controller that no broker can reach deposes the coordinator, whose partition gets no later write."""
    result = simulate(spec_named("deposed-coordinator"))
    assert any(event.f == "txn-offsets-accepted" and event.key == "manual" for event in result.events)
    assert result.verdict == "valid"


@pytest.mark.parametrize(("holder", "broken"), [("worker", []), ("other", ["NoSpuriousFatalError"])])
def test_a_worker_is_refused_its_instance_id_only_if_another_member_holds_it(holder: str, broken: list[str]) -> None:
    history, error = WrittenHistory(transactions=True), "UNRELEASED_INSTANCE_ID"
    for type_ in ("invoke", "ok"):
        history.client(type_, "init-transactions", "app", {"producer": "p"})
    txn = {"producer": "p", "group": "g"}
    history.client("invoke", "txn", "app", txn)
    for request, instance in enumerate((holder, "worker")):
        join = {"api": "consumer-heartbeat", "member": f"m{request}", "instance": instance, "request": request}
        history.observe("group-request", 1, join, "g")
    history.observe("group-response", 1, {"request": 1}, "g", error=error)
    history.client("fail", "txn", "app", txn | {"sends": [], "end": "abort", "poll_error": error}, error=error)
    result = result_of(history.header, history.recorder.events, TransactionTimeouts)
    assert [violation.rule for violation in result.violations] == broken


@pytest.mark.parametrize(("why", "is_reported"), [("expired", False), ("markers", True)])
def test_a_plain_exception_may_stand_for_the_error_of_an_expired_id(why: str, is_reported: bool) -> None:
    history, producer = WrittenHistory(transactions=True, observations=["txn-state-written"]), {"producer": "p"}
    for type_ in ("invoke", "ok"):
        history.client(type_, "init-transactions", "app", producer)
    state = {"state": "Dead", "why": why, "partitions": [], "partition": "t-0", "record_offset": 0, "timeout_us": 1}
    history.observe(
        "log-append", 11, {"base_offset": 0, "records": ["app=None"], "topic_id": "t"}, "t-0", leader_epoch=0
    )
    history.observe("txn-state-written", 11, state, "app", producer_id=7, producer_epoch=0, coordinator_epoch=0)
    history.client("invoke", "txn", "app", producer)
    history.observe("txn-response", 11, {"request": 1}, "app", error="INVALID_PRODUCER_ID_MAPPING")
    failure = producer | {"sends": [], "end": "abort", "fatal": True}
    history.client("fail", "txn", "app", failure, error="KafkaException")
    result = result_of(history.header, history.recorder.events, TransactionTimeouts)
    assert not result.crashed, result.notes
    assert any("KafkaException" in violation.message for violation in result.violations) == is_reported
