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
from fencepost.histories.modes import Mode
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.released import flaws_of

NEWEST = "4.4.0"
WITHOUT_ZOOKEEPER, WITH_ZOOKEEPER = (NEWEST, "4.3.0", "4.2.0", "4.1.0", "4.0.0"), ("3.9.1", "3.9.0")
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


def places() -> dict[str, tuple[str, Mode]]:
    """Return the newest release that has each flaw, and its schedule's mode, unless only the other has the flaw."""
    clusters: list[tuple[str, Mode]] = [(release, "kraft") for release in (*WITHOUT_ZOOKEEPER, *WITH_ZOOKEEPER)]
    clusters += [(release, "zk") for release in WITH_ZOOKEEPER]
    found: dict[str, tuple[str, Mode]] = {}
    for release, mode in clusters:
        for name in (flaw.bug.bug_id for flaw in flaws_of(release, mode)):
            if (FOLDER / f"{name}.json").exists() and bug_reproduction(name).run.mode in (mode, "kraft"):
                found.setdefault(name, (release, mode))
    return found


def can_run(name: str) -> bool:
    return not virtual_obstacles(bug_reproduction(name).run_without_bug)


PLACES = places()
OF_NEWEST = [name for name, (release, _) in PLACES.items() if release == NEWEST]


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
@pytest.mark.parametrize("name", list(filter(can_run, PLACES)))
def test_whole_kafka_follows_the_schedule_of_a_flaw(fencepost: Command, name: str) -> None:
    spec, (release, mode) = bug_reproduction(name).run, PLACES[name]
    with providing("kafka"):
        kafka_artifacts(release)
    one_seed = () if name in SHOWN else ("--seed", str(spec.seed))
    cluster = () if (release, mode) == (release_for(spec), spec.mode) else ("--kafka-version", release, "--mode", mode)
    _, out, err = fencepost("real", "kafka", "--virtual-time", "--json", "--schedule", name, *cluster, *one_seed)
    assert out, err
    report = json.loads(out)
    assert not [gap for gap in report["gaps"] if gap["kind"] == "crash"]
    if name in SHOWN:
        assert report["verdict"] == "invalid", report["figures"]
        assert not [gap for gap in report["gaps"] if gap["kind"] == "environment"]
        assert SHOWN[name] in {violation["rule"] for violation in report["violations"]}
    else:
        assert {"invalid": "harm", "unknown": "agreed"}[report["verdict"]] in report["figures"]
