"""Enumerates the failures that `advise` simulates: each kind on each role, alone, in pairs, and during maintenance.

Each scenario belongs to a row of the answer's table, such as "power" or "two-nodes-disk". The `Layout` is a small
cluster with one partition of a topic and one of __consumer_offsets. It numbers its nodes by position: 0 leads both
partitions, positions below `brokers` are brokers, and the rest are `dedicated` controllers or ZooKeeper servers.
`replicas`, `offsets` and `quorum` list positions, and `controllers` those that can be the active controller.
`follower_orders` lists the followers with the topic's first and, if that differs, with those of the offsets first.

Nodes in the same role are interchangeable, so one stands for all. The roles are the leader (which is the group
coordinator too, see `layout`), a follower, the active controller, another member of the quorum, and each rack that
differs from the others in what it holds.

A few scenarios of each row are *key*: together they have the row's worst outcome, so a quick assessment runs only them.
Two facts choose them. A leader has records that no follower has fetched yet, and its loss needs an election, so its
failure is worse than a follower's. And a stop or an isolation destroys no more than a crash.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import combinations, product
from operator import gt
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.machines import Machine
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.advice.cluster.layout import Layout
from fencepost.harness.tools.advice.results.rows import EXPIRY, GC_PAUSE, ROWS
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.nemesis.core.faults import Fault

#: The kinds of failure by the names of their faults, mildest first.
STOP, CRASH, ISOLATION, POWER, DISK = KINDS = ("shutdown", "kill", "isolate", "power-loss", "wiped-disk")
LOG_DIRECTORY, FULL_DISK, PAUSE = "log-directory-failure", "full-disk", "pause"
LEADER = 0
PARTITION, OFFSETS_PARTITION = f"{TOPICS[0]}-0", f"{OFFSETS_TOPIC}-0"
#: These cover the others: a stop or an isolation destroys no more than a crash.
_KEY_KINDS = (CRASH, POWER, DISK)


class Hit(NamedTuple):
    """A fault on the node at a position.

    directory: for a log directory, its index or a partition in it.
    """

    kind: str
    position: int
    directory: int | str | None = None

    def fault(self, node_id: int) -> Fault:
        """Return the fault for this node id, without a time and a duration."""
        fault = Fault(self.kind, duration_us=0, target=f"node {node_id}")
        if isinstance(self.directory, str):
            return replace(fault, partition=self.directory, wiped=True)
        return fault if self.directory is None else replace(fault, directory=self.directory, wiped=True)


@dataclass(frozen=True, slots=True)
class FailureScenario:
    """One failure. Each step comes just after an acknowledgement. Nodes are repaired in the order in which they failed.

    last: faults that begin at once.
    earlier: faults that come before, one after the other.
    active: the position of the active controller at the start.
    is_settled: the cluster has adjusted to the earlier faults, and page caches are written back, before the last come.
    is_rolling: each of the earlier faults is repaired before the next.
    is_pause: no node fails, but the consumer group is stopped for days.
    """

    last: tuple[Hit, ...]
    active: int
    earlier: tuple[Hit, ...] = ()
    is_settled: bool = True
    is_rolling: bool = False
    is_pause: bool = False


class ScenarioInRow(NamedTuple):
    """A failure scenario, with the row of the result table that it belongs to.

    is_key: one of the few that together have the worst outcome of the row.
    """

    row: str
    scenario: FailureScenario
    is_key: bool


def scenarios(layout: Layout, only_key: bool = False) -> dict[str, list[FailureScenario]]:
    """The scenarios of each row that applies to the cluster, in the order of `ROWS`; key scenarios come first."""
    found: dict[str, dict[FailureScenario, None]] = {name: {} for name in ROWS}
    entries = [
        entry
        for enumerated in (_alone, _over_time, _log_directories, _in_pairs, _during_maintenance, _racks, _everywhere)
        for entry in enumerated(layout)
    ]
    for entry in sorted(entries, key=lambda entry: not entry.is_key):
        if entry.is_key or not only_key:
            found[entry.row][entry.scenario] = None
    return {name: list(listed) for name, listed in found.items() if listed}


def _by_kind(kind: str, intact: str, power: str, disk: str) -> str:
    return {POWER: power, DISK: disk}.get(kind, intact)


def _actives(layout: Layout) -> tuple[int, ...]:
    """Return where the active controller can be: on the leader, on another broker, or on a dedicated node."""
    return layout.controllers[:2] if layout.controllers[0] < layout.brokers else layout.controllers[:1]


def _quorum_roles(layout: Layout) -> tuple[int, ...]:
    """The leader of the quorum or ensemble and one other member."""
    return layout.quorum[:2]


def _alone(layout: Layout) -> Iterator[ScenarioInRow]:
    for kind, active in product(KINDS, _actives(layout)):
        yield from _replica_alone(layout, kind, active)
        yield from _controller_alone(layout, kind, active)


def _replica_alone(layout: Layout, kind: str, active: int) -> Iterator[ScenarioInRow]:
    row = "isolation" if kind == ISOLATION else _by_kind(kind, "broker", "power", "disk")
    # The first position is the leader's, if that can be the controller: then one failure needs two elections.
    has_worst_controller = active == layout.controllers[0]
    for position in (LEADER, *layout.followers[:1]):
        needs_election = position in (LEADER, active)
        # An isolation has its own row here, so only the stop is covered by another kind.
        is_key = kind != STOP and has_worst_controller and needs_election
        yield ScenarioInRow(row, FailureScenario((Hit(kind, position),), active), is_key)


def _controller_alone(layout: Layout, kind: str, active: int) -> Iterator[ScenarioInRow]:
    has_worst_controller = active == layout.controllers[0]
    # The other members of the quorum fail alike wherever the controller is, so they are tried with one position.
    positions = (active, *_quorum_roles(layout)) if has_worst_controller else (active,)
    for position in dict.fromkeys(positions):
        # A node that is a broker too loses its records with its power, which is no risk of being a controller.
        row = _by_kind(kind, "controller", "power" if position < layout.brokers else "controller", "controller-disk")
        # With ZooKeeper, the controller and the leader of the ensemble are two nodes.
        needs_election = position in (active, layout.quorum[0])
        is_key = kind in _KEY_KINDS and has_worst_controller and needs_election
        yield ScenarioInRow(row, FailureScenario((Hit(kind, position),), active), is_key)


def _over_time(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which a process pauses, a disk fills up, or offsets expire."""
    active = layout.controllers[0]
    yield ScenarioInRow(GC_PAUSE, FailureScenario((Hit(PAUSE, LEADER),), active), is_key=True)
    for position in (LEADER, *layout.replicas[1:2]):
        yield ScenarioInRow(
            "full-disk", FailureScenario((Hit(FULL_DISK, position),), active), is_key=position == LEADER
        )
    # The broker halts at its next write, which may come before a follower has fetched the last one.
    yield ScenarioInRow("full-disk", FailureScenario((Hit(CRASH, LEADER),), active), is_key=True)
    if layout.offsets:
        yield ScenarioInRow(EXPIRY, FailureScenario((), active, is_pause=True), is_key=True)


