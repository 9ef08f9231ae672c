"""Every read of a real cluster is checked, and not only the last one. The exceptions are in `tolerance_pairs`."""

import gzip
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from written.real_history import KEY, ClientHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.specification import offsets
from fencepost.checkers.policy.causes import LOST_WITH_LOG, NO_CAUSE, Cause
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.history import read_history

READABLE, ACKNOWLEDGED = "CommittedOffsetReadable", "AcknowledgedMetadataWrite"
OWN_CLUSTER = {"auto.create.topics.enable": "false"}
CHECKERS = ("kept-offsets", "kept-metadata")
RECORDED = Path(__file__).with_name("real_reads.jsonl.gz")


def kept(history: ClientHistory) -> Result:
    """Return the results about offsets and metadata as one."""
    first, second = (history.results()[name] for name in CHECKERS)
    assert [one.notes for one in (first, second) if one.crashed] == []
    return Result("both", first.violations + second.violations, claims=first.claims + second.claims)


def broken(history: ClientHistory) -> list[str]:
    return [str(violation.rule) for violation in kept(history).violations]


@pytest.mark.parametrize(("offset", "rules"), [(5, []), (3, [READABLE]), (-1, [READABLE]), (9, [READABLE])])
def test_a_stable_fetch_is_not_stale_even_during_a_fault(offset: int, rules: list[str]) -> None:
    history = ClientHistory()
    history.recorder.fault(0, "pause", 2, {"nodes": [2], "duration_us": 60_000_000})
    history.commit(3)
    history.commit(5)
    history.ask("fetch-offsets", "g", {"partitions": [KEY], "require_stable": True}, {"offsets": {KEY: offset}})
    history.commit(9)
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: 9}})
    assert broken(history) == rules


@pytest.mark.parametrize(
    ("seen", "final", "rules"),
    [(5, 5, []), (3, 3, []), (3, 5, []), (5, 3, ["CommittedOffsetLinearizable"]), (5, -1, [READABLE])],
)
def test_an_indeterminate_commit_that_was_read_is_kept(seen: int, final: int, rules: list[str]) -> None:
    history = ClientHistory()
    history.commit(3)
    history.ask("commit-offsets", "g", {"offsets": {KEY: 5}}, {}, process=1, type_=INFO)
    history.ask("fetch-offsets", "g", {"partitions": [KEY], "require_stable": True}, {"offsets": {KEY: seen}})
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: final}})
    assert broken(history) == rules


@pytest.mark.parametrize("reports_rebalances", [False, True])
@pytest.mark.parametrize(("first", "rules"), [(2, []), (4, []), (1, [READABLE])])
def test_a_consumer_begins_at_the_committed_offset(reports_rebalances: bool, first: int, rules: list[str]) -> None:
    history = ClientHistory(clients=[1001, 1002], observations=["consumer-rebalanced"] * reports_rebalances)
    history.poll((0, "a"), (1, "b"))
    history.commit(2)
    history.wait(6)
    if reports_rebalances:
        value = {"consumer": "c", "member": "m", "how": "assigned", "partitions": [KEY]}
        history.recorder.observe(history.now_us, "consumer-rebalanced", 1002, "g", value, None, None)
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[first, "x"]]}}, process=1)
    assert broken(history) == rules


@pytest.mark.parametrize(("lost_offset", "rules"), [(8, []), (1, [READABLE]), (9, [READABLE])])
def test_only_the_loss_of_the_last_committed_record_explains_a_reset(
    monkeypatch: pytest.MonkeyPatch, lost_offset: int, rules: list[str]
) -> None:
    causes = {lost_offset: Cause(LOST_WITH_LOG)}
    monkeypatch.setattr(offsets, "loss_at", lambda _state, _key, offset: causes.get(offset, NO_CAUSE))
    history = ClientHistory(clients=[1001, 1002])
    history.poll((8, "i"))
    history.commit(2)
    history.commit(9)
    history.wait(6)
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[0, "x"]]}}, process=1)
    assert broken(history) == rules


