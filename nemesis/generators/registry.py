"""The registry of generators, and the weights of all episodes, groups and kinds.

Campaigns and the Hypothesis strategies choose from these tables. A seed uses a random subset of each
table (swarm testing; Groce et al., ISSTA 2012), so that no entry always masks another.

A *group* is the nodes that run one protocol. A *general* episode works on any group, and a *sequence* is a scripted one
for a particular weakness. Consecutive seeds cycle through the types of schedule in `ROUND`. So a *general seed* has
general episodes, and a *single seed* repeats one sequence.
"""

from dataclasses import dataclass

from fencepost.histories.modes import Mode
from fencepost.nemesis.core.fault_timing import Stressed
from fencepost.nemesis.generators import bursts, disk_episodes, groups, returns
from fencepost.nemesis.generators.generator import Generator, chain, during, mix, repeat, scripted, sometimes
from fencepost.nemesis.generators.groups import GroupOf
from fencepost.nemesis.generators.steps import (
    CRASH,
    DISCONNECT,
    LAG,
    REQUEST,
    SILENCE,
    break_election,
    break_exchange,
    change_again,
    contest,
    crash_at_write,
    cut_controller,
    cut_followers,
    cut_upstream,
    damage_log,
    delay_response,
    depose,
    disconnect_in_step,
    disturb,
    fail_write,
    follow_up,
    force_election,
    hand_over,
    hinder,
    hit_again,
    hold_message,
    hold_request,
    hold_until_step,
    impair_leader,
    interrupt,
    interrupt_load,
    interrupt_step,
    lag,
    lose_acknowledgements,
    miss,
    move_back,
    move_role,
    outlive_elections,
    overtake_request,
    pause_in_step,
    react,
    reconnect_clients,
    remove_follower,
    request,
    restart,
    shut_down_early,
    stall_at_write,
    stop_all,
    stretch,
    timed_fault,
)
from fencepost.nemesis.sequences import (
    handovers,
    interrupted_changes,
    kraft,
    migration,
    stale_senders,
    stale_state,
    zombies,
    zookeeper,
)
from fencepost.nemesis.sequences.kraft import FaultSequence


@dataclass(frozen=True, slots=True)
class GeneratorEntry:
    """A named generator of episodes, as a row of one of this module's tables.

    weight: how often it is chosen, relative to the other entries of its table.
    modes: where it applies. In a migration, `kraft` and `zk` mean the side that the seed targets.
    turns: the seeds that repeat one sequence take the sequences in rotation, and this one gets so many seeds of each
    rotation. Narrower time windows need more.
    quorum_weight: the weight in a series of episodes that hits only the quorum, if it differs.
    """

    name: str
    weight: int
    generate: Generator
    modes: tuple[Mode, ...] = ("kraft", "zk")
    turns: int = 0
    quorum_weight: int | None = None


def _under_stress(episode: Generator) -> Generator:
    """Run the episode in a healthy group, in a group without a follower, or while a member lags."""
    return mix((episode, 4), (during(remove_follower, episode, spares=True), 1), (during(lag, episode), 2))


def _general(name: str, in_quorum: int, elsewhere: int, generate: Generator) -> GeneratorEntry:
    return GeneratorEntry(name, elsewhere, generate, quorum_weight=in_quorum)


_BEGINNING = mix((disturb, 4), (request, 1))
#: Episodes without triggers. Real clusters can run them too.
TIMED = _general("timed-faults", 2, 4, repeat(timed_fault, 1, 3))
CAUSAL_CHAIN = _general(
    "causal-chain", 3, 4, _under_stress(chain(_BEGINNING, repeat(mix((react, 2), (follow_up, 1)), 1, 4)))
)
SUCCESSIVE_LEADERS = _general("successive-leaders", 6, 2, _under_stress(repeat(depose, 2, 5)))