def _log_directories(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which one of several log directories fails.

    It is that of the test partition, that of the offsets, or the first, which holds the metadata log in KRaft mode.
    """
    holders: dict[int | str, tuple[int, ...]] = {
        PARTITION: layout.replicas,
        OFFSETS_PARTITION: layout.offsets,
        0: layout.replicas,
    }
    if layout.log_dirs < 2:
        return
    for directory, replicas in holders.items():
        for position in replicas[:2]:
            yield ScenarioInRow(
                "log-dir",
                FailureScenario((Hit(LOG_DIRECTORY, position, directory),), layout.controllers[0]),
                is_key=position == replicas[0],  # the leader
            )


def _in_pairs(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which two nodes fail at once. `_during_maintenance` has the pairs with a clean stop."""
    active = layout.controllers[0]
    roles = list(dict.fromkeys((LEADER, *layout.followers[:1], *_quorum_roles(layout))))
    pairs = list(combinations(roles, 2))
    if layout.dedicated:
        # With the quorum's leader alive, the loss of another member adds nothing to the failure of a broker.
        pairs = [pair for pair in pairs if pair[0] >= layout.brokers or pair[1] not in layout.quorum[1:]]
    # Two followers are interchangeable, so the order of their kinds does not matter.
    alike = [pair for pair in [layout.followers[:2]] if len(pair) == 2 and pair not in pairs]
    pairs += [(LEADER, order[0]) for order in layout.follower_orders[1:] if (LEADER, order[0]) not in pairs]
    for pair in (*pairs, *alike):
        for kinds in product(KINDS[1:], repeat=2):
            if pair in alike and KINDS.index(kinds[0]) < KINDS.index(kinds[1]):
                continue
            hits = sorted(map(Hit, kinds, pair, strict=False), key=lambda hit: -KINDS.index(hit.kind))
            # The row is that of the harsher kind, and is worst if both nodes get that kind.
            is_harshest = kinds[0] == kinds[1] and kinds[0] in _KEY_KINDS
            # Records are most at risk with their leader, and metadata with two members of the quorum.
            is_key = is_harshest and (LEADER in pair or pair == layout.quorum[:2])
            yield ScenarioInRow(_pair_row(hits[0].kind), FailureScenario(tuple(hits), active), is_key)


def _pair_row(kind: str) -> str:
    return _by_kind(kind, "two-nodes", "two-nodes-power", "two-nodes-disk")


def _hits(positions: Iterable[int], kind: str = STOP) -> tuple[Hit, ...]:
    return tuple(Hit(kind, position) for position in positions)


def _during_maintenance(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which a node fails while followers are stopped for maintenance.

    Stopping the leader would give the same state, because a follower takes over.
    """
    active = layout.controllers[0]
    for followers, down, kind in product(layout.follower_orders, range(1, len(layout.followers) + 1), KINDS):
        stops = _hits(followers[:down])
        row = _by_kind(kind, "crash", "power", "disk") + ("-during-maintenance" if down == 1 else "-several-down")
        for position in (LEADER, *followers[down : down + 1]):
            yield ScenarioInRow(
                row,
                FailureScenario((Hit(kind, position),), active, stops),
                is_key=kind in _KEY_KINDS and position == LEADER,
            )
        # The next two kinds of pair are never key: `_in_pairs` hits the same roles harder than with a stop.
        if down == 1 and layout.dedicated:
            yield ScenarioInRow(
                _pair_row(kind), FailureScenario((Hit(kind, layout.dedicated[0]),), active, stops), is_key=False
            )
    # A dedicated member of the quorum is stopped, and then the partition's leader or the quorum's leader fails.
    for kind, member in product(KINDS, layout.dedicated[1:2]):
        for position in (LEADER, layout.dedicated[0]):
            yield ScenarioInRow(
                _pair_row(kind), FailureScenario((Hit(kind, position),), active, _hits([member])), is_key=False
            )


def _racks(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which a whole rack fails.

    A rack is a key case if it has the leader, or more replicas or members of the quorum than the leader's rack.
    """
    active = layout.controllers[0]
    # How many nodes of each role a rack holds -> the positions in the first such rack.
    different: dict[tuple[int, ...], tuple[int, ...]] = {}
    for name in dict.fromkeys(rack for rack in layout.racks if rack is not None):
        members = tuple(position for position, rack in enumerate(layout.racks) if rack == name)
        roles = ((LEADER,), layout.replicas, layout.offsets, layout.quorum)
        different.setdefault(tuple(len(set(members).intersection(role)) for role in roles), members)
    for (held, members), kind in product(different.items(), KINDS):
        of_leader = next(iter(different))
        # The leader's rack covers every rack that holds no more nodes of any role.
        is_key = kind in _KEY_KINDS and (held == of_leader or any(map(gt, held, of_leader, strict=False)))
        hits = _hits(members, kind)
        yield ScenarioInRow("rack-disks" if kind == DISK else "rack", FailureScenario(hits, active), is_key)
        # The same failure while a broker of another rack is stopped.
        outside = ([member for member in (LEADER, *order) if member not in members] for order in layout.follower_orders)
        for other in dict.fromkeys(brokers[0] for brokers in outside if brokers):
            yield ScenarioInRow(
                "rack-disks-maintenance" if kind == DISK else "rack-during-maintenance",
                FailureScenario(hits, active, _hits([other])),
                is_key,
            )


def _everywhere(layout: Layout) -> Iterator[ScenarioInRow]:
    """Yield the scenarios in which all brokers restart or fail. They are so few that nearly all are key scenarios."""
    active = layout.controllers[0]
    brokers = range(layout.brokers)
    yield ScenarioInRow(
        "rolling-restart",
        FailureScenario((), active, _hits((*layout.dedicated, *brokers)), is_rolling=True),
        is_key=True,
    )
    for down in dict.fromkeys((tuple(brokers), (*layout.dedicated, *brokers))):
        # Dedicated controllers sync what they commit, so their power loss adds no loss of data.
        yield ScenarioInRow(
            "power-everywhere", FailureScenario(_hits(down, POWER), active), is_key=len(down) == layout.brokers
        )
    if layout.brokers < 2:
        return
    for kind in (STOP, CRASH):
        yield ScenarioInRow(
            "full-restart",
            FailureScenario((Hit(kind, LEADER),), active, _hits(brokers[1:], kind), is_settled=False),
            is_key=True,
        )
        yield ScenarioInRow(
            "last-replica-power",
            FailureScenario((Hit(POWER, LEADER),), active, _hits(layout.followers, kind), is_settled=False),
            is_key=True,
        )


def machine_scenario(layout: Layout, machine: Machine, kind: str) -> FailureScenario:
    """The failure of a machine that has the leader, and as many other replicas as its brokers and their racks allow."""
    racks = {site.rack for site in machine.sites if site.is_broker}
    brokers = range(layout.brokers)
    # With known racks, the machine can only hold replicas from as many racks as its brokers are in.
    if None not in racks and all(site.count == 1 for site in machine.sites):
        reachable = list(dict.fromkeys(layout.racks[: layout.brokers]))[: len(racks)]
        positions = [broker for broker in brokers if layout.racks[broker] in reachable][: machine.brokers]
    else:
        positions = list(brokers[: machine.brokers])
    hits = _hits(dict.fromkeys((*layout.quorum[: machine.voters], *positions)), kind)
    return FailureScenario(hits, layout.controllers[0])
