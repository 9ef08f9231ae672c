"""A new incarnation explains a wrong candidate only if it has lost records and stays in an ISR with others."""

import pytest
from partition_history import KEY, PartitionHistory

from fencepost.harness.checked_run.triggers import triggered_flaws
from fencepost.harness.results.violations.reported import ReportedViolation


@pytest.mark.parametrize("missing", [None, "loss", "last restart", "membership", "other members", "same broker"])
def test_a_new_incarnation_explains_only_what_it_has_just_lost(missing: str | None) -> None:
    history = PartitionHistory()
    history.writes(3, 0, "r0", "r1")
    history.dies(3, lost_from=None if missing == "loss" else 1)
    if missing == "last restart":
        history.register(3, True, history.change((1, 2)))
        history.commit(history.change((1, 2, 3)))
    changes = {"membership": [history.change((1, 2))], "other members": [history.change((3,), -1)]}
    history.register(3, True, *changes.get(missing or "", ()))
    node = 2 if missing == "same broker" else 3
    failure = ReportedViolation("UncleanReplicaExcluded", "", "", history.events[-1].time_us, node=node, key=KEY)
    assert bool(triggered_flaws(["KAFKA-18106"], [failure], history.header, history.events)) == (missing is None)
