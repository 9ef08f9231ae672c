"""The consumer offset rules: each with a history that violates it, and a similar one that does not."""

from typing import Any

import pytest
from written.partition_history import FAIL, INFO, KEY, OK, TOPIC, PartitionHistory

GROUP, HOME = "g", "__consumer_offsets-1"


class Offsets(PartitionHistory):
    """A history with a coordinator. By default, broker 1 leads __consumer_offsets-1 in epoch 4."""

    def accepts(
        self,
        offset: int,
        record: int,
        *,
        epoch: int = 4,
        member: str = "m1",
        generation: int = 3,
        current: int | None = None,
        node: int = 1,
        instance: str | None = None,
        holder: str | None = None,
    ) -> None:
        self.observe(
            "offset-commit-accepted",
            node,
            GROUP,
            {
                "member": member,
                "instance": instance,
                "offsets": {KEY: offset},
                "current_member_of_instance": holder,
                "record_offsets": {KEY: record},
                "partition": HOME,
            },
            generation=generation,
            current_generation=generation if current is None else current,
            coordinator_epoch=epoch,
        )

    def commits(self, offset: int, record: int, answer: str = OK, epoch: int = 4, **facts: Any) -> None:
        self.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {KEY: offset}})
        self.accepts(offset, record, epoch=epoch, **facts)
        result = {"offsets": {KEY: offset}, "record_offset": record, "partition": HOME} if answer == OK else None
        self.completes("commit-offsets", GROUP, answer, result, 1, coordinator_epoch=epoch)

    def fetches(self, offset: int | None, epoch: int = 4, f: str = "fetch-offsets", stable: bool = True) -> None:
        self.asks(
            f,
            GROUP,
            {"partitions": [KEY], "require_stable": stable},
            OK,
            {"offsets": {KEY: offset}},
            2,
            coordinator_epoch=epoch,
        )

    def generation(self, number: int, *members: str, epoch: int = 4, node: int = 1) -> None:
        self.observe(
            "group-generation",
            node,
            GROUP,
            {"members": dict.fromkeys(members), "leader": members[0], "replaced": []},
            generation=number,
            coordinator_epoch=epoch,
        )

    def removes(self, member: str, why: str = "session-timeout", epoch: int = 4, node: int = 1) -> None:
        self.observe(
            "group-member-removed",
            node,
            GROUP,
            {"member": member, "instance": None, "why": why},
            generation=3,
            coordinator_epoch=epoch,
        )

    def assigns(self, generation: int, epoch: int = 4, **assignment: list[str]) -> None:
        self.observe(
            "group-assignment", 1, GROUP, {"assignment": assignment}, generation=generation, coordinator_epoch=epoch
        )


# --- CommittedOffsetReadable ------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("offset", "broken"), [(7, False), (5, True), (-1, True), (None, True), (9, True)])
def test_a_fetch_returns_the_last_acknowledged_commit(offset: int | None, broken: bool) -> None:
    history = Offsets()
    history.commits(5, 22)
    history.commits(7, 31)
    history.fetches(offset)
    assert history.rules() == ({"CommittedOffsetReadable": 1} if broken else {})


def test_a_commit_that_was_refused_in_part_is_not_taken_for_an_older_one() -> None:
    """The older commit had the same offsets, and its record had the same offset as the new one's."""
    history = Offsets()
    history.commits(5, 22)
    history.commits(7, 31, INFO)
    history.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {KEY: 7}})
    history.completes(
        "commit-offsets", GROUP, OK, {"offsets": {}, "record_offset": 31, "partition": HOME}, 1, coordinator_epoch=4
    )
    history.fetches(5)
    assert history.rules() == {}


@pytest.mark.parametrize(
    ("has_left", "commits_again", "rules"),
    [(True, False, {}), (False, False, {"OffsetInUseNeverExpires": 1}), (True, True, {"CommittedOffsetReadable": 1})],
)
def test_an_offset_may_expire_when_its_owner_has_left(has_left, commits_again, rules) -> None:
    history = Offsets()
    history.assigns(3, m1=[KEY])
    history.commits(5, 22)
    if has_left:
        history.removes("m1")
    history.observe(
        "offset-expired", 1, GROUP, {"of": KEY, "partition": HOME, "record_offset": 23}, coordinator_epoch=4
    )
    if commits_again:
        history.commits(7, 24, generation=-1)
    history.fetches(-1)
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("of", "why", "has_left", "is_violation"),
    [
        (KEY, "offsets", False, True),
        (KEY, "offsets", True, False),
        (KEY, "topic", False, False),
        (None, "group", False, True),
        (None, "group", True, False),
    ],
)
def test_only_the_deletion_of_its_topic_removes_an_offset_in_use(of, why, has_left, is_violation) -> None:
    history = Offsets()
    history.generation(3, "m1")
    history.assigns(3, m1=[KEY])
    if has_left:
        history.removes("m1")
    value = {"of": of, "why": why, "partition": HOME, "record_offset": 23}
    history.observe("offset-deleted", 1, GROUP, value, coordinator_epoch=4)
    assert history.rules() == ({"OffsetInUseNeverExpires": 1} if is_violation else {})


