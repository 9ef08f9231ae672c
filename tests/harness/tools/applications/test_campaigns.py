"""`fencepost exec --runs`, `--feed` and the scenarios of production, with real clients and real processes."""

import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pytest
from programs.skipped_waits import needs_skipping
from suite.command_line import Command, in_process

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.processes import real_supervisor
from fencepost.harness.tools.applications.results import load
from fencepost.histories.event import Event

pytest.importorskip("confluent_kafka")

PRELUDE = """
import os, sys, time
from confluent_kafka import Consumer, Producer
base = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0, "reconnect.backoff.max.ms": 200}
"""
#: Its argument says whether it is idempotent.
PRODUCER = """
producer = Producer({**base, "enable.idempotence": sys.argv[1], "request.timeout.ms": 1000})
for number in range(20):
    producer.produce("orders", key=str(number), value="order")
    producer.flush()
"""
#: At least once. Its argument is auto.offset.reset for a position that is gone.
PIPELINE = """
mark = os.environ["FENCEPOST_RUN_DIR"] + "/ran"
consumer = Consumer({**base, "group.id": "billing", "enable.auto.commit": False, "session.timeout.ms": 6000,
                     "auto.offset.reset": sys.argv[1] if os.path.exists(mark) else "earliest"})
open(mark, "w")
producer = Producer({**base, "enable.idempotence": True, "request.timeout.ms": 1000})
consumer.subscribe(["orders"])
while True:
    if (order := consumer.poll(0.1)) and not order.error():
        producer.produce("invoices", key=order.key(), value="invoice")
        producer.flush()
        consumer.commit(order)
        time.sleep(0.1)
"""
#: It commits one record, and hangs.
STUCK = """
consumer = Consumer({**base, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])
while not consumer.poll(0.1):
    pass
consumer.commit(asynchronous=False)
time.sleep(600)
"""
REAL_TIME = "--no-skip-waits"
AS_PIPELINE = ("--pipeline", "orders:invoices", "--allow", "duplicates")


def program(source: str, *arguments: str) -> tuple[str, ...]:
    return ("--", sys.executable, "-c", PRELUDE + source, *arguments)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    """A busy test machine must not decide the verdicts. The workers of a campaign do not know that."""
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    monkeypatch.setattr(real_supervisor, "_cpu_wait_s", lambda _: 0.0)
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capfd)


def executed(fencepost: Command, *arguments: object, clock: str = "--skip-waits") -> tuple[int, dict[str, Any]]:
    code, out, _ = fencepost("exec", "--json", clock, "--topic", "orders:1", *arguments)
    return code, json.loads(out)


def test_a_campaign_finds_repeats_and_shrinks_a_failure(fencepost: Command) -> None:
    options = ("--runs", 20, "--faults", "reset", "--until-failure", "--junit", "junit.xml")
    code, data = executed(fencepost, *options, *program(PRODUCER, "false"))
    shrunk = data["shrunk"]["NoDuplicateWrite"]
    assert (code, data["done"] < 20, shrunk["returned"] > 0) == (1, True, True)
    assert len(shrunk["faults"]) < shrunk["before"]
    assert f'name="exec seed {shrunk["seed"]}"' in Path("junit.xml").read_text()
    assert fencepost("replay", shrunk["run_directory"])[0] == 0
    assert executed(fencepost, "--schedule", shrunk["run_directory"], *program(PRODUCER, "true"))[0] == 0


@pytest.mark.soak
def test_each_run_has_a_directory_and_hits_another_occurrence(fencepost: Command) -> None:
    setup = 'test -z "$(ls $FENCEPOST_RUN_DIR)" && touch {run_dir}/mine && echo $FENCEPOST_RUN_DIR >> directories'
    options = ("--runs", 2, "--jobs", 2, "--schedule", "lost-ack", "--keep", "all", "--setup", setup)
    _, data = executed(fencepost, *options, "--verify", "test -e {run_dir}/mine", *program(PRODUCER, "true"))
    specs = [json.loads((Path(run["run_directory"]) / "spec.json").read_text()) for run in data["runs"]]
    assert ([spec["faults"][0]["at_point"]["count"] for spec in specs], data["counts"]["invalid"]) == ([1, 12], 0)
    directories = Path("directories").read_text().split()
    assert (len(set(directories)), any(map(os.path.exists, directories))) == (3, False)


