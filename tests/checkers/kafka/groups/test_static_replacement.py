"""The write of a static member's replacement can end after a rebalance, and then answers a later JoinGroup."""

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.groups.classic_requests import ClassicRequests


class Coordinator(WrittenHistory):
    """Group g has only the instance i. Its member `new` replaces `old`, and a rebalance overtakes that write."""

    def __init__(self) -> None:
        super().__init__(observations=["group-request"])
        self.begin(1, "old")
        self.store(1, "old")
        self.join("")
        self.decide("group-member-removed", 1, member="old", instance="i", why="replaced")
        self.begin(2, "new")
        self.answer(2, "new", subscriptions={"new": []})

    def decide(self, f: str, generation: int, **value: object) -> None:
        self.observe(f, 11, value, "g", generation=generation, coordinator_epoch=0)

    def begin(self, generation: int, member: str) -> None:
        self.decide("group-generation", generation, members={member: "i"}, leader=member, replaced=[])

    def store(self, generation: int, member: str) -> None:
        self.decide("group-assignment", generation, assignment={member: []})

    def join(self, member: str) -> None:
        self.observe("group-request", 11, {"request": 1, "api": "join", "member": member, "instance": "i"}, "g")

    def answer(self, generation: int, leader: str, at_us: int | None = None, **value: object) -> None:
        value |= {"request": 1, "member": "new", "generation": generation, "leader": leader}
        self.observe("group-response", 11, value, "g", at_us=at_us)


@pytest.mark.parametrize("case", ["late write", "twice", "at once", "other generation", "after the next assignment"])
def test_only_the_end_of_that_write_may_name_a_former_leader(case: str) -> None:
    history = Coordinator()
    if case == "twice":
        history.join("new")
        history.answer(2, "old")
    elif case == "after the next assignment":
        history.store(2, "new")
        history.begin(3, "new")
    history.join("new")
    generation = {"other generation": 1, "after the next assignment": 3}.get(case, 2)
    history.answer(generation, "old", history.now_us if case == "at once" else None)
    rules = broken_rules(history.header, history.recorder.events, ClassicRequests)
    assert ("GroupResponseIsTrue" in rules) == (case != "late write")