#: The episodes that know no particular bug, with their weights in the quorum and in the other groups.
GENERAL: tuple[GeneratorEntry, ...] = (
    TIMED,
    CAUSAL_CHAIN,
    _general(
        "crash-at-write",
        5,
        2,
        _under_stress(chain(sometimes(_BEGINNING, 3, 4), repeat(crash_at_write, 1, 2), sometimes(follow_up, 1, 2))),
    ),
    _general("late-message", 3, 5, chain(sometimes(_BEGINNING, 3, 4), hold_message, repeat(follow_up, 0, 3))),
    SUCCESSIVE_LEADERS,
    _general("contested-election", 8, 1, _under_stress(chain(depose, contest))),
    _general("away-and-back", 1, 2, _under_stress(chain(sometimes(hold_message, 1, 2), depose, move_back))),
    _general("repeated-failure", 1, 2, _under_stress(chain(disturb, repeat(hit_again, 1, 3)))),
    _general("slow-recovery", 1, 4, repeat(chain(restart, sometimes(hinder, 3, 4)), 2, 3)),
    _general("unnoticed-restart", 1, 4, during(lag, repeat(restart, 1, 2))),
    _general("total-outage", 5, 1, repeat(stop_all, 2, 3)),
    _general("interrupted-request", 1, 4, chain(sometimes(cut_controller, 1, 2), request, interrupt)),
    _general("impaired-handover", 1, 4, during(impair_leader, chain(sometimes(_BEGINNING, 1, 2), hand_over))),
    _general("missed-changes", 1, 3, chain(request, miss, repeat(change_again, 1, 3))),
    _general("stalled-write", 4, 2, chain(disturb, stall_at_write, sometimes(follow_up, 1, 2))),
    _general("damaged-log", 1, 2, damage_log),
    _general("lost-acknowledgements", 1, 3, chain(mix((depose, 1), (restart, 1)), lose_acknowledgements)),
    _general("broken-exchanges", 8, 7, chain(_BEGINNING, repeat(break_exchange, 1, 2))),
    _general("failed-write", 1, 1, chain(fail_write, sometimes(follow_up, 1, 2))),
    _general("early-shutdown", 1, 2, chain(mix((disturb, 1), (restart, 1)), shut_down_early)),
)
_INTERRUPTED_STEP = chain(interrupt_step, sometimes(interrupt_load, 1, 3))
#: The episodes for coordinators and their clients. No hand-written sequence knows those groups, so a seed that would
#: use sequences repeats one of these.
AT_COORDINATORS = (
    GeneratorEntry("interrupted-step", 12, mix((_INTERRUPTED_STEP, 2), (during(stretch, _INTERRUPTED_STEP), 1))),
    GeneratorEntry("interrupted-load", 4, chain(mix((depose, 2), (hand_over, 1)), repeat(interrupt_load, 1, 2))),
    GeneratorEntry("lost-responses", 4, repeat(disconnect_in_step, 2, 5)),
    GeneratorEntry("slow-steps", 3, during(stretch, repeat(mix((pause_in_step, 2), (disconnect_in_step, 1)), 1, 3))),
    GeneratorEntry("overtaken-requests", 10, repeat(overtake_request, 4, 8)),
    GeneratorEntry("late-request", 6, chain(hold_until_step, sometimes(mix((hand_over, 1), (follow_up, 1)), 2, 3))),
    GeneratorEntry("late-responses", 6, repeat(delay_response, 3, 6)),
    GeneratorEntry("broken-steps", 4, chain(sometimes(hand_over, 1, 2), break_exchange)),
    GeneratorEntry("failing-appends", 3, cut_followers),
    GeneratorEntry("unaware-leader", 3, chain(cut_followers, cut_upstream, repeat(reconnect_clients, 1, 4))),
    GeneratorEntry("failing-write", 2, fail_write),
    GeneratorEntry("unanswered-handovers", 6, chain(hold_request, repeat(hand_over, 2, 4))),
)
#: The episode that hits the quorum while the cluster starts, and one in how many general seeds has it.
FIRST_START = GeneratorEntry(
    "first-start", 1, mix((repeat(depose, 3, 6), 4), (repeat(mix((react, 1), (crash_at_write, 1)), 1, 3), 1))
)
FIRST_START_ONE_IN = {"kraft": 2, "zk": 8}
#: The same for the quorum's first steps in a migration. They come only once, so random times seldom meet them.
FIRST_TAKEOVER, FIRST_TAKEOVER_ONE_IN = (
    GeneratorEntry("first-takeover", 1, mix((lose_acknowledgements, 2), (contest, 1))),
    2,
)
#: The other general seeds of a migration have this one.
STALLED_TAKEOVER = GeneratorEntry("stalled-takeover", 1, returns.stalled_takeover)
#: In this share of the general seeds, connections break as some of the nodes that were hit return.
BROKEN_RETURNS_PERCENT = 66
#: One in this many seeds loses a node permanently. A migration needs every node.
PERMANENT_LOSS_ONE_IN = 5
#: One in this many seeds falls quiet before the heal: of those that hit only coordinators, and of other general ones.
QUIET_COORDINATORS_ONE_IN, QUIET_ONE_IN = 2, 4
#: In one in this many of those, the last crash or isolation remains.
LASTING_ONE_IN = 3


def _name(sequence: FaultSequence) -> str:
    return sequence.__name__.replace("_", "-")


def _sequences(*rows: tuple[FaultSequence, int, int, int, int]) -> tuple[GeneratorEntry, ...]:
    """Return the entries for rows of (sequence, KRaft weight, KRaft turns, ZooKeeper weight, ZooKeeper turns)."""
    entries = []
    for sequence, kraft_weight, kraft_turns, zk_weight, zk_turns in rows:
        entries.append(GeneratorEntry(_name(sequence), kraft_weight, scripted(sequence), ("kraft",), kraft_turns))
        entries.append(GeneratorEntry(_name(sequence), zk_weight, scripted(sequence), ("zk",), zk_turns))
    return tuple(entry for entry in entries if entry.weight != _NO)


