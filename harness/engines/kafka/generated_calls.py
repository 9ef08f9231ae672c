"""Makes the Java clients of some seeds call the further methods that applications use. The model's clients lack these.

Such a seed has a few *habits*. A habit changes some of the generated operations, and adds few, so that the run costs
the same. A consumer keeps its protocol, its assignor and its way to subscribe for the whole run. The other habits end
at the heal, so that the tests of recovery stay as they are.
"""

from collections.abc import Callable
from operator import attrgetter

from fencepost.harness.java.class_paths import is_before
from fencepost.harness.spec.generators.clients import GROUPS, Operations, partitions_of
from fencepost.harness.spec.obstacles.virtual_obstacles import FIRST_WITH_CLOSE_OPTIONS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import EXTRA_TOPICS, TOPICS
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.modelled import assignor_names
from fencepost.model.kernel.randomness import Stream
from fencepost.model.protocol.consumer_group import CLASSIC
from fencepost.nemesis.core.fault_timing import log_uniform

_ONE_IN = 3
_FEWEST_HABITS, _MOST_HABITS = 2, 4
#: A poll without records lasts this long (`Member.java`).
_POLL_US = 500_000
_CLASSIC_ASSIGNORS = ("range", "roundrobin", "sticky", "cooperative-sticky")
#: Java's partition.assignment.strategy.
_DEFAULT_STRATEGY = "range,cooperative-sticky"
#: Returns what replaces an operation.
type _Habit = Callable[[Op], Operations]


def with_java_calls(spec: RunSpec, config: EffectiveConfig, times: Phases, may_mix: bool) -> RunSpec:
    """Return a spec whose workload was generated, with the habits of its seed.

    may_mix: members may have another protocol or assignor than the run.
    """
    rounds, turn = divmod(spec.seed, _ONE_IN)
    if Stream(rounds, "seeds with java calls").below(_ONE_IN) != turn:
        return spec
    rng, operations = Stream(spec.seed, "java calls"), list(spec.operations)
    habits = _Habits(rng, spec, config, times).all(may_mix)
    chosen = rng.sample(habits, rng.between(_FEWEST_HABITS, _MOST_HABITS))
    for habit in (habit for habit in habits if habit in chosen):
        operations = [changed for operation in operations for changed in habit(operation)]
    return spec.with_operations(sorted(operations, key=attrgetter("at_us")))


