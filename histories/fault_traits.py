"""The traits of each kind of fault: the facts about it that code outside `nemesis.kinds` depends on.

Checkers, reports and real clusters ask for a trait and keep no lists of kinds. The table is in `histories` because the
checkers must not import the nemesis. Every kind needs a row in the table.

>>> has_trait("flap", Trait.CUTS_LINKS)
True
>>> sorted(kinds_with(Trait.DELAYS_FSYNC | Trait.DELAYS_TIMERS))
['late-timers', 'slow-fsync', 'stalled-disk']
"""

from enum import Flag, auto

#: The duration of a fault that lasts until the heal. It is just longer than the longest run, so nobody writes it.
UNTIL_HEALED_US = 86_400_000_001


class Trait(Flag):
    """One property of a kind of fault. Combine traits with `|`."""

    NONE = 0
    #: Happens in one instant, so the fault needs no duration.
    INSTANT = auto()

    #: No message gets through the affected links, all the time or repeatedly.
    CUTS_LINKS = auto()
    #: Partitions the whole cluster and has no target.
    SPLITS_CLUSTER = auto()
    #: Adds latency to links.
    DELAYS_MESSAGES = auto()
    #: Open connections deliver nothing until the fault ends. New connections work.
    HOLDS_MESSAGES = auto()
    #: Drops packets, which TCP retransmits.
    LOSES_PACKETS = auto()
    RESETS_CONNECTIONS = auto()
    #: Hits one connection, from the message of its trigger on.
    NEEDS_MESSAGE = auto()

    #: The target is paused until the fault ends.
    PAUSES_PROCESS = auto()
    #: The target's process ends at once and stays down until the fault ends.
    KILLS_PROCESS = auto()
    #: The target begins a controlled shutdown and stays down until the fault ends.
    SHUTS_DOWN_PROCESS = auto()
    #: Stops and starts processes several times.
    RESTARTS_REPEATEDLY = auto()
    #: The target keeps working, but more slowly.
    SLOWS_PROCESS = auto()
    DELAYS_TIMERS = auto()
    #: Acts on the Kafka controller, not on the process that hosts it.
    HITS_CONTROLLER = auto()

    #: Moves the wall clock. Monotonic time is not affected.
    MOVES_CLOCK = auto()

    DELAYS_FSYNC = auto()
    FILLS_DISK = auto()
    #: The target's writes fail, so its process may exit.
    FAILS_WRITES = auto()
    #: The target's reads fail, so its process may exit.
    FAILS_READS = auto()
    DELAYS_READS = auto()
    #: Acts on a server's machine, so a written fault also hits one whose process is down.
    HITS_MACHINE = auto()
    #: Destroys all data of the target. Skipped if that is the last copy, unless the fault is `asked` or `beyond`.
    WIPES_DISK = auto()
    #: Fails one of a broker's `log.dirs`.
    FAILS_LOG_DIRECTORY = auto()

    #: Adds a broker to the cluster or removes one.
    CHANGES_BROKERS = auto()
    #: Changes the voters of the metadata quorum, so the run needs a dynamic quorum (KIP-853).
    CHANGES_VOTERS = auto()
    ROLLS_BACK_MIGRATION = auto()

    #: Changes what brokers answer to real clients. It is injected when it first meets a request.
    MEETS_REQUESTS = auto()
    #: Hits the calls of a real application to a dependency. It is injected when it first meets one.
    MEETS_CALLS = auto()

    #: Cannot be injected into a real server from outside.
    SIMULATION_ONLY = auto()
    #: On a real server it needs Fencepost's LD_PRELOAD library.
    NEEDS_PRELOAD = auto()
    #: Hits single reads or writes of files, which only whole Kafka has. It is injected when it first meets one.
    MEETS_ACCESSES = auto()


