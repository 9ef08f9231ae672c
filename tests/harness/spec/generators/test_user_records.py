"""Some seeds have records with repeated keys, tombstones, wrong timestamps and large sizes."""

from itertools import islice

import pytest

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import has_user_records, with_generated_cluster
from fencepost.harness.spec.generators.clients import Operations, one_write, topic_creations
from fencepost.harness.spec.generators.generation import complete
from fencepost.harness.spec.generators.user_records import with_user_records
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.transaction_steps import Send
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

SERVICE = one_write(900, 0, "clicks", 0) | Op(quiet="service")
PLAIN = [
    *topic_creations(TOPICS, 0, 3, {"segment.ms": "7"}),
    *(one_write(at_us, at_us % 4, TOPICS[at_us % 3], 0) for at_us in range(10, 100)),
    *(Op("txn", at_us=at_us, client=0, key="app", steps=[Send("clicks", 0)]) for at_us in range(100, 120)),
    SERVICE,
]


def varied(has_sizes: bool = False, compactable: tuple[str, ...] = ("clicks",)) -> list[Operations]:
    return [with_user_records(PLAIN, Stream(seed, "records"), compactable, has_sizes) for seed in range(12)]


def test_only_compactable_topics_get_keys_and_their_own_settings_stay() -> None:
    operations = [operation for workload in varied() for operation in workload]
    assert {write.topic for write in operations if write.f == "produce" and write.key} == {"clicks"}
    compacted = [creation for creation in operations if "cleanup.policy" in creation.configs]
    assert {(creation.key, creation.configs["segment.ms"]) for creation in compacted} == {("clicks", "7")}
    assert any(write.tombstone for write in operations)
    assert any(step.is_tombstone for operation in operations for step in operation.steps)


def test_without_a_compactable_topic_some_but_not_all_clocks_are_wrong() -> None:
    for workload in varied(compactable=()):
        assert not any(operation.has_record_keys for operation in workload)
        assert 0 < len({write.client for write in workload if write.skew_us}) < 4


@pytest.mark.parametrize("has_sizes", [False, True])
def test_sizes_need_an_engine_that_has_them_and_the_tests_after_the_heal_stay(has_sizes: bool) -> None:
    workloads = varied(has_sizes)
    sizes = {size for workload in workloads for write in workload for size in write.sizes}
    assert (max(sizes, default=0) == 2**20) == has_sizes
    assert all(workload[-1] == SERVICE for workload in workloads)


@pytest.mark.parametrize("is_chosen", [False, True])
def test_a_seed_has_such_records_only_with_its_feature(is_chosen: bool) -> None:
    specs = (RunSpec(seed, draws_cluster=True) for seed in range(100))
    for spec in islice((spec for spec in specs if has_user_records(spec) == is_chosen), 2):
        spec = with_generated_cluster(spec)
        config = config_of(spec)
        operations = complete(spec, config, phases(spec.mode, spec.duration_us, config, spec.shape)).operations
        assert any(operation.has_record_keys or operation.skew_us for operation in operations) == is_chosen
