"""Default seeds change each dynamic setting that the model reads, to values that Kafka accepts."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.features import Feature, features_of
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.generators.changed_settings import SettingChanges
from fencepost.harness.spec.generators.clients import new_topic
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.histories.workload import Op
from fencepost.model.broker.groups.settings import ONLY_OF_GROUPS, OVERRIDES
from fencepost.model.configuration.known import MODELLED_OF_TOPICS
from fencepost.model.configuration.shape import Shape
from fencepost.model.controller.configuration_control import is_valid_config
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.role_episodes import ROLE_SEEDS
from fencepost.nemesis.generators.themes import PERIOD

SCOPES = {"alter-config": "topic", "alter-broker-config": "broker", "alter-group-config": "group"}


def seed_with(feature):
    seeds = (seed for seed in range(100) if seed % PERIOD not in ROLE_SEEDS)
    return next(seed for seed in seeds if feature in features_of("kraft", seed))


def test_each_dynamic_setting_gets_legal_values_at_each_level():
    changes = SettingChanges(Stream(1, "test"), Shape(), Phases(1, 1000, 2000, 3000))
    config = config_of(RunSpec(0)).kafka
    operations = []
    for _ in range(100):
        operations += changes.of_logs()
        operations += changes.of_groups("consumer", ["g"], config) + changes.of_groups("share", ["g"], config)
    given = {(SCOPES[change.f], change.name, change.value) for change in operations if change.value is not None}
    assert [setting for setting in given if not is_valid_config(*setting)] == []
    assert {setting[:2] for setting in given} == {
        *(("topic", name) for name in MODELLED_OF_TOPICS),
        *(("broker", name) for name in MODELLED_OF_TOPICS.values()),
        *(("group", name) for name in (*OVERRIDES, *ONLY_OF_GROUPS)),
    }


@pytest.mark.parametrize(
    ("key", "name", "value", "is_removed"),
    [
        ("default", "log.retention.bytes", "0", True),
        ("default", "log.retention.ms", "1", True),
        ("default", "log.retention.ms", None, False),
        ("default", "log.roll.ms", "1", False),
        ("1", "log.retention.ms", "1", False),
    ],
)
def test_a_limit_of_retention_on_all_brokers_is_removed_at_the_heal(key, name, value, is_removed):
    changes = SettingChanges(Stream(1, "test"), Shape(), Phases(1, 1000, 2000, 3000))
    removals = changes.restored_retention([Op("alter-broker-config", key=key, name=name, value=value)])
    assert [(one.key, one.name, one.value) for one in removals] == [(key, name, None)] * is_removed


def test_the_settings_of_a_users_cluster_are_not_changed():
    for is_generated in (True, False):
        spec = Execution(RunSpec(seed_with(Feature.CHANGED_SETTINGS), draws_cluster=is_generated)).spec
        assert any(operation.f == "alter-broker-config" for operation in spec.operations) == is_generated


def test_tombstones_expire_only_where_no_fault_keeps_a_replica_away():
    seed = seed_with(Feature.FRAGILE_SETTINGS)
    name = "log.cleaner.delete.retention.ms"
    spec = Execution(RunSpec(seed, draws_cluster=True)).spec
    assert name in spec.properties
    assert {fault.kind for fault in spec.schedule} <= {"elect-leader", "reassign-partition", "reset"}
    assert name not in with_generated_cluster(RunSpec(seed, draws_cluster=True, draw_from="kill")).properties


@pytest.mark.parametrize(
    ("timeouts_ms", "restart_us", "used_ms"),
    [((1500, 3000), 2_900_000, 3000), ((3000, 1200), 2_900_000, 1200), ((1500, 3000), 5_000_000, 1500)],
)
def test_a_silent_member_gets_a_changed_session_timeout_only_from_a_load(timeouts_ms, restart_us, used_ms):
    change = Op("alter-group-config", client=1, key="billing", name="consumer.session.timeout.ms", retry=True)
    operations = [
        new_topic("orders", 1, 3, {}) | Op(at_us=500_000, client=1, retry=True),
        change | Op(at_us=600_000, value=str(timeouts_ms[0])),
        Op("subscribe", at_us=1_000_000, client=0, group="billing", topics=["orders"]),
        change | Op(at_us=2_700_000, value=str(timeouts_ms[1])),
    ]
    faults = [
        Fault("pause", 6_000_000, 2_600_000, target="node 1001"),
        Fault("shutdown", 5_000_000, restart_us, target="leader __consumer_offsets-0"),
    ]
    spec = RunSpec(
        1,
        duration_us=9_000_000,
        properties={"offsets.topic.num.partitions": "1"},
        consumer_properties={"group.protocol": "consumer"},
    )
    result = run(spec.with_schedule(faults).with_operations(operations))
    assert next(event.timeout_us for event in result.events if event.f == "group-member-expired") == used_ms * 1000
    assert result.verdict == "valid"
