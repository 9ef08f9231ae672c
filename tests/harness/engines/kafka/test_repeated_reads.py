"""Whole Kafka's clients repeat a final read that a write has overtaken, even while another read never ends."""

from types import SimpleNamespace

import pytest
from written.written_history import WrittenHistory

from fencepost.harness.engines.kafka.clients import _MAIN, _READS, VirtualClients
from fencepost.histories.workload import Op

READ = Op("final-read", topic="orders", partition=0)


class IdleLane:
    def __init__(self) -> None:
        self.is_idle = True
        self.operations: list[Op] = []

    def add(self, operations: list[Op]) -> None:
        self.operations += operations


class Clients(VirtualClients):
    """One client without a JVM, whose final read began before or after a write was acknowledged."""

    def __init__(self, is_overtaken: bool) -> None:
        history, write = WrittenHistory(), {"records": ["a"], "acks": -1}
        steps = [("invoke", "final-read", "orders-0", {}, 1), ("ok", "produce", "orders-0", write, 0)]
        for step in steps if is_overtaken else reversed(steps):
            history.client(*step)
        self.main, self.reads = IdleLane(), IdleLane()
        self._lanes = {(0, _MAIN): self.main, (0, _READS): self.reads}
        self._cluster, self._clock = history, SimpleNamespace(schedule=lambda *_: None)
        self._processes, self._reads, self._repeated_in, self.have_ended = [None], [READ], set(), False

    def _further_reads(self) -> list[Op]:
        return []

    def _end_share_groups(self) -> None:
        self.have_ended = True

    def check(self, times: int) -> tuple[list[Op], list[Op], bool]:
        for _ in range(times):
            self._await_reads()
        return self.main.operations, self.reads.operations, self.have_ended


@pytest.mark.parametrize("is_overtaken", [False, True])
def test_a_blocked_read_does_not_hold_back_the_repetition(is_overtaken: bool) -> None:
    clients = Clients(is_overtaken)
    clients.main.is_idle = clients.reads.is_idle = False
    assert clients.check(2) == ([], [], False), "a write is still open"
    clients.main.is_idle = True
    assert clients.check(3) == ([READ] * is_overtaken, [], False)


@pytest.mark.parametrize("is_overtaken", [False, True])
def test_idle_clients_repeat_a_read_once_and_end(is_overtaken: bool) -> None:
    assert Clients(is_overtaken).check(2) == ([], [READ] * is_overtaken, True)
