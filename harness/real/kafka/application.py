"""An application that uses a real cluster: one process that works through a list of operations, one at a time, and
writes down what happened.

Operations are those of simulated clients (`fencepost.harness.simulation.workload`), plain data. Each begins
at its time, or when
the one before is done, unless that is too late for it (`latest_us`). An `info` retires the process id, and with it what
it was in doubt about: its producer, or its place in the group.
"""

import sys
import threading
import time
from collections.abc import Sequence
from typing import Any

from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.real.kafka.administering import Administering
from fencepost.harness.real.kafka.answers import Refused
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.kafka.consuming import Answer, Consuming
from fencepost.harness.real.kafka.producing import Producing
from fencepost.harness.real.kafka.reading import read_all
from fencepost.harness.real.wall_clock import WallClock, WallRecorder
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.model.client.classification import (
    ADMINISTRATION,
    BY_STATE,
    COMMIT,
    JOIN,
    PRODUCE,
    READS,
    is_definite,
    outcome,
)
from fencepost.model.protocol import errors

_REQUESTS = {"produce": PRODUCE, "commit-offsets": COMMIT, "subscribe": JOIN}
#: Fields of an operation that are the workload's business, not the request's.
_NOT_ASKED = ("at_us", "client", "f", "key", "retry", "insist", "latest_us")
_BACKOFF_S = 0.1


class Application:
    """One client. index: its number, and its first process id; `clients` is added for each that retires.

    stopping: once it is set, no further operation begins. prefix: of the topics that it may write down.
    """

    def __init__(
        self, index: int, clients: int, connector: Connector, clock: WallClock, recorder: WallRecorder,
        stopping: threading.Event, prefix: str = "",
    ) -> None:
        self.process = index
        self._clients = clients
        self._connector = connector
        self._clock = clock
        self._recorder = recorder
        self._stopping = stopping
        self._producing = Producing(connector, stopping)
        self._consuming = Consuming(connector)
        self._administering = Administering(connector, prefix)
        self._produced = 0

    def work_through(self, operations: Sequence[dict[str, Any]]) -> None:
        """Do them all, in the order of their times."""
        for operation in operations:
            if self._stopping.wait(max(0, operation["at_us"] - self._clock.now_us) / 1_000_000):
                break
            if self._clock.now_us > operation.get("latest_us", sys.maxsize):
                continue  # what nobody had time for is not caught up with
            self.do(operation)

    def close(self) -> None:
        """Close every connection."""
        for part in (self._producing, self._consuming, self._administering):
            part.close()

    def do(self, operation: dict[str, Any]) -> str | None:
        """One operation; its error, or None if it succeeded.

        One that insists is repeated until it succeeds, is refused for good, or the client is stopped.
        """
        while (error := self._attempt(operation)) is not None and operation.get("insist"):
            if is_refusal(error) or (operation["f"] == "alter-config" and _is_decided(error)):
                break
            if self._stopping.wait(_BACKOFF_S):
                break
        return error

    def _attempt(self, operation: dict[str, Any]) -> str | None:
        """From an invocation to its completion."""
        f, asked = operation["f"], self._asked(operation)
        if asked is None:
            return None  # it makes no sense now, such as to commit nothing
        key, value = asked
        self._write(INVOKE, f, key, value)
        try:
            answer, epochs = self._answer(operation, value)
        except Refused as refused:
            self._refuse(operation, key, value, refused)
            return refused.error
        self._write(OK, f, key, {**value, **answer}, epochs=epochs or None)
        if operation.get("busy_us"):
            self._stopping.wait(operation["busy_us"] / 1_000_000)
        return None

    def _write(
        self, type_: str, f: str, key: str | None, value: dict[str, Any], error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> None:
        """An invocation is written before its request is sent, a completion once the answer is there."""
        self._recorder.client(self._clock.now_us, type_, f, self.process, key, value, error, epochs)

    def _asked(self, operation: dict[str, Any]) -> tuple[str | None, dict[str, Any]] | None:
        """The key and the value of the invocation, as simulated clients write them; None where there is no point."""
        f = operation["f"]
        if f in ("produce", "final-read"):
            value = {}
            if f == "produce":
                value = {"records": [f"p{self.process}-{self._produced}"], "acks": operation["acks"],
                         "idempotent": operation["idempotent"]}
                self._produced += 1
            return f"{operation['topic']}-{operation['partition']}", value
        if f == "poll":
            instance = {"instance": operation["instance"]} if operation["instance"] else {}
            return None, {"group": operation["group"], **instance}
        if f == "subscribe":
            return operation["group"], {"topics": list(operation["topics"])}
        if f == "commit-offsets":
            positions = self._consuming.positions(operation)
            return None if positions is None else (operation["group"], positions)
        if f in ("fetch-offsets", "final-offsets"):
            return operation["group"], {
                "partitions": [f"{topic}-{index}" for topic, index in operation["partitions"]], "require_stable": False}
        return operation.get("key"), {name: operation[name] for name in operation if name not in _NOT_ASKED}

    def _answer(self, operation: dict[str, Any], value: dict[str, Any]) -> Answer:
        f = operation["f"]
        if f == "produce":
            return self._producing.produce(operation, value["records"][0]), {}
        if f == "poll":
            return self._consuming.poll(operation)
        if f == "subscribe":
            return self._consuming.subscribe(operation)
        if f == "commit-offsets":
            return self._consuming.commit(operation, value)
        if f == "final-read":
            return read_all(self._connector, operation), {}
        return self._administer(operation), {}

    def _administer(self, operation: dict[str, Any]) -> dict[str, Any]:
        """Ask once, or again and again until the controller has decided (`retry`), or a group's coordinator answers.
        While too few brokers are up for a topic's replicas, the controller has decided nothing."""
        until_s = time.monotonic() + self._connector.clients.default_api_timeout_us / 1_000_000
        again = operation.get("retry") or operation["f"] in ("fetch-offsets", "final-offsets")
        in_doubt = False
        while True:
            try:
                return self._administering.run(operation)
            except Refused as refused:
                is_late = time.monotonic() > until_s and refused.error != errors.INVALID_REPLICATION_FACTOR
                if _is_decided(refused.error) or not again or is_late or self._stopping.is_set():
                    raise Refused(refused.error, in_doubt=in_doubt, never_sent=refused.never_sent) from None
                in_doubt = in_doubt or not refused.never_sent
            time.sleep(_BACKOFF_S)

    def _refuse(self, operation: dict[str, Any], key: str | None, value: dict[str, Any], refused: Refused) -> None:
        f, request = operation["f"], _REQUESTS.get(operation["f"], ADMINISTRATION)
        if f in READS or (refused.never_sent and not refused.in_doubt):
            type_ = FAIL
        else:
            type_ = outcome(request, refused.error, refused.in_doubt)
        is_unsent = refused.never_sent and f not in READS and not is_refusal(refused.error)
        error = errors.NEVER_SENT if is_unsent else refused.error
        self._write(type_, f, key, value, error)
        if type_ == INFO:
            self.process += self._clients
            if f == "produce":
                self._producing.forget(operation)
            elif f in ("commit-offsets", "subscribe"):
                self._consuming.close()


def _is_decided(error: str) -> bool:
    """Whether an administration request would get the same answer again."""
    return is_definite(ADMINISTRATION, error) or error in BY_STATE or is_refusal(error)
