"""Tells the clients, during the recovery, what the checkers will accept as unavailable. They need not wait for that."""

from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.transaction_steps import Send
from fencepost.histories.workload import Op

#: The events on which `Survivors` decides.
_NEEDED = (ev.MetadataApplied, ev.Heal, ev.NodeStarted, ev.UnregisterBroker, ev.RaftVoters)


class Outages:
    """Follows a history while it grows. Before its heal, nothing is unavailable for good."""

    def __init__(self, header: Header, events: list[Event]) -> None:
        self._header, self._events = header, events
        self._state = SharedState(header, Policy(header))
        self._taken = 0

    def _survivors(self) -> Survivors:
        for event in self._events[self._taken :]:
            if isinstance(event, _NEEDED):
                for _, take in self._state.updates(event):
                    take(event)
        self._taken = len(self._events)
        return Survivors(self._header, self._state)

    def may_fail(self, operation: Op) -> bool:
        """Return whether a lasting fault explains a failure of the operation, so that a retry is of no use."""
        survivors, home = self._survivors(), self._state.metadata.home
        places = [f"{operation.topic}-{operation.partition}"] if operation.topic else []
        places += [home(OFFSETS_TOPIC, operation.group)] if operation.group else []
        if operation.f in (ev.Txn.F, ev.InitTransactions.F):
            places += [home(TRANSACTIONS_TOPIC, operation.key), operation.output, *operation.topics]
            places += [f"{step.topic}-{step.partition}" for step in operation.steps if isinstance(step, Send)]
        return self._state.faults.heal is not None and survivors.unavailable(*places).reason is not None

    def leaderless(self) -> set[str]:
        """Return the partitions that no surviving broker leads, and that the surviving ones cannot serve."""
        survivors = self._survivors()
        return {
            key_of(name)
            for name, partition in self._state.metadata.partitions.items()
            if partition.leader not in survivors.brokers and survivors.unavailable(key_of(name)).reason is not None
        }
