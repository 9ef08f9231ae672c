"""The rules that limit the time of a recovery, and their messages. `during_faults` checks them."""

from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAULT, Event
from fencepost.histories.vocabulary import MARKS

CONTROLLER = Rule(
    "ControllerBoundedTime",
    "While a majority of the voters or ZooKeeper servers is healthy, a controller becomes active within a time limit.",
    "KIP-631",
    assumes=INTACT_CLOCKS,
)
UNFENCED = Rule(
    "UnfencedBoundedTime",
    "A healthy broker is registered and unfenced within a time limit.",
    "KIP-631",
    assumes=INTACT_CLOCKS,
)
LEADER = Rule(
    "LeaderBoundedTime",
    "A partition whose leader or another ISR member is healthy has a working leader within a time limit.",
    "manual",
    assumes=INTACT_CLOCKS,
)
ISR = Rule(
    "IsrBoundedTime",
    "A healthy replica of a healthy leader joins the ISR within a time limit.",
    "manual",
    assumes=INTACT_CLOCKS,
)
COORDINATOR = Rule(
    "CoordinatorBoundedTime",
    "A healthy leader of an offsets partition loads its groups within a time limit.",
    "manual",
    assumes=INTACT_CLOCKS,
)
COMMIT = Rule(
    "CommitBoundedTime",
    "If the leader and enough ISR members are healthy, writes commit within a time limit, because lagging followers "
    "leave the ISR.",
    "manual",
    assumes=INTACT_CLOCKS,
)


#: rule -> the name of its limit in the header's `recovery_us`
LIMIT_NAMES = {UNFENCED: "brokers", LEADER: "brokers", ISR: "replicas", COORDINATOR: "groups", COMMIT: "replicas"}

#: A recovery that the cluster must make: (rule, partition or "", node or -1).
Recovery = tuple[Rule, str, int]

#: rule -> (what should have happened, what was the case instead)
_MESSAGES = {
    CONTROLLER: ("A controller should have become active", "There has been no active controller"),
    UNFENCED: ("Broker {node} should have been registered and unfenced", "It has been fenced or unregistered"),
    LEADER: ("Partition {key} should have had a working leader", "It has had none"),
    ISR: ("Broker {node} should have rejoined the ISR of {key}", "It has been out of the ISR"),
    COORDINATOR: ("The leader of {key} should have loaded its groups", "They have had no coordinator"),
    COMMIT: ("The leader of {key} should have committed its new records", "Its high watermark has not moved"),
}


def describe_missed_deadline(recovery: Recovery, since_us: int, due_us: int, now_us: int, faults: str) -> str:
    """Return the message for a recovery that has been pending since `since_us`. faults: those active at `now_us`."""
    rule, partition, node = recovery
    expected, actual = _MESSAGES[rule]
    healthy = (
        "A majority of the quorum was"
        if rule == CONTROLLER
        else ("The brokers involved, the controller and a majority of the quorum were")
    )
    others = (
        f"Faults elsewhere at {seconds(now_us)}: {faults}"
        if faults != "nothing"
        else (f"No fault was active at {seconds(now_us)}")
    )
    return (
        f"{expected.format(node=node, key=partition.partition('/')[0])} by {seconds(due_us)}. {actual} since "
        f"{seconds(since_us)}. {healthy} healthy. {others}."
    )


class SuspendedTime:
    """Adds up the time during which a time limit was suspended. causes: the kinds of fault that suspended it."""

    def __init__(self) -> None:
        self.total_us = 0
        self.causes: dict[str, None] = {}
        self._from_us = 0
        self._until_us = 0

    def suspend(self, event: Event, until_us: int) -> None:
        """Suspend the limit from this event to `until_us`. A time in the past ends the suspension."""
        self.count(event.time_us)
        self._until_us = until_us
        if event.type == FAULT and event.f not in MARKS and until_us > event.time_us:
            self.causes[event.f] = None

    def count(self, time_us: int) -> None:
        """Add the suspended time since the last call."""
        self.total_us += max(0, min(time_us, self._until_us) - self._from_us)
        self._from_us = time_us
