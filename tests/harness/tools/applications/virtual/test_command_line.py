"""`fencepost exec --virtual-time`, and `replay` and `shrink` of its runs."""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.examples_budget import spread
from suite.locations import ROOT

from fencepost.harness.results.runs.output_lines import read_lines
from fencepost.harness.runtime.private_state import kept_command

pytest.importorskip("aiokafka")

#: Its argument says whether it is idempotent.
PRODUCER = """\
import asyncio, os, sys, uuid
from aiokafka import AIOKafkaProducer

async def main():
    servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    settings = {"acks": "all", "enable_idempotence": sys.argv[1] == "yes"}
    async with AIOKafkaProducer(bootstrap_servers=servers, **settings) as producer:
        for number in range(8):
            value = str(uuid.uuid4())
            while True:
                try:
                    await producer.send_and_wait("orders", value.encode(), timestamp_ms=number + 1)
                    break
                except Exception:
                    await asyncio.sleep(0.1)
            print("sent", number, "token=hunter2")
            await asyncio.sleep(1)

asyncio.run(main())
"""
SINK = """\
import asyncio, os
from aiokafka import AIOKafkaConsumer

async def main():
    settings = {"group_id": "sink", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    async with AIOKafkaConsumer("orders", bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings) as feed:
        async for record in feed:
            with open("ids", "ab") as file:
                file.write(record.key + b"\\n")
            await feed.commit()

asyncio.run(main())
"""
FAULTS = [
    {"kind": "pause", "at": "2500ms", "duration": "100ms", "target": "node 1"},
    {
        "kind": "reset",
        "at_point": {"point": "application:acknowledged", "count": 5},
        "target": "here",
        "others": "clients",
    },
    {"kind": "pause", "at": "6500ms", "duration": "100ms", "target": "node 1"},
]
SMALL = ("--brokers", "1", "--controllers", "1", "--topic", "orders")
FASTSTREAM = (
    *("--topic", "orders:2", "--feed", "orders:5/s", "--duration", "4s"),
    *("--pipeline", "orders:", "--output-ids", f"{sys.executable} shipped.py"),
)


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Command:
    Path("app.py").write_text(PRODUCER)
    return in_process(monkeypatch, capfd)


def result_of(fencepost: Command, *options: str, idempotent: str = "no") -> dict[str, Any]:
    _, out, err = fencepost("exec", "--virtual-time", "--json", *options, "--", sys.executable, "app.py", idempotent)
    assert out, err
    return json.loads(out)


