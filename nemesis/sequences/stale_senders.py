"""Sequences in which a request arrives after its sender has restarted or its epoch has ended.

The receiver compares the request's broker epoch or leader epoch with the current one. A network partition rarely delays
a request until the sender's next incarnation has begun. So these sequences `hold` the request until then, or lose the
response that carries the new epoch.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, follower_of, hit_by, leader_of


def _controller_nodes(timing: FaultTiming) -> str:
    """Return the type of node that runs the controller. In ZooKeeper mode it is a broker."""
    return "brokers" if timing.quorum == "zookeepers" else timing.quorum


def dead_broker(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker's heartbeats are held, and it is killed. They arrive after its next incarnation has registered."""
    session_us = timing.session_timeout_us
    name = f"stuck broker {at_us}"
    return [
        Fault(
            "hold",
            session_us * 2 + rng.between(0, session_us * 2),
            at_us,
            None,
            follower_of(partition),
            others=_controller_nodes(timing),
            direction="out",
            name=name,
        ),
        Fault(
            "kill",
            rng.between(500, session_us // 2),
            at_us + rng.between(session_us // 4, session_us // 2),
            None,
            hit_by(name),
        ),
    ]


def dead_follower(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower's fetches are held, and it loses power. They arrive when it has restarted with a shorter log."""
    session_us = timing.session_timeout_us
    name = f"stuck follower {at_us}"
    return [
        Fault(
            "hold",
            session_us * 2 + rng.between(0, session_us * 2),
            at_us,
            None,
            follower_of(partition),
            others="brokers",
            direction="out",
            name=name,
        ),
        Fault(
            "power-loss", rng.between(500, session_us // 4), at_us + rng.between(0, session_us // 4), None, hit_by(name)
        ),
    ]


def replaced_process(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker restarts, and is killed again while its registration is held.

    Its next incarnation registers, and is paused when the held registration arrives.
    """
    session_us = timing.session_timeout_us
    name = f"replaced {at_us}"
    restart_us = rng.between(500, session_us // 8)
    unread_us = at_us + rng.between(session_us // 4, session_us * 3 // 4)
    again_us = unread_us + rng.between(session_us // 8, session_us // 2)
    silent_us = again_us + restart_us + rng.between(session_us // 4, session_us)
    return [
        Fault("kill", restart_us, at_us, None, follower_of(partition), name=name),
        Fault(
            "hold",
            session_us * 2 + rng.between(0, session_us),
            unread_us,
            None,
            ACTIVE,
            others="brokers",
            direction="in",
        ),
        Fault("kill", restart_us, again_us, None, hit_by(name)),
        Fault("pause", session_us + rng.between(session_us // 4, session_us), silent_us, None, hit_by(name)),
    ]


def lost_response(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A request is applied, but the connection breaks before the response arrives. The sender retries."""
    if timing.quorum == "zookeepers":
        done = Trigger("zookeeper.committed", rng.between(1, 8), at_us + timing.replica_lag_us)
        broken = Fault("reset", 0, None, done, ACTIVE, others=timing.quorum)
    else:
        done = Trigger("controller.alter-partition", rng.between(1, 2), at_us + timing.replica_lag_us)
        broken = Fault("reset", 0, None, done, HERE, others="brokers")
    down_us = timing.replica_lag_us + rng.between(timing.replica_lag_us // 2, timing.replica_lag_us)
    return [Fault("link", down_us, at_us, None, follower_of(partition), leader_of(partition)), broken]


def overtaken_proposal(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower restarts twice. The second time, the proposal to add it to the ISR is held.

    The follower is paused when the leader retries. It is back, but cut off from the leader, when the first copy
    arrives.
    """
    session_us, name = timing.session_timeout_us, f"proposed {at_us}"
    again_us = at_us + session_us * 3 // 2
    down_us = max(timing.request_timeout_us, session_us) + rng.between(session_us // 4, session_us // 2)
    asked = Trigger("broker.isr-proposed", 1, again_us)
    return [
        Fault("shutdown", session_us // 2, at_us, None, follower_of(partition), name=name),
        Fault("shutdown", session_us // 2, again_us, None, hit_by(name)),
        Fault("hold", down_us + session_us, None, asked, HERE, others=_controller_nodes(timing), direction="out"),
        Fault("pause", down_us, None, asked, hit_by(name)),
        Fault("link", down_us + session_us * 2, None, asked, hit_by(name), HERE),
    ]
