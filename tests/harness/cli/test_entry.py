"""The entry point: bad input gives one line and exit code 254, store errors give 255, and help is fast."""

import json
import os
import subprocess
import sys

import pytest
from suite.command_line import in_process

from fencepost.harness.cli import entry
from fencepost.harness.runtime.text.program import runnable
from fencepost.histories.errors import StoreError

COMMANDS = ("run", "campaign", "replay", "shrink", "check", "convert", "compare", "bugs", "soak")


@pytest.fixture
def fencepost(monkeypatch, capsys, tmp_path):
    """Runs a command in an empty directory: (exit code, stdout, stderr)."""
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def test_help(fencepost):
    code, out, _ = fencepost("--help")
    assert code == 0
    for command in COMMANDS:
        assert f"  {command} " in out


def test_the_help_groups_every_command_by_goal_with_an_example(fencepost):
    groups = [group.splitlines() for group in fencepost("--help")[1].split("\n\n")[2:-1]]
    assert [group[0] for group in groups] == [
        "Run fault campaigns:",
        "Replay a failure:",
        "Check a history:",
        "Test my application or client:",
        "Assess my cluster:",
    ]
    assert [line.split()[0] for group in groups for line in group[1:] if "$" not in line] == list(entry.cli.commands)
    for group in groups:
        name, *arguments = group[-1].removeprefix("  $ fencepost ").split()
        assert any(line.startswith(f"  {name} ") for line in group)
        flags = {flag for option in entry.cli.commands[name].params for flag in option.opts}
        assert {word for word in arguments if word.startswith("--")} <= flags


def test_the_bare_command_is_the_help(fencepost):
    assert fencepost() == fencepost("--help")


@pytest.mark.parametrize("command", COMMANDS)
def test_help_of_commands(fencepost, command):
    code, out, _ = fencepost(command, "--help")
    assert code == 0
    assert out.startswith(f"Usage: fencepost {command}")


