"""The steps with which whole Kafka shows a flaw, for `fencepost bugs replay ID --real-kafka`.

A flaw's schedule is `flaws/<id>.json`, in lower case. Without such a file, it is the one of the model in `bugs`.
"""

import json
import re
from dataclasses import dataclass
from itertools import pairwise
from pathlib import Path

from fencepost.harness.spec.schedules.bug_reproductions import FOLDER

_OWN_FOLDER = Path(__file__).with_name("flaws")


@dataclass(frozen=True, slots=True)
class FlawSteps:
    """How to run a flaw's schedule on whole Kafka.

    release: one that has the flaw; empty for the default release of the schedule's mode.
    control: a pattern, and the replacement that takes the triggering step out of the schedule. None if none is known.
    options: further options of `fencepost run`.
    remark: a sentence on what to look for, if the run is not simply INVALID and its control VALID.
    breaks_rule: False if only the remark tells the flaw from a correct run.
    """

    release: str
    control: tuple[str, str] | None
    options: tuple[str, ...] = ()
    seed: int = 1
    remark: str = ""
    breaks_rule: bool = True

    @property
    def arguments(self) -> tuple[str, ...]:
        """The options of `fencepost run`, apart from the schedule."""
        release = ("--kafka-version", self.release) if self.release else ()
        return ("--real-kafka", *release, "--seed", str(self.seed), *self.options)


_KRAFT, _ZOOKEEPER = "4.4.0", "3.9.1"
_WITHOUT_CUT = r'.*"cut-roles".*', ""
_WITHOUT_PAUSE = r'.*"pause".*', ""
_WITHOUT_SLOW_NODE = r'.*"slow".*', ""
_ONE_CONTROLLER = ("--controllers", "1")
_TWO_CLIENTS = (*_ONE_CONTROLLER, "--clients", "2")
_ONE_BROKER = (*_TWO_CLIENTS, "--brokers", "1")
#: Kafka cleans the metadata log once a minute.
_CLEANED = ("--broker-property", "metadata.max.retention.ms=1")
#: The workaround of SHARE-STATE-RETENTION.
_UNLIMITED_STATE = (
    '{"at": "4s", "client": 0, "f": "alter-config", "key": "__share_group_state", "name": "retention.bytes", '
    '"value": "-1"},'
)
#: The consumer then gets its records later, and so must go on for longer.
_WITH_LONG_SESSION = (
    r'(?s)"5s"(.*session.timeout.ms": )"1500"(.*)"times": 11(.*)"times": 11',
    r'"9s"\1"4500"\2"times": 35\3"times": 35',
)
_TWO_DIRECTORIES = (
    *("--broker-property", "fencepost.log.directories=2"),
    *("--broker-property", "fencepost.metadata.log.directory=-1"),
)
_WITHOUT_HOLD = r'.*"hold-message".*', ""
_AS_CLASSIC = '"protocol": "consumer"', '"protocol": "classic"'


def _of_consumers(*settings: str) -> tuple[str, ...]:
    """Return the options of the smallest cluster, whose consumers have these settings."""
    properties = (word for setting in settings for word in ("--consumer-property", setting))
    return (*_ONE_CONTROLLER, "--brokers", "1", "--clients", "3", *properties)


#: A busy loop ends when its request times out.
_PATIENT_CONSUMERS = _of_consumers("request.timeout.ms=60000")
#: A topic's creation explains rebalances for this long.
_FRESH_METADATA = _of_consumers("metadata.max.age.ms=10000")

