"""The times of a run that follow from its configuration: the world's constants by profile, and the phases.

A run has a warm-up without faults, the time in which faults begin, the heal, the quiet phase within which liveness is
demanded, and the final reads.
"""

from dataclasses import dataclass, replace

from fencepost.model.configuration.effective import SHORTENED, EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.simulation import Physics

#: What is a time-out of the operating system's shrinks with Kafka's; what is the speed of hardware stays.
_SHORTENED = Physics(retransmission_us=20_000, dirty_expire_us=3_000_000)
_SHAPE = Shape()
_PHYSICS = {"campaign": _SHORTENED, SHORTENED: _SHORTENED}


def physics(profile: str, steady: bool = False) -> Physics:
    """The simulated world's constants under a profile; with `steady`, every latency is the least one."""
    return replace(_PHYSICS.get(profile, Physics()), jitter=not steady)


def quiet_us(mode: str, effective: EffectiveConfig) -> int:
    """Within this time after the heal a healthy cluster has recovered: the worst chain of `recovery_us`, each once."""
    return sum(recovery_us(mode, effective).values())


def steps_us(shape: Shape, effective: EffectiveConfig) -> int:
    """Within this time the operator of a migration does all that is left: each broker is restarted twice, each
    controller once, and whoever follows waits for the last one's replicas."""
    config = effective.kafka
    restart_us = config.broker_session_timeout_us + config.replica_lag_time_max_us // 2
    return (2 * shape.brokers + shape.controllers) * restart_us


def recovery_us(mode: str, effective: EffectiveConfig) -> dict[str, int]:
    """What recovery waits for, and for how long at most: every bound of a liveness rule is made of these.

    connections: requests time out over those that a fault left half dead. quorum: it finds a leader (three elections
    may fail). brokers: they register and are unfenced, or are found dead. replicas: leaders move, replicas catch up and
    return to the ISRs (two checks, and a fetch that waits). groups: they lose their dead members and rebalance.
    clients: their requests time out once.
    """
    config, client = effective.kafka, effective.client
    connections_us = max(config.controller_socket_timeout_us, config.replica_socket_timeout_us)
    if mode != "kraft":
        connections_us = max(connections_us, config.request_timeout_us)
    quorum_us = brokers_us = 0
    if mode != "kraft":
        quorum_us, brokers_us = _ensemble_us(effective), _registrations_us(effective)
    if mode != "zk":
        quorum_us += 3 * (config.controller_quorum_fetch_timeout_us + 2 * config.controller_quorum_election_timeout_us
                          + config.controller_quorum_election_backoff_max_us)
        brokers_us += 2 * config.broker_session_timeout_us + 2 * config.broker_heartbeat_interval_us
    replicas_us = (
        config.replica_lag_time_max_us * 3 // 2 + config.replica_fetch_backoff_us + config.replica_fetch_wait_max_us)
    groups_us = client.session_timeout_us + config.group_initial_rebalance_delay_us + client.heartbeat_interval_us
    return {
        "connections": connections_us, "quorum": quorum_us, "brokers": brokers_us, "replicas": replicas_us,
        "groups": groups_us, "clients": client.request_timeout_us}


def _ensemble_us(effective: EffectiveConfig) -> int:
    """ZooKeeper's servers find that their leader is gone, elect, synchronise, and clients try them in turn."""
    zookeeper = effective.zookeeper
    servers_us = zookeeper.tick_time_us * (zookeeper.sync_limit_ticks + zookeeper.init_limit_ticks)
    return 2 * (servers_us + zookeeper.max_notification_interval_us) + 3 * zookeeper.client_spin_delay_us


def _registrations_us(effective: EffectiveConfig) -> int:
    """Old sessions run out, restarted brokers register, a controller fails over, and perhaps once more."""
    return 3 * effective.zookeeper_session_timeout_us + effective.kafka.controlled_shutdown_retry_backoff_us


@dataclass(frozen=True, slots=True)
class Phases:
    """When a run's phases begin, in virtual microseconds since its start.

    faults: the first time at which a fault may begin. heal: every fault ends. final: clients begin the final reads.
    end: the run is over at the latest.
    """

    faults_us: int
    heal_us: int
    final_us: int
    end_us: int


def phases(mode: str, duration_us: int, effective: EffectiveConfig, shape: Shape = _SHAPE) -> Phases:
    """The phases of a run in which faults may strike until `duration_us`."""
    warm_up_us = min(duration_us // 10, 2 * effective.kafka.broker_session_timeout_us)
    final_us = duration_us + quiet_us(mode, effective)
    if mode == "migration":
        final_us += steps_us(shape, effective)
    return Phases(warm_up_us, duration_us, final_us, final_us + 2 * effective.client.default_api_timeout_us)
