"""What `--init` has learnt by watching an application."""

from dataclasses import dataclass, field

from fencepost.harness.tools.applications.deployment.description import Pipeline
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.discovery.recorded_file import Recording
from fencepost.harness.tools.applications.discovery.sample import GivenInput
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput
from fencepost.harness.tools.applications.effects.places import (
    INTERNAL_TOPIC,
    Demands,
    Kind,
    is_for_failures,
    kind_of,
    name_of,
)
from fencepost.harness.wire.spec import Topic


@dataclass(slots=True)
class Discovery:
    """What an application was seen to do, and what it had to be given. Most dictionaries are by service."""

    #: The topics that must exist before the services start.
    topics: list[Topic] = field(default_factory=list)
    #: By consumer group, its topics.
    groups: dict[str, set[str]] = field(default_factory=dict)
    #: The topics that the services have fetched, and those that they have produced to.
    read: set[str] = field(default_factory=set)
    written: set[str] = field(default_factory=set)
    #: The topics with several partitions of which only the first was read.
    partly_read: list[str] = field(default_factory=list)
    uses_transactions: bool = False

    #: The topics that were given input, and those of them in which no group then committed an offset.
    fed: list[str] = field(default_factory=list)
    uncommitted: list[str] = field(default_factory=list)
    #: The topics that the setup or Fencepost has written.
    filled: set[str] = field(default_factory=set)
    #: All feeds that a test needs, the user's own among them.
    feeds: list[Feed] = field(default_factory=list)
    #: A request from the project's files that has reached Kafka.
    requests: GivenInput | None = None
    #: The services that only write input for the others.
    producers: list[str] = field(default_factory=list)
    #: By topic, what a producer wrote.
    recordings: dict[str, Recording] = field(default_factory=dict)
    #: The consumers of the fed topics, if none of them has committed its input or written anything.
    idle: list[ServiceInput] = field(default_factory=list)
    #: The fed topics whose input was rejected or left no effect.
    fruitless: list[str] = field(default_factory=list)

    #: Where the input ends; None if the services did not get that far.
    effects: ExpectedEffects | None = None
    #: The places that a refused HTTP request reaches too, without any fault. They may only record attempts.
    places_of_attempts: set[str] = field(default_factory=set)
    #: Each topic that the setup writes, with an output that has got the same keys.
    same_keys: list[Pipeline] = field(default_factory=list)

    #: The addresses outside the run that a service has tried, and those of them that the guard has refused.
    tried: dict[str, list[str]] = field(default_factory=dict)
    refused: dict[str, list[str]] = field(default_factory=dict)
    #: The entries of `hosts` that lead such addresses to the servers of a run.
    hosts: dict[str, dict[str, str]] = field(default_factory=dict)
    #: The addresses that the guard had refused before they got such an entry.
    refused_earlier: list[str] = field(default_factory=list)
    #: By name, the table of each new dependency. It may have questions.
    dependencies: dict[str, dict[str, object]] = field(default_factory=dict)
    #: The dependencies to which a service has connected.
    called: set[str] = field(default_factory=set)
    #: The ports on which a service listens, and those of them that must move so that a second instance can run.
    listening: dict[str, list[int]] = field(default_factory=dict)
    moved_ports: dict[str, list[int]] = field(default_factory=dict)

    #: The services that never connected to the cluster, and those that had to be started again.
    silent: list[str] = field(default_factory=list)
    restarted: list[str] = field(default_factory=list)
    #: The consumers that exit with code 0 when they are idle.
    exiting: set[str] = field(default_factory=set)
    #: The services that use Kafka without joining a consumer group.
    without_group: list[str] = field(default_factory=list)
    #: The application ended by itself.
    has_ended: bool = False
    #: For each service that was started, the first error that it logged after any input began; or no lines.
    #: It raises no question.
    first_errors: dict[str, list[str]] = field(default_factory=dict)
    #: Why the file is not ready for a test, and the lines of the services' output that explain it.
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)
    #: What only the user can state, and whether a test would prove nothing without one of the answers.
    questions: list[str] = field(default_factory=list)
    needs_answer: bool = False
    #: A signal has ended the watching early.
    is_interrupted: bool = False

    @property
    def is_ready(self) -> bool:
        """Whether the file can be used for a test as it is."""
        return not (self.failures or self.needs_answer)

    @property
    def without_input(self) -> list[str]:
        """The topics that the application reads and that nothing writes to. Empty if there is no feed at all."""
        idle = self.read - self.written - {feed.topic for feed in self.feeds} - self.filled
        return sorted(
            topic for topic in idle if self.feeds and not (INTERNAL_TOPIC.search(topic) or is_for_failures(topic))
        )

    @property
    def has_tables(self) -> bool:
        """Whether the input has reached a table. Then no further script needs to create one."""
        return any(kind_of(place) is Kind.TABLE for _, place in self.work)

    @property
    def needs_sample(self) -> list[str]:
        """The topics for which the user must say what a record looks like."""
        return [feed.topic for feed in self.feeds if feed.is_made_up and feed.topic in self.fruitless]

    @property
    def work(self) -> list[tuple[ServiceInput, str]]:
        """Each consumer with each place that shows its work."""
        effects = self.effects or ExpectedEffects()
        pairs = ((consumer, place) for consumer in effects.consumers for place in effects.places_of(consumer))
        return [
            (consumer, place)
            for consumer, place in pairs
            if Demands().is_work(place) and consumer not in effects.rejected
        ]

    @property
    def pipelines(self) -> list[Pipeline]:
        """The work as values of `pipeline`, in which an empty side is outside Kafka."""
        pipelines = (
            Pipeline(tuple(filter(None, [consumer.source])), (name_of(place),) if kind_of(place) is Kind.TOPIC else ())
            for consumer, place in self.work
        )
        return [*filter(any, dict.fromkeys(pipelines)), *self.same_keys]

    def hosts_of(self, service: str) -> dict[str, str]:
        """Return the entries of `hosts` that a service needs for its servers and for its own ports."""
        return self.hosts.get(service, {}) | {
            f"localhost:{port}": "{port}" for port in self.moved_ports.get(service, ())
        }
