"""Each public method of Kafka's Java clients is called by whole Kafka's clients, or is left out here with a reason."""

import re
import subprocess

import pytest
from suite.locations import ROOT
from suite.prerequisites import providing

from fencepost.harness.java.distributions import kafka_class_path
from fencepost.harness.java.jdk import find_jdk

pytestmark = pytest.mark.needs("java")
JAVA = ROOT / "harness" / "engines" / "kafka" / "java"

METRICS = "It only reports metrics."
LOCAL = "It returns what the client has been given, and sends nothing."
SECURITY = "Logins are out of scope."
STREAMS = "Streams groups are out of scope."
SAME_REQUEST = "Another method sends the same request."
#: These bear on delivery, ownership or progress.
NO_CLAUSE = "The specification has no clause for it yet."
NO_OPERATION = "Only the model's clients send its request so far."

OF_METRICS = ("clientInstanceId", "metrics", "registerMetricForSubscription", "unregisterMetricFromSubscription")
#: By interface and reason.
LEFT_OUT = {
    "producer.Producer": {METRICS: OF_METRICS, SAME_REQUEST: ("partitionsFor",)},
    "consumer.Consumer": {
        METRICS: OF_METRICS,
        LOCAL: ("subscription",),
        SAME_REQUEST: ("committed", "listTopics"),
        "KIP-848 ignores it. A classic member sends the JoinGroup that a new subscription sends.": (
            "enforceRebalance",
        ),
        NO_OPERATION: ("offsetsForTimes",),
    },
    "consumer.ShareConsumer": {
        METRICS: OF_METRICS,
        LOCAL: ("acquisitionLockTimeoutMs", "subscription"),
        SAME_REQUEST: ("unsubscribe",),
        "It ends a poll without records, as the poll's timeout does.": ("wakeup",),
    },
    "admin.Admin": {
        METRICS: (*OF_METRICS, "listClientMetricsResources"),
        SECURITY: (
            *("alterUserScramCredentials", "describeUserScramCredentials", "createDelegationToken"),
            *("describeDelegationToken", "expireDelegationToken", "renewDelegationToken"),
        ),
        STREAMS: (
            *("alterStreamsGroupOffsets", "deleteStreamsGroupOffsets", "deleteStreamsGroups"),
            *("describeStreamsGroups", "listStreamsGroupOffsets"),
        ),
        SAME_REQUEST: ("alterConsumerGroupOffsets", "describeClassicGroups", "fenceProducers", "deleteShareGroups"),
        "It sends InitProducerId, like a new producer.": ("forceTerminateTransaction",),
        "It writes a marker past the coordinator, so no rule of transactions would hold.": ("abortTransaction",),
        "The history shows that state in the servers' messages and files, and the rules check it there.": (
            *("describeProducers", "describeLogDirs", "describeReplicaLogDirs", "describeCluster", "describeFeatures"),
            *("describeMetadataQuorum", "listConfigResources", "listPartitionReassignments"),
        ),
        "The history has no members or stored states of share groups to compare it with.": (
            *("describeShareGroups", "listShareGroupOffsets"),
        ),
        "The evidence cannot follow a replica that is in two directories during its move.": ("alterReplicaLogDirs",),
        "No rule depends on a controller's registration.": ("unregisterController",),
        NO_CLAUSE: ("removeMembersFromConsumerGroup",),
    },
}
#: The sources that call each interface.
CALLERS = {
    "producer.Producer": ("clients/Client", "clients/Writes", "clients/Transaction", "clients/Transactions"),
    "consumer.Consumer": ("clients/Member", "clients/FinalRead", "clients/OutsideCommits"),
    "consumer.ShareConsumer": ("share/ShareMember",),
    "admin.Admin": ("clients/Administration", "clients/Client", "share/AllGroups", "share/ShareOffsets"),
}


@pytest.mark.parametrize("interface", LEFT_OUT)
def test_each_method_of_a_java_client_is_called_or_left_out_with_a_reason(interface: str) -> None:
    with providing("kafka"):
        class_path = kafka_class_path(version="4.4.0")
    command = [find_jdk().javac.with_name("javap"), "-cp", class_path, f"org.apache.kafka.clients.{interface}"]
    declared = set(re.findall(r" (\w+)\(", subprocess.run(command, capture_output=True, text=True, check=True).stdout))
    source = "".join((JAVA / f"{name}.java").read_text(encoding="utf-8") for name in CALLERS[interface])
    called = set(re.findall(r"(?:\.|::)(\w+)\b", source))
    assert declared - called == {method for methods in LEFT_OUT[interface].values() for method in methods}
