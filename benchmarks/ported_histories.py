"""Generates histories of five correct objects, and writes them as Go writes a `porcupine.Operation`."""

import heapq
import json
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.operation import NEVER

_OPERATIONS_PER_KEY = 1_000
#: The input and the output of one operation.
_Exchange = tuple[dict[str, Any], dict[str, Any]]


@dataclass
class _Server:
    """The state of one key. Each method is one kind of object, and performs operation number `n` at random."""

    value: int = 0
    previous: int = 0
    tail: int = 0
    token: int = 0
    held: tuple[int, ...] = ()

    def register(self, _: int, random: Random) -> _Exchange:
        if random.random() < 0.5:
            return {"Op": "read"}, {"Value": self.value}
        self.value = random.randint(1, 5)
        return {"Op": "write", "Value": self.value}, {}

    def objects(self, n: int, random: Random) -> _Exchange:
        body, pick = self.value, random.random()
        if pick < 0.45:
            return {"Op": "get"}, {"Body": body, "Done": body != 0}
        if pick < 0.55:
            self.value = 0
            return {"Op": "delete"}, {"Body": 0, "Done": body != 0}
        match = 0 if pick < 0.8 else random.choice([body, self.previous])
        if done := match in (0, body):
            self.previous, self.value = body, n
        return {"Op": "put", "Body": n, "Match": match}, {"Body": 0, "Done": done}

    def stream(self, n: int, random: Random) -> _Exchange:
        if (pick := random.random()) < 0.4:
            return {"Op": "read"}, {"Tail": self.tail, "Body": self.value, "Done": True}
        match, token = random.choice([0, self.token, self.token, max(self.token - 1, 0)]), n * (pick > 0.95)
        if done := match in (0, self.token):
            self.tail, self.value, self.token = (
                self.tail + 1,
                (self.value * 31 + n) % 1_000_000_007,
                token or self.token,
            )
        return {"Op": "append", "Body": n, "Match": match, "Token": token}, {
            "Tail": self.tail * done,
            "Body": 0,
            "Done": done,
        }

    def lease(self, n: int, random: Random) -> _Exchange:
        if random.random() < 0.5:
            if done := len(self.held) < 2:
                self.held += (n,)
            return {"Op": "grant"}, {"Body": n * done, "Done": done}
        token = random.choice([*self.held, -1])
        self.held = tuple(each for each in self.held if each != token)
        return {"Op": "release", "Token": token}, {"Body": 0, "Done": token > 0}

    def queue(self, n: int, random: Random) -> _Exchange:
        if random.random() < 0.5:
            first, self.held = (*self.held, 0)[0], self.held[1:]
            return {"Op": "take"}, {"Body": first, "Done": first != 0}
        if done := len(self.held) < 3:
            self.held += (n,)
        return {"Op": "offer", "Body": n}, {"Body": 0, "Done": done}


class PortedHistory(NamedTuple):
    """One history. Of the operations that time out, half are lost.

    kind: a method of `_Server`. is_bad: one result in the last tenth is changed.
    """

    kind: str
    operations: int
    clients: int = 5
    timeouts: float = 0.0
    is_bad: bool = False
    seed: int = 1

    def lines(self) -> Iterator[dict[str, Any]]:
        """Yield the operations in the order in which they took effect."""
        random, is_due = Random(self.seed), self.is_bad
        waiting = sorted((client + random.randint(1, 1000), client, client) for client in range(self.clients))
        for n in range(1, self.operations + 1):
            now, call, client = heapq.heappop(waiting)
            key, position = divmod(n - 1, _OPERATIONS_PER_KEY)
            if not position:
                server = _Server()
            is_unknown = random.random() < self.timeouts
            # Nobody could release a lease whose token was never seen.
            is_lost = is_unknown and (random.random() < 0.5 or self.kind == "lease")
            asked, answer = getattr(replace(server) if is_lost else server, self.kind)(n, random)
            if is_due and n > 0.9 * self.operations and len(asked) == 1 and asked["Op"] != "delete" and not is_unknown:
                is_due = False
                answer |= {"Value": 77} if self.kind == "register" else {"Body": max(1, n - 60), "Done": True}
            end = now + random.randint(1, 1000)
            yield {
                "ClientId": client,
                "Input": {"Key": f"k{key}", **asked},
                "Call": call,
                "Output": {"Unknown": True} if is_unknown else answer,
                "Return": NEVER if is_unknown else end,
            }
            call = end + random.randint(1, 100)
            heapq.heappush(waiting, (call + random.randint(1, 1000), call, client + self.clients * is_unknown))

    def write(self, path: Path) -> Path:
        """Write the file, and return its path."""
        with path.open("w", encoding="utf-8") as file:
            file.writelines(json.dumps(line, separators=(",", ":")) + "\n" for line in self.lines())
        return path
