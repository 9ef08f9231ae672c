"""What `--init` has learnt by watching an application."""

from dataclasses import dataclass, field

from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.discovery.following import (
    REQUESTS,
    Followed,
    Work,
    is_for_failures,
)
from fencepost.harness.wire.spec import Topic


@dataclass(slots=True)
class Discovery:
    """What an application was seen to do.

    topics: those that must exist before it starts.
    groups: the topics of each.
    read, written: the topics that it has fetched and produced.
    fed: those that needed input.
    work: the topics of each service.
    followed: where the ids of the input went.
    callers: the services that have called a dependency.
    restarted: the services that had to be started again.
    hosts: by service, the fixed addresses that must lead to the servers of a run.
    databases: by service, the kind of server at each address that it has tried in vain.
    generators: the services that only make up input, each with the feeds that can take its place.
    ports: by service, the fixed port on which it listens, if a second instance may need it.
    narrow: the topics with several partitions of which only the first was read.
    has_ended: it ended by itself.
    failures, output: how it has failed, and its last lines or errors.
    """

    topics: list[Topic] = field(default_factory=list)
    groups: dict[str, set[str]] = field(default_factory=dict)
    read: set[str] = field(default_factory=set)
    written: set[str] = field(default_factory=set)
    fed: list[str] = field(default_factory=list)
    work: dict[str, Work] = field(default_factory=dict)
    followed: Followed = field(default_factory=lambda: Followed({}, {}))
    callers: list[str] = field(default_factory=list)
    restarted: list[str] = field(default_factory=list)
    hosts: dict[str, dict[str, str]] = field(default_factory=dict)
    databases: dict[str, dict[str, str]] = field(default_factory=dict)
    ports: dict[str, int] = field(default_factory=dict)
    generators: dict[str, list[Feed]] = field(default_factory=dict)
    narrow: list[str] = field(default_factory=list)
    uses_transactions: bool = False
    has_ended: bool = False
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)

    @property
    def pipelines(self) -> list[Pipeline]:
        return [one for own in self.followed.pipelines.values() for one in own]

    def unmatched(self, service: str) -> list[Pipeline]:
        """Return the other inputs of a service, each with the topics that may be its outputs."""
        pipelines, work = self.followed.pipelines[service], self.work[service]
        inputs = sorted(set(work.inputs).difference([REQUESTS], *(one.inputs for one in pipelines)))
        outputs = sorted(set(work.outputs).difference(*(one.outputs for one in pipelines)))
        found = (Pipeline((one,), tuple(own for own in outputs if work.causes.get(own, one) == one)) for one in inputs)
        return [one for one in found if one.inputs[0] not in one.outputs and not is_for_failures(one.inputs[0])]

    def has_idle_consumer(self, service: str) -> bool:
        """Return whether a service reads topics, and nothing is seen to come of any."""
        unmatched, pipelines = self.unmatched(service), self.followed.pipelines[service]
        return (
            bool(unmatched) and not any(one.outputs for one in unmatched) and not any(one.inputs for one in pipelines)
        )
