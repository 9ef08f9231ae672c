"""What a restarted broker explains, if it has lost records and is still taken for the former process."""

import pytest
from written.named_flaws import triggered_flaws
from written.partition_history import KEY, PartitionHistory
from written.written_history import WrittenHistory

from fencepost.harness.judging.triggers.history import HANDLING_US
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


@pytest.mark.parametrize("earlier", [None, "restart", "fencing"])
def test_a_new_incarnation_explains_a_fenced_member_unless_it_was_fenced_otherwise(earlier: str | None) -> None:
    history = PartitionHistory()
    if earlier is not None:
        history.commit(history.registration(3) if earlier == "restart" else history.unfence(3, fenced=True))
    history.register(3)
    commit = history.events[-2]  # the first controller's report
    failure = ReportedViolation("NoFencedBrokerInIsr", "", "", commit.time_us, key=KEY, events=(commit.index,))
    assert bool(triggered_flaws(["KAFKA-18106"], [failure], history.header, history.events)) == (earlier != "fencing")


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


@pytest.mark.parametrize(
    ("step", "end_offset", "read", "flaws"),
    [
        ("hybrid", 0, "aab", {"LeaderCompleteness": "MIG-EARLY-OBEDIENCE", "duplicate": "MIG-EARLY-OBEDIENCE"}),
        ("hybrid", 5, "aab", {}),
        ("kraft", 0, "aab", {"LeaderCompleteness": "UNREGISTERED-LEADER", "duplicate": "UNREGISTERED-LEADER"}),
    ],
    ids=["its own duplicate", "a whole log", "in KRaft mode"],
)
def test_the_mode_of_an_unregistered_leader_decides_its_flaw(
    step: str, end_offset: int, read: str, flaws: dict[str, str]
) -> None:
    history = WrittenHistory(mode="migration")
    history.observe("migration-claimed", 101, {}, controller_epoch=2)
    history.observe("migration-step", None, {"step": step, "node": 1})
    history.observe("disk-lost", 1, {"from_offset": 0, "end_offset": 5}, "t-0/id")
    history.observe("node-started", 1, {})
    history.observe("leader-start", 1, {"topic_id": "id", "end_offset": end_offset}, "t-0", leader_epoch=3)
    append = {"topic_id": "id", "role": "leader", "base_offset": end_offset, "records": ["a"]}
    history.observe("log-append", 1, append, "t-0", leader_epoch=3)
    final = history.client("ok", "final-read", "t-0", {"records": list(enumerate(read))})
    failures = [
        ReportedViolation(rule, "", "", final.time_us, key="t-0") for rule in ("LeaderCompleteness", "duplicate")
    ]
    suspects = ["MIG-EARLY-OBEDIENCE", "UNREGISTERED-LEADER"]
    named = triggered_flaws(suspects, failures, history.header, history.recorder.events)
    assert named == {(rule, "t-0"): (flaw,) for rule, flaw in flaws.items()}
