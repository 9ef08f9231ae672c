"""ZooKeeper mode: whether a loss by a disk fault is expected depends on what the controllers could notice."""

import pytest
from written.partition_history import PartitionHistory

from fencepost.harness.judging.run import run
from fencepost.harness.search.failovers.catalogue import FAILOVERS, run_around
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories import vocabulary as ev
from fencepost.nemesis.core.faults import Fault

EPOCHS = {1: 0, 2: 1, 3: 2}


def committed() -> PartitionHistory:
    """Leader 1 commits r0 and r1 on all replicas in epoch 0. The controller of epoch 1 has read the broker list."""
    history = PartitionHistory(mode="zk")
    lists(history, 1, EPOCHS)
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", "r1")
    history.reaches(1, 0, 2, (1, 2, 3))
    history.answers(1, 0, 0, "r0", "r1")
    return history


def lists(
    history: PartitionHistory,
    controller_epoch: int,
    epochs: dict[int, int],
    bounced: tuple[int, ...] = (),
    dead: tuple[int, ...] = (),
) -> None:
    """A controller reads /brokers/ids."""
    value = {
        "brokers": [[broker, epoch] for broker, epoch in epochs.items()],
        "dead": list(dead),
        "bounced": list(bounced),
    }
    history.observe("broker-list", 9, None, value, controller_epoch=controller_epoch)


def come_back(history: PartitionHistory, broker: int) -> dict[int, int]:
    """The broker registers again under a new epoch, and opens what its disk still has."""
    epochs = {**EPOCHS, broker: history.offset}
    history.register(broker, fenced=False)
    return epochs


def lead_without_tail(history: PartitionHistory, broker: int, isr: tuple[int, ...]) -> None:
    """The broker is elected, although it has lost r1."""
    history.opened(broker, 1)
    history.commit(history.change(isr, broker))
    history.leads(broker, 1, isr)


def test_a_bounce_that_the_first_list_hides_is_excused() -> None:
    history = committed()
    history.dies(2, lost_from=1)
    epochs = come_back(history, 2)
    lists(history, 2, epochs)
    lead_without_tail(history, 2, (2, 3))
    assert "LeaderCompleteness" not in history.rules()
    assert history.reasons() == ["unseen-bounce"]


def test_without_excuses_it_is_a_violation() -> None:
    history = committed()
    history.header["excuses"] = False
    history.dies(2, lost_from=1)
    lists(history, 2, come_back(history, 2))
    lead_without_tail(history, 2, (2, 3))
    assert history.rules()["LeaderCompleteness"] == 1


def test_a_bounce_that_the_controller_could_see_is_not_excused() -> None:
    history = committed()
    history.dies(2, lost_from=1)
    lists(history, 1, come_back(history, 2))
    lead_without_tail(history, 2, (2, 3))
    assert history.rules()["LeaderCompleteness"] == 1, "KIP-380: it knew the earlier epoch"


@pytest.mark.parametrize("whole_cluster", [False, True])
def test_the_last_replica_standing_is_excused_once_its_failure_was_handled(whole_cluster: bool) -> None:
    history = committed()
    if not whole_cluster:
        history.commit(history.change((2,), 2))
        history.leads(2, 1, (2,))
    history.dies(2, lost_from=1)
    lists(history, 1, {1: 0}, dead=(2, 3))
    history.commit(history.change((2,), -1))
    lists(history, 1, come_back(history, 2))
    history.opened(2, 1)
    history.commit(history.change((2,), 2))
    history.leads(2, 2 if whole_cluster else 3, (2,))
    assert "LeaderCompleteness" not in history.rules()
    assert history.reasons() == ["last-replica-standing"]


@pytest.mark.parametrize("isr", [(2,), (2, 3)])
def test_the_isr_of_a_broker_that_is_away_at_a_migration_counts_when_it_returns(isr: tuple[int, ...]) -> None:
    history = committed()
    history.dies(2, lost_from=1)
    lists(history, 1, {}, dead=(1, 2, 3))
    history.commit(("ZkMigrationStateRecord", {"zk_migration_state": 1}))
    history.commit(history.change(isr))
    history.register(2, fenced=False)
    lead_without_tail(history, 2, isr)
    assert ("LeaderCompleteness" in history.rules()) == (isr != (2,))
    assert history.reasons() == ["last-replica-standing"] * (isr == (2,))


