"""`advise --bootstrap-server`: what is read of a running cluster, with which requests, and what stops it."""

import pytest
from advising.cluster_forms import SECRET, has_note, refusal, summary, writer
from real_servers.answering_broker import (
    API_VERSIONS,
    DESCRIBE_CONFIGS,
    DESCRIBE_LOG_DIRS,
    DESCRIBE_QUORUM,
    LIST_REASSIGNMENTS,
    METADATA,
    answering_broker,
)
from suite.command_line import spec_of

from fencepost.harness.options.cluster_files.reports.live import read_running_cluster
from fencepost.harness.tools.advice.cluster.deployment import deployment_of
from fencepost.histories.errors import InputError

MINIMUM = "min.insync.replicas"
TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED, UNKNOWN_TOPIC = 29, 31, 3


@pytest.fixture
def broker():
    with answering_broker() as server:
        server.topics = {
            "bills": ({MINIMUM: "1"}, [([1, 3], [1, 3]), ([1, 2], [1, 2])]),
            "__consumer_offsets": ({MINIMUM: "2"}, [([1, 2, 3], [1, 2])]),
        }
        yield server


def read(broker):
    return spec_of("--bootstrap-server", broker.address, each_topic=True)


def test_the_cluster_is_read_with_read_requests_only(broker):
    broker.settings["my.plugin.key"] = SECRET
    asked = read(broker)
    assert (summary(asked), asked.spec.shape.racks, asked.release) == (
        ("3 combined nodes", "-/2/3"),
        ("a", "a", "b"),
        "3.9",
    )
    assert asked.spec.properties["eligible.leader.replicas.enable"] == "true"
    assert [(one.name, one.partitions, one.replicas, one.settings) for one in asked.topics] == [
        ("bills", 2, 2, ((MINIMUM, "1"),))
    ]
    assert [(weak.kind, weak.topic, weak.partitions) for weak in asked.weak_partitions] == [
        ("one-rack", "__consumer_offsets", (0,)),
        ("one-rack", "bills", (1,)),
        ("shrunk-isr", "__consumer_offsets", (0,)),
    ]
    assert (asked.notes, SECRET in repr(asked)) == ((), False)
    assert broker.keys == {
        API_VERSIONS,
        METADATA,
        DESCRIBE_CONFIGS,
        DESCRIBE_QUORUM,
        LIST_REASSIGNMENTS,
        DESCRIBE_LOG_DIRS,
    }
    assert not any(one.allow_auto_topic_creation or one.topics for one in broker.requests if one.API_KEY == METADATA)


def test_isolated_controllers_and_zookeeper(broker):
    broker.settings["process.roles"], broker.voters = "broker", [7, 8, 9, 10, 11]
    asked = read(broker)
    assert (asked.spec.shape.controller_ids(), asked.spec.shape.broker_ids()) == ((7, 8, 9, 10, 11), (1, 2, 3))
    assert has_note(asked, "do not show the settings of the controllers 7, 8, 9, 10, 11")
    broker.settings = {"zookeeper.connect": "a:1,b:1,c:1,d:1,e:1/kafka", MINIMUM: "2"}
    assert read(broker).spec.nodes == "5 ZooKeeper servers, 3 brokers"


@pytest.mark.parametrize(("fenced", "rack", "kinds"), [({4: "a"}, "a", ["one-rack"]), ({}, "b", [])])
def test_a_broker_that_is_down_counts_and_an_assumed_rack_does_not(broker, fenced, rack, kinds):
    broker.fenced, broker.topics = fenced, {"bills": ({MINIMUM: "1"}, [([1, 4], [1]), ([3, 4], [3])])}
    asked = read(broker)
    assert asked.spec.shape.node_racks()[4] == rack
    assert [weak.kind for weak in asked.weak_partitions] == [*kinds, "shrunk-isr"]
    assert has_note(asked, "broker 4 is down")
    assert has_note(asked, "__consumer_offsets does not exist yet, or this user may not describe it")


@pytest.mark.parametrize(
    ("errors", "words"),
    [
        (
            {"2": CLUSTER_AUTHORIZATION_FAILED},
            "settings of broker 2 cannot be read (CLUSTER_AUTHORIZATION_FAILED); this "
            "user needs the right DescribeConfigs on the cluster",
        ),
        ({"bills": TOPIC_AUTHORIZATION_FAILED}, "topic bills cannot be read (TOPIC_AUTHORIZATION_FAILED)"),
        ({"quorum": CLUSTER_AUTHORIZATION_FAILED}, "needs the right Describe on the cluster"),
    ],
    ids=["broker", "topic", "quorum"],
)
def test_a_missing_right_is_named(broker, errors, words):
    broker.errors = errors
    assert words in refusal("--bootstrap-server", broker.address)


def test_hidden_settings_are_not_taken_for_defaults(broker):
    broker.errors = {"bills": UNKNOWN_TOPIC}
    assert read(broker).topics == (), "it was deleted in the meantime"
    broker.errors, broker.topics["bills"] = {}, ({}, [([1], [1])])
    assert "the topic bills does not show min.insync.replicas" in refusal("--bootstrap-server", broker.address)
    del broker.settings[MINIMUM]
    assert "broker 1 does not show min.insync.replicas" in refusal("--bootstrap-server", broker.address)


# kafka-python reconnects after the timeout. If it is closed meanwhile, it leaves that socket to the garbage collector.
@pytest.mark.filterwarnings("ignore:unclosed <socket:ResourceWarning")
def test_a_request_without_an_answer_ends(broker):
    broker.silent = {DESCRIBE_CONFIGS}
    with pytest.raises(InputError, match="broker 1 did not answer DescribeConfigs"):
        read_running_cluster([broker.address], {}, timeout_s=2)


def test_options_that_do_not_fit_are_refused_before_any_request(broker, tmp_path):
    path = writer(tmp_path)("broker.id=1\nzookeeper.connect=a:1\n")
    live = ("--bootstrap-server", broker.address)
    assert "use it with --bootstrap-server" in refusal("--command-config", path)
    assert "cannot be used with --bootstrap-server" in refusal(*live, "--cluster-file", path)
    assert "seems to be JSON" in refusal(*live, "--command-config", writer(tmp_path)('{"a": 1}', "other"))
    assert "must be HOST:PORT" in refusal("--bootstrap-server", "127.0.0.1")
    assert broker.keys == set()


@pytest.mark.parametrize(
    ("removing", "error", "holds", "source"),
    [({}, 0, True, "cluster"), ({"bills": [3]}, 0, False, "cluster"), ({}, CLUSTER_AUTHORIZATION_FAILED, None, "none")],
)
def test_reassignments_are_asked_for(broker, removing, error, holds, source):
    broker.removing, broker.errors = removing, {"reassignments": error}
    asked = read(broker)
    fact = deployment_of(asked.configuration.description, asked.spec).facts[-1]
    assert (fact.name, fact.holds, fact.source) == ("no-reassignment", holds, source)
    assert asked.topics[0].placement[0].target == ((1,) if removing else ())
