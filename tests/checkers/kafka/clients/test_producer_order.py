"""ProducerOrder: what an idempotent producer sent lies in the order in which it sent it."""

import pytest
from partition_history import INFO, INVOKE, KEY, OK, Story

RULE = "ProducerOrder"


class Sending(Story):
    """Broker 1 leads orders-0 with everybody."""

    def __init__(self) -> None:
        super().__init__()
        self.leads(1, 0, (1, 2, 3))

    def sends(self, *records: str, process: int = 1, idempotent: bool = True) -> None:
        self.add(INVOKE, "produce", process=process, key=KEY,
                 value={"records": list(records), "acks": -1, "idempotent": idempotent})

    def commits(self, *records: str) -> None:
        self.everyone_writes(0, *records)
        self.reaches(1, 0, self.ends[1], (1, 2, 3))


@pytest.mark.parametrize(("written", "found"), [
    ("abc", {}), ("bca", {RULE: 1}), ("cab", {RULE: 2}), ("acb", {RULE: 1})])
def test_batches_lie_in_the_order_in_which_they_were_sent(written: str, found: dict[str, int]) -> None:
    story = Sending()
    story.sends("a", "b", "c")
    story.commits(*written)
    assert {rule: count for rule, count in story.rules().items() if rule == RULE} == found


def test_others_may_write_between_them_and_the_answer_says_so() -> None:
    story = Sending()
    story.sends("a", "b")
    story.sends("x", process=2)
    story.commits("a", "x", "b")
    story.completes("produce", KEY, OK, {
        "records": ["a", "b"], "acks": -1, "idempotent": True, "base_offset": 0, "offsets": [0, 2],
        "leader_epochs": [0, 0]}, 1, leader_epoch=0)
    assert story.rules() == {}


def test_an_acknowledgement_of_several_batches_is_held_to_each_offset() -> None:
    story = Sending()
    story.sends("a", "b")
    story.sends("x", process=2)
    story.commits("a", "x", "b")
    story.completes("produce", KEY, OK, {
        "records": ["a", "b"], "acks": -1, "idempotent": True, "base_offset": 0, "offsets": [0, 1],
        "leader_epochs": [0, 0]}, 1, leader_epoch=0)
    assert story.rules() != {}


def test_a_producer_without_idempotence_promises_no_order_nor_do_two_producers() -> None:
    story = Sending()
    story.sends("a", "b", idempotent=False)
    story.sends("c", process=2)
    story.completes("produce", KEY, INFO, {"records": ["c"], "acks": -1, "idempotent": True}, 2)
    story.sends("d", process=8)
    story.commits("b", "a", "d", "c")
    assert RULE not in story.rules()


def test_words() -> None:
    story = Sending()
    story.sends("a", "b")
    story.commits("b", "a")
    assert story.words(RULE) == (
        "a lies at offset 1 of orders-0, behind b at offset 0, which its idempotent producer (process 1) sent later.")
