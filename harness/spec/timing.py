"""The times of a run that follow from its configuration.

A run has five phases: a warm-up, the fault phase, the heal, the recovery period and the final reads.
"""

from dataclasses import dataclass, replace

from fencepost.histories.header import RecoveryPart
from fencepost.histories.modes import Mode
from fencepost.histories.tiered_storage import CATCH_UP_ROUNDS
from fencepost.model.configuration.effective import SHORTENED, EffectiveConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.simulation import Latencies

#: The operating system's timeouts are shortened with Kafka's. The speed of the hardware stays the same.
_SHORTENED = Latencies(retransmission_us=20_000, dirty_expire_us=3_000_000)
#: A client may first have to end a transaction, of which each step can wait for a whole timeout.
FINAL_ROUNDS = 5
#: After those: for the last open operation, for the reads that it has outdated, and for a commit that was under way.
_FURTHER_ROUNDS = 3
_SHAPE = Shape()
_LATENCIES = {"campaign": _SHORTENED, SHORTENED: _SHORTENED}


def latencies(profile: str, steady: bool = False) -> Latencies:
    """Return the constants of the simulated network and disks. With `steady`, every latency is its minimum."""
    return replace(_LATENCIES.get(profile, Latencies()), jitter=not steady)


def recovery_period_us(mode: Mode, effective: EffectiveConfig) -> int:
    """Return the length of the recovery period: the sum of all parts of `recovery_us`."""
    return sum(recovery_us(mode, effective).values())


def steps_us(shape: Shape, effective: EffectiveConfig) -> int:
    """Return the time that the operator needs for the remaining steps of a migration.

    Each broker is restarted twice and each controller once. Each restart waits for the replicas of the previous one.
    """
    config = effective.kafka
    restart_us = config.broker_session_timeout_us + config.replica_lag_time_max_us // 2
    return (2 * shape.brokers + shape.controllers) * restart_us


def recovery_us(mode: Mode, effective: EffectiveConfig) -> dict[RecoveryPart, int]:
    """Return the longest time for each part of a recovery. The bounds of all liveness rules are sums of these.

    connections: requests time out on the half-open connections that a fault left.
    quorum: a leader is elected. Three elections may fail.
    brokers: they register and are unfenced, or are found dead.
    replicas: leaders move, and followers catch up and rejoin the ISR (two lag checks and one waiting fetch).
    groups: they remove dead members and rebalance.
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
        quorum_us += 3 * (
            config.controller_quorum_fetch_timeout_us
            + 2 * config.controller_quorum_election_timeout_us
            + config.controller_quorum_election_backoff_max_us
        )
        brokers_us += 2 * config.broker_session_timeout_us + 2 * config.broker_heartbeat_interval_us
    replicas_us = (
        config.replica_lag_time_max_us * 3 // 2 + config.replica_fetch_backoff_us + config.replica_fetch_wait_max_us
    )
    groups_us = client.session_timeout_us + config.group_initial_rebalance_delay_us + client.heartbeat_interval_us
    if client.uses_consumer_protocol:
        groups_us = max(
            groups_us,
            config.group_consumer_session_timeout_us
            + config.group_consumer_assignment_interval_us
            + config.group_consumer_heartbeat_interval_us,
        )
    return {
        "connections": connections_us,
        "quorum": quorum_us,
        "brokers": brokers_us,
        "replicas": replicas_us,
        "groups": groups_us,
        "clients": client.request_timeout_us,
    }


def tiering_us(effective: EffectiveConfig) -> int:
    """Return the time that tiered storage gets to catch up in a recovered cluster; 0 if there is none."""
    config = effective.kafka
    round_us = config.remote_task_interval_us + config.log_retention_check_interval_us
    return CATCH_UP_ROUNDS * round_us if config.remote_storage_enable else 0


def _ensemble_us(effective: EffectiveConfig) -> int:
    """Return the time in which ZooKeeper detects a dead leader, elects, synchronises, and clients reconnect."""
    zookeeper = effective.zookeeper
    servers_us = zookeeper.tick_time_us * (zookeeper.sync_limit_ticks + zookeeper.init_limit_ticks)
    return 2 * (servers_us + zookeeper.max_notification_interval_us) + 3 * zookeeper.client_spin_delay_us


def _registrations_us(effective: EffectiveConfig) -> int:
    """Return the time in which old sessions expire, brokers register, and the controller fails over up to twice."""
    return 3 * effective.zookeeper_session_timeout_us + effective.kafka.controlled_shutdown_retry_backoff_us


@dataclass(frozen=True, slots=True)
class Phases:
    """The start of each phase, in virtual microseconds since the start of the run.

    faults_us: the earliest fault.
    heal_us: all faults end.
    final_us: the final reads.
    end_us: the end, unless a client has not begun its final reads by then.
    """

    faults_us: int
    heal_us: int
    final_us: int
    end_us: int

    @property
    def latest_us(self) -> int:
        """The latest end of the run. A late client gets the time for the final reads again, a few times."""
        return self.final_us + (FINAL_ROUNDS + _FURTHER_ROUNDS) * (self.end_us - self.final_us)


def phases(mode: Mode, duration_us: int, effective: EffectiveConfig, shape: Shape = _SHAPE) -> Phases:
    """Return the phases of a run whose fault phase ends at `duration_us`."""
    warm_up_us = min(duration_us // 10, 2 * effective.kafka.broker_session_timeout_us)
    final_us = duration_us + recovery_period_us(mode, effective)
    if mode == "migration":
        final_us += steps_us(shape, effective)
    return Phases(warm_up_us, duration_us, final_us, final_us + 2 * effective.client.default_api_timeout_us)
