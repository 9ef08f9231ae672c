"""`fencepost exec`, `fencepost cluster` and `live_cluster` with real clients and real processes."""

import json
import signal
import subprocess
import sys
import time
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.examples_budget import all_scenarios_or
from suite.locations import ROOT
from suite.plugged_pytest import run_pytest

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.results import load
from fencepost.histories.errors import InputError
from fencepost.nemesis.schedule.lines import typed_fault

confluent_kafka = pytest.importorskip("confluent_kafka")

PRODUCER = (
    sys.executable,
    "-c",
    """
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "log_level": 0, **dict([sys.argv[2].split("=")])})
for number in range(20):
    producer.produce("orders", b"secret %d" % number)
producer.flush()
""",
    "{bootstrap}",
)
EXAMPLES = ROOT / "examples" / "pipeline"


@pytest.fixture(autouse=True)
def any_load(monkeypatch: pytest.MonkeyPatch) -> None:
    """A busy test machine must not decide the verdicts."""
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


def executed(fencepost: Command, *arguments: object) -> tuple[int, dict]:
    code, out, _ = fencepost("exec", "--json", "--topic", "orders:1", *arguments)
    return code, json.loads(out)


def test_a_loss_is_found_and_replayed_without_the_application(fencepost: Command) -> None:
    code, data = executed(fencepost, "--schedule", "unreplicated-tail", "--junit", "junit.xml", *PRODUCER, "acks=1")
    assert (code, [one["rule"] for one in data["violations"]]) == (1, ["NoLostWrite"])
    assert "Set acks=all" in Path("junit.xml").read_text()
    assert [fencepost(command, data["run_directory"])[0] for command in ("replay", "check", "shrink")] == [0, 1, 254]


def test_allowed_duplicates_pass_and_records_can_be_left_out(fencepost: Command) -> None:
    code, data = executed(
        fencepost, "--schedule", "lost-ack", "--allow", "duplicates", "--no-records", *PRODUCER, "acks=all"
    )
    assert (code, data["application"]["notes"][0][:8]) == (0, "allowed:")
    files = list(Path(data["run_directory"]).iterdir())
    assert not [path for path in files if path.suffix == ".gz" or b"secret" in path.read_bytes()]
    assert "stored without the application's records" in fencepost("replay", data["run_directory"])[2]


@pytest.mark.parametrize(
    ("arguments", "gap"),
    [
        (("true",), "never connected"),
        (("sh", "-c", "exit 3"), "instance 0 exited with code 3"),
        (("--timeout", "100ms", "sleep", "60"), "had not ended"),
        (("--setup", "false", "true"), "--setup: the command"),
        (("--schedule", "coordinator-failover", *PRODUCER, "acks=all"), "the application must commit an offset"),
    ],
)
def test_a_run_without_evidence_is_unknown_also_later(fencepost: Command, arguments: tuple[str, ...], gap: str) -> None:
    code, data = executed(fencepost, "--skip-waits", *arguments)
    assert (code, fencepost("check", data["run_directory"])[0]) == (2, 2)
    assert gap in " ".join(data["evidence"]["gaps"])


def test_a_killed_instance_is_started_again(fencepost: Command) -> None:
    Path("kill.json").write_text('[{"kind": "kill", "at": "1s", "duration": "10ms", "target": "client"}]')
    _, data = executed(
        fencepost, "--schedule", "kill.json", "sh", "-c", "test -e ran && touch again || { touch ran; sleep 60; }"
    )
    assert Path("again").exists()
    assert not data["application"]["failures"]


@pytest.mark.parametrize(
    "arguments",
    [
        ("--topic", "a:b"),
        ("--schedule", "lost-akc"),
        ("--pipeline", "a:a"),
        ("--pipeline", "a:b", "--key", "json"),
        ("--server-properties", "missing"),
        ("--allow", "everything"),
        ("--key", "value"),
        ("--broker-property", "x"),
        ("--", "./missing"),
        ("--", "true", "--schedule", "lost-ack"),
    ],
)
def test_bad_input_is_one_line(fencepost: Command, arguments: tuple[str, ...]) -> None:
    code, _, err = fencepost("exec", *arguments, "true")
    assert (code, err.count("\n")) == (254, 1)


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
@pytest.mark.parametrize(("number", "detach"), [(signal.SIGTERM, "setsid"), (signal.SIGKILL, "")])
def test_no_process_outlives_the_command(tmp_path: Path, number: int, detach: str) -> None:
    script = f"{detach} sleep 600 & echo $! $$; wait"
    with subprocess.Popen(
        [sys.executable, "-m", "fencepost", "exec", "sh", "-c", script], cwd=tmp_path, text=True, stdout=subprocess.PIPE
    ) as process:
        pids = process.stdout.readline().split()
        time.sleep(0.5)
        process.send_signal(number)
        process.stdout.read()  # it ends when all have closed it
    assert process.returncode == (2 if number == signal.SIGTERM else -signal.SIGKILL)
    assert len(pids) == 2


def test_the_cluster_takes_typed_faults(tmp_path: Path) -> None:
    lines = "kill leader orders-0\nkill leader missing-0\nexplode\nstatus\nheal\nquit\n"
    done = subprocess.run(
        [sys.executable, "-m", "fencepost", "cluster", "--topic", "orders:2"],
        cwd=tmp_path,
        input=lines,
        text=True,
        capture_output=True,
        check=False,
    )
    assert done.stdout.startswith("KAFKA_BOOTSTRAP_SERVERS=127.0.0.1:")
    assert all(words in done.stdout for words in ("injected: kill leader orders-0", "DOWN", "orders-1  leader"))
    assert (done.stdout.count("\nrefused: "), done.returncode) == (2, 2)


