"""What Kafka's coordinator does, and the model's does not: batches, undone writes and groups that expire."""

import pytest
from written.checked_history import broken_rules
from written.coordinator_history import PLACE, Coordinator
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.kafka.groups.classic_requests import ClassicRequests
from fencepost.checkers.kafka.groups.coordinators import ConsumerGroupStates
from fencepost.checkers.kafka.groups.sessions import Sessions
from fencepost.checkers.kafka.metadata.client_epochs import ClientEpochs
from fencepost.checkers.kafka.offsets.generations import Generations

STALE, IN_USE = "CommittedOffsetNeverOverwrittenByStaleGeneration", "OffsetInUseNeverExpires"


@pytest.mark.parametrize("checker", [ClassicRequests, Generations, ClientEpochs])
@pytest.mark.parametrize(("later_us", "is_wrong"), [(-1, False), (1, True)])
def test_a_commit_is_compared_with_the_group_at_its_decision(checker, later_us, is_wrong):
    history = Coordinator()
    history.begin(1)
    history.remove("old", "left")
    removed_us = history.now_us
    history.begin(2, "new")
    history.commit(1, batched_us=(history.now_us if is_wrong else removed_us) + later_us)
    assert bool(history.broken(checker)) == is_wrong


@pytest.mark.parametrize(("later_us", "rules"), [(0, set()), (1, {STALE})])
def test_so_is_the_commit_of_a_consumer_group(later_us, rules):
    history = Coordinator()
    history.snapshot("creation", 2, ["old"])
    history.snapshot("removal", 3)
    history.commit(2, protocol="consumer", batched_us=history.now_us + later_us)
    assert history.broken(ConsumerGroupStates) == rules


@pytest.mark.parametrize(("later_us", "rules"), [(0, set()), (1, {IN_USE})])
def test_so_is_a_tombstone(later_us, rules):
    history = Coordinator()
    history.begin(1)
    history.decide("offset-expired", 1, of=None, **PLACE, batched_us=history.now_us + later_us)
    assert history.broken(Generations) == rules


@pytest.mark.parametrize(
    ("isr", "last", "silent_us", "rules"),
    [
        ((1,), "heartbeat", 6_000_000, []),
        ((1,), "leave", 1, []),
        ((1,), "heartbeat", 5_999_999, [IN_USE]),
        ((1, 2), "heartbeat", 6_000_000, [IN_USE]),
    ],
)
def test_a_real_group_is_empty_unseen_only_if_its_log_refuses_writes(isr, last, silent_us, rules):
    observed = ["log-append", "offset-commit-accepted", "coordinator-loaded"]
    history = PartitionHistory(isr=isr, target="kafka", observations=observed)
    value = {"members": {"m": None}, "leader": "m"}
    history.observe("group-generation", 1, "g", value, coordinator_epoch=0, generation=1)
    history.observe("group-request", 1, "g", {"request": 1, "api": last, "member": "m", "instance": None})
    history.observe("offset-expired", 1, "g", {"of": None, "partition": KEY, "record_offset": 0}, coordinator_epoch=0)
    history.events[-1] = history.events[-1]._replace(time_us=history.events[-2].time_us + silent_us)
    assert broken_rules(history.header, history.events, Generations) == rules


@pytest.mark.parametrize("has_expired", [True, False])
def test_generations_start_again_after_the_group_has_expired(has_expired):
    history = Coordinator()
    history.begin(3)
    history.remove("old", "left")
    if has_expired:
        history.decide("offset-expired", 4, of=None, **PLACE)
    history.begin(1, "new")
    assert bool(history.broken(ClassicRequests)) != has_expired


@pytest.mark.parametrize(("committer", "rules"), [("old", set()), ("new", {STALE})])
def test_an_undone_replacement_brings_back_the_replaced_member(committer, rules):
    history = Coordinator()
    history.begin(1)
    history.remove("old", "replaced")
    history.remove("new", "undone", restored="old")
    history.commit(1, committer)
    assert history.broken(ClassicRequests) == history.broken(Generations) == rules


@pytest.mark.parametrize(("why", "rules"), [("replaced", set()), ("session-timeout", {"GroupFollowsRequests"})])
def test_no_other_member_may_come_back(why, rules):
    history = Coordinator()
    history.begin(1)
    history.observe("group-request", 11, {"request": 1, "api": "join", "member": "", "instance": "i"}, "g")
    history.now_us -= 1000
    history.remove("old", why)
    history.remove("new", "undone", restored="old")
    assert history.broken(Sessions) == rules


@pytest.mark.parametrize(("why", "rules"), [("undo", set()), ("heartbeat", {"EpochsMonotone"})])
def test_epochs_fall_only_if_the_log_has_refused_a_batch(why, rules):
    history = Coordinator()
    history.snapshot("creation", 3, ["old"])
    history.snapshot(why, 2, ["old"])
    assert history.broken(ConsumerGroupStates) == rules


@pytest.mark.parametrize(("members", "rules"), [((), set()), (["old"], {IN_USE})])
def test_only_an_empty_consumer_group_is_deleted(members, rules):
    history = Coordinator()
    history.snapshot("creation", 2, members)
    history.snapshot("deletion", 2, members)
    assert history.broken(ConsumerGroupStates) == rules
