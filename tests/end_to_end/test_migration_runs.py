"""Whole migrations from ZooKeeper to KRaft under load, checked by the rules of both modes."""

import json
from typing import Any

import pytest
from small_runs.steady_workload import with_steady_workload
from suite.soak_cases import soak_after

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape
from fencepost.model.migration import zookeeper_metadata

STATES = [
    "WAIT_FOR_CONTROLLER_QUORUM",
    "WAIT_FOR_BROKERS",
    "BECOME_CONTROLLER",
    "ZK_MIGRATION",
    "SYNC_KRAFT_TO_ZK",
    "KRAFT_CONTROLLER_TO_BROKER_COMM",
    "DUAL_WRITE",
]


def migrate(faults: list[dict[str, Any]], duration_us: int) -> RunResult:
    """Run a migration under a light load, for the tests of the operator's steps."""
    return run(with_steady_workload(RunSpec(seed=1, mode="migration", duration_us=duration_us, faults=faults)))


@pytest.fixture(scope="module")
def clean() -> RunResult:
    """A migration without faults."""
    return run(RunSpec(seed=1, mode="migration", faults=[]))


def test_a_clean_migration_is_valid(clean: RunResult) -> None:
    assert clean.verdict == "valid", [v.message for result in clean.results for v in result.violations]
    verdicts = {result.checker: result.verdict for result in clean.results}
    for name in (
        "committed-records",
        "committed-offsets",
        "replication",
        "isr-membership",
        "client-guarantees",
        "liveness",
        "metadata-consistency",
        "broker-epochs-in-zookeeper",
        "zk-write-fencing-in-zookeeper",
        "authorisation",
        "authorisation-in-zookeeper",
        "raft-log",
        "zookeeper-log-in-zookeeper",
    ):
        assert verdicts[name] == "valid"


def test_its_driver_goes_through_every_state_in_order(clean: RunResult) -> None:
    states = [event.value["state"] for event in clean.events if event.f == "migration-state"]
    assert states[: len(STATES)] == STATES


def test_every_broker_ends_in_kraft_mode(clean: RunResult) -> None:
    end = clean.events[-1].value
    assert end["operator"]["next"] is None
    assert all("metadata" in end["nodes"][str(broker)]["broker"] for broker in (1, 2, 3))
    assert all("migration" not in end["nodes"][str(controller)] for controller in (101, 102, 103))


def test_clients_are_served_in_each_part_of_it(clean: RunResult) -> None:
    """Writes succeed before the claim, during dual writes, and after the last broker has migrated."""
    claimed = next(event.time_us for event in clean.events if event.f == "migration-claimed")
    last = max(event.time_us for event in clean.events if event.f == "migration-step")
    produced = [event.time_us for event in clean.events if event.f == "produce" and event.type == "ok"]
    assert min(produced) < claimed < last < max(produced)
    assert any(claimed < time_us < last for time_us in produced)


@pytest.mark.soak
def test_a_written_out_spec_gives_the_same_history() -> None:
    first = run(RunSpec(seed=3, mode="migration", duration_us=6_000_000))
    assert run(spec_from_data(json.loads(json.dumps(first.spec.to_data())), "spec.json")).digest == first.digest


@pytest.mark.parametrize("seed", soak_after(1, [1, 2, 3]))
@pytest.mark.soak
def test_a_broker_that_lost_power_without_a_controller_leaves_the_isr(seed: int) -> None:
    """The quorum has claimed /controller, and is cut off from ZooKeeper before it has read the metadata."""
    point = {"point": "migration.claimed", "count": 1, "from_us": 1_800_000}
    faults = [
        {
            "kind": "cut-roles",
            "at_point": point,
            "duration_us": 4_300_000,
            "target": {"role": "here"},
            "others": "zookeepers",
        },
        {
            "kind": "power-loss",
            "at_point": {**point, "delay_us": 300_000},
            "duration_us": 2_400_000,
            "target": {"role": "broker"},
        },
    ]
    result = run(RunSpec(seed=seed, mode="migration", duration_us=14_000_000, faults=faults))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]