@pytest.mark.parametrize("consumers", [1, 2])
@pytest.mark.parametrize(("fetched", "rules"), [(9, []), (3, [READABLE])])
def test_a_consumer_that_goes_back_after_a_loss_leaves_the_groups_offset(
    monkeypatch: pytest.MonkeyPatch, consumers: int, fetched: int, rules: list[str]
) -> None:
    causes = {8: Cause(LOST_WITH_LOG)}
    monkeypatch.setattr(offsets, "loss_at", lambda _state, _key, offset: causes.get(offset, NO_CAUSE))
    history = ClientHistory(clients=[1001, 1002, 1003])
    history.poll((8, "i"))
    history.commit(9)
    history.wait(6)
    for process in range(1, 1 + consumers):
        history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[3, "x"]]}}, process=process)
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: fetched}})
    assert broken(history) == rules


@pytest.mark.parametrize(("committed", "rules"), [(2, [READABLE]), (3, [])])
def test_a_consumer_may_reset_an_offset_beyond_all_that_was_read(committed: int, rules: list[str]) -> None:
    history = ClientHistory(clients=[1001, 1002])
    history.poll((0, "a"), (1, "b"))
    history.commit(committed)
    history.wait(6)
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[0, "a"]]}}, process=1)
    assert broken(history) == rules


def test_a_consumer_that_only_goes_on_has_fetched_no_offset() -> None:
    history = ClientHistory(clients=[1001, 1002])
    history.poll((0, "a"))
    history.commit(5)
    history.wait(6)
    history.poll((1, "b"))
    history.ask("poll", None, {"group": "g"}, {}, type_=FAIL, error="REQUEST_TIMED_OUT")
    history.poll((2, "c"))
    assert broken(history) == []


@pytest.mark.parametrize(("topic", "rules"), [("__share_group_state", []), ("__mine", [ACKNOWLEDGED])])
def test_a_listing_may_omit_only_an_internal_topic(topic: str, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {"topic_id": "id"})
    history.ask("alter-config", topic, {"name": "retention.bytes", "value": "-1"}, {})
    history.ask("describe-config", topic, {}, {"entries": {"retention.bytes": "-1"}})
    history.ask("describe-topics", None, {}, {"topics": {"t": "id"}})
    assert broken(history) == rules


@pytest.mark.parametrize(
    ("listed", "rules"), [({"t": "new"}, []), ({"t": "old"}, [ACKNOWLEDGED]), ({}, [ACKNOWLEDGED])]
)
def test_a_topic_keeps_the_id_of_its_creation(listed: dict[str, str], rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {"topic_id": "old"})
    history.ask("delete-topic", "t", {}, {})
    history.ask("create-topic", "t", {}, {"topic_id": "new"})
    history.wait(6)
    history.ask("describe-topics", None, {}, {"topics": listed})
    history.ask("describe-topics", None, {}, {"topics": {"t": "new"}})
    assert broken(history) == rules


@pytest.mark.parametrize(("is_overlapping", "rules"), [(True, []), (False, [ACKNOWLEDGED])])
def test_only_a_creation_that_overlaps_a_deletion_can_have_two_ids(is_overlapping: bool, rules: list[str]) -> None:
    history = ClientHistory(properties=OWN_CLUSTER)
    history.ask("create-topic", "t", {}, {"topic_id": "old"})
    history.write(INVOKE, "delete-topic", "t", {}, process=1)
    if not is_overlapping:
        history.write(OK, "delete-topic", "t", {}, process=1)
    history.write(INVOKE, "create-topic", "t", {}, process=2)
    history.ask("describe-topics", None, {}, {"topics": {"t": "between"}})
    if is_overlapping:
        history.write(OK, "delete-topic", "t", {}, process=1)
    history.write(OK, "create-topic", "t", {"topic_id": "new"}, process=2)
    history.ask("describe-topics", None, {}, {"topics": {"t": "new"}})
    assert broken(history) == rules


def described(history: ClientHistory, value: str, is_own: bool | None, topic: str = "t") -> None:
    history.wait(6)
    source = {} if is_own is None else {"overrides": ["ratio"] * is_own}
    history.ask("describe-config", topic, {}, {"entries": {"ratio": value}, **source})