def test_a_broker_that_left_the_isr_and_leads_again_without_its_tail_is_a_violation() -> None:
    history = committed()
    history.dies(2, lost_from=1)
    lists(history, 1, {1: 0, 3: 2}, dead=(2,))
    history.commit(history.change((1, 3), 1))
    lists(history, 1, come_back(history, 2))
    history.commit(history.change((1, 3, 2)))
    history.opened(2, 1)
    history.commit(history.change((2, 3), 2))
    history.leads(2, 2, (2, 3))
    assert history.rules()["LeaderCompleteness"] == 1


@pytest.mark.parametrize("proposed_late", [False, True])
def test_a_loss_is_expected_after_a_proposal_based_on_a_fetch_from_before_the_fault(proposed_late: bool) -> None:
    """The proposal is late, or the leader has read the fetch late."""
    history = committed()
    history.commit(history.change((1, 3), 1))
    history.leads(1, 1, (1, 3))
    if not proposed_late:
        history.proposes(1, 1, 1, (1, 3, 2), (0, 2, 1))
    history.dies(2, lost_from=1)
    lists(history, 1, {1: 0, 3: 2}, dead=(2,))
    lists(history, 1, come_back(history, 2))
    if proposed_late:
        history.proposes(1, 1, 1, (1, 3, 2), (0, 2, 1))
    history.commit(history.change((1, 3, 2)))
    history.opened(2, 1)
    history.commit(history.change((2, 3), 2))
    history.leads(2, 2, (2, 3))
    assert "LeaderCompleteness" not in history.rules()
    assert history.reasons() == ["unseen-bounce"]


def resume_unseen(history: PartitionHistory, controller_epoch: int) -> None:
    """Leader 1 loses r1, restarts, and continues in epoch 0. The other replicas still have r1."""
    history.dies(1, lost_from=1)
    lists(history, controller_epoch, come_back(history, 1))
    history.opened(1, 1)
    history.leads(1, 0, (1, 2, 3))
    history.writes(1, 0, "r2", role="leader")
    history.follower_reaches(2, 0, 2)
    history.reaches(1, 0, 2, (1, 2, 3))


def test_a_leader_that_resumes_its_epoch_without_its_tail_forks_the_partition() -> None:
    history = committed()
    resume_unseen(history, 2)
    assert history.rules() == {}
    assert set(history.reasons()) == {"unseen-bounce"}


def test_a_fork_that_the_controller_could_have_known_of_is_found() -> None:
    history = committed()
    resume_unseen(history, 1)
    rules = history.rules()
    assert rules["LeaderCompleteness"] == 1
    assert rules["NoAckedRecordLost"] == 1


def test_a_replica_that_is_being_deleted_may_be_empty() -> None:
    history = committed()
    history.asks("delete-topic", "orders", answer="info")
    history.about("replica-stopped", 3, {"deleted": True}, leader_epoch=0)
    history.ends[3] = 0
    history.opened(3, 0)
    history.commit(history.change((1, 2, 3), 1))
    history.leads(1, 1, (1, 2, 3), 2)
    assert history.rules() == {}


def test_a_replica_must_not_be_empty_without_a_deletion_request() -> None:
    history = committed()
    history.about("replica-stopped", 3, {"deleted": True}, leader_epoch=0)
    history.ends[3] = 0
    history.opened(3, 0)
    history.commit(history.change((1, 2, 3), 1))
    history.leads(1, 1, (1, 2, 3), 2)
    assert "LeaderCandidateCompleteness" in history.rules()


def test_a_controller_that_ends_before_it_has_handled_a_failure_has_handled_nothing() -> None:
    history = committed()
    history.dies(2, lost_from=1)
    lists(history, 2, {1: 0, 3: 2})
    lists(history, 3, come_back(history, 2))
    lead_without_tail(history, 2, (2, 3))
    assert history.reasons() == ["unseen-bounce"]


def test_a_controller_can_notice_a_power_loss_from_just_before_a_rollback() -> None:
    """The session of broker 3 outlives it, and the operator restarts the others. So it is the last replica."""
    rollback = next(failover for failover in FAILOVERS["migration"] if failover.name == "rollback")
    spec = run_around(rollback, RunSpec(1, "migration", draws_cluster=True), 8_000_000, 8_739_921)
    steps = {event.step: event.time_us for event in run(spec).events if isinstance(event, ev.MigrationStep)}
    fault = Fault("power-loss", 40_000, steps["delete-znodes"] - 20_000, target={"role": "node", "id": 3}, draws=2)
    result = run(spec.with_schedule([*spec.schedule, fault]))
    assert result.verdict == "valid"
    assert {loss.reason for checker in result.results for loss in checker.excused} == {"last-replica-standing"}