FLAW_STEPS = {
    # Java's consumer
    "JOIN-WITHOUT-TOPICS": FlawSteps(_KRAFT, ('"3505ms"', '"4500ms"'), _of_consumers()),
    "KAFKA-19804": FlawSteps(_KRAFT, _WITHOUT_HOLD, _PATIENT_CONSUMERS),
    "KAFKA-20131": FlawSteps("3.9.1", (r'.*"reset-at-message".*', ""), _of_consumers()),
    "KAFKA-21031": FlawSteps(_KRAFT, _WITHOUT_HOLD, _PATIENT_CONSUMERS),
    "KAFKA-21220": FlawSteps(
        _KRAFT,
        ('"remain"', '"leave"'),
        _of_consumers("max.poll.interval.ms=20000", "retry.backoff.ms=5000", "retry.backoff.max.ms=5000"),
    ),
    "KAFKA-21455": FlawSteps(_KRAFT, _AS_CLASSIC, _of_consumers()),
    "KAFKA-21566": FlawSteps(_KRAFT, ('"range"', '"uniform"'), _FRESH_METADATA),
    "KAFKA-21606": FlawSteps(_KRAFT, ('"sticky"', '"range"'), _FRESH_METADATA),
    "KAFKA-21648": FlawSteps(_KRAFT, (', "busy": "2s"', ""), _of_consumers()),
    "KAFKA-21808": FlawSteps(_KRAFT, _AS_CLASSIC, _of_consumers("max.poll.interval.ms=20000", "max.poll.records=1")),
    "PATTERN-KEEPS-TOPICS": FlawSteps(_KRAFT, (', "by_pattern": true', ""), _of_consumers("max.poll.records=1")),
    # KRaft
    "DELETION-BLOCKS-METADATA": FlawSteps(
        _KRAFT,
        (r'.*"delete-topic".*', ""),
        ("--controllers", "1", "--brokers", "3", "--clients", "2"),
        remark="The schedule raises offsets.commit.timeout.ms. Its default of 5 s is within the time for a failover.",
    ),
    "ELR-ENABLED-OFFLINE": FlawSteps(_ZOOKEEPER, ("14200ms for 4s", "17500ms for 2400ms"), ("--upgrade-to", _KRAFT)),
    "ERASED-CHECKPOINTS": FlawSteps(_KRAFT, (r', "isolate[^"]*"', "")),
    "GAP-AFTER-ROLL": FlawSteps(_KRAFT, ("syncing:log", "synced:log")),
    "JOIN-WITHOUT-SESSION": FlawSteps(_KRAFT, _WITHOUT_PAUSE),
    "KAFKA-15591": FlawSteps(_KRAFT, ('"batches": 2', '"batches": 1'), _ONE_CONTROLLER),
    "KAFKA-18905": FlawSteps(
        _KRAFT, ('"times": 6', '"times": 4'), (*_ONE_CONTROLLER, "--producer-property", "metadata.max.age.ms=1000")
    ),
    "KAFKA-21102": FlawSteps(
        _KRAFT,
        ('"3400ms"', '"4400ms"'),
        (*_ONE_CONTROLLER, "--brokers", "2", "--broker-property", "log.cleaner.io.buffer.load.factor=0.000015"),
    ),
    "KAFKA-21410": FlawSteps(
        _KRAFT,
        ('"end": "abort"', '"end": "commit"'),
        (*_ONE_CONTROLLER, "--broker-property", "log.cleaner.io.buffer.load.factor=0.0001"),
    ),
    "KAFKA-21468": FlawSteps(_KRAFT, _WITHOUT_HOLD, _ONE_CONTROLLER),
    "KAFKA-17249": FlawSteps(_KRAFT, (r'.*"store-outage.*', ""), _ONE_CONTROLLER),
    "KAFKA-20609": FlawSteps(_KRAFT, ('"600s"', '"0s"'), _ONE_BROKER),
    "KAFKA-20910": FlawSteps(_KRAFT, (r'.*"9000ms".*', ""), _TWO_CLIENTS),
    "KAFKA-21252": FlawSteps(_KRAFT, (r'.*"reassign".*', ""), _TWO_CLIENTS),
    "KAFKA-21344": FlawSteps(_KRAFT, ('"renew"', '"accept"'), _ONE_BROKER),
    "KAFKA-21558": FlawSteps(_KRAFT, (r'.*"link".*', ""), _TWO_CLIENTS),
    "KAFKA-21583": FlawSteps(_KRAFT, ('"200"', '"20000"'), _ONE_BROKER),
    "KAFKA-21629": FlawSteps(
        _KRAFT, None, remark="The disk must fill up within the log recovery, which takes only milliseconds."
    ),
    "KAFKA-21649": FlawSteps(_KRAFT, (r"(, \[1, 2, 3\]){3}", ""), _ONE_CONTROLLER),
    "KAFKA-21684": FlawSteps(_KRAFT, _WITHOUT_HOLD, _ONE_CONTROLLER),
    "KAFKA-21807": FlawSteps(_KRAFT, (r'.*"2500ms".*', ""), _TWO_CLIENTS),
    "MID-BATCH-START": FlawSteps(_KRAFT, ('"offset": 4', '"offset": 1')),
    "MOVED-IN-SNAPSHOT": FlawSteps(_KRAFT, ('"12s"', '"8s"'), _CLEANED),
    "MOVED-LEADER-UNREACHED": FlawSteps(
        _KRAFT,
        ('"move-controller"', '"kill", "duration": "100ms"'),
        ("--controllers", "2", "--brokers", "1", "--clients", "1", "--profile", "kafka-timeouts"),
        remark="The flaw shows in the events controller-claimed: no controller is active for over 30 s.",
        breaks_rule=False,
    ),
    "OBSERVER-BUSY-LOOP": FlawSteps(
        _KRAFT,
        ('"remains": true', '"duration": "100ms"'),
        remark="The flaw shows as a Raft thread that has not blocked.",
        breaks_rule=False,
    ),
    "REFUSED-JOIN-HIDES-OFFSETS": FlawSteps(_KRAFT, ('"2500ms"', '"900ms"')),
    "REFUSED-SNAPSHOT": FlawSteps(_KRAFT, None, _ONE_CONTROLLER),
    "REOPENED-TRANSACTION": FlawSteps(_KRAFT, ('"1000"', '"60000"'), ("--controllers", "1", "--brokers", "3")),
    "REPLICA-CREATED-TWICE": FlawSteps(
        _KRAFT,
        (r"\[3, 1, 2\]", "[1, 2, 3]"),
        ("--controllers", "1", "--brokers", "3", "--clients", "1", *_TWO_DIRECTORIES),
    ),
    "SHARE-INIT-AFTER-DELETION": FlawSteps(_KRAFT, ('"2400ms"', '"4500ms"'), _ONE_BROKER),
    "SHARE-LATE-INIT": FlawSteps(_KRAFT, _WITH_LONG_SESSION, _ONE_BROKER),
    "SHARE-STATE-RETENTION": FlawSteps(_KRAFT, ('(?={"at": "4500ms")', _UNLIMITED_STATE)),
    "STALE-LEADER-ADDRESS": FlawSteps(_KRAFT, (r",\n.*FetchSnapshotRequest.*", ""), _CLEANED),
    "SWALLOWED-DENIAL": FlawSteps(_KRAFT, (r'.*"DENY".*', ""), _of_consumers()),
    "SYNC-AFTER-DOWNGRADE": FlawSteps(
        _KRAFT,
        ('"cooperative-sticky"', '"range,cooperative-sticky"'),
        ("--controllers", "1", "--brokers", "3", "--clients", "3"),
    ),
    "UNREGISTERED-LEADER": FlawSteps(_KRAFT, ('"power-loss ', '"kill ')),
    "UNREPORTED-ASSIGNMENT": FlawSteps(_KRAFT, (r'.*"reset-at-message".*', "")),
    "UNSYNCED-TIME-INDEX": FlawSteps(_KRAFT, (r'"flush\.messages": 1, ', "")),
    "UPGRADE-BEFORE-PROTOCOL": FlawSteps(_KRAFT, ('"2100ms"', '"3000ms"')),
    # ZooKeeper mode
    "COMPACTED-TAIL": FlawSteps(
        _ZOOKEEPER,
        ('"compact"', '"delete"'),
        remark="The flaw breaks OnlyInSyncReplicasJoin. The control too loses records that only the leader had.",
    ),
    "GROUP-PENDING-DELETION": FlawSteps(_ZOOKEEPER, ('"3500ms"', '"5s"')),
    "GROUP-UNREPLICATED-DELETION": FlawSteps(_ZOOKEEPER, ("3100ms", "2500ms")),
    "LATE-SYNC-GROUP": FlawSteps(_ZOOKEEPER, (r'.*"replicas": \[2, 1\].*', "")),
    "ZK-REASSIGNMENT-END": FlawSteps(_ZOOKEEPER, (r'.*"link".*', "")),
    "ZK-UNSEEN-RESTART": FlawSteps(_ZOOKEEPER, (r',\n.*"pause".*', "")),
    "ZOOKEEPER-2332": FlawSteps(_ZOOKEEPER, (r'.*"slow-fsync".*', ""), seed=2),  # that seed has ext4
    # The migration
    "MIG-ABORTED-UNFENCING": FlawSteps("", (r'("kill".*)zk-migration', r"\1dual-write")),
    "MIG-ADDED-PARTITION": FlawSteps("", _WITHOUT_CUT),
    "MIG-EARLY-OBEDIENCE": FlawSteps("", (r',\n.*"kill".*', "")),
    "MIG-EXPIRED-SESSION": FlawSteps("", _WITHOUT_CUT),
    "MIG-KEPT-PARTITION": FlawSteps("", _WITHOUT_CUT),
    "MIG-LATE-SETTING": FlawSteps("", _WITHOUT_PAUSE),
    "MIG-LEADER-GONE": FlawSteps("", _WITHOUT_SLOW_NODE),
    "MIG-LEFTOVER-SETTINGS": FlawSteps("", (r'.*"fault:began".*', "")),
    "MIG-LOST-ANSWER": FlawSteps("", None),
    "MIG-LOST-CLAIM": FlawSteps("", ("claim-committed", "zk-migration")),
    "MIG-RECREATED-TOPIC": FlawSteps("", _WITHOUT_CUT),
    "MIG-SKIPPED-RESYNC": FlawSteps("", (r',\n.*"cut-roles".*', "")),
    "MIG-SNAPSHOT-BEFORE-COPY": FlawSteps("", (r'.*"properties".*', "")),
    "MIG-STATELESS-PARTITION": FlawSteps("", (r',\n.*"others": "brokers".*', "")),
    "MIG-STRAY-TOPIC": FlawSteps(
        "",
        (r',\n.*"shutdown".*', ""),
        remark="No rule sees this flaw. The last write fails, and broker 2 logs that a topic ID does not match.",
        breaks_rule=False,
    ),
    "MIG-UNRECORDED-COPY": FlawSteps("", ('"controller.appended".*?}', '"migration.dual-write"}')),
    "MIG-UNSEEN-RESTART": FlawSteps("", _WITHOUT_SLOW_NODE),
}


