"""The clients' metadata writes take effect in one order, each between its request and its response."""

from typing import Any

import pytest
from written.checked_history import result_of
from written.partition_history import FAIL, INFO, INVOKE, OK, PartitionHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.clients.metadata import ClientMetadata

RULE = "MetadataWritesLinearizable"


class Writes(PartitionHistory):
    """Clients create, delete and configure topics. The test decides when the quorum commits."""

    def created(self, name: str, number: int = 1) -> None:
        """The record is committed."""
        self.commit(("TopicRecord", {"name": name, "topic_id": f"{name}@{number}"}))

    def removed(self, name: str, number: int = 1) -> None:
        self.commit(("RemoveTopicRecord", {"topic_id": f"{name}@{number}"}))

    def altered(self, topic: str, value: str) -> None:
        self.commit(
            ("ConfigRecord", {"resource_type": "topic", "resource_name": topic, "name": "retention.ms", "value": value})
        )

    def begins(self, f: str, key: str, process: int = 1, **value: Any) -> None:
        self.add(INVOKE, f, process=process, key=key, value=value)

    def creates(self, name: str, number: int = 1, answer: str = OK, process: int = 1) -> None:
        """A whole create-topic, committed while it runs."""
        self.begins("create-topic", name, process)
        self.created(name, number)
        self.ends_topic("create-topic", name, number, answer, process)

    def deletes(self, name: str, number: int = 1, answer: str = OK, process: int = 1) -> None:
        self.begins("delete-topic", name, process)
        self.removed(name, number)
        self.ends_topic("delete-topic", name, number, answer, process)

    def ends_topic(self, f: str, name: str, number: int, answer: str, process: int) -> None:
        self.completes(f, name, answer, {"topic_id": f"{name}@{number}"} if answer == OK else None, process)

    def result(self) -> Result:
        result = result_of(self.header | {"target": "kafka"}, self.events, ClientMetadata)
        assert result.verdict in ("valid", "invalid"), result.notes
        return result

    def found(self) -> dict[str, int]:
        return self.result().counts


def test_writes_one_after_the_other() -> None:
    history = Writes()
    history.creates("a")
    history.deletes("a")
    history.creates("a", 2)
    history.begins("alter-config", "a", name="retention.ms", value="5")
    history.altered("a", "5")
    history.completes("alter-config", "a", OK, {}, 1)
    assert (history.found(), history.result().notes) == ({}, [])


@pytest.mark.parametrize(
    ("steps", "is_valid"),
    [
        ("other unrecorded", True),
        ("unrecorded other", False),
        ("same unrecorded", False),
        ("same deletion unrecorded", True),
    ],
)
def test_an_acknowledged_creation_lacks_its_record_only_at_the_end_of_the_log(steps: str, is_valid: bool) -> None:
    history = Writes()
    for step in steps.split():
        if step == "unrecorded":
            history.begins("create-topic", "a")
            history.ends_topic("create-topic", "a", 2, OK, 1)
        elif step == "deletion":
            history.begins("delete-topic", "a", 2)
        else:
            history.creates("a" if step == "same" else "b")
    assert history.found() == ({} if is_valid else {RULE: 1})


def test_a_later_write_is_committed_after_an_earlier_one() -> None:
    """The alteration began after the creation was answered, and is committed before it."""
    history = Writes()
    history.begins("create-topic", "b")
    history.altered("a", "5")
    history.created("b")
    history.completes("create-topic", "b", OK, {"topic_id": "b@1"}, 1)
    history.begins("alter-config", "a", 2, name="retention.ms", value="5")
    history.completes("alter-config", "a", OK, {}, 2)
    assert history.found() == {RULE: 1}
    (violation,) = history.result().violations
    assert "are not consistent with the order in which they were committed" in violation.message


def test_writes_at_the_same_time_are_committed_in_either_order() -> None:
    history = Writes()
    history.begins("create-topic", "b")
    history.begins("alter-config", "a", 2, name="retention.ms", value="5")
    history.altered("a", "5")
    history.created("b")
    history.completes("create-topic", "b", OK, {"topic_id": "b@1"}, 1)
    history.completes("alter-config", "a", OK, {}, 2)
    assert history.found() == {}


def test_a_name_belongs_to_one_topic_at_a_time() -> None:
    history = Writes()
    history.creates("a")
    history.creates("a", 2)
    assert history.found() == {RULE: 1}
    assert "a@2 was created while a@1 had the name" in history.result().violations[0].message


@pytest.mark.parametrize("answer", [OK, INFO])
def test_a_deletion_makes_the_name_free(answer: str) -> None:
    history = Writes()
    history.creates("a")
    history.deletes("a", answer=answer)
    history.creates("a", 2)
    assert history.found() == {}


