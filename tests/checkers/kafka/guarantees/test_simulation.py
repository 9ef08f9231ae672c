"""The clients' results for a partition must fit one log. Each rule is tested with and without a violation."""

from copy import deepcopy

import pytest
from written.partition_history import INFO, INVOKE, KEY, OK, TOPIC_ID, PartitionHistory

from fencepost.checkers.core.claims import Count

RULE = "PartitionLogLinearizable"


class Logs(PartitionHistory):
    """Broker 1 leads orders-0 in epoch 0 with a full ISR, and clients produce and poll."""

    def __init__(self, **header: object) -> None:
        super().__init__(**{"final_reads": [], **header})
        self.leads(1, 0, (1, 2, 3))

    def begins(self, record: str, process: int = 1, acks: int = -1, idempotent: bool = False) -> None:
        self.add(
            INVOKE,
            "produce",
            process=process,
            key=KEY,
            value={"records": [record], "acks": acks, "idempotent": idempotent},
        )

    def ends_produce(self, record: str, offset: int | None, process: int = 1, answer: str = OK, acks: int = -1) -> None:
        value = {"records": [record], "acks": acks, "idempotent": False, "base_offset": offset}
        self.completes("produce", KEY, answer, value, process, leader_epoch=0)

    def commits(self, *records: str) -> None:
        """All replicas append the records, and the high watermark passes them."""
        self.everyone_writes(0, *records)
        self.reaches(1, 0, self.ends[1], (1, 2, 3))

    def produces(self, record: str, offset: int | None = None, process: int = 1, acks: int = -1) -> None:
        """A complete produce. By default the response has the record's true offset."""
        self.begins(record, process, acks)
        self.commits(record)
        self.ends_produce(record, self.ends[1] - 1 if offset is None else offset, process, acks=acks)

    def polls(self, *records: tuple[int, str], process: int = 2) -> None:
        self.asks(
            "poll",
            None,
            {"group": "g"},
            OK,
            {"group": "g", "records": {KEY: [list(record) for record in records]}},
            process,
        )

    def found(self) -> dict[str, int]:
        """The violations of this checker's rules alone."""
        return next(result.counts for result in self.results() if result.checker == "client-guarantees")

    def notes(self) -> list[str]:
        return next(result.notes for result in self.results() if result.checker == "client-guarantees")


def test_what_is_acknowledged_and_polled_in_order_is_one_log() -> None:
    history = Logs()
    history.produces("a")
    history.produces("b")
    history.polls((0, "a"), (1, "b"))
    assert (history.found(), history.notes()) == ({}, [])


def test_a_later_produce_does_not_come_before_an_earlier_one() -> None:
    """Both records are acknowledged at their true offsets, but "a" was acknowledged before "b" was sent."""
    history = Logs()
    history.begins("a")
    history.commits("b", "a")
    history.ends_produce("a", 1)
    history.begins("b", 2)
    history.ends_produce("b", 0, 2)
    assert history.found() == {RULE: 1}
    assert "The operations on orders-0 do not fit one append-only log" in history.message(RULE)
    assert all(word in history.message(RULE) for word in ("'a'", "'b'"))


def test_produces_at_the_same_time_may_be_in_either_order() -> None:
    history = Logs()
    history.begins("a")
    history.begins("b", 2)
    history.commits("b", "a")
    history.ends_produce("a", 1)
    history.ends_produce("b", 0, 2)
    assert history.found() == {}


def test_a_record_that_was_read_precedes_the_records_produced_later() -> None:
    """ "a" is indeterminate, but it was read at offset 1 before "b", at offset 0, was sent."""
    history = Logs()
    history.begins("a")
    history.commits("b", "a")
    history.ends_produce("a", None, answer=INFO)
    history.polls((1, "a"))
    history.begins("b", 3)
    history.ends_produce("b", 0, 3)
    assert history.found() == {RULE: 1}


def test_an_acknowledged_record_is_where_its_answer_says() -> None:
    history = Logs()
    history.produces("a")
    history.begins("b")
    history.answers(1, 0, 0, "b")
    history.ends_produce("b", 0)
    assert history.found() == {"NoAckedRecordLost": 1}
    history.commits("b")
    assert history.found() == {RULE: 1}


@pytest.mark.parametrize("answer", [OK, INFO])
def test_the_clusters_log_resolves_a_produce_without_a_guarantee(answer: str) -> None:
    history = Logs()
    history.produces("a")
    history.begins("b", acks=1)
    history.commits("b")
    history.ends_produce("b", 1, answer=answer, acks=1)
    assert history.found() == {}
    assert history.notes() == [
        "the cluster's log has 1 record without an acks=all acknowledgement (indeterminate, acks=0 or acks=1); "
        "such records count as appended"
    ]


