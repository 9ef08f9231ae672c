"""The kinds of failure that `advise` simulates, mildest first.

The names are stable, because CI jobs refer to them, as in `--must-survive power`.
"""

from dataclasses import dataclass

_RACKS = "needs brokers with broker.rack"
_TWO = "needs at least 2 brokers"
_THREE = "needs at least 3 replicas"


@dataclass(frozen=True, slots=True)
class Row:
    """One kind of failure.

    needs: why a cluster may not have this row.
    threat: its name in the JSON field `threats`, if it is listed there.
    """

    name: str
    failure: str
    needs: str = ""
    threat: str | None = None


RANDOM, EXPIRY = "random", "expired-offsets"
FULL_DISK, EXPIRED_RECORDS = "full-disk", "expired-records"
#: How long the group of the row EXPIRY has no members: a long weekend.
PAUSE_MINUTES = 3 * 1440
ROWS = {
    row.name: row
    for row in (
        Row("rolling-restart", "all nodes are restarted, one at a time"),
        Row("broker", "one broker stops or crashes"),
        Row("isolation", "one broker is cut off from the network"),
        Row("power", "one broker loses power", threat="power-of-one"),
        Row("controller", "one controller or ZooKeeper server fails and keeps its disk", threat="controller"),
        Row(FULL_DISK, "the disk of one broker is full"),
        Row("log-dir", "one of a broker's log directories is lost", "needs brokers with several log.dirs"),
        Row("disk", "one broker loses its disk", threat="disk-of-one"),
        Row("controller-disk", "one controller or ZooKeeper server loses its disk"),
        Row(EXPIRY, "a consumer group is stopped for three days", "needs enough brokers for __consumer_offsets"),
        Row(
            EXPIRED_RECORDS,
            "retention or compaction cleans a topic that must last",
            "needs the store of another program, or --permanent",
        ),
        Row("crash-during-maintenance", "one broker is down, and another stops, crashes or is cut off", _TWO),
        Row("power-during-maintenance", "one broker is down, and another loses power", _TWO),
        Row("disk-during-maintenance", "one broker is down, and another loses its disk", _TWO),
        Row("rack", "one rack stops, crashes, is cut off or loses power", _RACKS),
        Row("rack-disks", "one rack loses all its disks", _RACKS),
        Row("two-nodes", "two nodes fail at once, and neither loses power or its disk", "needs at least 2 nodes"),
        Row("two-nodes-power", "two nodes fail at once, one or both by power loss", "needs at least 2 nodes"),
        Row("two-nodes-disk", "two nodes fail at once, and one or both lose their disk", "needs at least 2 nodes"),
        Row(
            "rack-during-maintenance",
            "one broker is down, and another rack fails and keeps its disks",
            "needs at least 2 racks",
        ),
        Row(
            "rack-disks-maintenance",
            "one broker is down, and another rack loses all its disks",
            "needs at least 2 racks",
        ),
        Row("crash-several-down", "two or more brokers are down, and another stops, crashes or is cut off", _THREE),
        Row("power-several-down", "two or more brokers are down, and another loses power", _THREE),
        Row("disk-several-down", "two or more brokers are down, and another loses its disk", _THREE),
        Row("full-restart", "all brokers go down one by one, and the first one down returns first", _TWO, "first-back"),
        Row(
            "last-replica-power",
            "all replicas but one go down, and the last loses power seconds later",
            _TWO,
            "last-one-left",
        ),
        Row("power-everywhere", "all brokers lose power at once", threat="power-of-all"),
        Row(RANDOM, "random faults", threat="drawn"),
    )
}
#: The rows in which one node fails; and those with one ordinary failure, which may hit a whole rack.
ONE_NODE = frozenset(
    ("rolling-restart", "broker", "isolation", "power", "controller", "full-disk", "log-dir", "disk", "controller-disk")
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