def write_one(cluster: LiveCluster) -> None:
    producer = confluent_kafka.Producer({"bootstrap.servers": cluster.bootstrap_servers, "log_level": 0})
    producer.produce("orders", b"one")
    assert producer.flush(120) == 0


@pytest.mark.parametrize(("is_healed", "verdict"), [(False, "valid"), (True, "unknown")])
def test_a_fault_must_last_until_the_application_connects(is_healed: bool, verdict: str) -> None:
    with LiveCluster("orders:1") as cluster:
        cluster.inject("slow broker 1 others=clients latency=1ms")
        time.sleep(0.01)
        if is_healed:
            cluster.heal()
        write_one(cluster)
    assert cluster.result().verdict == verdict


def test_a_refused_fault_does_not_change_the_verdict() -> None:
    with LiveCluster("orders:1") as cluster:
        with pytest.raises(InputError, match=r"^kill was not injected"):
            cluster.inject("kill leader missing-0")
        with pytest.raises(InputError, match=r"^target: there is no broker 9"):
            cluster.inject("kill broker 9")
        write_one(cluster)
    assert not cluster.has_unchecked_faults
    assert cluster.result().verdict == "valid"


def test_a_brokers_file_is_used_without_its_secrets(fencepost: Command) -> None:
    Path("server.properties").write_text(
        "node.id=7\nnum.partitions=5\nmin.insync.replicas=1\nauto.create.topics.enable=false\nssl.key.password=hunter2\n"
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
    )
    _, out, err = fencepost(
        "exec", "--server-properties", "server.properties", "--broker-property", "min.insync.replicas=3", "true"
    )
    (directory,) = Path("store").glob("exec-*")
    properties = json.loads((directory / "spec.json").read_text())["properties"]
    assert (properties["num.partitions"], properties["min.insync.replicas"]) == ("5", "3")
    assert "not used: node.id, ssl.key.password, authorizer.class.name" in err
    assert "hunter2" not in f"{out}{err}{properties}"


@pytest.mark.soak
def test_a_test_is_checked_although_it_does_not_ask(tmp_path: Path) -> None:
    out = run_pytest(
        tmp_path,
        """
from concurrent.futures import ThreadPoolExecutor

def test_silent(live_cluster):
    live_cluster.inject("lost-ack")

def test_misspelt(live_cluster):
    for record in live_cluster.records("ordres"):
        assert record.value

def test_in_a_thread(live_cluster):
    def check():
        assert not live_cluster
    with ThreadPoolExecutor() as threads:
        threads.submit(check)

def test_without_faults(live_cluster):
    pass
""",
    ).stdout
    said = ("3 failed, 1 passed", "the scenario lost-ack did not happen", "never such a topic", "a handler hid it")
    assert all(words in out for words in said), out


def test_typed_faults() -> None:
    assert typed_fault("slow broker 1 others=brokers latency=80ms for 2s") == {
        "kind": "slow",
        "at": "0s",
        "duration": "2s",
        "target": {"role": "node", "id": 1, "type": "broker"},
        "others": "brokers",
        "latency": "80ms",
    }
    assert typed_fault("reassign-partition partition=a-0 replicas=2,1") == {
        "kind": "reassign-partition",
        "at": "0s",
        "partition": "a-0",
        "replicas": [2, 1],
    }


@pytest.mark.live_cluster(topics={"orders": 1})
@pytest.mark.parametrize("is_idempotent", [True, False])
def test_the_fixture(live_cluster: LiveCluster, is_idempotent: bool, tmp_path: Path) -> None:
    live_cluster.store = tmp_path
    live_cluster.inject("lost-ack")
    producer = confluent_kafka.Producer(
        {"bootstrap.servers": live_cluster.bootstrap_servers, "log_level": 0, "enable.idempotence": is_idempotent}
    )
    producer.produce("orders", b"one")
    assert producer.flush(120) == 0
    del producer
    if is_idempotent:
        live_cluster.assert_valid()
    else:
        with pytest.raises(AssertionError, match=r"(?s)enable\.idempotence=true.*fencepost replay"):
            live_cluster.assert_valid()
    with pytest.raises(InputError, match="has stopped"):
        live_cluster.inject("lost-ack")


def test_a_machine_that_cannot_keep_time_gives_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(load, "_MAX_STALL_US", 100_000)
    with LiveCluster() as cluster, cluster.server.locked():
        time.sleep(1)
    assert "too slow to keep time" in " ".join(cluster.result().data["evidence"]["gaps"])


@pytest.mark.soak
def test_librdkafka_writes_twice_despite_idempotence(fencepost: Command) -> None:
    folder = EXAMPLES.with_name("librdkafka_4953")
    code, out, _ = fencepost(
        "exec",
        "--topic",
        "orders:2",
        "--topic-config",
        "min.insync.replicas=3",
        "--schedule",
        folder / "schedule.json",
        sys.executable,
        folder / "producer.py",
    )
    assert (code, "--accept librdkafka-new-epoch" in out) == (1, True)


@pytest.mark.soak
@pytest.mark.parametrize(("example", "verdict"), [("careless.py", "invalid"), ("careful.py", "valid")])
@pytest.mark.parametrize("clock", ["--skip-waits", "--no-skip-waits"])
def test_the_examples(fencepost: Command, example: str, verdict: str, clock: str) -> None:
    _, out, _ = fencepost(
        "exec",
        clock,
        "--json",
        "--topic",
        "orders:2",
        "--setup",
        f"{sys.executable} {EXAMPLES / 'orders.py'}",
        "--pipeline",
        "orders:invoices",
        "--schedule",
        all_scenarios_or("crash-after-commit"),
        sys.executable,
        EXAMPLES / example,
    )
    assert json.loads(out)["verdict"] == verdict
