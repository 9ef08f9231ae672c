"""The kinds of failure that `advise` simulates, mildest first.

The names are stable, because CI jobs refer to them, as in `--must-survive power`.
"""

from dataclasses import dataclass

_RACKS = "needs brokers with broker.rack"
_TWO = "needs at least 2 brokers"
_THREE = "needs at least 3 replicas"


@dataclass(frozen=True, slots=True)
class FailureRow:
    """One kind of failure.

    needs: why a cluster may not have this row.
    threat: its name in the JSON field `threats`, if it is listed there.
    """

    name: str
    failure: str
    needs: str = ""
    threat: str | None = None


RANDOM, EXPIRY = "random", "expired-offsets"
GC_PAUSE = "gc-pause"
FULL_DISK, EXPIRED_RECORDS = "full-disk", "expired-records"
#: How long the group of the row EXPIRY has no members: a long weekend.
PAUSE_MINUTES = 3 * 1440
ROWS = {
    row.name: row
    for row in (
        FailureRow("rolling-restart", "all nodes are restarted, one at a time"),
        FailureRow("broker", "one broker stops or crashes"),
        FailureRow("isolation", "one broker is cut off from the network"),
        FailureRow(GC_PAUSE, "one broker pauses until it has lost its partitions, and then goes on"),
        FailureRow("power", "one broker loses power", threat="power-of-one"),
        FailureRow("controller", "one controller or ZooKeeper server fails and keeps its disk", threat="controller"),
        FailureRow(FULL_DISK, "the disk of one broker is full"),
        FailureRow("log-dir", "one of a broker's log directories is lost", "needs brokers with several log.dirs"),
        FailureRow("disk", "one broker loses its disk", threat="disk-of-one"),
        FailureRow("controller-disk", "one controller or ZooKeeper server loses its disk"),
        FailureRow(EXPIRY, "a consumer group is stopped for three days", "needs enough brokers for __consumer_offsets"),
        FailureRow(
            EXPIRED_RECORDS,
            "retention or compaction cleans a topic that must last",
            "needs the state topic of another program, or --permanent",
        ),
        FailureRow("crash-during-maintenance", "one broker is down, and another stops, crashes or is cut off", _TWO),
        FailureRow("power-during-maintenance", "one broker is down, and another loses power", _TWO),
        FailureRow("disk-during-maintenance", "one broker is down, and another loses its disk", _TWO),
        FailureRow("rack", "one rack stops, crashes, is cut off or loses power", _RACKS),
        FailureRow("rack-disks", "one rack loses all its disks", _RACKS),
        FailureRow(
            "two-nodes", "two nodes fail at once, and neither loses power or its disk", "needs at least 2 nodes"
        ),
        FailureRow("two-nodes-power", "two nodes fail at once, one or both by power loss", "needs at least 2 nodes"),
        FailureRow(
            "two-nodes-disk", "two nodes fail at once, and one or both lose their disk", "needs at least 2 nodes"
        ),
        FailureRow(
            "rack-during-maintenance",
            "one broker is down, and another rack fails and keeps its disks",
            "needs at least 2 racks",
        ),
        FailureRow(
            "rack-disks-maintenance",
            "one broker is down, and another rack loses all its disks",
            "needs at least 2 racks",
        ),
        FailureRow(
            "crash-several-down", "two or more brokers are down, and another stops, crashes or is cut off", _THREE
        ),
        FailureRow("power-several-down", "two or more brokers are down, and another loses power", _THREE),
        FailureRow("disk-several-down", "two or more brokers are down, and another loses its disk", _THREE),
        FailureRow(
            "full-restart", "all brokers go down one by one, and the first one down returns first", _TWO, "first-back"
        ),
        FailureRow(
            "last-replica-power",
            "all replicas but one go down, and the last loses power seconds later",
            _TWO,
            "last-one-left",
        ),
        FailureRow("power-everywhere", "all brokers lose power at once", threat="power-of-all"),
        FailureRow(RANDOM, "random faults", threat="drawn"),
    )
}
#: The rows in which one node fails; and those with one ordinary failure, which may hit a whole rack.
ONE_NODE = frozenset(
    (
        "rolling-restart",
        "broker",
        "isolation",
        GC_PAUSE,
        "power",
        "controller",
        "full-disk",
        "log-dir",
        "disk",
        "controller-disk",
    )
)
ONE_FAILURE = ONE_NODE | {"rack"}
#: The rows of planned work, with at most one failure of a broker during it.
MAINTENANCE = frozenset(
    ("crash-during-maintenance", "power-during-maintenance", "disk-during-maintenance", "full-restart")
)


#: The rows in which some machines lose their power, and those in which some lose a disk.
LOSING_POWER = frozenset(
    (
        "power",
        "controller",
        "power-during-maintenance",
        "rack",
        "two-nodes-power",
        "rack-during-maintenance",
        "power-several-down",
        "last-replica-power",
        RANDOM,
    )
)
LOSING_DISKS = frozenset(
    (
        "full-disk",
        "log-dir",
        "disk",
        "controller-disk",
        "disk-during-maintenance",
        "rack-disks",
        "two-nodes-disk",
        "rack-disks-maintenance",
        "disk-several-down",
        RANDOM,
    )
)
