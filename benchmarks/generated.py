"""Generates histories for the linearizability benchmark, by simulating clients of one object.

An operation takes effect some time after its call, and returns some time after that. Then the client calls again. A
crashed operation never returns; half of them take effect later. A bad history has one wrong result. The seed determines
everything.
"""

import heapq
import random
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fencepost.checkers.linearizability import Operation

#: The longest time from call to effect, and from effect to return.
_HALF = 1_000


class ReferenceObject:
    """A correct implementation of an object."""

    def next_call(self, rng: random.Random) -> tuple[str, Any]:
        """Return a random (f, argument) for the next call."""
        raise NotImplementedError

    def apply(self, f: str, argument: Any) -> Any:
        """Apply the operation and return its result."""
        raise NotImplementedError

    def wrong_result(self, result: Any, before: list[Operation]) -> Any:
        """Return a wrong result for a read that follows the operations `before`."""
        raise NotImplementedError


@dataclass
class ReferenceRegister(ReferenceObject):
    """Reads, writes and compare-and-sets of a few values."""

    values: int = 10
    held: int = 0

    def next_call(self, rng: random.Random) -> tuple[str, Any]:
        f = rng.choice(("read", "read", "write", "cas"))
        if f == "read":
            return f, None
        new = rng.randrange(self.values)
        expected = self.held if rng.random() < 0.5 else rng.randrange(self.values)
        return f, new if f == "write" else (expected, new)

    def apply(self, f: str, argument: Any) -> Any:
        if f == "read":
            return self.held
        if f == "write":
            self.held = argument
            return None
        if self.held != argument[0]:
            return False
        self.held = argument[1]
        return True

    def wrong_result(self, result: Any, before: list[Operation]) -> Any:
        """Return a value that was overwritten long ago, or was never written."""
        clients = len({operation.process for operation in before[-1_000:]})
        possible = {operation.argument for operation in before if operation.f == "write" and operation.crashed}
        possible |= {operation.argument[1] for operation in before if operation.f == "cas" and operation.crashed}
        possible |= {operation.argument for operation in before[-6 * clients :] if operation.f == "write"}
        possible |= {operation.argument[1] for operation in before[-6 * clients :] if operation.f == "cas"}
        return next((value for value in range(self.values) if value != result and value not in possible), self.values)


@dataclass
class ReferenceQueue(ReferenceObject):
    """Enqueues of distinct elements, and dequeues that may find it empty."""

    waiting: list[int] = field(default_factory=list)
    next: int = 0

    def next_call(self, rng: random.Random) -> tuple[str, Any]:
        if rng.random() < 0.5:
            return "dequeue", None
        self.next += 1
        return "enqueue", self.next

    def apply(self, f: str, argument: Any) -> Any:
        if f == "enqueue":
            return self.waiting.append(argument)
        return self.waiting.pop(0) if self.waiting else None

    def wrong_result(self, result: Any, before: list[Operation]) -> Any:
        return max(1, (result or 0) - 1)


@dataclass
class ReferenceLog(ReferenceObject):
    """Appends of distinct values, which return their offset, and reads near the end."""

    values: list[int] = field(default_factory=list)
    next: int = 0

    def next_call(self, rng: random.Random) -> tuple[str, Any]:
        if rng.random() < 0.5:
            return "read", max(0, len(self.values) - rng.randrange(20))
        self.next += 1
        return "append", self.next

    def apply(self, f: str, argument: Any) -> Any:
        if f == "append":
            self.values.append(argument)
            return len(self.values) - 1
        return self.values[argument] if argument < len(self.values) else None

    def wrong_result(self, result: Any, before: list[Operation]) -> Any:
        return None if result is not None else 0


@dataclass
class ReferenceCounter(ReferenceObject):
    """Adds of 1 to 3, and reads."""

    value: int = 0

    def next_call(self, rng: random.Random) -> tuple[str, Any]:
        return ("read", None) if rng.random() < 0.5 else ("add", rng.randint(1, 3))

    def apply(self, f: str, argument: Any) -> Any:
        if f == "read":
            return self.value
        self.value += argument
        return None

    def wrong_result(self, result: Any, before: list[Operation]) -> Any:
        return result - 100


def generate(
    make_object: Callable[[], ReferenceObject],
    clients: int,
    operations: int,
    seed: int,
    *,
    keys: int = 1,
    crashed: float = 0.0,
    bad: bool = False,
) -> list[Operation]:
    """Return a history sorted by call. `crashed` is the fraction of crashed operations; each key is one object."""
    rng = random.Random(seed)
    objects = [make_object() for _ in range(keys)]
    history: list[Operation | None] = []
    waiting: list[tuple[int, int, int, Any]] = [(rng.randrange(_HALF), client, 0, None) for client in range(clients)]
    heapq.heapify(waiting)
    process = clients
    while waiting:
        now, client, stage, what = heapq.heappop(waiting)
        if stage == 0:
            if len(history) == operations:
                continue
            key = rng.randrange(keys)
            f, argument = objects[key].next_call(rng)
            place = len(history)
            history.append(None)
            heapq.heappush(waiting, (now + 1 + rng.randrange(_HALF), client, 1, (place, now, key, f, argument)))
            continue
        place, called, key, f, argument = what
        if stage == 1:
            if rng.random() >= crashed:
                end = now + 1 + rng.randrange(_HALF)
                result = objects[key].apply(f, argument)
                history[place] = Operation(called, end, f, argument, result, client, key if keys > 1 else None)
                heapq.heappush(waiting, (end + 1, client, 0, None))
                continue
            history[place] = Operation(called, None, f, argument, None, client, key if keys > 1 else None)
            heapq.heappush(waiting, (now + _HALF, process, 0, None))
            process += 1
            if rng.random() < 0.5:
                heapq.heappush(waiting, (now + rng.randrange(20 * _HALF), process, 2, what))
        else:
            objects[key].apply(f, argument)
    made = [operation for operation in history if operation is not None]
    if bad:
        places = [
            place
            for place, operation in enumerate(made)
            if operation.result is not None and operation.f in ("read", "dequeue") and operation.ret is not None
        ]
        place = places[len(places) * 3 // 4]
        made[place] = made[place]._replace(result=objects[0].wrong_result(made[place].result, made[:place]))
    return made


def mutex_history(clients: int, operations: int, seed: int) -> list[Operation]:
    """Return a history of clients that wait for a lock, hold it, and release it. Nearly all acquires overlap."""
    rng = random.Random(seed)
    called = {client: rng.randrange(_HALF) for client in range(clients)}
    now = 0
    history: list[Operation] = []
    while len(history) < operations:
        client = rng.choice(sorted(called))
        now = max(now, called[client]) + 1 + rng.randrange(50)
        history.append(Operation(called[client], now + rng.randrange(50), "acquire", None, None, client))
        release = now + 50 + rng.randrange(50)
        now = release + rng.randrange(50)
        history.append(Operation(release, now + rng.randrange(50), "release", None, None, client))
        called[client] = now + 51 + rng.randrange(_HALF)
    return sorted(history, key=lambda operation: operation.call)
