"""Setups, checking commands, baselines, signals, and the fixture's processes and records."""

import json
import shlex
import shutil
import sys
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.examples_budget import all_scenarios_or
from suite.locations import ROOT
from suite.plugged_pytest import run_pytest

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.deployment.checking_commands import CheckingCommands
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Deployment, Expectations
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord, Verification
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.tools.applications.results import load
from fencepost.histories.errors import InputError

confluent_kafka = pytest.importorskip("confluent_kafka")

PYTHON = shlex.quote(sys.executable)
PRODUCER = """
import os, signal, sys, time
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True,
                     "log_level": 0})
def send(key, topic="events"):
    producer.produce(topic, key=key, value=key)
    assert producer.flush(60) == 0
"""
#: It writes each key to a file, before or after its commit.
SINK = """
import os, sys, time
from confluent_kafka import Consumer, TopicPartition
consumer = Consumer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "group.id": "sink", "log_level": 0,
                     "auto.offset.reset": "earliest", "enable.auto.commit": False, "fetch.wait.max.ms": 50})
consumer.assign([TopicPartition("orders", 0)])
while True:
    if (order := consumer.poll(0.1)) and not order.error():
        if sys.argv[1] == "after":
            consumer.commit(order, asynchronous=False)
        with open("ids", "a") as ids:
            print(order.key().decode(), file=ids)
        if sys.argv[1] == "before":
            consumer.commit(order, asynchronous=False)
"""


@pytest.fixture(autouse=True)
def any_load(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """A busy test machine must not decide the verdicts."""
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capfd)


def executed(fencepost: Command, program: str, *options: str) -> tuple[int, dict]:
    code, out, _ = fencepost(
        "exec", "--json", "--skip-waits", "--topic", "events:1", *options, sys.executable, "-c", PRODUCER + program
    )
    return code, json.loads(out)


def test_the_setup_runs_in_the_shell(fencepost: Command) -> None:
    Path("seed.sh").write_text('echo "$1" > seeded')
    fencepost("exec", "--setup", "rm -f orders.db && sh seed.sh {bootstrap}", "true")
    assert Path("seed.sh").exists()
    assert Path("seeded").read_text().startswith("127.0.0.1:")


@pytest.mark.parametrize(
    "arguments",
    [
        ("--pipeline", "a:"),
        ("--pipeline", ":a"),
        ("--pipeline", ":"),
        ("--output-ids", "true"),
        ("--verify", " "),
        ("--pipeline", "a:b", "--input-ids", "true"),
        ("--expect", "final"),
        ("--pipeline", "a:b,a"),
        ("--setup", "'"),
        ("--pipeline", "a:", "--output-ids", "true", "--expect", "final"),
        ("--allow", "duplicates:"),
        ("--recover-within", "0s"),
        ("--", "./missing"),
    ],
)
def test_senseless_options_get_one_line_and_leave_the_report(fencepost: Command, arguments: tuple[str, ...]) -> None:
    report = '<?xml version="1.0" encoding="utf-8"?>\n<testsuites>\n<testsuite name="fencepost exec">'
    Path("junit.xml").write_text(report)
    code, _, err = fencepost("exec", "--junit", "junit.xml", *arguments, "true")
    assert (code, err.count("\n"), Path("junit.xml").read_text()) == (254, 1, report)


def after(limit_s: float = 60, **texts: str) -> LiveClusterRecord:
    expected = Expectations(**{name: ShellCommand(name, text) for name, text in texts.items()})
    diagnostics = Diagnostics()
    checking = CheckingCommands(expected, limit_s, {}, diagnostics)
    checking.run_before("host:1")
    checking.run_after("host:1")
    return LiveClusterRecord(LiveClusterPlan(Deployment()), checks=checking.record, gaps=tuple(diagnostics.gaps))


@pytest.mark.parametrize(
    "text",
    [
        "./missing",
        f"{PYTHON} missing.py",
        f"{PYTHON} -m missing",
        "sh missing.sh",
        "kill -KILL $$",
        "cd missing",
        "./missing | cat",
    ],
)
def test_a_check_that_did_not_run_is_no_verification(text: str) -> None:
    run_record = after(verify=text)
    assert (run_record.checks.verification, [gap.kind for gap in run_record.gaps]) == (None, [GapKind.COMMAND_FAILED])


def test_a_check_that_hangs_is_no_verification_and_one_that_fails_is() -> None:
    assert after(0.05, verify="sleep 60").checks.verification is None
    assert after(verify="echo {bootstrap} not found; exit 3").checks.verification == Verification(
        3, ["host:1 not found"]
    )


