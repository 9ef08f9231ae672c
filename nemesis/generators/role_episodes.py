"""Four general episodes that follow one node through several steps, while clients change what it stores.

Random faults seldom hit the same node three times in the right order, with the right changes in between. So some seeds
begin with these episodes, in their still healthy cluster. Each applies to each `Holder`: a member of the quorum, or a
broker with any of its roles and logs. The `Changes` come from the workload's generators.
"""

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import cycle
from typing import NamedTuple, Protocol

from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators.holders import BrokerHolder, Holder, QuorumHolder, Scripts
from fencepost.nemesis.generators.themes.opening import UNTIL_ENDED_US, Opening

#: The places of the seeds with these episodes in the period of the themes. They have no theme.
WITH_TRANSACTIONS, WITH_VOTER_CHANGES = 4, 6
ROLE_SEEDS = (WITH_TRANSACTIONS, WITH_VOTER_CHANGES)

_HARMLESS_STOPS = (("shutdown", 3), ("kill", 1))
_STOPS = (*_HARMLESS_STOPS, ("power-loss", 1))
_CRASHES = (("kill", 1), ("power-loss", 1))
_SILENCES = (("isolate", 1), ("pause", 1))
_MILLISECOND_US = 1_000


class Changes(Protocol):
    """The operations of one episode."""

    @property
    def partitions(self) -> Sequence[str]:
        """The partitions of the episode's own topic."""

    def beginnings(self, is_unreplicated: bool = False) -> Scripts:
        """Create and fill objects of each kind. is_unreplicated: only the first broker has the episode's topic."""

    def backlog(self) -> Scripts:
        """Append much to each log, without waiting for its followers where that is possible."""

    def endings(self) -> Scripts:
        """Remove most of those objects, create some again, and move the start of each log."""

    def slow_work(self, duration_us: int) -> Scripts:
        """Begin work that ends after this time, such as a transaction."""

    def uses(self) -> Scripts:
        """Write and read again, and remove what must not stay."""