def test_an_acknowledgement_without_acks_all_need_not_survive_a_power_loss() -> None:
    history = Logs()
    history.produces("a")
    history.begins("b", acks=1)
    history.writes(1, 0, "b", role="leader")
    history.ends_produce("b", 1, acks=1)
    history.dies(1, lost_from=1)
    history.leads(1, 0, (1, 2, 3), 1)
    history.produces("c")
    assert history.found() == {}


def test_an_empty_poll_proves_nothing() -> None:
    history = Logs()
    history.produces("a")
    history.asks("poll", None, {"group": "g"}, OK, {"group": "g", "records": {KEY: []}}, 2)
    history.asks("poll", None, {"group": "g"}, OK, {"group": "g", "records": {}}, 2)
    assert history.found() == {}


def test_one_poll_leaves_nothing_out() -> None:
    history = Logs()
    for record in "abc":
        history.produces(record)
    history.polls((0, "a"), (1, "b"), (2, "c"))
    history.polls((0, "a"), (2, "c"), process=3)
    assert history.found() == {"int-poll-skip": 1}


@pytest.mark.parametrize(("before", "after", "skips"), [([1, 2], [], False), ([1], [], True), ([1], [2], True)])
def test_a_poll_may_skip_only_what_was_compacted_before_it(before: list[int], after: list[int], skips: bool) -> None:
    history = Logs()
    for record in "abcd":
        history.produces(record)
    history.polls((0, "a"), (1, "b"), (2, "c"), (3, "d"))
    history.about("log-compacted", 1, {"end_offset": 3, "removed": before})
    history.polls((0, "a"), (3, "d"), process=3)
    history.about("log-compacted", 1, {"end_offset": 3, "removed": after})
    assert ("int-poll-skip" in history.found()) == skips


@pytest.mark.parametrize("skips", [True, False])
def test_the_polls_after_a_loss_are_checked(skips: bool) -> None:
    history = Logs()
    history.produces("a")
    history.produces("lost")
    history.polls((0, "a"), (1, "lost"))
    history.dies(2, lost_from=1)
    history.opened(2, 1)
    history.commit(history.change((2,), 2))
    history.leads(2, 1, (2,))
    history.writes(2, 1, "b", "c", "d", role="leader")
    history.reaches(2, 1, 4, (2,))
    history.polls((0, "a"), (1, "b"), (2, "c"), (3, "d"))
    history.polls((1, "b"), *([] if skips else [(2, "c")]), (3, "d"), process=3)
    assert history.found() == {"NoAckedRecordLost": 1} | ({"int-poll-skip": 1} if skips else {})


def test_one_poll_does_not_go_back() -> None:
    history = Logs()
    history.produces("a")
    history.produces("b")
    history.polls((1, "b"), (0, "a"))
    assert history.found() == {"int-nonmonotonic-poll": 1}


def test_the_group_may_rebalance_between_polls() -> None:
    history = Logs()
    for record in "abc":
        history.produces(record)
    history.polls((0, "a"))
    history.polls((2, "c"))
    history.polls((0, "a"), (1, "b"))
    assert history.found() == {}


@pytest.mark.parametrize("idempotent", [True, False])
def test_what_a_producer_sent_once_is_at_one_offset(idempotent: bool) -> None:
    history = Logs()
    history.begins("a", idempotent=idempotent)
    history.commits("a", "a")
    history.ends_produce("a", 1)
    history.polls((0, "a"), (1, "a"))
    assert history.found() == {"duplicate": 1}


def test_a_final_read_is_evidence_too() -> None:
    history = Logs()
    history.produces("a")
    history.produces("b")
    history.produces("c")
    history.polls((1, "b"))
    history.asks(
        "final-read", KEY, {}, OK, {"records": [[0, "a"], [2, "c"]], "log_start_offset": 0, "topic_id": TOPIC_ID}, 3
    )
    assert history.found() == {"NoAckedRecordLost": 1}