@pytest.mark.soak
def test_a_campaign_names_an_unsupported_request_of_any_run(fencepost: Command) -> None:
    """The run without faults sends API 900, the first seed 901, and the second seed none."""
    asks = """
import socket, struct
with open("runs", "a") as runs:
    key = 900 + runs.tell()
    runs.write("x")
host, port = base["bootstrap.servers"].split(",")[0].split(":")
with socket.create_connection((host, int(port))) as connection:
    if key < 902:
        connection.sendall(struct.pack(">ihhih", 10, key, 0, 1, 0))
        connection.recv(1)
"""
    _, data = executed(fencepost, "--runs", 2, "--faults", "reset", *program(asks + PRODUCER, "true"))
    notes = [(note.partition(":")[0], note.partition("(API ")[2][:3]) for note in data["notes"]]
    assert notes == [("in the run without faults", "900"), ("in 1 of 2 runs", "901")]


def test_a_verbose_campaign_says_which_faults_were_skipped(fencepost: Command) -> None:
    kill = {"kind": "kill", "at_point": {"point": "application:producing"}, "target": "node 1", "duration": "1s"}
    Path("twice.json").write_text(json.dumps([kill, kill]))
    options = ("--runs", 1, "--topic", "orders:1", "--schedule", "twice.json", "--verbose")
    code, out, _ = fencepost("exec", *options, *program(PRODUCER, "true"))
    assert code == 2
    assert {"skipped", "digest"} <= {line.split()[0] for line in out.splitlines()}, out


@pytest.mark.soak
def test_a_campaign_is_resumed_only_with_the_same_command(fencepost: Command) -> None:
    counted = 'open("runs", "a").write("x")' + PRODUCER
    options = ("--runs", 4, "--faults", "reset", "--budget", 0)
    _, first = executed(fencepost, *options, "--time-limit", "1ms", *program(counted, "true"))
    code, rest = executed(fencepost, *options, "--resume", *program(counted, "true"))
    assert (code, rest["done"], 0 < first["done"] < 4) == (0, 4, True)
    assert len(Path("runs").read_text()) == 4 + 2  # each command begins with a run without faults
    other = fencepost(
        "exec",
        "--skip-waits",
        "--topic",
        "orders:1",
        *options,
        "--time-limit",
        "1ms",
        "--resume",
        *program(PRODUCER, "1"),
    )
    assert "had no interrupted campaign with these options" in " ".join(other[2].split())


@pytest.mark.soak
def test_a_named_kind_that_never_happened_says_what_it_needs(fencepost: Command) -> None:
    code, data = executed(fencepost, "--runs", 2, "--faults", "reset,expire-login", *program(PRODUCER, "true"))
    assert (code, "expire-login needs clients that log in (--user" in str(data["evidence"]["gaps"])) == (2, True)


def stopping_the_cluster(late_runs: tuple[int, ...]) -> str:
    """Return a producer that stops the cluster's process for 3 s in these runs."""
    stops_cluster = f"""
with open("runs", "a") as runs:
    if runs.tell() in {late_runs}:
        os.system(f"kill -STOP {{os.getppid()}}; sleep 3; kill -CONT {{os.getppid()}}")
    runs.write("x")
"""
    return stops_cluster + PRODUCER


@pytest.mark.soak
def test_the_output_says_that_a_run_was_repeated(fencepost: Command) -> None:
    options = ("--topic", "orders:1", "--runs", 1, "--schedule", "lost-ack")
    code, out, _ = fencepost("exec", *options, *program(stopping_the_cluster((1,)), "true"))
    assert (code, "repeated 1 run, because the machine was too slow" in " ".join(out.split())) == (0, True), out


