"""ProducerOrder: the records of an idempotent producer keep the order in which it sent them."""

import pytest
from written.partition_history import INFO, INVOKE, KEY, OK, PartitionHistory

RULE = "ProducerOrder"


class Sending(PartitionHistory):
    """Broker 1 leads orders-0 with a full ISR."""

    def __init__(self) -> None:
        super().__init__()
        self.leads(1, 0, (1, 2, 3))

    def sends(self, *records: str, process: int = 1, idempotent: bool = True) -> None:
        self.add(
            INVOKE,
            "produce",
            process=process,
            key=KEY,
            value={"records": list(records), "acks": -1, "idempotent": idempotent},
        )

    def commits(self, *records: str) -> None:
        self.everyone_writes(0, *records)
        self.reaches(1, 0, self.ends[1], (1, 2, 3))


@pytest.mark.parametrize(
    ("written", "found"), [("abc", {}), ("bca", {RULE: 1}), ("cab", {RULE: 1}), ("acb", {RULE: 1})]
)
def test_batches_are_in_the_order_in_which_they_were_sent(written: str, found: dict[str, int]) -> None:
    history = Sending()
    history.sends("a", "b", "c")
    history.commits(*written)
    assert {rule: count for rule, count in history.rules().items() if rule == RULE} == found


@pytest.mark.parametrize(("is_skipped", "found"), [(True, {}), (False, {RULE: 1})])
def test_a_leader_that_has_skipped_a_later_batch_cannot_keep_the_order(is_skipped: bool, found: dict[str, int]) -> None:
    history = Sending()
    history.sends("a", "b")
    history.everyone_writes(0, "b", nodes=(1, 3) if is_skipped else (1, 2, 3))
    history.expires(1, 1)
    if is_skipped:
        history.starts_over(2, 1, 1)
    history.commit(history.change((1, 2, 3), 2))
    history.leads(2, 1, (1, 2, 3))
    history.writes(2, 1, "a", role="leader")
    history.everyone_writes(1, "a", nodes=(1, 3))
    history.reaches(2, 1, 2, (1, 2, 3))
    assert {rule: count for rule, count in history.rules().items() if rule == RULE} == found


def test_others_may_write_between_them_and_the_answer_says_so() -> None:
    history = Sending()
    history.sends("a", "b")
    history.sends("x", process=2)
    history.commits("a", "x", "b")
    history.completes(
        "produce",
        KEY,
        OK,
        {
            "records": ["a", "b"],
            "acks": -1,
            "idempotent": True,
            "base_offset": 0,
            "offsets": [0, 2],
            "leader_epochs": [0, 0],
        },
        1,
        leader_epoch=0,
    )
    assert history.rules() == {}


def test_an_acknowledgement_of_several_batches_is_held_to_each_offset() -> None:
    history = Sending()
    history.sends("a", "b")
    history.sends("x", process=2)
    history.commits("a", "x", "b")
    history.completes(
        "produce",
        KEY,
        OK,
        {
            "records": ["a", "b"],
            "acks": -1,
            "idempotent": True,
            "base_offset": 0,
            "offsets": [0, 1],
            "leader_epochs": [0, 0],
        },
        1,
        leader_epoch=0,
    )
    assert history.rules() != {}


def test_a_producer_without_idempotence_promises_no_order_nor_do_two_producers() -> None:
    history = Sending()
    history.sends("a", "b", idempotent=False)
    history.sends("c", process=2)
    history.completes("produce", KEY, INFO, {"records": ["c"], "acks": -1, "idempotent": True}, 2)
    history.sends("d", process=8)
    history.commits("b", "a", "d", "c")
    assert RULE not in history.rules()


def test_the_message_names_both_records() -> None:
    history = Sending()
    history.sends("a", "b")
    history.commits("b", "a")
    assert history.message(RULE) == (
        "orders-0 has 1 record out of order. The producer (process 1) sent record a at offset 1 before record b at "
        "offset 0. The cluster is at fault."
    )
