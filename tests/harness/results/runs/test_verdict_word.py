"""`assert result.verdict` passes only for a valid result, whichever function has returned it."""

import json
import pickle
from pathlib import Path

import pytest

from fencepost import RunResult, RunSpec, check_history
from fencepost.checkers.anomalies.report import AnomalyReport
from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.linearizability.analysis import Analysis, AnalysisDetails


@pytest.mark.parametrize("word", ["valid", "invalid", "unknown"])
def test_only_valid_is_true_and_each_is_still_its_text(word: str) -> None:
    gaps = [Gap(GapKind.UNFINISHED, "late")] if word == "unknown" else []
    checker = Result("a", claims=[Claim(ClaimKind.RECOVERY, refuted=int(word == "invalid"), gaps=gaps)])
    run = RunResult(RunSpec(seed=1), {}, [], [checker], word)
    for result in (run, checker, AnomalyReport(word), Analysis(word, 0, AnalysisDetails([], [], 0, "pure"))):
        verdict = pickle.loads(pickle.dumps(result.verdict))
        assert bool(verdict) == (word == "valid")
        assert (verdict, f"{verdict}", json.dumps(verdict), {word: 1}[verdict]) == (word, word, f'"{word}"', 1)


def test_the_verdict_of_an_invalid_history_is_false(tmp_path: Path) -> None:
    (path := tmp_path / "history.edn").write_text(
        "{:process 0 :type :invoke :f :read :value nil}\n{:process 0 :type :ok :f :read :value 7}\n"
    )
    result = check_history(path, "cas-register", initial=0)
    assert (result.verdict, bool(result.verdict), bool(result.data["verdict"])) == ("invalid", False, False)
