"""The themes of servers. Each makes every type of request stale that carries its epoch, and causes that request itself.

A receiver drops a request once it has read a newer connection of the same sender. So the sender of a held request must
not connect again before its release, and a deposed controller must not be elected again.
"""

from functools import partial

from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.generators.steps.choices import MILLISECOND_US
from fencepost.nemesis.generators.themes.opening import UNTIL_ENDED_US, Opening, after, node
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, hit_by, leader_of

#: No client uses this topic, so a theme knows its replicas.
_TOPIC = "passing-d"
_PARTITION = f"{_TOPIC}-0"
_CREATE, _DELETE = Fault("create-topic", topic=_TOPIC), Fault("delete-topic", topic=_TOPIC)


def deposed_controller(opening: Opening) -> None:
    """The requests and writes of a controller arrive after those of its successor."""
    if opening.timing.side == "zk":
        _deposed_in_zookeeper(opening)
    else:
        _deposed_in_quorum(opening)


def _deposed_in_zookeeper(opening: Opening) -> None:
    beat_us, session_us = opening.beat_us, opening.timing.session_timeout_us
    reorder = Fault("reassign-partition", partition=_PARTITION, replicas=opening.brokers[:3])
    for message, work, later_work in (
        ("LeaderAndIsrRequest", _CREATE, reorder),
        ("StopReplicaRequest", _DELETE, _CREATE),
    ):
        held = opening.hold(message, UNTIL_ENDED_US, ACTIVE)
        opening.inject(work)
        _replace_controller(opening, held, later_work)
    # An ISR change is written at once. The write arrives before the successor has touched its znode.
    opening.inject(_CREATE)
    for _ in range(2):
        _assign(opening, *opening.brokers[:2])
        claimed = Trigger("controller.claimed")
        write = Fault("hold", beat_us, target=HERE, others="zookeepers", direction="out", until=claimed)
        held = opening.inject(write, Trigger("received:AlterPartitionRequest", on=ACTIVE))
        opening.inject(Fault("reassign-partition", partition=_PARTITION, replicas=opening.brokers[:3]))
        opening.inject(Fault("delete-controller"), after(held))
        opening.wait(3)
    # A slow controller still has a broker's return in its queue.
    away = opening.inject(Fault("shutdown", 2 * beat_us, target=node(opening.brokers[0])))
    back = Trigger("broker.registered", by=away, after=away)
    opening.wait(1, beat_us // 2)
    opening.inject(Fault("slow-controller", 3 * beat_us, target=ACTIVE, delay_us=beat_us // 4))
    opening.inject(Fault("delete-controller"), back)
    opening.wait(6)
    # A long garbage collection: the controller wakes up with an expired session.
    pause_us = session_us + 5 * beat_us
    held = opening.hold("UpdateMetadataRequest", pause_us + beat_us, ACTIVE)
    opening.inject(_DELETE)
    opening.inject(Fault("pause", pause_us, target=hit_by(held)), after(held))
    opening.wait(2, pause_us)


def _replace_controller(opening: Opening, held: str, work: Fault) -> None:
    """Replace the sender of a held request. It is paused during each election, so that it cannot win."""
    pause = Fault("pause", opening.beat_us, target=hit_by(held))
    opening.inject(pause, after(held))
    opening.inject(Fault("delete-controller"), after(held))
    opening.wait(2)
    opening.outlast(partial(_inject, opening, pause, Fault("delete-controller")), partial(_inject, opening, work))
    opening.end(held)
    opening.wait()


def _inject(opening: Opening, *faults: Fault) -> None:
    for fault in faults:
        opening.inject(fault)
    opening.wait(2)


def _deposed_in_quorum(opening: Opening) -> None:
    election_us = 3 * opening.timing.fetch_timeout_us
    # The leader sleeps while its successor takes brokers back. The proposal for that comes on an old connection.
    opening.inject(_CREATE)
    _assign(opening, *opening.brokers[:2])
    _assign(opening, *opening.brokers[:3])
    pause_us = opening.timing.session_timeout_us + 2 * election_us
    opening.inject(Fault("pause", pause_us, target=ACTIVE))
    # On waking, the sleeper may fence one broker too. With two, the successor's epochs are still ahead.
    for follower in opening.brokers[1:3]:
        opening.wait(2)
        opening.inject(Fault("kill", opening.beat_us, target=node(follower)))
    opening.wait(1, pause_us - 4 * opening.beat_us)
    opening.hold("RaftFetchResponse", election_us, ACTIVE)
    opening.inject(_DELETE)
    opening.wait()
    # Further leaders are deposed before one voter has heard of them.
    for message in ("BeginQuorumEpochRequest", "VoteRequest"):
        opening.hold(message, 2 * election_us)
        opening.inject(Fault("pause", election_us, target=ACTIVE))
        opening.wait(2, election_us)
    opening.hold("EndQuorumEpochRequest", 2 * election_us)
    opening.inject(Fault("shutdown", election_us // 2, target=ACTIVE))
    opening.wait(1, 2 * election_us)


def _assign(opening: Opening, *replicas: int) -> None:
    """Give the theme's partition these replicas, and make the first its leader."""
    opening.inject(Fault("reassign-partition", partition=_PARTITION, replicas=list(replicas)))
    opening.wait(2)
    opening.inject(Fault("elect-leader", partition=_PARTITION, election="preferred"))
    opening.wait()


def _change_isr(opening: Opening, *replicas: int) -> None:
    """Remove the last replica and add it again, so that the leader proposes an ISR."""
    for kept in (replicas[:-1], replicas):
        _inject(opening, Fault("reassign-partition", partition=_PARTITION, replicas=list(kept)))


def _hold_proposal(opening: Opening, duration_us: int, until: Trigger | None = None) -> str:
    """Let the first broker propose the third for the ISR, and hold that request. Return the name of that fault."""
    leader, follower, added = opening.brokers[:3]
    _assign(opening, leader, follower)
    held = opening.hold("AlterPartitionRequest", duration_us, node(leader), until=until)
    opening.inject(Fault("reassign-partition", partition=_PARTITION, replicas=[leader, follower, added]))
    opening.wait(2)
    return held


def deposed_leader(opening: Opening) -> None:
    """A leader's proposals arrive when its partition has changed. Another leader sleeps through its replacement."""
    (leader, follower, added), timing = opening.brokers[:3], opening.timing
    opening.inject(_CREATE)
    # In KRaft, another order of the followers ends only the partition epoch.
    _hold_proposal(opening, 5 * opening.beat_us)
    _assign(opening, leader, added, follower)
    opening.wait(2)
    held = _hold_proposal(opening, UNTIL_ENDED_US)
    _assign(opening, follower, leader, added)
    opening.outlast(
        partial(_assign, opening, leader, follower, added), partial(_change_isr, opening, follower, leader, added)
    )
    opening.end(held)
    opening.wait(2)
    # The proposed follower is shutting down when the proposal arrives.
    _hold_proposal(opening, 5 * opening.beat_us)
    opening.inject(Fault("shutdown", 5 * opening.beat_us, target=node(added)))
    opening.wait(9)
    # The leader stops right after a commit, of which its followers know nothing yet.
    pause_us = timing.session_timeout_us + 5 * opening.beat_us
    paused = opening.inject(Fault("pause", pause_us, target=HERE), Trigger("broker.high-watermark"))
    unread = Fault("hold", pause_us + opening.beat_us, target=hit_by(paused), others="brokers", direction="out")
    opening.inject(unread, after(paused))
    opening.wait(3, pause_us)


def replaced_broker(opening: Opening) -> None:
    """Requests from, to and about a broker arrive when it has registered again."""
    opening.inject(_CREATE)
    opening.wait()
    if opening.timing.side == "zk":
        _replaced_in_zookeeper(opening)
    else:
        _replaced_in_quorum(opening)


def _replaced_in_zookeeper(opening: Opening) -> None:
    broker, beat_us = opening.brokers[0], opening.beat_us
    expiry = Fault("expire-session", target=node(broker))
    opening.inject(expiry)  # After this, another broker is the controller.
    opening.wait(4)
    registered = Trigger("broker.registered", on=node(broker))
    _hold_proposal(opening, 8 * beat_us, Trigger("broker.registered", delay_us=beat_us // 4, on=node(broker)))
    opening.inject(expiry)
    opening.wait(4)
    for message, work in (
        ("StopReplicaRequest", _DELETE),
        ("UpdateMetadataRequest", _CREATE),
        ("LeaderAndIsrRequest", Fault("reassign-partition", partition=_PARTITION, replicas=opening.brokers[:2])),
    ):
        held = opening.hold(message, 4 * beat_us, receiver=broker, until=registered)
        opening.inject(work)
        # The controller does not notice the new registration in time.
        opening.inject(Fault("pause", 3 * beat_us, target=hit_by(held)), after(held))
        opening.inject(expiry, after(held))
        opening.wait(5)
    held = opening.hold("ControlledShutdownRequest", 5 * beat_us, node(broker))
    opening.inject(Fault("shutdown", 6 * beat_us, target=node(broker)))
    opening.inject(expiry, after(held))
    opening.wait(6)


def _replaced_in_quorum(opening: Opening) -> None:
    (leader, _, added), beat_us = opening.brokers[:3], opening.beat_us
    # A new process can register only when the old session has expired.
    restart_us = opening.timing.session_timeout_us + 8 * beat_us
    _hold_proposal(opening, restart_us + 2 * beat_us)
    opening.inject(Fault("kill", MILLISECOND_US, target=node(added)))
    opening.wait(3, restart_us)
    registered = Trigger("controller.registered-broker", delay_us=beat_us // 4)
    _hold_proposal(opening, 2 * restart_us, registered)
    held = opening.hold("BrokerHeartbeatRequest", restart_us, node(leader), until=registered)
    opening.inject(Fault("kill", MILLISECOND_US, target=node(leader)), after(held))
    opening.wait(0, restart_us)


def classic_partitions(opening: Opening) -> None:
    """Jepsen's partitions in random order: one node, two halves, a bridge and a ring. Each outlasts a session."""
    rng, duration_us = opening.rng, opening.timing.session_timeout_us + 2 * opening.beat_us
    partitions = [
        Fault("isolate", duration_us, target=ACTIVE),
        Fault("halves", duration_us),
        Fault("bridge", duration_us, target=rng.choice(({"role": "server"}, leader_of(opening.timing.partitions[0])))),
        Fault("majorities-ring", duration_us),
    ]
    for partition in rng.shuffled(partitions):
        opening.inject(partition)
        opening.wait(rng.between(1, 3), duration_us)
