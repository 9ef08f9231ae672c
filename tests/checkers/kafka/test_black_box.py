"""What clients alone can prove of a real cluster: each rule broken and kept."""

from typing import Any

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder

KEY = "orders-0"
SECOND_US = 1_000_000


class Outside:
    """A history without any observation of the cluster's own; each event is a second after the one before."""

    def __init__(self, **header: Any) -> None:
        self.recorder = Recorder()
        self.header = {
            "mode": "kraft", "target": "kafka", "brokers": [1, 2, 3], "observations": ["leader-seen", "raft-state"],
            **header}

    @property
    def now_us(self) -> int:
        return len(self.recorder.events) * SECOND_US

    def write(self, type_: str, f: str, key: str | None, value: Any, process: int = 0, error: str | None = None) -> int:
        self.recorder.client(self.now_us, type_, f, process, key, value, error)
        return self.recorder.events[-1].index

    def ask(
        self, f: str, key: str | None, value: Any, answer: Any, process: int = 0, type_: str = OK,
        error: str | None = None,
    ) -> None:
        self.write(INVOKE, f, key, value, process)
        self.write(type_, f, key, {**value, **answer}, process, error)

    def produce(
        self, record: str, offset: int | None, acks: int = -1, type_: str = OK, idempotent: bool = True
    ) -> None:
        value = {"records": [record], "acks": acks, "idempotent": idempotent}
        self.ask("produce", KEY, value, {"base_offset": offset} if type_ == OK else {}, type_=type_)

    def poll(self, *records: tuple[int, str]) -> None:
        self.ask("poll", None, {"group": "g"}, {"records": {KEY: [list(record) for record in records]}})

    def final(self, *records: str, start: int = 0) -> None:
        found = [[start + place, record] for place, record in enumerate(records)]
        self.ask("final-read", KEY, {}, {"records": found, "log_start_offset": start})

    def leads(self, node: int, epoch: int, told_by: int = 1) -> None:
        value = {"topic_id": "t", "isr": [node], "replicas": [1, 2, 3], "told_by": told_by}
        self.recorder.observe(self.now_us, "leader-seen", node, KEY, value, None, {"leader_epoch": epoch})

    def heals(self, quiet_us: int = 10 * SECOND_US) -> None:
        self.recorder.fault(self.now_us, "heal", None, {"quiet_us": quiet_us})

    def results(self) -> dict[str, Any]:
        return {result.checker: result for result in run_checkers(self.header, self.recorder.events)}

    def broken(self) -> dict[str, str]:
        """The first message of each rule that was broken."""
        found: dict[str, str] = {}
        for result in self.results().values():
            for violation in result.violations:
                found.setdefault(violation.rule, violation.message)
        return found


def test_what_was_acknowledged_and_read_in_the_end_is_valid() -> None:
    story = Outside()
    story.produce("a", 0)
    story.produce("b", 1)
    story.poll((0, "a"), (1, "b"))
    story.final("a", "b")
    assert story.broken() == {}
    assert story.results()["read-logs"].verdict == "valid"


def test_an_acknowledged_record_with_another_in_its_place_is_lost() -> None:
    story = Outside()
    story.leads(1, 3)
    story.produce("a", 0)
    story.produce("b", 1)
    story.leads(2, 4)
    story.produce("c", 1)
    story.final("a", "c")
    message = story.broken()["NoAckedRecordLost"]
    assert "b, acknowledged with acks=all at offset 1 of orders-0" in message
    assert "has c at that offset" in message
    assert "Broker 2 became the leader in epoch 4" in message
    assert list(story.broken()) == ["NoAckedRecordLost"]


def test_a_log_that_ends_early_proves_a_loss_only_with_a_later_record() -> None:
    """A new leader's high watermark may trail: then the end is not shown yet."""
    story = Outside()
    story.produce("a", 0)
    story.produce("b", 1)
    story.final("a")
    assert story.broken() == {}
    story.produce("c", 0)
    story.final("c")
    assert "2 records of orders-0 are lost in all" in story.broken()["NoAckedRecordLost"]


def test_acks_1_counts_where_the_user_configured_it_and_is_named() -> None:
    for header, rules in (({}, []), ({"producer_properties": {"acks": "1"}}, ["NoAckedRecordLost"])):
        story = Outside(**header)
        story.produce("a", 0, acks=1, idempotent=False)
        story.produce("b", 0, acks=1, idempotent=False)
        story.final("b")
        assert list(story.broken()) == rules
    assert story.broken()["NoAckedRecordLost"].startswith("The setting acks=1 permits this loss.")


