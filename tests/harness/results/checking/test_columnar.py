"""The compiled kernel for weak isolation levels says what Python and the axioms say."""

import os
import signal
from pathlib import Path
from random import Random

import pytest
from foreign import register_files
from foreign.register_files import causal_rows, compare_engines, json_text
from isolation_axioms import random_history, satisfied
from suite.compiler import run_with_sanitizers

from fencepost import check_history
from fencepost.checkers.anomalies.transactions import columns, rw_register
from fencepost.checkers.core.budget import WorkBudget
from fencepost.harness.results.checking import check
from fencepost.harness.results.checking.request import CheckRequest
from fencepost.harness.runtime.progress_listener import ProgressListener

pytestmark = pytest.mark.skipif(not columns.is_chosen("compiled"), reason="the kernel was not built")
MORE = int(os.environ.get("FENCEPOST_SOAK_EXAMPLES", "0"))


def test_the_kernel_follows_the_axioms() -> None:
    seen = set()
    for seed in range(150 + MORE):
        calls = random_history(seed, lists=False)
        holding = satisfied(calls, lists=False)
        for level in columns.LEVELS:
            report = rw_register.analyse(calls, consistency_models=[level], engine="compiled")
            if report.engine == "compiled":
                assert bool(report) == (level in holding), (seed, level)
                seen.add((level, bool(report)))
    assert len(seen) == 2 * len(columns.LEVELS)


def test_the_engines_agree(tmp_path: Path) -> None:
    results = [compare_engines(tmp_path, seed, 40 if seed % 30 else 1_200) for seed in range(150 + MORE)]
    kinds = {kind for one in results if one["engine"] == "compiled" for kind in one["kinds"]}
    assert kinds >= {"G1b", "missed-own-write", "fractured-read-process", "causality-violation-process"}


def test_a_damaged_file_is_read_or_refused_alike(tmp_path: Path) -> None:
    verdicts = {str(compare_engines(tmp_path, seed, 8, is_damaged=True)["verdict"]) for seed in range(200 + MORE)}
    assert verdicts == {"valid", "invalid", "unknown", "refused"}


def chain(length: int) -> str:
    """Each transaction reads the write of the one before, in 3,000 sessions."""
    return "".join(f"r(1,{n},{n % 3000},{n})\nw(1,{n + 1},{n % 3000},{n})\n" for n in range(length))


@pytest.mark.parametrize("is_json", [False, True])
def test_a_regular_file_needs_no_calls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_json: bool) -> None:
    monkeypatch.delattr(check, "_calls")
    (path := tmp_path / "h").write_text(json_text(Random(1), causal_rows(Random(1), 99, 3, 3)) if is_json else chain(9))
    assert check_history(path, "rw-register", level="causal", engine="compiled")


def test_the_choice_of_the_engine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def engine(level: str = "causal", **options: object) -> str:
        return check_history(path, "rw-register", level=level, options=options).data["engine"]

    (path := tmp_path / "h").write_text(chain(9))
    monkeypatch.delenv("FENCEPOST_PURE", raising=False)
    assert engine() == "inference"
    monkeypatch.setattr(rw_register, "LONG_HISTORY", 5)
    assert engine() == "compiled"
    others = engine("monotonic-view"), engine("causal-cerone,strong-session-read-committed"), engine(wfr_keys=True)
    monkeypatch.setattr(columns, "_kernel", None)
    assert {*others, engine()} == {"inference"}


def test_one_anomaly_is_explained_from_a_few_suspects(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (path := tmp_path / "h").write_text(chain(2_000) + "w(1,9000,5,9000)\nr(1,6,5,9001)\n")
    monkeypatch.setattr(rw_register, "LONG_HISTORY", 5)
    pure = check_history(path, "rw-register", level="causal", engine="pure")
    sizes, observe = [], rw_register._observations
    monkeypatch.setattr(
        rw_register, "_observations", lambda some, initial: sizes.append(len(some)) or observe(some, initial)
    )
    assert check_history(path, "rw-register", level="causal", engine="compiled").violations == pure.violations != []
    assert sizes == [3]


def test_a_limit_ends_the_kernel_and_it_reports_progress(tmp_path: Path) -> None:
    (path := tmp_path / "h").write_text(chain(30_000))
    watch, reported = ProgressListener(), []
    watch.begin, watch.at = lambda *_: reported.clear(), reported.append
    request = CheckRequest(path, "rw-register", engine="compiled", options=("consistency_models=causal",))
    outcome = check.run_check(request, WorkBudget(500_000), watch)
    assert (outcome.verdict, outcome.summary.engine, len(reported) > 1) == ("unknown", "compiled", True)


def test_a_signal_ends_the_kernel() -> None:
    """Its callback is no Python function, which would handle the signal itself."""
    own = columns.Columns(abs)
    own.add_plume(chain(30_000))
    own.finish(0, are_reads_repeatable=True)
    earlier = signal.signal(signal.SIGVTALRM, signal.default_int_handler)
    try:
        signal.setitimer(signal.ITIMER_VIRTUAL, 0.02)
        with pytest.raises(KeyboardInterrupt):
            list(map(own._history.check, [3] * 5_000, [True] * 5_000, strict=False))
    finally:
        signal.signal(signal.SIGVTALRM, earlier)
    with pytest.raises(RuntimeError, match="another phase"):
        own.suspects()


@pytest.mark.soak
def test_under_the_sanitizers(tmp_path: Path) -> None:
    run_with_sanitizers("checkers/anomalies/transactions/native", tmp_path / "_kernel.so", register_files.__file__, 600)
