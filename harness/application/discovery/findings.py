"""What `--init` has learnt by watching an application."""

from dataclasses import dataclass, field

from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.discovery.sample import GivenInput
from fencepost.harness.application.effects.expected import ExpectedEffects, ServiceInput
from fencepost.harness.application.effects.places import Demands, Kind, kind_of, name_of
from fencepost.harness.wire.spec import Topic


@dataclass(slots=True)
class Discovery:
    """What an application was seen to do.

    topics: those that must exist before it starts.
    groups: the topics of each.
    read, written: the topics that it has fetched and produced.
    fed: those that needed input.
    with_repeated_keys: those of them whose input has the same effects if its keys repeat.
    effects: where the input ends; None if the services did not get that far.
    same_keys: the topics of the setup, each with one that has got the same keys.
    requests: those of the project's files that have reached Kafka.
    errors: by service, those that it has logged since it got input.
    restarted: the services that had to be started again.
    hosts: by service, the fixed addresses that must lead to the servers of a run.
    databases: by service, the kind of server at each address that it has tried in vain.
    generators: the services that only make up input, each with the feeds that can take its place.
    ports: by service, the fixed ports on which it listens, if a second instance may need them.
    narrow: the topics with several partitions of which only the first was read.
    has_ended: it ended by itself.
    failures, output: how it has failed, and its last lines or errors.
    """

    topics: list[Topic] = field(default_factory=list)
    groups: dict[str, set[str]] = field(default_factory=dict)
    read: set[str] = field(default_factory=set)
    written: set[str] = field(default_factory=set)
    fed: list[str] = field(default_factory=list)
    with_repeated_keys: list[str] = field(default_factory=list)
    effects: ExpectedEffects | None = None
    same_keys: list[Pipeline] = field(default_factory=list)
    requests: GivenInput | None = None
    errors: dict[str, list[str]] = field(default_factory=dict)
    restarted: list[str] = field(default_factory=list)
    hosts: dict[str, dict[str, str]] = field(default_factory=dict)
    databases: dict[str, dict[str, str]] = field(default_factory=dict)
    ports: dict[str, list[int]] = field(default_factory=dict)
    generators: dict[str, list[Feed]] = field(default_factory=dict)
    narrow: list[str] = field(default_factory=list)
    uses_transactions: bool = False
    has_ended: bool = False
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)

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
        """The same as `pipeline` would name it, in which an empty side is outside Kafka."""
        found = (
            Pipeline(tuple(filter(None, [consumer.source])), (name_of(place),) if kind_of(place) is Kind.TOPIC else ())
            for consumer, place in self.work
        )
        return [*filter(any, dict.fromkeys(found)), *self.same_keys]

    def hosts_of(self, service: str) -> dict[str, str]:
        """Return the entries of `hosts` that a service needs for Kafka and for its own ports."""
        return self.hosts.get(service, {}) | {f"localhost:{port}": "{port}" for port in self.ports.get(service, ())}
