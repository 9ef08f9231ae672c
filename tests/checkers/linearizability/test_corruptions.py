"""Every linearizability model detects a system that loses, duplicates, reorders or invents values.

Each model has a script. The clients write the values `given`, and the results come from a system that holds `held`.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import pytest
from foreign.history_files import Fields, op, write_lines

from fencepost import check_history
from fencepost.checkers.linearizability.models import MODELS
from fencepost.checkers.linearizability.models.s2_stream import chained

Script = Callable[[list[int], list[int]], Iterator[list[Fields]]]
_SEEDS = 8


def lose(random: Random, values: list[int]) -> list[int]:
    place = random.randrange(len(values))
    return values[:place] + values[place + 1 :]


def duplicate(random: Random, values: list[int]) -> list[int]:
    place = random.randrange(len(values) - 1)
    later = random.randrange(place + 2, len(values) + 1)
    return [*values[:later], values[place], *values[later:]]


def reorder(random: Random, values: list[int]) -> list[int]:
    place = random.randrange(len(values) - 1)
    return [*values[:place], values[place + 1], values[place], *values[place + 2 :]]


def invent(random: Random, values: list[int]) -> list[int]:
    place = random.randrange(len(values) + 1)
    return [*values[:place], 1_000, *values[place:]]


def lose_everything(random: Random, values: list[int]) -> list[int]:
    return []


CORRUPTIONS = (lose, duplicate, reorder, invent, lose_everything)


def overwritten(write: Callable[[int, int], Any], read: Callable[[int, Any], Any]) -> Script:
    """Each write is followed by a read, which returns the next value of `held`. Both return the version."""

    def script(given: list[int], held: list[int]) -> Iterator[list[Fields]]:
        for place in range(max(len(given), len(held))):
            if place < len(given):
                yield write(place + 1, given[place])
            yield read(min(place + 1, len(given)), held[min(place, len(held) - 1)] if held else None)

    return script


def drained(put: str, take: str, order: Callable[[list[int]], Any] = list) -> Script:
    return lambda given, held: iter(
        [*(op(put, value) for value in order(given)), *(op(take, None, value) for value in (*held, None))]
    )


def read_whole(add: Callable[[int], Any], read: Callable[[list[int]], Any]) -> Script:
    return lambda given, held: iter([*map(add, given), read(held)])


def log(given: list[int], held: list[int]) -> Iterator[list[Fields]]:
    yield from (op("append", value) for value in given)
    yield from (op("read", offset, value) for offset, value in enumerate((*held, None)))


def lock(given: list[int], held: list[int]) -> Iterator[list[Fields]]:
    """The values are the releases. The lock must see one release after each acquire."""
    for value in given:
        yield op("acquire")
        yield from (op("release") for _ in range(held.count(value)))
    yield from (op("release") for value in held if value not in given)
    yield op("acquire")


def znode(given: list[int], held: list[int]) -> Iterator[list[Fields]]:
    yield op("create", 0)
    yield from overwritten(
        lambda version, value: op("set", value, version=version),
        lambda version, value: op("get", None, value, version=version),
    )(given, held)


def etcd_put(revision: int, value: int) -> list[Fields]:
    put = {"Type": "put-operation", "Put": {"Key": "k", "Value": value, "LeaseID": 0}}
    return op(
        "txn",
        {"Conditions": None, "OperationsOnSuccess": [put], "OperationsOnFailure": None},
        {"Revision": revision + 1, "Txn": {"Failure": False, "Results": [{"KVs": None, "Count": 0, "Deleted": 0}]}},
    )


def etcd_range(version: int, value: int | None) -> list[Fields]:
    found = [] if value is None else [{"Key": "k", "Value": value, "ModRevision": version + 1, "Version": version}]
    return op(
        "range",
        {"Start": "k", "End": "", "Limit": 0, "Revision": 0},
        {"Revision": version + 1, "Range": {"KVs": found, "Count": len(found)}},
    )


def s2_stream(given: list[int], held: list[int]) -> Iterator[list[Fields]]:
    yield from (op("append", {"record_hashes": [value]}, {"tail": tail}) for tail, value in enumerate(given, 1))
    yield op("read", None, {"tail": len(held), "stream_hash": chained(0, tuple(held))})


REGISTER = overwritten(lambda _, value: op("write", value), lambda _, value: op("read", None, value))
KEY = {"key": "k"}

#: model -> its script, and the corruptions that its definition permits.
SCRIPTS: dict[str, tuple[Script, tuple[Any, ...]]] = {
    "register": (REGISTER, ()),
    "cas-register": (REGISTER, ()),
    "etcd": (REGISTER, ()),
    "versioned-register": (
        overwritten(
            lambda version, value: op("write", value, version=version),
            lambda version, value: op("read", None, value, version=version if value else 0),
        ),
        (),
    ),
    "kv": (
        read_whole(
            lambda value: op("append", f"{value},", both=KEY),
            lambda held: op("get", None, "".join(f"{value}," for value in held), both=KEY),
        ),
        (),
    ),
    "versioned-kv": (
        overwritten(
            lambda version, value: op("put", value, both={**KEY, "version": version - 1}),
            lambda version, value: op("get", None, value, both=KEY, version=version if value else 0),
        ),
        (),
    ),
    "etcd-requests": (overwritten(etcd_put, etcd_range), ()),
    "multi-register": (
        overwritten(
            lambda _, value: op("txn", [["w", "x", value]], [["w", "x", value]]),
            lambda _, value: op("txn", [["r", "x", None]], [["r", "x", value]]),
        ),
        (),
    ),
    "mutex": (lock, (reorder,)),
    "semaphore": (lock, (reorder,)),
    "reentrant-lock": (overwritten(lambda _, owner: op("acquire", owner), lambda _, owner: op("release", owner)), ()),
    "counter": (read_whole(lambda value: op("add", value), lambda held: op("read", None, sum(held))), (reorder,)),
    "set": (read_whole(lambda value: op("add", value), lambda held: op("read", None, held)), (reorder,)),
    "fifo-queue": (drained("enqueue", "dequeue"), ()),
    "priority-queue": (drained("enqueue", "dequeue", lambda values: values[1::2] + values[::2]), ()),
    "stack": (drained("push", "pop", reversed), ()),
    "unordered-queue": (drained("enqueue", "dequeue"), (reorder,)),
    "log": (log, ()),
    "at-least-once-log": (log, ()),  # a retry directly follows the first copy
    "znode": (znode, ()),
    "s2-stream": (s2_stream, ()),
    "consumer-offset": (
        overwritten(lambda _, offset: op("commit", [0, offset]), lambda _, offset: op("fetch", None, offset)),
        (),
    ),
    "leader-lock": (
        overwritten(lambda _, token: op("acquire", None, token), lambda _, token: op("check", token or 0, True)),
        (),
    ),
}


def test_every_model_has_a_script() -> None:
    assert sorted(SCRIPTS) == sorted(MODELS)


@pytest.mark.parametrize("model", MODELS)
def test_a_corrupted_history_is_not_valid(tmp_path: Path, model: str) -> None:
    script, permitted = SCRIPTS[model]

    def verdict(given: list[int], held: list[int]) -> str:
        return check_history(write_lines(tmp_path / "h", *script(given, held)), model).verdict

    for seed in range(_SEEDS):
        random = Random(seed)
        given = sorted(random.sample(range(1, 100), random.randint(3, 9)))
        assert verdict(given, given) == "valid", seed
        for corrupt in CORRUPTIONS:
            expected = "valid" if corrupt in permitted else "invalid"
            assert verdict(given, corrupt(random, given)) == expected, (seed, corrupt)