def test_kept_output_is_bounded_and_has_no_secrets() -> None:
    said = 'sasl.password = hunter2 ok\n{"api_key": "a b"}\npostgres://app:hunter2@db/orders\nhttp://db:80/ 3 tokens'
    assert last_lines(said) == [
        "sasl.password = *** ok",
        '{"api_key": ***}',
        "postgres://app:***@db/orders",
        "http://db:80/ 3 tokens",
    ]
    assert last_lines(f"{'x' * 400}\n\n" * 20) == ["x" * 300] * 10


def test_ids_are_read_as_programs_print_them() -> None:
    Path("ids").write_bytes(b"\xef\xbb\xbf1\r\n\r\n 2 \n2")
    assert after(output_ids="cat ids").checks.output_ids == ["1", "2", "2"]
    assert after(output_ids="cat ids; false").checks.output_ids is None
    assert after(output_ids="cat missing | sort").checks.output_ids is None
    assert after(input_ids="cat ids; echo 3 > ids").checks.input_ids == ["1", "2", "3"]


def test_ids_that_are_there_before_the_application_prove_nothing() -> None:
    assert "printed 1 line before" in after(output_ids="echo 7").gaps[0].message
    assert not after(output_ids="cat later || { echo 7 > later; false; }").gaps


@pytest.mark.parametrize(("ending", "code"), [("", 0), ("; print('2 rows differ'); sys.exit(1)", 1)])
def test_verify_runs_against_the_recovered_cluster(fencepost: Command, ending: str, code: int) -> None:
    Path("check.py").write_text(f"{PRODUCER}send('check'){ending}")
    found, data = executed(
        fencepost,
        "send('1'); print('last words')",
        "--schedule",
        "leader-crash",
        "--verify",
        f"{PYTHON} check.py",
        "--junit",
        "junit.xml",
    )
    assert (found, "2 rows differ" in json.dumps(data)) == (code, bool(code))
    assert ("last words" in Path("junit.xml").read_text()) == bool(code)
    assert 'time="0.000"' not in Path("junit.xml").read_text()


@pytest.mark.parametrize(("ids", "code"), [("1", 0), ("1; echo 2", 1)])
def test_an_outbox_is_compared_with_its_topic(fencepost: Command, ids: str, code: int) -> None:
    assert executed(fencepost, "send('1')", "--pipeline", ":events", "--input-ids", f"echo {ids}")[0] == code


@pytest.mark.parametrize(("key", "code", "name"), [("'1'", 0, "no-faults"), ("str(os.getpid())", 2, "baseline")])
def test_runs_without_faults_must_agree(fencepost: Command, key: str, code: int, name: str) -> None:
    found, data = executed(
        fencepost, f"send({key})", "--pipeline", ":events", "--input-ids", "echo 1", "--expect", "baseline"
    )
    assert (found, data["schedule"]) == (code, name)


@pytest.mark.soak
def test_shutdown_sends_sigterm_and_keeps_the_connections() -> None:
    Path("app.py").write_text(
        PRODUCER
        + """
if not os.path.exists("stopped"):
    signal.signal(signal.SIGTERM, lambda *_: open("stopped", "w").close())
    send("first")
    while not os.path.exists("stopped"):
        time.sleep(0.01)
    send("last")
"""
    )
    with LiveCluster("events:1") as cluster:
        cluster.inject(
            {
                "kind": "shutdown",
                "at_point": {"point": "application:acknowledged"},
                "target": "peer",
                "duration": "1m",
                "until": {"point": "application:acknowledged", "delay": "200ms"},
            }
        )
        cluster.start(f"true && {PYTHON} app.py")
        assert cluster.supervisors[0].wait(60)
        assert [record.key for record in cluster.records("events")] == [b"first", b"last"]
    assert (cluster.application.record().processes.restarts, cluster.diagnostics.failures) == (1, [])


@pytest.mark.soak
@pytest.mark.parametrize(("when", "rules"), [("before", ["NoRepeatedInput"]), ("after", [])])
def test_a_crash_before_the_commit_hits_a_consumer_without_output_topics(when: str, rules: list[str]) -> None:
    with LiveCluster("orders:1", pipelines="orders:", output_ids="cat ids") as cluster:
        cluster.produce_many("orders", {"1": "one", "2": "two"})
        cluster.inject("crash-before-commit")
        cluster.start([sys.executable, "-c", SINK, when])
        cluster.wait_until_caught_up("sink")
    assert [one["rule"] for one in cluster.result().data["violations"]] == rules
    assert (cluster.application.record().processes.restarts, cluster.result().verdict) == (
        1,
        "invalid" if rules else "valid",
    )