def test_a_setting_that_permits_unclean_elections_is_named() -> None:
    story = Outside(topic_config={"unclean.leader.election.enable": "true"})
    story.produce("a", 0)
    story.produce("b", 0)
    story.final("b")
    assert "unclean.leader.election.enable=true permits" in story.broken()["NoAckedRecordLost"]


def test_who_asked_for_an_unclean_election_asked_for_its_losses() -> None:
    story = Outside()
    story.produce("a", 0)
    story.ask("elect-leader", KEY, {"election_type": "unclean"}, {})
    story.produce("b", 0)
    story.final("b")
    result = story.results()["read-logs"]
    assert (result.verdict, [excuse.reason for excuse in result.excused]) == ("valid", ["unclean-election-asked-for"])


def test_records_of_which_nobody_knows_and_deleted_topics_are_owed_nothing() -> None:
    story = Outside()
    story.produce("a", None, type_=INFO)
    story.produce("b", 0)
    story.final("b")
    assert story.broken() == {}
    story.ask("delete-topic", "orders", {}, {})
    story.final("z")
    assert story.broken() == {}


def test_without_a_final_read_nothing_is_known_of_acknowledged_records() -> None:
    story = Outside()
    story.produce("a", 0)
    story.ask("final-read", KEY, {}, {}, type_=FAIL, error="TIMED_OUT")
    result = story.results()["read-logs"]
    assert result.verdict == "unknown"
    assert "orders-0" in result.notes[0]


def test_a_later_produce_does_not_lie_before_an_earlier_one() -> None:
    story = Outside()
    story.produce("a", 1)
    story.produce("b", 0)
    story.final("b", "a")
    assert "'b'" in story.broken()["PartitionLogLinearizable"]


def test_a_poll_that_contradicts_the_log_is_found() -> None:
    story = Outside()
    story.produce("a", 0)
    story.produce("b", 1)
    story.poll((0, "b"))
    story.final("a", "b")
    assert "PartitionLogLinearizable" in story.broken()


def test_a_poll_leaves_nothing_out_and_an_idempotent_record_lies_once() -> None:
    story = Outside()
    for offset, record in enumerate("abc"):
        story.produce(record, offset)
    story.poll((0, "a"), (2, "c"))
    story.final("a", "b", "c")
    assert "int-poll-skip" in story.broken()
    story = Outside()
    story.produce("a", 0)
    story.final("a", "a")
    assert "duplicate" in story.broken()


def test_the_last_committed_offset_is_read_in_the_end() -> None:
    story = Outside()
    for offset, type_ in ((5, OK), (7, OK), (9, INFO)):
        story.ask("commit-offsets", "g", {"offsets": {KEY: offset}}, {}, type_=type_)
    for read, rules in ((7, []), (9, []), (5, ["CommittedOffsetReadable"]), (-1, ["CommittedOffsetReadable"])):
        story.ask("final-offsets", "g", {}, {"offsets": {KEY: read}})
        assert list(story.broken()) == rules, read


def test_acknowledged_settings_and_topics_are_there_in_the_end() -> None:
    story = Outside()
    story.ask("create-topic", "orders", {}, {"topic_id": "t"})
    story.ask("alter-config", "orders", {"name": "retention.ms", "value": "5"}, {})
    for _ in range(6):
        story.poll()
    story.ask("describe-topics", None, {}, {"topics": {"orders": "t"}})
    story.ask("describe-config", "orders", {}, {"entries": {"retention.ms": "5"}})
    assert story.broken() == {}
    story.ask("describe-config", "orders", {}, {"entries": {"retention.ms": "4"}})
    assert "retention.ms of topic orders is 4. But it was set to 5" in story.broken()["AcknowledgedMetadataWrite"]
    story.ask("describe-topics", None, {}, {"topics": {}})
    assert story.results()["kept-writes"].counts == {"AcknowledgedMetadataWrite": 2}
    assert "it was created, with an acknowledgement at 1.000 s, and no client is known to have deleted it since" in (
        str(story.results()["kept-writes"].violations))