def test_final_reads_of_offsets_count_as_fetches() -> None:
    history = Offsets()
    history.commits(7, 31)
    history.fetches(-1, f="final-offsets")
    assert history.rules() == {"CommittedOffsetReadable": 1}
    assert "It should have got 7" in history.message("CommittedOffsetReadable")


@pytest.mark.parametrize("answer", [OK, INFO])
def test_a_fetch_may_return_a_later_commit(answer: str) -> None:
    history = Offsets()
    history.commits(5, 22)
    history.commits(7, 31, answer)
    history.fetches(7)
    assert history.rules() == {}


def test_an_indeterminate_commit_need_not_be_seen() -> None:
    history = Offsets()
    history.commits(5, 22)
    history.commits(7, 31, INFO)
    history.fetches(7)
    history.fetches(5)
    assert history.rules() == {}


@pytest.mark.parametrize(("offset", "broken"), [(7, True), (9, False)])
def test_an_acknowledged_commit_excludes_the_indeterminate_ones_before_it(offset: int, broken: bool) -> None:
    history = Offsets()
    history.commits(7, 31, INFO)
    history.commits(9, 32)
    history.fetches(offset)
    assert ("CommittedOffsetReadable" in history.rules()) is broken


def test_commits_are_ordered_by_their_records_and_not_by_their_answers() -> None:
    history = Offsets()
    history.add("invoke", "commit-offsets", process=1, key=GROUP, value={"offsets": {KEY: 5}})
    history.accepts(5, 22)
    history.commits(7, 31)
    history.completes("commit-offsets", GROUP, OK, {"record_offset": 22, "partition": HOME}, 1, coordinator_epoch=4)
    history.fetches(7)
    assert history.rules() == {}


def test_a_truncated_commit_of_an_older_epoch_does_not_come_after_a_newer_one() -> None:
    history = Offsets()
    history.commits(5, 50, INFO, epoch=4)
    history.commits(7, 48, epoch=5)
    history.fetches(5, epoch=5)
    assert history.rules() == {"CommittedOffsetReadable": 1}


def test_an_older_coordinator_may_be_stale() -> None:
    history = Offsets()
    history.commits(5, 22, epoch=4)
    history.commits(7, 31, epoch=5)
    history.fetches(5, epoch=4)
    assert history.rules() == {}


def test_an_older_coordinator_is_never_ahead_of_its_own_log() -> None:
    history = Offsets()
    history.commits(5, 22, epoch=4)
    history.commits(7, 31, epoch=5)
    history.fetches(7, epoch=4)
    assert history.rules() == {"CommittedOffsetReadable": 1}


def test_a_fetch_that_was_sent_before_the_answer_may_miss_the_commit() -> None:
    history = Offsets()
    history.add("invoke", "fetch-offsets", process=2, key=GROUP, value={"partitions": [KEY], "require_stable": True})
    history.commits(7, 31)
    history.completes("fetch-offsets", GROUP, OK, {"offsets": {KEY: -1}}, 2, coordinator_epoch=4)
    assert history.rules() == {}


@pytest.mark.parametrize(("answer", "broken"), [(OK, False), (INFO, False), (FAIL, True)])
def test_the_deletion_of_a_topic_removes_its_offsets(answer: str, broken: bool) -> None:
    history = Offsets()
    history.commits(7, 31)
    history.asks("delete-topic", TOPIC, None, answer)
    history.fetches(-1)
    assert ("CommittedOffsetReadable" in history.rules()) is broken


@pytest.mark.parametrize(("high_watermark", "broken"), [(31, False), (32, True)])
def test_an_unstable_fetch_counts_once_the_high_watermark_covers_the_commit(high_watermark: int, broken: bool) -> None:
    history = Offsets()
    history.commits(7, 31)
    history.observe("coordinator-loaded", 2, HOME, {"loaded_to": 40, "log_end_offset": 40}, coordinator_epoch=5)
    history.observe("log-opened", 2, HOME, {"topic_id": "o@1", "end_offset": 0, "high_watermark": 0})
    history.observe(
        "high-watermark",
        2,
        HOME,
        {"topic_id": "o@1", "high_watermark": high_watermark, "role": "leader"},
        leader_epoch=5,
    )
    history.fetches(-1, epoch=5, stable=False)
    assert ("CommittedOffsetReadable" in history.rules()) is broken


