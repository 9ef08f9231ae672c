"""The rules of transactions that need only the clients' history, as on a real cluster."""

import pytest
from written.checked_history import broken_rules, result_of, results_of
from written.kafka_transactions import REAL, TransactionHistory

from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.checkers.kafka.run.served_clients import ServedClients
from fencepost.checkers.kafka.transactions.exactly_once import ExactlyOnce
from fencepost.checkers.kafka.transactions.fencing import ReplacedProducers
from fencepost.checkers.kafka.transactions.progress import TransactionProgress
from fencepost.checkers.kafka.transactions.reads import TransactionReads

X, Y = ("a-0", "x", 0), ("b-0", "y", 0)


@pytest.fixture
def history() -> TransactionHistory:
    """A history in which one transaction has committed and was read."""
    made = TransactionHistory()
    made.init()
    made.txn("ok", ("c-0", "first", 0))
    made.final_read("c-0", {0: "first"})
    return made


@pytest.mark.parametrize(
    ("outcome", "in_a", "in_b", "broken"),
    [
        ("ok", True, True, []),
        ("ok", True, False, ["TxnAtomicity"]),
        ("ok", False, False, ["TxnAtomicity"]),
        ("info", True, True, []),
        ("info", False, False, []),
        ("info", False, True, ["TxnAtomicity"]),
        ("fail", False, False, []),
        ("fail", True, False, ["NoAbortedRead"]),
    ],
)
def test_a_transaction_is_read_whole_or_not_at_all(history, outcome, in_a, in_b, broken):
    history.txn(outcome, X, Y)
    history.final_read("a-0", {0: "x"} if in_a else {})
    history.final_read("b-0", {0: "y"} if in_b else {})
    assert broken_rules(REAL, history.events, TransactionReads) == broken


def test_a_commit_must_include_a_record_whose_send_failed(history):
    history.txn("ok", X, ("a-0", "too large", None))
    history.final_read("a-0", {0: "x"})
    assert broken_rules(REAL, history.events, TransactionReads) == ["TxnAtomicity"]


def test_a_record_beyond_the_final_read_is_unknown(history):
    history.txn("ok", ("a-0", "x", 5))
    history.final_read("a-0", {}, stable=5)
    assert result_of(REAL, history.events, TransactionReads).verdict == "unknown"


@pytest.mark.parametrize(("is_committed", "broken"), [(True, ["NoPrecommittedRead"]), (False, [])])
def test_only_read_uncommitted_may_return_the_record_of_an_open_transaction(history, is_committed, broken):
    begun = history.begin()
    history.poll("a-0", {0: "x"}, is_committed)
    history.end(begun, "ok", X)
    history.final_read("a-0", {0: "x"})
    assert broken_rules(REAL, history.events, TransactionReads) == broken


def test_two_transactions_may_not_poll_each_other(history):
    one, other = history.begin(), history.begin("b", "other", 1)
    history.end(one, "ok", X, polls=[{"b-0": [[0, "y"]]}])
    history.end(other, "ok", Y, polls=[{"a-0": [[0, "x"]]}])
    assert broken_rules(REAL, history.events, TransactionReads) == ["NoPrecommittedRead"]


@pytest.mark.parametrize(("middle", "broken"), [("ok", ["NoCommittedRecordSkipped"]), ("fail", [])])
def test_a_poll_skips_only_aborted_records(history, middle, broken):
    for offset, outcome in enumerate(("ok", middle, "ok")):
        history.txn(outcome, ("a-0", f"r{offset}", 2 * offset))
    history.poll("a-0", {0: "r0", 4: "r2"})
    history.poll("a-0", {0: "r0", 2: "r1", 4: "r2"}, is_committed=middle == "ok")
    assert broken_rules(REAL, history.events, TransactionReads) == broken
    if middle == "fail":
        assert not result_of(REAL, history.events, ClientGuarantees).violations


@pytest.mark.parametrize(
    ("read", "broken"),
    [({0: "x", 1: "z", 2: "z"}, ["duplicate"]), ({0: "z", 1: "x"}, ["ProducerOrder"]), ({0: "x", 1: "z"}, [])],
)
def test_the_records_of_a_producer_are_read_once_and_in_order(history, read, broken):
    history.txn("ok", X, ("a-0", "z", 1))
    history.final_read("a-0", read)
    assert broken_rules(REAL, history.events, ClientGuarantees) == broken


@pytest.mark.parametrize(("polled", "broken"), [("x", []), ("z", ["PartitionLogLinearizable"])])
def test_reads_agree_on_each_offset_of_a_partition_with_markers(history, polled, broken):
    history.txn("ok", X, ("a-0", "z", 3), polls=[{"a-0": [[0, polled]]}])
    history.final_read("a-0", {0: "x", 3: "z"})
    result = result_of(REAL, history.events, ClientGuarantees)
    assert ([each.rule for each in result.violations][:1], result.gaps) == (broken, [])