def test_help_imports_nothing_heavy():
    code = (
        "import sys, fencepost.harness.cli\n"
        "print([name for name in sys.modules if name.startswith(('fencepost.model', 'fencepost.checkers', 'rich', "
        "'hypothesis', 'networkx', 'multiprocessing', 'asyncio'))])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout == "[]\n"


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (["run", "--seed", "x"], "'x' must be a whole number from 0, such as 7"),
        (["run", "--seed", "-1"], "'-1' must be a whole number from 0"),
        (["run", "--seed", "1", "--mode", "paxos"], "'paxos' is not known; must be one of kraft, zk"),
        (["run", "--seed", "1", "--zookeepers", "3"], "--zookeepers: use it with --mode zk"),
        (["run", "--seed", "1", "--mode", "zk", "--controllers", "3"], "--controllers: use it with --mode kraft"),
        (["run", "--seed", "1", "--mode", "zk", "--combined"], "--combined: use it with --mode kraft"),
        (["run", "--seed", "1", "--mode", "zk", "--zookeepers", "8"], "zookeepers=8: must be a whole number"),
        (["run", "--seed", "1", "--mode", "zk", "--bug", "KAFKA-10661"], "this bug needs --mode kraft, not zk"),
        (["run", "--seed", "1", "--duration", "soon"], "'soon' is not a duration; use a number with a unit"),
        (["run", "--seed", "1", "--duration", "0s"], "--duration: must be at least 1s"),
        (["soak", "--runs", "1", "--duration", "10ms"], "--duration: must be at least 1s"),
        (["run", "--seed", "1", "--controllers", "0"], "'0' must be a whole number from 1, such as 3"),
        (["run", "--seed", "1", "--controllers", "8"], "controllers=8: must be a whole number from 1 to 7"),
        (["run", "--seed", "1", "--brokers", "-1"], "'-1' must be a whole number from 1, such as 3"),
        (
            ["run", "--seed", "1", "--combined", "--brokers", "2"],
            "brokers=2: must be at least the number of controllers",
        ),
        (["run", "--seed", "1", "--topic-config", "min.insync.replicas"], "must be name=value"),
        (
            ["run", "--seed", "1", "--consumer-property", "offsets.storage=zookeeper"],
            "offsets.storage=zookeeper: this consumer needs ZooKeeper",
        ),
        (
            ["run", "--seed", "1", "--mode", "zk", "--consumer-property", "offsets.storage=disk"],
            "--consumer-property: offsets.storage=disk: must be kafka or zookeeper",
        ),
        (
            ["run", "--seed", "1", "--mode", "zk", "--consumer-property", "offset.storage=kafka"],
            "Kafka has no old consumer property of that name; did you mean offsets.storage",
        ),
        (
            ["run", "--seed", "1", "--mode", "zk", "--consumer-property", "dual.commit.enabled=1"],
            "dual.commit.enabled=1: must be true or false",
        ),
        (
            [
                "run",
                "--seed",
                "1",
                "--mode",
                "zk",
                "--bug",
                "ZK-OFFSETS",
                "--consumer-property",
                "offsets.storage=kafka",
            ],
            "--bug ZK-OFFSETS: this bug needs offsets.storage=zookeeper, not kafka",
        ),
        (
            ["run", "--seed", "1", "--mode", "zk", "--bug", "ZK-OFFSETS", "--bug", "DUAL-COMMIT"],
            "dual.commit.enabled=true: this needs offsets.storage=kafka",
        ),
        (
            ["run", "--seed", "1", "--mode", "zk", "--consumer-property", "rebalance.max.retries=9"],
            "rebalance.max.retries=9: this needs offsets.storage=zookeeper or dual.commit.enabled=true",
        ),
        (["run", "--seed", "1", "--topic-config", "min.insync.replica=1"], "did you mean min.insync.replicas"),
        (["run", "--seed", "1", "--topic-config", "min.insync.replicas=9"], "must be at most"),
        (["run", "--seed", "1", "--server-properties", "none"], "none: cannot be read: No such file or directory"),
        (["run", "--schedule", "none"], "no scenario of that name; the scenarios are "),
        (
            ["run", "--schedule", "zombie.json"],
            "--schedule zombie.json: there is no such file, and no scenario of that "
            "name; did you mean zombie-controller?",
        ),
        (
            ["run", "--schedule", "zombie-controller", "--mode", "kraft"],
            "is for --mode zk, not kraft; leave --mode out",
        ),
        (["run", "--sed", "1"], "No such option"),
        (["fly"], "No such command 'fly'"),
        (["replay"], "store: there is no such store; run one with `fencepost run`"),
        (["shrink"], "store: there is no such store; "),
        (["check", "--store", "."], ".: there is no run in it; run one"),
        (["check", "--model", "register"], "--model: name the history to check"),
        (["replay", "none"], "none: no such run directory"),
        (["replay", "."], "it has no spec.json"),
        (["replay", ".", "--at", "later"], "'later' is not a duration"),
        (["check", "none"], "none: no such run directory or history"),
        (["campaign", "--runs", "0"], "'0' must be a whole number from 1, such as 60"),
    ],
)
def test_bad_arguments_are_one_line(fencepost, arguments, words):
    code, out, err = fencepost(*arguments)
    assert (code, out) == (254, "")
    assert err.startswith("fencepost: ")
    assert words in err
    assert err.count("\n") == 1


def test_a_usage_error_names_the_help_of_its_command(fencepost):
    assert fencepost("convert")[2].endswith(" (see `fencepost convert --help`)\n")


def test_commands_to_copy_can_be_run_from_here(monkeypatch, tmp_path):
    program = tmp_path / "bin" / "fencepost"
    program.parent.mkdir()
    program.write_text("#!/bin/sh\n")
    program.chmod(0o755)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", [str(program)])
    monkeypatch.setenv("PATH", "/nowhere")
    assert runnable("fencepost bugs") == "bin/fencepost bugs"
    assert runnable("try: bin/fencepost bugs") == "try: bin/fencepost bugs"
    monkeypatch.setenv("PATH", str(program.parent))
    assert runnable("fencepost bugs") == "fencepost bugs"