#: Why other clusters lack the kinds that have `MEETS_ACCESSES`.
NEEDS_WHOLE_KAFKA = "only whole Kafka can inject this fault"
#: With either, a server takes a log directory offline, or exits.
FAILS_IO = Trait.FAILS_READS | Trait.FAILS_WRITES
#: The kinds with their traits, by the part of a cluster that they affect, the mildest first.
TRAITS_BY_PLANE: dict[str, dict[str, Trait]] = {
    "network": {
        "isolate": Trait.CUTS_LINKS,
        "one-way": Trait.CUTS_LINKS,
        "cut-roles": Trait.CUTS_LINKS,
        "link": Trait.CUTS_LINKS,
        "slow": Trait.DELAYS_MESSAGES,
        "halves": Trait.CUTS_LINKS | Trait.SPLITS_CLUSTER,
        "majorities-ring": Trait.CUTS_LINKS | Trait.SPLITS_CLUSTER,
        "bridge": Trait.CUTS_LINKS,
        "flap": Trait.CUTS_LINKS,
        "latency-spikes": Trait.DELAYS_MESSAGES,
        "loss": Trait.LOSES_PACKETS,
        "hold": Trait.HOLDS_MESSAGES,
        "hold-message": Trait.HOLDS_MESSAGES | Trait.NEEDS_MESSAGE | Trait.SIMULATION_ONLY,
        "reset-at-message": Trait.RESETS_CONNECTIONS | Trait.NEEDS_MESSAGE | Trait.INSTANT | Trait.SIMULATION_ONLY,
        "reset": Trait.RESETS_CONNECTIONS | Trait.INSTANT,
        "store-outage": Trait.CUTS_LINKS | Trait.SIMULATION_ONLY,
        "slow-store": Trait.DELAYS_MESSAGES | Trait.SIMULATION_ONLY,
        "lose-store-answers": Trait.SIMULATION_ONLY,
    },
    "process": {
        "pause": Trait.PAUSES_PROCESS,
        "kill": Trait.KILLS_PROCESS,
        "power-loss": Trait.KILLS_PROCESS | Trait.HITS_MACHINE | Trait.NEEDS_PRELOAD,
        "shutdown": Trait.SHUTS_DOWN_PROCESS,
        "controller-exception": Trait.HITS_CONTROLLER | Trait.INSTANT | Trait.SIMULATION_ONLY,
        "late-timers": Trait.DELAYS_TIMERS | Trait.SIMULATION_ONLY,
        "full-queue": Trait.SIMULATION_ONLY,
        "stutter": Trait.SLOWS_PROCESS,
        "restart-loop": Trait.RESTARTS_REPEATEDLY,
        "rolling-restart": Trait.RESTARTS_REPEATEDLY,
        "slow-node": Trait.SLOWS_PROCESS | Trait.SIMULATION_ONLY,
        "expire-session": Trait.INSTANT,
        "slow-controller": Trait.HITS_CONTROLLER | Trait.SLOWS_PROCESS | Trait.SIMULATION_ONLY,
        "delete-controller": Trait.HITS_CONTROLLER | Trait.INSTANT,
    },
    "clock": {
        "clock-jump": Trait.MOVES_CLOCK | Trait.INSTANT | Trait.NEEDS_PRELOAD,
        "clock-skew": Trait.MOVES_CLOCK | Trait.NEEDS_PRELOAD,
        "clock-drift": Trait.MOVES_CLOCK | Trait.NEEDS_PRELOAD,
    },
    "disk": {
        "slow-fsync": Trait.DELAYS_FSYNC | Trait.HITS_MACHINE | Trait.NEEDS_PRELOAD,
        "stalled-disk": Trait.DELAYS_FSYNC | Trait.HITS_MACHINE | Trait.NEEDS_PRELOAD,
        "full-disk": Trait.FILLS_DISK | Trait.FAILS_WRITES | Trait.HITS_MACHINE,
        "io-error": Trait.FAILS_WRITES | Trait.HITS_MACHINE | Trait.NEEDS_PRELOAD,
        "log-directory-gone": Trait.KILLS_PROCESS,
        "torn-tail": Trait.KILLS_PROCESS | Trait.SIMULATION_ONLY,
        "corrupted-record": Trait.SIMULATION_ONLY,
        "wiped-disk": Trait.KILLS_PROCESS | Trait.WIPES_DISK,
        "log-directory-failure": Trait.FAILS_LOG_DIRECTORY,
        "slow-reads": Trait.DELAYS_READS | Trait.HITS_MACHINE | Trait.MEETS_ACCESSES,
        "read-error": Trait.FAILS_READS | Trait.HITS_MACHINE | Trait.MEETS_ACCESSES,
        "write-error": Trait.FAILS_WRITES | Trait.HITS_MACHINE | Trait.MEETS_ACCESSES,
    },
    "administration": {
        "reassign-partition": Trait.INSTANT,
        "elect-leader": Trait.INSTANT,
        "create-topic": Trait.INSTANT,
        "add-partition": Trait.SIMULATION_ONLY,
        "delete-topic": Trait.INSTANT,
        "alter-config": Trait.NONE,
        "retention": Trait.INSTANT | Trait.SIMULATION_ONLY,
        "add-broker": Trait.CHANGES_BROKERS,
        "remove-broker": Trait.CHANGES_BROKERS | Trait.SHUTS_DOWN_PROCESS,
        "unregister-broker": Trait.CHANGES_BROKERS,
        "add-controller": Trait.CHANGES_VOTERS,
        "remove-controller": Trait.CHANGES_VOTERS,
        "move-controller": Trait.CHANGES_VOTERS | Trait.INSTANT,
        "delay-migration": Trait.NONE,
        "forget-broker": Trait.NONE,
        "rush-broker": Trait.NONE,
        "finalise-early": Trait.NONE,
        "roll-back": Trait.ROLLS_BACK_MIGRATION | Trait.INSTANT,
        "hasty-roll-back": Trait.ROLLS_BACK_MIGRATION | Trait.INSTANT,
    },
    "protocol": {
        "fail": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "throttle": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "stale-metadata": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "close-idle": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "evict-fetch-sessions": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "refuse-login": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
        "expire-login": Trait.MEETS_REQUESTS | Trait.SIMULATION_ONLY,
    },
    "dependency": {
        "refuse-calls": Trait.MEETS_CALLS | Trait.SIMULATION_ONLY,
        "slow-calls": Trait.MEETS_CALLS | Trait.SIMULATION_ONLY,
        "reject-calls": Trait.MEETS_CALLS | Trait.SIMULATION_ONLY,
        "lose-answers": Trait.MEETS_CALLS | Trait.SIMULATION_ONLY,
    },
}
#: The traits of every kind, by the kind's name.
TRAITS = {kind: traits for kinds in TRAITS_BY_PLANE.values() for kind, traits in kinds.items()}


def has_trait(kind: str, traits: Trait) -> bool:
    """Return whether the kind has at least one of `traits`. A name that is not a kind, such as `heal`, has none."""
    return bool(TRAITS.get(kind, Trait.NONE) & traits)


def kinds_with(traits: Trait) -> tuple[str, ...]:
    """Return the names of the kinds that have at least one of `traits`."""
    return tuple(kind for kind in TRAITS if has_trait(kind, traits))
