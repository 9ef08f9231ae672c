"""Stories of nodes that act by what was so a moment ago: a broker by the log that a follower had, a controller by what
only it has written, a coordinator by an office that another one holds by now.

Such a moment is short, and nothing is left of it once all have heard the news. So each story makes the way of the news
slow, or closes it, and lets go on what acts by the old state. One seed of three has up to three of these stories, from
a stream of their own, like those of `stale_senders`; some are told here more often than where they belong.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.interrupted_changes import (
    cut_coordinator,
    repeated_order,
    sleeping_controller,
    unread_orders,
)
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, FaultSequence, follower_of, struck

#: The topic of the workload whose settings these operators change.
_TOPIC = "orders"


def emptied_follower(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower loses power, and the end of its logs, and has just caught up again when it does so once more. The
    controller lets it in before it reaches the leaders, whose answers take long to come."""
    session_us = rhythm.session_timeout_us
    name = f"emptied {at_us}"
    restart_us = draws.between(500, session_us // 8)
    apart_us = restart_us + draws.between(session_us // 6, session_us // 2)
    joined = Trigger("broker.isr-committed", draws.between(1, 4), at_us + restart_us)
    return [
        Fault("power-loss", restart_us, at_us, None, follower_of(partition), name=name),
        Fault("power-loss", restart_us, None, joined, struck(name)),
        Fault("cut-roles", apart_us, None, joined, struck(name), others="brokers"),
        Fault("slow", apart_us + session_us, None, joined, struck(name), others="brokers", direction="in",
              latency_us=draws.between(session_us // 20, session_us // 3)),
    ]


def doubted_change(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The active controller has just lost its quorum, and takes a change that nobody else will know. The connection
    breaks before it answers, and the change is asked for again: as far as it knows, that is done."""
    asked_us = at_us + draws.between(0, rhythm.fetch_timeout_us // 4)
    written = Trigger("controller.appended", 1, asked_us)
    return [
        Fault("cut-roles", rhythm.fetch_timeout_us * 3 + draws.between(0, rhythm.session_timeout_us), at_us, None,
              ACTIVE, others=rhythm.quorum),
        # Nobody else asks for this value.
        Fault("alter-config", rhythm.session_timeout_us * 3, asked_us, None, {}, topic=_TOPIC,
              setting=f"retention.ms={at_us}"),
        Fault("reset", 0, None, written, HERE, others="brokers"),
    ]


def busy_controller(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The active controller cannot keep up: what it is told waits in its queue until it is old."""
    session_us = rhythm.session_timeout_us
    return [Fault("slow-controller", session_us * 2 + draws.between(0, session_us * 2), at_us, None, ACTIVE,
                  delay_us=draws.between(session_us // 100, session_us // 5))]


def last_order(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """An order that was repeated long ago is read at the very end, when nobody sends news any more that would mend what
    comes of it."""
    lasts_us = rhythm.request_timeout_us + rhythm.session_timeout_us * 3 // 2
    ends_us = rhythm.end_us - draws.between(1, rhythm.session_timeout_us // 2)
    return repeated_order(draws, rhythm, partition, max(rhythm.begin_us, ends_us - lasts_us))


def long_absence(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker loses all others up to the heal: whoever still waits for it is not helped by its return."""
    return [Fault("cut-roles", rhythm.end_us, at_us, None, follower_of(partition), others="brokers")]


def missed_change(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker is down while a topic is deleted and created anew, and finds the old one's logs on its disk."""
    topic, step_us = draws.choice(OPERATORS_TOPICS), rhythm.session_timeout_us // 2
    return [
        Fault("create-topic", 0, at_us, None, {}, topic=topic),
        Fault("kill", draws.between(step_us * 3, step_us * 5), at_us + step_us, None, {"role": "broker"}),
        Fault("delete-topic", 0, at_us + step_us * 2, None, {}, topic=topic),
        Fault("create-topic", 0, at_us + step_us * 3, None, {}, topic=topic),
    ]


STALE_STATE: tuple[FaultSequence, ...] = (
    emptied_follower, doubted_change, busy_controller, sleeping_controller, cut_coordinator, repeated_order,
    last_order,
)
#: With ZooKeeper controllers answer from the ensemble, and their queues are slow in other stories.
ZK_STALE_STATE: tuple[FaultSequence, ...] = (cut_coordinator, last_order, unread_orders)
