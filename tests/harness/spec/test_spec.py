"""A spec can be written and read back, and an invalid one is refused in one line."""

import json

import pytest

from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape

PAUSE = {"kind": "pause", "at_us": 3_000_000, "duration_us": 9_000_000, "target": {"role": "active-controller"}}


def full_spec() -> RunSpec:
    return RunSpec(
        seed=7,
        profile="kafka-defaults",
        shape=Shape(5, 7, 2, True),
        duration_us=5_000_000,
        properties={"replica.lag.time.max.ms": "20000"},
        topic_config={"min.insync.replicas": "1"},
        bugs=("KAFKA-7395",),
        excuses=False,
        workload=[{"at_us": 1, "client": 0, "f": "describe-topics"}],
        faults=[PAUSE],
    )


@pytest.mark.parametrize(
    "spec",
    [
        RunSpec(seed=3),
        full_spec(),
        RunSpec(seed=4, mode="zk", shape=Shape(brokers=1, clients=2, zookeepers=5)),
        RunSpec(seed=5, mode="zk", consumer_config={"offsets.storage": "zookeeper", "rebalance.max.retries": "9"}),
    ],
)
def test_a_spec_round_trips(spec):
    assert spec_from_data(json.loads(json.dumps(spec.to_data())), "spec.json") == spec


def test_only_the_seed_is_needed():
    assert spec_from_data({"seed": 3}, "spec.json") == RunSpec(seed=3)


def test_names_in_the_store():
    assert RunSpec(seed=7).name == "kraft-7"
    assert full_spec().name == "kraft-KAFKA-7395-7"


@pytest.mark.parametrize(
    ("change", "words"),
    [
        ({"seed": None}, "seed is None; it must be a whole number from 0"),
        ({"seed": -1}, "seed is -1; it must be a whole number from 0"),
        ({"seed": True}, "seed is True; it must be a whole number from 0"),
        ({"mode": "paxos"}, "mode is 'paxos'; it must be kraft"),
        ({"mode": []}, "mode is []; it must be kraft"),
        ({"profile": "x"}, "profile is 'x'; it must be campaign, kafka-defaults"),
        ({"version": 4}, "version 4 cannot be read; this Fencepost reads up to 3"),
        ({"duration_us": 0}, "duration_us is 0; it must be a whole number from 1"),
        ({"shape": 3}, "shape is 3; it must be an object"),
        ({"shape": {"controllers": 8}}, "controllers=8: must be a whole number from 1 to 7"),
        ({"shape": {"brokers": 101}}, "brokers=101: must be a whole number from 1 to 100"),
        ({"shape": {"zookeepers": 3}}, "shape has an unknown field 'zookeepers'"),
        ({"shape": {"combined": True, "controllers": 5, "brokers": 3}}, "brokers=3: must be at least the number of "),
        ({"properties": {"a": 1}}, "properties is {'a': 1}; it must be an object of texts"),
        ({"properties": {"num.partition": "1"}}, "did you mean num.partitions"),
        ({"properties": {"broker.session.timeout.ms": "100"}}, "must be more than broker.heartbeat.interval.ms"),
        ({"topic_config": {"min.insync.replicas": "4"}}, "min.insync.replicas=4: must be at most"),
        ({"consumer_config": {"offsets.storage": "kafka"}}, "offsets.storage=kafka: this consumer needs ZooKeeper"),
        (
            {"bugs": ["UNCLEAN-DEFAULT"], "properties": {"unclean.leader.election.enable": "false"}},
            "--bug UNCLEAN-DEFAULT: this bug needs unclean.leader.election.enable=true, not false",
        ),
        ({"mode": "zk", "consumer_config": {"rebalance.backoff.ms": "soon"}}, "must be a whole number from 0"),
        (
            {"mode": "zk", "consumer_config": {"offsets.storage": "zookeeper", "dual.commit.enabled": "true"}},
            "dual.commit.enabled=true: this needs offsets.storage=kafka",
        ),
        (
            {
                "mode": "zk",
                "consumer_config": {"fencepost.offsets.zookeeper.fencing": "true", "dual.commit.enabled": "true"},
            },
            "fencepost.offsets.zookeeper.fencing=true: this needs offsets.storage=zookeeper",
        ),
        ({"mode": "zk", "consumer_config": {"heartbeat.interval.ms": "1"}}, "it is a property of consumers"),
        ({"bugs": "KAFKA-7395"}, "bugs is 'KAFKA-7395'; it must be a list of texts"),
        ({"excuses": 1}, "excuses is 1; it must be true or false"),
        ({"faults": {}}, "faults is {}; it must be a list or null"),
        ({"faults": [{"kind": "meteor"}]}, "fault 0: unknown kind of fault 'meteor'"),
        ({"faults": [{**PAUSE, "duration_us": -1}]}, "fault 0: duration_us must be a whole number of microseconds"),
        ({"fault": []}, "a spec has an unknown field 'fault'"),
        ({"workload": [{"f": "dance"}]}, "operation 0: f is 'dance'; it must be one of produce"),
        (
            {"workload": [{"f": "describe-topics", "client": 6, "at_us": 1}]},
            "operation 0: client is 6; it must be a whole number",
        ),
        ({"workload": [{"f": "poll", "client": 0}]}, "operation 0: poll needs at, group, topics"),
        (
            {"workload": [{"f": "produce", "client": 0, "at_us": 1, "batches": 0}]},
            "operation 0: batches is 0; it must be a whole number from 1",
        ),
        (
            {"workload": [{"f": "produce", "client": 0, "at_us": 1, "linger_us": "1s"}]},
            "operation 0: linger_us is '1s'; it must be whole microseconds",
        ),
    ],
)
def test_bad_specs_are_refused_in_one_line(change, words):
    with pytest.raises(InputError) as caught:
        spec_from_data({"seed": 3, **change}, "spec.json")
    assert words in str(caught.value)
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize("data", [None, [], "spec", 3])
def test_a_spec_must_be_an_object(data):
    with pytest.raises(InputError, match=r"spec\.json: a spec must be a JSON object"):
        spec_from_data(data, "spec.json")


@pytest.mark.parametrize(
    ("part", "name"),
    [
        ("properties", "metadata.max.retention.bytes"),
        ("producer_properties", "send.buffer.bytes"),
        ("consumer_properties", "of.a.plugin"),
        ("zookeeper_properties", "preAllocSize"),
        ("consumer_config", "socket.receive.buffer.bytes"),
    ],
)
def test_a_spec_with_a_setting_that_the_model_lacks_is_refused(part: str, name: str) -> None:
    with pytest.raises(InputError, match=f"^s.json: {part}: {name} is not modelled; take it out"):
        spec_from_data({"seed": 1, "mode": "zk", part: {name: "5"}}, "s.json")