def test_what_a_broker_tells_of_leaders_does_not_go_back_until_it_is_started_anew() -> None:
    story = Outside(observations=["leader-seen", "node-started"])
    story.leads(1, 3, told_by=3)
    story.leads(2, 4, told_by=3)
    story.leads(1, 3, told_by=2)
    story.recorder.observe(story.now_us, "node-started", 3, None, {}, None, None)
    story.leads(1, 3, told_by=3)
    story.leads(2, 4, told_by=3)
    assert story.broken() == {}
    story.leads(1, 3, told_by=3)
    message = story.broken()["MetadataGoesForward"]
    assert "broker 3 reported 1 as the leader of orders-0 in epoch 3. At 5.000 s it had reported 2" in message


def test_an_epoch_has_one_leader_whoever_is_asked() -> None:
    story = Outside()
    story.leads(1, 3, told_by=1)
    story.leads(1, 3, told_by=2)
    story.leads(2, 4, told_by=2)
    assert story.broken() == {}
    story.leads(3, 4, told_by=3)
    assert "broker 3 reported 3 as the leader of orders-0 in epoch 4" in story.broken()["AtMostOneLeaderPerLeaderEpoch"]


def test_a_service_that_stays_away_after_the_heal_is_a_finding_once_it_was_asked_for_long_enough() -> None:
    story = Outside()
    story.heals()
    story.produce("a", None, type_=INFO)
    assert story.broken() == {}
    for number in range(6):
        story.produce(f"b{number}", None, type_=INFO)
    assert "No acks=all produce to orders-0 succeeded" in story.broken()["EventuallyWriteAcked"]
    story.produce("c", 0)
    story.final("c")
    assert story.broken() == {}


def test_a_request_under_an_old_epoch_is_refused() -> None:
    story = Outside()
    for error, rules in (("STALE_BROKER_EPOCH", []), (None, ["EpochFencing"])):
        story.recorder.observe(
            story.now_us, "stale-request", 101, None, {"request": "BrokerHeartbeat"}, error, {"broker_epoch": 0})
        assert list(story.broken()) == rules


def test_simulated_clusters_are_judged_by_the_other_rules() -> None:
    story = Outside(target=None)
    story.produce("a", 0)
    assert not {"read-logs", "kept-writes", "told-leaders", "services"}.intersection(story.results())


def test_a_refused_record_must_not_be_read_and_one_in_doubt_may_be() -> None:
    for type_, rules in ((INFO, []), (FAIL, ["RefusedRecordAbsent"])):
        story = Outside()
        story.produce("a", None, type_=type_)
        story.final("a")
        assert list(story.broken()) == rules


def test_records_below_the_log_start_are_counted_and_the_order_of_the_others_is_still_checked() -> None:
    for rest, rules in (("cd", []), ("dc", ["PartitionLogLinearizable"])):
        story = Outside()
        for offset, record in enumerate("abcd"):
            story.produce(record, offset)
        story.final(*rest, start=2)
        assert list(story.broken()) == rules
        (gap,) = story.results()["read-logs"].gaps
        assert gap.startswith("acknowledged records are missing below the log start offset")
        assert gap.endswith(": 2 of orders-0")


def test_a_deleted_setting_may_have_any_value_and_one_that_is_not_listed_is_unknown() -> None:
    story = Outside()
    for value in ("3", None):
        story.ask("alter-config", "orders", {"name": "min.insync.replicas", "value": value}, {})
    for _ in range(6):
        story.poll()
    for entries, verdict in (({"min.insync.replicas": "2"}, "valid"), ({}, "unknown")):
        story.ask("describe-config", "orders", {}, {"entries": entries})
        assert story.results()["kept-writes"].verdict == verdict


def test_a_missing_right_or_a_run_that_went_wrong_is_no_failure_to_recover() -> None:
    gave_up = {"gaps": ["client 0 was given up"], "recovery_checked": False}
    for header, error, checker in (({}, "TOPIC_AUTHORIZATION_FAILED", "refusals"), (gave_up, "TIMED_OUT", "run")):
        story = Outside(**header)
        story.heals()
        for _ in range(7):
            story.ask("final-read", KEY, {}, {}, type_=FAIL, error=error)
        assert (story.broken(), story.results()[checker].verdict) == ({}, "unknown")


def test_a_right_that_was_missing_only_for_a_while_is_no_gap() -> None:
    story = Outside()
    story.ask("final-read", KEY, {}, {}, type_=FAIL, error="TOPIC_AUTHORIZATION_FAILED")
    story.final()
    assert story.results()["refusals"].verdict == "valid"