@pytest.mark.parametrize(
    ("version", "fault", "stall_s", "pause_s", "is_named"),
    [
        (1, "hold", 4, 0, True),
        (2, "hold", 4, 0, False),
        (1, "clock-skew", 4, 0, False),
        (1, "hold", 0, 0, False),
        (1, "hold", 4, 20, False),
    ],
)
def test_the_known_flaw_is_named_only_soon_after_a_resent_request(version, fault, stall_s, pause_s, is_named):
    history, epochs = TransactionHistory(), {"transaction_version": version}
    first = history.begin()
    history.recorder.fault(history.tick(), fault, 1, {"nodes": [1], "duration_us": 5_000_000})
    history.now_us += stall_s * 1_000_000
    history.end(first, "fail", X, epochs=epochs)
    history.now_us += pause_s * 1_000_000
    history.txn("ok", Y, epochs=epochs)
    history.final_read("b-0", {})
    (violation,) = result_of(REAL, history.events, TransactionReads).violations
    assert ("KAFKA-17754" in violation.message) == is_named


def test_a_run_without_a_commit_or_a_committed_read_is_no_evidence(history):
    assert result_of(REAL, history.events, TransactionReads).verdict == "valid"
    for outcome, is_committed in (("fail", True), ("ok", False)):
        other = TransactionHistory()
        other.txn(outcome, X)
        other.poll("a-0", {0: "x"} if outcome == "ok" else {}, is_committed)
        assert result_of(REAL, other.events, TransactionReads).verdict == "unknown"


def test_transactions_that_the_header_does_not_announce_are_not_valid(history):
    (result,) = results_of({**REAL, "transactions": False}, history.events, TransactionReads, ServedClients)
    assert result.verdict == "unknown"


def pipeline(*outcomes: str, committed: int, inputs: int = 1, **consumer: str) -> TransactionHistory:
    """Return a history in which each transaction transforms offset 0 of the input."""
    history = TransactionHistory()
    for place, outcome in enumerate(outcomes):
        history.end(
            history.begin(group="g", transform=True, **consumer),
            outcome,
            ("out-0", f"o{place}", place),
            inputs={f"o{place}": ["in-0", 0]},
            offsets={"in-0": 1},
            polls=[{"in-0": [[0, "i0"]]}],
        )
    history.final_read("in-0", {offset: f"i{offset}" for offset in range(inputs)})
    history.final_read("out-0", {place: f"o{place}" for place, outcome in enumerate(outcomes) if outcome != "fail"})
    history.call("final-offsets", "g", {}, {"offsets": {"in-0": committed}})
    return history


@pytest.mark.parametrize(
    ("history", "words"),
    [
        (pipeline("fail", "ok", committed=1, inputs=2), None),
        (pipeline("info", "ok", committed=1), "more than once"),
        (pipeline("ok", committed=2, inputs=2), "no committed output"),
        (pipeline("ok", committed=-1), "again"),
    ],
)
def test_each_input_below_the_committed_offset_has_one_output(history, words):
    result = result_of(REAL, history.events, ExactlyOnce)
    assert [words in each.message for each in result.violations] == [True] * bool(words)
    assert result.verdict == ("invalid" if words else "valid")


@pytest.mark.parametrize(("committed", "verdict"), [(2, "valid"), (3, "invalid")])
def test_a_deleted_output_explains_only_its_own_input(committed, verdict):
    history = TransactionHistory()
    for place in range(2):
        fields = {"inputs": {f"o{place}": ["in-0", place]}, "offsets": {"in-0": place + 1}}
        history.end(history.begin(group="g", transform=True), "ok", ("out-0", f"o{place}", place), **fields)
    history.final_read("in-0", {offset: f"i{offset}" for offset in range(3)})
    history.final_read("out-0", {1: "o1"}, start=1)
    history.call("final-offsets", "g", {}, {"offsets": {"in-0": committed}})
    result = result_of(REAL, history.events, ExactlyOnce)
    assert (result.verdict, result.unchecked) == (verdict, {("ExactlyOnceTransform", "not-observed"): 1})


@pytest.mark.parametrize(("outcome", "committed", "is_tested"), [("fail", -1, False), ("ok", 1, True)])
def test_a_simulated_run_says_if_its_pipeline_had_no_output(outcome, committed, is_tested):
    header = {key: value for key, value in REAL.items() if key != "target"}
    result = result_of(header, pipeline(outcome, committed=committed).events, ExactlyOnce)
    assert ["was not tested" in note for note in result.notes] == [True] * (not is_tested)
    assert (("ExactlyOnceTransform", "not-observed") in result.unchecked) is not is_tested
    assert not result.gaps


def test_a_real_pipeline_without_output_is_only_idle(history):
    """A property test sets such an example aside, and would fail for any other gap."""
    history.end(history.begin(group="g", transform=True), "ok")
    result = result_of(REAL | {"claims": []}, history.events, ExactlyOnce)
    assert [gap.kind for claim in result.claims for gap in claim.gaps] == ["idle-workload"]


