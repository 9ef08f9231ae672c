"""Through `host`, a change observes and sends messages, shares state on its node, and uses the disk."""

from pathlib import Path

import pytest
from small_runs.plugin_runs import ELECTS, KILL, MINE, ONE_RUN, in_directory, run_with, write
from suite.command_line import Command

from fencepost import RunSpec, Shape
from fencepost.harness.simulation.execution import Execution


@pytest.fixture(autouse=True)
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_directory(tmp_path, monkeypatch, capsys)


STARTS = """from typing import NamedTuple
class Ping(NamedTuple): items: list
class Mine(ReplicaManager):
 def __init__(self, *arguments):
  super().__init__(*arguments)
"""


def printed_by(source: str, faults: list[object], capsys: pytest.CaptureFixture[str], mode: str = "kraft") -> list[str]:
    write(source)
    shape = Shape(1, 3, 1, zookeepers=1)
    spec = RunSpec(
        1, mode, shape=shape, duration_us=4_000_000, faults=faults, workload_kind="writes.json", plugins=["mine.py"]
    )
    Execution(spec).run_until(4_000_000)
    return capsys.readouterr().err.splitlines()


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_message_is_copied_answered_and_dropped_by_a_fault(mode: str, capsys: pytest.CaptureFixture[str]) -> None:
    source = (
        STARTS
        + """  self.host.answer(Ping, self._answer)
  if self.host.node_id == 1: self.host.set_timer("1500ms", self._ask)
 def _answer(self, ping, sender): ping.items.append(sender); return ping.items
 def _ask(self):
  for node in (2, 3): self.host.send(node, ping := Ping([]), print, node, ping.items, timeout="200ms")"""
    )
    isolate = {"kind": "isolate", "at": "1s", "duration": "2s", "target": "broker 3"}
    assert printed_by(source, [isolate], capsys, mode) == ["[1] 2 []", "None 3 []"]


@pytest.mark.parametrize("call", ["send(self.host.node_id % 3 + 1, Ping([]), lambda _: None)", "write_file('mine', 1)"])
def test_messages_and_files_without_an_effect_make_no_difference(call: str) -> None:
    source = f"""{STARTS}  self.host.answer(Ping, lambda *_: 1)
  self.host.set_timer("50ms", self._repeat)
 def _repeat(self): self.host.{call}; self.host.set_timer("50ms", self._repeat)"""
    pause = {"kind": "pause", "at": "500ms", "duration": "300ms", "target": "leader orders-0"}
    loss = {
        "kind": "loss",
        "at": "1500ms",
        "duration": "1s",
        "target": "broker 2",
        "others": "brokers",
        "loss_per_mille": 300,
    }
    result = run_with(source, faults=[pause, *KILL, loss])
    assert result.verdict == "unknown"
    assert "Mine never decided differently from Kafka" in result.gaps[0].message


def test_a_node_observes_only_its_own_messages_and_shares_its_state(capsys: pytest.CaptureFixture[str]) -> None:
    source = (
        STARTS
        + """  self.host.on(FollowerFetchRequest, self._note)
 def _note(self, fetch, sender): self.host.state.setdefault("from", set()).add(sender)
class Reads(Partition):
 def is_lagging(self, follower):
  if self.host.now_us > 3_000_000: print(sorted({1, 2, 3} - self.host.state["from"]) == [self.host.node_id])
  return False"""
    )
    assert set(printed_by(source, [], capsys)) == {"True"}


@pytest.mark.parametrize(("kind", "kept"), [("power-loss", "synced"), ("wiped-disk", None)])
def test_a_restart_keeps_only_what_was_synced(kind: str, kept: str | None, capsys: pytest.CaptureFixture[str]) -> None:
    source = (
        STARTS
        + """  if self.host.node_id == 1:
   print(self.host.read_file("mine"), self.host.state)
   self.host.state["a"] = 1
   self.host.write_file("mine", "synced")
   self.host.set_timer(max(1, 1_999_900 - self.host.now_us), self.host.write_file, "mine", "unsynced")"""
    )
    fault = {"kind": kind, "at": "2s", "duration": "500ms", "target": "broker 1"}
    assert printed_by(source, [fault], capsys) == ["None {}", f"{kept} {{}}"]


@pytest.mark.parametrize(
    ("call", "message"),
    [
        ("send(99, Ping([]))", "there is no node 99"),
        ("send(1, BrokerHeartbeatResponse(None))", "not your own class of messages"),
        ("answer(FetchRequest, print)", "not your own class of messages"),
        ("on('FetchRequest', print)", "no class of messages"),
        ("setting_us('no.such.ms')", "this node has no time 'no.such.ms'"),
    ],
)
def test_a_wrong_use_of_the_host_names_its_line(fencepost: Command, call: str, message: str) -> None:
    write(f"{STARTS}  self.host.{call}")
    code, printed, error = fencepost(*ONE_RUN, *MINE)
    words = " ".join((printed + error).split())
    assert code in (2, 254)
    assert "ValueError at mine.py:7" in words
    assert message in words


def test_the_model_records_a_high_watermark_that_a_change_assigns() -> None:
    result = run_with(
        """class Mine(Partition):
 def maybe_advance_high_watermark(self):
  ends = [one.end_offset for replica, one in self.followers.items() if self.counts_for_high_watermark(replica)]
  if self.role == "leader" and self.has_enough_replicas():
   self.high_watermark = max(self.high_watermark, min([self.log.end_offset, *ends]))"""
    )
    assert [gap.message.partition(",")[0] for gap in result.gaps] == [
        "the change Mine never decided differently from Kafka"
    ]


def test_elect_again_repeats_an_election_in_zookeeper_mode() -> None:
    source = (
        ELECTS
        + """
  if not self.host.state:
   self.host.state["asked"] = self.host.set_timer("300ms", self.elect_again)
   return None
  return super().choose_leader(election)"""
    )
    result = run_with(source, mode="zk", faults=[{**KILL[0], "duration": "3s"}])
    (refused, *_) = (event for event in result.events if event.f == "change-decided")
    elected = next(
        event for event in result.events[refused.index :] if event.f == "leader-start" and event.key == refused.key
    )
    assert 300_000 <= elected.time_us - refused.time_us < 400_000
