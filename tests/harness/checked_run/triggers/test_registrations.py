"""A restart explains a violation only if it has lost records, and no controller has drawn the consequences."""

import pytest
from partition_history import KEY, PartitionHistory

from fencepost.harness.checked_run.triggers import triggered_flaws
from fencepost.harness.checked_run.triggers.history import HANDLING_US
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


@pytest.mark.parametrize("missing", [None, "loss", "failover", "same epoch", "early registration"])
def test_a_failover_explains_a_resumed_epoch_only_if_it_hides_the_restart(missing: str | None) -> None:
    history = PartitionHistory()
    history.writes(1, 0, "r0", "r1")
    history.dies(1, lost_from=None if missing == "loss" else 1)
    if missing != "failover":
        history.observe("controller-claimed", 2, None, {}, controller_epoch=2)
    history.register(1, False)
    history.about("leader-start", 1, {"end_offset": 1}, leader_epoch=int(missing == "same epoch"))
    events = history.events
    if missing == "early registration":
        claim = next(one.index for one in events if one.f == "controller-claimed")
        events = [one._replace(time_us=one.time_us + HANDLING_US * (one.index > claim)) for one in events]
    failure = ReportedViolation("NoEpochResumedWithLoss", "", "", events[-1].time_us, node=1, key=KEY)
    assert bool(triggered_flaws(["ZK-UNSEEN-RESTART"], [failure], history.header, events)) == (missing is None)
