"""The schedule of each catalogued flaw on a release that has it, in virtual time.

The flaws of the newest release either show, or are listed here with what keeps them from showing.
"""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from command_line import Command, in_process
from prerequisites import providing

from fencepost.checkers.suite.registry import WHOLE_KAFKA_RULES
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.real.kafka.virtual import jvms
from fencepost.harness.real.run import lifecycle
from fencepost.harness.results.runs.on_real_brokers import release_for
from fencepost.harness.simulation.schedules.bug_reproductions import FOLDER, bug_reproduction
from fencepost.harness.simulation.schedules.virtual_obstacles import virtual_obstacles
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.released import flaws_of

NEWEST = "4.4.0"
#: A flaw -> a rule that Kafka breaks.
SHOWN = {
    "COMPACTED-EPOCH-START": "StrongIsr",
    "DELETED-TOPIC-SETTINGS": "NoAckedRecordLost",
    "DROPPED-DIRECTORY": "LeaderCompleteness",
    "ELR-CLEARED": "IsrEventuallyConverges",
    "ELR-PARTITION-ZERO": "NoAckedRecordLost",
    "ELR-RAISED-MINIMUM": "LeaderCompleteness",
    "ELR-REMOVED-REPLICA": "EventuallyReadable",
    "ELR-STALE-INDEX": "ServerEventuallyReturns",
    "GROUP-ELECTED-TWICE": "CommittedOffsetReadable",
    "INHERITED-LOG-START": "NoAckedRecordLost",
    "KAFKA-17754": "TxnAtomicity",
    "KAFKA-20734": "TxnAtomicity",
    "LATE-FORWARDED-REQUEST": "TopicLastsUntilDeleted",
    "LATE-HEARTBEAT": "NoFencedBrokerInIsr",
    "LATE-REGISTRATION": "EventuallyUnfenced",
    "MISSED-VOTERS": "DecidedBeforeUsed",
    "RAFT-UNSYNCED-START": "DurableBeforePromised",
    "REMOVED-VOTER-ANSWERS": "NoUnexplainedExit",
    "REVIVED-SETTING": "NoAckedRecordLost",
}
#: These run, and whole Kafka has one of their rules. All others have an obstacle, or break only rules that it lacks.
NOT_SHOWN = {
    "COMBINED-LOCKOUT": "the nodes exit in turn for 16 s after the faults, but then they all register",
    "ISR-EQUAL-EPOCH": "the leader proposes the larger ISR only 185 ms after the smaller one is committed",
    "LATE-ALTER-PARTITION": "Kafka repeats the proposal only after the follower is unfenced, so the retry succeeds",
    "LATE-GROUP-HEARTBEAT": "Java's consumer does not repeat its join before the held one is released",
    "ONLY-VOTER-UNSYNCED": "the power fails before the creation is acknowledged, and the client's retry succeeds",
    "SLEPT-THROUGH-CREATION": "the proposals that wait at the paused controller are for the older topic",
    "TXN-DEPOSED-OFFSET-FETCH": "after an abort, our Java worker seeks back, and does not fetch its offsets",
    "TXN-UNREPLICATED-DECISION": "the markers are sent early, but that rule needs a coordinator's state",
}


def flaws_in(*releases: str) -> list[str]:
    modes = [(release, mode) for release in releases for mode in ("kraft", "zk") if mode == "kraft" or release < "4"]
    found = (flaw.bug.bug_id for release, mode in modes for flaw in flaws_of(release, mode))
    return [name for name in dict.fromkeys(found) if (FOLDER / f"{name}.json").exists()]


def can_run(name: str) -> bool:
    return not virtual_obstacles(bug_reproduction(name).run_without_bug)


OF_NEWEST = [name for name in flaws_in(NEWEST) if bug_reproduction(name).run.mode == "kraft"]
OF_EARLIER = [name for name in flaws_in("4.3.0", "4.2.0", "4.1.0", "4.0.0", "3.9.1") if name not in OF_NEWEST]


@pytest.fixture(scope="module", autouse=True)
def _shared_jvm() -> Iterator[None]:
    yield
    jvms.close_kept_jvm()


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    # A fresh JVM for each failure would take most of the time, and `test_runs.py` tests that repetition.
    monkeypatch.setattr(lifecycle, "_confirmed", lambda _, result: result)
    return in_process(monkeypatch, capsys)


def test_each_flaw_of_the_newest_release_shows_or_has_a_reason() -> None:
    running = list(filter(can_run, OF_NEWEST))
    checked = {name for name in running if WHOLE_KAFKA_RULES & set(all_bugs()[name].rules)}
    assert checked - SHOWN.keys() == NOT_SHOWN.keys()
    assert SHOWN.keys() <= set(running)
    assert len(running) >= 45


@pytest.mark.conformance
@pytest.mark.needs("jdk25")
@pytest.mark.parametrize("name", list(filter(can_run, (*OF_NEWEST, *OF_EARLIER))))
def test_whole_kafka_follows_the_schedule_of_a_flaw(fencepost: Command, name: str) -> None:
    spec = bug_reproduction(name).run
    with providing("kafka"):
        kafka_artifacts(release_for(spec))
    one_seed = () if name in SHOWN else ("--seed", str(spec.seed))
    _, out, err = fencepost("real", "kafka", "--virtual-time", "--json", "--schedule", name, *one_seed)
    assert out, err
    report = json.loads(out)
    assert not [gap for gap in report["gaps"] if gap["kind"] == "crash"]
    if name in SHOWN:
        assert report["verdict"] == "invalid", report["figures"]
        assert not [gap for gap in report["gaps"] if gap["kind"] == "environment"]
        assert SHOWN[name] in {violation["rule"] for violation in report["violations"]}
    else:
        assert {"invalid": "harm", "unknown": "agreed"}[report["verdict"]] in report["figures"]
