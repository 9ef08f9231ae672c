"""The coverage of a run, as data and as text."""

from reports.summaries import faulty_history

from fencepost.harness.results.analysis.coverage import coverage, coverage_words, never_reached


def test_coverage_counts_what_was_reached():
    recorder = faulty_history()
    recorder.client(1, "invoke", "produce", 0, "orders-0", {})
    recorder.client(2, "info", "produce", 0, "orders-0", {}, "REQUEST_TIMED_OUT")
    recorder.observe(3, "isr-changed", 1, "orders-0", {}, None, None)
    reached = coverage(recorder.events).to_data()
    observed = reached.pop("observations")
    assert (observed["leader-start"], observed["isr-changed"]) == (2, 1)
    assert reached == {
        "faults": {"isolate": 1, "kill": 1, "pause": 1, "power-loss": 1},
        "faults_skipped": 1,
        "skips": {"isolate: no node fits the target": 1},
        "controller_fail_overs": 0,
        "isr_changes": 1,
        "leader_changes": 2,
        "operations": {"produce info": 1},
        "errors": {"REQUEST_TIMED_OUT": 1},
        "checked": {},
    }


def test_coverage_in_words():
    reached = {
        "faults": {"pause": 3},
        "controller_fail_overs": 1,
        "leader_changes": 2,
        "isr_changes": 1904,
        "errors": {"A": 1},
        "observations": {"x": 2},
    }
    assert coverage_words(reached, ("pause", "kill"), ("A", "B"), ("x", "y")) == [
        "1 of 2 kinds of fault, 1 new controller epoch, 2 leader changes, 1,904 ISR changes",
        "1 of 2 protocol events, 1 of 2 error codes",
        "faults never injected: kill",
        "protocol events never seen: y",
        "error codes never seen: B",
    ]


def test_missing_coverage_as_data():
    reached = {
        "faults": {},
        "controller_fail_overs": 0,
        "leader_changes": 0,
        "isr_changes": 0,
        "errors": {},
        "observations": {},
    }
    assert never_reached(reached, ("kill",), "AB", ("x",)) == {
        "faults": ["kill"],
        "branches": ["x"],
        "errors": ["A", "B"],
    }