HISTORY = """{"process": 0, "type": "invoke", "f": "write", "value": "Петр"}
{"process": 0, "type": "ok", "f": "write", "value": "Петр"}
{"process": 0, "type": "invoke", "f": "read"}
{"process": 0, "type": "ok", "f": "read", "value": "Иван"}
"""


def in_a_shell(tmp_path, line, **environment):
    """Run a line of bash in which `fencepost` is this command, and return the completed process."""
    (tmp_path / "history.jsonl").write_text(HISTORY, encoding="utf-8")
    prelude = f'set -o pipefail; fencepost() {{ "{sys.executable}" -m fencepost "$@"; }}; '
    return subprocess.run(
        ["bash", "-c", prelude + line],
        cwd=tmp_path,
        capture_output=True,
        check=False,
        env={**os.environ, **environment},
    )


@pytest.mark.parametrize(
    "arguments",
    [
        "check history.jsonl --model register",
        "check history.jsonl --model register --json",
        "convert history.jsonl --to edn",
        "--help",
    ],
)
def test_a_closed_pipe_is_no_verdict(tmp_path, arguments):
    done = in_a_shell(tmp_path, f"fencepost {arguments} | true")
    assert (done.returncode, done.stderr) == (141, b"")


@pytest.mark.parametrize("encoding", ["ascii", "cp1252"])
def test_the_verdict_is_printed_in_any_encoding(tmp_path, encoding):
    done = in_a_shell(tmp_path, "fencepost check history.jsonl --model register", PYTHONIOENCODING=encoding)
    assert (done.returncode, done.stderr) == (1, b"")
    assert b"\\u0418\\u0432\\u0430\\u043d" in done.stdout


def test_a_converted_history_is_utf_8_whatever_the_terminal_has(tmp_path):
    done = in_a_shell(tmp_path, "fencepost convert history.jsonl --to edn", PYTHONIOENCODING="ascii")
    assert '"Иван"'.encode() in done.stdout


@pytest.mark.parametrize(
    ("content", "words"),
    [
        ("[", "not JSON"),
        ("", "the file is empty"),
        ('[{"kind": "pause"},\n]', "take out the comma before ]"),
        ('[{"kind": "pause",}]', "line 1 column "),
        ("3", "a schedule must be a list of faults"),
        ('[{"kind": "pause"}]', "fault 0: the fault has no time"),
        ('{"faults": [{"kind": "meteor"}]}', "fault 0: unknown kind of fault 'meteor'"),
        ("\xff", "not JSON"),
    ],
)
def test_bad_schedules_are_one_line(fencepost, tmp_path, content, words):
    path = tmp_path / "schedule.json"
    path.write_text(content, encoding="utf-8")
    code, out, err = fencepost("run", "--seed", 1, "--schedule", path)
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert words in err


@pytest.mark.parametrize(
    ("text", "arguments", "words"),
    [
        ("replica.lag.time.max.ms=1", [], "must be at least replica.fetch.wait.max.ms (500)"),
        (
            "process.roles=broker\nnode.id=2\ncontroller.quorum.bootstrap.servers=a:1\ncontroller.listener.names=C",
            ["--combined"],
            "process.roles has one role; --combined needs broker,controller",
        ),
        (
            "controller.quorum.voters=1@a:1",
            ["--controllers", "3"],
            "the quorum has 1, but --controllers is 3; leave --controllers out",
        ),
    ],
)
def test_bad_server_properties_are_one_line(fencepost, tmp_path, text, arguments, words):
    path = tmp_path / "server.properties"
    path.write_text(text)
    code, _, err = fencepost("run", "--seed", 1, "--server-properties", path, *arguments)
    assert (code, err.count("\n")) == (254, 1)
    assert words in err