@pytest.mark.soak
@pytest.mark.parametrize(("late_runs", "code"), [((1,), 0), ((1, 2), 2)])
def test_a_run_whose_cluster_stood_still_is_repeated_once(fencepost: Command, late_runs: tuple[int], code: int) -> None:
    found, data = executed(
        fencepost,
        "--runs",
        1,
        "--schedule",
        "lost-ack",
        *program(stopping_the_cluster(late_runs), "true"),
        clock=REAL_TIME,
    )
    assert (found, data["runs"][0]["repeated_for_load"], Path("runs").read_text()) == (code, True, "xxx")


def test_a_stall_on_a_late_cluster_is_no_reason_to_repeat() -> None:
    late = Gap(GapKind.LATE_CLUSTER, "the machine was too slow to keep time: the cluster stood still for 3 s")
    stall = Gap(GapKind.ENVIRONMENT, f"client-library: the producer did not go on, but {late.message}")
    assert [load.was_only_late(gaps) for gaps in ([late], [late, stall], [])] == [True, False, False]
    assert late.kind.reported == stall.kind.reported == "environment"


def test_a_command_that_ends_before_its_feed_is_unknown(fencepost: Command) -> None:
    code, data = executed(fencepost, "--feed", "orders:5/s", *program(STUCK.replace("time.sleep(600)", "")))
    assert (code, "ended while --feed was still writing" in str(data["gaps"])) == (2, True)


def test_a_campaign_ends_if_the_run_without_faults_fails(fencepost: Command) -> None:
    code, out, _ = fencepost("exec", "--runs", 50, "sh", "-c", "exit 3")
    assert (code, out.splitlines()[0]) == (2, "without faults")


@pytest.mark.parametrize(
    "arguments",
    [
        ("--jobs", 2, "--port", 9092),
        ("--faults", "kill"),
        ("--runs", 0),
        ("--runs", 2, "--faults", "kil"),
        ("--runs", 2, "--faults", "beyond"),
        ("--runs", 2, "--faults", "kill", "--schedule", "lost-ack"),
        ("--runs", 2, "--jobs", 2, "--port", 9092),
        ("--time-limit", 0),
        ("--feed", "orders"),
        ("--schedule", "retention", "--verify", "true"),
    ],
)
def test_bad_input_is_one_line(fencepost: Command, arguments: tuple[object, ...]) -> None:
    code, _, err = fencepost("exec", *arguments, "true")
    assert (code, err.count("\n")) == (254, 1)


@pytest.mark.skipif(sys.platform != "linux", reason="it reads /proc")
@pytest.mark.parametrize("number", [signal.SIGTERM, pytest.param(signal.SIGKILL, marks=pytest.mark.soak)])
@pytest.mark.soak
def test_no_process_outlives_a_campaign(tmp_path: Path, number: int) -> None:
    hangs = "if os.path.exists('ran'):\n os.system('setsid sleep 600 & echo $! $PPID >> pids'); time.sleep(600)\n"
    command = ["exec", "--runs", "9", "--jobs", "2", *program(f"{hangs}open('ran', 'w'){PRODUCER}", "true")]
    pids = tmp_path / "pids"
    with subprocess.Popen(
        [sys.executable, "-m", "fencepost", *command], cwd=tmp_path, stdout=subprocess.PIPE
    ) as process:
        while len(pids.read_text().split() if pids.exists() else "") < 4:
            assert process.poll() is None
            time.sleep(0.1)
        process.send_signal(number)
        process.stdout.read()  # it ends when the workers have closed it too
    states = [Path(f"/proc/{pid}/stat") for pid in pids.read_text().split()]
    assert not [path for path in states if path.exists() and path.read_text().split()[2] != "Z"]


