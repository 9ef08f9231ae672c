"""Stories of changes that are under way when those who make them lose touch with one another.

An operator asks for something, or a partition's leadership moves, and just then an answer is lost, a controller sleeps,
or somebody reads the first copy of what was sent again long ago. By then the same has been done, undone or done anew.
The times follow from the time-outs after which the others go on without him. One seed of four has one or two such
stories, from a stream of their own, like those of `stale_senders`.
"""

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, FaultSequence, follower_of, leader_of, struck


def unheard_change(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Operators ask for a change, and who carries it out loses a connection while it is being written."""
    topic = draws.choice(OPERATORS_TOPICS)
    asked = draws.weighted((
        (Fault("create-topic", 0, at_us, None, {}, topic=topic), 2),
        (Fault("delete-topic", 0, at_us, None, {}, topic=topic), 1),
        (Fault("reassign-partition", 0, at_us, None, {}, partition=partition), 1)))
    if rhythm.quorum == "zookeepers":
        # Most of these changes are five to eight writes, one after the other.
        written = Trigger("zookeeper.committed", draws.between(3, 8), at_us)
        return [asked, Fault("reset", 0, None, written, ACTIVE, others=rhythm.quorum)]
    written = Trigger("controller.appended", draws.between(1, 2), at_us)
    return [asked, Fault("reset", 0, None, written, HERE, others=draws.choice(("brokers", "controllers")))]


def repeated_order(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Operators delete a topic and create it anew. What asks for the deletion is not read at first and sent again; the
    first copy is read when the new topic is there."""
    unread_us = rhythm.request_timeout_us + draws.between(rhythm.session_timeout_us, rhythm.session_timeout_us * 2)
    deleted_us = at_us + rhythm.session_timeout_us
    deaf = ACTIVE if rhythm.quorum == "controllers" else {"role": "standby-controller"}
    topic = draws.choice(OPERATORS_TOPICS)
    return [
        Fault("create-topic", 0, at_us, None, {}, topic=topic),
        Fault("hold", unread_us, deleted_us, None, deaf, others="brokers", direction="in"),
        Fault("delete-topic", 0, deleted_us + draws.between(0, rhythm.session_timeout_us // 4), None, {}, topic=topic),
        Fault("create-topic", 0, deleted_us + rhythm.request_timeout_us + rhythm.session_timeout_us // 2, None, {},
              topic=topic),
    ]


def unread_orders(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker does not read what it is sent for longer than others wait for its answer, while the partition moves and
    moves again: they send all of it once more, and the broker reads the first copies last."""
    unread_us = rhythm.request_timeout_us + draws.between(rhythm.session_timeout_us // 2, rhythm.session_timeout_us * 2)
    name = f"unread {at_us}"
    return [
        Fault("hold", unread_us, at_us, None, follower_of(partition), others="brokers", direction="in", name=name),
        *(Fault("reassign-partition", 0, at_us + moved_us, None, {}, partition=partition)
          for moved_us in (draws.between(0, rhythm.request_timeout_us // 2),
                           rhythm.request_timeout_us + draws.between(0, rhythm.session_timeout_us // 2))),
    ]


def sleeping_controller(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower dies and comes back; then it does so again while the active controller sleeps. The next controller
    fences it and lets it in again. As the first one wakes up, not knowing yet that it is deposed, it finds the leader's
    proposal to take the follower back."""
    session_us = rhythm.session_timeout_us
    name = f"returning {at_us}"
    away_us = session_us + draws.between(session_us // 4, session_us // 2)
    again_us = at_us + away_us + draws.between(session_us, session_us * 2)
    return [
        Fault("kill", away_us, at_us, None, follower_of(partition), name=name),
        Fault("kill", away_us, again_us, None, struck(name)),
        Fault("pause", away_us + draws.between(session_us // 4, session_us * 3 // 2), again_us, None, ACTIVE),
    ]


def deaf_follower(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower hears nothing of metadata. Its leader has a record that only it has taken, hands over to the other
    follower, which goes on without that record, and leads again when the first one hears of it all at once."""
    session_us = rhythm.session_timeout_us
    name = f"deaf {at_us}"
    parted_us = at_us + draws.between(session_us, session_us * 3 // 2)
    goes_us = parted_us + draws.between(session_us // 2, session_us * 3 // 2)
    back_us = goes_us + draws.between(session_us, session_us * 2)
    heard_us = back_us + draws.between(session_us // 3, session_us * 2)
    return [
        Fault("cut-roles", heard_us - at_us, at_us, None, follower_of(partition), others=rhythm.quorum, name=name),
        Fault("link", goes_us - parted_us + session_us // 10, parted_us, None,
              {"role": "follower", "partition": partition, "but": name}, leader_of(partition)),
        Fault("shutdown", draws.between(500, session_us // 4), goes_us, None, leader_of(partition)),
        Fault("elect-leader", 0, back_us, None, {}, partition=partition, election="preferred"),
    ]


def cut_coordinator(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A coordinator is cut off from controllers and brokers, and its clients still reach it."""
    homes = [home for home in rhythm.partitions if home.startswith(OFFSETS_TOPIC)]
    cut_us = rhythm.session_timeout_us * 2 + draws.between(0, rhythm.session_timeout_us * 2)
    name = f"cut {at_us}"
    return [
        Fault("cut-roles", cut_us, at_us, None, leader_of(draws.choice(homes or [partition])), others=rhythm.quorum,
              name=name),
        Fault("cut-roles", cut_us, at_us, None, struck(name), others="brokers"),
    ]


def change_in_the_dark(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """One leader after the other goes, until a partition has none. The first one is back, and operators try to help by
    another setting before the others are."""
    step_us = rhythm.session_timeout_us * 3 // 2
    kind = draws.choice(("shutdown", "kill"))
    partition = draws.choice([each for each in rhythm.partitions if not each.startswith("__")] or [partition])
    return [
        *(Fault(kind, step_us * steps, at_us + place * step_us, None, leader_of(partition))
          for place, steps in enumerate((3, 4, 3))),
        Fault("alter-config", step_us * 2, at_us + step_us * 7 // 2, None, {}, topic=partition.rpartition("-")[0],
              setting="min.insync.replicas=3"),
    ]


def changed_mind(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A partition's move cannot end, for a replica is down. Operators elect leaders meanwhile, and move it again."""
    step_us = draws.between(rhythm.session_timeout_us // 6, rhythm.session_timeout_us // 2)
    return [
        Fault("shutdown", step_us * 8, at_us, None, follower_of(partition)),
        *(Fault("reassign-partition", 0, at_us + steps * step_us, None, {}, partition=partition)
          for steps in (1, 3, 5, 7)),
        *(Fault("elect-leader", 0, at_us + steps * step_us, None, {}, partition=partition, election="preferred")
          for steps in (2, 4, 6)),
    ]


INTERRUPTED_CHANGES: tuple[FaultSequence, ...] = (
    unheard_change, repeated_order, unread_orders, sleeping_controller, deaf_follower, cut_coordinator,
)