def slow_return(opening: Opening, holder: Holder, changes: Changes) -> None:
    """A role leaves a node and returns, a few times, while the node's background work is slow."""
    rng = opening.rng
    _prepare(opening, holder, changes.beginnings(), leads=True)
    delay_us = log_uniform(rng, _MILLISECOND_US, opening.beat_us // 4)
    slow = opening.inject(Fault(rng.choice(holder.slowdowns), UNTIL_ENDED_US, target=holder.target, delay_us=delay_us))
    for scripts in (changes.backlog(), changes.endings()):
        holder.pass_and_return()
        holder.perform(scripts)
        opening.wait(2)
    opening.end(slow)


def missed_changes(opening: Opening, holder: Holder, changes: Changes) -> None:
    """A node misses changes, and falls behind the log's start or keeps a long uncommitted tail. Then it leads."""
    rng = opening.rng
    has_tail = rng.chance(1, 2)
    _prepare(opening, holder, changes.beginnings(), leads=has_tail)
    faults = []
    if has_tail:
        faults.append(opening.inject(Fault("cut-roles", UNTIL_ENDED_US, target=holder.target, others=holder.peers)))
        holder.perform(changes.backlog())
        opening.wait(more_us=-opening.beat_us // 2)
    # The requests in the tail of a silent node are not sent again for a while, so other changes get their offsets.
    kind = rng.weighted((*_SILENCES, ("kill", 1)) if has_tail else (*_STOPS, *_SILENCES))
    faults.append(_leave(opening, holder, kind, changes))
    opening.end(*faults)
    opening.wait(more_us=holder.return_us)
    holder.take_role()


def second_crash(opening: Opening, holder: Holder, changes: Changes) -> None:
    """A node returns from a stop, and crashes soon after its start, perhaps also during it. Then it leads."""
    rng = opening.rng
    _prepare(opening, holder, changes.beginnings(), leads=rng.chance(1, 2))
    opening.end(_leave(opening, holder, rng.weighted(_STOPS), changes))
    if rng.chance(1, 3):
        opening.wait(0, log_uniform(rng, _MILLISECOND_US, holder.return_us))
        opening.inject(Fault(rng.weighted(_CRASHES), holder.restart_us, target=holder.target))
        opening.wait(0, holder.restart_us)
    # A start takes very different times, so this crash waits until the node copies a log.
    while_copying_us, afterwards_us = log_uniform(rng, _MILLISECOND_US, opening.beat_us), rng.below(2 * opening.beat_us)
    copying = Trigger(holder.copies_at, delay_us=rng.choice((while_copying_us, afterwards_us)), on=holder.target)
    opening.inject(Fault(rng.weighted(_CRASHES), holder.restart_us, target=holder.target), copying)
    opening.wait(2, holder.restart_us + 2 * holder.return_us)
    holder.take_role()


def leaderless_work(opening: Opening, holder: Holder, changes: Changes) -> None:
    """A log has no leader while work on it ends, such as a transaction or a move."""
    rng = opening.rng
    is_unreplicated = holder.peers == "brokers" and rng.chance(2, 3)
    _prepare(opening, holder, changes.beginnings(is_unreplicated), leads=True, is_unreplicated=is_unreplicated)
    # A power loss of all copies would destroy records by design.
    kind = rng.weighted((*_HARMLESS_STOPS, *_SILENCES))
    noticed_us = holder.noticed_us(kind)
    holder.perform(changes.slow_work(noticed_us + rng.between(2, 4) * opening.beat_us))
    opening.wait(2)
    targets = [holder.target] if is_unreplicated else [holder.fellows, holder.target]
    holder.move(changes.partitions)
    opening.wait(0, log_uniform(rng, _MILLISECOND_US, opening.beat_us // 8))
    faults = [opening.inject(Fault(kind, UNTIL_ENDED_US, target=target)) for target in targets]
    opening.wait(4, noticed_us)
    opening.end(*faults)
    opening.wait(0, holder.return_us)


def _prepare(opening: Opening, holder: Holder, scripts: Scripts, leads: bool, is_unreplicated: bool = False) -> None:
    holder.perform(scripts)
    opening.wait(3)
    holder.choose(leads, is_unreplicated)


def _leave(opening: Opening, holder: Holder, kind: str, changes: Changes) -> str:
    """Take the node out while things change. Return the name of that fault, which the caller must end."""
    away = opening.inject(Fault(kind, UNTIL_ENDED_US, target=holder.target))
    opening.wait(0, holder.noticed_us(kind))
    holder.change_members()
    holder.perform(changes.endings())
    opening.wait(4)
    return away


Episode = Callable[[Opening, Holder, Changes], None]
EPISODES: tuple[Episode, ...] = (slow_return, missed_changes, second_crash, leaderless_work)
#: Returns the changes of a new episode, whose topic has these replicas.
type ChangesOf = Callable[[Sequence[int]], Changes]


class Turn(NamedTuple):
    """An episode, and whether it follows a broker or a member of the quorum."""

    episode: Episode
    is_of_broker: bool


def add_episode(opening: Opening, episode: Episode, holder: Holder, changes: Changes) -> None:
    """Add one episode, and the use of what it has left."""
    episode(opening, holder, changes)
    holder.perform(changes.uses())
    opening.wait(2)


def in_turns(rng: RandomSource) -> Iterator[Turn]:
    """Return the episodes of a broker and of the quorum in turns, each in a random order, without end."""
    pairs = zip(rng.shuffled(EPISODES), rng.shuffled(EPISODES), strict=True)
    return cycle(turn for of_broker, of_quorum in pairs for turn in (Turn(of_broker, True), Turn(of_quorum, False)))


def add_episodes(
    opening: Opening,
    turns: Iterable[Turn],
    changes_of: ChangesOf,
    clients: Sequence[int],
    replicas: int,
    changes_voters: bool,
) -> None:
    """Add these episodes, as long as they leave a fifth of the faults' time.

    clients: those that perform the changes. replicas: how many a partition gets.
    changes_voters: the quorum is dynamic.
    """
    rng, timing = opening.rng, opening.timing
    last_us = timing.end_us - (timing.end_us - timing.begin_us) // 5
    for turn in turns:
        draft, brokers = opening.continued(), rng.shuffled(opening.brokers)[:replicas]
        changes = changes_of(brokers)
        roles = [partition for partition in timing.partitions if rng.chance(2, 3)]
        holder = (
            BrokerHolder(draft, clients, brokers, roles, changes.partitions)
            if turn.is_of_broker
            else QuorumHolder(draft, clients, brokers, changes_voters)
        )
        add_episode(draft, turn.episode, holder, changes)
        if draft.now_us > last_us:
            return
        opening.adopt(draft)
