"""Any legal node id works: the run keeps it, or says which id the node has, and faults take the user's id."""

import json
from pathlib import Path

import pytest
from suite.command_line import spec_of

from fencepost import spec_from_data
from fencepost.harness.property.cluster.given_faults import read_faults
from fencepost.harness.property.cluster.steps import ClusterSteps
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError

CONTROLLERS = (3000, 3001, 3002)
LISTENERS = {"broker": "PLAINTEXT://:9092", "controller": "CONTROLLER://:9093"}


@pytest.fixture(autouse=True)
def in_own_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)


def file_of(node: int, roles: str = "broker", voters: tuple[int, ...] = CONTROLLERS) -> str:
    """Write a node's file, and return the option that names it. A node without roles is on ZooKeeper."""
    lines = [f"broker.id={node}", "broker.id.generation.enable=false", "zookeeper.connect=localhost:2181"]
    if roles:
        lines = [
            f"node.id={node}",
            f"process.roles={roles}",
            "controller.listener.names=CONTROLLER",
            "controller.quorum.voters=" + ",".join(f"{voter}@node-{voter}:9093" for voter in voters),
            "listeners=" + ",".join(LISTENERS[role] for role in roles.split(",")),
        ]
    Path(f"{node}.properties").write_text("\n".join(lines))
    return f"--server-properties={node}.properties"


def rows_of(spec: RunSpec) -> list[str]:
    return [line for line in header_lines(cluster_under_test(spec)) if line.startswith("ids")]


def test_only_the_ids_that_a_run_cannot_have_are_replaced() -> None:
    lines = "kill broker 1001,3 for 1s", "pause controller 3002 for 1s", "pause client 0 for 1s"
    spec = spec_of(*map(file_of, (0, 3, 1001)), *(f"--fault={line}" for line in lines)).spec
    assert (spec.shape.broker_ids(), spec.shape.controller_ids()) == ((0, 3, 1), (101, 102, 103))
    assert [fault.target["id"] for fault in spec.schedule] == [1, 103, 1001]
    assert spec.schedule[0].target["and"][0]["id"] == 3
    assert rows_of(spec)[0].startswith("ids: your broker 1001 is 1, controller 3000 is 101")
    stored = spec_from_data(json.loads(json.dumps(spec.to_data())), "spec.json")
    assert (stored.renumbered_nodes, stored.schedule) == (spec.renumbered_nodes, spec.schedule)
    assert read_faults(["kill node 3000 for 1s"], spec, "test", "1s").faults[0].target["id"] == 101


@pytest.mark.parametrize(
    ("node", "roles", "voters", "rows"),
    [
        (7, "", (), ["ids: your broker 7 is 1 in this result"]),
        (2, "", (), []),
        (7, "broker,controller", (7,), ["ids: your node 7 is 1 in this result"]),
        (1, "broker,controller", (1, 2, 3), []),
    ],
)
def test_a_single_file_names_its_node(node: int, roles: str, voters: tuple[int, ...], rows: list[str]) -> None:
    spec = spec_of(file_of(node, roles, voters), f"--fault=kill broker {node} for 1s").spec
    assert (rows_of(spec), spec.schedule[0].target["id"]) == (rows, 1 if rows else node)


def test_the_file_of_broker_0_leaves_the_other_brokers_their_ids() -> None:
    spec = spec_of(file_of(0, ""), *(f"--fault=pause broker {node} for 1s" for node in range(3))).spec
    assert [fault.target["id"] for fault in spec.schedule] == [3, 1, 2]
    assert rows_of(spec) == ["ids: your broker 0 is 3 in this result"]


@pytest.mark.parametrize(
    "schedule",
    [
        ["kill brokers 4,1 for 1s"],
        ["pause broker 4 at 5s for 1s", "pause broker 1 at 9s for 1s"],
        {"faults": [], "workload": [{"at": "2s", "client": 0, "f": "reassign", "key": "t-0", "replicas": [4, 1]}]},
    ],
)
def test_two_ids_are_never_taken_for_one_node(schedule: object) -> None:
    Path("own.json").write_text(json.dumps(schedule))
    with pytest.raises(InputError, match="4 and 1 name the same node, because your broker 4 is 1"):
        spec_of(file_of(4, ""), "--schedule=own.json")


def test_written_operations_take_the_ids_of_the_files() -> None:
    move = {"at": "2s", "client": 0, "f": "reassign", "key": "orders-0", "replicas": [201, 5, 101]}
    Path("own.json").write_text(json.dumps({"workload": [move], "faults": []}))
    spec = spec_of(*(file_of(node, "") for node in (5, 101, 201)), "--schedule=own.json").spec
    assert (spec.shape.broker_ids(), spec.operations[0].replicas) == ((5, 1, 2), [2, 5, 1])


def test_a_step_takes_the_ids_of_the_files() -> None:
    steps = ClusterSteps()
    steps._base = spec_of(*map(file_of, (1001, 1002, 1003))).spec
    steps._begin_steps(has_duration=False, skips_faults=False)
    steps.operate("reassign", key="orders-0", replicas=[1003, 1001])
    assert [operation.replicas for operation in steps._operations] == [[3, 1]]
