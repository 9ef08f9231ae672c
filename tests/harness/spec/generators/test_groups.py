"""Which seeds and options give consumers a protocol, an assignor or automatic commits."""

from dataclasses import replace

import pytest

from fencepost.harness.options.configuration_files import consumer_options
from fencepost.harness.options.given import ClusterOptions
from fencepost.harness.simulation.execution import complete
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError

POLL = {"at_us": 0, "client": 0, "f": "poll", "group": "billing", "topics": ["orders"]}
NEW = {"group.protocol": "consumer"}


def generated(seed: int, **fields) -> RunSpec:
    return with_generated_cluster(RunSpec(seed, draws_cluster=True, **fields))


def workload_of(spec: RunSpec) -> list[dict]:
    config = config_of(spec)
    return complete(spec, config, phases(spec.mode, spec.duration_us, config)).workload


def test_about_a_third_of_the_kraft_seeds_uses_the_consumer_protocol():
    specs = [generated(seed) for seed in range(200)]
    assert 50 <= sum("group.protocol" in spec.consumer_properties for spec in specs) <= 80
    for spec in specs[:40]:
        check_spec(spec, "seed")
    assert not any("group.protocol" in generated(seed, mode="zk").consumer_properties for seed in range(40))


@pytest.mark.parametrize("given", [NEW, {"enable.auto.commit": "false"}, {"session.timeout.ms": "8000"}])
def test_the_users_properties_are_kept(given):
    for seed in range(30):
        spec = generated(seed, consumer_properties=given)
        check_spec(spec, "seed")
        assert given.items() <= spec.consumer_properties.items()


def test_only_generated_clusters_mix_the_protocols():
    specs = [generated(seed, consumer_properties=NEW) for seed in range(6)]
    mixed = [spec for spec in specs if any("protocol" in one for one in workload_of(spec))]
    assert mixed
    assert not any("protocol" in one for one in workload_of(replace(mixed[0], draws_cluster=False)))


@pytest.mark.parametrize(
    ("fields", "words"),
    [
        ({"mode": "zk"}, "--mode kraft"),
        ({"mode": "migration"}, "--mode kraft"),
        ({"properties": {"group.coordinator.rebalance.protocols": "classic"}}, "add consumer"),
        ({"consumer_properties": NEW | {"group.remote.assignor": "sticky"}}, "only uniform and range"),
        ({"workload": [{**POLL, "protocol": "new"}]}, "classic or consumer"),
        ({"workload": [{**POLL, "assignor": "sticky"}]}, "only uniform, range"),
        ({"workload": [{**POLL, "protocol": "classic", "assignor": "stickey"}]}, "only range, roundrobin"),
        ({"workload": [{**POLL, "isolation_level": "read-committed"}]}, "read_committed or read_uncommitted"),
    ],
)
def test_consumers_that_could_never_join_are_refused_in_one_line(fields, words):
    with pytest.raises(InputError, match=words) as caught:
        check_spec(RunSpec(1, **{"consumer_properties": NEW, **fields}), "spec")
    assert "\n" not in str(caught.value)


@pytest.mark.parametrize(
    ("given", "old"),
    [
        (("group.protocol=consumer", "isolation.level=read_committed"), 0),
        (("group.protcol=consumer",), 0),
        (("offsets.storage=zookeeper", "group.id=a"), 2),
    ],
)
def test_an_option_belongs_to_the_consumer_that_knows_it(given, old):
    assert list(map(len, consumer_options(ClusterOptions(consumer_property=given)))) == [old, len(given) - old]
