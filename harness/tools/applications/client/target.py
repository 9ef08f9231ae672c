"""A library's producer, consumer or pipeline as its sweep sees it, and the faults that all its cases share."""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.checkers.kafka.client_library.facts import (
    GROUPS,
    TRANSACTION_TIMEOUT_MS,
    WORK_TOPICS,
    ClientFacts,
    partitions_of,
)
from fencepost.checkers.kafka.client_library.rules import DriverRole, Usage
from fencepost.harness.tools.applications.client.protocol import Library
from fencepost.harness.tools.applications.client.variants import PREFIX
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep.cases import Row, SweepCase
from fencepost.harness.tools.applications.sweep.target import StepFault
from fencepost.harness.wire.broker.census import Tallies
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.vocabulary import LeaderStart
from fencepost.nemesis.core.events import APPLICATION
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.kinds.protocol import StaleMetadata

#: The first outlasts several polls and none of the driver's timeouts. The second outlasts all.
SHORT_US, LONG_US = 2_000_000, 1000 * TRANSACTION_TIMEOUT_MS + 2_000_000
#: A broker hands its partitions over, and soon returns.
MOVE = Fault("shutdown", duration="1s", target="here")
PAUSE = Fault("pause", LONG_US)
SILENCE = Fault("hold", LONG_US, target="peer", others="brokers")
STALE = Fault(StaleMetadata.name, 2 * SHORT_US)
#: The conductor brings it back once the library has gone on without it.
STAY_DOWN = Fault("kill", UNTIL_HEALED_US, target="here")


@dataclass(frozen=True, slots=True)
class RoleTarget:
    """A library's producer, consumer or pipeline, with the requests that it has sent without faults.

    instance: its number in `watched`, the run without faults.
    """

    role: DriverRole
    instance: int
    watched: ApplicationResult
    library: Library

    @property
    def facts(self) -> ClientFacts:
        return ClientFacts.of(self.watched.run.header)

    @property
    def tallies(self) -> Tallies:
        """The counts of the requests that this client has sent without faults."""
        return {
            sender: tally
            for sender, tally in self.watched.record.processes.requests.items()
            if sender.instance == self.instance
        }

    @property
    def can_close(self) -> bool:
        """Whether the driver can close this client on demand. Every driver can close a consumer."""
        return self.role is DriverRole.CONSUMER or Usage.CLOSE in self.library.calls

    def all_down(self, duration_us: int) -> list[Fault]:
        """Return the faults that kill every broker."""
        return [Fault("kill", duration_us, target=f"node {broker}") for broker in self.watched.run.header.brokers]

    @property
    def hosts(self) -> list[int]:
        """The node id of the client's host in a case's run, as a list of one."""
        return list(ApplicationHeader.of(self.watched.run.header).hosts[:1])

    @property
    def work_point(self) -> str:
        """The failpoint that the client reaches with each acknowledged write, or with each fetch of records."""
        return APPLICATION + (
            "acknowledged" if self.role is DriverRole.PRODUCER else f"fetched:{WORK_TOPICS[self.role]}"
        )

    @property
    def servers(self) -> dict[str, str]:
        """The fault targets for the brokers that the client depends on, such as its leader and its coordinator."""
        by_name = {"leader": f"leader {WORK_TOPICS[self.role]}-0"}
        if self.role in GROUPS:
            by_name["coordinator"] = f"group-coordinator {GROUPS[self.role]}"
        if self.role is DriverRole.PIPELINE:
            by_name["transaction-coordinator"] = f"transaction-coordinator {self.role}-0"
        return by_name

    def elections(self, trigger: Trigger) -> list[Fault]:
        """Return the faults that give the client's partitions another leader, while the old one keeps running."""
        first = {event.key: event.replicas for event in reversed(self.watched.events) if isinstance(event, LeaderStart)}
        faults: list[Fault] = []
        for key in partitions_of(WORK_TOPICS[self.role]):
            # Of three replicas, the first leads a new log, and the last one that has a past.
            order = [*first[key][1:], first[key][0]]
            faults.append(Fault("reassign-partition", at_point=trigger, partition=key, replicas=order))
            later = replace(trigger, delay_us=200_000)
            faults.append(Fault("elect-leader", at_point=later, partition=key, election="preferred"))
        return faults

    def case(self, title: str, step_fault: StepFault, faults: Sequence[Fault]) -> SweepCase:
        """Return a case of the sweep in which only this client runs, under these faults."""
        name = f"{PREFIX}{self.role}/{title}/{step_fault.column}"
        return SweepCase(
            row=Row(self.role.value, title),
            column=step_fault.column,
            what=step_fault.what,
            area=step_fault.area,
            run=RunCase(name, self.watched.run.spec.seed, faults, is_quiet=True, only=[self.instance]),
            likelihood=step_fault.likelihood,
            is_slow=step_fault.is_slow,
        )
