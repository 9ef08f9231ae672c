"""Measures the CPU time and peak memory of linearizability checks, and optionally compares them with Porcupine.

    python -m benchmarks.linearizability [NAME ...] [--porcupine [FOLDER]] [--no-pure] [--timeout 60]

The first two tables measure the whole command on files (see `whole_command` and `ported`); the NAME `command` selects
them, and `survey` selects 200 short files. In the last table, a time is the mean CPU time, over all threads, from a
list of operations to a verdict. Each engine runs in its own process. Its memory is the growth of that process's peak
during the check.

`--porcupine` needs Go. Our driver in benchmarks/porcupine checks the same operations, with the release of Porcupine
that its go.mod pins. Its memory is the peak of the whole process. The last column is Porcupine's time divided by the
first engine's. FOLDER adds Porcupine's own histories: it is their folder `test_data`, or the one above. Each set
of them ends the output with its totals and its median ratio.
"""

import argparse
import contextlib
import gc
import multiprocessing
import os
import resource
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections import defaultdict
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.cases import CASES, Case, porcupine_data
from benchmarks.ported import PORTED_CASES, SURVEY, print_ported_table, print_survey
from benchmarks.whole_command import FILE_CASES, print_table
from fencepost.checkers.linearizability import Operation, compiled, linearizable
from fencepost.harness.runtime.budget import WallBudget

_DRIVER = Path(__file__).parent / "porcupine"
#: A check is repeated for about this long. Small files get less time.
_REPEAT_S = 1.0
_REPEAT_FILE_S = 0.1


class Measured(NamedTuple):
    """The result of one engine on one case. `seconds` is None if it failed."""

    seconds: float | None
    peak_bytes: int
    verdict: str

    def words(self) -> str:
        """Return the text for one column of the table."""
        if self.seconds is None:
            return f"{self.verdict:>32}"
        return f"{1000 * self.seconds:11,.3f} ms {self.peak_bytes / 1e6:7,.0f} MB {self.verdict:>8}"


def _peak_bytes() -> int:
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024


def _cases(histories: Path | None) -> list[Case]:
    if histories is None:
        return CASES
    found = porcupine_data(histories)
    if not found:
        sys.exit(f"--porcupine {histories}: found no jepsen/*.log or kv/*.txt; give Porcupine's folder test_data")
    return CASES + found


def _repeat_s(case: Case) -> float:
    return _REPEAT_FILE_S if case.file_set else _REPEAT_S


def _measure(histories: Path | None, place: int, engine: Any, timeout_s: float) -> Measured:
    """Check a case repeatedly and return the mean time. This runs in a worker process."""
    case = _cases(histories)[place]
    operations = case.make()
    gc.collect()
    gc.freeze()
    before = _peak_bytes()
    runs, verdict = 0, ""
    began = time.process_time()
    while not runs or time.process_time() - began < _repeat_s(case):
        verdict = linearizable(operations, case.model, engine=engine, budget=WallBudget(timeout_s)).verdict
        runs += 1
    return Measured((time.process_time() - began) / runs, _peak_bytes() - before, verdict)


def _process() -> ProcessPoolExecutor:
    return ProcessPoolExecutor(1, mp_context=multiprocessing.get_context("spawn"))


def build_driver(folder: Path) -> Path:
    """Compile our driver for Porcupine into the folder. Raises SystemExit if Go is missing or the build fails."""
    go = shutil.which("go") or shutil.which("go", path="/usr/local/go/bin")
    if go is None:
        sys.exit("--porcupine: there is no go on this machine; leave the option out")
    binary = folder / "porcupine"
    if subprocess.run([go, "build", "-buildvcs=false", "-o", binary], cwd=_DRIVER, check=False).returncode:
        sys.exit(f"--porcupine: Go could not build {_DRIVER}; the first build must be able to download a module")
    return binary


def measure_porcupine(binary: Path, case: Case, timeout_s: float) -> Measured:
    """Run Porcupine on one case."""
    text = "\n".join(_line(operation) for operation in case.make()) + "\n"
    process = subprocess.Popen(
        [str(binary), case.porcupine, str(int(timeout_s)), str(_repeat_s(case))],
        text=True,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        preexec_fn=_limit_memory,
    )
    assert process.stdin is not None
    assert process.stdout is not None
    with contextlib.suppress(BrokenPipeError):
        process.stdin.write(text)
        process.stdin.close()
    with process.stdout:
        answer = process.stdout.read().split()
    _, process.returncode, usage = os.wait4(process.pid, 0)
    peak_bytes = usage.ru_maxrss * 1024
    if len(answer) != 2:
        return Measured(None, peak_bytes, "out of memory")
    return Measured(float(answer[0]), peak_bytes, answer[1])