#: In a row of sequences: it does not apply to this mode.
_NO = -1
#: The hand-written sequences. One is kept only while it finds a known bug that `--faults general` finds rarely or
#: never; the comments name these bugs.
SEQUENCES = _sequences(
    # KIP-903, KAFKA-13091, KAFKA-15021, KAFKA-15221, LATE-ALTER-PARTITION
    (kraft.request_under_way, 2, 0, 2, 0),
    (kraft.returning_follower, 2, 3, 2, 0),
    (kraft.slow_reboot, 2, 0, 2, 0),
    (kraft.lagging_metadata, 2, 0, _NO, 0),
    (stale_senders.dead_follower, 1, 0, 1, 0),
    (stale_senders.overtaken_proposal, 1, 1, _NO, 0),
    (stale_state.emptied_follower, 2, 2, _NO, 0),
    (stale_state.long_absence, 1, 5, _NO, 0),
    # KAFKA-6361, KAFKA-7164, KAFKA-7395, KAFKA-13141
    (kraft.stale_follower, 2, 0, 2, 0),
    (handovers.alternating_leaders, 1, 2, 1, 1),
    (handovers.brief_leadership, 1, 0, _NO, 0),
    (handovers.deposed_by_election, 1, 1, 1, 1),
    (interrupted_changes.deaf_follower, 1, 2, 1, 0),
    # KAFKA-10661, VOTE-NOT-FSYNCED
    (kraft.contested_elections, 1, 0, _NO, 0),
    (kraft.split_vote, 2, 1, _NO, 0),
    (kraft.forgetful_winner, 2, 1, _NO, 0),
    # KAFKA-1096, KAFKA-6082, ZOMBIE-CTRL-STOP-REPLICA
    (zookeeper.zombie_controller, _NO, 0, 2, 0),
    (zookeeper.deleted_controller, _NO, 0, 4, 0),
    (zookeeper.delayed_deletion, _NO, 0, 2, 1),
    (zombies.replaced_controller, _NO, 0, 6, 2),
    # ZK-LOST-ALTER-PARTITION, ZK-LOST-NEW-PARTITION, ZK-REASSIGNMENT-CHANGED
    (interrupted_changes.unanswered_change, 1, 0, 1, 2),
    (interrupted_changes.changed_reassignment, _NO, 0, 1, 5),
    (stale_senders.lost_response, 1, 0, 1, 3),
    # LATE-CONTROL-REQUEST, LATE-FORWARDED-REQUEST, LATE-HEARTBEAT, LATE-REGISTRATION
    (interrupted_changes.unread_requests, 1, 0, 4, 0),
    (interrupted_changes.repeated_deletion, 2, 0, 1, 2),
    (stale_state.last_deletion, 1, 0, 3, 0),
    (stale_senders.dead_broker, 1, 0, 1, 0),
    (stale_senders.replaced_process, 1, 1, 1, 0),
    (handovers.isolated_commit, 1, 3, _NO, 0),  # KAFKA-20634
    (interrupted_changes.paused_controller, 2, 1, 1, 0),  # KAFKA-14154
    (interrupted_changes.change_while_leaderless, 1, 1, _NO, 0),  # ELR-CLEARED
    (stale_state.missed_change, 1, 1, _NO, 0),  # KAFKA-14616
    (zookeeper.half_synchronised, _NO, 0, 2, 1),  # ZOOKEEPER-3911
)
#: The hand-written sequences of a migration. A seed with sequences has each with the probability `weight` / 6.
MIGRATION_SEQUENCES = tuple(
    GeneratorEntry(_name(sequence), weight, scripted(sequence))
    for sequence, weight in (
        (migration.faults_at_states, 5),
        (migration.slow_operator, 3),
        (migration.rollback, 1),
        (migration.between_two_steps, 2),
        (migration.too_early, 2),
        (migration.unreachable_zookeeper, 2),
        (migration.last_write, 2),
        (migration.long_dual_write, 2),
    )
)
#: Any seed of a migration can have each of these, with the chance of its weight in 12.
AT_DUAL_WRITES = tuple(
    GeneratorEntry(_name(sequence), weight, scripted(sequence))
    for sequence, weight in ((migration.at_writes, 3), (migration.unwritten_changes, 4))
)

#: What consecutive seeds of the default campaign use: general episodes, several sequences, or one sequence repeatedly.
GENERAL_SEED, SEQUENCES_SEED, SINGLE_SEED = "general", "sequences", "single"
#: Some general and single seeds become this if the workload adds groups of coordinators.
COORDINATORS_SEED = "coordinators"
ROUND = (GENERAL_SEED, SEQUENCES_SEED, GENERAL_SEED, SINGLE_SEED, GENERAL_SEED)