def _schedule_text(flaw: str) -> str:
    own = _OWN_FOLDER / f"{flaw.lower()}.json"
    return (own if own.exists() else FOLDER / f"{flaw}.json").read_text(encoding="utf-8")


def schedule_settings(flaw: str) -> list[str]:
    """Return the properties of servers that a flaw's schedule for whole Kafka sets, as `name=value`."""
    properties = json.loads(_schedule_text(flaw)).get("properties", {})
    options = pairwise(FLAW_STEPS[flaw].options if flaw in FLAW_STEPS else ())
    given = [value for option, value in options if option == "--broker-property"]
    return [*(f"{name}={value}" for name, value in properties.items()), *given]


def flaw_schedule(flaw: str, is_control: bool = False) -> str:
    """Return the JSON text of a flaw's schedule for whole Kafka, or of its control.

    Raises KeyError if the flaw has no steps, and ValueError if it has no control.
    """
    control, schedule = FLAW_STEPS[flaw].control, _schedule_text(flaw)
    if not is_control:
        return schedule
    if control is None:
        raise ValueError(f"{flaw} has no control")
    return re.sub(*control, schedule)


def run_arguments(flaw: str, folder: Path, is_control: bool = False) -> list[str]:
    """Return the options of `fencepost run` for a flaw on whole Kafka. Its own schedule is written into the folder.

    Without steps of its own, whole Kafka follows the model's schedule.
    """
    if flaw not in FLAW_STEPS:
        return ["--real-kafka", "--schedule", flaw]
    # A file that is named exactly like a bug would switch that bug on in the model.
    schedule = folder / f"{flaw.lower()}{'-control' if is_control else ''}.json"
    schedule.write_text(flaw_schedule(flaw, is_control), encoding="utf-8")
    return [*FLAW_STEPS[flaw].arguments, "--schedule", str(schedule)]
