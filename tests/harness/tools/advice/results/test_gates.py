"""A gate passes only for what was assessed: partitions as they are, internal topics, and unmodelled settings."""

import json
from pathlib import Path

import pytest
from advising.advice_clusters import Advise, rows_of, written

from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.harness.tools.advice.assessing import assessment
from fencepost.histories.errors import InputError

SURVIVES, WRITABLE = "--must-survive", "--must-stay-writable"
TRANSACTIONAL = ("--producer-property", "transactional.id=pay")


def described(name: str, isr: str, configs: str = "", leader: str = "1", more: str = "") -> str:
    return (
        f"Topic: {name}\tPartitionCount: 1\tReplicationFactor: 3\tConfigs: {configs}\n"
        f"\tTopic: {name}\tPartition: 0\tLeader: {leader}\tReplicas: 1,2,3\tIsr: {isr}{more}\n"
    )


HEALTHY = described("a", "1,2,3")


@pytest.mark.parametrize(
    ("topics", "gate", "row", "code", "words"),
    [
        (HEALTHY, SURVIVES, "disk", 0, "No change needed"),
        (described("a", "1", "min.insync.replicas=1"), SURVIVES, "disk", 1, "1 of 3 replicas in sync"),
        (HEALTHY.replace("Count: 1", "Count: 2"), SURVIVES, "disk", 2, "partitions of a are missing"),
        (described("a", "1,2"), SURVIVES, "disk", 0, "Bring a back in sync"),
        (described("a", "1,2"), WRITABLE, "broker", 1, "writes stop for as long as one broker is down"),
        (described("a", "1"), WRITABLE, "controller", 1, "refuses every write now"),
        (described("a", "1", leader="none"), SURVIVES, "broker", 2, "offline"),
        (
            described("a", "1", "min.insync.replicas=1,unclean.leader.election.enable=true"),
            SURVIVES,
            "broker",
            2,
            "1 of 3",
        ),
        (HEALTHY + described("__consumer_offsets", "1"), SURVIVES, "disk", 1, "Bring __consumer_offsets back"),
        (
            HEALTHY + described("__consumer_offsets", "1,2,3", "min.insync.replicas=1"),
            SURVIVES,
            "power-several-down",
            1,
            "offsets LOST",
        ),
        (HEALTHY + described("__transaction_state", "1,2"), WRITABLE, "broker", 1, "Bring __transaction_state back"),
        (described("a", "1,2", more="\tOffline: \tObservers: 3"), SURVIVES, "disk", 2, "Observers of a"),
        (described("a", "1,2,3", more="\tOffline: \tObservers: "), SURVIVES, "disk", 0, "No change needed"),
        (described("a", "1,2,3", "confluent.tier.enable=true"), SURVIVES, "disk", 2, "confluent.tier.enable of a"),
        (described("a", "1,2,3", "remote.storage.enable=true"), SURVIVES, "disk", 0, "PASSED"),
        (described("a", "1,2,3", "remote.storage.enable=true"), SURVIVES, "broker", 0, "PASSED"),
        (described("a", "1,2,3", "remote.storage.enable=false"), SURVIVES, "disk", 0, "PASSED"),
    ],
    ids=range(17),
)
def test_topics_are_assessed_as_they_are(
    advise: Advise, tmp_path: Path, topics: str, gate: str, row: str, code: int, words: str
) -> None:
    found, printed, _ = advise(row, "--cluster-file", written(tmp_path / "topics.txt", topics), gate, row)
    assert (found, words in " ".join(printed.split())) == (code, True)


@pytest.mark.parametrize(("release", "stalls"), [("4.0", True), ("3.9", False)])
def test_groups_stall_below_the_minimum_from_4_0_on(advise: Advise, tmp_path: Path, release: str, stalls: bool) -> None:
    topics = written(tmp_path / "topics.txt", HEALTHY + described("__consumer_offsets", "1"))
    printed = " ".join(advise("disk", "--cluster-file", topics, "--kafka-version", release)[1].split())
    assert "cannot commit now" in printed
    assert ("heartbeats and offset fetches time out" in printed) == stalls


@pytest.mark.parametrize(
    ("client", "replicas", "minimum", "code"),
    [
        ((), "1", "1", 0),
        (TRANSACTIONAL, "1", "1", 1),
        (TRANSACTIONAL, "2", "2", 1),
        (TRANSACTIONAL, "3", "2", 0),
        (TRANSACTIONAL, "4", "2", 1),
        (("--consumer-property", "isolation.level=read_committed"), "1", "1", 1),
    ],
)
def test_the_transaction_log_counts_for_clients_that_need_it(
    advise: Advise, client: tuple[str, ...], replicas: str, minimum: str, code: int
) -> None:
    found, printed, _ = advise(
        "broker",
        *client,
        WRITABLE,
        "broker",
        "--brokers",
        3,
        changes=True,
        transaction_state_log_replication_factor=replicas,
        transaction_state_log_min_isr=minimum,
    )
    assert (found, "transaction.state.log.replication.factor" in printed) == (code, bool(code))