AT_DUAL_WRITE = {"at_point": {"point": "migration.dual-write", "count": 1, "from_us": 0}}
SECOND = {"target": {"role": "node", "id": 2}}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("fault", "late"),
    [
        ({"kind": "delay-migration", **AT_DUAL_WRITE, "duration_us": 5_000_000}, "kraft"),
        ({"kind": "forget-broker", "at_us": 0, "duration_us": 5_000_000, **SECOND}, "hybrid"),
        ({"kind": "forget-broker", **AT_DUAL_WRITE, "duration_us": 6_000_000, **SECOND}, "kraft"),
    ],
)
def test_the_operator_migrates_a_forgotten_broker_later(fault: dict[str, Any], late: str) -> None:
    """Also for a broker that was still on ZooKeeper when the migration was ended."""
    result = migrate([fault], 12_000_000)
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]
    (begun,) = [event.time_us for event in result.events if event.f == fault["kind"]]
    steps = [event for event in result.events if event.f == "migration-step" and event.value["step"] == late]
    assert next(event.time_us for event in steps if event.value["node"] == 2) >= begun + fault["duration_us"]
    assert result.events[-1].value["operator"]["next"] is None


def roll_back(delay_us: int) -> dict[str, Any]:
    point = {"point": "migration.wait-for-brokers", "count": 1, "from_us": 0, "delay_us": delay_us}
    return {"kind": "roll-back", "at_point": point, "duration_us": 0}


HALF_WAY = {"kind": "delay-migration", "at_us": 3_600_000, "duration_us": 3_000_000}


@pytest.mark.parametrize(
    ("faults", "joined"),
    [([roll_back(700_000)], []), ([roll_back(1_300_000)], [1, 2]), ([roll_back(1_300_000), HALF_WAY], [1, 2])],
)
def test_a_rollback_ends_on_zookeeper(faults: list[dict[str, Any]], joined: list[int]) -> None:
    """The brokers that have joined leave again, and the controllers do not come back, not even at the heal."""
    result = migrate(faults, 8_000_000)
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]
    steps = [(event.value["step"], event.value["node"]) for event in result.events if event.f == "migration-step"]
    assert [node for step, node in steps if step == "hybrid"] == joined
    assert steps[-6:] == [
        *(("zookeeper", broker) for broker in (1, 2, 3)),
        *(("remove-controller", controller) for controller in (101, 102, 103)),
    ]
    end = result.events[-1].value
    assert end["operator"] == {"next": None, "node": None, "rolls_back": True}
    assert not any(end["nodes"][str(controller)]["running"] for controller in (101, 102, 103))
    assert not any("quorum" in end["nodes"][str(broker)]["broker"] for broker in (1, 2, 3))
    assert {result.checker: result.verdict for result in result.results}["liveness-in-zookeeper"] == "valid"


def from_dual_write(kind: str, delay_us: int) -> dict[str, Any]:
    point = {"point": "migration.dual-write", "count": 1, "from_us": 0, "delay_us": delay_us}
    return {"kind": kind, "at_point": point, "duration_us": 0}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("faults", "on_the_way"),
    [
        (
            [from_dual_write("roll-back", 1_600_000)],
            ["await-dual-writes", *["hybrid"] * 3, "remove-quorum", "delete-znodes", *["zookeeper"] * 3],
        ),
        # In the wrong order, with a pause while two brokers are outside the migration.
        (
            [
                from_dual_write("hasty-roll-back", 100_000),
                {"kind": "delay-migration", "at_us": 11_000_000, "duration_us": 14_000_000},
            ],
            ["await-dual-writes", *["zookeeper"] * 3, "remove-quorum", "delete-znodes"],
        ),
    ],
)
def test_a_rollback_from_dual_writes_ends_on_zookeeper(faults: list[dict[str, Any]], on_the_way: list[str]) -> None:
    """Under load, and by all rules of both modes."""
    duration_us = 12_000_000 if len(faults) == 1 else 26_000_000
    result = run(RunSpec(seed=1, mode="migration", duration_us=duration_us, faults=faults))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]
    back_us = next(event.time_us for event in result.events if event.f == faults[0]["kind"])
    steps = [event.value["step"] for event in result.events if event.f == "migration-step" and event.time_us > back_us]
    assert steps[steps.index("await-dual-writes") :] == on_the_way
    end = result.events[-1].value
    assert end["operator"] == {"next": None, "node": None, "rolls_back": True}
    assert not any(end["nodes"][str(controller)]["running"] for controller in (101, 102, 103))
    assert not any("quorum" in end["nodes"][str(broker)]["broker"] for broker in (1, 2, 3))
    assert {result.checker: result.verdict for result in result.results}["liveness-in-zookeeper"] == "valid"


@pytest.mark.soak
def test_a_finalised_migration_cannot_be_rolled_back() -> None:
    faults = [from_dual_write("roll-back", 4_000_000)]
    result = migrate(faults, 12_000_000)
    (fault,) = [event for event in result.events if event.f == "roll-back"]
    assert fault.error == "the migration is over, or about to be"
    assert not result.events[-1].value["operator"]["rolls_back"]


