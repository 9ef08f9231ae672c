"""`advise` on the control plane: one cluster, the margin of the quorum, pauses, and what it was given."""

import json
from pathlib import Path

import pytest
from advising.advice_clusters import written

from fencepost.harness.spec.release_defaults import release_of, with_release_defaults
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.advice.failures.driver import Driver
from fencepost.harness.tools.advice.failures.pauses import pause_limits

ALL = "1@k1:9093,2@k2:9093,3@k3:9093"
SAFE = "default.replication.factor=3\nmin.insync.replicas=2\nlog.dirs=/var/lib/kafka\n"
NODES = ("--cluster-file", "nodes")
ZOOKEEPERS = "a:2181,b:2181,c:2181"


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)
    Path("nodes").mkdir()


def kraft(*voters: str, roles: str = "broker,controller", first: int = 1) -> None:
    for node, listed in enumerate(voters, first):
        own = f"process.roles={roles}\nnode.id={node}\ncontroller.quorum.voters={listed}\n"
        written(Path(f"nodes/{node}.properties"), f"{own}controller.listener.names=CONTROLLER\n{SAFE}")


def on_zookeeper(*connects: str) -> None:
    for node, connect in enumerate(connects, 1):
        own = f"broker.id={node}\nzookeeper.connect={connect}\nbroker.rack=r{node % 2}\n"
        written(Path(f"nodes/{node}.properties"), own + SAFE)


def failing(command, name: str = "one-cluster") -> list[bool | None]:
    code, printed, error = command("advise", *NODES, "--show-input", "--json")
    assert code == 0, error
    return [fact["holds"] for fact in json.loads(printed)["facts"] if fact["name"] == name]


@pytest.mark.parametrize(
    ("first", "expected"),
    [
        ("3@k3:9093, 1@localhost:9093,2@k2.example:9093", []),
        ("1@k1:9093", [False]),
        ("1@k1:9093,2@k3:9093,3@k2:9093", [False]),
    ],
)
def test_controllers_must_list_the_same_voters(command, first, expected):
    kraft(first, ALL, ALL)
    assert failing(command) == expected


@pytest.mark.parametrize(("voters", "expected"), [("2@k2:9093", []), ("7@k7:9093", [False])])
def test_a_broker_may_list_some_of_the_voters(command, voters, expected):
    kraft(ALL, ALL, ALL)
    kraft(voters, roles="broker", first=4)
    assert failing(command) == expected


@pytest.mark.parametrize(
    ("connect", "expected"),
    [
        ("c:2181,a.svc:2181/", []),
        ("10.0.0.1:2181,10.0.0.2:2181", []),
        (f"{ZOOKEEPERS}/kafka", [False]),
        ("x:2181,y:2181,z:2181", [False]),
        ("x:2181", [None]),
    ],
)
def test_brokers_must_use_one_tree_of_one_ensemble(command, connect, expected):
    on_zookeeper(ZOOKEEPERS, "b:2181", connect)
    assert failing(command) == expected


@pytest.mark.parametrize(
    ("ids", "voters", "expected"),
    [("aaa", ALL, []), (["a", "a", ""], ALL, []), ("aab", ALL, [False]), ("aaa", "{0}@k{0}:9093", [False])],
)
def test_the_services_of_compose_must_be_one_cluster(command, ids, voters, expected):
    services = {
        f"k{node}": {
            "image": "apache/kafka:4.0.0",
            "environment": {
                "CLUSTER_ID": cluster_id,
                "KAFKA_NODE_ID": node,
                "KAFKA_PROCESS_ROLES": "broker,controller",
                "KAFKA_CONTROLLER_QUORUM_VOTERS": voters.format(node),
                "KAFKA_DEFAULT_REPLICATION_FACTOR": 3,
            },
        }
        for node, cluster_id in enumerate(ids, 1)
    }
    written(Path("nodes/compose.yaml"), json.dumps({"services": services}, indent=1))
    assert failing(command) == expected


def test_nodes_that_are_not_one_cluster_pass_no_gate(advise_files):
    kraft("1@k1:9093", ALL, ALL)
    code, printed, _ = advise_files("broker", *NODES, "--must-survive", "broker")
    assert (code, printed.splitlines()[0]) == (2, "Change needed: the nodes are not one cluster.")


