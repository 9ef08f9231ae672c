"""Which violations of a run on whole Kafka are attributed to a known flaw."""

from typing import Any

import pytest
from written_history import WrittenHistory

from fencepost.harness.checked_run.questions.recognised_flaws import known_flaws_in
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.modes import Mode

Record = tuple[str, dict[str, Any]]


def flaws_in(
    history: WrittenHistory, *violations: ReportedViolation, release: str = "4.3.0", mode: Mode = "kraft"
) -> list[str]:
    explained = known_flaws_in(violations, history.recorder.events, release, mode)
    return [flaw for flaws in explained.values() for flaw in flaws]


def committed(*batches: list[Record]) -> WrittenHistory:
    history, offset = WrittenHistory(), 0
    for batch in batches:
        records = [[offset + place, *record] for place, record in enumerate(batch)]
        offset += len(batch)
        history.observe(
            "metadata-applied", 1, {"records": records, "end_offset": offset, "role": "controller"}, leader_epoch=1
        )
    return history


def creation(topic_id: str, **settings: str) -> list[Record]:
    topic = {"resource_type": "topic", "resource_name": "t"}
    records = (("ConfigRecord", {**topic, "name": name, "value": value}) for name, value in settings.items())
    return [("TopicRecord", {"name": "t", "topic_id": topic_id}), *records]


@pytest.mark.parametrize(
    ("has_appended", "rule", "delays_us", "is_known"),
    [
        (False, "DurableBeforePromised", [0], True),
        (True, "DurableBeforePromised", [0], False),
        (False, "DurableBeforePromised", [0, 1], False),
        (False, "TxnAtomicity", [0], False),
    ],
)
def test_an_unsynced_start_explains_only_its_own_promises(
    has_appended: bool, rule: str, delays_us: list[int], is_known: bool
) -> None:
    history = WrittenHistory()
    if has_appended:
        history.append(2, 1, (4, 1, "batch"))
    history.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    violations = [ReportedViolation(rule, "", "", history.recorder.events[-1].time_us + delay) for delay in delays_us]
    assert flaws_in(history, *violations) == (["RAFT-UNSYNCED-START"] if is_known else [])


def test_an_unsynced_start_does_not_explain_another_rule_that_breaks_at_the_same_time() -> None:
    history = WrittenHistory()
    history.observe("promise", 2, {"what": "fetch offset", "promised": 5, "durable": 4})
    time_us = history.recorder.events[-1].time_us
    violations = [ReportedViolation(rule, "", "", time_us) for rule in ("DurableBeforePromised", "NoAckedRecordLost")]
    assert flaws_in(history, *violations) == ["RAFT-UNSYNCED-START"]


def test_no_known_flaw_explains_the_settings_of_a_topic_that_stays_deleted() -> None:
    history = committed(creation("old", a="1"), [("RemoveTopicRecord", {"topic_id": "old", "topic_name": "t"})])
    history.client("invoke", "describe-config", "t", {})
    read = history.client("ok", "describe-config", "t", {"entries": {"a": "1"}, "overrides": ["a"]})
    assert flaws_in(history, ReportedViolation("AcknowledgedMetadataWrite", "", "", read.time_us, key="t")) == []


@pytest.mark.parametrize(
    ("shown", "is_known"),
    [({"a": "1", "b": "2"}, True), ({"a": "7", "b": "2"}, False), ({"a": "1"}, False), ({"b": "3"}, False)],
)
def test_a_deleted_topic_explains_only_its_own_settings(shown: dict[str, str], is_known: bool) -> None:
    removal = "RemoveTopicRecord", {"topic_id": "old", "topic_name": "t"}
    history = committed(creation("old", a="1"), [removal], creation("new", b="2"))
    history.client("invoke", "describe-config", "t", {})
    read = history.client("ok", "describe-config", "t", {"entries": shown, "overrides": list(shown)})
    violation = ReportedViolation("AcknowledgedMetadataWrite", "", "", read.time_us, key="t")
    assert flaws_in(history, violation) == ["DELETED-TOPIC-SETTINGS"] * is_known
    assert flaws_in(history, violation, release="3.9.1", mode="zk") == []


@pytest.mark.parametrize(
    ("eligible", "further", "key", "flaws"),
    [
        ([3], [], "t-0", ["ELR-REMOVED-REPLICA"]),
        ([], [("ClearElrRecord", {"name": "t"})], "t-0", ["ELR-CLEARED"]),
        ([3], [], "t-1", []),
        ([2], [], "t-0", []),
        ([], [], "t-0", []),
    ],
)
def test_a_partition_stays_offline_by_a_known_flaw_only_after_its_trigger(
    eligible: list[int], further: list[Record], key: str, flaws: list[str]
) -> None:
    partition = {"topic_id": "id", "partition": 0, "leader": -1}
    offline = {**partition, "isr": [], "replicas": [1, 2], "leader_epoch": 0, "partition_epoch": 0}
    history = committed(
        [*creation("id"), ("PartitionRecord", {**offline, "eligible_leader_replicas": [1, 2]})],
        [*further, ("PartitionChangeRecord", {**partition, "eligible_leader_replicas": eligible})],
    )
    violation = ReportedViolation("IsrEventuallyConverges", "", "", 600_000_000, key=key)
    assert flaws_in(history, violation) == flaws
    assert flaws_in(history, violation, release="3.9.1") == []


@pytest.mark.parametrize(
    ("api", "key", "record", "violation", "flaw"),
    [
        (
            "Envelope",
            None,
            ("RemoveTopicRecord", {"topic_id": "id", "topic_name": "t"}),
            ("TopicLastsUntilDeleted", "t"),
            "LATE-FORWARDED-REQUEST",
        ),
        (
            "AlterPartition",
            "t-0",
            ("PartitionChangeRecord", {"topic_id": "id", "partition": 0, "isr": [1, 2]}),
            ("NoAckedRecordLost", "t-0"),
            "LATE-ALTER-PARTITION",
        ),
        (
            "BrokerRegistration",
            None,
            ("RegisterBrokerRecord", {"broker_id": 1, "broker_epoch": 2, "incarnation_id": "a", "fenced": True}),
            ("EventuallyUnfenced", None),
            "LATE-REGISTRATION",
        ),
    ],
)
@pytest.mark.parametrize("is_late", [True, False])
def test_a_late_request_explains_only_what_it_has_changed(
    api: str, key: str | None, record: Record, violation: tuple[str, str | None], flaw: str, is_late: bool
) -> None:
    partition = {"topic_id": "id", "partition": 0, "leader": 1, "leader_epoch": 0, "partition_epoch": 0}
    history = committed([*creation("id"), ("PartitionRecord", {**partition, "isr": [1], "replicas": [1, 2]})])
    if is_late:
        history.observe("late-request", 101, {"api": api, "from": 1}, key=key)
    value = {"records": [[2, *record]], "end_offset": 3, "role": "controller"}
    history.observe("metadata-applied", 1, value, leader_epoch=1)
    rule, own = violation
    assert flaws_in(history, ReportedViolation(rule, "", "", 600_000_000, key=own, node=1)) == [flaw] * is_late
    assert flaws_in(history, ReportedViolation(rule, "", "", 600_000_000, key=own and "other", node=2)) == []
