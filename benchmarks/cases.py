"""The histories of the linearizability benchmark: generated ones, and Porcupine's data files."""

from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from benchmarks.generated import (
    ReferenceCounter,
    ReferenceLog,
    ReferenceQueue,
    ReferenceRegister,
    generate,
    mutex_history,
)
from fencepost.checkers.linearizability import Model, Operation, models
from fencepost.histories.formats import read_operations
from fencepost.histories.pairing import pair

_REGISTER = models.Register("etcd", 0, cas=True)


class Case(NamedTuple):
    """A history's name and generator, with our model and the name of Porcupine's model.

    file_set: the name of the set of small files that it belongs to. Such files all run in one process.
    """

    name: str
    make: Callable[[], list[Operation]]
    model: Model
    porcupine: str
    engines: tuple[str, ...] = ("compiled", "pure")
    file_set: str | None = None


def _crashing(share: float, bad: bool) -> Callable[[], list[Operation]]:
    return lambda: generate(ReferenceRegister, 10, 1_000, 7, crashed=share, bad=bad)


def _highly_concurrent(values: int, bad: bool) -> Callable[[], list[Operation]]:
    return lambda: generate(lambda: ReferenceRegister(values), 100, 10_000, 3, bad=bad)


CASES = [
    Case("10 clients, 10,000 operations", lambda: generate(ReferenceRegister, 10, 10_000, 1), _REGISTER, "register"),
    Case(
        "10 clients, 10,000 operations, bad",
        lambda: generate(ReferenceRegister, 10, 10_000, 1, bad=True),
        _REGISTER,
        "register",
    ),
    Case(
        "50 clients, 50,000 operations, 100 keys",
        lambda: generate(ReferenceRegister, 50, 50_000, 2, keys=100),
        _REGISTER,
        "register",
    ),
    *(
        Case(f"1,000 operations, {share} % crashed{', bad' * bad}", _crashing(share / 100, bad), _REGISTER, "register")
        for share in (2, 5, 10)
        for bad in (False, True)
    ),
    *(
        Case(f"100 clients, 10,000 operations{', bad' * bad}", _highly_concurrent(5, bad), _REGISTER, "register")
        for bad in (False, True)
    ),
    *(
        Case(f"100 clients, 10,000, ten values{', bad' * bad}", _highly_concurrent(10, bad), _REGISTER, "register")
        for bad in (False, True)
    ),
    Case(
        "10 clients, 1,000,000 operations",
        lambda: generate(ReferenceRegister, 10, 1_000_000, 4),
        _REGISTER,
        "register",
        ("compiled",),
    ),
    Case(
        "queue, 10 clients, 2,000 operations",
        lambda: generate(ReferenceQueue, 10, 2_000, 5),
        models.FifoQueue(),
        "queue",
    ),
    Case("log, 10 clients, 2,000 operations", lambda: generate(ReferenceLog, 10, 2_000, 5), models.Log(), "log"),
    Case(
        "counter, 10 clients, 10,000 operations",
        lambda: generate(ReferenceCounter, 10, 10_000, 5),
        models.Counter(),
        "counter",
    ),
    Case("mutex, 10 clients, 10,000 operations", lambda: mutex_history(10, 10_000, 5), models.Mutex(), "mutex"),
]


def _read(path: Path, model: str) -> list[Operation]:
    return list(models.MODELS[model].read(pair(read_operations(path), str(path))))


def porcupine_data(folder: Path) -> list[Case]:
    """Return a case for each of Porcupine's histories, with the model that its tests use.

    folder: `test_data`, or the one above it. The empty file etcd_095.log is skipped, as in Porcupine's tests.
    """
    data = folder / "test_data" if (folder / "test_data").is_dir() else folder
    jepsen, kv = data / "jepsen", data / "kv"
    found = [
        Case(path.stem, partial(_read, path, "etcd"), models.make_model("etcd"), "etcd", file_set="etcd")
        for path in sorted(jepsen.glob("*.log"))
        if path.stat().st_size
    ]
    found += [
        Case(f"kv {path.stem}", partial(_read, path, "kv"), models.make_model("kv"), "kv", file_set="kv")
        for path in sorted(kv.glob("*.txt"))
    ]
    return found + [
        Case(
            f"kv {path.stem}, as one object",
            partial(_read, path, "kv"),
            models.make_model("kv", whole=True),
            "kv whole",
            file_set="kv as one object",
        )
        for path in sorted(kv.glob("c[01][01]-*.txt"))
    ]
