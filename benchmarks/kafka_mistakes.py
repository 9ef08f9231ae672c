"""Plants six one-line mistakes in Kafka 4.3.0, and runs whole Kafka with each.

    python -m benchmarks.kafka_mistakes [--seeds N] [--only NAME]

Each mistake changes one file of a sources jar, which Maven fetches. It gets its written schedule, and then N generated
seeds. The exit status is 1 if a schedule misses its mistake. It needs JDK 25 and Maven.
"""

import argparse
import json
import subprocess
import sys
import tempfile
import zipfile
from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.java.distributions import kafka_class_path

RELEASE = "4.3.0"
_OF_SEEDS = ("--brokers", "3", "--duration", "40s", "--rate", "30", "--no-shrink")
_TOPIC = {"at": "500ms", "client": 0, "f": "create-topic", "key": "orders", "partitions": 1, "replication_factor": 3}
_WRITES = {"at": "1s", "times": 10, "every": "300ms", "client": 0, "f": "produce", "topic": "orders", "partition": 0}
_LOAD = [{**_TOPIC, "configs": {}, "retry": True}, {**_WRITES, "count": 1, "acks": -1, "idempotent": True}]
_MEMBER = {"group": "billing", "topics": ["orders"]}


class Mistake(NamedTuple):
    """The last occurrence of `old` in a class's source becomes `new`. The schedule must then break `rule`."""

    module: str
    class_name: str
    old: str
    new: str
    rule: str
    schedule: dict[str, Any]
    #: Further options for the run of the schedule.
    options: tuple[str, ...] = ()


def _schedule(duration: str, faults: Sequence[Any], *operations: dict[str, Any]) -> dict[str, Any]:
    return {"mode": "kraft", "duration": duration, "faults": list(faults), "workload": [*_LOAD, *operations]}


