"""A kind of operation that even a healthy cluster never answers was not tested."""

import pytest
from checked_history import result_of
from written_history import WrittenHistory

from fencepost.checkers.kafka.run.unanswered_operations import UnansweredOperations
from fencepost.histories.vocabulary import OBSERVATIONS

FAULTS = {
    "kill": ("kill", {"nodes": [11]}),
    "heal": ("heal", {}),
    "loss": ("heal", {"outside": [11]}),
    "recovered": ("recovered", {}),
}
ENDS = {"ok": ("ok", None), "refused": ("fail", "NON_EMPTY_GROUP"), "timeout": ("info", "TIMED_OUT")}


@pytest.mark.parametrize(
    ("steps", "verdict"),
    [
        ("ask timeout", "unknown"),
        ("ask ok", "valid"),
        ("ask timeout ask refused", "valid"),
        ("ask kill timeout", "valid"),
        ("kill heal ask timeout", "valid"),
        ("kill heal recovered ask timeout", "unknown"),
        ("kill loss recovered ask timeout", "valid"),
    ],
)
def test_only_silence_without_faults_is_a_gap(steps: str, verdict: str) -> None:
    history = WrittenHistory(recovery_us={"clients": 0}, observations=list(OBSERVATIONS))
    for step in steps.split():
        if step in FAULTS:
            history.fault(*FAULTS[step])
        else:
            type_, error = ENDS.get(step, ("invoke", None))
            history.client(type_, "delete-group", "g", {}, error=error)
    assert result_of(history.header, history.recorder.events, UnansweredOperations).verdict == verdict
