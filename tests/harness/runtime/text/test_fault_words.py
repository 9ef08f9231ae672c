"""Faults, replicas and releases in the output of `run`, `shrink`, `replay` and explanations."""

from types import SimpleNamespace
from typing import Any

import pytest

from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.terminal.replay_output import print_moment
from fencepost.harness.runtime.text.fault_words import scheduled_fault_words
from fencepost.harness.spec.generated_cluster import release_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS

CUT = {
    "kind": "cut-roles",
    "name": "first leader 9631694",
    "at_us": 2_000_000,
    "duration_us": 5_301_261,
    "target": {"role": "leader", "partition": "payments-0"},
    "others": "brokers",
    "draws": 3,
}


@pytest.mark.parametrize(
    ("fault", "words"),
    [
        (CUT, "network cut of the leader of payments-0 for 5.301 s (others: brokers)"),
        (
            {"kind": "kill", "remains": True, "target": {"role": "broker", "but": CUT["name"]}},
            "kill of a broker other than the node of network cut at 2 s until the end",
        ),
        (
            {
                "kind": "slow-fsync",
                "duration_us": 40,
                "delay_us": 20_000,
                "target": {"role": "struck", "name": CUT["name"]},
            },
            "slow-fsync of the node of network cut at 2 s for 0.00004 s (delay: 0.02 s)",
        ),
        ({"kind": "delete-topic", "duration_us": 0, "topic": "orders"}, "delete-topic (topic: orders)"),
    ],
)
def test_a_scheduled_fault(fault: dict[str, Any], words: str) -> None:
    assert scheduled_fault_words(Fault(**fault), [Fault(**CUT)]) == words


def test_a_fault_of_less_than_a_millisecond() -> None:
    recorder = Recorder()
    recorder.fault(21_000_000, "isolate", 1, {"fault": 0, "nodes": [1], "duration_us": 200})
    recorder.fault(30_000_000, "heal", None, {})
    words = HistoryIndex(Header.of({"brokers": [1]}), recorder.events).fault_words(recorder.events[0])
    assert words == "broker 1 was cut off from everyone at 21.000 s, for less than 1 ms"


def test_a_fault_of_several_nodes_has_a_plural_verb() -> None:
    recorder = Recorder()
    recorder.fault(1_000_000, "isolate", None, {"fault": 0, "nodes": [1, 2]})
    words = HistoryIndex(Header.of({"brokers": [1, 2]}), recorder.events).fault_words(recorder.events[0])
    assert words.startswith("broker 1 and broker 2 were cut off")


def test_a_wrong_placeholder_is_named_with_its_kind(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(type(KINDS["pause"]), "description", "{node} was paused")
    recorder = Recorder()
    recorder.fault(1_000, "pause", 1, {"fault": 0, "nodes": [1], "duration_us": 200})
    with pytest.raises(KeyError, match=r"kind pause has the placeholder \{node\}, but .* nodes"):
        HistoryIndex(Header.of({"brokers": [1]}), recorder.events).fault_words(recorder.events[0])


def test_replay_shows_no_isr_for_a_follower(capsys: pytest.CaptureFixture[str]) -> None:
    nodes = {
        node: {"running": True, "broker": {"partitions": {"orders-0": {"role": role, "isr": isr}}}}
        for node, role, isr in (("1", "leader", [1, 2]), ("2", "follower", []))
    }
    print_moment(
        SimpleNamespace(
            header=Header(brokers=[1, 2]), time_us=0, why="", is_replayed=True, state={"nodes": nodes}, last_events=[]
        )
    )
    output = capsys.readouterr().out
    assert ("[1, 2]" in output, "[]" in output) == (True, False)


def test_a_bug_of_eligible_leader_replicas_is_headed_by_their_release() -> None:
    assert [release_of(RunSpec(0, bugs=bugs)) for bugs in ((), ("ELR-CLEARED",))] == ["4.0", "4.1"]
