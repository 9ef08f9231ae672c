"""Computes how long a process can pause, as for garbage collection, before that causes a failover."""

from typing import NamedTuple

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec


class PauseLimit(NamedTuple):
    """The pauses after which a node loses its role. Times are virtual microseconds.

    timeout_us: the timeout that decides.
    earliest_us: the shortest pause that can be enough. It begins just before the node's next sign of life is due.
    """

    role: str
    setting: str
    timeout_us: int
    earliest_us: int


def pause_limits(spec: RunSpec) -> list[PauseLimit]:
    """Return the pause limit of a broker, and then that of the leader of the quorum if another member can take over."""
    config = config_of(spec)
    kafka = config.kafka
    if spec.mode == "kraft":
        session_us, fetch_us = kafka.broker_session_timeout_us, kafka.controller_quorum_fetch_timeout_us
        earliest_us = max(0, session_us - kafka.broker_heartbeat_interval_us)
        broker = PauseLimit("a broker", "broker.session.timeout.ms", session_us, earliest_us)
        earliest_us = max(0, fetch_us - kafka.raft_max_fetch_wait_us)
        leader = PauseLimit("the active controller", "controller.quorum.fetch.timeout.ms", fetch_us, earliest_us)
        return [broker, leader] if spec.shape.controllers > 1 else [broker]
    session_us, tick_us = config.zookeeper_session_timeout_us, config.zookeeper.tick_time_us
    is_capped = session_us < kafka.zookeeper_session_timeout_us
    setting = "ZooKeeper's maxSessionTimeout" if is_capped else "zookeeper.session.timeout.ms"
    # A client pings after a third of its session, and a leader twice in a tick.
    broker = PauseLimit("a broker", setting, session_us, session_us * 2 // 3)
    sync_us = tick_us * config.zookeeper.sync_limit_ticks
    leader = PauseLimit("ZooKeeper's leader", "syncLimit ticks", sync_us, sync_us - tick_us // 2)
    return [broker, leader] if spec.shape.zookeepers > 1 else [broker]
