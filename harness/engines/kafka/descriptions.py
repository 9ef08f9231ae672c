"""Asks each broker for all of its metadata after the recovery, until that is the newest."""

from fencepost.checkers.kafka.metadata.served_metadata import outdated
from fencepost.checkers.state.admin_requests import AdminRequests
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE
from fencepost.histories.header import Header

#: With less patience, a broker that is only slow would make the run UNKNOWN. The pause spares it a flood of requests.
_PATIENCE_US, _PAUSE_US = 60_000_000, 500_000


def record_descriptions(cluster: VirtualCluster) -> None:
    """Record the last description of each broker that is in service. One that gives none leaves the run in doubt."""
    if cluster.evidence is None:
        return
    metadata, clock, events = cluster.evidence.metadata, cluster.clock, cluster.recorder.events
    requests = AdminRequests(Header(mode="zk" if cluster.is_on_zookeeper else "kraft"), metadata)
    for event in events:
        if isinstance(event, ev.DeleteTopic):
            requests.take(event)
    outside = {node for event in events if isinstance(event, ev.Heal) for node in event.outside}
    # A migration that is stuck has had the whole recovery period.
    until_us = clock.now_us + (0 if cluster.is_stuck else _PATIENCE_US)
    for broker in cluster.brokers:
        while broker not in outside and cluster.is_running(broker) and metadata.is_unfenced(broker):
            value, is_late = cluster.observer.describe(broker), clock.now_us >= until_us or bool(cluster.doubts)
            if value is not None:
                described = ev.BrokerDescribed(0, 0, OBSERVE, ev.BrokerDescribed.F, node=broker, value=value)
                if is_late or not any(outdated(described, metadata, cluster.is_on_zookeeper, requests)):
                    cluster.recorder.observe(0, described.f, broker, None, value, None, None)
                    break
            elif is_late:
                cluster.give_up(f"broker {broker} has not described its metadata after the recovery")
                break
            clock.wait_for(lambda: False, _PAUSE_US)
