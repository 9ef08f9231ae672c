"""Add operations to a generated workload that make its consumer groups rebalance.

This applies if the consumers configure a protocol, an assignor or automatic commits. An *episode* is a few operations
of one of the kinds below. `plain` is the workload without them. Episodes lie in the period with faults, from
`times.faults_us` to `times.heal_us`. `membership(client)` has a client's usual group, topics and instance id.

Each seed uses a random subset of the episodes. A consumer keeps the topics and settings that an episode gave it until
the workload replaces it; the new one has those of the run. The episodes replace plain operations. A third are
followed at once by another in the same group, which meets the rebalance that the first has begun.

- *subscription*: a member subscribes to other topics, also to some that come and go.
- *detour*: it drops its topics, and soon subscribes to them again.
- *absence*: it unsubscribes, and comes back at once or later.
- *stall*: it stops polling, for less or more than max.poll.interval.ms.
- *replacement*: it is closed or crashes. Its successor has the same instance id, and perhaps other topics.
- *visit*: one more member joins and soon leaves, so that partitions start to move and come back. A static one keeps
  its partitions until its session expires.
- *growth*: a topic gets another partition.
- *roll*: all members of a group restart with the other protocol, or with another way to rebalance.
"""

from collections.abc import Callable

from fencepost.harness.spec.generators.clients import GROUPS, Operations, membership
from fencepost.harness.spec.generators.life_cycle_operations import thinned
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import EXTRA_TOPICS, PARTITIONS, TOPICS
from fencepost.histories.workload import Op
from fencepost.model.client.groups.membership import COOPERATIVE_STICKY, RANGE
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.modelled import assignor_names
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.consumer_group import CLASSIC
from fencepost.nemesis.core.fault_timing import log_uniform

#: The mean time between two episodes, in heartbeat intervals.
_INTERVALS = (2, 4, 8)
#: Classic members with these assignors can share a group: the first rebalances eagerly, the second cooperatively.
_COMPATIBLE = (f"{RANGE},{COOPERATIVE_STICKY}", COOPERATIVE_STICKY)
_OF_MEMBERS = ("subscribe", "unsubscribe", "poll", "commit-offsets")