def _limit_memory() -> None:
    """Limit Porcupine to 10 GB, to protect the machine."""
    resource.setrlimit(resource.RLIMIT_AS, (10 * 10**9, 10 * 10**9))


def _line(operation: Operation) -> str:
    key = operation.key
    arguments = operation.argument if isinstance(operation.argument, tuple) else (operation.argument, None)
    if operation.f in ("get", "put", "append") and key is not None:
        key, arguments = arguments[0], (arguments[1], None)
    words = ["" if value is None else str(value).lower() for value in (key, *arguments, operation.result)]
    return "\t".join(
        [
            str(operation.process),
            str(operation.call),
            str(-1 if operation.ret is None else operation.ret),
            operation.f,
            *words,
        ]
    )


def _ratio(ours: Measured, theirs: Measured) -> str:
    """Return Porcupine's time divided by ours. It is a lower bound (">") if Porcupine reached no verdict."""
    if ours.seconds is None or theirs.seconds is None:
        return f"{'-':>10}"
    return f"{'>' if theirs.verdict == 'unknown' else ''}{theirs.seconds / ours.seconds:,.1f}".rjust(10)


def totals_line(file_set: str, pairs: list[tuple[Measured, Measured]]) -> str:
    """Return the totals of a set of files. Each pair has our result and Porcupine's.

    Only histories that both have decided in the same way count, because the time of any other is not comparable.
    """
    times_s = [
        (ours.seconds, theirs.seconds)
        for ours, theirs in pairs
        if ours.seconds and theirs.seconds and ours.verdict == theirs.verdict != "unknown"
    ]
    agreed = f"{file_set}: the same verdict for {len(times_s)} of {len(pairs)}"
    if not times_s:
        return agreed
    ours_s, theirs_s = map(sum, zip(*times_s, strict=True))
    ratios = [theirs / ours for ours, theirs in times_s]
    return (
        f"{agreed}, in {1000 * ours_s:,.1f} ms and Porcupine's {1000 * theirs_s:,.1f} ms; "
        f"ratio {theirs_s / ours_s:,.1f}, median {statistics.median(ratios):,.1f}, lowest {min(ratios):,.1f}"
    )


def _is_named(case_name: str, names: list[str]) -> bool:
    return not names or any(name in case_name for name in names)


def main(arguments: list[str] | None = None) -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.linearizability")
    parser.add_argument("names", nargs="*", metavar="NAME", help="only histories with one of these in their names")
    parser.add_argument(
        "--porcupine",
        type=Path,
        nargs="?",
        const=True,
        metavar="FOLDER",
        help="compare with Porcupine; FOLDER adds its own histories",
    )
    parser.add_argument("--no-pure", action="store_true", help="skip the pure Python engine")
    parser.add_argument(
        "--timeout", type=float, default=60.0, metavar="SECONDS", help="time limit for each check (default: 60)"
    )
    options = parser.parse_args(arguments)
    histories = options.porcupine if isinstance(options.porcupine, Path) else None
    cases = _cases(histories)
    engines = [name for name, is_in in (("compiled", compiled.is_available()), ("pure", not options.no_pure)) if is_in]
    with tempfile.TemporaryDirectory() as folder, _process() as for_files:
        binary = build_driver(Path(folder)) if options.porcupine else None
        if commands := [case for case in FILE_CASES if _is_named(case.name, options.names)]:
            print_table(commands, binary, Path(folder), options.timeout)
        if ported := [name for name in PORTED_CASES if _is_named(name, options.names)]:
            print_ported_table(ported, binary, Path(folder), options.timeout)
        if SURVEY in options.names:
            print_survey(binary or build_driver(Path(folder)), Path(folder), options.timeout)
        if not any(_is_named(case.name, options.names) for case in cases):
            return
        columns = engines + ["Porcupine"] * (binary is not None)
        print(f"{'history':42}" + "".join(f"{name:>33}" for name in columns) + "     ratio" * (binary is not None))
        by_file_set = defaultdict[str, list[tuple[Measured, Measured]]](list)
        for place, case in enumerate(cases):
            if not _is_named(case.name, options.names):
                continue
            found = []
            for engine in engines:
                with contextlib.nullcontext(for_files) if case.file_set else _process() as process:
                    found.append(
                        process.submit(_measure, histories, place, engine, options.timeout).result()
                        if engine in case.engines
                        else Measured(None, 0, "-")
                    )
            ratio = ""
            if binary is not None:
                found.append(measure_porcupine(binary, case, options.timeout))
                ratio = _ratio(found[0], found[-1])
                if case.file_set:
                    by_file_set[case.file_set].append((found[0], found[-1]))
            print(f"{case.name:42}" + "".join(" " + one.words() for one in found) + ratio, flush=True)
        for file_set, pairs in by_file_set.items():
            print(totals_line(file_set, pairs))


if __name__ == "__main__":
    main()