def test_a_retry_that_is_in_a_deleted_topic_as_well_was_read_where_it_is_committed() -> None:
    """Before the topic was recreated, a broker that had missed the deletion wrote "a" at offset 0."""
    history = Logs()
    for node, record in ((1, "x"), (3, "x"), (2, "a")):
        for f, facts in (
            ("log-opened", {"log_start_offset": 0, "end_offset": 0, "high_watermark": 0}),
            ("log-append", {"base_offset": 0, "records": [record], "role": "follower"}),
        ):
            history.observe(f, node, value={"topic_id": "orders@0e", **facts}, leader_epoch=0)
    history.begins("x", 3)
    history.observe(
        "leader-start",
        1,
        value={
            "topic_id": "orders@0e",
            "isr": [1, 3],
            "replicas": [1, 2, 3],
            "epoch_start_offset": 0,
            "high_watermark": 0,
            "end_offset": 1,
            "min_isr": 2,
        },
        leader_epoch=1,
        partition_epoch=1,
    )
    history.observe(
        "high-watermark",
        1,
        value={
            "topic_id": "orders@0e",
            "high_watermark": 1,
            "role": "leader",
            "isr": [1, 3],
            "maximal_isr": [1, 3],
            "min_isr": 2,
        },
        leader_epoch=1,
    )
    history.produces("a")
    history.polls((0, "a"))
    assert history.found() == {}


def test_a_history_without_its_observations_does_not_concern_it() -> None:
    history = Logs(observations=["log-append"])
    history.produces("a")
    verdicts = {result.checker: result.verdict for result in history.results()}
    assert verdicts["client-guarantees"] == "not-applicable"


@pytest.mark.parametrize(("polled", "found"), [("ac", {"int-nonmonotonic-poll": 1}), ("ca", {})])
def test_reads_are_checked_after_an_expected_loss_with_weak_acks(polled: str, found: dict[str, int]) -> None:
    history = Logs(asked_acks=[1])
    history.produces("a")
    history.begins("b", acks=1)
    history.writes(1, 0, "b", role="leader")
    history.ends_produce("b", 1, acks=1)
    running = deepcopy(history)
    running.truncates(1, 1, 0)
    assert running.reasons() == [], "no setting lets a running leader lose a record"
    history.dies(1, lost_from=1)
    history.leads(1, 0, (1, 2, 3), 1)
    history.produces("c")
    history.polls(*[("ac".index(record), record) for record in reversed(polled)])
    assert (history.reasons(), history.found()) == (["weak-acks"], found)


def test_the_balance_counts_the_kept_records_with_weak_acks() -> None:
    history = Logs(asked_acks=[1])
    history.produces("a")
    history.produces("b", acks=1)
    history.add(INVOKE, "final-read", process=2, key=KEY, value={})
    history.completes("final-read", KEY, OK, {"records": [[0, "a"], [1, "b"]], "log_start_offset": 0}, 2)
    [counts] = [claim.counts for one in history.results() for claim in one.claims if claim.counts[Count.READ_BACK]]
    assert (counts[Count.READ_BACK], counts[Count.WEAK_KEPT]) == (2, 1)


@pytest.mark.parametrize(("is_dropped_by_leader", "start"), [(True, 0), (False, 0), (False, 1)])
def test_a_missing_record_can_lie_within_damage_only_if_a_log_shows_its_removal(
    is_dropped_by_leader: bool, start: int
) -> None:
    history = Logs(target="kafka")
    if not start:
        history.produces("a")
    sends = [[KEY, "b", 1 - start]]
    transaction = {"producer": "p", "sends": sends, "polls": [], "offsets": {}, "inputs": {}, "end": "commit"}
    history.add(INVOKE, "txn", process=1, key="app", value=transaction)
    history.commits("b")
    history.completes("txn", "app", OK, {**transaction, "end_us": 0}, 1)
    if is_dropped_by_leader:
        history.truncates(2, 1, 0)
        history.leads(2, 1, (1, 2, 3), 1)
    history.add(INVOKE, "final-read", process=2, key=KEY, value={})
    history.completes("final-read", KEY, OK, {"records": [[0, "a"]][start:], "log_start_offset": start}, 2)
    result = next(result for result in history.results() if result.checker == "client-guarantees")
    [gap] = [gap for claim in result.claims for gap in claim.gaps]
    assert "nothing explains that" in gap.message
    assert (gap in result.gap_subjects) == (is_dropped_by_leader or start > 0)


@pytest.mark.parametrize(("offset", "contradictions"), [(1, 0), (0, 1)])
def test_a_loss_hides_no_wrong_offset_of_a_later_write(offset: int, contradictions: int) -> None:
    history = Logs()
    history.produces("a")
    history.produces("b")
    history.polls((0, "a"), (1, "b"))
    history.truncates(2, 1, 0)
    history.leads(2, 1, (2,), 1)
    history.begins("c")
    history.writes(2, 1, "c", role="leader")
    history.reaches(2, 1, 2, (2,))
    history.ends_produce("c", offset)
    assert history.found().get(RULE, 0) == contradictions
    assert "NoAckedRecordLost" in history.found()