def with_member_lives(
    plain: Operations, rng: Stream, clients: int, config: EffectiveConfig, times: Phases, may_mix: bool
) -> Operations:
    """Return the workload with this seed's episodes that cause rebalances, sorted by time.

    may_mix: members may have another protocol or assignor than the run. Half of these seeds have that.
    """
    lives = _MemberLives(rng, clients, config, times, may_mix and rng.chance(1, 2))
    episodes = lives.episodes()
    chosen = [episode for episode in episodes if rng.chance(2, 3)] or episodes
    # The second term limits a long run to about 1000 steps of the loop below.
    mean_us = max(lives.interval_us * rng.choice(_INTERVALS), (times.heal_us - times.faults_us) // 1000)
    added: Operations = []
    at_us = times.faults_us
    while (at_us := at_us + rng.between(1, 2 * mean_us)) < times.heal_us:
        client = rng.below(clients)
        added += rng.choice(chosen)(at_us, client)
        if rng.chance(1, 3):
            added += rng.choice(chosen)(at_us + lives.gap_us(), rng.choice((client, lives.fellow_of(client))))
    added = [operation for operation in added if operation.at_us < times.heal_us]
    # Drop up to two plain operations for each new one, so that the run costs about the same.
    return sorted([*thinned(plain, 2 * len(added), rng, times), *added], key=lambda operation: operation.at_us)


def with_lasting_members(
    plain: Operations, rng: Stream, clients: int, config: EffectiveConfig, times: Phases
) -> Operations:
    """Return the workload with members that never leave. Partitions move away from them, and come back.

    They commit only automatically, because a client's process ends when one of its own operations gets no answer.
    """
    lives = _MemberLives(rng, clients, config, times, mixes=False)
    step_us = max(lives.interval_us // 2, (times.heal_us - times.faults_us) // 100)
    added: Operations = []
    for turn, at_us in enumerate(range(times.faults_us, times.heal_us, step_us)):
        added += lives.progress(at_us, turn % clients)
        if rng.chance(1, 3):
            added += lives.detour(at_us, turn % clients)
    added = [operation for operation in added if operation.at_us < times.heal_us]
    staying = [
        operation
        for operation in plain
        if not (operation.at_us < times.heal_us and operation.group and operation.f in _OF_MEMBERS)
    ]
    return sorted([*staying, *added], key=lambda operation: operation.at_us)


def with_regex(workload: Operations, rng: Stream, may_have_several: bool) -> Operations:
    """Return the workload with members that subscribe to their usual topics by a regular expression.

    may_have_several: half of the other subscriptions are such expressions too. Kafka's own coordinator waits ten
    seconds before it resolves a group's next one, which is longer than the recovery period.
    """

    def uses_regex(operation: Op) -> bool:
        if operation.f not in ("subscribe", "poll") or operation.group not in GROUPS or operation.protocol == CLASSIC:
            return False
        return tuple(operation.topics) == TOPICS or (may_have_several and rng.chance(1, 2))

    return [operation | Op(by_regex=True) if uses_regex(operation) else operation for operation in workload]


def brief_rebalance(rng: Stream, config: EffectiveConfig, times: Phases, at_us: int, client: int) -> Operations:
    """Return an episode after which a client's group rebalances without waiting for a session to expire."""
    lives = _MemberLives(rng, client + 1, config, times, mixes=False)
    if config.consumer.is_used or rng.chance(1, 2):  # The consumer before Kafka 0.9 cannot unsubscribe.
        return [lives.successor(at_us, client, Op(), "leave")]
    return lives.absence(at_us, client)


class _MemberLives:
    """Generates episodes: short series of operations that make a group rebalance.

    The method for each kind takes a time and a client, and returns the operations.
    """

    def __init__(self, rng: Stream, clients: int, config: EffectiveConfig, times: Phases, mixes: bool) -> None:
        self._rng = rng
        self._clients = clients
        self._client = config.client
        self._heal_us = times.heal_us
        self.interval_us = config.client.heartbeat_interval_us
        #: The settings of members other than those of the run.
        self._others: list[Op] = []
        classic = [Op(protocol=CLASSIC, assignor=assignor) for assignor in _COMPATIBLE]
        # Mixing needs brokers that convert a group in both directions, or an assignor that all members share.
        if config.client.uses_consumer_protocol:
            self.interval_us = config.kafka.group_consumer_heartbeat_interval_us
            if mixes and config.kafka.group_consumer_migration_policy.lower() == "bidirectional":
                self._others = classic
        elif mixes and assignor_names(config.client.partition_assignment_strategy) == (COOPERATIVE_STICKY,):
            self._others = classic
        #: For each group, whether its last roll was to the other settings.
        self._rolled: dict[str, bool] = {}

    def episodes(self) -> list[Callable[[int, int], Operations]]:
        rolls = [self.roll, self.roll] if self._others else []  # listed twice, to be chosen more often
        return [self.subscription, self.absence, self.stall, self.replacement, self.visit, self.growth, *rolls]

    def gap_us(self) -> int:
        """Return a time from less than a round trip to several heartbeats."""
        return log_uniform(self._rng, 100, 4 * self.interval_us)

    def fellow_of(self, client: int) -> int:
        """Return any client of the same group."""
        return self._rng.choice(self._members_of(client))

    def _members_of(self, client: int) -> list[int]:
        return [number for number in range(self._clients) if membership(number).group == membership(client).group]

    def _topics(self) -> list[str]:
        return sorted(self._rng.sample((*TOPICS, *EXTRA_TOPICS), self._rng.between(1, 4)))

    def _member(self, at_us: int, client: int, own: Op) -> Op:
        return Op(at_us=at_us, client=client) | membership(client) | own

    def successor(self, at_us: int, client: int, settings: Op, restart: str) -> Op:
        """Return a poll that first replaces the client's consumer. `restart` is "leave" or "crash"."""
        topics = Op(topics=self._topics()) if self._rng.chance(1, 2) else Op()
        return self._member(at_us, client, Op("poll", restart=restart) | topics | settings)

    def subscription(self, at_us: int, client: int) -> Operations:
        return [self._member(at_us, client, Op("subscribe", topics=self._topics()))]

    def progress(self, at_us: int, client: int) -> Operations:
        return [self._member(at_us, client, Op("poll"))]

    def detour(self, at_us: int, client: int) -> Operations:
        return [
            self._member(at_us, client, Op("subscribe", topics=[self._rng.choice(EXTRA_TOPICS)])),
            self._member(at_us + self._rng.between(2, 5) * self.interval_us, client, Op("subscribe")),
        ]

    def absence(self, at_us: int, client: int) -> Operations:
        return [
            self._member(at_us, client, Op("unsubscribe", keep=True)),
            self._member(at_us + self.gap_us(), client, Op("poll")),
        ]

    def stall(self, at_us: int, client: int) -> Operations:
        longest_us = max(0, min(self._client.max_poll_interval_us * 3 // 2, self._heal_us - at_us))
        busy_us = self._rng.choice((self.gap_us(), self._rng.between(longest_us * 2 // 3, longest_us)))
        # The client does nothing else meanwhile, so the stall must be short and end before the faults do.
        is_affordable = busy_us < min(self._heal_us - at_us, 20 * self.interval_us)
        return [self._member(at_us, client, Op("poll", busy_us=busy_us))] if is_affordable else []

    def replacement(self, at_us: int, client: int) -> Operations:
        settings = self._rng.choice([Op(), *self._others])
        return [self.successor(at_us, client, settings, self._rng.weighted((("leave", 3), ("crash", 1))))]

    def visit(self, at_us: int, client: int) -> Operations:
        instance = f"visitor-{client}" if self._rng.chance(1, 4) else None
        visitor = Op(group=self._rng.choice(GROUPS), instance=instance, second_consumer=True)
        return [
            self._member(at_us, client, Op("subscribe", topics=self._topics(), restart="leave") | visitor),
            self._member(at_us + self.gap_us(), client, Op("unsubscribe") | visitor),
        ]

    def growth(self, at_us: int, client: int) -> Operations:
        return [
            Op("create-partitions", at_us=at_us, client=client, key=self._rng.choice(EXTRA_TOPICS), count=PARTITIONS)
        ]

    def roll(self, at_us: int, client: int) -> Operations:
        group = membership(client).group
        is_back = self._rolled.get(group, False)
        self._rolled[group] = not is_back
        restarts = []
        for member in self._rng.shuffled(self._members_of(client)):
            restarts.append(self.successor(at_us, member, Op() if is_back else self._rng.choice(self._others), "leave"))
            at_us += self.gap_us()
        return restarts
