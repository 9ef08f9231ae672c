"""The flaws of deltas, beyond what their reproductions show."""

from dataclasses import replace

from fencepost.harness.judging.run import run
from fencepost.harness.spec.schedules.bug_reproductions import FOLDER, reproduction_from_data
from fencepost.histories.store import read_json
from fencepost.histories.text.durations import read_duration


def broken_rules(bug_id: str, *operations: dict[str, object], **fields: object) -> set[str]:
    """Run a reproduction with more operations and other fields. Without the bug it must pass."""
    data = read_json(FOLDER / f"{bug_id}.json") | fields
    workload = sorted([*data["workload"], *operations], key=lambda operation: read_duration(operation["at"]))
    reproduction = reproduction_from_data(data | {"workload": workload}, bug_id, bug_id)
    assert run(replace(reproduction.run, bugs=())).verdict == "valid"
    return {violation.rule for result in run(reproduction.run).results for violation in result.violations}


def creation(at: str, topic: str, **fields: object) -> dict[str, object]:
    return {"at": at, "client": 0, "f": "create-topic", "key": topic, "configs": {}, "retry": True, **fields}


def test_a_restarted_controller_writes_a_snapshot_without_the_users() -> None:
    filler = creation("3500ms", "filler", partitions=80, replication_factor=1)
    faults = ["shutdown standby-controller at 2s for 500ms"]
    assert "SnapshotEquivalence" in broken_rules("SCRAM-USERS-LOST", filler, faults=faults, duration="5s")


def test_a_kept_replica_blocks_the_next_topic_of_its_name() -> None:
    deletion = {"at": "7s", "client": 0, "f": "delete-topic", "key": "orders", "retry": True}
    again = creation("7500ms", "orders", partitions=-1, replication_factor=-1, assignments=[[2]])
    assert "NamedStateExists" in broken_rules("MOVED-IN-SNAPSHOT", deletion, again, duration="8s")


def test_a_broker_that_keeps_another_setting_forgets_the_removed_one() -> None:
    other = {
        "at": "1600ms",
        "client": 0,
        "f": "alter-broker-config",
        "key": "1",
        "name": "log.roll.ms",
        "value": 86400000,
    }
    assert broken_rules("REVIVED-SETTING", other) == set()