#: The weight of each group.
GROUPS: tuple[tuple[GroupOf, int], ...] = (
    (groups.quorum, 5),
    (groups.controller, 3),
    (groups.replicas, 4),
    (groups.consumers, 2),
)
#: The group of each protocol that a feature stresses, and the episodes that drive such a group to its extremes.
STRESSED_GROUPS: dict[Stressed, GroupOf] = {
    Stressed.QUORUM: groups.quorum,
    Stressed.CONTROLLER: groups.controller,
    Stressed.REPLICAS: groups.replicas,
}
STRESSING = (
    *(
        GeneratorEntry(generator.__name__, 1, generator)
        for generator in (bursts.churn, bursts.backlog, bursts.succession, bursts.attrition)
    ),
    GeneratorEntry("forced-elections", 1, repeat(force_election, 1, 3)),
)
#: The episodes of a seed with late requests, and how many of each it has.
LATE_REQUESTS = (
    (GeneratorEntry("outlived-request", 1, returns.outlived_request), 2),
    (GeneratorEntry("forgotten-commit", 1, returns.forgotten_commit), 6),
)
#: The further episodes of a seed with a large quorum, and of one with uneven returns, each with its group.
IN_LARGE_QUORUM = ((GeneratorEntry("overtaken-follower", 1, returns.overtaken_follower), groups.quorum),)
UNEVEN_RETURNS = (
    (GeneratorEntry("overtaken-follower", 1, returns.overtaken_follower), groups.replicas),
    (GeneratorEntry("slow-return", 1, returns.slow_return), groups.controller),
    (GeneratorEntry("unclean-after-clean", 1, returns.unclean_after_clean), groups.replicas),
)
#: Those of a seed that hits rare messages.
AT_ELECTIONS = (
    GeneratorEntry("broken-election", 3, chain(move_role, break_election)),
    GeneratorEntry("across-elections", 1, chain(move_role, outlive_elections)),
)
#: The further episode of a seed with moves during an outage.
MOVES_DURING_OUTAGE = ((GeneratorEntry("moves-during-outage", 1, returns.moves_during_outage), groups.replicas),)
_BAD_START = GeneratorEntry(
    "start-on-bad-disk", 1, chain(disk_episodes.start_on_bad_disk, sometimes(disk_episodes.crash_in_recovery, 1, 3))
)
_SLOW_LOAD = chain(disk_episodes.slow_loads, mix((hand_over, 2), (depose, 1)), sometimes(interrupt_load, 1, 2))
_BAD_ACCESS = mix((disk_episodes.fail_access, 2), (disk_episodes.power_loss_while_down, 1))
#: Those of a seed with bad disks.
BAD_DISKS = (
    (_BAD_START, groups.replicas),
    (_BAD_START, groups.quorum),
    (GeneratorEntry("slow-load", 1, _SLOW_LOAD), groups.consumers),
    (GeneratorEntry("bad-access", 1, _BAD_ACCESS), groups.replicas),
)
#: The additional groups of a run with transactions.
TRANSACTION_GROUPS: tuple[tuple[GroupOf, int], ...] = (
    (groups.producers, 9),
    (groups.markers, 10),
    (groups.consumers, 5),
)
#: The additional group of a run that sets how its consumers rebalance or commit.
MEMBER_GROUPS: tuple[tuple[GroupOf, int], ...] = ((groups.members, 7),)
SHARING_GROUPS: tuple[tuple[GroupOf, int], ...] = ((groups.share_states, 7), (groups.share_leaders, 7))
MIGRATION_GROUPS: tuple[tuple[GroupOf, int], ...] = (*GROUPS, (groups.migration, 13))

#: The weight of each kind, by its effect. All other kinds have the effect `OTHER` and the weight 1.
KIND_WEIGHTS: dict[str, dict[str, int]] = {
    CRASH: {"kill": 8, "power-loss": 10, "shutdown": 4, "torn-tail": 1, "wiped-disk": 1},
    SILENCE: {"isolate": 10, "cut-roles": 6, "pause": 5, "one-way": 2, "link": 2, "expire-session": 3},
    LAG: {"slow": 6, "hold": 3, "slow-controller": 6, "slow-fsync": 2, "slow-node": 1, "stalled-disk": 1},
    DISCONNECT: {"reset": 3},
    REQUEST: {
        "reassign-partition": 4,
        "elect-leader": 4,
        "create-topic": 3,
        "delete-topic": 3,
        "alter-config": 6,
        "delete-controller": 4,
        "delay-migration": 4,
        "forget-broker": 3,
        "rush-broker": 2,
        "finalise-early": 2,
        "roll-back": 1,
        "hasty-roll-back": 1,
    },
}
