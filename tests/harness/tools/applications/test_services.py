"""Whole services from one file: readiness, feeds, aimed scenarios, grace periods, their own commands, and `--init`."""

import json
import shlex
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.plugged_pytest import assert_only_these_fail, failures

from fencepost.harness.tools.applications.processes import survivors
from fencepost.harness.tools.applications.results import load
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers

pytest.importorskip("aiokafka")
soak = pytest.mark.soak

#: Its arguments are its input, its output, and its habits. It starts at the latest offset, as clients do by default.
STEP = """
import asyncio, os, signal, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def work(source, sink, *habits):
    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    async with AIOKafkaProducer(**servers, enable_idempotence=True) as producer, AIOKafkaConsumer(
        source, **servers, group_id=sink, enable_auto_commit=False, session_timeout_ms=6000, heartbeat_interval_ms=500
    ) as consumer:
        async for record in consumer:
            if "broken" in habits:
                {}["amount"]
            if "careless" in habits:
                await consumer.commit()
            await producer.send_and_wait(sink, record.value, record.key)
            await consumer.commit()

async def main():
    print(os.environ.get("DATABASE", ""))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, (stop := asyncio.Event()).set)
    await asyncio.sleep(5 if "slow" in sys.argv else 0)
    tasks = [asyncio.create_task(work(*part.split())) for part in " ".join(sys.argv[1:]).split("+")]
    await stop.wait()
    await asyncio.sleep(7 if "drains" in sys.argv else 0)
    print("drained")
    for task in tasks:
        task.cancel()

if __name__ == "__main__":
    asyncio.run(main())
"""
PYTHON = shlex.quote(sys.executable)
SMALL = 'brokers = 1\ncontrollers = 1\ntopic = ["a", "b", "c"]\nallow = "duplicates"\n'
FEED = "[feed.a]\nrate = 2\nvalue = 'order ${id}'\n"
VIRTUAL = ("--virtual-time", "--no-shrink")


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)
    Path("step.py").write_text(STEP)
    yield in_process(monkeypatch, capfd)
    close_fork_servers()


def service(name: str, arguments: str, *more: str, launcher: str = "") -> str:
    pipelines = [":".join(part.split()[:2]) for part in arguments.split("+")]
    command = json.dumps(f"{launcher}{PYTHON} step.py {arguments}")
    return "\n".join([f"[service.{name}]", f"command = {command}", f"pipeline = {pipelines}", *more, ""])


def result_of(fencepost: Command, services: str, *options: str, duration: str | None = "2s") -> dict[str, Any]:
    Path("fencepost.toml").write_text(SMALL + (f'duration = "{duration}"\n' if duration else "") + FEED + services)
    _, out, err = fencepost("exec", "--json", *options)
    assert out, err
    return json.loads(out)


@pytest.mark.parametrize(
    ("services", "labels"),
    [
        (service("billing", "a b") + service("shipping", "b c careless slow"), ("billing", "shipping")),
        pytest.param(service("shipping", "a b + b c careless"), ("b", "c"), marks=soak),
        pytest.param(service("b", "a b") + service("shipping", "a c careless"), ("b", "shipping"), marks=soak),
    ],
    ids=["chain", "one-process", "same-input"],
)
def test_a_scenario_hits_each_group(fencepost: Command, services: str, labels: tuple[str, str]) -> None:
    first, second = result_of(fencepost, services, *VIRTUAL, "--schedule", "crash-after-commit")["runs"]
    assert [first["schedule"], second["schedule"]] == [f"crash-after-commit:{label}" for label in labels]
    assert first["verdict"] == "valid" or "+" in services  # a crash of one process hits both groups
    messages = [one["message"] for one in second["violations"][: None if "+" in services else 1]]
    (skipped,) = (one for one in messages if " to c skipped" in one)
    assert skipped.startswith("The pipeline of service shipping") or "+" in services  # then it has never written to c
    assert "(shipping) committed past it" in skipped
    assert fencepost("replay", second["run_directory"])[0] == 0


@soak
def test_only_the_service_of_a_scenario_gets_a_second_instance(fencepost: Command) -> None:
    services = service("billing", "a b") + service("shipping", "b c")
    result = result_of(fencepost, services, *VIRTUAL, "--schedule", "rebalance:billing")
    about = result["application"]
    assert (about["services"], about["missed_scenarios"]) == (["billing", "billing", "shipping"], [])
    assert "did you mean shipping?" in fencepost("exec", *VIRTUAL, "--schedule", "zombie:shiping")[2]