def test_an_unstable_fetch_may_lag_but_not_invent_an_offset() -> None:
    history = Offsets()
    history.commits(7, 31)
    history.fetches(8, epoch=5, stable=False)
    assert "CommittedOffsetReadable" in history.rules()


def with_lost_commit(asked: bool) -> Offsets:
    """The record is in orders-0 here, so that an unclean election in this history can lose it."""
    history = Offsets(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    history.writes(1, 0, "c", role="leader")
    history.writes(2, 0, "c")
    history.reaches(1, 0, 1, (1, 2))
    history.observe(
        "offset-commit-accepted",
        1,
        GROUP,
        {
            "member": "m1",
            "instance": None,
            "offsets": {KEY: 7},
            "current_member_of_instance": None,
            "record_offsets": {KEY: 0},
            "partition": KEY,
        },
        generation=3,
        current_generation=3,
        coordinator_epoch=0,
    )
    history.asks(
        "commit-offsets",
        GROUP,
        {"offsets": {KEY: 7}},
        OK,
        {"record_offset": 0, "partition": KEY},
        1,
        coordinator_epoch=0,
    )
    history.dies(1)
    history.dies(2)
    if asked:
        history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO)
    history.elects_uncleanly(3)
    history.leads(3, 1, (3,))
    return history


@pytest.mark.parametrize("asked", [True, False])
def test_a_commit_is_not_required_after_an_expected_loss_of_its_record(asked: bool) -> None:
    history = with_lost_commit(asked)
    history.fetches(-1, epoch=1)
    assert ("CommittedOffsetReadable" in history.rules()) is not asked


def test_a_lost_commit_is_counted_although_no_fetch_has_missed_it() -> None:
    history = with_lost_commit(asked=True)
    history.writes(3, 1, "d", role="leader")
    history.reaches(3, 1, 1, (3,))
    (result,) = (result for result in history.results() if result.checker == "committed-offsets")
    assert result.claims[0].counts == {"expected_losses": 1}


@pytest.mark.parametrize(
    ("compacts", "kept", "asked", "broken"),
    [(2, 1, True, False), (1, 1, True, True), (2, 2, True, True), (2, 1, False, True)],
    ids=["replaced and lost", "compacted on another replica", "nothing lost", "unexpected loss"],
)
def test_a_compacted_commit_is_not_required_after_an_expected_loss_of_the_next(
    compacts: int, kept: int, asked: bool, broken: bool
) -> None:
    """Broker 3 is elected with `kept` of the two commits. Broker 2 truncates to that, and then is the coordinator."""
    history = Offsets(isr=(1, 2))
    history.leads(1, 0, (1, 2))
    for record, offset in enumerate((5, 7)):
        history.writes(1, 0, f"c={offset}", role="leader")
        history.everyone_writes(0, f"c={offset}", nodes=(2, 3) if record < kept else (2,))
        history.observe(
            "offset-commit-accepted",
            1,
            GROUP,
            {
                "member": "m1",
                "instance": None,
                "offsets": {KEY: offset},
                "current_member_of_instance": None,
                "record_offsets": {KEY: record},
                "partition": KEY,
            },
            generation=3,
            current_generation=3,
            coordinator_epoch=0,
        )
        history.reaches(1, 0, record + 1, (1, 2))
        history.asks(
            "commit-offsets",
            GROUP,
            {"offsets": {KEY: offset}},
            OK,
            {"record_offset": record, "partition": KEY},
            1,
            coordinator_epoch=0,
        )
    history.about("log-compacted", compacts, {"end_offset": 2, "removed": [0]})
    history.dies(1)
    history.dies(2)
    if asked:
        history.asks("elect-leader", KEY, {"election_type": "unclean"}, INFO)
    history.elects_uncleanly(3)
    history.leads(3, 1, (3,))
    history.opened(2, 2)
    history.truncates(2, kept, 1)
    history.commit(history.change((3, 2)))
    history.commit(history.change((3, 2), 2))
    history.leads(2, 2, (3, 2), partition_epoch=3)
    history.observe("coordinator-loaded", 2, KEY, {"loaded_to": kept, "log_end_offset": kept}, coordinator_epoch=2)
    history.fetches(-1, epoch=2)
    assert ("CommittedOffsetReadable" in history.rules()) is broken


# --- CommittedOffsetNeverOverwrittenByStaleGeneration -----------------------------------------------------------------


def test_a_commit_of_an_older_generation_is_stale() -> None:
    history = Offsets()
    history.accepts(7, 31, generation=3, current=4)
    assert history.rules() == {"CommittedOffsetNeverOverwrittenByStaleGeneration": 1}