class _Habits:
    """The habits that one seed can choose from."""

    def __init__(self, rng: Stream, spec: RunSpec, config: EffectiveConfig, times: Phases) -> None:
        assert spec.whole_kafka is not None
        self._rng, self._config, self._times = rng, config, times
        self._has_close_options = not is_before(spec.whole_kafka.release, FIRST_WITH_CLOSE_OPTIONS)
        clients = range(spec.shape.clients)
        self._with_pattern = [client for client in clients if rng.chance(2, 3)]
        self._settings = [self._member_settings() for _ in clients]
        #: One client at a time is slow, because it does none of its other operations meanwhile.
        self._next_slow_us = 0
        #: By client, until when it keeps some partitions paused, and those.
        self._pauses: dict[int, tuple[int, list[tuple[str, int]]]] = {}

    def all(self, may_mix: bool) -> list[_Habit]:
        """Return them in the order in which they apply. A later one also changes what an earlier one has added."""
        return [
            *(self._slow_polls, self._closes, self._patterns, *([self._mixed_members] if may_mix else [])),
            *(self._wakeups, self._pauses_and_lags, self._seeks, self._callback_commits, self._asynchronous_commits),
            self._full_pipelines,
        ]

    def _is_chosen(self, operation: Op, f: str, one_in: int) -> bool:
        """Choose among the operations of a kind that run during the faults."""
        is_early = self._times.faults_us <= operation.at_us < self._times.heal_us
        is_of_member = f == "produce" or _is_of_member(operation)
        return operation.f == f and is_early and is_of_member and self._rng.chance(1, one_in)

    # --- membership ---------------------------------------------------------------------------------------------------

    def _slow_polls(self, operation: Op) -> Operations:
        """Work for about max.poll.interval.ms after a poll. Some applications give up then, and close the consumer."""
        if operation.at_us < self._next_slow_us or not self._is_chosen(operation, "poll", 8):
            return [operation]
        busy_us = self._config.client.max_poll_interval_us * self._rng.between(6, 13) // 10
        if operation.at_us + busy_us >= self._times.heal_us:
            return [operation]
        self._next_slow_us = operation.at_us + busy_us
        return [operation | Op(busy_us=busy_us), *(self._close_after(operation) if self._rng.chance(1, 2) else [])]

    def _closes(self, operation: Op) -> Operations:
        return [operation, *(self._close_after(operation) if self._is_chosen(operation, "poll", 8) else [])]

    def _close_after(self, poll: Op) -> Operations:
        """Return one way to close a consumer. The client's next poll makes a new one."""
        close = poll.only("at_us", "client", "group", "second_consumer") | Op("unsubscribe")
        successor = poll.without("busy_us") | Op(restart="leave")
        ways = [[close], [close | Op(keep=True), successor]]
        if self._has_close_options:
            ways += ([close | Op(membership=membership)] for membership in ("leave", "remain"))
        return self._rng.choice(ways)

    def _patterns(self, operation: Op) -> Operations:
        """Subscribe by a pattern. For a while it may match only a topic that comes and goes, and often nothing."""
        if not _subscribes(operation) or operation.client not in self._with_pattern:
            return [operation]
        operation = operation.without("by_regex") | Op(by_pattern=True)
        if self._is_chosen(operation, "poll", 6):
            return [operation | Op(topics=[self._rng.choice(EXTRA_TOPICS)])]
        return [operation]

    def _member_settings(self) -> Op:
        """Return a protocol and an assignor that can share a group with those of the run."""
        rng, client, servers = self._rng, self._config.client, self._config.kafka
        preferred = rng.choice(_CLASSIC_ASSIGNORS)
        if not client.uses_consumer_protocol:
            shared = assignor_names(client.partition_assignment_strategy or _DEFAULT_STRATEGY)
            return Op(assignor=",".join(dict.fromkeys((preferred, *shared))))
        if servers.group_consumer_migration_policy.lower() == "bidirectional" and rng.chance(1, 3):
            return Op(protocol=CLASSIC, assignor=",".join(dict.fromkeys((preferred, "cooperative-sticky"))))
        return Op(assignor=rng.choice(assignor_names(servers.group_consumer_assignors)))

    def _mixed_members(self, operation: Op) -> Operations:
        is_usual = _subscribes(operation) and not (operation.protocol or operation.assignor)
        return [operation | self._settings[operation.client] if is_usual else operation]

    # --- reading and committing ---------------------------------------------------------------------------------------

    def _wakeups(self, operation: Op) -> Operations:
        if self._is_chosen(operation, "poll", 2):
            return [operation | Op(wakeup_us=log_uniform(self._rng, 100, _POLL_US))]
        return [operation]

    def _pauses_and_lags(self, operation: Op) -> Operations:
        """Keep some partitions paused for several polls, and watch their lag, as a busy application does."""
        if not self._is_chosen(operation, "poll", 1):
            return [operation]
        until_us, paused = self._pauses.get(operation.client, (0, []))
        if operation.at_us >= until_us:
            partitions = partitions_of(TOPICS)
            paused = sorted(self._rng.sample(partitions, self._rng.between(0, len(partitions))))
            self._pauses[operation.client] = operation.at_us + log_uniform(self._rng, _POLL_US, 20 * _POLL_US), paused
        return [operation | Op(current_lag=True) | (Op(paused=paused) if paused else Op())]

    def _seeks(self, operation: Op) -> Operations:
        if self._is_chosen(operation, "poll", 4):
            return [operation | Op(seek=self._rng.choice(("beginning", "end", "back")))]
        return [operation]

    def _callback_commits(self, operation: Op) -> Operations:
        is_early = operation.at_us < self._times.heal_us
        return [operation | Op(commit_on_revoke=True) if _subscribes(operation) and is_early else operation]

    def _asynchronous_commits(self, operation: Op) -> Operations:
        is_chosen = not operation.offsets and self._is_chosen(operation, "commit-offsets", 2)
        return [operation | Op(asynchronous=True) if is_chosen else operation]

    # --- writing ------------------------------------------------------------------------------------------------------

    def _full_pipelines(self, operation: Op) -> Operations:
        """Send more batches at once than the five that a producer may have in flight, and that a leader remembers."""
        if operation.idempotent and not operation.sizes and self._is_chosen(operation, "produce", 3):
            return [operation.without("batches", "linger_us") | Op(count=self._rng.between(5, 8), unbatched=True)]
        return [operation]


def _is_of_member(operation: Op) -> bool:
    return operation.group in GROUPS


def _subscribes(operation: Op) -> bool:
    return operation.f in ("poll", "subscribe") and _is_of_member(operation)