def _commit(at: str, offset: int) -> dict[str, Any]:
    return {"at": at, "client": 1, "f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, offset]]}


#: Each round leaves a voter behind. It is already asking for votes when one of the two others restarts.
_LAGGING_VOTERS = [
    fault
    for at_ms, down_ms in ((1_000, 500), (4_000, 650), (7_000, 800))
    for fault in (
        f"isolate controller 103 at {at_ms}ms for 700ms",
        f"kill controller 101 at {at_ms + 600}ms for 1500ms",
        f"kill controller 102 at {at_ms + 600}ms for {down_ms}ms",
    )
]
_ABORTED = {"at": "3s", "client": 1, "f": "txn", "key": "app", "group": "billing", "end": "abort"}

MISTAKES = {
    "no-majority": Mistake(
        *("raft", "raft/LeaderState", "indexOfHw = voterStates.size() / 2", "indexOfHw = 0"),
        "MajorityReachedHighWatermark",
        _schedule("4s", ["isolate standby-controller at 1s for 1s"]),
    ),
    "vote": Mistake(
        *("raft", "raft/KafkaRaftClient", "lastEpochEndOffsetAndEpoch.compareTo(endOffset()) >= 0", "true"),
        "VoteOnlyForNewerLog",
        _schedule("10s", _LAGGING_VOTERS),
    ),
    "no-flush": Mistake(
        *("raft", "raft/KafkaRaftClient", "log.flush(false);", ""),
        "DurableBeforePromised",
        _schedule("4s", ["pause broker 1 at 1s for 100ms"]),
    ),
    "old-generation": Mistake(
        *("group-coordinator", "coordinator/group/classic/ClassicGroup"),
        *("generationId != this.generationId", "generationId > this.generationId"),
        "CommittedOffsetNeverOverwrittenByStaleGeneration",
        _schedule(
            "13s",
            ["hold-message at sent:OffsetCommitRequest for 8s"],
            {"at": "1500ms", "times": 3, "every": "400ms", "client": 1, "f": "poll", **_MEMBER},
            {"at": "3s", "client": 1, "f": "commit-offsets", **_MEMBER},
            {"at": "7s", "times": 12, "every": "400ms", "client": 1, "f": "poll", **_MEMBER},
            {"at": "7s", "times": 12, "every": "400ms", "client": 2, "f": "poll", **_MEMBER},
        ),
        # The member must outlast the timeout of its commit, and join the next generation on a new connection.
        ("--consumer-property", "session.timeout.ms=100000"),
    ),
    "aborted-offsets": Mistake(
        *("group-coordinator", "coordinator/group/OffsetMetadataManager"),
        *("result == TransactionResult.COMMIT", "result != null"),
        "StableOffsetFetch",
        _schedule(
            "5s",
            ["pause broker 1 at 1s for 100ms"],
            _commit("2s", 3),
            {**_ABORTED, "steps": [["send", "orders", 0], ["offsets", "orders", 0, 7]]},
            {"at": "4500ms", "client": 1, "f": "fetch-offsets", "group": "billing", "partitions": ["orders-0"]},
        ),
    ),
    "early-answer": Mistake(
        *("coordinator-common", "coordinator/common/runtime/CoordinatorRuntime"),
        *("deferredEventQueue.add(offset, currentBatch.deferredEvents)", "currentBatch.deferredEvents.complete(null)"),
        "AnsweredOnceCommitted",
        _schedule(
            "5s",
            [
                {
                    "kind": "cut-roles",
                    "at": "4s",
                    "duration": "800ms",
                    "target": "coordinator billing",
                    "others": "brokers",
                }
            ],
            _commit("2s", 3),
            _commit("4200ms", 7),
        ),
    ),
}


def prepare(mistake: Mistake, folder: Path) -> list[str]:
    """Compile the changed class into the folder, and return the options that run it."""
    artifact = f"org.apache.kafka:kafka-{mistake.module}:{RELEASE}:jar:sources"
    fetch = ["mvn", "-q", "-B", "dependency:copy", f"-Dartifact={artifact}", f"-DoutputDirectory={folder}"]
    subprocess.run(fetch, cwd=folder, check=True)
    with zipfile.ZipFile(folder / f"kafka-{mistake.module}-{RELEASE}-sources.jar") as jar:
        before, found, after = jar.read(f"org/apache/kafka/{mistake.class_name}.java").decode().rpartition(mistake.old)
    assert found, f"{mistake.class_name} lacks {mistake.old}"
    source, classes = folder / f"{Path(mistake.class_name).name}.java", folder / "classes"
    source.write_text(before + mistake.new + after, encoding="utf-8")
    options = ["-g", "-proc:none", "-nowarn", "-cp", kafka_class_path(version=RELEASE), "-d", str(classes)]
    subprocess.run(["javac", "-J-XX:TieredStopAtLevel=1", *options, str(source)], check=True)
    (folder / "schedule.json").write_text(json.dumps(mistake.schedule), encoding="utf-8")
    return ["--kafka-version", RELEASE, "--kafka-code", str(classes)]


def _run(folder: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "fencepost", "real", "kafka", "--virtual-time", "--json", *options]
    return subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=False)


def _broken(done: subprocess.CompletedProcess[str]) -> list[str]:
    """Return the rules that only the patch breaks."""
    return list((json.loads(done.stdout).get("kafka_findings") or {}).get("broke", ()))


def main(arguments: Sequence[str] | None = None) -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seeds", type=int, default=2, help="generated seeds for each mistake (default: 2)")
    parser.add_argument("--only", choices=MISTAKES, help="plant only this mistake")
    given, missed = parser.parse_args(arguments), 0
    for name in [given.only] if given.only else MISTAKES:
        mistake = MISTAKES[name]
        with tempfile.TemporaryDirectory() as temporary:
            folder = Path(temporary)
            code = prepare(mistake, folder)
            is_found = mistake.rule in _broken(_run(folder, *code, "--schedule", "schedule.json", *mistake.options))
            of_seeds = given.seeds and _broken(_run(folder, *code, *_OF_SEEDS, "--runs", str(given.seeds)))
        missed += not is_found
        line = f"{name:16} schedule: {mistake.rule if is_found else 'missed'}"
        print(f"{line}; seeds: {', '.join(of_seeds or ['missed'])}" if given.seeds else line)
    return int(missed > 0)


if __name__ == "__main__":
    sys.exit(main())
