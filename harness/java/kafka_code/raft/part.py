"""Raft as a part that `--kafka-parts` can name."""

from fencepost.harness.java.kafka_code.part import BridgedPart
from fencepost.harness.java.kafka_code.raft.replica import JAVA_CLASS, KafkaReplicaSource
from fencepost.model.raft.replica import RaftReplica, ReplicaSource

_ONLY_VOTER = (1, 0, "1/")
_SETTINGS = {
    "own": _ONLY_VOTER,
    "isController": True,
    "seed": 0,
    "staticVoters": [_ONLY_VOTER],
    "bootstrapServers": [],
    "disk": {"startOffset": 0, "batches": [], "snapshots": [], "initialVoters": []},
    "usPerMs": 1000,
    "fetchWaitMs": 500,
    "fetchRecords": 1,
    "fetchBytes": 1,
    "properties": {},
}

RAFT_PART = BridgedPart(
    JAVA_CLASS,
    first_input={"do": "start", "with": [_SETTINGS], "us": 0, "ms": 0},
    packages=("org/apache/kafka/raft/", "org/apache/kafka/snapshot/"),
    variants={ReplicaSource: KafkaReplicaSource},
    replaced=(RaftReplica,),
)