@pytest.mark.parametrize(
    ("release", "acks", "resumes"), [("3.6", "all", "never"), ("3.7", "all", "after-repair"), ("3.6", "1", "by-itself")]
)
def test_before_3_7_a_minimum_above_the_replicas_refuses_every_write(
    advise: Advise, release: str, acks: str, resumes: str
) -> None:
    printed = advise(
        "broker",
        "--json",
        "--kafka-version",
        release,
        "--producer-property",
        f"acks={acks}",
        default_replication_factor="2",
        min_insync_replicas="3",
    )[1]
    assert rows_of(printed)["broker"]["writes"]["resumes"] == resumes
    assert (json.loads(printed)["risk"] == "not-working") == (resumes == "never")


@pytest.mark.parametrize(("release", "code"), [("3.6", 2), ("3.7", 0)])
def test_before_3_7_it_refuses_every_commit_too(advise: Advise, release: str, code: int) -> None:
    found, printed, _ = advise(
        "broker", "--kafka-version", release, SURVIVES, "broker", offsets_topic_replication_factor="1"
    )
    assert (found, "no consumer group can work" in printed) == (code, bool(code))


@pytest.mark.parametrize(
    ("name", "value", "code"),
    [
        ("confluent.log.placement.constraints", '{"replicas":[]}', 2),
        ("confluent.log.placement.constraints", "", 1),
        ("confluent.tier.feature", "true", 1),
    ],
)
def test_a_placement_constraint_voids_even_a_loss(advise: Advise, name: str, value: str, code: int) -> None:
    found, printed, _ = advise("disk", SURVIVES, "disk", default_replication_factor="1", **{name: value})
    assert (found, name in printed) == (code, bool(value))


BROKER = {
    "process_roles": "broker",
    "node_id": "4",
    "controller_quorum_voters": "1@a:9093,2@b:9093,3@c:9093",
    "controller_listener_names": "CONTROLLER",
}


@pytest.mark.parametrize(
    ("row", "options", "code"),
    [
        ("power-several-down", (), 2),
        ("disk", (), 0),
        ("power-several-down", ("--kafka-version", "4.0"), 0),
        ("power-several-down", ("--kafka-version", "4.1"), 1),
    ],
)
def test_the_minimum_of_brokers_alone_is_trusted_only_if_the_release_uses_it(
    advise: Advise, row: str, options: tuple[str, ...], code: int
) -> None:
    found, printed, _ = advise(row, SURVIVES, row, *options, **BROKER)
    assert (found, "Give the controllers' files or --kafka-version" in printed) == (code, not options)


def test_advice_says_whose_replicas_or_minimum_it_means(advise: Advise, tmp_path: Path) -> None:
    printed = advise("disk", "--kafka-version", "3.6", default_replication_factor="1")[1]
    assert "a new topic has 1 replica" in " ".join(printed.split())
    topics = written(tmp_path / "topics.txt", described("a", "1,2,3", "min.insync.replicas=2"))
    printed = advise(
        "power-several-down",
        "--cluster-file",
        topics,
        "--assume",
        "no-other-topics",
        changes=True,
        min_insync_replicas="1",
    )[1]
    assert "(is 1 for __consumer_offsets)" in " ".join(printed.split())


def test_earlier_results_are_gone_before_the_simulation_starts(
    advise: Advise, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    def fail(*_: object) -> None:
        raise InputError("stopped")

    path = tmp_path / "junit.xml"
    assert (advise("disk", "--junit", path)[0], path.exists()) == (0, True)
    monkeypatch.setattr(assessment, "advise", fail)
    assert ("stopped" in advise("disk", "--junit", path)[2], path.exists()) == (True, False)


@pytest.mark.parametrize(
    ("options", "minutes", "code"),
    [
        ((), "4000", 1),
        ((), "4600", 0),
        (("--consumer-property", "group.protocol=consumer"), "4000", 1),
        (("--consumer-property", "group.protocol=consumer"), "4600", 0),
        (("--mode", "zk", "--kafka-version", "1.0"), None, 1),
        (("--mode", "zk", "--kafka-version", "2.0"), None, 0),
    ],
)
def test_offsets_must_outlast_a_long_weekend(advise, options, minutes, code):
    retention = {"offsets_retention_minutes": minutes} if minutes else {}
    found, printed, _ = advise("expired-offsets", *options, changes=True, **retention)
    assert (found, "Set offsets.retention.minutes=10080" in printed) == (code, bool(code))


@pytest.mark.parametrize(("minimum", "code"), [("2", 0), ("3", 1)])
def test_a_full_disk_takes_a_broker_away(advise: Advise, minimum: str, code: int) -> None:
    assert advise("full-disk", SURVIVES, "full-disk", WRITABLE, "full-disk", min_insync_replicas=minimum)[0] == code


@pytest.mark.parametrize(("release", "code"), [("0.10", 1), ("0.11", 0)])
def test_elections_were_unclean_by_default_before_0_11(advise: Advise, release: str, code: int) -> None:
    assert advise("full-restart", "--mode", "zk", "--kafka-version", release)[0] == code


def test_no_row_passes_without_the_checker_of_client_guarantees(
    advise: Advise, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ClientGuarantees, "finish", lambda _: 1 / 0)
    code, printed, _ = advise("broker")
    assert (code, "ZeroDivisionError" in printed) == (2, True)