@pytest.mark.parametrize(
    "shape",
    [
        Shape(controllers=1, brokers=1, zookeepers=1, clients=2),
        Shape(controllers=3, brokers=4, zookeepers=5, clients=2),
    ],
)
def test_every_shape_migrates(shape: Shape) -> None:
    result = run(RunSpec(seed=1, mode="migration", shape=shape, duration_us=8_000_000, faults=[]))
    assert result.verdict == "valid", [v.message for result in result.results for v in result.violations]
    assert result.events[-1].value["operator"]["next"] is None


def test_a_run_ends_soon_after_the_migration_and_the_faults(clean: RunResult) -> None:
    assert clean.end_us < clean.spec.duration_us + 10_000_000
    assert clean.coverage.migrations == {"finalised": 1}


@pytest.mark.parametrize(
    ("fault", "steps"),
    [
        ({"kind": "rush-broker", "at_us": 0, **SECOND}, ["kraft", "hybrid", "kraft", "finalise-controller"]),
        (
            {"kind": "finalise-early", **AT_DUAL_WRITE},
            ["hybrid", "finalise-controller", "kraft", "finalise-controller"],
        ),
    ],
)
def test_the_operator_corrects_a_premature_step(fault: dict[str, Any], steps: list[str]) -> None:
    faults = [{**fault, "duration_us": 6_000_000}]
    result = migrate(faults, 12_000_000)
    assert (result.verdict, result.coverage.migrations) == ("valid", {"finalised": 1})
    taken = [
        event.value["step"]
        for event in result.events
        if event.f == "migration-step" and event.value["node"] in (2, 103)
    ]
    assert taken == ["start-controller", *steps]


def test_quotas_and_credentials_that_are_not_migrated_are_detected(monkeypatch: pytest.MonkeyPatch) -> None:
    without_users = tuple(path for path in zookeeper_metadata.PARENTS if path != "/config/users")
    monkeypatch.setattr(zookeeper_metadata, "PARENTS", without_users)
    result = run(RunSpec(seed=1, mode="migration", duration_us=8_000_000, faults=[]))
    missed = " ".join(v.message for each in result.results for v in each.violations if v.rule == "MetadataArrivesWhole")
    assert "the quota user" in missed
    assert "the credential" in missed


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_invalid_quotas_and_credentials_are_refused(mode: str) -> None:
    asked = [
        ("user:alice", "SCRAM-SHA-256", "salt"),
        ("client:", "producer_byte_rate", "5"),
        ("client:app", "SCRAM-SHA-256", "salt"),
        ("user:alice", "producer_byte_rate", "many"),
    ]
    workload = [
        {"at_us": 1_000_000, "client": 0, "f": "alter-client", "key": key, "name": name, "value": value}
        for key, name, value in asked
    ]
    result = run(RunSpec(seed=1, mode=mode, duration_us=2_000_000, faults=[], workload=workload))
    errors = [event.error for event in result.events if event.f == "alter-client" and event.type != "invoke"]
    assert (result.verdict, errors) == ("valid", [None, None, "INVALID_REQUEST", "INVALID_REQUEST"])


def test_the_rollback_is_the_short_one_while_the_last_broker_is_rushed() -> None:
    rush = {"kind": "rush-broker", "at_us": 0, "duration_us": 9_000_000, "target": {"role": "node", "id": 3}}
    result = migrate([rush, roll_back(4_000_000)], 10_000_000)
    assert (result.verdict, result.coverage.migrations) == ("valid", {"rolled back (roll-back)": 1})


def test_no_generated_fault_wipes_the_leader_of_the_quorum() -> None:
    wipe = {"kind": "wiped-disk", **AT_DUAL_WRITE, "duration_us": 100_000, "target": {"role": "here"}}
    result = migrate([wipe], 8_000_000)
    assert "leads the quorum" in next(event.error or "" for event in result.events if event.f == "wiped-disk")


def test_the_copy_is_atomic_even_if_it_is_larger_than_a_batch() -> None:
    properties = {"fencepost.controller.max.records.per.batch": "8"}
    spec = RunSpec(seed=1, mode="migration", duration_us=8_000_000, faults=[], properties=properties)
    result = run(with_steady_workload(spec))
    assert result.verdict == "valid"
    assert max(len(event.value["records"]) for event in result.events if event.f == "metadata-write") > 8


def test_the_session_of_the_migration_driver_can_be_ended():
    fault = {"kind": "expire-session", "at_point": {"point": "migration.dual-write"}, "target": "here"}
    result = run(RunSpec(1, "migration", duration_us=10_000_000, faults=[fault]))
    assert result.verdict == "valid"
    [ended] = [event for event in result.events if event.f == "expire-session"]
    assert (ended.error, ended.node in result.header.controllers) == (None, True)
