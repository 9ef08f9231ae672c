"""The schedule of each catalogued flaw on a release that has it, in virtual time.

The flaws of the newest release either show, or are listed here with what keeps them from showing. Each reason is
read from one run's history and logs, and is model-labelled.
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from io import StringIO
from pathlib import Path
from typing import Any

import pytest
from oracles.explanations import assert_explained, assert_fits_screen
from suite.command_line import Command, in_process
from suite.prerequisites import providing

from fencepost.harness.engines.kafka import jvms
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.judging import explanation
from fencepost.harness.results.report.writing import stored_run
from fencepost.harness.results.runs.on_real_brokers import release_for
from fencepost.harness.results.runs.server_logs import stored_lines
from fencepost.harness.results.terminal.output import add_commands, add_header, add_verdict
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.spec.obstacles.virtual_obstacles import virtual_obstacles
from fencepost.harness.spec.schedules.bug_reproductions import FOLDER, bug_reproduction
from fencepost.harness.spec.schedules.flaw_steps import FLAW_STEPS, flaw_schedule
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.history import read_history
from fencepost.histories.modes import Mode
from fencepost.model.bugs.affected import Evidence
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
    "ERASED-CHECKPOINTS": "DeletedRecordsStayDeleted",
    "FETCH-BEFORE-REGISTRATION": "NoAckedRecordLost",
    "GROUP-ELECTED-TWICE": "CommittedOffsetReadable",
    "INHERITED-LOG-START": "NoAckedRecordLost",
    "KAFKA-17754": "TxnAtomicity",
    "KAFKA-20734": "TxnAtomicity",
    "KAFKA-9199": "duplicate",
    "LATE-FORWARDED-REQUEST": "TopicLastsUntilDeleted",
    "LATE-HEARTBEAT": "NoFencedBrokerInIsr",
    "LATE-REGISTRATION": "EventuallyUnfenced",
    "MISSED-VOTERS": "DecidedBeforeUsed",
    "RAFT-UNSYNCED-START": "DurableBeforePromised",
    "REASSIGNMENT-STUCK": "ReassignmentEnds",
    "REMOVED-CANDIDATE": "NoUnexplainedExit",
    "REMOVED-LEADER-NEEDED": "EventuallyLeaderElected",
    "REMOVED-VOTER-ANSWERS": "NoUnexplainedExit",
    "REVIVED-SETTING": "NoAckedRecordLost",
    "UPGRADE-BEFORE-PROTOCOL": "NoServerFault",
}
#: A flaw -> a pattern, and the replacement that makes its schedule a control run.
CONTROLS = {
    "FETCH-BEFORE-REGISTRATION": (r".*sent:FollowerFetchRequest.*", ""),
    "KAFKA-9199": (r'.*"shutdown".*"node 2".*', ""),
    "RAFT-UNSYNCED-START": ("syncing:log", "synced:log"),
}
#: The same as `SHOWN` for older releases.
SHOWN_EARLIER = {
    "KAFKA-20839": "NoUnexplainedExit",  # each controller finds no metadata.version
    "ZK-LOST-SETTING": "AcknowledgedMetadataWrite",
    "ZK-SKIPPED-MARKER": "NoHangingTransaction",
}
#: The same for the schedule's own seed alone. The first is the harm of REMOVED-LEADER-STAYS, which follows its own.
BROKEN_BY_OWN_SEED = {
    "ONLY-VOTER-AWAY": "EventuallyUnfenced",
    "DOWNGRADE-FORGETS-OWNERS": "NoDoubleClientAssignment",
    "DOWNGRADE-FORGETS-REBALANCE": "GroupEventuallyConverges",
    "FAILED-DIRECTORY-ELECTED": "LeaderBoundedTime",
    "KAFKA-18137": "TxnAtomicity",
    "KAFKA-19163": "CommittedOffsetReadable",
    "KAFKA-19522": "NoFencedBrokerInIsr",
    "KAFKA-20785": "NoSpuriousFatalError",
    "LOAD-CHANGES-SESSION": "NoEarlyTimeout",
    "REASSIGNMENT-AFTER-ELECTION": "ReassignmentEnds",
    "REASSIGNMENT-CHANGED": "ReassignmentTakesEffect",
    "REGEX-MATCHES-NOTHING": "GroupEventuallyConverges",
    "STATIC-KEEPS-REGEX": "GroupEventuallyConverges",
    "STATIC-LEAVE-REVOKING": "NoEarlyTimeout",
    "UPGRADE-KEEPS-ASSIGNMENT": "GroupEventuallyConverges",
    "VOTER-CHANGE-MISDIRECTED": "NoFalseRefusal",
    "ZK-REASSIGNMENT-CHANGED": "IsrEventuallyConverges",
}
#: Kafka's steps take other times than the model's, or another node wins an election.
OTHER_TIMING = {
    "COMBINED-LOCKOUT": "the nodes exit in turn for 16 s after the faults, until a controller outlasts a session",
    "GONE-BEFORE-JOINING": "the follower is back in the ISR 22 ms before its link is cut",
    "ISR-EQUAL-EPOCH": "the leader proposes the larger ISR only 185 ms after the smaller one is committed",
    "LATE-ALTER-PARTITION": "Kafka repeats the proposal only after the follower is unfenced, so the retry succeeds",
    "MOVED-IN-SNAPSHOT": "the broker needs no snapshot, because Kafka cleans the metadata log only once a minute",
    "ONLY-VOTER-UNSYNCED": "the power fails before the creation is acknowledged, and the client's retry succeeds",
    "REMOVED-LEADER-STAYS": "another controller than the added one wins the last election",
    "SLEPT-THROUGH-CREATION": "the proposals that wait at the paused controller are for the older topic",
    "STALE-LEADER-ADDRESS": "the restarted broker reaches the moved leader, and is unfenced 0.1 s after its start",
    "TXN-SECOND-LOAD": "the second load begins before the other broker is elected",
}
#: Java's clients act in another way than the model's.
OTHER_CLIENTS = {
    "DOWNGRADE-KEEPS-TIMER": "the member rejoins before the downgrade; that its empty poll still waits is inferred",
    "JOIN-WITHOUT-SESSION": "the consumer joins again with the same member id",
    "LATE-GROUP-HEARTBEAT": "the consumer does not repeat its join before the held one is released",
    "TXN-DEPOSED-COORDINATOR": "the producer commits after the cuts; that it never asks the old broker is inferred",
    "TXN-STALE-VERIFICATION": "the producer notices the timeout only after twice that time, as the batch is released",
}
#: What the runtime lacks.
OTHER_RUNTIME = {
    "LATE-GROUP-COMMIT": "a poll that does not repeat `auto_commit` gets a new consumer, which commits nothing",
    "STORED-LEADER-UNKNOWN": "all files are written back once the cluster has started, so the voter set survives",
    "TIERED-OVERLAP-SIZE": "the evidence counts overlapping segments twice, as Kafka's retention does",
    "TXN-DEPOSED-OFFSET-FETCH": "after an abort, our Java worker seeks back, and does not fetch its offsets",
    "TXN-UNREPLICATED-DECISION": "the markers are sent early, but that rule needs a coordinator's state",
}


Report = dict[str, Any]


def _events(report: Report) -> Sequence[Event]:
    return read_history(Path(report["run_directory"], "history.jsonl")).events


def _assert_explained(data: Report) -> None:
    if data["violations"]:
        run = stored_run(Path(data["run_directory"]))
        assert_explained(run.report, run.events, stored_lines(run.directory, run.header, run.report.digest))
        screen = Screen(Printer(text := StringIO(), 100))
        add_verdict(screen, run.report)
        add_header(screen, run.report.run and run.report.run.cluster)
        add_commands(screen, data["replay"], run.directory, has_failed=True)
        screen.show()
        assert_fits_screen(run.report, text.getvalue())


def _has_busy_observer(report: Report) -> bool:
    return any("kafka-1-raft-io-thread of node 1 has not blocked" in gap["message"] for gap in report["gaps"])


def _has_no_controller_for_long(report: Report) -> bool:
    claims = (one for one in _events(report) if isinstance(one, ev.ControllerClaimed))
    return next(one.time_us for one in claims if one.time_us > 5_000_000) > 35_000_000


#: A flaw with shipped steps -> the rule that they break. If no rule sees the harm, a function finds it in the run.
HARMS: dict[str, str | Callable[[Report], bool]] = {
    "ZK-REASSIGNMENT-END": "NoAckedRecordLost",
    "ZK-UNSEEN-RESTART": "NoEpochResumedWithLoss",
    "GROUP-PENDING-DELETION": "StableOffsetFetch",
    "LATE-SYNC-GROUP": "NoSpuriousFatalError",
    "ZOOKEEPER-2332": "NoUnexplainedExit",
    "COMPACTED-TAIL": "OnlyInSyncReplicasJoin",
    "DELETION-BLOCKS-METADATA": "NoLastingFailure",
    "REOPENED-TRANSACTION": "NoHangingTransaction",
    "KAFKA-15591": "BatchCanBeRetried",
    "KAFKA-18905": "BatchCanBeRetried",
    "KAFKA-21102": "NoServerFault",
    "KAFKA-17249": "OnlyExpiredPrefixDeleted",
    "KAFKA-20609": "TieringCatchesUp",
    "KAFKA-20910": "ShareRecordDelivered",
    "KAFKA-21252": "AddedPartitionsFollowFirst",
    "KAFKA-21344": "ShareMemberIsServed",
    "KAFKA-21558": "ShareMemberIsServed",
    "KAFKA-21583": "FailureNamesItsCause",
    "KAFKA-21807": "FailureNamesItsCause",
    "SHARE-INIT-AFTER-DELETION": "NoServerFault",
    "SHARE-LATE-INIT": "ShareAcknowledgementKept",
    "KAFKA-21468": "NoSpuriousFatalError",
    "KAFKA-21649": "NoServerFault",
    "JOIN-WITHOUT-TOPICS": "GroupEventuallyConverges",
    "KAFKA-19804": "NoBusyClient",
    "KAFKA-20131": "LagBecomesKnown",
    "KAFKA-21031": "NoBusyClient",
    "KAFKA-21220": "ConsumerClosesAsAsked",
    "KAFKA-21455": "NoCallbackAfterUnsubscribe",
    "KAFKA-21566": "GroupEventuallyConverges",
    "KAFKA-21606": "GroupEventuallyConverges",
    "KAFKA-21648": "GroupResponseIsTrue",
    "KAFKA-21808": "PollingMemberStays",
    "SWALLOWED-DENIAL": "GroupEventuallyConverges",
    "KAFKA-21410": "LastValueOfKeyRead",
    "PATTERN-KEEPS-TOPICS": "NoRecordAfterRevocation",
    "KAFKA-21684": "NoDoubleClientAssignment",
    "ERASED-CHECKPOINTS": "DeletedRecordsStayDeleted",
    "MOVED-IN-SNAPSHOT": "NoSupersededRole",
    "REFUSED-JOIN-HIDES-OFFSETS": "CommittedOffsetReadable",
    "JOIN-WITHOUT-SESSION": "SilentMemberRemoved",
    "STALE-LEADER-ADDRESS": "NoUnexplainedExit",
    "MOVED-LEADER-UNREACHED": _has_no_controller_for_long,
    "UPGRADE-BEFORE-PROTOCOL": "NoServerFault",
    "OBSERVER-BUSY-LOOP": _has_busy_observer,
    "SHARE-STATE-RETENTION": "ShareRecordDelivered",
}
#: `bugs replay` runs the shipped steps of these flaws.
REPLAYED = "KAFKA-21629", "REPLICA-CREATED-TWICE", "SYNC-AFTER-DOWNGRADE", "UNREPORTED-ASSIGNMENT"


def places() -> dict[str, tuple[str, Mode]]:
    """Return the newest release that has each flaw in the mode of its schedule, and that mode."""
    clusters: list[tuple[str, Mode]] = [(release, "kraft") for release in (*WITHOUT_ZOOKEEPER, *WITH_ZOOKEEPER)]
    clusters += [(release, "zk") for release in WITH_ZOOKEEPER]
    found: dict[str, tuple[str, Mode]] = {}
    for release, mode in clusters:
        for name in (flaw.bug.bug_id for flaw in flaws_of(release, mode)):
            if (FOLDER / f"{name}.json").exists() and bug_reproduction(name).run.mode == mode:
                found.setdefault(name, (release, mode))
    return found


def can_run(name: str) -> bool:
    on_kafka = WholeKafka(PLACES[name][0])
    return not virtual_obstacles(replace(bug_reproduction(name).run_without_bug, whole_kafka=on_kafka))


PLACES = places()
OF_NEWEST = [name for name, (release, _) in PLACES.items() if release == NEWEST]


@pytest.fixture(scope="module", autouse=True)
def _shared_jvm() -> Iterator[None]:
    yield
    jvms.close_kept_jvm()


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(explanation, "MAX_FAULTS_OF_WHOLE_KAFKA", 0)  # each experiment would be a further run
    return in_process(monkeypatch, capsys)


def test_each_flaw_of_the_newest_release_shows_or_has_a_reason() -> None:
    running = list(filter(can_run, OF_NEWEST))
    explained = [*BROKEN_BY_OWN_SEED.keys() & set(running), *OTHER_TIMING, *OTHER_CLIENTS, *OTHER_RUNTIME]
    assert sorted([*SHOWN, *explained]) == sorted(running)
    assert len(running) >= 45


def test_each_flaw_that_shows_has_a_trigger_and_says_that_real_servers_show_it() -> None:
    shown = [all_bugs()[name] for name in SHOWN | SHOWN_EARLIER | BROKEN_BY_OWN_SEED]
    assert [bug.bug_id for bug in shown if not bug.trigger or bug.releases.evidence is not Evidence.REAL] == []
    assert [bug.bug_id for bug in shown if "no command" in bug.releases.caveat] == []


@pytest.mark.conformance
@pytest.mark.needs("java")
@pytest.mark.parametrize("name", list(filter(can_run, PLACES)))
def test_whole_kafka_follows_the_schedule_of_a_flaw(fencepost: Command, name: str) -> None:
    spec, (release, mode) = bug_reproduction(name).run, PLACES[name]
    with providing("kafka"):
        kafka_artifacts(release)
    one_seed = () if name in SHOWN | SHOWN_EARLIER else ("--seed", str(spec.seed))
    cluster = () if (release, mode) == (release_for(spec), spec.mode) else ("--kafka-version", release, "--mode", mode)
    _, out, err = fencepost("real", "kafka", "--virtual-time", "--json", "--schedule", name, *cluster, *one_seed)
    assert out, err
    report = json.loads(out)
    assert not [gap for gap in report["gaps"] if gap["kind"] == "crash"]
    _assert_explained(report)
    if rule := (SHOWN | SHOWN_EARLIER | BROKEN_BY_OWN_SEED).get(name):
        assert report["verdict"] == "invalid", report["figures"]
        assert not [gap for gap in report["gaps"] if gap["kind"] == "environment"]
        assert rule in {violation["rule"] for violation in report["violations"]}
        if name == "ELR-STALE-INDEX":  # the broker also exits when its registration times out
            assert all(violation["flaws"] for violation in report["violations"])
        own = [violation for violation in report["violations"] if violation["rule"] == rule]
        named = {flaw["id"] for violation in own for flaw in violation["flaws"]}
        if name == "GROUP-ELECTED-TWICE":  # Kafka's messages do not show its loads, so this flaw is only suspected
            named = {flaw for violation in own for flaw in violation["may_be"]}
        assert ("REMOVED-LEADER-STAYS" if name == "ONLY-VOTER-AWAY" else name) in named
    else:
        assert {"invalid": "harm", "unknown": "agreed"}[report["verdict"]] in report["figures"]


@pytest.mark.parametrize(
    "engine",
    [
        pytest.param(("run", "--as-released"), id="model"),
        pytest.param(
            ("real", "kafka", "--virtual-time"), id="whole", marks=[pytest.mark.conformance, pytest.mark.needs("java")]
        ),
    ],
)
@pytest.mark.parametrize("name", CONTROLS)
def test_the_control_run_of_a_flaw_is_valid(fencepost: Command, name: str, engine: tuple[str, ...]) -> None:
    if "real" in engine:
        with providing("kafka"):
            kafka_artifacts(NEWEST)
    Path("control.json").write_text(re.sub(*CONTROLS[name], (FOLDER / f"{name}.json").read_text()))
    _, out, err = fencepost(*engine, "--json", "--schedule", "control.json", "--kafka-version", NEWEST, "--seed", "1")
    assert out, err
    assert json.loads(out)["verdict"] == "valid"


@pytest.mark.conformance
@pytest.mark.needs("java")
@pytest.mark.parametrize("is_control", [False, True], ids=["steps", "control"])
@pytest.mark.parametrize("name", HARMS)
def test_whole_kafka_shows_a_flaw_only_with_all_its_steps(fencepost: Command, name: str, is_control: bool) -> None:
    harm, steps = HARMS[name], FLAW_STEPS[name]
    control_verdict = "invalid" if name == "COMPACTED-TAIL" else "valid"  # it loses records that only the leader had
    with providing("kafka"):
        kafka_artifacts(steps.release)
    Path("steps.json").write_text(flaw_schedule(name, is_control))
    _, out, err = fencepost("run", "--json", *steps.arguments, "--schedule", "steps.json")
    assert out, err
    report = json.loads(out)
    _assert_explained(report)
    if is_control:
        assert report["verdict"] == control_verdict, (report["violations"], report["gaps"])
    if callable(harm):
        assert harm(report) != is_control
    elif is_control:
        assert harm not in {one["rule"] for one in report["violations"]}
    else:
        assert report["verdict"] == "invalid"
        assert name in {flaw["id"] for one in report["violations"] if one["rule"] == harm for flaw in one["flaws"]}


@pytest.mark.conformance
@pytest.mark.needs("java")
@pytest.mark.parametrize("name", REPLAYED)
def test_bugs_replay_shows_a_flaw_on_whole_kafka(fencepost: Command, name: str) -> None:
    with providing("kafka"):
        kafka_artifacts(NEWEST)
    code, out, _ = fencepost("bugs", "replay", name)
    assert (code, "no known flaw" in " ".join(out.split())) == (1, False)
    if FLAW_STEPS[name].control:
        assert fencepost("bugs", "replay", name, "--without")[0] == 0
