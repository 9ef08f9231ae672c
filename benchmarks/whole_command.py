"""Measures the whole of `fencepost check` on files, beside a whole Porcupine process that reads the JSON Lines.

The files are as Jepsen writes them: with indexes, times in nanoseconds, lines of the nemesis, and errors. Their search
is easy, so that starting and reading matter.
"""

import sys
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from typing import NamedTuple

from benchmarks.generated import ReferenceCounter, ReferenceObject, ReferenceRegister, generate
from benchmarks.isolation import measure
from fencepost.checkers.linearizability import Operation
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.formats import write_edn, write_json_lines

_TICK_NS, _OPERATIONS_PER_FAULT, _OPERATIONS_PER_KEY, _RUNS = 10_000, 2_000, 1_000, 3


class FileCase(NamedTuple):
    """A generated history of 10 clients, with the names of our model and of Porcupine's."""

    name: str
    operations: int
    make_object: Callable[[], ReferenceObject] = ReferenceRegister
    model: str = "cas-register"
    porcupine: str = "register"
    is_bad: bool = False


FILE_CASES = [
    *(FileCase(f"command: {size:,} operations", size) for size in (100_000, 300_000, 1_000_000)),
    FileCase("command: 100,000, bad", 100_000, is_bad=True),
    FileCase("command: 100,000, unique values", 100_000, partial(ReferenceRegister, 10**12)),
    FileCase("command: 100,000, counters", 100_000, ReferenceCounter, "counter", "counters"),
]


def _events(operations: list[Operation]) -> Iterator[HistoryOp]:
    for number, (call, ret, f, argument, result, process, key) in enumerate(operations):
        invocation = HistoryOp(0, call * _TICK_NS, "invoke", process, f, key, argument)
        yield invocation
        completion = invocation._replace(time=(call if ret is None else ret) * _TICK_NS + 1)
        if ret is None:
            yield completion._replace(type="info", error="timeout")
        elif result is False:
            yield completion._replace(type="fail", error="conflict")
        else:
            yield completion._replace(type="ok", value=result if f == "read" else argument)
        faults, rest = divmod(number, _OPERATIONS_PER_FAULT)
        if not rest:
            fault = "stop-partition" if faults % 2 else "start-partition"
            yield HistoryOp(0, call * _TICK_NS, "info", NEMESIS, fault, None, {"n1": ["n2", "n3"]})


def write_files(case: FileCase, folder: Path) -> tuple[Path, Path]:
    """Write the history as JSON Lines and as EDN, and return the two files."""
    keys = case.operations // _OPERATIONS_PER_KEY
    operations = generate(case.make_object, 10, case.operations, 1, keys=keys, crashed=0.001, bad=case.is_bad)
    events = sorted(_events(operations), key=lambda event: event.time or 0)
    paths = folder / "history.jsonl", folder / "history.edn"
    for path, write in zip(paths, (write_json_lines, write_edn), strict=True):
        with path.open("w", encoding="utf-8") as file:
            write((event._replace(index=index) for index, event in enumerate(events)), file)
    return paths


def print_table(cases: list[FileCase], porcupine: Path | None, folder: Path, timeout_s: float) -> None:
    """Print the CPU time and the peak memory of each process. A ratio is Porcupine's time divided by that for EDN."""
    print(f"{'whole process':34}{'JSON Lines':^32}{'EDN':^32}" + (f"{'Porcupine':^32}ratio" if porcupine else ""))
    for case in cases:
        # Another process writes the files, because a child's peak memory starts at that of its parent.
        with ProcessPoolExecutor(1, get_context("spawn")) as writer:
            paths = writer.submit(write_files, case, folder).result()
        check = [sys.executable, "-m", "fencepost", "check", f"--model={case.model}", "--initial=0"]
        results = [measure([*check, f"--time-limit={timeout_s}s", str(path)], _RUNS) for path in paths]
        ratio = ""
        if porcupine:
            results.append(measure([str(porcupine), case.porcupine, str(int(timeout_s)), "file", str(paths[0])], _RUNS))
            ratio = f"{results[-1].cpu_s / results[-2].cpu_s:6.1f}"
        print(f"{case.name:34}{' '.join(result.words() for result in results)}{ratio}", flush=True)
