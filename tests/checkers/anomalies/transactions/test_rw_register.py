"""Elle's inference on registers: each anomaly by its example, Elle's own cases, and none in a serial store."""

from typing import Any

import pytest
from foreign.anomaly_examples import example_texts
from foreign.transaction_history import SerialStore, example, level_of, one_by_one, overlapping
from hypothesis import given, settings
from hypothesis import strategies as st

from fencepost.checkers.anomalies.report import AnomalyReport
from fencepost.checkers.anomalies.transactions import RW_REGISTER
from fencepost.checkers.anomalies.transactions.observations import Observations
from fencepost.checkers.anomalies.transactions.register_versions import VersionOrders
from fencepost.checkers.anomalies.transactions.rw_register import analyse
from fencepost.checkers.anomalies.transactions.transaction import transactions
from fencepost.histories.errors import HistoryError
from fencepost.histories.pairing import Call

WRITE_SKEW = "0: w x 1 w y 1", "1: r x 1 r y 1 w x 2", "2: r x 1 r y 1 w y 2"


def serializable(calls: list[Call], **assumptions: bool) -> AnomalyReport:
    return analyse(calls, consistency_models=["serializable"], **assumptions)


def steps(report: AnomalyReport, kind: str) -> list[tuple[str, Any]]:
    (case,) = [anomaly for anomaly in report.anomalies if anomaly.kind == kind]
    return sorted((step["kind"], step["key"]) for step in case.data["steps"])


@pytest.mark.parametrize("kind", list(RW_REGISTER.kinds))
def test_the_example_of_each_anomaly_shows_it(kind: str) -> None:
    words = example_texts("rw-register")[kind]
    calls = example(words, sequential=kind.endswith(("-process", "-realtime")))
    assert kind in analyse(calls, consistency_models=level_of(words), sequential_keys="sequential_keys" in words).kinds


class TestWithoutGraph:
    @pytest.mark.parametrize(
        ("text", "broken"),
        [("r y 2 w x 2 r x 2 w x 1 r x 1", False), ("r x 1 w x 2 r x 1", True), ("r x null r x 2", True)],
    )
    def test_internal(self, text: str, broken: bool) -> None:
        assert ("internal" in serializable(overlapping(f"0: {text}")).kinds) == broken

    def test_g1a(self) -> None:
        assert serializable(overlapping("0: r x 2", "1 fail: w x 2")).kinds == ["G1a"]
        assert not serializable(overlapping("0: r x 2", "1 info: w x 2")).kinds

    def test_g1b(self) -> None:
        report = serializable(overlapping("0: r x 2", "1: w x 2 w x 1"))
        assert "G1b" in report.kinds
        assert report.weakest_impossible == ["read-committed"]
        assert not serializable(overlapping("0: w x 1 w x 2", "1: r x null r x 2")).counts.get("G1b")

    def test_lost_update_of_a_version_that_was_never_written(self) -> None:
        report = serializable(one_by_one("0: r x 0 w x 1", "1: r x 0 w x 2"))
        assert report.kinds == ["lost-update"]
        assert sorted(report.weakest_impossible) == ["cursor-stability", "update-atomic"]


