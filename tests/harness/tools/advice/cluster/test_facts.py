"""No row passes on a fact that is false or has no source."""

from pathlib import Path
from random import Random

import pytest
from advising.advice_clusters import Advise, written
from advising.cluster_forms import COMPOSE, STATEFUL_SET, STRIMZI, read
from advising.sound_deployments import DEPLOYMENTS, properties, sound, spoiled, stateful_sets
from suite.examples_budget import IS_SOAK

from fencepost.checkers.core.decision import Evidence
from fencepost.harness.tools.advice.failures import simulator
from fencepost.harness.tools.advice.results.outcome import FailureOutcome

SURVIVES = "--must-survive"
TOPIC = (
    "Topic: a\tPartitionCount: 1\tReplicationFactor: 3\tConfigs:\n"
    "\tTopic: a\tPartition: 0\tLeader: 1\tReplicas: 1,2,3\tIsr: 1,2,3"
)


def options_for(folder: Path, files: list[str]) -> list[object]:
    paths = [written(folder / f"file{number}", text) for number, text in enumerate(files)]
    return [word for path in paths for word in ("--cluster-file", path)]


@pytest.fixture
def lossless(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """No simulated failure loses anything, so only the facts decide."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(simulator, "simulate", lambda _: FailureOutcome(Evidence({"records": 1}), writes_us=0))


@pytest.mark.usefixtures("lossless")
@pytest.mark.parametrize("seed", range(10 if IS_SOAK else 1))
@pytest.mark.parametrize("deployment", DEPLOYMENTS)
def test_no_deployment_passes_once_a_volume_a_server_list_or_a_placement_rule_is_gone(advise_files, deployment, seed):
    def ask(files: list[str], *more: str) -> tuple[int, str, str]:
        rows = "two-nodes-power,full-restart"
        return advise_files(rows, *options_for(Path(), files), SURVIVES, rows, *more)

    rng = Random(seed)
    files = deployment(rng)
    assert ask(sound(files))[0] == 0
    variants = spoiled(files)
    for fact, changed in variants:
        code, printed, error = ask(changed)
        assert (code, fact in printed, "No change needed" in printed) == (2, True, False), (printed, error, changed)
    fact, changed = rng.choice(variants)
    code, printed, _ = ask(changed, "--assume", fact)
    assert (code, "assumed: " in printed) == (0, True)


@pytest.mark.usefixtures("lossless")
def test_a_row_that_does_not_need_the_fact_passes(advise_files: Advise) -> None:
    options = options_for(Path(), [STATEFUL_SET])
    assert [advise_files(row, *options, SURVIVES, row)[0] for row in ("broker", "disk", "power")] == [0, 0, 2]


@pytest.mark.usefixtures("lossless")
def test_a_plain_file_passes_with_its_assumptions_in_one_line(advise: Advise) -> None:
    code, printed, _ = advise("power,full-restart", zookeeper_connect="a:1,b:1,c:1")
    assert code == 0
    assert "\nassumed: one ensemble, lasting disks, separate machines, topics use the defaults\n" in printed


@pytest.mark.usefixtures("lossless")
def test_topics_alone_say_nothing_of_the_deployment(advise_files: Advise) -> None:
    options, facts = options_for(Path(), [TOPIC]), "lasting-storage,separate-machines,no-other-topics"
    code, printed, _ = advise_files("disk", *options)
    assert (code, facts in printed, advise_files("disk", *options, "--assume", facts)[0]) == (2, True, 0)
    assert "did you mean lasting-storage" in advise_files("disk", *options, "--assume", "lasting-storge")[2]


@pytest.mark.parametrize("row", ["power", "disk"])
def test_the_nodes_of_a_compose_file_fail_together(advise_files: Advise, tmp_path: Path, row: str) -> None:
    options = [*options_for(tmp_path, [COMPOSE.partition("  setup:")[0]]), SURVIVES, row, "--assume", "lasting-storage"]
    code, printed, _ = advise_files(row, *options)
    assert (code, "a, b and c run on one machine" in printed) == (1, True)
    assert advise_files(row, *options, "--assume", "separate-machines")[0] == 0


@pytest.mark.parametrize(("hosts", "racks", "code"), [("aabbcc", "", 1), ("aabbcc", "aabbcc", 0), ("abcdef", "", 0)])
def test_racks_keep_replicas_off_a_shared_machine(advise_files, tmp_path, hosts, racks, code):
    files = [
        f"broker.id={one}\nzookeeper.connect=a:1,b:1,c:1\nlisteners=PLAINTEXT://{host}:909{one}\nlog.dirs=/srv/{one}\n"
        "default.replication.factor=3\nmin.insync.replicas=2\n" + (f"broker.rack={racks[one]}" if racks else "")
        for one, host in enumerate(hosts)
    ]
    assert advise_files("power", *options_for(tmp_path, files), "--must-stay-writable", "power")[0] == code


@pytest.mark.parametrize(
    ("creates", "more", "code"), [("true", (), 1), ("false", (), 0), ("true", ("--assume", "no-other-topics"), 0)]
)
def test_a_described_topic_does_not_hide_the_defaults(advise, tmp_path, creates, more, code):
    options = options_for(tmp_path, [TOPIC])
    assert advise("disk", *options, *more, default_replication_factor="1", auto_create_topics_enable=creates)[0] == code


@pytest.mark.parametrize(
    ("move", "code"),
    [
        ("\tAdding Replicas: 3\tRemoving Replicas: 1", 1),
        ("\tAdding Replicas: 3\tRemoving Replicas:", 0),
        ("\tAdding Replicas: 3", 2),
    ],
)
def test_replicas_that_are_leaving_do_not_count(advise: Advise, tmp_path: Path, move: str, code: int) -> None:
    found, printed, _ = advise("broker", *options_for(tmp_path, [TOPIC + move]), "--must-stay-writable", "broker")
    assert (found, "reassignment" in printed) == (code, bool(code))


def test_zookeepers_manifests_may_have_their_own_folder(tmp_path: Path) -> None:
    folders = [tmp_path / name for name in ("kafka", "zookeeper", "settings")]
    for folder, text in zip(folders, sound(stateful_sets(Random(0))), strict=True):
        folder.mkdir()
        written(folder / "all.yaml", text)
    assert read(*folders).spec.shape.zookeepers == 5


@pytest.mark.usefixtures("lossless")
def test_the_brokers_files_do_not_vouch_for_the_quorum(advise_files: Advise) -> None:
    for text in (
        STRIMZI,
        STATEFUL_SET.replace("broker,controller", "broker").replace(
            "containers:", "hostNetwork: true\n      containers:"
        ),
    ):
        code, printed, _ = advise_files("power", *options_for(Path(), [text]), "--assume", "lasting-storage")
        assert (code, "--assume separate-machines" in " ".join(printed.split())) == (2, True)


@pytest.mark.usefixtures("lossless")
def test_no_file_of_zookeeper_is_passed_over(advise_files: Advise) -> None:
    broker, _, _, good = sound(properties(Random(0)))
    bad = good.replace("/srv", "/tmp")
    assert [advise_files("full-restart", *options_for(Path(), [broker, one, good]))[0] for one in (good, bad)] == [0, 2]
    written(Path("server.properties"), broker)
    written(Path("zookeeper.properties"), bad)
    assert advise_files("full-restart", "--cluster-file", ".")[0] == 2


def test_input_that_was_not_applied_passes_no_gate(advise_files: Advise, tmp_path: Path) -> None:
    written(tmp_path / "1.properties", "zookeeper.connect=a:1,b:1,c:1\ndefault.replication.factor=3\nlog.dirs=/srv\n")
    options = ("--cluster-file", tmp_path, "--must-survive", "disk")
    assert advise_files("disk", *options)[0] == 0
    written(tmp_path / "topics.sh", "kafka-topics --create --topic a --replication-factor 1")
    code, printed, _ = advise_files("disk", *options)
    assert (code, "topics.sh" in "".join(printed.split())) == (2, True)
    assert advise_files("disk", *options, "--assume", "all-input-read")[0] == 0
