"""The topics and groups with which a client library is tested, and the description of that test in the header.

A guarantee does not apply if the library lacks a feature that it needs, or if the run cannot test it.
"""

from collections.abc import Sequence
from dataclasses import dataclass, fields
from typing import Self

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.client_library.rules import FAILS_OVER, GUARANTEES, RETRIES, ROLE_NEEDS, DriverRole
from fencepost.histories.header import Header

#: Fencepost writes `fed` and `input`. The producer writes `produced`, and the pipeline copies `input` to `output`.
#: The consumer reads all but `input`.
PRODUCED, FED, INPUT, OUTPUT = TOPICS = "produced", "fed", "input", "output"
PARTITIONS = 3
GROUPS = {DriverRole.CONSUMER: "consumers", DriverRole.PIPELINE: "pipeline"}
#: The topic on which each role works, also if it runs alone.
WORK_TOPICS = {DriverRole.PRODUCER: PRODUCED, DriverRole.CONSUMER: FED, DriverRole.PIPELINE: INPUT}
#: The shortest and the longest timeout in a driver's job. Both are a producer's.
REQUEST_TIMEOUT_MS, TRANSACTION_TIMEOUT_MS = 3000, 10_000
#: A consumer's session.timeout.ms, which is the least that brokers allow, and its max.poll.interval.ms.
SESSION_TIMEOUT_MS = 6000


def partitions_of(topic: str) -> list[str]:
    """Return the keys of a topic's partitions."""
    return [f"{topic}-{index}" for index in range(PARTITIONS)]


@dataclass(frozen=True, slots=True)
class ClientFacts:
    """What the header says about the library under test and its run.

    roles: the `DriverRole` of each instance of the driver.
    unsupported: the features that the library lacks.
    serving: [time in microseconds, is serving] for each change. The cluster is serving while every partition has a
        leader and enough replicas.
    can_fail_over: the cluster can do without a broker.
    has_faults: False for the first run without faults, which shows whether the driver works.
    checked_us: progress is checked up to this time.
    is_case: the run is one short case of a sweep, so it need not test every guarantee.
    retriable_error: the only fault of that case, as `REQUEST:ERROR`, if it is retriable.
    has_final_error: the case injects a non-retriable error. The client may stop working then, but its calls must still
        return.
    has_unlisted_error: the case injects an error that is classed neither as retriable nor as non-retriable. The client
        may stop working only after it has reported an error.
    retriable: the retriable errors among the run's faults, each as `REQUEST:ERROR`.
    patient: the instances whose settings and calls leave the library enough time and retries for a short fault.
    retrying: the instances that leave the library the time for at least one retry.
    documented: the retriable errors that the library documents as fatal, each as `REQUEST` or `REQUEST:ERROR`.
    calls: the optional ways to call the library (`Usage`) that the driver implements.
    must_close: the case is about a close during its fault.
    has_own_timeouts: the user's client properties may override the timeouts that Fencepost gives the driver.
    """

    library: str = ""
    version: str = ""
    roles: Sequence[str] = ()
    unsupported: Sequence[str] = ()
    serving: Sequence[tuple[int, bool]] = ()
    can_fail_over: bool = True
    has_faults: bool = True
    checked_us: int = 0
    is_case: bool = False
    retriable_error: str | None = None
    has_final_error: bool = False
    has_unlisted_error: bool = False
    retriable: Sequence[str] = ()
    patient: Sequence[int] = ()
    documented: Sequence[str] = ()
    calls: Sequence[str] = ()
    must_close: bool = False
    has_own_timeouts: bool = False
    retrying: Sequence[int] = ()

    @classmethod
    def of(cls, header: Header) -> Self:
        given = header.client or {}
        return cls(**{item.name: given[item.name] for item in fields(cls) if item.name in given})

    def instances(self, role: DriverRole) -> list[int]:
        return [instance for instance, instance_role in enumerate(self.roles) if instance_role == role]

    def documents(self, error: str) -> bool:
        """Whether the library documents that it does not retry after this `REQUEST:ERROR`."""
        return not {error, error.partition(":")[0]}.isdisjoint(self.documented)

    @property
    def documented_error(self) -> str | None:
        """The injected error of this run that the library documents as fatal, if any."""
        errors = filter(None, (self.retriable_error, *self.retriable)) if self.is_case else ()
        return next(filter(self.documents, errors), None)

    def why_not_applicable(self, rule: Rule) -> str | None:
        """Return why a guarantee is not applicable, if it is not."""
        role, _, needs, usage = GUARANTEES[rule]
        missing = next((feature for feature in (*ROLE_NEEDS[role], *needs) if feature in self.unsupported), None)
        if missing is not None:
            return f"no {missing.replace('_', ' ')}"
        if role not in self.roles:
            return "role not chosen"
        if usage is not None and usage not in self.calls:
            return f"the driver does not list {usage}"
        if rule is FAILS_OVER[role] and not self.can_fail_over:
            return "needs every broker"
        return "documented as fatal" if rule is RETRIES[role] and self.documented_error else None
