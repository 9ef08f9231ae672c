"""`exec --real-kafka`: what is refused, how batches are recognised, and the examples on real brokers."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.prerequisites import require

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.tools.applications.real_brokers.batch_names import BatchNames
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.batches import BatchHeader, ClientRecord, encoded, placed
from fencepost.harness.wire.codec.reader import Reader
from fencepost.harness.wire.codec.writer import response_frame
from fencepost.harness.wire.spec import wire_spec

EXAMPLE = Path(__file__).parents[5] / "examples/pipeline"


@pytest.mark.parametrize(
    ("options", "why"),
    [
        ("--schedule unreplicated-tail", "the fault power-loss needs the simulated cluster"),
        ("--runs 2 --faults kill,throttle", "the fault throttle needs the simulated cluster"),
        ("--sweep", "--sweep: it needs the simulated cluster"),
        ("--virtual-time", "real brokers keep real time"),
    ],
)
def test_what_needs_the_model_is_refused_by_name(options, why, tmp_path, monkeypatch, capsys):
    (tmp_path / "libs").mkdir()
    (tmp_path / "libs/kafka_2.13-4.4.0.jar").touch()
    monkeypatch.chdir(tmp_path)
    code, _, err = in_process(monkeypatch, capsys)(*f"exec --real-kafka --kafka-home . {options} -- true".split())
    assert (code, why in err) == (254, True), err


@pytest.mark.parametrize(
    ("keys", "said"),
    [
        ('real-kafka = true\nkafka-home = "kafka"\nmode = "zk"', "Kafka 4.4.0 cannot run on ZooKeeper"),
        ('kafka-home = "kafka"', "needs --real-kafka; this run is simulated"),
    ],
)
def test_the_file_chooses_the_brokers(keys, said, tmp_path, monkeypatch, capsys):
    (tmp_path / "shop/kafka/libs").mkdir(parents=True)
    (tmp_path / "shop/kafka/libs/kafka_2.13-4.4.0.jar").touch()
    (tmp_path / "shop/kafka/libs/kafka-clients-4.4.0.jar").touch()
    (tmp_path / "shop/fencepost.toml").write_text(f'command = "true"\n{keys}')
    monkeypatch.chdir(tmp_path)
    assert said in in_process(monkeypatch, capsys)("exec", "--config", "shop")[2]


def test_a_response_is_written_as_it_was_read():
    partition = {"partition_index": 1, "error_code": "NOT_COORDINATOR"}
    frame = response_frame("offset_commit", 8, 5, {"topics": [{"name": "orders", "partitions": [partition]}]})
    values = Reader(frame[4:]).response("offset_commit", 8)
    assert values["topics"][0]["partitions"] == (partition,)
    assert response_frame("offset_commit", 8, 5, values) == frame


def test_each_copy_in_a_log_needs_an_attempt_of_its_own():
    spec = wire_spec(1)
    context, batch = (
        SharedContext(spec, config_of(spec.run), {}),
        encoded(BatchHeader(), [ClientRecord(0, 1, b"k", b"v")]),
    )
    names = BatchNames(context)
    for name in ("unanswered", "acknowledged"):
        context.batches[name] = batch
        names.on_sent("orders-0", name)
    names.attempts["acknowledged"].offset = 0
    found = names.batches_in("orders-0", placed(batch, 0, 0) + placed(batch, 1, 0) + batch[:-1])
    assert ([one.payload.name for one in found], context.gaps) == (["acknowledged", "unanswered"], [])
    names.batches_in("orders-0", placed(batch, 2, 0))
    assert "no client has sent" in context.gaps[0]


@pytest.mark.conformance
@pytest.mark.needs("namespaces")
@pytest.mark.parametrize(
    ("program", "scenario", "verdict"),
    [("careless", "crash-after-commit", "invalid"), ("careful", "leader-crash", "valid")],
)
def test_the_pipelines(program, scenario, verdict, tmp_path):
    options = f"--combined --topic orders:3 --topic invoices:3 --pipeline orders:invoices --schedule {scenario}".split()
    options += ["--setup", shlex.join([sys.executable, str(EXAMPLE / "orders.py")])]
    fencepost = [sys.executable, "-m", "fencepost"]
    command = [*fencepost, "exec", "--real-kafka", "--json", *options, "--", sys.executable, EXAMPLE / f"{program}.py"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    report = json.loads(done.stdout)
    assert (report["verdict"], report["gaps"], report["application"]["real_kafka"]) == (verdict, [], "4.4.0")
    again = subprocess.run([*fencepost, "check", report["run_directory"]], cwd=tmp_path, capture_output=True)
    assert again.returncode == done.returncode


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.needs("namespaces")
def test_the_java_driver_uses_version_2_of_the_transaction_protocol(tmp_path):
    require("java", "maven")
    drivers = shutil.copytree(EXAMPLE.with_name("drivers"), tmp_path / "drivers")
    build, usage = re.findall(
        r"\| Java client \| `(.+)` \| `fencepost client (.+)` \|", (drivers / "README.md").read_text()
    )[0]
    subprocess.run(build, shell=True, check=True, cwd=drivers)
    options = ["--combined", "--role", "pipeline", "--runs", "1", "--faults", "kill", "--keep", "all"]
    command = [sys.executable, "-m", "fencepost", "client", "--real-kafka", *options, *shlex.split(usage)]
    done = subprocess.run(command, cwd=drivers, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    runs = [json.loads(path.read_text())["application"] for path in drivers.glob("store/*/results.json")]
    assert runs
    # In version 2, the broker adds a partition to the transaction by itself.
    assert all(run["transactions_committed"] and "add_partitions_to_txn" not in run["requests_used"] for run in runs)
