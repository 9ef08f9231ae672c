"""The clients of a scenario: their writes and commits, as the user's own would send them.

A scenario is one failure that `advise` simulates step by step. The driver advances that simulation and hands operations
to its clients. `copies` knows which records and commits were acknowledged, and `waits` has the time limits.
"""

from fencepost.harness.spec.generators.clients import GROUPS
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.advice.failures.copies import Copies
from fencepost.harness.tools.advice.failures.downtime import Waits
from fencepost.harness.tools.advice.failures.driver import Driver
from fencepost.histories.event import OK, Event
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig

TOPIC = TOPICS[0]
#: The clients: two producers, one whose answers come late, the consumer whose commits are checked, the consumer that
#: tests whether groups work, and the administrator.
FIRST, SECOND, LATE, CONSUMER, PROBE, ADMIN = range(6)
#: The number of polls for a record whose offset is not committed yet.
_POLLS = 3


def consume(client: int) -> tuple[Op, ...]:
    """Poll and commit. A static member can rejoin without waiting for its old session to expire."""
    member = Op(group=GROUPS[client - CONSUMER], topics=[TOPIC], instance=f"instance-{client}")
    return Op("poll") | member, Op("commit-offsets") | member


def is_ok(answer: Event | None) -> bool:
    return answer is not None and answer.type == OK


class ScenarioClients:
    """Sends the operations of the clients, and waits for their answers."""

    def __init__(self, driver: Driver, copies: Copies, producer: ClientConfig, waits: Waits) -> None:
        self._driver, self._copies, self._producer, self._waits = driver, copies, producer, waits
        self.hop_us = driver.cluster.simulation.latencies.link_latency_us

    def write(self, confirmed: bool = False) -> Op:
        """Return a produce operation with the acks and the idempotence of the user's producers.

        confirmed: with acks=1 in place of 0, to learn if it succeeds.
        """
        acks = self._producer.required_acks
        return Op(
            "produce",
            topic=TOPIC,
            partition=0,
            count=1,
            acks=acks or int(confirmed),
            idempotent=self._producer.enable_idempotence,
            retries=True,
        )

    def serves(self, client: int, limit_us: int) -> bool:
        """Return whether a new write or commit of the client succeeds in time. The client keeps retrying."""
        driver, end_us = self._driver, self._driver.now_us + limit_us
        operations = consume(client) if client in (CONSUMER, PROBE) else (self.write(confirmed=True),)
        while driver.wait_until(lambda: driver.is_idle(client), end_us - driver.now_us):
            if is_ok(driver.call(client, max(end_us - driver.now_us, self._waits.answer_us), *operations)):
                return True
            if driver.now_us >= end_us:
                break
            driver.sleep(self._waits.step_us)
        return False

    def commit(self) -> bool:
        """Whether a commit of a new offset is acknowledged. A poll can return nothing, as after a follower has
        stopped in ZooKeeper mode. The commit then repeats the last offset, so its loss would not show."""
        before = self._copies.committed
        for _ in range(_POLLS):
            if not is_ok(self._driver.call(CONSUMER, self._waits.answer_us, *consume(CONSUMER))):
                break
            if self._copies.committed != before:
                return True
        return False

    def write_pair(self) -> None:
        """Write two records at once, and return at the acknowledgement. The first uses up the pending fetches."""
        driver, copies = self._driver, self._copies
        idle = [client for client in (FIRST, SECOND) if driver.is_idle(client)]
        wanted = len(copies.acknowledged) + min(len(idle), 1 if self._producer.acks == "all" else 2)
        for client in idle:
            driver.send(client, self.write())
        if self._producer.acks == "0":
            driver.sleep(self.hop_us * 3 // 2)
        else:
            driver.wait_until(lambda: len(copies.acknowledged) >= wanted, self._waits.answer_us)