@pytest.mark.parametrize(("expect", "amounts"), [("each", range(60, 80)), pytest.param("final", [40], marks=soak)])
def test_the_feed_goes_on_until_after_the_recovery(fencepost: Command, expect: str, amounts: range) -> None:
    kill = {"kind": "kill", "at_point": {"point": "application:committed"}, "target": "peer", "duration": "25s"}
    Path("kill.json").write_text(json.dumps([kill]))
    options = (*VIRTUAL, "--schedule", "kill.json", "--expect", expect)
    result = result_of(fencepost, service("billing", "a b"), *options, duration=None)
    assert result["verdict"] == "valid"
    assert result["application"]["fetched"] in amounts


@pytest.mark.parametrize(("options", "drained"), [((), 2), (("--grace-period", "3s"), 0)])
def test_a_service_has_its_grace_period(fencepost: Command, options: tuple[str, ...], drained: int) -> None:
    result = result_of(fencepost, service("billing", "a b drains"), *VIRTUAL, "--schedule", "deploy", *options)
    about = result["application"]
    assert (result["verdict"], about["restarts"], about["fetched"]) == ("valid", 1, 4)
    assert about["output"].count("drained") == drained


@pytest.mark.parametrize("options", [VIRTUAL, pytest.param((), marks=soak)], ids=["virtual", "real"])
def test_a_stall_shows_the_dead_task_and_no_secret(fencepost: Command, options: tuple[str, ...]) -> None:
    services = service("billing", "a b broken", 'environment.DATABASE = "x9-hunter2"')
    result = result_of(fencepost, services, *options, "--recover-within", "3s")
    assert result["application"]["waits"][:2] == [
        "a task died of KeyError: 'amount' at step.py:12 in work",
        "a task waits for wait at step.py:23 in main",
    ]
    assert result["application"]["output"][0] == "***"
    assert [path for path in Path("store").rglob("*.*") if b"hunter2" in path.read_bytes()] == []


def test_a_service_that_does_nothing_is_named(fencepost: Command) -> None:
    idle = f"[service.idle]\ncommand = {[sys.executable, '-c', 'pass']}"
    about = result_of(fencepost, service("billing", "a b") + idle, *VIRTUAL)["application"]
    assert about["notes"] == ["service idle neither read nor wrote, so it was not tested"]


def test_commands_run_in_the_files_folder_in_their_order(fencepost: Command) -> None:
    (folder := Path("my $shop")).mkdir()
    (folder / "shop.toml").write_text(
        SMALL
        + """
        [service.connect]
        command = "touch up; until [ -e registered ]; do sleep 0.1; done"
        environment = { NAME = "$(id) '{service}' {instance} {other}" }
        ready = "test -e up && touch tested"
        after-ready = 'test -e tested && echo "$NAME" >> registered'
        """
    )
    fencepost("exec", "--config", folder / "shop.toml")
    assert (folder / "registered").read_text() == "$(id) 'connect' 0 {other}\n"


@pytest.mark.parametrize(
    ("lines", "words"),
    [
        ('ready = "echo no; false"', "did not become ready: service.a.ready: the command exited with code 1 (its last"),
        ('ready = "true"\nafter-ready = "exit 7"', "service.a.after-ready: the command exited with code 7"),
    ],
)
def test_a_command_that_fails_is_named(fencepost: Command, lines: str, words: str) -> None:
    result = result_of(fencepost, f'[service.a]\ncommand = "sleep 60"\n{lines}', "--timeout", "1s")
    assert result["verdict"] == "unknown"
    assert words in result["application"]["failures"][0]


#: Like `docker run`, it has its program outside its process group, and passes SIGTERM on.
LAUNCHER = """
import pathlib, signal, subprocess, sys
child = subprocess.Popen(sys.argv[1:], start_new_session=True)
pathlib.Path("pid").write_text(str(child.pid))
signal.signal(signal.SIGTERM, lambda *_: child.terminate())
sys.exit(child.wait())
"""


