"""Stories of senders that are no longer who they were when their request is read, or do not know that time went on.

What a request says of its sender (a broker epoch, a leader epoch, a generation, a producer's epoch) is compared with
what holds when it is read. Cuts of the network hardly ever delay a request by more than its sender's next life takes.
Here a socket is not read (`hold`) until that has begun, or the answer gets lost that would have told of a new epoch.
One seed of four has one to three such stories. They come from a stream of their own, so that all other seeds, and all
other faults, are as they would be without.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, FaultSequence, follower_of, leader_of, struck


def _keepers(rhythm: FaultTiming) -> str:
    """Whom brokers ask: with ZooKeeper the controller is one of them."""
    return "brokers" if rhythm.quorum == "zookeepers" else rhythm.quorum


def dead_broker(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker's heartbeats are not read; it dies, and they are when its successor has registered."""
    session_us = rhythm.session_timeout_us
    name = f"stuck broker {at_us}"
    return [
        Fault("hold", session_us * 2 + draws.between(0, session_us * 2), at_us, None, follower_of(partition),
              others=_keepers(rhythm), direction="out", name=name),
        Fault("kill", draws.between(500, session_us // 2), at_us + draws.between(session_us // 4, session_us // 2),
              None, struck(name)),
    ]


def dead_leader(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower is away for a moment, so that the leader asks for other ISRs. As it asks, it dies."""
    session_us = rhythm.session_timeout_us
    asked = Trigger("broker.isr-proposed", draws.between(1, 3), at_us)
    return [
        Fault("kill", draws.between(500, session_us), at_us, None, follower_of(partition)),
        Fault("hold", session_us * 2 + draws.between(0, session_us * 2), None, asked, HERE, others=_keepers(rhythm),
              direction="out"),
        Fault("kill", draws.between(500, session_us // 2), None, asked, HERE),
    ]


def slow_client(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """What a client has sent is not read before it has given that up, and joined its group again."""
    session_us = rhythm.client_session_us
    return [Fault(
        "hold", session_us + draws.between(session_us // 4, session_us * 2), at_us, None, {"role": "client"},
        others="brokers", direction="out")]


def left_behind_member(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A group begins a generation, and no member hears of it: their connections to the coordinator break just then."""
    begun = Trigger("coordinator.rebalanced", draws.between(1, 2), at_us)
    return [Fault("reset", 0, None, begun, HERE, others="clients")]


def dead_follower(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """What a follower fetches is not read; it loses power, and is read when its successor has less than it had."""
    session_us = rhythm.session_timeout_us
    name = f"stuck follower {at_us}"
    return [
        Fault("hold", session_us * 2 + draws.between(0, session_us * 2), at_us, None, follower_of(partition),
              others="brokers", direction="out", name=name),
        Fault("power-loss", draws.between(500, session_us // 4), at_us + draws.between(0, session_us // 4), None,
              struck(name)),
    ]


def replaced_process(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker restarts, and dies again before anybody reads what it asks. Its next process is taken, and is out of
    touch when the last one's request is read."""
    session_us = rhythm.session_timeout_us
    name = f"replaced {at_us}"
    restart_us = draws.between(500, session_us // 8)
    unread_us = at_us + draws.between(session_us // 4, session_us * 3 // 4)
    again_us = unread_us + draws.between(session_us // 8, session_us // 2)
    silent_us = again_us + restart_us + draws.between(session_us // 4, session_us)
    return [
        Fault("kill", restart_us, at_us, None, follower_of(partition), name=name),
        Fault("hold", session_us * 2 + draws.between(0, session_us), unread_us, None, ACTIVE, others="brokers",
              direction="in"),
        Fault("kill", restart_us, again_us, None, struck(name)),
        Fault("pause", session_us + draws.between(session_us // 4, session_us), silent_us, None, struck(name)),
    ]


def unheard_answer(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """What was asked for is done, and the connection breaks before the answer is there: who asked does not know that,
    and asks again."""
    if rhythm.quorum == "zookeepers":
        done = Trigger("zookeeper.committed", draws.between(1, 8), at_us + rhythm.replica_lag_us)
        broken = Fault("reset", 0, None, done, ACTIVE, others=rhythm.quorum)
    else:
        done = Trigger("controller.alter-partition", draws.between(1, 2), at_us + rhythm.replica_lag_us)
        broken = Fault("reset", 0, None, done, HERE, others="brokers")
    away_us = rhythm.replica_lag_us + draws.between(rhythm.replica_lag_us // 2, rhythm.replica_lag_us)
    return [Fault("link", away_us, at_us, None, follower_of(partition), leader_of(partition)), broken]


def late_news(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower fell out of the ISR and catches up, but has lost the controllers meanwhile. The leader hears late that
    it was fenced."""
    session_us = rhythm.session_timeout_us
    behind_us = rhythm.replica_lag_us * 3 // 2 + draws.between(0, rhythm.replica_lag_us // 2)
    latency_us = draws.between(session_us // 5, session_us // 2)
    silent_us = at_us + behind_us - session_us - draws.between(0, latency_us)
    name = f"fenced {at_us}"
    return [
        Fault("link", behind_us, at_us, None, follower_of(partition), leader_of(partition), name=name),
        Fault("cut-roles", session_us * 2, silent_us, None, struck(name), others=rhythm.quorum),
        Fault("slow", session_us * 2, silent_us, None, leader_of(partition), others=rhythm.quorum, direction="in",
              latency_us=latency_us),
    ]


def overtaken_proposal(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower restarts twice. The second time nobody reads that it is to be taken back. It is away when its leader
    asks again, and back, but out of its reach, when the first request is read."""
    session_us, name = rhythm.session_timeout_us, f"proposed {at_us}"
    again_us = at_us + session_us * 3 // 2
    away_us = max(rhythm.request_timeout_us, session_us) + draws.between(session_us // 4, session_us // 2)
    asked = Trigger("broker.isr-proposed", 1, again_us)
    return [
        Fault("shutdown", session_us // 2, at_us, None, follower_of(partition), name=name),
        Fault("shutdown", session_us // 2, again_us, None, struck(name)),
        Fault("hold", away_us + session_us, None, asked, HERE, others=_keepers(rhythm), direction="out"),
        Fault("pause", away_us, None, asked, struck(name)),
        Fault("link", away_us + session_us * 2, None, asked, struck(name), HERE),
    ]


STALE_SENDERS: tuple[FaultSequence, ...] = (
    dead_broker, dead_leader, dead_follower, slow_client, left_behind_member, replaced_process, unheard_answer,
    late_news,
)
