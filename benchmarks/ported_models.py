"""Models as a user of Porcupine would port them, without hints. porcupine/ported.go has the originals."""

from typing import Any

from fencepost.checkers.linearizability import Inconsistent, Operation
from fencepost.checkers.linearizability.models import Nondeterministic, SequentialModel


class Objects(SequentialModel):
    """An object store. A put with Match is conditional on the body, and a delete says whether it found one."""

    name = "objects"

    def init(self) -> int:
        return 0

    def step(self, body: int, op: Operation) -> Any:
        if op.f == "get":
            return body if op.crashed or op.result["Body"] == body else Inconsistent(f"the body is {body}")
        if op.f == "delete":
            return 0 if op.crashed or op.result["Done"] == (body != 0) else Inconsistent(f"the body is {body}")
        fits = op.argument["Match"] in (0, body)
        if not op.crashed and op.result["Done"] != fits:
            return Inconsistent(f"the body is {body}")
        return op.argument["Body"] if fits else body


class Queue(SequentialModel):
    """A queue of at most three items."""

    name = "bounded-queue"

    def init(self) -> tuple[int, ...]:
        return ()

    def step(self, items: tuple[int, ...], op: Operation) -> Any:
        if op.f == "take":
            is_legal, after = op.crashed or op.result["Body"] == (items[0] if items else 0), items[1:]
        else:
            is_legal, after = op.crashed or op.result["Done"] == (len(items) < 3), (*items, op.argument["Body"])[:3]
        return after if is_legal else Inconsistent(f"it holds {items}")


class StreamChoices:
    """The state is the tail, a hash of all records, and the fencing token."""

    name = "stream"

    def init(self) -> list[Any]:
        return [(0, 0, 0)]

    def step(self, state: Any, op: Operation) -> list[Any]:
        tail, digest, token = state
        if op.f == "read":
            return [state] if op.crashed or (op.result["Tail"], op.result["Body"]) == (tail, digest) else []
        fits = op.argument["Match"] in (0, token)
        after = (tail + 1, (digest * 31 + op.argument["Body"]) % 1_000_000_007, op.argument["Token"] or token)
        if op.crashed:
            return [state, after] if fits else [state]
        if not op.result["Done"]:
            return [state]
        return [after] if fits and op.result["Tail"] == tail + 1 else []


class LeaseChoices:
    """The state is the greatest token, the tokens that are held, and the number of grants that nobody saw."""

    name = "lease"

    def init(self) -> list[Any]:
        return [(0, (), 0)]

    def step(self, state: Any, op: Operation) -> list[Any]:
        last, held, unseen = state
        if op.f == "grant":
            is_full = len(held) + unseen >= 2
            if op.crashed:
                return [state] if is_full else [state, (last, held, unseen + 1)]
            token = op.result["Body"]
            if not op.result["Done"]:
                return [state] if is_full else []
            return [(token, (*held, token), unseen)] if not is_full and token > last else []
        after = (last, tuple(each for each in held if each != op.argument["Token"]), unseen)
        if op.crashed:
            return [state, after]
        return [after] if op.result["Done"] == (after != state) else []


Stream = Nondeterministic(StreamChoices())
Lease = Nondeterministic(LeaseChoices())
