"""On a real cluster, an unclean election explains losses in its partition only until all replicas are in sync."""

import pytest
from written.checked_history import results_of
from written.kafka_transactions import REAL, TransactionHistory

from fencepost.checkers.suite.registry import CHECKERS

KEY, OTHER = "orders-0", "orders-1"


class Elected(TransactionHistory):
    def polls(self, epoch: int, isr: list[int]) -> None:
        value = {"topic_id": "t", "isr": isr, "replicas": [1, 2], "told_by": 2}
        self.recorder.observe(self.tick(), "leader-seen", isr[0], KEY, value, None, {"leader_epoch": epoch})

    def elects(self, epoch: int = 2, isr: tuple[int, ...] = (2, 1), answer: str = "ok") -> None:
        self.polls(0, [1])
        self.call("elect-leader", KEY, {"election_type": "unclean"}, type_=answer)
        self.polls(epoch, list(isr))

    def produces(self, record: str, offset: int, key: str = KEY) -> None:
        self.call("produce", key, {"records": [record], "acks": -1, "idempotent": True}, {"base_offset": offset})

    def broken(self, name: str) -> set[str]:
        """Return the rules that a checker finds violated. It must have found something."""
        (result,) = results_of(REAL, self.events, *(checker for checker in CHECKERS if checker.name == name))
        assert result.violations or result.excused
        return set(result.counts)


@pytest.mark.parametrize(
    ("key", "epoch", "isr", "is_wrong"),
    [(KEY, 2, (2,), False), (KEY, 0, (1, 2), False), (KEY, 2, (2, 1), True), (OTHER, 2, (2,), True)],
)
def test_a_later_record_may_be_lost_only_while_the_former_leader_is_away(
    key: str, epoch: int, isr: tuple[int, ...], is_wrong: bool
) -> None:
    history = Elected()
    history.produces("before", 0)
    history.elects(epoch, isr)
    history.produces("after", 0, key)
    for partition in (KEY, OTHER):
        history.produces(f"last of {partition}", 0, partition)
        history.call("final-read", partition, {}, {"records": [[0, f"last of {partition}"]], "log_start_offset": 0})
    assert history.broken("client-guarantees") == ({"NoAckedRecordLost"} if is_wrong else set())


@pytest.mark.parametrize(("later", "broken"), [("b", set()), ("c", {"PartitionLogLinearizable"})])
def test_a_replaced_record_does_not_hide_a_later_contradiction(later: str, broken: set[str]) -> None:
    history = Elected()
    history.produces("a", 0)
    history.poll(KEY, {0: "a"})
    history.elects()
    history.produces("b", 0)
    history.produces("c", 1)
    history.poll(KEY, {0: later})
    history.call("final-read", KEY, {}, {"records": [[0, "b"], [1, "c"]], "log_start_offset": 0})
    assert history.broken("client-guarantees") == broken


@pytest.mark.parametrize(
    ("key", "has_committed", "answer", "is_wrong"),
    [("app", False, "ok", False), ("app", True, "ok", True), ("new", False, "ok", True), ("app", False, "fail", True)],
)
def test_a_transactional_id_is_affected_until_it_has_committed_there_again(
    key: str, has_committed: bool, answer: str, is_wrong: bool
) -> None:
    history = Elected()
    history.txn("ok", (KEY, "first", 0))
    history.elects(answer=answer)
    if has_committed:
        history.txn("ok", (KEY, "second", 2))
    history.end(history.begin(key=key), "fail", (KEY, "aborted", 4))
    history.poll(KEY, {4: "aborted"})
    assert history.broken("transaction-reads") == ({"NoAbortedRead"} if is_wrong else set())