@pytest.mark.parametrize(("deleted", "broken"), [(True, {}), (False, {RULE: 1})])
def test_a_creation_that_was_sent_again_may_make_two_topics(deleted: bool, broken: dict[str, int]) -> None:
    """The first topic was deleted before the retry arrived, and the response has the second topic's id."""
    history = Writes()
    history.begins("create-topic", "a")
    history.created("a")
    if deleted:
        history.deletes("a", process=2)
    history.created("a", 2)
    history.ends_topic("create-topic", "a", 2, OK, 1)
    assert history.found() == broken


def test_the_clusters_log_resolves_an_indeterminate_write() -> None:
    history = Writes()
    history.creates("a", answer=INFO)
    history.begins("create-topic", "b", 2)
    history.completes("create-topic", "b", INFO, None, 2)
    history.deletes("a", process=3)
    assert history.found() == {}
    assert history.result().notes == ["the cluster's metadata log has 1 record from 2 indeterminate writes"]


def test_a_write_that_was_refused_did_nothing() -> None:
    """The second creation failed, so the record of a second topic comes from no client."""
    history = Writes()
    history.creates("a")
    history.creates("a", 2, FAIL)
    assert history.found() == {}


def test_topics_that_no_client_created_are_left_out() -> None:
    history = Writes()
    history.created("__consumer_offsets")
    history.creates("a")
    assert history.found() == {}


def test_a_record_committed_before_a_write_started_does_not_come_from_it() -> None:
    """A new controller finishes a deletion by name after the topic was recreated. Then a client requests one."""
    history = Writes()
    history.creates("a")
    history.removed("a")
    history.begins("delete-topic", "a")
    history.completes("delete-topic", "a", INFO, None, 1)
    assert history.found() == {}


def test_a_deletion_that_no_client_asked_for_makes_the_name_free() -> None:
    history = Writes()
    history.creates("a")
    history.removed("a")
    history.creates("a", 2)
    assert history.found() == {}
    without = Writes()
    without.creates("a")
    without.creates("a", 2)
    assert without.found() == {RULE: 1}


def test_indistinguishable_writes_are_left_out() -> None:
    """Two clients set the same value; the record may be either's."""
    history = Writes()
    for process in (1, 2):
        history.begins("alter-config", "a", process, name="retention.ms", value="5")
        history.altered("a", "5")
        history.completes("alter-config", "a", OK, {}, process)
    assert history.found() == {}


def test_a_value_may_be_set_again_by_a_write_without_an_answer() -> None:
    history = Writes()
    history.creates("orders")
    for value, answer in (("1", OK), ("2", OK), ("1", INFO)):
        history.begins("alter-config", "orders", name="retention.ms", value=value)
        history.altered("orders", value)
        history.add(answer, "alter-config", process=1, key="orders", value={})
    assert history.result().verdict == "valid"


@pytest.mark.parametrize(("details", "verdict"), [({"repeated": True}, "valid"), ({}, "invalid")])
def test_only_a_write_that_was_repeated_may_take_effect_again(details: dict[str, bool], verdict: str) -> None:
    history = Writes()
    history.creates("orders")
    for value in "12":
        history.begins("alter-config", "orders", name="retention.ms", value=value)
        history.altered("orders", value)
        history.add(OK, "alter-config", process=1, key="orders", value=details)
    history.altered("orders", "1")
    assert history.result().verdict == verdict


def test_a_topic_may_come_from_the_first_attempt_of_either_of_two_creations() -> None:
    history = Writes()
    history.begins("create-topic", "a", 1)
    history.begins("create-topic", "a", 2)
    history.created("a", 1)
    for process in (1, 2):
        history.deletes("a", process, process=3)
        history.created("a", process + 1)
        history.ends_topic("create-topic", "a", process + 1, OK, process)
    assert history.found() == {}


def test_a_client_may_delete_a_topic_that_a_broker_has_created() -> None:
    history = Writes()
    history.created("a")
    history.deletes("a")
    assert history.found() == {}


def test_an_unanswered_creation_takes_the_name_only_while_it_is_free() -> None:
    for is_deleted, found in ((True, {}), (False, {RULE: 1})):
        history = Writes()
        history.begins("create-topic", "a")
        history.created("a")
        history.completes("create-topic", "a", OK, {"topic_id": "a@1", "unanswered": 1}, 1)
        if is_deleted:
            history.deletes("a")
        history.created("a", 2)
        assert history.found() == found


@pytest.mark.parametrize(("configs", "found"), [({"retention.ms": "5"}, {}), ({}, {RULE: 1})])
def test_a_change_to_the_value_of_the_creation_needs_no_record(configs: dict[str, str], found: dict[str, int]) -> None:
    history = Writes()
    history.begins("create-topic", "a", configs=configs)
    history.commit(
        ("TopicRecord", {"name": "a", "topic_id": "a@1"}),
        ("ConfigRecord", {"resource_type": "topic", "resource_name": "a", "name": "retention.ms", "value": "5"}),
    )
    history.ends_topic("create-topic", "a", 1, OK, 1)
    history.creates("b")
    history.begins("alter-config", "a", name="retention.ms", value="5")
    history.completes("alter-config", "a", OK, {}, 1)
    assert history.found() == found
