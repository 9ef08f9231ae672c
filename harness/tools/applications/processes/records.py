"""What has become of an application's processes in one run."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from fencepost.checkers.kafka.application.known_bugs import Suspect
from fencepost.harness.tools.applications.processes.call_sites import CallSite
from fencepost.harness.tools.applications.processes.complaints import Logged
from fencepost.harness.tools.applications.processes.signalled import Signalled
from fencepost.harness.wire.broker.census import Tallies


@dataclass(frozen=True, slots=True)
class SupervisorRecord:
    """What has become of the processes of one command.

    failures: how they failed, a line each.
    started: the instances that have had a process.
    restarts: how often an instance was started again.
    exits: the instance of each process that has failed by itself, and the length of the history then.
    clean_exits: those of them with the exit code 0.
    signalled: for each kill, stop or pause, whether it has reached the Kafka client.
    logged: the errors that they have printed.
    waits: where the stalled instances waited, a line for each place.
    """

    service: str
    failures: tuple[str, ...]
    started: tuple[int, ...]
    restarts: int
    exits: tuple[tuple[int, int], ...]
    clean_exits: tuple[tuple[int, int], ...]
    signalled: tuple[Signalled, ...]
    logged: tuple[Logged, ...]
    call_sites: tuple[CallSite, ...]
    waits: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class ProcessRecord:
    """All processes of the application, when they were stopped.

    supervisors: none if Fencepost has not started the application.
    ended_us: when the application had exited, or was asked to stop. None stands for the end of the run.
    was_stopped: Fencepost has stopped it. Otherwise it ended by itself.
    requests, suspects: its requests until then, and the known bugs of clients that they show.
    has_unseen_clients: the process behind a connection was not seen, so instances that share an address count as one.
    wrong_addresses: by service, what one that has sent no request has tried instead, with the remedy.
    """

    supervisors: tuple[SupervisorRecord, ...] = ()
    ended_us: int | None = None
    was_stopped: bool = False
    requests: Tallies = field(default_factory=dict)
    suspects: Sequence[Suspect] = ()
    has_unseen_clients: bool = False
    wrong_addresses: Mapping[str, str] = field(default_factory=dict)

    @property
    def started(self) -> list[int]:
        return [instance for record in self.supervisors for instance in record.started]

    @property
    def restarts(self) -> int:
        return sum(record.restarts for record in self.supervisors)

    @property
    def signalled(self) -> list[Signalled] | None:
        """Each kill, stop or pause, and whether it hit; None if Fencepost has not started the application."""
        return [fault for record in self.supervisors for fault in record.signalled] if self.supervisors else None

    @property
    def call_sites(self) -> list[CallSite]:
        return [site for record in self.supervisors for site in record.call_sites]

    @property
    def waits(self) -> list[str]:
        return [line for record in self.supervisors for line in record.waits]

    @property
    def logged(self) -> dict[str, list[Logged]]:
        """The errors that the processes have printed, by service."""
        errors: dict[str, list[Logged]] = {}
        for record in self.supervisors:
            errors.setdefault(record.service, []).extend(record.logged)
        return errors