def in_new_process(*arguments: object, typed: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
    words = [sys.executable, "-m", "fencepost", *map(str, arguments)]
    return subprocess.run(words, input=typed, env=os.environ | variables, capture_output=True, text=True, check=False)


def test_a_failure_is_repeated_shrunk_and_replayed(fencepost: Command) -> None:
    Path("faults.json").write_text(json.dumps(FAULTS))
    result = result_of(fencepost, *SMALL, "--schedule", "faults.json")
    shrunk = result["shrunk"]
    assert (result["verdict"], shrunk["digests"], shrunk["difference"]) == ("invalid", [result["digest"]], None)
    assert [fault["kind"] for fault in shrunk["faults"]] == ["reset"]
    lines = read_lines(Path(shrunk["run_directory"]))
    assert [line.text for line in lines if "sent" in line.text][1] == "sent 1 token=***"

    code, out, err = fencepost("replay", shrunk["run_directory"])
    assert (code, out.split()[0]) == (0, "identical")
    assert "running seed 1 again: fencepost exec --virtual-time" in err

    Path("app.py").write_text(PRODUCER.replace('sys.argv[1] == "yes"', "True"))
    code, out, _ = fencepost("replay", "--json", shrunk["run_directory"])
    again = json.loads(out)["application"]
    assert (code, again["code"], again["verdict"]) == (2, "changed", "valid")
    assert "code has changed" in fencepost("replay", shrunk["run_directory"])[1]
    results = Path(shrunk["run_directory"], "results.json")
    results.write_text(results.read_text().replace(result["written_by"]["model"], "of another release"))
    assert "code has changed" in fencepost("replay", shrunk["run_directory"])[1]


def test_another_release_cannot_tell_whether_the_services_of_a_file_have_changed(fencepost: Command) -> None:
    Path("fencepost.toml").write_text(f"command = {json.dumps([sys.executable, 'app.py', 'no'])}")
    result = json.loads(fencepost("exec", "--virtual-time", "--json", *SMALL, "--schedule", "lost-ack")[1])
    stored = Path(result["run_directory"])
    Path("app.py").write_text(PRODUCER.replace("range(8)", "range(7)"))
    assert json.loads(fencepost("replay", "--json", stored)[1])["application"]["code"] == "changed"
    results = stored / "results.json"
    results.write_text(results.read_text().replace(result["written_by"]["model"], "of another release"))
    assert json.loads(fencepost("replay", "--json", stored)[1])["application"]["code"] == "unknown"
    assert "code may have changed" in fencepost("replay", stored)[1]


def test_the_store_has_no_argument_and_others_give_the_command(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch
) -> None:
    Path("app.py").write_text("open('ran', 'w').close()\n" + PRODUCER)
    line = ["exec", "--virtual-time", *SMALL, "--schedule", "lost-ack", "--", sys.executable, "app.py", "no", "Zq8bare"]
    assert fencepost(*line)[0] == 1
    (stored,) = Path("store").glob("exec-*")
    assert not any(b"Zq8bare" in path.read_bytes() for path in Path("store").rglob("*") if path.is_file())
    kept = list(Path(os.environ["XDG_STATE_HOME"]).glob("fencepost/commands/*"))
    assert {(b"Zq8bare" in path.read_bytes(), path.stat().st_mode & 0o777) for path in kept} == {(True, 0o600)}
    assert "ran again" in fencepost("replay", stored)[1]

    Path("ran").unlink()
    shutil.copytree(stored, "edited")
    Path("edited/command.json").write_text((stored / "command.json").read_text().replace('"seed": 1', '"seed": 2'))
    assert "needs --run-application" in fencepost("replay", "edited")[2]
    monkeypatch.setenv("XDG_STATE_HOME", os.path.abspath("another user"))
    code, out, err = fencepost("replay", stored)
    assert (code, out.split()[0]) == (0, "identical")
    assert "give the line with --command" in err
    assert "Zq8bare" not in out + err
    refused = (
        ["shrink"],
        ["replay", "--pdb"],
        ["replay", "--run-application"],
        ["replay", "--command", "python app.py"],
    )
    for arguments, code in ((["check"], 1), (["report"], 0), *((one, 254) for one in refused)):
        assert fencepost(*arguments, stored)[0] == code
    assert not Path("ran").exists()
    assert fencepost("replay", stored, "--command", shlex.join(["fencepost", *line]))[0] == 0
    assert Path("ran").exists()


def test_the_command_in_a_run_of_format_1_needs_consent(fencepost: Command) -> None:
    stored = Path(result_of(fencepost, *SMALL, "--schedule", "lost-ack")["run_directory"])
    data = json.loads((stored / "command.json").read_text())
    data |= kept_command(data.pop("line")) | {"format": 1}
    data["arguments"][data["arguments"].index("--schedule")] = "--scenario"  # as it could be spelled then
    (stored / "command.json").write_text(json.dumps(data))
    assert "needs --run-application: fencepost exec" in fencepost("replay", stored)[2]
    code, out, _ = fencepost("replay", "--run-application", stored)
    assert (code, "ran again" in out) == (0, True)


@pytest.mark.soak
def test_a_command_line_with_a_secret_is_not_stored(fencepost: Command) -> None:
    stored = Path(result_of(fencepost, *SMALL, "--verify", "PASSWORD=hunter2 true")["run_directory"])
    assert not any(b"hunter2" in path.read_bytes() for path in stored.iterdir())
    assert not any(b"hunter2" in path.read_bytes() for path in Path(os.environ["XDG_STATE_HOME"]).glob("*/commands/*"))
    assert "only the recorded requests are replayed" in fencepost("replay", stored)[2]


@pytest.mark.soak
def test_a_run_that_does_not_repeat_says_where_it_differs(fencepost: Command) -> None:
    counting = "open('runs', 'a').write('x')\n"
    Path("app.py").write_text(
        counting + PRODUCER.replace("str(uuid.uuid4())", "f\"order {number} {open('runs').read()}\"")
    )
    where = result_of(fencepost, *SMALL, "--schedule", "lost-ack")["shrunk"]["difference"]
    assert "instance 0 first sent broker 1 a request with 'order 0 x', and then a request with 'order 0 xx'" in where
    assert "it uses the file runs, so let --setup reset it" in where
    err = fencepost("exec", "--virtual-time", "--runs", "1", "--jobs", "2", "--", sys.executable, "app.py", "yes")[2]
    assert "one run at a time, because the application writes to runs" in err


@pytest.mark.soak
def test_pdb_stops_in_the_users_code_at_the_chosen_time(fencepost: Command) -> None:
    stored = result_of(fencepost, *SMALL, "--schedule", "lost-ack")["run_directory"]
    third_us = [line.time_us for line in read_lines(Path(stored)) if "sent" in line.text][2]
    typed = "p 'number', number\nquit\n"
    done = in_new_process("replay", stored, "--pdb", "--at", f"{third_us // 1000 + 500}ms", typed=typed)
    assert done.returncode == 0, done.stderr
    assert "app.py(8)main()" in done.stdout
    assert "('number', 2)" in done.stdout
    assert "none of the application's own code ran" in in_new_process("replay", stored, "--pdb", "--at", "1h").stderr


@pytest.mark.soak
def test_a_setup_and_a_check_with_another_client_leave_the_run_exact(fencepost: Command) -> None:
    pytest.importorskip("confluent_kafka")
    client = "import os, time, uuid, confluent_kafka as kafka\n"
    client += "c = {'bootstrap.servers': os.environ['KAFKA_BOOTSTRAP_SERVERS']}\n"
    Path("fill.py").write_text(
        f"{client}producer = kafka.Producer(c)\n"
        "for _ in range(9): producer.produce('input', str(time.time()), str(uuid.uuid4()))\nproducer.flush()"
    )
    Path("count.py").write_text(
        f"{client}consumer = kafka.Consumer(c | {{'group.id': 'check'}})\n"
        "ends = [consumer.get_watermark_offsets(kafka.TopicPartition(name, 0))[1] for name in ('input', 'orders')]\n"
        "assert ends == [9, 8], ends"
    )
    commands = ("--setup", f"{sys.executable} fill.py", "--verify", f"{sys.executable} count.py")
    result = result_of(fencepost, *SMALL, *commands, "--schedule", "lost-ack", idempotent="yes")
    assert result["verdict"] == "valid"
    assert fencepost("replay", result["run_directory"])[0] == 0


@pytest.mark.soak
@pytest.mark.parametrize(
    ("seeds", "where"),
    [(len(spread(12, range(50))), ("--jobs", "2")), (3, ("--jobs", "1", "--dask", "local"))],
    ids=["processes", "dask"],
)
def test_seeds_have_the_same_digests_anywhere(fencepost: Command, seeds: int, where: tuple[str, ...]) -> None:
    def digests(store: str, hash_seed: str, *options: str) -> dict[str, str]:
        words = ("--runs", str(seeds), "--keep", "all", "--no-shrink", "--store", store, *options)
        done = in_new_process(
            "exec", "--virtual-time", *words, "--", sys.executable, "app.py", "yes", PYTHONHASHSEED=hash_seed
        )
        assert done.returncode in (0, 1), done.stdout + done.stderr
        return {path.parent.name: json.loads(path.read_text())["digest"] for path in Path(store).glob("*/results.json")}

    here = digests("here", "1", "--jobs", "1")
    assert len(set(here.values())) == seeds
    assert digests("there", "2", *where) == here


@pytest.mark.soak
@pytest.mark.parametrize(("name", "rules"), [("careless", ["NoRepeatedInput"]), ("careful", [])])
def test_the_examples_get_the_same_verdict_on_each_clock(
    fencepost: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, name: str, rules: list[str]
) -> None:
    pytest.importorskip("faststream")
    monkeypatch.chdir(ROOT / "examples/faststream")
    for time in ((), ("--skip-waits",), ("--virtual-time",)):
        options = (*time, *FASTSTREAM, "--schedule", "crash-before-commit", "--json", "--store", tmp_path / "store")
        result = json.loads(fencepost("exec", *options, "--", sys.executable, f"{name}.py")[1])
        assert [one["rule"] for one in result["violations"]] == rules
        assert result["verdict"] == ("invalid" if rules else "valid")
        assert result.get("shrunk", {}).get("difference") is None


@pytest.mark.soak
def test_the_careful_faststream_service_passes_unusual_input(
    fencepost: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("faststream")
    monkeypatch.chdir(ROOT / "examples/faststream")
    options = ("--virtual-time", *FASTSTREAM, "--case", "no-*", "--jobs", "1", "--store", tmp_path / "store")
    code, out, _ = fencepost("exec", *options, "--", sys.executable, "careful.py")
    assert code == 0, out


@pytest.mark.soak
def test_only_a_run_of_the_same_command_is_replaced(fencepost: Command) -> None:
    stored = [result_of(fencepost, *SMALL, idempotent=word)["run_directory"] for word in ("yes", "no", "yes")]
    assert stored[0] == stored[2] != stored[1]


@pytest.mark.soak
def test_the_bugs_of_aiokafka_are_found_and_shrunk(fencepost: Command) -> None:
    """The producer's is its issue 1017."""
    if pytest.importorskip("aiokafka").__version__ != "0.15.0":
        pytest.skip("another version may have other bugs")
    out = in_new_process("client", "aiokafka", "--virtual-time", "--no-sweep", "--budget", "1h").stdout
    words = " ".join(out.split())
    assert re.search(r"stop was called .* faults to [12], with only the consumer", words)
    found = re.search(r"ProducerRecovers in [^:]*, shrunk to [12] fault.*? (store/\S+)", words)
    assert found is not None
    code, out, _ = fencepost("replay", found[1])
    assert (code, "OutOfOrderSequence" in out) == (0, True)


def test_a_service_that_never_ends_is_stopped(fencepost: Command) -> None:
    Path("app.py").write_text("import time\ntime.sleep(1e6)")
    result = result_of(fencepost, *SMALL, "--timeout", "20s")
    assert result["verdict"] == "unknown"
    assert "had not ended after 20 s" in result["application"]["failures"][0]


def test_dask_needs_virtual_time(fencepost: Command) -> None:
    code, _, err = fencepost("exec", "--runs", "2", "--dask", "local", "--", sys.executable, "app.py")
    assert (code, err) == (254, "fencepost: --dask: use it with --virtual-time\n")


def test_input_that_comes_just_after_catching_up_is_waited_for(fencepost: Command) -> None:
    Path("app.py").write_text("""\
import asyncio, os
from aiokafka import AIOKafkaConsumer

async def main():
    settings = {"group_id": "g", "auto_offset_reset": "earliest", "enable_auto_commit": False}
    async with AIOKafkaConsumer("orders", bootstrap_servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"], **settings) as c:
        async for record in c:
            await asyncio.sleep(3 * record.offset)
            await c.commit()

asyncio.run(main())
""")
    assert result_of(fencepost, *SMALL, "--feed", "orders:0.2/s", "--duration", "5100ms")["verdict"] == "valid"


@pytest.mark.soak
def test_the_feed_is_not_taken_for_a_client_that_has_survived_a_kill(fencepost: Command) -> None:
    Path("app.py").write_text(SINK)
    Path("ids").touch()
    fed = ("--feed", "orders:5/s", "--duration", "2s", "--pipeline", "orders:", "--output-ids", "cat ids")
    data = result_of(fencepost, *SMALL, *fed, "--allow", "duplicates", "--schedule", "crash-before-commit")
    assert (data["verdict"], data["application"]["restarts"]) == ("valid", 1), data["evidence"]["gaps"]


@pytest.mark.soak
def test_the_feed_is_not_taken_for_an_instance_in_a_rebalance(fencepost: Command) -> None:
    # The run without faults must finish, or the scenario is skipped. It leaves the file `ids`.
    must_end = "import os\nMUST_END = os.path.exists('ids') and os.environ['FENCEPOST_INSTANCE'] == '0'\n"
    ends = "            if MUST_END: os._exit(0)\n            with open"
    Path("app.py").write_text(must_end + SINK.replace("            with open", ends))
    data = result_of(fencepost, *SMALL, "--feed", "orders:2/s", "--duration", "30s", "--schedule", "rebalance")
    assert data["application"]["missed_scenarios"] == ["rebalance"]