class TestCycles:
    def test_g1c_needs_no_assumption(self) -> None:
        calls = overlapping("0: w x 1 r y 1", "1: w y 1 r x 1")
        assert steps(serializable(calls), "G1c") == [("wr", "x"), ("wr", "y")]
        assert analyse(calls, consistency_models=["read-uncommitted"]).verdict == "valid"
        assert analyse(calls, consistency_models=(), anomalies=["G2-item"]).verdict == "unknown"

    def test_the_initial_state_comes_first(self) -> None:
        calls = overlapping("0: r x null r y 1", "1: w y 1 w x 2")
        assert steps(serializable(calls), "G-single") == [("rw", "x"), ("wr", "y")]

    def test_write_cycles_need_an_order_of_versions(self) -> None:
        lines = ["0: w x 1 w y 2", "1: w x 2 w y 1"]
        assert serializable(overlapping(*lines)).verdict == "unknown"
        calls = overlapping(*lines, "0: r x 2", "1: r y 2")
        assert "G0" not in serializable(calls).kinds
        assert "G0" in serializable(calls, sequential_keys=True).kinds

    def test_writes_follow_reads_where_that_is_assumed(self) -> None:
        calls = overlapping(*WRITE_SKEW)
        assert serializable(calls, exact=False).verdict == "valid"
        report = serializable(calls, wfr_keys=True)
        assert steps(report, "G2-item") == [("rw", "x"), ("rw", "y")]
        assert "whose writer had read the former" in report.words()

    def test_the_order_of_commits_may_come_from_a_field(self) -> None:
        def with_positions(*positions: Any) -> AnomalyReport:
            calls = overlapping("0: w x 1", "1: w x 2 w y 1", "2: r x 1 r y 1")
            stamped = [call._replace(extra_ok={"ts": at}) for call, at in zip(calls, positions, strict=True)]
            return analyse(stamped, consistency_models=["serializable"], transaction_order=("ts",))

        assert with_positions(5, 7.5, None).kinds == ["G-single"]
        assert with_positions(7, 5, 9).verdict == with_positions(5, 5, 5).verdict == "valid"
        with pytest.raises(HistoryError, match="no completion has this field"):
            with_positions(None, None, None)
        with pytest.raises(HistoryError, match="ts is 'soon', not a number"):
            with_positions(1, "soon", 3)

    def test_a_cycle_through_real_time_rules_out_no_level_without_it(self) -> None:
        calls = one_by_one("1: w y 2", "1: w y 3", "0: r y 2")
        assert analyse(calls, implied_keys=True).impossible_models == ["strict-serializable"]

    def test_options_that_would_decide_are_proposed(self) -> None:
        calls = overlapping(*WRITE_SKEW)
        notes = serializable(calls, exact=False).notes
        assert [note.partition(" this is")[0] for note in notes if "--option" in note] == ["with --option wfr_keys"]
        assert not any("--option" in note for note in serializable(overlapping("0: w x 1", "1: r x 1")).notes)

    def test_implied_assumptions_count_against_the_model(self) -> None:
        calls = one_by_one("0: w x 1", "1: w x 2", "2: r x 2", "3: r x 1")
        broken = analyse(calls, implied_keys=True)
        assert (broken.verdict, broken.weakest_impossible) == ("invalid", ["strict-serializable"])
        assert analyse(calls, exact=False).verdict == "valid"
        assert analyse(calls, implied_keys=True, consistency_models=["serializable"]).verdict == "valid"
        skew = overlapping(*WRITE_SKEW)
        assert analyse(skew, implied_keys=True, consistency_models=["serializable"]).weakest_impossible == [
            "serializable"
        ]

    def test_write_skew_behind_linearizable_keys(self) -> None:
        calls = [
            *one_by_one("0: r x 1 r y 1"),
            *[
                call._replace(call=call.call + 10, ret=(call.ret or 0) + 10, index=call.index + 10)
                for call in overlapping("1: r x 1 w y 2", "2: r y 1 w x 2")
            ],
        ]
        assert serializable(calls).verdict == "unknown"
        assert steps(serializable(calls, linearizable_keys=True), "G2-item") == [("rw", "x"), ("rw", "y")]
        permitted = analyse(calls, consistency_models=["read-committed"], linearizable_keys=True)
        assert (permitted.verdict, permitted.kinds) == ("unknown", [])
        assert permitted.notes[0].startswith("2 values were read but never written, first 1 in x by operation 0 ")

    def test_a_value_read_that_came_later_and_was_overwritten(self) -> None:
        calls = one_by_one("0: w x 1", "0: r x 2", "0: r x 1")
        report = analyse(calls, linearizable_keys=True)
        (case,) = [anomaly for anomaly in report.anomalies if anomaly.kind == "cyclic-versions"]
        assert case.data == {"key": "x", "values": [1, 2], "sources": ["initial-state", "linearizable-keys"]}
        assert report.weakest_impossible == ["read-uncommitted"]
        assert "cyclic-versions" not in analyse(one_by_one("0: w x 1", "0: r x 2"), linearizable_keys=True).kinds

    def test_an_assumption_that_contradicts_is_not_used_for_its_key(self) -> None:
        calls = one_by_one("0: r x 1", "0: r x null", "0: r x 4 w x 3", "0: w x 4")
        report = analyse(calls, wfr_keys=True, linearizable_keys=True)
        cyclic = [anomaly.data["values"] for anomaly in report.anomalies if anomaly.kind == "cyclic-versions"]
        assert sorted(map(sorted, [[0 if value is None else value for value in values] for values in cyclic])) == [
            [0, 1],
            [3, 4],
        ]
        assert report.kinds == ["G0-process", "cyclic-versions"]  # 4 was overwritten by 3 before it was written

    @pytest.mark.parametrize(
        ("earlier", "later", "order"),
        [
            ("w x 1 w x 2", "w x 3 w x 4 r x 4", (2, 4)),
            ("w x 1 w x 2", "r x 3 w x 5", (2, 3)),
            ("r x 1", "w x 3 w x 4", (1, 4)),
            ("r x 1", "r x 3 w x 5", (1, 3)),
            ("r x 1 w x 2", "r x 3 w x 4", (2, 3)),
        ],
    )
    @pytest.mark.parametrize("assumed", ["sequential-keys", "linearizable-keys"])
    def test_versions_that_others_can_see_are_ordered(
        self, earlier: str, later: str, order: tuple[int, int], assumed: str
    ) -> None:
        history = Observations(transactions(one_by_one(f"0: {earlier}", f"0: {later}"), "w"), tuple)
        known = VersionOrders(history, {assumed: True}).later["x"]
        assert [(one, other) for one, others in known.items() for other in others if one is not None] == [order]

    def test_an_indeterminate_transaction_orders_nothing_after_it(self) -> None:
        calls = one_by_one("0 info: w x 1", "0: r x 2", "1: w x 2", "1: r x 1")
        assert not analyse(calls, consistency_models=["read-committed"], sequential_keys=True).kinds

    def test_versions_of_overlapping_transactions_are_not_ordered(self) -> None:
        calls = overlapping("0: r x null", "1: w x 4", "2: r y null", "0: r x 4")
        assert serializable(calls, linearizable_keys=True).verdict == "valid"

    def test_many_versions_behind_the_initial_state_are_linked_in_a_row(self) -> None:
        lines = [f"0: w x {value}" for value in range(1, 9)]
        calls = one_by_one(*lines, "1: r x null", "2: r x 8")
        report = analyse(calls, linearizable_keys=True)
        assert report.kinds == ["G-single-realtime", "cyclic-versions"]

    def test_a_crashed_write_that_was_read_takes_part(self) -> None:
        calls = overlapping("0 info: w x 1 w y 1", "1: r x 1 r y null")
        assert steps(serializable(calls), "G-single") == [("rw", "y"), ("wr", "x")]


