"""An operation of which the history has only one half was not checked."""

import pytest
from written.checked_history import result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.run.paired_operations import PairedOperations
from fencepost.histories.vocabulary import OBSERVATIONS


@pytest.mark.parametrize(
    ("types", "verdict"),
    [("invoke ok invoke", "valid"), ("ok", "unknown"), ("invoke info ok", "unknown"), ("invoke invoke ok", "unknown")],
)
def test_invocations_and_completions_alternate(types: str, verdict: str) -> None:
    history = WrittenHistory(recovery_us={"clients": 0}, observations=list(OBSERVATIONS))
    for type_ in types.split():
        history.client(type_, "unsubscribe", "g", {})
    assert result_of(history.header, history.recorder.events, PairedOperations).verdict == verdict