@soak
@pytest.mark.parametrize("program", ["kill", "true"])
@pytest.mark.parametrize("kind", ["kill", "pause"])
def test_own_commands_must_reach_a_container(fencepost: Command, kind: str, program: str) -> None:
    Path("launcher.py").write_text(LAUNCHER)
    fault = {"kind": kind, "at_point": {"point": "application:committed"}, "target": "peer", "duration": "2s"}
    Path("fault.json").write_text(json.dumps([fault]))
    signals = {"kill": "KILL", "pause": "STOP", "resume": "CONT"}
    commands = [f'{key} = "{program} -{name} $(cat pid)"' for key, name in signals.items()]
    services = service("billing", "a b", *commands, launcher=f"{PYTHON} launcher.py ")
    result = result_of(fencepost, services, "--schedule", "fault.json")
    is_missed = f"did not {kind} the Kafka client of instance 0 (billing)" in str(result["gaps"])
    assert (result["verdict"] == "valid", is_missed) == (program == "kill", program == "true")


def test_init_writes_a_file_that_runs_and_replaces_none(fencepost: Command) -> None:
    small = ("--virtual-time", "--brokers", "1", "--controllers", "1")
    init = ("exec", "--init", *small, "--", sys.executable, "step.py", "a.v1", "b", "--token", "hunter2")
    code, out, _ = fencepost(*init)
    assert (code, "reaches topic:b too" in out) == (2, True)  # it copies bad records too
    text = Path("fencepost.toml").read_text()
    written = tomllib.loads(text)
    assert (written["topic"], list(written["feed"]), written["brokers"]) == (["a.v1:2", "b:2"], ["a.v1"], 1)
    assert written["service"] == {
        "b": {
            "command": f"{PYTHON} step.py a.v1 b --token '***'",
            "environment": {"KAFKA_BOOTSTRAP_SERVERS": "{kafka}"},
        }
    }
    assert '# effects."topic:b" = "required"' in text
    assert "# Group b reads a.v1." in text
    assert fencepost("exec", "--duration", "1s")[0] == 0
    code, _, err = fencepost(*init)
    assert (code, "replaces no file" in err, Path("fencepost.toml").read_text()) == (254, True, text)


def test_init_writes_nothing_about_a_command_that_does_nothing(fencepost: Command) -> None:
    assert (fencepost("exec", "--init", "true")[0], Path("fencepost.toml").exists()) == (2, False)


FIXTURES = """
import pytest, step
from fencepost.harness.tools.applications.results import load
load._MAX_STALL_US = 10**12

@pytest.mark.live_cluster(config="fencepost.toml")
def test_live(live_cluster):
    live_cluster.start()
    live_cluster.wait_until_caught_up()
    assert [one.value for one in live_cluster.records("b")] == [b"order 100000000", b"order 100000001"]

@pytest.mark.parametrize("habit", ["careful", "careless"])
@pytest.mark.virtual_cluster(config="fencepost.toml")
def test_virtual(virtual_cluster, habit):
    assert len(virtual_cluster.run(step.work("a", "b", habit), "crash-after-commit").records("b")) == 2
"""


@soak
def test_the_fixtures_take_the_file(fencepost: Command, tmp_path: Path) -> None:
    Path("fencepost.toml").write_text(SMALL + 'duration = "1s"\nsetup = "true"\n' + FEED + service("billing", "a b"))
    assert_only_these_fail(failures(tmp_path, FIXTURES), {"test_virtual[careless]": "NoSkippedInput"})


@pytest.mark.skipif(not Path("/proc/net/tcp").exists(), reason="only Linux shows who holds a connection")
@pytest.mark.parametrize("is_seen", [True, pytest.param(False, marks=soak)])
def test_services_may_share_an_address(fencepost: Command, monkeypatch: pytest.MonkeyPatch, is_seen: bool) -> None:
    if not is_seen:
        monkeypatch.setattr(survivors, "group_holding", lambda *_: None)
    shared = "KAFKA_BOOTSTRAP_SERVERS=$(cat address) exec "
    services = service("one", "a b", launcher=shared) + service("two", "b c", launcher=shared)
    result = result_of(fencepost, services, "--skip-waits", "--setup", "echo $KAFKA_BOOTSTRAP_SERVERS > address")
    assert result["verdict"] == ("valid" if is_seen else "unknown")
    assert ["its own address" in gap["message"] for gap in result["gaps"]] == ([] if is_seen else [True])