@pytest.mark.parametrize(("wait_s", "verdict"), [(0.0, "invalid"), (100.0, "unknown")])
def test_a_stall_on_a_busy_machine_is_unknown(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, wait_s: float, verdict: str
) -> None:
    monkeypatch.setattr(real_supervisor, "_cpu_wait_s", lambda _: wait_s)
    _, data = executed(
        fencepost,
        "--feed",
        "orders:20/s",
        "--duration",
        "1s",
        "--recover-within",
        "2s",
        *program(STUCK),
        clock=REAL_TIME,
    )
    assert (data["verdict"], "waited for a CPU" in str(data["gaps"])) == (verdict, verdict == "unknown")
    assert json.loads(fencepost("check", data["run_directory"], "--json")[1])["verdict"] == verdict


@needs_skipping
def test_waiting_for_a_cpu_excuses_no_stall_if_waits_are_skipped(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(real_supervisor, "_cpu_wait_s", lambda _: 5.0)
    _, data = executed(
        fencepost, "--feed", "orders:20/s", "--duration", "1s", "--recover-within", "2s", *program(STUCK)
    )
    assert data["verdict"] == "invalid"
    assert "a thread waits" in str(data["application"]["waits"])


@pytest.mark.soak
@pytest.mark.parametrize("scenario", ["deploy", "outage", "broker-stays-down"])
def test_a_fed_pipeline_survives(fencepost: Command, scenario: str) -> None:
    options = ("--feed", "orders:8/s", "--duration", "5s", "--schedule", scenario)
    code, data = executed(fencepost, *AS_PIPELINE, *options, *program(PIPELINE, "earliest"))
    assert (code, data["application"]["checked"][-1]) == (0, "pipeline orders:invoices (40 records, --expect each)")


@pytest.mark.parametrize(("committed", "has_happened"), [(0, True), (1, False), (-1, True)])
def test_retention_has_happened_only_if_it_has_passed_the_committed_offset(committed: int, has_happened: bool) -> None:
    events = [
        Event(0, 0, "fault", "retention", value={"log_starts": {"orders-0": 1}}),
        Event(1, 1, "ok", "app-fetch-offsets", 1, key="billing", value={"offsets": {"orders-0": committed}}),
    ]
    assert SCENARIOS["retention"].has_happened(events) is has_happened


@pytest.mark.soak
@pytest.mark.parametrize(("reset", "code"), [("earliest", 0), ("latest", 1)])
def test_retention_excuses_only_the_deleted_records(fencepost: Command, reset: str, code: int) -> None:
    options = ("--feed", "orders:25/s", "--duration", "12s", "--schedule", "retention")
    found, data = executed(fencepost, *AS_PIPELINE, *options, *program(PIPELINE, reset))
    assert (found, "needs auto.offset.reset=earliest" in str(data["violations"])) == (code, bool(code))
    assert "that retention deleted" in str(data["application"]["not_checked"])


@pytest.mark.soak
@pytest.mark.parametrize(("replicas", "verdict"), [(3, "invalid"), (2, "unknown")])
def test_progress_is_demanded_while_a_broker_is_down_if_the_rest_suffices(
    fencepost: Command, replicas: int, verdict: str
) -> None:
    options = ("--topic", f"orders:1:{replicas}", "--feed", "orders:20/s", "--duration", "1s", "--recover-within", "3s")
    options += ("--pipeline", "orders:invoices")  # else a run without faults would come first, and stall
    _, out, _ = fencepost(
        "exec", "--json", "--skip-waits", *options, "--allow=skips", "--schedule", "broker-stays-down", *program(STUCK)
    )
    result = json.loads(out)
    assert (result["schedule"], result["verdict"]) == ("broker-stays-down", verdict)


@pytest.mark.soak
def test_a_group_that_commits_without_faults_must_reach_its_first_commit(fencepost: Command) -> None:
    """With a seed, a run without faults comes first. Only in that one does this consumer commit."""
    source = STUCK.replace("consumer.commit(", "os.path.exists('ran') or consumer.commit(")
    source = source.replace("time.sleep(600)", "open('ran', 'w'); time.sleep(600)")
    options = ("--feed", "orders:1/s", "--duration", "1s", "--recover-within", "9s", "--seed", 2)
    _, data = executed(fencepost, *options, "--schedule", "leader-crash", *program(source))
    assert [one["rule"] for one in data["violations"]] == ["ConsumerProgress"]
