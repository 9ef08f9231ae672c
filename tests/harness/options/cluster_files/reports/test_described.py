"""The output of kafka-topics and kafka-configs: topics, settings and weak partitions."""

import pytest
from advising.cluster_forms import CONFIGS, STRIMZI, TOPICS, has_note, read, refusal, summary, writer
from suite.command_line import spec_of

from fencepost.harness.options.cluster_files.described.placement import weak_lines, weak_partitions
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic, Partition, weakest, with_topic
from fencepost.harness.spec.run_spec import RunSpec

MINIMUM, UNCLEAN = "min.insync.replicas", "unclean.leader.election.enable"
OFFSETS = (
    "Topic: __consumer_offsets PartitionCount: 1 ReplicationFactor: 1 Configs: segment.bytes=1000\n"
    " Topic: __consumer_offsets Partition: 0 Leader: none Replicas: 4 Isr: \n"
)
RACKS = {1: "a", 2: "a", 3: "a", 4: "b", 5: "b", 6: "c"}


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def brokers(write, more=""):
    return [
        write(f"broker.id={number}\nzookeeper.connect=localhost:1\nbroker.rack={rack}\n{more}", f"b{number}")
        for number, rack in ((4, "x"), (5, "x"), (6, "x"), (7, "y"))
    ]


def test_topics_in_the_old_and_the_new_layout_among_other_lines(write):
    asked = read(write(f"$ kafka-topics.sh --describe\nPicked up JAVA_TOOL_OPTIONS: -Xmx1g\n{TOPICS}$ exit\n"))
    bills, views = asked.topics
    assert (bills.name, bills.partitions, bills.replicas, bills.settings) == ("bills", 2, 3, ((MINIMUM, "2"),))
    assert bills.placement[1] == Partition(1, (5, 6, 7), (5, 6), 5)
    assert (views.replicas, views.settings, asked.spec.shape.broker_ids()) == (2, (), (4, 5, 6, 7))
    assert weak_lines(asked.weak_partitions) == ["bills-1: only 2 of 3 replicas in sync"]
    assert has_note(asked, "it describes only topics")


def test_wrapped_lines_and_replicas_that_are_being_added(write):
    (topic,) = read(
        write(
            "Topic: a PartitionCount: 1 ReplicationFactor: 2\n    Configs: segment.ms=1,min.insy\n"
            "nc.replicas=2\n Topic: a Partition: 0 Leader: 1 Replicas: 1,2,3\n Isr: 1,2 Adding Replicas: 3 "
            "Removing Replicas: 1\n"
        )
    ).topics
    assert (topic.replicas, topic.settings, topic.placement[0].replicas) == (2, ((MINIMUM, "2"),), (1, 2))


def test_output_that_is_not_complete(write):
    assert has_note(read(write(TOPICS.partition("\n")[2])), "lines are missing for 1 of 2 topics, first bills")
    assert "line 5: Isr is missing" in refusal("--cluster-file", write(TOPICS.rpartition("\tIsr")[0]))
    assert "line 12: the line of min.insync.replicas is cut off" in refusal(
        "--cluster-file", write(CONFIGS.rpartition(" sensitive")[0])
    )


def test_a_run_has_the_weakest_topic_and_says_so(write):
    asked = spec_of("--cluster-file", write(TOPICS))
    assert (summary(asked)[1], asked.spec.topic_config) == ("2/-/-", {})
    assert has_note(asked, "settings of views, the weakest of 2 topics")
    assert summary(read(write(TOPICS)))[1] == "-/-/-"


def test_the_order_of_weakness_and_what_wins():
    spec = RunSpec(1, profile="as-configured", properties={"default.replication.factor": "3", MINIMUM: "2"})
    ranked = [
        DescribedTopic("one", replicas=1),
        DescribedTopic("low", settings=((MINIMUM, "1"),)),
        DescribedTopic("unclean", settings=((UNCLEAN, "true"),)),
        DescribedTopic("two", replicas=2),
        DescribedTopic("usual"),
    ]
    for first in range(len(ranked)):
        assert weakest(spec, ranked[first:][::-1]) is ranked[first]
    assert with_topic(spec, DescribedTopic("a", replicas=2, settings=((MINIMUM, "3"),))).topic_config == {MINIMUM: "2"}
    assert with_topic(RunSpec(1, topic_config={MINIMUM: "3"}), ranked[1]).topic_config == {MINIMUM: "3"}


def test_brokers_files_combine_with_topics_and_the_real_offsets_topic_counts(write):
    asked = read(*brokers(write, "offsets.topic.replication.factor=3\n"), write(TOPICS + OFFSETS))
    assert summary(asked) == ("1 ZooKeeper server, 4 brokers", "-/-/1")
    assert has_note(asked, "__consumer_offsets has a replication factor of 1; that counts")
    assert [topic.name for topic in asked.topics] == ["bills", "views"]
    assert [(weak.kind, weak.topic, weak.partitions) for weak in asked.weak_partitions] == [
        ("offline", "__consumer_offsets", (0,)),
        ("one-rack", "bills", (1,)),
        ("one-rack", "bills", (0,)),
        ("shrunk-isr", "bills", (1,)),
    ]


def test_assumed_zones_cause_no_weak_partitions(write):
    described = "Topic: audit_log Partition: 0 Leader: 5 Replicas: 5,8 Isr: 5,8\n"
    asked = read(write(STRIMZI), write(described, "topics"))
    assert asked.spec.shape.node_racks()[5] == asked.spec.shape.node_racks()[8]
    assert asked.weak_partitions == ()
    assert asked.topics[0].settings == ((MINIMUM, "1"),), "a line of a partition says nothing about settings"