def test_a_crash_of_another_process_than_the_client_is_none() -> None:
    with LiveCluster("orders:1") as cluster:
        cluster.start("sleep 600")
        cluster.inject("crash-before-commit")
        producer = pytest.importorskip("confluent_kafka").Producer(
            {"bootstrap.servers": cluster.bootstrap_servers, "enable.idempotence": True, "log_level": 0}
        )
        producer.produce("orders", b"one")
        assert producer.flush(120) == 0
    assert "did not kill the Kafka client" in " ".join(cluster.result().data["evidence"]["gaps"])


@pytest.mark.soak
def test_an_application_that_fails_or_is_late_fails_the_wait() -> None:
    for command, timeout, words in (("echo broken; exit 3", 60, "broken"), ("sleep 60", 0.1, "had not caught up")):
        with LiveCluster("orders:1") as cluster:
            cluster.produce("orders", "one")
            cluster.start(command)
            with pytest.raises(AssertionError, match=words):
                cluster.wait_until_caught_up(timeout=timeout)


def test_own_records_survive_faults_and_are_not_the_applications() -> None:
    with LiveCluster("orders:2") as cluster:
        cluster.inject(
            "lost-ack",
            {"kind": "reset", "at_point": {"point": "sent:ProduceResponse"}, "target": "here", "others": "clients"},
        )
        assert cluster.records("new") == cluster.records("ordres") == []
        with pytest.raises(InputError, match="there is no partition ordres-0; did you mean orders-0"):
            cluster.inject("kill leader ordres-0 for 1s")
        cluster.inject({"kind": "kill", "at": "100ms", "duration": "1s", "target": "leader orders-2"})
        cluster.produce("orders", "one", key="a", headers={"trace": b"7"}, partition=1)
        cluster.produce_many("new", map(str, range(1500)))
        assert cluster.records("orders") == [(b"a", b"one", [("trace", b"7")], 1, 0)]
        with pytest.raises(InputError, match="no partition 2"):
            cluster.produce("orders", "two", partition=2)
        with pytest.raises(InputError, match="MESSAGE_TOO_LARGE"):
            cluster.produce("orders", bytes(2_000_000))
    gaps = " ".join(cluster.result().data["evidence"]["gaps"])
    assert all(
        words in gaps for words in ("never connected", "lost-ack did not happen", "'ordres', but there was never")
    )
    assert ("'new'" in gaps, "there is no partition orders-2" in gaps, "ordres-0" in gaps) == (False, True, False)
    with pytest.raises(InputError, match="never such a topic; if it may stay empty"):
        cluster.records("refunds")
    assert [int(record.value) for record in cluster.records("new")] == list(range(1500))


def test_records_leaves_out_aborted_and_open_transactions() -> None:
    with LiveCluster("orders:1") as cluster:
        producer = confluent_kafka.Producer(
            {"bootstrap.servers": cluster.bootstrap_servers, "transactional.id": "t", "log_level": 0}
        )
        producer.init_transactions(60)
        ends = producer.abort_transaction, producer.commit_transaction, producer.flush
        for value, end in zip("aco", ends, strict=True):
            producer.begin_transaction()
            producer.produce("orders", value)
            producer.flush(60)
            end(60)
        assert [record.value for record in cluster.records("orders")] == [b"c"]


def test_a_crash_with_nothing_to_kill_is_refused(fencepost: Command) -> None:
    code, _, err = fencepost("cluster", "--schedule", "crash-after-commit")
    assert (code, "nothing to kill" in err) == (254, True)
    with LiveCluster() as cluster:
        cluster.inject("crash-after-commit")
    with pytest.raises(AssertionError, match=r"live_cluster\.start"):
        cluster.assert_valid()


def test_faults_need_the_baseline_that_is_expected() -> None:
    with LiveCluster(pipelines="a:b", expect="final") as cluster, pytest.raises(InputError, match="needs baseline="):
        cluster.inject("lost-ack")


@pytest.mark.soak
def test_the_fixture_refuses_a_crash_whatever_the_test_asserts(tmp_path: Path) -> None:
    out = run_pytest(
        tmp_path,
        """
def test_crash(live_cluster):
    live_cluster.inject("crash-before-commit")
    live_cluster.result()
""",
    ).stdout
    assert all(words in out for words in ("1 failed", "nothing to kill"))


