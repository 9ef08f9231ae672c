"""The rules of share groups on whole Kafka, where the history also has the brokers' responses and logs."""

from typing import Any

import pytest
from written.checked_history import result_of
from written.partition_history import KEY, TOPIC_ID, PartitionHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.share_groups import rules
from fencepost.checkers.kafka.share_groups.clients import ShareClients
from fencepost.checkers.policy.causes import NO_CAUSE
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, OK

KEPT, DELIVERED = "ShareAcknowledgementKept", "ShareRecordDelivered"


class Sharing(PartitionHistory):
    """Clients 0 and 1 of the group `g` read orders-0, which has r0. A record has 3 attempts."""

    def __init__(self) -> None:
        settings = {"group.share.record.lock.duration.ms": "3", "group.share.delivery.count.limit": "3"}
        observations = [ev.LogAppend.F, ev.ShareFetched.F]
        super().__init__(
            target="kafka", workload="share", observations=observations, properties=settings, clients=[1001, 1002]
        )
        self.ask(0, "create-topic", "orders", {"partitions": 1, "replication_factor": 3})
        self.sets("share.auto.offset.reset", "earliest")
        self.leads(1, 0, (1, 2, 3))
        self.everyone_writes(0, "r0")
        self.reaches(1, 0, 1, (1, 2, 3))
        self.polls(0)
        self.polls(1)

    def ask(self, client: int, f: str, key: str, value: dict[str, Any], **answer: Any) -> None:
        self.add(INVOKE, f, process=client, key=key, value=value)
        self.add(OK, f, process=client, key=key, value=value | answer)

    def sets(self, name: str, value: str) -> None:
        self.ask(0, "alter-group-config", "g", {"name": name, "value": value})

    def sends(self, client: int, count: int, broker: int = 1, state_log: str = "__share_group_state-0") -> None:
        value = {"group": "g", "client": 1001 + client, "asked": len(self.events), "ranges": [[0, 0, count]]}
        self.observe(ev.ShareFetched.F, broker, KEY, value | {"state_log": state_log})

    def polls(self, client: int, count: int = 0, is_final: bool = False) -> None:
        value = {"consumer": f"c{client}", "topics": ["orders"], "final": is_final}
        self.ask(client, "share-poll", "g", value, records={KEY: [[0, "r0", count]]} if count else {})

    def answers(self, client: int, count: int, how: str) -> None:
        self.sends(client, count)
        self.polls(client, count)
        self.ask(client, "share-acknowledge", "g", {"consumer": f"c{client}", "offsets": {KEY: [[0, how]]}})

    def commits_r1(self) -> None:
        self.everyone_writes(0, "r1")
        self.reaches(1, 0, 2, (1, 2, 3))

    def loses_from(self, offset: int) -> None:
        self.dies(2, lost_from=offset)
        self.opened(2, offset)
        self.commit(self.change((2, 3), 2))
        self.leads(2, 1, (2, 3))

    def end(self, record: str = "r0") -> Result:
        self.ask(0, "final-read", KEY, {}, records=[[0, record]], log_start_offset=0)
        for _ in range(3):
            self.polls(0, is_final=True)
        return result_of(self.header, self.events, ShareClients)


def rules_in(result: Result) -> list[str]:
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize("was_fetched_ahead", [True, False])
def test_a_consumer_may_return_what_it_fetched_before_the_confirmation(was_fetched_ahead: bool) -> None:
    history = Sharing()
    if was_fetched_ahead:
        history.sends(1, 1)
    history.answers(0, 2, "accept")
    history.sends(1, 1)
    history.ask(1, "share-acknowledge", "g", {"consumer": "c1", "offsets": {}})
    history.polls(1, 1)
    assert rules_in(history.end()) == ([] if was_fetched_ahead else [KEPT])