@pytest.mark.parametrize("outcome", [OK, INFO])
@pytest.mark.parametrize(("value", "is_own", "rules"), [("0.5", True, []), ("0.5", False, [ACKNOWLEDGED])])
def test_the_settings_of_a_creation_are_kept(outcome: str, value: str, is_own: bool, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": "0.50"}}, {}, type_=outcome)
    if outcome == INFO:  # a creation without an answer cannot undo a later change
        history.ask("create-topic", "t", {}, {}, type_=INFO)
        history.ask("alter-config", "t", {"name": "ratio", "value": "0.5"}, {})
    described(history, value, is_own)
    assert broken(history) == rules


@pytest.mark.parametrize("removal", ["alter-config", "delete-topic"])
@pytest.mark.parametrize(
    ("is_own", "default", "verdict"),
    [
        (False, None, "valid"),
        (True, None, "invalid"),
        (None, "7", "valid"),
        (None, "1", "invalid"),
        (None, None, "unknown"),
    ],
)
def test_a_removed_setting_stays_removed(removal: str, is_own: bool | None, default: str | None, verdict: str) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": "7"}}, {})
    history.ask(removal, "t", {"name": "ratio", "value": None} if removal == "alter-config" else {}, {})
    if removal == "delete-topic":
        history.ask("create-topic", "t", {}, {})
    if default is not None:
        described(history, default, None, "other")
    described(history, "7", is_own)
    assert kept(history).verdict == verdict


@pytest.mark.parametrize(
    ("written", "shown", "rules"),
    [
        ("0.0001", "1.0E-4", []),
        (".5", "0.5", []),
        ("0100", "100", []),
        ("0.0001", "1.0E-5", [ACKNOWLEDGED]),
        ("9223372036854775807", "9223372036854775806", [ACKNOWLEDGED]),
    ],
)
def test_a_broker_may_spell_a_number_in_another_way(written: str, shown: str, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": written}}, {})
    described(history, shown, is_own=True)
    assert broken(history) == rules


@pytest.mark.parametrize(("offset", "rules"), [(2, []), (3, [READABLE])])
def test_auto_commit_may_write_the_position_after_a_poll_without_records(offset: int, rules: list[str]) -> None:
    history = ClientHistory(consumer_properties={"enable.auto.commit": "true"})
    history.poll((0, "a"))
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: []}, "advanced": {KEY: 2}})
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: offset}})
    assert broken(history) == rules