def test_all_settings_of_a_broker(write):
    asked = read(write(CONFIGS))
    assert summary(asked) == ("3 ZooKeeper servers, 3 brokers", "3/2/-")
    assert asked.spec.properties.keys() == {"default.replication.factor", MINIMUM, "replica.lag.time.max.ms"}
    assert (len(asked.notes), asked.not_modelled) == (1, [])
    old = "  inter.broker.protocol.version=2.8-IV1 sensitive=false synonyms={DEFAULT_CONFIG:}\n"
    assert read(write(CONFIGS + old)).spec.properties["inter.broker.protocol.version"] == "2.8-IV1"
    generated = CONFIGS.replace("broker 4", "broker 1001").replace("broker.id=4", "broker.id=-1")
    assert summary(read(write(generated))) == summary(asked)
    several = "".join(CONFIGS.replace("4", str(number)) for number in (1001, 1002, 1003, 1004))
    assert read(write(several)).spec.shape.brokers == 4


@pytest.mark.parametrize(
    "text",
    [
        f"Default configs for brokers in the cluster are:\n  {MINIMUM}=1 sensitive=false synonyms={{}}\n",
        f"Configs for brokers '<default>' are log.cleaner.threads=2,{MINIMUM}=1\n",
        f"All configs for broker 5 are:\n  {MINIMUM}=1 sensitive=false synonyms={{DEFAULT_CONFIG:{MINIMUM}=1}}\n",
        f"  {MINIMUM}=1 sensitive=false synonyms={{DYNAMIC_BROKER_CONFIG:{MINIMUM}=1}}\n",
    ],
    ids=range(4),
)
def test_what_a_running_broker_reports_wins_over_its_file(write, text):
    spec = read(*brokers(write, f"{MINIMUM}=2\n"), write(text)).spec
    assert (spec.properties.get(MINIMUM, "1"), spec.shape.racks) == ("1", ("x", "x", "x", "y"))


def test_settings_of_topics_from_kafka_configs(write):
    configs = (
        f"All configs for topic views are:\n  {UNCLEAN}=TRUE sensitive=false synonyms={{}}\n"
        "  flush.ms=9223372036854775807 sensitive=false synonyms={}\n"
        "Configs for topic 'bills' are flush.messages=1\nQuota configs for user-principal 'a' are x=1.0\n"
    )
    assert [topic.settings for topic in read(write(TOPICS + configs)).topics] == [
        (("flush.messages", "1"), (MINIMUM, "2")),
        ((UNCLEAN, "true"),),
    ]
    assert not has_note(read(write(TOPICS + configs)), "does not show the replicas")
    assert has_note(read(write(configs)), "does not show the replicas of topics such as views")
    assert "no earlier line names the topic" in refusal(
        "--cluster-file", write(f"  {MINIMUM}=2 sensitive=false synonyms={{DYNAMIC_TOPIC_CONFIG:{MINIMUM}=2}}\n")
    )


def test_dynamic_settings_alone_are_not_the_whole_configuration(write):
    dynamic = "Dynamic configs for broker 1 are:\n  {}=2 sensitive=false synonyms={{}}\n"
    assert has_note(read(write(dynamic.format(MINIMUM))), "without --all")
    assert "shows no setting that decides" in refusal("--cluster-file", write(dynamic.format("log.cleaner.threads")))
    assert "no broker and no topic" in refusal("--cluster-file", write("Quota configs for client-id 'a' are x=1\n"))


@pytest.mark.parametrize(
    ("replicas", "isr", "racks", "kinds"),
    [
        ((1, 4, 6), (1, 4, 6), RACKS, []),
        ((1, 2, 3), (1, 2, 3), RACKS, ["one-rack"]),
        ((1, 2, 3), (1, 2, 3), {1: "a", 2: "a", 3: "a"}, []),
        ((1, 2, 3), (1, 2, 3), {1: "a", 2: "a", 4: "b"}, []),
        ((1, 2, 4), (1, 2, 4), RACKS, ["rack-below-min-isr"]),
        ((1, 2, 4), (1, 2, 4), {**RACKS, 6: "b"}, []),
        ((1, 4, 6), (1, 4), RACKS, ["shrunk-isr"]),
        ((1, 4, 6), (1,), RACKS, ["below-min-isr"]),
        ((1, 4, 6), (), RACKS, ["offline"]),
        ((1, 4), (1, 4), RACKS, ["fewer-replicas"]),
    ],
)
def test_weak_partitions(replicas, isr, racks, kinds):
    topic = DescribedTopic("t", 1, 3, placement=(Partition(0, replicas, isr, isr[0] if isr else None),))
    assert [weak.kind for weak in weak_partitions([topic], racks, 2)] == kinds


def test_a_topics_own_minimum_counts_and_many_partitions_take_one_line():
    placement = tuple(Partition(number, (1, 2, 4), (1, 2, 4), 1) for number in range(7))
    assert weak_partitions([DescribedTopic("t", 7, 3, ((MINIMUM, "1"),), placement)], RACKS, 2) == ()
    (line,) = weak_lines(weak_partitions([DescribedTopic("t", 7, 3, (), placement)], RACKS, 2))
    assert line.startswith("t-0, t-1, t-2, t-3 and 3 more: 2 of 3 replicas in rack a, whose loss leaves fewer than")