@pytest.mark.parametrize(("sender", "is_deposed"), [(1, True), (2, False)])
def test_only_a_deposed_leader_may_send_a_finished_record(sender: int, is_deposed: bool) -> None:
    history = Sharing()
    history.answers(0, 1, "accept")
    history.commit(history.change((2, 3), 2))
    history.sends(1, 1, sender)
    history.polls(1, 1)
    result = history.end()
    assert rules_in(result) == ([] if is_deposed else [KEPT])
    assert [loss.reason for loss in result.excused] == ["deposed-leader"] * is_deposed


@pytest.mark.parametrize(
    ("sent", "faults", "rules"), [(3, 0, []), (2, 0, [DELIVERED]), (2, 1, []), (1, 9, [DELIVERED])]
)
def test_unpolled_responses_use_attempts_and_faults_only_the_last(sent: int, faults: int, rules: list[str]) -> None:
    history = Sharing()
    history.answers(0, 1, "release")
    for fault in range(faults):
        history.add(FAULT, "isolate", node=1, value={"fault": fault, "nodes": [1], "duration_us": 1})
    for count in range(2, sent + 1):
        history.sends(1, count)
    for _ in range(20):  # so that no consumer ends while the record may be locked
        history.polls(0)
        history.polls(1)
    assert rules_in(history.end()) == rules


@pytest.mark.parametrize(("count", "rules"), [(4, []), (5, ["ShareDeliveryLimit"])])
def test_a_group_may_have_its_own_limit(count: int, rules: list[str]) -> None:
    history = Sharing()
    history.sets("share.delivery.count.limit", "4")
    history.answers(0, count, "accept")
    assert rules_in(history.end()) == rules


@pytest.mark.parametrize(("log_start_offset", "rules"), [(1, []), (0, [DELIVERED])])
def test_retention_may_delete_a_record_that_was_read_back(log_start_offset: int, rules: list[str]) -> None:
    history = Sharing()
    history.about("log-start", 1, {"log_start_offset": log_start_offset, "end_offset": 1}, leader_epoch=0)
    assert rules_in(history.end()) == rules


def blames_loss(result: Result, rule: str) -> bool:
    (finding,) = [one for one in (*result.violations, *result.excused) if one.rule == rule]
    return "had lost committed records" in finding.message


@pytest.mark.parametrize("lost_from", [0, 1])
@pytest.mark.parametrize("rule", [KEPT, DELIVERED, "ShareReadsCommitted"])
def test_a_loss_explains_only_a_finding_about_its_offsets(rule: str, lost_from: int) -> None:
    history = Sharing()
    history.commits_r1()
    if rule != DELIVERED:
        history.answers(0, 1, "accept")
    history.loses_from(lost_from)
    if rule == KEPT:
        history.sends(1, 1, broker=2)
        history.polls(1, 1)
    assert blames_loss(history.end("r0" if rule == KEPT else "other"), rule) == (lost_from == 0)


@pytest.mark.parametrize("is_before_confirmation", [True, False])
def test_a_lost_state_explains_a_further_delivery_only_if_it_was_confirmed(is_before_confirmation: bool) -> None:
    """Here orders-0 also stores the state, and loses only r1."""
    history = Sharing()
    if is_before_confirmation:
        history.commits_r1()
    history.answers(0, 1, "accept")
    if not is_before_confirmation:
        history.commits_r1()
    history.loses_from(1)
    history.sends(1, 1, broker=2, state_log=KEY)
    history.polls(1, 1)
    assert blames_loss(history.end(), KEPT) == is_before_confirmation


def with_lost_state(other: str | None) -> Sharing:
    """Here orders-0 also stores the state."""
    owner = {"another group": f"h:{TOPIC_ID}:0", "another partition": f"g:{TOPIC_ID}:1"}.get(other, f"g:{TOPIC_ID}:0")
    history = Sharing()
    history.everyone_writes(0, f"{owner}=snapshot", f"{owner}=update")
    history.reaches(1, 0, 3, (1, 2, 3))
    history.loses_from(2 if other == "a record is left" else 1)
    if other == "initialized again":
        history.writes(2, 1, f"{owner}=snapshot", role="leader")
    return history