def test_the_output_for_an_aborted_input_is_expected_at_read_uncommitted():
    history = pipeline("ok", committed=1, inputs=0, isolation_level="read_uncommitted")
    history.txn("fail", ("in-0", "i0", 0))
    assert [each.reason for each in result_of(REAL, history.events, ExactlyOnce).excused] == ["read-uncommitted"]
    assert broken_rules({**REAL, "excuses": False}, history.events, ExactlyOnce) == ["ExactlyOnceTransform"]


@pytest.mark.parametrize(
    ("outcome", "sends", "broken"), [("ok", [X], ["ProducerFencing"]), ("info", [X], []), ("ok", [], [])]
)
def test_a_replaced_producer_commits_nothing(history, outcome, sends, broken):
    begun = history.begin()
    history.init("b")
    history.end(begun, outcome, *sends)
    assert broken_rules(REAL, history.events, ReplacedProducers) == broken


@pytest.mark.parametrize(("commits", "broken"), [(False, ["TxnEventuallyEnds"]), (True, [])])
def test_an_id_works_again_after_the_faults(history, commits, broken):
    history.heal()
    for _ in range(6):
        history.init("b", type_="info")
    if commits:
        history.txn("ok", X, producer="b")
    assert broken_rules(REAL, history.events, TransactionProgress) == broken


def test_a_stuck_id_names_the_partitions_that_it_needs(history):
    history.heal()
    history.txn("info", X, producer="b", error="TIMED_OUT")
    for _ in range(6):
        history.init("b", type_="info")
    (violation,) = result_of(REAL, history.events, TransactionProgress).violations
    assert violation.details.keys == (X[0],)


def test_failures_that_are_too_early_to_judge_are_counted(history):
    history.heal()
    history.init("b", type_="info")
    assert result_of(REAL, history.events, TransactionProgress).unchecked == {("TxnEventuallyEnds", "not-yet-due"): 1}


@pytest.mark.parametrize(
    ("wait_us", "is_replaced", "broken"),
    [(0, False, []), (0, True, ["NoHangingTransaction"]), (30_000_000, False, ["NoHangingTransaction"])],
)
def test_a_transaction_blocks_reads_only_until_its_timeout_or_a_successor(history, wait_us, is_replaced, broken):
    history.txn("fail", ("a-0", "x", 4), end=None)
    history.heal()
    history.now_us += wait_us
    if is_replaced:
        history.init("b")
    history.final_read("a-0", {}, stable=4)
    result = result_of(REAL, history.events, TransactionProgress)
    assert [violation.rule for violation in result.violations] == broken
    assert result.unchecked == ({} if broken else {("NoHangingTransaction", "not-yet-due"): 1})


@pytest.mark.parametrize(("start", "broken"), [(6, []), (5, ["NoHangingTransaction"])])
def test_an_expired_transaction_holds_reads_at_the_log_start_offset(history, start, broken):
    history.txn("fail", ("a-0", "x", 4), end=None)
    history.heal()
    history.final_read("a-0", {}, stable=6, start=start)
    assert broken_rules(REAL, history.events, TransactionProgress) == broken


@pytest.mark.parametrize(("start", "broken"), [(4, []), (3, ["NoHangingTransaction"])])
def test_an_unacknowledged_send_may_hold_reads_at_the_log_start_offset(history, start, broken):
    history.txn("ok", ("a-0", "x", 4))
    history.txn("fail", ("a-0", "y", None), end=None)
    history.heal()
    history.final_read("a-0", {}, stable=4, start=start)
    assert broken_rules(REAL, history.events, TransactionProgress) == broken


@pytest.mark.parametrize(("stable", "broken"), [(4, ["NoHangingTransaction"]), (5, [])])
def test_an_open_transaction_does_not_explain_that_another_one_hangs(history, stable, broken):
    history.txn("ok", ("a-0", "x", 4))
    history.heal()
    history.begin("b", "other", 1)
    history.final_read("a-0", {}, stable=stable)
    assert broken_rules(REAL, history.events, TransactionProgress) == broken


@pytest.mark.parametrize(
    ("failed", "replicas", "verdict"),
    [([3], [2, 3], "valid"), ([3], [1, 2, 3], "invalid"), ([103], None, "invalid"), ([3], None, "unknown")],
)
def test_on_a_real_cluster_a_stuck_transaction_must_need_the_failed_node(failed, replicas, verdict):
    """replicas: those of the coordinator's partition, if that was polled."""
    history = TransactionHistory()
    if replicas is not None:
        seen = {"topic_id": "t", "isr": replicas, "replicas": replicas, "told_by": 2}
        history.recorder.observe(0, "leader-seen", 2, "__transaction_state-0", seen, None, {"leader_epoch": 0})
    history.recorder.fault(history.tick(), "heal", None, {"quiet_us": 0, "outside": failed})
    history.init(type_="info")
    assert result_of(REAL, history.events, TransactionProgress).verdict == verdict
