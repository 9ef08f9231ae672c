"""The user's commands that inject faults into an existing cluster."""

import os
import signal
from pathlib import Path

import pytest

from fencepost.harness.tools.real_time.kafka.existing.commands import Commands
from fencepost.histories.errors import InputError


def test_a_command_runs_with_the_brokers_id(tmp_path: Path) -> None:
    commands = Commands(
        {"pause": f"touch {tmp_path}/paused-{{node}}", "unpause": f"echo {{node}} > {tmp_path}/resumed"}
    )
    commands.run("pause", 3)
    commands.run("unpause", 3)
    assert (tmp_path / "paused-3").exists()
    assert (tmp_path / "resumed").read_text() == "3\n"
    assert (commands.cannot("pause"), commands.cannot("kill")) == (None, "it needs --kill and --start")


@pytest.mark.parametrize(
    ("given", "message"),
    [
        ({"kill": "docker kill kafka-{node}"}, "--kill: needs --start too"),
        ({"start": "docker start kafka"}, "must contain {node} for the broker's id"),
        ({"start": "rm -r /data/${node}"}, "must contain {node} for the broker's id"),
        ({"start": "docker start 'kafka-{node}"}, "a quotation mark is not closed"),
    ],
)
def test_a_command_that_cannot_work_is_refused_at_once(given: dict[str, str], message: str) -> None:
    with pytest.raises(InputError, match=message):
        Commands(given)


def test_a_command_that_fails_says_why() -> None:
    commands = Commands({"start": "sh -c 'echo no such container: {node} >&2; exit 3'", "unpause": "/nowhere {node}"})
    with pytest.raises(InputError, match="exited with code 3: no such container: 2"):
        commands.run("start", 2)
    with pytest.raises(InputError, match="cannot be run: the program was not found"):
        commands.run("unpause", 2)


def test_a_command_runs_in_the_shell_even_without_operators(tmp_path: Path) -> None:
    (tmp_path / "notes").touch()
    Commands({"start": f"rm -f {tmp_path}/{{node}}.pid # {tmp_path}/notes"}).run("start", 1)
    assert (tmp_path / "notes").exists()


def test_what_a_command_puts_in_the_background_is_not_waited_for(tmp_path: Path) -> None:
    Commands({"start": f"sleep 600 & echo $! > {tmp_path}/{{node}}"}).run("start", 1)
    os.kill(int((tmp_path / "1").read_text()), signal.SIGKILL)


def test_a_command_that_does_not_end_is_killed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.harness.tools.real_time.kafka.existing.commands.LIMIT_S", 0.05)
    with pytest.raises(InputError, match="did not end within"):
        Commands({"start": "sleep 60{node}"}).run("start", 0)