@pytest.mark.parametrize("other", [None, "a record is left", "another group", "another partition", "initialized again"])
def test_only_the_loss_of_its_whole_state_explains_an_unserved_share_partition(other: str | None, monkeypatch) -> None:
    monkeypatch.setattr(rules, "SHARE_TOPIC", "orders")
    assert blames_loss(with_lost_state(other).end(), DELIVERED) == (other is None)


def test_a_lost_state_explains_only_a_later_poll_of_its_topic(monkeypatch) -> None:
    monkeypatch.setattr(rules, "SHARE_TOPIC", "orders")
    history = with_lost_state(None)
    history.polls(0)
    state, earlier, later = history.shared_state(), history.events[0], history.events[-1]
    assert rules.loss_of_whole_state(state, "g", ["orders"], later) is not NO_CAUSE
    assert rules.loss_of_whole_state(state, "g", ["orders"], earlier) is NO_CAUSE
    assert rules.loss_of_whole_state(state, "g", ["payments"], later) is NO_CAUSE


def test_a_topic_that_is_created_again_leaves_a_gap() -> None:
    history = Sharing()
    history.answers(0, 1, "accept")
    history.commit(("TopicRecord", {"name": "orders", "topic_id": "another"}))
    history.answers(0, 1, "accept")
    assert history.end().verdict == "unknown"


@pytest.mark.parametrize("has_received", [True, False])
def test_each_group_must_receive_a_record(has_received: bool) -> None:
    history = Sharing()
    history.answers(0, 1, "accept")
    poll = {"consumer": "c2", "topics": ["orders"], "final": True}
    history.ask(1, "share-poll", "h", poll, records={KEY: [[0, "r0", 1]]} if has_received else {})
    if has_received:
        history.ask(1, "share-acknowledge", "h", {"consumer": "c2", "offsets": {KEY: [[0, "accept"]]}})
    for _ in range(3):
        history.ask(1, "share-poll", "h", poll, records={})
    assert history.end().verdict == ("valid" if has_received else "unknown")


def resets(history: Sharing, offset: int | None, outcome: str = OK, **answer: Any) -> None:
    value = {"topic": "orders", "offset": offset}
    history.add(INVOKE, "alter-share-offsets", process=1, key="g", value=value)
    history.add(outcome, "alter-share-offsets", process=1, key="g", value=value | answer)


@pytest.mark.parametrize(
    ("offset", "outcome", "changed", "deliveries", "rules"),
    [
        (0, OK, 1, 1, []),
        (None, OK, 1, 1, []),
        (0, OK, 1, 0, [DELIVERED]),
        (None, OK, 1, 0, [DELIVERED]),
        (0, OK, 1, 2, [KEPT]),
        (1, OK, 1, 0, []),
        (1, OK, 1, 1, [KEPT]),
        (None, OK, 0, 0, []),
        (None, OK, 0, 1, [KEPT]),
        (0, "fail", None, 1, [KEPT]),
        (0, "info", None, 0, []),
        (0, "info", None, 1, []),
        (0, "info", None, 2, [KEPT]),
    ],
)
def test_a_reset_brings_an_accepted_record_back_once(
    offset: int | None, outcome: str, changed: int | None, deliveries: int, rules: list[str]
) -> None:
    history = Sharing()
    history.answers(0, 1, "accept")
    resets(history, offset, outcome, changed=changed)
    for number in range(deliveries):
        history.answers(0, 2 + number, "accept")
    assert rules_in(history.end()) == rules


@pytest.mark.parametrize(
    ("offset", "closed", "rules"), [(1, (0, 1), ["ShareResetSkipsRecords"]), (1, (0,), []), (0, (0, 1), [])]
)
def test_no_record_below_a_reset_is_delivered_once_all_members_have_closed(
    offset: int, closed: tuple[int, ...], rules: list[str]
) -> None:
    history = Sharing()
    for client in closed:
        history.ask(client, "share-close", "g", {"consumer": f"c{client}"})
    resets(history, offset)
    history.answers(0, 1, "accept")
    assert rules_in(history.end()) == rules