def test_a_commit_of_the_current_generation_is_not_stale() -> None:
    history = Offsets()
    history.generation(3, "m1")
    history.accepts(7, 31, generation=3)
    assert history.rules() == {}


def test_a_simple_consumer_has_no_generation() -> None:
    history = Offsets()
    history.accepts(7, 31, generation=-1, current=3, member="")
    assert history.rules() == {}


def test_a_commit_of_a_removed_member_is_stale() -> None:
    history = Offsets()
    history.generation(3, "m1", "m2")
    history.removes("m1")
    history.accepts(7, 31)
    assert history.rules() == {"CommittedOffsetNeverOverwrittenByStaleGeneration": 1}
    assert "it had removed that member" in history.message("CommittedOffsetNeverOverwrittenByStaleGeneration")


def test_a_commit_of_a_member_that_the_next_generation_left_out_is_stale() -> None:
    history = Offsets()
    history.generation(3, "m1", "m2")
    history.generation(4, "m2")
    history.accepts(7, 31, generation=4)
    assert history.rules() == {"CommittedOffsetNeverOverwrittenByStaleGeneration": 1}


def test_a_new_coordinator_begins_with_what_was_persisted() -> None:
    """Generation numbers repeat: the new coordinator never removed m1."""
    history = Offsets()
    history.generation(3, "m1", "m2")
    history.removes("m1")
    history.accepts(7, 31, epoch=5, node=2)
    assert history.rules() == {}


@pytest.mark.parametrize(("node", "broken"), [(1, False), (2, True)])
def test_a_coordinator_that_has_restarted_begins_with_what_was_persisted(node: int, broken: bool) -> None:
    """In ZooKeeper mode it may keep its old epoch, if no controller noticed the restart."""
    history = Offsets()
    history.generation(3, "m1", "m2")
    history.removes("m1")
    history.observe("node-started", node, None, None, incarnation=3)
    history.accepts(7, 31)
    assert history.rules() == ({"CommittedOffsetNeverOverwrittenByStaleGeneration": 1} if broken else {})


@pytest.mark.parametrize(("holder", "broken"), [("m1", False), ("m2", True)])
def test_a_commit_of_a_replaced_static_member_is_stale(holder: str, broken: bool) -> None:
    history = Offsets()
    history.accepts(7, 31, instance="i", holder=holder)
    assert history.rules() == ({"CommittedOffsetNeverOverwrittenByStaleGeneration": 1} if broken else {})


# --- AtMostOnceOwner --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("second", "broken"), [([], False), ([KEY], True)])
def test_an_assignment_gives_a_partition_to_one_member(second: list[str], broken: bool) -> None:
    history = Offsets()
    history.assigns(3, m1=[KEY], m2=second)
    assert history.rules() == ({"AtMostOnceOwner": 1} if broken else {})


@pytest.mark.parametrize(("owner", "broken"), [("m1", False), ("m2", True)])
def test_only_the_owner_commits_in_a_generation(owner: str, broken: bool) -> None:
    history = Offsets()
    history.generation(3, "m1", "m2")
    history.assigns(3, **{owner: [KEY]})
    history.accepts(7, 31)
    assert history.rules() == ({"AtMostOnceOwner": 1} if broken else {})


def test_a_static_member_takes_over_what_the_replaced_one_owned() -> None:
    history = Offsets()
    history.generation(3, "m1")
    history.assigns(3, m1=[KEY])
    history.removes("m1", why="replaced")
    history.accepts(7, 31, member="m2", instance="i", holder="m2")
    assert history.rules() == {}


def test_a_commit_behind_a_tombstone_is_not_counted_as_read_back() -> None:
    history = Offsets()
    history.commits(5, 30)
    tombstone = {"of": KEY, "partition": HOME, "record_offset": 31, "why": "offsets"}
    history.observe("offset-deleted", 1, GROUP, tombstone, coordinator_epoch=4)
    history.commits(7, 32)
    history.fetches(7, f="final-offsets")
    (result,) = (result for result in history.results() if result.checker == "committed-offsets")
    assert result.claims[0].counts == {"expired": 1, "read_back": 1}


def test_a_commit_that_any_fetch_has_returned_is_read_back() -> None:
    history = Offsets()
    history.commits(5, 30)
    history.fetches(5)
    tombstone = {"of": KEY, "partition": HOME, "record_offset": 31, "why": "offsets"}
    history.observe("offset-deleted", 1, GROUP, tombstone, coordinator_epoch=4)
    history.fetches(-1, f="final-offsets")
    (result,) = (result for result in history.results() if result.checker == "committed-offsets")
    assert result.claims[0].counts == {"read_back": 1}
