"""Sequences in which nodes lose contact while a change is in progress.

An operator requests a change, or leadership moves. Just then a response is lost, a controller pauses, or the first copy
of a retried request arrives. By then the change may have been applied, undone or applied again. The times are derived
from the timeouts after which the other nodes continue.
"""

from fencepost.histories.partition_names import topic_of
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, follower_of, hit_by, leader_of


def unanswered_change(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator requests a change, and the controller loses a connection while it writes the change."""
    topic = rng.choice(OPERATORS_TOPICS)
    asked = rng.weighted(
        (
            (Fault("create-topic", 0, at_us, None, {}, topic=topic), 2),
            (Fault("delete-topic", 0, at_us, None, {}, topic=topic), 1),
            (Fault("reassign-partition", 0, at_us, None, {}, partition=partition), 1),
        )
    )
    if timing.quorum == "zookeepers":
        # Most of these changes take five to eight consecutive writes.
        written = Trigger("zookeeper.committed", rng.between(3, 8), at_us)
        return [asked, Fault("reset", 0, None, written, ACTIVE, others=timing.quorum)]
    written = Trigger("controller.appended", rng.between(1, 2), at_us)
    return [asked, Fault("reset", 0, None, written, HERE, others=rng.choice(("brokers", "controllers")))]


def repeated_deletion(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator deletes a topic and creates it again.

    The request to delete is held and retried. Its first copy arrives when the new topic exists.
    """
    unread_us = timing.request_timeout_us + rng.between(timing.session_timeout_us, timing.session_timeout_us * 2)
    deleted_us = at_us + timing.session_timeout_us
    deaf = ACTIVE if timing.quorum == "controllers" else {"role": "standby-controller"}
    topic = rng.choice(OPERATORS_TOPICS)
    return [
        Fault("create-topic", 0, at_us, None, {}, topic=topic),
        Fault("hold", unread_us, deleted_us, None, deaf, others="brokers", direction="in"),
        Fault("delete-topic", 0, deleted_us + rng.between(0, timing.session_timeout_us // 4), None, {}, topic=topic),
        Fault(
            "create-topic",
            0,
            deleted_us + timing.request_timeout_us + timing.session_timeout_us // 2,
            None,
            {},
            topic=topic,
        ),
    ]


def unread_requests(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Requests to a broker are held past their timeout while a partition is reassigned twice.

    The senders retry, and the broker reads the first copies last.
    """
    unread_us = timing.request_timeout_us + rng.between(timing.session_timeout_us // 2, timing.session_timeout_us * 2)
    name = f"unread {at_us}"
    return [
        Fault("hold", unread_us, at_us, None, follower_of(partition), others="brokers", direction="in", name=name),
        *(
            Fault("reassign-partition", 0, at_us + moved_us, None, {}, partition=partition)
            for moved_us in (
                rng.between(0, timing.request_timeout_us // 2),
                timing.request_timeout_us + rng.between(0, timing.session_timeout_us // 2),
            )
        ),
    ]


def paused_controller(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower is killed and restarted twice, the second time while the active controller is paused.

    The next controller fences and unfences the follower. The old controller resumes, still believes it is active, and
    finds the leader's proposal to add the follower to the ISR.
    """
    session_us = timing.session_timeout_us
    name = f"returning {at_us}"
    down_us = session_us + rng.between(session_us // 4, session_us // 2)
    again_us = at_us + down_us + rng.between(session_us, session_us * 2)
    return [
        Fault("kill", down_us, at_us, None, follower_of(partition), name=name),
        Fault("kill", down_us, again_us, None, hit_by(name)),
        Fault("pause", down_us + rng.between(session_us // 4, session_us * 3 // 2), again_us, None, ACTIVE),
    ]


def deaf_follower(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower receives no metadata while leadership moves to the other follower and back.

    Only this follower has the old leader's last record. It then receives all the changes at once.
    """
    session_us = timing.session_timeout_us
    name = f"deaf {at_us}"
    parted_us = at_us + rng.between(session_us, session_us * 3 // 2)
    goes_us = parted_us + rng.between(session_us // 2, session_us * 3 // 2)
    back_us = goes_us + rng.between(session_us, session_us * 2)
    heard_us = back_us + rng.between(session_us // 3, session_us * 2)
    return [
        Fault("cut-roles", heard_us - at_us, at_us, None, follower_of(partition), others=timing.quorum, name=name),
        Fault(
            "link",
            goes_us - parted_us + session_us // 10,
            parted_us,
            None,
            {"role": "follower", "partition": partition, "but": name},
            leader_of(partition),
        ),
        Fault("shutdown", rng.between(500, session_us // 4), goes_us, None, leader_of(partition)),
        Fault("elect-leader", 0, back_us, None, {}, partition=partition, election="preferred"),
    ]


def change_while_leaderless(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """One leader after another stops until the partition has none.

    The first one returns, and the operator changes min.insync.replicas before the others return.
    """
    step_us = timing.session_timeout_us * 3 // 2
    kind = rng.choice(("shutdown", "kill"))
    partition = rng.choice(
        [partition for partition in timing.partitions if not partition.startswith("__")] or [partition]
    )
    return [
        *(
            Fault(kind, step_us * steps, at_us + position * step_us, None, leader_of(partition))
            for position, steps in enumerate((3, 4, 3))
        ),
        Fault(
            "alter-config",
            step_us * 2,
            at_us + step_us * 7 // 2,
            None,
            {},
            topic=topic_of(partition),
            setting="min.insync.replicas=3",
        ),
    ]


def changed_reassignment(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A reassignment cannot finish because a replica is down. The operator elects leaders and reassigns again."""
    step_us = rng.between(timing.session_timeout_us // 6, timing.session_timeout_us // 2)
    return [
        Fault("shutdown", step_us * 8, at_us, None, follower_of(partition)),
        *(
            Fault("reassign-partition", 0, at_us + steps * step_us, None, {}, partition=partition)
            for steps in (1, 3, 5, 7)
        ),
        *(
            Fault("elect-leader", 0, at_us + steps * step_us, None, {}, partition=partition, election="preferred")
            for steps in (2, 4, 6)
        ),
    ]