class TestInitialValue:
    def test_a_read_of_it_is_a_read_of_the_initial_state(self) -> None:
        fractured = overlapping("0: w x 1 w y 1", "1: r x 1 r y 0")
        assert analyse(fractured, consistency_models=["read-atomic"]).verdict == "unknown"
        report = analyse(fractured, consistency_models=["read-atomic"], initial=0)
        assert report.kinds == ["nonmonotonic-read"]
        assert "But T2 read y = 0, although T1 wrote 1." in report.words()
        assert analyse(fractured, initial=0).kinds == ["G-single"]
        assert analyse(one_by_one("0: r x 0 w x 1", "1: r x 1 r y 0"), initial=0).verdict == "valid"

    def test_null_is_then_a_value_like_any_other(self) -> None:
        assert analyse(one_by_one("0: w x null", "1: r x null"), initial=0).verdict == "valid"
        assert analyse(one_by_one("0: w x 1", "1: r x 1 r y null"), initial=0).verdict == "unknown"

    def test_a_write_of_it_makes_reads_ambiguous(self) -> None:
        report = analyse(one_by_one("0: w x 0 w y 1", "1: r x 0 r y 1"), initial=0)
        assert report.verdict == "unknown"
        assert "wrote 0 to x, which stands for the initial state" in report.words()


class TestReport:
    def test_what_counts_comes_before_what_is_allowed(self) -> None:
        skew = analyse(
            overlapping("0: r a null w b 1", "1: r b null w a 1", "2: w x 1 r x null"),
            consistency_models=["read-atomic"],
        )
        assert [line.split()[0] for line in skew.words().splitlines() if line[0] != " "][:2] == ["internal:", "G2-item"]

    def test_only_a_valid_report_is_true(self) -> None:
        reports = [serializable(overlapping(*lines)) for lines in (WRITE_SKEW[:2], WRITE_SKEW, WRITE_SKEW[:1])]
        assert [(report.verdict, bool(report)) for report in reports] == [
            ("valid", True),
            ("invalid", False),
            ("unknown", False),
        ]

    def test_values_written_twice_leave_it_unknown(self) -> None:
        assert serializable(overlapping("0: w x 1", "1: w x 1 r x 1")).verdict == "unknown"

    def test_appends_are_refused(self) -> None:
        with pytest.raises(HistoryError, match="line 1, operation 0"):
            analyse(overlapping("0: append x 1"))


@settings(max_examples=100, deadline=None)
@given(st.integers(0, 2**32), st.integers(0, 150), st.booleans(), st.booleans(), st.booleans())
def test_a_serial_store_shows_no_anomaly_whatever_is_assumed(
    seed: int, operations: int, wfr: bool, sequential: bool, linearizable: bool
) -> None:
    calls = SerialStore(seed, lists=False).run(operations)
    report = analyse(calls, wfr_keys=wfr, sequential_keys=sequential, linearizable_keys=linearizable)
    assert not report.anomalies, report.words()


@settings(max_examples=10, deadline=None)
@given(st.integers(0, 2**32))
@pytest.mark.parametrize("kind", list(RW_REGISTER.kinds))
def test_an_injected_anomaly_is_found_among_serial_transactions(kind: str, seed: int) -> None:
    calls = SerialStore(seed, lists=False).run(60)
    words = example_texts("rw-register")[kind]
    injected = example(words, sequential=kind.endswith(("-process", "-realtime")))
    ended = max((call.ret or call.call for call in calls), default=0) + 1
    moved = [
        call._replace(
            call=call.call + ended,
            ret=None if call.ret is None else call.ret + ended,
            process=call.process + 10_000,
            index=call.index + ended,
        )
        for call in injected
    ]
    options: dict[str, Any] = {"consistency_models": level_of(words), "sequential_keys": "sequential_keys" in words}
    report = analyse([*calls, *moved], **options)
    assert report.counts == analyse(injected, **options).counts
    assert kind in report.kinds
