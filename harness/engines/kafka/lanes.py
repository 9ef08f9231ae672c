"""A *lane* is a thread of a Java client that runs one operation at a time. It is one process of the history.

Fencepost hands a lane its operations, up to the next one whose outcome decides what follows. The lane reports when it
has `invoked` or `completed` one, and when it is `idle`. As in Jepsen, a completion with the type `info` retires the
process id. So does the death of the client, which gets the remaining operations when it has started again.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE
from fencepost.checkers.kafka.black_box.refusals import is_refusal
from fencepost.harness.engines.kafka.clock import VirtualClock
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers.clients.recording import completion_of, invocation_of, is_decided, is_hopeless
from fencepost.harness.engines.servers.connection.consumer_settings import ISOLATION
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.spec.operations.kinds import OF_SHARE_GROUPS
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.vocabulary import Txn
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

_LEAST_BACKOFF_US = 10_000
#: Retention can overtake a final read, and a new leader must first load its remote segments. A leader that still denies
#: its own log start after this time goes on doing so, and each further attempt would only prolong the run.
_OUT_OF_RANGE, _OUT_OF_RANGE_US = "OffsetOutOfRangeException", 5_000_000
_TRANSACTIONAL = ("txn", "init-transactions")


class _Invocation(NamedTuple):
    f: str
    key: str | None
    value: dict[str, Any]


class Lane:
    """The operations of one lane, and the events that they cause.

    number: its first process id. Each retirement adds `step` to the id.
    send: takes a message for the client's process.
    on_end: if it is set, it gets the error of each operation, or None, after the last attempt.
    may_fail: whether a lasting fault explains a failure of an operation. It is then not repeated.
    is_abandoned: the run is over, so what its client's death interrupts has timed out.
    """

    def __init__(
        self,
        number: int,
        step: int,
        setup: VirtualSetup,
        clock: VirtualClock,
        recorder: RunRecorder,
        send: Callable[[Mapping[str, Any]], None],
    ) -> None:
        self.number = self._process = number
        self.on_end: Callable[[Op, str | None], None] | None = None
        self.may_fail: Callable[[Op], bool] = lambda _: False
        self.is_abandoned = False
        self._step, self._setup, self._clock, self._recorder, self._send = step, setup, clock, recorder, send
        self._waiting: deque[Op] = deque()
        self._handed: list[Op] = []
        #: How many of the handed operations have been invoked, and the error of the last completion.
        self._begun = 0
        self._error: str | None = None
        self._invocation: _Invocation | None = None

    @property
    def is_idle(self) -> bool:
        """Whether all its operations have ended."""
        return not self._handed and not self._waiting

    @property
    def unbegun(self) -> list[Op]:
        """The operations that have not been invoked."""
        return [*self._handed[self._begun :], *self._waiting]

    def add(self, operations: Iterable[Op]) -> None:
        """Run these operations after the others, each at its time or as soon as possible afterwards."""
        self._waiting += operations
        if not self._handed:
            self._hand_over()

    def withdraw(self, is_meant: Callable[[Op], bool]) -> list[int]:
        """Remove such operations unless the client has them already. Return their positions among the open ones."""
        positions = [
            position for position, operation in enumerate(self._waiting, len(self._handed)) if is_meant(operation)
        ]
        self._waiting = deque(operation for operation in self._waiting if not is_meant(operation))
        return positions

    def has(self, is_meant: Callable[[Op], bool]) -> bool:
        """Return whether the client has such an operation, and has not finished it."""
        return any(map(is_meant, self._handed))

    def restart(self) -> None:
        """Go on in the client's new process."""
        self._process += self._step
        self._waiting.extendleft(reversed(self._handed[self._begun :]))
        del self._handed[self._begun :]
        self._go_on()

    def receive(self, message: Mapping[str, Any]) -> None:
        """Take a message of the Java thread."""
        match message["kind"]:
            case "invoked":
                self._begun, self._error = message["position"] + 1, None
                self._invoke(self._handed[self._begun - 1], message["f"], message["value"])
            case "completed":
                self._complete(message)
            case _:
                self._go_on()

    # --- which operations run -----------------------------------------------------------------------------------------

    def _go_on(self) -> None:
        if self._handed and self._begun == len(self._handed):
            last = self._handed[-1]
            if (again := self._repetition(last)) is not None:
                self._waiting.appendleft(again)
            elif self.on_end is not None:
                self.on_end(last, self._error)
        self._handed, self._begun = [], 0
        self._hand_over()

    def _repetition(self, operation: Op) -> Op | None:
        error, now_us = self._error, self._clock.now_us
        again = operation.without("restart") | Op(
            at_us=now_us + max(_LEAST_BACKOFF_US, self._setup.config.client.retry_backoff_us)
        )
        if operation.until_output_after_us is not None:
            return None if is_refusal(error) or self.may_fail(operation) else again
        if error is None or (operation.retry and is_decided(error)):
            return None
        if operation.insist and error == _OUT_OF_RANGE:
            until_us = operation.repeat_until_us or now_us + _OUT_OF_RANGE_US
            return again | Op(repeat_until_us=until_us) if now_us < until_us else None
        if operation.insist:
            again = again.without("repeat_until_us")
            return None if is_hopeless(operation, error) or self.may_fail(operation) else again
        if not operation.retry:
            return None
        until_us = operation.repeat_until_us or now_us + self._setup.config.client.default_api_timeout_us
        return again | Op(repeat_until_us=until_us) if now_us < until_us else None

    def _hand_over(self) -> None:
        while self._waiting and not (self._handed and self._is_decisive(self._handed[-1])):
            operation = self._waiting.popleft()
            if operation.until_output_after_us is None or not self._has_output(operation.until_output_after_us):
                self._handed.append(operation)
        if self._handed:
            operations = [self._for_java(position, operation) for position, operation in enumerate(self._handed)]
            self._send({"lane": self.number, "process": self._process, "operations": operations})

    def _is_decisive(self, operation: Op) -> bool:
        is_repeated = operation.insist or operation.retry or operation.until_output_after_us is not None
        return is_repeated or self.on_end is not None

    def _has_output(self, after_us: int) -> bool:
        """Whether some client has committed an output of the pipeline after this time."""
        for event in reversed(self._recorder.events):
            if event.time_us <= after_us:
                break
            if isinstance(event, Txn) and event.type == OK and event.inputs:
                return True
        return False

    def _for_java(self, position: int, operation: Op) -> dict[str, Any]:
        origin_us = self._clock.origin_us or 0
        latest = {} if operation.latest_us is None else {"latest_us": origin_us + operation.latest_us}
        return operation.to_data() | {"position": position, "at_us": origin_us + operation.at_us, **latest}

    # --- the history --------------------------------------------------------------------------------------------------

    def _invoke(self, operation: Op, f: str, added: dict[str, Any]) -> None:
        key: str | None = operation.key
        if f in OF_SHARE_GROUPS:
            key = operation.group
        elif f not in _TRANSACTIONAL:
            key, value = invocation_of(operation, self._setup.consumer[ISOLATION], bool(operation.require_stable))
            added |= value | ({"retries": True} if operation.retries else {})
        if operation.entry is not None and f == operation.f:
            added["entry"] = operation.entry
        self._invocation = _Invocation(f, key, added)
        self._record(INVOKE, self._invocation)

    def _complete(self, message: Mapping[str, Any]) -> None:
        assert self._invocation is not None
        f, key, asked = self._invocation
        value, error = asked | message.get("value", {}), message.get("error")
        if error == "CRASHED" and self.is_abandoned:
            error = errors.TIMED_OUT
        epochs = None
        if f in _TRANSACTIONAL:
            type_ = message["type"]
            error = error if type_ == OK or error else ABORTED_ON_PURPOSE
            epochs = {"transaction_version": self._setup.config.kafka.transaction_version}
            if value.get("end_us") is not None:
                value["end_us"] -= self._clock.origin_us
        elif error is None:
            type_ = OK
        else:
            certainty = message["certainty"]
            type_, error = completion_of(f, error, certainty == "IN_DOUBT", certainty == "NEVER_SENT")
        self._record(type_, _Invocation(f, key, value), error, epochs)
        self._error = error
        if type_ == INFO:
            self._process += self._step

    def _record(
        self, type_: str, event: _Invocation, error: str | None = None, epochs: dict[str, int] | None = None
    ) -> None:
        self._recorder.client(
            time_us=self._clock.now_us,
            type_=type_,
            f=event.f,
            process=self._process,
            key=event.key,
            value=event.value,
            error=error,
            epochs=epochs,
        )
