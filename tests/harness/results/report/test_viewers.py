"""A run for other viewers: Perfetto's trace and ShiViz' vector clocks."""

import json
import re
from pathlib import Path

import pytest
from suite.command_line import Command, in_process
from suite.locations import FORMAT_1


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("name", ["kraft-1", "zk-1"])
def test_a_trace_has_one_thread_per_node_without_overlapping_spans(command: Command, name: str) -> None:
    code, out, _ = command("convert", FORMAT_1 / name, "--to", "perfetto")
    trace = json.loads(out)["traceEvents"]
    threads = {event["tid"]: event["args"]["name"] for event in trace if event["name"] == "thread_name"}
    assert (code, {"broker 1", "client 0", "faults"} <= set(threads.values())) == (0, True)
    # Perfetto looks for a thread by its number alone, whatever its process is.
    assert len(threads) == sum(event["name"] == "thread_name" for event in trace)
    assert {event["tid"] for event in trace if "tid" in event} == set(threads)
    ends: dict[tuple[int, int], int] = {}
    for event in sorted((event for event in trace if event["ph"] == "X"), key=lambda event: event["ts"]):
        thread = event["pid"], event["tid"]
        assert event["ts"] >= ends.get(thread, 0)
        ends[thread] = event["ts"] + event["dur"]
    assert len(ends) > 3
    begun, ended = ([event["id"] for event in trace if event["ph"] == phase] for phase in "be")
    assert begun == ended


def test_vector_clocks_tick_on_their_host_and_take_over_what_was_sent(command: Command) -> None:
    code, out, _ = command("convert", FORMAT_1 / "kraft-1", "--to", "shiviz")
    expression, empty, *lines = out.splitlines()
    assert (code, expression, empty) == (0, r"(?<host>\S*) (?<clock>{.*})\n(?<event>.*)", "")
    ticks: dict[str, int] = {}
    met = set()
    assert any(re.fullmatch(r"0\.\d+ s broker 1 started \(node-started, #\d+\)", line) for line in lines[1::2])
    for line in lines[::2]:
        found = re.fullmatch(r"(\S+) ({.*})", line)
        assert found is not None
        host, clock = found[1], json.loads(found[2])
        ticks[host] = ticks.get(host, 0) + 1
        assert clock[host] == ticks[host]
        assert all(clock[other] <= ticks[other] for other in clock), "no clock is ahead of its host"
        met.update(other for other in clock if other != host)
    assert met


def test_only_runs_can_be_exported(command: Command, tmp_path: Path) -> None:
    (tmp_path / "history.edn").write_text("{:type :invoke, :f :read, :value nil, :process 0}\n")
    code, _, err = command("convert", tmp_path / "history.edn", "--to", "perfetto")
    assert (code, "is not a Fencepost run" in err) == (254, True)