@pytest.mark.soak
def test_scenarios_that_cannot_apply_count_only_if_they_are_named(fencepost: Command) -> None:
    code, data = executed(fencepost, "send(str(os.getpid()))", "--schedule", "all", "--junit", "junit.xml")
    passed = [run["schedule"] for run in data["runs"] if run["verdict"] != "not-applicable"]
    assert (code, passed[:4]) == (0, ["lost-ack", "unreplicated-tail", "leader-crash", "crash-before-send"])
    assert passed[4:] == ["crash-before-commit", "deploy", "outage", "broker-stays-down"]
    assert 'skipped="8"' in Path("junit.xml").read_text()
    assert executed(fencepost, "send('1')", "--schedule", "lost-ack,transaction-timeout")[0] == 2


@pytest.mark.soak
def test_a_service_that_has_stalled_is_stopped(fencepost: Command) -> None:
    Path("seed.py").write_text(f"{PRODUCER}send('1', 'orders'); send('2', 'orders')")
    code, out, _ = fencepost(
        "exec",
        "--skip-waits",
        "--json",
        "--topic",
        "orders:1",
        "--setup",
        f"{PYTHON} seed.py",
        "--recover-within",
        "3s",
        sys.executable,
        "-c",
        f"{SINK}        time.sleep(600)",
        "before",
    )
    data = json.loads(out)
    assert (code, data["application"]["failures"]) == (1, [])
    assert "made no progress" in data["violations"][0]["message"]


@pytest.mark.soak
def test_the_careful_pipeline_survives_a_call_that_never_returns(fencepost: Command) -> None:
    folder = ROOT / "examples" / "pipeline"
    Path("hanging.py").write_text(f"""
import os, runpy, time, confluent_kafka
class Hanging(confluent_kafka.Producer):
    def send_offsets_to_transaction(self, *_):
        open("hung", "w").close()
        time.sleep(600)
if not os.path.exists("hung"):
    confluent_kafka.Producer = Hanging
runpy.run_path({str(folder / "careful.py")!r})
""")
    code, out, _ = fencepost(
        "exec",
        "--skip-waits",
        "--topic",
        "orders:2",
        "--setup",
        f"{PYTHON} {folder / 'orders.py'}",
        "--pipeline",
        "orders:invoices",
        "--timeout",
        "2m",
        sys.executable,
        "hanging.py",
    )
    assert (code, Path("hung").exists()) == (0, True), out


EXAMPLES = {
    "database_consumer": (
        "crash-before-commit",
        "NoRepeatedInput",
        (
            "--topic",
            "orders:2",
            "--setup",
            f"{PYTHON} prepare.py",
            "--pipeline",
            "orders:",
            "--output-ids",
            f"{PYTHON} shipped.py",
            "--until-caught-up",
        ),
    ),
    "outbox_relay": (
        "crash-before-commit",
        "NoSkippedInput",
        (
            "--topic",
            "events:2",
            "--setup",
            f"{PYTHON} prepare.py",
            "--pipeline",
            ":events",
            "--input-ids",
            f"{PYTHON} pending.py",
            "--allow",
            "duplicates:events",
        ),
    ),
    "aggregation": (
        "crash-after-commit",
        "SameOutput",
        (
            "--topic",
            "payments:2",
            "--setup",
            f"{PYTHON} payments.py",
            "--pipeline",
            "payments:balances",
            "--expect",
            "final",
            "--until-caught-up",
        ),
    ),
}


@pytest.mark.soak
@pytest.mark.parametrize("example", EXAMPLES)
@pytest.mark.parametrize(
    ("is_careful", "clock"), [(False, "--no-skip-waits"), (False, "--skip-waits"), (True, "--skip-waits")]
)
def test_the_examples(fencepost: Command, example: str, is_careful: bool, clock: str) -> None:
    shutil.copytree(ROOT / "examples" / example, ".", dirs_exist_ok=True)
    scenario, rule, options = EXAMPLES[example]
    code, out, _ = fencepost(
        "exec",
        clock,
        *options,
        "--schedule",
        all_scenarios_or(scenario) if is_careful else scenario,
        sys.executable,
        "careful.py" if is_careful else "careless.py",
    )
    assert code == (0 if is_careful else 1), out
    assert is_careful or rule in out
