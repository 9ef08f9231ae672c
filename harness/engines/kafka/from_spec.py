"""Turns the spec of a simulated run into a run on whole Kafka, with the same cluster, timeouts and workload."""

from collections.abc import Mapping

from fencepost.harness.engines.kafka.settings import client_settings, with_busy_quorum, zookeeper_settings
from fencepost.harness.engines.kafka.setup import TRANSACTIONS, WRITTEN, VirtualSetup
from fencepost.harness.real.kafka.pace import Pace
from fencepost.harness.real.kafka.servers import settings_for
from fencepost.harness.simulation.schedules.virtual_obstacles import OF_STORAGE
from fencepost.harness.simulation.spec.spec import RunSpec, config_of
from fencepost.model.configuration.known import client_fields, modelled_fields


def setup_of(spec: RunSpec, release: str, workload: str, unmodelled: Mapping[str, str]) -> VirtualSetup:
    """Return the setup of a spec that names a release, and has no obstacles. Raises InputError.

    release: the servers' exact version.
    workload: a value of `VirtualSetup.workload`.
    unmodelled: further settings of the servers.
    """
    pace, config = Pace(spec, is_virtual=True), config_of(spec)
    # The usual settings of real runs roll segments and fill fetches, which the simulation would not do.
    usual = settings_for(spec.shape, unmodelled, is_quick=False)
    level = {"isolation.level": "read_committed"} if workload == TRANSACTIONS else {}
    # The config has the times as the profile has shortened them.
    times = {name for name, one in client_fields().items() if one.metadata["unit"] == "ms"}
    of_consumers = {name: text for name, text in spec.consumer_properties.items() if name not in times}
    return VirtualSetup(
        mode=spec.mode,
        shape=spec.shape,
        release=release,
        is_local_build=False,
        servers={name: text for name, text in usual.items() if name not in modelled_fields()}
        | with_busy_quorum(pace.server_settings())
        | {name: text for name, text in spec.properties.items() if name in OF_STORAGE},
        producer=client_settings(config.producer, {}),
        consumer=client_settings(config.client, level | of_consumers, is_consumer=True),
        zookeeper=zookeeper_settings(config.zookeeper_properties) if spec.mode == "zk" else {},
        features=pace.features() if spec.mode == "kraft" else {},
        topic_config=spec.topic_config,
        as_configured=bool(spec.producer_properties),
        workload=workload,
        operations=spec.operations if workload == WRITTEN else None,
    )