@pytest.mark.parametrize(("is_read_again", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_write_that_the_last_read_misses_is_not_valid_however_recent(is_read_again: bool, verdict: str) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {})
    history.heals()
    history.ask("alter-config", "t", {"name": "ratio", "value": "7"}, {})
    history.ask("describe-config", "t", {}, {"entries": {"ratio": "1"}, "overrides": []})
    if is_read_again:
        described(history, "7", is_own=True)
    assert kept(history).verdict == verdict


@pytest.mark.parametrize(("is_deleted", "rules"), [(True, []), (False, [ACKNOWLEDGED])])
def test_the_last_read_of_a_deleted_topics_setting_may_lag_after_a_fault(is_deleted: bool, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {})
    history.recorder.fault(history.now_us, "isolate", 2, {"nodes": [2], "duration_us": 60_000_000})
    history.ask("alter-config", "t", {"name": "ratio", "value": "7"}, {})
    history.heals()
    described(history, "1", is_own=False)
    if is_deleted:
        history.ask("delete-topic", "t", {}, {})
    assert broken(history) == rules


@pytest.mark.parametrize(("is_read_again", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_changed_setting_whose_final_read_fails_is_not_valid(is_read_again: bool, verdict: str) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {})
    history.ask("alter-config", "t", {"name": "ratio", "value": "7"}, {})
    described(history, "7", is_own=True)
    history.heals()
    assert kept(history).verdict == "valid"
    history.ask("describe-config", "t", {}, {}, type_=FAIL, error="REQUEST_TIMED_OUT")
    if is_read_again:
        described(history, "7", is_own=True)
    assert kept(history).verdict == verdict


def outcome_of(history: ClientHistory) -> tuple[str, int]:
    """Return the verdict, and the number of checks that were not made."""
    result = kept(history)
    return result.verdict, sum(checks.skipped.total() for claim in result.claims for checks in claim.rules.values())


def fetch(history: ClientHistory, offset: int | None, f: str = "fetch-offsets") -> None:
    history.ask(f, "g", {"partitions": [KEY]}, {"offsets": {} if offset is None else {KEY: offset}})


@pytest.mark.parametrize(("is_written", "verdict"), [(False, "valid"), (True, "unknown")])
def test_a_read_that_omits_a_written_place_leaves_the_verdict_open(is_written: bool, verdict: str) -> None:
    commits, settings = ClientHistory(), ClientHistory()
    commits.ask("commit-offsets", "g", {"offsets": {KEY: 3}}, {}, type_=OK if is_written else INFO)
    fetch(commits, None)
    fetch(commits, 3, "final-offsets")
    settings.ask("create-topic", "t", {}, {})
    settings.ask("alter-config", "t", {"name": "ratio", "value": "7"}, {}, type_=OK if is_written else INFO)
    settings.wait(6)
    settings.ask("describe-config", "t", {}, {"entries": {}, "overrides": []})
    described(settings, "7", is_own=True)
    assert outcome_of(commits) == outcome_of(settings) == (verdict, int(is_written))


@pytest.mark.parametrize(
    ("is_deleted", "error", "outcome"),
    [
        (False, "REQUEST_TIMED_OUT", ("valid", 1)),
        (False, "UNKNOWN_TOPIC_OR_PARTITION", ("invalid", 0)),
        (False, None, ("valid", 0)),
        (True, "UNKNOWN_TOPIC_OR_PARTITION", ("valid", 0)),
        (True, None, ("invalid", 0)),
    ],
)
def test_a_read_of_settings_shows_whether_the_topic_exists(
    is_deleted: bool, error: str | None, outcome: tuple[str, int]
) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {})
    if is_deleted:
        history.ask("delete-topic", "t", {}, {})
    history.wait(6)
    history.ask("describe-config", "t", {}, {"entries": {}}, type_=FAIL if error else OK, error=error)
    assert outcome_of(history) == outcome


@pytest.mark.parametrize(
    ("properties", "error", "rules"),
    [
        ({}, "INVALID_REPLICATION_FACTOR", [ACKNOWLEDGED]),
        ({}, "TOPIC_ALREADY_EXISTS", []),
        ({}, None, []),
        (OWN_CLUSTER, "TOPIC_ALREADY_EXISTS", [ACKNOWLEDGED]),
        (OWN_CLUSTER, None, [ACKNOWLEDGED]),
    ],
)
def test_a_listed_topic_was_created(properties: dict[str, str], error: str | None, rules: list[str]) -> None:
    history = ClientHistory(properties=properties)
    if error:
        history.ask("create-topic", "t", {}, {}, type_=FAIL, error=error)
    history.ask("describe-topics", None, {}, {"topics": {"t": "a", "__remote_log_metadata": "b"}})
    assert broken(history) == rules


@pytest.mark.parametrize(("properties", "rules"), [({}, []), (OWN_CLUSTER, [ACKNOWLEDGED])])
def test_an_override_was_set_unless_the_cluster_is_an_existing_one(
    properties: dict[str, str], rules: list[str]
) -> None:
    history = ClientHistory(properties=properties)
    history.ask("create-topic", "t", {}, {})
    described(history, "7", is_own=True)
    assert broken(history) == rules


@pytest.mark.parametrize(("value", "rules"), [("1", []), ("2", []), ("3", [ACKNOWLEDGED])])
def test_a_read_just_after_a_change_may_be_stale_but_not_invented(value: str, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": "1"}}, {})
    history.ask("alter-config", "t", {"name": "ratio", "value": "2"}, {})
    history.ask("describe-config", "t", {}, {"entries": {"ratio": value}, "overrides": ["ratio"]})
    described(history, "2", is_own=True)
    assert broken(history) == rules


def test_a_message_names_the_source_of_a_setting() -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": "2"}}, {})
    described(history, "2", is_own=False)
    assert "ratio of topic t is the broker's default, 2. But it was set to 2" in history.broken()[ACKNOWLEDGED]


@pytest.mark.parametrize(
    ("steps", "listed", "rules"),
    [
        ("create? create", ["a", "a"], []),
        ("create? create", ["a", "b"], [ACKNOWLEDGED]),
        ("create?", [None, "a", "a"], []),
        ("create?", ["a", "b"], [ACKNOWLEDGED]),
        ("create?", ["a", None], [ACKNOWLEDGED]),
        ("create delete create?", ["b", "b"], []),
        ("create delete create?", ["b", "c"], [ACKNOWLEDGED]),
        ("create? delete create", ["a", "b"], [ACKNOWLEDGED]),
        ("create? delete create?", ["b", "c"], [ACKNOWLEDGED]),
        ("create delete? create?", ["a", None, "b"], []),
        ("create", ["00000000-0000-0000-0000-000000000000", "AAAAAAAAAAAAAAAAAAAAAA", "a"], []),
    ],
)
def test_only_a_deletion_lets_a_topic_change_its_id(steps: str, listed: list[str | None], rules: list[str]) -> None:
    """A step with "?" is indeterminate."""
    history = ClientHistory()
    for step in steps.split():
        is_acknowledged = not step.endswith("?")
        answer = {"topic_id": "a"} if is_acknowledged else {}
        history.ask(f"{step.rstrip('?')}-topic", "t", {}, answer, type_=OK if is_acknowledged else INFO)
    for topic_id in listed:
        history.wait(6)
        history.ask("describe-topics", None, {}, {"topics": {"t": topic_id} if topic_id else {}})
    assert broken(history) == rules


@pytest.mark.parametrize(
    ("end", "offset", "outcome"),
    [("commit", 5, ("valid", 0)), ("abort", 5, ("invalid", 0)), (None, 5, ("unknown", 1)), (None, -1, ("invalid", 0))],
)
def test_an_indeterminate_transaction_may_commit_its_offsets_unless_it_aborts(
    end: str | None, offset: int, outcome: tuple[str, int]
) -> None:
    history = ClientHistory()
    history.commit(3)
    history.write(INVOKE, "txn", "id", {"group": "g"}, process=1)
    if end:
        history.write(INFO, "txn", "id", {"group": "g", "sends": [], "offsets": {KEY: 5}, "end": end}, process=1)
    fetch(history, offset, "final-offsets")
    assert outcome_of(history) == outcome


@pytest.mark.parametrize(
    ("asked", "answer", "written"),
    [
        ({}, {"offsets": {KEY: 5}}, 5),
        ({"offsets": {KEY: 5}}, {"offsets": {}, "refused": {KEY: "TOPIC_AUTHORIZATION_FAILED"}}, 3),
    ],
)
@pytest.mark.parametrize("offset", [3, 5])
def test_a_commit_writes_what_its_answer_names(
    asked: dict[str, Any], answer: dict[str, Any], written: int, offset: int
) -> None:
    history = ClientHistory()
    history.commit(3)
    history.ask("commit-offsets", "g", asked, answer)
    fetch(history, offset, "final-offsets")
    assert broken(history) == [READABLE] * (offset != written)


@pytest.mark.parametrize(("waited_s", "outcome"), [(56, ("invalid", 0)), (57, ("unknown", 0))])
def test_an_offset_may_expire_after_its_retention(waited_s: int, outcome: tuple[str, int]) -> None:
    history = ClientHistory(properties={"offsets.retention.minutes": "1"})
    history.commit(3)
    history.wait(waited_s)
    fetch(history, -1, "final-offsets")
    assert outcome_of(history) == outcome


def test_a_consumers_start_counts_as_not_checked_with_auto_commit() -> None:
    history = ClientHistory(clients=[1001], consumer_properties={"enable.auto.commit": "true"})
    history.poll((0, "a"))
    assert outcome_of(history)[1] == 1


def harmful_edits(events: list[Event]) -> Iterator[tuple[Event, dict[str, Any]]]:
    """Yield each read with a value that an acknowledged write had replaced at least 6 s before."""
    for read in (event for event in events if event.type == OK):
        old = [event for event in events if event.type == OK and event.time_us < read.time_us - 6_000_000]
        created = {event.key for event in old if isinstance(event, ev.CreateTopic)} & {"orders", "payments", "clicks"}
        if isinstance(read, ev.OffsetFetch):
            commits = (event for event in old if isinstance(event, ev.CommitOffsets) and event.key == read.key)
            for partition in sorted({partition for commit in commits for partition in commit.offsets or ()}):
                yield read, {"offsets": {**read.offsets, partition: -1}}
        elif isinstance(read, ev.DescribeTopics):
            for topic in sorted(created):
                yield read, {"topics": {name: id_ for name, id_ in read.topics.items() if name != topic}}
                yield read, {"topics": {**read.topics, topic: "another id"}}
        elif isinstance(read, ev.DescribeConfig) and read.key in created:
            yield read, {"entries": {**read.entries, "retention.bytes": "-1"}, "overrides": []}


def test_each_harmful_edit_of_one_read_in_a_recorded_history_is_invalid(tmp_path: Path) -> None:
    """The history is that of Kafka 4.2.0 with one short pause of a client, and retention.bytes for its topics."""
    path = tmp_path / "history.jsonl"
    path.write_bytes(gzip.decompress(RECORDED.read_bytes()))
    history = read_history(path)
    events = list(history.events)

    def violations(edited: list[Event]) -> list[int]:
        results = (one for one in run_checkers(history.header, edited) if one.checker in CHECKERS)
        return [violation.events[-1] for result in results for violation in result.violations]

    edits = list(harmful_edits(events))
    assert violations(events) == []
    assert {read.f for read, _ in edits} == {"fetch-offsets", "final-offsets", "describe-topics", "describe-config"}
    for read, change in random.Random(1).sample(edits, 25):
        edited = [read._replace(value=read.value | change) if event is read else event for event in events]
        assert read.index in violations(edited), (read, change)


@pytest.mark.parametrize("has_id", [True, False])
@pytest.mark.parametrize(("listed", "rules"), [("new", []), ("old", [ACKNOWLEDGED])])
def test_an_open_creation_does_not_explain_a_deleted_id(has_id: bool, listed: str, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {"topic_id": "old"} if has_id else {}, type_=OK if has_id else INFO)
    history.ask("describe-topics", None, {}, {"topics": {"t": "old"}})
    history.ask("delete-topic", "t", {}, {})
    history.ask("create-topic", "t", {}, {}, type_=INFO)
    history.ask("delete-topic", "t", {}, {}, type_=INFO)
    history.wait(6)
    history.ask("describe-topics", None, {}, {"topics": {"t": listed}})
    assert broken(history) == rules


@pytest.mark.parametrize(
    ("listed", "verdict"),
    [({"t": "a", "u": "b"}, "valid"), ({"t": "", "u": ""}, "valid"), ({"t": "", "u": "b"}, "unknown")],
)
def test_a_topic_that_has_lost_its_id_is_not_valid(listed: dict[str, str], verdict: str) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {}, {"topic_id": "a"})
    history.wait(6)
    history.ask("describe-topics", None, {}, {"topics": listed})
    assert kept(history).verdict == verdict


@pytest.mark.parametrize(("seen", "final", "rules"), [("2", "2", []), ("1", "1", []), ("2", "1", [ACKNOWLEDGED])])
def test_an_indeterminate_setting_that_was_read_is_kept(seen: str, final: str, rules: list[str]) -> None:
    history = ClientHistory()
    history.ask("create-topic", "t", {"configs": {"ratio": "1"}}, {})
    history.ask("alter-config", "t", {"name": "ratio", "value": "2"}, {}, type_=INFO)
    described(history, seen, True)
    described(history, final, True)
    assert broken(history) == rules