@pytest.mark.parametrize("name", ["server.properties.bk", "1.properties.2024-05-01", "1.old.properties"])
def test_a_backup_is_left_out_with_a_note(command, name):
    kraft(ALL, ALL, ALL)
    written(Path("nodes", name), Path("nodes/1.properties").read_text())
    assert failing(command, "all-input-read") == []
    assert f"left out as a backup: {name}" in command("advise", *NODES, "--show-input")[1]


def test_a_guessed_site_of_the_quorum_passes_no_gate_of_racks(advise_files):
    on_zookeeper(*[ZOOKEEPERS] * 3)
    codes = [
        advise_files(row, *NODES, "--must-stay-writable", row, "--topic-config=min.insync.replicas=1")[0]
        for row in ("broker", "rack")
    ]
    assert codes == [0, 2]


@pytest.mark.parametrize(
    ("beside", "is_open"), [("", True), ("controller: {replicaCount: 3}", True), ("shop: {}", False)]
)
def test_a_block_of_values_needs_a_parent_chart(command, beside, is_open):
    written(Path("nodes/values.yaml"), f"kafka:\n  overrideConfiguration:\n    min.insync.replicas: 2\n{beside}\n")
    assert ("ignores the block kafka" in command("advise", *NODES, "--show-input")[1]) == is_open


def test_an_example_passes_a_gate_only_if_options_describe_it(advise_files):
    kraft(ALL)
    stated = ["--brokers=3", "--broker-property=default.replication.factor=3", "--topic-config=min.insync.replicas=2"]
    for options, expected in ((stated, 0), (stated[1:], 2), (stated[:2], 2), (stated[::2], 2)):
        code, printed, _ = advise_files("broker", "--must-survive", "broker", *options)
        assert (code, "an example" in printed.splitlines()[0], "nodes/1.properties" in printed) == (
            expected,
            True,
            True,
        )


@pytest.mark.parametrize("quorum", [("--controllers",), ("--mode=zk", "--zookeepers")])
@pytest.mark.parametrize("members", [2, 3])
def test_a_third_member_is_proposed_for_availability(advise, quorum, members):
    answer = json.loads(advise("controller", "--json", *quorum, members, changes=True)[1])
    assert answer["rows"][0]["metadata_can_change"] == (members == 3)
    assert ["majority" in text for text in (answer["headline"], "".join(answer["needed"]))] == [members == 2] * 2


def test_chosen_rows_keep_the_gates_and_name_the_rest(advise):
    answer = json.loads(advise("broker,gc-pause,disk", "--json", "--rows=gc-pause", "--must-survive=disk")[1])
    assert [row["name"] for row in answer["rows"]] == ["gc-pause", "disk"]
    assert answer["rows_left_out"] == ["broker", "random"]


def test_showing_the_input_refuses_gates(command):
    code, _, error = command("advise", "--show-input", "--must-survive", "disk")
    assert (code, "assesses nothing" in error) == (254, True)


@pytest.mark.parametrize(("version", "seconds"), [("1.1", 6), ("2.5", 18)])
def test_a_pause_has_the_timeout_of_the_release(advise, version, seconds):
    printed = advise("gc-pause", "--kafka-version", version, zookeeper_connect=ZOOKEEPERS)[1]
    assert f"gc-pause (failover from {seconds} s)" in printed
    assert ("Warning: a GC pause" in printed) == (seconds == 6)


@pytest.mark.parametrize(("mode", "version"), [("kraft", "4.0"), ("zk", "3.9"), ("zk", "1.1")])
def test_the_model_fails_over_between_the_limits_of_a_pause(mode, version):
    spec = with_release_defaults(RunSpec(1, mode), release_of(mode, version, None))
    limit, driver = pause_limits(spec)[0], Driver(spec, 10_000)
    driver.sleep(3_000_000)
    paused, other = [node for node in (1, 2, 3) if node not in driver.cluster.roles()["active-controller"]][:2]

    def is_gone() -> bool:
        registration = driver.cluster.running_brokers()[other].image.brokers.get(paused)
        return registration is None or registration.fenced

    driver.cluster.pause(paused)
    assert not driver.wait_until(is_gone, limit.earliest_us)
    assert driver.wait_until(is_gone, limit.timeout_us * 3 // 2 - limit.earliest_us)