def test_a_store_that_cannot_be_written_is_one_line(fencepost, tmp_path):
    (tmp_path / "file").write_text("")
    code, out, err = fencepost("run", "--seed", 1, "--store", "file")
    assert (code, out) == (255, "")
    assert err == "fencepost: file: the store cannot be written: File exists; give another directory by --store\n"


def test_on_windows_only_the_commands_that_need_unix_name_wsl(fencepost, monkeypatch):
    monkeypatch.setattr(entry.platform, "system", lambda: "Windows")
    code, _, err = fencepost("exec", "--", "true")
    assert (code, "WSL" in err) == (254, True)
    assert fencepost("bugs")[0] == 0


def test_a_missing_module_of_unix_is_no_crash(fencepost, monkeypatch):
    monkeypatch.setitem(entry.sys.modules, "fcntl", None)
    monkeypatch.setattr(entry.cli, "main", lambda **_: __import__("fcntl"))
    code, _, err = fencepost("bugs")
    assert (code, "WSL" in err) == (254, True)


def test_a_crash_is_one_line(fencepost, monkeypatch):
    def crash(**_: object) -> None:
        raise KeyError("surprise")

    monkeypatch.setattr(entry.cli, "main", crash)
    code, _, err = fencepost("bugs")
    assert code == 255
    assert err.startswith("fencepost: crashed: KeyError: 'surprise'")
    assert err.count("\n") == 1


def test_a_fencepost_error_keeps_its_exit_code(fencepost, monkeypatch):
    def fail(**_: object) -> None:
        raise StoreError("no space\nleft")

    monkeypatch.setattr(entry.cli, "main", lambda **_: fail())
    assert fencepost("bugs") == (255, "", "fencepost: no space left\n")


def test_bugs_as_json(fencepost):
    code, out, _ = fencepost("bugs", "--json")
    assert code == 0
    bugs = json.loads(out)
    assert {
        "bug_id",
        "mode",
        "what_went_wrong",
        "source",
        "rules",
        "also",
        "consumer_config",
        "kafka_config",
        "faults",
        "workload",
        "consumer_properties",
        *("releases", "on_zookeeper", "evidence", "condition", "harm", "symptom", "workaround", "stake", "is_flaw"),
        *("report", "found_by", "circumstances", "feature"),
    } == bugs[0].keys()
    settings = {bug["bug_id"]: bug["consumer_config"] for bug in bugs if bug["consumer_config"]}
    assert settings == {"ZK-OFFSETS": {"offsets.storage": "zookeeper"}, "DUAL-COMMIT": {"dual.commit.enabled": "true"}}
    assert all(" " not in bug["bug_id"] and (bug["rules"] or bug["harm"] or not bug["is_flaw"]) for bug in bugs)


def test_an_unknown_bug_gets_the_nearest_known_one(fencepost):
    code, _, err = fencepost("run", "--seed", 1, "--bug", "KAFKA-73955")
    assert code == 254
    assert "there is no such bug; did you mean KAFKA-7395? (`fencepost bugs` lists them all)" in err


def test_the_usual_words_lead_to_our_commands_and_options(monkeypatch, capsys, tmp_path):
    monkeypatch.chdir(tmp_path)
    fencepost = in_process(monkeypatch, capsys)
    assert "no fault would be injected" in fencepost("exec", "--", "true", "--schedule", "zombie")[2]
    assert {"lost-ack", "kip-101"} <= set(fencepost("faults", "scenarios")[1].split())
    (tmp_path / "server.properties").write_text("broker.id=7\nzookeeper.connect=zk:2181\n")
    shown = fencepost("advise", "server.properties", "--show-input")
    assert shown == fencepost("advise", "--cluster-file", "server.properties", "--show-input")
    assert shown[0] == 0
    assert fencepost("init") == fencepost("exec", "--init")
